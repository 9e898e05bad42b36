#include "sim/faults/outages.h"

#include "base/assert.h"

#define ENDLESS_US (3600 * SECOND_US)

static void each_link_out(const struct outage *o,
                          const struct sim_env *e,
                          void (*fn)(struct sim_network *n, unsigned from, unsigned to))
{
    for (unsigned i = 0; i < e->network->machine_count; i++) {
        if (!outage_has(o, i)) {
            fn(e->network, e->index, i);
            fn(e->network, i, e->index);
        }
    }
}

static void strike(const struct outage *o, struct sim_env *e, struct prng *p)
{
    static const char *const names[OUTAGE_KIND_COUNT] =
        {"kill", "cut", "pause", "power", "full", "loss"};
    world_trace(e->world, "%s outage begins: %s", e->name, names[o->kind]);
    switch (o->kind) {
    case OUTAGE_KILL:
    case OUTAGE_POWER:
        e->is_kept_down = true;
        if (e->is_up) {
            sim_env_crash(e, o->kind == OUTAGE_KILL ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
        }
        break;
    case OUTAGE_CUT:
        world_fault(e->world, SIM_FAULT_PARTITION);
        each_link_out(o, e, sim_network_cut);
        break;
    case OUTAGE_PAUSE:
        sim_env_pause(e, ENDLESS_US);
        break;
    case OUTAGE_FULL:
        if (e->disk.others_bytes == 0) {
            sim_env_fill(e,
                         prng_chance(p, 500) ? 0 : prng_below(p, e->options.disk_reserve),
                         ENDLESS_US);
        }
        break;
    case OUTAGE_LOSS:
        sim_env_vacate(e, SIM_CRASH_POWER_LOSS);
        break;
    case OUTAGE_KIND_COUNT:
        unreachable("no kind of outage");
    }
}

void outage_begin(const struct outage *o, struct sim_network *n, struct prng *p)
{
    for (unsigned i = 0; i < n->machine_count; i++) {
        if (outage_has(o, i)) {
            strike(o, n->machines[i], p);
        }
    }
}

void outage_end(const struct outage *o, struct sim_network *n)
{
    for (unsigned i = 0; i < n->machine_count; i++) {
        struct sim_env *e = n->machines[i];
        if (!outage_has(o, i)) {
            continue;
        }
        world_trace(e->world, "%s outage ends", e->name);
        sim_env_heal(e);
        if (o->kind == OUTAGE_CUT) {
            each_link_out(o, e, sim_network_uncut);
        } else if (o->kind == OUTAGE_LOSS && e->options.host != 0) {
            e->options.host += SIM_NODES_MAX;
        }
        sim_env_release(e);
    }
}
