/* The plan `deltas` is that of `backups` with the tools that follow, and with further clients. */
#include "sim/machine/disk_image.h"
#include "sim/run_internal.h"

#define FILES_MIN 3u
/* The seed's remainders choose neighbours and story, so that any 20 seeds have all pairs. */
#define NEIGHBOUR_SEEDS 4u
#define GOING_BACK_SEEDS 3u

static const enum replayer_story stories[] = {
    REPLAYER_UNTIL,
    REPLAYER_PROMOTED,
    REPLAYER_STRANDED,
    REPLAYER_PROMOTED,
    REPLAYER_STRANDED,
};

void plan_pick_deltas(struct plan *plan, uint64_t seed, struct prng *p)
{
    plan_pick_backups(plan, p);
    /* A cut needs all groups at once, and a chain needs many cuts. The tools add their faults. */
    plan->faults.gap_us_max += plan->faults.gap_us_max / 2;
    plan->env.down_us_max /= 2;
    plan->deals.think_us_max *= 2;
    if (seed % NEIGHBOUR_SEEDS == 0) {
        plan->has_streams = plan->deals.has_listings = plan->workload.has_users = false;
        plan_give_cache(plan);
        plan->cache.think_us_max *= 2;
    } else if (seed % NEIGHBOUR_SEEDS == 2) {
        plan->has_streams = plan->workload.has_users = false;
        plan_give_znodes(plan, p);
    }
}

/* All directories go back to copies, and the cluster then takes another course than the files. */
static void go_back(struct run *r)
{
    struct sim_image images[SIM_NODES_MAX];
    unsigned count = r->plan.nodes;
    for (unsigned i = 0; i < count; i++) {
        sim_image_init(&images[i]);
        sim_image_take(&images[i], &r->nodes[i], false);
    }
    archiver_add_quietly(r->archiver);
    run_await_backups(r);
    for (unsigned i = 0; i < count; i++) {
        if (!r->world.is_failed) {
            sim_env_crash(&r->nodes[i], SIM_CRASH_KILL);
            sim_image_restore(&images[i], &r->nodes[i]);
        }
        sim_image_deinit(&images[i]);
    }
    watch_forget(&r->watch);
    r->watch.are_terms_fixed = false;
    r->network.zk_applied = NULL;
    r->archiver->lost = r->archiver->moments.last;
    r->archiver->may_break = r->contains[RUN_DELTAS_WENT_BACK] = true;
}

void run_deltas_finish(struct run *r)
{
    if (!r->plan.admin.is_on && !r->world.is_failed && r->world.seed % GOING_BACK_SEEDS == 1) {
        go_back(r);
    }
    archiver_add_quietly(r->archiver);
}

void run_deltas_replay(struct run *r, struct run *old)
{
    struct replayer_options options = {
        .story = stories[old->world.seed % COUNT_OF(stories)],
        .is_clock_behind = r->plan.is_clock_behind,
        /* With the limit of a cache, the opened cluster would differ from its moment at once. */
        .keeps_settings = old->plan.cache.is_on,
    };
    r->replayer = replayer_create(old->archiver, &r->faults, &r->admin, &options);
    replayer_start(r->replayer);
}

void run_deltas_note(const struct run *r, bool out_contains[RUN_CONTENT_COUNT])
{
    const struct archiver *a = r->archiver;
    const struct replayer *p = r->replayer;
    if (a != NULL && tally_is_contained(&a->churned) && a->amid_faults >= FILES_MIN) {
        out_contains[RUN_DELTAS] = true;
        out_contains[RUN_DELTAS_COMPARED] = a->moments.compared > 0;
        out_contains[RUN_DELTAS_PATCHES] = a->moments.patches > 0;
        out_contains[RUN_DELTAS_FLUSHES] = a->moments.flushes > 0;
        out_contains[RUN_DELTAS_SPLITS] = a->moments.splits > 0;
        out_contains[RUN_DELTAS_BREAKS] = a->moments.breaks > 0;
        out_contains[RUN_DELTAS_PRUNED] = a->moments.pruned > 0;
        out_contains[RUN_DELTAS_KILLS] = a->kills > 0;
        out_contains[RUN_DELTAS_PIECES] = r->plan.env.piece_keys > 0;
        out_contains[RUN_DELTAS_EVICTIONS] = cache_has_evicted(&r->cache);
        out_contains[RUN_DELTAS_ZNODES] = tally_is_contained(&r->znodes.history.writes);
    }
    if (p != NULL) {
        out_contains[RUN_REPLAY_UNTIL] = p->options.story == REPLAYER_UNTIL;
        out_contains[RUN_REPLAY_PROMOTED] = p->options.story == REPLAYER_PROMOTED;
        out_contains[RUN_REPLAY_STRANDED] = p->is_stranded;
        out_contains[RUN_REPLAY_READS] = tally_is_contained(&p->reads);
        out_contains[RUN_REPLAY_KILLS] = p->kills > 0;
        out_contains[RUN_REPLAY_BREAKS] = p->has_crossed_break;
    }
}
