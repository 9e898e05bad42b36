#include "sim/faults/faults.h"

#include <inttypes.h>

#include "base/assert.h"
#include "sim/faults/internal.h"

#define CUT_AFTER_PAUSE_US (200 * MS_US)
#define PURPOSE_FAULTS 902u
#define GAP_US_MIN (10 * MS_US)
#define AT_LEADER_PER_MILLE 400

void faults_init(struct faults *f,
                 struct sim_network *network,
                 const struct watch *watch,
                 unsigned client_count,
                 const struct faults_options *options)
{
    *f = (struct faults){
        .world = network->world,
        .network = network,
        .watch = watch,
        .options = *options,
    };
    f->prng = world_prng(f->world, PURPOSE_FAULTS);
    links_init(&f->links, network, client_count);
    sim_image_init(&f->lost_volume);
}

void faults_deinit(struct faults *f)
{
    sim_image_deinit(&f->lost_volume);
}

uint64_t faults_count(const struct world *w)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < SIM_FAULT_COUNT; i++) {
        count += w->fault_count[i];
    }
    return count;
}

/* ---- picking a victim ------------------------------------------------------------------------ */

struct sim_env *faults_pick_leader(struct faults *f)
{
    if (f->watch->group_count == 0) {
        return NULL;
    }
    uint32_t group = (uint32_t)prng_below(&f->prng, f->watch->group_count);
    uint32_t leader = watch_leader(f->watch, group);
    return leader != WATCH_NOBODY ? f->network->machines[leader] : NULL;
}

static bool is_target(const struct sim_env *e)
{
    return e->is_up && !e->is_wiped;
}

struct sim_env *faults_pick_machine(struct faults *f)
{
    struct sim_env *leader = faults_pick_leader(f);
    if (leader != NULL && prng_chance(&f->prng, AT_LEADER_PER_MILLE)) {
        return leader;
    }
    struct sim_env *picked = NULL;
    uint64_t seen = 0;
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        struct sim_env *e = f->network->machines[i];
        if (is_target(e) && prng_below(&f->prng, ++seen) == 0) {
            picked = e;
        }
    }
    return picked;
}

bool faults_can_spare_one(const struct faults *f)
{
    unsigned away = 0;
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        const struct sim_env *e = f->network->machines[i];
        bool is_away = e->is_kept_down || e->is_wiped || e->is_rotten;
        away += is_away || !watch_is_whole(f->watch, i) ? 1 : 0;
    }
    return 2 * (away + 1) < f->network->machine_count;
}

/* ---- crashes --------------------------------------------------------------------------------- */

static enum sim_crash random_crash(struct faults *f)
{
    return prng_chance(&f->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS;
}

struct aim {
    unsigned after;
    unsigned calls;
};

/*
 * Picks a risky moment to crash: a sync, the creation, move or removal of a segment, a store write,
 * or the operation after one of these.
 */
static struct aim pick_aim(struct faults *f)
{
    static const struct aim aims[] = {
        {0, SIM_CALL_SYNC},
        {0, SIM_CALL_SYNC},
        {0, SIM_CALL_NAME},
        {0, SIM_CALL_REMOVE},
        {0, SIM_CALL_STORE},
        {SIM_CALL_REMOVE, SIM_CALL_SYNC},
        {SIM_CALL_REMOVE, SIM_CALL_WRITE},
        {SIM_CALL_STORE, SIM_CALL_REMOVE},
    };
    unsigned usual = f->options.is_aimed ? 2 : 0; /* skips the two plain syncs */
    unsigned count = COUNT_OF(aims);
    return aims[usual + prng_below(&f->prng, count - usual)];
}

static void inject_crash(struct faults *f, struct sim_env *e, enum sim_crash kind)
{
    struct prng *p = &f->prng;
    uint64_t place = f->options.is_aimed ? 3 : prng_below(p, 4);
    if (place == 0) {
        sim_env_crash(e, kind);
    } else if (place == 1) {
        sim_env_plan_crash(e, kind, prng_between(p, 1, 30));
    } else {
        uint64_t operations = prng_between(p, 1, 12);
        struct aim aim = {.calls = SIM_CALLS_ALL};
        if (place == 3) {
            aim = pick_aim(f);
        }
        sim_env_plan_crash_in_job(e, kind, operations, aim.after, aim.calls);
    }
}

static void inject_kill_leader(struct faults *f)
{
    struct sim_env *leader = faults_pick_leader(f);
    if (leader != NULL) {
        world_fault(f->world, SIM_FAULT_KILL_LEADER);
        sim_env_crash(leader, SIM_CRASH_KILL);
    }
}

static void inject_kill_all(struct faults *f)
{
    world_fault(f->world, SIM_FAULT_KILL_ALL);
    if (f->options.clocks == CLOCKS_MINORITY_ALIKE && prng_chance(&f->prng, 500)) {
        faults_boot_wrong_clocks_first(f);
    }
    enum sim_crash kind = random_crash(f);
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        if (is_target(f->network->machines[i])) {
            sim_env_crash(f->network->machines[i], kind);
        }
    }
}

/* `item` is the machine. */
static void fire_up_again(void *owner, void *item, uint64_t tag)
{
    struct faults *f = owner;
    struct sim_env *e = item;
    if (tag == f->epoch && e->is_kept_down) {
        sim_env_release(e);
    }
}

void faults_keep_down(struct faults *f, struct sim_env *e, uint64_t us)
{
    e->is_kept_down = true;
    world_schedule(f->world, us, fire_up_again, f, e, f->epoch);
}

static void inject_down(struct faults *f, struct sim_env *e)
{
    if (!faults_can_spare_one(f)) {
        return;
    }
    world_fault(f->world, SIM_FAULT_DOWN);
    e->is_kept_down = true;
    sim_env_crash(e, random_crash(f));
    uint64_t us = prng_between(&f->prng, 2, 15) * SECOND_US;
    world_schedule(f->world, us, fire_up_again, f, e, f->epoch);
}

/* Starts machine `item` on an empty disk. Its node must notice that the others already know it. */
static void fire_wiped_start(void *owner, void *item, uint64_t tag)
{
    struct faults *f = owner;
    struct sim_env *e = item;
    (void)tag;
    e->is_start_allowed_to_fail = true;
    sim_image_take(&f->lost_volume, e, false);
    sim_env_wipe(e);
    sim_env_release(e);
}

static void inject_wipe(struct faults *f, struct sim_env *e)
{
    if (f->wiped != NULL || !faults_can_spare_one(f) || !watch_is_led(f->watch) ||
        !sim_cluster_has_level(f->network, f->options.wipe_level)) {
        return;
    }
    const struct map *map = f->watch->roster.map;
    if (e->options.copies == MAP_COPIES_MAX &&
        (map == NULL || map->epoch == 0 || map->is_founding)) {
        return; /* A founding needs all founders, and this plan has no operator to remove one. */
    }
    f->wiped = e;
    e->options.older_build_per_mille = 0;
    e->is_kept_down = true;
    e->options.start_crash_per_mille = 0;
    sim_env_crash(e, SIM_CRASH_KILL);
    uint64_t us = prng_between(&f->prng, 1, 3000) * MS_US;
    world_schedule(f->world, us, fire_wiped_start, f, e, 0);
}

void faults_return_volume(struct faults *f)
{
    struct sim_env *e = f->wiped;
    if (e != NULL && e->has_refused) {
        sim_image_restore(&f->lost_volume, e);
        e->has_refused = e->is_wiped = e->is_start_allowed_to_fail = false;
        sim_env_release(e);
    }
}

/* ---- time and network ------------------------------------------------------------------------ */

/* Makes the disk slow or all but hung. */
static void inject_slow_disk(struct faults *f, struct sim_env *e)
{
    bool is_hung = prng_chance(&f->prng, 200);
    uint64_t us = prng_between(&f->prng, 100, is_hung ? 8000 : 2000) * MS_US;
    sim_env_slow_disk(e, us, is_hung ? 6000 * MS_US : 300 * MS_US);
}

static uint64_t pause_us(struct faults *f)
{
    uint64_t x = prng_below(&f->prng, 100);
    uint64_t most_ms = x < 70 || f->network->machine_count == 1 ? 3000 : x < 95 ? 15000 : 60000;
    return prng_between(&f->prng, 10, most_ms) * MS_US;
}

void faults_pause_apart(struct faults *f, struct sim_env *e, uint64_t us)
{
    sim_env_pause(e, us);
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        if (i != e->index) {
            links_cut_between(&f->links, e->index, i, us + CUT_AFTER_PAUSE_US);
        }
    }
}

static void inject_pause(struct faults *f, struct sim_env *e)
{
    uint64_t us = pause_us(f);
    unsigned per_mille = f->options.cut_pause_per_mille;
    if (per_mille > 0 && prng_chance(&f->prng, per_mille)) {
        faults_pause_apart(f, e, us);
    } else {
        sim_env_pause(e, us);
    }
}

static void inject_partition(struct faults *f, enum sim_fault fault)
{
    static const enum links_shape shapes[] = {LINKS_SPLIT, LINKS_MINORITY};
    enum links_shape shape = shapes[prng_below(&f->prng, 2)];
    struct sim_env *special = f->network->machines[prng_below(&f->prng, f->network->machine_count)];
    if (fault == SIM_FAULT_ISOLATE) {
        struct sim_env *leader = faults_pick_leader(f);
        if (leader != NULL) {
            special = leader;
        }
        shape = LINKS_ISOLATE;
    } else if (fault == SIM_FAULT_BRIDGE) {
        shape = LINKS_BRIDGE;
    }
    uint64_t most_ms = prng_chance(&f->prng, 200) ? 20000 : 6000;
    uint64_t us = prng_between(&f->prng, 200, most_ms) * MS_US;
    if (links_partition(&f->links, shape, special->index, us)) {
        world_fault(f->world, fault);
    }
}

/* Injects the fault and returns true if it is a network fault. */
static bool inject_at_network(struct faults *f, enum sim_fault fault)
{
    uint64_t us = prng_between(&f->prng, 200, 8000) * MS_US;
    switch ((unsigned)fault) {
    case SIM_FAULT_PARTITION:
    case SIM_FAULT_ISOLATE:
    case SIM_FAULT_BRIDGE:
        inject_partition(f, fault);
        return true;
    case SIM_FAULT_SWIZZLE:
        if (links_swizzle(&f->links)) {
            world_fault(f->world, fault);
        }
        return true;
    case SIM_FAULT_CUT:
        world_fault(f->world, fault);
        links_cut_one(&f->links, us);
        return true;
    case SIM_FAULT_LOSS:
        world_fault(f->world, fault);
        links_loss(&f->links, us);
        return true;
    case SIM_FAULT_DELAY:
        world_fault(f->world, fault);
        links_delay(&f->links, us);
        return true;
    case SIM_FAULT_REROUTE:
        world_fault(f->world, fault);
        links_reroute(&f->links, f->options.route_bytes_per_s_min);
        return true;
    case SIM_FAULT_LATE:
        (void)sim_network_delay_last_bytes(f->network);
        return true;
    default:
        return false;
    }
}

/* ---- all kinds ------------------------------------------------------------------------------- */

static enum sim_fault pick_fault(struct faults *f)
{
    unsigned sum = 0;
    for (unsigned i = 0; i < SIM_FAULT_COUNT; i++) {
        sum += f->options.weight[i];
    }
    unsigned at = (unsigned)prng_below(&f->prng, sum);
    unsigned fault = 0;
    while (at >= f->options.weight[fault]) {
        at -= f->options.weight[fault];
        fault++;
    }
    return (enum sim_fault)fault;
}

static void inject_at_machine(struct faults *f, enum sim_fault fault, struct sim_env *e)
{
    struct prng *p = &f->prng;
    if (faults_try_log_stall(f, fault, e)) {
        return;
    }
    switch ((unsigned)fault) {
    case SIM_FAULT_KILL:
        inject_crash(f, e, SIM_CRASH_KILL);
        return;
    case SIM_FAULT_POWER_LOSS:
        inject_crash(f, e, SIM_CRASH_POWER_LOSS);
        return;
    case SIM_FAULT_IO_ERROR:
        sim_env_plan_io_error(e, prng_between(p, 1, 10));
        return;
    case SIM_FAULT_CLEAN_STOP:
        sim_env_stop(e);
        return;
    case SIM_FAULT_SLOW_DISK:
        inject_slow_disk(f, e);
        return;
    case SIM_FAULT_PAUSE:
        inject_pause(f, e);
        return;
    case SIM_FAULT_BREAK:
        (void)sim_network_break_one(f->network, e);
        return;
    case SIM_FAULT_CLOG:
        sim_env_clog(e, prng_between(p, 100, 2000) * MS_US);
        return;
    case SIM_FAULT_CLOCK_JUMP:
        faults_inject_clock_jump(f, e);
        return;
    case SIM_FAULT_KILL_LEADER:
        inject_kill_leader(f);
        return;
    case SIM_FAULT_KILL_ALL:
        inject_kill_all(f);
        return;
    case SIM_FAULT_DOWN:
        inject_down(f, e);
        return;
    case SIM_FAULT_WIPE:
        inject_wipe(f, e);
        return;
    case SIM_FAULT_FILL:
        faults_inject_fill(f, e);
        return;
    case SIM_FAULT_ROT:
        faults_inject_rot(f);
        return;
    case SIM_FAULT_LOSE_ROWS:
        faults_inject_lost_rows(f);
        return;
    case SIM_FAULT_INSTALL:
        faults_inject_install(f, e);
        return;
    default:
        break;
    }
    unreachable("a fault that is not injected from here");
}

static void fire_fault(void *owner, void *item, uint64_t tag)
{
    struct faults *f = owner;
    (void)item;
    if (tag != f->epoch || !f->is_on) {
        return;
    }
    enum sim_fault fault = pick_fault(f);
    if (!f->is_suspended && !inject_at_network(f, fault)) {
        struct sim_env *e = faults_pick_machine(f);
        if (e != NULL) {
            inject_at_machine(f, fault, e);
        }
    }
    uint64_t gap_us = prng_between(&f->prng, GAP_US_MIN, f->options.gap_us_max);
    gap_us += f->calm_until_us - MIN(f->calm_until_us, f->world->now_us);
    world_schedule(f->world, gap_us, fire_fault, f, NULL, f->epoch);
}

/* Kills a leader or sets all clocks back. A key expired by a clock alone would now reappear. */
static void fire_key_ended(void *owner, void *item, uint64_t tag)
{
    struct faults *f = owner;
    (void)item;
    if (tag != f->epoch || !f->is_on) {
        return;
    }
    if (prng_chance(&f->prng, 300)) {
        inject_kill_leader(f);
        return;
    }
    faults_set_clocks_back(f);
}

void faults_key_ended(struct faults *f)
{
    if (f->options.end_per_mille > 0 && f->world->now_us >= f->calm_until_us &&
        prng_chance(&f->prng, f->options.end_per_mille)) {
        world_schedule(f->world, 1, fire_key_ended, f, NULL, f->epoch);
    }
}

void faults_start(struct faults *f)
{
    f->is_on = true;
    world_schedule(f->world, f->options.gap_us_max, fire_fault, f, NULL, f->epoch);
}

void faults_force_leader_change(struct faults *f)
{
    if (prng_chance(&f->prng, 500)) {
        inject_kill_leader(f);
    } else {
        inject_partition(f, SIM_FAULT_ISOLATE);
    }
}

void faults_heal(struct faults *f)
{
    world_trace(f->world, "healing");
    f->is_on = false;
    f->hunt_kills = 0;
    f->epoch++;
    links_heal(&f->links);
    faults_heal_clocks(f);
    for (unsigned i = 0; i < f->network->machine_count; i++) {
        struct sim_env *e = f->network->machines[i];
        sim_env_heal(e);
        bool waits_for_wipe = f->wiped == e && !e->is_wiped;
        if (e->is_kept_down && !waits_for_wipe) {
            sim_env_release(e);
        }
    }
}
