/* The leader proposes these commands by itself, and every replica applies them. */
#ifndef SHARD_UPKEEP_UPKEEP_H
#define SHARD_UPKEEP_UPKEEP_H

#include "shard/shard.h"

/* ---- expiry.c -------------------------------------------------------------------------------- */
/* The leader scans for due keys at this interval. */
#define SHARD_EXPIRY_TICK_MS 100u
/* One entry expires at most this many keys of one database, and about this many bytes of keys. */
#define SHARD_EXPIRY_KEYS 1000u
#define SHARD_EXPIRY_BYTES (256u * KIB)
/* A later purge would look like a change, so WATCH first waits for up to this many. */
#define SHARD_WATCH_PURGES 8u

/* Starts the active expiry timer if this node leads and some key has an expiry. */
void shard_watch_expiry(struct shard *s);
void shard_expiry_fetched(struct shard *s);
/* Returns false once scans have shown that no stored key or field has expired by group time. */
bool shard_may_have_expired(struct shard *s);
/* Returns true if a transaction or a script counts on the key to stay as it is (EXP-9). */
bool shard_expiry_must_wait(struct shard *s, uint8_t database, struct bytes key);
/* Returns the number of a new proposal, after which no reader finds this due key. */
uint64_t shard_expire_key(struct shard *s, uint8_t database, struct bytes key);
/* Proposes EXPIREDUE for those of some sized keys that need not wait. Returns 0 if there is none.
 */
uint64_t shard_expire_listed(struct shard *s, uint8_t database, struct bytes keys);
/* Returns the number of an unapplied proposal with an EXPIREDUE of this hash. */
uint64_t shard_expire_fields(struct shard *s, uint8_t database, struct bytes key);

/* ---- rewind.c -------------------------------------------------------------------------------- */
/* Gateways and the leaders before this one may put group time this far ahead. */
#define SHARD_REWIND_MS (2u * SHARD_CLOCK_AHEAD_MS)
/* While a rewind is wanted, clients' writes wait for it during the first part of each period. */
#define SHARD_REWIND_HOLD_US 2000000u
#define SHARD_REWIND_HOLD_TRIPS 8u
#define SHARD_REWIND_PERIOD_US 20000000u

/* This is all zero unless the node leads, and group time is ahead. */
struct rewind {
    bool is_wanted;
    bool holds_writes;
    uint64_t since_us;
};

enum rewind_step {
    REWIND_NOT_NOW,
    REWIND_DRAINING, /* Nothing may be proposed until the entries in flight are applied. */
    REWIND_NOW,      /* The next entry sets the time back. One has been gathered. */
};

enum rewind_step shard_rewind_step(struct shard *s);
/* Moves group time to the stamp of an entry that is being applied. */
void shard_take_stamp(struct shard *s, const struct entry_header *header);

/* ---- chores.c -------------------------------------------------------------------------------- */
/* Starts the timer for the next CHORE entry if this node leads and there are chores. */
void shard_watch_chores(struct shard *s);
/* Validates the argument of CHORE. */
MUST_CHECK enum status shard_chore_validate(struct bytes argument);
MUST_CHECK enum status shard_chore_apply(struct shard *s, const struct command_call *call);
/* These do the same for BAND. */
MUST_CHECK enum status shard_band_validate(const struct shard *s, struct bytes argument);
MUST_CHECK enum status shard_band_apply(struct shard *s, const struct command_call *call);

/* ---- scrub.c --------------------------------------------------------------------------------- */
/* Returns true if this replica differs from the others, and so answers no client by itself. */
bool shard_is_outvoted(const struct shard *s);
MUST_CHECK enum status shard_scrub_validate(struct bytes argument);
MUST_CHECK enum status shard_scrub_apply(struct shard *s, const struct command_call *call);

/* ---- level.c --------------------------------------------------------------------------------- */
struct level_raise {
    uint64_t proposal; /* the last LEVEL; it is not repeated while in flight */
    unsigned level;    /* its argument; at most options.level_newest */
};

/*
 * Returns true if the group's level allows the command and every command in its body. Otherwise the
 * request is finished: with an error reply, or as refused if the level is not yet certain.
 */
MUST_CHECK bool shard_level_permits(struct shard *s,
                                    struct shard_request *r,
                                    const struct command *command);
/* Returns true if a write must be tried again, because its version would be too low (LOCK-12). */
bool shard_awaits_level(const struct shard *s);
/* Raises the operation counter to the time of the entry that is being applied (LOCK-18). */
void shard_count_from_stamp(struct shard *s);
/* Returns what an entry with this time would raise it to. */
uint64_t shard_counter_at(const struct shard *s, uint64_t time_ms);
/* Returns the least value of any counter at that time. */
uint64_t shard_counter_floor(uint64_t time_ms);
/* Validates the argument of LEVEL. Returns CORRUPT if invalid, UNSUPPORTED if too high. */
MUST_CHECK enum status shard_level_validate(const struct shard *s, struct bytes argument);
/* Gives the state and its views another deletions table. The caller has freed the old one. */
void shard_use_deletions(struct shard *s, struct deletions *deletions);
MUST_CHECK enum status shard_level_apply(struct shard *s, const struct command_call *call);
/* Returns the number of the proposal that has taken this LEVEL. */
uint64_t shard_gather_level(struct shard *s, unsigned level);

#endif
