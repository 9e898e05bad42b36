/*
 * In the plan `volumes` all nodes have the same --cluster and --auto-join. Some restart on empty
 * volumes, while others are paused or have stale names for them. Enough of the old volumes come
 * back for each group to have a majority; the others are lost, or come back late.
 *
 * The usual checkers know one cluster, whose members an operator changes. So this plan has its own
 * phases and checks (MOVE-13 to MOVE-15).
 */
#include "base/level.h"
#include "cluster/identity/identity.h"
#include "planning/placement/moves.h"
#include "sim/clients/connection.h"
#include "sim/machine/disk_image.h"
#include "sim/run_internal.h"

#define PURPOSE_CLIENT 9600u
#define FOUNDERS 3u
#define ROUNDS 2u
#define WRITES_MIN 10u
#define TICK_US (100 * MS_US)
#define ANSWER_US (2 * SECOND_US)
/* This is well beyond the 8 s for which new founders wait. */
#define TROUBLE_US (14 * SECOND_US)
/* A call that is under way may take 5 s to fail, and the next one follows within 3 s. */
#define GIVE_WAY_US (10 * SECOND_US)
#define SETTLE_US (90 * SECOND_US)
#define BACKDATED_MS INT64_C(86400000)

/* A set of machines has the bit 1 << index for each. */
#define each_machine(e, v, set)                                                                    \
    for (struct sim_env *e = (v)->r->nodes; (e) < (v)->r->nodes + (v)->r->plan.nodes; (e)++)       \
        if (((set) >> (e)->index & 1) != 0)
#define ALL UINT32_MAX
#define ALL_FOUNDERS ((1u << FOUNDERS) - 1)

struct volumes {
    struct run *r;
    uint8_t cluster[MAP_ID_BYTES];        /* of the first one that has formed */
    struct sim_image away[SIM_NODES_MAX]; /* the volume that each machine had before this one */
    uint64_t second_boot[SIM_NODES_MAX];  /* its last boot that was in a second cluster */
    uint64_t troubled_until_us; /* From then on, all nodes that run can reach each other. */
    struct asker asker;
    bool is_reading;
    bool has_read;
    unsigned key_count; /* The first cluster has acknowledged a write of each key below this. */
};

void plan_pick_volumes(struct plan *plan, struct prng *p)
{
    static const char *const zones[] = {"a", "a", "a", "b", "b", "c"};
    struct sim_env_options *o = &plan->env;
    plan_set_founders(plan, FOUNDERS);
    plan->nodes = (unsigned)prng_between(p, FOUNDERS, PLAN_NODES_MAX);
    if (plan->nodes == COUNT_OF(zones) && prng_chance(p, 700)) {
        memcpy(plan->zones, zones, sizeof zones);
    }
    plan->network.slow_write_per_mille = 0;
    o->is_auto_join = true;
    o->awaits_init = prng_chance(p, 500);
    o->groups = prng_chance(p, 400) ? 1 : (uint32_t)prng_between(p, 2, 5);
    o->older_level = LEVEL_NEWEST;
    o->election_timeout_ms = 1000;
    o->request_timeout_ms = 0;
    o->down_ms = (uint32_t)prng_between(p, 1000, 5000);
    o->store_write_back_rows += 16;
}

/* ---- checks ---------------------------------------------------------------------------------- */

static bool is_formed(const struct sim_env *e)
{
    return sim_env_is_running(e) && node_group_count(e->node) > 0;
}

static bool is_member(const struct volumes *v, const struct sim_env *e)
{
    return is_formed(e) && memcmp(node_map(e->node)->cluster, v->cluster, MAP_ID_BYTES) == 0;
}

/* No node of the first cluster may ever halt. */
static void on_turned(void *owner, struct sim_env *e)
{
    struct volumes *v = owner;
    if (is_formed(e) && !identity_id_is_set(v->cluster)) {
        memcpy(v->cluster, node_map(e->node)->cluster, MAP_ID_BYTES);
    }
    e->is_start_allowed_to_fail = !e->options.awaits_init && e->number != 0 && !is_member(v, e);
    if (!is_formed(e) || is_member(v, e)) {
        return;
    }
    v->second_boot[e->index] = e->boot;
    if (e->options.awaits_init) {
        world_fail(e->world, "%s is in a second cluster, which nobody has ordered", e->name);
    } else if (e->world->now_us > v->troubled_until_us + GIVE_WAY_US) {
        world_fail(e->world, "%s goes on serving a second cluster", e->name);
    }
}

static bool is_settled(const struct volumes *v)
{
    const struct sim_env *first = v->r->nodes;
    each_machine(e, v, ALL) {
        if (!is_member(v, e) || e->env.peers_missing > 0 ||
            node_map(e->node)->epoch != node_map(first->node)->epoch) {
            return false;
        }
    }
    const struct map *map = node_map(first->node);
    return map->epoch > 0 && map_count_nodes(map) == v->r->plan.nodes && moves_are_done(map) &&
           map_troubled_node(map) == 0;
}

/* ---- the client ------------------------------------------------------------------------------ */

static void check_reads(struct volumes *v, struct bytes replies)
{
    for (unsigned k = 0; k < v->key_count; k++) {
        struct resp_value value = asker_take(&replies);
        if (value.type == RESP_TYPE_ERROR) {
            return;
        }
        if (!bytes_equal_text(value.text, "x")) {
            world_fail(&v->r->world, "the acknowledged write of v:%u is lost", k);
        }
    }
    v->has_read = true;
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct volumes *v = owner;
    if (fate == FATE_TOLD && v->is_reading) {
        check_reads(v, replies);
    } else if (fate == FATE_TOLD && asker_take(&replies).type == RESP_TYPE_SIMPLE &&
               v->second_boot[v->asker.node] != v->asker.boot) {
        v->key_count++;
        v->r->workload.operations++;
    }
}

static void send_to(struct volumes *v, unsigned machine)
{
    asker_hang_up(&v->asker);
    v->asker.node = machine;
    asker_send(&v->asker, ANSWER_US);
}

static void tick(struct volumes *v)
{
    struct run *r = v->r;
    if (!v->asker.is_busy && prng_chance(&r->prng, 300)) {
        asker_add(&v->asker, "SET v:%u x", v->key_count);
        send_to(v, run_pick_node(r));
    }
    run_for(r, TICK_US);
}

static void pass(struct volumes *v, uint64_t us)
{
    for (uint64_t passed_us = 0; passed_us < us; passed_us += TICK_US) {
        tick(v);
    }
}

static void await_answer(struct volumes *v)
{
    while (v->asker.is_busy && !v->r->world.is_failed) {
        run_for(v->r, TICK_US);
    }
}

static void read_all(struct volumes *v, const struct sim_env *e)
{
    uint64_t until_us = e->world->now_us + SETTLE_US;
    await_answer(v);
    v->is_reading = true;
    for (v->has_read = false; !v->has_read && !e->world->is_failed; await_answer(v)) {
        for (unsigned k = 0; k < v->key_count; k++) {
            asker_add(&v->asker, "GET v:%u", k);
        }
        send_to(v, e->index);
        if (e->world->now_us > until_us) {
            world_fail(e->world, "the keys cannot be read through %s", e->name);
        }
    }
    v->is_reading = false;
}

/* ---- volumes and names ----------------------------------------------------------------------- */

static void note_trouble(struct volumes *v, uint64_t us)
{
    if (v->r->world.now_us + us > v->troubled_until_us) {
        v->troubled_until_us = v->r->world.now_us + us;
    }
}

/* The machine then starts by itself, on whatever its disk holds. */
static void take_down(struct volumes *v, struct sim_env *e)
{
    if (e->is_up) {
        sim_env_crash(e, prng_chance(&v->r->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
    }
    note_trouble(v, e->options.down_us_max);
}

static void restart_if_halted(struct sim_env *e)
{
    e->is_start_allowed_to_fail = false;
    if (e->has_refused) {
        e->has_refused = false;
        sim_env_release(e);
    }
}

static void take_volume(struct volumes *v, struct sim_env *e)
{
    take_down(v, e);
    sim_image_take(&v->away[e->index], e, false);
    sim_env_wipe(e);
}

/* The machine's volume changes places with the one that is away. */
static void swap_volume(struct volumes *v, struct sim_env *e)
{
    struct sim_image present;
    sim_image_init(&present);
    take_down(v, e);
    sim_image_take(&present, e, false);
    sim_image_restore(&v->away[e->index], e);
    sim_image_copy(&v->away[e->index], &present);
    sim_image_deinit(&present);
    restart_if_halted(e);
}

static void make_names_stale(struct volumes *v, unsigned from, uint32_t of, uint64_t us)
{
    struct run *r = v->r;
    each_machine(e, v, of) {
        struct sim_link *link = &r->network.links[from][e->index];
        unsigned other = run_pick_node(r);
        link->stale_until_us = r->world.now_us + us;
        link->stale_target = other != from && other != e->index && prng_chance(&r->prng, 300)
                                 ? &r->nodes[other]
                                 : NULL;
    }
    world_trace(&r->world, "n%u has stale names for %u ms", from + 1, (unsigned)(us / MS_US));
}

/* In half of the calls, the machines of the set hear of no other for long. */
static void hinder(struct volumes *v, uint32_t set)
{
    struct prng *p = &v->r->prng;
    bool is_long = prng_chance(p, 500);
    each_machine(e, v, is_long ? ~set : ALL) {
        uint64_t us = prng_between(p, is_long ? TROUBLE_US * 2 / 3 : 0, TROUBLE_US);
        if (!is_long && prng_chance(p, 700)) {
            continue;
        }
        note_trouble(v, us);
        if (prng_chance(p, 500)) {
            sim_env_pause(e, us);
        } else {
            make_names_stale(v, e->index, set, us);
        }
    }
}

/* ---- phases ---------------------------------------------------------------------------------- */

/* The operator empties only the directories of nodes that have halted and asked for that. */
static void settle(struct volumes *v)
{
    struct world *world = &v->r->world;
    uint64_t until_us = world->now_us + SETTLE_US;
    while (!world->is_failed &&
           (!is_settled(v) || v->key_count < WRITES_MIN || world->now_us < v->troubled_until_us)) {
        tick(v);
        each_machine(e, v, ALL) {
            if (e->has_refused) {
                sim_env_wipe(e);
                restart_if_halted(e);
            }
            if (world->now_us > until_us && is_member(v, e)) {
                buf_printf(v->r->report, "%s is node %u of\n", e->name, (unsigned)e->number);
                map_print(node_map(e->node), v->r->report);
            }
        }
        if (world->now_us > until_us) {
            world_fail(world, "the machines do not become one whole cluster");
        }
    }
}

static void found(struct volumes *v)
{
    struct run *r = v->r;
    struct sim_env *ordered = &r->nodes[prng_below(&r->prng, FOUNDERS)];
    each_machine(e, v, ALL) {
        e->is_vacant = false;
        sim_env_release(e);
        run_for(r, prng_below(&r->prng, SECOND_US));
    }
    while (!r->world.is_failed && ordered->number == 0 && r->world.now_us < SETTLE_US) {
        if (ordered->options.awaits_init && ordered->is_up) {
            sim_disk_touch(ordered, IDENTITY_INIT_FILE);
        }
        run_for(r, TICK_US);
    }
    settle(v);
}

/* Returns true if each group of the settled cluster has a majority without these machines. */
static bool can_spare(const struct volumes *v, uint32_t set)
{
    const struct map *map = node_map(v->r->nodes[0].node);
    for (uint32_t g = 0; g < map->group_count; g++) {
        uint32_t left = 0;
        each_machine(e, v, ~set) {
            const struct map_replica *replica = map_replica(map, g, e->number);
            left += replica != NULL && replica->role == MAP_VOTER ? 1 : 0;
        }
        if (left <= map_count_voters(&map->groups[g]) / 2) {
            return false;
        }
    }
    return true;
}

/* One machine goes back and forth between two volumes, at any step of their replacement. */
static void waver(struct volumes *v)
{
    struct run *r = v->r;
    struct sim_env *e = &r->nodes[run_pick_node(r)];
    uint32_t number = e->number;
    bool had_stand_in = false;
    take_volume(v, e);
    for (uint64_t swaps = prng_between(&r->prng, 1, 3); swaps > 0; swaps--) {
        if (prng_chance(&r->prng, 200)) {
            hinder(v, 1u << e->index);
        }
        pass(v, prng_below(&r->prng, 4 * SECOND_US));
        had_stand_in |= e->number > number;
        swap_volume(v, e);
    }
    settle(v);
    if (had_stand_in && e->number == number) {
        reached("volumes: one displaces its stand-in");
    }
}

static void move_clocks(struct volumes *v, uint32_t set, int64_t ms)
{
    each_machine(e, v, set) {
        sim_env_clock_jump(e, ms);
    }
}

/* The volumes that a majority needs come back together, and any others one at a time. */
static void strike(struct volumes *v, uint32_t struck)
{
    struct run *r = v->r;
    uint32_t spared = can_spare(v, struck) ? struck : 0;
    each_machine(e, v, struck) {
        if (prng_chance(&r->prng, 400) && can_spare(v, spared | 1u << e->index)) {
            spared |= 1u << e->index;
        }
    }
    each_machine(e, v, struck) {
        take_volume(v, e);
    }
    uint32_t backdated = struck == ALL_FOUNDERS && prng_chance(&r->prng, 400) ? struck : 0;
    move_clocks(v, backdated, -BACKDATED_MS);
    hinder(v, struck);
    uint64_t away_us = prng_between(&r->prng, TROUBLE_US / 4, TROUBLE_US);
    note_trouble(v, away_us);
    pass(v, away_us);
    move_clocks(v, backdated, BACKDATED_MS);
    each_machine(e, v, struck & ~spared) {
        bool is_second = struck == ALL_FOUNDERS && v->second_boot[e->index] == e->boot;
        swap_volume(v, e);
        if (is_second) {
            /* The second cluster calls this member of the first before it is called itself. */
            make_names_stale(v, e->index, struck, TROUBLE_US / 4);
            note_trouble(v, TROUBLE_US / 4);
            pass(v, TROUBLE_US / 4);
        }
    }
    /* After a restart, only the dates could tell two new clusters apart. */
    if (backdated == 0 && prng_chance(&r->prng, 300)) {
        pass(v, prng_below(&r->prng, 2 * SECOND_US));
        take_down(v, &r->nodes[run_pick_node(r)]);
    }
    settle(v);
    if (spared == ALL_FOUNDERS) {
        reached("volumes: the cluster outlives all founders");
    }
    each_machine(e, v, spared) {
        if (prng_chance(&r->prng, 700)) {
            reached("volumes: one is lost for good");
            continue;
        }
        swap_volume(v, e);
        settle(v);
    }
}

void run_volumes(struct run *r)
{
    struct volumes v = {.r = r};
    run_take_over(r, &v, on_turned);
    asker_init(&v.asker, &r->workload, PURPOSE_CLIENT, on_done, &v);
    each_machine(e, &v, ALL) {
        sim_image_init(&v.away[e->index]);
    }
    found(&v);
    for (unsigned round = 0; round < ROUNDS && !r->world.is_failed; round++) {
        uint32_t some = (uint32_t)prng_between(&r->prng, 1, (1u << r->plan.nodes) - 1);
        if (prng_chance(&r->prng, 300)) {
            waver(&v);
        } else {
            strike(&v, prng_chance(&r->prng, 400) ? ALL_FOUNDERS : some);
        }
    }
    each_machine(e, &v, ALL) {
        read_all(&v, e);
        sim_image_deinit(&v.away[e->index]);
    }
    asker_deinit(&v.asker);
    run_take_over(r, r, NULL);
}
