/* In the plan `switchover`, two clusters with faults of their own change roles again and again. */
#include "cluster/identity/bootstrap.h"
#include "sim/clients/switchover/sites.h"
#include "sim/run_internal.h"

#define STEP_US (100 * MS_US)
#define FAULTS_US_MAX (600 * SECOND_US)
#define PATIENCE_US (200 * SECOND_US)

void plan_pick_switchover(struct plan *plan, struct prng *p)
{
    static const uint32_t groups[] = {1, 1, 1, 1, 2, 2, 3, BOOTSTRAP_GROUPS};
    plan_pick_swarm(plan, p);
    row_network(plan, p);
    PLAN_FAULTS(plan,
                p,
                ALWAYS(KILL_LEADER, 3),
                OFTEN(PAUSE, 2),
                OFTEN(KILL_ALL, 1),
                OFTEN(INSTALL, 2));
    plan->env.election_timeout_ms = (uint32_t)prng_between(p, 500, 1000);
    plan->env.piece_keys = prng_chance(p, 400) ? (uint32_t)prng_between(p, 1, 4) : 0;
    plan->env.snapshot_rate += MIB;
    plan->nodes = prng_chance(p, 500) ? 1 : 3;
    plan_set_founders(plan, plan->nodes);
    plan->env.groups = groups[prng_below(p, COUNT_OF(groups))];
    plan->env.request_timeout_ms = 0;
    plan->env.store_write_back_rows *= 4;
    plan->env.store_write_back_bytes += 64 * KIB;
    /* The tools bring faults at the moments that matter. */
    plan->faults.gap_us_max *= 12;
    if (plan->nodes == 1) {
        plan_keep_faults_of_machine(plan);
    } else if (prng_chance(p, 400)) {
        plan->splitter = (struct splitter_options){.count = 2, .gap_us_max = 20 * SECOND_US};
    }
}

static bool await(struct run *r, const bool *is_done, uint64_t patience_us)
{
    uint64_t until_us = r->world.now_us + patience_us;
    while (!*is_done && !r->world.is_failed && r->world.now_us < until_us) {
        run_for(r, STEP_US);
    }
    return *is_done || r->world.is_failed;
}

void run_switchover(struct run *source, struct run *standby)
{
    struct run *runs[SITES] = {source, standby};
    struct sites *s = sites_create();
    source->world.partner = &standby->world;
    standby->world.partner = &source->world;
    for (unsigned i = 0; i < SITES; i++) {
        runs[i]->network.zk_applied = NULL;
        sites_add(s, i, &runs[i]->faults, &runs[i]->admin);
        run_form(runs[i]);
    }
    sites_start(s);
    for (unsigned i = 0; i < SITES; i++) {
        splitter_start(&runs[i]->splitter);
        faults_start(&runs[i]->faults);
    }
    (void)await(source, &s->is_quiet, FAULTS_US_MAX);
    run_end_faults(source);
    run_end_faults(standby);
    if (!await(source, &s->is_over, PATIENCE_US)) {
        world_fail(&source->world, "switch-over %u does not end after healing", s->round);
    }
    run_compare_at_rest(source);
    run_compare_at_rest(standby);
    source->workload.operations = s->transfers;
    sites_destroy(s);
    source->world.partner = standby->world.partner = NULL;
}
