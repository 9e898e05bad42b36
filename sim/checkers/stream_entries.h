/*
 * This checker records what clients add to streams and read from them, and judges it at the end of
 * a run. Each entry holds a number of its own, by which it is known here.
 */
#ifndef SIM_CHECKERS_STREAM_ENTRIES_H
#define SIM_CHECKERS_STREAM_ENTRIES_H

#include "sim/faults/fault_free.h"

#define STREAM_KEYS 3u
#define STREAM_GROUPS 2u
#define STREAM_NO_GROUP STREAM_GROUPS
/* No trimming leaves fewer entries. */
#define STREAM_KEPT 40u
/* An id is one number here, with its sequence in the low bits. */
#define STREAM_SEQUENCE_BITS 16u
#define STREAM_DOLLAR UINT64_MAX
#define STREAM_NEVER_US UINT64_MAX

/* Holds what is known of an entry in one consumer group. */
struct entry_delivery {
    uint64_t asked_us; /* These two are the times of the read that got it as new, or 0. */
    uint64_t given_us;
    unsigned consumer; /* who made that read */
    bool may_be_acked;
    bool is_acked;
    bool is_pending; /* at the end of the run */
};

struct added_entry {
    uint64_t id; /* 0 until somebody has seen it */
    uint64_t sent_us;
    uint64_t seen_us;      /* when its id was first told */
    uint64_t trimmable_us; /* The last check computes from when on it may have been trimmed. */
    struct entry_delivery deliveries[STREAM_GROUPS];
    unsigned key;
    bool is_refused;
    bool is_with_previous; /* One transaction or script adds it and the number before it. */
};

/* Describes a call of XREAD, or of XREADGROUP with `>`, for one of its keys. */
struct entries_read {
    uint64_t sent_us;
    uint64_t turn_us; /* when the commands before it in its pipeline were answered, or 0 */
    uint64_t ended_us;
    uint64_t over_us; /* when its node saw the connection end, or died unnoticed */
    uint64_t after;   /* the id that XREAD names, or STREAM_DOLLAR */
    uint64_t first;   /* These two are ids from the reply, or 0. */
    uint64_t last;
    unsigned key;
    unsigned group;
    unsigned consumer;
    unsigned most; /* COUNT, or 0 */
    unsigned given;
    unsigned timeout_ms;
    bool blocks;
    bool is_told; /* It was answered, and not with an error. */
    bool is_nil;
};

struct stream_history {
    struct world *world;
    /* private */
    struct buf entries; /* struct added_entry */
    struct buf reads;   /* struct entries_read */
};

void stream_history_init(struct stream_history *h, struct world *world);
void stream_history_deinit(struct stream_history *h);
/* Returns the number of an entry that is about to be sent. */
uint32_t stream_history_add(struct stream_history *h, unsigned key);
/* These return NULL if there is no such entry. The result is valid until the next is added. */
struct added_entry *stream_history_at(const struct stream_history *h, uint32_t number);
struct added_entry *stream_history_find(const struct stream_history *h, unsigned key, uint64_t id);
/* Says that a reply has shown the entry under this key and id. */
void stream_history_see(struct stream_history *h, struct added_entry *e, unsigned key, uint64_t id);
/* Says that an entry that has been seen is the next in the reply to this read. */
void stream_history_give(struct stream_history *h, struct added_entry *e, struct entries_read *r);
void stream_history_end_read(struct stream_history *h, const struct entries_read *r);
/* All groups must have read to the end, and their pending entries must be marked. */
void stream_history_check(struct stream_history *h, const struct fault_free *fault_free);

#endif
