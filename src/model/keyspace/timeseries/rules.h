/*
 * A rule aggregates the samples of a *source* into a *destination*, which is mostly in another
 * group. So a write changes only the source, and beside it queues the buckets that it has closed or
 * corrected. They move later, in three steps that may each be repeated (SERIES-1):
 *
 *     peek      reads the front of a queue, as a *parcel*
 *     deliver   applies those changes of a parcel whose serials the destination has not had yet
 *     receive   removes from the queue what a *receipt* says has arrived
 *
 * Both ends have the other's name and the rule's id. A rule whose ends disagree is *void*.
 */
#ifndef KEYSPACE_TIMESERIES_RULES_H
#define KEYSPACE_TIMESERIES_RULES_H

#include "model/data/slot.h"
#include "model/keyspace/timeseries/series.h"

#define TS_CHANGE_BYTES 25u
#define TS_RECEIPT_BYTES 16u
/* A receipt has this in place of a serial if the rule is void. */
#define TS_RECEIPT_VOID UINT64_MAX

/* These bytes are the key of a queue in DATABASE_MARKS. */
struct ts_queue_name {
    uint8_t tag[SLOT_TAG_BYTES];
    uint8_t database;
    uint8_t id[sizeof(uint64_t)];
    uint8_t source_hash[sizeof(uint64_t)];
};

struct ts_queue_name ts_queue_name(uint8_t database, struct bytes source, uint64_t id);
MUST_CHECK bool ts_queue_name_read(struct bytes bytes, struct ts_queue_name *out_name);

static inline struct bytes ts_queue_key(const struct ts_queue_name *name)
{
    return bytes_of(name, sizeof *name);
}

struct ts_parcel {
    uint64_t id;
    struct bytes source;
    struct bytes destination;
    uint64_t serial; /* No change of the source had a higher one when it was peeked at. */
    bool is_partial; /* It may end amid the changes of one command or transaction. */
    bool has_open;   /* The bucket that is still open has samples. */
    struct ts_sample open;
    struct bytes changes; /* each of TS_CHANGE_BYTES */
};

/* ---- the source ------------------------------------------------------------------------------ */

/* These work like ts_put and ts_remove, but on samples that are not hidden, and feed the rules. */
enum ts_outcome ts_add(struct timeseries *s,
                       struct ts_sample sample,
                       enum ts_policy policy,
                       uint64_t now_ms);
uint64_t ts_delete(struct timeseries *s, struct ts_span span, uint64_t now_ms);

/* The name is borrowed until the next call on the tree. */
struct bytes ts_destination_of(struct timeseries *s, const struct ts_rule *rule);
/* Returns NULL if there is no rule with this id. */
struct ts_rule *ts_find_rule(const struct timeseries *s, uint64_t id);
/*
 * For these two the series may be absent, or may lack the rule by now. The first appends a sized
 * parcel with at most so many changes, unless there is neither the rule nor its queue.
 */
void ts_peek(struct timeseries *source,
             const struct ts_queue_name *name,
             uint64_t most,
             struct buf *out);
/* A receipt is the id of a rule and a serial. This takes any bytes as a sequence of them. */
void ts_receive(struct timeseries *source, struct bytes receipts);

/* ---- the destination ------------------------------------------------------------------------- */

/* Takes any bytes, from which the parcel borrows. */
MUST_CHECK bool ts_parcel_read(struct bytes bytes, struct ts_parcel *out_parcel);
/* Returns the serial of its last change, or 0. */
uint64_t ts_parcel_last(const struct ts_parcel *parcel);
/* The series must have a source. The name is borrowed until the next call on the tree. */
struct bytes ts_source_of(struct timeseries *s);
/* Returns false, and changes nothing, if the rule is void. */
bool ts_deliver(struct timeseries *s, const struct ts_parcel *parcel);
/* Adds the open bucket of a delivered parcel, for a reader. */
void ts_show_open(struct timeseries *s, const struct ts_parcel *parcel);

/* ---- both ends ------------------------------------------------------------------------------- */

/* Returns the source's rule that leads to the destination, or NULL if there is none or it is void.
 */
struct ts_rule *ts_rule_between(struct timeseries *source, struct timeseries *destination);
/* The source must have fewer than LIMIT_SERIES_RULES. */
void ts_link(struct timeseries *source,
             struct timeseries *destination,
             const struct ts_bucketing *bucketing,
             uint64_t random);
/* These two each forget one end of a rule. Later rules move forward. The queue stays. */
void ts_drop_rule(struct timeseries *s, struct ts_rule *rule);
void ts_drop_source(struct timeseries *s);

#endif
