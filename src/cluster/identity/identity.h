/*
 * A node's identity is kept in DIR/node, a text file with a checksum that is replaced atomically.
 * It is synced before the node does anything that other nodes could see (MOVE-2).
 */
#ifndef CLUSTER_IDENTITY_IDENTITY_H
#define CLUSTER_IDENTITY_IDENTITY_H

#include "base/env/env.h"
#include "base/limits.h"
#include "base/status.h"
#include "cluster/identity/lineage.h"
#include "gateway/settings/edits.h"
#include "model/evict/disk_limit.h"
#include "planning/placement/map.h"
#include "security/cipher/data_key.h"

#define IDENTITY_FILE "node"
/* This empty file is an order of `dougong init`. A founder that waits removes it at once. */
#define IDENTITY_INIT_FILE "init"
#define IDENTITY_KNOWS_CLUSTER                                                                     \
    "has met a member of the cluster, so it only joins. If that cluster is gone for good, stop "   \
    "all nodes and empty their directories"

#define IDENTITY_ID_BYTES MAP_ID_BYTES
/* This is the format at LEVEL_FIRST. Each level adds one, so older builds refuse the directory. */
#define IDENTITY_FORMAT 3u
/* This older format can still be read. The next identity_store replaces it. */
#define IDENTITY_FORMAT_WITHOUT_REPLICA_EPOCH 2u
/* Encryption adds this to the format, so that builds without it ask for an upgrade. */
#define IDENTITY_FORMAT_ENCRYPTED 1000u
#define IDENTITY_INITIAL_MEMBERS_MAX LIMIT_FOUNDERS
#define IDENTITY_ADDRESS_BYTES_MAX 255u
/* This limits the address list, including its commas. */
#define IDENTITY_LIST_BYTES_MAX 4095u

/* A directory with a ban does not start until its operator has acted (COPY-6). */
enum identity_ban {
    IDENTITY_BAN_NONE,
    IDENTITY_BAN_OUTDATED, /* Another node has seen a later state of this one. */
    IDENTITY_BAN_TWIN,     /* Another process was running as this node. */
    IDENTITY_BAN_EMPTIED,  /* It has founded a cluster at the address of a member of another. */
    IDENTITY_BAN_REPLACED, /* With --auto-join its next start sets it aside, and joins anew. */
    IDENTITY_BAN_COUNT
};

struct identity {
    uint8_t node[IDENTITY_ID_BYTES]; /* random, made at the first start */
    uint32_t number;                 /* from 1; 0 while it waits to join */
    bool has_joined;                 /* It is no initial member, and does not know them. */
    char initial_members[IDENTITY_LIST_BYTES_MAX + 1]; /* --cluster as given, or "" */
    uint32_t groups;                                   /* data groups of the cluster */
    bool is_formed; /* Once this is set, members and cluster never change. */
    /* All members have the same. It is zeros until formed, unless a guest has met a member. */
    uint8_t cluster[IDENTITY_ID_BYTES];
    /* Element [number - 1] is that initial member's node id, ours included; zeros if unknown. */
    uint8_t members[IDENTITY_INITIAL_MEMBERS_MAX][IDENTITY_ID_BYTES];
    uint32_t start_number;  /* starts so far; never repeats (DUP-1, TXN-11) */
    uint32_t replica_epoch; /* number of rebuilds; part of the replica ids (MOVE-1) */
    bool has_log;           /* A log was created, so an empty log directory means damage. */
    /* Only builds that understand this enum level may open the directory. It never falls. */
    uint32_t level;
    /* These three are stored from LEVEL_LINEAGE on. */
    struct lineage lineage; /* Invariant: it has no start above start_number. */
    enum identity_ban ban;
    uint32_t replica_epoch_seen; /* by the node that caused the ban; a rebuild goes beyond it */
    /* A recovery has shut these members out. They are at [number - 1], from LEVEL_HOSTS on. */
    bool is_lost[LIMIT_NODES];
    struct option_edits edits;   /* They are stored from LEVEL_OPTION_EDITS on. */
    struct evicted_keys evicted; /* stored from LEVEL_EVICTED_KEYS on */
    /* This is owned, or NULL before the first map. It says which replicas this node has. */
    struct map *map;
    struct data_key data_key;
    struct cipher_key mac; /* of an encrypted directory's file, as it was loaded */
};

void identity_deinit(struct identity *identity);

/* An id of zeros stands for none. */
bool identity_id_is_set(const uint8_t id[IDENTITY_ID_BYTES]);
/* Returns the number of addresses in the list, 1 for a cluster of one, and 0 if has_joined. */
uint32_t identity_initial_member_count(const struct identity *identity);
/* Returns the number of nodes that the cluster has as far as the identity tells. */
uint32_t identity_node_count(const struct identity *identity);
/* Returns true if the other nodes are a majority without this one, so that it can be rebuilt. */
bool identity_has_spare(const struct identity *identity);

/*
 * Reads DIR/node. Returns NOT_FOUND for a new directory, CORRUPT for a damaged file, and
 * UNSUPPORTED for a format that is too old or a level above level_newest.
 */
MUST_CHECK enum status identity_load(struct env *env,
                                     const char *dir,
                                     uint32_t level_newest,
                                     struct identity *out_identity,
                                     struct error *error);
/*
 * Unwraps the data key of an identity that was just loaded. Returns INVALID if the secret is wrong,
 * missing or needless, and CORRUPT if the file was changed without the key.
 */
MUST_CHECK enum status identity_unlock(struct identity *identity,
                                       const char *dir,
                                       struct data_secret secret,
                                       struct error *error);
/*
 * Replaces DIR/node durably. A worker may call it too, but calls must not overlap. An identity with
 * a data key must be unlocked or unchanged.
 */
MUST_CHECK enum status identity_store(struct env *env,
                                      const char *dir,
                                      const struct identity *identity,
                                      struct error *error);
/* Takes the space that the next identity_store needs, if there is any. */
void identity_hold_space(struct env *env, const char *dir, const struct identity *identity);

#endif
