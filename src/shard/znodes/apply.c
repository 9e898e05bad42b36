/*
 * This file runs the orders of ZooKeeper's clients: it checks their sessions, has src/model/znode
 * do the rest, and reports the changes. An order may pause or start again until the tree has
 * written, so it changes its session only after that.
 *
 * A session is a lease, and a member of the *roster*, a set beside the tree. A backup has only the
 * latter, by which a restored cluster finds the ephemerals that nobody owns any more.
 *
 * An order may run ahead of apply, so it takes leases, counter and time from its lane (AHEAD-1).
 */
#include "base/endian.h"
#include "base/env/shares.h"
#include "model/keyspace/set.h"
#include "model/lock/zk_sessions.h"
#include "model/znode/znode.h"
#include "shard/shard_internal.h"

#define ROSTER_KEY ZNODE_KEY_TAG "s"
/* This leaves room for the head of the answer. All replicas must agree on it. */
#define LOGGED_REPLY_BYTES_MAX (CLIENT_SESSION_REPLY_BYTES_MAX - 64u)

_Static_assert(ZK_SECRET_BYTES == ZK_LEASE_SECRET_BYTES, "a lease holds the secret of an order");

/* This is one run of an order. Functions that take it return false for NOT_CACHED. */
struct run {
    struct shard *shard;
    struct lane lane;
    struct zk_order order;
    struct znode_call call;
    struct tree roster; /* open only for the verbs that use it */
    struct zk_answer answer;
    struct buf body;
};

static bool refuse(struct run *r, enum zk_verdict verdict)
{
    r->answer.verdict = verdict;
    return true;
}

/* ---- rows ------------------------------------------------------------------------------------ */

/* Leaves the object alone if the key is absent. */
static bool get_row(struct run *r, const char *key, struct object *inout_object)
{
    struct view *view = r->call.view;
    enum object_type type = inout_object->type;
    enum status status = view_get(view, bytes_of_text(key), inout_object);
    if (inout_object->type != type) {
        view->ops->damaged(view);
        return false;
    }
    return status != STATUS_NOT_CACHED;
}

/* The change stays in the handle until tree_save. */
static bool edit_roster(struct run *r, uint64_t id, bool is_member)
{
    /* The first byte is 0, so that the set does not take the member for a number. */
    uint8_t member[1 + sizeof id] = {0};
    put_u64_be(member + 1, id);
    if (is_member) {
        (void)set_add(&r->roster, bytes_of(member, sizeof member), r->call.seed);
    } else {
        (void)set_remove(&r->roster, bytes_of(member, sizeof member));
    }
    return tree_is_good(&r->roster);
}

static bool first_of_roster(struct run *r, uint64_t *out_id)
{
    struct item item;
    tree_range(&r->roster, 0, 1, TREE_FORWARD);
    if (!tree_next(&r->roster, &item)) {
        return false;
    }
    if (item.field.size != 1 + sizeof *out_id) {
        pages_damaged(&r->roster.pages);
        return false;
    }
    *out_id = get_u64_be(item.field.data + 1);
    return true;
}

/* No session begins while there are orphans, so either all members are, or none (ZK-8). */
static uint64_t count_orphans(const struct run *r)
{
    return lock_table_counts(r->lane.locks).zk_sessions == 0 ? r->roster.count : 0;
}

/* ---- changes --------------------------------------------------------------------------------- */

static void report(const struct run *r, const struct znode_change *change)
{
    if (!r->lane.is_repeat) {
        shard_changes_znode_at(r->shard, r->lane.at->index, change);
    }
}

static void on_changed(void *run, const struct znode_event *event)
{
    struct znode_change change = {
        .type = (enum znode_change_type)event->event,
        .zxid = event->zxid,
        .path = event->path,
        .acl = event->acl,
    };
    report(run, &change);
}

static void tell_of_session(struct run *r, const struct zk_lease *session)
{
    struct znode_change change = {
        .type = ZNODE_CHANGE_SESSION,
        .zxid = r->call.summary.zxid,
        .session = session->id,
        .version = session->version,
    };
    report(r, &change);
}

/* ---- beginning a session --------------------------------------------------------------------- */

static void store_session(struct run *r, const struct zk_lease *session)
{
    zk_lease_put(r->lane.locks, session, shard_lease_clock_us(r->shard));
}

/* A revoked session can only be closed. */
static bool find_live(const struct run *r, struct zk_lease *out_session)
{
    return zk_lease_find(r->lane.locks, r->order.session, out_session) &&
           out_session->version != 0 &&
           (!out_session->standing.is_revoked || r->order.verb == ZK_VERB_CLOSE);
}

/* The next zxid is above both of these, so a client from before a restore may come (ZK-5). */
static bool is_client_ahead(const struct run *r)
{
    uint64_t seen = r->order.number;
    const struct znode_summary *tree = &r->call.summary;
    return seen <= INT64_MAX && seen > tree->zxid && seen > *r->lane.counter + tree->offset;
}

/* The new version voids the writes of earlier connections, and an EXPIRE under way (ZK-6). */
static void grant(struct run *r, struct zk_lease *session)
{
    session->version = ++*r->lane.counter;
    session->writes = 0;
    /* This may be a late handshake, while the client trusts in the timeout of another. */
    session->ttl_ms = MAX(session->ttl_ms, r->order.timeout_ms);
    store_session(r, session);
    struct zk_login login = {session->standing.users_version, session->standing.user_mark};
    zk_grant_append(&r->body,
                    &(struct zk_grant){session->id, session->version, session->ttl_ms, login});
    r->answer.body = buf_bytes(&r->body);
}

static bool open_session(struct run *r)
{
    struct shard *s = r->shard;
    struct zk_lease session = {.id = *r->lane.counter + 1};
    /* Clients of a restored cluster's original may still trust their ephemerals (LOAD-7). */
    if (count_orphans(r) > 0 || s->state.load.locks_from_ms != 0 || r->call.summary.import != 0 ||
        !zk_lease_has_room(r->lane.locks)) {
        return refuse(r, ZK_VERDICT_BUSY);
    }
    if (!lock_table_has_memory(r->lane.locks, 1, 0, r->lane.at->lock_bytes_max)) {
        return refuse(r, ZK_VERDICT_NO_MEMORY);
    }
    if (is_client_ahead(r)) {
        return refuse(r, ZK_VERDICT_AHEAD);
    }
    if (!edit_roster(r, session.id, true) || !znode_advance(&r->call)) {
        return false;
    }
    tree_save(&r->roster);
    memcpy(session.secret, r->order.body.data, sizeof session.secret);
    grant(r, &session);
    return true;
}

static bool attach(struct run *r)
{
    struct zk_lease session;
    if (!find_live(r, &session) ||
        !bytes_equal(r->order.body, bytes_of(session.secret, sizeof session.secret))) {
        return refuse(r, ZK_VERDICT_EXPIRED);
    }
    if (is_client_ahead(r)) {
        return refuse(r, ZK_VERDICT_AHEAD);
    }
    grant(r, &session);
    tell_of_session(r, &session);
    return true;
}

/* ---- requests -------------------------------------------------------------------------------- */

static enum zk_verdict judge(const struct run *r, struct zk_lease *out_session)
{
    if (!find_live(r, out_session)) {
        return ZK_VERDICT_EXPIRED;
    }
    if (r->order.version != out_session->version) {
        return ZK_VERDICT_MOVED;
    }
    return r->order.number == out_session->writes + 1 ? ZK_VERDICT_DONE : ZK_VERDICT_HOLE;
}

static bool take_reply(struct run *r)
{
    struct decoder d = decoder_of(buf_bytes(&r->body));
    struct bytes head = decode_bytes(&d, ZNODE_REPLY_HEAD_BYTES);
    ensure(!d.has_failed);
    r->answer.error = (int32_t)get_u32_be(head.data + sizeof(uint64_t));
    r->answer.body = decode_rest(&d);
    return true;
}

static bool read_tree(struct run *r)
{
    if (r->order.body.size == 0 ||
        shard_znodes_list_sessions(r->lane.locks, r->order.body, &r->body)) {
        r->answer.body = buf_bytes(&r->body);
        return znode_read_summary(&r->call);
    }
    return znode_read(&r->call, r->order.body, &r->body) && take_reply(r);
}

static bool write_tree(struct run *r)
{
    struct zk_lease session;
    r->answer.verdict = judge(r, &session);
    if (r->answer.verdict != ZK_VERDICT_DONE) {
        return znode_read_summary(&r->call);
    }
    if (!znode_write(&r->call, r->order.body, &r->body)) {
        return false;
    }
    if (r->call.may_pass_lock) {
        contenders_note_release(r->shard, r->order.body);
    }
    session.writes++;
    store_session(r, &session);
    return take_reply(r);
}

/* It names no rows beforehand, and like a large multi has a reply that a retry loses (DUP-8). */
static bool is_large_logged_read(const struct zk_order *order)
{
    return order->verb == ZK_VERB_LOGGED_READ && order->body.size > LIMIT_ZNODE_REQUEST_BYTES;
}

/* A read that must run outside the log leaves a hole, so that no later write passes it (ZK-20). */
static bool read_in_order(struct run *r)
{
    struct zk_lease session;
    r->answer.verdict = judge(r, &session);
    if (r->answer.verdict != ZK_VERDICT_DONE) {
        return znode_read_summary(&r->call);
    }
    r->call.may_wait = is_large_logged_read(&r->order);
    r->call.reply_bytes_max = r->call.may_wait ? 0 : LOGGED_REPLY_BYTES_MAX;
    if (!read_tree(r)) {
        return false;
    }
    if (r->answer.error == ZK_MARSHALLING_ERROR && !r->call.may_wait) {
        reached("zookeeper: a logged read is too large");
        return refuse(r, ZK_VERDICT_TOO_LARGE);
    }
    session.writes = r->order.number;
    store_session(r, &session);
    return true;
}

/* ---- the standing of a session ----------------------------------------------------------------
 */

/* These orders may come late. They count unless a later connection has been admitted. */
static bool find_for_report(struct run *r, struct zk_lease *out_session)
{
    if (!find_live(r, out_session)) {
        r->answer.verdict = ZK_VERDICT_EXPIRED;
    } else if (r->order.version < out_session->standing.admitted_version) {
        r->answer.verdict = ZK_VERDICT_MOVED;
    }
    return r->answer.verdict == ZK_VERDICT_DONE;
}

static bool admit(struct run *r)
{
    struct zk_lease session;
    struct zk_login login;
    if (!find_for_report(r, &session)) {
        return true;
    }
    session.standing.admitted_version = r->order.version;
    session.standing.locked_out_ms = 0;
    if (zk_login_read(r->order.body, &login) && login.users_version != 0) {
        session.standing.users_version = login.users_version;
        session.standing.user_mark = login.user_mark;
    }
    store_session(r, &session);
    return true;
}

/* The lease of a revoked session runs out as usual, because its client may count on it (ZK-9). */
static bool lock_out(struct run *r)
{
    struct zk_lease session;
    struct zk_standing *standing = &session.standing;
    if (!find_for_report(r, &session)) {
        return true;
    }
    if (standing->locked_out_ms == 0 || r->order.number < standing->locked_out_ms) {
        standing->locked_out_ms = r->order.number;
    }
    standing->is_revoked = r->order.number - standing->locked_out_ms >= r->order.timeout_ms;
    store_session(r, &session);
    return true;
}

/* ---- ending a session ------------------------------------------------------------------------ */

static bool remove_ephemerals(struct run *r, uint64_t id)
{
    r->call.session = id;
    if (!edit_roster(r, id, false) || !znode_end_session(&r->call)) {
        return false;
    }
    if (!r->call.is_unfinished) {
        tree_save(&r->roster);
    }
    return true;
}

/* If ephemerals are left, the lease stays without a version, and so expires again at once. */
static bool end_session(struct run *r, struct zk_lease *session)
{
    if (!remove_ephemerals(r, session->id)) {
        return false;
    }
    session->version = 0;
    if (r->call.is_unfinished) {
        store_session(r, session);
    } else {
        zk_lease_remove(r->lane.locks, session->id);
    }
    tell_of_session(r, session);
    return true;
}

static bool close_session(struct run *r)
{
    struct zk_lease session;
    r->answer.verdict = judge(r, &session);
    if (r->answer.verdict == ZK_VERDICT_HOLE && r->order.number == ZK_ANY_NUMBER) {
        r->answer.verdict = ZK_VERDICT_DONE;
    }
    return r->answer.verdict != ZK_VERDICT_DONE || end_session(r, &session);
}

/* Like an END, it counts only in the term in which a leader has decided it (LOCK-2). */
static bool expire(struct run *r)
{
    struct shard *s = r->shard;
    struct zk_lease session;
    if (!zk_lease_find(r->lane.locks, r->order.session, &session)) {
        return refuse(r, ZK_VERDICT_EXPIRED);
    }
    if (r->order.number != r->lane.at->term || r->order.version != session.version) {
        r->answer.verdict = ZK_VERDICT_MOVED;
    } else if (!end_session(r, &session)) {
        return false;
    }
    if (r->order.number == lock_table_term(r->lane.locks)) {
        lock_table_put_off(r->lane.locks, session.id, shard_lease_clock_us(s));
    }
    return true;
}

static bool sweep(struct run *r)
{
    uint64_t orphans = count_orphans(r);
    uint64_t id = 0;
    if (orphans > 0) {
        if (!first_of_roster(r, &id) || !remove_ephemerals(r, id)) {
            return false;
        }
        orphans -= r->call.is_unfinished ? 0 : 1;
    } else if (expiry_has_come(r->call.summary.due_ms, r->call.now_ms) && !znode_sweep(&r->call)) {
        return false;
    }
    if (!r->lane.is_ahead) {
        sweeper_inform(r->shard, &r->call.summary, orphans);
    }
    return true;
}

/* ---- any order ------------------------------------------------------------------------------- */

static const struct verb {
    bool (*run)(struct run *r);
    bool has_request; /* The others begin with the summary and the roster. */
} verbs[ZK_VERB_END] = {
    [ZK_VERB_OPEN] = {open_session, false},
    [ZK_VERB_ATTACH] = {attach, false},
    [ZK_VERB_WRITE] = {write_tree, true},
    [ZK_VERB_CLOSE] = {close_session, false},
    [ZK_VERB_READ] = {read_tree, true},
    [ZK_VERB_EXPIRE] = {expire, false},
    [ZK_VERB_SWEEP] = {sweep, false},
    [ZK_VERB_LOGGED_READ] = {read_in_order, true},
    [ZK_VERB_ADMIT] = {admit, false},
    [ZK_VERB_LOCK_OUT] = {lock_out, false},
};

enum status shard_znodes_validate(const struct shard *s,
                                  const struct command *command,
                                  struct bytes argument)
{
    struct zk_order order;
    enum status status = zk_order_read(argument, &order);
    if (status == STATUS_UNSUPPORTED) {
        return status;
    }
    bool is_good = status == STATUS_OK && s->options.group == ZK_GROUP &&
                   (order.verb == ZK_VERB_READ) == (command->id == COMMAND_ID_ZKREAD);
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

struct naming {
    command_key_fn fn;
    void *ctx;
    bool is_written;
};

static bool name_key(void *ctx, struct bytes key)
{
    const struct naming *to = ctx;
    return to->fn(to->ctx, DATABASE_ZNODES, key, to->is_written);
}

bool shard_znodes_each_key(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx)
{
    struct zk_order order;
    (void)s;
    if (zk_order_read(argument, &order) != STATUS_OK) {
        return true;
    }
    struct naming to = {fn, ctx, order.verb != ZK_VERB_READ};
    if (verbs[order.verb].has_request && !is_large_logged_read(&order)) {
        return znode_each_key(order.body, order.session, name_key, &to);
    }
    return znode_each_key((struct bytes){0}, order.session, name_key, &to) &&
           name_key(&to, bytes_of_text(ROSTER_KEY));
}

static bool run_verb(struct run *r)
{
    const struct verb *verb = &verbs[r->order.verb];
    view_select(r->call.view, DATABASE_ZNODES);
    if (verb->has_request) {
        return verb->run(r);
    }
    struct object roster = {.type = OBJECT_TYPE_SET};
    if (!znode_read_summary(&r->call) || !get_row(r, ROSTER_KEY, &roster)) {
        return false;
    }
    tree_open(&r->roster, r->call.view, bytes_of_text(ROSTER_KEY), &roster);
    bool is_done = tree_is_good(&r->roster) && verb->run(r);
    tree_close(&r->roster);
    return is_done;
}

static bool conclude(struct run *r, struct buf *reply)
{
    struct shard *s = r->shard;
    r->answer.zxid = r->call.summary.zxid;
    if (r->order.verb == ZK_VERB_READ) {
        return view_copy(r->call.view, zk_answer_reserve(reply, &r->answer), r->answer.body);
    }
    zk_answer_append(reply, &r->answer);
    if (r->call.has_new_zxid) {
        report(r, &(struct znode_change){ZNODE_CHANGE_END, .zxid = r->answer.zxid});
    }
    if (r->call.has_new_zxid && !r->lane.is_repeat) {
        shard_znodes_count_order(s, zk_order_size(&r->order), &r->call.summary);
    }
    if (r->call.has_new_zxid && r->order.verb != ZK_VERB_SWEEP && !r->lane.is_ahead) {
        sweeper_inform(s, &r->call.summary, 0);
    }
    if (s->options.zk_applied != NULL) {
        s->options.zk_applied(s->env, r->lane.at->index, r->call.now_ms, &r->order, &r->answer);
    }
    return true;
}

enum status shard_znodes_run(struct shard *s, const struct command_call *call)
{
    struct run r = {.shard = s, .lane = shard_lane(s, call->view)};
    enum status status = zk_order_read(call->args[1], &r.order);
    ensure(status == STATUS_OK); /* shard_validate has validated it. */
    r.call = (struct znode_call){
        .view = call->view,
        .database = DATABASE_ZNODES,
        .session = r.order.session,
        .auth_ids = r.order.auth_ids,
        .now_ms = r.lane.time_ms,
        .seed = call->seed,
        .level = s->state.level,
        .budget = s->state.level >= LEVEL_WIDER_BUDGETS ? r.lane.at->budget : 0,
        .zxid_min = *r.lane.counter + 1,
        .changed = on_changed,
        .ctx = &r,
    };
    if (r.order.verb == ZK_VERB_READ) {
        r.call.node_bytes = memory_lesser(s->env->memory.bytes, call->view->execution->node_bytes);
    }
    buf_init(&r.body, BUF_UNBOUNDED);
    if (!run_verb(&r) || !conclude(&r, call->reply)) {
        status = r.order.verb == ZK_VERB_READ ? STATUS_NOT_CACHED : shard_apply_stopped(s);
    }
    buf_deinit(&r.body);
    return status;
}
