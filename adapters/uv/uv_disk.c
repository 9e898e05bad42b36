/*
 * File operations on plain libc calls. They block, so they are for start-up and worker threads
 * only. A failing call logs the details to stderr, because a status cannot carry errno; the caller
 * decides what the failure means.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"
#include "uv_env.h"
#include "uv_internal.h"
#include "uv_yield.h"

/* Only the owner may access the data. */
#define DIR_MODE 0700
#define FILE_MODE 0600
#define LOCK_NAME "LOCK"
/* uv_dir_is_locked takes the lock briefly, so a starting node retries for this long (UV-11). */
#define LOCK_WAIT_MS 200
/* A larger write goes through the page cache, so that its aligned copy needs no memory. */
#define DIRECT_BYTES_MAX (1024u * 1024u)

struct env_file {
    int fd;
    bool is_direct;        /* O_DIRECT is set now. */
    atomic_bool is_synced; /* The last write has been reported as durable. */
    uint8_t *staging; /* holds the blocks of a direct write; NULL if the file has no such writes */
    uint64_t
        staged_end; /* The first of them equals the file's block that has this offset, up to it. */
    uint64_t size;  /* valid with `staging` */
    char path[];    /* for log lines */
};

static enum status failed_call(const char *call, const char *path, int error)
{
    if (error == ENOSPC || error == EDQUOT) {
        /* A full disk is not logged: the status says enough, and the error repeats. */
        return STATUS_NO_SPACE;
    }
    uv_log_line(ENV_LEVEL_ERROR,
                "file_call_failed call=%s path=%s error=%s",
                call,
                path,
                uv_errno_text(error));
    return error == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
}

/* Like failed_call, but ENOENT and EEXIST are ordinary answers and are not logged. */
static enum status failed_name(const char *call, const char *path, int error)
{
    switch (error) {
    case ENOENT:
        return STATUS_NOT_FOUND;
    case EEXIST:
        return STATUS_EXISTS;
    default:
        return failed_call(call, path, error);
    }
}

static int open_retry(const char *path, int flags)
{
    int fd = -1;
    do {
        fd = open(path, flags | O_CLOEXEC, FILE_MODE);
    } while (fd < 0 && errno == EINTR);
    return fd;
}

/* ---- directories ----------------------------------------------------------------------------- */

enum status uv_disk_dir_create(struct env *env, const char *path)
{
    (void)env;
    if (mkdir(path, DIR_MODE) != 0) {
        return failed_name("mkdir", path, errno);
    }
    return STATUS_OK;
}

enum status uv_disk_dir_sync(struct env *env, const char *path)
{
    (void)env;
    int fd = open_retry(path, O_RDONLY | O_DIRECTORY);
    if (fd < 0) {
        return failed_call("open", path, errno);
    }
    enum status status = STATUS_OK;
    if (fsync(fd) != 0) {
        status = failed_call("fsync", path, errno);
    }
    (void)close(fd);
    return status;
}

static int compare_names(const void *a, const void *b)
{
    const char *const *left = a;
    const char *const *right = b;
    return strcmp(*left, *right);
}

struct names {
    char **items;
    size_t count;
    size_t capacity;
};

static void names_add(struct names *names, const char *name)
{
    if (names->count == names->capacity) {
        names->capacity = names->capacity == 0 ? 64 : names->capacity * 2;
        names->items = mem_realloc(names->items, names->capacity * sizeof *names->items);
    }
    size_t size = strlen(name) + 1;
    char *copy = mem_alloc(size);
    memcpy(copy, name, size);
    names->items[names->count++] = copy;
}

static void names_deinit(struct names *names)
{
    for (size_t i = 0; i < names->count; i++) {
        mem_free(names->items[i]);
    }
    mem_free(names->items);
    *names = (struct names){0};
}

/* A listing contains files only, so subdirectories have to be recognised. */
static bool is_directory(int dir_fd, const struct dirent *entry)
{
    if (entry->d_type != DT_UNKNOWN) {
        return entry->d_type == DT_DIR;
    }
    struct stat about;
    return fstatat(dir_fd, entry->d_name, &about, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISDIR(about.st_mode);
}

static enum status read_names(const char *path, DIR *dir, struct names *names)
{
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(dir); /* this stream is used by one thread */
        if (entry == NULL) {
            return errno == 0 ? STATUS_OK : failed_call("readdir", path, errno);
        }
        if (!is_directory(dirfd(dir), entry)) {
            names_add(names, entry->d_name);
        }
    }
}

enum status uv_disk_dir_list(struct env *env,
                             const char *path,
                             void (*each)(void *ctx, const char *name),
                             void *ctx)
{
    (void)env;
    DIR *dir = opendir(path);
    if (dir == NULL) {
        return failed_name("opendir", path, errno);
    }
    struct names names = {0};
    enum status status = read_names(path, dir, &names);
    (void)closedir(dir);
    if (status == STATUS_OK && names.count > 0) {
        qsort(names.items, names.count, sizeof *names.items, compare_names);
        for (size_t i = 0; i < names.count; i++) {
            each(ctx, names.items[i]);
        }
    }
    names_deinit(&names);
    return status;
}

/* Opens the directory's lock file. Returns the descriptor, or -1 with errno set. */
static int open_lock(const char *path, int flags)
{
    char name[PATH_MAX];
    int size = snprintf(name, sizeof name, "%s/%s", path, LOCK_NAME);
    if (size < 0 || (size_t)size >= sizeof name) {
        errno = ENAMETOOLONG;
        return -1;
    }
    return open_retry(name, flags);
}

static int flock_retry(int fd, int operation)
{
    int failed = 0;
    do {
        failed = flock(fd, operation | LOCK_NB);
    } while (failed != 0 && errno == EINTR);
    return failed;
}

/* An flock is released however the process ends, so a stale lock cannot block a start. */
enum status uv_disk_dir_lock(struct env *env, const char *path)
{
    struct uv_env *self = uv_env_of(env);
    ensure(self->lock_fd < 0);
    int fd = open_lock(path, O_RDWR | O_CREAT);
    if (fd < 0) {
        return failed_name("open", path, errno);
    }
    int failed = flock_retry(fd, LOCK_EX);
    for (int i = 0; i < LOCK_WAIT_MS && failed != 0 && errno == EWOULDBLOCK; i++) {
        (void)poll(NULL, 0, 1);
        failed = flock_retry(fd, LOCK_EX);
    }
    if (failed != 0) {
        enum status status = errno == EWOULDBLOCK ? STATUS_BUSY : failed_call("flock", path, errno);
        (void)close(fd);
        return status;
    }
    self->lock_fd = fd;
    return STATUS_OK;
}

int uv_dir_share(const char *path)
{
    int fd = open_lock(path, O_RDONLY);
    if (fd < 0 || flock_retry(fd, LOCK_SH) == 0) {
        return fd;
    }
    int reason = errno;
    (void)close(fd);
    errno = reason;
    return -1;
}

bool uv_dir_is_locked(const char *path)
{
    int fd = uv_dir_share(path);
    if (fd < 0) {
        return errno == EWOULDBLOCK;
    }
    (void)close(fd);
    return false;
}

/* ---- files ----------------------------------------------------------------------------------- */

static int open_flags(enum env_open mode)
{
    switch (mode) {
    case ENV_OPEN_READ:
        return O_RDONLY;
    case ENV_OPEN_WRITE:
        return O_RDWR;
    case ENV_OPEN_CREATE:
        return O_RDWR | O_CREAT | O_EXCL;
    }
    unreachable("open mode");
}

enum status uv_disk_open(struct env *env,
                         const char *path,
                         enum env_open mode,
                         struct env_file **out_file)
{
    (void)env;
    int fd = open_retry(path, open_flags(mode));
    if (fd < 0) {
        /* ENOENT is a real failure on create, because the directory is expected to exist. */
        bool is_question = mode != ENV_OPEN_CREATE || errno == EEXIST;
        return is_question ? failed_name("open", path, errno) : failed_call("open", path, errno);
    }
    size_t path_size = strlen(path) + 1;
    struct env_file *file = mem_alloc_zero(sizeof *file + path_size);
    file->fd = fd;
    memcpy(file->path, path, path_size);
    *out_file = file;
    return STATUS_OK;
}

enum status uv_disk_size(struct env *env, struct env_file *file, uint64_t *out_size)
{
    (void)env;
    struct stat about;
    if (fstat(file->fd, &about) != 0) {
        return failed_call("fstat", file->path, errno);
    }
    *out_size = (uint64_t)about.st_size;
    return STATUS_OK;
}

static bool set_direct(struct env_file *file, bool is_direct)
{
    if (file->is_direct != is_direct && fcntl(file->fd, F_SETFL, is_direct ? O_DIRECT : 0) != 0) {
        return false;
    }
    file->is_direct = is_direct;
    return true;
}

enum status uv_disk_read(struct env *env,
                         struct env_file *file,
                         uint64_t offset,
                         void *data,
                         size_t size,
                         size_t *out_read)
{
    (void)env;
    if (!set_direct(file, false)) {
        return failed_call("fcntl", file->path, errno);
    }
    size_t done = 0;
    while (done < size) {
        ssize_t got = pread(file->fd, (char *)data + done, size - done, (off_t)(offset + done));
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got < 0) {
            return failed_call("pread", file->path, errno);
        }
        if (got == 0) {
            break; /* the end of the file */
        }
        done += (size_t)got;
    }
    *out_read = done;
    return STATUS_OK;
}

/* Returns 0 or an errno. */
static int write_whole(struct env_file *file, uint64_t offset, struct bytes bytes)
{
    size_t done = 0;
    while (done < bytes.size) {
        ssize_t put =
            pwrite(file->fd, bytes.data + done, bytes.size - done, (off_t)(offset + done));
        if (put < 0 && errno == EINTR) {
            continue;
        }
        if (put <= 0) {
            return put < 0 ? errno : EIO;
        }
        done += (size_t)put;
        if (offset + done > file->size) {
            file->size = offset + done;
        }
    }
    return 0;
}

void uv_disk_direct(struct env *env, struct env_file *file)
{
    if (file->staging == NULL && uv_disk_size(env, file, &file->size) == STATUS_OK) {
        file->staging = mem_alloc(DIRECT_BYTES_MAX + ENV_DIRECT_BLOCK_BYTES);
    }
}

static size_t padding_of(uint64_t offset)
{
    return (ENV_DIRECT_BLOCK_BYTES - offset % ENV_DIRECT_BLOCK_BYTES) % ENV_DIRECT_BLOCK_BYTES;
}

/*
 * Writes whole blocks: the bytes that precede `offset` in its block, the new ones, and zeros
 * (UV-20). Returns 0 or an errno. After EINVAL the write has to go through the page cache.
 */
static int write_direct(struct env *env, struct env_file *file, uint64_t offset, struct bytes bytes)
{
    uint8_t *blocks = file->staging + padding_of((uintptr_t)file->staging);
    uint64_t end = offset + bytes.size;
    size_t head = offset % ENV_DIRECT_BLOCK_BYTES;
    size_t padding = padding_of(end);
    size_t size = head + bytes.size + padding;
    bool has_head = head == 0 || file->staged_end == offset;
    file->staged_end = 0;
    if (size > DIRECT_BYTES_MAX || (padding > 0 && end + padding > file->size)) {
        return EINVAL;
    }
    size_t got = 0;
    if (!has_head &&
        (uv_disk_read(env, file, offset - head, blocks, head, &got) != STATUS_OK || got < head)) {
        return EINVAL;
    }
    memcpy(blocks + head, bytes.data, bytes.size);
    memset(blocks + head + bytes.size, 0, padding);
    int error =
        set_direct(file, true) ? write_whole(file, offset - head, bytes_of(blocks, size)) : EINVAL;
    if (error == 0) {
        memmove(blocks, blocks + size - ENV_DIRECT_BLOCK_BYTES, end % ENV_DIRECT_BLOCK_BYTES);
        file->staged_end = end;
    } else if (error == EINVAL) {
        /* The file system has no direct writes, or the device has larger blocks. */
        mem_free(file->staging);
        file->staging = NULL;
    }
    return error;
}

enum status uv_disk_write(struct env *env,
                          struct env_file *file,
                          uint64_t offset,
                          struct bytes bytes)
{
    file->is_synced = false;
    bool may_bypass = file->staging != NULL && bytes.size > 0;
    int error = may_bypass ? write_direct(env, file, offset, bytes) : EINVAL;
    if (error == EINVAL) {
        error = set_direct(file, false) ? write_whole(file, offset, bytes) : errno;
    }
    return error == 0 ? STATUS_OK : failed_call("pwrite", file->path, error);
}

/* A sync is never retried, not even after EINTR: a retry may return 0 for lost pages. */
enum status uv_disk_sync(struct env *env, struct env_file *file)
{
    (void)env;
    if (fdatasync(file->fd) != 0) {
        return failed_call("fdatasync", file->path, errno);
    }
    file->is_synced = true;
    return STATUS_OK;
}

/*
 * Some mounts ignore a sync, and report the loss of the data only here. The caller has been told
 * that the file is durable, and would go on to put it in the place of DIR/node, for example.
 */
void uv_disk_close(struct env *env, struct env_file *file)
{
    if (close(file->fd) != 0 && file->is_synced) {
        env_halt(env,
                 "%s: closing it has failed after a sync: %s",
                 file->path,
                 uv_errno_text(errno));
    }
    mem_free(file->staging);
    mem_free(file);
}

enum status uv_disk_rename(struct env *env, const char *from, const char *to)
{
    (void)env;
    if (rename(from, to) != 0) {
        return failed_call("rename", from, errno);
    }
    return STATUS_OK;
}

enum status uv_disk_remove(struct env *env, const char *path)
{
    (void)env;
    if (uv_yield_unlink(path) != 0) {
        return failed_name("unlink", path, errno);
    }
    return STATUS_OK;
}

enum status uv_disk_space(struct env *env,
                          const char *path,
                          uint64_t *out_free,
                          uint64_t *out_total)
{
    const struct uv_sharing *sharing = uv_env_of(env)->sharing;
    uint32_t parts = sharing != NULL ? sharing->disk_parts : 1;
    struct statvfs about;
    int failed = 0;
    do {
        failed = statvfs(path, &about);
    } while (failed != 0 && errno == EINTR);
    if (failed != 0) {
        return failed_call("statvfs", path, errno);
    }
    /* f_bavail leaves out the blocks that are reserved for root. */
    *out_free = (uint64_t)about.f_bavail * about.f_frsize / parts;
    *out_total = (uint64_t)about.f_blocks * about.f_frsize / parts;
    return STATUS_OK;
}
