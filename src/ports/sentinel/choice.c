/* This file chooses a client's master from facts that all nodes share (SENTINEL-1). */
#include "base/config/address.h"
#include "base/mem.h"
#include "dougong/ring.h"
#include "ports/sentinel/internal.h"

static enum rank rank_of(const struct cluster *c, uint32_t number, uint32_t leader)
{
    enum node_service service = cluster_service(c, number);
    if (service == NODE_SERVICE_NONE) {
        return RANK_DOWN;
    }
    if (map_node(c->map, number)->state != MAP_MEMBER) {
        return RANK_LEAVING;
    }
    if (number != leader && cluster_is_remote(c, number)) {
        return RANK_REMOTE;
    }
    if (service == NODE_SERVICE_RETURNING) {
        return RANK_RETURNING;
    }
    return number == leader ? RANK_LEADER : RANK_MEMBER;
}

void sentinel_rank(const struct cluster *c, struct ranking *out)
{
    *out = (struct ranking){0};
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        const struct map_endpoints *e = &map_node(c->map, n)->endpoints;
        out->has_port[n] = map_has_node(c->map, n) && (e->at[ENDPOINT_SENTINEL - 1][0] != '\0' ||
                                                       e->at[ENDPOINT_SENTINEL_TLS - 1][0] != '\0');
    }
    if (c->service == NODE_SERVICE_NONE) {
        return; /* A node that is cut off knows too little (SENTINEL-2). */
    }
    bool has_one_group = c->slots->group_count == 1;
    uint32_t leader = has_one_group ? router_leader_of(c->router, NODE_GROUP_METADATA + 1) : 0;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        out->ranks[n] = (uint8_t)rank_of(c, n, leader);
    }
    out->awaits_leader = has_one_group && rank_of(c, leader, leader) <= RANK_LEAVING;
}

static bool locate(const struct cluster *c,
                   const struct client *client,
                   uint32_t number,
                   enum endpoint kind,
                   struct instance *out)
{
    char address[MAP_WORD_BYTES];
    struct bytes host;
    if (!cluster_endpoint(c, number, kind, address) ||
        !address_split(bytes_of_text(address), &host, &out->port)) {
        return false;
    }
    if (address_host_is_any(host)) {
        host = address_host(bytes_of_text(client->local));
    }
    out->number = number;
    out->host[bytes_copy(out->host, host).size] = '\0';
    return true;
}

bool sentinel_locate(const struct cluster *c,
                     const struct client *client,
                     uint32_t number,
                     struct instance *out)
{
    enum endpoint kind = endpoint_of(false, client->is_tls);
    if (client->is_at_sentinel) {
        kind = client->is_tls ? ENDPOINT_SENTINEL_TLS : ENDPOINT_SENTINEL;
    }
    return locate(c, client, number, kind, out);
}

struct other_sentinels sentinel_find_others(const struct cluster *c, const struct client *client)
{
    struct other_sentinels others = {0};
    struct instance *found = mem_alloc_zero((c->map->node_count + 1) * sizeof *found);
    struct instance self = {0};
    (void)sentinel_locate(c, client, c->identity.number, &self);
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        struct instance *node = &found[others.count];
        if (!sentinel_locate(c, client, n, node) || sentinel_is_same_address(node, &self)) {
            continue;
        }
        size_t at = 0;
        while (!sentinel_is_same_address(&found[at], node)) {
            at++;
        }
        if (at == others.count) {
            others.numbers[others.count++] = (uint16_t)n;
        } else if (!cluster_serves(c, others.numbers[at])) {
            others.numbers[at] = (uint16_t)n;
        }
    }
    mem_free(found);
    return others;
}

/* A listener of both families shows an address of IPv4 in another form than one of IPv4 does. */
static uint64_t hash_of_host(const struct client *client)
{
    static const char mapped[] = "::ffff:";
    struct bytes host = address_host(bytes_of_text(client->peer));
    size_t size = strlen(mapped);
    if (host.size > size && memcmp(host.data, mapped, size) == 0) {
        host = bytes_from(host, size);
    }
    return dougong_ring_hash(host.data, host.size);
}

/* With rendezvous hashing, a node that comes or goes moves only its own clients. */
bool sentinel_choose(const struct cluster *c,
                     const struct ranking *ranking,
                     const struct client *client,
                     struct instance *out)
{
    uint64_t hash = hash_of_host(client);
    enum endpoint kind = endpoint_of(false, client->is_tls);
    uint8_t best_rank = RANK_DOWN;
    double best_score = 0;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        uint8_t rank = ranking->ranks[n];
        if (rank == RANK_DOWN || rank < best_rank) {
            continue;
        }
        struct instance node;
        double score = dougong_ring_score(hash, n, map_node(c->map, n)->profile.weight);
        if ((rank > best_rank || score > best_score) && locate(c, client, n, kind, &node)) {
            best_rank = rank;
            best_score = score;
            *out = node;
        }
    }
    return best_rank != RANK_DOWN;
}

struct redis_id sentinel_id(const struct cluster *c, uint32_t number)
{
    bool is_self = number == c->identity.number;
    return redis_id(is_self ? c->identity.node : map_node(c->map, number)->profile.id);
}
