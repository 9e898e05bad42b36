/*
 * Each node notes in memory which of its series have queues, as it applies their changes. That is
 * only a hint for its courier (gateway/timeseries), because the queues themselves are in the rows.
 * But if a source is removed with its queue, the outbox is all that still has those buckets.
 */
#ifndef KEYSPACE_TIMESERIES_OUTBOX_H
#define KEYSPACE_TIMESERIES_OUTBOX_H

#include "model/keyspace/view_local.h"

/* The keys are names as from key_name, or for a parcel its database followed by its bytes. */
struct ts_outbox_list {
    struct omap sources;
    struct omap parcels; /* of sources that are gone */
};

/* It may begin as all zeros. */
struct ts_outbox {
    struct ts_outbox_list fresh;
    struct ts_outbox_list watched; /* These are left to another node for now, or have failed. */
};

/* Call it before the row of a key changes that is a series, or was one. Either may be NULL. */
void ts_outbox_note(struct view_local *v,
                    struct bytes key,
                    const struct object *old,
                    const struct object *new);
void ts_outbox_list_deinit(struct ts_outbox_list *list);

static inline bool ts_outbox_list_is_empty(const struct ts_outbox_list *list)
{
    return list->sources.count + list->parcels.count == 0;
}

#endif
