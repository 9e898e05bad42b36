/* These stand in for the peer room where links are near and never have a queue. */
#ifndef ROUTER_IDLE_LINKS_H
#define ROUTER_IDLE_LINKS_H

#include "base/assert.h"
#include "replication/peer/peers.h"

const struct peer_link *peers_link(const struct peers *p, uint32_t number)
{
    static const struct peer_link near;
    (void)p;
    (void)number;
    return &near;
}

bool peers_are_congested(const struct peers *p)
{
    (void)p;
    return false;
}

uint64_t peers_heard_us(const struct peers *p, uint32_t number)
{
    (void)p;
    (void)number;
    return 0; /* only recovery asks */
}

bool peers_send_shared(struct peers *p,
                       uint32_t number,
                       enum peer_class class,
                       struct bytes head,
                       struct bytes body,
                       struct shared *memory)
{
    struct buf whole;
    buf_init(&whole, SIZE_MAX / 2);
    buf_append_bytes(&whole, head);
    buf_append_bytes(&whole, body);
    struct bytes part = buf_bytes(&whole);
    ensure(shared_holds(memory, body));
    bool is_sent = peers_send(p, number, class, &part, 1);
    buf_deinit(&whole);
    return is_sent;
}

uint64_t peers_queued_bytes(const struct peers *p, uint32_t number, enum peer_class class)
{
    (void)p;
    (void)number;
    (void)class;
    return 0;
}

bool peers_keep_received(struct peers *p, struct buf *out_message)
{
    (void)p;
    (void)out_message;
    return false;
}

#endif
