/* Commands are decoded, and asked for their keys and databases. */
#ifndef SHARD_SHARD_KEYS_H
#define SHARD_SHARD_KEYS_H

#include "shard/shard.h"

/* Describes a decoded command. Its arguments are in a struct shard_args. */
struct shard_command {
    struct entry_command head;
    const struct command *command; /* the row for head.id */
};

/* Holds the arguments of one command, borrowed from its encoded bytes. */
struct shard_args {
    struct bytes *list; /* [0] is the name */
    size_t capacity;
};

typedef void shard_fn(struct shard *s);

/* A part's timer knows its shard, and never runs after shard_stop. It starts all zero. */
struct shard_timer {
    struct env_timer timer;
    struct shard *shard;      /* NULL before its first start */
    struct shard_timer *next; /* in shard.timers */
    shard_fn *cb;
};

/* Decodes one command with its arguments, repeating the gateway's checks. */
MUST_CHECK enum status shard_read_command(const struct shard *s,
                                          struct shard_args *args,
                                          struct entry_reader *reader,
                                          struct shard_command *out);

/*
 * Runs a validated internal command on call->view, which is a local view. A write returns the
 * errors of shard_apply_stopped, and a read NOT_CACHED.
 */
typedef enum status shard_run_fn(struct shard *s, const struct command_call *call);

shard_run_fn shard_cut_apply;

/* Holds the code for a row of command/internal.c, which cannot name the functions of this room. */
struct shard_handler {
    shard_run_fn *run;
    /* This is NULL if the command has no keys. The argument may still be invalid. */
    bool (*each_key)(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx);
};
extern const struct shard_handler shard_handlers[COMMAND_ID_COUNT];

/*
 * Calls fn for each key that the command in s->args names. Returns false if fn stopped the
 * iteration. A key may come several times. The keys of TXNCOMMIT are those of the prepared effects.
 */
bool shard_each_key(struct shard *s, const struct shard_command *c, command_key_fn fn, void *ctx);

/* Does the same for a command that has a handler, with these arguments. */
static inline bool shard_each_argument(const struct shard_command *c,
                                       const struct bytes *args,
                                       command_key_fn fn,
                                       void *ctx)
{
    return command_each_key(c->command,
                            args,
                            (size_t)c->head.arg_count + 1,
                            c->head.database,
                            fn,
                            ctx);
}

/* These bit masks name the databases that a command uses as a whole. */
struct shard_databases {
    uint32_t read;    /* counted, or walked over */
    uint32_t walked;  /* the subset of `read` whose keys are listed */
    uint32_t written; /* flushed */
};
/* Returns the databases that the command in s->args, including its body, uses as a whole. */
struct shard_databases shard_databases(struct shard *s, const struct shard_command *c);
static inline uint32_t shard_any_database(struct shard_databases databases)
{
    return databases.read | databases.written;
}

#endif
