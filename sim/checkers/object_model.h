/*
 * An exact model of a key set: a few keys that hold objects of any type. It knows what each
 * command does to them and what it must answer. Contents are numbers, from which every byte
 * follows.
 */
#ifndef SIM_CHECKERS_OBJECT_MODEL_H
#define SIM_CHECKERS_OBJECT_MODEL_H

#include "base/bytes.h"
#include "base/prng.h"

#define MODEL_KEYS 5u
/* The last key only receives objects that expire soon, so it may be absent at any time. */
#define MODEL_BRIEF_KEY (MODEL_KEYS - 1)
#define MODEL_ITEMS_MAX 64u
/* A string consists of cells. Their size does not divide that of a page, so some lie in two. */
#define MODEL_CELL_BYTES 1500u
#define MODEL_COMMANDS_MAX 6u
/* There are only MODEL_ITEMS_MAX members, from this element on, so that every union fits. */
#define MODEL_MEMBER_FIRST 48u

enum model_type {
    MODEL_NONE,
    MODEL_LIST,
    MODEL_HASH,
    MODEL_STRING,
    MODEL_SET,
    MODEL_ZSET,
};

struct model_item {
    uint8_t value; /* an element, a field's value, a score, or the byte that fills a cell */
    uint8_t field; /* or a member */
};

struct model_object {
    enum model_type type;
    bool is_large;  /* It has outgrown one row, and has not become small since. */
    bool is_sorted; /* A hash has had a long value, and lost its order of insertion. */
    unsigned count;
    struct model_item items[MODEL_ITEMS_MAX];
};

struct model {
    bool has_sets; /* Requests may use sets, sorted sets and SORT. */
    struct model_object keys[MODEL_KEYS];
    /* These count what has happened to large objects so far. */
    unsigned converted;
    unsigned removed;
    unsigned renamed;
    unsigned on_paged_sets; /* commands on large sets and sorted sets */
};

/*
 * VERB(name, type of its key, words). A small letter stands for arguments: k and o are the key and
 * the other key; a, z and n are the first index, the last one and the count; x and y are the first
 * and last byte of those cells; p is the element `at`; e, f, h and c are `count` elements, fields,
 * fields with values, and cells; m is `count` members with scores.
 *
 * Two keys are outside the model, and a MULTI fills them before it uses them. SPOP takes from s, a
 * copy of the key, because its choice cannot be predicted; the replicas must still agree on it. The
 * set i has the numbers of the keys that SORT finds by the patterns g and q: their strings, and
 * their fields `at`.
 */
#define MODEL_VERBS(VERB)                                                                          \
    VERB(LRANGE, LIST, "LRANGE k a z")                                                             \
    VERB(LPUSH, LIST, "LPUSH k e")                                                                 \
    VERB(RPUSH, LIST, "RPUSH k e")                                                                 \
    VERB(LPOP, LIST, "LPOP k n")                                                                   \
    VERB(RPOP, LIST, "RPOP k n")                                                                   \
    VERB(LTRIM, LIST, "LTRIM k a z")                                                               \
    VERB(LREM, LIST, "LREM k 0 p")                                                                 \
    VERB(LINSERT, LIST, "LINSERT k BEFORE p e")                                                    \
    VERB(LSET, LIST, "LSET k a e")                                                                 \
    VERB(LMOVE, LIST, "LMOVE k o LEFT RIGHT")                                                      \
    VERB(HGETALL, HASH, "HGETALL k")                                                               \
    VERB(HMGET, HASH, "HMGET k f")                                                                 \
    VERB(HSET, HASH, "HSET k h")                                                                   \
    VERB(HDEL, HASH, "HDEL k f")                                                                   \
    VERB(GET, STRING, "GET k")                                                                     \
    VERB(GETRANGE, STRING, "GETRANGE k x y")                                                       \
    VERB(APPEND, STRING, "APPEND k c")                                                             \
    VERB(SETRANGE, STRING, "SETRANGE k x c")                                                       \
    VERB(SMEMBERS, SET, "SMEMBERS k")                                                              \
    VERB(SUNION, SET, "SUNION k o")                                                                \
    VERB(SADD, SET, "SADD k f")                                                                    \
    VERB(SREM, SET, "SREM k f")                                                                    \
    VERB(SMOVE, SET, "SMOVE k o p")                                                                \
    VERB(SUNIONSTORE, SET, "SUNIONSTORE o k o")                                                    \
    VERB(SINTERSTORE, SET, "SINTERSTORE o k o")                                                    \
    VERB(BEFORE_SPOP, SET, "SUNIONSTORE s k")                                                      \
    VERB(SPOP, SET, "SPOP s n")                                                                    \
    VERB(ZRANGE, ZSET, "ZRANGE k a z WITHSCORES")                                                  \
    VERB(ZRANK, ZSET, "ZRANK k p")                                                                 \
    VERB(ZADD, ZSET, "ZADD k m")                                                                   \
    VERB(ZINCRBY, ZSET, "ZINCRBY k 1 p")                                                           \
    VERB(ZREM, ZSET, "ZREM k f")                                                                   \
    VERB(ZPOPMIN, ZSET, "ZPOPMIN k n")                                                             \
    VERB(ZREMRANGEBYRANK, ZSET, "ZREMRANGEBYRANK k a z")                                           \
    VERB(ZUNIONSTORE, ZSET, "ZUNIONSTORE o 2 k o AGGREGATE MAX")                                   \
    VERB(ZRANGESTORE, ZSET, "ZRANGESTORE o k a z")                                                 \
    VERB(SORT_STORE, NONE, "SORT k ALPHA STORE o")                                                 \
    VERB(BEFORE_SORT_GET, NONE, "SADD i 2 3")                                                      \
    VERB(SORT_GET, NONE, "SORT i GET g GET q")                                                     \
    VERB(SET, NONE, "SET k c")                                                                     \
    VERB(DEL, NONE, "DEL k")                                                                       \
    VERB(PEXPIRE, NONE, "PEXPIRE k n")                                                             \
    VERB(RENAME, NONE, "RENAME k o")                                                               \
    VERB(COPY, NONE, "COPY k o REPLACE")

enum model_verb {
#define VERB(name, type, words) VERB_##name,
    MODEL_VERBS(VERB)
#undef VERB
};

struct model_command {
    enum model_verb verb;
    unsigned key;
    unsigned other;
    unsigned at; /* the first index or field, or an element to look for */
    unsigned count;
    unsigned value; /* the first of `count` consecutive new values */
};

/* Returns the score that ZADD gives to its i-th member. There are few, so that many are equal. */
static inline unsigned model_score(const struct model_command *c, unsigned i)
{
    return (c->value + i * 7) % 16;
}

/* A request takes effect as a whole. It is one command, or a MULTI. */
struct model_request {
    bool is_multi;
    bool is_script; /* It is sent as a script that gives the same reply. */
    unsigned count;
    struct model_command commands[MODEL_COMMANDS_MAX];
};

/*
 * Applies the request, and returns whether `reply` is the right answer to the command or to EXEC. A
 * write must have been picked for this very state, whereas a read fits any.
 */
bool model_run(struct model *m, const struct model_request *r, struct bytes reply);

/* These pick a request for the state. It begins with `key`, which a write needs not to be brief. */
struct model_request model_pick_write(const struct model *m, struct prng *p, unsigned key);
struct model_request model_pick_read(const struct model *m, struct prng *p, unsigned key);
/* Returns a request that reads all of `count` keys. */
struct model_request model_read_whole(const struct model *m, unsigned key, unsigned count);
/* Appends the request in RESP to out, and in short to out_trace. `key_set` is part of each key. */
void model_put(const struct model_request *r,
               unsigned key_set,
               struct buf *out,
               struct buf *out_trace);

#endif
