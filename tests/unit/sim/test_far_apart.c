/*
 * Runs what depends on timers on simulated nodes that are far apart, or of which one is far. The
 * testbed ends the program if any client gets an error or loses its connection.
 */
#include <stdio.h>

#include "base/protocol/resp_writer.h"
#include "harness.h"
#include "sim/measure/testbed.h"

#define NODES 3u
#define FAR_MACHINE 2u
#define CLIENTS_MAX 16u
#define TEXT_BYTES 512u
#define COUNTS_KEYS "EVAL redis.call('SET','n',#redis.call('KEYS','*')) 0"
#define INCREMENTS "EVAL for\t_,k\tin\tipairs(KEYS)do\tredis.call('INCR',k)end"

struct layout {
    uint64_t round_trip_ms;
    bool is_one_far;
};

static const struct layout layouts[] = {{400, false}, {70, false}, {400, true}};
#define LAYOUTS_END (layouts + sample_or_all(1, COUNT_OF(layouts)))

struct actor {
    struct testbed_client client;
    char commands[TEXT_BYTES]; /* what it repeats */
    uint64_t count;            /* of its rounds, or of its messages */
    uint64_t sent_us;
    uint64_t longest_us;
};

static struct testbed *bed;
static uint64_t trip_us;
static struct actor actors[CLIENTS_MAX];
static unsigned actor_count;

static uint64_t now_us(void)
{
    return bed->world.now_us;
}

static void run_trips(uint64_t trips)
{
    testbed_run_for(bed, trips * trip_us);
}

static void begin(const struct layout *l, uint32_t groups)
{
    static const struct sim_prices prices = {.sync_wait_us = 2000};
    bed = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = NODES,
        .groups = groups,
        .prices = &prices,
        .latency_us_max = 50,
        .log_segment_bytes = 256 * KIB,
    });
    trip_us = l->round_trip_ms * MS_US;
    testbed_grow(bed, NODES);
    sim_network_set_links(&bed->network, trip_us, 0);
    if (l->is_one_far) {
        sim_network_set_link(&bed->network, 0, 1, 0, 0);
    }
    testbed_run_for(bed, 10 * SECOND_US);
}

static void dismiss_actors(void)
{
    for (unsigned i = 0; i < actor_count; i++) {
        testbed_hang_up(&actors[i].client);
    }
    actor_count = 0;
}

static void end(void)
{
    dismiss_actors();
    testbed_destroy(bed);
}

static struct actor *connect_to(unsigned machine)
{
    testbed_require(actor_count < CLIENTS_MAX, "too many clients");
    struct actor *a = &actors[actor_count++];
    *a = (struct actor){0};
    testbed_connect(bed, &a->client, machine, SIM_PORT_CLIENT);
    testbed_await(&a->client);
    return a;
}

static void send(struct actor *a, const char *commands)
{
    a->sent_us = now_us();
    testbed_add(&a->client, bytes_of_text(commands));
    testbed_flush(&a->client);
}

/* Returns how long the replies took. */
static uint64_t ask(struct actor *a, const char *commands)
{
    send(a, commands);
    testbed_await(&a->client);
    return now_us() - a->sent_us;
}

static bool has_got(const struct actor *a, const char *reply)
{
    return bytes_equal_text(buf_bytes(&a->client.reply), reply);
}

static void send_again(struct testbed_client *c)
{
    struct actor *a = container_of(c, struct actor, client);
    if (c->awaited == 0) {
        a->count++;
        uint64_t took_us = now_us() - a->sent_us;
        a->longest_us = MAX(a->longest_us, took_us);
        /* Clients of near nodes would otherwise send thousands of commands in a round trip. */
        if (took_us < trip_us / 2) {
            testbed_addf(c, "DEBUG SLEEP %.3f", (double)trip_us / 8 / SECOND_US);
        }
        send(a, a->commands);
    }
}

static struct actor *repeat(struct actor *a, const char *commands)
{
    (void)snprintf(a->commands, TEXT_BYTES, "%s", commands);
    a->client.replied = send_again;
    send(a, a->commands);
    return a;
}

/* Appends a key of each group from first to last, with the suffix. The next call reuses the text.
 */
static const char *with_keys(const char *command, uint32_t first, uint32_t last, const char *suffix)
{
    static char text[TEXT_BYTES];
    const struct slot_table *slots = node_slots(bed->machines[0].node);
    size_t size = (size_t)snprintf(text, sizeof text, "%s", command);
    for (uint32_t group = first, number = 0; group <= last; number++) {
        char key[16];
        (void)snprintf(key, sizeof key, "%u", number);
        if (slots->owners[slot_of_key(bytes_of_text(key))] == group) {
            size += (size_t)snprintf(text + size, sizeof text - size, " {%s}%s", key, suffix);
            group++;
            number = UINT32_MAX;
        }
    }
    return text;
}

#define CHECK_TRIPS(us, most) CHECK((us) <= trip_us * (most))

/* ---- transactions ---------------------------------------------------------------------------- */

TEST(a_script_over_groups_gets_its_turn_beside_writers)
{
    for (const struct layout *l = layouts; l < LAYOUTS_END; l++) {
        begin(l, 16);
        struct actor *a = connect_to(0);
        repeat(connect_to(1), with_keys("INCR", 1, 1, ""));
        repeat(connect_to(2), with_keys("INCR", 1, 1, ""));
        repeat(connect_to(2), with_keys("INCR", 16, 16, ""));
        CHECK_TRIPS(ask(a, with_keys(INCREMENTS " 2", 1, 2, "")), 10);
        CHECK_TRIPS(ask(a, with_keys(INCREMENTS " 16", 1, 16, "")), 28);
        CHECK_TRIPS(ask(a, with_keys("MSET", 1, 16, " 1")), 10);
        end();
    }
}

/* The first group's leader has only short links, so its reservations are short (HOLD-4). */
TEST(a_reservation_outlasts_a_link_that_its_leader_does_not_know)
{
    begin(&layouts[0], 16);
    unsigned middle = testbed_leader(bed, 1);
    for (unsigned i = 1; i < NODES; i++) {
        sim_network_set_link(&bed->network, middle, (middle + i) % NODES, trip_us / 8, 0);
    }
    testbed_run_for(bed, 60 * SECOND_US);
    CHECK_EQ(testbed_leader(bed, 1), middle);
    repeat(connect_to(middle), with_keys("INCR", 1, 1, ""));
    struct actor *a = connect_to((middle + 1) % NODES);
    CHECK_TRIPS(ask(a, with_keys(INCREMENTS " 16", 1, 16, "")), 28);
    end();
}

/* Each node has scripts that lock two databases, and two want the same keys (PIECE-11). */
static void run_beside_database_locks(unsigned rival_groups)
{
    char rivals[TEXT_BYTES];
    begin(&layouts[1], 16);
    for (unsigned i = 0; i < NODES; i++) {
        struct actor *elsewhere = connect_to(i);
        (void)ask(elsewhere, "SELECT 1");
        repeat(elsewhere, COUNTS_KEYS);
    }
    struct actor *locker = NULL;
    for (unsigned i = 0; i < NODES; i++) {
        locker = repeat(connect_to(i), COUNTS_KEYS);
    }
    (void)snprintf(rivals, sizeof rivals, INCREMENTS " %u", rival_groups);
    struct actor *rival = repeat(connect_to(1), with_keys(rivals, 6, 5 + rival_groups, "busy"));
    repeat(connect_to(2), with_keys(rivals, 6, 5 + rival_groups, "busy"));
    struct actor *writer = repeat(connect_to(0), with_keys("INCR", 1, 1, "own"));
    run_trips(500);
    CHECK(locker->count >= 5 && rival->count >= 5);
    CHECK_TRIPS(rival->longest_us, 56);
    CHECK(writer->count >= 200);
    CHECK_TRIPS(writer->longest_us, 16 + 2 * rival_groups);
    end();
}

TEST(scripts_with_keys_leave_others_their_turn)
{
    run_beside_database_locks(3);
    run_beside_database_locks(6);
}

TEST(transactions_of_all_gateways_take_turns)
{
    static const char *const kinds[][2] = {
        {INCREMENTS " 3", ""},
        {"MSET", " 1"},
        {"SUNIONSTORE", "set"},
    };
    for (const struct layout *l = layouts; l < LAYOUTS_END; l++) {
        begin(l, 4);
        ask(connect_to(0), with_keys("SADD", 2, 2, "set member"));
        for (size_t kind = 0; kind < COUNT_OF(kinds); kind++) {
            dismiss_actors();
            for (unsigned i = 0; i < 4 * NODES; i++) {
                repeat(connect_to(i % NODES), with_keys(kinds[kind][0], 1, 3, kinds[kind][1]));
            }
            repeat(connect_to(0), with_keys("MGET", 1, 3, ""));
            repeat(connect_to(1), with_keys("INCR", 2, 2, ""));
            run_trips(100);
            for (unsigned i = 0; i < actor_count; i++) {
                CHECK(actors[i].count >= 2);
                CHECK_TRIPS(actors[i].longest_us, 48);
            }
        }
        end();
    }
}

TEST(a_cut_and_a_split_get_between_transactions)
{
    for (const struct layout *l = layouts; l < LAYOUTS_END; l++) {
        begin(l, 4);
        struct actor *a = connect_to(0);
        repeat(connect_to(1), with_keys("MSET", 1, 4, "a 1"));
        repeat(connect_to(2), with_keys(INCREMENTS " 2", 1, 2, "b"));
        struct actor *writer = repeat(connect_to(1), with_keys("INCR", 1, 1, ""));
        ask(a, "DOUGONG BACKUP BEGIN 7");
        CHECK_TRIPS(ask(a, "DOUGONG CUT 7"), 12);
        ask(a, "DOUGONG BACKUP END 7");
        CHECK_TRIPS(writer->longest_us, 8);
        ask(a, "DOUGONG SPLIT 1");
        run_trips(40);
        CHECK_EQ(node_slots(bed->machines[0].node)->group_count, 5);
        end();
    }
}

/* ---- waiters, leases and users --------------------------------------------------------------- */

TEST(waiters_are_served_in_their_order)
{
    for (const struct layout *l = layouts; l < LAYOUTS_END; l++) {
        begin(l, 4);
        char pop[TEXT_BYTES + 2];
        (void)snprintf(pop, sizeof pop, "%s 0", with_keys("BRPOP", 1, 2, ""));
        unsigned leader = testbed_leader(bed, 2);
        struct actor *first = connect_to((leader + 1) % NODES);
        struct actor *second = connect_to(leader);
        send(first, pop);
        run_trips(6);
        send(second, with_keys("BRPOP", 2, 2, " 0"));
        run_trips(6);
        ask(connect_to(leader), with_keys("RPUSH", 2, 2, " job"));
        run_trips(6);
        CHECK(first->client.awaited == 0 && second->client.awaited == 1);
        end();
    }
}

TEST(entries_in_flight_do_not_prolong_a_lease)
{
    for (const struct layout *l = layouts; l < LAYOUTS_END; l++) {
        begin(l, 1);
        repeat(connect_to(testbed_leader(bed, 1)), "INCR k");
        ask(connect_to(0), "LOCK.ACQUIRE lock me TTL 10000");
        uint64_t took_us = ask(connect_to(1), "LOCK.ACQUIRE lock you WAIT 60000");
        CHECK_TRIPS(took_us + trip_us - 10 * SECOND_US, 5);
        end();
    }
}

TEST(users_hold_everywhere_at_once_and_their_lease_has_no_gaps)
{
    for (const struct layout *l = layouts; l < LAYOUTS_END; l++) {
        begin(l, 1);
        struct actor *admin = connect_to(0);
        ask(admin, "CONFIG SET requirepass secret");
        CHECK_TRIPS(ask(admin, "AUTH secret;ACL SETUSER app on >word +@all ~*"), 14);
        for (unsigned i = 0; i < NODES; i++) {
            CHECK_TRIPS(ask(connect_to(i), "AUTH app word"), 2);
        }
        for (unsigned i = 0; i < 60; i++) {
            CHECK(ask(&actors[1 + i % NODES], "ECHO hello") < MS_US);
            testbed_run_for(bed, 70 * MS_US);
        }
        end();
    }
}

TEST(scripts_and_functions_are_found_on_other_nodes)
{
    begin(&(struct layout){600, false}, 4);
    struct actor *a = connect_to(0);
    ask(a, "EVAL return 0");
    ask(a, "FUNCTION LOAD #!lua\tname=l\nredis.register_function('f',function()end)");
    CHECK_TRIPS(ask(connect_to(1), "EVALSHA 63143b6f8007b98c53ca2149822777b3566f9241 0"), 4);
    CHECK_TRIPS(ask(connect_to(2), "FCALL f 1 a"), 8);
    end();
}

/* ---- pub/sub --------------------------------------------------------------------------------- */

static void check_number(struct testbed_client *c)
{
    struct actor *a = container_of(c, struct actor, client);
    char tail[16];
    size_t size = (size_t)snprintf(tail, sizeof tail, "\n%u\r\n", (unsigned)a->count++);
    testbed_require(bytes_equal_text(bytes_from(buf_bytes(&c->reply), c->reply.size - size), tail),
                    "a message is out of order");
}

/* The subscriber expects the numbers from 0 on. */
static struct actor *listen_at(unsigned machine, const char *command)
{
    struct actor *a = connect_to(machine);
    ask(a, command);
    a->client.awaited = UINT32_MAX;
    a->client.replied = check_number;
    return a;
}

TEST(a_far_node_delays_no_publisher)
{
    begin(&(struct layout){70, true}, 1);
    struct actor *subscriber = listen_at(FAR_MACHINE, "SUBSCRIBE news");
    struct actor *a = connect_to(0);
    CHECK(ask(a, "PUBLISH news 0") < MS_US && has_got(a, ":1\r\n"));
    CHECK(ask(a, "SUBSCRIBE other") < MS_US);
    run_trips(1);
    CHECK_EQ(subscriber->count, 1);
    end();
}

TEST(a_slightly_farther_node_is_awaited_only_for_its_subscribers)
{
    begin(&(struct layout){30, true}, 1);
    struct actor *subscriber = listen_at(FAR_MACHINE, "SUBSCRIBE news");
    struct actor *a = connect_to(0);
    CHECK(ask(a, "PUBLISH other 0") < MS_US);
    ask(a, "PUBLISH news 0");
    CHECK_EQ(subscriber->count, 1);
    subscriber = listen_at(FAR_MACHINE, "PSUBSCRIBE o*");
    ask(a, "PUBLISH other 0");
    CHECK_EQ(subscriber->count, 1);
    end();
}

TEST(a_subscription_counts_at_once_on_equally_far_nodes)
{
    begin(&layouts[0], 1);
    struct actor *a = connect_to(0);
    listen_at(1, "SUBSCRIBE news");
    ask(a, "PUBLISH news 0");
    CHECK(has_got(a, ":1\r\n"));
    end();
}

TEST(messages_for_a_far_node_do_not_hold_up_its_clients)
{
    begin(&(struct layout){70, true}, 1);
    struct actor *a = connect_to(testbed_leader(bed, 1));
    struct actor *far = connect_to(FAR_MACHINE);
    sim_network_set_link(&bed->network,
                         testbed_leader(bed, 1),
                         FAR_MACHINE,
                         trip_us,
                         10 * SIM_MBIT);
    ask(a, "EVAL redis.call('PUBLISH','news',string.rep('x',4e6)) 0");
    CHECK_TRIPS(ask(far, "EVAL return(redis.call('GET','a')) 1 a"), 6);
    end();
}

TEST(full_links_slow_publishers_down_without_errors)
{
    begin(&(struct layout){70, false}, 1);
    sim_network_set_links(&bed->network, trip_us, 4 * SIM_MBIT);
    struct actor *a = connect_to(testbed_leader(bed, 1));
    static uint8_t text[4 * MIB];
    resp_write_array(&a->client.output, 3);
    resp_write_bulk(&a->client.output, bytes_of_text("PUBLISH"));
    resp_write_bulk(&a->client.output, bytes_of_text("news"));
    resp_write_bulk(&a->client.output, bytes_of(text, sizeof text));
    a->client.awaited++;
    CHECK(ask(a, "PUBLISH news small") < 11 * SECOND_US);
    end();
}

/* ---- members --------------------------------------------------------------------------------- */

LONG_TEST(clients_hardly_notice_a_rolling_restart)
{
    for (const struct layout *l = layouts; l < LAYOUTS_END; l++) {
        begin(l, 4);
        for (unsigned i = 0; i < NODES; i++) {
            unsigned other = (i + 1) % NODES;
            for (uint32_t group = 1; group <= 4; group++) {
                repeat(connect_to(other), with_keys("INCR", group, group, ""));
            }
            repeat(connect_to((i + 2) % NODES), "PUBLISH other 1;MSET a 1 b 2");
            listen_at(other, "SUBSCRIBE news");
            sim_env_stop(&bed->machines[i]);
            testbed_run_for(bed, 2 * SECOND_US + 30 * trip_us);
            CHECK(testbed_is_placed(bed));
            for (unsigned k = 0; k < 4; k++) {
                CHECK_TRIPS(actors[k].longest_us, 8);
            }
            dismiss_actors();
        }
        end();
    }
}

TEST(listeners_and_holders_outlast_an_election)
{
    begin(&layouts[0], 1);
    unsigned leader = testbed_leader(bed, 1);
    struct actor *holder = connect_to((leader + 1) % NODES);
    struct actor *waiter = connect_to((leader + 2) % NODES);
    ask(holder, "CONFIG SET notify-keyspace-events E$;LOCK.ACQUIRE lock me TTL 60000");
    struct actor *subscriber = listen_at((leader + 2) % NODES, "SUBSCRIBE __keyevent@0__:set");
    send(waiter, "LOCK.ACQUIRE lock you WAIT 60000");
    run_trips(4);
    sim_env_vacate(&bed->machines[leader], SIM_CRASH_KILL);
    ask(holder, "SET 0 value");
    run_trips(16);
    CHECK(subscriber->count == 1 && waiter->client.awaited == 1);
    ask(holder, "LOCK.BREAK lock");
    CHECK_TRIPS(ask(waiter, ""), 4);
    end();
}

LONG_TEST(a_distant_node_joins_and_takes_its_share)
{
    begin(&layouts[0], 4);
    struct actor *writer = repeat(connect_to(0), with_keys("MSET", 1, 4, " 1"));
    uint64_t began_us = now_us();
    testbed_grow(bed, NODES + 1);
    CHECK_TRIPS(now_us() - began_us, 100);
    ask(connect_to(NODES), "CLIENT TRACKING ON;GET a;GET b;GET c");
    CHECK_TRIPS(writer->longest_us, 16);
    end();
}
