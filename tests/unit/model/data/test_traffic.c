#include "harness.h"
#include "model/data/traffic.h"

TEST(samples_travel_add_up_and_fade)
{
    struct traffic own = {0};
    struct traffic sum = {0};
    uint64_t loads[BAND_COUNT];
    struct buf out;
    buf_init(&out, 64);
    traffic_add(&own, TRAFFIC_REQUESTS, 3, 3, 5);
    traffic_add(&own, TRAFFIC_REQUESTS, 3, BAND_COUNT - 1, 258);
    traffic_encode(&own, &out);
    CHECK_BYTES(buf_bytes(&out), bytes_of("\3\3\5\0\0\0\3\77\2\1\0\0", 12));
    CHECK_EQ(traffic_merge(&sum, buf_bytes(&out)), STATUS_OK);
    CHECK_EQ(traffic_merge(&sum, buf_bytes(&out)), STATUS_OK);
    CHECK_EQ(sum.total, 2 * 263);
    traffic_halve(&sum);
    traffic_by_band(&sum, loads);
    CHECK(sum.total == 263 && loads[3] == 268 && loads[4] == 0 && loads[BAND_COUNT - 1] == 258);
    traffic_add(&sum, TRAFFIC_REQUESTS, 3, 3, UINT32_MAX);
    CHECK_EQ(sum.total, (uint64_t)UINT32_MAX + 258);
    buf_deinit(&out);
}

TEST(wrong_records_are_refused)
{
    struct traffic t = {0};
    CHECK_EQ(traffic_merge(&t, bytes_of("\0\100\1\0\0\0", 6)), STATUS_MALFORMED);
    CHECK_EQ(traffic_merge(&t, bytes_of("\2\1\1\0\0\0", 6)), STATUS_MALFORMED);
    CHECK_EQ(traffic_merge(&t, bytes_of("\1\1\1\0\0", 5)), STATUS_MALFORMED);
    CHECK_EQ(t.total, 0);
}

TEST(pairs_travel_and_fade_but_are_no_requests)
{
    static struct traffic t;
    struct buf out = buf_empty(BUF_UNBOUNDED);
    traffic_add(&t, TRAFFIC_PIPELINED_WRITES, 1, 2, 6);
    traffic_encode(&t, &out);
    CHECK_BYTES(buf_bytes(&out), bytes_of("\201\2\6\0\0\0", 6));
    traffic_halve(&t);
    CHECK_EQ(traffic_merge(&t, buf_bytes(&out)), STATUS_OK);
    CHECK(t.counts[TRAFFIC_PIPELINED_WRITES][1][2] == 9 && t.total == 0);
    CHECK_EQ(traffic_merge(&t, bytes_of("\301\2\6\0\0\0", 6)), STATUS_MALFORMED);
    buf_deinit(&out);
}
