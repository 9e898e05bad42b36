/*
 * Below LEVEL_MAP, a node publishes its client address as a key in the metadata group at each
 * start. Lookups read the local replica, so the address that a tool shows may be slightly stale.
 */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/internal.h"

#define ANNOUNCE_AGAIN_MS 1000u
#define KEY_BYTES 16u
#define ROW_BYTES_MAX 4096u
#define CLIENT_FIELD "client="

static void again_due(struct env_timer *timer)
{
    cluster_announce(container_of(timer, struct cluster, announcement.timer));
}

static struct bytes key_of(uint32_t number, char key[KEY_BYTES])
{
    return bytes_of(key, (size_t)snprintf(key, KEY_BYTES, "node:%" PRIu32, number));
}

static void on_done(struct call *call)
{
    struct cluster *c = container_of(call, struct cluster, announcement.call);
    if (call->value.type != RESP_TYPE_SIMPLE && c->state == NODE_STATE_RUNNING) {
        env_timer_start(c->env, &c->announcement.timer, ANNOUNCE_AGAIN_MS);
    }
}

void cluster_announce_init(struct cluster *c)
{
    c->announcement.timer.cb = again_due;
    call_init(&c->announcement.call, on_done);
}

void cluster_announce(struct cluster *c)
{
    char key[KEY_BYTES];
    char row[ROW_BYTES_MAX];
    if (c->announcement.call.is_busy || c->state != NODE_STATE_RUNNING) {
        return;
    }
    (void)snprintf(row,
                   sizeof row,
                   CLIENT_FIELD "%s version=%s incarnation=%" PRIu32,
                   c->options.listen,
                   c->options.version,
                   c->identity.start_number);
    struct call_request request = {
        .group = NODE_GROUP_METADATA,
        .id = COMMAND_ID_SET,
        .args = {key_of(c->identity.number, key), bytes_of_text(row)},
    };
    call_start(&c->announcement.call, c->router, &request);
}

void cluster_client_address(struct cluster *c, uint32_t number, struct buf *out)
{
    const char *mapped = map_node(c->map, number)->profile.client;
    if (number == c->identity.number || mapped[0] != '\0') {
        buf_append_text(out, number == c->identity.number ? c->options.listen : mapped);
        return;
    }
    struct shard *metadata = c->groups[NODE_GROUP_METADATA].shard;
    char key[KEY_BYTES];
    struct buf row;
    buf_init(&row, LIMIT_VALUE_BYTES);
    size_t skip = strlen(CLIENT_FIELD);
    if (metadata != NULL && shard_peek(metadata, 0, key_of(number, key), &row) == STATUS_OK &&
        row.size > skip && memcmp(row.data, CLIENT_FIELD, skip) == 0) {
        const uint8_t *blank = memchr(row.data, ' ', row.size);
        size_t end = blank == NULL ? row.size : (size_t)(blank - row.data);
        buf_append(out, row.data + skip, end - skip);
    }
    buf_deinit(&row);
}
