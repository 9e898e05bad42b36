#include "sim/checkers/znodes/history.h"

#include <inttypes.h>

#include "base/mem.h"

#define TALK_TAGS 1000u

void zk_history_init(struct zk_history *h, struct world *world)
{
    *h = (struct zk_history){.world = world};
    model_tree_init(&h->tree);
    model_imports_init(&h->imports);
    list_init(&h->sessions);
    list_init(&h->talks);
    omap_init(&h->orders);
}

static void talk_destroy(struct zk_talk *t)
{
    while (t->first != NULL) {
        struct zk_past_request *r = t->first;
        t->first = r->next;
        buf_deinit(&r->body);
        mem_free(r);
    }
    model_watches_deinit(&t->watches);
    buf_deinit(&t->early_events);
    mem_free(t);
}

void zk_history_deinit(struct zk_history *h)
{
    list_drain(link, &h->talks) {
        talk_destroy(container_of(link, struct zk_talk, link));
    }
    list_drain(link, &h->sessions) {
        mem_free(container_of(link, struct zk_past_session, link));
    }
    omap_deinit(&h->orders);
    model_tree_deinit(&h->tree);
    model_imports_deinit(&h->imports);
}

/* ---- what clients send ----------------------------------------------------------------------- */

struct zk_talk *zk_talk_begin(struct zk_history *h, uint32_t timeout_s, bool has_login)
{
    struct zk_talk *t = mem_alloc_zero(sizeof *t);
    t->history = h;
    t->begun_us = h->world->now_us;
    t->timeout_ms = timeout_s * TALK_TAGS + h->talk_count++ % TALK_TAGS;
    model_watches_init(&t->watches, &h->tree, has_login);
    buf_init(&t->early_events, SIZE_MAX / 2);
    list_insert_before(h->talks.next, &t->link);
    return t;
}

int32_t zk_talk_ask(struct zk_talk *t, struct bytes request)
{
    struct zk_past_request *r = mem_alloc_zero(sizeof *r + request.size);
    r->opcode = (int32_t)get_u32_be(request.data);
    r->xid = t->last != NULL && t->last->xid > 0 ? t->last->xid + 1 : 1;
    if (r->opcode == ZK_SET_WATCHES2) {
        r->xid = ZK_XID_SET_WATCHES;
    }
    r->bytes = bytes_copy(r + 1, request);
    r->sent_us = t->history->world->now_us;
    r->zxid_min = t->history->zxid;
    buf_init(&r->body, SIZE_MAX / 2);
    *(t->last != NULL ? &t->last->next : &t->first) = r;
    t->last = r;
    if (t->unanswered == NULL) {
        t->unanswered = r;
    }
    return r->xid;
}

bool zk_talk_has_twin(const struct zk_talk *t, struct bytes request)
{
    for (const struct zk_past_request *r = t->unanswered; r != NULL; r = r->next) {
        if (zk_is_write(r->opcode) && bytes_equal(r->bytes, request)) {
            return true;
        }
    }
    return false;
}

void zk_talk_fail(const struct zk_talk *t, const char *why)
{
    world_fail(t->history->world, "ZooKeeper's client on c%" PRIu64 ": %s", t->id, why);
}

bool zk_is_write(int32_t opcode)
{
    switch (opcode) {
    case ZK_CREATE:
    case ZK_CREATE2:
    case ZK_CREATE_CONTAINER:
    case ZK_CREATE_TTL:
    case ZK_DELETE:
    case ZK_SET_DATA:
    case ZK_SET_ACL:
    case ZK_MULTI:
    case ZK_CLOSE:
        return true;
    default:
        return false;
    }
}

/* ---- what replicas apply --------------------------------------------------------------------- */

/* This is one order as it is replayed. Functions that take it return what is wrong, or NULL. */
struct replay {
    struct zk_history *history;
    const struct zk_order *order;
    const struct zk_answer *answer;
    struct zk_past_session *session;
    struct model_call call;
};

static struct zk_past_session *find_session(const struct zk_history *h, uint64_t id)
{
    list_each(link, &h->sessions) {
        struct zk_past_session *s = container_of(link, struct zk_past_session, link);
        if (s->id == id) {
            return s;
        }
    }
    return NULL;
}

static struct zk_talk *find_talk(const struct zk_history *h, uint32_t timeout_ms)
{
    list_each(link, &h->talks) {
        struct zk_talk *t = container_of(link, struct zk_talk, link);
        if (t->timeout_ms % TALK_TAGS == timeout_ms % TALK_TAGS) {
            return t;
        }
    }
    return NULL;
}

void zk_history_check_belief(const struct zk_history *h, const struct zk_past_session *s)
{
    if (s->ended_us != 0 && s->ended_us < s->believed_us && !s->is_closed) {
        world_fail(h->world, "session %" PRIu64 " ends while its client believes in it", s->id);
    }
}

static const char *replay_grant(struct replay *p)
{
    struct zk_history *h = p->history;
    struct zk_talk *t = find_talk(h, p->order->timeout_ms);
    struct zk_grant grant;
    if (t == NULL || t->session != p->session || !zk_grant_read(p->answer->body, &grant)) {
        return "no client has asked for it";
    }
    if (find_session(h, grant.session) != p->session) {
        return "it grants the id of another session";
    }
    if (p->session == NULL) {
        t->session = mem_alloc_zero(sizeof *t->session);
        t->session->id = grant.session;
        list_append(&h->sessions, &t->session->link);
        p->call.has_changed = true;
    }
    t->version = grant.version;
    t->session->talk = t;
    t->session->touched_us = h->world->now_us;
    return NULL;
}

static unsigned end_session(struct replay *p)
{
    p->session->ended_us = p->history->world->now_us;
    p->session->is_closed = p->order->verb == ZK_VERB_CLOSE;
    zk_history_check_belief(p->history, p->session);
    return model_tree_end_session(&p->history->tree, &p->call);
}

/* The refusal of a write that is passed over may still be on its way to the client. */
static struct zk_past_request *find_write(const struct zk_talk *t, const struct zk_order *order)
{
    struct zk_past_request *r = t->applied != NULL ? t->applied->next : t->first;
    for (; r != NULL; r = r->next) {
        if (!zk_is_write(r->opcode) || r->is_refused) {
            continue;
        }
        if (r->opcode == ZK_CLOSE ? order->verb == ZK_VERB_CLOSE
                                  : bytes_equal(r->bytes, order->body)) {
            return r;
        }
        if (!t->history->may_lack_space) {
            break;
        }
    }
    return NULL;
}

/* The node has given the connection up, so any writes before the close may be missing. */
static const char *replay_late_close(struct replay *p)
{
    const struct zk_past_request *r = p->session->talk->first;
    while (r != NULL && r->opcode != ZK_CLOSE) {
        r = r->next;
    }
    (void)end_session(p);
    return r != NULL ? NULL : "its connection has sent no close";
}

/* The default user is open, so only the loss of a user locks a client out. */
static const char *replay_standing(struct replay *p)
{
    struct zk_past_session *s = p->session;
    if (p->order->verb == ZK_VERB_LOCK_OUT) {
        s->is_revoked = p->order->timeout_ms == 0;
        bool has_reason = p->history->may_lose_users && s->talk->watches.has_login;
        return has_reason || !s->is_revoked ? NULL : "it revokes a session that has its user";
    }
    if (p->order->body.size > 0) {
        s->login_us = p->history->world->now_us;
        s->orphaned_us = 0;
    }
    return NULL;
}

static const char *replay_write(struct replay *p)
{
    struct zk_talk *t = p->session->talk;
    struct zk_past_request *r = find_write(t, p->order);
    if (p->order->version != t->version) {
        return "its session has moved to another connection";
    }
    if (p->order->verb == ZK_VERB_CLOSE && p->order->number == ZK_ANY_NUMBER) {
        return replay_late_close(p);
    }
    if (r == NULL || p->order->number != ++t->applied_count) {
        return "it is not the next write of its connection";
    }
    t->applied = r;
    p->call.has_login = t->watches.has_login;
    if (r->opcode == ZK_CLOSE) {
        (void)end_session(p);
    } else {
        r->error = model_tree_write(&p->history->tree, &p->call, r->bytes, &r->body);
    }
    r->zxid = p->call.zxid;
    r->has_changed = p->call.has_changed;
    bool is_same =
        r->error == p->answer->error && bytes_equal(buf_bytes(&r->body), p->answer->body);
    return is_same ? NULL : "its result is not that of the model";
}

static const char *replay(struct replay *p)
{
    struct zk_history *h = p->history;
    enum zk_verb verb = p->order->verb;
    bool is_alive = p->session != NULL && p->session->ended_us == 0;
    if (p->answer->verdict == ZK_VERDICT_EXPIRED && is_alive && !p->session->is_revoked) {
        return "its session is gone without an end";
    }
    if (p->answer->verdict != ZK_VERDICT_DONE) {
        bool is_put_off = verb == ZK_VERB_LOGGED_READ && p->answer->verdict == ZK_VERDICT_TOO_LARGE;
        return is_put_off || p->answer->verdict < ZK_VERDICT_AHEAD
                   ? NULL
                   : "it is refused without a reason";
    }
    if (verb == 0) {
        bool is_taken = model_imports_step(&h->imports, &h->tree, &p->call, p->order->body);
        return is_taken == (p->answer->body.data[0] == '+') ? NULL
                                                            : "the model judges the step otherwise";
    }
    if (verb == ZK_VERB_SWEEP) {
        h->swept += model_tree_sweep(&h->tree, &p->call);
        return NULL;
    }
    if (verb == ZK_VERB_OPEN) {
        return replay_grant(p);
    }
    if (!is_alive) {
        return "its session has ended";
    }
    if (verb == ZK_VERB_EXPIRE) {
        h->expired += end_session(p);
        return NULL;
    }
    if (p->session->is_revoked && verb != ZK_VERB_CLOSE) {
        return "its session is revoked";
    }
    if (verb == ZK_VERB_ADMIT || verb == ZK_VERB_LOCK_OUT) {
        return replay_standing(p);
    }
    if (verb == ZK_VERB_LOGGED_READ) { /* Its reply is judged at the client, like any read's. */
        bool is_next = p->order->number == ++p->session->talk->applied_count;
        return is_next ? NULL : "it is not the next order of its connection";
    }
    return verb == ZK_VERB_ATTACH ? replay_grant(p) : replay_write(p);
}

/* Two orders of an entry that are alike in all this are both without effect. */
static bool is_new(const struct replay *p, uint64_t index)
{
    struct buf key;
    buf_init(&key, SIZE_MAX / 2);
    buf_append_u64(&key, index);
    zk_order_append(&key, p->order);
    zk_answer_append(&key, p->answer);
    bool is_known = omap_has(&p->history->orders, buf_bytes(&key));
    if (!is_known) {
        omap_put(&p->history->orders, buf_bytes(&key), NULL);
    }
    buf_deinit(&key);
    return !is_known;
}

void zk_history_see(struct zk_history *h,
                    uint64_t index,
                    uint64_t time_ms,
                    const struct zk_order *order,
                    const struct zk_answer *answer)
{
    struct replay p = {
        .history = h,
        .order = order,
        .answer = answer,
        .session = find_session(h, order->session),
        .call.zxid = (int64_t)answer->zxid,
        .call.session = order->session,
        .call.now_ms = (int64_t)time_ms,
        .call.at_us = h->world->now_us,
    };
    if (h->world->is_failed || !is_new(&p, index)) {
        return;
    }
    world_trace(h->world,
                "zk order %d of session %" PRIu64 ", number %" PRIu64 ": verdict %d, error %" PRId32
                ", zxid %" PRIu64,
                order->verb,
                order->session,
                order->number,
                answer->verdict,
                answer->error,
                answer->zxid);
    const char *wrong = index < h->index ? "it is not the same on all replicas" : replay(&p);
    if (wrong == NULL && (p.call.has_changed ? p.call.zxid <= h->zxid : p.call.zxid != h->zxid)) {
        wrong = "the zxid does not rise exactly if the tree changes";
    }
    if (wrong != NULL) {
        world_fail(h->world,
                   "ZooKeeper's order %d in entry %" PRIu64 ": %s",
                   order->verb,
                   index,
                   wrong);
    }
    h->verdicts[answer->verdict] += order->verb == ZK_VERB_WRITE ? 1 : 0;
    h->index = index;
    h->zxid = p.call.zxid;
}
