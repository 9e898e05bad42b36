/* Node 1 tells node 2 about its group. */
#include "fake_env.h"
#include "harness.h"
#include "model/evict/census_channel.h"

#define LIMIT 1000000u

static struct fake_env env;
static struct channels channels[2];
static struct census *census[2];
static struct census_channel *ends[2];
static unsigned messages;
static bool is_clogged;

static bool has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)class;
    (void)owner;
    (void)node;
    (void)is_late;
    return !is_clogged;
}

/* Each message first arrives without its last byte, which must change nothing. */
static void send_to(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    (void)class;
    CHECK(owner == NULL && node == 2 && body.size == 0);
    struct bytes torn = bytes_of(head.data, head.size - 1);
    CHECK_EQ(channels_received(&channels[1], head.data[0], 1, torn), STATUS_MALFORMED);
    CHECK(!census[1]->has_changed);
    CHECK_EQ(channels_received(&channels[1], head.data[0], 1, head), STATUS_OK);
    census_update(census[1], 1);
    messages++;
}

/* Returns what node 2 then believes. */
static uint64_t holds(uint64_t bytes)
{
    census_note(census[0], 1, 1, &(struct group_usage){.range.end = SLOT_COUNT, .bytes = bytes});
    census_update(census[0], 1);
    census_channel_flush(ends[0]);
    return census_total(census[1]);
}

static void begin(void)
{
    fake_env_init(&env);
    for (uint32_t i = 0; i < 2; i++) {
        channels[i] = (struct channels){.has_room = has_room, .send = send_to};
        census[i] = census_create(i + 1);
        ends[i] = census_channel_create(&env.base, &channels[i], census[i]);
        channels_connected(&channels[i], 2 - i, LEVEL_EVICTION);
    }
    census_set_limit(census[0], LIMIT);
    CHECK_EQ(holds(1), 1u);
    messages = 0;
}

static void end(void)
{
    for (uint32_t i = 0; i < 2; i++) {
        census_channel_stop(ends[i]);
        census_channel_destroy(ends[i]);
        census_destroy(census[i]);
    }
    fake_env_deinit(&env);
}

TEST(only_small_changes_wait_and_an_idle_node_is_silent)
{
    begin();
    CHECK_EQ(holds(2), 1u);
    for (unsigned i = 0; i < 5; i++) {
        fake_env_advance(&env, 10);
        CHECK(holds(2) == 2 && messages == 1);
    }
    CHECK_EQ(holds(LIMIT + 1), LIMIT + 1);
    CHECK_EQ(holds(LIMIT), LIMIT); /* This ends the refusals. */
    end();
}

TEST(a_greeting_makes_up_for_lost_messages)
{
    begin();
    is_clogged = true;
    CHECK_EQ(holds(LIMIT), 1u);
    census_resign(census[0], 1, 1);
    census_set_disk_limit(census[0], 1, 7);
    census_channel_flush(ends[0]);
    is_clogged = false;
    census_channel_flush(ends[0]);
    CHECK(census[1]->groups[1].node == 0 && census[1]->disk_limits[1] == 7);
    CHECK_EQ(holds(LIMIT), LIMIT);
    channels_disconnected(&channels[1], 1);
    CHECK(census[1]->groups[1].node == 0 && census[1]->disk_limits[1] == 0);
    end();
}
