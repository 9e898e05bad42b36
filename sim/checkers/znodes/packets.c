/* This file judges what a client gets. Functions that return a text say what is wrong, or NULL. */
#include <inttypes.h>

#include "sim/checkers/znodes/history.h"

/* A change of the users holds everywhere after this time (ACL-2). */
#define USERS_LAG_US (2500 * MS_US)
#define STATE_CONNECTED 3

struct reply {
    int32_t xid;
    int64_t zxid;
    int32_t error;
    struct bytes body;
};

static const char *hear_greeting(struct zk_talk *t, struct decoder *d, bool *out_is_over)
{
    (void)jute_i32(d);
    uint32_t timeout_ms = (uint32_t)jute_i32(d);
    uint64_t id = (uint64_t)jute_i64(d);
    struct bytes password = jute_bytes(d);
    world_trace(t->history->world, "zk c%" PRIu64 " gets session %" PRIu64, t->id, id);
    if (!decoder_is_done(d) || password.size != ZK_PASSWORD_BYTES) {
        return "the answer to the handshake is malformed";
    }
    if (timeout_ms == 0) {
        *out_is_over = true;
        return NULL;
    }
    if (t->version == 0 || id != t->session->id || timeout_ms != t->timeout_ms) {
        return "it gets a session that was not granted to it";
    }
    if (t->session->orphaned_us != 0 && t->begun_us > t->session->orphaned_us + USERS_LAG_US) {
        return "it resumes the session of a deleted user";
    }
    bytes_copy(t->session->password, password);
    t->is_greeted = true;
    return NULL;
}

/* ---- events ---------------------------------------------------------------------------------- */

static const char *take_event(struct zk_talk *t, struct decoder *d)
{
    struct zk_history *h = t->history;
    int32_t type = jute_i32(d);
    decoder_require(d, jute_i32(d) == STATE_CONNECTED);
    struct bytes path = jute_bytes(d);
    if (d->has_failed) {
        return "an event is malformed";
    }
    world_trace(h->world, "zk c%" PRIu64 " event %d %.*s", t->id, type, (int)path.size, path.data);
    t->event_zxid = model_watches_fire(&t->watches, (enum zk_event)type, path);
    tally_add(&h->events, h->world, 1);
    return t->event_zxid != 0 ? NULL : "an event is not the next one for its watches";
}

/* What restored watches have missed depends on the zxid of the reply that follows. */
static const char *hear_event(struct zk_talk *t, struct bytes body)
{
    struct decoder d = decoder_of(body);
    if (t->unanswered != NULL && t->unanswered->opcode == ZK_SET_WATCHES2) {
        buf_append_bytes(&t->early_events, body);
        return NULL;
    }
    return take_event(t, &d);
}

static const char *take_early_events(struct zk_talk *t)
{
    struct decoder d = decoder_of(buf_bytes(&t->early_events));
    const char *wrong = NULL;
    for (; wrong == NULL && d.rest.size > 0; t->history->missed++) {
        wrong = take_event(t, &d);
    }
    if (wrong == NULL && model_watches_owed(&t->watches, t->zxid) != NULL) {
        return "a restored watch is not told what it has missed";
    }
    return wrong;
}

/* ---- replies --------------------------------------------------------------------------------- */

/* Names may come in any order, while the model sorts them. */
static bool is_same_listing(struct bytes expected, struct bytes got)
{
    struct decoder e = decoder_of(expected);
    struct decoder g = decoder_of(got);
    struct omap names;
    uint32_t count = jute_count(&e);
    bool is_same = count == jute_count(&g);
    omap_init(&names);
    for (uint32_t i = 0; is_same && i < count; i++) {
        omap_put(&names, jute_bytes(&g), NULL);
    }
    for (uint32_t i = 0; is_same && i < count; i++) {
        is_same = omap_has(&names, jute_bytes(&e));
    }
    omap_deinit(&names);
    return is_same && expected.size == got.size && bytes_equal(e.rest, g.rest);
}

static bool is_as_expected(const struct zk_past_request *r, const struct reply *got)
{
    bool is_listing = r->opcode == ZK_GET_CHILDREN || r->opcode == ZK_GET_CHILDREN2 ||
                      r->opcode == ZK_GET_EPHEMERALS;
    return r->error == got->error && (is_listing ? is_same_listing(buf_bytes(&r->body), got->body)
                                                 : bytes_equal(buf_bytes(&r->body), got->body));
}

static const char *check_place(const struct zk_talk *t,
                               const struct zk_past_request *r,
                               int64_t zxid)
{
    if (zk_is_write(r->opcode) ? r->zxid == 0 || zxid != r->zxid : zxid > t->history->zxid) {
        return "a reply tells of what no replica has applied";
    }
    if (zxid < r->zxid_min) {
        return "a reply is older than a write that came before its request";
    }
    if (zxid < t->zxid + (r->has_changed ? 1 : 0)) {
        return "its requests have not taken effect in their order";
    }
    if (zxid < t->event_zxid) {
        return "an event has overtaken an older reply";
    }
    if (r->opcode != ZK_CLOSE && model_watches_owed(&t->watches, zxid) != NULL) {
        return "a reply shows a change whose event has not come";
    }
    return NULL;
}

static const char *hear_reply(struct zk_talk *t, const struct reply *got, bool *out_is_over)
{
    struct zk_history *h = t->history;
    struct zk_past_request *r = t->unanswered;
    if (r == NULL || r->xid != got->xid) {
        return "a reply is not for its oldest request";
    }
    if (got->error == ZK_SYSTEM_ERROR && h->may_lack_space && zk_is_write(r->opcode) &&
        got->zxid == t->zxid) {
        r->is_refused = true;
        t->unanswered = r->next;
        return r->zxid != 0 ? "a write is refused although it has taken effect" : NULL;
    }
    const char *wrong = check_place(t, r, got->zxid);
    if (wrong != NULL || r->opcode == ZK_CLOSE) {
        *out_is_over = true;
        return wrong != NULL || is_as_expected(r, got) ? wrong : "a close has a wrong reply";
    }
    if (!zk_is_write(r->opcode)) {
        struct model_call call = {got->zxid, t->session->id, .has_login = t->watches.has_login};
        r->error = model_tree_read(&h->tree, &call, r->bytes, &r->body);
    }
    r->error = model_watches_answer(&t->watches, r->bytes, got->zxid, r->error);
    if (!is_as_expected(r, got)) {
        return "a reply is not that of the model at its zxid";
    }
    tally_add(r->has_changed ? &h->writes : &h->reads, h->world, r->error == ZK_OK ? 1 : 0);
    t->unanswered = r->next;
    t->zxid = got->zxid;
    return r->opcode == ZK_SET_WATCHES2 ? take_early_events(t) : NULL;
}

static const char *hear_packet(struct zk_talk *t, struct decoder *d, bool *out_is_over)
{
    struct reply got;
    got.xid = jute_i32(d);
    got.zxid = jute_i64(d);
    got.error = jute_i32(d);
    got.body = decode_rest(d);
    if (got.xid == ZK_XID_EVENT) {
        return hear_event(t, got.body);
    }
    world_trace(t->history->world,
                "zk c%" PRIu64 " reply %" PRId32 ": error %" PRId32 ", zxid %" PRId64,
                t->id,
                got.xid,
                got.error,
                got.zxid);
    if (got.xid != ZK_XID_PING && got.xid != ZK_XID_AUTH) {
        return hear_reply(t, &got, out_is_over);
    }
    /* A client that restored its watches from a later zxid would miss events. */
    bool is_ahead = got.zxid > t->zxid;
    return got.error != ZK_OK || is_ahead ? "a ping or a login has a wrong reply" : NULL;
}

/* A node that finds the user gone answers before it has revoked the session. */
static bool may_be_over(const struct zk_history *h, const struct zk_past_session *s)
{
    return s->ended_us != 0 || s->is_revoked || (h->may_lose_users && s->login_us != 0);
}

bool zk_talk_hear(struct zk_talk *t, struct bytes packet, uint64_t sent_us)
{
    struct zk_past_session *s = t->session;
    struct decoder d = decoder_of(packet);
    bool is_over = false;
    const char *wrong =
        t->is_greeted ? hear_packet(t, &d, &is_over) : hear_greeting(t, &d, &is_over);
    if (wrong != NULL) {
        zk_talk_fail(t, wrong);
    } else if (s == NULL || (is_over && !may_be_over(t->history, s))) {
        zk_talk_fail(t, "it is wrongly told that its session has ended");
    } else if (!is_over && sent_us + zk_talk_patience_us(t) > s->believed_us) {
        s->believed_us = sent_us + zk_talk_patience_us(t);
        zk_history_check_belief(t->history, s);
    }
    return is_over;
}
