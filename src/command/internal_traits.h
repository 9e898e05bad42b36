/*
 * The row of a command without a handler (internal.c) describes it in these terms. The router and
 * the shard decide by them, so they need no lists of commands.
 */
#ifndef COMMAND_INTERNAL_TRAITS_H
#define COMMAND_INTERNAL_TRAITS_H

/* Says what the one argument is, and so how it is validated and who may send it. */
enum internal_argument {
    ARGUMENT_NONE,       /* The command has a handler. */
    ARGUMENT_WORK,       /* struct txn_work */
    ARGUMENT_KEYS,       /* a sequence of struct txn_key */
    ARGUMENT_LOOK,       /* struct txn_look */
    ARGUMENT_TXN,        /* struct txn_order about one transaction */
    ARGUMENT_WATERMARK,  /* struct txn_order about the sender's finished transactions */
    ARGUMENT_DEAD_START, /* struct txn_order about a start of a node that is over */
    ARGUMENT_SCRIPTS,    /* struct script_request */
    ARGUMENT_LOCKS,      /* struct lock_request */
    ARGUMENT_LOAD,       /* struct loading_order */
    ARGUMENT_LIMIT,      /* struct evict_settings */
    ARGUMENT_ZNODES,     /* struct zk_order */
    ARGUMENT_HISTORY,    /* struct history_request */
    ARGUMENT_SEARCH,     /* struct search_order */
    ARGUMENT_EMPTY,      /* A gateway sends it only with a read. */
    /* Only a leader proposes the rest. */
    ARGUMENT_OUTCOMES, /* a sequence of struct script_outcome */
    ARGUMENT_LEVEL,
    ARGUMENT_CHORE,
    ARGUMENT_BAND,
    ARGUMENT_SPLIT,
    ARGUMENT_RECOVERY,
    ARGUMENT_VICTIMS,
    ARGUMENT_TRIM,
    ARGUMENT_SCRUB,
};

enum internal_trait {
    /* Full disks refuse it. The others free locks and rows, so they wait for space instead. */
    TRAIT_NEEDS_SPACE = 1 << 0,
    TRAIT_QUEUES = 1 << 1,          /* It waits in the lock queue until its keys are free. */
    TRAIT_NEEDS_FREE_KEYS = 1 << 2, /* It has no effect if it meets a lock at apply (TXN-3). */
    TRAIT_IN_GROUP_0 = 1 << 3,      /* A gateway may also send it to the metadata group. */
    TRAIT_ANY_RANGE = 1 << 4,       /* It runs whatever its range version is. */
    /* It changes what the leader admits, so only the leader answers it (EARLY-5). */
    TRAIT_AWAITS_LEADER = 1 << 5,
    /* Every command with a handler has these. */
    TRAITS_ORDINARY = TRAIT_NEEDS_SPACE | TRAIT_QUEUES | TRAIT_NEEDS_FREE_KEYS,
};

#endif
