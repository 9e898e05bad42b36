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
/*
 * Returns whether a user with these rights may come to log in by SASL (ACL-12). `has_port` says
 * whether the cluster serves ZooKeeper's clients.
 */
bool tree_rights_expect_sasl(struct bytes rights, bool has_port);

#endif
