#include "program/main/work_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/wait.h>
#include <unistd.h>

#define TABLE_SUFFIX ".sst"
#define DEPTH 2

static bool join(const char *dir, const char *name, char out_path[PATH_MAX])
{
    errno = ENAMETOOLONG;
    return (size_t)snprintf(out_path, PATH_MAX, "%s/%s", dir, name) < PATH_MAX;
}

static enum status cannot_read(const char *path, struct error *error)
{
    return error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
}

static enum status cannot_write(const char *dir, struct error *error)
{
    return error_set(error,
                     STATUS_IO,
                     "%s: no temporary files can be made there: %s; see --work-dir",
                     dir,
                     strerror(errno));
}

static int remove_one(const char *path, const struct stat *facts, int kind, struct FTW *walk)
{
    (void)facts;
    (void)kind;
    (void)walk;
    (void)remove(path);
    return 0;
}

/* Ctrl-C reaches the cleaner too, so it is born with all signals blocked. */
static bool start_cleaner(struct work_dir *w)
{
    int ends[2];
    sigset_t all;
    sigset_t before;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &before);
    w->cleaner = fork();
    if (w->cleaner == 0) {
        char never = 0;
        (void)close(ends[1]);
        _exit(read(ends[0], &never, 1) == 0 ? nftw(w->path, remove_one, DEPTH, FTW_DEPTH | FTW_PHYS)
                                            : EXIT_FAILURE);
    }
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    (void)close(ends[0]);
    w->alive = ends[1];
    return w->cleaner > 0;
}

enum status work_dir_create(struct work_dir *w, const char *parent, struct error *error)
{
    if (!join(parent, "dougong-rescue-XXXXXX", w->path) || mkdtemp(w->path) == NULL) {
        return cannot_write(parent, error);
    }
    if (start_cleaner(w)) {
        return STATUS_OK;
    }
    (void)error_set(error, STATUS_IO, "cannot start a process: %s", strerror(errno));
    (void)rmdir(w->path);
    return STATUS_IO;
}

void work_dir_remove(struct work_dir *w)
{
    (void)close(w->alive);
    (void)waitpid(w->cleaner, NULL, 0);
}

/* ---- mirrors of stores ----------------------------------------------------------------------- */

static bool copy_file(int from, const char *path)
{
    int to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    ssize_t size = 1;
    while (to >= 0 && size > 0) {
        size = sendfile(to, from, NULL, INT_MAX);
    }
    return to >= 0 && close(to) == 0 && size == 0;
}

static enum status mirror_file(const char *store,
                               const char *name,
                               const char *mirror,
                               struct error *error)
{
    char from[PATH_MAX];
    char to[PATH_MAX];
    struct stat facts;
    if (!join(store, name, from) || !join(mirror, name, to) || stat(from, &facts) != 0) {
        return cannot_read(from, error);
    }
    if (!S_ISREG(facts.st_mode)) {
        return STATUS_OK;
    }
    int file = open(from, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return cannot_read(from, error);
    }
    const char *suffix = strrchr(name, '.');
    bool is_table = suffix != NULL && strcmp(suffix, TABLE_SUFFIX) == 0;
    bool is_done = is_table ? symlink(from, to) == 0 : copy_file(file, to);
    enum status s = is_done ? STATUS_OK : cannot_write(mirror, error);
    (void)close(file);
    return s;
}

enum status work_dir_mirror(const struct work_dir *w,
                            const char *data_dir,
                            char out_path[PATH_MAX],
                            struct error *error)
{
    char named[PATH_MAX];
    char store[PATH_MAX];
    if (!join(w->path, "store-XXXXXX", out_path) || mkdtemp(out_path) == NULL) {
        return cannot_write(w->path, error);
    }
    DIR *dir =
        join(data_dir, "store", named) && realpath(named, store) != NULL ? opendir(store) : NULL;
    if (dir == NULL) {
        /* With `--store mem` the log has everything. Otherwise replay notices what it lacks. */
        return errno == ENOENT ? STATUS_OK : cannot_read(named, error);
    }
    enum status s = STATUS_OK;
    errno = 0;
    for (const struct dirent *e; s == STATUS_OK && (e = readdir(dir)) != NULL; errno = 0) {
        s = mirror_file(store, e->d_name, out_path, error);
    }
    if (errno != 0) {
        s = cannot_read(named, error);
    }
    (void)closedir(dir);
    return s;
}
