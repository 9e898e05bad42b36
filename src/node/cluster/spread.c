/*
 * The leader of the metadata group spreads leaderships and load, in rounds of --spread-after. It
 * knows all leaders and loads from the node status exchange. Leaderships move by a request to their
 * node, which may get lost or be declined; the next round starts from what has happened.
 *
 *   finding                             for so many rounds   remedy
 *   a node misses its share of leaders  1                    hand-overs
 *   a node leads too much load          HOT_LEADER_ROUNDS    two nodes exchange leaderships
 *   a node holds too much load          HOT_HOLDER_ROUNDS    two nodes exchange copies
 */
#include "base/assert.h"
#include "base/endian.h"
#include "node/node_internal.h"
#include "placement/leaders.h"
#include "placement/moves.h"
#include "placement/planner.h"

#define HOT_LEADER_ROUNDS 3u
#define HOT_HOLDER_ROUNDS 120u
/* Below so many commands a second in the whole cluster, no node counts as hot. */
#define LOAD_MIN 200u

enum lead_field {
    AT_GROUP = 0,
    AT_HEIR = 2,
    LEAD_BYTES = 4,
};

/* ---- handing over ---------------------------------------------------------------------------- */

static void ask_to_hand_over(struct node *node, uint32_t group, uint32_t leader, uint32_t heir)
{
    uint8_t message[MAP_MESSAGE_HEAD_BYTES + LEAD_BYTES] = {MESSAGE_MAP, MAP_MESSAGE_LEAD};
    struct bytes part = bytes_of(message, sizeof message);
    put_u16_le(message + MAP_MESSAGE_HEAD_BYTES + AT_GROUP, (uint16_t)group);
    put_u16_le(message + MAP_MESSAGE_HEAD_BYTES + AT_HEIR, (uint16_t)heir);
    if (leader == node->identity.number) {
        node_lead_pass(node, group, heir);
    } else if (peers_is_connected(node->peers, leader)) {
        (void)peers_send(node->peers, leader, PEER_URGENT, &part, 1);
    }
}

enum status node_spread_receive(struct node *node, struct bytes body)
{
    if (body.size != LEAD_BYTES) {
        return STATUS_MALFORMED;
    }
    node_lead_pass(node, get_u16_le(body.data + AT_GROUP), get_u16_le(body.data + AT_HEIR));
    return STATUS_OK;
}

/* ---- a round --------------------------------------------------------------------------------- */

/* Returns false if there is too little load to care about. */
static bool gather_loads(const struct node *node, uint64_t *out_loads)
{
    uint64_t sum = 0;
    out_loads[NODE_GROUP_METADATA] = 0;
    for (uint32_t g = 1; g < node_groups(node); g++) {
        struct group_load load = node_group_load(node, g);
        out_loads[g] = load.reads + load.writes;
        sum += out_loads[g];
    }
    return sum >= LOAD_MIN;
}

static void spread_leaders(struct node *node, const uint64_t *loads)
{
    struct spread *s = &node->spread;
    uint32_t leaders[LIMIT_GROUPS + 1] = {0};
    uint32_t heirs[LIMIT_GROUPS + 1] = {0};
    for (uint32_t g = 0; g < node_groups(node); g++) {
        leaders[g] = router_leader_of(node->router, g);
        heirs[g] = leaders[g];
    }
    if (leaders_even_out(node->map, s->is_fit, heirs)) {
        reached("node: leaderships are spread");
    } else if (loads == NULL || !leaders_cool(node->map, s->is_fit, loads, heirs)) {
        s->hot_leader_rounds = 0;
        return;
    } else if (++s->hot_leader_rounds < HOT_LEADER_ROUNDS) {
        return;
    }
    for (uint32_t g = 1; g < node_groups(node); g++) {
        if (heirs[g] != leaders[g]) {
            ask_to_hand_over(node, g, leaders[g], heirs[g]);
        }
    }
}

/* Returns a draft with an exchange of copies, once one has been called for long enough. */
static struct map *spread_holders(struct node *node, const uint64_t *loads)
{
    struct spread *s = &node->spread;
    struct map *draft = loads != NULL && moves_are_done(node->map) ? map_draft(node->map) : NULL;
    s->hot_holder_rounds =
        draft != NULL && planner_cool(draft, loads) ? s->hot_holder_rounds + 1 : 0;
    if (s->hot_holder_rounds >= HOT_HOLDER_ROUNDS) {
        return draft;
    }
    map_destroy(draft);
    return NULL;
}

/* A round begins anew when a node comes or goes, so one that flaps is given nothing to lead. */
static bool is_round_over(struct node *node)
{
    struct spread *s = &node->spread;
    uint64_t now_ms = env_now_us(node->env) / 1000;
    for (uint32_t n = 1; n <= node->map->node_count; n++) {
        bool is_fit = node_lead_is_fit(node, n);
        s->began_ms = s->is_fit[n] != is_fit ? now_ms : s->began_ms;
        s->is_fit[n] = is_fit;
    }
    if (now_ms < s->began_ms + node->options.spread_after_ms) {
        return false;
    }
    s->began_ms = now_ms;
    return true;
}

struct map *node_spread(struct node *node)
{
    uint64_t loads[LIMIT_GROUPS + 1];
    if (node->identity.groups == 1 || !is_round_over(node)) {
        return NULL;
    }
    const uint64_t *if_busy = gather_loads(node, loads) ? loads : NULL;
    spread_leaders(node, if_busy);
    return spread_holders(node, if_busy);
}
