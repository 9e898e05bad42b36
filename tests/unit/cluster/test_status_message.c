#include "base/level.h"
#include "cluster/reports/status_message.h"
#include "fake_env.h"
#include "harness.h"

static const uint8_t golden[NODE_MESSAGE_BYTES] = {7, 1, 0, 0, 0x04, 0x03, 0x02, 0x01};

TEST(golden_and_back)
{
    struct node_message in = {.is_full = true, .replica_epoch = 0x01020304};
    struct node_message out = {0};
    uint8_t bytes[NODE_MESSAGE_BYTES];
    node_message_encode(&in, bytes);
    CHECK_BYTES(bytes_of(bytes, sizeof bytes), bytes_of(golden, sizeof golden));
    CHECK_EQ(node_message_decode(bytes_of(bytes, sizeof bytes), &out), STATUS_OK);
    CHECK_EQ(out.is_full, true);
    CHECK_EQ(out.replica_epoch, in.replica_epoch);

    in = (struct node_message){0};
    node_message_encode(&in, bytes);
    CHECK_EQ(bytes[1], 0u);
    CHECK_EQ(node_message_decode(bytes_of(bytes, sizeof bytes), &out), STATUS_OK);
    CHECK_EQ(out.is_full, false);
    CHECK_EQ(out.replica_epoch, 0u);
}

TEST(malformed)
{
    struct node_message out = {.replica_epoch = 42};
    uint8_t bytes[NODE_MESSAGE_BYTES + 1] = {0};
    memcpy(bytes, golden, sizeof golden);
    for (size_t size = 0; size <= sizeof bytes; size++) {
        enum status wanted = size == NODE_MESSAGE_BYTES_MIN || size == NODE_MESSAGE_BYTES
                                 ? STATUS_OK
                                 : STATUS_MALFORMED;
        out.replica_epoch = 42;
        CHECK_EQ(node_message_decode(bytes_of(bytes, size), &out), wanted);
        CHECK_EQ(out.replica_epoch, wanted == STATUS_OK ? 0x01020304u : 42u);
    }
    memcpy(bytes, golden, sizeof golden);
    bytes[0] = 6;
    CHECK_EQ(node_message_decode(bytes_of(bytes, sizeof golden), &out), STATUS_MALFORMED);
    /* What a newer node may add. */
    bytes[0] = 7;
    bytes[1] = 0xfe;
    CHECK_EQ(node_message_decode(bytes_of(bytes, sizeof golden), &out), STATUS_OK);
    CHECK_EQ(out.is_full, false);
    CHECK_EQ(out.level, NODE_MESSAGE_LEVEL_MAX);
}

TEST(the_service_shares_its_byte_with_the_steps_of_a_stop)
{
    for (unsigned service = 0; service <= NODE_SERVICE_NONE; service++) {
        struct node_message m = {.service = (enum node_service)service};
        uint8_t bytes[NODE_MESSAGE_BYTES];
        node_message_encode(&m, bytes);
        CHECK(node_message_decode(bytes_of(bytes, sizeof bytes), &m) == STATUS_OK);
        CHECK(m.service == service && !m.is_stopping && !m.asks_to_close && !m.permits_to_close);
        CHECK(node_message_decode(bytes_of(bytes, NODE_MESSAGE_BYTES_MIN), &m) == STATUS_OK);
        CHECK(m.service == NODE_SERVICE_SETTLED);
    }
}

/* A process that follows a stopping one must inherit neither its requests nor its permission. */
TEST(the_steps_of_a_stop_last_as_long_as_the_connection)
{
    struct node_message in = {.is_stopping = true, .asks_to_close = true, .permits_to_close = true};
    struct node_message out = {0};
    struct node_fact fact = {.is_permitted = true};
    uint8_t bytes[NODE_MESSAGE_BYTES];
    node_message_encode(&in, bytes);
    CHECK_EQ(bytes[8], 7u);
    CHECK_EQ(node_message_decode(bytes_of(bytes, NODE_MESSAGE_BYTES_MIN), &out), STATUS_OK);
    CHECK(!out.is_stopping && !out.asks_to_close && !out.permits_to_close);
    CHECK_EQ(node_message_decode(bytes_of(bytes, sizeof bytes), &out), STATUS_OK);
    node_fact_update(&fact, &out);
    CHECK(fact.said.is_stopping && fact.said.asks_to_close && fact.said.permits_to_close &&
          fact.is_permitted);
    node_fact_disconnect(&fact);
    CHECK(!fact.said.is_stopping && !fact.said.asks_to_close && !fact.said.permits_to_close &&
          !fact.is_permitted);
}

/* An older build looks at the first flag only: the level stands in the others. */
TEST(level)
{
    struct node_message in = {.is_full = true, .replica_epoch = 1, .level = 2};
    struct node_message out = {0};
    uint8_t bytes[NODE_MESSAGE_BYTES];
    node_message_encode(&in, bytes);
    CHECK_EQ(bytes[1], 5u);
    CHECK_EQ(node_message_decode(bytes_of(bytes, sizeof bytes), &out), STATUS_OK);
    CHECK_EQ(out.level, 2u);
    CHECK_EQ(out.is_full, true);
}

TEST(confirmed)
{
    struct node_message out = {0};
    uint8_t bytes[NODE_MESSAGE_BYTES];
    node_message_encode(&(struct node_message){.level = 3, .is_confirmed = true}, bytes);
    CHECK_EQ(bytes[1], 0x86u);
    CHECK_EQ(node_message_decode(bytes_of(bytes, sizeof bytes), &out), STATUS_OK);
    CHECK_EQ(out.level, 3u);
    CHECK(out.is_confirmed);
}

/* An older build wants a zero there: it is told less. */
TEST(spent)
{
    struct node_message in = {.is_full = true, .is_spent = true, .replica_epoch = 1};
    struct node_message out = {0};
    uint8_t bytes[NODE_MESSAGE_BYTES];
    node_message_encode(&in, bytes);
    CHECK_EQ(bytes[2], 1u);
    CHECK_EQ(node_message_decode(bytes_of(bytes, sizeof bytes), &out), STATUS_OK);
    CHECK_EQ(out.is_spent, true);

    struct node_fact f = {0};
    f.level_newest = LEVEL_DELETIONS;
    node_fact_update(&f, &out);
    CHECK_EQ(f.said.is_spent, true);
    node_fact_update(&f, &(struct node_message){.is_full = true});
    CHECK_EQ(f.said.is_spent, false);
    f.level_newest = LEVEL_FIRST;
    node_fact_update(&f, &(struct node_message){.is_full = true});
    CHECK_EQ(f.said.is_spent, true); /* one of that level takes nothing any more */
    node_fact_disconnect(&f);
    CHECK_EQ(f.said.is_spent, false);
}

/* Builds below LEVEL_READS want a zero there, too. */
TEST(slow)
{
    struct node_message in = {.is_slow = true, .replica_epoch = 1};
    struct node_message out = {0};
    uint8_t bytes[NODE_MESSAGE_BYTES];
    node_message_encode(&in, bytes);
    CHECK_EQ(bytes[2], 2u);
    CHECK_EQ(node_message_decode(bytes_of(bytes, sizeof bytes), &out), STATUS_OK);
    CHECK_EQ(out.is_slow, true);
    CHECK_EQ(out.is_spent, false);

    struct node_fact f = {0};
    node_fact_update(&f, &out);
    CHECK_EQ(f.said.is_slow, true);
    node_fact_disconnect(&f);
    CHECK_EQ(f.said.is_slow, false);
}

/* In units, for the same builds. */
TEST(pace)
{
    static const struct {
        uint64_t us;
        uint64_t heard_us;
    } cases[] = {
        {0, 0},
        {1, NODE_MESSAGE_PACE_US},
        {100, 100},
        {101, 200},
        {NODE_MESSAGE_PACE_US_MAX, NODE_MESSAGE_PACE_US_MAX},
        {NODE_MESSAGE_PACE_US_MAX + 1, NODE_MESSAGE_PACE_US_MAX},
        {UINT64_MAX, NODE_MESSAGE_PACE_US_MAX},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct node_message in = {.is_slow = true, .pace_us = cases[i].us};
        struct node_message out = {0};
        struct node_fact f = {0};
        uint8_t bytes[NODE_MESSAGE_BYTES];
        node_message_encode(&in, bytes);
        CHECK_EQ(node_message_decode(bytes_of(bytes, sizeof bytes), &out), STATUS_OK);
        CHECK(out.is_slow && !out.is_spent);
        node_fact_update(&f, &out);
        CHECK_EQ(f.said.pace_us, cases[i].heard_us);
        node_fact_disconnect(&f);
        CHECK_EQ(f.said.pace_us, 0u);
    }
}

/* What stands in a directory stays there; what a build understands goes with its connection. */
TEST(levels_heard)
{
    struct node_fact f = {0};
    f.level_newest = 3;
    node_fact_update(&f, &(struct node_message){.level = 2});
    node_fact_update(&f, &(struct node_message){.level = 1});
    CHECK_EQ(f.level, 2u);
    CHECK_EQ(f.level_newest, 3u);
    node_fact_disconnect(&f);
    CHECK_EQ(f.level, 2u);
    CHECK_EQ(f.level_newest, 0u);
}

/* A directory restored from a copy reports an older replica epoch, which must be ignored. */
TEST(newest_life_counts)
{
    struct node_fact f = {0};
    node_fact_update(&f, &(struct node_message){.replica_epoch = 3, .is_full = true});
    CHECK_EQ(f.replica_epoch, 3u);
    CHECK_EQ(f.said.is_full, true);
    CHECK_EQ(f.is_heard, true);
    node_fact_update(&f, &(struct node_message){.replica_epoch = 2});
    CHECK_EQ(f.replica_epoch, 3u);
    CHECK_EQ(f.said.is_full, false);
    node_fact_update(&f, &(struct node_message){.replica_epoch = 4, .is_full = true});
    CHECK_EQ(f.replica_epoch, 4u);
    /* A disconnected node blocks no writes, but its replica epoch is remembered. */
    node_fact_disconnect(&f);
    CHECK_EQ(f.replica_epoch, 4u);
    CHECK_EQ(f.said.is_full, false);
}
