/*
 * In the plan `zones` the last founders are far from the others. Once the leaders have left them,
 * the seed picks a story. Each step names the machines that should lead; they must come to share
 * all groups, and then nothing may move any more.
 */
#include "sim/clients/connection.h"
#include "sim/run_internal.h"

#define PURPOSE_OPERATOR 9600u
#define TICK_US (10 * MS_US)
#define PATIENCE_US (60 * SECOND_US)
#define REPLY_PATIENCE_US (5 * SECOND_US)
/* This is longer than any wait before a hand-over. */
#define REST_US (5 * SECOND_US)
#define BLIP_US (6 * SECOND_US)
#define DOWN_MS 6000u
#define DOWN_OUT_MS 14000u

enum zones_story {
    ZONES_PREFERENCE,
    ZONES_NON_VOTING,
    ZONES_CUT,
    ZONES_OUTAGE,
    ZONES_ROUTES,
    ZONES_STORY_COUNT
};

/* A set of machines has a bit for each index. */
struct zones {
    struct run *run;
    struct asker asker;
    bool is_obeyed;
    uint64_t far_us;
    unsigned near;
    unsigned far;
    unsigned leading;  /* These should lead. */
    unsigned barred;   /* These must not lead, even for a moment. */
    unsigned voteless; /* These must not vote, even for a moment. */
};

static bool has(unsigned set, unsigned machine)
{
    return machine < SIM_NODES_MAX && (set >> machine & 1) != 0;
}

void plan_pick_zones(struct plan *plan, struct prng *p)
{
    static const char *const own[] = {"a", "b", "c", "d", "e"};
    static const char *const paired[] = {"a", "a", "b", "b", "c"};
    static const uint32_t groups[] = {1, 6, 6, 16};
    enum zones_story story = plan->story % ZONES_STORY_COUNT;
    bool is_three = story == ZONES_CUT || story == ZONES_OUTAGE;
    plan_pick_restarts(plan, p);
    plan_set_founders(plan, is_three ? 3 : (unsigned)prng_between(p, 3, PLAN_FOUNDERS_MAX));
    plan->nodes = plan->founders + (story == ZONES_NON_VOTING ? 1 : 0);
    plan->env.groups = groups[prng_below(p, COUNT_OF(groups))];
    plan->env.down_ms = DOWN_MS;
    plan->env.down_out_ms = DOWN_OUT_MS;
    bool is_paired = plan->founders == PLAN_FOUNDERS_MAX && prng_chance(p, 500);
    memcpy(plan->zones, is_paired ? paired : own, plan->founders * sizeof own[0]);
}

/* ---- judges ---------------------------------------------------------------------------------- */

static unsigned voters_of(const struct run *r, uint32_t group)
{
    unsigned voters = 0;
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        const struct map_replica *row = map_replica(r->watch.roster.map, group, r->nodes[i].number);
        voters |= row != NULL && row->role == MAP_VOTER ? 1u << i : 0;
    }
    return voters;
}

static void pass_time(struct zones *z, uint64_t us)
{
    struct run *r = z->run;
    for (uint64_t at = 0; at < us && !r->world.is_failed; at += TICK_US) {
        run_for(r, TICK_US);
        for (uint32_t g = 0; g < r->watch.group_count; g++) {
            if (has(z->barred, watch_leader(&r->watch, g))) {
                world_fail(&r->world, "a far node leads although a near one can");
            } else if ((voters_of(r, g) & z->voteless) != 0) {
                world_fail(&r->world, "a non-voting node votes");
            }
        }
    }
}

/* Returns what is still wrong, or NULL. */
static const char *judge(const struct zones *z)
{
    const struct run *r = z->run;
    double lack[SIM_NODES_MAX] = {0};
    for (uint32_t g = 0; g < r->watch.group_count; g++) {
        unsigned leader = watch_leader(&r->watch, g);
        unsigned able = voters_of(r, g) & z->leading;
        if (!has(able, leader)) {
            return "a group is not led where it should be";
        }
        for (unsigned i = 0; i < r->plan.nodes; i++) {
            if (has(z->voteless, i) && watch_seen(&r->watch, g, i)->applied_index == 0) {
                return "a non-voting node lacks a group";
            }
            if (g > 0 && has(able, i)) {
                lack[i] += 1.0 / __builtin_popcount(able) - (i == leader ? 1 : 0);
            }
        }
    }
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        if (lack[i] > 1.001) {
            return "a well placed node does not lead its share";
        }
    }
    return NULL;
}

static uint64_t count_changes(const struct run *r)
{
    return r->watch.leader_changes + r->watch.roster.map->epoch;
}

static void expect_leaders(struct zones *z, unsigned leading)
{
    struct run *r = z->run;
    uint64_t until_us = r->world.now_us + PATIENCE_US;
    uint64_t rested_us = 0;
    z->leading = leading;
    world_trace(&r->world, "the machines of the set %#x should lead", leading);
    while (!r->world.is_failed && rested_us < REST_US) {
        uint64_t changes = count_changes(r);
        pass_time(z, TICK_US);
        const char *wrong = judge(z);
        rested_us = wrong == NULL && changes == count_changes(r) ? rested_us + TICK_US : 0;
        if (r->world.now_us >= until_us) {
            watch_print(&r->watch, r->report);
            world_fail(&r->world, "%s", wrong != NULL ? wrong : "the leaders do not come to rest");
        }
    }
}

/* ---- what happens ---------------------------------------------------------------------------- */

static void lay_out(struct zones *z, unsigned far)
{
    struct run *r = z->run;
    for (unsigned a = 0; a < r->plan.nodes; a++) {
        for (unsigned b = 0; b < a; b++) {
            uint64_t us = has(far, a) || has(far, b) ? z->far_us : 0;
            sim_network_set_link(&r->network, a, b, us + prng_below(&r->prng, 2 * MS_US), 0);
        }
    }
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct zones *z = owner;
    z->is_obeyed = fate == FATE_TOLD && asker_take(&replies).type == RESP_TYPE_SIMPLE;
}

static void prefer(struct zones *z, const char *zone)
{
    if (zone != NULL) {
        asker_add(&z->asker, "DOUGONG PREFER ZONE %s", zone);
    } else {
        asker_add(&z->asker, "DOUGONG PREFER NONE");
    }
    z->is_obeyed = false;
    z->asker.node = 0;
    asker_send(&z->asker, REPLY_PATIENCE_US);
    pass_time(z, REPLY_PATIENCE_US + TICK_US);
    if (z->is_obeyed) {
        asker_hang_up(&z->asker);
    } else {
        world_fail(&z->run->world, "DOUGONG PREFER fails");
    }
}

static void take_down(struct sim_env *e, bool is_clean)
{
    e->is_kept_down = true;
    if (e->is_up && is_clean) {
        sim_env_stop(e);
    } else if (e->is_up) {
        sim_env_crash(e, SIM_CRASH_POWER_LOSS);
    }
}

static void tell_preference(struct zones *z)
{
    struct sim_env *e = &z->run->nodes[z->run->plan.founders - 1];
    prefer(z, e->options.zone);
    expect_leaders(z, 1u << e->index);
    take_down(e, prng_chance(&z->run->prng, 500));
    expect_leaders(z, z->near);
    sim_env_release(e);
    expect_leaders(z, 1u << e->index);
    prefer(z, NULL);
}

/* With three founders the new node is the only one that could take the vacant votes. */
static void tell_non_voting(struct zones *z)
{
    struct run *r = z->run;
    struct sim_env *joiner = &r->nodes[r->plan.founders];
    struct sim_env *last = joiner - 1;
    joiner->options.is_non_voting = true;
    sim_env_renew(joiner);
    sim_env_set_seeds(joiner, SIM_PORT_PEER);
    sim_env_release(joiner);
    z->voteless = 1u << joiner->index;
    expect_leaders(z, z->near);
    take_down(last, false);
    pass_time(z, DOWN_OUT_MS * MS_US + REST_US);
    sim_env_release(last);
    expect_leaders(z, z->near);

    /* The two exchange their options, and so their votes. */
    z->voteless = 0;
    for (struct sim_env *e = last; e <= joiner; e++) {
        take_down(e, true);
        pass_time(z, REST_US);
        e->options.is_non_voting = e == last;
        sim_env_release(e);
        pass_time(z, REST_US);
    }
    z->near |= 1u << joiner->index;
    expect_leaders(z, z->near);
    z->voteless = 1u << last->index;
}

/* Only the far node can then serve the clients of all three, whichever zone is preferred. */
static void tell_cut(struct zones *z)
{
    struct sim_network *network = &z->run->network;
    prefer(z, prng_chance(&z->run->prng, 500) ? "a" : NULL);
    sim_network_cut(network, 0, 1);
    if (prng_chance(&z->run->prng, 700)) {
        sim_network_cut(network, 1, 0);
    }
    expect_leaders(z, z->far);
    sim_network_heal(network);
    pass_time(z, REST_US);
    prefer(z, NULL);
}

/* After a crash the far node may have the longest log, and must then lead for a moment. */
static void tell_outage(struct zones *z)
{
    for (unsigned i = 0; i < 2; i++) {
        z->barred = i == 0 ? z->far : 0;
        take_down(&z->run->nodes[i], i == 0);
        expect_leaders(z, z->near & ~(1u << i));
        z->barred = z->far;
        sim_env_release(&z->run->nodes[i]);
        expect_leaders(z, z->near);
    }
}

static void tell_routes(struct zones *z)
{
    struct run *r = z->run;
    uint64_t changes = count_changes(r);
    for (unsigned i = 0; i < 2; i++) {
        lay_out(z, z->far | 1);
        pass_time(z, BLIP_US);
        lay_out(z, z->far);
        pass_time(z, BLIP_US);
    }
    if (changes != count_changes(r)) {
        world_fail(&r->world, "leaders move for a delay that has not lasted");
    }
    z->near |= z->far;
    lay_out(z, z->near);
    expect_leaders(z, z->near);
    z->near &= ~1u;
    lay_out(z, 1);
}

void run_zones(struct run *r)
{
    static void (*const stories[ZONES_STORY_COUNT])(
        struct zones * z) = {tell_preference, tell_non_voting, tell_cut, tell_outage, tell_routes};
    unsigned founders = r->plan.founders;
    unsigned far_count = founders > 3 && prng_chance(&r->prng, 400) ? 2 : 1;
    struct zones z = {.run = r, .far_us = prng_between(&r->prng, 25, 100) * MS_US};
    z.near = (1u << (founders - far_count)) - 1;
    z.far = (1u << founders) - 1 - z.near;
    asker_init(&z.asker, &r->workload, PURPOSE_OPERATOR, on_done, &z);
    lay_out(&z, z.far);
    pass_time(&z, 3 * REST_US); /* By chance the leaders may be right before the nodes know why. */
    expect_leaders(&z, z.near);
    if (!r->world.is_failed) {
        stories[r->plan.story % ZONES_STORY_COUNT](&z);
    }
    expect_leaders(&z, z.near);
    asker_deinit(&z.asker);
    lay_out(&z, 0);
}
