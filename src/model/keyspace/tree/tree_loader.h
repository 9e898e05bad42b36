/*
 * A loader fills an empty tree with items that come in their final order. It builds each block
 * once and fills it up, whereas an insertion copies a whole leaf for every item.
 */
#ifndef KEYSPACE_TREE_LOADER_H
#define KEYSPACE_TREE_LOADER_H

#include "model/keyspace/tree/tree.h"

struct tree_loader {
    struct tree *tree;
    /* private */
    unsigned height;  /* of the blocks that are being built */
    struct buf links; /* to the finished blocks of that height */
    struct buf items; /* of the next block; they borrow from `bytes` */
    size_t block_bytes;
    size_t used;
    uint8_t bytes[BLOCK_BYTES_MAX];
};

/* Nothing but the loader may use the tree's items until tree_loader_end. */
void tree_loader_begin(struct tree_loader *l, struct tree *t);
/* Copies the item. Failures stick in the tree. */
void tree_loader_add(struct tree_loader *l, const struct item *item);
/* Completes the tree and frees the loader. It must be called after a failure, too. */
void tree_loader_end(struct tree_loader *l);

#endif
