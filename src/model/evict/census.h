/*
 * Each node has a census of the bytes in all groups, which their leaders keep up to date. From it
 * follow how much each group must evict, and whether a write may go on. No group has a fixed share
 * of the limit. A census is local and may be a message behind, so no replicated state depends on
 * it.
 */
#ifndef EVICT_CENSUS_H
#define EVICT_CENSUS_H

#include "base/limits.h"
#include "model/data/slot.h"

/* Writes wait while the data is above the limit by this much (EVICT-10). */
#define CENSUS_EXCESS_PERCENT 3u
/* All leaders together have this share of the limit in flight, and one more write each. */
#define CENSUS_WINDOW_PERCENT 3u
/* All gateways together have open votes for this share of the limit (EVICT-17). */
#define CENSUS_VOTES_PERCENT 2u
/* If no other node evicts for so long, it may count differently, and this one acts alone. */
#define CENSUS_PATIENCE_US (2u * SECOND_US)
/* No figure of a group is larger, so their sums cannot overflow. */
#define CENSUS_BYTES_MAX (UINT64_C(1) << 52)
/* A group that has yet to sample its keys has this rank. */
#define CENSUS_RANK_UNKNOWN INT64_MIN

#define HISTORY_SLICES 8u

/* This is all zeros for an empty history, and below LEVEL_SHARED_HISTORY. */
struct history_usage {
    uint64_t bytes;
    uint64_t written_ms[HISTORY_SLICES]; /* Each equal slice of them was written by this time. */
};

/* A leader says this about its group. */
struct group_usage {
    uint64_t term;
    uint64_t settings_version;
    struct slot_range range;
    uint64_t bytes;
    uint64_t evictable; /* about that part of `bytes` which the policy does not spare */
    uint64_t keys;      /* of that part */
    uint64_t leaving;   /* about that part of `evictable` whose eviction is proposed */
    uint64_t evicted;   /* It counts bytes, and never falls within a term. */
    /* Its victims have ranks (victims.h) up to the first of these. */
    int64_t rank_low;
    int64_t rank_median;
    bool can_evict;
    struct history_usage history;
};

struct census_group {
    struct group_usage usage; /* The range is empty until a leader has spoken. */
    uint32_t node;            /* who has said it, or 0 once that node is gone or has resigned */
    bool is_behind;           /* It has spoken under earlier settings than the census has. */
    uint64_t parted;          /* bytes that have gone to a child which has not spoken yet */
    uint64_t quota;
    uint64_t quota_max; /* It could evict so much without taking the data far below the limit. */
};

/* All groups together have these bytes. */
struct census_sums {
    uint64_t spared;
    uint64_t ready;   /* evictable now */
    uint64_t stuck;   /* evictable, but in groups that cannot evict now */
    uint64_t leaving; /* a part of `ready` */
};

/* The fields are read only. Those from `sums` on are as of the last census_update. */
struct census {
    uint32_t self;
    uint32_t peers;      /* other nodes that are connected */
    uint32_t group_last; /* No group above this is known. */
    uint64_t max_bytes;  /* 0: no limit */
    uint64_t settings_version;
    bool evicts;                           /* The policy of that version is not noeviction. */
    uint64_t disk_limits[LIMIT_NODES + 1]; /* what each node has told (disk_limit.h) */
    uint64_t evictable_max; /* The disks of all majorities have room for this; 0: for any. */
    uint64_t in_flight;     /* what the writes that this node has admitted may still add */
    int64_t credit;         /* It may admit so much although the data is far above the limit. */
    /* While evictions are to free this node's own disk, it may admit only so much more. */
    bool awaits_disk;
    uint64_t disk_budget;
    bool has_changed;
    bool is_alone;
    uint64_t patient_until_us; /* 0 while there is no excess, and after an eviction elsewhere */

    struct census_sums sums;
    uint64_t limit;         /* the lower of max_bytes and what the disks allow; 0: none */
    uint64_t excess;        /* by how much the data is above that */
    uint64_t window;        /* for in_flight */
    uint32_t leaders;       /* nodes that lead a group, but at least 1 */
    uint32_t slots;         /* of the groups that are known */
    bool do_settings_agree; /* All of those have spoken under settings_version. */
    bool is_far_above;
    bool is_exhausted;
    struct census_group groups[LIMIT_GROUPS + 1];
};

struct census *census_create(uint32_t self);
void census_destroy(struct census *c);

void census_set_peers(struct census *c, uint32_t peers);
void census_set_limit(struct census *c, uint64_t max_bytes);
void census_set_policy(struct census *c, uint64_t settings_version, bool evicts);
void census_set_disk_limit(struct census *c, uint32_t node, uint64_t told);
void census_set_evictable_max(struct census *c, uint64_t bytes);
/* All leaders together may admit so much until the next call. 0 means any amount. */
void census_set_disk_budget(struct census *c, uint64_t bytes);
bool group_usage_equal(const struct group_usage *a, const struct group_usage *b);
/* Takes the word of a leader, unless a later one has spoken. */
void census_note(struct census *c, uint32_t node, uint32_t group, const struct group_usage *usage);
/* After these two, the node's groups count as they were last, but nobody waits for them. */
void census_resign(struct census *c, uint32_t node, uint32_t group);
void census_lose_node(struct census *c, uint32_t node);
/* Draws the conclusions from all of the above. */
void census_update(struct census *c, uint64_t now_us);

static inline uint64_t census_total(const struct census *c)
{
    return c->sums.spared + c->sums.ready + c->sums.stuck;
}

/* Returns true if the data is above max_bytes, and no eviction can change that (EVICT-11). */
static inline bool census_is_exhausted(const struct census *c)
{
    return c->is_exhausted;
}

/* Returns how many bytes a group that this node leads should evict now (EVICT-9). */
static inline uint64_t census_quota(const struct census *c, uint32_t group)
{
    return c->groups[group].node == c->self ? c->groups[group].quota : 0;
}

/* Does the same for a group that has found victims for an earlier quota. */
uint64_t census_renew_quota(const struct census *c, uint32_t group, uint64_t earlier);

/* Returns true if this node may admit another write that adds data. */
static inline bool census_has_room(const struct census *c)
{
    return c->limit == 0 || (c->in_flight < c->window && (!c->is_far_above || c->credit > 0) &&
                             (!c->awaits_disk || c->disk_budget > 0));
}

/* Returns how many bytes the open votes of this node's clients may add, under a limit. */
static inline uint64_t census_vote_window(const struct census *c)
{
    return c->limit / 100 * CENSUS_VOTES_PERCENT / (1 + c->peers);
}

void census_admit(struct census *c, uint64_t bytes);
/* Says that admitted bytes are applied or lost. */
void census_settle(struct census *c, uint64_t bytes);

#endif
