/* These tests free real files in steps (UV-22). */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "adapters/uv/uv_yield.h"
#include "fake_scheduler.h"
#include "harness.h"

#define FILE_BYTES (16 << 20)

enum other_use {
    USE_NONE,
    USE_NAME,
    USE_READER,
};

static int sync_error;

/* This hides the function of libc. */
int fsync(int fd)
{
    (void)fd;
    errno = sync_error;
    return sync_error == 0 ? 0 : -1;
}

/* Returns how much of a removed file is left for its last close. */
static off_t remove_file(unsigned share, enum other_use use, int error)
{
    char path[] = "/tmp/dougong-yield-XXXXXX";
    char other[sizeof path + 1];
    int fd = mkstemp(path);
    CHECK_EQ(ftruncate(fd, FILE_BYTES), 0);
    (void)close(fd);
    fd = open(path, use == USE_READER ? O_RDONLY : O_PATH);
    (void)snprintf(other, sizeof other, "%s2", path);
    CHECK(use != USE_NAME || link(path, other) == 0);
    sync_error = error;
    machine_start(YIELD_STEP_US, 0, share);
    int result = uv_yield_unlink(path) == 0 ? 0 : errno;
    struct stat about;
    CHECK_EQ(fstat(fd, &about), 0);
    (void)close(fd);
    (void)unlink(other);
    CHECK_EQ(result, error);
    CHECK(uv_yield_unlink(path) != 0 && errno == ENOENT);
    return about.st_size;
}

TEST(a_file_is_freed_in_steps_unless_that_is_urgent)
{
    CHECK(remove_file(YIELD_SHARE_MIN, USE_NONE, 0) < FILE_BYTES / 4);
    CHECK(machine.offers >= 4);
    CHECK_EQ(remove_file(YIELD_SHARE_FULL, USE_NONE, 0), FILE_BYTES);
}

TEST(a_file_with_another_name_stays_whole)
{
    CHECK_EQ(remove_file(YIELD_SHARE_MIN, USE_NAME, 0), FILE_BYTES);
}

TEST(a_file_with_a_reader_stays_whole)
{
    CHECK_EQ(remove_file(YIELD_SHARE_MIN, USE_READER, 0), FILE_BYTES);
}

TEST(a_file_whose_name_may_return_stays_whole)
{
    CHECK_EQ(remove_file(YIELD_SHARE_MIN, USE_NONE, EIO), FILE_BYTES);
}
