/*
 * The namespace of a simulated disk: the visible names, the durable names, and the ordered list of
 * unsynced changes that separates them. Paths are absolute ("/n1/data/log/1"). Open files are
 * handled in disk.c.
 */
#ifndef SIM_MACHINE_FILE_NAMES_H
#define SIM_MACHINE_FILE_NAMES_H

#include "sim/machine/inode.h"

#define SIM_PATH_BYTES 128

/* A file, or a directory if inode is NULL. */
struct sim_name {
    char path[SIM_PATH_BYTES];
    struct sim_inode *inode;
};

struct sim_names {
    struct sim_name *items;
    size_t count;
    size_t capacity;
};

enum sim_name_change {
    SIM_NAME_CREATE,
    SIM_NAME_RENAME,
    SIM_NAME_REMOVE,
};

struct sim_directory {
    struct sim_names now;
    struct sim_names durable;
    struct list changes; /* struct change, not yet synced */
};

void sim_directory_init(struct sim_directory *d);
void sim_directory_deinit(struct sim_directory *d);

void sim_name_copy(char to[SIM_PATH_BYTES], const char *from);
/* Writes the parent directory of path to out_dir, or "" if it has none. */
void sim_name_parent(const char *path, char out_dir[SIM_PATH_BYTES]);
bool sim_name_is_child(const char *path, const char *dir);

/* Returns the name, valid until the next change, or NULL if it does not exist. */
const struct sim_name *sim_names_find(const struct sim_names *names, const char *path);
bool sim_names_has_dir(const struct sim_names *names, const char *dir);
/* Returns the file in dir whose name sorts next after `after`, or NULL. */
const struct sim_name *sim_names_next_file(const struct sim_names *names,
                                           const char *dir,
                                           const char *after);

/* Adds a directory that is durable from the start. */
void sim_directory_add_root(struct sim_directory *d, const char *path);
/* Records a change. `from` is "" for CREATE, `to` is "" for REMOVE, a directory has no inode. */
void sim_directory_change(struct sim_directory *d,
                          enum sim_name_change kind,
                          const char *from,
                          const char *to,
                          struct sim_inode *inode);
/* Makes the changes in this directory durable, including moves into and out of it. */
void sim_directory_sync(struct sim_directory *d, const char *dir);
/*
 * Simulates a power loss. A prefix of each directory's changes survives, provided that the
 * directory itself does.
 */
void sim_directory_crash(struct sim_directory *d, enum sim_crash_mood mood, struct prng *prng);
/* Removes every name except root. */
void sim_directory_wipe(struct sim_directory *d, const char *root);
/* Sets is_used on every file that a name or a pending change refers to. */
void sim_directory_mark_used(const struct sim_directory *d);

#endif
