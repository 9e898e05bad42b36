#include "base/config/options_siblings.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/config/parser.h"
#include "base/env/shares.h"

static uint32_t port_of(const char *address)
{
    return address_port(bytes_of_text(address));
}

static bool has_port(const struct address_list *list, uint32_t port)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (port_of(list->text[i]) == port) {
            return true;
        }
    }
    return false;
}

static bool binds_port(const struct options *o, bool is_per_sibling, uint32_t port)
{
    for (enum listen_kind k = 0; k < LISTEN_KIND_COUNT; k++) {
        if (listen_table[k].is_per_sibling == is_per_sibling && options_binds(o, k) &&
            has_port(&o->listen[k], port)) {
            return true;
        }
    }
    return false;
}

bool options_is_shared_port(const struct options *o, uint16_t port)
{
    return binds_port(o, false, port) || (o->http != NULL && port_of(o->http) == port);
}

/* ---- checking -------------------------------------------------------------------------------- */

static bool is_port_of_first(const struct options *o, uint32_t port)
{
    bool is_for_peers = o->listen[LISTEN_PEERS].count == 0 && port_of(o->peer_listen) == port;
    return is_for_peers || binds_port(o, true, port) || options_is_shared_port(o, (uint16_t)port);
}

/* All series have the same step, so two of them meet only if one reaches the other's first port. */
static enum status check_series(const struct options *o,
                                const char *option,
                                uint32_t first,
                                uint32_t count,
                                struct error *error)
{
    for (uint32_t i = 1; i < count && first != 0; i++) {
        uint32_t port = first + i * OPTIONS_SIBLING_PORT_STEP;
        if (port > UINT16_MAX || is_port_of_first(o, port)) {
            return options_refuse(error,
                                  "%s: sibling %" PRIu32 " of --nodes would get port %" PRIu32
                                  ", which %s; take another than %" PRIu32,
                                  option,
                                  i + 1,
                                  port,
                                  port > UINT16_MAX ? "is over 65535" : "has another use",
                                  first);
        }
    }
    return STATUS_OK;
}

/* Returns true if --cluster or --join names another server at this host and port. */
static bool names_neighbour(const struct options *o, uint32_t port)
{
    struct bytes own = bytes_of_text(o->peer_listen);
    for (uint32_t i = 0; i <= o->join.count; i++) {
        const char *at = i < o->join.count ? o->join.text[i] : o->node.cluster;
        while (at != NULL && *at != '\0') {
            struct bytes other = bytes_of(at, strcspn(at, ","));
            if (bytes_equal(address_host(other), address_host(own)) && !bytes_equal(other, own) &&
                address_port(other) == port) {
                return true;
            }
            at += other.size + strspn(at + other.size, ",");
        }
    }
    return false;
}

static enum status check_peer(const struct options *o, uint32_t count, struct error *error)
{
    if (o->peer_listen[0] == '\0') {
        return options_refuse(error,
                              "--nodes: the nodes need an address to call each other; give --peer "
                              "HOST:PORT with one address of this machine");
    }
    for (uint32_t i = 1; i < count; i++) {
        uint32_t port = port_of(o->peer_listen) + i * OPTIONS_SIBLING_PORT_STEP;
        if (names_neighbour(o, port)) {
            return options_refuse(error,
                                  "--nodes: sibling %" PRIu32 " would get the peer port %" PRIu32
                                  ", which is that of another server; take other ports",
                                  i + 1,
                                  port);
        }
    }
    return check_series(o, "--peer", port_of(o->peer_listen), count, error);
}

enum status options_check_siblings(const struct options *o, uint32_t count, struct error *error)
{
    if (strcmp(o->store, OPTIONS_STORE_MEM) == 0) {
        return options_refuse(
            error,
            "--nodes: with --store mem no group could split; leave one of them out");
    }
    enum status s = check_peer(o, count, error);
    for (enum listen_kind k = 0; k < LISTEN_KIND_COUNT; k++) {
        const struct listen_row *row = &listen_table[k];
        for (uint32_t i = 0; row->is_per_sibling && i < o->listen[k].count && s == STATUS_OK; i++) {
            s = check_series(o, row->option, port_of(o->listen[k].text[i]), count, error);
        }
    }
    uint32_t plain = o->node.announce_ports[ENDPOINT_CLUSTER];
    uint32_t tls = o->node.announce_ports[ENDPOINT_CLUSTER_TLS];
    s = s == STATUS_OK ? check_series(o, "--announce-cluster-port", plain, count, error) : s;
    return s == STATUS_OK ? check_series(o, "--announce-cluster-tls-port", tls, count, error) : s;
}

/* ---- deriving -------------------------------------------------------------------------------- */

static void shift(char address[ADDRESS_BYTES], uint32_t index)
{
    uint32_t port = port_of(address) + index * OPTIONS_SIBLING_PORT_STEP;
    char *colon = strrchr(address, ':');
    ensure(colon != NULL && port <= UINT16_MAX);
    (void)snprintf(colon, ADDRESS_BYTES - (size_t)(colon - address), ":%" PRIu32, port);
}

static void shift_ports(struct options *o, uint32_t index)
{
    uint32_t *announced = o->node.announce_ports;
    shift(o->peer_listen, index);
    for (enum listen_kind k = 0; k < LISTEN_KIND_COUNT; k++) {
        const struct listen_row *row = &listen_table[k];
        for (uint32_t i = 0; row->is_per_sibling && i < o->listen[k].count; i++) {
            shift(o->listen[k].text[i], index);
        }
        if (row->is_per_sibling && row->endpoint != ENDPOINT_COUNT &&
            announced[row->endpoint] != 0) {
            announced[row->endpoint] += index * OPTIONS_SIBLING_PORT_STEP;
        }
    }
}

void options_sibling_peer(const struct options *o, uint32_t index, char out[ADDRESS_BYTES])
{
    memcpy(out, o->peer_listen, ADDRESS_BYTES);
    shift(out, index);
}

uint32_t options_budget_parts(const struct options *o)
{
    return o->node.sibling_index < o->node_count ? o->node_count : o->node.sibling_count;
}

/* A budget of 0 stands for a default, so no other may become 0. */
static uint64_t part_of(const struct options *o, uint64_t budget, uint64_t least)
{
    uint64_t part = budget / options_budget_parts(o);
    return budget > 0 ? MAX(part, least) : 0;
}

void options_join_instead(struct options *o, const char *seed)
{
    o->node.cluster = NULL;
    o->node.groups = 0;
    o->node.awaits_init = false;
    if (seed != NULL) {
        o->join.count = MIN(o->join.count + 1, LIMIT_LISTEN_ADDRESSES);
        memmove(o->join.text + 1, o->join.text, (o->join.count - 1) * sizeof o->join.text[0]);
        (void)snprintf(o->join.text[0], ADDRESS_BYTES, "%s", seed);
    }
}

void options_become_sibling(struct options *o, uint32_t index, uint32_t count)
{
    struct node_config *node = &o->node;
    node->rejoins = false; /* The supervisor decides what becomes of a removed sibling. */
    ensure(index < count && o->node_count >= 1 && o->node_count <= count);
    node->sibling_index = index;
    node->sibling_count = count;
    /* Siblings seldom have their peaks together, so they need not divide ample memory. */
    uint64_t memory = part_of(o, node->memory_limit, 1);
    if (memory_shared_bytes(node->memory_limit) != 0 || memory < MEMORY_AMPLE_BYTES / 8) {
        node->memory_limit = memory;
    }
    node->buffer_memory = part_of(o, node->buffer_memory, OPTIONS_BUFFER_MEMORY_MIN);
    node->cache_memory = part_of(o, node->cache_memory, 1);
    node->snapshot_rate = part_of(o, node->snapshot_rate, 1);
    node->disk_reserve = part_of(o, node->disk_reserve, 1);
    o->io_threads = (uint32_t)part_of(o, o->io_threads, 1);
    /* Whoever tries several servers on one loopback address expects that any of them may stop. */
    if (o->host == NULL && address_host_is_loopback(bytes_of_text(o->host_name))) {
        memcpy(o->host_name, o->peer_listen, ADDRESS_BYTES);
    }
    if (index > 0) {
        node->resets_default_user = false;
        options_join_instead(o, o->peer_listen);
        shift_ports(o, index);
    }
}
