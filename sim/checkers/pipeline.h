/*
 * Models a connection that sends deep pipelines across all groups, on keys that no other client
 * writes. Its commands take effect in order (ORD-7), so every reply is predictable, and a swapped,
 * lost, duplicated or foreign reply is detected immediately. A refused command has no effect. A
 * write with an unknown outcome leaves its key "unsure" until the client moves to fresh keys, which
 * it does on a new connection or once all replies have arrived.
 *
 * The client also changes between the strict order and order by key (ROUTER-24). Its replies are
 * the same under both, as long as each key keeps its order, each write runs once, and no command
 * passes one on several keys.
 */
#ifndef SIM_CHECKERS_PIPELINE_H
#define SIM_CHECKERS_PIPELINE_H

#include "base/prng.h"
#include "base/protocol/resp_reply.h"
#include "sim/checkers/linearizability.h"

#define PIPELINE_KEYS 24u
/* The databases from this number on belong to the shelf (clients/txn/ask.c) and the disk-full check
 * (clients/disk_filler.c). */
#define PIPELINE_DATABASES 14u
#define PIPELINE_PENDING_MAX 256u
#define PIPELINE_COMMAND_KEYS_MAX 6u

enum pipeline_kind {
    PIPELINE_GET,
    PIPELINE_SET,
    PIPELINE_MSET, /* one value for all keys; a transaction if they span groups */
    PIPELINE_DEL,
    PIPELINE_INCR,
    PIPELINE_MGET,
    PIPELINE_EXISTS,
    PIPELINE_ECHO,
    PIPELINE_DBSIZE,
    PIPELINE_SCAN,
    PIPELINE_KEYS_OWN, /* KEYS with a pattern for the current keys */
    PIPELINE_RANDOMKEY,
    PIPELINE_SELECT,
    PIPELINE_FLUSH, /* FLUSHDB, only with has_databases */
    PIPELINE_ORDER, /* CLIENT ORDER */
};

struct pipeline_command {
    enum pipeline_kind kind;
    unsigned key_count;
    unsigned keys[PIPELINE_COMMAND_KEYS_MAX];
    struct linear_value value; /* the argument of SET, MSET or ECHO */
};

struct pipeline_key {
    struct linear_value value;
    bool is_unsure;
};

struct pipeline {
    unsigned client;
    /*
     * If this is set, each set of fresh keys gets its own database while databases last, so the
     * client can flush it and predict its size. No database is reused, because a flush with an
     * unknown outcome may still arrive.
     */
    bool has_databases;
    unsigned database;
    bool is_unselected;
    bool is_by_key;
    bool has_sent_order;
    unsigned generation; /* numbers the sets of keys; part of their names */
    struct pipeline_key keys[PIPELINE_KEYS];
    struct pipeline_command pending[PIPELINE_PENDING_MAX]; /* a ring buffer */
    size_t pending_first;
    size_t pending_count;
    struct pipeline_command last; /* often imitated, so that the router's runs get long */
};

/* Set has_databases only if no other client uses databases 1 to PIPELINE_DATABASES - 1. */
void pipeline_init(struct pipeline *p, unsigned client, bool has_databases);
/* Moves to a fresh set of absent keys and forgets all pending commands. */
void pipeline_refresh(struct pipeline *p);
/* Appends `count` commands, or as many as fit. *inout_value is the counter for unique values. */
void pipeline_ask(struct pipeline *p,
                  struct prng *prng,
                  size_t count,
                  int64_t *inout_value,
                  struct buf *out);
/* Returns the command whose reply is due next. At least one must be pending. */
static inline const struct pipeline_command *pipeline_next(const struct pipeline *p)
{
    return &p->pending[p->pending_first];
}
/* Returns whether the value of any key is unknown. */
bool pipeline_is_unsure(const struct pipeline *p);
bool pipeline_is_write(const struct pipeline_command *c);
/* Returns whether the command can meet other clients' keys, and so may need to log an expiry. */
bool pipeline_meets_any_key(const struct pipeline_command *c);
/*
 * Checks v as the reply to the next command and applies the command to the model. `items` holds the
 * elements if v is an array. Returns false if the reply is impossible.
 */
bool pipeline_told(struct pipeline *p, const struct resp_value *v, struct bytes items);
/* Records that the next command was refused or has an unknown outcome. */
void pipeline_not_told(struct pipeline *p, bool is_refused);

/* Prints a command for a report, as in "GET p3:1:7". */
void pipeline_print(const struct pipeline *p, const struct pipeline_command *c, struct buf *out);

#endif
