/*
 * A HyperLogLog is a string in the format of Redis, which estimates the number of distinct elements
 * from 16,384 registers. An element's hash chooses a register and a value, and a register keeps the
 * highest value that it was given.
 *
 *   header   "HYLL", the encoding, three unused bytes, and a cached count as a little-endian u64
 *            whose highest bit says that it is stale
 *   dense    six bits for each register, the lowest bits first
 *   sparse   runs of equal registers, with each length and value stored as one less:
 *            00llllll and 01llllll llllllll are zeros, and 1vvvvvll has the value v
 *
 * A client can store any bytes under such a header, so nothing here relies on them.
 */
#ifndef KEYSPACE_STRING_HYPERLOGLOG_H
#define KEYSPACE_STRING_HYPERLOGLOG_H

#include "model/keyspace/string/string.h"

#define HYPERLOGLOG_REGISTERS 16384u
#define HYPERLOGLOG_HEADER_BYTES 16u
#define HYPERLOGLOG_DENSE_BYTES (HYPERLOGLOG_HEADER_BYTES + HYPERLOGLOG_REGISTERS * 6u / 8u)
/*
 * A sparse string becomes dense instead of growing beyond this, which is Redis' default for
 * hll-sparse-max-bytes. It decides which bytes are stored, so it is part of LEVEL_SETS.
 */
#define HYPERLOGLOG_SPARSE_BYTES 3000u
/* A longer string is corrupt, because a run has at most two bytes and at least one register. */
#define HYPERLOGLOG_BYTES_MAX (HYPERLOGLOG_HEADER_BYTES + HYPERLOGLOG_REGISTERS * 2u)

enum hyperloglog_state {
    HYPERLOGLOG_OK,
    HYPERLOGLOG_FOREIGN, /* The header or the size is not that of a HyperLogLog. */
    HYPERLOGLOG_CORRUPT, /* The runs do not add up to the registers. */
    HYPERLOGLOG_STOPPED, /* This is the same as STATUS_NOT_CACHED in view.h. */
};

/* This is the start of a run in a sparse string. */
struct hyperloglog_place {
    size_t at;      /* offset in the string */
    uint32_t first; /* first register */
};

/*
 * The handle works on a copy of the string. The first failure sticks in `state` and makes later
 * calls do nothing.
 */
struct hyperloglog {
    enum hyperloglog_state state;
    bool is_changed;
    /* private */
    struct view *view;
    size_t size;
    uint8_t bytes[HYPERLOGLOG_BYTES_MAX];
    /* The rest describes a sparse string. */
    bool is_sound;                   /* The runs cover all registers and no more. */
    uint32_t covered;                /* how many registers the runs cover */
    struct hyperloglog_place resume; /* The last edit has changed nothing before this run. */
    /* With these, an element that changes nothing needs no search through the runs. */
    uint8_t registers[HYPERLOGLOG_REGISTERS];
};

/* A union starts as all zeros. */
struct hyperloglog_union {
    uint8_t registers[HYPERLOGLOG_REGISTERS];
    bool has_dense;
};

/* Copies the string into the handle. An absent one gives an empty HyperLogLog that is_changed. */
void hyperloglog_load(struct hyperloglog *h, struct string *s);

static inline bool hyperloglog_is_ok(const struct hyperloglog *h)
{
    return h->state == HYPERLOGLOG_OK;
}

static inline struct bytes hyperloglog_bytes(const struct hyperloglog *h)
{
    return bytes_of(h->bytes, h->size);
}

/* As in Redis, this notices corrupt runs only if they are in its way. */
void hyperloglog_add(struct hyperloglog *h, struct bytes element);
/* Adds the elements of h to the union. */
void hyperloglog_gather(struct hyperloglog *h, struct hyperloglog_union *u);
/* Adds the elements of the union to h, which becomes dense if a part of the union was. */
void hyperloglog_merge(struct hyperloglog *h, const struct hyperloglog_union *u);

/* Returns false if the header has no count, or a stale one. */
bool hyperloglog_cached_count(const struct hyperloglog *h, int64_t *out_count);
/* Works out the count that Redis would. False is as in view_spend. */
MUST_CHECK bool hyperloglog_estimate(struct view *view,
                                     const struct hyperloglog_union *u,
                                     int64_t *out_count);

#endif
