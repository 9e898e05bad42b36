/*
 * This file chooses what starts next on a connection. Its commands must take effect in their order
 * (ORD-7), so a pipeline has one round under way at a time. Each round costs at least a round trip.
 * It therefore takes as many requests from the front of the queue as can keep their order together.
 *
 *     queue     SET a   GET a   SET a   DBSIZE   GET a   GET b   GET a   EVAL b    SET b
 *     group       1       1       1      all       1       2       1       2        2
 *     round     └───── WRITES ──────┘  FAN_OUT   └────── SPAN ───────┘   └── JOINED ───┘
 *
 * The first kind that applies is chosen, and router_pipeline_start starts it:
 *
 *     kind      the queue begins with                  what it gains
 *     RIDERS    only small reads, for a replica here   All but the first need no subrequest.
 *     MOVED     a command that a split has divided     Its owner plans it anew, in its place.
 *               or a read that its group has sent back It is combined with those behind it, if any.
 *     BY_KEY    commands that need order by key only   All groups work at once, without a vote.
 *     COMBINED  three rounds of work, or a vote        One vote serves them and other pipelines.
 *               or reads whose span was cut            At a distance, no busy key costs a round.
 *     JOINED    a mix for one group, more than a run   Its leader runs them as one transaction.
 *     BARRIER   another transaction over groups        Its owner takes as many steps as it needs.
 *     BLOCKED   a write beyond its group's window      Retries and queues stay bounded.
 *     FAN_OUT   a command for all groups               They work at the same time.
 *     WRITES    writes of a group, and short reads     The log orders them, so none has to wait.
 *     SPAN      reads of several groups                A change of group costs no round trip.
 *     READS     reads of one group                     They share a message and a read round.
 *
 * Choosing takes no request off the queue, and sends nothing. Only BY_KEY changes their order.
 */
#include "gateway/router/round.h"

#include "base/assert.h"
#include "gateway/router/internal.h"

/* A vote takes two entries in each group, so it pays only if it replaces this many rounds. */
#define REPLACED_MIN 3u
/* Longer runs are cheaper by themselves, and so are more reads, which all replicas would run. */
#define LONG_RUN_REQUESTS 64u
#define LONG_READS 32u
/* Once requests wait so long, round trips are dearer than work, and both limits rise by a factor.
 */
#define BACKLOG_MS 100u
#define BACKLOG_FACTOR 16u
/* A leader looks at all keys of a JOINED round in one step. */
#define JOINED_KEYS_MAX 4096u

/* Returns the request behind a queued one, or NULL. */
static const struct router_request *behind(const struct router_request *q)
{
    return q->link.next != &q->pipeline->queue ? router_request_of(q->link.next) : NULL;
}

/*
 * In a one-node cluster all groups share one log. Everything proposed in a turn goes into one log
 * batch, which becomes durable atomically and is applied before any reply. So writes to different
 * groups may form one run there.
 */
static bool share_a_run(const struct route *a, const struct route *b, bool are_writes)
{
    return a == b || (are_writes && a->where->node_count == 1);
}

/* ---- riders ---------------------------------------------------------------------------------- */

/* Riders that were left behind do not ride again, or each might cost a round trip. */
static bool has_riders(const struct router *r, const struct router_request *first)
{
    const struct route *route = &r->routes[first->deferred_group];
    if (first->pipeline->deferred < 2 || first->pipeline->riders > 0 || route->group == 0 ||
        !router_hears_of_leaders(route)) {
        return false;
    }
    for (const struct router_request *q = first; q != NULL; q = behind(q)) {
        if (q->deferred_group != route->group || q->groups_seen != r->options.slots->group_count) {
            return false;
        }
    }
    return shard_takes_riders(route->where->shard);
}

/* ---- combinations ---------------------------------------------------------------------------- */

static bool asks_for_gateway(const struct router_request *q)
{
    return !q->is_barrier && q->subrequest->asks_for_gateway;
}

static struct round_candidate candidate_of(const struct router_request *q)
{
    bool is_plain = !q->is_barrier && router_is_plain(q->subrequest);
    return (struct round_candidate){.group = is_plain ? q->subrequest->route->group : 0};
}

static bool examine(const struct router *r,
                    const struct router_request *q,
                    struct round_candidate *out)
{
    *out = candidate_of(q);
    out->is_sent_back = asks_for_gateway(router_request_of(q->pipeline->queue.next));
    return r->combiner->examine(r->combiner_owner, q, out) &&
           (out->size.writes || !q->pipeline->is_paused);
}

/* Returns true if the two are likely to be in one run or span, unless they are combined. */
static bool share_a_round(const struct router *r,
                          const struct round_candidate *a,
                          const struct round_candidate *b,
                          bool is_contended)
{
    bool are_writes = a->size.writes && b->size.writes && !a->size.runs_here && !b->size.runs_here;
    return !a->spans_groups && !b->spans_groups &&
           ((a->is_plain_read && b->is_plain_read && !is_contended) || a->group == 0 ||
            share_a_run(&r->routes[a->group], &r->routes[b->group], are_writes));
}

/* Reads alone are one round anyway, and examining them would cost a twentieth of a span. */
static bool has_only_reads(const struct router_request *q)
{
    for (uint32_t i = 0; q != NULL && i <= BACKLOG_FACTOR * LONG_READS; i++, q = behind(q)) {
        if (q->is_barrier || q->subrequest->is_write) {
            return false;
        }
    }
    return true;
}

static bool choose_combined(const struct router *r,
                            const struct router_request *q,
                            struct round *out)
{
    bool is_sent_back = asks_for_gateway(q); /* So would the reads behind it be, one by one. */
    struct round round = {.count = 1,
                          .replaced = 1,
                          .is_contended = q->pipeline->span.is_contended || is_sent_back};
    struct round_candidate last;
    if (r->combiner == NULL || (!q->is_barrier && behind(q) == NULL) ||
        router_prefers_stale(r, q) || !examine(r, q, &last) ||
        !r->combiner->add(r->combiner_owner, &round.size, &last.size)) {
        return false;
    }
    bool votes_anyway = last.spans_groups && last.size.writes;
    uint64_t now_us = env_now_us(r->env);
    bool has_backlog = now_us > q->submitted_us + (uint64_t)BACKLOG_MS * 1000;
    uint32_t factor = has_backlog || round.is_contended ? BACKLOG_FACTOR : 1;
    bool goes_on = behind(q) != NULL && now_us >= q->pipeline->combines_from_us;
    uint32_t in_round = 1;
    uint32_t reads = 0;
    uint32_t fetched_in_vain = 0;
    round.votes = votes_anyway ? 1 : 0;
    for (struct round_candidate c; goes_on && (q = behind(q)) != NULL && examine(r, q, &c);) {
        if (is_sent_back && !c.is_plain_read) {
            break;
        }
        if (c.group == 0) {
            c.group = last.group; /* A script without keys can run wherever its neighbour does. */
        }
        bool is_apart = is_sent_back && q->command->follows_links;
        in_round = !is_apart && share_a_round(r, &last, &c, round.is_contended) ? in_round + 1 : 1;
        reads = c.is_plain_read ? reads + 1 : 0;
        /* Commands that their groups can run are not dragged to the gateway in numbers. */
        fetched_in_vain = c.size.runs_here && round.size.runs_here ? 0 : fetched_in_vain + 1;
        bool drags =
            (c.size.runs_here || round.size.runs_here) && fetched_in_vain > factor * LONG_READS;
        if (in_round > factor * LONG_RUN_REQUESTS || reads > factor * LONG_READS || drags ||
            !r->combiner->add(r->combiner_owner, &round.size, &c.size)) {
            break;
        }
        round.count++;
        round.votes += c.spans_groups && c.size.writes ? 1 : 0;
        round.replaced += in_round == 1 ? 1 : 0;
        last = c;
    }
    if (round.replaced < REPLACED_MIN && !votes_anyway) {
        return false;
    }
    *out = round;
    return true;
}

/* ---- joined requests ------------------------------------------------------------------------- */

static bool fits_joined(const struct round *round,
                        const struct router_pipeline *pipeline,
                        const struct round_candidate *c)
{
    return (round->group == 0 || c->group == 0 || c->group == round->group) &&
           (c->size.writes || !pipeline->is_paused) &&
           round->size.commands + c->size.commands <= pipeline->joined_max &&
           round->size.keys + c->size.keys <= JOINED_KEYS_MAX &&
           round->size.bytes + c->size.bytes < ROUTER_LARGE_BYTES;
}

/* Another kind of round would take `others` requests. Only a mix is cheaper as a transaction. */
static bool choose_joined(const struct router *r,
                          const struct router_request *q,
                          uint32_t others,
                          struct round *out)
{
    struct router_pipeline *pipeline = q->pipeline;
    struct round round = {0};
    bool has_reads = false;
    if (pipeline->unjoined > 0) {
        pipeline->unjoined--;
        return false;
    }
    if (r->combiner == NULL || behind(q) == NULL || others >= pipeline->joined_max ||
        router_prefers_stale(r, q)) {
        return false;
    }
    for (; q != NULL; q = behind(q), round.count++) {
        struct round_candidate c = candidate_of(q);
        if (!r->combiner->may_join(r->combiner_owner, q, &c) ||
            !fits_joined(&round, pipeline, &c)) {
            break;
        }
        round.group = MAX(round.group, c.group);
        round.size.commands += c.size.commands;
        round.size.keys += c.size.keys;
        round.size.bytes += c.size.bytes;
        round.size.runs_here |= c.size.runs_here;
        round.size.writes |= c.size.writes;
        has_reads |= !c.size.writes;
    }
    if (round.count <= others || round.group == 0 ||
        !(round.size.runs_here || (round.size.writes && has_reads))) {
        return false;
    }
    *out = round;
    return true;
}

/* ---- runs and spans -------------------------------------------------------------------------- */

/* A run grows by `next` for as long as that fits. */
struct run {
    const struct router_subrequest *first;
    const struct router_request *next; /* NULL at the end of the queue */
    uint32_t count;
    size_t bytes;
    size_t bytes_max;
};

static void take(struct run *run)
{
    run->next->subrequest->route->chosen++;
    run->bytes += run->next->subrequest->command.size;
    run->count++;
    run->next = behind(run->next);
}

/* Returns true if the group's window has a sequence for this write, after those of the run. */
static bool has_sequence(const struct router_subrequest *t)
{
    return router_free_sequences(t->route, TRACK_DATA) > t->route->chosen ||
           router_free_sequences(t->route, router_track_of(t->request)) > t->route->chosen;
}

/* A write that has to wait would be overtaken by a later one to another group (ROUTER-13). */
static bool logs_at_once(const struct route *route)
{
    const struct router_group *g = route->where;
    return g->node_count == 1 && g->shard != NULL && !shard_may_delay(g->shard);
}

static bool joins(const struct run *run, bool is_writing)
{
    if (run->next == NULL || run->next->is_barrier) {
        return false;
    }
    const struct route *route = run->first->route;
    const struct router_subrequest *t = run->next->subrequest;
    return share_a_run(route, t->route, is_writing && t->is_write) &&
           (t->route == route || (logs_at_once(route) && logs_at_once(t->route))) &&
           router_is_plain(t) && run->first->cluster_scan == NULL &&
           run->bytes + t->command.size <= run->bytes_max;
}

/* Counts the reads from run->next on. Returns 0 if they are too many, or not next to a write. */
static uint32_t count_between_writes(const struct run *run)
{
    uint32_t count = 0;
    for (const struct router_request *q = run->next; q != NULL; q = behind(q)) {
        if (q->is_barrier || q->subrequest->route != run->first->route ||
            !router_is_plain(q->subrequest)) {
            break;
        }
        if (q->subrequest->is_write) {
            return count;
        }
        if (++count > ROUTER_PLACED_MAX) {
            return 0;
        }
    }
    return run->count > 0 ? count : 0;
}

/* Returns how many of those reads go into the log with the writes: all or none (ROUTER-18). */
static uint32_t count_places(const struct run *run)
{
    const struct router_request *q = run->next;
    struct shard *shard = run->first->route->where->shard;
    if (shard == NULL || q->pipeline->is_paused || q->pipeline->has_long_write ||
        router_free_sequences(run->first->route, TRACK_DATA) <=
            run->first->route->chosen + ROUTER_PLACED_MAX) {
        return 0;
    }
    uint32_t count = count_between_writes(run);
    for (uint32_t i = 0; i < count; i++, q = router_request_of(q->link.next)) {
        if (q->subrequest->memory != NULL || !shard_gives_place(shard, q->subrequest->command)) {
            return 0;
        }
    }
    return count;
}

/* Takes nothing if the first request is a read that gets no place in the log. */
static void take_writes(struct run *run)
{
    uint32_t places = 0; /* So many reads have been given places, and so many have taken theirs. */
    uint32_t placed = 0;
    struct router_pipeline *pipeline = run->next->pipeline;
    pipeline->has_long_write &= pipeline->outstanding > 0;
    do {
        const struct router_subrequest *t = run->next->subrequest;
        if (!t->is_write && placed == places && placed < ROUTER_PLACED_RUN_MAX) {
            places += count_places(run);
        }
        if (t->is_write ? !has_sequence(t) : placed == places) {
            return;
        }
        placed += t->is_write ? 0 : 1;
        pipeline->has_long_write |= t->command.size > CLIENT_SESSION_REPLY_BYTES_MAX;
        take(run);
    } while (joins(run, true));
}

static void take_reads(struct run *run, struct router_pipeline *pipeline)
{
    do {
        take(run);
    } while (run->count < pipeline->reads_max && joins(run, false) &&
             !run->next->subrequest->is_write && (!pipeline->is_paused || run->next->is_renewal));
    if (pipeline->reads_max <= ROUTER_RUN_READS_MAX / 2) {
        pipeline->reads_max *= 2;
    }
}

/* Returns false if the run of reads does not go on in other groups. */
static bool take_span(const struct router *r, struct run *run, uint32_t credit)
{
    if (run->next == NULL || !router_can_span(run->next) ||
        run->next->subrequest->route == run->first->route ||
        !router_is_ready_for_span(r, run->first->route) ||
        !router_is_ready_for_span(r, run->next->subrequest->route)) {
        return false;
    }
    for (struct list *at = &run->first->request->link; at != &run->next->link; at = at->next) {
        if (!router_can_span(router_request_of(at))) {
            return false;
        }
    }
    for (; credit > 0 && run->next != NULL && router_can_span(run->next); credit--) {
        const struct router_subrequest *t = run->next->subrequest;
        if (run->bytes + t->command.size > ROUTER_BATCH_BYTES_MAX ||
            (t->route->chosen == 0 && !router_is_ready_for_span(r, t->route))) {
            break;
        }
        take(run);
    }
    return true;
}

/* ---- the choice ------------------------------------------------------------------------------ */

/* Returns false if the run has ended with the queue, or at another group. */
static bool may_go_on(const struct run *run)
{
    return run->next != NULL &&
           (run->next->is_barrier || run->next->subrequest->route == run->first->route);
}

static enum round_kind choose_run(const struct router *r,
                                  const struct router_request *first,
                                  struct round *out)
{
    struct run run = {.first = first->subrequest, .next = first};
    run.bytes_max = router_run_bytes_max(run.first);
    take_writes(&run);
    bool has_writes = run.count > 0;
    if (!has_writes) {
        take_reads(&run, first->pipeline);
    }
    if (may_go_on(&run) && choose_joined(r, first, run.count, out)) {
        run.first->route->chosen = 0;
        return ROUND_JOINED;
    }
    if (has_writes) {
        out->count = run.count;
        return ROUND_WRITES;
    }
    uint32_t plain = run.count;
    bool spans = take_span(r, &run, first->pipeline->span.credit);
    out->count = run.count;
    out->speculative = run.count - plain;
    return spans ? ROUND_SPAN : ROUND_READS;
}

enum round_kind round_choose(struct router *r, struct router_pipeline *pipeline, struct round *out)
{
    const struct router_request *first = router_request_of(pipeline->queue.next);
    *out = (struct round){.count = 1};
    if (has_riders(r, first)) {
        return ROUND_RIDERS;
    }
    /* All other kinds look at subrequests, which must exist and go by the current slot table. */
    router_create_deferred(r, pipeline);
    if (router_reroute_pipeline(r, pipeline)) {
        return ROUND_MOVED;
    }
    if (asks_for_gateway(first)) {
        return choose_combined(r, first, out) ? ROUND_COMBINED : ROUND_MOVED;
    }
    if (router_choose_by_key(r, pipeline, out)) {
        return ROUND_BY_KEY;
    }
    bool combines =
        (pipeline->span.is_contended || !has_only_reads(first)) && choose_combined(r, first, out);
    pipeline->span.is_contended = false;
    if (combines) {
        return ROUND_COMBINED;
    }
    if (first->is_barrier) {
        return choose_joined(r, first, 1, out) ? ROUND_JOINED : ROUND_BARRIER;
    }
    ensure(first->subrequest != NULL);
    for (const struct router_subrequest *t = first->subrequest; t != NULL; t = t->next_part) {
        if (t->is_write && (!has_sequence(t) || router_window_holds(t))) {
            out->full = t->route;
            out->hold = has_sequence(t) ? HOLD_GROUP_WINDOW : HOLD_SEQUENCE_WINDOW;
            return ROUND_BLOCKED;
        }
    }
    return first->subrequest->next_part != NULL ? ROUND_FAN_OUT : choose_run(r, first, out);
}
