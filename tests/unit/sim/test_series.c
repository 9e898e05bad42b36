/* This test of time series needs exact timing (SERIES-2). */
#include <stdio.h>

#include "harness.h"
#include "sim/measure/testbed.h"

#define NODES 3u
#define STEP_US 250u
#define STEPS 80u

/* The transaction begins later in each step, so it meets every stage of the query. */
TEST(a_query_shows_the_labels_of_a_destination_with_the_buckets_of_the_same_moment)
{
    struct testbed *t = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = NODES,
        .groups = 4,
        .latency_us_max = MS_US,
        .log_segment_bytes = 64 * KIB,
    });
    struct testbed_client reader;
    struct testbed_client writer;
    testbed_grow(t, NODES);
    testbed_connect(t, &reader, 0, SIM_PORT_CLIENT);
    testbed_connect(t, &writer, 1, SIM_PORT_CLIENT);
    testbed_await(&reader);
    testbed_await(&writer);
    testbed_add(&writer,
                bytes_of_text("TS.CREATE raw;TS.CREATE sum LABELS kind sum;"
                              "TS.CREATERULE raw sum AGGREGATION sum 1;TS.ADD raw 1000 1"));
    testbed_await(&writer);
    unsigned newer = 0;
    for (unsigned step = 0; step < STEPS; step++) {
        char label[sizeof "step1000"];
        char bucket[sizeof ":1000"];
        (void)snprintf(label, sizeof label, "step%u", 1000 + step);
        (void)snprintf(bucket, sizeof bucket, ":%u", 1000 + step);
        testbed_add(&reader, bytes_of_text("TS.MGET WITHLABELS FILTER kind=sum"));
        testbed_addf(&writer,
                     "MULTI;TS.ADD raw %u 1;TS.ALTER sum LABELS kind sum at %s;EXEC",
                     1001 + step,
                     label);
        bool reads_first = step >= STEPS / 2;
        testbed_flush(reads_first ? &reader : &writer);
        testbed_run_for(t, (uint64_t)(reads_first ? step - STEPS / 2 : step) * STEP_US);
        testbed_flush(reads_first ? &writer : &reader);
        testbed_await(&reader);
        testbed_await(&writer);
        buf_append_u8(&reader.reply, '\0');
        bool has_label = strstr((const char *)reader.reply.data, label) != NULL;
        CHECK_EQ(strstr((const char *)reader.reply.data, bucket) != NULL, has_label);
        newer += has_label ? 1 : 0;
        testbed_run_for(t, TESTBED_LOOK_US);
    }
    CHECK(newer > 0 && newer < STEPS);
    testbed_hang_up(&reader);
    testbed_hang_up(&writer);
    testbed_destroy(t);
}
