/* The leader paces its CHORE and BAND entries. */
#ifndef SHARD_UPKEEP_CHORES_H
#define SHARD_UPKEEP_CHORES_H

#include "shard/shard_keys.h"

struct chores {
    struct shard_timer timer;
    struct store_fetch fetch;  /* reads the rows of the next BAND */
    bool is_watched;           /* The timer or that fetch runs. */
    bool has_advanced;         /* The last entry got some work done. */
    bool has_swept;            /* The last one that did has changed the version of a stream. */
    bool has_seen_conflict;    /* A script or a gateway has had to start again. */
    uint64_t ticket;           /* The next sweep waits for long scripts up to this one. */
    uint64_t patient_until_us; /* It waits for reservations until then; 0 before it is due. */
    uint64_t proposal;         /* the last entry; only one is in flight */
    uint64_t band_rounds;      /* BANDs that this process has applied */
};

void shard_chores_deinit(struct shard *s);
/* Starts the timer for the next CHORE entry if this node leads and there are chores. */
void shard_watch_chores(struct shard *s);
/* Validates the argument of CHORE. */
MUST_CHECK enum status shard_chore_validate(struct bytes argument);
MUST_CHECK enum status shard_chore_apply(struct shard *s, const struct command_call *call);
/* These do the same for BAND. */
MUST_CHECK enum status shard_band_validate(const struct shard *s, struct bytes argument);
MUST_CHECK enum status shard_band_apply(struct shard *s, const struct command_call *call);

#endif
