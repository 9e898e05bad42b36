#include "sim/machine/disk_image.h"

#include <stdio.h>

#include "base/assert.h"
#include "cluster/identity/identity.h"
#include "sim/machine/internal.h"
#include "storage/store/engine.h"

void sim_image_init(struct sim_image *image)
{
    sim_disk_init(&image->disk, (struct prng){0});
    image->root[0] = '\0';
}

void sim_image_deinit(struct sim_image *image)
{
    sim_disk_deinit(&image->disk);
}

/* Adds a synced file, or a directory if `content` is NULL. */
static void put(struct sim_disk *to, const char *path, const struct buf *content)
{
    char parent[SIM_PATH_BYTES];
    struct sim_inode *inode = content != NULL ? sim_inode_create(&to->inodes) : NULL;
    if (inode != NULL) {
        sim_inode_write(inode, 0, buf_bytes(content));
        sim_inode_sync(inode);
    }
    sim_directory_change(&to->names, SIM_NAME_CREATE, "", path, inode);
    sim_name_parent(path, parent);
    sim_directory_sync(&to->names, parent);
}

static void copy(struct sim_disk *to,
                 const char *to_root,
                 const struct sim_disk *from,
                 const char *from_root,
                 bool is_only_synced)
{
    const struct sim_names *names = is_only_synced ? &from->names.durable : &from->names.now;
    sim_disk_wipe(to, to_root);
    for (const struct sim_name *name = names->items; name < names->items + names->count; name++) {
        char path[SIM_PATH_BYTES];
        (void)snprintf(path, sizeof path, "%s%s", to_root, name->path + strlen(from_root));
        if (name->inode == NULL) {
            put(to, path, NULL);
        } else {
            put(to, path, is_only_synced ? &name->inode->durable : &name->inode->now);
        }
    }
    store_medium_copy(to->medium, from->medium);
}

void sim_image_take(struct sim_image *image, const struct sim_env *e, bool is_only_synced)
{
    world_trace(e->world, "%s is copied while it is %s", e->name, e->is_up ? "up" : "down");
    memcpy(image->root, e->root, sizeof image->root);
    copy(&image->disk, image->root, &e->disk, e->root, is_only_synced);
}

void sim_image_copy(struct sim_image *to, const struct sim_image *from)
{
    memcpy(to->root, from->root, sizeof to->root);
    copy(&to->disk, to->root, &from->disk, from->root, false);
}

void sim_image_restore(const struct sim_image *image, struct sim_env *e)
{
    ensure(!e->is_up && image->root[0] != '\0');
    world_trace(e->world, "%s gets a copy of %s", e->name, image->root);
    copy(&e->disk, e->root, &image->disk, image->root, false);
}

void sim_image_restore_identity(const struct sim_image *image, struct sim_env *e)
{
    char path[SIM_PATH_BYTES + sizeof IDENTITY_FILE];
    ensure(!e->is_up && strcmp(image->root, e->root) == 0);
    (void)snprintf(path, sizeof path, "%s/" IDENTITY_FILE, e->dir);
    world_trace(e->world, "%s gets its old %s", e->name, path);
    sim_directory_sync(&e->disk.names, e->dir);
    put(&e->disk, path, &sim_names_find(&image->disk.names.now, path)->inode->now);
}

void sim_disk_touch(struct sim_env *e, const char *name)
{
    char path[2 * SIM_PATH_BYTES];
    ensure(e->is_up);
    (void)snprintf(path, sizeof path, "%s/%s", e->dir, name);
    if (sim_names_find(&e->disk.names.now, path) == NULL) {
        sim_directory_change(&e->disk.names,
                             SIM_NAME_CREATE,
                             "",
                             path,
                             sim_inode_create(&e->disk.inodes));
    }
}
