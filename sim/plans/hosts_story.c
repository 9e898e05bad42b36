/*
 * In the plans `hosts` and `five`, outages follow each other while the operator changes the members
 * and groups split. Each takes as much as the cluster promises to survive, and lasts until every
 * group has acknowledged a write.
 */
#include <inttypes.h>
#include <stdio.h>

#include "planning/placement/moves.h"
#include "sim/run_internal.h"

#define PURPOSE_PROBE 9700u
#define OUTAGES 3u /* with that of the founding */
#define TICK_US (20 * MS_US)
#define REPLY_PATIENCE_US (2 * SECOND_US)
#define RESUME_US (10 * SECOND_US)
#define REST_PATIENCE_US (40 * SECOND_US)
#define AIM_US (2 * SECOND_US)
#define BRIEF_US_MAX (2 * SECOND_US)
#define FILLING_US (1500 * MS_US) /* By then a disk that fills has lost its reserve too. */
#define BOOTS_US (500 * MS_US)
#define KEY_BYTES 24

struct story {
    struct run *run;
    struct outage outage; /* Between two outages it has no machines. */
    struct asker asker;
    unsigned outages;
    unsigned probes;
    uint64_t returned_us; /* when the last outage ended */
    bool is_acknowledged;
    bool has_operator;
};

#define reached_if(condition, text)                                                                \
    do {                                                                                           \
        if (condition) {                                                                           \
            reached(text);                                                                         \
        }                                                                                          \
    } while (0)

static uint64_t time_in(const struct story *s, uint64_t us)
{
    return s->run->world.now_us + world_paced(&s->run->world, us);
}

static bool is_before(const struct story *s, uint64_t us)
{
    return !s->run->world.is_failed && s->run->world.now_us < us;
}

static bool is_at_rest(const struct story *s)
{
    const struct roster *roster = &s->run->watch.roster;
    return s->has_operator && admin_is_done(&s->run->admin) &&
           roster_voters_least(roster) >= map_copies(roster->map);
}

static void tick(struct story *s)
{
    struct run *r = s->run;
    run_for(r, TICK_US);
    if (!s->has_operator && r->watch.roster.map != NULL && r->watch.roster.map->epoch > 0) {
        s->has_operator = true;
        admin_start(&r->admin);
        splitter_start(&r->splitter);
    }
    if (s->outage.machines == 0 && is_at_rest(s)) {
        majorities_at_rest(&r->majorities, r->watch.roster.map);
    }
}

static void pass_until(struct story *s, uint64_t until_us)
{
    while (is_before(s, until_us)) {
        tick(s);
    }
}

static void come_to_rest(struct story *s)
{
    struct run *r = s->run;
    uint64_t until_us = time_in(s, REST_PATIENCE_US);
    r->admin.is_finishing = true;
    do {
        tick(s);
    } while (is_before(s, until_us) && !is_at_rest(s));
    r->admin.is_finishing = false;
    if (!r->world.is_failed && !is_at_rest(s)) {
        watch_print(&r->watch, r->report);
        world_fail(&r->world, "the cluster does not get all its copies");
    }
}

/* ---- writes ---------------------------------------------------------------------------------- */

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct story *s = owner;
    if (fate == FATE_TOLD) {
        struct resp_value reply = asker_take(&replies);
        s->is_acknowledged = reply.type != RESP_TYPE_ERROR;
        if (!s->is_acknowledged) {
            (void)asker_fate_of_error(&s->asker, &reply);
        }
    }
    asker_hang_up(&s->asker);
}

/* The metadata group stores scripts. */
static void add_write(struct story *s, uint32_t group)
{
    char key[KEY_BYTES];
    unsigned i = 0;
    if (group == 0) {
        asker_add(&s->asker, "SCRIPT LOAD return(%u)", s->probes++);
        return;
    }
    do {
        (void)snprintf(key, sizeof key, "probe%u", i++);
    } while (s->run->watch.slots.owners[slot_of_key(bytes_of_text(key))] != group);
    asker_add(&s->asker, "SET %s %u", key, s->probes++);
}

static bool should_serve(const struct story *s, const struct sim_env *e)
{
    return !outage_has(&s->outage, e->index) && !e->is_vacant && !e->is_removed && e->number != 0;
}

/* It keeps to one gateway, so that one which is stuck does not hide behind the others. */
static void expect_write(struct story *s, uint32_t group)
{
    struct run *r = s->run;
    uint64_t until_us = time_in(s, RESUME_US);
    unsigned gateway = run_pick_node(r);
    s->is_acknowledged = false;
    while (!s->is_acknowledged && is_before(s, until_us)) {
        if (!should_serve(s, &r->nodes[gateway])) {
            gateway = run_pick_node(r);
        } else if (!s->asker.is_busy) {
            s->asker.node = gateway;
            add_write(s, group);
            asker_send(&s->asker, REPLY_PATIENCE_US);
        }
        tick(s);
    }
    if (!s->is_acknowledged && !r->world.is_failed) {
        watch_print(&r->watch, r->report);
        world_fail(&r->world, "group %" PRIu32 " takes no write through n%u", group, gateway + 1);
    }
}

/* Without a map, a founder may have failed before any level, and scripts wait for one. */
static void expect_writes(struct story *s)
{
    uint32_t first = s->run->watch.roster.map->epoch > 0 ? 0 : 1;
    for (uint32_t g = first; g <= s->run->watch.slots.group_count; g++) {
        expect_write(s, g);
    }
}

/* ---- outages --------------------------------------------------------------------------------- */

static unsigned machines_with(const struct run *r, unsigned victim, enum failure_domain kind)
{
    unsigned machines = 0;
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        bool is_hit =
            failure_domain_of(&r->nodes[i], kind) == failure_domain_of(&r->nodes[victim], kind);
        machines |= (unsigned)is_hit << i;
    }
    return machines;
}

static void begin(struct story *s, unsigned machines, enum outage_kind kind_end)
{
    struct run *r = s->run;
    s->outage.kind = (enum outage_kind)prng_below(&r->prng, kind_end);
    s->outage.machines = r->admin.unreachable = machines;
    s->outages++;
    outage_begin(&s->outage, &r->network, &r->prng);
}

/* What was lost for good is replaced, and nothing more fails until the copies are made. */
static void end(struct story *s)
{
    struct run *r = s->run;
    struct outage past = s->outage;
    s->outage.machines = r->admin.unreachable = 0;
    if (r->world.is_failed) {
        return;
    }
    outage_end(&past, &r->network);
    s->returned_us = r->world.now_us;
    if (past.kind == OUTAGE_LOSS) {
        admin_replace(&r->admin, past.machines);
        come_to_rest(s);
    }
}

/* The cluster need not serve during such an outage, but must lose nothing. */
static void interrupt(struct story *s, unsigned machines, enum outage_kind kind_end)
{
    begin(s, machines, MIN(kind_end, OUTAGE_LOSS));
    pass_until(s, time_in(s, prng_below(&s->run->prng, BRIEF_US_MAX)));
    end(s);
}

static bool is_anybody_out(const struct map *map)
{
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_has_node(map, n) && map_node(map, n)->health == MAP_OUT) {
            return true;
        }
    }
    return false;
}

static void survive(struct story *s, unsigned machines, enum outage_kind kind_end)
{
    struct run *r = s->run;
    uint64_t out_us = time_in(s, SECOND_US) + r->plan.env.down_out_ms * MS_US;
    reached_if(!moves_are_done(r->watch.roster.map), "outage: amid a move");
    reached_if(map_planned(r->watch.roster.map) != NULL, "outage: amid a split");
    begin(s, machines, kind_end);
    if (s->outage.kind == OUTAGE_FULL) {
        pass_until(s, r->world.now_us + FILLING_US);
    }
    expect_writes(s);
    if (prng_chance(&r->prng, 300)) {
        pass_until(s, out_us);
        reached_if(is_anybody_out(r->watch.roster.map), "outage: until a node is out");
        expect_writes(s);
    }
    end(s);
}

static void fail_domain(struct story *s, unsigned victim)
{
    struct run *r = s->run;
    unsigned host = machines_with(r, victim, FAILURE_HOST);
    bool has_zones = s->has_operator && !r->majorities.are_few[FAILURE_ZONE];
    bool is_zone = has_zones && prng_chance(&r->prng, 700);
    unsigned machines = is_zone ? machines_with(r, victim, FAILURE_ZONE) : host;
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        if (i != victim && (machines >> i & 1) != 0 && r->nodes[i].is_up) {
            reached_if((host >> i & 1) != 0, "outage: of siblings");
            reached_if((host >> i & 1) == 0, "outage: of a zone");
        }
    }
    survive(s, machines, OUTAGE_KIND_COUNT);
}

static void fail_pair(struct story *s, unsigned victim)
{
    struct run *r = s->run;
    unsigned other = victim;
    while (other == victim) {
        other = run_pick_node(r);
    }
    unsigned pair = 1u << victim | 1u << other;
    unsigned hosts = machines_with(r, victim, FAILURE_HOST) | machines_with(r, other, FAILURE_HOST);
    enum outage_kind kind_end = hosts == pair ? OUTAGE_KIND_COUNT : OUTAGE_POWER;
    bool is_rising = r->admin.orders.copies == MAP_COPIES_MAX;
    if (r->majorities.has_five_copies && is_rising) {
        reached("outage: of two among five copies");
        survive(s, pair, kind_end);
    } else {
        reached_if(!moves_are_done(r->watch.roster.map), "outage: amid a change of copies");
        interrupt(s, pair, kind_end);
    }
}

/* ---- moments --------------------------------------------------------------------------------- */

/* Waits until just after a vote has moved or a split was planned. Returns a victim. */
static unsigned aim(struct story *s)
{
    struct run *r = s->run;
    uint64_t until_us = time_in(s, AIM_US);
    uint64_t changes = r->majorities.changes + prng_between(&r->prng, 1, 3);
    while (is_before(s, until_us) && r->majorities.changes < changes &&
           map_planned(r->watch.roster.map) == NULL) {
        (void)world_step(&r->world, until_us);
    }
    run_for(r, prng_below(&r->prng, 4 * r->plan.network.latency_us_max + r->world.round_trip_us));
    reached_if(r->majorities.changes >= changes, "outage: just after a vote has moved");
    bool is_at_mover = prng_chance(&r->prng, 500) && !r->nodes[r->majorities.last_mover].is_vacant;
    return is_at_mover ? r->majorities.last_mover : run_pick_node(r);
}

/* Random faults strike only here, between two outages. Returns a victim. */
static unsigned await_moment(struct story *s)
{
    struct run *r = s->run;
    if (r->world.is_failed || prng_chance(&r->prng, 250)) {
        reached_if(r->world.now_us == s->returned_us, "outage: as the last one ends");
        return run_pick_node(r);
    }
    r->faults.is_suspended = false;
    pass_until(s, time_in(s, prng_below(&r->prng, SECOND_US)));
    unsigned victim = aim(s);
    r->faults.is_suspended = true;
    return victim;
}

/* A founding needs all founders. The promise begins with the first write that is acknowledged. */
static void found(struct story *s)
{
    struct run *r = s->run;
    run_for(r, BOOTS_US);
    if (prng_chance(&r->prng, 150)) {
        pass_until(s, time_in(s, prng_below(&r->prng, BOOTS_US)));
        interrupt(s, machines_with(r, run_pick_node(r), FAILURE_HOST), OUTAGE_KIND_COUNT);
    }
    expect_write(s, (uint32_t)prng_between(&r->prng, 1, r->plan.env.groups));
    majorities_serve(&r->majorities);
    watch_look(&r->watch);
    if (!r->world.is_failed && prng_chance(&r->prng, 300)) {
        reached("outage: amid the founding");
        fail_domain(s, run_pick_node(r));
    }
}

static void strike_at_five(struct story *s)
{
    struct run *r = s->run;
    uint32_t *copies = &r->admin.orders.copies;
    if (*copies != MAP_COPIES_MAX || prng_chance(&r->prng, 200)) {
        *copies = *copies == MAP_COPIES_MAX ? MAP_COPIES_DEFAULT : MAP_COPIES_MAX;
        unsigned victim = aim(s);
        (prng_chance(&r->prng, 600) ? fail_pair : fail_domain)(s, victim);
        return;
    }
    if (!r->majorities.has_five_copies) {
        come_to_rest(s);
    }
    unsigned victim = await_moment(s);
    (r->plan.hosts[0] == 0 || prng_chance(&r->prng, 600) ? fail_pair : fail_domain)(s, victim);
}

void run_hosts(struct run *r)
{
    struct story s = {.run = r};
    asker_init(&s.asker, &r->workload, PURPOSE_PROBE, on_done, &s);
    r->admin.orders.copies = r->plan.env.copies;
    r->splitter.options.may_crash = false;
    r->faults.is_suspended = true;
    faults_start(&r->faults);
    found(&s);
    while (s.outages < OUTAGES && !r->world.is_failed) {
        if (r->plan.kind == PLAN_FIVE) {
            strike_at_five(&s);
        } else {
            fail_domain(&s, await_moment(&s));
        }
    }
    come_to_rest(&s);
    world_cancel(&r->world, &s.asker);
    asker_deinit(&s.asker);
}
