/*
 * The use table remembers when keys were last used, and how often, within a fixed size. It is a
 * set-associative cache of ids: when keys outnumber its cells, a bucket forgets its coldest one.
 *
 * Frequency is Redis' logarithmic counter, which loses a point each minute. So a point is kept as
 * a minute of *credit*. A use adds the expected value of Redis' random increment, and a key's rank
 * under LFU is the time at which its credit runs out.
 */
#ifndef EVICT_USE_TABLE_H
#define EVICT_USE_TABLE_H

#include "base/bytes.h"

#define USE_POINT_MS 60000u
#define USE_POINTS_NEW 5u /* of a key that has just been written */
#define USE_POINTS_MAX 255u
#define USE_VALUE_MAX (USE_POINTS_MAX * USE_POINT_MS)
#define USE_IDLE_MS_MAX ((UINT64_C(1) << 38) - 1) /* Ages wrap around after 8 years. */
/* Segments grow one at a time, so that a small table stays small and a large one never stalls. */
#define USE_SEGMENTS 256u
#define USE_WAYS 8u

/* These numbers are on the wire. */
enum use_kind {
    USE_COUNTED,         /* `value` is the credit at the last use, in ms. */
    USE_GIVEN_FREQUENCY, /* The last use was a RESTORE that has named this credit. */
    USE_GIVEN_IDLE_TIME, /* The last use was a RESTORE that has named `value` idle seconds. */
    USE_KIND_COUNT,
};

struct use {
    uint64_t id;
    uint64_t idle_ms; /* since the last use */
    uint32_t value;
    enum use_kind kind;
};

struct use_segment {
    struct use_cell *cells; /* USE_WAYS for each bucket, which fills from its front */
    uint32_t buckets;
};

struct use_table {
    bool is_by_frequency; /* The owner sets this. It decides which key a bucket forgets. */
    /* private */
    uint32_t buckets_max; /* of a segment */
    uint64_t bytes;
    struct use_segment segments[USE_SEGMENTS];
};

/* A pass over the table begins with zeros. */
struct use_cursor {
    uint32_t segment;
    uint32_t bucket;
};

/* An id is the key's slot and 50 bits of a hash. It is never 0, and the same on all nodes. */
#define USE_SLOT_SHIFT 50u
uint64_t use_id(uint8_t database, struct bytes key);
/* Returns the credit that the key had at its last use. */
uint32_t use_credit(const struct use *use);

/* The table takes at most bytes_max, or one bucket for each segment if that is more. */
void use_table_init(struct use_table *t, uint64_t bytes_max);
void use_table_deinit(struct use_table *t);

/* All times come from one monotonic clock. */
void use_table_count(struct use_table *t, uint64_t id, bool is_write, uint64_t now_ms);
/* Adds what another table knows. Doing so twice changes nothing. */
void use_table_merge(struct use_table *t, const struct use *use, uint64_t now_ms);
/*
 * If the key is unknown, this returns false and sets only idle_ms: to how long ago a use would
 * have to be for the table to have forgotten it.
 */
bool use_table_find(const struct use_table *t, uint64_t id, uint64_t now_ms, struct use *out);
void use_table_prefetch(const struct use_table *t, uint64_t id);

static inline bool use_cursor_is_done(struct use_cursor c)
{
    return c.segment == USE_SEGMENTS;
}
/* Copies the next bucket and returns its count. A pass may repeat keys, but misses none. */
unsigned use_table_next(const struct use_table *t,
                        struct use_cursor *cursor,
                        uint64_t now_ms,
                        struct use out[USE_WAYS]);

#endif
