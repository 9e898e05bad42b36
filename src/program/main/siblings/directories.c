#include "program/main/siblings/directories.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "cluster/disk/space.h"
#include "cluster/identity/rebuild.h"

#define LEAVING_FILE "leaving"
#define OPEN_DIRS_MAX 4

void sibling_dir(const char *server_dir, uint32_t index, char out_dir[PATH_MAX])
{
    if (index == 0) {
        (void)snprintf(out_dir, PATH_MAX, "%s", server_dir);
    } else {
        (void)snprintf(out_dir, PATH_MAX, "%s/sibling.%" PRIu32, server_dir, index + 1);
    }
}

uint64_t sibling_dir_version(const char *server_dir, uint32_t index)
{
    char dir[PATH_MAX];
    char path[sizeof dir + sizeof IDENTITY_FILE];
    struct stat about;
    sibling_dir(server_dir, index, dir);
    (void)snprintf(path, sizeof path, "%s/" IDENTITY_FILE, dir);
    if (stat(path, &about) != 0) {
        return 0;
    }
    return about.st_ino + (uint64_t)about.st_mtim.tv_sec + (uint64_t)about.st_mtim.tv_nsec;
}

uint32_t sibling_dir_count(const char *server_dir)
{
    uint32_t count = LIMIT_SIBLINGS;
    while (count > 1 && sibling_dir_version(server_dir, count - 1) == 0) {
        count--;
    }
    return count;
}

void sibling_dir_set_leaving(const char *dir, bool is_leaving)
{
    char path[DISK_PATH_BYTES];
    disk_path(path, dir, LEAVING_FILE);
    int fd = is_leaving ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR) : -1;
    if (fd >= 0) {
        (void)close(fd);
    } else if (!is_leaving) {
        (void)unlink(path);
    }
}

bool sibling_dir_is_leaving(const char *dir)
{
    char path[DISK_PATH_BYTES];
    disk_path(path, dir, LEAVING_FILE);
    return access(path, F_OK) == 0;
}

static int remove_below(const char *path, const struct stat *about, int kind, struct FTW *walk)
{
    (void)about;
    /* The lost+found of a mounted disk cannot be read. */
    return walk->level == 0 || kind == FTW_DNR ? 0 : remove(path);
}

static bool empty(const char *dir, const char *name)
{
    char path[DISK_PATH_BYTES];
    disk_path(path, dir, name);
    return nftw(path, remove_below, OPEN_DIRS_MAX, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT;
}

/* The dots lead through directories that are links to other disks. */
static enum status delete_data(const char *dir, struct error *error)
{
    if (empty(dir, "log/.") && empty(dir, "store/.")) {
        return STATUS_OK;
    }
    return error_set(error, STATUS_IO, "%s: cannot be emptied: %s", dir, strerror(errno));
}

/* No new node may find files of the old one, so their deletion is durable before this. */
static enum status delete_identity(struct env *env, const char *dir, struct error *error)
{
    static const char *const emptied[] = {"log", "store", "."};
    char path[DISK_PATH_BYTES];
    enum status s = STATUS_OK;
    for (size_t i = 0; i < COUNT_OF(emptied) && s == STATUS_OK; i++) {
        disk_path(path, dir, emptied[i]);
        s = access(path, F_OK) == 0 ? env_dir_sync(env, path) : STATUS_OK;
    }
    disk_path(path, dir, IDENTITY_FILE);
    s = s == STATUS_OK ? env_file_remove(env, path) : s;
    return s == STATUS_OK ? s : error_set(error, s, "%s: cannot be deleted", path);
}

/* A mount point stays. So does a directory with data that was set aside, or an operator's files. */
static void delete_rest(const char *dir)
{
    static const char *const own[] = {"log",
                                      "store",
                                      "reserve",
                                      "reserve.last",
                                      "reserve.start",
                                      "users",
                                      "users.last",
                                      "node.new",
                                      LEAVING_FILE,
                                      "LOCK"};
    for (size_t i = 0; i < COUNT_OF(own); i++) {
        char path[DISK_PATH_BYTES];
        disk_path(path, dir, own[i]);
        (void)remove(path);
    }
    (void)rmdir(dir);
}

enum status sibling_dir_clear(struct env *env,
                              const char *dir,
                              const struct identity *identity,
                              bool has_drained,
                              bool is_wanted,
                              struct error *error)
{
    enum status s = env_dir_lock(env, dir);
    if (s != STATUS_OK) {
        return error_set(error, s, "%s: cannot lock the directory", dir);
    }
    s = has_drained ? delete_data(dir, error) : node_set_aside(env, dir, identity, error);
    s = s == STATUS_OK ? delete_identity(env, dir, error) : s;
    if (s == STATUS_OK && has_drained) {
        env_log(env, ENV_LEVEL_INFO, "sibling_deleted data=%s", dir);
    }
    if (s == STATUS_OK && !is_wanted) {
        delete_rest(dir);
    }
    return s;
}
