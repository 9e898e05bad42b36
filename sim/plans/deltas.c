/* This file takes the last deltas of a run, and begins their replay. */
#include "sim/machine/disk_image.h"
#include "sim/run_internal.h"

static const enum replayer_story stories[] = {
    REPLAYER_UNTIL,
    REPLAYER_PROMOTED,
    REPLAYER_STRANDED,
    REPLAYER_PROMOTED,
    REPLAYER_STRANDED,
};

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
    r->archiver->may_break = true;
    reached("sim: the directories of deltas go back");
}

void run_deltas_finish(struct run *r)
{
    if (run_may_go_back(r) && prng_chance(&r->prng, 330)) {
        go_back(r);
    }
    archiver_add_quietly(r->archiver);
}

void run_deltas_replay(struct run *r, struct run *old)
{
    struct replayer_options options = {
        .story = stories[prng_below(&r->prng, COUNT_OF(stories))],
        .is_clock_behind = r->plan.is_clock_behind,
        /* With the limit of a cache, the opened cluster would differ from its moment at once. */
        .keeps_settings = old->plan.cache.is_on,
        .searchers = old->plan.searchers.is_on ? &old->searchers : NULL,
    };
    r->replayer = replayer_create(old->archiver, &r->faults, &r->admin, &options);
    replayer_start(r->replayer);
}
