#include "verbs/files/mapping.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

static size_t within_page(uint64_t offset)
{
    return (size_t)(offset % (uint64_t)sysconf(_SC_PAGESIZE));
}

static void on_bus_error(int number)
{
    static const char text[] = "dougong: a file has shrunk or failed while it was read\n";
    ssize_t ignored = write(STDERR_FILENO, text, sizeof text - 1);
    (void)ignored;
    (void)number;
    _exit(EXIT_FAILURE);
}

enum status mapping_open(struct bytes *mapping,
                         int fd,
                         uint64_t offset,
                         uint64_t size,
                         struct error *error)
{
    size_t before = within_page(offset);
    mapping_close(mapping);
    if (size == 0) {
        return STATUS_OK;
    }
    (void)signal(SIGBUS, on_bus_error);
    uint8_t *pages =
        mmap(NULL, before + size, PROT_READ, MAP_PRIVATE, fd, (off_t)(offset - before));
    if (pages == MAP_FAILED) {
        return error_set(error, STATUS_INVALID, "cannot map a file: %s", strerror(errno));
    }
    *mapping = bytes_of(pages + before, size);
    return STATUS_OK;
}

void mapping_close(struct bytes *mapping)
{
    uintptr_t at = (uintptr_t)mapping->data;
    if (mapping->size > 0) {
        (void)munmap((void *)(at - within_page(at)), within_page(at) + mapping->size);
    }
    *mapping = (struct bytes){0};
}

void mapping_release(struct bytes mapping)
{
    uintptr_t at = (uintptr_t)mapping.data;
    (void)madvise((void *)(at - within_page(at)), within_page(at) + mapping.size, MADV_DONTNEED);
}
