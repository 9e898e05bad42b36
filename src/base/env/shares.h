/*
 * This table divides the memory of a small node among its consumers (MEM-1). A share only lowers a
 * bound that its room has anyway. docs/reference/memory.md adds them up.
 */
#ifndef ENV_SHARES_H
#define ENV_SHARES_H

#include "base/env/env.h"
#include "base/units.h"

/* With so much memory, the fixed limits and windows are enough, and no share applies. */
#define MEMORY_AMPLE_BYTES ((uint64_t)8192 * MIB)
/* A node with less gets the shares of this size. */
#define MEMORY_BYTES_MIN ((uint64_t)256 * MIB)
#define MEMORY_UNBOUNDED (UINT64_MAX / 4)

/* Each value is a divisor: 8 means an eighth of the limit. */
enum share {
    SHARE_CACHE = 8,           /* the default of --cache-memory */
    SHARE_BUFFERS = 8,         /* the default of --buffer-memory */
    SHARE_WRITE_BUFFER = 64,   /* rows that wait for a write-back */
    SHARE_MEMTABLE = 64,       /* A larger write-back is flushed before the next. */
    SHARE_LEVEL_0 = 32,        /* the largest block of each table in RocksDB's level 0 */
    SHARE_NEW_ENTRIES = 64,    /* applied entries that wait for a write-back */
    SHARE_KEPT_ENTRIES = 32,   /* entries that stay after it, for followers */
    SHARE_PINNED_ENTRIES = 32, /* entries behind snapshots, unless they are spooled */
    SHARE_UNAPPLIED = 32,      /* entries that a follower fetches, or cannot apply yet */
    SHARE_LOG = 64,            /* entries that wait for a sync; a follower has twice as much */
    SHARE_REPLIES = 64,        /* long replies of one turn, and those queued for one peer */
    SHARE_TASKS = 64,          /* Beyond it, long reads run one by one, and so do long writes. */
    SHARE_FETCHED = 16,        /* rows that transactions have fetched */
    SHARE_INDEXING = 8,        /* what one write-back changes in indexes */
    SHARE_SCRIPTS = 8,         /* Lua */
    SHARE_SCRIPT_TEXTS = 128,  /* each of the two caches of scripts */
    SHARE_MESSAGES = 64,       /* published messages that wait for their delivery */
    SHARE_LOCKS = 16,          /* holders, waiters and sessions, also those of ZooKeeper */
    SHARE_SUBSCRIPTIONS = 16,  /* those of this node, and the names of all others */
    SHARE_WAITS = 16,          /* the keys that blocked clients wait for */
    SHARE_TRACKING = 32,       /* tracked keys and prefixes */
    SHARE_SOCKET = 8192,       /* what the kernel has not yet sent to one client */
    SHARE_CLIENTS = 65536,     /* This gives the default of --maxclients. */
};

static inline bool memory_is_small(const struct env *env)
{
    return env->memory.bytes != 0;
}

static inline uint64_t memory_share(const struct env *env, enum share share)
{
    return memory_is_small(env) ? env->memory.bytes / share : MEMORY_UNBOUNDED;
}

/* Returns the value of env.memory.bytes for a limit, which is 0 if it is unknown. */
uint64_t memory_shared_bytes(uint64_t limit);

/* Returns the lower of two such values. */
static inline uint64_t memory_lesser(uint64_t bytes, uint64_t other)
{
    return bytes == 0 || (other != 0 && other < bytes) ? other : bytes;
}

/* Limits what a node with such a value reads, answers or gets as a reply. */
uint64_t memory_reply_bytes_max(uint64_t bytes);
/* Returns that limit rounded up to MiB, or 0 if the fixed limits of a command are enough. */
uint64_t memory_budget_of(uint64_t bytes);

/* ---- what each voting node must be able to hold (MEM-2) -------------------------------------- */

/* An argument, or a row that is written, counts this much beyond its size. */
#define MEMORY_ARGUMENT_BYTES 64u
#define MEMORY_ELEMENT_BYTES_MIN ((uint64_t)2 * MIB)
/* Every refusal ends like this. */
#define MEMORY_HINT "with the memory of these nodes (--memory-limit)"

static inline bool memory_is_any_small(const struct env *env)
{
    return env->memory.least_bytes != 0;
}

/* Returns the share of the smallest node, for what the clients of one make others keep. */
static inline uint64_t memory_least_share(const struct env *env, enum share share)
{
    return memory_is_any_small(env) ? env->memory.least_bytes / share : MEMORY_UNBOUNDED;
}

/* Continues an error that names a fixed limit, which a share may have lowered. */
static inline const char *memory_or_fewer(const struct env *env)
{
    return memory_is_any_small(env) ? ", or fewer " MEMORY_HINT : "";
}

/* Limits a command, a transaction, and what either writes. */
uint64_t memory_request_bytes_max(const struct env *env);
/* Returns the budget of a write that is applied on each replica. */
uint64_t memory_budget_bytes(const struct env *env);
/* Limits an element of a collection. */
uint64_t memory_element_bytes_max(const struct env *env);

#endif
