/* These tests give nodes more work than fits into a turn (PUBSUB-9). */
#include "messaging/pubsub/pubsub_world.h"

#define TOPICS 9000u
#define TOPICS_IN_A_TURN 2000u
#define LISTENERS 500u
#define MESSAGES 200u
#define DELIVERIES_IN_A_TURN 25000u

static struct topic_name topic_numbered(const uint32_t *number)
{
    return (struct topic_name){*number % TOPIC_KIND_COUNT, bytes_of(number, sizeof *number)};
}

static uint64_t topics_at(const struct world *w, uint32_t node)
{
    return w->members[node].pubsub->topics.count;
}

/* Two nodes take the turns that they ask for, and none of these may change many topics. */
static void check_topics_come_to(struct world *w, uint64_t at_first, uint64_t at_second)
{
    for (unsigned idle = 0, node = 1; idle < 3; node = 3 - node) {
        struct member *m = &w->members[node];
        uint64_t before = topics_at(w, node);
        fake_env_advance(&m->env, 0);
        bool has_received = carry(w, 3 - node, node);
        if (!has_received) {
            end_turn(m);
        }
        uint64_t now = topics_at(w, node);
        CHECK(now <= before + TOPICS_IN_A_TURN && before <= now + TOPICS_IN_A_TURN);
        idle = has_received || timers_next_due_us(&m->env.timers) <= m->env.now_us ? 0 : idle + 1;
    }
    CHECK_EQ(topics_at(w, 1), at_first);
    CHECK_EQ(topics_at(w, 2), at_second);
}

/* The second node hears of all topics in one message, as it would from an older build. */
static struct world *start_with_topics(struct listener *l)
{
    struct world *w = world_start(2);
    *l = (struct listener){.node = 1};
    for (uint32_t i = 0; i < TOPICS; i++) {
        pubsub_subscribe(w->members[1].pubsub, &l->subscriber, topic_numbered(&i));
    }
    check_topics_come_to(w, TOPICS, TOPICS);
    return w;
}

TEST(a_subscriber_is_free_at_once_and_its_topics_go_later)
{
    struct listener l;
    struct world *w = start_with_topics(&l);
    struct publication reset = {.waiter.done = on_waited};
    leave(w, &l);
    CHECK(!subscriber_is_active(&l.subscriber) && topics_at(w, 1) >= TOPICS - TOPICS_IN_A_TURN);
    CHECK(pubsub_wait(w->members[1].pubsub, &reset.waiter));
    subscribe(w, &l, 1);
    end_turn(&w->members[1]);
    CHECK(carry(w, 1, 2) && !reset.is_done);
    check_topics_come_to(w, 1, 1);
    CHECK(reset.is_confirmed);
    leave(w, &l);
    world_stop(w);
}

TEST(a_node_is_forgotten_and_greets_in_pieces)
{
    struct listener l;
    struct world *w = start_with_topics(&l);
    cut(w, 1, 2);
    CHECK(topics_at(w, 2) >= TOPICS - TOPICS_IN_A_TURN);
    check_topics_come_to(w, TOPICS, 0);
    dial(w, 1, 2);
    CHECK(w->members[1].ends[2].sent.size < TOPICS * sizeof(uint32_t));
    check_topics_come_to(w, TOPICS, TOPICS);
    leave(w, &l);
    world_stop(w);
}

TEST(topics_may_go_while_a_node_is_forgotten_and_greeted)
{
    struct listener l;
    struct world *w = start_with_topics(&l);
    w->members[1].pubsub->work_queue.steps = PUBSUB_TURN_STEPS / 2;
    cut(w, 1, 2);
    dial(w, 1, 2);
    CHECK(w->members[1].pubsub->unforgotten != NULL);
    for (uint32_t i = 100; i < TOPICS - 100; i++) {
        pubsub_unsubscribe(w->members[1].pubsub, &l.subscriber, topic_numbered(&i));
    }
    check_topics_come_to(w, 200, 200);
    leave(w, &l);
    world_stop(w);
}

static void check_deliveries_from(uint32_t publisher)
{
    static struct listener listeners[LISTENERS];
    struct world *w = world_start(2);
    const struct publication *last = NULL;
    for (size_t i = 0; i < LISTENERS; i++) {
        subscribe(w, &listeners[i], 1);
    }
    rest(w);
    for (size_t i = 0; i < MESSAGES; i++) {
        last = publish(w, publisher);
    }
    for (uint32_t turns = 1; listeners[0].count < MESSAGES; turns++) {
        CHECK(!last->is_done && turns < MESSAGES);
        end_turn(&w->members[2]);
        if (!carry(w, 2, 1)) {
            end_turn(&w->members[1]);
        }
        (void)carry(w, 1, 2);
        CHECK(listeners[0].count * LISTENERS <= turns * DELIVERIES_IN_A_TURN);
    }
    rest(w);
    CHECK(last->is_confirmed);
    for (struct listener *l = listeners; l < listeners + LISTENERS; l++) {
        CHECK_EQ(l->count, MESSAGES);
        for (size_t i = 0; i < MESSAGES; i++) {
            CHECK_EQ(l->got[i], i);
        }
        leave(w, l);
    }
    world_stop(w);
}

TEST(many_deliveries_take_several_turns_and_the_publisher_waits)
{
    check_deliveries_from(1);
    check_deliveries_from(2);
}

TEST(a_new_process_gets_no_acknowledgement_of_the_old_one)
{
    struct world *w = world_start(2);
    w->members[2].is_busy = true;
    rest(w);
    (void)publish(w, 1);
    carry_all(w, 0);
    kill_node(w, 1);
    start_node(w, 1);
    dial(w, 2, 1);
    CHECK(carry(w, 2, 1));
    const struct publication *unheard = publish(w, 1);
    w->members[2].is_busy = false;
    carry_all(w, 2);
    CHECK(!unheard->is_done);
    world_stop(w);
}

TEST(the_work_queue_is_bounded)
{
    static const uint8_t text[MIB] = {0};
    struct world *w = world_start(1);
    struct pubsub *p = w->members[1].pubsub;
    struct listener l;
    subscribe(w, &l, 1);
    for (size_t i = 0; i < PUBSUB_WORK_QUEUE_BYTES / sizeof text + 8; i++) {
        pubsub_publish(p, CHANNEL, bytes_of(text, sizeof text));
    }
    pubsub_flush(p);
    CHECK(p->work_queue.bytes > 0 && p->work_queue.bytes <= PUBSUB_WORK_QUEUE_BYTES &&
          !l.is_dropped);
    leave(w, &l);
    world_stop(w);
}
