/*
 * In the plan `backlog` the tree's group is overloaded for 30 s. Bystanders on all nodes must keep
 * their sessions and leases, and those of dead ones must end on time. The seed picks the kinds of
 * load in turn, and after each round of them the next fault.
 */
#include <inttypes.h>

#include "base/assert.h"
#include "sim/checkers/excuses.h"
#include "sim/clients/backlog/bystanders.h"
#include "sim/clients/backlog/loads.h"
#include "sim/run_internal.h"

#define PURPOSE_OPERATOR 0x6261636b6c6f00u
#define NODES 4u
#define BACKLOG_US (30 * SECOND_US)
#define TICK_US (10 * MS_US)
#define PATIENCE_US (300 * SECOND_US)
#define SLOWDOWN 500u
#define FOLLOWER_SLOWDOWN 3u /* A slow follower takes so many times as long as the others. */
#define ROW_READ_US (40 * MS_US)
#define LINK_BYTES_PER_S (20 * SIM_MBIT)
#define LINK_ROUND_TRIP_US (4 * MS_US)
#define SET_MEMBERS 100u
#define LARGE_BYTES 600000u
#define APPENDED_BYTES 1000
#define SHALLOW_DEPTH 3u
/* The bottleneck must be in use for this share of each part of the backlog. */
#define BUSY_PER_CENT_MIN 33u
#define PARTS 3u

#define SESSION_US (BYSTANDER_SESSION_S * SECOND_US)
#define LEASE_US (BYSTANDER_LEASE_MS * MS_US)
/* ZooKeeper itself ends a session up to one of its ticks late. */
#define SESSION_END_US (SESSION_US + 2 * SECOND_US)
#define LEASE_END_US (LEASE_US + SECOND_US)
/* All times begin anew this long after a node has gone, because a new leader's leases do. */
#define FAILOVER_US (1500 * MS_US)
#define SLOW_LEADER_US SECOND_US

/* Each node has two of either kind. The first ones die, and a lock of those also has a waiter. */
#define ZK_COUNT (BYSTANDER_DEATHS + 2 * NODES)
#define LOCK_COUNT (2 * BYSTANDER_DEATHS + 2 * NODES)

enum fault {
    FAULT_NONE,
    FAULT_KILL,
    FAULT_HAND_OVER,
    FAULT_GATEWAY,
    FAULT_STOP,
    FAULT_COUNT,
};

static const char *const fault_names[FAULT_COUNT] = {"no fault",
                                                     "leader killed",
                                                     "hand-over",
                                                     "gateway restarted",
                                                     "leader restarted"};

enum miss {
    MISS_IDLE_SILENCE,
    MISS_ACTIVE_SILENCE,
    MISS_DROPPED,
    MISS_SESSION_LOST,
    MISS_SESSION_STAYS,
    MISS_EVENT,
    MISS_EXTEND,
    MISS_KEEPALIVE,
    MISS_REFUSED,
    MISS_LOCK_LOST,
    MISS_LOCK_STAYS,
    MISS_GRANT,
    MISS_COUNT,
};

/* README.md explains these. One without a limit must not happen at all. */
static const struct {
    const char *name;
    uint64_t limit_us;
} misses[MISS_COUNT] = {
    [MISS_IDLE_SILENCE] = {"idle-silence", SESSION_US * 2 / 3},
    [MISS_ACTIVE_SILENCE] = {"active-silence", SESSION_US * 2 / 3},
    [MISS_DROPPED] = {"dropped", 0},
    [MISS_SESSION_LOST] = {"session-lost", 0},
    [MISS_SESSION_STAYS] = {"session-end", SESSION_END_US},
    [MISS_EVENT] = {"event", SESSION_END_US},
    [MISS_EXTEND] = {"extend", LEASE_US * 7 / 8},
    [MISS_KEEPALIVE] = {"keepalive", LEASE_US * 7 / 8},
    [MISS_REFUSED] = {"refused", 0},
    [MISS_LOCK_LOST] = {"lock-lost", 0},
    [MISS_LOCK_STAYS] = {"lock-end", LEASE_END_US},
    [MISS_GRANT] = {"grant", LEASE_END_US},
};

struct story {
    struct run *run;
    struct world *world;
    struct backlog_kind kind;
    enum fault fault;
    struct sim_env *slow;       /* the slow follower, or NULL */
    const struct sim_env *heir; /* the node that is to take over, or NULL */
    struct asker admin;
    struct tool tool;
    struct zk_bystander zk[ZK_COUNT];
    struct lock_bystander locks[LOCK_COUNT];
    unsigned started; /* The bystanders with lower numbers are at work. */
    bool is_judged;
    bool is_over;
    uint64_t died_us[BYSTANDER_DEATHS]; /* 0 while they live */
    uint64_t excused_us;                /* No time before this counts. */
    uint64_t worst_us[MISS_COUNT];
    const char *first_at[MISS_COUNT]; /* where its limit was first exceeded, or NULL */
    uint64_t busy_us[PARTS];
};

static const struct backlog_kind *kind_of(uint64_t story)
{
    return &backlog_kinds[story % BACKLOG_KINDS];
}

static uint32_t slowdown_of(const struct backlog_kind *kind)
{
    return kind->bottleneck == BOTTLENECK_CPU ? SLOWDOWN : 1;
}

void plan_pick_backlog(struct plan *plan, struct prng *p)
{
    static const char *const zones[NODES] = {"a", "b", "c", "d"};
    const struct backlog_kind *kind = kind_of(plan->story);
    struct sim_env_options *o = &plan->env;
    plan_pick_restarts(plan, p);
    plan->nodes = NODES;
    plan_set_founders(plan, NODES);
    memcpy(plan->zones, zones, sizeof zones);
    o->groups = prng_chance(p, 500) || kind->needs_groups ? 2 : 1;
    plan->deals.may_split = kind->extra == BACKLOG_SPLIT;
    plan->deals.think_us_max = plan->workload.think_us_max = 2 * SECOND_US;
    plan->workload.has_order = plan->workload.has_scripts = false;
    plan->workload.has_users = prng_chance(p, 500);
    plan->lock_clients.is_on = true;
    o->has_zookeeper = true;
    o->step_work = WORK_STEP / slowdown_of(kind);
    o->deliveries_max = 1024;
    o->spread_after_ms = 0;
    o->snapshot_rate = 64 * MIB;
    o->disk_bytes = o->snapshot_chunk_bytes = 0;
    o->trailing_bytes = o->missed_bytes = 0;
    o->disk_reserve = 64 * MIB;
    if (kind->bottleneck == BOTTLENECK_DISK) {
        o->cache_memory = 16 * KIB;
        o->miss_per_mille = 1;
    } else if (kind->bottleneck == BOTTLENECK_LINK) {
        o->log_segment_bytes = 4 * MIB;
    } else if (kind->extra == BACKLOG_SNAPSHOT) {
        o->trailing_bytes = o->payload_bytes = o->missed_bytes = 16 * KIB;
        o->snapshot_rate = 32 * KIB;
        o->snapshot_chunk_bytes = 16 * KIB;
    }
}

/* ---- judging --------------------------------------------------------------------------------- */

static const struct node_group *seen_at(const struct story *s, unsigned node)
{
    return watch_seen(&s->run->watch, ZK_GROUP, node);
}

static const char *role_of(const struct story *s, unsigned node)
{
    if (!seen_at(s, node)->is_here) {
        return "gateway";
    }
    if (seen_at(s, node)->is_leader) {
        return "leader";
    }
    return &s->run->nodes[node] == s->slow ? "slow" : "follower";
}

/* The run goes on after a miss, so that its failure names them all. */
static void note(struct story *s, enum miss miss, unsigned node, bool has_happened)
{
    if (has_happened && s->first_at[miss] == NULL) {
        s->first_at[miss] = role_of(s, node);
        world_trace(s->world, "backlog: miss %s at n%u", misses[miss].name, node + 1);
    }
}

/* The end of a lease is an entry, and cannot pass the two large ones that are on their way. */
static uint64_t travel_us(const struct story *s)
{
    return s->kind.bottleneck == BOTTLENECK_LINK ? 2 * LARGE_BYTES * SECOND_US / LINK_BYTES_PER_S
                                                 : 0;
}

/* Balancing may make the slow follower the leader. Then each few rows that it reads are a stall. */
static uint64_t stall_us(const struct story *s)
{
    bool leads_slowly = s->slow != NULL && s->kind.bottleneck == BOTTLENECK_DISK &&
                        watch_leader(&s->run->watch, ZK_GROUP) == s->slow->index;
    return leads_slowly ? SLOW_LEADER_US : 0;
}

static void note_wait(struct story *s, enum miss miss, unsigned node, uint64_t since_us)
{
    uint64_t from_us = MAX(since_us, s->excused_us);
    uint64_t us = s->world->now_us - MIN(from_us, s->world->now_us);
    s->worst_us[miss] = MAX(s->worst_us[miss], us);
    bool is_end = miss == MISS_SESSION_STAYS || miss == MISS_EVENT || miss == MISS_LOCK_STAYS ||
                  miss == MISS_GRANT;
    uint64_t limit_us = misses[miss].limit_us;
    bool is_missed =
        us > limit_us &&
        !excuse_if(EXCUSE_LEASE_BEHIND_VALUES, is_end && us <= limit_us + travel_us(s)) &&
        !excuse_if(EXCUSE_LEADER_STALLS, is_end && us <= limit_us + stall_us(s));
    note(s, miss, node, is_missed);
}

static uint64_t death_of(const struct story *s, unsigned number)
{
    return number < BYSTANDER_DEATHS ? s->died_us[number] : 0;
}

static void judge_zk(struct story *s, const struct zk_bystander *b)
{
    uint64_t died_us = death_of(s, b->number);
    if (b->known->session->ended_us != 0) {
        note(s, MISS_SESSION_LOST, b->node, died_us == 0);
        return;
    }
    if (died_us != 0) {
        note_wait(s, MISS_SESSION_STAYS, b->node, died_us);
        return;
    }
    note(s, MISS_DROPPED, b->dropped_by, b->was_dropped);
    note_wait(s, b->is_active ? MISS_ACTIVE_SILENCE : MISS_IDLE_SILENCE, b->node, b->heard_us);
    for (unsigned i = 0; b->number >= BYSTANDER_DEATHS && i < BYSTANDER_DEATHS; i++) {
        if (s->died_us[i] != 0 && !b->has_seen_gone[i]) {
            note_wait(s, MISS_EVENT, b->node, s->died_us[i]);
        }
    }
}

static void judge_lock(struct story *s, const struct lock_bystander *b)
{
    unsigned node = b->asker.node;
    note(s, MISS_REFUSED, node, b->was_refused && !b->is_dead);
    if (b->claim == NULL) {
        uint64_t died_us = death_of(s, b->number - BYSTANDER_DEATHS);
        note_wait(s, MISS_GRANT, node, died_us != 0 ? died_us : s->world->now_us);
    } else if (ledger_has_ended(b->claim)) {
        note(s, MISS_LOCK_LOST, node, !b->is_dead);
    } else if (b->is_dead) {
        note_wait(s, MISS_LOCK_STAYS, node, death_of(s, b->number));
    } else {
        note_wait(s, b->is_session ? MISS_KEEPALIVE : MISS_EXTEND, node, b->renewed_us);
    }
}

static void give_verdict(struct story *s)
{
    struct buf text = buf_empty(BUF_UNBOUNDED);
    for (unsigned i = 0; i < MISS_COUNT; i++) {
        uint64_t ms = s->worst_us[i] / MS_US;
        if (s->first_at[i] != NULL) {
            buf_printf(&text, " %s@%s", misses[i].name, s->first_at[i]);
        }
        if (s->first_at[i] != NULL && ms > 0) {
            buf_printf(&text, "=%" PRIu64 "ms", ms);
        } else if (ms > 0) {
            world_trace(s->world, "backlog: worst %s %" PRIu64 " ms", misses[i].name, ms);
        }
    }
    for (unsigned i = 0; s->kind.connections > 0 && i < PARTS; i++) {
        uint64_t per_cent = s->busy_us[i] * PARTS * 100 / BACKLOG_US;
        world_trace(s->world, "backlog: busy %" PRIu64 "%%", per_cent);
        if (per_cent < BUSY_PER_CENT_MIN) {
            buf_printf(&text, " no-backlog=%" PRIu64 "%%", per_cent);
        }
    }
    if (text.size > 0) {
        const char *fault = fault_names[s->fault];
        world_fail(s->world, "%s, %s:%.*s", s->kind.name, fault, (int)text.size, text.data);
    }
    buf_deinit(&text);
}

static bool is_busy(const struct story *s, const struct sim_env *e)
{
    if (s->kind.bottleneck == BOTTLENECK_CPU) {
        return (e != s->slow || seen_at(s, e->index)->is_leader) && sim_cpu_busy_us(e) > 0;
    }
    if (s->kind.bottleneck == BOTTLENECK_DISK) {
        return e->is_up && e->crews[ENV_CREW_APPLY].busy + e->crews[ENV_CREW_READ].busy > 0;
    }
    for (unsigned to = 0; to < NODES; to++) {
        if (e->network->routes[e->index][to].busy_until_ns / 1000 > s->world->now_us) {
            return true;
        }
    }
    return false;
}

static bool is_any_busy(const struct story *s)
{
    for (unsigned i = 0; i < NODES; i++) {
        if (is_busy(s, &s->run->nodes[i])) {
            return true;
        }
    }
    return false;
}

/* ---- steps ----------------------------------------------------------------------------------- */

static void tick(struct story *s)
{
    for (unsigned i = 0; i < s->started && i < ZK_COUNT; i++) {
        if (s->is_judged) {
            judge_zk(s, &s->zk[i]);
        }
        zk_bystander_tick(&s->zk[i]);
    }
    for (unsigned i = 0; i < s->started; i++) {
        if (s->is_judged) {
            judge_lock(s, &s->locks[i]);
        }
        lock_bystander_tick(&s->locks[i]);
    }
    run_for(s->run, TICK_US);
}

static void await(struct story *s, bool (*is_true)(const struct story *s), const char *otherwise)
{
    uint64_t until_us = s->world->now_us + PATIENCE_US;
    while (!s->world->is_failed && !is_true(s)) {
        tick(s);
        if (s->world->now_us > until_us) {
            world_fail(s->world, "%s: %s", s->kind.name, otherwise);
        }
    }
}

static void on_admin_done(void *owner, enum fate fate, struct bytes replies)
{
    struct story *s = owner;
    if (fate != FATE_TOLD || !tool_is_served(replies)) {
        asker_fail(&s->admin, "the operator is not served");
    }
}

static bool is_admin_idle(const struct story *s)
{
    return !s->admin.is_busy;
}

static bool is_at_rest(const struct story *s)
{
    const struct watch *w = &s->run->watch;
    return watch_is_placed(w) && !w->roster.map->is_founding && watch_can_commit(w);
}

/* Returns a node that does not lead, and that votes if one is wanted that does. */
static struct sim_env *pick_other(const struct story *s, bool must_vote)
{
    unsigned node = run_pick_node(s->run);
    for (unsigned i = 0; i < NODES; i++, node = (node + 1) % NODES) {
        if (!seen_at(s, node)->is_leader && (seen_at(s, node)->is_voter || !must_vote)) {
            break;
        }
    }
    return &s->run->nodes[node];
}

/* ---- before the backlog ---------------------------------------------------------------------- */

static void fill(struct story *s)
{
    struct asker *a = &s->admin;
    if (s->run->plan.workload.has_users) {
        asker_add(a, "ACL SETUSER " BYSTANDER_USER " on >" BYSTANDER_PASSWORD " ~* +@all -@admin");
    }
    for (unsigned i = 0; i < SET_MEMBERS; i++) {
        asker_add(a, "SADD " BACKLOG_NEAR "set member%u", i);
    }
    asker_add(a, "COPY " BACKLOG_NEAR "set " BACKLOG_NEAR "set2");
    for (unsigned i = 0; s->kind.bottleneck == BOTTLENECK_DISK && i < BACKLOG_ROWS; i++) {
        asker_add(a, "SET " BACKLOG_NEAR "#%u 0", i);
    }
    bool needs_bytes = s->kind.bottleneck == BOTTLENECK_LINK || s->kind.extra != BACKLOG_PLAIN;
    for (unsigned i = 0; needs_bytes && i < LARGE_BYTES; i += APPENDED_BYTES) {
        asker_add(a, "APPEND " BACKLOG_NEAR "large %0*u", APPENDED_BYTES, i);
    }
    asker_send(a, PATIENCE_US);
    await(s, is_admin_idle, "the keys are not written");
}

static bool is_taking_snapshot(const struct story *s)
{
    for (unsigned i = 0; i < NODES; i++) {
        if (s->run->watch.disk[i].snapshots_taking > 0) {
            return true;
        }
    }
    return false;
}

static void fill_without_follower(struct story *s)
{
    struct sim_env *e = pick_other(s, true);
    e->is_kept_down = true;
    sim_env_crash(e, SIM_CRASH_KILL);
    s->admin.node = (e->index + 1) % NODES;
    run_for(s->run, FAILOVER_US);
    fill(s);
    run_for(s->run, FAILOVER_US);
    sim_env_release(e);
    await(s, is_taking_snapshot, "too little happened: the follower needs no snapshot");
}

static bool is_waiter(unsigned number)
{
    return number / BYSTANDER_DEATHS == 1;
}

static void init_bystanders(struct story *s)
{
    struct run *r = s->run;
    unsigned first = run_pick_node(r);
    for (unsigned i = 0; i < ZK_COUNT; i++) {
        s->zk[i] = (struct zk_bystander){
            .network = &r->network,
            .history = &r->znodes.history,
            .number = i,
            .node = (first + i) % NODES,
            .has_login = r->plan.workload.has_users,
            .is_active = i >= ZK_COUNT - NODES,
        };
    }
    for (unsigned i = 0; i < LOCK_COUNT; i++) {
        s->locks[i] = (struct lock_bystander){
            .ledger = &r->lock_clients.ledger,
            .number = i,
            .name = i < 2 * BYSTANDER_DEATHS ? 1 + i % BYSTANDER_DEATHS : BYSTANDER_SHARED_LOCK,
            .is_session =
                i < BYSTANDER_DEATHS ? prng_chance(&r->prng, 500) : i >= LOCK_COUNT - NODES,
            .has_login = r->plan.workload.has_users,
        };
        lock_bystander_init(&s->locks[i], &r->workload, (first + i) % NODES);
    }
}

static bool are_served(const struct story *s)
{
    for (unsigned i = 0; i < s->started; i++) {
        if (i < ZK_COUNT && death_of(s, i) == 0 && !zk_bystander_is_served(&s->zk[i])) {
            return false;
        }
        if (s->locks[i].claim == NULL && (!is_waiter(i) || s->is_over)) {
            return false;
        }
    }
    return true;
}

static void prepare(struct story *s)
{
    await(s, is_at_rest, "the cluster does not come to rest");
    /* A link that narrows after the fill would have the window of a fast one for some seconds. */
    if (s->kind.bottleneck == BOTTLENECK_LINK) {
        sim_network_set_links(&s->run->network, LINK_ROUND_TRIP_US, LINK_BYTES_PER_S);
    }
    if (s->kind.extra == BACKLOG_SNAPSHOT && !s->world->is_failed) {
        fill_without_follower(s);
    } else {
        fill(s);
    }
    /* One after the other, so that each finds what it watches or waits for, and none are in step.
     */
    while (s->started < LOCK_COUNT) {
        s->started++;
        await(s, are_served, "a bystander cannot begin");
    }
    s->slow = prng_chance(&s->run->prng, 500) ? pick_other(s, true) : NULL;
    /* A backup or a split gets further beside a group that is merely busy. */
    if (s->kind.extra != BACKLOG_PLAIN && prng_chance(&s->run->prng, 500)) {
        s->kind.depth = SHALLOW_DEPTH;
    }
}

/* ---- the backlog ----------------------------------------------------------------------------- */

static void set_bottleneck(struct story *s, bool is_on)
{
    for (struct sim_env *e = s->run->nodes; e < s->run->nodes + NODES; e++) {
        uint32_t factor = e == s->slow ? FOLLOWER_SLOWDOWN : 1;
        e->cpu.slowdown = is_on ? factor * slowdown_of(&s->kind) : 1;
        e->row_read_us = is_on && s->kind.bottleneck == BOTTLENECK_DISK ? factor * ROW_READ_US : 0;
    }
    if (s->kind.bottleneck == BOTTLENECK_LINK || s->kind.extra != BACKLOG_PLAIN) {
        sim_network_set_links(&s->run->network, LINK_ROUND_TRIP_US, is_on ? LINK_BYTES_PER_S : 0);
    }
}

/* Backups follow each other, and the last must succeed. */
static void take_backups(void *ctx)
{
    struct story *s = ctx;
    enum status status = STATUS_IO;
    while (!tool_must_end(&s->tool) && (!s->is_over || status != STATUS_OK)) {
        struct saved_file file = {0};
        backup_memory_init(&file.memory, "backup");
        status = saved_file_take(&file, &s->tool);
        backup_memory_deinit(&file.memory);
        tool_hang_up(&s->tool);
        tool_sleep(&s->tool, SECOND_US);
    }
}

/* A split is called off if it takes too long, so it is asked for again. */
static void split(void *ctx)
{
    struct story *s = ctx;
    while (!tool_must_end(&s->tool) && s->run->watch.slots.group_count == s->run->plan.env.groups) {
        (void)tool_ask(&s->tool, bytes_of_text("DOUGONG SPLIT 1\r\n"), 1);
        tool_sleep(&s->tool, 2 * SECOND_US);
    }
}

static void fire_extra(void *owner, void *item, uint64_t tag)
{
    struct story *s = owner;
    (void)item;
    (void)tag;
    if (s->kind.extra == BACKLOG_BACKUP) {
        tool_start(&s->tool, take_backups, s);
    } else if (s->kind.extra == BACKLOG_SPLIT) {
        tool_start(&s->tool, split, s);
    }
}

static void fire_death(void *owner, void *item, uint64_t number)
{
    struct story *s = owner;
    (void)item;
    world_trace(s->world, "backlog: bystanders %" PRIu64 " die", number);
    s->died_us[number] = s->world->now_us;
    s->locks[number].is_dead = true;
    if (prng_chance(&s->run->prng, 500)) {
        zk_bystander_hang(&s->zk[number]);
    } else {
        zk_bystander_kill(&s->zk[number]);
    }
}

static void fire_fault(void *owner, void *item, uint64_t tag)
{
    struct story *s = owner;
    uint32_t leader = watch_leader(&s->run->watch, ZK_GROUP);
    (void)item;
    (void)tag;
    /* While a follower takes a snapshot, the other two voters are the majority. */
    if (leader == WATCH_NOBODY || is_taking_snapshot(s)) {
        world_schedule(s->world, SECOND_US, fire_fault, s, NULL, 0);
        return;
    }
    world_trace(s->world, "backlog: %s, while n%u leads", fault_names[s->fault], leader + 1);
    if (s->fault == FAULT_HAND_OVER) {
        s->heir = pick_other(s, true);
        asker_add(&s->admin, "DOUGONG PREFER ZONE %s", s->heir->options.zone);
        asker_send(&s->admin, PATIENCE_US);
        return;
    }
    s->excused_us = s->world->now_us + FAILOVER_US;
    if (s->fault == FAULT_KILL) {
        world_fault(s->world, SIM_FAULT_KILL_LEADER);
        sim_env_crash(&s->run->nodes[leader], SIM_CRASH_KILL);
    } else {
        sim_env_stop(s->fault == FAULT_STOP ? &s->run->nodes[leader] : pick_other(s, false));
    }
}

static void schedule(struct story *s, uint64_t from_s, uint64_t to_s, world_fn fire, uint64_t tag)
{
    uint64_t us = prng_between(&s->run->prng, from_s * SECOND_US, to_s * SECOND_US);
    world_schedule(s->world, us, fire, s, NULL, tag);
}

static void overload(struct story *s)
{
    struct backlog_load load;
    bool has_users = s->run->plan.workload.has_users;
    unsigned node = run_pick_node(s->run);
    for (unsigned i = 0; s->kind.is_forwarded && i < NODES && seen_at(s, node)->is_here; i++) {
        node = (node + 1) % NODES;
    }
    world_trace(s->world,
                "backlog: %s begins at n%u: depth=%u leader=n%u slow=%s users=%d",
                s->kind.name,
                node + 1,
                s->kind.depth,
                watch_leader(&s->run->watch, ZK_GROUP) + 1,
                s->slow != NULL ? s->slow->name : "none",
                has_users);
    backlog_load_init(&load, &s->run->workload, &s->kind, node);
    schedule(s, 0, 8, fire_death, 0);
    schedule(s, 14, 22, fire_death, 1);
    schedule(s, 0, 5, fire_extra, 0);
    if (s->fault != FAULT_NONE) {
        schedule(s, 6, 16, fire_fault, 0);
    }
    set_bottleneck(s, true);
    s->is_judged = true;
    for (uint64_t us = 0; us < BACKLOG_US && !s->world->is_failed; us += TICK_US) {
        backlog_load_tick(&load);
        tick(s);
        s->busy_us[us * PARTS / BACKLOG_US] += is_any_busy(s) ? TICK_US : 0;
    }
    if (s->heir != NULL && seen_at(s, s->heir->index)->is_leader) {
        world_trace(s->world, "backlog: %s has taken over", s->heir->name);
        reached("sim: a leader hands over amid a backlog");
    }
    s->is_over = true;
    set_bottleneck(s, false);
    world_cancel(s->world, s);
    world_trace(s->world, "backlog: served=%" PRIu64 " errors=%" PRIu64, load.served, load.errors);
    backlog_load_deinit(&load);
    give_verdict(s);
}

static bool is_drained(const struct story *s)
{
    for (unsigned i = 0; i < NODES; i++) {
        if (seen_at(s, i)->applied_index < seen_at(s, i)->last_index) {
            return false;
        }
    }
    bool is_handed_over = s->heir == NULL || seen_at(s, s->heir->index)->is_leader;
    return is_handed_over && tool_is_idle(&s->tool) && is_at_rest(s);
}

static bool is_lost_or_served(const struct story *s)
{
    return s->first_at[MISS_SESSION_LOST] != NULL || are_served(s);
}

void run_backlog(struct run *r)
{
    struct story s = {
        .run = r,
        .world = &r->world,
        .kind = *kind_of(r->plan.story),
        .fault = (enum fault)(r->plan.story / BACKLOG_KINDS % FAULT_COUNT),
    };
    asker_init(&s.admin, &r->workload, PURPOSE_OPERATOR, on_admin_done, &s);
    tool_init(&s.tool, "operator", &r->faults, &r->admin);
    init_bystanders(&s);
    prepare(&s);
    overload(&s);
    await(&s, is_drained, "the backlog does not end");
    await(&s, is_lost_or_served, "a bystander gets no reply after the backlog");
    if (!s.world->is_failed) {
        give_verdict(&s);
    }
    for (unsigned i = 0; i < NODES; i++) {
        r->nodes[i].cpu.slowdown = 0;
    }
    for (unsigned i = 0; i < ZK_COUNT; i++) {
        zk_bystander_kill(&s.zk[i]);
    }
    for (unsigned i = 0; i < LOCK_COUNT; i++) {
        asker_abandon(&s.locks[i].asker);
    }
    tool_deinit(&s.tool);
    world_cancel(s.world, &s.tool);
    asker_abandon(&s.admin);
}
