/* The slots that `restore --fill-slots` fills, and the keys that must not return (FILE-8). */
#ifndef BACKUP_LOST_SLOTS_H
#define BACKUP_LOST_SLOTS_H

#include "base/omap.h"
#include "base/status.h"
#include "model/format/backup_record.h"

/* The names of deleted keys may take this much memory. That is about ten million names. */
#define LOST_SLOTS_BYTES_MAX ((uint64_t)1024 * MIB)

struct timeline;

struct lost_slots {
    const bool *has_slot;                 /* SLOT_COUNT flags */
    struct omap deleted[LIMIT_DATABASES]; /* It begins as all zeros. */
};

/*
 * Notes which keys the timeline's deltas have deleted since the first recovery after the moment of
 * its path. After a failure, those of the earlier deltas stay noted.
 */
MUST_CHECK enum status lost_slots_read_deletions(struct lost_slots *l, struct timeline *t);
/* Returns true if the key of a record from before the loss must stay deleted. */
bool lost_slots_is_deleted(const struct lost_slots *l, const struct backup_record *old);
void lost_slots_deinit(struct lost_slots *l);

#endif
