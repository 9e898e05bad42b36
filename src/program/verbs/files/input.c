#include "program/verbs/files/input.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/units.h"
#include "program/verbs/files/descriptor.h"
#include "program/verbs/files/mapping.h"
#include "program/verbs/progress.h"

struct input {
    struct backup_source source;
    int fd;
    struct temporary spool; /* If it is open, it has all that a pipe has given. */
    off_t start;            /* Standard input need not be at the front of its file. */
    uint64_t size;          /* of a file, or of what a pipe has given */
    bool has_ended;
    struct input_progress *progress; /* NULL if none is shown */
};

static enum status fail(struct error *error)
{
    return error_set(error, STATUS_IO, "%s", strerror(errno));
}

static enum status read_pipe(struct input *in,
                             uint64_t offset,
                             size_t size,
                             struct buf *out,
                             struct error *error)
{
    ensure(offset == in->size || (offset < in->size && in->spool.fd >= 0));
    size_t end = out->size + size;
    if (offset < in->size &&
        in->spool.source.read(&in->spool.source, offset, size, out, error) != STATUS_OK) {
        return STATUS_IO;
    }
    size_t start = out->size;
    if (start == end || in->has_ended) {
        return STATUS_OK;
    }
    if (!descriptor_read(in->fd, DESCRIPTOR_NEXT, end - start, out)) {
        return fail(error);
    }
    struct bytes fresh = bytes_of(out->data + start, out->size - start);
    in->size += fresh.size;
    in->has_ended = out->size < end;
    return in->spool.fd >= 0 ? in->spool.sink.write(&in->spool.sink, fresh, error) : STATUS_OK;
}

static enum status read_input(struct backup_source *s,
                              uint64_t offset,
                              size_t size,
                              struct buf *out,
                              struct error *error)
{
    struct input *in = container_of(s, struct input, source);
    if (in->progress != NULL) {
        progress_show("checking", in->progress->done, in->progress->total);
        in->progress->done += size;
    }
    if (in->start == DESCRIPTOR_NEXT) {
        return read_pipe(in, offset, size, out, error);
    }
    return descriptor_read(in->fd, in->start + (off_t)offset, size, out) ? STATUS_OK : fail(error);
}

static enum status examine(struct input *in, enum input_passes passes, struct error *error)
{
    struct stat st;
    if (in->fd < 0 || fstat(in->fd, &st) != 0) {
        return fail(error);
    }
    if (S_ISDIR(st.st_mode)) {
        return error_set(error, STATUS_INVALID, "it is a directory; name a file");
    }
    if (isatty(in->fd)) {
        return error_set(error, STATUS_INVALID, "it is a terminal; name a file, or use a pipe");
    }
    in->source.is_device = S_ISBLK(st.st_mode);
    if (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode)) {
        in->start = lseek(in->fd, 0, SEEK_CUR);
        in->size = st.st_size > in->start ? (uint64_t)(st.st_size - in->start) : 0;
        in->has_ended = true;
        return in->start >= 0 ? STATUS_OK : fail(error);
    }
    return passes == INPUT_AGAIN ? temporary_open(&in->spool, error) : STATUS_OK;
}

enum status input_open(const char *path,
                       enum input_passes passes,
                       struct input **out,
                       struct error *error)
{
    bool is_standard = strcmp(path, "-") == 0;
    const char *name = is_standard ? "standard input" : path;
    struct input *in = mem_alloc(sizeof *in);
    *in = (struct input){
        .source = {.read = read_input, .name = name},
        .fd = is_standard ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                          : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY),
        .spool.fd = -1,
        .start = DESCRIPTOR_NEXT,
    };
    enum status s = examine(in, passes, error);
    if (s != STATUS_OK) {
        input_close(in);
        return error_wrap(error, s, "%s", name);
    }
    *out = in;
    return STATUS_OK;
}

struct input *input_adopt(const struct temporary *file, const char *name)
{
    struct input *in = mem_alloc(sizeof *in);
    *in = (struct input){
        .source = {.read = read_input, .name = name, .is_own = true},
        .fd = -1,
        .spool = *file,
        .start = DESCRIPTOR_NEXT,
        .size = file->size,
        .has_ended = true,
    };
    return in;
}

struct backup_source *input_source(struct input *in)
{
    return &in->source;
}

uint64_t input_size(const struct input *in)
{
    return in->has_ended ? in->size : 0;
}

enum status input_map(struct input *in, struct bytes *out_mapping, struct error *error)
{
    enum status s = STATUS_OK;
    struct buf piece = buf_empty(MIB);
    for (; s == STATUS_OK && !in->has_ended; buf_clear(&piece, MIB)) {
        progress_show("reading", in->size, 0);
        s = read_pipe(in, in->size, MIB, &piece, error);
    }
    buf_deinit(&piece);
    if (s == STATUS_OK) {
        s = in->spool.fd >= 0
                ? mapping_open_temporary(out_mapping, &in->spool, 0, in->size, error)
                : mapping_open(out_mapping, in->fd, (uint64_t)in->start, in->size, error);
    }
    return s == STATUS_OK ? s : error_wrap(error, s, "%s", in->source.name);
}

void input_watch(struct input *in, struct input_progress *progress)
{
    in->progress = progress;
    if (progress != NULL) {
        progress->total += input_size(in);
    }
}

void input_close(struct input *in)
{
    if (in != NULL && in->fd >= 0) {
        (void)close(in->fd);
    }
    if (in != NULL) {
        temporary_close(&in->spool);
    }
    mem_free(in);
}
