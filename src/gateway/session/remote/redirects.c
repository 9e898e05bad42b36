/*
 * This file carries invalidations to a target of REDIRECT on another node. Both nodes note the
 * target for as long as their link lasts. If an invalidation may be lost, the target is told to
 * forget everything and is disconnected (CONN-6). The null invalidation alone would not do: the
 * tracking client goes on reading, and in RESP2 cannot be told that its redirect is broken.
 */
#include "base/protocol/resp_reply.h"
#include "gateway/session/remote/internal.h"

/* ---- the tracking client's node -------------------------------------------------------------- */

void redirects_add_target(struct remote *m, uint64_t id)
{
    omap_put(&m->targets[client_id_node(id)], id_key(&(struct id_key){0}, id), NULL);
}

bool redirects_has_target(const struct remote *m, uint64_t id)
{
    return omap_has(&m->targets[client_id_node(id)], id_key(&(struct id_key){0}, id));
}

bool server_forward_invalidation(struct server *s,
                                 uint64_t client_id,
                                 struct bytes keys,
                                 size_t count)
{
    struct remote *m = s->remote;
    uint32_t node = client_id_node(client_id);
    if (!redirects_has_target(m, client_id)) {
        return false;
    }
    if (!remote_has_room(m, node, RECORD_INVALIDATION)) {
        buf_append_u64(remote_record(m, node, RECORD_INVALIDATION_LOST), client_id);
        omap_remove(&m->targets[node], id_key(&(struct id_key){0}, client_id));
        return false;
    }
    struct buf *record = remote_record(m, node, RECORD_INVALIDATION);
    buf_append_u64(record, client_id);
    buf_append_sized(record, count > 0 ? keys : (struct bytes){0});
    return true;
}

/* ---- the target's node ----------------------------------------------------------------------- */

bool redirects_admit(struct remote *m, uint32_t node, uint64_t id)
{
    struct session *target = server_find_session(m->server, id);
    if (target == NULL || target->client.must_close || target->is_foreign) {
        return false;
    }
    (void)client_tracker(&target->client, m->server->facts.notify);
    omap_put_pointer(&m->receivers[node], id_key(&(struct id_key){0}, id), target);
    return true;
}

void session_end_redirects(struct session *session)
{
    struct remote *m = session->server->remote;
    struct id_key memory;
    struct bytes key = id_key(&memory, session->client.id);
    for (uint32_t node = 1; session->client.tracker != NULL && node <= m->channel.last; node++) {
        if (omap_has(&m->receivers[node], key)) {
            omap_remove(&m->receivers[node], key);
            buf_append_u64(remote_record(m, node, RECORD_TARGET_GONE), session->client.id);
        }
    }
}

static void dismiss(struct session *target)
{
    if (!target->client.must_close) {
        reached("server: a target of REDIRECT may have missed an invalidation");
        tracker_receive(target->client.tracker, (struct bytes){0}, 0);
        server_pubsub_events()->disconnect(&target->client.subscriber);
        session_end_blocked(target, false);
    }
}

static void take_invalidation(struct session *target, struct decoder *d)
{
    struct bytes keys = decode_sized(d);
    size_t count = 0;
    for (struct bytes rest = keys; rest.size > 0 && !d->has_failed; count++) {
        struct resp_value key;
        decoder_require(d, resp_value_read(&rest, &key) == STATUS_OK && key.type == RESP_TYPE_BULK);
    }
    if (target != NULL && !d->has_failed) {
        tracker_receive(target->client.tracker, keys, count);
    }
}

/* ---- both ------------------------------------------------------------------------------------ */

void redirects_take(struct remote *m, uint32_t node, enum remote_record type, struct decoder *d)
{
    struct id_key memory;
    struct bytes key = id_key(&memory, decode_u64(d));
    struct session *target = omap_get_pointer(&m->receivers[node], key);
    if (type == RECORD_INVALIDATION) {
        take_invalidation(target, d);
    } else if (type == RECORD_TARGET_GONE) {
        omap_remove(&m->targets[node], key);
    } else if (type != RECORD_INVALIDATION_LOST) {
        decoder_require(d, false);
    } else if (target != NULL) {
        dismiss(target);
    }
}

void redirects_end_link(struct remote *m, uint32_t node)
{
    struct omap receivers = m->receivers[node];
    omap_init(&m->receivers[node]);
    omap_each(item, &receivers) {
        dismiss(omap_pointer_of(&item));
    }
    omap_deinit(&receivers);
    if (m->targets[node].count > 0) {
        uint64_t first_id = node * CLIENT_IDS_PER_NODE;
        omap_deinit(&m->targets[node]);
        tracking_break_redirects(m->server->facts.notify,
                                 first_id,
                                 first_id + CLIENT_IDS_PER_NODE - 1);
    }
}
