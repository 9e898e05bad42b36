/* These are the system calls with which RocksDB reads its tables. */
#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/env/table_files.h"

static int open_table(const char *path)
{
    int file = 0;
    do {
        file = open(path, O_RDONLY | O_CLOEXEC);
    } while (file < 0 && errno == EINTR);
    return file >= 0 ? file : -errno;
}

static void close_table(int file)
{
    (void)close(file);
}

static int64_t read_table(int file, uint64_t offset, void *out_data, size_t size)
{
    size_t done = 0;
    for (ssize_t got = 1; done < size && got != 0; done += got > 0 ? (size_t)got : 0) {
        got = pread(file, (char *)out_data + done, size - done, (off_t)(offset + done));
        if (got < 0 && errno != EINTR) {
            return -errno;
        }
    }
    return (int64_t)done;
}

/* A file system that does not know the flag refuses each call. */
static bool read_page_cache(int file, uint64_t offset, void *out_data, size_t size)
{
    struct iovec all = {out_data, size};
    return preadv2(file, &all, 1, (off_t)offset, RWF_NOWAIT) == (ssize_t)size;
}

static void advise_range(int file, uint64_t offset, size_t size)
{
    (void)readahead(file, (off_t)offset, size);
}

static void advise_order(int file, bool is_random)
{
    (void)posix_fadvise(file, 0, 0, is_random ? POSIX_FADV_RANDOM : POSIX_FADV_NORMAL);
}

const struct table_files uv_table_files = {
    .open_file = open_table,
    .close_file = close_table,
    .read_at = read_table,
    .read_cached = read_page_cache,
    .read_ahead = advise_range,
    .set_random = advise_order,
};
