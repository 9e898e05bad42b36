/*
 * The clients of a cache write more than its limit allows, while an operator keeps changing that
 * limit and its policy. checkers/evictions.h and checkers/evicted_lists.h check what happens.
 *
 * The first keys are strings to which all clients append tags. Each later one is an object with
 * pages that one script writes, so it stands for a list of one tag.
 */
#ifndef SIM_CLIENTS_CACHE_CACHE_H
#define SIM_CLIENTS_CACHE_CACHE_H

#include "sim/checkers/evicted_lists.h"
#include "sim/checkers/evictions.h"
#include "sim/clients/cache/listener.h"

#define CACHE_CLIENTS 4u
#define CACHE_STRINGS 48u
#define CACHE_KEYS_MAX 128u
#define CACHE_STEPS_MAX 16u
/* Even keys are in this database, and odd ones in the next. */
#define CACHE_DATABASE 8u

struct cache_options {
    bool is_on;
    bool may_evict_all;      /* No other client has keys, except for those of checkers/history.h. */
    bool may_evict_volatile; /* The clients of database 0 bear that for keys with an expiry. */
    bool has_series;
    bool has_story; /* See plans/evictions_story.c. */
    uint64_t think_us_max;
    uint64_t change_gap_us_max;
};

enum cache_form {
    CACHE_PIPELINE,
    CACHE_WATCH, /* a pipeline that watches and reads one key */
    CACHE_MULTI,
    CACHE_SCRIPT,
};

struct cache_step {
    uint32_t key;
    uint32_t deal;
    size_t index;  /* in the history */
    uint32_t gone; /* evicted_lists_gone as it was sent */
    bool is_write;
    bool changes_expiry; /* A second command follows the write. */
};

struct cache_client {
    struct cache *all;
    struct asker asker;
    struct prng prng;
    /* These describe the batch in flight. */
    enum cache_form form;
    struct cache_step steps[CACHE_STEPS_MAX];
    unsigned step_count;
    /* These describe the read behind its WATCH. */
    struct cache_step watched;
    uint64_t watch_us; /* 0 if it watches nothing */
};

struct cache_key {
    uint32_t tag;     /* the last that was sent */
    uint32_t at_most; /* how many tags it can hold, once all writes have taken effect */
    bool is_unread;   /* The last reader has yet to get it. */
};

struct cache {
    struct workload *workload;
    struct cache_options options;
    struct evictions evictions;
    struct cache_listener listener;
    struct append_history history;
    struct cache_key keys[CACHE_KEYS_MAX];
    uint64_t denied;          /* writes that got OOM */
    uint64_t watches_evicted; /* EXECs that answered nil after their key's eviction */
    uint64_t paged_evicted;
    bool has_evicted; /* The run contained evictions before these clients stopped. */
    /* private */
    struct cache_client clients[CACHE_CLIENTS];
    struct asker configurer;
    struct prng prng;
    bool has_level;
    bool is_draining;
    bool is_reading;
};

void cache_init(struct cache *c, struct workload *workload, const struct cache_options *options);
void cache_deinit(struct cache *c);
void cache_start(struct cache *c);
/* Takes the notice of any replica. Returns false if the eviction is already known. */
bool cache_see(struct cache *c, uint8_t database, struct bytes key, const struct object *object);
/* Makes the clients wait for their outstanding replies and then close. The listener stays. */
void cache_drain(struct cache *c);
bool cache_has_evicted(const struct cache *c);
/* Starts to read every key through the node. */
void cache_read_all(struct cache *c, unsigned node);
bool cache_is_idle(const struct cache *c);
/* Checks the history. A violation fails the run and is explained in out_report. */
void cache_check(struct cache *c, struct buf *out_report);
/* Returns one of the seven policies that evict. */
const char *cache_pick_policy(struct prng *p);
/* Adds a CONFIG SET to the batch. Its outcome must be given to evictions_end_setting. */
void cache_add_setting(struct cache *c, struct asker *a, const struct limit *limit);

/* ---- requests.c ------------------------------------------------------------------------------ */

/* These add a random request, or reads of unread keys, to the batch. The second may find none. */
void cache_add_request(struct cache_client *c);
bool cache_add_last_reads(struct cache_client *c);
void cache_take_replies(struct cache_client *c, enum fate fate, struct bytes replies);
/* Enters an eviction into the history, if the key is one of these clients. */
void cache_note_eviction(struct cache *c, struct bytes name, const struct object *object);

#endif
