/* The files of this room share these structures and functions. */
#ifndef GATEWAY_CHANGES_INTERNAL_H
#define GATEWAY_CHANGES_INTERNAL_H

#include "base/omap.h"
#include "base/prng.h"
#include "base/units.h"
#include "gateway/call/call.h"
#include "gateway/changes/change_feed.h"
#include "gateway/changes/position.h"
#include "messaging/notify/notify.h"

/* A reader that cannot go on looks again after this time. */
#define FEED_RETRY_MS 50u
/* A round waits at least so long for a group. */
#define FEED_PATIENCE_MS 200u
#define FEED_PATIENCE_TRIPS 6u
/* Only so much of a prefix decides who is woken. */
#define FEED_WAKE_PREFIX_BYTES 63u

/* This is one HISTORYREAD. It may outlive its reader. */
struct feed_call {
    struct call call;
    struct list link; /* in change_feed.calls */
    struct change_feed *feed;
    struct feed_reader *reader; /* NULL once that has no use for it */
    uint64_t started_us;
    uint64_t memory;
    uint32_t group;
    uint32_t count_before; /* The reader had so many changes when it asked. */
    bool awaits_votes;
    bool has_target;
    bool is_awaited; /* The round waits for it. */
    bool is_overdue;
};

/* A leg is what a reader knows of one group. */
struct feed_leg {
    struct feed_call *call; /* under way, or answered and not taken yet */
    uint32_t quiet_count;   /* is_quiet holds only while the reader has so many changes. */
    uint16_t slot_count;
    bool is_used;    /* The position has this group, or is to get it. */
    bool is_due;     /* It may have more. */
    bool has_votes;  /* as of its last answer */
    bool is_current; /* The reader has all that the group had when the command began. */
    bool is_quiet;   /* It has had nothing more, and no older vote that is still open (FEED-3). */
};

/* A reader is one command. */
struct feed_reader {
    struct feed_request request; /* Its bytes lie in `copies`. */
    struct change_feed *feed;
    struct list link;       /* in change_feed.readers */
    struct list ready_link; /* in change_feed.ready, or in none */
    struct list wake_link;  /* in interest->readers */
    struct feed_interest *interest;
    struct env_timer timer;
    struct feed_position position; /* Invariant: it lies right behind `changes` (FEED-1). */
    struct feed_leg *legs;         /* by group, up to position.at.last */
    struct buf changes;            /* in RESP */
    uint32_t count;                /* of those */
    uint32_t awaited;              /* calls of this round */
    uint32_t restless_rounds;      /* rounds that have brought changes */
    uint64_t began_us;
    uint64_t rested_us;    /* when it last had nothing left to ask */
    uint64_t refreshed_us; /* when all legs last became due */
    uint64_t round_end_us;
    uint64_t cut_seen; /* the number of the last cut that it has considered */
    uint64_t steps;    /* that the rights have taken in this round */
    uint64_t memory;
    const char *error; /* with is_interrupted */
    bool is_interrupted;
    bool has_other_rights; /* than its position was given out under */
    bool is_resting;
    bool has_answer;
    bool has_fresh_target; /* That cut was begun after the command. */
    bool is_full;          /* A change has found no room in the reply. */
    bool is_whole;
    uint8_t copies[];
};

/* All readers of a node share what they learn about a group (FEED-5). */
struct feed_group {
    uint32_t calls;      /* under way, and not waiting for votes */
    uint32_t held_calls; /* overdue, and waiting for votes */
    uint64_t retry_us;
    uint64_t slow_us; /* An overdue answer has taken so long. */
    uint64_t slow_until_us;
    bool is_late; /* It has not answered since a call was overdue or has failed. */
};

struct feed_cuts {
    struct txn_request request;
    struct router_pipeline pipeline;
    struct buf reply;
    struct history_position last; /* without groups if it has failed */
    uint64_t number;              /* of cuts that have ended */
    uint64_t began_us;
    uint64_t next_us;
    bool is_busy;
};

struct feed_wakes {
    struct notify_reader listener;
    struct omap interests;                      /* by prefix */
    uint32_t sizes[FEED_WAKE_PREFIX_BYTES + 1]; /* So many have a prefix of this size. */
    uint64_t size_mask;                         /* a bit for each of those that is not 0 */
    struct list touched;                        /* interests that this turn's changes concern */
    struct env_timer linger;
    bool wakes_all; /* This turn has had a flush or a gap. */
    bool is_ready;  /* as notify_is_ready has last said */
};

struct change_feed {
    struct change_feed_options options;
    const struct slot_table *slots;
    struct list readers;
    struct list ready;
    struct list calls;
    struct feed_cuts cuts;
    struct feed_wakes wakes;
    struct prng prng;
    uint64_t memory;
    bool is_stopped;
    struct feed_group groups[LIMIT_GROUPS + 1];
};

#define feed_each_leg(group, r)                                                                    \
    for (uint32_t group = 1; group <= (r)->position.at.last; group++)                              \
        if ((r)->legs[group].is_used)

static inline uint64_t feed_now_us(const struct change_feed *f)
{
    return env_now_us(f->options.env);
}

static inline uint64_t feed_patience_us(const struct change_feed *f)
{
    return env_patience_ms(f->options.env, FEED_PATIENCE_MS, FEED_PATIENCE_TRIPS) * MS_US;
}

static inline bool feed_wants_only_position(const struct feed_reader *r)
{
    return r->request.query.count == 0;
}

static inline bool feed_has_target(const struct feed_reader *r)
{
    return r->position.target.last > 0;
}

static inline bool feed_is_quiet(const struct feed_reader *r, uint32_t group)
{
    return r->legs[group].is_quiet && r->legs[group].quiet_count == r->count;
}

/* change_feed.c */
/* Has feed_advance called in this turn or the next. */
void feed_make_ready(struct feed_reader *r);
/* This may move all legs. */
void feed_add_leg(struct feed_reader *r, uint32_t group, struct history_point from);
/* Makes all legs due. */
void feed_refresh(struct feed_reader *r);

/* reader.c */
/* Does what can be done now. Returns true once the reply is written. */
bool feed_advance(struct feed_reader *r);

/* rounds.c */
/* Asks the groups that may have more. Returns false if there is no answer to wait for. */
bool feed_round_begin(struct feed_reader *r, bool seeks_whole);
/* Takes the answers that have come. Returns false after writing an error. */
MUST_CHECK bool feed_round_end(struct feed_reader *r);
bool feed_is_late(const struct change_feed *f, uint32_t group);
void feed_abandon_call(struct feed_leg *leg);
void feed_call_destroy(struct feed_call *c);

/* replies.c */
/* Compares the scope of the position with the request's, and replaces it by that (FEED-9). */
void feed_take_scope(struct feed_reader *r);
/* Adds the change to the reply if the user may see it. Returns false if there is no room. */
MUST_CHECK bool feed_add_change(struct feed_reader *r, const struct history_record *record);
/* Returns how many legs are not current. */
uint32_t feed_behind(const struct feed_reader *r);
void feed_write_reply(struct feed_reader *r);
void feed_write_interrupted(const struct feed_reader *r);
void feed_write_gone(const struct feed_reader *r, uint32_t group, enum history_result result);

/* cuts.c */
/* Begins a cut, unless the last is too recent. */
void feed_cut_request(struct change_feed *f);
/* Makes the last cut the reader's target, if that lies ahead. */
void feed_target_adopt(struct feed_reader *r);
/* Ends a target that is reached, or that cannot be. */
void feed_target_check(struct feed_reader *r);
void feed_target_drop(struct feed_reader *r);

/* wakes.c */
void feed_wakes_init(struct change_feed *f);
/* From now on, the changes that may concern the reader make its legs due. */
void feed_wakes_add(struct feed_reader *r);
void feed_wakes_remove(struct feed_reader *r);

#endif
