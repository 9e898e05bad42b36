#include "program/verbs/files/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/list.h"
#include "base/mem.h"
#include "program/verbs/files/descriptor.h"
#include "program/verbs/files/input.h"
#include "program/verbs/files/output.h"
#include "program/verbs/progress.h"

#define MODE 0700
/* A writer gives up after so many failures before its first file. Each may cost a full backup. */
#define FIRST_FAILURES_MAX 3u

struct directory {
    struct backup_directory port;
    int fd; /* It holds the lock. */
    enum directory_use use;
    uint64_t free_bytes_min;
    unsigned open_outputs;
    unsigned first_failures;
    bool has_committed;
    bool had_backups; /* at the start */
};

/* Inputs and outputs borrow their path, which this owns. */
struct file {
    struct backup_source source;
    struct backup_sink sink;
    struct directory *directory;
    struct input *input;
    struct output *output;
    char path[PATH_MAX + NAME_MAX + 1];
};

static enum status fail(const char *path, struct error *error)
{
    return error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
}

static struct directory *directory_of(struct backup_directory *port)
{
    return container_of(port, struct directory, port);
}

/* Turns a writer's failure into UNSUPPORTED once there is no hope. Old backups may yet make room.
 */
static enum status judge(struct directory *d, enum status s, struct error *error)
{
    bool counts = s == STATUS_IO || (s == STATUS_NO_SPACE && !d->had_backups);
    if (d->use == DIRECTORY_WRITE && !d->has_committed && counts &&
        ++d->first_failures >= FIRST_FAILURES_MAX) {
        return error_wrap(error,
                          STATUS_UNSUPPORTED,
                          "%u attempts at a first file have failed",
                          d->first_failures);
    }
    return s;
}

static enum status check_room(const struct directory *d, size_t bytes, struct error *error)
{
    struct statvfs disk;
    if (d->free_bytes_min == 0 || fstatvfs(d->fd, &disk) != 0 ||
        (uint64_t)disk.f_bavail * disk.f_frsize >= d->free_bytes_min + bytes) {
        return STATUS_OK;
    }
    if (d->free_bytes_min >= (uint64_t)disk.f_blocks * disk.f_frsize) {
        return error_set(error,
                         STATUS_UNSUPPORTED,
                         "%s can never have room, as its whole disk is less than the %s that stay "
                         "free (see --keep-free)",
                         d->port.name,
                         progress_size(d->free_bytes_min).text);
    }
    return error_set(
        error,
        STATUS_NO_SPACE,
        "%s has no more room, as %s stay free for a node on its disk (see --keep-free)",
        d->port.name,
        progress_size(d->free_bytes_min).text);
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

static enum status write_file(struct backup_sink *port, struct bytes bytes, struct error *error)
{
    struct file *f = container_of(port, struct file, sink);
    struct backup_sink *sink = output_sink(f->output);
    enum status s = check_room(f->directory, bytes.size, error);
    s = s == STATUS_OK ? sink->write(sink, bytes, error) : s;
    return judge(f->directory, s, error);
}

static struct file *file_create(struct backup_directory *d, const char *name)
{
    struct file *f = mem_alloc(sizeof *f);
    *f = (struct file){.source = {.read = read_file, .name = f->path},
                       .sink = {write_file},
                       .directory = directory_of(d)};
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
        bool is_writer = directory_of(d)->use == DIRECTORY_WRITE;
        return error_set(error,
                         is_writer ? descriptor_failure() : STATUS_IO,
                         "%s: %s",
                         d->name,
                         strerror(errno));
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
        return judge(directory_of(d), s, error);
    }
    *out_source = &f->source;
    return STATUS_OK;
}

static void close_file(struct backup_directory *d, struct backup_source *source)
{
    (void)d;
    file_destroy(container_of(source, struct file, source));
}

/* Any process can see this lock without taking it, and it ends with its holder. */
static void show_writing(const struct directory *d)
{
    struct flock lock = {.l_type = d->open_outputs > 0 ? F_RDLCK : F_UNLCK};
    (void)fcntl(d->fd, F_OFD_SETLK, &lock);
}

static bool is_being_written(struct backup_directory *d)
{
    struct flock lock = {.l_type = F_WRLCK};
    return fcntl(directory_of(d)->fd, F_OFD_GETLK, &lock) == 0 && lock.l_type == F_RDLCK;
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
        return judge(directory_of(d), s, error);
    }
    directory_of(d)->open_outputs++;
    show_writing(directory_of(d));
    *out_sink = &f->sink;
    return STATUS_OK;
}

static void discard_file(struct backup_directory *d, struct backup_sink *sink)
{
    file_destroy(container_of(sink, struct file, sink));
    directory_of(d)->open_outputs--;
    show_writing(directory_of(d));
}

static enum status commit_file(struct backup_directory *d,
                               struct backup_sink *sink,
                               struct error *error)
{
    enum status s = output_commit(container_of(sink, struct file, sink)->output, error);
    discard_file(d, sink);
    directory_of(d)->has_committed |= s == STATUS_OK;
    return judge(directory_of(d), s, error);
}

static enum status remove_file(struct backup_directory *d, const char *name, struct error *error)
{
    struct file *f = file_create(d, name);
    enum status s = unlink(f->path) == 0 || errno == ENOENT ? STATUS_OK : fail(f->path, error);
    file_destroy(f);
    return s;
}

/* An empty file shows whether files can get their names here, before a full backup is wasted. */
static enum status probe(struct directory *d, struct error *error)
{
    struct file *f = file_create(&d->port, OUTPUT_HIDDEN_PREFIX "probe");
    enum status s = STATUS_OK;
    /* Where nothing may be removed or replaced, an earlier run has left its proof. */
    if (access(f->path, F_OK) != 0) {
        s = output_open(f->path, &f->output, error);
        s = s == STATUS_OK ? output_commit(f->output, error) : s;
        (void)unlink(f->path);
    }
    file_destroy(f);
    return s == STATUS_UNSUPPORTED ? s : STATUS_OK;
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
        d->had_backups |= backup_file_parse(name, &(struct backup_file){0});
        at += strlen(name) + 1;
    }
    buf_deinit(&names);
    return s == STATUS_OK ? probe(d, error) : s;
}

enum status directory_open(const char *path,
                           enum directory_use use,
                           struct backup_directory **out,
                           struct error *error)
{
    if (use == DIRECTORY_WRITE && !descriptor_make_directory(path, MODE)) {
        return fail(path, error);
    }
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return fail(path, error);
    }
    struct directory *d = mem_alloc(sizeof *d);
    *d = (struct directory){.fd = fd, .use = use};
    d->port = (struct backup_directory){.list = list_files,
                                        .open = open_file,
                                        .close = close_file,
                                        .create = create_file,
                                        .commit = commit_file,
                                        .discard = discard_file,
                                        .remove = remove_file,
                                        .is_being_written = is_being_written,
                                        .name = path};
    enum status s = use == DIRECTORY_WRITE ? take_over(d, error) : STATUS_OK;
    if (s != STATUS_OK) {
        directory_close(&d->port);
        return s;
    }
    *out = &d->port;
    return STATUS_OK;
}

uint64_t directory_disk_bytes(struct backup_directory *d)
{
    struct statvfs disk;
    return fstatvfs(directory_of(d)->fd, &disk) == 0 ? (uint64_t)disk.f_blocks * disk.f_frsize : 0;
}

bool directory_has_own_disk(struct backup_directory *d)
{
    struct stat own;
    struct stat parent;
    int fd = directory_of(d)->fd;
    return fstat(fd, &own) == 0 && fstatat(fd, "..", &parent, 0) == 0 &&
           own.st_dev != parent.st_dev;
}

void directory_keep_free(struct backup_directory *d, uint64_t bytes)
{
    directory_of(d)->free_bytes_min = bytes;
}

void directory_close(struct backup_directory *d)
{
    if (d != NULL) {
        struct directory *own = directory_of(d);
        (void)close(own->fd);
        mem_free(own);
    }
}
