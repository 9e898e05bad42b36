/* Tests for topics with very many subscribers on one node (PUBSUB-9, PUBSUB-11). */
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
