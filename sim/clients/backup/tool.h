/*
 * A tool is a client that blocks, as `dougong backup` and `restore` do. It runs on a fiber, and
 * implements their link with simulated connections.
 */
#ifndef SIM_CLIENTS_BACKUP_TOOL_H
#define SIM_CLIENTS_BACKUP_TOOL_H

#include "program/client/link.h"
#include "sim/faults/faults.h"
#include "sim/faults/operator.h"

struct tool {
    struct client_link link;
    struct world *world;
    struct prng prng;
    /* These may be NULL. They are told of the commands and the replies that pass the link. */
    void (*sent)(struct tool *t, const struct bytes *args, size_t arg_count);
    void (*received)(struct tool *t, struct bytes reply);
    uint64_t round_trip_us; /* No reply passes the link sooner after its command. */
    /* A second link of a tool names that one here, and shares its fiber and its death. */
    struct tool *process;
    /* private */
    const char *name;
    struct faults *faults;
    const struct admin *admin;
    struct fiber *fiber;
    struct sim_conn *conn;
    struct buf input;
    struct buf due_us;         /* for each reply that the link owes */
    size_t lent;               /* So many bytes of the input have been handed out. */
    uint64_t wait;             /* counts the waits, to invalidate older wake-ups */
    uint64_t calls_until_kill; /* 0 if none is planned, like the next */
    uint64_t calls_until_fault;
    uint64_t rebuilds; /* of all nodes, before its process began */
    unsigned node;
    bool is_connected;
    bool is_killed;
    bool is_destroyed;
};

void tool_init(struct tool *t, const char *name, struct faults *faults, const struct admin *admin);
/* Lets the function run to its end. Call it before anything that this uses is freed. */
void tool_deinit(struct tool *t);
void tool_start(struct tool *t, void (*run)(void *ctx), void *ctx);
static inline bool tool_is_idle(const struct tool *t)
{
    return t->fiber == NULL;
}

/* The rest is for that function, which must return soon once this is true. */
static inline bool tool_must_end(const struct tool *t)
{
    return t->process->is_destroyed || t->world->is_failed;
}
static inline bool tool_is_dead(const struct tool *t)
{
    return t->process->is_killed || tool_must_end(t);
}
void tool_fill_randomly(struct tool *t, uint8_t *out_bytes, size_t size);
/* Sleeps until all nodes run that should. */
void tool_await_restarts(struct tool *t);
void tool_sleep(struct tool *t, uint64_t us);
void tool_hang_up(struct tool *t);
/* Makes the next commands go to this machine, if it answers. */
void tool_turn_to(struct tool *t, unsigned node);

/*
 * These enclose a run of a driver. Amid faults, one of its first `calls` calls may kill it,
 * or bring a fault. The second returns true if it was killed, so that all later calls have failed.
 */
void tool_begin_process(struct tool *t, uint64_t calls, unsigned per_mille);
bool tool_end_process(struct tool *t);
/* Amid faults, crashes a node in a moment or cuts it off. It is often that of the connection. */
void tool_strike(struct tool *t);
/* Returns true if a store that this process could read has silently omitted rows. */
bool tool_may_have_missed_rows(const struct tool *t);
/* Kills the process at once, even after healing. */
void tool_kill(struct tool *t);

/* Sends commands to any node. Lends `count` replies in RESP2, or nothing if it has lost the node.
 */
struct bytes tool_ask(struct tool *t, struct bytes commands, size_t count);
/* Returns true if there are replies, and none is an error. */
bool tool_is_served(struct bytes replies);
/* Asks until that is so. */
struct bytes tool_insist(struct tool *t, struct bytes commands, size_t count);
/* Does the same, but also ends with an error that `is_final` accepts. */
struct bytes tool_insist_unless(struct tool *t,
                                struct bytes commands,
                                size_t count,
                                bool (*is_final)(struct bytes error));
/* Returns true if one of the replies is an error with this code. */
bool tool_has_code(struct bytes replies, const char *code);

#endif
