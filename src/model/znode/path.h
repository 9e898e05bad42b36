/* The paths of znodes. */
#ifndef ZNODE_PATH_H
#define ZNODE_PATH_H

#include "base/bytes.h"

/* Returns true if ZooKeeper allows a node this path, and it is within the limits. */
bool znode_path_is_valid(struct bytes path);
/* Returns what precedes the last slash, or "/" if nothing does. */
struct bytes znode_path_parent(struct bytes path);
/* Returns what follows the last slash. */
struct bytes znode_path_name(struct bytes path);

static inline bool znode_path_is_root(struct bytes path)
{
    return path.size == 1 && path.data[0] == '/';
}

/* Returns true if the path is `top`, or lies below it. */
static inline bool znode_path_is_within(struct bytes path, struct bytes top)
{
    return path.size >= top.size && bytes_equal(bytes_of(path.data, top.size), top) &&
           (path.size == top.size || path.data[top.size] == '/' || znode_path_is_root(top));
}

/* To a read, the empty path is another name of the root, as in ZooKeeper. */
static inline struct bytes znode_path_or_root(struct bytes path)
{
    return path.size > 0 ? path : bytes_of_text("/");
}

#endif
