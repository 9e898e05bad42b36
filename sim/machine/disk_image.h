/* An image is a copy of a machine's directory at one moment, like the snapshot of a disk. */
#ifndef SIM_MACHINE_DISK_IMAGE_H
#define SIM_MACHINE_DISK_IMAGE_H

#include "sim/machine/env.h"

struct sim_image {
    struct sim_disk disk;
    char root[SIM_NAME_BYTES + 1]; /* of the machine that was copied; "" if there is no copy yet */
};

void sim_image_init(struct sim_image *image);
void sim_image_deinit(struct sim_image *image);
/* Copies a machine that is up or down: what its reads see, or only what is synced. */
void sim_image_take(struct sim_image *image, const struct sim_env *e, bool is_only_synced);
void sim_image_copy(struct sim_image *to, const struct sim_image *from);
/* Replaces all that is on the disk of a machine that is down. It may be another machine. */
void sim_image_restore(const struct sim_image *image, struct sim_env *e);
/* Replaces only DIR/node, on the machine that was copied. */
void sim_image_restore_identity(const struct sim_image *image, struct sim_env *e);
/* Creates an empty file in the node's directory, unless it is there. The machine must be up. */
void sim_disk_touch(struct sim_env *e, const char *name);

#endif
