/*
 * Below LEVEL_MAP, a node publishes its client address as a key in the metadata group at each
 * start. Lookups read the local replica, so the address that a tool shows may be slightly stale.
 */
#include <inttypes.h>

#include "base/assert.h"
#include "cluster/internal.h"

#define ANNOUNCE_AGAIN_MS 1000u
#define ROW_BYTES_MAX 4096u
#define CLIENT_FIELD "client="

static void again_due(struct env_timer *timer)
{
    cluster_announce(container_of(timer, struct cluster, announcement.timer));
}

void cluster_announce_init(struct cluster *c)
{
    struct announcement *a = &c->announcement;
    a->timer.cb = again_due;
    router_stream_init(&a->stream);
    buf_init(&a->reply, ROW_BYTES_MAX);
    buf_init(&a->key, ROW_BYTES_MAX);
    buf_init(&a->value, ROW_BYTES_MAX);
}

static void write_key(uint32_t number, struct buf *out)
{
    buf_printf(out, "node:%" PRIu32, number);
}

static void on_done(struct router_request *request)
{
    struct cluster *c = container_of(request, struct cluster, announcement.request);
    struct announcement *a = &c->announcement;
    a->is_under_way = false;
    bool is_done = a->reply.size > 0 && a->reply.data[0] == '+';
    if (!is_done && c->state == NODE_STATE_RUNNING) {
        env_timer_start(c->env, &a->timer, ANNOUNCE_AGAIN_MS);
    }
}

void cluster_announce(struct cluster *c)
{
    struct announcement *a = &c->announcement;
    if (a->is_under_way || c->state != NODE_STATE_RUNNING) {
        return;
    }
    a->is_under_way = true;
    buf_clear(&a->reply, ROW_BYTES_MAX);
    buf_clear(&a->key, ROW_BYTES_MAX);
    buf_clear(&a->value, ROW_BYTES_MAX);
    write_key(c->identity.number, &a->key);
    buf_printf(&a->value,
               CLIENT_FIELD "%s version=%s incarnation=%" PRIu32,
               c->options.listen,
               c->options.version,
               c->identity.start_number);
    struct bytes args[] = {bytes_of_text("set"), buf_bytes(&a->key), buf_bytes(&a->value)};
    a->request = (struct router_request){
        .command = command_by_id(COMMAND_ID_SET),
        .args = args,
        .arg_count = sizeof args / sizeof args[0],
        .resp = 2,
        .stream = &a->stream,
        .reply = &a->reply,
        .done = on_done,
    };
    router_submit_to_group(c->router, NODE_GROUP_METADATA, &a->request);
}

void cluster_client_address(struct cluster *c, uint32_t number, struct buf *out)
{
    const char *mapped = map_node(c->map, number)->profile.client;
    if (number == c->identity.number || mapped[0] != '\0') {
        buf_append_text(out, number == c->identity.number ? c->options.listen : mapped);
        return;
    }
    struct shard *metadata = c->groups[NODE_GROUP_METADATA].shard;
    struct buf key;
    struct buf row;
    buf_init(&key, ROW_BYTES_MAX);
    buf_init(&row, LIMIT_VALUE_BYTES);
    write_key(number, &key);
    size_t skip = strlen(CLIENT_FIELD);
    if (metadata != NULL && shard_peek(metadata, 0, buf_bytes(&key), &row) && row.size > skip &&
        memcmp(row.data, CLIENT_FIELD, skip) == 0) {
        const uint8_t *blank = memchr(row.data, ' ', row.size);
        size_t end = blank == NULL ? row.size : (size_t)(blank - row.data);
        buf_append(out, row.data + skip, end - skip);
    }
    buf_deinit(&key);
    buf_deinit(&row);
}
