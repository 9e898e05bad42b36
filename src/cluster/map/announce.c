/*
 * This file says where clients reach each node. The map has those addresses.
 *
 * Below LEVEL_MAP, a node publishes its client address as a key in the metadata group at each
 * start. Lookups read the local replica, so the address that a tool shows may be slightly stale.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/config/address.h"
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
                   c->profile.client,
                   c->options.version,
                   c->identity.start_number);
    struct call_request request = {
        .group = NODE_GROUP_METADATA,
        .id = COMMAND_ID_SET,
        .args = {key_of(c->identity.number, key), bytes_of_text(row)},
    };
    call_start(&c->announcement.call, c->router, &request);
}

static const struct map_profile *profile_of(const struct cluster *c, uint32_t number)
{
    return number == c->identity.number ? &c->profile : &map_node(c->map, number)->profile;
}

static bool is_tls_only(const struct map_profile *profile, const struct map_endpoints *endpoints)
{
    return strcmp(profile->client, endpoints->at[ENDPOINT_TLS - 1]) == 0;
}

bool cluster_endpoint(const struct cluster *c,
                      uint32_t number,
                      enum endpoint kind,
                      char out_address[MAP_WORD_BYTES])
{
    out_address[0] = '\0';
    if (!map_has_node(c->map, number)) {
        return false;
    }
    const struct map_profile *profile = profile_of(c, number);
    const struct map_endpoints *endpoints =
        number == c->identity.number ? &c->endpoints : &map_node(c->map, number)->endpoints;
    const char *told = kind == ENDPOINT_PLAIN ? profile->client : endpoints->at[kind - 1];
    if (kind == ENDPOINT_PLAIN && is_tls_only(profile, endpoints)) {
        return false;
    }
    /* An older build tells one address, and is taken to have closed the same ports as this node. */
    if (kind == ENDPOINT_TLS && told[0] == '\0' && c->identity.level < LEVEL_ENDPOINTS &&
        is_tls_only(&c->profile, &c->endpoints)) {
        told = profile->client;
    }
    map_callable(profile, told, out_address);
    return address_port(bytes_of_text(out_address)) != 0;
}

void cluster_client_address(struct cluster *c, uint32_t number, struct buf *out)
{
    const struct map_profile *profile = profile_of(c, number);
    if (profile->client[0] != '\0') {
        char address[MAP_WORD_BYTES];
        map_callable(profile, profile->client, address);
        buf_append_text(out, address);
        return;
    }
    struct shard *metadata = c->groups[NODE_GROUP_METADATA].shard;
    char key[KEY_BYTES];
    struct buf row = buf_empty(LIMIT_VALUE_BYTES);
    size_t skip = strlen(CLIENT_FIELD);
    if (metadata != NULL && shard_peek(metadata, 0, key_of(number, key), &row) == STATUS_OK &&
        row.size > skip && memcmp(row.data, CLIENT_FIELD, skip) == 0) {
        const uint8_t *blank = memchr(row.data, ' ', row.size);
        size_t end = blank == NULL ? row.size : (size_t)(blank - row.data);
        buf_append(out, row.data + skip, end - skip);
    }
    buf_deinit(&row);
}
