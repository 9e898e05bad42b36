#include "sim/faults/carriers.h"

#define PURPOSE_CARRIERS 944u
/* The cluster needs some time between two kills, to combine work again. */
#define GAP_US_MIN (1000 * MS_US)
#define GAP_US_MAX (2500 * MS_US)
/* If no gateway reaches the step in this time, the next step takes its place. */
#define AIM_US (700 * MS_US)
#define STRIKE_PER_MILLE 300
/* Some gateways are cut off instead, for so long that their carriers time out (COMBINE-3). */
#define CUT_PER_MILLE 150
#define CUT_BEYOND_TIMEOUT_US (500 * MS_US)

static void aim(struct carriers *c)
{
    c->aim = (unsigned)prng_below(&c->prng, CARRIER_STEP_COUNT);
    c->aim_us = c->faults->world->now_us + prng_between(&c->prng, GAP_US_MIN, GAP_US_MAX);
}

void carriers_init(struct carriers *c, struct faults *faults)
{
    *c = (struct carriers){.faults = faults, .prng = world_prng(faults->world, PURPOSE_CARRIERS)};
    aim(c);
}

struct search {
    const struct sim_network *network;
    bool is_in[CARRIER_STEP_COUNT];
};

static void note_attempt(void *ctx, const struct txn_shown *shown)
{
    struct search *s = ctx;
    enum death phase = shown->is_carrier ? deaths_phase_of(s->network, shown) : DEATH_COUNT;
    if (phase != DEATH_COUNT) {
        s->is_in[phase] = true;
    }
}

static void strike(struct carriers *c, struct sim_env *e, unsigned step)
{
    uint64_t cut_us = e->options.request_timeout_ms * MS_US + CUT_BEYOND_TIMEOUT_US;
    world_trace(e->world, "%s is struck in step %u of a combination", e->name, step);
    if (prng_chance(&c->prng, CUT_PER_MILLE) &&
        links_partition(&c->faults->links, LINKS_ISOLATE, e->index, cut_us)) {
        world_fault(e->world, SIM_FAULT_PARTITION);
        return;
    }
    world_fault(e->world, SIM_FAULT_GATEWAY);
    c->has_killed[step] = true;
    sim_env_crash(e, prng_chance(&c->prng, 700) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
}

void carriers_turned(struct carriers *c, struct sim_env *e)
{
    uint64_t now_us = e->world->now_us;
    if (!c->faults->is_on || now_us < c->aim_us || !prng_chance(&c->prng, STRIKE_PER_MILLE)) {
        return;
    }
    struct search s = {.network = c->faults->network};
    struct combiner_counts counts = node_combiner_counts(e->node);
    s.is_in[CARRIER_GATHERS] = counts.gathering > 0;
    s.is_in[CARRIER_FETCHES] = counts.fetching > 0;
    node_each_txn(e->node, note_attempt, &s);
    unsigned step = (unsigned)((c->aim + (now_us - c->aim_us) / AIM_US) % CARRIER_STEP_COUNT);
    if (s.is_in[step]) {
        strike(c, e, step);
        aim(c);
    }
}
