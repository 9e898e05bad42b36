/*
 * An acquisition is the operation of LOCK.ACQUIRE and LOCK.ACQUIREALL. It claims its names in the
 * order of their groups and bytes, and stands in one queue at a time, so no two wait for each other
 * (LOCK-16). After each step, go_on chooses the next:
 *
 *     it has failed                        ABANDON what it has got, and answer
 *     a split has changed the order        ABANDON the claims that now come too early
 *     it waits, and the time is up         CANCEL
 *     it waits, and had a notice or tick   LOOK
 *     it waits                             sleep
 *     names are left                       ACQUIRE those of the next group, after a JOIN if need be
 *     a grant is provisional               LOOK, which picks the grants up
 *     otherwise                            answer
 */
#include <stdlib.h>

#include "base/assert.h"
#include "base/env/shares.h"
#include "base/protocol/resp_writer.h"
#include "gateway/locker/internal.h"
#include "model/lock/notice.h"

/* Once the time is up, an acquisition whose claims keep lapsing starts again only this often. */
#define LATE_RETREATS_MAX 1u

struct want {
    struct bytes name;
    uint32_t group;
    uint32_t position; /* among the client's names */
    struct lock_stub stub;
};

struct acquisition {
    struct operation operation;
    struct list tick_link; /* in locker.ticking */
    struct waiter waiter;
    uint64_t registered; /* the number of the claim that the waiter is for, or 0 */
    uint64_t started_us;
    uint64_t until_us;
    uint64_t sent_us; /* when the last step began */
    uint32_t count;
    uint32_t claimed;     /* So many names have claims. Only the last of them can be a waiter. */
    uint32_t asked_count; /* names in the ACQUIRE that is under way */
    uint32_t given_from;  /* The last ABANDON was for the claims between these two. */
    uint32_t given_end;
    uint32_t groups_seen; /* The groups of the names are those of a table with so many. */
    unsigned late_retreats;
    bool is_unsorted; /* A name has changed its group since they were sorted. */
    bool is_all;
    bool is_asleep;
    bool is_noticed;
    bool is_unsure; /* The owner may have claims that `wants` does not show as this operation's. */
    bool has_failed;
    struct buf failure; /* the reply then; it is empty for a client that has gone */
    struct want wants[];
};

static void go_on(struct acquisition *a);

static struct acquisition *acquisition_of(struct operation *e)
{
    return container_of(e, struct acquisition, operation);
}

static uint64_t now_us(const struct acquisition *a)
{
    return env_now_us(a->operation.locker->options.env);
}

static bool is_over(const struct acquisition *a)
{
    return now_us(a) >= a->until_us;
}

static bool is_waiting(const struct acquisition *a)
{
    return a->claimed > 0 && a->wants[a->claimed - 1].stub.token == 0;
}

/* Returns where the names of one group end, but at most `end`. */
static uint32_t run_end(const struct acquisition *a, uint32_t from, uint32_t end)
{
    uint32_t at = from;
    while (at < end && a->wants[at].group == a->wants[from].group) {
        at++;
    }
    return at;
}

static int compare_wants(const void *left, const void *right)
{
    const struct want *a = left;
    const struct want *b = right;
    return a->group != b->group ? (int)a->group - (int)b->group : bytes_compare(a->name, b->name);
}

/* ---- failing --------------------------------------------------------------------------------- */

/* The first reason stays. */
static void fail(struct acquisition *a, struct bytes reply)
{
    if (!a->has_failed) {
        a->has_failed = true;
        buf_append_bytes(&a->failure, reply);
    }
}

static void fail_with(struct acquisition *a, const char *error)
{
    if (a->has_failed) {
        return;
    }
    a->has_failed = true;
    if (error != NULL) {
        resp_write_error(&a->failure, error);
    } else {
        resp_write_null_array(&a->failure, a->operation.resp);
    }
}

/* A wait outlasts a group without a leader: it tries again at the next tick. */
static void meet_error(struct acquisition *a, const struct call *c)
{
    if (c->outcome == REPLY_MOVED) {
        a->is_noticed = true;
        go_on(a);
        return;
    }
    bool is_error = c->value.type == RESP_TYPE_ERROR;
    bool may_pass = c->outcome == REPLY_TRANSIENT || c->outcome == REPLY_UNKNOWN;
    a->is_unsure = a->is_unsure || (call_is_write(c) && !call_is_refused(c));
    if (may_pass && !is_over(a) && !a->has_failed) {
        reached("locker: a wait goes on after an error");
        a->is_asleep = true;
        return;
    }
    if (!may_pass || !is_waiting(a) || call_is_write(c)) {
        fail(a, is_error ? buf_bytes(&c->reply) : bytes_of_text(LOCKER_STRANGE));
    }
    go_on(a);
}

/* Neither nil nor CLUSTERDOWN would be true if the owner may hold or await a lock. */
static void answer_failure(struct acquisition *a)
{
    struct operation *e = &a->operation;
    enum reply_kind kind = reply_kind_of(buf_bytes(&a->failure));
    bool is_definite = kind == REPLY_DROPPED || kind == REPLY_NO_SESSION || kind == REPLY_UNKNOWN;
    if (a->is_unsure && !is_definite) {
        resp_write_error(e->request->reply,
                         "UNKNOWNRESULT the owner may or may not have got the lock; ask again, or "
                         "let its lease end");
    } else {
        buf_append_bytes(e->request->reply, buf_bytes(&a->failure));
    }
    operation_answer(e);
}

/* ---- steps ----------------------------------------------------------------------------------- */

static void unregister(struct acquisition *a)
{
    if (a->registered != 0) {
        waits_end(a->operation.locker->options.waits, &a->waiter);
        a->registered = 0;
    }
}

/* A claim goes with its name. Call this between steps, whose answers are read by their groups. */
static void regroup(struct acquisition *a)
{
    const struct locker *l = a->operation.locker;
    if (a->groups_seen == l->options.slots->group_count) {
        return;
    }
    a->groups_seen = l->options.slots->group_count;
    for (struct want *w = a->wants; w < a->wants + a->count; w++) {
        if (w->group != locker_group_of(l, w->name)) {
            w->group = locker_group_of(l, w->name);
            a->is_unsorted = true;
            a->operation.asked.number = 0;
            unregister(a);
        }
    }
}

static void begin_step(struct acquisition *a, uint32_t count_max, void (*next)(struct operation *e))
{
    a->sent_us = now_us(a);
    operation_step(&a->operation, count_max, next);
}

/* Sends the stubs of the claims from `from` on to their groups, with one call for each group. */
static void call_claims(struct acquisition *a, uint32_t from, const struct lock_request *request)
{
    struct buf *items = &a->operation.locker->items;
    for (uint32_t end = 0; from < a->claimed; from = end) {
        end = run_end(a, from, a->claimed);
        for (const struct want *w = a->wants + from; w < a->wants + end; w++) {
            /* What the owner held before is not this operation's to give back. */
            if (request->verb != LOCK_ABANDON || (w->stub.flags & LOCK_STUB_WAS_HELD) == 0) {
                lock_stub_append(items, &w->stub);
            }
        }
        if (items->size > 0) {
            operation_call(&a->operation, a->wants[from].group, *request);
        }
    }
}

static void abandon(struct acquisition *a, uint32_t kept, uint32_t from);

static void on_abandoned(struct operation *e)
{
    struct acquisition *a = acquisition_of(e);
    if (operation_was_moved(e)) {
        uint32_t kept = a->claimed;
        a->claimed = a->given_end;
        abandon(a, kept, a->given_from);
        return;
    }
    for (const struct call *c = e->calls; c < e->calls + e->call_count; c++) {
        a->is_unsure = a->is_unsure || c->value.type != RESP_TYPE_SIMPLE;
    }
    go_on(a);
}

/* Gives up the claims from `from` on, and keeps those before `kept`. */
static void abandon(struct acquisition *a, uint32_t kept, uint32_t from)
{
    unregister(a);
    regroup(a);
    a->given_from = from;
    a->given_end = a->claimed;
    begin_step(a, a->claimed - from, on_abandoned);
    call_claims(a, from, &(struct lock_request){.verb = LOCK_ABANDON});
    a->claimed = kept;
}

/* Reads the stubs of an answer about the names from `from` on, and returns how many there were. */
static uint32_t take_stubs(struct acquisition *a, const struct call *c, uint32_t from, uint32_t end)
{
    struct resp_value value = c->value;
    uint32_t at = from;
    for (struct lock_stub stub;
         value.type == RESP_TYPE_BULK && at < end && lock_stub_take(&value.text, &stub);
         at++) {
        stub.flags |= at < a->claimed ? a->wants[at].stub.flags & LOCK_STUB_WAS_HELD : 0;
        a->wants[at].stub = stub;
    }
    return at - from;
}

/* The later claims go too, because this operation must not hold them while it waits for the
 * earlier.
 */
static void retreat(struct acquisition *a, uint32_t lapsed)
{
    reached("locker: a claim has lapsed");
    if (is_over(a) && a->late_retreats++ >= LATE_RETREATS_MAX) {
        fail_with(a, NULL);
    }
    abandon(a, lapsed, lapsed + 1);
    if (a->operation.busy_count == 0) {
        go_on(a);
    }
}

static void on_looked(struct operation *e)
{
    struct acquisition *a = acquisition_of(e);
    const struct call *failed = NULL;
    const struct call *c = e->calls;
    for (uint32_t from = 0, end = 0; from < a->claimed; from = end, c++) {
        end = run_end(a, from, a->claimed);
        if (take_stubs(a, c, from, end) < end - from) {
            failed = c;
        }
    }
    for (uint32_t i = 0; i < a->claimed; i++) {
        if (a->wants[i].stub.number == 0) {
            retreat(a, i);
            return;
        }
    }
    if (failed != NULL) {
        meet_error(a, failed);
    } else {
        go_on(a);
    }
}

/* A single name is picked up by the look that finds it granted. */
static void look(struct acquisition *a)
{
    bool picks_up = a->count == 1 || (a->claimed == a->count && !is_waiting(a));
    /* The answer counts all leases from the last step, so an earlier pickup is of no use. */
    for (struct want *w = a->wants; w < a->wants + a->claimed; w++) {
        w->stub.flags &= (uint16_t)~LOCK_STUB_IS_FINAL;
    }
    a->is_noticed = false;
    begin_step(a, a->claimed, on_looked);
    call_claims(a, 0, &(struct lock_request){LOCK_LOOK, .flags = picks_up ? LOCK_PICKS_UP : 0});
}

static void on_cancelled(struct operation *e)
{
    struct acquisition *a = acquisition_of(e);
    if (take_stubs(a, &e->calls[0], a->claimed - 1, a->claimed) == 0) {
        a->is_unsure = a->is_unsure || !operation_was_moved(e);
        meet_error(a, &e->calls[0]);
        return;
    }
    if (a->wants[a->claimed - 1].stub.number == 0) {
        a->claimed--;
        fail_with(a, NULL);
    }
    go_on(a);
}

static void cancel(struct acquisition *a)
{
    begin_step(a, 1, on_cancelled);
    call_claims(a, a->claimed - 1, &(struct lock_request){.verb = LOCK_CANCEL});
}

static void on_joined(struct operation *e)
{
    struct acquisition *a = acquisition_of(e);
    if (e->calls[0].value.type == RESP_TYPE_SIMPLE) {
        go_on(a);
    } else {
        e->asked.number = 0;
        meet_error(a, &e->calls[0]);
    }
}

/* The next ACQUIRE has the lease's number, which tells the group that the root lists it. */
static void join(struct acquisition *a, uint64_t number)
{
    struct operation *e = &a->operation;
    struct lock_stub part = {.number = number, .group = (uint16_t)a->wants[a->claimed].group};
    e->asked.number = number;
    lock_stub_append(&e->locker->items, &part);
    begin_step(a, 1, on_joined);
    operation_call(e,
                   locker_group_of(e->locker, e->asked.owner),
                   (struct lock_request){LOCK_JOIN, .owner = e->asked.owner});
}

static void on_asked(struct operation *e)
{
    struct acquisition *a = acquisition_of(e);
    struct resp_value value = e->calls[0].value;
    uint32_t count = take_stubs(a, &e->calls[0], a->claimed, a->claimed + a->asked_count);
    a->claimed += count;
    if (value.type == RESP_TYPE_INTEGER && lock_session_ttl(e->asked.owner) > 0) {
        join(a, (uint64_t)value.integer);
        return;
    }
    if (resp_value_is_null(&value)) {
        fail_with(a, NULL);
    } else if (count == 0) {
        meet_error(a, &e->calls[0]);
        return;
    }
    /* An earlier request with an unknown result has left nothing but this claim. */
    a->is_unsure = a->is_unsure && !(a->count == 1 && count == 1 && a->wants[0].stub.token == 0);
    e->asked.number = 0;
    go_on(a);
}

static void ask(struct acquisition *a)
{
    struct operation *e = &a->operation;
    struct lock_request request = e->asked;
    uint32_t group = a->wants[a->claimed].group;
    a->asked_count = run_end(a, a->claimed, a->count) - a->claimed;
    for (uint32_t i = 0; i < a->asked_count; i++) {
        lock_name_append(&e->locker->items, a->wants[a->claimed + i].name);
    }
    request.flags |=
        (is_over(a) ? 0 : LOCK_MAY_WAIT) | (a->asked_count < a->count ? LOCK_IS_PART : 0);
    if (lock_session_ttl(request.owner) > 0 && locker_group_of(e->locker, request.owner) == group) {
        request.flags |= LOCK_IS_ROOT;
    }
    unregister(a);
    begin_step(a, 1, on_asked);
    operation_call(e, group, request);
}

/* ---- sleeping -------------------------------------------------------------------------------- */

static void wake(struct acquisition *a)
{
    if (a->is_asleep) {
        a->is_asleep = false;
        go_on(a);
    }
}

static void on_noticed(struct waiter *waiter)
{
    struct acquisition *a = container_of(waiter, struct acquisition, waiter);
    a->is_noticed = true;
    wake(a);
}

static void on_timed_out(struct waiter *waiter)
{
    wake(container_of(waiter, struct acquisition, waiter));
}

/* Returns false if this node has too many waiters. */
static bool fall_asleep(struct acquisition *a)
{
    struct waits *waits = a->operation.locker->options.waits;
    const struct want *w = &a->wants[a->claimed - 1];
    uint8_t bytes[LOCKER_WAIT_NAME_BYTES];
    struct wait_name name = {w->group, locker_wait_name(bytes, w->group, w->stub.number)};
    uint64_t now = now_us(a);
    uint64_t timeout_ms = (a->until_us > now ? a->until_us - now : 0) / MS_US + 1;
    if (a->registered != 0) {
        waits_again(waits, &a->waiter);
    } else if (waits_begin(waits, &a->waiter, &name, 1, timeout_ms)) {
        a->registered = w->stub.number;
    }
    a->is_asleep = a->registered != 0;
    return a->is_asleep;
}

/* All waiters look in the same turn, so they share a message and a read round. */
void acquisitions_wake(struct locker *l)
{
    struct list due;
    list_take_all(&due, &l->ticking);
    list_drain(link, &due) {
        list_append(&l->ticking, link);
        on_noticed(&container_of(link, struct acquisition, tick_link)->waiter);
    }
}

/* ---- the next step --------------------------------------------------------------------------- */

static bool is_final(const struct acquisition *a)
{
    for (uint32_t i = 0; i < a->count; i++) {
        if ((a->wants[i].stub.flags & LOCK_STUB_IS_FINAL) == 0) {
            return false;
        }
    }
    return true;
}

static int compare_positions(const void *left, const void *right)
{
    return (int)((const struct want *)left)->position - (int)((const struct want *)right)->position;
}

/* The leases count from no earlier than the last step, so the client can rely on them (LOCK-6). */
static void answer_grants(struct acquisition *a)
{
    struct buf *reply = a->operation.request->reply;
    if (a->is_all) {
        qsort(a->wants, a->count, sizeof a->wants[0], compare_positions);
        resp_write_array(reply, a->count);
    }
    for (uint32_t i = 0; i < a->count; i++) {
        resp_write_array(reply, 3);
        lock_write_token(reply, a->wants[i].stub.token);
        resp_write_integer(reply, a->wants[i].stub.left_ms);
        resp_write_integer(reply, (int64_t)((a->sent_us - a->started_us) / MS_US));
    }
    operation_finish(&a->operation, (struct bytes){0});
}

/* An answer that says nothing certain need not wait for the claims to be given back. */
static void wind_up(struct acquisition *a)
{
    struct operation *e = &a->operation;
    abandon(a, 0, 0);
    if (e->request != NULL && (e->busy_count == 0 || a->is_unsure)) {
        answer_failure(a);
    }
    if (e->busy_count == 0) {
        operation_destroy(e);
    }
}

/* Counts the first claims whose names come before all that follow them. */
static uint32_t count_in_order(const struct acquisition *a)
{
    const struct want *least = &a->wants[a->count - 1];
    uint32_t count = a->claimed;
    for (uint32_t i = a->count; i-- > 0;) {
        if (compare_wants(&a->wants[i], least) <= 0) {
            least = &a->wants[i];
        } else if (i < count) {
            count = i;
        }
    }
    return count;
}

/* Returns false if claims must be given back first, or two could wait for each other (SPLIT-15). */
static bool restore_order(struct acquisition *a)
{
    uint32_t kept = count_in_order(a);
    abandon(a, kept, kept);
    if (a->operation.busy_count > 0) {
        return false;
    }
    qsort(a->wants + kept, a->count - kept, sizeof a->wants[0], compare_wants);
    a->is_unsorted = false;
    return true;
}

static void go_on(struct acquisition *a)
{
    regroup(a);
    bool lacks_names = a->claimed < a->count || is_waiting(a);
    if (a->is_unsorted && !a->has_failed && lacks_names && !restore_order(a)) {
        return;
    }
    if (!a->has_failed && is_waiting(a) && !a->is_noticed && !is_over(a)) {
        if (fall_asleep(a)) {
            return;
        }
        a->has_failed = true;
        resp_write_errorf(&a->failure,
                          "ERR the clients of a node may have at most %u waits for every %u of "
                          "maxclients%s",
                          LIMIT_WAIT_KEYS,
                          LIMIT_DEFAULT_CONNECTIONS,
                          memory_or_fewer(a->operation.locker->options.env));
    }
    if (a->has_failed) {
        wind_up(a);
    } else if (is_waiting(a) && is_over(a)) {
        cancel(a);
    } else if (!is_waiting(a) && a->claimed < a->count) {
        ask(a);
    } else if (!is_waiting(a) && is_final(a)) {
        answer_grants(a);
    } else {
        look(a);
    }
}

/* A sleeper without a claim to give back would answer at once, so it waits for the next tick. */
void locker_interrupt(struct locker_request *r, const char *error)
{
    struct acquisition *a = acquisition_of(r->operation);
    fail_with(a, error);
    if (a->is_asleep && is_waiting(a)) {
        a->is_asleep = false;
        abandon(a, 0, 0);
    }
}

/* ---- beginning ------------------------------------------------------------------------------- */

static void deinit(struct operation *e)
{
    struct acquisition *a = acquisition_of(e);
    unregister(a);
    list_remove(&a->tick_link);
    buf_deinit(&a->failure);
}

static struct acquisition *create(struct locker *l,
                                  struct locker_request *r,
                                  const struct lock_order *order)
{
    size_t size = sizeof(struct acquisition) + order->name_count * sizeof(struct want);
    for (size_t i = 0; i < order->name_count; i++) {
        size += order->names[i].size;
    }
    struct acquisition *a = operation_create(l, size, r, &order->request);
    uint8_t *text = (uint8_t *)(a->wants + order->name_count);
    a->operation.deinit = deinit;
    a->operation.asked.client = r->client;
    a->waiter = (struct waiter){.wanted = 1, .noticed = on_noticed, .timed_out = on_timed_out};
    a->started_us = now_us(a);
    a->until_us = a->started_us + (uint64_t)order->wait_ms * MS_US;
    a->count = (uint32_t)order->name_count;
    a->groups_seen = l->options.slots->group_count;
    a->is_all = order->is_all;
    list_init(&a->tick_link);
    buf_init(&a->failure, BUF_UNBOUNDED);
    for (uint32_t i = 0; i < a->count; text += order->names[i++].size) {
        struct bytes name = bytes_copy(text, order->names[i]);
        a->wants[i] = (struct want){.name = name, .group = locker_group_of(l, name), .position = i};
    }
    qsort(a->wants, a->count, sizeof a->wants[0], compare_wants);
    return a;
}

enum locker_start acquisition_start(struct locker *l,
                                    struct locker_request *r,
                                    const struct lock_order *order)
{
    struct acquisition *a = create(l, r, order);
    struct bytes owner = order->request.owner;
    uint32_t group = a->wants[0].group;
    for (uint32_t i = 1; i < a->count; i++) {
        if (compare_wants(&a->wants[i - 1], &a->wants[i]) == 0) {
            resp_write_error(r->reply, "ERR a name is given twice");
            operation_destroy(&a->operation);
            return LOCKER_REFUSED;
        }
    }
    if (order->wait_ms > 0) {
        list_append(&l->ticking, &a->tick_link);
        locker_watch_ticks(l);
    }
    bool is_one_step = order->wait_ms == 0 && a->wants[a->count - 1].group == group &&
                       (lock_session_ttl(owner) == 0 || locker_group_of(l, owner) == group);
    ask(a);
    return is_one_step ? LOCKER_IN_ORDER : LOCKER_IN_STEPS;
}
