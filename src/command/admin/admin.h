/* The interface through which handlers reach the node and its settings. */
#ifndef COMMAND_ADMIN_ADMIN_H
#define COMMAND_ADMIN_ADMIN_H

#include <stddef.h>

#include "base/config/listen.h"
#include "base/status.h"
#include "command/admin/settings.h"

struct acl; /* acl/acl.h */
struct evict_settings;
struct node_config;
struct tls_settings;

/* Every node of a cluster that takes writes is a master, and every node of a standby a replica. */
enum replication_role {
    REPLICATION_MASTER,
    REPLICATION_SYNCING, /* It has no whole moment yet. */
    REPLICATION_REPLICA,
};

/* A standby is fed from files, so it knows no address of its source. Sentinel writes that so. */
#define REPLICATION_SOURCE_HOST "?"

struct command_admin {
    struct settings *settings;
    const struct acl *acl;
    const struct evict_settings *maxmemory; /* NULL stands for the defaults. */
    const struct listen_addresses *listen;
    const char *data_dir; /* this node's data directory */
    bool has_config_file;
    /* Only the ports for Cluster clients show these two. They are as in struct node_options. */
    const char *peer_listen;
    const struct node_config *config;
    const char *log_level;          /* NULL for the default */
    const struct tls_settings *tls; /* those in force; may be NULL, and change_tls is then too */
    /* Starts to load new settings. Unless this fails, the client is woken with the outcome. */
    enum status (*change_tls)(void *owner,
                              const struct tls_settings *settings,
                              uint64_t client_id,
                              struct error *error);
    /* Returns microseconds since 1970 by this node's clock, whose resolution may be coarser. */
    uint64_t (*wall_us)(void *owner);
    /*
     * Returns how many replicas besides the leader are sure to have an acknowledged write (WAIT).
     */
    uint32_t (*acknowledged_replicas)(void *owner);
    /* Returns how many voters each group is to have. It is NULL before there is a node. */
    uint32_t (*copies)(void *owner);
    /* Returns the entries applied on this node over all groups (INFO's master_repl_offset). */
    uint64_t (*applied_entries)(void *owner);
    enum replication_role (*role)(const void *owner); /* NULL stands for a master. */
    /* Returns how many clients the limit of open files allows. It may be NULL. */
    uint32_t (*clients_max)(void *owner);
    /* Logs that a CONFIG SET has had no effect. It may be NULL. */
    void (*note_ignored)(void *owner, const char *name, const char *reason);
    /* Notes a SAVE or BGSAVE for the doctor. It may be NULL. */
    void (*note_save)(void *owner);
    /* Resets the counters of INFO. */
    void (*reset_stats)(void *owner);
    /*
     * Stops the node after this turn, like SIGTERM. Returns false if commands cannot stop this
     * node.
     */
    bool (*stop)(void *owner);
    void *owner;
};

static inline bool admin_is_replica(const struct command_admin *admin)
{
    return admin != NULL && admin->role != NULL && admin->role(admin->owner) != REPLICATION_MASTER;
}

#endif
