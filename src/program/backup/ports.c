#include "program/backup/ports.h"

#include "base/list.h"

static enum status write_memory(struct backup_sink *s, struct bytes bytes, struct error *error)
{
    struct backup_memory *m = container_of(s, struct backup_memory, sink);
    if (bytes.size > buf_room(&m->bytes)) {
        return error_set(error, STATUS_NO_SPACE, "%s is full", m->source.name);
    }
    buf_append_bytes(&m->bytes, bytes);
    return STATUS_OK;
}

static enum status read_memory(struct backup_source *s,
                               uint64_t offset,
                               size_t size,
                               struct buf *out,
                               struct error *error)
{
    (void)error;
    const struct backup_memory *m = container_of(s, struct backup_memory, source);
    if (offset < m->bytes.size) {
        size_t rest = m->bytes.size - (size_t)offset;
        buf_append(out, m->bytes.data + offset, MIN(size, rest));
    }
    return STATUS_OK;
}

void backup_memory_init(struct backup_memory *m, const char *name)
{
    *m = (struct backup_memory){.sink = {write_memory},
                                .source = {.read = read_memory, .name = name}};
    buf_init(&m->bytes, BUF_UNBOUNDED);
}

void backup_memory_deinit(struct backup_memory *m)
{
    buf_deinit(&m->bytes);
}
