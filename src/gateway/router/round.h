/* A round is what one pipeline starts at a time. round.c chooses it, and describes each kind. */
#ifndef GATEWAY_ROUTER_ROUND_H
#define GATEWAY_ROUTER_ROUND_H

#include "gateway/router/router.h"

/* A JOINED round has at most so many commands, because they must run without a pause. */
#define ROUND_JOINED_MAX 1024u
#define ROUND_DEPTH_MS 10u
#define ROUND_DEPTH_MAX 8u

enum round_kind {
    ROUND_RIDERS,
    ROUND_MOVED,
    ROUND_BY_KEY,
    ROUND_COMBINED,
    ROUND_JOINED,
    ROUND_BARRIER,
    ROUND_BLOCKED,
    ROUND_FAN_OUT,
    ROUND_WRITES,
    ROUND_READS,
    ROUND_SPAN,
};

/* This measures a request, a member or a combination. */
struct work_size {
    uint32_t commands;
    uint32_t keys;
    uint32_t bytes;
    uint64_t growth; /* what it may add to the data, if there is a limit */
    bool runs_here;  /* Some command needs the way GATEWAY, so all take it. */
    bool writes;
};

struct round {
    uint32_t count;        /* It takes so many requests from the front of the queue. */
    uint32_t speculative;  /* SPAN: So many of them come behind the first change of group. */
    uint32_t writes;       /* BY_KEY: So many are writes, and the others form a SPAN. */
    struct route *full;    /* BLOCKED: This group has no free sequence, or its window is full. */
    enum hold hold;        /* which window of that route is full */
    uint32_t replaced;     /* COMBINED: The requests would take so many other rounds. */
    uint32_t votes;        /* COMBINED: So many of them write in several groups. */
    bool is_contended;     /* COMBINED: It takes the place of spans, whose keys keep changing. */
    struct work_size size; /* COMBINED, JOINED */
    uint32_t group;        /* JOINED */
};

/* This is a request that could be combined. */
struct round_candidate {
    struct work_size size;
    uint32_t group;     /* the lowest of its groups; 0 for a script that declares no key */
    bool is_sent_back;  /* The first of its queue is a read that asks for the gateway. */
    bool spans_groups;  /* It has further ones. */
    bool is_plain_read; /* It is no transaction, and so could be in a span. */
};

/* Through this the room above describes its transactions, and starts the rounds that need it. */
struct round_combiner {
    /* Returns false if the request must run by itself. `group` is set, except for a barrier. */
    bool (*examine)(void *owner, const struct router_request *request, struct round_candidate *c);
    /* Adds to the sum and returns true, unless that would be too much for one combination. */
    bool (*add)(void *owner, struct work_size *sum, const struct work_size *more);
    /* Starts COMBINED, by router_lend. It may submit requests, but must not end any. */
    void (*combine)(void *owner, struct router_pipeline *pipeline, const struct round *round);
    /* These two work like `examine` and `combine`, for JOINED. A script has `runs_here`. */
    bool (*may_join)(void *owner, const struct router_request *request, struct round_candidate *c);
    void (*join)(void *owner, struct router_pipeline *pipeline, const struct round *round);
};

/* Without a combiner, no round is COMBINED or JOINED. It must outlive the router's last flush. */
void router_set_combiner(struct router *r, const struct round_combiner *combiner, void *owner);
/* Returns a factor for the limits on a round's keys. Long turns matter less than round trips. */
static inline uint32_t round_depth(const struct env *env)
{
    return MIN(1 + env->round_trip_ms / ROUND_DEPTH_MS, ROUND_DEPTH_MAX);
}
/* Returns how many bytes a combination may have. */
uint32_t router_combined_bytes_max(const struct router *r);
/* Moves the first requests of a pipeline to a list. It waits until all are returned or ended. */
void router_lend(struct router_pipeline *pipeline, uint32_t count, struct list *lent);
/* Puts all lent requests back, unexecuted. If the pipeline was dropped, they end as that says. */
void router_return_lent(struct router *r, struct router_pipeline *pipeline, struct list *lent);
/* Forgets a lent request. The borrower gives it its reply and outcome, and calls done(). */
void router_end_lent(struct router *r, struct router_request *request);
/* Returns the encoded command of a queued or lent request that is no barrier. */
struct bytes router_command_of(const struct router_request *request);

#endif
