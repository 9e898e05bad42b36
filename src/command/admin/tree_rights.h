/*
 * The rights of ZooKeeper's clients are rows of the command table that nobody can run, so that the
 * rules of users can name them. The tree counts as the key "/": a user that is confined to its own
 * keys must not gain it by +@read or +@write.
 */
#ifndef COMMAND_ADMIN_TREE_RIGHTS_H
#define COMMAND_ADMIN_TREE_RIGHTS_H

#include "command/rights.h"

enum tree_right {
    TREE_RIGHT_READ,
    TREE_RIGHT_WRITE,
    TREE_RIGHT_SUPER, /* passes the ACLs of all znodes */
};

struct verdict tree_right_judge(struct bytes rights, enum tree_right right);

#endif
