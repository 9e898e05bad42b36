/*
 * A gateway estimates which keys its clients use most, for HOTKEYS. It samples their commands at
 * random, the more rarely the more there are, into a Space-Saving table (Metwally, Agrawal, El
 * Abbadi): a key that is not in the table takes the place of the one with the lowest rank.
 */
#ifndef COMMAND_ADMIN_HOT_KEYS_H
#define COMMAND_ADMIN_HOT_KEYS_H

#include "base/prng.h"
#include "command/command.h"

#define HOT_KEYS_PLACES 128u
/* About so many keys are sampled between two ticks. If there are no more, all are counted. */
#define HOT_KEYS_SAMPLES 1024u
/* Rates and counts are in thousandths, so that small ones can decay and be added up. */
#define HOT_KEYS_UNIT 1000u

struct hot_key {
    struct bytes start; /* at most LIMIT_HOT_KEY_BYTES of the key; borrowed */
    uint32_t size;      /* Size, checksum and slot are those of the whole key. */
    uint32_t checksum;
    uint16_t slot;
    uint8_t database;
    uint64_t reads; /* per second, in HOT_KEYS_UNITs */
    uint64_t writes;
};

struct hot_keys_place {
    struct hot_key key; /* with counts instead of rates */
    uint32_t samples;
    uint8_t start[LIMIT_HOT_KEY_BYTES];
};

/* This must not be moved after hot_keys_init. */
struct hot_keys {
    /* private */
    uint64_t countdown; /* commands up to the next sample */
    uint64_t stride;    /* The countdown is this long on average. */
    uint64_t samples;   /* since the stride last changed */
    uint64_t demand;    /* the samples that a stride of 1 would have taken since the last tick */
    uint64_t ticked_ms;
    uint64_t span_ms; /* the time that the counts stand for at the last tick; it decays like them */
    struct prng prng;
    /* A rank is a key's count, plus the rank of the key whose place it took. 0 is a free place. */
    uint64_t ranks[HOT_KEYS_PLACES];
    uint64_t floor; /* No rank is lower, and those before the cursor are higher. */
    size_t cursor;
    uint8_t tags[HOT_KEYS_PLACES]; /* the low bytes of the checksums, which memchr can search */
    struct hot_keys_place places[HOT_KEYS_PLACES];
};

void hot_keys_init(struct hot_keys *h, uint64_t seed, uint64_t now_ms);

/* Call this for each command with keys, and hot_keys_sample if it returns true. */
static inline bool hot_keys_is_due(struct hot_keys *h)
{
    return --h->countdown == 0;
}
void hot_keys_sample(struct hot_keys *h,
                     const struct command *command,
                     const struct bytes *args,
                     size_t arg_count,
                     uint8_t database);
/* Lets the counts decay. Call it about once a second. */
void hot_keys_tick(struct hot_keys *h, uint64_t now_ms);
/* Returns the rate of all keys together, in HOT_KEYS_UNITs. */
uint64_t hot_keys_total(const struct hot_keys *h, uint64_t now_ms);
/* Lists the hottest keys, hottest first, and returns their count. The next sample voids them. */
size_t hot_keys_top(const struct hot_keys *h, uint64_t now_ms, struct hot_key out[LIMIT_HOT_KEYS]);

/*
 * Adds up the rates of equal keys and sorts the hottest first. Returns how many of them have a rate
 * that does not round to 0.
 */
size_t hot_keys_merge(struct hot_key *keys, size_t count);
/* Writes one element of the reply to HOTKEYS. */
void hot_keys_write(struct buf *reply, int resp, const struct hot_key *key, uint32_t group);

#endif
