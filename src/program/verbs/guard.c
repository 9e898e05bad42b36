/*
 *   dougong lock ── guard ── command ── what that starts
 *
 * The command stays in the caller's process group, so the terminal, Ctrl-C and Ctrl-Z work as they
 * would without a lock. The guard has a session of its own, where none of that reaches it. It
 * adopts the command's orphans, so killing its children until there are none ends the whole tree,
 * and no signal goes to a process id that may have been reused.
 *
 * The two processes share a page instead of a pipe, so that neither can block the other.
 */
#include "program/verbs/guard.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "program/verbs/exit.h"

/* The guard looks this often, since no signal tells it of a suspend, an orphan or a new daemon. */
#define LOOK_MS 100u
#define KILL_LOOK_MS 5u
#define WAKE_SIGNAL SIGUSR1
/* Further orphans get no SIGTERM before their SIGKILL. */
#define WARNED_MAX 1024u

struct shared {
    _Atomic uint64_t term_ms;
    _Atomic uint64_t kill_ms;
    atomic_uint signals;        /* a bit for each signal that is to be passed on */
    atomic_bool is_interrupted; /* A signal has asked the command to end. */
    atomic_bool is_cut;
};

/* This is the state of the guard process. */
struct watch {
    pid_t parent;
    pid_t session; /* that of the command */
    pid_t command; /* 0 once it is reaped */
    int status;    /* of the command, from waitpid */
    uint64_t grace_ms;
    uint64_t kill_ms; /* UINT64_MAX until the guard begins to end the processes */
    pid_t warned[WARNED_MAX];
    size_t warned_count;
    bool has_leftover;
};

static const int passed_on[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
#define PASSED_ON_COUNT COUNT_OF(passed_on)

/* The signal handler needs these. */
static struct shared *shared;
static _Atomic pid_t guard_pid;

uint64_t guard_now_ms(void)
{
    struct timespec now;
    int failed = clock_gettime(CLOCK_BOOTTIME, &now);
    ensure(failed == 0);
    return (uint64_t)now.tv_sec * 1000u + (uint64_t)now.tv_nsec / 1000000u;
}

/* Sleeps until a child ends, or at most until that time. Only the guard heeds WAKE_SIGNAL. */
static void doze(uint64_t until_ms, bool is_guard)
{
    uint64_t now_ms = guard_now_ms();
    uint64_t ms = until_ms > now_ms ? MIN(until_ms - now_ms, LOOK_MS) : 0;
    sigset_t wanted;
    (void)sigemptyset(&wanted);
    (void)sigaddset(&wanted, SIGCHLD);
    if (is_guard) {
        (void)sigaddset(&wanted, WAKE_SIGNAL);
    }
    (void)sigtimedwait(&wanted, NULL, &(struct timespec){.tv_nsec = (long)ms * 1000000L});
}

/* ---- children -------------------------------------------------------------------------------- */

static void each_child(struct watch *w, void (*visit)(struct watch *w, pid_t child))
{
    if (w->command != 0) {
        visit(w, w->command);
    }
    DIR *all = opendir("/proc");
    if (all == NULL) {
        return;
    }
    for (const struct dirent *entry = readdir(all); entry != NULL; entry = readdir(all)) {
        int64_t pid = 0;
        siginfo_t about;
        if (bytes_to_i64(bytes_of_text(entry->d_name), &pid) && pid != w->command &&
            waitid(P_PID, (id_t)pid, &about, WEXITED | WNOHANG | WNOWAIT) == 0) {
            visit(w, (pid_t)pid);
        }
    }
    (void)closedir(all);
}

static void kill_child(struct watch *w, pid_t child)
{
    (void)w;
    (void)kill(child, SIGKILL);
}

static void warn_child(struct watch *w, pid_t child)
{
    for (size_t i = 0; i < w->warned_count; i++) {
        if (w->warned[i] == child) {
            return;
        }
    }
    if (w->warned_count < WARNED_MAX) {
        w->warned[w->warned_count++] = child;
        (void)kill(child, SIGTERM);
    }
}

/* A process that has left the session is a daemon, which is meant to outlive the command. */
static void note_leftover(struct watch *w, pid_t child)
{
    w->has_leftover = w->has_leftover || getsid(child) == w->session;
}

/* Returns false if no child is left. */
static bool reap(struct watch *w)
{
    int status = 0;
    pid_t pid = 0;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        if (pid == w->command) {
            w->command = 0;
            w->status = status;
        }
    }
    return pid == 0;
}

/* ---- the guard ------------------------------------------------------------------------------- */

static void pass_signals_on(const struct watch *w)
{
    unsigned signals = atomic_exchange(&shared->signals, 0);
    for (size_t i = 0; i < PASSED_ON_COUNT && w->command != 0; i++) {
        if ((signals & (1u << passed_on[i])) != 0) {
            (void)kill(w->command, passed_on[i]);
        }
    }
}

/* Decides whether the processes are to be ended, and when they are killed. */
static void judge(struct watch *w, uint64_t now_ms)
{
    bool is_late = now_ms >= shared->term_ms || getppid() != w->parent;
    bool is_aborted = w->command == 0 && (shared->is_interrupted || WIFSIGNALED(w->status));
    if (is_late) {
        shared->is_cut = true;
    }
    if (is_late || is_aborted || w->kill_ms != UINT64_MAX) {
        w->kill_ms = MIN(w->kill_ms, MIN(now_ms + w->grace_ms, shared->kill_ms));
    }
}

static void watch(struct watch *w)
{
    while (reap(w)) {
        uint64_t now_ms = guard_now_ms();
        pass_signals_on(w);
        judge(w, now_ms);
        if (now_ms >= w->kill_ms) {
            each_child(w, kill_child);
            doze(now_ms + KILL_LOOK_MS, true);
        } else if (w->kill_ms != UINT64_MAX) {
            each_child(w, warn_child);
            doze(w->kill_ms, true);
        } else {
            w->has_leftover = w->command != 0;
            if (!w->has_leftover) {
                each_child(w, note_leftover);
            }
            if (!w->has_leftover) {
                return;
            }
            doze(shared->term_ms, true);
        }
    }
}

static _Noreturn void become_command(char **command, pid_t guard, const sigset_t *mask)
{
    /* getppid catches a guard that died before prctl, in which case no signal would arrive. */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != guard ||
        sigprocmask(SIG_SETMASK, mask, NULL) != 0) {
        _exit(EXIT_CANNOT_RUN);
    }
    if (guard_now_ms() >= shared->term_ms) {
        shared->is_cut = true;
        _exit(EXIT_LOCK_LOST);
    }
    (void)execvp(command[0], command);
    int problem = errno;
    (void)dprintf(STDERR_FILENO, "dougong: %s: %s\n", command[0], strerror(problem));
    _exit(problem == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}

/* All signals stay blocked here. It prints nothing while a command runs, as that could block. */
static _Noreturn void become_guard(char **command, pid_t parent, const sigset_t *mask)
{
    struct watch w = {
        .parent = parent,
        .session = getsid(0),
        .grace_ms = shared->kill_ms - shared->term_ms,
        .kill_ms = UINT64_MAX,
    };
    pid_t self = getpid();
    /* Under its own name it is spared by `killall dougong`. */
    bool is_ready = prctl(PR_SET_NAME, "lock-guard") == 0 &&
                    prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 &&
                    prctl(PR_SET_PDEATHSIG, WAKE_SIGNAL) == 0;
    w.command = is_ready ? fork() : -1;
    if (w.command == 0) {
        become_command(command, self, mask);
    }
    if (w.command < 0) {
        (void)dprintf(STDERR_FILENO, "dougong: %s: %s\n", command[0], strerror(errno));
        _exit(EXIT_CANNOT_RUN);
    }
    pid_t session = setsid();
    ensure(session == self);
    watch(&w);
    _exit(WIFSIGNALED(w.status) ? EXIT_SIGNALLED + WTERMSIG(w.status) : WEXITSTATUS(w.status));
}

/* ---- its parent ------------------------------------------------------------------------------ */

static void wake_guard(void)
{
    pid_t pid = guard_pid;
    if (pid > 0) {
        (void)kill(pid, WAKE_SIGNAL);
    }
}

static void on_signal(int number, siginfo_t *about, void *context)
{
    (void)context;
    int errno_before = errno;
    bool is_key = number == SIGINT || number == SIGQUIT;
    if (is_key || number == SIGTERM) {
        shared->is_interrupted = true;
    }
    /* The terminal sends the signal of a key to the command as well. */
    if (!is_key || about->si_code != SI_KERNEL) {
        (void)atomic_fetch_or(&shared->signals, 1u << number);
    }
    wake_guard();
    errno = errno_before;
}

static void catch_signals(void)
{
    struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
    for (size_t i = 0; i < PASSED_ON_COUNT; i++) {
        int failed = sigaction(passed_on[i], &action, NULL);
        ensure(failed == 0);
    }
    /* A closed pipe for the messages is no reason to lose the lock. */
    ensure(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
}

enum status guard_start(char **command, struct guard_deadline deadline, struct error *error)
{
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED || prctl(PR_SET_CHILD_SUBREAPER, 1) != 0) {
        return error_set(error, STATUS_IO, "%s: %s", command[0], strerror(errno));
    }
    guard_set_deadline(deadline);
    /* If SIGCHLD were inherited as ignored, the exit status would be lost. */
    ensure(signal(SIGCHLD, SIG_DFL) != SIG_ERR);
    sigset_t all;
    sigset_t mask;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &mask);
    pid_t self = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        become_guard(command, self, &mask);
    }
    enum status s = STATUS_OK;
    if (pid > 0) {
        guard_pid = pid;
        catch_signals();
    } else {
        s = error_set(error, STATUS_IO, "%s: %s", command[0], strerror(errno));
    }
    (void)sigaddset(&mask, SIGCHLD);
    (void)sigprocmask(SIG_SETMASK, &mask, NULL);
    return s;
}

void guard_set_deadline(struct guard_deadline deadline)
{
    shared->kill_ms = deadline.kill_ms;
    shared->term_ms = deadline.term_ms;
    wake_guard();
}

/* This process has adopted what the guard left behind. */
static void kill_orphans(void)
{
    struct watch w = {0};
    while (reap(&w)) {
        each_child(&w, kill_child);
        doze(guard_now_ms() + KILL_LOOK_MS, false);
    }
}

enum guard_end guard_wait(uint64_t until_ms, int *out_exit_status)
{
    pid_t pid = guard_pid;
    siginfo_t end = {0};
    /* The guard is not reaped yet, so that the signal handler cannot hit a reused process id. */
    while (waitid(P_PID, (id_t)pid, &end, WEXITED | WNOHANG | WNOWAIT) == 0 && end.si_pid == 0) {
        if (guard_now_ms() >= until_ms) {
            return GUARD_RUNS;
        }
        doze(until_ms, false);
    }
    guard_pid = 0;
    (void)waitpid(pid, NULL, 0);
    if (end.si_code != CLD_EXITED) {
        kill_orphans();
        return GUARD_DIED;
    }
    *out_exit_status = end.si_status;
    return shared->is_cut ? GUARD_CUT : GUARD_DONE;
}
