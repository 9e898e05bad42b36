/*
 * Each node notes in memory which of its series have queues, as it applies their changes. That is
 * only a hint for its courier (gateway/timeseries), because the queues themselves are in the rows.
 */
#ifndef KEYSPACE_TIMESERIES_OUTBOX_H
#define KEYSPACE_TIMESERIES_OUTBOX_H

#include "base/omap.h"
#include "model/keyspace/timeseries/series.h"

/* Both are sets of names as from key_name. The struct may begin as all zeros. */
struct ts_outbox {
    struct omap fresh;
    struct omap watched; /* These are left to another node for now, or have failed. */
};

/* `old` is what the key had, or NULL. */
void ts_outbox_note(struct ts_outbox *o,
                    uint8_t database,
                    struct bytes key,
                    const struct object *old,
                    const struct object *new);
void ts_outbox_deinit(struct ts_outbox *o);

#endif
