/*
 * The catalog knows the cluster's scripts and libraries. Each node has one. It *prepares* the
 * commands with COMMAND_PREPARED: for EVAL and its kind it finds the program, and the subcommands
 * of SCRIPT and FUNCTION it carries out. So it does with DOUGONG DRAIN, REMOVE and SPLIT, and with
 * changes of the users, of which it also keeps the node's copy current.
 */
#ifndef GATEWAY_CATALOG_CATALOG_H
#define GATEWAY_CATALOG_CATALOG_H

#include "command/script/script.h"
#include "gateway/router/router.h"
#include "model/evict/settings.h"
#include "security/acl/acl.h"

struct catalog;
struct loading_state;
struct map;
struct recovery_order;
struct recovery_report;

/* All pointers are borrowed. */
struct catalog_options {
    struct env *env;
    struct router *router;
    struct channels *channels;
    struct scripts *scripts;
    struct acl *acl;     /* not used before catalog_start */
    struct cuts *cuts;   /* NULL if no backup is ever taken */
    struct peers *peers; /* for the windows of backups; NULL if `cuts` is */
    struct bytes cluster_id;
    uint32_t node;                    /* the number of this one */
    const uint32_t *level;            /* that all nodes have confirmed */
    struct evict_settings *maxmemory; /* the node's copy, which the catalog raises; may be NULL */
    const uint64_t *event_flags;      /* notify-keyspace-events; NULL if `cuts` is */
    struct loading_state *asked_load; /* used only by catalog_ask_for_load */
    /* Reports the text of a map that is stored in the metadata group. It may be NULL. */
    void (*map_stored)(void *owner, struct bytes text);
    /* Plans a split in the draft, as splits_order does. */
    enum status (*order_split)(void *owner, struct map *draft, uint32_t group, struct error *error);
    /* Writes this node's answer to a HOTKEYS on any node. It may be NULL. */
    void (*hot_keys)(void *owner, struct buf *out);
    /* Returns true if a replica here shows that the group has this version of the limit. */
    bool (*has_limit)(void *owner, uint32_t group, uint64_t version);
    /* Writes this node's health report. It may be NULL. */
    void (*health)(void *owner, struct buf *out);
    /* Writes this node's share of DOUGONG SLOWLOG. It may be NULL. */
    void (*slowlog)(void *owner, struct buf *out);
    /* Writes the answer to a poll of that node. It may be NULL. */
    void (*polled)(void *owner, uint32_t node, struct bytes question, struct buf *out);
    /* Obeys the order, completes the report and appends it. It may be NULL, and then `map` too. */
    void (*recover)(void *owner,
                    const struct recovery_order *order,
                    struct recovery_report *report,
                    struct buf *out);
    struct map *const *map; /* this node's newest */
    void *owner;
};

struct catalog *catalog_create(const struct catalog_options *options);
/* Begins to keep the users current. */
void catalog_start(struct catalog *c);
/* Soon finishes the phase of a load that its gateway may have left. Repeated calls are cheap. */
void catalog_settle_load(struct catalog *c);
/* Keeps options.asked_load about current, for as long as it is called again and again. */
void catalog_ask_for_load(struct catalog *c);
/*
 * Makes a cluster that has never been written to await a restore. Call it, from
 * LEVEL_RESTORED_SETTINGS on, until it returns true: the groups then shut clients out if they must.
 */
bool catalog_close_if_new(struct catalog *c);
/*
 * Tells the catalog the node's options for maxmemory. If they are inherited, they are only noted,
 * unless the node has had others before. `binary_bytes` is the limit as builds before 0.3.0 read
 * it.
 */
void catalog_set_limit_options(struct catalog *c,
                               const struct evict_change *options,
                               uint64_t binary_bytes,
                               bool are_inherited);
/* Brings those options to the cluster once it can take them. Repeated calls are cheap. */
void catalog_start_limit_routine(struct catalog *c);
/* Takes settings that a group has, and tells the other nodes if they are news here. */
void catalog_learn_limit(struct catalog *c, const struct evict_settings *settings);
/* Stops all timers, for a clean shutdown. */
void catalog_stop(struct catalog *c);
/* Frees memory and does nothing else. The router must be gone. Accepts NULL. */
void catalog_destroy(struct catalog *c);

/* The caller owns the request, and keeps it alive until it is done or cancelled. */
struct catalog_request {
    /* Set by the caller: */
    uint8_t resp;
    bool may_repeat;     /* The client sends the same command to each node (SLOTS-6). */
    uint16_t pass;       /* of the connection (format/loading.h); DOUGONG LOAD changes it */
    struct buf prepared; /* receives a program, or a reply */
    void (*done)(struct catalog_request *r);
    /* private */
    struct catalog_routine *routine;
};

/*
 * Prepares a command that has passed command_resolve. Returns true if that is done already.
 * Otherwise done() is called later, unless the node stops first. The arguments are copied.
 */
MUST_CHECK bool catalog_prepare(struct catalog *c,
                                struct catalog_request *r,
                                const struct command *command,
                                const struct bytes *args,
                                size_t arg_count);
/* Forgets an unfinished request. What it has begun to change may still be changed. */
void catalog_cancel(struct catalog_request *r);
/* Returns true if preparing the command changes what other commands do, or ends them. */
bool catalog_has_effect(const struct command *command);
/* Returns true if the function has `no-writes` in this node's copy, which may be old. */
bool catalog_function_only_reads(const struct catalog *c, struct bytes name);
static inline bool catalog_changes_libraries(const struct command *command)
{
    return command->preparation == PREPARE_FUNCTION_DELETE ||
           command->preparation == PREPARE_FUNCTION_FLUSH ||
           command->preparation == PREPARE_FUNCTION_LOAD ||
           command->preparation == PREPARE_FUNCTION_RESTORE;
}
/* Returns what the runners of functions need. It lives as long as the catalog. */
struct functions *catalog_functions(struct catalog *c);

/* With a poll, the sessions put questions of their own to other nodes (LEVEL_HOSTS). */
struct catalog_poll {
    struct catalog_request request; /* The caller sets `done`, and may cancel it. */
    /* Runs as a routine, from a later turn on. Only this may call the last two functions below. */
    void (*run)(struct catalog_poll *poll);
    void (*answered)(struct catalog_poll *poll, uint32_t node, struct bytes answer);
};

/* Returns false if the node stops, or has too many routines. */
MUST_CHECK bool catalog_poll_start(struct catalog *c, struct catalog_poll *poll);
/* Returns false if the question cannot be sent. */
MUST_CHECK bool catalog_poll_ask(struct catalog_poll *poll, uint32_t node, struct bytes question);
/* Waits for an answer, or for this time. After false the poll may be freed, and `run` must end. */
MUST_CHECK bool catalog_poll_wait(struct catalog_poll *poll, uint64_t ms);

/* These are shown by INFO. */
struct catalog_counts {
    uint64_t scripts; /* texts in this node's memory */
    uint64_t script_bytes;
    uint64_t libraries; /* in its copy */
    uint64_t functions;
    uint64_t library_bytes;
};
struct catalog_counts catalog_counts(const struct catalog *c);

#endif
