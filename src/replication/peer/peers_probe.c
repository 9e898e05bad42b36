/*
 * A probe finds out whether a connected node can also be dialled at its address. It ends with that
 * node's hello and sends no proof, so it never displaces the pair's connection (PEER-14).
 */
#include "replication/peer/peers_internal.h"

static void end_probe(struct peer_conn *c, const char *failure)
{
    struct peer *peer = c->slot;
    peer->is_probed = false;
    peer_conn_close(c);
    peer->p->events->probed(peer->p->owner, peer->number, failure);
}

static enum peer_verdict on_greeted(struct peer_conn *c, const char **out_reason)
{
    (void)out_reason;
    const struct peer_hello *known = peers_hello(c->owner, c->number);
    bool is_same =
        known != NULL && memcmp(known->node_id, c->theirs.about.node_id, PEER_ID_BYTES) == 0;
    end_probe(c, is_same ? NULL : "another node answers there");
    return PEER_REFUSE; /* The connection is closed, so nothing is sent. */
}

static void on_failed(struct peer_conn *c, enum peer_failure failure, const char *why)
{
    end_probe(c, failure == PEER_FAILURE_ENDED ? "the connection ends without a greeting" : why);
}

static const struct peer_conn_events probe_events = {
    .greeted = on_greeted,
    .greets = peers_greets,
    .refused = end_probe,
    .failed = on_failed,
    .closed = peers_conn_closed,
};

void peers_probe(struct peers *p, uint32_t number)
{
    struct peer *peer = peers_node(p, number);
    if (peers_is_connected(p, number) && peer->address != NULL && !peer->is_probed) {
        peer->is_probed = true;
        peer->is_mute = !tls_conn_is_encrypted(peer->conn->port);
        (void)peers_add_conn(p, NULL, peer, &probe_events);
        peer->is_mute = false;
    }
}
