/* This service is the gateway's part of backups, restores and standbys. */
#ifndef GATEWAY_BACKUPS_BACKUPS_H
#define GATEWAY_BACKUPS_BACKUPS_H

#include "gateway/routine/routine.h"
#include "model/format/backup_record.h"
#include "model/format/loading.h"

/* The owner sets the fields up to `asked_load`. All pointers are borrowed. */
struct gateway_backups {
    struct routines *routines;
    struct cuts *cuts;   /* NULL if this node never freezes a group */
    struct peers *peers; /* for the windows of its links */
    const struct router_group *groups;
    struct bytes cluster_id;
    struct map *const *map;           /* this node's newest */
    const uint64_t *event_flags;      /* notify-keyspace-events */
    struct loading_state *asked_load; /* see load_keep_asking */
    struct list downloads;
    uint64_t announced_backup; /* No node has connected since it was announced. It may be 0. */
    bool settles_load;         /* A routine of load_settle_soon lives. */
    bool asks_for_load;        /* So does one of load_keep_asking. */
    bool has_closer;           /* A routine of load_close_if_new lives. */
    bool has_closed_if_new;
};

extern const struct service backups_service;

static inline struct gateway_backups *backups_of(const struct routine *routine)
{
    return routine_state(routine, &backups_service);
}

/* Soon finishes the phase of a load that its gateway may have left. Repeated calls are cheap. */
void load_settle_soon(struct gateway_backups *g);
/* Keeps *asked_load about current, for as long as it is called again and again. */
void load_keep_asking(struct gateway_backups *g);
/*
 * Makes a cluster that has never been written to await a restore. Call it, from
 * LEVEL_RESTORED_SETTINGS on, until it returns true: the groups then shut clients out if they must.
 */
bool load_close_if_new(struct gateway_backups *g);
/* Brings all groups to the latest load that any of them knows, and to its outcome (RECOVER-10). */
MUST_CHECK bool load_align_groups(struct routine *routine, uint32_t delay_ms, bool *out_is_closed);
/*
 * Appends the USERS record for the newest version. `base` is the version that patches_base names
 * for it, if any. Returns false if the bytes make no sense.
 */
MUST_CHECK bool records_append_users(struct bytes newest,
                                     int64_t version,
                                     struct bytes base,
                                     struct buf *records);

#endif
