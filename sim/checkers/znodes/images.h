/* These checks compare the tree in the image of a backup with the model. */
#ifndef SIM_CHECKERS_ZNODES_IMAGES_H
#define SIM_CHECKERS_ZNODES_IMAGES_H

#include "sim/checkers/backup_image.h"
#include "sim/checkers/znodes/tree.h"

/* Returns the zxid of the image's tree, or 0 if it has none. */
int64_t zk_image_zxid(struct image *m);
/* Returns true if the image has exactly the znodes that the model had at its zxid. */
bool zk_image_is_modelled(struct image *m, const struct model_tree *tree);
/* Returns true if it has all znodes of that zxid that neither a session nor a sweep takes away. */
bool zk_image_has_lasting(struct image *m, const struct model_tree *tree, int64_t zxid);

#endif
