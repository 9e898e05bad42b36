/* What the disks of a cluster's nodes mean for the place of its backups. */
#ifndef VERBS_NODE_DISKS_H
#define VERBS_NODE_DISKS_H

#include "program/verbs/files/directory.h"
#include "program/verbs/net/ask.h"

struct node_disks {
    bool is_known;       /* Asking again would tell no more. */
    bool is_encrypted;   /* The directory of some node is. */
    uint64_t free_bytes; /* Backups must leave this much to a node that shares their disk. */
};

/* Asks for the health reports, on a connection of its own. The directory may be NULL. */
struct node_disks node_disks_ask(struct asker *a, struct backup_directory *d);

#endif
