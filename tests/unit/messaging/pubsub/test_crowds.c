/* Tests for topics with very many subscribers on one node (PUBSUB-9, PUBSUB-11, SLOTS-10). */
#include "model/data/slot_set.h"
#include "pubsub_world.h"

#define CROWD (LIMIT_DEFAULT_CONNECTIONS + 5u)

static struct listener crowd[CROWD];

static struct world *start(uint32_t level)
{
    struct world *w = world_start_at(2, level);
    for (unsigned i = 0; i < CROWD; i++) {
        subscribe(w, &crowd[i], 1);
    }
    return w;
}

static void settle(struct world *w)
{
    for (unsigned i = 0; i < 30; i++) {
        carry_all(w, 0);
    }
}

static void stop(struct world *w)
{
    for (unsigned i = 0; i < CROWD; i++) {
        leave(w, &crowd[i]);
    }
    world_stop(w);
}

TEST(subscribers_come_and_go_while_a_message_takes_several_turns)
{
    struct world *w = start(LEVEL_NEWEST);
    struct pubsub *p = w->members[1].pubsub;
    settle(w);
    const struct publication *first = publish(w, 1);
    (void)publish(w, 1);
    unsigned next = 0;
    while (next < CROWD && crowd[next].count > 0) {
        next++;
    }
    CHECK(next > 0 && next < CROWD / 2 && !first->is_done);
    pubsub_unsubscribe(p, &crowd[next].subscriber, CHANNEL);
    pubsub_unsubscribe(p, &crowd[CROWD - 1].subscriber, CHANNEL);
    pubsub_unsubscribe(p, &crowd[0].subscriber, CHANNEL);
    pubsub_subscribe(p, &crowd[0].subscriber, CHANNEL);
    settle(w);
    CHECK(first->is_confirmed);
    for (unsigned i = 0; i < CROWD; i++) {
        CHECK_EQ(crowd[i].count, i == next || i == CROWD - 1 ? 0u : 2u);
        CHECK(crowd[i].count == 0 || (crowd[i].got[0] == 0 && crowd[i].got[1] == 1));
    }
    (void)publish(w, 1); /* The node ends in the middle of this one. */
    stop(w);
}

TEST(older_builds_are_told_no_count_that_they_would_refuse)
{
    struct world *w = start(LEVEL_HOSTS - 1);
    settle(w);
    CHECK_EQ(pubsub_subscribers_of(w->members[2].pubsub, CHANNEL), LIMIT_DEFAULT_CONNECTIONS);
    w->level = LEVEL_HOSTS;
    settle(w);
    CHECK_EQ(pubsub_subscribers_of(w->members[2].pubsub, CHANNEL), CROWD);
    stop(w);
}

static struct topic_name shard(const char *name)
{
    return (struct topic_name){TOPIC_SHARD_CHANNEL, bytes_of_text(name)};
}

TEST(an_eviction_takes_several_turns_and_spares_other_ports_slots_and_kinds)
{
    struct world *w = start(LEVEL_NEWEST);
    struct pubsub *p = w->members[1].pubsub;
    struct slot_set port = {{0}};
    struct slot_set gone = {{0}};
    slot_set_add_one(&gone, slot_of_key(CHANNEL.name));
    for (unsigned i = 0; i < CROWD; i++) {
        crowd[i].subscriber.slots = i % 5 != 0 ? &port : NULL;
        pubsub_subscribe(p, &crowd[i].subscriber, shard("news"));
    }
    pubsub_subscribe(p, &crowd[1].subscriber, shard("stays"));
    pubsub_subscribe(p, &crowd[2].subscriber, shard("{news}2"));
    pubsub_unsubscribe(p, &crowd[2].subscriber, CHANNEL);
    pubsub_reserve(p, &crowd[3].subscriber, 1, 1);
    settle(w);
    pubsub_evict(p, &port, &gone);
    CHECK(crowd[1].evictions == 1 && crowd[CROWD - 3].evictions == 0);
    leave(w, &crowd[CROWD - 1]);
    pubsub_unsubscribe(p, &crowd[CROWD - 2].subscriber, shard("news"));
    settle(w);
    CHECK(crowd[1].count == 1 && crowd[1].got[0] == '1'); /* It has so many left. */
    CHECK(crowd[2].count == 2 && !subscriber_is_active(&crowd[2].subscriber));
    CHECK(crowd[3].count == 0 && crowd[3].is_dropped);
    for (unsigned i = 4; i < CROWD; i++) {
        CHECK_EQ(crowd[i].evictions, i % 5 != 0 && i < CROWD - 2 ? 1u : 0u);
    }
    CHECK_EQ(pubsub_subscribers_of(w->members[2].pubsub, shard("news")), CROWD / 5 + 1);
    CHECK_EQ(pubsub_subscribers_of(w->members[2].pubsub, CHANNEL), CROWD - 2);
    p->work_queue.steps = PUBSUB_TURN_STEPS;
    pubsub_evict(p, &port, &gone); /* The node ends before this one. */
    stop(w);
}
