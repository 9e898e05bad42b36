/* A partial cut leaves out the groups that have lost their majority (BACKUP-12). */
#ifndef FORMAT_PARTIAL_CUT_H
#define FORMAT_PARTIAL_CUT_H

#include "base/codec.h"
#include "model/format/txn_record.h"

struct lost_groups {
    uint32_t count;
    uint8_t bits[LIMIT_GROUPS / 8 + 1];
};

#define LOST_GROUPS_INVALID "ERR the lost groups must be numbers with commas, and leave one of data"

static inline bool lost_groups_has(const struct lost_groups *lost, uint32_t group)
{
    return group <= LIMIT_GROUPS && (lost->bits[group / 8] & 1u << group % 8) != 0;
}

/* Reads a text such as "0,3,7". One that is empty or invalid gives no group. */
struct lost_groups lost_groups_of(struct bytes text);
/* Returns true if the vote may wait for a lost group. Such a vote is *stranded*. */
bool lost_groups_strand(const struct lost_groups *lost, const struct txn_record *vote);

#define DOUBTS_BYTES_MAX (32u * KIB)

/* A key is *in doubt* if a stranded vote would write it. A backup has it without that write. */
struct doubts {
    uint64_t count; /* at least those that are listed */
    uint32_t size;
    uint8_t locks[DOUBTS_BYTES_MAX]; /* as many as fit, encoded as in a txn_record */
};

static inline struct bytes doubts_listed(const struct doubts *doubts)
{
    return bytes_of(doubts->locks, doubts->size);
}

/* Returns false if the lock is only counted. */
bool doubts_add(struct doubts *doubts, const struct txn_lock *lock);
void doubts_append(struct buf *out, const struct doubts *doubts);
/* Adds what it decodes to the doubts that are there. */
void doubts_decode(struct decoder *d, struct doubts *inout_doubts);

#endif
