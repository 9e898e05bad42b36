/*
 * Checks that a history of transactions on lists is strictly serializable. This is Elle's
 * list-append checker, with unique tags as elements. Every read shows a key's
 * whole past, which gives the order of its writes and so the dependencies between transactions. A
 * transaction also precedes all those that began after it returned. A cycle in this graph is an
 * anomaly.
 *
 * A deal is one transaction or one command. It takes effect atomically between its call and its
 * return. If its outcome is unknown, it takes effect at any time after its call, or never.
 */
#ifndef SIM_CHECKERS_LIST_APPEND_H
#define SIM_CHECKERS_LIST_APPEND_H

#include "base/bytes.h"
#include "sim/checkers/cycles.h"

#define APPEND_UNTOLD (-1)
#define APPEND_NO_TAG UINT32_MAX
#define APPEND_NO_DEAL UINT32_MAX

enum append_fate {
    APPEND_UNKNOWN, /* may have taken effect, or still may */
    APPEND_DONE,
    APPEND_NEVER,   /* was not executed and never will be */
    APPEND_CHANGED, /* was not executed because a watched key had changed */
};

enum append_kind {
    APPEND_READ,
    APPEND_WRITE,
    APPEND_WATCHED, /* read earlier, and unchanged when the deal took effect */
};

struct append_step {
    enum append_kind kind;
    uint32_t key;
    uint32_t tag;      /* the tag that a WRITE appends */
    int64_t length;    /* tags in the key as read, or after a WRITE; or APPEND_UNTOLD */
    bool is_unordered; /* A READ saw which tags there were, but not their order. */
    uint64_t digest;   /* of those tags */
};

struct append_deal {
    uint32_t client;
    uint32_t follows; /* a DONE deal before it in the same pipeline, or APPEND_NO_DEAL */
    enum append_fate fate;
    uint64_t call_us;
    uint64_t return_us; /* valid for DONE and CHANGED */
    uint64_t watch_us;  /* when the client sent WATCH; 0 if it did not */
    size_t step_first;
    size_t step_count;
};

struct append_key {
    uint32_t *tags; /* the tags seen so far, in order */
    uint32_t count;
    uint32_t capacity;
};

struct append_tag {
    uint32_t deal;
    uint32_t key;
    uint32_t place; /* position in the key; APPEND_NO_TAG if not seen */
};

struct append_history {
    struct append_deal *deals;
    size_t deal_count;
    size_t deal_capacity;
    struct append_step *steps;
    size_t step_count;
    size_t step_capacity;
    struct append_tag *tags;
    uint32_t tag_count;
    size_t tag_capacity;
    struct append_key *keys;
    uint32_t key_count;
    size_t key_capacity;
    char failure[256]; /* the first failure, or empty */
};

void append_init(struct append_history *h);
void append_deinit(struct append_history *h);
/* Adds an initially absent key and returns its index. */
uint32_t append_add_key(struct append_history *h);
/* Begins a deal; add all its steps before the next one begins. */
uint32_t append_begin(struct append_history *h, uint32_t client, uint64_t call_us);
/* Adds a step to the current deal and returns its index in h->steps. A WRITE gets a new tag. */
size_t append_step(struct append_history *h, enum append_kind kind, uint32_t key);
/* Records the tags that a step read. Returns false and sets h->failure if they are impossible. */
bool append_read(struct append_history *h, size_t step, const uint32_t *tags, uint32_t count);
/* Records the tags of a read that shows no order. They must turn out to be the key's first ones. */
void append_read_unordered(struct append_history *h,
                           size_t step,
                           const uint32_t *tags,
                           uint32_t count);
/* Records the key length, in tags, that was reported for a step. */
void append_told(struct append_history *h, size_t step, int64_t length);
void append_end(struct append_history *h, uint32_t deal, enum append_fate fate, uint64_t return_us);
/*
 * Checks the history. Call it once, after every key has been read with nothing in flight. On an
 * anomaly it returns false, names it in h->failure and appends details to out_report.
 */
bool append_check(struct append_history *h, struct buf *out_report);

#endif
