#include "program/verbs/files/temporary.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/list.h"
#include "program/verbs/files/descriptor.h"

#define PIECE_BYTES (64u * KIB)

/* These files may be as large as all data, and /tmp is often in memory. */
const char *temporary_directory(void)
{
    const char *chosen = getenv("TMPDIR");
    return chosen != NULL && chosen[0] != '\0' ? chosen : "/var/tmp";
}

static enum status fail(struct error *error)
{
    return error_set(error,
                     STATUS_IO,
                     "a temporary file in %s: %s; set TMPDIR to another directory",
                     temporary_directory(),
                     strerror(errno));
}

enum status temporary_write(struct temporary *t,
                            uint64_t offset,
                            struct bytes bytes,
                            struct error *error)
{
    uint8_t piece[PIECE_BYTES];
    for (size_t at = 0; at < bytes.size; at += sizeof piece) {
        size_t size = MIN(sizeof piece, bytes.size - at);
        memcpy(piece, bytes.data + at, size);
        cipher_stream_apply(&t->key, offset + at, piece, size);
        if (!descriptor_write(t->fd, (off_t)(offset + at), bytes_of(piece, size))) {
            return fail(error);
        }
    }
    return STATUS_OK;
}

static enum status append(struct backup_sink *s, struct bytes bytes, struct error *error)
{
    struct temporary *t = container_of(s, struct temporary, sink);
    t->size += bytes.size;
    return temporary_write(t, t->size - bytes.size, bytes, error);
}

static enum status read_at(struct backup_source *s,
                           uint64_t offset,
                           size_t size,
                           struct buf *out,
                           struct error *error)
{
    const struct temporary *t = container_of(s, struct temporary, source);
    size_t start = out->size;
    if (!descriptor_read(t->fd, (off_t)offset, size, out)) {
        return fail(error);
    }
    if (out->size > start) {
        cipher_stream_apply(&t->key, offset, out->data + start, out->size - start);
    }
    return STATUS_OK;
}

enum status temporary_open(struct temporary *t, struct error *error)
{
    char path[PATH_MAX];
    *t = (struct temporary){.sink = {append},
                            .source = {.read = read_at, .name = "a temporary file"},
                            .fd = -1};
    if (snprintf(path, sizeof path, "%s/dougong-XXXXXX", temporary_directory()) >= PATH_MAX) {
        errno = ENAMETOOLONG;
        return fail(error);
    }
    t->fd = mkostemp(path, O_CLOEXEC);
    if (t->fd < 0) {
        return fail(error);
    }
    (void)unlink(path);
    cipher_stream_draw(t->key.bytes, sizeof t->key.bytes);
    return STATUS_OK;
}

void temporary_close(struct temporary *t)
{
    if (t->fd >= 0) {
        (void)close(t->fd);
        t->fd = -1;
    }
}
