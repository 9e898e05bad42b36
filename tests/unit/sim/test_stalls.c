/* Nothing ordinary stalls a pipeline on three nodes that are far apart. */
#include <inttypes.h>

#include "base/protocol/resp_reply.h"
#include "harness.h"
#include "sim/measure/testbed.h"

#define TRIP_US (70 * MS_US)
#define PAIRS 50u
#define BUSY_KEYS 24u

static struct testbed *create(uint32_t groups)
{
    static const struct sim_prices prices = {.sync_wait_us = 100};
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = 3,
        .groups = groups,
        .prices = &prices,
        .latency_us_max = 50,
        .log_segment_bytes = 256 * KIB,
    });
    testbed_grow(t, 3);
    sim_network_set_links(&t->network, TRIP_US, 0);
    testbed_run_for(t, 15 * SECOND_US);
    return t;
}

static void connect(struct testbed *t, struct testbed_client *c, unsigned machine)
{
    testbed_connect(t, c, machine, SIM_PORT_CLIENT);
    testbed_await(c);
}

/* Returns the round trips until all that has been added is answered. */
static uint64_t trips(struct testbed_client *c)
{
    uint64_t began_us = c->testbed->world.now_us;
    testbed_await(c);
    return (c->testbed->world.now_us - began_us + TRIP_US / 2) / TRIP_US;
}

static uint64_t trips_of_pairs(struct testbed_client *c, const char *before, const char *after)
{
    for (unsigned i = 0; i < PAIRS; i++) {
        testbed_addf(c, "%sSET event:%u 1;%s", before, i, after);
    }
    return trips(c);
}

static void check_pairs(uint32_t groups)
{
    struct testbed *t = create(groups);
    for (unsigned machine = 0; machine < 3; machine++) {
        struct testbed_client c;
        connect(t, &c, machine);
        testbed_addf(&c, "GEOADD places 13.4 52.5 a 2.3 48.9 b");
        testbed_await(&c);
        uint64_t writes = trips_of_pairs(&c, "", "SET last 1");
        CHECK(trips_of_pairs(&c, "", "PUBLISH events 1") <= 2 * writes);
        CHECK(trips_of_pairs(&c, "MULTI;", "PUBLISH events 1;EXEC") <= 3 * writes);
        CHECK(trips_of_pairs(&c, "", "GEODIST places a b") <= 5 * writes);
        CHECK(trips_of_pairs(&c, "", "GEOSEARCH places FROMMEMBER a BYRADIUS 9 km") <= 5 * writes);
        CHECK(trips_of_pairs(&c, "", "GEORADIUS places 13.4 52.5 9 km") <= 5 * writes);
        testbed_hang_up(&c);
    }
    testbed_destroy(t);
}

TEST(messages_and_geo_reads_among_the_writes_of_one_group)
{
    check_pairs(1);
}

TEST(messages_and_geo_reads_among_the_writes_of_sixteen_groups)
{
    check_pairs(16);
}

static void add_each_key(struct testbed_client *c, const char *command)
{
    for (unsigned i = 0; i < BUSY_KEYS; i++) {
        testbed_addf(c, "%s k%u", command, i);
    }
}

static void count_again(struct testbed_client *c)
{
    if (c->awaited == 0) {
        add_each_key(c, "INCR");
    }
}

TEST(reads_of_busy_keys)
{
    struct testbed *t = create(16);
    struct testbed_client counters[3];
    struct testbed_client reader;
    for (unsigned machine = 0; machine < 3; machine++) {
        connect(t, &counters[machine], machine);
        counters[machine].replied = count_again;
        count_again(&counters[machine]);
        testbed_flush(&counters[machine]);
    }
    connect(t, &reader, 0);
    testbed_run_for(t, 2 * SECOND_US);
    for (unsigned i = 0; i < 3; i++) {
        add_each_key(&reader, "GET");
        CHECK(trips(&reader) <= BUSY_KEYS); /* Their MGET takes about half as many. */
    }
    for (unsigned machine = 0; machine < 3; machine++) {
        counters[machine].replied = NULL;
        testbed_await(&counters[machine]);
        testbed_hang_up(&counters[machine]);
    }
    testbed_hang_up(&reader);
    testbed_destroy(t);
}

static uint64_t longest_write_us;
static uint64_t write_sent_us;

static void write_again(struct testbed_client *c)
{
    uint64_t now_us = c->testbed->world.now_us;
    longest_write_us = MAX(longest_write_us, now_us - write_sent_us);
    write_sent_us = now_us;
    testbed_addf(c, "SET order:%" PRIu64 " paid", now_us);
}

/* Group by group, the lock on the database alone would take more round trips than this allows. */
TEST(a_script_with_keys_holds_writers_up_briefly)
{
    struct testbed *t = create(16);
    struct testbed_client writer;
    struct testbed_client purger;
    connect(t, &writer, 0);
    connect(t, &purger, 1);
    writer.replied = write_again;
    write_sent_us = t->world.now_us;
    write_again(&writer);
    testbed_flush(&writer);
    for (unsigned i = 0; i < 3; i++) {
        testbed_addf(&purger, "SET cache:%u text", i);
        testbed_addf(&purger, "EVAL redis.call('DEL',unpack(redis.call('KEYS','c*'))) 0");
        testbed_await(&purger);
        testbed_run_for(t, SECOND_US);
    }
    writer.replied = NULL;
    testbed_await(&writer);
    CHECK(longest_write_us < 12 * TRIP_US);
    testbed_hang_up(&writer);
    testbed_hang_up(&purger);
    testbed_destroy(t);
}

/* Its pieces take longer to commit than a node waits for the messages of a commit. */
TEST(the_message_of_a_large_script_reaches_its_subscriber)
{
    struct testbed *t = create(16);
    struct testbed_client subscriber;
    struct testbed_client c;
    connect(t, &subscriber, 0);
    connect(t, &c, 1);
    testbed_addf(&subscriber, "SUBSCRIBE done");
    testbed_await(&subscriber);
    subscriber.awaited++;
    testbed_addf(&c,
                 "EVAL for\ti=1,100000\tdo\tredis.call('SET','k'..i,1)end"
                 "\tredis.call('PUBLISH','done',1) 0");
    testbed_await(&c);
    testbed_await(&subscriber);
    testbed_hang_up(&subscriber);
    testbed_hang_up(&c);
    testbed_destroy(t);
}

/* Each DBSIZE takes a round of its own, so the pipeline takes longer than the lease has left. */
TEST(a_renewal_passes_the_data_of_its_connection)
{
    struct testbed *t = create(16);
    struct testbed_client c;
    connect(t, &c, 0);
    testbed_addf(&c, "LOCK.ACQUIRE job me TTL 3000");
    testbed_await(&c);
    struct bytes grant = buf_bytes(&c.reply);
    struct resp_value v;
    int64_t token = 0;
    CHECK(resp_value_read(&grant, &v) == STATUS_OK && resp_value_read(&grant, &v) == STATUS_OK);
    CHECK(bytes_to_i64(v.text, &token));
    testbed_run_for(t, 2 * SECOND_US);
    for (unsigned i = 0; i < 10; i++) {
        testbed_addf(&c, "SET a %u;DBSIZE", i);
    }
    testbed_addf(&c, "LOCK.EXTEND job me %" PRId64, token);
    CHECK(trips(&c) * TRIP_US > SECOND_US);
    CHECK(c.reply.data[0] == ':' && c.reply.data[1] != '0');
    testbed_hang_up(&c);
    testbed_destroy(t);
}
