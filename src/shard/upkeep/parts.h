/* Only this folder, the table of parts and the tests see these fields. */
#ifndef SHARD_UPKEEP_PARTS_H
#define SHARD_UPKEEP_PARTS_H

#include "shard/shard_internal.h"

/* Readers share the proposals for so many hashes. */
#define SHARD_EXPIRY_ASKED 16u

struct active_expiry {
    /* These are the latest proposals for reads that have met due fields, by the hash of the key. */
    struct {
        uint64_t hash;
        uint64_t proposal;
    } asked[SHARD_EXPIRY_ASKED];
    struct shard_timer timer; /* Invariant: it runs at a leader while some key has an expiry. */
    uint64_t proposal;        /* the last one; only one is in flight */
    uint64_t took_us;         /* duration of the last scan */
    uint8_t database;         /* where the next scan starts */
    bool is_fetching;         /* One fetch of the index runs, and no scan starts. */
    bool is_behind;           /* The last scan did not reach all due keys. */
};

struct chores {
    struct shard *shard;
    struct shard_timer timer;
    struct store_fetch fetch;  /* reads the rows of the next BAND */
    bool is_watched;           /* Invariant: true just while the timer or that fetch runs. */
    bool has_advanced;         /* The last entry got some work done. */
    bool has_swept;            /* The last one that did has changed the version of a stream. */
    uint64_t ticket;           /* The next sweep waits for long scripts up to this one. */
    uint64_t patient_until_us; /* It waits for reservations until then; 0 before it is due. */
    uint64_t proposal;         /* the last entry; only one is in flight */
    uint64_t band_rounds;      /* BANDs that this process has applied */
};

shard_fn shard_chores_deinit;
bool shard_chores_are_idle(const struct shard *s);
shard_fn shard_split_forget;
void shard_expiry_check(const struct shard *s);
void shard_chores_check(const struct shard *s);
void shard_split_check(const struct shard *s);

#endif
