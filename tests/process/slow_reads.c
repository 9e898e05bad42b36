/*
 * Preloaded into a node (LD_PRELOAD): while the file that SLOW_READS names exists, a read of a
 * table of its store appends one byte to that file and waits until the file is deleted. So a test
 * can count the reads that wait, and rename the file to let only later reads pass. The log and
 * RocksDB's own threads never wait. With SLOW_READS_US, a read only waits that long. The page
 * cache seems to have nothing.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <unistd.h>

#define POLL_US 10000

static int is_table(int fd)
{
    char link[64];
    char path[4096];
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t size = readlink(link, path, sizeof path);
    return size > 4 && memcmp(path + size - 4, ".sst", 4) == 0;
}

static int is_thread_of_rocksdb(void)
{
    char name[16] = "";
    (void)prctl(PR_GET_NAME, name);
    return strncmp(name, "rocksdb", strlen("rocksdb")) == 0;
}

static void wait_at_gate(void)
{
    struct stat status;
    int gate = open(getenv("SLOW_READS"), O_WRONLY | O_APPEND);
    if (gate < 0) {
        return;
    }
    if (write(gate, ".", 1) != 1) {
        abort();
    }
    const char *delay_us = getenv("SLOW_READS_US");
    if (delay_us != NULL) {
        usleep((useconds_t)strtoul(delay_us, NULL, 10));
    }
    while (delay_us == NULL && fstat(gate, &status) == 0 && status.st_nlink > 0) {
        usleep(POLL_US);
    }
    close(gate);
}

ssize_t pread64(int fd, void *data, size_t size, off64_t offset)
{
    static ssize_t (*next)(int, void *, size_t, off64_t);
    if (next == NULL) {
        *(void **)&next = dlsym(RTLD_NEXT, "pread64");
    }
    if (is_table(fd) && !is_thread_of_rocksdb()) {
        wait_at_gate();
    }
    return next(fd, data, size, offset);
}

ssize_t pread(int fd, void *data, size_t size, off_t offset)
{
    return pread64(fd, data, size, offset);
}

ssize_t preadv64v2(int fd, const struct iovec *parts, int count, off64_t offset, int flags)
{
    if ((flags & RWF_NOWAIT) != 0) {
        errno = EAGAIN;
        return -1;
    }
    return count > 0 ? pread64(fd, parts->iov_base, parts->iov_len, offset) : 0;
}
