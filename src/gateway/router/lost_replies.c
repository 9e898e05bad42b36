/*
 * A gateway sends nothing twice on a living connection, so it must hear of each reply that found
 * the queue to it full (ROUTER-30). This file keeps a verdict for such a reply until there is room.
 */
#include "base/assert.h"
#include "gateway/router/internal.h"

void router_lose_reply(struct router *r,
                       struct router_track *track,
                       enum peer_class class,
                       struct forward_reply reply)
{
    /* Only a peer that asks without reading gets beyond this size. Its commands time out. */
    if (!peers_is_connected(r->peers, track->peer->node) ||
        track->lost.size >= ROUTER_MESSAGE_BYTES) {
        return;
    }
    if (track->lost.size == 0) {
        forward_replies_start(&track->lost, track->peer->start_number);
        list_append(&r->losing_tracks, &track->lost_link);
        track->lost_class = class;
    }
    if (class == PEER_LARGE) {
        track->lost_class = class; /* It must not pass large replies. */
    }
    reply.verdict = reply.verdict == FORWARD_DONE ? FORWARD_LOST : reply.verdict;
    reply.reply = bytes_of(NULL, 0);
    reply.has_versions = false;
    forward_reply_append(&track->lost, &reply);
}

static void forget(struct router_track *track)
{
    list_remove(&track->lost_link);
    buf_clear(&track->lost, 0);
}

void router_forget_lost(struct router_peer *peer)
{
    for (unsigned i = 0; i < TRACK_COUNT; i++) {
        forget(&peer->tracks[i]);
    }
}

void router_send_lost(struct router *r)
{
    list_each_safe(link, &r->losing_tracks) {
        struct router_track *track = container_of(link, struct router_track, lost_link);
        struct bytes message = buf_bytes(&track->lost);
        if (peers_send(r->peers, track->peer->node, track->lost_class, &message, 1)) {
            forget(track);
        }
    }
}
