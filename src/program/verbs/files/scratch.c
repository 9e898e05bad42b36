#include "program/verbs/files/scratch.h"

#include "base/list.h"

static struct temporary *file_of(struct export_port *p)
{
    return &container_of(p, struct scratch, port)->file;
}

static enum status write_scratch(struct export_port *p,
                                 uint64_t offset,
                                 struct bytes bytes,
                                 struct error *error)
{
    struct temporary *file = file_of(p);
    enum status s = file->fd < 0 ? temporary_open(file, error) : STATUS_OK;
    return s == STATUS_OK ? temporary_write(file, offset, bytes, error) : s;
}

static enum status read_scratch(struct export_port *p,
                                uint64_t offset,
                                size_t size,
                                struct buf *out,
                                struct error *error)
{
    struct backup_source *source = &file_of(p)->source;
    return source->read(source, offset, size, out, error);
}

static void drop_scratch(struct export_port *p)
{
    temporary_close(file_of(p));
}

void scratch_init(struct scratch *s)
{
    *s = (struct scratch){.port = {write_scratch, read_scratch, drop_scratch, NULL}, .file.fd = -1};
}

void scratch_deinit(struct scratch *s)
{
    temporary_close(&s->file);
}
