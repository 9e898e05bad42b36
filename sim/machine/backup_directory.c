/* The directory of the simulator, the fuzzer and the tests. */
#include "sim/machine/backup_directory.h"

#include "base/list.h"
#include "base/mem.h"

struct file {
    struct list link; /* in memory.files */
    struct backup_memory memory;
    uint32_t users; /* its sink, or its sources */
    bool is_named;
    char name[];
};

struct memory {
    struct backup_directory port;
    struct list files;
};

static struct list *files_of(struct backup_directory *d)
{
    return &container_of(d, struct memory, port)->files;
}

static struct file *find(struct backup_directory *d, const char *name)
{
    list_each(link, files_of(d)) {
        struct file *f = container_of(link, struct file, link);
        if (f->is_named && strcmp(f->name, name) == 0) {
            return f;
        }
    }
    return NULL;
}

static void file_destroy(struct file *f)
{
    list_remove(&f->link);
    backup_memory_deinit(&f->memory);
    mem_free(f);
}

static void release(struct file *f)
{
    if (--f->users == 0 && !f->is_named) {
        file_destroy(f);
    }
}

static enum status list_files(struct backup_directory *d, struct buf *names, struct error *error)
{
    (void)error;
    list_each(link, files_of(d)) {
        const struct file *f = container_of(link, struct file, link);
        if (f->is_named) {
            buf_append(names, f->name, strlen(f->name) + 1);
        }
    }
    return STATUS_OK;
}

static enum status open_file(struct backup_directory *d,
                             const char *name,
                             struct backup_source **out_source,
                             struct error *error)
{
    struct file *f = find(d, name);
    if (f == NULL) {
        return error_set(error, STATUS_NOT_FOUND, "%s: there is no such file", name);
    }
    f->users++;
    *out_source = &f->memory.source;
    return STATUS_OK;
}

static void close_file(struct backup_directory *d, struct backup_source *source)
{
    (void)d;
    release(container_of(source, struct file, memory.source));
}

static enum status create_file(struct backup_directory *d,
                               const char *name,
                               struct backup_sink **out_sink,
                               struct error *error)
{
    (void)error;
    struct file *f = mem_alloc_zero(sizeof *f + strlen(name) + 1);
    memcpy(f->name, name, strlen(name) + 1);
    backup_memory_init(&f->memory, f->name);
    f->users = 1;
    list_append(files_of(d), &f->link);
    *out_sink = &f->memory.sink;
    return STATUS_OK;
}

static enum status commit_file(struct backup_directory *d,
                               struct backup_sink *sink,
                               struct error *error)
{
    struct file *f = container_of(sink, struct file, memory.sink);
    f->is_named = find(d, f->name) == NULL;
    enum status s = f->is_named ? STATUS_OK : error_set(error, STATUS_EXISTS, "%s exists", f->name);
    release(f);
    return s;
}

static void discard_file(struct backup_directory *d, struct backup_sink *sink)
{
    (void)d;
    release(container_of(sink, struct file, memory.sink));
}

static enum status remove_file(struct backup_directory *d, const char *name, struct error *error)
{
    (void)error;
    struct file *f = find(d, name);
    if (f != NULL && f->users > 0) {
        f->is_named = false;
    } else if (f != NULL) {
        file_destroy(f);
    }
    return STATUS_OK;
}

struct backup_directory *backup_memory_directory_create(const char *name)
{
    struct memory *m = mem_alloc(sizeof *m);
    m->port = (struct backup_directory){.list = list_files,
                                        .open = open_file,
                                        .close = close_file,
                                        .create = create_file,
                                        .commit = commit_file,
                                        .discard = discard_file,
                                        .remove = remove_file,
                                        .name = name};
    list_init(&m->files);
    return &m->port;
}

void backup_memory_directory_destroy(struct backup_directory *d)
{
    list_drain(link, files_of(d)) {
        file_destroy(container_of(link, struct file, link));
    }
    mem_free(container_of(d, struct memory, port));
}

struct buf *backup_memory_directory_bytes(struct backup_directory *d, const char *name)
{
    struct file *f = find(d, name);
    return f != NULL ? &f->memory.bytes : NULL;
}
