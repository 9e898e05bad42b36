/* These checks ask whether clients find each node's ports where they look for them. */
#include "base/config/address.h"
#include "planning/doctor/checks.h"

_Static_assert((int)ENDPOINT_COUNT <= (int)HEALTH_PORT_ZOOKEEPER, "each port has its own bit");

static const char *option_of(unsigned bit)
{
    for (enum listen_kind k = 0; k < LISTEN_PEERS; k++) {
        if (health_port_bit(k) == bit) {
            return listen_table[k].option;
        }
    }
    return NULL;
}

static bool is_for_cluster_mode(unsigned kind)
{
    return kind == ENDPOINT_CLUSTER || kind == ENDPOINT_CLUSTER_TLS;
}

static bool has_port(const struct exam *e, uint32_t node, unsigned kind)
{
    return (exam_figure(e, node, HEALTH_PORTS) >> kind & 1u) != 0;
}

static uint32_t count_with_port(const struct exam *e, unsigned kind)
{
    uint32_t count = 0;
    exam_each(n, e) {
        count += option_of(kind) != NULL && has_port(e, n, kind) ? 1 : 0;
    }
    return count;
}

/* A closed plain port is a precaution, so nobody is advised to open it. */
void check_port_missing(const struct exam *e, struct finding *f)
{
    f->severity = SEVERITY_NOTE;
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_PORTS) == 0 || exam_figure(e, n, HEALTH_IS_NON_VOTING) != 0) {
            continue;
        }
        struct buf names = buf_empty(BUF_UNBOUNDED);
        for (unsigned kind = ENDPOINT_TLS; kind < HEALTH_PORT_END; kind++) {
            uint32_t count = has_port(e, n, kind) ? 0 : count_with_port(e, kind);
            if (count == 0) {
                continue;
            }
            buf_printf(&names, "%s%s", names.size > 0 ? " and " : "", option_of(kind));
            if (count == 1 || is_for_cluster_mode(kind)) {
                f->severity = SEVERITY_WARNING;
            }
        }
        if (names.size > 0) {
            finding_add(f,
                        n,
                        "lacks %.*s, which another node has",
                        (int)names.size,
                        (const char *)names.data);
        }
        buf_deinit(&names);
    }
}

/* Clients in Cluster mode tell nodes apart by their addresses. */
static uint32_t find_namesake(const struct exam *e, uint32_t node, enum endpoint kind)
{
    char own[MAP_WORD_BYTES];
    char other[MAP_WORD_BYTES];
    if (!is_for_cluster_mode(kind) || !checkup_endpoint(e->map, node, kind, own)) {
        return 0;
    }
    exam_each(n, e) {
        if (n != node && checkup_endpoint(e->map, n, kind, other) && strcmp(own, other) == 0) {
            return n;
        }
    }
    return 0;
}

/* Behind a tunnel all announced addresses fail, which says nothing about the clients. */
static bool should_be_reachable(const struct exam *e, uint32_t node, enum endpoint kind)
{
    char address[MAP_WORD_BYTES];
    exam_each(n, e) {
        if (e->checkup->nodes[n].is_endpoint_reached[kind]) {
            return true;
        }
    }
    return e->checkup->address != NULL && checkup_endpoint(e->map, node, kind, address) &&
           bytes_equal(address_host(bytes_of_text(address)),
                       address_host(bytes_of_text(e->checkup->address)));
}

void check_address_unusable(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        for (enum endpoint kind = 0; kind < ENDPOINT_COUNT && !f->has_node[n]; kind++) {
            const char *problem = e->checkup->nodes[n].endpoint_problems[kind];
            uint32_t namesake = find_namesake(e, n, kind);
            if (namesake != 0) {
                finding_add(f,
                            n,
                            "announces the same address for %s as node %" PRIu32,
                            option_of(kind),
                            namesake);
            } else if (problem != NULL && should_be_reachable(e, n, kind)) {
                finding_add(f,
                            n,
                            "announces an address for %s that fails (%s)",
                            option_of(kind),
                            problem);
            }
        }
    }
}

void check_port_unreachable(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        const char *problem = e->checkup->nodes[n].problem;
        bool is_unusable = false;
        for (enum endpoint kind = 0; kind < ENDPOINT_COUNT; kind++) {
            if (e->checkup->nodes[n].endpoint_problems[kind] != NULL) {
                problem = e->checkup->nodes[n].endpoint_problems[kind];
                is_unusable = is_unusable || should_be_reachable(e, n, kind);
            }
        }
        if (problem != NULL && !is_unusable) {
            finding_add(f, n, "runs, but cannot be asked from here (%s)", problem);
        }
    }
}
