/* The leader looks for due keys that no client asks for. */
#ifndef SHARD_UPKEEP_EXPIRY_H
#define SHARD_UPKEEP_EXPIRY_H

#include "shard/shard_keys.h"

/* The leader scans for due keys at this interval. */
#define SHARD_EXPIRY_TICK_MS 100u
/* One entry expires at most this many keys of one database, and about this many bytes of keys. */
#define SHARD_EXPIRY_KEYS 1000u
#define SHARD_EXPIRY_BYTES (256u * KIB)
/* A later purge would look like a change, so WATCH first waits for up to this many. */
#define SHARD_WATCH_PURGES 8u
/* Readers share the proposals for so many hashes. */
#define SHARD_EXPIRY_ASKED 16u

struct active_expiry {
    /* These are the latest proposals for reads that have met due fields, by the hash of the key. */
    struct {
        uint64_t hash;
        uint64_t proposal;
    } asked[SHARD_EXPIRY_ASKED];
    struct shard_timer timer;
    uint64_t proposal; /* the last one; only one is in flight */
    uint64_t took_us;  /* duration of the last scan */
    uint8_t database;  /* where the next scan starts */
    bool is_fetching;  /* One fetch of the index runs, and no scan starts. */
    bool is_behind;    /* The last scan did not reach all due keys. */
};

/* Starts the active expiry timer if this node leads and some key has an expiry. */
void shard_watch_expiry(struct shard *s);
void shard_expiry_fetched(struct shard *s);
/* Returns false once scans have shown that no stored key or field has expired by group time. */
bool shard_may_have_expired(struct shard *s);
/* Returns true if a transaction or a script counts on the key to stay as it is (EXP-9). */
bool shard_expiry_must_wait(struct shard *s, uint8_t database, struct bytes key);
/* Returns the number of an unapplied proposal with an EXPIREDUE of this hash. */
uint64_t shard_expire_fields(struct shard *s, uint8_t database, struct bytes key);

#endif
