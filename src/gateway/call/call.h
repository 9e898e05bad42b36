/*
 * A call asks a group one command at a time, on behalf of the node. It owns the request, the
 * pipeline and the reply, and ends with a typed outcome. Until the request timeout, the router
 * retries the command so that it executes at most once.
 */
#ifndef GATEWAY_CALL_CALL_H
#define GATEWAY_CALL_CALL_H

#include "base/protocol/resp_reply.h"
#include "gateway/router/router.h"

#define CALL_ARGS_MAX 4u

struct call_request {
    uint32_t group;
    enum command_id id;
    /* These follow the name. As many are sent as the command needs at least. */
    struct bytes args[CALL_ARGS_MAX];
    uint8_t optional_count;   /* So many more are sent. */
    const struct bytes *keys; /* If there are any, they stand in place of `args`. */
    size_t key_count;
    uint8_t database;
    uint8_t resp;                     /* 0 selects RESP2 */
    uint16_t pass;                    /* for the call's own pipeline, see router_pipeline.pass */
    uint32_t writer;                  /* for the call's own pipeline, see router_pipeline.writer */
    struct router_pipeline *pipeline; /* a client's pipeline to take a place in, or NULL */
    struct buf *memory;               /* see router_request.memory */
    uint32_t groups_seen;             /* see router_request.groups_seen */
    bool has_baseline;                /* see router_request.has_baseline */
    bool is_renewal;                  /* see router_request.is_renewal */
    /* If not NULL, a read in the own pipeline may be as stale as this allows. */
    const struct router_staleness *staleness;
};

/* A call must not move. While it is busy, it may be freed only if the router never runs again. */
struct call {
    void (*done)(struct call *c); /* It may start the call again, or free it. */
    void *owner;                  /* for a user that cannot find itself by container_of */
    bool is_busy;                 /* from call_start until just before done() */
    /* These are valid from done() until the next start. */
    enum reply_kind outcome;
    struct buf reply;
    struct resp_value value; /* the first in `reply`, or an empty error if there is none */
    struct bytes rest;       /* what follows that value, such as the elements of an array */
    /* private */
    struct router_request route;
    struct router_pipeline pipeline;
};

void call_init(struct call *c, void (*done)(struct call *c));
void call_deinit(struct call *c);
/* Starts a call that is not busy. It borrows nothing but the pipeline, and done() comes later. */
void call_start(struct call *c, struct router *router, const struct call_request *request);

/* Lets a call in its own pipeline end instead of being retried. It cannot be started again. */
static inline void call_drop(struct call *c, struct router *router)
{
    if (c->is_busy) {
        router_pipeline_drop(router, &c->pipeline);
    }
}

/* Returns true if the command has no effect, now or later. */
static inline bool call_is_refused(const struct call *c)
{
    return c->outcome >= REPLY_DROPPED;
}

/* Returns true if the refusal is the router's, so that no log has the command or will have it. */
static inline bool call_is_undelivered(const struct call *c)
{
    return c->route.outcome == ROUTER_REFUSED || c->route.outcome == ROUTER_MOVED;
}

/* Returns true if the call was started in a client's pipeline. */
static inline bool call_has_place(const struct call *c)
{
    return c->route.pipeline != &c->pipeline;
}

/* Returns the floor of a stale read, which has risen if the nearest replica has not answered it. */
static inline uint64_t call_floor_us(const struct call *c)
{
    return c->pipeline.staleness.floor_us;
}

static inline bool call_is_write(const struct call *c)
{
    return (c->route.command->flags & COMMAND_WRITE) != 0;
}

#endif
