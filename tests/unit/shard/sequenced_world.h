/* This fixture is a participant and the sequencer, with the test as their coordinator. */
#ifndef SHARD_SEQUENCED_WORLD_H
#define SHARD_SEQUENCED_WORLD_H

#include "base/level.h"
#include "txn_world.h"

#define YES TXN_STATE_YES
#define COMMITTED TXN_STATE_COMMITTED

static const uint8_t participants[] = {TXN_SEQUENCER, 0, GROUP, 0};
static struct shard_world w;
static struct shard_world sequencer;
static uint64_t began_ms;

static inline void start_as(struct shard_world *world, uint16_t group, struct store_medium *medium)
{
    world_start_as(world, group, medium, 0);
    shard_raise_level(world->shard, LEVEL_PIPELINES);
    world_settle(world);
    began_ms = env_time_ms(&world->env.base);
}

static inline void settle(void)
{
    for (unsigned i = 0; i < 3; i++) {
        world_turn(&w);
        world_settle(&w);
    }
}

/* A higher sequence has a later time. */
static inline void ask_vote(struct ask *a, uint64_t sequence, unsigned flags, const char *commands)
{
    struct work k;
    work_init(&k);
    memcpy(k.participants, participants, sizeof participants);
    k.work.flags = TXN_IS_SEQUENCED | flags;
    k.work.time_ms = began_ms + sequence;
    work_add_all(&k, commands);
    ask_work(&w, a, COMMAND_ID_TXNPREPARE, &k, sequence);
    work_deinit(&k);
    settle();
}

static inline void check_vote(uint64_t sequence, const char *commands, enum txn_state state)
{
    struct ask a;
    ask_vote(&a, sequence, 0, commands);
    check_answer(&a, state, "");
}

static inline void ask_with(struct shard_world *world,
                            struct ask *a,
                            enum command_id id,
                            uint64_t sequence,
                            struct bytes detail)
{
    struct buf argument = buf_empty(KIB);
    txn_order_append(&argument, &(struct txn_order){.id = txn(sequence), .detail = detail});
    ask_internal(world, a, id, buf_bytes(&argument), (struct request_id){0}, 0);
    buf_deinit(&argument);
}

static inline void ask_execute(struct ask *a, uint64_t sequence, uint64_t after)
{
    uint8_t predecessor[TXN_ID_BYTES];
    struct txn_id id = txn(after);
    txn_id_put(predecessor, &id);
    ask_with(&w, a, COMMAND_ID_TXNEXECUTE, sequence, bytes_of(predecessor, sizeof predecessor));
}

static inline void check_execute(uint64_t sequence, uint64_t after, const char *replies)
{
    struct ask a;
    ask_execute(&a, sequence, after);
    settle();
    check_answer(&a, COMMITTED, replies);
}

/* Returns the sequence of the predecessor, or UINT64_MAX if the transaction gets no place. */
static inline uint64_t place(uint64_t sequence)
{
    struct ask a;
    struct bytes all = bytes_of(participants, sizeof participants);
    ask_with(&sequencer, &a, COMMAND_ID_TXNSEQUENCE, sequence, all);
    world_settle(&sequencer);
    struct bytes id = txn_predecessor_in(answer_of(&a).replies, all, GROUP);
    uint64_t result = id.size > 0 ? txn_id_get(id.data).sequence : UINT64_MAX;
    buf_deinit(&a.reply);
    return result;
}

static inline void check_error(struct ask *a)
{
    CHECK(a->is_done && bytes_equal_text(bytes_of(a->reply.data, 4), "-ERR"));
    buf_deinit(&a->reply);
}

static inline void restart(struct shard_world *world)
{
    struct replica_base base;
    struct error error;
    world_restart(world);
    CHECK_EQ(shard_replica_events()->restore(world->shard, 0, &base, &error), STATUS_OK);
    store_ready(&world->store);
}

#endif
