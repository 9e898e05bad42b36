#include "program/main/children.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"

void children_init(struct children *c)
{
    static const int taken[] = {SIGINT, SIGTERM, SIGHUP, SIGCHLD};
    sigset_t set;
    *c = (struct children){0};
    int failed = sigemptyset(&set);
    for (size_t i = 0; i < sizeof taken / sizeof taken[0]; i++) {
        failed |= sigaddset(&set, taken[i]);
    }
    failed |= sigprocmask(SIG_BLOCK, &set, &c->mask);
    /* A child must outlive SIGHUP even before it has become a node. */
    failed |= sigaddset(&c->mask, SIGHUP);
    c->signals = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
    ensure(failed == 0 && c->signals >= 0);
    /* If SIGCHLD were inherited as ignored, the nodes' exit statuses would be lost. */
    ensure(signal(SIGCHLD, SIG_DFL) != SIG_ERR);
    /* A closed output pipe is no reason to take the nodes down. */
    ensure(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
}

int children_next_signal(const struct children *c, unsigned timeout_ms)
{
    struct pollfd wanted = {.fd = c->signals, .events = POLLIN};
    struct signalfd_siginfo about;
    if (poll(&wanted, 1, (int)timeout_ms) <= 0 || read(c->signals, &about, sizeof about) <= 0) {
        return 0;
    }
    return (int)about.ssi_signo;
}

pid_t children_fork(struct children *c, uint32_t index)
{
    ensure(index < LIMIT_SIBLINGS && c->pids[index] == 0);
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid != 0) {
        c->pids[index] = pid > 0 ? pid : 0;
        return pid;
    }
    /* getppid catches a parent that died before prctl, in which case no signal would arrive. */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent || close(c->signals) != 0 ||
        signal(SIGTERM, SIG_DFL) == SIG_ERR || signal(SIGINT, SIG_DFL) == SIG_ERR ||
        sigprocmask(SIG_SETMASK, &c->mask, NULL) != 0) {
        _exit(EXIT_FAILURE);
    }
    return 0;
}

/* Process 1 of a container also inherits orphans, which would otherwise stay zombies. */
int children_reap(struct children *c, int *out_status)
{
    for (pid_t pid; (pid = waitpid(-1, out_status, WNOHANG)) > 0;) {
        for (uint32_t i = 0; i < LIMIT_SIBLINGS; i++) {
            if (c->pids[i] == pid) {
                c->pids[i] = 0;
                return (int)i;
            }
        }
    }
    return -1;
}

/* A node that has not begun to serve has no handlers yet, so the signal itself ends it. */
bool children_is_clean_end(int status)
{
    return WIFSIGNALED(status) ? WTERMSIG(status) == SIGTERM || WTERMSIG(status) == SIGINT
                               : WEXITSTATUS(status) == 0;
}

/* This is safe because a pid is not reused before its child is reaped. */
void children_signal(const struct children *c, int signal_number)
{
    for (uint32_t i = 0; i < LIMIT_SIBLINGS; i++) {
        if (c->pids[i] != 0 && kill(c->pids[i], signal_number) != 0) {
            ensure(errno == ESRCH);
        }
    }
}

uint32_t children_count(const struct children *c)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < LIMIT_SIBLINGS; i++) {
        count += c->pids[i] != 0 ? 1 : 0;
    }
    return count;
}
