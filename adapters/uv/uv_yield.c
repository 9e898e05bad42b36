#include "uv_yield.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/units.h"
#include "base/yield.h"

/* The log waits while a disk discards freed blocks, for about a millisecond with so many. */
#define FREE_STEP_BYTES ((off_t)2 << 20)

static uint64_t read_us(clockid_t clock)
{
    struct timespec now;
    int failed = clock_gettime(clock, &now);
    ensure(failed == 0);
    return (uint64_t)now.tv_sec * SECOND_US + (uint64_t)now.tv_nsec / 1000u;
}

static uint64_t now_us(void)
{
    return read_us(CLOCK_MONOTONIC);
}

static uint64_t cpu_us(void)
{
    return read_us(CLOCK_THREAD_CPUTIME_ID);
}

static void offer_core(void)
{
    (void)sched_yield();
}

static void sleep_us(uint64_t us)
{
    (void)usleep((useconds_t)us);
}

void uv_yield_reset(void)
{
    static const struct yield_scheduler scheduler = {now_us,
                                                     cpu_us,
                                                     offer_core,
                                                     sleep_us,
                                                     uv_yield_unlink};
    yield_reset(&scheduler);
    yield_begin(YIELD_NEVER);
}

static int open_parent(const char *path)
{
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path);
    return open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/*
 * The kernel grants a lease only if nobody else has the file open. Should somebody come in that
 * instant, we get a signal that is ignored by default.
 */
static bool is_sole_user(int fd)
{
    return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0 &&
           fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

/* Whatever is left goes when the file is closed. */
static void shrink(int fd)
{
    struct stat about;
    if (fstat(fd, &about) != 0 || about.st_nlink > 0 || !is_sole_user(fd)) {
        return;
    }
    off_t size = about.st_size - FREE_STEP_BYTES;
    for (; size > 0 && yield_is_wanted() && ftruncate(fd, size) == 0; size -= FREE_STEP_BYTES) {
        yield_point();
    }
}

int uv_yield_unlink(const char *path)
{
    struct stat about;
    bool is_gradual = yield_is_wanted() && lstat(path, &about) == 0 && S_ISREG(about.st_mode) &&
                      about.st_size > FREE_STEP_BYTES;
    int fd = is_gradual ? open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW) : -1;
    if (fd < 0) {
        return unlink(path);
    }
    int error = unlink(path) == 0 ? 0 : errno;
    int parent = error == 0 ? open_parent(path) : -1;
    if (parent >= 0) {
        /* A loss of power must not bring the name back with only a part of the file. */
        error = fsync(parent) == 0 ? 0 : errno;
        (void)close(parent);
        if (error == 0) {
            shrink(fd);
        }
    }
    (void)close(fd);
    errno = error;
    return error == 0 ? 0 : -1;
}
