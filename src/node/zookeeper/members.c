/*
 * Monitors ask each address of a connect string, and expect one leader that counts all the others.
 * So the ensemble's members are the servers that have the port, with or without a replica, and
 * siblings answer as one. If the tree is led by no member, the first that is up stands in for it.
 */
#include <inttypes.h>

#include "base/config/address.h"
#include "base/units.h"
#include "node/zookeeper/ensemble.h"

/* A replica that has lacked a committed entry for so long is not synced. */
#define SYNCED_LAG_MS 5000u

struct server_state {
    bool is_member;
    bool is_up;
    bool is_behind;
    bool has_vote;
    bool is_observer;
};

bool ensemble_is_same_server(const struct map *map, uint32_t a, uint32_t b)
{
    if (!map_has_node(map, a) || !map_has_node(map, b)) {
        return false;
    }
    const struct map_profile *x = &map_node(map, a)->profile;
    const struct map_profile *y = &map_node(map, b)->profile;
    return x->client[0] != '\0' && strcmp(x->client, y->client) == 0 &&
           strcmp(x->host, y->host) == 0 &&
           bytes_equal(address_host(bytes_of_text(x->peer)), address_host(bytes_of_text(y->peer)));
}

/* A server has the lowest number of its nodes. */
static uint32_t server_of(const struct map *map, uint32_t number)
{
    for (uint32_t n = 1; n < number; n++) {
        if (ensemble_is_same_server(map, n, number)) {
            return n;
        }
    }
    return number;
}

static void survey(const struct ensemble *e, struct server_state out[LIMIT_NODES + 1])
{
    const struct cluster *c = &e->node->cluster;
    memset(out, 0, (LIMIT_NODES + 1) * sizeof out[0]);
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (!map_has_node(c->map, n) || e->lacks_port[n]) {
            continue;
        }
        const struct map_replica *replica = map_replica(c->map, ZK_GROUP, n);
        struct server_state *s = &out[server_of(c->map, n)];
        bool is_up = !cluster_misses(c, n);
        s->is_member = true;
        s->is_up |= is_up;
        s->is_behind |= replica != NULL && (!is_up || cluster_lag_ms(c, n) >= SYNCED_LAG_MS);
        s->has_vote |= replica != NULL && replica->role == MAP_VOTER;
        s->is_observer |= map_node(c->map, n)->profile.is_non_voting;
    }
}

static uint32_t find_leader(const struct ensemble *e, const struct server_state *servers)
{
    const struct map *map = e->node->cluster.map;
    uint32_t leader = server_of(map, router_leader_of(e->node->router, ZK_GROUP));
    if (leader == 0 || servers[leader].is_member) {
        return leader;
    }
    uint32_t first = 0;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (servers[n].is_up &&
            (first == 0 || (servers[first].is_observer && !servers[n].is_observer))) {
            first = n;
        }
    }
    return first;
}

static void count_learner(struct zk_member *m, const struct server_state *s)
{
    m->learners++;
    if (!s->is_behind && s->is_observer) {
        m->synced_observers++;
    } else if (!s->is_behind) {
        m->synced_followers++;
        m->synced_without_vote += s->has_vote ? 0 : 1;
    }
}

struct zk_member ensemble_member(struct zk_ensemble *face)
{
    const struct ensemble *e = ensemble_of(face);
    const struct cluster *c = &e->node->cluster;
    struct server_state servers[LIMIT_NODES + 1];
    struct zk_member m = {
        .id = server_of(c->map, c->identity.number),
        .voters = map_count_voters(&c->map->groups[ZK_GROUP]),
        .leaderless_ms = e->past_leaderless_ms,
        .traffic = zk_traffic_of(e->node->front.zookeeper),
    };
    survey(e, servers);
    if (find_leader(e, servers) == m.id) {
        m.role = ZK_ROLE_LEADER;
    } else if (servers[m.id].is_observer) {
        m.role = ZK_ROLE_OBSERVER;
    }
    if (e->leader == router_leader_of(c->router, ZK_GROUP)) {
        m.leader_age_ms = (env_now_us(c->env) - e->leader_since_us) / MS_US;
    }
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (n != m.id && servers[n].is_up) {
            count_learner(&m, &servers[n]);
        }
        if (e->traffic[n] != NULL) {
            zk_traffic_add(&m.traffic, e->traffic[n]);
        }
    }
    return m;
}

/* One port serves both the log and the elections. */
void ensemble_write_members(struct zk_ensemble *face, struct buf *out)
{
    const struct ensemble *e = ensemble_of(face);
    const struct cluster *c = &e->node->cluster;
    struct server_state servers[LIMIT_NODES + 1];
    if (c->profile.peer[0] == '\0') {
        return;
    }
    unsigned own_port = address_port(bytes_of_text(c->profile.peer));
    buf_printf(out, "electionPort=%u\nquorumPort=%u\nmembership: \n", own_port, own_port);
    survey(e, servers);
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        const char *peer =
            n == c->identity.number ? c->profile.peer : map_node(c->map, n)->profile.peer;
        if (servers[n].is_member && peer[0] != '\0') {
            buf_printf(out,
                       "server.%" PRIu32 "=%s:%u:%s\n",
                       n,
                       peer,
                       (unsigned)address_port(bytes_of_text(peer)),
                       servers[n].is_observer ? "observer" : "participant");
        }
    }
    buf_printf(out, "version=%" PRIx32 "\n", c->map->epoch);
}
