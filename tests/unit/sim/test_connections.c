/* Commands about connections and settings, between simulated nodes that fail (rules CONN). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/client_id.h"
#include "harness.h"
#include "node/node_internal.h"
#include "sim/measure/testbed.h"

#define NODES 3u
#define USERS_MAX 256u
#define TEXT_BYTES 8192u
/* No command may take longer, whatever has failed. */
#define REPLY_US (12 * SECOND_US)
/* By then a silent link has ended, or a healed one is back. */
#define SETTLE_US (10 * SECOND_US)
#define OK "+OK\r\n"

/* Unlike the testbed's clients, this one takes errors, pushes and the end of its connection. */
struct caller {
    struct sim_conn *conn; /* NULL once it has ended */
    struct buf input;
    uint64_t id;
    bool is_connected;
};

static struct testbed *bed;
static struct caller users[USERS_MAX];
static unsigned user_count;

static void create(uint64_t seed)
{
    bed = testbed_create(&(struct testbed_options){.seed = seed,
                                                   .founders = NODES,
                                                   .groups = 1,
                                                   .latency_us_max = 200,
                                                   .log_segment_bytes = 256 * KIB});
}

static void begin(uint64_t seed, uint64_t round_trip_ms)
{
    create(seed);
    testbed_grow(bed, NODES);
    sim_network_set_links(&bed->network, round_trip_ms * MS_US, 0);
    testbed_run_for(bed, 4 * SECOND_US);
}

static void hang_up(struct caller *u)
{
    if (u->conn != NULL) {
        sim_conn_hangup(u->conn);
        u->conn = NULL;
    }
}

static void dismiss_users(void)
{
    for (; user_count > 0; user_count--) {
        hang_up(&users[user_count - 1]);
        buf_deinit(&users[user_count - 1].input);
    }
}

static void end(void)
{
    dismiss_users();
    testbed_destroy(bed);
}

static void on_connected(void *owner)
{
    ((struct caller *)owner)->is_connected = true;
}

static void on_read(void *owner, struct bytes bytes)
{
    buf_append_bytes(&((struct caller *)owner)->input, bytes);
}

static void on_ended(void *owner)
{
    ((struct caller *)owner)->conn = NULL;
}

/* Returns the next reply or push, which is empty if the connection ends instead. */
static const char *next(struct caller *u)
{
    static char text[TEXT_BYTES];
    uint64_t until_us = bed->world.now_us + REPLY_US;
    size_t size = 0;
    while (resp_reply_size(buf_bytes(&u->input), &size) != STATUS_OK) {
        if (u->conn == NULL) {
            return "";
        }
        testbed_require(bed->world.now_us < until_us, "a client waits in vain");
        testbed_run_for(bed, MS_US);
    }
    (void)snprintf(text, sizeof text, "%.*s", (int)size, (const char *)u->input.data);
    buf_drop_front(&u->input, size);
    return text;
}

__attribute__((format(printf, 2, 3))) static struct caller *say(struct caller *u,
                                                                const char *format,
                                                                ...)
{
    char text[TEXT_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (u->conn != NULL) {
        sim_conn_send(u->conn, bytes_of_text(text));
        sim_conn_send(u->conn, bytes_of_text("\r\n"));
    }
    return u;
}

static bool hears(struct caller *u, const char *part)
{
    const char *reply = next(u);
    if (strstr(reply, part) == NULL) {
        (void)printf("wanted %s, got %s\n", part, reply);
        return false;
    }
    return true;
}

#define EXPECT(u, part, ...) CHECK(hears(say(u, __VA_ARGS__), part))

static struct caller *connect_to(unsigned machine)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    testbed_require(user_count < USERS_MAX, "too many clients");
    struct caller *u = &users[user_count++];
    const char *address = bed->machines[machine].addresses[SIM_PORT_CLIENT];
    *u = (struct caller){.input = buf_empty(BUF_UNBOUNDED)};
    u->conn = sim_connect(&bed->network, sim_host_of_client(0), address, &events, u);
    while (!u->is_connected && u->conn != NULL) {
        testbed_run_for(bed, MS_US);
    }
    const char *reply = next(say(u, "CLIENT ID"));
    u->id = reply[0] == ':' ? strtoull(reply + 1, NULL, 10) : 0;
    return u;
}

static bool is_quiet(const struct caller *u)
{
    testbed_run_for(bed, 3 * SECOND_US);
    return u->conn != NULL && u->input.size == 0;
}

static void kill_node(unsigned machine)
{
    bed->machines[machine].is_kept_down = true;
    sim_env_crash(&bed->machines[machine], SIM_CRASH_KILL);
}

static void restart(unsigned machine)
{
    kill_node(machine);
    sim_env_release(&bed->machines[machine]);
}

static void cut(unsigned a, unsigned b)
{
    sim_network_cut(&bed->network, a, b);
    sim_network_cut(&bed->network, b, a);
}

TEST(an_old_id_means_no_new_connection)
{
    begin(1, 0);
    struct caller *admin = connect_to(0);
    uint64_t old = connect_to(1)->id;
    CHECK_EQ(client_id_node(old), 2u);
    restart(1);
    struct caller *new = connect_to(1);
    testbed_settle(bed);
    EXPECT(admin, ":0", "CLIENT KILL ID %" PRIu64, old);
    EXPECT(admin, "does not exist", "CLIENT TRACKING ON REDIRECT %" PRIu64, old);
    EXPECT(admin, ":1", "CLIENT KILL ID %" PRIu64, new->id);
    CHECK(next(new)[0] == '\0');
    CHECK_EQ(client_id_node(client_id_make(LIMIT_NODES, UINT32_MAX, UINT64_MAX / 2)), LIMIT_NODES);
    end();
}

TEST(a_node_without_a_link_is_excused_unless_its_client_is_named)
{
    begin(2, 70);
    struct caller *admin = connect_to(0);
    struct caller *far = connect_to(2);
    sim_env_pause(&bed->machines[2], 3 * SECOND_US);
    EXPECT(admin, OK, "CONFIG SET timeout 1000");
    CHECK_EQ(bed->machines[2].node->settings.client_timeout_s, 1000u);
    cut(0, 2);
    EXPECT(admin, OK, "CONFIG RESETSTAT");
    EXPECT(admin, "node 3 has not confirmed", "CLIENT KILL ID %" PRIu64, far->id);
    EXPECT(admin, "-TRYAGAIN", "CLIENT TRACKING ON REDIRECT %" PRIu64, far->id);
    EXPECT(admin, OK, "CONFIG SET timeout 2000");
    testbed_run_for(bed, SECOND_US);
    EXPECT(far, "2000", "CONFIG GET timeout");
    kill_node(2);
    (void)connect_to(1);
    EXPECT(admin, ":1", "CLIENT KILL TYPE normal");
    kill_node(1);
    EXPECT(admin, OK, "CLIENT PAUSE 1");
    EXPECT(admin, "cmd=client|list", "CLIENT LIST");
    EXPECT(admin, ":0", "CLIENT KILL TYPE normal");
    EXPECT(admin, OK, "CLIENT UNPAUSE");
    end();
}

TEST(a_node_that_restarts_or_joins_gets_settings_pause_and_monitor)
{
    begin(3, 70);
    struct caller *admin = connect_to(0);
    struct caller *monitor = connect_to(1);
    EXPECT(admin, OK, "CONFIG SET lua-time-limit 777");
    EXPECT(connect_to(1), OK, "CLIENT PAUSE 600000 WRITE");
    EXPECT(admin, OK, "CLIENT PAUSE 1 WRITE");
    EXPECT(monitor, OK, "MONITOR");
    restart(2);
    struct caller *restarted = say(connect_to(2), "SET restarted 1");
    testbed_grow(bed, NODES + 1);
    struct caller *joined = say(connect_to(NODES), "SET joined 1");
    CHECK(is_quiet(restarted) && is_quiet(joined));
    buf_clear(&monitor->input, 0);
    EXPECT(admin, OK, "CLIENT UNPAUSE");
    CHECK(hears(restarted, OK) && hears(joined, OK));
    CHECK(hears(monitor, "\"SET\"") && hears(monitor, "\"SET\""));
    EXPECT(restarted, "777", "CONFIG GET busy-reply-threshold");
    EXPECT(joined, "777", "CONFIG GET busy-reply-threshold");
    end();
}

TEST(a_node_that_has_missed_the_end_of_a_pause_does_not_bring_it_back)
{
    begin(4, 0);
    struct caller *admin = connect_to(0);
    struct caller *away = connect_to(2);
    EXPECT(admin, OK, "CLIENT PAUSE 600000");
    cut(0, 2);
    cut(1, 2);
    testbed_run_for(bed, SETTLE_US);
    EXPECT(admin, OK, "CLIENT UNPAUSE");
    CHECK(is_quiet(say(away, "PING")));
    sim_network_heal(&bed->network);
    CHECK(hears(away, "PONG"));
    EXPECT(admin, "PONG", "PING");
    end();
}

TEST(the_later_change_wins_although_a_node_starts_with_a_slow_clock)
{
    for (unsigned is_cut_off = 0; is_cut_off < 2; is_cut_off++) {
        begin(8, 70);
        struct caller *admin = connect_to(0);
        kill_node(2);
        testbed_run_for(bed, SETTLE_US);
        EXPECT(admin, OK, "CONFIG SET timeout 1000");
        EXPECT(admin, OK, "CLIENT UNPAUSE");
        if (is_cut_off) {
            cut(0, 2);
            cut(1, 2);
        }
        bed->machines[2].options.wall_offset_ms = -3600000;
        sim_env_release(&bed->machines[2]);
        struct caller *slow = connect_to(2);
        EXPECT(slow, OK, "CONFIG SET timeout 2000 slowlog-max-len 11");
        CHECK(is_cut_off || bed->machines[0].node->settings.client_timeout_s == 2000);
        EXPECT(slow, OK, "CLIENT PAUSE 600000 WRITE");
        EXPECT(admin, OK, "CONFIG SET slowlog-max-len 22");
        sim_network_heal(&bed->network);
        testbed_run_for(bed, SETTLE_US);
        EXPECT(admin, "2000", "CONFIG GET timeout");
        EXPECT(slow, "22", "CONFIG GET slowlog-max-len");
        CHECK(is_quiet(say(admin, "SET paused 1")));
        end();
    }
}

TEST(a_link_that_is_too_slow_ends_the_monitor)
{
    static char text[LIMIT_MONITOR_ARGUMENT_BYTES];
    begin(5, 0);
    struct caller *monitor = connect_to(0);
    struct caller *busy = connect_to(1);
    struct buf echo = buf_empty(BUF_UNBOUNDED);
    resp_write_array(&echo, 2);
    resp_write_bulk_text(&echo, "ECHO");
    resp_write_bulk(&echo, bytes_of(memset(text, 'x', sizeof text), sizeof text));
    EXPECT(monitor, OK, "MONITOR");
    sim_network_set_link(&bed->network, 0, 1, 0, 4 * MIB);
    for (size_t sent = 0; sent < 40 * MIB; sent += sizeof text) {
        sim_conn_send(busy->conn, buf_bytes(&echo));
        (void)next(busy);
    }
    while (next(monitor)[0] != '\0') {
    }
    buf_deinit(&echo);
    end();
}

static bool has_no_room_for_news(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)owner;
    (void)node;
    (void)is_late;
    return class != PEER_NEWS;
}

TEST(an_invalidation_without_room_ends_its_target)
{
    begin(6, 0);
    struct caller *target = connect_to(0);
    struct caller *reader = connect_to(1);
    struct channels *channels = &bed->machines[1].node->channels;
    struct channels before = *channels;
    EXPECT(target, "proto", "HELLO 3");
    EXPECT(reader, "proto", "HELLO 3");
    EXPECT(reader, OK, "CLIENT TRACKING ON BCAST REDIRECT %" PRIu64, target->id);
    channels->has_room = has_no_room_for_news;
    EXPECT(target, OK, "SET cached 1");
    CHECK(hears(reader, "tracking-redir-broken"));
    channels->has_room = before.has_room;
    CHECK(hears(target, "invalidate\r\n_\r\n") && next(target)[0] == '\0');
    end();
}

TEST(beside_an_older_build_commands_mean_one_node)
{
    create(7);
    testbed_add_machine(bed);
    bed->machines[0].options.older_level = LEVEL_HOSTS - 1;
    bed->machines[0].options.older_build_per_mille = 1000;
    bed->machines[0].has_run_newest = false;
    restart(0);
    testbed_add_machine(bed);
    testbed_add_machine(bed);
    testbed_run_for(bed, SETTLE_US);
    struct caller *admin = connect_to(1);
    EXPECT(admin, "node", "CLIENT SCOPE");
    EXPECT(admin, OK, "CONFIG SET timeout 1000");
    EXPECT(admin, OK, "CLIENT SCOPE CLUSTER");
    EXPECT(admin, "node 1 has not confirmed", "CONFIG SET timeout 2000");
    EXPECT(connect_to(0), "\n0\r", "CONFIG GET timeout");
    EXPECT(connect_to(2), "2000", "CONFIG GET timeout");
    end();
}

/* ---- under random faults --------------------------------------------------------------------- */

static void inject(struct prng *p)
{
    unsigned a = (unsigned)prng_below(p, NODES);
    switch (prng_below(p, 6)) {
    case 0:
        restart(a);
        break;
    case 1:
        sim_network_cut(&bed->network, a, (a + 1 + (unsigned)prng_below(p, NODES - 1)) % NODES);
        break;
    case 2:
        sim_env_pause(&bed->machines[a], prng_below(p, 7 * SECOND_US));
        break;
    case 3:
        (void)sim_network_break_one(&bed->network, &bed->machines[a]);
        break;
    default:
        break;
    }
    testbed_run_for(bed, prng_below(p, prng_chance(p, 500) ? MS_US : 7 * SECOND_US));
}

/* The target hears of the change or of a gap, or has lost its connection. */
static void check_target(struct caller *target)
{
    const char *push = next(target);
    CHECK(push[0] == '\0' || strstr(push, "cached") != NULL || (strstr(push, "$-1") != NULL));
}

static void play_round(struct prng *p, unsigned round)
{
    unsigned home = (unsigned)prng_below(p, NODES);
    struct caller *target = connect_to(home);
    struct caller *reader = connect_to((home + 1) % NODES);
    struct caller *setters[NODES] = {connect_to(0), connect_to(1), connect_to(2)};
    EXPECT(target, "subscribe", "SUBSCRIBE __redis__:invalidate");
    EXPECT(reader,
           OK,
           "CLIENT TRACKING ON REDIRECT %" PRIu64 " %s",
           target->id,
           round % 2 == 0 ? "BCAST" : "");
    EXPECT(reader, "$", "GET cached");
    uint64_t boot = bed->machines[(home + 1) % NODES].boot;
    for (unsigned i = 0; i < NODES; i++) {
        say(setters[i], "CONFIG SET timeout 9%u%u000\r\nCLIENT LIST", round, i);
        inject(p);
    }
    sim_network_heal(&bed->network);
    testbed_run_for(bed, SETTLE_US);
    /* A null invalidation is no excuse for silence about what the client has read since. */
    buf_clear(&target->input, 0);
    bool is_tracking = next(say(reader, "GET cached"))[0] != '\0';
    EXPECT(connect_to(home), OK, "SET cached %u", round);
    if (is_tracking || bed->machines[(home + 1) % NODES].boot != boot) {
        check_target(target);
    }
    char first[TEXT_BYTES];
    (void)snprintf(first, sizeof first, "%s", next(say(connect_to(0), "CONFIG GET timeout")));
    EXPECT(connect_to(1), first, "CONFIG GET timeout");
    EXPECT(connect_to(2), first, "CONFIG GET timeout");
    dismiss_users();
}

TEST(settings_converge_and_no_invalidation_is_lost_in_silence)
{
    for (uint64_t seed = 1; seed <= sample_or_all(2, 40); seed++) {
        struct prng p;
        prng_init(&p, seed);
        begin(seed, seed % 2 * 70);
        for (unsigned round = 0; round < 8; round++) {
            play_round(&p, round);
        }
        end();
    }
}
