/*
 * A time series is one sorted tree, whose annex has all that an add needs: the settings, the state
 * of each rule, and the newest chunk, the *tail*. So most adds write no page.
 *
 *     items    labels   the destinations of the rules   the source   full chunks
 *
 * As with its tree, changes stay in the handle, and failures stick. A reader may change a series
 * too, as long as it does not save it.
 */
#ifndef KEYSPACE_TIMESERIES_SERIES_H
#define KEYSPACE_TIMESERIES_SERIES_H

#include "model/keyspace/timeseries/aggregate.h"
#include "model/keyspace/verify.h"

/* These numbers are stored, so only append to them. */
enum ts_policy {
    TS_POLICY_BLOCK,
    TS_POLICY_FIRST,
    TS_POLICY_LAST,
    TS_POLICY_MIN,
    TS_POLICY_MAX,
    TS_POLICY_SUM,
    TS_POLICY_COUNT,
};

struct ts_settings {
    uint64_t retention;    /* 0 keeps all samples */
    enum ts_policy policy; /* for a second sample of one time */
    /* With the policy LAST, a sample is ignored if it is within both of these of the newest. */
    uint64_t ignored_time;
    double ignored_change;
    /* These two are only shown. */
    uint32_t chunk_size;
    bool is_uncompressed;
};

/* The source of a rule has this. rules.h has the functions. */
struct ts_rule {
    uint64_t id; /* is random, and never 0 */
    struct ts_bucketing bucketing;
    struct ts_span open; /* the bucket of the aggregate, unless that is empty */
    struct ts_aggregate aggregate;
    uint32_t queued; /* is 0 unless the series is a queue (queue.c) */
};

struct timeseries {
    struct tree *tree;
    bool exists;
    struct ts_settings settings;
    uint64_t labels_hash;    /* 0 without labels */
    uint64_t floor;          /* Earlier samples are *hidden*: stored, but absent to commands. */
    uint64_t count;          /* of samples, also hidden ones */
    struct ts_sample newest; /* unless there is none */
    struct ts_chunk tail;    /* Invariant: it is empty only if the series is. */
    struct ts_rule *rules;
    uint32_t rule_count;
    uint64_t serial;    /* of the last queued change; a destination counts alterations here */
    uint64_t source_id; /* of the rule that leads here, or 0 */
    uint64_t delivered; /* the serial of its last change that has arrived */
    bool is_partial;    /* as the parcel of that change was */
    uint8_t database;   /* Its user sets this before it calls a function that needs a queue. */
    bool is_overfull; /* A queue is beyond LIMIT_SERIES_QUEUED, so the series must not be saved. */
    /* private */
    struct ts_queue *queues; /* those that have been used since it was opened */
    bool may_have_waste;     /* Some chunk may have become worth removing. */
    bool needs_chore;
};

/* The tree must be open, and outlive the series. */
void ts_open(struct timeseries *s, struct tree *t);
/* Removes some hidden samples, and puts the state into the tree. That may fail, but ts_save not. */
void ts_seal(struct timeseries *s);
/* Saves the tree of a sealed series, and the queues that it has changed. */
void ts_save(struct timeseries *s);
void ts_close(struct timeseries *s);

static inline bool ts_is_good(const struct timeseries *s)
{
    return tree_is_good(s->tree);
}

/* Labels are sized names and values in turn. They are borrowed until the next call on the tree. */
struct bytes ts_labels(struct timeseries *s);
void ts_set_labels(struct timeseries *s, struct bytes labels);
/* Hashes labels or a part of them, alike in every build. Only no bytes give 0. */
uint64_t ts_hash(struct bytes labels);
void ts_set_settings(struct timeseries *s, const struct ts_settings *settings);

/* The row of a series shows this much without its pages. It is all zeros for any other type. */
struct ts_facts {
    uint64_t labels_hash;
    bool needs_chore;
    bool is_unknown; /* A standby keeps no bytes of a row that a delta replaces. */
};

struct ts_facts ts_facts_of(const struct object *object);

/* ---- samples.c ------------------------------------------------------------------------------- */

enum ts_outcome {
    TS_STORED,
    TS_TOO_OLD,   /* for the retention */
    TS_DUPLICATE, /* The policy is BLOCK. */
};

/* These two change only the samples. Those of rules.h also see to the rules. */
enum ts_outcome ts_put(struct timeseries *s, struct ts_sample sample, enum ts_policy policy);
/* Returns the number of removed samples. */
uint64_t ts_remove(struct timeseries *s, struct ts_span span);
/* Returns the number of samples that are not hidden. */
uint64_t ts_visible_count(struct timeseries *s);
uint64_t ts_chunk_count(const struct timeseries *s);

/* A cursor returns the samples of a span chunk by chunk. Any other call on the series ends it. */
struct ts_cursor {
    const struct ts_sample *samples; /* in the cursor's direction */
    size_t count;
    /* private */
    struct timeseries *series;
    struct ts_span span;
    enum tree_direction direction;
    bool has_tail; /* It is still to come. */
    struct ts_sample decoded[TS_CHUNK_SAMPLES_MAX];
};

/* It also returns hidden samples, unless the span begins at the floor or later. */
void ts_cursor_begin(struct ts_cursor *c,
                     struct timeseries *s,
                     struct ts_span span,
                     enum tree_direction direction);
/* Returns false at the end, or after a failure. Otherwise there is at least one sample. */
bool ts_cursor_next(struct ts_cursor *c);

/* ---- for the table of types ------------------------------------------------------------------ */

bool ts_needs_chore(const struct object *object);
void ts_sweep(struct tree *t);
bool ts_verify_row(struct verifier *v);
bool ts_verify(struct verifier *v, const struct item *item);
bool ts_verify_whole(struct verifier *v);

#endif
