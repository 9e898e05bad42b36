/* These are the nodes of replica_world.h, and the fake connections between them. */
#ifndef UNIT_CONSENSUS_REPLICA_NET_H
#define UNIT_CONSENSUS_REPLICA_NET_H

#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "fake_env.h"
#include "harness.h"
#include "replication/consensus/replica_internal.h"

#define NODES_MAX 4u
#define GROUP 5u
#define DIR "log"
#define SEGMENT_BYTES (256u * KIB)
#define ELECTION_MS 100u
#define HEARTBEAT_MS 20u
#define PACKETS_MAX 4096u

struct world;

/* One node's connections. */
struct peers {
    struct world *world;
    uint32_t node;
    bool is_full; /* takes nothing */
    struct peer_link links[NODES_MAX + 1];
    uint64_t queued_bytes; /* for each node, in PEER_LOG and in PEER_COPY */
};

struct packet {
    uint32_t from;
    uint32_t to;
    enum peer_class class;
    struct buf bytes;
};

/* What a store holds of the group: the text of what was applied, and how far that goes. */
struct state {
    uint32_t generation;
    struct replica_base base;
    struct buf text;
};

/* Its group's state machine: the text of what was applied, "index:payload;". */
struct node {
    struct world *world;
    uint32_t number; /* 0: not there */
    bool is_up;
    struct fake_env env;
    struct log log;
    struct peers peers;
    struct read_rounds *rounds;
    struct read_index *read_index;
    struct replica *replica;
    struct buf applied;
    enum status apply_status; /* what apply answers from now on */
    unsigned miss_per_mille;  /* so often it lacks rows first */
    bool is_over_budget;      /* until replica_resume */
    unsigned need_calls;
    uint32_t life;
    uint32_t placed; /* epoch of the map that placed its replica */
    /* These are the store's stages: being written back, written back but volatile, and durable. */
    struct state writing_back;
    struct state written_back;
    struct state synced;
    struct state staged;        /* of another replica, complete and durable */
    uint32_t generation_newest; /* of all that were staged here */
    unsigned restore_calls;
    uint64_t wanted; /* the replica that wants an install; 0: none */
    unsigned wanted_calls;
    uint64_t release_segment; /* may go when this batch is durable; 0: none */
    uint64_t release_batch;
    uint64_t trailing_bytes;
    bool is_leader; /* as told */
    unsigned leadership_calls;
    unsigned leader_calls;
    unsigned advanced_calls;
    unsigned early_calls;
    unsigned fell_calls;
    uint32_t round_trip_ms; /* from any other node */
    uint64_t answered;      /* this follower's newest answered request */
    uint64_t point;         /* the read index in that answer */
};

struct world {
    struct node nodes[NODES_MAX + 1]; /* by number */
    uint32_t count;
    uint64_t segment_bytes;
    uint32_t level; /* of all nodes, and their directories */
    uint32_t
        cut_bytes; /* longer entries travel, and are logged, in fragments of this; 0: as usual */
    bool is_cut[NODES_MAX + 1]; /* what this node sends, and what is sent to it, is lost */
    struct packet packets[PACKETS_MAX];
    size_t packet_count;
    /* Sees every message as it leaves. May be NULL. */
    void (*on_sent)(struct node *from, uint32_t to, struct bytes message);
};

/* ---- connections ----------------------------------------------------------------------------- */

uint64_t peers_queued_bytes(const struct peers *p, uint32_t number, enum peer_class class)
{
    (void)number;
    return class == PEER_LOG || class == PEER_COPY ? p->queued_bytes : 0;
}

const struct peer_link *peers_link(const struct peers *p, uint32_t number)
{
    return &p->links[number <= NODES_MAX ? number : 0];
}

uint64_t peers_backlog_ms(const struct peers *p, uint32_t number)
{
    (void)p;
    (void)number;
    return 0;
}

bool peers_send(struct peers *p,
                uint32_t number,
                enum peer_class class,
                const struct bytes *parts,
                size_t part_count)
{
    struct world *w = p->world;
    if (p->is_full) {
        return false;
    }
    ensure(number >= 1 && number <= w->count && number != p->node);
    ensure(w->packet_count < PACKETS_MAX);
    struct packet *packet = &w->packets[w->packet_count];
    *packet = (struct packet){.from = p->node, .to = number, .class = class};
    buf_init(&packet->bytes, PEER_MESSAGE_BYTES_MAX);
    for (size_t i = 0; i < part_count; i++) {
        buf_append_bytes(&packet->bytes, parts[i]);
    }
    w->packet_count++;
    if (w->on_sent != NULL) {
        w->on_sent(&w->nodes[p->node], number, buf_bytes(&packet->bytes));
    }
    return true;
}

bool peers_are_congested(const struct peers *p)
{
    (void)p;
    return false;
}

uint32_t peers_level(const struct peers *p, uint32_t number)
{
    (void)number;
    return p->world->level;
}

bool peers_is_connected(const struct peers *p, uint32_t number)
{
    const struct world *w = p->world;
    return number <= w->count && w->nodes[number].is_up && !w->is_cut[number] &&
           !w->is_cut[p->node];
}

uint64_t peers_heard_us(const struct peers *p, uint32_t number)
{
    return peers_is_connected(p, number) ? p->world->nodes[p->node].env.now_us : 0;
}

/* Takes a packet out; its bytes are the caller's. */
static inline struct packet packet_take(struct world *w, size_t i)
{
    ensure(i < w->packet_count);
    struct packet packet = w->packets[i];
    w->packet_count--;
    memmove(&w->packets[i], &w->packets[i + 1], (w->packet_count - i) * sizeof packet);
    return packet;
}

static inline void packets_drop_all(struct world *w)
{
    while (w->packet_count > 0) {
        buf_deinit(&w->packets[--w->packet_count].bytes);
    }
}

/* As the node does it. */
static inline void node_receive(struct node *n, uint32_t from, struct bytes bytes)
{
    if (bytes.data[0] == MESSAGE_FRAGMENT) {
        struct message_route route;
        struct message_fragment fragment;
        CHECK_EQ(message_fragment_decode(bytes, &route, &fragment), STATUS_OK);
        replica_receive_fragment(n->replica, &route, &fragment);
        return;
    }
    if (bytes.data[0] == MESSAGE_SYNC) {
        struct message_route route;
        struct message_sync m;
        CHECK_EQ(message_sync_decode(bytes, &route, &m), STATUS_OK);
        replica_receive_sync(n->replica, &route, &m);
        return;
    }
    if (bytes.data[0] == MESSAGE_READ_INDEX || bytes.data[0] == MESSAGE_READ_INDEX_RESULT) {
        CHECK_EQ(read_index_received(n->read_index, from, bytes), STATUS_OK);
        return;
    }
    if (bytes.data[0] != MESSAGE_RAFT) {
        CHECK_EQ(read_rounds_received(n->rounds, from, bytes), STATUS_OK);
        return;
    }
    struct message_route route;
    struct engine_message m;
    struct message_entries entries = {0};
    CHECK_EQ(message_decode(bytes, &route, &m, &entries), STATUS_OK);
    CHECK_EQ(route.group, GROUP);
    CHECK_EQ(replica_node(route.sender), from);
    replica_receive(n->replica, &route, &m);
    message_entries_deinit(&entries);
}

/* Brings packet i, unless an end of it is cut off or down. */
static inline void deliver(struct world *w, size_t i)
{
    struct packet packet = packet_take(w, i);
    struct node *to = &w->nodes[packet.to];
    if (to->is_up && !w->is_cut[packet.to] && !w->is_cut[packet.from]) {
        node_receive(to, packet.from, buf_bytes(&packet.bytes));
    }
    buf_deinit(&packet.bytes);
}

/* Brings all packets on their way to that node now. */
static inline void deliver_to(struct world *w, uint32_t number)
{
    size_t count = w->packet_count;
    for (size_t i = 0; i < count;) {
        if (w->packets[i].to == number) {
            deliver(w, i);
            count--;
        } else {
            i++;
        }
    }
}

#endif
