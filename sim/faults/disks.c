/* Faults of disks and of snapshot transfers. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/limits.h"
#include "node/node_internal.h"
#include "sim/faults/internal.h"

#define FILL_US_MIN (500 * MS_US)
#define FILL_US_MAX (9 * SECOND_US)
#define ROT_RESTART_PER_MILLE 600
#define ROT_RESTART_US_MAX (3 * SECOND_US)
#define STALL_PER_MILLE 250
#define STALL_US_MIN (50 * MS_US)
#define STALL_US_MAX SECOND_US
#define HUNT_LOOK_US (2 * MS_US)
#define HUNT_US (8 * SECOND_US)
#define HUNT_HIT_PER_MILLE 200 /* per poll, so a kill can hit any moment of a transfer */
#define HUNT_END_PER_MILLE 400
#define HUNT_END_DELIVERIES_MAX 12u
#define AWAY_MS_MIN 1000u
#define AWAY_MS_MAX 12000u

/* ---- space ----------------------------------------------------------------------------------- */

/* Picks how much space stays free: none, a little, or anything up to the reserve. */
static uint64_t bytes_left(struct faults *f, const struct sim_env *e)
{
    uint64_t x = prng_below(&f->prng, 10);
    return x < 3 ? 0 : prng_below(&f->prng, x < 6 ? 16 * KIB : e->options.disk_reserve);
}

static void fill(struct faults *f, struct sim_env *e, uint64_t us)
{
    if (e->disk.others_bytes == 0) {
        sim_env_fill(e, bytes_left(f, e), us);
    }
}

void faults_inject_fill(struct faults *f, struct sim_env *e)
{
    uint64_t us = prng_between(&f->prng, FILL_US_MIN, FILL_US_MAX);
    uint64_t x = prng_below(&f->prng, 10);
    if (x < 7) {
        fill(f, e, us);
        return;
    }
    unsigned count = f->network->machine_count;
    unsigned filled = x < 9 ? count / 2 + 1 : count;
    unsigned first = (unsigned)prng_below(&f->prng, count);
    for (unsigned i = 0; i < filled; i++) {
        fill(f, f->network->machines[(first + i) % count], us);
    }
}

/* ---- stalls ---------------------------------------------------------------------------------- */

/* A sync may be wanted at any time, and this is the worst: the state is ahead of the log. */
static void fire_stall_sync(void *owner, void *item, uint64_t tag)
{
    struct sim_env *e = owner;
    (void)item;
    if (tag == e->boot && e->is_up && e->node->is_store_open) {
        store_sync_soon(&e->node->store);
    }
}

static void fire_stall_crash(void *owner, void *item, uint64_t tag)
{
    struct faults *f = owner;
    struct sim_env *e = item;
    if (tag == f->epoch && e->is_up && !e->is_wiped) {
        sim_env_crash(e, SIM_CRASH_POWER_LOSS);
    }
}

bool faults_try_log_stall(struct faults *f, enum sim_fault fault, struct sim_env *e)
{
    if ((fault != SIM_FAULT_SLOW_DISK && fault != SIM_FAULT_POWER_LOSS) ||
        !prng_chance(&f->prng, STALL_PER_MILLE)) {
        return false;
    }
    uint64_t us = prng_between(&f->prng, STALL_US_MIN, STALL_US_MAX);
    sim_env_stall_log(e, us);
    world_schedule(f->world, us / 2, fire_stall_sync, e, NULL, e->boot);
    if (fault == SIM_FAULT_POWER_LOSS) {
        uint64_t crash_us = prng_between(&f->prng, us / 2, us + STALL_US_MIN);
        world_schedule(f->world, crash_us, fire_stall_crash, f, e, f->epoch);
    }
    return true;
}

/* ---- rot ------------------------------------------------------------------------------------- */

/* A machine with unnoticed damage is picked again, because the others must stay intact. */
static struct sim_env *pick_for_rot(struct faults *f)
{
    unsigned count = f->network->machine_count;
    for (unsigned i = 0; i < count; i++) {
        if (f->network->machines[i]->is_rotten || f->network->machines[i]->loses_rows) {
            return f->network->machines[i];
        }
    }
    for (unsigned i = 0; i < count; i++) {
        if (!watch_is_whole(f->watch, i)) {
            return NULL; /* some group could lose two of its three replicas */
        }
    }
    struct sim_env *e = f->network->machines[prng_below(&f->prng, count)];
    bool is_sound = !e->is_wiped && !e->has_refused && f->wiped != e;
    return is_sound && faults_can_spare_one(f) && watch_is_led(f->watch) ? e : NULL;
}

/* Restarts machine `item` to expose its damage, because a start reads the log and some rows. */
static void fire_restart(void *owner, void *item, uint64_t tag)
{
    struct faults *f = owner;
    struct sim_env *e = item;
    if (tag == f->epoch && e->is_up && e->is_rotten) {
        sim_env_crash(e, prng_chance(&f->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
    }
}

void faults_inject_rot(struct faults *f)
{
    struct sim_env *e = pick_for_rot(f);
    if (e == NULL || e->is_waiting_for_operator || !sim_env_rot(e)) {
        return;
    }
    if (prng_chance(&f->prng, ROT_RESTART_PER_MILLE)) {
        uint64_t us = prng_between(&f->prng, MS_US, ROT_RESTART_US_MAX);
        world_schedule(f->world, us, fire_restart, f, e, f->epoch);
    }
}

/*
 * Lost rows show only when the machine sends a snapshot, so another machine may be down meanwhile.
 */
void faults_inject_lost_rows(struct faults *f)
{
    struct sim_env *e = pick_for_rot(f);
    if (e != NULL && !e->is_waiting_for_operator && !e->loses_rows) {
        world_fault(f->world, SIM_FAULT_LOSE_ROWS);
        world_trace(f->world, "%s loses rows", e->name);
        e->loses_rows = true;
    }
}

/* ---- installs -------------------------------------------------------------------------------- */

/* Returns a machine that is sending or receiving a snapshot, or NULL. */
static struct sim_env *pick_installing(struct faults *f)
{
    struct sim_env *picked = NULL;
    uint64_t seen = 0;
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        struct sim_env *e = f->network->machines[i];
        if (!e->is_up || e->env.is_halted || e->is_wiped) {
            continue;
        }
        struct node_disk_stats stats = {0};
        node_disk_stats(e->node, &stats);
        bool is_installing = stats.snapshots_sending + stats.snapshots_taking > 0;
        if (is_installing && prng_below(&f->prng, ++seen) == 0) {
            picked = e;
        }
    }
    return picked;
}

/* Returns a machine that has just received a whole snapshot and is about to install it, or NULL. */
static struct sim_env *pick_installed(struct faults *f)
{
    struct sim_env *picked = NULL;
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        struct sim_env *e = f->network->machines[i];
        if (e->is_up && !e->env.is_halted && !e->is_wiped) {
            struct node_disk_stats stats = {0};
            node_disk_stats(e->node, &stats);
            if (stats.snapshots_taken > f->hunt_taken[i]) {
                picked = e;
            }
            f->hunt_taken[i] = stats.snapshots_taken;
        } else {
            f->hunt_taken[i] = 0;
        }
    }
    return picked;
}

/* Polls for a snapshot transfer to interrupt. `tag` is the epoch. */
static void fire_hunt(void *owner, void *item, uint64_t tag)
{
    struct faults *f = owner;
    (void)item;
    if (tag != f->epoch || f->hunt_kills == 0 || f->world->now_us > f->hunt_until_us) {
        f->hunt_kills = 0;
        return;
    }
    struct sim_env *e = pick_installed(f);
    if (e != NULL && prng_chance(&f->prng, HUNT_END_PER_MILLE)) {
        f->hunt_kills--;
        world_fault(f->world, SIM_FAULT_INSTALL);
        uint64_t deliveries = prng_between(&f->prng, 1, HUNT_END_DELIVERIES_MAX);
        sim_env_plan_crash(e, SIM_CRASH_POWER_LOSS, deliveries);
        world_schedule(f->world, HUNT_LOOK_US, fire_hunt, f, NULL, f->epoch);
        return;
    }
    e = pick_installing(f);
    if (e != NULL && prng_chance(&f->prng, HUNT_HIT_PER_MILLE)) {
        f->hunt_kills--;
        world_fault(f->world, SIM_FAULT_INSTALL);
        sim_env_crash(e, prng_chance(&f->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
    }
    world_schedule(f->world, HUNT_LOOK_US, fire_hunt, f, NULL, f->epoch);
}

/* `item` is the machine that was kept down. */
static void fire_hunt_starts(void *owner, void *item, uint64_t tag)
{
    struct faults *f = owner;
    if (tag != f->epoch) {
        return;
    }
    sim_env_release(item);
    f->hunt_until_us = f->world->now_us + HUNT_US;
    fire_hunt(f, NULL, tag);
}

void faults_inject_install(struct faults *f, struct sim_env *e)
{
    if (f->hunt_kills > 0 || !faults_can_spare_one(f)) {
        return;
    }
    f->hunt_kills = (unsigned)prng_between(&f->prng, 1, 3);
    f->hunt_until_us = UINT64_MAX;
    e->is_kept_down = true;
    sim_env_crash(e, prng_chance(&f->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
    uint64_t us = prng_between(&f->prng, AWAY_MS_MIN, AWAY_MS_MAX) * MS_US;
    world_schedule(f->world, us, fire_hunt_starts, f, e, f->epoch);
}
