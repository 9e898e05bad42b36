/* The read rounds of one node, with fake replicas and connections. */
#ifndef CONSENSUS_ROUNDS_WORLD_H
#define CONSENSUS_ROUNDS_WORLD_H

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "fake_env.h"
#include "harness.h"
#include "replication/consensus/message.h"
#include "replication/consensus/replica.h"

#define SENT_MAX 64u
#define GROUPS 4u
#define SELF 1u

/* One group on this node, node 1. */
struct replica {
    uint16_t group;
    bool is_leader;
    uint64_t term;
    uint64_t durable_term;
    struct engine_config config;
    struct round_group round;
    unsigned advanced;
};

/* Messages given to the connections. */
struct peers {
    bool is_full;                                                    /* takes nothing */
    uint64_t queued_bytes[ENGINE_MEMBERS_MAX + 1][PEER_CLASS_COUNT]; /* by node */
    size_t count;
    struct {
        uint32_t node;
        enum peer_class class;
        struct buf bytes;
    } sent[SENT_MAX];
};

struct rounds_world {
    struct fake_env env;
    struct peers peers;
    struct read_rounds *rounds;
    struct replica replicas[GROUPS]; /* group 5 + i */
};

/* ---- what rounds call ------------------------------------------------------------------------ */

uint16_t replica_group(const struct replica *r)
{
    return r->group;
}

uint64_t replica_id(const struct replica *r)
{
    (void)r;
    return SELF;
}

bool replica_is_leader(const struct replica *r)
{
    return r->is_leader;
}

uint64_t replica_term(const struct replica *r)
{
    return r->term;
}

uint64_t replica_durable_term(const struct replica *r)
{
    return r->durable_term;
}

void replica_config(const struct replica *r, struct engine_config *out_config)
{
    *out_config = r->config;
}

void replica_read_rounds_advanced(struct replica *r)
{
    r->advanced++;
}

uint64_t peers_queued_bytes(const struct peers *p, uint32_t number, enum peer_class class)
{
    return number < COUNT_OF(p->queued_bytes) ? p->queued_bytes[number][class] : 0;
}

bool peers_send(struct peers *p,
                uint32_t number,
                enum peer_class class,
                const struct bytes *parts,
                size_t part_count)
{
    if (p->is_full) {
        return false;
    }
    ensure(p->count < SENT_MAX);
    struct buf *bytes = &p->sent[p->count].bytes;
    buf_init(bytes, PEER_MESSAGE_BYTES_MAX);
    for (size_t i = 0; i < part_count; i++) {
        buf_append_bytes(bytes, parts[i]);
    }
    p->sent[p->count].class = class;
    p->sent[p->count++].node = number;
    return true;
}

/* ---- the world ------------------------------------------------------------------------------- */

static inline struct engine_config voters(unsigned count)
{
    struct engine_config config = {.index = 1, .count = count};
    for (unsigned i = 0; i < count; i++) {
        config.members[i] = (struct engine_member){.id = i + 1, .is_voter = true};
    }
    return config;
}

static inline void world_start(struct rounds_world *w)
{
    *w = (struct rounds_world){0};
    fake_env_init(&w->env);
    w->rounds = read_rounds_create(&w->env.base, &w->peers);
    for (unsigned i = 0; i < GROUPS; i++) {
        struct replica *r = &w->replicas[i];
        r->group = (uint16_t)(5 + i);
        r->is_leader = true;
        r->term = 7;
        r->durable_term = 7;
        r->config = voters(3);
        read_rounds_add(w->rounds, &r->round, r);
    }
}

static inline void forget_sent(struct rounds_world *w)
{
    while (w->peers.count > 0) {
        buf_deinit(&w->peers.sent[--w->peers.count].bytes);
    }
}

static inline void world_stop(struct rounds_world *w)
{
    forget_sent(w);
    read_rounds_destroy(w->rounds);
    fake_env_deinit(&w->env);
}

static inline uint64_t ask(struct rounds_world *w, unsigned i)
{
    return read_rounds_ask(w->rounds, &w->replicas[i].round);
}

static inline uint64_t confirmed(const struct rounds_world *w, unsigned i)
{
    return w->replicas[i].round.confirmed;
}

/* The only message to that node, checked to be a good one. */
static inline struct bytes sent_to(const struct rounds_world *w,
                                   uint32_t node,
                                   enum message_kind kind)
{
    struct bytes found = {0};
    for (size_t i = 0; i < w->peers.count; i++) {
        if (w->peers.sent[i].node == node) {
            CHECK(found.data == NULL);
            CHECK_EQ(w->peers.sent[i].class, PEER_URGENT);
            found = buf_bytes(&w->peers.sent[i].bytes);
        }
    }
    ensure(found.data != NULL);
    CHECK_EQ(found.data[0], kind);
    return found;
}

static inline void check_probe(const struct rounds_world *w,
                               uint32_t node,
                               uint64_t round,
                               uint32_t items)
{
    uint64_t got_round = 0;
    uint32_t got_count = 0;
    struct bytes bytes = sent_to(w, node, MESSAGE_READ_ROUND);
    CHECK_EQ(message_read_round_decode(bytes, &got_round, &got_count), STATUS_OK);
    CHECK_EQ(got_round, round);
    CHECK_EQ(got_count, items);
    for (uint32_t i = 0; i < items; i++) {
        struct message_read_round_item item = message_read_round_item(bytes, i);
        CHECK_EQ(item.sender, SELF);
        CHECK_EQ(item.receiver, node);
        CHECK_EQ(item.term, w->replicas[item.group - 5].term);
    }
}

static inline void receive(struct rounds_world *w,
                           uint32_t node,
                           enum message_kind kind,
                           uint64_t round,
                           const struct message_read_round_item *items,
                           uint32_t count)
{
    struct buf bytes;
    buf_init(&bytes, MIB);
    message_read_round_encode(kind, round, items, count, &bytes);
    CHECK_EQ(read_rounds_received(w->rounds, node, buf_bytes(&bytes)), STATUS_OK);
    buf_deinit(&bytes);
}

/* That node answers for group 5 + i as it should. */
static inline void answer(struct rounds_world *w, uint32_t node, unsigned i, uint64_t round)
{
    struct message_read_round_item item = {
        .group = (uint16_t)(5 + i),
        .sender = SELF,
        .receiver = node,
        .term = 7,
    };
    receive(w, node, MESSAGE_READ_ROUND_RESULT, round, &item, 1);
}

#endif
