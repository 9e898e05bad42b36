#include "harness.h"
#include "replication/peer/channel.h"

static struct channels all;
static struct channel channel;
static struct buf events; /* + and - with the node for links, and node:message for what is sent */
static uint32_t full_node;

static bool has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)class;
    (void)owner;
    return node != full_node && !is_late;
}

static void on_send(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    (void)class;
    (void)owner;
    buf_printf(&events, "%u:", node);
    buf_append_bytes(&events, head);
    buf_append_bytes(&events, body);
}

static void on_connected(struct channel *c, uint32_t node)
{
    CHECK(channel_is_up(c, node) && c->links[node].has_gap);
    buf_printf(&events, "+%u", node);
}

static void on_disconnected(struct channel *c, uint32_t node)
{
    CHECK(!channel_is_up(c, node) && !c->links[node].has_gap && channel_level(c, node) == 0);
    buf_printf(&events, "-%u", node);
}

static enum status echo(struct channel *c, uint32_t node, struct bytes message)
{
    return channel_send(c, node, message, message) ? STATUS_OK : STATUS_INVALID;
}

static void start(void)
{
    static const struct channel_protocol protocol =
        {MESSAGE_WAITS, PEER_BULK, LEVEL_WAITS, on_connected, on_disconnected, echo};
    all = (struct channels){.has_room = has_room, .send = on_send};
    full_node = 0;
    buf_init(&events, KIB);
    channel_init(&channel, &all, &protocol);
    channels_connected(&all, 2, LEVEL_WAITS);
}

static void stop(const char *expected)
{
    CHECK_BYTES(buf_bytes(&events), bytes_of_text(expected));
    channel_deinit(&channel);
    CHECK_EQ(channels_received(&all, MESSAGE_WAITS, 2, bytes_of_text("a")), STATUS_MALFORMED);
    buf_deinit(&events);
}

TEST(only_builds_that_know_the_kind_get_a_link)
{
    start();
    channels_connected(&all, 3, LEVEL_WAITS - 1);
    CHECK_EQ(channels_received(&all, MESSAGE_WAITS, 2, bytes_of_text("a")), STATUS_OK);
    CHECK_EQ(channels_received(&all, MESSAGE_WAITS, 3, bytes_of_text("b")), STATUS_INVALID);
    CHECK_EQ(channels_received(&all, UINT8_MAX, 2, bytes_of_text("c")), STATUS_MALFORMED);
    CHECK(channel_outbox(&channel, 3) == NULL && channel_outbox(&channel, 0) == NULL);
    CHECK(!channel_has_room(&channel, 2, true) && !channel_has_room(&channel, UINT32_MAX, false));
    stop("+22:aa");
}

TEST(an_outbox_waits_for_room_and_delays_no_other)
{
    start();
    channels_connected(&all, LIMIT_NODES, LEVEL_WAITS);
    full_node = 2;
    buf_append_text(channel_outbox(&channel, 2), "a");
    buf_append_text(channel_outbox(&channel, LIMIT_NODES), "b");
    CHECK(!channel_flush(&channel));
    buf_append_text(channel_outbox(&channel, 2), "c");
    full_node = 0;
    CHECK(channel_flush(&channel));
    stop("+2+256256:\16b2:\16ac");
}

TEST(a_new_link_has_a_gap_and_nothing_of_the_old_one)
{
    start();
    channel_set_gap(&channel, 2, false);
    buf_append_text(channel_outbox(&channel, 2), "a");
    channels_disconnected(&all, 2);
    channels_connected(&all, 2, LEVEL_NEWEST);
    CHECK(channel_flush(&channel));
    CHECK(channel.links[2].connection == 2 && channel_level(&channel, 2) == LEVEL_NEWEST);
    stop("+2-2+2");
}

TEST(the_own_outbox_is_taken_and_not_sent)
{
    struct buf own;
    start();
    buf_init(&own, KIB);
    channel_loop_back(&channel, 1);
    buf_append_text(channel_outbox(&channel, 1), "a");
    CHECK(channel_flush(&channel));
    channel_take_own(&channel, &own);
    buf_append_text(channel_outbox(&channel, 1), "b");
    CHECK_BYTES(buf_bytes(&own), bytes_of_text("\16a"));
    buf_deinit(&own);
    stop("+2");
}
