/*
 * In the plan `joins` a fourth node joins beside a writer that never rests. The writes during the
 * snapshot are many times what a leader may pin, and yet one snapshot must be enough (SNAP-8).
 */
#include "sim/clients/connection.h"
#include "sim/run_internal.h"

#define PURPOSE_WRITER 9500u
#define GROUP 1u
#define KEYS 400u
#define NEAR_ENTRIES 100u
#define VALUE_BYTES 200
#define BATCH_WRITES 4u
#define TICK_US (20 * MS_US)
#define PATIENCE_US (5 * SECOND_US)
#define JOIN_US_MAX (300 * SECOND_US)
/* The log of such a disk takes less than the writer sends, so it needs the throttle (SNAP-9). */
#define SLOW_DISK_BYTES_PER_S (64 * KIB)

struct writer {
    struct asker asker;
    unsigned writes;
};

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct writer *w = owner;
    bool is_good = fate == FATE_TOLD;
    while (is_good && replies.size > 0) {
        is_good = asker_take(&replies).type != RESP_TYPE_ERROR;
    }
    if (!is_good) {
        asker_fail(&w->asker, "a join makes a write fail");
    }
}

static void write_on(struct run *r, struct writer *w)
{
    if (!w->asker.is_busy) {
        for (unsigned i = 0; i < BATCH_WRITES; i++, w->writes++) {
            asker_add(&w->asker, "SET j:%u %0*u", w->writes % KEYS, VALUE_BYTES, w->writes);
        }
        w->asker.node = 0;
        asker_send(&w->asker, PATIENCE_US);
    }
    run_for(r, TICK_US);
}

static uint64_t applied_at(const struct sim_env *e)
{
    struct node_group group = {0};
    if (sim_env_is_running(e) && node_group_count(e->node) > GROUP) {
        node_group(e->node, GROUP, &group);
    }
    return group.applied_index;
}

void run_joins(struct run *r)
{
    struct world *world = &r->world;
    struct sim_env *joiner = &r->nodes[r->plan.founders];
    struct writer w = {0};
    asker_init(&w.asker, &r->workload, PURPOSE_WRITER, on_done, &w);
    while (!world->is_failed && w.writes < 2 * KEYS) {
        write_on(r, &w);
    }
    bool is_slow = prng_chance(&r->prng, 500);
    uint64_t snapshots = r->watch.snapshots;
    uint64_t until_us = world->now_us + JOIN_US_MAX;
    sim_env_renew(joiner);
    sim_env_set_seeds(joiner, SIM_PORT_PEER);
    sim_env_release(joiner);
    while (!world->is_failed && applied_at(joiner) + NEAR_ENTRIES < applied_at(r->nodes)) {
        joiner->disk_bytes_per_s = is_slow && applied_at(joiner) > 0 ? SLOW_DISK_BYTES_PER_S : 0;
        write_on(r, &w);
        if (r->watch.snapshots > snapshots + 1) {
            world_fail(world, "a new replica needs a second snapshot");
        } else if (world->now_us >= until_us) {
            world_fail(world, "a new replica does not catch up");
        }
    }
    joiner->disk_bytes_per_s = 0;
    /* The asker's timers must fire before it is freed. */
    run_for(r, world_paced(&r->world, PATIENCE_US));
    /* The watch looks only at intervals, so it may not have seen the snapshot by the loop's end. */
    if (!world->is_failed && r->watch.snapshots == snapshots) {
        world_fail(world, "too little happened: the new replica needs no snapshot");
    }
    if (!w.asker.is_busy) {
        asker_hang_up(&w.asker);
    }
    asker_deinit(&w.asker);
}
