/* These tests show what the ZooKeeper port does as time passes. */
#include "gateway/session/session.h"
#include "harness.h"
#include "node/zookeeper_world.h"

#define TIMEOUT_MS 30000
#define NO_REPLY 1
#define BYTES(text) bytes_of(text, sizeof(text) - 1)
#define ASK(c, opcode, body) ask(c, opcode, BYTES(body), 1)
#define PATH "\0\0\0\2/e"
#define ANY "\377\377\377\377"
#define AS_EPHEMERAL ANY "\0\0\0\1\0\0\0\37\0\0\0\5world\0\0\0\6anyone\0\0\0\1"
#define EPHEMERAL PATH AS_EPHEMERAL
#define LOGIN "\0\0\0\0\0\0\0\6digest\0\0\0\11default:p"
#define WRONG_LOGIN "\0\0\0\0\0\0\0\6digest\0\0\0\11default:q"
#define ERROR_BYTES 20u

static void append_request(struct buf *out, int32_t opcode, struct bytes body)
{
    size_t begin = jute_begin_packet(out);
    jute_put_i32(out, 1);
    jute_put_i32(out, opcode);
    buf_append_bytes(out, body);
    jute_end_packet(out, begin);
}

/* Sends a request so many times, and returns the error in the first packet that comes. */
static int32_t ask(struct caller *c, int32_t opcode, struct bytes body, unsigned times)
{
    struct buf out;
    buf_init(&out, SIZE_MAX / 2);
    for (unsigned i = 0; i < times; i++) {
        append_request(&out, opcode, body);
    }
    say(c, buf_bytes(&out));
    buf_deinit(&out);
    struct decoder d = decoder_of(buf_bytes(&c->got));
    (void)jute_i64(&d);
    (void)jute_i64(&d);
    int32_t error = jute_i32(&d);
    return d.has_failed ? NO_REPLY : error;
}

static struct caller owner; /* has the ephemeral node, and a persistent watch on it */
static struct caller other;

static struct world *start(void)
{
    struct world *w = world_start(NULL);
    caller_open(&owner, w, TIMEOUT_MS);
    CHECK_EQ(ASK(&owner, ZK_CREATE, EPHEMERAL), ZK_OK);
    CHECK_EQ(ASK(&owner, ZK_ADD_WATCH, PATH "\0\0\0\0"), ZK_OK);
    buf_clear(&owner.got, 0);
    return w;
}

static void stop(struct world *w)
{
    caller_leave(&owner);
    caller_leave(&other);
    world_stop(w);
}

static void ignore(struct router_request *request)
{
    (void)request;
}

static void hold_renewals(struct world *w, bool are_held)
{
    static struct router_request barrier = {.done = ignore};
    barrier.pipeline = &w->node->front.zookeeper->renewals.call.pipeline;
    if (are_held) {
        router_submit_barrier(w->node->router, &barrier);
    } else {
        router_end_barrier(w->node->router, &barrier);
    }
    settle(w);
}

TEST(a_session_lasts_for_its_timeout_after_the_last_packet)
{
    for (unsigned gap_ms = 850; gap_ms < 2000; gap_ms += 1000) {
        struct world *w = start();
        pass(w, gap_ms);
        CHECK_EQ(ASK(&owner, ZK_PING, ""), ZK_OK);
        pass(w, TIMEOUT_MS);
        caller_open(&other, w, TIMEOUT_MS);
        CHECK_EQ(ASK(&other, ZK_EXISTS, PATH "\0"), ZK_OK);
        pass(w, 1200);
        CHECK_EQ(ASK(&other, ZK_EXISTS, PATH "\0"), ZK_NO_NODE);
        CHECK(owner.conn == NULL);
        stop(w);
    }
}

TEST(replies_and_events_wait_for_a_renewal)
{
    struct world *w = start();
    hold_renewals(w, true);
    pass(w, TIMEOUT_MS / 5 + 900);
    caller_open(&other, w, TIMEOUT_MS);
    CHECK_EQ(ASK(&other, ZK_SET_DATA, PATH ANY ANY), ZK_OK);
    pass(w, 100);
    CHECK_EQ(owner.got.size, 0u);
    CHECK_EQ(ASK(&owner, ZK_PING, ""), NO_REPLY);
    hold_renewals(w, false);
    CHECK(owner.got.size > 2 * ERROR_BYTES);
    stop(w);
}

TEST(events_reach_an_idle_client_but_do_not_keep_a_silent_one)
{
    struct world *w = start();
    caller_open(&other, w, TIMEOUT_MS);
    for (int ms = 0; ASK(&other, ZK_SET_DATA, PATH ANY ANY) == ZK_OK; ms += 1000) {
        CHECK(ms <= TIMEOUT_MS * 3 / 2 + 1000);
        pass(w, 1000);
        CHECK(ms >= TIMEOUT_MS / 2 || owner.got.size > 0);
        buf_clear(&owner.got, 0);
    }
    stop(w);
}

TEST(a_watcher_that_reads_nothing_is_evicted_before_others_wait)
{
    struct world *w = start();
    struct server *s = &w->node->server;
    struct buf path;
    struct buf body;
    buf_init(&path, MIB);
    buf_init(&body, MIB);
    buf_printf(&path, "/%04000d", 0);
    jute_put_bytes(&body, buf_bytes(&path));
    buf_append_bytes(&body, BYTES(AS_EPHEMERAL));
    caller_open(&other, w, TIMEOUT_MS);
    CHECK_EQ(ask(&other, ZK_CREATE, buf_bytes(&body), 1), ZK_OK);
    body.size = sizeof(int32_t) + path.size;
    buf_append_bytes(&body, BYTES(ANY ANY));
    CHECK_EQ(ASK(&owner, ZK_ADD_WATCH, "\0\0\0\1/\0\0\0\1"), ZK_OK);
    w->net.socket_bytes = 64 * KIB;
    env_conn_pause(owner.conn);
    for (unsigned i = 0; s->session_count == 2; i++) {
        CHECK(i < 200);
        CHECK_EQ(ask(&other, ZK_SET_DATA, buf_bytes(&body), 10), ZK_OK);
        pass(w, WORLD_STEP_MS);
    }
    buf_deinit(&path);
    buf_deinit(&body);
    stop(w);
}

/* Raises the limit, and returns a setData with so much data. */
static struct buf large_packet(struct world *w, uint32_t size)
{
    struct buf out = buf_empty(BUF_UNBOUNDED);
    w->node->front.zookeeper->packet_bytes_max = 2 * size;
    w->node->server.options.buffer_memory = (uint64_t)8 * size;
    append_request(&out, ZK_SET_DATA, BYTES(PATH));
    jute_put_i32(&out, (int32_t)size);
    memset(encoder_append(&out, size).at, 'x', size);
    jute_put_i32(&out, ZK_ANY_VERSION);
    jute_end_packet(&out, sizeof(int32_t));
    return out;
}

TEST(a_packet_keeps_its_session_for_as_long_as_it_goes_on_arriving)
{
    struct world *w = start();
    struct buf packet = large_packet(w, MIB);
    for (size_t i = 0; i < 4; i++) {
        say(&owner, bytes_of(packet.data + i * KIB, KIB));
        pass(w, TIMEOUT_MS / 2);
        CHECK(owner.conn != NULL);
    }
    pass(w, TIMEOUT_MS / 2 + 1200);
    caller_open(&other, w, TIMEOUT_MS);
    CHECK_EQ(ASK(&other, ZK_EXISTS, PATH "\0"), ZK_NO_NODE);
    buf_deinit(&packet);
    stop(w);
}

TEST(large_packets_take_turns_where_their_halves_would_fill_the_budget)
{
    struct world *w = start();
    struct buf packet = large_packet(w, MIB);
    struct caller callers[12];
    w->net.piece_bytes = 64 * KIB;
    w->net.socket_bytes = 2 * MIB;
    for (size_t i = 0; i < COUNT_OF(callers); i++) {
        caller_open(&callers[i], w, TIMEOUT_MS);
        say(&callers[i], bytes_of(packet.data, packet.size - 64 * KIB));
    }
    pass(w, 3000);
    CHECK_EQ(ASK(&owner, ZK_EXISTS, PATH "\0"), ZK_OK);
    for (size_t i = 0; i < COUNT_OF(callers); i++) {
        CHECK(callers[i].conn != NULL);
        say(&callers[i], bytes_from(buf_bytes(&packet), packet.size - 64 * KIB));
    }
    pass(w, 3000);
    for (size_t i = 0; i < COUNT_OF(callers); i++) {
        CHECK(callers[i].got.size > ERROR_BYTES);
        caller_leave(&callers[i]);
    }
    caller_open(&other, w, TIMEOUT_MS);
    buf_deinit(&packet);
    stop(w);
}

TEST(a_large_packet_needs_a_login)
{
    struct world *w = world_start("p");
    struct buf packet = large_packet(w, 2 * MIB);
    caller_open(&owner, w, TIMEOUT_MS);
    caller_open(&other, w, TIMEOUT_MS);
    say(&other, bytes_of(packet.data, KIB));
    CHECK(other.conn == NULL);
    CHECK_EQ(ASK(&owner, ZK_AUTH, LOGIN), ZK_OK);
    say(&owner, buf_bytes(&packet));
    pass(w, 100);
    CHECK_EQ(owner.got.size, ERROR_BYTES);
    buf_deinit(&packet);
    stop(w);
}

TEST(a_large_packet_needs_its_level)
{
    struct world *w = world_start_at(NULL, LEVEL_LARGE_ZNODES - 1);
    struct buf packet = large_packet(w, MIB);
    caller_open(&owner, w, TIMEOUT_MS);
    caller_open(&other, w, TIMEOUT_MS);
    say(&other, bytes_of(packet.data, KIB));
    CHECK(other.conn == NULL);
    CHECK_EQ(ASK(&owner, ZK_CREATE, EPHEMERAL), ZK_OK);
    buf_deinit(&packet);
    stop(w);
}

TEST(a_full_disk_refuses_writes_and_keeps_the_connection)
{
    struct world *w = start();
    caller_open(&other, w, TIMEOUT_MS);
    w->env.space = MIB;
    pass(w, 5000);
    CHECK_EQ(ask(&other, ZK_SET_DATA, BYTES(PATH ANY ANY), 3), ZK_SYSTEM_ERROR);
    CHECK_EQ(other.got.size, 3 * ERROR_BYTES);
    CHECK_EQ(ASK(&other, ZK_DELETE, PATH ANY), ZK_OK);
    w->env.space = 0;
    pass(w, 5000);
    CHECK_EQ(ASK(&other, ZK_CREATE, EPHEMERAL), ZK_OK);
    stop(w);
}

TEST(behind_a_refused_write_reads_are_answered_and_no_write_runs)
{
    static const int32_t errors[] = {ZK_SYSTEM_ERROR, ZK_OK, ZK_SYSTEM_ERROR, ZK_OK};
    struct world *w = start();
    struct buf out = buf_empty(KIB);
    caller_open(&other, w, TIMEOUT_MS);
    w->env.space = MIB;
    pass(w, 5000);
    append_request(&out, ZK_SET_DATA, BYTES(PATH ANY ANY));
    append_request(&out, ZK_EXISTS, BYTES(PATH "\0"));
    append_request(&out, ZK_DELETE, BYTES(PATH ANY));
    append_request(&out, ZK_EXISTS, BYTES(PATH "\0"));
    say(&other, buf_bytes(&out));
    pass(w, 500);
    struct decoder replies = decoder_of(buf_bytes(&other.got));
    for (size_t i = 0; i < COUNT_OF(errors); i++) {
        struct decoder d = decoder_of(jute_bytes(&replies));
        CHECK_EQ(jute_i32(&d), 1);
        (void)jute_i64(&d);
        CHECK_EQ(jute_i32(&d), errors[i]);
    }
    CHECK_EQ(ASK(&other, ZK_DELETE, PATH ANY), ZK_OK);
    buf_deinit(&out);
    stop(w);
}

TEST(a_handshake_and_a_login_must_come_in_time)
{
    struct world *w = world_start("p");
    struct caller mute;
    caller_start(&mute, w);
    caller_open(&owner, w, TIMEOUT_MS);
    caller_open(&other, w, TIMEOUT_MS);
    pass(w, LIMIT_ZOOKEEPER_LOGIN_MS - 100);
    CHECK_EQ(ASK(&owner, ZK_AUTH, LOGIN), ZK_OK);
    CHECK_EQ(ASK(&other, ZK_PING, ""), ZK_OK);
    CHECK(mute.conn != NULL);
    pass(w, 200);
    CHECK(mute.conn == NULL && other.conn == NULL && owner.conn != NULL);
    caller_leave(&mute);
    stop(w);
}

TEST(the_first_requests_wait_a_moment_for_the_login)
{
    struct world *w = world_start("p");
    caller_open(&owner, w, TIMEOUT_MS);
    caller_open(&other, w, TIMEOUT_MS);
    CHECK_EQ(ASK(&owner, ZK_PING, ""), ZK_OK);
    CHECK_EQ(ASK(&owner, ZK_CREATE, EPHEMERAL), NO_REPLY);
    CHECK_EQ(ASK(&other, ZK_DELETE, PATH ANY), NO_REPLY);
    pass(w, LIMIT_ZOOKEEPER_LATE_LOGIN_MS - 100);
    CHECK_EQ(ASK(&owner, ZK_AUTH, WRONG_LOGIN), NO_REPLY);
    CHECK_EQ(ASK(&owner, ZK_AUTH, LOGIN), ZK_OK);
    CHECK_EQ(ASK(&other, ZK_AUTH, WRONG_LOGIN), NO_REPLY);
    pass(w, 200);
    CHECK_EQ(other.got.size, 2 * ERROR_BYTES);
    CHECK_EQ(ASK(&other, ZK_DELETE, PATH ANY), ZK_NO_AUTH);
    CHECK_EQ(ASK(&owner, ZK_DELETE, PATH ANY), ZK_OK);
    stop(w);
}

TEST(only_so_many_bytes_wait_for_the_login)
{
    static const uint8_t body[KIB - 3 * sizeof(int32_t)];
    struct bytes padded = bytes_of(body, sizeof body);
    unsigned most = LIMIT_ZOOKEEPER_LATE_LOGIN_BYTES / KIB - 1;
    struct world *w = world_start("p");
    caller_open(&other, w, TIMEOUT_MS);
    CHECK_EQ(ask(&other, ZK_SYNC, padded, most), ZK_NO_AUTH); /* This is half of the budget. */
    w->node->server.options.buffer_memory = 64 * MIB;
    caller_open(&owner, w, TIMEOUT_MS);
    CHECK_EQ(ask(&owner, ZK_SYNC, padded, most), NO_REPLY);
    CHECK_EQ(ask(&owner, ZK_SYNC, padded, 1), ZK_NO_AUTH);
    stop(w);
}

TEST(words_hide_the_clients_from_strangers)
{
    struct world *w = world_start("p");
    caller_open(&owner, w, TIMEOUT_MS);
    CHECK_EQ(ASK(&owner, ZK_AUTH, LOGIN), ZK_OK);
    caller_start(&other, w);
    say(&other, BYTES("cons"));
    CHECK(bytes_equal_text(buf_bytes(&other.got), "\n"));
    stop(w);
}

TEST(strangers_get_only_so_many_sessions)
{
    struct world *w = world_start("p");
    caller_open(&owner, w, TIMEOUT_MS);
    w->node->front.zookeeper->strangers += LIMIT_ZOOKEEPER_STRANGERS - 1;
    caller_open(&other, w, TIMEOUT_MS);
    CHECK(other.conn == NULL && other.got.size == 0);
    caller_leave(&other);
    CHECK_EQ(ASK(&owner, ZK_AUTH, LOGIN), ZK_OK);
    caller_open(&other, w, TIMEOUT_MS);
    CHECK(other.got.size > 0);
    caller_leave(&other);
    pass(w, 60000);
    caller_open(&other, w, TIMEOUT_MS);
    CHECK(other.got.size > 0);
    stop(w);
}

TEST(strangers_keep_nobody_from_resuming_a_session)
{
    struct world *w = world_start("p");
    struct buf hello;
    caller_open(&owner, w, TIMEOUT_MS);
    w->node->front.zookeeper->strangers = LIMIT_ZOOKEEPER_STRANGERS;
    buf_init(&hello, KIB);
    size_t begin = jute_begin_packet(&hello);
    jute_put_i64(&hello, 0); /* With a zxid, the answer to a handshake is a request. */
    buf_append(&hello, owner.got.data + sizeof(int32_t), owner.got.size - sizeof(int32_t));
    jute_end_packet(&hello, begin);
    caller_start(&other, w);
    say(&other, buf_bytes(&hello));
    CHECK_BYTES(buf_bytes(&other.got), buf_bytes(&owner.got));
    buf_deinit(&hello);
    stop(w);
}

/* ---- closes ---------------------------------------------------------------------------------- */

static bool is_locked(struct world *w)
{
    struct caller c;
    caller_open(&c, w, TIMEOUT_MS);
    CHECK_EQ(ASK(&c, ZK_AUTH, LOGIN), ZK_OK);
    int32_t error = ASK(&c, ZK_EXISTS, PATH "\0");
    CHECK(error == ZK_OK || error == ZK_NO_NODE);
    caller_leave(&c);
    return error == ZK_OK;
}

TEST(a_close_behind_a_refused_write_is_answered)
{
    struct world *w = start();
    struct buf out = buf_empty(KIB);
    caller_open(&other, w, TIMEOUT_MS);
    w->env.space = MIB;
    pass(w, 5000);
    append_request(&out, ZK_SET_DATA, BYTES(PATH ANY ANY));
    append_request(&out, ZK_CLOSE, BYTES(""));
    say(&other, buf_bytes(&out));
    CHECK_EQ(other.got.size, 2 * ERROR_BYTES);
    say(&owner, buf_bytes(&out));
    CHECK(!is_locked(w));
    buf_deinit(&out);
    stop(w);
}

TEST(a_close_is_found_in_discarded_input_but_not_in_data)
{
    for (unsigned i = 0; i < 8; i++) {
        struct world *w = start();
        struct buf out = buf_empty(KIB);
        bool closes = i % 2 == 0;
        caller_open(&other, w, TIMEOUT_MS);
        hold_renewals(w, true); /* The connection stays until its last reply has left. */
        pass(w, TIMEOUT_MS / 2);
        w->net.piece_bytes = 1 + i * i * i;
        append_request(&out, 77, BYTES(""));
        append_request(&out, ZK_SET_DATA, BYTES("\0\0\0\10\0\0\0\1\377\377\377\365"));
        append_request(&out, closes ? ZK_CLOSE : ZK_PING, BYTES(""));
        say(&owner, buf_bytes(&out));
        hold_renewals(w, false);
        CHECK(owner.conn == NULL);
        CHECK_EQ(is_locked(w), !closes);
        buf_deinit(&out);
        stop(w);
    }
}

/* ---- users ----------------------------------------------------------------------------------- */

#define APP_LOGIN(password) "\0\0\0\0\0\0\0\6digest\0\0\0\5app:" password
#define APP_RULES "ACL SETUSER app on >1 ~/ +zk|read +zk|write"
#define LEASE_MS (TIMEOUT_MS + 1200)

static uint8_t resumption[48]; /* the handshake for the owner's session */

/* `other` is a client of Redis in these tests. */
static void administer(const char *lines)
{
    say(&other, bytes_of_text(lines));
    say(&other, BYTES("\r\n"));
    pass(other.world, 500);
    CHECK(other.got.size > 0 && memchr(other.got.data, '-', other.got.size) == NULL);
}

static void open_resumable(struct world *w)
{
    caller_open(&owner, w, TIMEOUT_MS);
    resumption[3] = sizeof resumption - 4;
    memcpy(resumption + 16, owner.got.data + 8, sizeof resumption - 16);
}

static struct world *start_with_user(const char *password)
{
    struct world *w = world_start(password);
    caller_dial(&other, w, "a:1");
    administer("AUTH default p");
    administer(APP_RULES);
    open_resumable(w);
    CHECK_EQ(ASK(&owner, ZK_AUTH, APP_LOGIN("1")), ZK_OK);
    CHECK_EQ(ASK(&owner, ZK_CREATE, EPHEMERAL), ZK_OK);
    return w;
}

/* Returns false if the owner is told that its session has expired. */
static bool resume(struct world *w)
{
    caller_leave(&owner);
    caller_start(&owner, w);
    say(&owner, bytes_of(resumption, sizeof resumption));
    CHECK_EQ(owner.got.size, 40u);
    return get_u32_be(owner.got.data + 8) != 0;
}

TEST(a_session_runs_out_when_its_user_is_deleted_or_off)
{
    static const char *const changes[] = {
        "ACL DELUSER app",
        "ACL SETUSER app off",
        ("ACL DELUSER app\r\n" APP_RULES),
    };
    for (unsigned i = 0; i < 4 * COUNT_OF(changes); i++) {
        struct world *w = start_with_user(i % 2 == 0 ? "p" : NULL);
        bool is_away = i % 4 >= 2;
        if (is_away) {
            env_conn_close(owner.conn);
        }
        administer(changes[i / 4]);
        CHECK(owner.conn == NULL);
        CHECK(!is_away || !resume(w));
        pass(w, TIMEOUT_MS - 1000);
        CHECK(!resume(w) && is_locked(w));
        pass(w, LEASE_MS - TIMEOUT_MS + 1000);
        CHECK(!is_locked(w));
        stop(w);
    }
}

TEST(a_client_that_is_locked_out_cannot_keep_its_session)
{
    static const char *const changes[] = {"ACL SETUSER app resetpass >2", "ACL SETUSER app -@all"};
    for (unsigned i = 0; i < 4 * COUNT_OF(changes); i++) {
        struct world *w = start_with_user("p");
        bool speaks = i % 2 == 0;
        bool is_restless = i % 4 >= 2;
        unsigned patience_ms = speaks ? LIMIT_ZOOKEEPER_LOGIN_MS : TIMEOUT_MS;
        unsigned ms = 0;
        administer(changes[i / 4]);
        while (resume(w)) {
            CHECK(!speaks || ASK(&owner, ZK_AUTH, APP_LOGIN("1")) == ZK_OK);
            do {
                pass(w, 1000);
                ms += 1000;
                CHECK(ms <= patience_ms + 3000);
            } while (!is_restless && owner.conn != NULL);
        }
        CHECK(ms >= patience_ms && is_locked(w));
        pass(w, LEASE_MS);
        CHECK(!is_locked(w));
        stop(w);
    }
}

TEST(new_passwords_other_rights_and_single_failures_keep_a_session)
{
    static const char *const changes[] = {
        "ACL SETUSER app >2",
        "ACL SETUSER app <1",
        "ACL SETUSER app -zk|write",
        "ACL SETUSER app -@all\r\nACL SETUSER app +zk|read",
        "ACL SETUSER default off",
    };
    struct world *w = start_with_user("p");
    for (unsigned i = 0; i < COUNT_OF(changes); i++) {
        administer(changes[i]);
        CHECK(resume(w));
        CHECK_EQ(ASK(&owner, ZK_AUTH, WRONG_LOGIN), ZK_OK);
        pass(w, LIMIT_ZOOKEEPER_LOGIN_MS - 1000);
        CHECK(resume(w));
        CHECK_EQ(ASK(&owner, ZK_AUTH, APP_LOGIN("2")), ZK_OK);
        pass(w, TIMEOUT_MS / 2);
        CHECK_EQ(ASK(&owner, ZK_EXISTS, PATH "\0"), ZK_OK);
    }
    stop(w);
}

TEST(a_pause_within_sasl_may_last_for_the_timeout_but_refusals_may_not)
{
    struct world *w = start_with_user("p");
    CHECK(resume(w));
    CHECK_EQ(ASK(&owner, ZK_SASL, "\0\0\0\0"), ZK_OK);
    pass(w, TIMEOUT_MS - 1000);
    CHECK(resume(w));
    CHECK_EQ(ASK(&owner, ZK_AUTH, APP_LOGIN("1")), ZK_OK);
    for (unsigned ms = 0; resume(w); ms += 1000) {
        CHECK(ms <= LIMIT_ZOOKEEPER_LOGIN_MS);
        CHECK_EQ(ASK(&owner, ZK_SASL, "\0\0\0\1`"), ZK_AUTH_FAILED);
        pass(w, 1000);
    }
    stop(w);
}

TEST(a_session_with_a_login_outlasts_the_user_of_the_port)
{
    struct world *w = start_with_user("p");
    administer("ACL SETUSER guest on ~/ +zk|read");
    w->node->front.zookeeper->user = "guest";
    CHECK(resume(w));
    administer("ACL DELUSER guest");
    CHECK(owner.conn == NULL && resume(w));
    stop(w);
}

TEST(a_wrong_option_at_one_node_revokes_nothing_in_a_cluster_without_users)
{
    struct world *w = world_start(NULL);
    caller_dial(&other, w, "a:1");
    open_resumable(w);
    for (unsigned i = 0; i < 2; i++) {
        w->node->front.zookeeper->user = "nobody";
        CHECK(resume(w));
        CHECK_EQ(ASK(&owner, ZK_PING, ""), ZK_OK);
        w->node->front.zookeeper->user = NULL;
        CHECK(resume(w));
        CHECK_EQ(ASK(&owner, ZK_EXISTS, PATH "\0"), ZK_NO_NODE);
        pass(w, TIMEOUT_MS / 2);
    }
    stop(w);
}

/* ---- named locks ----------------------------------------------------------------------------- */

TEST(a_release_outlives_a_reset_but_takes_no_writes_along)
{
    for (unsigned writes = 0; writes < 2; writes++) {
        struct world *w = world_start(NULL);
        struct buf out = buf_empty(KIB);
        caller_dial(&other, w, "a:1");
        caller_dial(&owner, w, "a:1");
        say(&owner, BYTES("SESSION.OPEN TTL 60000\r\n"));
        buf_append_text(&out, "LOCK.RELEASE a b 1\r\nDBSIZE\r\n"); /* The rest has to wait. */
        buf_append_text(&out, writes ? "SET k stale\r\n" : "GET k\r\n");
        buf_append_text(&out, "*2\r\n$13\r\nSESSION.CLOSE\r\n");
        buf_append_bytes(&out, buf_bytes(&owner.got));
        (void)env_conn_write(owner.conn, buf_bytes(&out));
        while (fake_net_step(&w->net)) {
        }
        session_break(container_of(w->node->server.sessions.prev, struct session, link));
        pass(w, 500);
        say(&other, BYTES("EXISTS k\r\n"));
        CHECK_BYTES(buf_bytes(&other.got), BYTES(":0\r\n"));
        say(&other, BYTES("SESSION.LIST\r\n"));
        CHECK_EQ(bytes_equal_text(buf_bytes(&other.got), "*0\r\n"), !writes);
        buf_deinit(&out);
        stop(w);
    }
}
