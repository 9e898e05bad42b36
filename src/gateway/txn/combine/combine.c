/*
 * This file decides which members form a combination, and when that runs. Transactions that want
 * the same key would take turns in its group, at a vote each. Here they gather while an earlier one
 * runs, and then share one ordinary transaction, their carrier.
 *
 *   gathering ─(no earlier one has its keys)─► running ─┬─ committed, or unknown ─► answered
 *       └─────────────(overdue)─────────────────────────┴─ not executed ──────────► dissolved
 *
 * Each key has a bucket, which counts the running combinations that hold it and names the newest
 * gathering one that wants it. A new member joins such a combination if it fits; all pipelines want
 * one further bucket. Whenever a combination begins or lets go of its keys, we go through those
 * that gather, oldest first, and run each whose buckets are free. Nothing here is needed for
 * isolation, which comes from the locks in the groups, so keys may share a bucket.
 */
#include "gateway/txn/combine/combine.h"

#include "base/assert.h"
#include "base/mem.h"
#include "gateway/txn/combine/join.h"
#include "gateway/txn/combine/member.h"
#include "gateway/txn/vote/window.h"
#include "model/data/row.h"

#define BUCKETS 16384u
/* Later combinations wait at most so long for a running one, which may be stuck on another key. */
#define HOLD_MS 200u
#define HOLD_TRIPS 4u
#define SEQUENCED_HOLDS 3u /* A sequenced one gets that time for each of its rounds. */
/* A large one gets more time. On a busy node, starting the next would only slow it down further. */
#define HELD_KEYS_PER_MS 2u
/* A combination is overdue after this fraction of the request timeout. */
#define OVERDUE_DIVISOR 4u
/* For at least so long after a conflict, combinations on its keys expect another. */
#define CONTENDED_MS 250u
#define CONTENDED_MS_MAX 4000u
#define CONTENDED_TRIPS_MAX 200u
/* A first reservation that takes more round trips than this has waited for another gateway. */
#define LINE_TRIPS 3u
/* While another gateway has its turn, the clients that were just answered can join the next one. */
#define LINGER_MS 1u
/* A dissolved pipeline goes by runs for a multiple of the time that it has lost. */
#define REST_FACTOR 8u
#define REST_MS_MIN 50u
/* A pipeline that has exceeded a limit by itself gets so many carriers of its own. */
#define CARRIERS_APART 64u

/* This is what the combiner knows about the keys with one hash. */
struct bucket {
    struct combination *gathering; /* the newest that wants them and has not started, or NULL */
    uint32_t holders;              /* running combinations */
    uint32_t wanted_in;            /* the last pass in which a combination had to wait */
    uint64_t contended_until_us;
};

struct combination {
    struct list link; /* in combiner.gathering or combiner.running */
    struct combiner *combiner;
    struct list members; /* Invariant: their pipelines have nothing else under way (COMBINE-1). */
    struct work_size size;
    uint32_t request_count;
    bool has_contended_reads; /* Spans have failed them, so they lock their keys if need be. */
    uint32_t vote_count;
    uint32_t rounds; /* of the member that has most */
    uint32_t holds;  /* how often HOLD_MS has passed */
    uint32_t writer;
    uint16_t pass;
    bool is_holding;
    bool is_overdue;
    bool is_of_pipelines;  /* Its members need not have a key in common. */
    bool gathers_again;    /* The carrier has ended for a reason that the next will not have. */
    bool expects_conflict; /* The carrier has begun as if after a failed attempt. */
    struct buf buckets;    /* struct bucket *, for the keys of its commands */
    uint64_t since_us;
    uint64_t run_us;
    uint64_t combined;       /* txn_counts.combined, when `overdue` was set */
    struct txn_due overdue;  /* Invariant: set while it gathers. */
    struct txn_due hold_end; /* Invariant: set while it is holding. */
    struct txn_observer observer;
    struct txn *lone; /* the only request, if that runs without a carrier */
    struct txn_request request;
    struct router_pipeline pipeline;
    struct buf replies;
};

struct combiner {
    struct txn_manager *m;
    struct list gathering; /* oldest first */
    struct list running;
    struct list joins;
    struct combination *pipelines; /* the gathering one that any pipeline may join, or NULL */
    struct bucket *buckets;        /* BUCKETS, and one that all pipelines want; NULL until needed */
    uint64_t contended_us;         /* for how long pipelines expect conflicts after the last one */
    uint32_t pass;
    bool is_pass_due;
    /* The router reaches this barrier after it has started all pipelines that are ready. */
    struct router_request barrier;
    struct router_pipeline pipeline;
    struct buf flat;   /* scratch: encoded commands */
    struct buf wanted; /* scratch: struct bucket * */
};

static struct combination *combination_of(struct list *link)
{
    return container_of(link, struct combination, link);
}

static struct member *member_of(struct list *link)
{
    return container_of(link, struct member, link);
}

static size_t bucket_count(const struct buf *buckets)
{
    return buckets->size / sizeof(void *);
}

static struct bucket *bucket_at(const struct buf *buckets, size_t i)
{
    void *bucket = NULL;
    memcpy(&bucket, buckets->data + i * sizeof bucket, sizeof bucket);
    return bucket;
}

static void bucket_append(struct buf *buckets, const void *bucket)
{
    buf_append(buckets, &bucket, sizeof bucket);
}

static void ask_for_pass(struct combiner *k)
{
    if (!k->is_pass_due && !list_is_empty(&k->gathering)) {
        k->is_pass_due = true;
        router_submit_barrier(k->m->router, &k->barrier);
    }
}

/* ---- ending ---------------------------------------------------------------------------------- */

static void release_keys(struct combination *c)
{
    for (size_t i = 0; c->is_holding && i < bucket_count(&c->buckets); i++) {
        bucket_at(&c->buckets, i)->holders--;
    }
    c->is_holding = false;
    ask_for_pass(c->combiner);
}

static void on_hold_end(struct txn_due *due)
{
    struct combination *c = container_of(due, struct combination, hold_end);
    const struct txn *t = c->lone != NULL ? c->lone : c->request.txn;
    /* If the next began now, both would stay half as large, and cost as many entries each. */
    if (t->attempt != NULL && txn_is_sequenced(t->attempt) && ++c->holds < SEQUENCED_HOLDS) {
        txn_due_set(t->m, due, on_hold_end, env_patience_ms(t->m->env, HOLD_MS, HOLD_TRIPS));
        return;
    }
    /* One that waits for its turn is not stuck, and more of its kind would only lengthen the line.
     */
    uint64_t held_ms = (env_now_us(t->m->env) - MAX(c->run_us, t->reserved_us)) / MS_US;
    if (t->attempts > 0 && held_ms < txn_turn_ms(t->m, 0)) {
        txn_due_set(t->m, due, on_hold_end, txn_turn_ms(t->m, 0) - held_ms);
        return;
    }
    reached("combine: others stop waiting for a slow combination");
    if (t->attempt != NULL) {
        txn_attempt_mark_late(t->attempt);
    }
    release_keys(c);
}

static void combination_free(struct combination *c)
{
    list_drain(link, &c->members) {
        mem_free(member_of(link));
    }
    buf_deinit(&c->buckets);
    buf_deinit(&c->replies);
    mem_free(c);
}

static void end(struct combination *c)
{
    ensure(list_is_empty(&c->members));
    list_remove(&c->link);
    txn_due_clear(&c->overdue);
    txn_due_clear(&c->hold_end);
    release_keys(c);
    combination_free(c);
}

/* Returns the requests to their pipelines, for another round. None may have been executed. */
static void return_members(struct combination *c)
{
    list_drain(link, &c->members) {
        member_return(c->combiner->m, member_of(link));
    }
}

/* The more time a failure has cost, the later the combiner takes the same risk again. */
static uint64_t back_off_until_us(const struct txn_manager *m, uint64_t least_ms, uint64_t since_us)
{
    uint64_t now_us = env_now_us(m->env);
    uint64_t rest_us = least_ms * MS_US + REST_FACTOR * (now_us - since_us);
    uint64_t most_us = txn_contended_timeout_ms(m) * MS_US;
    return now_us + MIN(rest_us, most_us);
}

/* Nobody knows whose replies were too large, so each pipeline must show that it fits by itself. */
static void set_apart(const struct combination *c)
{
    bool is_single = c->members.next == c->members.prev;
    list_each(link, &c->members) {
        member_of(link)->pipeline->carriers_apart = is_single ? CARRIERS_APART : 1;
    }
}

/* Lets each request get its own outcome, whichever of them was in the way (COMBINE-3). */
static void dissolve(struct combination *c)
{
    struct txn_manager *m = c->combiner->m;
    reached("combine: a combination is dissolved");
    m->counts.dissolved++;
    if (reply_kind_of(buf_bytes(&c->replies)) == REPLY_INVALID) {
        set_apart(c);
    }
    list_each(link, &c->members) {
        struct txn *first = member_txn_at(member_of(link), 0);
        member_of(link)->pipeline->combines_from_us =
            back_off_until_us(m, REST_MS_MIN, c->since_us);
        if (first != NULL) {
            first->plan.may_combine = false;
        }
    }
    return_members(c);
}

static void on_lingered(struct txn_due *due)
{
    end(container_of(due, struct combination, hold_end));
}

static void on_carried(struct txn_request *request, enum txn_outcome outcome)
{
    struct combination *c = container_of(request, struct combination, request);
    struct bytes replies = buf_bytes(&c->replies);
    if (outcome == TXN_COMMITTED) {
        list_drain(link, &c->members) {
            member_answer(c->combiner->m, member_of(link), &replies);
        }
    } else if (outcome == TXN_UNKNOWN) {
        reached("combine: the outcome is unknown");
        list_drain(link, &c->members) {
            member_give_up(c->combiner->m, member_of(link), replies);
        }
    } else if (c->gathers_again && !c->is_overdue) {
        return_members(c);
    } else {
        dissolve(c);
    }
    if (outcome == TXN_COMMITTED && c->expects_conflict) {
        txn_due_clear(&c->overdue);
        txn_due_set(c->combiner->m, &c->hold_end, on_lingered, LINGER_MS);
    } else {
        end(c);
    }
}

/* ---- running --------------------------------------------------------------------------------- */

/*
 * Waiting for other gateways takes some rounds for each, and a cluster has some groups for each.
 * Short pipelines are faster by runs then, unless they consist of votes anyway.
 */
static bool is_worth_waiting(const struct combination *c, const struct txn *t)
{
    return c->vote_count > 0 || c->has_contended_reads || txn_may_sequence(t) ||
           c->rounds >= t->plan.group_count / (txn_waits_once(t) ? 2 : 1);
}

/*
 * Large combinations of two gateways nearly always share some key, but seldom the same again. Only
 * an ordinary attempt can show that the others have ceased, so each that fails doubles the
 * interval.
 */
static void note_pipelines_conflict(const struct combination *c)
{
    struct combiner *k = c->combiner;
    struct bucket *b = &k->buckets[BUCKETS];
    uint64_t now_us = env_now_us(k->m->env);
    uint64_t least_us = back_off_until_us(k->m, CONTENDED_MS, c->run_us) - now_us;
    bool goes_on = c->run_us < b->contended_until_us + k->contended_us;
    uint64_t most_us = env_patience_ms(k->m->env, CONTENDED_MS_MAX, CONTENDED_TRIPS_MAX) * MS_US;
    k->contended_us = MAX(least_us, goes_on ? MIN(2 * k->contended_us, most_us) : 0);
    b->contended_until_us = now_us + k->contended_us;
}

static bool has_departed(const struct combination *c)
{
    list_each(link, &c->members) {
        if (member_of(link)->pipeline->is_dropped) {
            reached("combine: the client of a member is gone");
            return true;
        }
    }
    return false;
}

static bool is_timed_out(const struct combination *c)
{
    const struct txn_manager *m = c->combiner->m;
    return (env_now_us(m->env) - c->since_us) / MS_US >= txn_contended_timeout_ms(m);
}

/*
 * A group may have failed since the members were chosen. A run at the gateway is checked only as it
 * begins: it votes right after its groups have sent rows, and it may find groups that no member
 * names, so that the same members would gather for ever.
 */
static bool has_lost_group(const struct txn *t)
{
    return (t->plan.way != TXN_WAY_GATEWAY || t->phase == TXN_PHASE_QUEUED) &&
           !member_may_use_all(t->m, &t->plan);
}

static bool must_end(struct txn_observer *observer, const struct txn *t)
{
    struct combination *c = container_of(observer, struct combination, observer);
    c->gathers_again = has_departed(c) || has_lost_group(t);
    return c->gathers_again || c->is_overdue || t->plan.is_large || window_is_outgrown(t) ||
           (t->failed_validations >= TXN_READS_MAX && !c->has_contended_reads) ||
           (t->attempts > 0 && !is_worth_waiting(c, t));
}

/* Lets a transaction that has not run answer with this error when its turn comes. */
static void pass_error_on(const struct buf *error, struct txn *t)
{
    if (t != NULL && t->plan.way != TXN_WAY_ONE && t->plan.may_combine) {
        t->plan.way = TXN_WAY_ERROR;
        t->plan.may_combine = false;
        buf_append_bytes(&t->plan.error, buf_bytes(error));
    }
}

/* A script that was killed must not run again, and no transaction waits for two timeouts. */
static void settle_after_error(const struct combination *c, const struct txn *t)
{
    bool is_killed = txn_is_killed(t);
    bool is_late = is_timed_out(c) && c->replies.size > 0 &&
                   reply_kind_of(buf_bytes(&c->replies)) == REPLY_TRANSIENT;
    uint32_t first = 0;
    list_each(link, &c->members) {
        const struct member *member = member_of(link);
        if (is_late) {
            pass_error_on(&c->replies, member_txn_at(member, 0));
        } else if (is_killed && t->fetched.command_at >= first &&
                   t->fetched.command_at < first + member->round.size.commands) {
            pass_error_on(&t->fetched.replies,
                          member_txn_at(member, t->fetched.command_at - first));
        }
        first += member->round.size.commands;
    }
}

/*
 * At a distance, an attempt that does not line up locks keys for whole round trips, and so spoils
 * the turns of others. There even a single script remembers that its keys are busy (COORD-12).
 */
static void note_contention(const struct combination *c, const struct txn *t)
{
    struct env *env = t->m->env;
    bool has_waited = c->expects_conflict && txn_has_long_turns(t) &&
                      t->reserved_us > c->run_us + env_patience_ms(env, 0, LINE_TRIPS) * MS_US;
    if (!c->is_of_pipelines && (has_waited || t->attempts > (c->expects_conflict ? 1 : 0))) {
        uint64_t until_us = back_off_until_us(t->m, CONTENDED_MS, c->run_us);
        for (size_t i = 0; i < bucket_count(&c->buckets); i++) {
            bucket_at(&c->buckets, i)->contended_until_us = until_us;
        }
    }
}

static void on_carrier_ends(struct txn_observer *observer, struct txn *t, enum txn_outcome outcome)
{
    struct combination *c = container_of(observer, struct combination, observer);
    note_contention(c, t);
    if (c->is_of_pipelines && !c->expects_conflict && t->conflicts > 0) {
        note_pipelines_conflict(c);
    }
    if (outcome == TXN_NOT_EXECUTED) {
        fiber_destroy(
            t->fetched.fiber); /* A paused script learns only as it ends that it was killed. */
        t->fetched.fiber = NULL;
        settle_after_error(c, t);
    }
}

static void on_lone_ends(struct txn_observer *observer, struct txn *t, enum txn_outcome outcome)
{
    struct combination *c = container_of(observer, struct combination, observer);
    (void)outcome;
    if (txn_has_long_turns(t)) {
        note_contention(c, t);
    }
    end(c);
}

/* A single transaction needs no carrier. It only makes later ones gather while it runs. */
static void run_alone(struct combination *c, bool is_contended)
{
    struct txn *t = member_txn_at(member_of(c->members.next), 0);
    ensure(t != NULL);
    c->lone = t;
    if (is_contended && txn_has_long_turns(t) && t->attempts == 0) {
        reached("combine: a single transaction lines up at once");
        c->expects_conflict = true;
        t->attempts = t->conflicts = TXN_CONFLICTS_MAX;
    }
    c->observer.ends = on_lone_ends;
    t->observer = &c->observer;
    t->plan.may_combine = false;
    txn_due_clear(&c->overdue);
    return_members(c);
}

static void carry(struct combination *c, bool is_contended)
{
    struct combiner *k = c->combiner;
    uint32_t count = c->size.commands;
    bool publishes = false;
    buf_clear(&k->flat, SIZE_MAX);
    list_each(link, &c->members) {
        publishes = publishes || member_publishes(member_of(link));
        member_append_commands(member_of(link), &k->flat);
    }
    struct txn_command *commands = plan_decode(buf_bytes(&k->flat), count);
    router_pipeline_init(&c->pipeline);
    c->pipeline.writer = c->writer;
    c->pipeline.pass = c->pass;
    c->observer = (struct txn_observer){.must_end = must_end, .ends = on_carrier_ends};
    c->request = (struct txn_request){
        .commands = commands,
        .command_count = count,
        .publishes = publishes,
        .resp = 2,
        .pipeline = &c->pipeline,
        .replies = &c->replies,
        .done = on_carried,
        .is_carrier = true,
    };
    txn_submit(k->m, &c->request);
    struct txn *t = c->request.txn;
    /* The carrier is a barrier, because each member has several groups or follows links. */
    ensure(t->plan.group_count > 1 || t->plan.way == TXN_WAY_GATEWAY);
    t->observer = &c->observer;
    t->fetched.added_bytes = c->size.growth;
    c->expects_conflict = is_contended && is_worth_waiting(c, t);
    t->attempts = t->conflicts = c->expects_conflict ? TXN_CONFLICTS_MAX : 0;
    plan_free_commands(commands, count);
}

static void stop_gathering(struct combination *c)
{
    struct combiner *k = c->combiner;
    for (size_t i = 0; i < bucket_count(&c->buckets); i++) {
        struct bucket *b = bucket_at(&c->buckets, i);
        if (b->gathering == c) {
            b->gathering = NULL;
        }
    }
    if (k->pipelines == c) {
        k->pipelines = NULL;
    }
    list_remove(&c->link);
    list_append(&k->running, &c->link);
}

static void on_overdue(struct txn_due *due);

static void set_overdue(struct combination *c)
{
    struct txn_manager *m = c->combiner->m;
    c->combined = m->counts.combined;
    txn_due_set(m, &c->overdue, on_overdue, txn_turn_ms(m, txn_timeout_ms(m) / OVERDUE_DIVISOR));
}

static void run(struct combination *c)
{
    struct txn_manager *m = c->combiner->m;
    uint64_t now_us = env_now_us(m->env);
    size_t contended = 0;
    stop_gathering(c);
    if (has_departed(c)) {
        return_members(c);
        end(c);
        return;
    }
    for (size_t i = 0; i < bucket_count(&c->buckets); i++) {
        struct bucket *b = bucket_at(&c->buckets, i);
        b->holders++;
        contended += b->contended_until_us > now_us ? 1 : 0;
    }
    c->is_holding = true;
    c->run_us = now_us;
    uint64_t hold_ms = env_patience_ms(m->env, HOLD_MS, HOLD_TRIPS);
    txn_due_set(m, &c->hold_end, on_hold_end, hold_ms + c->size.keys / HELD_KEYS_PER_MS);
    set_overdue(c);
    /* The COMMITs that free its keys go first, so that they share an entry with its PREPAREs. */
    txn_commit_all(m);
    if (c->request_count == 1) {
        run_alone(c, 2 * contended > bucket_count(&c->buckets));
    } else {
        carry(c,
              c->is_of_pipelines ? c->combiner->buckets[BUCKETS].contended_until_us > now_us
                                 : 2 * contended > bucket_count(&c->buckets));
    }
}

/* Returns true if others have been served since the combination began to wait, or it had a turn. */
static bool has_line_moved(const struct combination *c)
{
    const struct txn_manager *m = c->combiner->m;
    const struct txn *t = c->request.txn;
    if (t != NULL) {
        return txn_has_long_turns(t) && t->reserved_us > 0 &&
               env_now_us(m->env) - t->reserved_us < txn_turn_ms(m, 0) * MS_US;
    }
    /* Long turns may outlast the wait. One that is stuck still lets go of its keys in time. */
    return c->combined < m->counts.combined ||
           txn_turn_ms(m, 0) > txn_timeout_ms(m) / OVERDUE_DIVISOR;
}

/* The other members must not share the fate of one whose key stays locked (COMBINE-5). */
static void on_overdue(struct txn_due *due)
{
    struct combination *c = container_of(due, struct combination, overdue);
    if (has_line_moved(c) && !is_timed_out(c)) {
        set_overdue(c); /* The line is long but moves, and its members would be slower alone. */
        return;
    }
    reached("combine: a combination is overdue");
    c->is_overdue = true;
    if (c->request.txn != NULL) {
        txn_stop_waiting(c->request.txn);
        return;
    }
    stop_gathering(c);
    dissolve(c);
    end(c);
}

/* A combination that has to wait also keeps later ones from its keys, so that it cannot starve. */
static bool must_wait(const struct combination *c)
{
    uint32_t pass = c->combiner->pass;
    bool waits = false;
    for (size_t i = 0; !waits && i < bucket_count(&c->buckets); i++) {
        const struct bucket *b = bucket_at(&c->buckets, i);
        waits = b->holders > 0 || b->wanted_in == pass;
    }
    for (size_t i = 0; waits && i < bucket_count(&c->buckets); i++) {
        bucket_at(&c->buckets, i)->wanted_in = pass;
    }
    return waits;
}

static void on_pass(struct router_request *barrier)
{
    struct combiner *k = container_of(barrier, struct combiner, barrier);
    router_end_barrier(k->m->router, barrier);
    k->is_pass_due = false;
    k->pass++;
    /* The router calls no other done() meanwhile, so only the current one can leave the list. */
    struct list *next = NULL;
    for (struct list *link = k->gathering.next; link != &k->gathering; link = next) {
        next = link->next;
        if (!must_wait(combination_of(link))) {
            run(combination_of(link));
        }
    }
}

/* ---- gathering ------------------------------------------------------------------------------- */

static bool want_key(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct combiner *k = ctx;
    (void)is_written;
    bucket_append(&k->wanted, &k->buckets[(row_key_hash(key) + database) % BUCKETS]);
    return true;
}

/* Fills k->wanted. A member that only reads takes no locks, so it wants nothing. */
static void find_buckets(struct combiner *k, const struct member *member)
{
    struct entry_reader reader;
    struct txn_command c;
    if (k->buckets == NULL) {
        k->buckets = mem_alloc_zero((BUCKETS + 1) * sizeof k->buckets[0]);
    }
    buf_clear(&k->wanted, SIZE_MAX);
    buf_clear(&k->flat, SIZE_MAX);
    member_append_commands(member, &k->flat);
    entry_reader_of(buf_bytes(&k->flat), &reader);
    while (member->round.size.writes && plan_read_command(&reader, NULL, &c)) {
        (void)command_each_key(c.command, c.args, c.arg_count, c.database, want_key, k);
        plan_free_command(&c);
    }
}

/* Returns true if there is such a combination, and its size now includes the member. */
static bool admits(struct combination *c, const struct member *member)
{
    if (c != NULL && c->pass != member->pipeline->pass) {
        return false;
    }
    return c != NULL && c->writer == member->pipeline->writer && !member->is_apart &&
           !member_of(c->members.next)->is_apart &&
           work_size_add(c->combiner->m, &c->size, &member->round.size);
}

static struct combination *combination_create(struct combiner *k, const struct member *member)
{
    struct combination *c = mem_alloc_zero(sizeof *c);
    c->combiner = k;
    c->size = member->round.size;
    c->writer = member->pipeline->writer;
    c->pass = member->pipeline->pass;
    c->since_us = env_now_us(k->m->env);
    list_init(&c->members);
    list_append(&k->gathering, &c->link);
    buf_init(&c->buckets, BUF_UNBOUNDED);
    buf_init(&c->replies, BUF_UNBOUNDED);
    set_overdue(c);
    ask_for_pass(k);
    return c;
}

/* Pipelines go together even without a common key, as each has only a few commands for a group. */
static struct combination *combination_for(struct combiner *k, const struct member *member)
{
    bool is_pipeline =
        member->round.replaced > 1 && member->round.size.writes && !member->round.size.runs_here;
    /* A NOLOOP client shares no carrier, so all pipelines would wait for one of each such client.
     */
    if (is_pipeline && member->pipeline->writer == 0 && !member->is_apart) {
        if (!admits(k->pipelines, member)) {
            k->pipelines = combination_create(k, member);
            k->pipelines->is_of_pipelines = true;
            bucket_append(&k->wanted, &k->buckets[BUCKETS]);
        }
        return k->pipelines;
    }
    for (size_t i = 0; i < bucket_count(&k->wanted); i++) {
        struct combination *c = bucket_at(&k->wanted, i)->gathering;
        /* One script must not make the gateway fetch the keys of all pipelines. */
        if ((c != k->pipelines || !member->round.size.runs_here) && admits(c, member)) {
            reached("combine: transactions want the same key");
            return c;
        }
    }
    return combination_create(k, member);
}

static bool on_examine(void *owner, const struct router_request *request, struct round_candidate *c)
{
    const struct combiner *k = owner;
    return (txn_combines(k->m) || c->is_sent_back) && member_examine(k->m, request, c);
}

static bool on_add(void *owner, struct work_size *sum, const struct work_size *more)
{
    return work_size_add(((struct combiner *)owner)->m, sum, more);
}

static void on_combine(void *owner, struct router_pipeline *pipeline, const struct round *round)
{
    struct combiner *k = owner;
    struct member *member = member_take(pipeline, round);
    find_buckets(k, member);
    struct combination *c = combination_for(k, member);
    list_append(&c->members, &member->link);
    c->request_count += round->count;
    c->vote_count += round->votes;
    c->has_contended_reads = c->has_contended_reads || round->is_contended;
    c->rounds = MAX(c->rounds, round->replaced);
    for (size_t i = 0; i < bucket_count(&k->wanted); i++) {
        struct bucket *b = bucket_at(&k->wanted, i);
        if (b->gathering != c) {
            b->gathering = c;
            bucket_append(&c->buckets, b);
        }
    }
}

static bool on_may_join(void *owner, const struct router_request *q, struct round_candidate *c)
{
    return join_examine(((struct combiner *)owner)->m, q, c);
}

static void on_join(void *owner, struct router_pipeline *pipeline, const struct round *round)
{
    struct combiner *k = owner;
    join_start(k->m, &k->joins, pipeline, round);
}

static const struct round_combiner for_router = {
    .examine = on_examine,
    .add = on_add,
    .combine = on_combine,
    .may_join = on_may_join,
    .join = on_join,
};

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct combiner *combiner_create(struct txn_manager *m)
{
    struct combiner *k = mem_alloc_zero(sizeof *k);
    k->m = m;
    list_init(&k->gathering);
    list_init(&k->running);
    list_init(&k->joins);
    router_pipeline_init(&k->pipeline);
    k->barrier = (struct router_request){.pipeline = &k->pipeline, .done = on_pass};
    buf_init(&k->flat, BUF_UNBOUNDED); /* The size of a combination bounds both. */
    buf_init(&k->wanted, BUF_UNBOUNDED);
    router_set_combiner(m->router, &for_router, k);
    return k;
}

struct combiner_counts combiner_counts(const struct combiner *k)
{
    struct combiner_counts counts = {0};
    list_each(link, &k->gathering) {
        counts.gathering++;
    }
    list_each(link, &k->m->txns) {
        const struct txn *t = container_of(link, struct txn, link);
        bool is_fetching = t->phase == TXN_PHASE_RESERVING || t->phase == TXN_PHASE_READING;
        counts.fetching += t->is_carrier && is_fetching ? 1 : 0;
    }
    return counts;
}

void combiner_check(const struct combiner *k)
{
    list_each(link, &k->gathering) {
        const struct combination *c = combination_of(link);
        ensure(!list_is_empty(&c->members) && !c->is_holding && c->overdue.deadline.is_set);
    }
    list_each(link, &k->running) {
        const struct combination *c = combination_of(link);
        ensure(c != k->pipelines && (!c->is_holding || c->hold_end.deadline.is_set));
        list_each(at, &c->members) {
            ensure(member_of(at)->pipeline->outstanding == member_of(at)->round.count);
        }
    }
}

void combiner_destroy(struct combiner *k)
{
    if (k == NULL) {
        return;
    }
    list_move_all(&k->running, &k->gathering);
    list_drain(link, &k->running) {
        combination_free(combination_of(link));
    }
    join_destroy_all(&k->joins);
    buf_deinit(&k->flat);
    buf_deinit(&k->wanted);
    mem_free(k->buckets);
    mem_free(k);
}
