#include "base/limits.h"
#include "messaging/pubsub/pubsub_world.h"

TEST(without_faults_nobody_is_dropped)
{
    struct world *w = world_start(3);
    struct listener l;
    subscribe(w, &l, 3);
    for (uint32_t i = 0; i < 9; i++) {
        const struct publication *p = publish(w, 1 + i % 3);
        CHECK(!p->is_done);
        rest(w);
        CHECK(p->is_confirmed);
    }
    CHECK(!l.is_dropped);
    CHECK_EQ(l.count, 9u);
    CHECK_EQ(pubsub_audience(w->members[1].pubsub, CHANNEL).receivers, 1u);
    leave(w, &l);
    rest(w);
    CHECK_EQ(pubsub_topic_count(w->members[1].pubsub, TOPIC_CHANNEL), 0u);
    world_stop(w);
}

TEST(a_node_alone_waits_for_nobody)
{
    struct world *w = world_start(1);
    CHECK(publish(w, 1)->is_confirmed);
    world_stop(w);
}

TEST(a_silent_node_delays_only_the_first_message_and_by_less_than_100_ms)
{
    struct world *w = world_start(3);
    const struct publication *p = publish(w, 1);
    uint64_t waited_ms = 0;
    for (carry_all(w, 3); !p->is_done; waited_ms++) {
        pass_time(w, 1);
    }
    CHECK(p->is_confirmed && waited_ms >= PUBSUB_LATE_MS && waited_ms < 100);
    p = publish(w, 1);
    carry_all(w, 3);
    CHECK(p->is_confirmed);
    rest(w);
    p = publish(w, 1);
    carry_all(w, 3);
    CHECK(!p->is_done); /* It has caught up, so it is waited for again. */
    world_stop(w);
}

TEST(without_a_majority_a_message_is_not_confirmed)
{
    struct world *w = world_start(3);
    cut(w, 1, 2);
    CHECK(pubsub_has_majority(w->members[1].pubsub));
    cut(w, 1, 3);
    CHECK(!pubsub_has_majority(w->members[1].pubsub));
    const struct publication *p = publish(w, 1);
    pass_time(w, TIMEOUT_MS - PUBSUB_TICK_MS);
    CHECK(!p->is_done);
    pass_time(w, PUBSUB_TICK_MS);
    CHECK(p->is_done && !p->is_confirmed);
    world_stop(w);
}

TEST(only_counted_nodes_make_a_majority)
{
    struct world *w = world_start(5);
    struct pubsub *pubsub = w->members[1].pubsub;
    cut(w, 1, 2);
    cut(w, 1, 3);
    CHECK(pubsub_has_majority(pubsub));
    pubsub_count_node(pubsub, 5, false);
    pubsub_count_node(pubsub, 5, false);
    CHECK(!pubsub_has_majority(pubsub));
    const struct publication *p = publish(w, 1);
    rest(w);
    CHECK(!p->is_done);
    pubsub_count_node(pubsub, 2, false);
    CHECK(pubsub_has_majority(pubsub));
    rest(w);
    CHECK(p->is_confirmed);
    world_stop(w);
}

TEST(a_node_that_joins_later_hears_and_is_heard)
{
    struct world *w = world_start(1);
    struct listener old;
    struct listener new;
    subscribe(w, &old, 1);
    for (w->count = 2; w->count <= 3; w->count++) {
        for (uint32_t other = 1; other < w->count; other++) {
            buf_init(&w->members[w->count].ends[other].sent, SIZE_MAX / 2);
            buf_init(&w->members[other].ends[w->count].sent, SIZE_MAX / 2);
        }
        start_node(w, w->count);
    }
    w->count = 3;
    connect_all(w);
    subscribe(w, &new, 3);
    rest(w);
    (void)publish(w, 1);
    (void)publish(w, 3);
    rest(w);
    CHECK(old.count == 2 && new.count == 2 && !old.is_dropped && !new.is_dropped);
    CHECK_EQ(pubsub_audience(w->members[1].pubsub, CHANNEL).receivers, 2);
    leave(w, &old);
    leave(w, &new);
    world_stop(w);
}

TEST(a_third_node_tells_of_a_message_across_a_partition)
{
    struct world *w = world_start(3);
    struct listener l;
    cut(w, 1, 3);
    subscribe(w, &l, 3);
    (void)publish(w, 2);
    rest(w);
    CHECK(!l.is_dropped);
    (void)publish(w, 1);
    rest(w);
    pass_grace(w);
    CHECK(l.is_dropped);
    leave(w, &l);
    world_stop(w);
}

TEST(the_messages_of_a_process_are_told_of_although_it_has_restarted)
{
    struct world *w = world_start(3);
    struct listener l;
    cut(w, 1, 3);
    subscribe(w, &l, 3);
    const struct publication *p = publish(w, 1);
    carry_all(w, 0);
    CHECK(p->is_confirmed);
    kill_node(w, 1);
    start_node(w, 1);
    dial(w, 1, 3);
    dial(w, 1, 2);
    rest(w);
    CHECK(l.is_dropped);
    leave(w, &l);
    world_stop(w);
}

TEST(old_messages_drop_nobody_on_a_node_that_has_restarted)
{
    struct world *w = world_start(3);
    struct listener l;
    (void)publish(w, 1);
    rest(w);
    kill_node(w, 3);
    start_node(w, 3);
    dial(w, 2, 3);
    rest(w);
    subscribe(w, &l, 3);
    dial(w, 1, 3);
    rest(w);
    CHECK(!l.is_dropped);
    leave(w, &l);
    world_stop(w);
}

TEST(a_malformed_message_drops_the_subscribers)
{
    struct world *w = world_start(3);
    struct listener l;
    subscribe(w, &l, 2);
    CHECK_EQ(channels_received(&w->members[2].channels, MESSAGE_PUBSUB, 1, bytes_of_text("\15")),
             STATUS_MALFORMED);
    CHECK(l.is_dropped);
    leave(w, &l);
    world_stop(w);
}

TEST(the_bytes_on_the_wire_stay_as_they_are)
{
    static const char golden[] = "\15\0\2\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
                                 "\2\0\4\0\0\0\1\0\0\0news"
                                 "\1\0\4\0\0\0\1\0\0\0news\0";
    static const char tally[] = "\3\0\1\0\0\0\1\0\0\0\1\0\0\0\0\0\0\0";
    struct world *w = world_start_at(3, LEVEL_FAREWELL - 1);
    struct listener l;
    subscribe(w, &l, 1);
    (void)publish(w, 1);
    pass_time(w, 0);
    const struct buf *sent = &w->members[1].ends[2].sent;
    CHECK_BYTES(bytes_of(sent->data + 8, sent->size - 8), bytes_of(golden, sizeof golden - 1));
    carry_all(w, 0);
    pass_time(w, PUBSUB_TICK_MS);
    sent = &w->members[2].ends[3].sent;
    CHECK_BYTES(bytes_of(sent->data + 26, sent->size - 26), bytes_of(tally, sizeof tally - 1));
    leave(w, &l);
    world_stop(w);
}

TEST(the_latest_event_flags_reach_every_node)
{
    struct world *w = world_start(3);
    cut(w, 1, 3);
    for (uint64_t flags = 2; flags >= 1; flags--) {
        pubsub_share_event_flags(w->members[1].pubsub, (uint32_t)flags);
        rest(w);
        CHECK_EQ(w->members[3].event_flags, flags);
    }
    world_stop(w);
}

TEST(topics_that_keyspace_notifications_reach)
{
    static const struct {
        enum topic_kind kind;
        bool is_reached;
        const char *name;
    } cases[] = {
        {TOPIC_CHANNEL, true, "__keyspace@0__:"},
        {TOPIC_CHANNEL, true, "__keyevent@1__:del"},
        {TOPIC_CHANNEL, false, "*"},
        {TOPIC_CHANNEL, false, "__redis__:invalidate"},
        {TOPIC_SHARD_CHANNEL, false, "__keyevent@1__:del"},
        {TOPIC_PATTERN, true, "*"},
        {TOPIC_PATTERN, true, "__key[se]*"},
        {TOPIC_PATTERN, true, "_\\_keyspace@0__:a"},
        {TOPIC_PATTERN, true, "__keyspace@*"},
        {TOPIC_PATTERN, false, "news.*"},
        {TOPIC_PATTERN, false, ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct topic_name topic = {cases[i].kind, bytes_of_text(cases[i].name)};
        CHECK_EQ(topic_is_of_keys(topic), cases[i].is_reached);
    }
}

TEST(a_costly_key_event_drops_only_subscribers_of_key_events)
{
    static uint8_t channel[LIMIT_KEY_BYTES] = PUBSUB_KEYSPACE;
    uint8_t costly[LIMIT_PATTERN_BYTES];
    memset(channel + strlen(PUBSUB_KEYSPACE), 'a', sizeof channel - strlen(PUBSUB_KEYSPACE));
    memset(costly, 'a', sizeof costly);
    costly[0] = '*';
    costly[sizeof costly - 1] = 'b';
    struct bytes patterns[] = {bytes_of(costly, sizeof costly), bytes_of_text("news.*")};
    struct listener listeners[2] = {{.node = 1}, {.node = 1}};
    struct world *w = world_start(1);
    struct pubsub *p = w->members[1].pubsub;
    for (size_t i = 0; i < 2; i++) {
        struct topic_name pattern = {TOPIC_PATTERN, patterns[i]};
        pubsub_subscribe(p, &listeners[i].subscriber, pattern);
    }
    (void)pubsub_deliver_here(p,
                              bytes_of(channel, sizeof channel),
                              bytes_of_text("set"),
                              bytes_of_text("k"));
    CHECK(listeners[0].is_dropped && !listeners[1].is_dropped);
    for (size_t i = 0; i < 2; i++) {
        leave(w, &listeners[i]);
    }
    world_stop(w);
}
