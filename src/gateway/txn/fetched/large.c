/* This file drives the attempts of a large transaction: their locks, renewals and ends. */
#include "gateway/txn/fetched/large.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"

/* Groups with pieces get an empty one at this interval, so that recovery leaves them (PIECE-5). */
#define RENEWAL_MS (TXN_RECOVERY_HEARD_MS / 4u)
/* An attempt with this many pauses takes about as long as a reservation lasts. */
#define LONG_STEPS 32u
/* Groups that are asked for their locks at once have this long to grant them. */
#define LOCKS_MS 200u
#define LOCKS_TRIPS 8u
#define CLIENT_DATABASES ((1u << LIMIT_DATABASES) - 1)

void txn_large_give_up(struct txn *t)
{
    struct txn_attempt *attempt = t->attempt;
    if (t->large == NULL) {
        return;
    }
    txn_due_clear(&t->large->renewal_due);
    txn_due_clear(&t->large->locks_due);
    if (attempt != NULL) {
        t->attempt = NULL;
        bool has_no_effect = txn_attempt_leave(attempt);
        ensure(has_no_effect); /* No group has been asked about the head. */
    }
}

/* ---- pieces ---------------------------------------------------------------------------------- */

/* Returns the piece's sequence. The open attempt keeps all finished watermarks below it. */
static uint64_t send_piece(struct txn *t, struct call *c, struct plan_group *share, unsigned flag)
{
    struct txn_manager *m = t->m;
    struct txn_attempt *attempt = t->attempt;
    struct txn_work work = {
        .id = attempt->id,
        .time_ms = t->fetched.view.now_ms,
        .flags = TXN_IS_LARGE | flag,
    };
    work.id.sequence = m->groups[share->group].used = ++m->sequence_last;
    ensure(work.id.sequence - attempt->id.sequence <= UINT32_MAX); /* TXN_WINDOW bounds it. */
    work.piece = (uint32_t)(work.id.sequence - attempt->id.sequence);
    attempt->parts[share->group - 1].has_pieces = true;
    txn_send_prepare(c, attempt, share, work);
    return work.id.sequence;
}

static void renew(struct txn_due *due)
{
    struct txn *t = container_of(due, struct txn_large, renewal_due)->t;
    if (t->phase != TXN_PHASE_READING || t->attempt == NULL) {
        return;
    }
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        struct call *c = &t->large->groups[i].renewal;
        if (t->attempt->parts[i].has_pieces && !c->is_busy) {
            reached("txn: a large transaction renews its pieces");
            t->reads_busy++;
            (void)send_piece(t, c, &(struct plan_group){.group = i + 1}, TXN_IS_EFFECTS);
        }
    }
    txn_due_set(t->m, due, renew, RENEWAL_MS);
}

bool txn_large_send_piece(struct txn *t, struct plan_group *share, unsigned flag)
{
    struct txn_large *l = t->large;
    uint32_t place = share->group - 1;
    if (t->run->stop != RUN_GOES_ON) {
        return false;
    }
    if (t->attempt == NULL) {
        if (!txn_attempt_open(t)) {
            resp_write_error(&t->run->error, TXN_TOO_MANY_OPEN);
            return txn_run_stop(t, RUN_ERROR);
        }
        txn_due_set(t->m, &l->renewal_due, renew, RENEWAL_MS);
    }
    uint64_t sequence = send_piece(t, txn_run_ask(t, place), share, flag);
    if (flag == TXN_WAITS_FOR_LOCKS) {
        l->groups[place].lock_id = sequence;
    }
    return true;
}

/* ---- locks on databases ---------------------------------------------------------------------- */

/* Adds the replies to the DBSIZEs of a lock to the counts. */
static bool count_keys(struct txn *t, uint32_t place, uint32_t databases)
{
    struct txn_answer answer = {0};
    struct resp_value count;
    bool is_good = txn_answer_of(&txn_run_group(t, place)->call, &answer);
    txn_hear_time(t->m, &answer);
    for (unsigned i = 0; i < LIMIT_DATABASES && is_good; i++) {
        if ((databases & 1u << i) != 0) {
            is_good = resp_value_read(&answer.replies, &count) == STATUS_OK &&
                      count.type == RESP_TYPE_INTEGER;
            t->fetched.view.counts[i] += is_good ? (uint64_t)count.integer : 0;
        }
    }
    return is_good || txn_run_stop(t, RUN_CONFLICT);
}

/* Some transaction may hold a key in one group and wait in another, which this one has locked. */
static void on_locks_overdue(struct txn_due *due)
{
    struct txn_large *l = container_of(due, struct txn_large, locks_due);
    reached("txn: the locks on a database are not granted at once");
    l->locks_in_turn = true;
    (void)txn_run_stop(l->t, RUN_CONFLICT);
    txn_large_give_up(l->t);
}

/* Locks the databases in the groups at these places. */
static bool lock_in(struct txn *t, struct plan_group *share, uint32_t first, uint32_t end)
{
    bool goes_on = true;
    reached("txn: a transaction locks its databases");
    for (uint32_t i = first; i < end && goes_on; i++) {
        share->group = i + 1;
        goes_on = txn_large_send_piece(t, share, TXN_WAITS_FOR_LOCKS);
    }
    if (end - first > 1) {
        uint64_t patience_ms = env_patience_ms(t->m->env, LOCKS_MS, LOCKS_TRIPS);
        txn_due_set(t->m, &t->large->locks_due, on_locks_overdue, patience_ms);
    }
    goes_on = txn_run_wait(t) && goes_on;
    txn_due_clear(&t->large->locks_due);
    for (uint32_t i = first; i < end && goes_on; i++) {
        goes_on = count_keys(t, i, t->fetched.databases);
    }
    return goes_on;
}

/*
 * A piece that counts the keys of databases also locks them. Such transactions line up in the first
 * group, and then ask all others at once. If that fails, they keep to the order of pessimistic
 * PREPAREs, in which nobody waits in a circle (PIECE-6).
 */
static bool lock_databases(struct txn *t)
{
    struct txn_fetched *f = &t->fetched;
    struct plan_group share;
    struct txn_command c = {command_by_id(COMMAND_ID_DBSIZE), &(struct bytes){0}, .arg_count = 1};
    plan_group_init(&share, 0);
    for (; c.database < LIMIT_DATABASES; c.database++) {
        if ((f->databases & 1u << c.database) != 0) {
            plan_append(&share.body, c, 2);
            share.command_count++;
        }
    }
    memset(f->view.counts, 0, sizeof f->view.counts);
    if (f->databases != 0) {
        txn_release_reservations(t); /* The locks would wait for them. */
    }
    bool goes_on = true;
    for (uint32_t first = 0; first < t->plan.group_count && goes_on && f->databases != 0;) {
        uint32_t end = first == 0 || t->large->locks_in_turn ? first + 1 : t->plan.group_count;
        goes_on = lock_in(t, &share, first, end);
        first = end;
    }
    plan_group_deinit(&share);
    t->large->locked = f->databases;
    return goes_on;
}

/* ---- attempts -------------------------------------------------------------------------------- */

void txn_large_create(struct txn *t)
{
    reached("txn: a transaction is large");
    txn_forget_reads(t);
    plan_make_large(&t->plan, t->m);
    struct txn_large *l = mem_alloc_zero(sizeof *l + t->plan.group_count * sizeof l->groups[0]);
    l->t = t;
    buf_init(&l->filter, BUF_UNBOUNDED);
    omap_init(&l->chunks);
    omap_init(&l->answers);
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        /* The vote on the head shows whether a group has given up. */
        call_init(&l->groups[i].renewal, txn_ignore_answer);
        l->groups[i].renewal.owner = t;
    }
    t->large = l;
    t->fetched.reserved = 0; /* Pieces pass its reservations, and the attempt releases them. */
    t->m->fetched_pages -= t->fetched.pages;
    t->fetched.pages = 0;
}

void txn_large_destroy(struct txn *t)
{
    struct txn_large *l = t->large;
    if (l == NULL) {
        return;
    }
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        call_deinit(&l->groups[i].renewal);
    }
    txn_due_clear(&l->renewal_due);
    txn_due_clear(&l->locks_due);
    buf_deinit(&l->filter);
    omap_deinit(&l->chunks);
    omap_deinit(&l->answers);
    mem_free(l);
    t->large = NULL;
}

void txn_large_begin(struct txn *t)
{
    if (t->large == NULL) {
        txn_large_create(t);
    }
    txn_enter(t, TXN_PHASE_READING);
    t->large->has_pieces = false;
    txn_gateway_run(t);
}

/* The time of the attempt is taken once it has its locks, which may take long. */
void txn_large_run(struct txn *t)
{
    struct view_recorded *v = &t->fetched.view;
    txn_fetch_forget(t);
    if (t->run->stop != RUN_GOES_ON) {
        return;
    }
    view_recorded_begin(v, env_time_ms(t->m->env));
    if (!lock_databases(t)) {
        return;
    }
    v->now_ms = env_time_ms(t->m->env);
    txn_fetch_run(t);
}

void txn_large_escalate(struct txn *t)
{
    bool is_long = t->fetched.steps >= LONG_STEPS && (t->plan.has_script || t->attempts > 0);
    if (t->plan.way == TXN_WAY_GATEWAY && txn_has_level(t->m, LEVEL_LARGE) &&
        (t->plan.is_large || is_long) && !t->fetched.view.is_unsettled) {
        reached("txn: busy keys make a transaction lock their databases");
        t->fetched.databases |= t->fetched.view.databases & CLIENT_DATABASES;
        if (t->large == NULL) {
            txn_large_create(t);
        }
    }
}
