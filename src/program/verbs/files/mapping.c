/*
 * The kernel cannot map the text of an encrypted file, and that text may be larger than memory. So
 * an empty file is mapped in its place. Touching that raises SIGBUS, whose handler puts a decrypted
 * chunk there, and takes the oldest one away.
 */
#include "program/verbs/files/mapping.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/list.h"
#include "base/mem.h"

#define CHUNK_BYTES ((size_t)256 * KIB)
#define CHUNKS_MAX 8u

struct encrypted {
    struct list link;
    struct bytes text;
    struct cipher_key key;
    uint64_t offset;
    int fd;
    size_t faults;
    struct bytes chunks[CHUNKS_MAX]; /* the decrypted parts of the text, as a ring */
};

static struct list all_encrypted = {&all_encrypted, &all_encrypted};
static int empty_file = -1;

static size_t within_page(uint64_t offset)
{
    return (size_t)(offset % (uint64_t)sysconf(_SC_PAGESIZE));
}

static struct encrypted *encrypted_at(const void *address)
{
    list_each(link, &all_encrypted) {
        struct encrypted *e = container_of(link, struct encrypted, link);
        if ((uintptr_t)address - (uintptr_t)e->text.data < e->text.size) {
            return e;
        }
    }
    return NULL;
}

/* With their old offsets, the kernel merges these pages with their neighbours again. */
static bool drop_chunk(const struct encrypted *e, struct bytes chunk)
{
    void *at = (void *)(uintptr_t)chunk.data;
    return chunk.size == 0 || mmap(at,
                                   chunk.size,
                                   PROT_READ,
                                   MAP_PRIVATE | MAP_FIXED,
                                   empty_file,
                                   chunk.data - e->text.data) == at;
}

static bool load_chunk(struct encrypted *e, const uint8_t *address)
{
    size_t start = (size_t)(address - e->text.data) / CHUNK_BYTES * CHUNK_BYTES;
    size_t size = MIN(CHUNK_BYTES, e->text.size - start);
    void *at = (void *)(uintptr_t)(e->text.data + start);
    struct bytes *oldest = &e->chunks[e->faults++ % CHUNKS_MAX];
    int flags = MAP_PRIVATE | MAP_FIXED | MAP_ANONYMOUS | MAP_POPULATE;
    if (!drop_chunk(e, *oldest) || mmap(at, size, PROT_READ | PROT_WRITE, flags, -1, 0) != at ||
        pread(e->fd, at, size, (off_t)(e->offset + start)) != (ssize_t)size) {
        return false;
    }
    cipher_stream_apply(&e->key, e->offset + start, at, size);
    *oldest = bytes_of(at, size);
    return true;
}

/* Only a reader of a mapping gets here, never the allocator. So this may call OpenSSL. */
static void on_bus_error(int number, siginfo_t *info, void *context)
{
    static const char text[] = "dougong: a file has shrunk or failed while it was read\n";
    (void)number;
    (void)context;
    int before = errno;
    /* A vectorized reader may touch bytes behind the end of the text, within its last page. */
    const uint8_t *page = (const uint8_t *)info->si_addr - within_page((uintptr_t)info->si_addr);
    struct encrypted *e = encrypted_at(page);
    if (e == NULL || !load_chunk(e, page)) {
        ssize_t ignored = write(STDERR_FILENO, text, sizeof text - 1);
        (void)ignored;
        _exit(EXIT_FAILURE);
    }
    errno = before;
}

static enum status fail(struct error *error)
{
    return error_set(error, STATUS_INVALID, "cannot map a file: %s", strerror(errno));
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
    struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO};
    (void)sigaction(SIGBUS, &action, NULL);
    uint8_t *pages =
        mmap(NULL, before + size, PROT_READ, MAP_PRIVATE, fd, (off_t)(offset - before));
    if (pages == MAP_FAILED) {
        return fail(error);
    }
    *mapping = bytes_of(pages + before, size);
    return STATUS_OK;
}

enum status mapping_open_temporary(struct bytes *mapping,
                                   const struct temporary *file,
                                   uint64_t offset,
                                   uint64_t size,
                                   struct error *error)
{
    empty_file = empty_file >= 0 ? empty_file : memfd_create("dougong-empty", MFD_CLOEXEC);
    enum status s =
        empty_file >= 0 ? mapping_open(mapping, empty_file, 0, size, error) : fail(error);
    if (s != STATUS_OK || size == 0) {
        return s;
    }
    struct encrypted *e = mem_alloc(sizeof *e);
    *e = (struct encrypted){.text = *mapping, .key = file->key, .offset = offset};
    list_append(&all_encrypted, &e->link);
    e->fd = fcntl(file->fd, F_DUPFD_CLOEXEC, 0);
    return e->fd >= 0 ? STATUS_OK : fail(error);
}

void mapping_close(struct bytes *mapping)
{
    struct encrypted *e = encrypted_at(mapping->data);
    if (e != NULL) {
        (void)close(e->fd);
        list_remove(&e->link);
        mem_free(e);
    }
    uintptr_t at = (uintptr_t)mapping->data;
    if (mapping->size > 0) {
        (void)munmap((void *)(at - within_page(at)), within_page(at) + mapping->size);
    }
    *mapping = (struct bytes){0};
}

void mapping_release(struct bytes mapping)
{
    uintptr_t at = (uintptr_t)mapping.data;
    if (encrypted_at(mapping.data) != NULL) {
        return; /* Its few chunks have no file behind them, and would turn into zeros. */
    }
    (void)madvise((void *)(at - within_page(at)), within_page(at) + mapping.size, MADV_DONTNEED);
}
