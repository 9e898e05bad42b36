/*
 * A node with a wrong peer address works as long as it dials the others itself, and fails only when
 * a second such node comes. So after each start it asks the others in turn to try its address,
 * until one succeeds. Only the log and the doctor depend on the outcome.
 */
#include <inttypes.h>

#include "cluster/internal.h"

#define ASK_EVERY_MS 3000u
/* One failure may be the fault of the node that has tried, or of a name that is just appearing. */
#define FAILURES_MIN 2u
#define FOUNDER_PATIENCE_MS 10000u
#define ADVICE "check --peer, --listen-peers and the firewall"

/* ---- the node that asks ---------------------------------------------------------------------- */

void cluster_reachability_tick(struct cluster *c)
{
    struct reachability *r = &c->reachability;
    /* Until there is a map, a node refuses all calls from those with higher numbers. */
    if (r->is_confirmed || c->map->epoch == 0 || c->options.level_newest < LEVEL_ENDPOINTS) {
        return;
    }
    r->waited_ms += NODE_MEMBERS_MS;
    if (r->waited_ms < ASK_EVERY_MS) {
        return;
    }
    r->waited_ms = 0;
    if (r->asked == 0) {
        r->asked = c->identity.number;
    }
    for (uint32_t i = 0; i < c->map->node_count; i++) {
        r->asked = r->asked % c->map->node_count + 1;
        if (peers_level(c->peers, r->asked) >= LEVEL_ENDPOINTS) {
            (void)cluster_map_send(c, r->asked, MAP_MESSAGE_PROBE, bytes_of_text(c->profile.peer));
            return;
        }
    }
}

enum status cluster_receive_probed(struct cluster *c, uint32_t from, struct bytes failure)
{
    struct reachability *r = &c->reachability;
    for (size_t i = 0; i < failure.size; i++) {
        if (i == PEER_REASON_BYTES_MAX || failure.data[i] < ' ' || failure.data[i] > '~') {
            return STATUS_MALFORMED;
        }
    }
    if (failure.size == 0) {
        if (r->is_unreachable) {
            env_log(c->env, ENV_LEVEL_INFO, "reachable peer=%s", c->profile.peer);
        }
        *r = (struct reachability){.is_confirmed = true};
    } else if (!r->is_confirmed && ++r->failures == FAILURES_MIN) {
        r->is_unreachable = true;
        env_log(c->env,
                ENV_LEVEL_WARNING,
                "unreachable peer=%s from_node=%" PRIu32 " reason=%.*s; " ADVICE,
                c->profile.peer,
                from,
                (int)failure.size,
                (const char *)failure.data);
    }
    return STATUS_OK;
}

/* Before the cluster has formed, a founder waits for those with smaller numbers to dial it. */
void cluster_reachability_await_founders(struct cluster *c)
{
    struct reachability *r = &c->reachability;
    bool is_called = c->identity.number == 1;
    for (uint32_t n = 1; n < c->identity.number; n++) {
        is_called = is_called || peers_is_connected(c->peers, n);
    }
    r->waited_ms = is_called ? 0 : r->waited_ms + BOOTSTRAP_TICK_MS;
    if (r->waited_ms == FOUNDER_PATIENCE_MS) {
        env_log(c->env,
                ENV_LEVEL_WARNING,
                "no founder has reached this node at %s; if they run, " ADVICE,
                c->profile.peer);
    }
}

/* ---- the node that tries --------------------------------------------------------------------- */

/* Only addresses of the map are dialled. A node that has moved asks again when it is in there. */
enum status cluster_receive_probe(struct cluster *c, uint32_t from, struct bytes address)
{
    if (map_has_node(c->map, from) &&
        bytes_equal_text(address, map_node(c->map, from)->profile.peer)) {
        peers_probe(c->peers, from);
    }
    return STATUS_OK;
}

void cluster_probed(void *owner, uint32_t number, const char *failure)
{
    struct cluster *c = owner;
    if (peers_level(c->peers, number) >= LEVEL_ENDPOINTS) {
        (void)cluster_map_send(c,
                               number,
                               MAP_MESSAGE_PROBED,
                               bytes_of_text(failure != NULL ? failure : ""));
    }
}
