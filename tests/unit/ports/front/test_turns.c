/* These tests give a server more work than fits into a turn (SERVER-24, PUBSUB-9). */
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "gateway/session/internal.h"
#include "security/acl/acl_world.h"
#include "server_world.h"

#define NAMES 8000u
#define NAMES_IN_A_TURN 2500u
#define PINGS 10000u
#define PONG "+PONG\r\n"

static struct scene s;
static struct caller a;
static struct session *session; /* of `a` */
static struct pubsub *pubsub;

static void take_turn(void *owner)
{
    (void)owner;
    front_resume(&s.front);
    pubsub_flush(pubsub);
    front_flush(&s.front);
}

/* Takes the turns that the node asks for. */
static void rest(void)
{
    struct fake_env *env = &s.below.env;
    do {
        fake_env_advance(env, 0);
        take_turn(NULL);
        fake_net_run(&s.net, SCENE_STEPS_MAX);
    } while (timers_next_due_us(&env->timers) <= env->now_us);
}

static void start(void)
{
    static const uint32_t level = LEVEL_NEWEST;
    scene_start(&s);
    pubsub = pubsub_create(&(struct pubsub_options){
        .events = server_pubsub_events(),
        .env = &s.below.env.base,
        .node = 1,
        .node_count = 1,
        .level = &level,
    });
    s.server.facts.pubsub = pubsub;
    s.below.env.base.turn = take_turn;
    server_set_level(&s.server, level, level);
    caller_start(&a, &s);
    session = last_session(&s);
}

static void stop(void)
{
    caller_leave(&a);
    rest();
    CHECK(pubsub_has_room(pubsub, LIMIT_SUBSCRIPTIONS, LIMIT_SUBSCRIPTIONS_BYTES));
    pubsub_stop(pubsub);
    scene_stop(&s);
    pubsub_destroy(pubsub);
}

/* Unlike say(), this does not end the turn. */
static void feed(struct session *to, const char *text)
{
    struct env_conn *conn = connection_of(&to->link)->conn;
    conn->events->read(conn, bytes_of_text(text));
}

static void feed_subscribe(void)
{
    char text[64];
    (void)snprintf(text, sizeof text, "*%u\r\n$9\r\nSUBSCRIBE\r\n", NAMES + 1);
    feed(session, text);
    for (unsigned i = 0; i < NAMES; i++) {
        (void)snprintf(text, sizeof text, "$4\r\n%04u\r\n", i);
        feed(session, text);
    }
}

static void check_confirmations(const char *word, bool is_rising, const char *then)
{
    struct buf wanted;
    buf_init(&wanted, SIZE_MAX / 2);
    for (unsigned i = 0; i < NAMES; i++) {
        resp_write_array(&wanted, 3);
        resp_write_bulk_text(&wanted, word);
        buf_printf(&wanted, "$4\r\n%04u\r\n:%u\r\n", i, is_rising ? i + 1 : NAMES - i - 1);
    }
    buf_append_text(&wanted, then);
    rest();
    CHECK(bytes_equal(buf_bytes(&a.got), buf_bytes(&wanted)));
    buf_clear(&a.got, 0);
    buf_deinit(&wanted);
}

TEST(bursts_take_turns)
{
    struct caller b;
    start();
    caller_start(&b, &s);
    for (unsigned i = 0; i < 3 * PINGS; i++) {
        feed(session, "PING\r\n");
    }
    feed(last_session(&s), "PING\r\n");
    for (uint64_t turns = 1; turns <= 3; turns++) {
        take_turn(NULL);
        CHECK(s.below.stats.commands_processed < turns * PINGS);
    }
    CHECK(connection_has_unrun_input(connection_of(&session->link)) &&
          !connection_has_unrun_input(last_connection(&s)));
    rest();
    CHECK_EQ(a.got.size, strlen(PONG) * 3 * PINGS);
    caller_leave(&b);
    stop();
}

TEST(a_turn_writes_to_a_bounded_number_of_clients)
{
    static struct caller callers[2 * SERVER_TURN_WRITES];
    const size_t count = sizeof callers / sizeof callers[0];
    start();
    for (size_t i = 0; i < count; i++) {
        caller_start(&callers[i], &s);
    }
    list_each(link, &s.server.sessions) {
        feed(container_of(link, struct session, link), "PING\r\n");
    }
    take_turn(NULL);
    CHECK_EQ(s.below.stats.output_bytes, SERVER_TURN_WRITES * strlen(PONG));
    rest();
    CHECK_EQ(s.below.stats.output_bytes, (count + 1) * strlen(PONG));
    for (size_t i = 0; i < count; i++) {
        caller_leave(&callers[i]);
    }
    stop();
}

TEST(a_subscriber_with_much_output_is_written_to_first)
{
    static struct caller callers[SERVER_TURN_WRITES];
    static const uint8_t text[256 * KIB] = {0};
    struct topic_name channel = {TOPIC_CHANNEL, bytes_of_text("c")};
    start();
    say(&a, "SUBSCRIBE c\r\n");
    for (size_t i = 0; i < SERVER_TURN_WRITES; i++) {
        caller_start(&callers[i], &s);
    }
    for (struct list *link = s.server.sessions.prev; link != &session->link; link = link->prev) {
        feed(container_of(link, struct session, link), "PING\r\n");
    }
    pubsub_publish(pubsub, channel, bytes_of(text, sizeof text));
    pubsub_publish(pubsub, channel, channel.name);
    take_turn(NULL);
    CHECK(s.below.stats.output_bytes >= sizeof text);
    rest();
    for (size_t i = 0; i < SERVER_TURN_WRITES; i++) {
        caller_leave(&callers[i]);
    }
    stop();
}

TEST(a_stopping_node_delivers_its_backlog)
{
    const char *frame = "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nc\r\n";
    struct topic_name channel = {TOPIC_CHANNEL, bytes_of_text("c")};
    const size_t count = 100000;
    start();
    say(&a, "SUBSCRIBE c\r\n");
    (void)heard(&a);
    for (size_t i = 0; i < count; i++) {
        pubsub_publish(pubsub, channel, channel.name);
    }
    CHECK(!pubsub_has_reached(pubsub, pubsub_ticket(pubsub)));
    front_stop(&s.front);
    rest();
    CHECK_EQ(a.got.size, count * strlen(frame));
    CHECK(front_is_stopped(&s.front));
    stop();
}

TEST(subscriptions_change_in_pieces)
{
    start();
    feed_subscribe();
    CHECK(pubsub_topic_count(pubsub, TOPIC_CHANNEL) <= NAMES_IN_A_TURN);
    CHECK(pubsub_has_room(pubsub, LIMIT_SUBSCRIPTIONS - NAMES, 0));
    CHECK(!pubsub_has_room(pubsub, LIMIT_SUBSCRIPTIONS - NAMES + 1, 0));
    check_confirmations("subscribe", true, "");
    feed(session, "UNSUBSCRIBE\r\nPING\r\n");
    CHECK(pubsub_topic_count(pubsub, TOPIC_CHANNEL) >= NAMES - NAMES_IN_A_TURN);
    check_confirmations("unsubscribe", false, PONG);
    CHECK_EQ(s.below.stats.commands_processed, 3u);
    stop();
}

TEST(a_subscribe_ends_with_the_right_to_its_remaining_names)
{
    struct users users = {0};
    start();
    feed_subscribe();
    (void)add_user(&users, "default", "on nopass &[0-6]* +@all");
    acl_install(&s.server.acl, &users, s.server.acl.version + 1);
    CHECK(session->is_closing);
    stop();
}

TEST(what_follows_a_reset_does_not_count_its_subscriptions)
{
    start();
    feed_subscribe();
    check_confirmations("subscribe", true, "");
    feed(session, "RESET\r\nPUBLISH 7999 x\r\n");
    rest();
    CHECK_TEXT(heard(&a), "+RESET\r\n:0\r\n");
    stop();
}

TEST(unsubscribing_does_not_overtake_the_backlog)
{
    const char *frame = "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nc\r\n";
    const char *end = "*3\r\n$11\r\nunsubscribe\r\n$1\r\nc\r\n:0\r\n";
    struct topic_name channel = {TOPIC_CHANNEL, bytes_of_text("c")};
    size_t count = 0;
    start();
    say(&a, "SUBSCRIBE c\r\n");
    (void)heard(&a);
    for (; pubsub_has_reached(pubsub, pubsub_ticket(pubsub)); count++) {
        pubsub_publish(pubsub, channel, channel.name);
    }
    feed(session, "UNSUBSCRIBE\r\n");
    rest();
    CHECK_EQ(a.got.size, count * strlen(frame) + strlen(end));
    stop();
}

#define MESSAGE(type, channel, text)                                                               \
    type "3\r\n$7\r\nmessage\r\n$1\r\n" channel "\r\n$1\r\n" text "\r\n"

static void publish(const char *channel, const char *text)
{
    pubsub_publish(pubsub,
                   (struct topic_name){TOPIC_CHANNEL, bytes_of_text(channel)},
                   bytes_of_text(text));
}

/* Both callers subscribe to c and d, and only `a` to e. Returns the session of b. */
static struct session *start_two_subscribers(struct caller *b)
{
    start();
    caller_start(b, &s);
    say(&a, "SUBSCRIBE c d e\r\n");
    say(b, "HELLO 3\r\nSUBSCRIBE c d\r\n");
    (void)heard(&a);
    (void)heard(b);
    return last_session(&s);
}

TEST(bundles_keep_the_order_of_all_topics_in_both_protocols)
{
    static struct caller b;
    (void)start_two_subscribers(&b);
    publish("c", "1");
    publish("c", "2");
    publish("d", "3");
    publish("e", "4");
    publish("c", "5");
    rest();
    CHECK_TEXT(heard(&a),
               MESSAGE("*", "c", "1") MESSAGE("*", "c", "2") MESSAGE("*", "d", "3")
                   MESSAGE("*", "e", "4") MESSAGE("*", "c", "5"));
    CHECK_TEXT(heard(&b),
               MESSAGE(">", "c", "1") MESSAGE(">", "c", "2") MESSAGE(">", "d", "3")
                   MESSAGE(">", "c", "5"));
    caller_leave(&b);
    stop();
}

TEST(no_command_of_a_subscriber_overtakes_a_bundle)
{
    static struct caller b;
    struct session *of_b = start_two_subscribers(&b);
    feed(of_b, "PUBLISH c 1\r\n");
    publish("c", "2");
    feed(of_b, "RESET\r\n");
    rest();
    CHECK_TEXT(heard(&b), MESSAGE(">", "c", "1") ":2\r\n" MESSAGE(">", "c", "2") "+RESET\r\n");
    caller_leave(&b);
    stop();
}

TEST(a_bundle_is_not_for_a_newcomer_and_ends_with_its_topic)
{
    static struct caller b;
    static struct caller newcomer;
    struct session *of_b = start_two_subscribers(&b);
    caller_start(&newcomer, &s);
    publish("c", "1");
    feed(last_session(&s), "SUBSCRIBE c\r\n");
    publish("d", "2");
    publish("c", "3");
    publish("d", "4");
    session_close(session);
    session_close(of_b);
    CHECK_EQ(pubsub_topic_count(pubsub, TOPIC_CHANNEL), 1u);
    rest();
    CHECK_TEXT(heard(&newcomer),
               "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n" MESSAGE("*", "c", "3"));
    caller_leave(&newcomer);
    caller_leave(&b);
    stop();
}
