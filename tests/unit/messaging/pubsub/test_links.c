/* Tests who stays subscribed, and who must not, when links come and go. */
#include "messaging/pubsub/pubsub_world.h"

static void notice_end(struct world *w, uint32_t node)
{
    for (uint32_t other = 1; other <= w->count; other++) {
        close_end(w, other, node);
    }
}

/* Nothing that the node has sent arrives any more. */
static void lose_power(struct world *w, uint32_t node)
{
    kill_node(w, node);
    for (uint32_t other = 1; other <= w->count; other++) {
        buf_clear(&w->members[node].ends[other].sent, SIZE_MAX);
    }
}

static void link_to_all(struct world *w, uint32_t node)
{
    for (uint32_t other = 1; other <= w->count; other++) {
        if (other != node) {
            dial(w, node, other);
        }
    }
    rest(w);
}

static void drain(struct world *w, uint32_t from, uint32_t to)
{
    pass_time(w, 0);
    while (carry(w, from, to)) {
    }
}

static void talk(struct world *w, uint32_t a, uint32_t b)
{
    for (unsigned i = 0; i < 3; i++) {
        drain(w, a, b);
        drain(w, b, a);
    }
}

static void finish(struct world *w, struct listener *l)
{
    leave(w, l);
    world_stop(w);
}

TEST(a_subscriber_stays_while_the_others_restart_in_turn)
{
    for (uint32_t count = 2; count <= NODES_MAX; count++) {
        struct world *w = world_start(count);
        struct listener l;
        subscribe(w, &l, 1);
        for (uint32_t i = 0; i < 12; i++) {
            uint32_t node = 2 + i % (count - 1);
            (void)publish(w, node);
            stop_node(w, node);
            carry_all(w, 0);
            notice_end(w, node);
            (void)publish(w, 1);
            start_node(w, node);
            link_to_all(w, node);
        }
        pass_grace(w);
        CHECK(!l.is_dropped);
        CHECK_EQ(l.count, w->published);
        finish(w, &l);
    }
}

TEST(a_death_drops_only_those_who_lack_a_message)
{
    for (unsigned is_missed = 0; is_missed < 2; is_missed++) {
        struct world *w = world_start(3);
        struct listener l;
        subscribe(w, &l, 3);
        (void)publish(w, 1);
        carry_all(w, is_missed != 0 ? 3 : 0);
        lose_power(w, 1);
        rest(w);
        notice_end(w, 1);
        pass_grace(w);
        CHECK_EQ(l.is_dropped, is_missed != 0);
        finish(w, &l);
    }
}

TEST(below_the_level_each_lost_link_drops)
{
    struct world *w = world_start_at(3, LEVEL_FAREWELL - 1);
    struct listener l;
    subscribe(w, &l, 3);
    cut(w, 1, 3);
    CHECK(l.is_dropped);
    finish(w, &l);
}

TEST(a_node_that_is_cut_off_drops_although_all_were_idle)
{
    struct world *w = world_start(3);
    struct listener l;
    subscribe(w, &l, 3);
    cut(w, 1, 3);
    rest(w);
    CHECK(!l.is_dropped);
    cut(w, 2, 3);
    rest(w);
    CHECK(l.is_dropped);
    finish(w, &l);
}

TEST(an_introduction_repeats_only_what_has_not_arrived)
{
    struct world *w = world_start(3);
    struct listener l;
    subscribe(w, &l, 3);
    (void)publish(w, 1);
    rest(w);
    cut(w, 1, 3);
    (void)publish(w, 1);
    rest(w);
    dial(w, 1, 3);
    rest(w);
    pass_grace(w);
    CHECK(!l.is_dropped && l.count == 2 && l.got[1] == 1);
    finish(w, &l);
}

TEST(an_introduction_that_cannot_repeat_a_message_drops)
{
    static const uint8_t large[PUBSUB_RECENT_BYTES] = {0};
    for (unsigned way = 0; way < 3; way++) {
        struct world *w = world_start(3);
        struct listener l;
        subscribe(w, &l, 3);
        cut(w, 1, 3);
        (void)publish(w, 1);
        if (way == 0) {
            fake_env_advance(&w->members[1].env, 2 * (uint64_t)PUBSUB_GRACE_MS);
        }
        /* One message is too large, or several are too many. */
        for (unsigned i = 0; i < way * way; i++) {
            pubsub_publish(w->members[1].pubsub, CHANNEL, bytes_of(large, sizeof large / way));
        }
        dial(w, 1, 3);
        talk(w, 1, 3);
        CHECK(l.is_dropped && l.count == 0);
        finish(w, &l);
    }
}

TEST(a_node_that_returns_may_publish_before_it_is_linked_to_all)
{
    struct world *w = world_start(3);
    struct listener l;
    subscribe(w, &l, 3);
    lose_power(w, 1);
    start_node(w, 1);
    dial(w, 1, 2);
    rest(w);
    const struct publication *p = publish(w, 1);
    rest(w);
    CHECK(p->is_confirmed);
    dial(w, 1, 3);
    rest(w);
    pass_grace(w);
    CHECK(!l.is_dropped && l.count == 1);
    finish(w, &l);
}

TEST(a_late_tally_of_an_ended_process_drops_nobody)
{
    struct world *w = world_start(3);
    struct listener l;
    subscribe(w, &l, 3);
    (void)publish(w, 1);
    carry_all(w, 0);
    stop_node(w, 1);
    start_node(w, 1);
    dial(w, 1, 3);
    talk(w, 1, 3);
    rest(w);
    pass_grace(w);
    CHECK(!l.is_dropped && l.count == 1);
    finish(w, &l);
}

/* Both nodes that have had the message come back, and know nothing of it. */
TEST(a_node_that_has_restarted_is_no_witness_by_itself)
{
    struct world *w = world_start(3);
    struct listener l;
    subscribe(w, &l, 3);
    cut(w, 1, 3);
    const struct publication *p = publish(w, 1);
    talk(w, 1, 2);
    CHECK(p->is_confirmed);
    for (uint32_t node = 1; node <= 2; node++) {
        lose_power(w, node);
    }
    for (uint32_t node = 1; node <= 2; node++) {
        start_node(w, node);
        dial(w, node, 3);
        talk(w, node, 3);
    }
    rest(w);
    CHECK(l.is_dropped);
    finish(w, &l);
}

/* The message has reached node 2, which dies at once. Nodes 3 and 4 get no sign of it at first. */
static const struct publication *publish_to_one_who_forgets(struct world *w, struct listener *l)
{
    subscribe(w, l, 5);
    rest(w);
    cut(w, 1, 5);
    cut(w, 1, 4);
    cut(w, 1, 3);
    const struct publication *p = publish(w, 1);
    talk(w, 1, 2);
    lose_power(w, 2);
    start_node(w, 2);
    dial(w, 2, 5);
    talk(w, 2, 5);
    talk(w, 5, 3);
    talk(w, 5, 4);
    return p;
}

TEST(an_acknowledgement_ends_with_its_process)
{
    struct world *w = world_start(5);
    struct listener l;
    const struct publication *p = publish_to_one_who_forgets(w, &l);
    dial(w, 1, 3);
    talk(w, 1, 3);
    lose_power(w, 3);
    close_end(w, 5, 3);
    close_end(w, 1, 3);
    close_end(w, 1, 2);
    rest(w);
    pass_grace(w);
    CHECK(!l.is_dropped && l.count == 0);
    CHECK(p->is_done && !p->is_confirmed);
    finish(w, &l);
}

/* Node 3 answers the poll about node 2 over a link that it has had all the time. */
TEST(a_poll_tells_the_publisher_of_a_restart)
{
    struct world *w = world_start(5);
    struct listener l;
    subscribe(w, &l, 5);
    rest(w);
    cut(w, 1, 5);
    cut(w, 1, 4);
    lose_power(w, 2);
    start_node(w, 2);
    dial(w, 2, 5);
    talk(w, 2, 5);
    talk(w, 5, 3);
    const struct buf *sent = &w->members[3].ends[1].sent;
    static const char tally[] = "\5\0\2\0\0\0\2\0\0\0\0\0\0\0\0\0\0\0\6\0\0\0\0\0\0\0";
    CHECK(sent->size > 26);
    CHECK_BYTES(bytes_of(sent->data + 26, sent->size - 26), bytes_of(tally, sizeof tally - 1));
    finish(w, &l);
}

TEST(a_majority_needs_most_of_the_voters)
{
    struct world *w = world_start(5);
    struct pubsub *pubsub = w->members[1].pubsub;
    pubsub_set_voter(pubsub, 2, false);
    pubsub_set_voter(pubsub, 3, false);
    cut(w, 1, 4);
    CHECK(pubsub_has_majority(pubsub));
    cut(w, 1, 5);
    CHECK(!pubsub_has_majority(pubsub));
    const struct publication *p = publish(w, 1);
    rest(w);
    CHECK(!p->is_done);
    world_stop(w);
}

TEST(a_start_number_that_is_used_again_hides_no_message)
{
    for (uint32_t to = 2; to <= 3; to++) {
        struct world *w = world_start(3);
        struct listener l;
        (void)publish(w, 1);
        (void)publish(w, 1);
        rest(w);
        subscribe(w, &l, 3);
        lose_power(w, 1);
        notice_end(w, 1);
        w->members[1].start_number--;
        start_node(w, 1);
        dial(w, 1, to);
        rest(w);
        const struct publication *p = publish(w, 1);
        rest(w);
        CHECK(p->is_confirmed && l.is_dropped);
        finish(w, &l);
    }
}

TEST(an_introduction_without_the_tally_of_its_sender_is_malformed)
{
    static const uint8_t introduction[18] = {13, 1};
    struct world *w = world_start(3);
    struct bytes message = bytes_of(introduction, sizeof introduction);
    CHECK_EQ(channels_received(&w->members[2].channels, MESSAGE_PUBSUB, 1, message),
             STATUS_MALFORMED);
    world_stop(w);
}

TEST(among_many_nodes_a_tally_waits_but_comes)
{
    for (unsigned is_voter = 0; is_voter < 2; is_voter++) {
        struct world *w = world_start(3);
        struct listener l;
        subscribe(w, &l, 3);
        rest(w);
        pubsub_count_node(w->members[2].pubsub, LIMIT_NODES, false);
        pubsub_set_voter(w->members[2].pubsub, 2, is_voter != 0);
        cut(w, 1, 3);
        (void)publish(w, 1);
        carry_all(w, 0);
        unsigned ms = 0;
        for (; w->members[2].ends[3].sent.size == 0 && ms < 10000; ms += PUBSUB_TICK_MS) {
            pass_time(w, PUBSUB_TICK_MS);
        }
        CHECK_EQ(ms, is_voter != 0 ? 340 : 2580);
        rest(w);
        pass_grace(w);
        CHECK(l.is_dropped);
        finish(w, &l);
    }
}

/* Returns the size of the introduction that follows one skipped message. */
static size_t bytes_after_gap(uint32_t earlier)
{
    struct world *w = world_start(3);
    struct end *e = &w->members[1].ends[3];
    struct listener l;
    subscribe(w, &l, 3);
    for (uint32_t i = 0; i <= earlier; i++) {
        e->is_full = i == earlier;
        (void)publish(w, 1);
        rest(w);
    }
    e->is_full = false;
    end_turn(&w->members[1]);
    size_t size = e->sent.size;
    rest(w);
    CHECK(!l.is_dropped && l.count == earlier + 1 && size > 0);
    leave(w, &l);
    world_stop(w);
    return size;
}

TEST(no_message_crosses_a_connection_twice)
{
    CHECK_EQ(bytes_after_gap(20), bytes_after_gap(0));
}
