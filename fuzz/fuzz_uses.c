/* Fuzzes a message about the uses of keys. What the node then passes on must be well-formed. */
#include "base/assert.h"
#include "model/evict/recency.h"

#define TABLE_BYTES (96u * KIB)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint64_t now(struct env *env)
{
    (void)env;
    return 1;
}

static void start_timer(struct env *env, struct env_timer *timer, uint64_t delay_ms)
{
    (void)env;
    (void)timer;
    (void)delay_ms;
}

static bool has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)class;
    (void)owner;
    (void)node;
    (void)is_late;
    return true;
}

static void send_to(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    (void)class;
    ensure(node == 2 && body.size == 0);
    buf_append_bytes(owner, head);
}

static uint32_t holders(void *owner, uint16_t slot, const uint32_t **out_nodes)
{
    static const uint32_t nodes[] = {1, 2};
    (void)owner;
    *out_nodes = nodes;
    return 2u - slot % 2u;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct env_ops ops = {.now_us = now, .wall_us = now, .timer_start = start_timer};
    struct env env = {.ops = &ops};
    struct buf sent;
    struct channels channels = {.has_room = has_room, .send = send_to, .owner = &sent};
    struct recency *r = recency_create(&(struct recency_options){
        .env = &env,
        .channels = &channels,
        .node = 1,
        .table_bytes = TABLE_BYTES,
        .holders = holders,
    });
    buf_init(&sent, SIZE_MAX / 2);
    recency_set_policy(r, (enum evict_policy)(size % EVICT_POLICY_COUNT));
    channels_connected(&channels, 2, LEVEL_EVICTION);
    enum status status = channels_received(&channels, MESSAGE_USES, 2, bytes_of(data, size));
    ensure(status == STATUS_OK || status == STATUS_MALFORMED);
    r->flush_timer.cb(&r->flush_timer);
    status = channels_received(&channels, MESSAGE_USES, 2, buf_bytes(&sent));
    ensure((status == STATUS_OK || sent.size == 0) && recency_memory(r) <= (uint64_t)TABLE_BYTES);
    ensure(recency_estimate(r, 0, bytes_of_text("k"), 0).points <= USE_POINTS_MAX);
    recency_destroy(r);
    buf_deinit(&sent);
    return 0;
}
