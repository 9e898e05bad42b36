/*
 * This file makes a connection wait in a blocking pop. Later commands stay in its input.
 *
 *   ASLEEP ──a notice──► POPPING ──nil, or no leader──► ASLEEP
 *     │                   ▲   └──anything else, or the time is up──► answered
 *     └─the time is up─► LOOKING ──no key exists──► answered with nil
 *
 * The client is answered only while no pop is undecided, so it is never told nil about an element
 * that was popped for it (TXN-23).
 *
 * With keys in several groups a pop is narrow at first: it runs only in the group of the first key
 * with a notice. Later keys do not matter if it finds something, and an absence lock covers the
 * earlier keys of other groups (WAIT-7).
 *
 * A blocking read of streams is a pop too, with two differences. It begins with TRYING, an ordinary
 * run that also resolves `$` (STREAM-6), and only then is its client blocked. And it runs once more
 * in the place of LOOKING, because a stream exists whether or not it has anything new.
 */
#include "command/types/blocking.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/stream/read.h"
#include "command/types/awaited.h"
#include "gateway/session/internal.h"
#include "gateway/txn/vote/absence.h"
#include "model/data/slot.h"

/* After so many narrow pops in vain, a transaction over all keys follows, which cannot starve. */
#define NARROW_POPS_MAX 12u
/*
 * So many pops at once are a crowd, whose transactions are cheap because they are combined. It
 * gives up sooner, and as a whole for some time, because the two kinds of pops get in each other's
 * way.
 */
#define CROWD_POPS 8u
#define CROWD_NARROW_POPS_MAX 6u
/* That time ends at a multiple of this, so that the crowds of all gateways try again together. */
#define CROWD_WIDE_MS 1000u
/* A pop has at most these beside its keys: BLMPOP timeout count … LEFT COUNT n. */
#define OTHER_ARGS_MAX 6u

enum block_state {
    BLOCK_ASLEEP,
    BLOCK_LOOKING, /* A read shows whether nil is true; the leaders' silence does not (WAIT-5). */
    BLOCK_POPPING,
    BLOCK_TRYING,
};

struct key_uses {
    struct distinct_use *blocking;
    struct distinct_use *by_group;
};

struct session_block {
    struct session_request *request;
    struct waiter waiter;
    struct txn_request txn; /* replaces request->route for keys in several groups */
    struct blocking_pop pop;
    struct blob *ids; /* holds the resolved ids among the arguments of XREAD, or is NULL */
    struct absence_use absence;
    struct key_uses *uses;   /* for each key, once it waits */
    struct pop_crowd *crowd; /* It counts there from its first pop over several groups on. */
    uint64_t began_us;
    char slept[BLOCKING_HAS_SLEPT_BYTES]; /* stands in the place of the timeout */
    size_t reach; /* A narrow pop is about so many of the first keys. It is 0 for any other. */
    unsigned narrow_pops;
    uint32_t groups_seen; /* The absence lock was asked for when there were so many groups. */
    enum block_state state;
    bool is_interrupted;
    bool has_met_older_group; /* It is yet to reach LEVEL_LATE_POPS, unlike those of this node. */
    bool is_held;             /* It has a notice, but its user may have lost the rights (ACL-4). */
    bool is_over;             /* No further pop starts. */
    bool is_decisive;         /* If the pop under way finds nothing, nil is true at the timeout. */
    const char *error;        /* It is answered then, if not NULL, in the place of nil. */
};

struct narrow_pop {
    struct txn_command command;
    struct bytes args[ABSENCE_KEYS_MAX + OTHER_ARGS_MAX];
    char key_count[sizeof "18446744073709551615"];
    struct absent_keys absent;
    bool is_steady; /* The leaders of all its groups can be reached. */
};

static struct waits *waits_of(const struct session *session)
{
    return session->server->options.waits;
}

static bool is_of_pipelines(const struct session_block *b)
{
    return b->pop.type == OBJECT_TYPE_STREAM;
}

static bool only_reads(const struct session_block *b)
{
    return (b->request->command->flags & COMMAND_READ) != 0;
}

void session_block_deinit(struct session *session)
{
    if (session->block != NULL) {
        waits_end(waits_of(session), &session->block->waiter);
        if (session->block->crowd != NULL) {
            session->block->crowd->popping--;
        }
        struct key_uses *uses = session->block->uses;
        for (size_t i = 0; uses != NULL && i < session->block->pop.key_count; i++) {
            distinct_release(uses[i].blocking);
            distinct_release(uses[i].by_group);
        }
        mem_free(uses);
        blob_unref(session->block->ids);
        mem_free(session->block);
        session->block = NULL;
    }
}

/* ---- answering ------------------------------------------------------------------------------- */

/* The time of waiting counts neither for SLOWLOG nor towards an idle connection. */
static void finish(struct session_block *b)
{
    struct session_request *r = b->request;
    struct session *session = r->session;
    session->client.active_us = env_now_us(session->server->env);
    r->started_us = b->state == BLOCK_ASLEEP ? session->client.active_us : r->started_us;
    session_wait_end(session, b->state == BLOCK_TRYING ? AWAIT_READ : AWAIT_KEY);
    session_block_deinit(session);
    session_finish(r, session->client.active_us);
}

static void finish_served(struct session_block *b)
{
    struct server *s = b->request->session->server;
    if (!only_reads(b)) {
        s->popped_us = env_now_us(s->env);
    }
    finish(b);
}

static void finish_empty(struct session_block *b)
{
    struct session_request *r = b->request;
    buf_clear(&r->reply, REPLY_BYTES_KEPT);
    if (r->session->is_gone) {
        r->is_silent = true;
    } else if (b->error != NULL) {
        resp_write_error(&r->reply, b->error);
    } else {
        resp_write_null_array(&r->reply, r->session->client.resp);
    }
    finish(b);
}

/* ---- looking and popping --------------------------------------------------------------------- */

static void fall_asleep(struct session_block *b);
static void on_routed(struct router_request *route);
static void on_transacted(struct txn_request *request, enum txn_outcome outcome);

static void submit(struct session_block *b, const struct txn_command *c)
{
    struct session_request *r = b->request;
    struct session *session = r->session;
    struct server *s = session->server;
    buf_clear(&r->reply, REPLY_BYTES_KEPT);
    r->started_us = env_now_us(s->env);
    if (b->absence.lock != NULL || txn_needs(s->router, c->command, c->args, c->arg_count)) {
        b->txn = (struct txn_request){
            .commands = c,
            .command_count = 1,
            .resp = session->client.resp,
            .pipeline = &session->pipeline,
            .replies = &r->reply,
            .done = on_transacted,
        };
        if (b->absence.lock != NULL) {
            absence_submit(&b->absence, &b->txn);
        } else {
            txn_submit(s->options.txn, &b->txn);
        }
        b->txn.commands = NULL;
        return;
    }
    session_route(r, c, NULL, on_routed);
}

/* Divides the keys within reach into those that stay in the command and those to be absent. */
static void narrow(const struct session_block *b, struct narrow_pop *out)
{
    const struct router *router = b->request->session->server->router;
    struct txn_command c = session_blocked_command(b->request->session);
    const struct bytes *keys = c.args + b->pop.first_key;
    uint32_t target = router_group_of_slot(router, slot_of_key(keys[b->reach - 1]));
    size_t count = b->pop.first_key;
    ensure(b->reach <= ABSENCE_KEYS_MAX && c.arg_count - b->pop.key_count <= OTHER_ARGS_MAX);
    out->absent = (struct absent_keys){.target_key = keys[b->reach - 1], .database = c.database};
    out->is_steady = true;
    memcpy(out->args, c.args, count * sizeof c.args[0]);
    for (size_t i = 0; i < b->reach; i++) {
        uint32_t group = router_group_of_slot(router, slot_of_key(keys[i]));
        out->is_steady = out->is_steady && router_is_steady(router, group);
        if (group == target) {
            out->args[count++] = keys[i];
        } else {
            out->absent.keys[out->absent.count++] = keys[i];
        }
    }
    if (c.command->keys.is_counted) {
        (void)snprintf(out->key_count, sizeof out->key_count, "%zu", count - b->pop.first_key);
        out->args[b->pop.first_key - 1] = bytes_of_text(out->key_count);
    }
    for (size_t i = b->pop.first_key + b->pop.key_count; i < c.arg_count; i++) {
        out->args[count++] = c.args[i];
    }
    out->command = c;
    out->command.args = out->args;
    out->command.arg_count = count;
}

/* Returns true if the earlier keys are filled so often that narrow pops would starve. */
static bool is_starving(struct session_block *b, struct bytes first_key)
{
    struct server *s = b->request->session->server;
    uint64_t period = 1 + env_time_ms(s->env) / CROWD_WIDE_MS;
    if (b->crowd == NULL) {
        b->crowd = &s->crowds[slot_of_key(first_key) % SERVER_CROWDS];
        b->crowd->popping++;
    }
    if (b->crowd->popping >= CROWD_POPS && b->narrow_pops >= CROWD_NARROW_POPS_MAX) {
        b->crowd->wide_period = period;
    }
    return b->narrow_pops == NARROW_POPS_MAX || b->crowd->wide_period == period;
}

/* Returns false if the pop has to be about all its keys. */
static bool pop_narrowly(struct session_block *b, const struct txn_command *c)
{
    struct server *s = b->request->session->server;
    struct narrow_pop n;
    if (b->is_over || b->pop.key_count == 1 || is_of_pipelines(b) ||
        waiter_first_noticed(&b->waiter) >= ABSENCE_KEYS_MAX ||
        !txn_needs(s->router, c->command, c->args, c->arg_count) ||
        is_starving(b, c->args[b->pop.first_key])) {
        return false;
    }
    b->reach = waiter_first_noticed(&b->waiter) + 1;
    ensure(b->reach <= b->pop.key_count);
    narrow(b, &n);
    if (n.absent.count > 0 && !(n.is_steady && absence_is_available(s->options.txn))) {
        return false;
    }
    b->narrow_pops++;
    b->groups_seen = router_slots(s->router)->group_count;
    if (n.absent.count == 0 || absence_acquire(s->options.txn, &b->absence, &n.absent)) {
        submit(b, &n.command);
    }
    return true;
}

static struct bytes write_slept(struct session_block *b)
{
    const struct server *s = b->request->session->server;
    if (s->level < LEVEL_LATE_POPS || b->has_met_older_group) {
        return bytes_of_text(BLOCKING_HAS_SLEPT);
    }
    uint64_t began_ms = env_time_ms(s->env) - (env_now_us(s->env) - b->began_us) / MS_US;
    (void)snprintf(b->slept, sizeof b->slept, BLOCKING_HAS_SLEPT "%" PRIu64, began_ms);
    return bytes_of_text(b->slept);
}

static void pop(struct session_block *b)
{
    struct session *session = b->request->session;
    struct txn_command c = session_blocked_command(session);
    if (waiter_has_slept(&b->waiter) || is_of_pipelines(b)) {
        session->wait.args[b->pop.timeout_at] = write_slept(b);
    }
    b->state = BLOCK_POPPING;
    b->is_decisive = false;
    session_tracking_read_again(b->request, &c);
    if (!pop_narrowly(b, &c)) {
        b->is_decisive = b->is_over || !is_of_pipelines(b);
        b->reach = 0;
        b->narrow_pops = 0;
        submit(b, &c);
    }
}

static void try_first(struct session_block *b)
{
    struct session *session = b->request->session;
    struct txn_command c = session_blocked_command(session);
    if (only_reads(b)) {
        session->wait.args[b->pop.timeout_at] = bytes_of_text(STREAM_READ_RESOLVES);
    }
    b->state = BLOCK_TRYING;
    submit(b, &c);
}

/* Only active sessions are released when the users are current again. */
static void hold(struct session_block *b)
{
    struct session *session = b->request->session;
    b->is_held = session->server->awaits_users = true;
    session_activate(session);
}

static void pop_at_timeout(struct session_block *b)
{
    struct server *s = b->request->session->server;
    if (!acl_is_current(&s->acl, env_now_us(s->env))) {
        b->state = BLOCK_ASLEEP;
        hold(b);
        session_wait_limit(b->request->session, router_request_timeout_ms(s->router));
    } else {
        pop(b);
    }
}

/* Whatever precedes the keys stands in for the name of EXISTS, which is not sent. */
static void look(struct session_block *b)
{
    if (is_of_pipelines(b)) {
        pop_at_timeout(b);
        return;
    }
    struct txn_command exists = {
        .command = command_by_id(COMMAND_ID_EXISTS),
        .args = b->request->session->wait.args + b->pop.first_key - 1,
        .arg_count = b->pop.key_count + 1,
        .database = b->request->session->client.database,
    };
    b->state = BLOCK_LOOKING;
    submit(b, &exists);
}

static void after_look(struct session_block *b, const struct resp_value *reply)
{
    bool is_cancelled = b->error != NULL || b->request->session->is_gone;
    if (reply->type != RESP_TYPE_INTEGER && !is_cancelled) {
        finish(b);
    } else if (reply->integer == 0 || is_cancelled) {
        finish_empty(b);
    } else {
        reached("server: a waiter finds a key when its time is up");
        pop_at_timeout(b);
    }
}

/*
 * A narrow pop has not seen all keys, so its nil is not the client's (WAIT-5). Nor is that of a
 * read that began before the time was up (STREAM-8).
 */
static void after_miss(struct session_block *b)
{
    struct server *s = b->request->session->server;
    if (b->is_interrupted || (b->is_over && b->is_decisive)) {
        finish_empty(b);
    } else if (b->is_over) {
        look(b);
    } else if (waiter_first_noticed(&b->waiter) + 1 < b->reach &&
               acl_is_current(&s->acl, env_now_us(s->env))) {
        pop(b); /* An earlier key has got a notice meanwhile. */
    } else {
        reached("server: a waiter has got nothing, and keeps its place");
        b->state = BLOCK_ASLEEP;
        waits_again(waits_of(b->request->session), &b->waiter);
        session_block_end_read(b->request->session);
    }
}

static void after_pop(struct session_block *b, const struct resp_value *reply)
{
    bool is_nil = resp_value_is_null(reply);
    bool is_transient = reply_kind_of(buf_bytes(&b->request->reply)) == REPLY_TRANSIENT;
    if (reply->type == RESP_TYPE_ERROR && !b->has_met_older_group &&
        bytes_has_prefix(reply->text, bytes_of_text(BLOCKING_ERROR_TIMEOUT_START))) {
        b->has_met_older_group = true;
        if (b->is_interrupted || b->request->session->is_gone) {
            finish_empty(b);
        } else {
            pop(b);
        }
    } else if (is_nil || (is_transient && (!b->is_over || b->request->session->is_gone))) {
        after_miss(b);
    } else {
        finish_served(b);
    }
}

/* The first run may have waited for an election, which must not prolong the timeout. */
static uint64_t timeout_left_ms(const struct session_block *b)
{
    uint64_t spent_ms = (env_now_us(b->request->session->server->env) - b->began_us) / MS_US;
    if (b->pop.timeout_ms == 0) {
        return 0;
    }
    return b->pop.timeout_ms > spent_ms ? b->pop.timeout_ms - spent_ms : 1;
}

static void after_try(struct session_block *b, const struct resp_value *reply)
{
    struct session *session = b->request->session;
    if (reply->type != RESP_TYPE_BULK && !resp_value_is_null(reply)) {
        finish_served(b);
        return;
    }
    if (session->is_gone) {
        finish_empty(b);
        return;
    }
    if (!resp_value_is_null(reply)) {
        b->ids = blob_copy(reply->text);
        session->wait.memory += reply->text.size;
        stream_read_set_ids(session->wait.args, &b->pop, blob_bytes(b->ids));
    }
    buf_clear(&b->request->reply, REPLY_BYTES_KEPT);
    b->pop.timeout_ms = timeout_left_ms(b);
    session->wait.cause = AWAIT_KEY;
    fall_asleep(b);
    session_check_blocked_rights(session);
    session_block_end_read(session);
    session_mark_dirty(session);
}

static void on_answered(struct session_block *b)
{
    struct session *session = b->request->session;
    struct bytes rest = buf_bytes(&b->request->reply);
    struct resp_value reply;
    if (resp_value_read(&rest, &reply) != STATUS_OK) {
        ensure(session->is_gone); /* Only a dropped command has no reply. */
        finish_empty(b);
    } else if (b->state == BLOCK_LOOKING) {
        after_look(b, &reply);
    } else if (b->state == BLOCK_TRYING) {
        after_try(b, &reply);
    } else {
        after_pop(b, &reply);
    }
    session_destroy_if_unused(session);
}

static void on_routed(struct router_request *route)
{
    struct session *session = container_of(route, struct session_request, route)->session;
    struct session_block *b = session->block;
    if (route->outcome != ROUTER_MOVED) {
        on_answered(b);
    } else if (b->is_interrupted || session->is_gone) {
        finish_empty(b);
        session_destroy_if_unused(session);
    } else if (b->state == BLOCK_LOOKING) {
        look(b);
    } else if (b->state == BLOCK_TRYING) {
        try_first(b);
    } else {
        pop(b);
    }
}

static void on_transacted(struct txn_request *request, enum txn_outcome outcome)
{
    struct session_block *b = container_of(request, struct session_block, txn);
    struct session *session = b->request->session;
    if (b->absence.lock != NULL) {
        absence_release(&b->absence, outcome);
    }
    if (outcome == TXN_CHANGED) {
        after_miss(b);
        session_destroy_if_unused(session);
    } else {
        on_answered(b);
    }
}

static void on_absence_decided(struct absence_use *use)
{
    struct session_block *b = container_of(use, struct session_block, absence);
    struct session *session = b->request->session;
    /* After a split, the lock may not cover all the keys that the pop would leave out. */
    bool is_current = b->groups_seen == router_slots(session->server->router)->group_count;
    if (use->lock != NULL && !b->is_interrupted && is_current) {
        struct narrow_pop n;
        narrow(b, &n);
        submit(b, &n.command);
        return;
    }
    if (use->lock != NULL) {
        absence_release(use, TXN_NOT_EXECUTED); /* No pop starts any more (WAIT-6). */
    }
    after_miss(b);
    session_destroy_if_unused(session);
}

/* ---- waking ---------------------------------------------------------------------------------- */

static void on_noticed(struct waiter *waiter)
{
    struct session_block *b = container_of(waiter, struct session_block, waiter);
    struct server *s = b->request->session->server;
    b->is_held = b->state == BLOCK_ASLEEP && !acl_is_current(&s->acl, env_now_us(s->env));
    if (b->is_held) {
        hold(b);
    } else if (b->state == BLOCK_ASLEEP) {
        pop(b);
    }
}

void session_block_release(struct session *session)
{
    if (session->block != NULL && session->block->is_held) {
        on_noticed(&session->block->waiter);
    }
}

static void on_timed_out(struct waiter *waiter)
{
    struct session_block *b = container_of(waiter, struct session_block, waiter);
    b->is_over = true;
    if (b->state == BLOCK_ASLEEP) {
        look(b);
    }
}

void session_block_interrupt(struct session *session, const char *error)
{
    struct session_block *b = session->block;
    b->is_over = true;
    b->is_interrupted = true;
    b->error = error;
    if (b->state == BLOCK_ASLEEP) {
        finish_empty(b);
    }
}

void session_block_end_if_closed(struct session *session)
{
    if (session_is_blocked(session) && session->has_ended && !session->is_gone) {
        reached("server: a waiter has left");
        session_end_blocked(session, true);
    }
}

void session_block_end_read(struct session *session)
{
    struct session_block *b = session->block;
    if (b != NULL && b->state == BLOCK_ASLEEP && session->request_count == 1) {
        session_tracking_end_read(b->request);
    }
}

bool session_is_popping(const struct session *session)
{
    const struct session_block *b = session->block;
    return b != NULL && (b->state == BLOCK_POPPING || b->state == BLOCK_TRYING) && !only_reads(b);
}

/* A transaction runs to its end, because keys that it has reserved would hold up other clients. */
void session_stop_pop(struct session *session)
{
    struct router *router = session->server->router;
    if (session->wait.cause != AWAIT_KEY || session->is_gone) {
        return;
    }
    struct txn_command c = session_blocked_command(session);
    bool is_routed =
        session->block->state != BLOCK_ASLEEP && !txn_needs(router, c.command, c.args, c.arg_count);
    session->is_parked = true;
    session_end_blocked(session, is_routed);
}

bool session_block_ends_silently(const struct session *session)
{
    const struct session_block *b = session->block;
    return session->is_gone && (session->wait.cause == AWAIT_LOCK ||
                                (b != NULL && (b->state == BLOCK_LOOKING || only_reads(b))));
}

/* ---- beginning ------------------------------------------------------------------------------- */

static void count_keys(struct session *session, struct session_block *b, const struct bytes *keys)
{
    struct server *s = session->server;
    ensure(b->uses == NULL);
    b->uses = mem_alloc(b->pop.key_count * sizeof b->uses[0]);
    for (size_t i = 0; i < b->pop.key_count; i++) {
        uint64_t hash = omap_hash(keys[i], s->options.hash_seed) + session->client.database;
        b->uses[i].blocking = distinct_use(&s->blocking_keys, hash);
        b->uses[i].by_group = b->pop.group_at != 0 ? distinct_use(&s->group_keys, hash) : NULL;
    }
}

static bool begin_waiting(struct session *session, struct session_block *b)
{
    const struct bytes *keys = session->wait.args + b->pop.first_key;
    struct wait_name *names = mem_alloc(b->pop.key_count * sizeof names[0]);
    struct buf text = buf_empty(BUF_UNBOUNDED);
    for (size_t i = 0; i < b->pop.key_count; i++) {
        size_t before = text.size;
        struct awaited_key awaited = {b->pop.type, session->client.database, .key = keys[i]};
        if (is_of_pipelines(b)) {
            stream_read_await(session->wait.args, &b->pop, i, &awaited);
        }
        awaited_key_append(&text, &awaited);
        names[i].group = router_group_of_slot(session->server->router, slot_of_key(keys[i]));
        names[i].name.size = text.size - before;
    }
    for (size_t i = 0, at = 0; i < b->pop.key_count; at += names[i++].name.size) {
        names[i].name.data = text.data + at;
    }
    uint64_t least = session->server->level >= LEVEL_ROTATIONS ? 0 : 1;
    b->waiter.wanted = (uint32_t)MIN(MAX(b->pop.most, least), UINT32_MAX);
    b->waiter.noticed = on_noticed;
    b->waiter.timed_out = on_timed_out;
    bool is_waiting =
        waits_begin(waits_of(session), &b->waiter, names, b->pop.key_count, b->pop.timeout_ms);
    buf_deinit(&text);
    mem_free(names);
    if (is_waiting) {
        count_keys(session, b, keys);
    }
    return is_waiting;
}

/* This may end the block. */
static void fall_asleep(struct session_block *b)
{
    struct session *session = b->request->session;
    b->state = BLOCK_ASLEEP;
    if (!begin_waiting(session, b)) {
        resp_write_errorf(&b->request->reply,
                          "ERR the clients of a node may wait for at most %u keys of %u bytes "
                          "together, for every %u of maxclients%s; %s",
                          LIMIT_WAIT_KEYS,
                          LIMIT_WAIT_KEYS_BYTES,
                          LIMIT_DEFAULT_CONNECTIONS,
                          memory_or_fewer(session->server->env),
                          is_of_pipelines(b) ? "the command has found no entry"
                                             : "the command was not executed");
        finish(b);
        return;
    }
    session_block_end_if_closed(session);
    if (session->server->is_in_grace || session->server->is_stopping) {
        session_stop_pop(session);
    }
}

bool session_block(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    struct blocking_pop wanted;
    bool is_pop = session_is_blocking_pop(c->command);
    if (!is_pop && !stream_read_blocks(c->command, c->args, c->arg_count, &wanted)) {
        return false;
    }
    const char *error =
        is_pop ? blocking_pop_read(c->command, c->args, c->arg_count, &wanted) : NULL;
    if (error != NULL) {
        resp_write_error(&r->reply, error);
        session_finish(r, session->taken_us);
        return true;
    }
    struct session_block *b = session->block = mem_alloc_zero(sizeof *b);
    b->request = r;
    b->pop = wanted;
    b->began_us = env_now_us(session->server->env);
    b->absence.decided = on_absence_decided;
    session->wait.memory = sizeof *b + session_wait_block(r, is_pop ? AWAIT_KEY : AWAIT_READ, c);
    if (is_pop) {
        fall_asleep(b);
    } else {
        try_first(b);
    }
    return true;
}
