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
#include "base/codec.h"
#include "cluster/internal.h"
#include "planning/placement/leaders.h"
#include "planning/placement/moves.h"
#include "planning/placement/planner.h"

#define HOT_LEADER_ROUNDS 3u
#define HOT_HOLDER_ROUNDS 120u
/* Below so many commands a second in the whole cluster, no node counts as hot. */
#define LOAD_MIN 200u

/* ---- handing over ---------------------------------------------------------------------------- */

static void ask_to_hand_over(struct cluster *c, uint32_t group, uint32_t leader, uint32_t heir)
{
    uint8_t body[2 * sizeof(uint16_t)];
    struct encoder e = encoder_of(body, sizeof body);
    encode_u16(&e, (uint16_t)group);
    encode_u16(&e, (uint16_t)heir);
    if (leader == c->identity.number) {
        cluster_lead_pass(c, group, heir);
    } else {
        (void)cluster_map_send(c, leader, MAP_MESSAGE_LEAD, bytes_of(body, sizeof body));
    }
}

enum status cluster_spread_receive(struct cluster *c, struct bytes body)
{
    struct decoder d = decoder_of(body);
    uint32_t group = decode_u16(&d);
    uint32_t heir = decode_u16(&d);
    if (!decoder_is_done(&d)) {
        return STATUS_MALFORMED;
    }
    cluster_lead_pass(c, group, heir);
    return STATUS_OK;
}

/* ---- a round --------------------------------------------------------------------------------- */

/* Returns false if there is too little load to care about. */
static bool gather_loads(const struct cluster *c, uint64_t *out_loads)
{
    uint64_t sum = 0;
    out_loads[NODE_GROUP_METADATA] = 0;
    for (uint32_t g = 1; g < c->group_count; g++) {
        struct group_load load = cluster_group_load(c, g);
        out_loads[g] = load.reads + load.writes;
        sum += out_loads[g];
    }
    return sum >= LOAD_MIN;
}

static void spread_leaders(struct cluster *c, const uint64_t *loads)
{
    struct spread *s = &c->spread;
    struct rank_source source = cluster_rank_source(c);
    uint32_t leaders[LIMIT_GROUPS + 1] = {0};
    uint32_t heirs[LIMIT_GROUPS + 1] = {0};
    for (uint32_t g = 0; g < c->group_count; g++) {
        leaders[g] = router_leader_of(c->router, g);
        heirs[g] = leaders[g];
    }
    if (leaders_even_out(c->map, s->is_fit, source, heirs)) {
        reached("node: leaderships are spread");
    } else if (loads == NULL || !leaders_cool(c->map, s->is_fit, source, loads, heirs)) {
        s->hot_leader_rounds = 0;
        return;
    } else if (++s->hot_leader_rounds < HOT_LEADER_ROUNDS) {
        return;
    }
    for (uint32_t g = 1; g < c->group_count; g++) {
        if (heirs[g] != leaders[g]) {
            ask_to_hand_over(c, g, leaders[g], heirs[g]);
        }
    }
}

/* Returns a draft with an exchange of copies, once one has been called for long enough. */
static struct map *spread_holders(struct cluster *c, const uint64_t *loads)
{
    struct spread *s = &c->spread;
    struct map *draft = loads != NULL && moves_are_done(c->map) ? map_draft(c->map) : NULL;
    s->hot_holder_rounds =
        draft != NULL && planner_cool(draft, loads) ? s->hot_holder_rounds + 1 : 0;
    if (s->hot_holder_rounds >= HOT_HOLDER_ROUNDS) {
        return draft;
    }
    map_destroy(draft);
    return NULL;
}

/* A round begins anew when a node or a link comes or goes, so one that flaps moves no leader. */
static bool is_round_over(struct cluster *c)
{
    struct spread *s = &c->spread;
    uint64_t now_ms = cluster_now_ms(c);
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        bool is_fit = cluster_lead_is_fit(c, n);
        uint16_t unreached = cluster_distances(c, n).unreached;
        if (s->is_fit[n] != is_fit || s->unreached[n] != unreached) {
            s->began_ms = now_ms;
        }
        s->is_fit[n] = is_fit;
        s->unreached[n] = unreached;
    }
    if (now_ms < s->began_ms + c->options.spread_after_ms) {
        return false;
    }
    s->began_ms = now_ms;
    return true;
}

struct map *cluster_spread(struct cluster *c)
{
    uint64_t loads[LIMIT_GROUPS + 1];
    if (c->group_count == 2 || moves_await_splits(c->map) || !is_round_over(c)) {
        return NULL;
    }
    const uint64_t *if_busy = gather_loads(c, loads) ? loads : NULL;
    spread_leaders(c, if_busy);
    return spread_holders(c, if_busy);
}
