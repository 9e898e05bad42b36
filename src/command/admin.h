/* The interface through which handlers reach the node and its settings. */
#ifndef COMMAND_ADMIN_H
#define COMMAND_ADMIN_H

#include "command/settings.h"

struct acl; /* acl/acl.h */

struct command_admin {
    struct settings *settings;
    const struct acl *acl;
    const char *listen;             /* "host:port" for clients */
    const char *const *listen_also; /* further addresses, NULL-terminated; may be NULL */
    const char *data_dir;           /* this node's data directory */
    /* Returns microseconds since 1970 by this node's clock, whose resolution may be coarser. */
    uint64_t (*wall_us)(void *owner);
    /*
     * Returns how many replicas besides the leader are sure to have an acknowledged write (WAIT).
     */
    uint32_t (*acknowledged_replicas)(void *owner);
    /* Returns the entries applied on this node over all groups (INFO's master_repl_offset). */
    uint64_t (*applied_entries)(void *owner);
    /* Resets the counters of INFO. */
    void (*reset_stats)(void *owner);
    /*
     * Stops the node after this turn, like SIGTERM. Returns false if commands cannot stop this
     * node.
     */
    bool (*stop)(void *owner);
    void *owner;
};

#endif
