/*
 * Takes cuts between simulated nodes that are far apart, beside transactions that never all rest at
 * once (BACKUP-13, BACKUP-14). The testbed ends the program if a writer gets an error.
 */
#include <stdio.h>

#include "base/protocol/resp_reply.h"
#include "harness.h"
#include "model/format/cut_message.h"
#include "sim/measure/testbed.h"

#define NODES 3u
#define FLOWS 4u
#define KEYS 24u /* Each transaction creates or deletes so many. */
#define PIECE_KEYS 4u
#define CUTS 10u
/* A cut's bound is six rounds of two trips. Its release and the write itself come on top. */
#define PAUSE_TRIPS_MAX 17u
#define LISTING "EVAL redis.call('randomkey')return\tredis.call(unpack(ARGV)) 0 "

struct writer {
    struct testbed_client client;
    const char *front; /* of a flow's commands; NULL for the writer of single keys */
    uint64_t count;
    uint64_t sent_us;
    uint64_t longest_us;
};

static void write_next(struct testbed_client *c)
{
    struct writer *w = container_of(c, struct writer, client);
    uint64_t now_us = c->testbed->world.now_us;
    struct buf text = buf_empty(BUF_UNBOUNDED);
    if (c->awaited > 0) {
        return;
    }
    w->longest_us = MAX(w->longest_us, w->count > 0 ? now_us - w->sent_us : 0);
    w->sent_us = now_us;
    bool creates = w->count++ % 2 == 0;
    if (w->front == NULL) {
        buf_printf(&text, "SET %u v", (unsigned)w->count);
    } else {
        buf_printf(&text, "%s%s", w->front, creates ? "MSET" : "DEL");
        for (unsigned i = 0; i < KEYS; i++) {
            buf_printf(&text, " %u%s", i, creates ? " v" : "");
        }
    }
    testbed_add(c, buf_bytes(&text));
    buf_deinit(&text);
}

/* Returns false if the cut has given way. */
static bool cut(struct testbed_client *c)
{
    uint64_t keys[FLOWS] = {0};
    c->errors_allowed = 1;
    testbed_addf(c, "DOUGONG CUT 1");
    testbed_await(c);
    struct bytes rest = buf_bytes(&c->reply);
    for (struct resp_value v; rest.size > 0 && resp_value_read(&rest, &v) == STATUS_OK;) {
        struct decoder d = decoder_of(v.text);
        struct cut_summary summary = cut_summary_decode(&d);
        for (unsigned i = 0; i < FLOWS && v.type == RESP_TYPE_BULK; i++) {
            keys[i] += summary.keys[i];
        }
    }
    for (unsigned i = 0; i < FLOWS; i++) {
        CHECK_EQ(keys[i] % KEYS, 0u);
    }
    return c->errors_allowed == 1;
}

static void check(const char *front, uint32_t groups, uint64_t trip_ms)
{
    static const struct sim_prices prices = {.sync_wait_us = 2000};
    struct writer writers[FLOWS + 1] = {0};
    struct testbed_client cutter = {0};
    struct testbed *bed = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = NODES,
        .groups = groups,
        .prices = &prices,
        .latency_us_max = 50,
        .log_segment_bytes = 256 * KIB,
        .piece_keys = PIECE_KEYS,
    });
    uint64_t trip_us = trip_ms * MS_US;
    testbed_grow(bed, NODES);
    sim_network_set_links(&bed->network, trip_us, 0);
    testbed_run_for(bed, 10 * SECOND_US);
    for (unsigned i = 0; i <= FLOWS; i++) {
        struct testbed_client *c = &writers[i].client;
        testbed_connect(bed, c, i % NODES, SIM_PORT_CLIENT);
        testbed_await(c);
        writers[i].front = i < FLOWS ? front : NULL;
        c->replied = write_next;
        testbed_addf(c, "SELECT %u", i);
        testbed_flush(c);
        testbed_run_for(bed, 5 * trip_us);
    }
    testbed_connect(bed, &cutter, 0, SIM_PORT_CLIENT);
    testbed_await(&cutter);
    unsigned used = 0;
    for (unsigned i = 0; i < CUTS; i++) {
        used += cut(&cutter) ? 1 : 0;
        testbed_run_for(bed, (10 + i) * trip_us);
    }
    testbed_hang_up(&cutter);
    uint64_t fewest = UINT64_MAX;
    for (unsigned i = 0; i <= FLOWS; i++) {
        fewest = MIN(fewest, writers[i].count - 1);
        testbed_hang_up(&writers[i].client);
    }
    printf("%2u groups, %3u ms: %2u of %u cuts, %2u transactions a flow, longest SET %u ms\n",
           (unsigned)groups,
           (unsigned)trip_ms,
           used,
           CUTS,
           (unsigned)fewest,
           (unsigned)(writers[FLOWS].longest_us / MS_US));
    testbed_destroy(bed);
    CHECK(used >= CUTS * 2 / 3 && fewest > 0);
    CHECK(writers[FLOWS].longest_us <= PAUSE_TRIPS_MAX * trip_us);
}

static void check_all(const char *front)
{
    static const uint32_t cases[][2] = {{4, 70}, {1, 70}, {16, 70}, {2, 200}, {16, 400}};
    for (size_t i = 0; i < sample_or_all(2, COUNT_OF(cases)); i++) {
        check(front, cases[i][0], cases[i][1]);
    }
}

TEST(cuts_succeed_beside_large_transactions)
{
    check_all("");
}

LONG_TEST(cuts_succeed_beside_scripts_that_lock_databases)
{
    check_all(LISTING);
}
