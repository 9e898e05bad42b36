#include "verbs/files/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/list.h"
#include "base/mem.h"
#include "verbs/files/input.h"
#include "verbs/files/output.h"

#define MODE 0700

struct directory {
    struct backup_directory port;
    int fd; /* It holds the lock. */
};

/* Inputs and outputs borrow their path, which this owns. */
struct file {
    struct backup_source source;
    struct backup_sink sink;
    struct input *input;
    struct output *output;
    char path[PATH_MAX + NAME_MAX + 1];
};

static enum status fail(const char *path, struct error *error)
{
    return error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
}

static enum status read_file(struct backup_source *s,
                             uint64_t offset,
                             size_t size,
                             struct buf *out,
                             struct error *error)
{
    struct backup_source *source = input_source(container_of(s, struct file, source)->input);
    return source->read(source, offset, size, out, error);
}

static enum status write_file(struct backup_sink *s, struct bytes bytes, struct error *error)
{
    struct backup_sink *sink = output_sink(container_of(s, struct file, sink)->output);
    return sink->write(sink, bytes, error);
}

static struct file *file_create(const struct backup_directory *d, const char *name)
{
    struct file *f = mem_alloc(sizeof *f);
    *f = (struct file){.source = {.read = read_file, .name = f->path}, .sink = {write_file}};
    const char *slash = d->name[strlen(d->name) - 1] == '/' ? "" : "/";
    (void)snprintf(f->path, sizeof f->path, "%s%s%s", d->name, slash, name);
    return f;
}

static void file_destroy(struct file *f)
{
    input_close(f->input);
    output_close(f->output);
    mem_free(f);
}

static enum status list_files(struct backup_directory *d, struct buf *names, struct error *error)
{
    DIR *stream = opendir(d->name);
    if (stream == NULL) {
        return fail(d->name, error);
    }
    errno = 0;
    for (const struct dirent *entry; (entry = readdir(stream)) != NULL; errno = 0) {
        buf_append(names, entry->d_name, strlen(entry->d_name) + 1);
    }
    enum status s = errno == 0 ? STATUS_OK : fail(d->name, error);
    (void)closedir(stream);
    return s;
}

static enum status open_file(struct backup_directory *d,
                             const char *name,
                             struct backup_source **out_source,
                             struct error *error)
{
    struct file *f = file_create(d, name);
    enum status s = input_open(f->path, INPUT_AGAIN, &f->input, error);
    if (s != STATUS_OK) {
        s = access(f->path, F_OK) != 0 && errno == ENOENT ? STATUS_NOT_FOUND : s;
        file_destroy(f);
        return s;
    }
    *out_source = &f->source;
    return STATUS_OK;
}

static void close_file(struct backup_directory *d, struct backup_source *source)
{
    (void)d;
    file_destroy(container_of(source, struct file, source));
}

static enum status create_file(struct backup_directory *d,
                               const char *name,
                               struct backup_sink **out_sink,
                               struct error *error)
{
    struct file *f = file_create(d, name);
    enum status s = access(f->path, F_OK) == 0
                        ? error_set(error, STATUS_EXISTS, "%s exists", f->path)
                        : output_open(f->path, &f->output, error);
    if (s != STATUS_OK) {
        file_destroy(f);
        return s;
    }
    *out_sink = &f->sink;
    return STATUS_OK;
}

static void discard_file(struct backup_directory *d, struct backup_sink *sink)
{
    (void)d;
    file_destroy(container_of(sink, struct file, sink));
}

static enum status commit_file(struct backup_directory *d,
                               struct backup_sink *sink,
                               struct error *error)
{
    enum status s = output_commit(container_of(sink, struct file, sink)->output, error);
    discard_file(d, sink);
    return s;
}

static enum status remove_file(struct backup_directory *d, const char *name, struct error *error)
{
    struct file *f = file_create(d, name);
    enum status s = unlink(f->path) == 0 || errno == ENOENT ? STATUS_OK : fail(f->path, error);
    file_destroy(f);
    return s;
}

/* Takes the lock, where the file system has any, and removes what a killed writer has left. */
static enum status take_over(struct directory *d, struct error *error)
{
    if (access(d->port.name, W_OK) != 0) {
        return fail(d->port.name, error);
    }
    if (flock(d->fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        return error_set(error,
                         STATUS_EXISTS,
                         "another `dougong backup --follow` writes to %s",
                         d->port.name);
    }
    struct buf names = buf_empty(BUF_UNBOUNDED);
    enum status s = list_files(&d->port, &names, error);
    for (size_t at = 0; s == STATUS_OK && at < names.size;) {
        const char *name = (const char *)names.data + at;
        if (strncmp(name, OUTPUT_HIDDEN_PREFIX, strlen(OUTPUT_HIDDEN_PREFIX)) == 0) {
            (void)unlinkat(d->fd, name, 0);
        }
        at += strlen(name) + 1;
    }
    buf_deinit(&names);
    return s;
}

enum status directory_open(const char *path,
                           enum directory_use use,
                           struct backup_directory **out,
                           struct error *error)
{
    if (use == DIRECTORY_WRITE && mkdir(path, MODE) != 0 && errno != EEXIST) {
        return fail(path, error);
    }
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return fail(path, error);
    }
    struct directory *d = mem_alloc(sizeof *d);
    d->fd = fd;
    d->port = (struct backup_directory){.list = list_files,
                                        .open = open_file,
                                        .close = close_file,
                                        .create = create_file,
                                        .commit = commit_file,
                                        .discard = discard_file,
                                        .remove = remove_file,
                                        .name = path};
    enum status s = use == DIRECTORY_WRITE ? take_over(d, error) : STATUS_OK;
    if (s != STATUS_OK) {
        directory_close(&d->port);
        return s;
    }
    *out = &d->port;
    return STATUS_OK;
}

void directory_close(struct backup_directory *d)
{
    if (d != NULL) {
        struct directory *own = container_of(d, struct directory, port);
        (void)close(own->fd);
        mem_free(own);
    }
}
