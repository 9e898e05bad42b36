/*
 * A gateway sends nothing twice on a living connection, so it must hear of each reply that found
 * the queue to it full (ROUTER-30). This file keeps a verdict for such a reply until there is room.
 */
#include "base/assert.h"
#include "gateway/router/internal.h"

void router_lose_reply(struct router *r,
                       struct router_peer *peer,
                       enum peer_class class,
                       struct forward_reply reply)
{
    /* Only a peer that asks without reading gets beyond this size. Its commands time out. */
    if (!peers_is_connected(r->peers, peer->node) || peer->lost.size >= ROUTER_MESSAGE_BYTES) {
        return;
    }
    if (peer->lost.size == 0) {
        forward_replies_start(&peer->lost, peer->start_number);
        list_append(&r->losing_peers, &peer->lost_link);
        peer->lost_class = class;
    }
    peer->lost_class = MAX(peer->lost_class, class); /* It must not pass large replies. */
    reply.verdict = reply.verdict == FORWARD_DONE ? FORWARD_LOST : reply.verdict;
    reply.reply = bytes_of(NULL, 0);
    reply.has_versions = false;
    forward_reply_append(&peer->lost, &reply);
}

void router_forget_lost(struct router_peer *peer)
{
    list_remove(&peer->lost_link);
    buf_clear(&peer->lost, 0);
}

void router_send_lost(struct router *r)
{
    list_each_safe(link, &r->losing_peers) {
        struct router_peer *peer = container_of(link, struct router_peer, lost_link);
        struct bytes message = buf_bytes(&peer->lost);
        if (peers_send(r->peers, peer->node, peer->lost_class, &message, 1)) {
            router_forget_lost(peer);
        }
    }
}
