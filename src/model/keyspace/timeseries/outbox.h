/*
 * A node notes in memory which queues of rules the groups that it leads have. That is only a hint
 * for its courier (gateway/timeseries), because the queues themselves are rows.
 */
#ifndef KEYSPACE_TIMESERIES_OUTBOX_H
#define KEYSPACE_TIMESERIES_OUTBOX_H

#include "base/omap.h"
#include "model/data/group_set.h"
#include "model/keyspace/view.h"

/* It may begin as all zeros. The sets have the name of each queue behind its source's database. */
struct ts_outbox {
    struct omap fresh;
    struct omap failed;
    struct group_set unknown; /* These groups may have further queues from before an election. */
};

/* A leader calls this for each change outside the databases of clients. */
void ts_outbox_note(struct ts_outbox *outbox, const struct touch *touch);
/* Adds the name of a queue to one of the two sets. It ignores any other bytes. */
void ts_outbox_put(struct omap *set, struct bytes name);
void ts_outbox_deinit(struct ts_outbox *outbox);

#endif
