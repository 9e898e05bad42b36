/*
 * In the plan `recovery`, so many nodes are lost for good that groups lose their majority. Some
 * survivors may have lagged, through writes, splits and changes of users. An operator recovers the
 * cluster while survivors crash, and the lost nodes come back. Then it may all happen again.
 */
#include "sim/plans/recovery.h"

#include <stdio.h>

#include "base/level.h"
#include "base/mem.h"
#include "planning/placement/moves.h"
#include "planning/recovery/plan.h"

#define ORDER_FORMAT "DOUGONG RECOVER %s %s %u 0"

void plan_pick_recovery(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    static const unsigned founders[] = {2, 3, 3, 3, 3, 4, 4, 5, 5, 5, 5, 6, 6, SIM_NODES_MAX};
    plan_set_founders(plan, founders[prng_below(p, COUNT_OF(founders))]);
    plan->nodes = MIN(plan->founders + (prng_chance(p, 400) ? 1 : 0), SIM_NODES_MAX);
    o->copies = plan->founders >= MAP_COPIES_MAX && prng_chance(p, 400) ? MAP_COPIES_MAX : 0;
    o->piece_keys = prng_chance(p, 200) ? 1 : 0;
    bool has_zones = prng_chance(p, 300);
    for (unsigned i = 0; has_zones && i < plan->nodes; i++) {
        static const char *const zones[] = {"a", "b", "c"};
        plan->zones[i] = zones[i % COUNT_OF(zones)];
    }
    memset(plan->skew_ppm, 0, sizeof plan->skew_ppm);
    plan->network.slow_write_per_mille = 0;
    o->groups = prng_chance(p, 250) ? 1 : (uint32_t)prng_between(p, 2, 6);
    o->may_grow = true;
    o->older_level = LEVEL_NEWEST;
    o->election_timeout_ms = 600;
    o->request_timeout_ms = 3000;
    o->down_ms = 5000;
    o->disk_bytes = (uint64_t)256 * MIB;
    o->store_write_back_rows += 16;
}

/* Lost nodes that are only cut off may go on making maps, so a recovery must leave them room. */
static void check_epoch(struct loss *v, const struct map *map)
{
    if (map->recovered > v->recovered && map->recovered < v->epoch + MAP_RECOVERY_EPOCHS / 2) {
        world_fail(&v->r->world, "lost nodes may use epoch %u too", (unsigned)map->recovered);
    }
    v->epoch = MAX(v->epoch, map->epoch);
    v->recovered = MAX(v->recovered, map->recovered);
}

static void on_turned(void *owner, struct sim_env *e)
{
    struct loss *v = owner;
    if (node_group_count(e->node) > 0) {
        check_epoch(v, node_map(e->node));
    }
    for (uint32_t g = 0; g < node_group_count(e->node); g++) {
        struct node_group group = group_at(e, g);
        if (!group.is_leader) {
            continue;
        }
        bool is_twin = group.term == v->leader_terms[g] && v->leaders[g] != e->index;
        bool is_outlived = group.term + RECOVERY_TERMS_SKIPPED / 2 < v->leader_terms[g];
        v->is_forced |= group.term > v->leader_terms[g] + RECOVERY_TERMS_SKIPPED / 2;
        if (is_twin || is_outlived || e->is_removed) {
            world_fail(e->world, "%s is a second leader of group %u", e->name, (unsigned)g);
        }
        if (group.term > v->leader_terms[g]) {
            v->leader_terms[g] = group.term;
            v->leaders[g] = e->index;
        }
    }
}

/* ---- the loss -------------------------------------------------------------------------------- */

static bool is_settled(const struct loss *v, uint32_t set)
{
    const struct sim_env *first = NULL;
    each_machine(e, v, set) {
        first = first != NULL ? first : e;
        if (!sim_env_has_level(e, LEVEL_NEWEST) ||
            node_map(e->node)->epoch != node_map(first->node)->epoch) {
            return false;
        }
        for (uint32_t g = 0; g < node_group_count(e->node); g++) {
            if (group_at(e, g).prepared > 0) {
                return false;
            }
        }
    }
    const struct map *map = first != NULL ? node_map(first->node) : NULL;
    return map != NULL && map->epoch > 0 && map_planned(map) == NULL && moves_are_done(map);
}

static void settle(struct loss *v, uint32_t set)
{
    for (uint64_t since_us = v->r->world.now_us;
         !is_settled(v, set) && loss_has_time(v, since_us, "settling");) {
        run_for(v->r, 5 * TICK_US);
    }
}

/* A node with a full disk goes on as a gateway, so it learns what its logs lack. */
static void hold_back(struct loss *v, struct sim_env *e)
{
    uint64_t how = v->has_users ? 1 : prng_below(&v->r->prng, 3);
    each_machine(other, v, how == 0 ? v->lost : 0) {
        sim_network_cut(&v->r->network, other->index, e->index);
        sim_network_cut(&v->r->network, e->index, other->index);
    }
    if (how == 1) {
        sim_env_crowd(e, 0);
    } else if (how == 2) {
        e->is_kept_down = true;
        sim_env_crash(e, SIM_CRASH_POWER_LOSS);
    }
}

static bool has_current_survivor(const struct loss *v, uint32_t g)
{
    struct node_group newest = {0};
    bool is_current = false;
    each_machine(e, v, UINT32_MAX) {
        newest.commit_index = MAX(newest.commit_index, group_at(e, g).commit_index);
        newest.term = MAX(newest.term, group_at(e, g).term);
    }
    each_machine(e, v, ~v->lost) {
        struct node_group own = group_at(e, g);
        is_current |= own.term == newest.term && own.last_index >= newest.commit_index;
    }
    return is_current;
}

static void join(struct sim_env *e)
{
    sim_env_renew(e);
    sim_env_set_seeds(e, SIM_PORT_PEER);
    sim_env_release(e);
}

/* Vacant machines join, and all others hear of it. Their copies may still be on the way. */
static void join_all(struct loss *v)
{
    uint64_t since_us = v->r->world.now_us;
    for (struct sim_env *e = v->r->nodes; e < v->r->nodes + v->r->plan.nodes; e++) {
        if (e->is_vacant) {
            e->options.is_non_voting =
                e->index == v->r->plan.founders && prng_chance(&v->r->prng, 400);
            join(e);
        }
        each_machine(other, v, UINT32_MAX) {
            while (!(sim_env_is_running(other) && other->number != 0 &&
                     map_has_node(node_map(other->node), e->number)) &&
                   loss_has_time(v, since_us, "a join")) {
                loss_pass(v, TICK_US, 50);
            }
        }
    }
}

/* Picks a majority of some group, and perhaps more nodes, but never the last copy of group 0. */
static void pick_lost(struct loss *v)
{
    struct prng *p = &v->r->prng;
    struct sim_env *spared = pick_survivor(v);
    for (uint64_t since_us = v->r->world.now_us; group_at(spared, 0).applied_index == 0;
         spared = pick_survivor(v)) {
        if (!loss_has_time(v, since_us, "a copy of group 0")) {
            return;
        }
        run_for(v->r, TICK_US);
    }
    const struct map *map = node_map(spared->node);
    for (uint32_t i = 0; i < map->group_count; i++) {
        v->has_sole_voter |= map_count_voters(&map->groups[i]) == 1;
    }
    uint32_t g = (uint32_t)prng_below(p, map->group_count);
    uint32_t needed = (map_count_voters(&map->groups[g]) + 1) / 2;
    each_machine(e, v, ~(1u << spared->index)) {
        const struct map_replica *r = map_replica(map, g, e->number);
        bool is_needed = needed > 0 && r != NULL && r->role == MAP_VOTER;
        needed -= is_needed ? 1 : 0;
        if (is_needed || v->lost == 0 || prng_chance(p, 200)) {
            char *end = v->lost_numbers + strlen(v->lost_numbers);
            (void)snprintf(end, sizeof "99,", "%u,", (unsigned)e->number % 100);
            v->lost |= 1u << e->index;
        }
    }
}

/* Leaves only the links between the lost nodes and this set cut. */
static void part_lost_from(struct loss *v, uint32_t set)
{
    sim_network_heal(&v->r->network);
    each_machine(e, v, v->lost) {
        each_machine(other, v, set & ~(1u << e->index)) {
            sim_network_cut(&v->r->network, other->index, e->index);
            sim_network_cut(&v->r->network, e->index, other->index);
        }
    }
}

/* The survivors get ready for a split and hear of its end, but their logs do not take it. */
static void split_behind_logs(struct loss *v)
{
    asker_add(&v->admin, "DOUGONG SPLIT");
    asker_send(&v->admin, ANSWER_US);
    while (v->admin.is_busy && !v->r->world.is_failed) {
        run_for(v->r, MS_US);
    }
    each_machine(e, v, ~v->lost) {
        sim_env_stall_log(e, SETTLE_US);
    }
}

static void strike(struct loss *v)
{
    struct prng *p = &v->r->prng;
    pick_lost(v);
    bool loses_split = v->has_splits && !v->has_users && prng_chance(p, 700);
    v->is_current = !loses_split && prng_chance(p, 400);
    if (loses_split) {
        split_behind_logs(v);
    }
    each_machine(e, v, v->is_current || loses_split ? 0 : ~v->lost) {
        loss_pass(v, prng_below(p, 5 * TICK_US), 700);
        if (v->has_users || prng_chance(p, 700)) {
            hold_back(v, e);
        }
    }
    loss_pass(v, prng_below(p, v->is_current ? SECOND_US / 2 : 3 * SECOND_US), 400);
    for (uint32_t g = 0; g < SIM_GROUPS_MAX; g++) {
        v->is_current = v->is_current && has_current_survivor(v, g);
    }
    v->lost_ms = now_ms(v);
    part_lost_from(v, UINT32_MAX);
    each_machine(e, v, (v->are_alive ? 0 : v->lost) | (loses_split ? ~v->lost : 0)) {
        e->is_kept_down = true;
        e->log_stalls_until_us = 0;
        if (e->is_up) {
            sim_env_crash(e, SIM_CRASH_POWER_LOSS);
        }
    }
    loss_pass(v, SECOND_US, 50);
    each_machine(e, v, ~v->lost) {
        sim_env_crowd(e, UINT64_MAX);
        sim_env_release(e);
    }
}

/* ---- the recovery ---------------------------------------------------------------------------- */

static struct resp_value take_field(struct bytes *rest)
{
    (void)asker_take(rest);
    return asker_take(rest);
}

/* Returns the state of the reply, or the text of an error. `out_rest` is what follows. */
static struct bytes order(struct loss *v,
                          struct sim_env *at,
                          const char *mode,
                          struct bytes *out_rest)
{
    loss_pass(v, 10 * TICK_US, 20);
    if (v->r->world.is_failed) {
        return (struct bytes){0};
    }
    if (v->has_rival && !v->rival.is_busy) {
        asker_hang_up(&v->rival);
        v->rival.node = pick_survivor(v)->index;
        asker_add(&v->rival, ORDER_FORMAT, mode, v->lost_numbers, LONG_LEASE_MS);
        asker_send(&v->rival, ANSWER_US);
    }
    asker_add(&v->admin, ORDER_FORMAT, mode, v->lost_numbers, LONG_LEASE_MS);
    *out_rest = loss_ask(v, at);
    struct resp_value head = asker_take(out_rest);
    return head.type == RESP_TYPE_ERROR ? head.text : take_field(out_rest).text;
}

/* Returns false if the cluster refuses a recovery. */
static bool hear_announcement(struct loss *v, struct sim_env *at)
{
    struct bytes rest = {0};
    struct bytes state = {0};
    for (uint64_t since_us = at->world->now_us; !bytes_equal_text(state, "checked");) {
        state = order(v, at, "CHECK", &rest);
        if (begins_with(state, "ERR no ") || begins_with(state, "ERR this node has not read") ||
            !loss_has_time(v, since_us, "the check")) {
            return false;
        }
    }
    (void)take_field(&rest);
    uint64_t offset_ms = SIM_WALL_START_MS;
    (void)take_field(&rest);
    for (int64_t count = take_field(&rest).count; count > 0; count--) {
        enum {
            GROUP,
            FIRST,
            END,
            NODE,
            ENTRY,
            TIME,
            OPEN,
            FIELDS
        };
        uint64_t f[FIELDS];
        (void)asker_take(&rest);
        for (unsigned i = 0; i < FIELDS; i++) {
            f[i] = (uint64_t)take_field(&rest).integer;
        }
        uint64_t safe_ms = f[TIME] > offset_ms ? f[TIME] - offset_ms : 0;
        v->metadata_safe_ms = f[GROUP] == 0 ? safe_ms : v->metadata_safe_ms;
        for (uint64_t slot = f[FIRST]; slot < f[END]; slot++) {
            v->safe_ms[slot] = safe_ms;
        }
        world_trace(at->world,
                    "group %u may lose what follows entry %u of node %u",
                    (unsigned)f[GROUP],
                    (unsigned)f[ENTRY],
                    (unsigned)f[NODE]);
    }
    return true;
}

/* Each lost node must halt before it has led anything. */
static void bring_back(struct loss *v)
{
    uint64_t since_us = v->r->world.now_us;
    each_machine(e, v, ~v->lost) {
        while (!sim_env_is_running(e) && loss_has_time(v, since_us, "a restart")) {
            run_for(v->r, TICK_US);
        }
    }
    part_lost_from(v, v->are_alive ? v->lost : 0);
    each_machine(e, v, v->lost) {
        e->is_removed = true;
        if (v->has_sole_voter) {
            sim_env_vacate(e, SIM_CRASH_KILL);
        } else {
            sim_env_release(e);
        }
    }
    each_machine(e, v, v->lost) {
        while (!e->is_vacant && loss_has_time(v, since_us, "the halt of a lost node")) {
            loss_pass(v, TICK_US, 20);
        }
    }
}

static void recover(struct loss *v, struct sim_env *at)
{
    struct prng *p = &v->r->prng;
    struct bytes rest = {0};
    uint64_t crashes = prng_below(p, 4);
    bool have_returned = false;
    for (uint64_t since_us = at->world->now_us;
         loss_has_time(v, since_us, "the recovery") &&
         !bytes_equal_text(order(v, at, "ACCEPT-LOSS", &rest), "done");) {
        struct sim_env *e = pick_survivor(v);
        /* A node that restarts has no users by which it could admit the operator. */
        if (crashes > 0 && e->is_up && (e != at || !v->has_users) && prng_chance(p, 300)) {
            crashes--;
            sim_env_crash(e, SIM_CRASH_POWER_LOSS);
        }
        if (!have_returned && v->is_forced && prng_chance(p, 400)) {
            reached("recovery: the lost nodes return before its end");
            have_returned = true;
            bring_back(v);
        }
        at = v->has_users ? at : pick_survivor(v);
    }
    if (!have_returned) {
        bring_back(v);
    }
}

/* The survivors restart too, because each must find the recovery in its own log. */
static void go_on(struct loss *v)
{
    loss_await_writes(v);
    each_machine(e, v, (uint32_t)prng_below(&v->r->prng, UINT32_MAX) & ~v->lost) {
        if (e->is_up) {
            sim_env_crash(e, SIM_CRASH_POWER_LOSS);
        }
    }
    loss_pass(v, (uint64_t)LONG_LEASE_MS * MS_US, 10);
    unsigned goal = v->grants + LOCKS;
    for (uint64_t since_us = v->r->world.now_us;
         v->grants < goal && loss_has_time(v, since_us, "locking");) {
        loss_pass(v, TICK_US, 100);
    }
    loss_pass(v, 2 * ANSWER_US, 0);
    settle(v, ~v->lost);
    loss_check(v);
}

/*
 * If no recovery is needed, the survivors must serve every write alone. Any refusal must have
 * changed nothing, so the lost nodes are welcome again.
 */
static void do_without(struct loss *v)
{
    reached("recovery: it is refused");
    if (begins_with(buf_bytes(&v->reply), "-ERR no group") && !v->only_loads) {
        loss_pass(v, 2 * ANSWER_US, 0);
        loss_check(v);
    }
    part_lost_from(v, 0);
    each_machine(e, v, v->lost) {
        sim_env_release(e);
    }
    v->lost = 0;
}

/* A load that is under way can be given up, and the next one reaches all groups. */
static void end_loads(struct loss *v)
{
    bool has_loaded = false;
    loss_pass(v, 2 * ANSWER_US, 0);
    for (uint64_t since_us = v->r->world.now_us;
         !has_loaded && loss_has_time(v, since_us, "a load");) {
        asker_add(&v->admin, "DOUGONG LOAD ABORT");
        (void)loss_ask(v, pick_survivor(v));
        asker_add(&v->admin, "DOUGONG LOAD BEGIN y");
        asker_add(&v->admin, "FLUSHALL");
        asker_add(&v->admin, "DOUGONG LOAD END y");
        struct bytes replies = loss_ask(v, pick_survivor(v));
        has_loaded = begins_with(replies, "+OK\r\n+OK\r\n+OK");
        if (begins_with(replies, "+OK\r\n-ERR")) {
            world_fail(&v->r->world, "a group is not part of the next load");
        }
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        asker_hang_up(&v->clients[i].asker);
    }
    v->only_loads = false;
}

/* Returns true if the loss has ended with a recovery. */
static bool lose_and_recover(struct loss *v)
{
    struct prng *p = &v->r->prng;
    v->lost = 0;
    v->lost_ms = 0;
    v->lost_numbers[0] = '\0';
    v->is_forced = false;
    v->has_rival = prng_chance(p, 400);
    v->metadata_safe_ms = UINT64_MAX;
    memset(v->safe_ms, UINT8_MAX, sizeof v->safe_ms);
    if (!v->only_loads) {
        loss_await_writes(v);
    }
    join_all(v);
    if (prng_chance(p, v->has_splits ? 800 : 400)) {
        settle(v, UINT32_MAX);
    }
    loss_pass(v, prng_below(p, SECOND_US), 100);
    if (v->r->world.is_failed) {
        return false;
    }
    strike(v);
    struct sim_env *at = pick_survivor(v);
    bool is_recovered = hear_announcement(v, at);
    if (is_recovered) {
        recover(v, at);
    } else if (!v->r->world.is_failed) {
        do_without(v);
    }
    part_lost_from(v, 0);
    if (v->only_loads && !v->r->world.is_failed) {
        end_loads(v);
    }
    go_on(v);
    v->are_alive = false; /* From now on a node may be a majority alone. */
    if (is_recovered && v->is_current) {
        reached("recovery: a current survivor loses nothing");
    }
    return is_recovered;
}

static void on_rival(void *owner, enum fate fate, struct bytes replies)
{
    (void)owner;
    (void)fate;
    (void)replies;
}

void run_recovery(struct run *r)
{
    struct loss *v = mem_alloc_zero(sizeof *v);
    v->r = r;
    v->has_splits = prng_chance(&r->prng, 500);
    v->has_users = prng_chance(&r->prng, 300);
    v->are_alive = prng_chance(&r->prng, 300);
    v->only_loads = prng_chance(&r->prng, 150);
    loss_clients_init(v);
    asker_init(&v->rival, &r->workload, PURPOSE_CLIENT + CLIENTS + 1, on_rival, v);
    run_take_over(r, v, on_turned);
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        r->nodes[i].options.wall_offset_ms = 0;
    }
    each_machine(e, v, UINT32_MAX) {
        sim_env_release(e);
    }
    settle(v, UINT32_MAX);
    if (lose_and_recover(v) && !r->world.is_failed && prng_chance(&r->prng, 200) &&
        lose_and_recover(v)) {
        reached("recovery: a cluster is recovered twice");
    }
    asker_deinit(&v->rival);
    loss_clients_deinit(v);
    run_take_over(r, r, NULL);
    mem_free(v);
}
