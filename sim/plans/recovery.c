/*
 * In the plan `recovery`, so many nodes are lost for good that groups lose their majority. Some
 * survivors may have lagged, through writes, splits and changes of users. An operator recovers the
 * cluster while survivors crash, and the lost nodes come back.
 *
 * The usual checkers allow no loss. So this plan has its own clients, which write each key once,
 * and compares what is there in the end with what the recovery has announced.
 */
#include <stdio.h>

#include "base/level.h"
#include "base/mem.h"
#include "data/slot.h"
#include "placement/moves.h"
#include "recovery/plan.h"
#include "sim/clients/connection.h"
#include "sim/run_internal.h"

#define PURPOSE_CLIENT 9700u
#define CLIENTS 8u
#define WRITES_MAX 4096u
#define WRITES_MIN 20u
#define READS_AT_ONCE 64u
#define LOCKS 6u
#define LONG_LEASE_MS 12000u
#define TICK_US (20 * MS_US)
#define ANSWER_US (2 * SECOND_US)
#define SETTLE_US (90 * SECOND_US)
/* The nodes' times differ by less than this. */
#define SLACK_MS 25u
#define KEY_BYTES 16u

#define each_machine(e, v, set)                                                                    \
    for (struct sim_env *e = (v)->r->nodes; (e) < (v)->r->nodes + (v)->r->plan.nodes; (e)++)       \
        if (((set) >> (e)->index & 1) != 0)

/* Write n sets the key a:n. A transaction sets b:n too, and one of a few keys that others want. */
struct write {
    bool is_transaction;
    bool is_refused;
    uint64_t sent_ms;
    uint64_t told_ms; /* 0 unless it was acknowledged */
};

struct loss_client {
    struct asker asker;
    struct loss *loss;
    struct write *write; /* NULL if it asks for something else */
    unsigned lock;       /* LOCKS if it asks for none */
    int64_t token_before;
};

struct loss {
    struct run *r;
    uint32_t lost; /* 1 << index for each such machine */
    uint64_t lost_ms;
    bool is_current; /* Each group has a survivor with all that was committed. */
    bool has_splits;
    bool has_users;
    bool has_metadata_lost;
    uint64_t safe_ms[SLOT_COUNT]; /* as announced; UINT64_MAX if nothing may be lost */
    uint64_t leader_terms[SIM_GROUPS_MAX];
    unsigned leaders[SIM_GROUPS_MAX];
    struct loss_client clients[CLIENTS];
    struct write writes[WRITES_MAX];
    unsigned write_count;
    unsigned told_count;
    int64_t tokens[LOCKS];
    uint64_t held_until_us[LOCKS];
    unsigned grants;
    struct asker admin;
    struct buf reply; /* the last that `admin` has got */
};

void plan_pick_recovery(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    plan->nodes = (unsigned)prng_between(p, 3, 5);
    plan_set_founders(plan, plan->nodes);
    memset(plan->skew_ppm, 0, sizeof plan->skew_ppm);
    plan->network.tiny_chunk_per_mille /= 8;
    plan->network.slow_write_per_mille = 0;
    plan->workload.has_tight_memory = false;
    o->groups = prng_chance(p, 250) ? 1 : (uint32_t)prng_between(p, 2, 6);
    o->older_level = LEVEL_NEWEST;
    o->election_timeout_ms = 600;
    o->request_timeout_ms = 3000;
    o->down_ms = 5000;
    o->buffer_memory = 0;
    o->disk_bytes = (uint64_t)256 * MIB;
    o->store_write_back_rows += 16;
}

static uint64_t now_ms(const struct loss *v)
{
    return v->r->world.now_us / MS_US + 1;
}

static struct sim_env *pick_survivor(const struct loss *v)
{
    unsigned index = run_pick_node(v->r);
    while ((v->lost >> index & 1) != 0) {
        index = (index + 1) % v->r->plan.nodes;
    }
    return &v->r->nodes[index];
}

static struct node_group group_at(const struct sim_env *e, uint32_t number)
{
    struct node_group group = {0};
    if (sim_env_is_running(e) && number < node_group_count(e->node)) {
        node_group(e->node, number, &group);
    }
    return group;
}

static void on_turned(void *owner, struct sim_env *e)
{
    struct loss *v = owner;
    for (uint32_t g = 0; g < node_group_count(e->node); g++) {
        struct node_group group = group_at(e, g);
        if (!group.is_leader) {
            continue;
        }
        bool is_twin = group.term == v->leader_terms[g] && v->leaders[g] != e->index;
        bool is_outlived =
            group.term < RECOVERY_TERMS_SKIPPED && v->leader_terms[g] >= RECOVERY_TERMS_SKIPPED;
        if (is_twin || is_outlived || e->is_removed) {
            world_fail(e->world, "%s is a second leader of group %u", e->name, (unsigned)g);
        }
        if (group.term > v->leader_terms[g]) {
            v->leader_terms[g] = group.term;
            v->leaders[g] = e->index;
        }
    }
}

/* ---- clients --------------------------------------------------------------------------------- */

static unsigned lease_ms(unsigned lock)
{
    return lock % 2 == 0 ? 100 : LONG_LEASE_MS;
}

static void note_grant(struct loss_client *c, struct bytes text)
{
    struct loss *v = c->loss;
    struct world *world = &v->r->world;
    uint64_t until_us = c->asker.sent_us + (uint64_t)lease_ms(c->lock) * MS_US;
    int64_t token = 0;
    if (!bytes_to_i64(text, &token) || token <= c->token_before) {
        world_fail(world, "a token of l:%u has not risen", c->lock);
    }
    if (world->now_us < MIN(until_us, v->held_until_us[c->lock])) {
        world_fail(world, "l:%u has two holders", c->lock);
    }
    v->tokens[c->lock] = MAX(v->tokens[c->lock], token);
    v->held_until_us[c->lock] = MAX(v->held_until_us[c->lock], until_us);
    v->grants++;
}

static void on_client(void *owner, enum fate fate, struct bytes replies)
{
    struct loss_client *c = owner;
    if (fate != FATE_TOLD) {
        return;
    }
    struct resp_value value = asker_take(&replies);
    if (c->write != NULL && value.type == RESP_TYPE_SIMPLE) {
        c->write->told_ms = now_ms(c->loss);
        c->loss->told_count++;
        c->loss->r->workload.operations++;
    } else if (c->write != NULL) {
        c->write->is_refused = value.text.size > 0 && value.text.data[0] != 'U'; /* UNKNOWNRESULT */
    } else if (c->lock < LOCKS && value.type == RESP_TYPE_ARRAY && value.count > 0) {
        note_grant(c, asker_take(&replies).text);
    }
}

static void work(struct loss *v, struct loss_client *c)
{
    struct prng *p = &v->r->prng;
    unsigned n = v->write_count;
    c->write = NULL;
    c->lock = LOCKS;
    if (v->has_splits && v->lost_ms == 0 && prng_chance(p, 30)) {
        asker_add(&c->asker, "DOUGONG SPLIT");
    } else if (v->has_users && prng_chance(p, 30)) {
        asker_add(&c->asker, "ACL SETUSER u%u", n);
    } else if (n == WRITES_MAX || prng_chance(p, 150)) {
        c->lock = (unsigned)prng_below(p, LOCKS);
        c->token_before = v->tokens[c->lock];
        asker_add(&c->asker,
                  "LOCK.ACQUIRE l:%u o%u TTL %u",
                  c->lock,
                  (unsigned)prng_below(p, UINT32_MAX),
                  lease_ms(c->lock));
    } else {
        c->write = &v->writes[v->write_count++];
        *c->write = (struct write){.is_transaction = prng_chance(p, 500), .sent_ms = now_ms(v)};
        if (c->write->is_transaction) {
            asker_add(&c->asker, "MSET a:%u x b:%u x h:%u x", n, n, n % 3);
        } else {
            asker_add(&c->asker, "SET a:%u x", n);
        }
    }
    asker_send(&c->asker, ANSWER_US);
}

/* In each tick, an idle client begins something with this chance. */
static void pass(struct loss *v, uint64_t us, unsigned per_mille)
{
    struct world *world = &v->r->world;
    for (uint64_t end_us = world->now_us + us; world->now_us < end_us && !world->is_failed;) {
        for (struct loss_client *c = v->clients; c < v->clients + CLIENTS; c++) {
            if (!c->asker.is_busy && prng_chance(&v->r->prng, per_mille)) {
                work(v, c);
            }
        }
        run_for(v->r, MIN(TICK_US, end_us - world->now_us));
    }
}

static void on_admin(void *owner, enum fate fate, struct bytes replies)
{
    struct loss *v = owner;
    buf_append_bytes(&v->reply, fate == FATE_TOLD ? replies : bytes_of_text("-no answer\r\n"));
}

/* Sends the commands that `admin` has gathered, and returns their replies. */
static struct bytes ask(struct loss *v, const struct sim_env *e)
{
    buf_clear(&v->reply, SIZE_MAX);
    asker_hang_up(&v->admin);
    v->admin.node = e->index;
    asker_send(&v->admin, 3 * ANSWER_US);
    while (v->admin.is_busy && !e->world->is_failed) {
        run_for(v->r, TICK_US);
    }
    return e->world->is_failed ? bytes_of_text("-failed\r\n") : buf_bytes(&v->reply);
}

static bool has_time(struct loss *v, uint64_t since_us, const char *what)
{
    struct world *world = &v->r->world;
    if (!world->is_failed && world->now_us > since_us + world_paced(world, SETTLE_US)) {
        const struct sim_env *e = pick_survivor(v);
        buf_append_bytes(v->r->report, buf_bytes(&v->reply));
        if (sim_env_is_running(e)) {
            map_print(node_map(e->node), v->r->report);
        }
        world_fail(world, "%s takes too long", what);
    }
    return !world->is_failed;
}

static void await_writes(struct loss *v)
{
    unsigned goal = v->told_count + WRITES_MIN;
    for (uint64_t since_us = v->r->world.now_us;
         v->told_count < goal && has_time(v, since_us, "writing");) {
        pass(v, TICK_US, 200);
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
         !is_settled(v, set) && has_time(v, since_us, "settling");) {
        run_for(v->r, 5 * TICK_US);
    }
}

/* A node with a full disk goes on as a gateway, so it learns what its logs lack. */
static void hold_back(struct loss *v, struct sim_env *e)
{
    uint64_t how = prng_below(&v->r->prng, 3);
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

static void strike(struct loss *v)
{
    struct prng *p = &v->r->prng;
    unsigned nodes = v->r->plan.nodes;
    for (uint64_t count = prng_between(p, 2, nodes - 1); count > 0; count--) {
        v->lost |= 1u << pick_survivor(v)->index;
    }
    v->is_current = prng_chance(p, 400);
    each_machine(e, v, v->is_current ? 0 : ~v->lost) {
        pass(v, prng_below(p, 5 * TICK_US), 700);
        if (prng_chance(p, 700)) {
            hold_back(v, e);
        }
    }
    pass(v, prng_below(p, v->is_current ? SECOND_US / 2 : 3 * SECOND_US), 400);
    for (uint32_t g = 0; g < SIM_GROUPS_MAX; g++) {
        v->is_current = v->is_current && has_current_survivor(v, g);
    }
    v->lost_ms = now_ms(v);
    each_machine(e, v, v->lost) {
        e->is_kept_down = true;
        sim_env_crash(e, SIM_CRASH_POWER_LOSS);
    }
    pass(v, SECOND_US, 50);
    sim_network_heal(&v->r->network);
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
    char nodes[2 * SIM_NODES_MAX + 1] = "";
    each_machine(e, v, v->lost) {
        (void)snprintf(nodes + strlen(nodes), sizeof "1,", "%u,", (unsigned)e->number % 10);
    }
    pass(v, 10 * TICK_US, 20);
    if (v->r->world.is_failed) {
        return (struct bytes){0};
    }
    asker_add(&v->admin, "DOUGONG RECOVER %s %s %u 0", mode, nodes, LONG_LEASE_MS);
    *out_rest = ask(v, at);
    struct resp_value head = asker_take(out_rest);
    return head.type == RESP_TYPE_ERROR ? head.text : take_field(out_rest).text;
}

static bool begins_with(struct bytes text, const char *start)
{
    return bytes_equal_text(bytes_of(text.data, MIN(text.size, strlen(start))), start);
}

/* Returns false if there is nothing to recover, or no node may be asked. */
static bool hear_announcement(struct loss *v, struct sim_env *at)
{
    struct bytes rest = {0};
    struct bytes state = {0};
    for (uint64_t since_us = at->world->now_us; !bytes_equal_text(state, "checked");) {
        state = order(v, at, "CHECK", &rest);
        if (begins_with(state, "ERR no group") ||
            begins_with(state, "ERR this node has not read") ||
            !has_time(v, since_us, "the check")) {
            return false;
        }
    }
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
        v->has_metadata_lost |= f[GROUP] == 0;
        for (uint64_t slot = f[FIRST]; slot < f[END]; slot++) {
            v->safe_ms[slot] = f[TIME] > offset_ms ? f[TIME] - offset_ms : 0;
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
        while (!sim_env_is_running(e) && has_time(v, since_us, "a restart")) {
            run_for(v->r, TICK_US);
        }
    }
    each_machine(e, v, v->lost) {
        e->is_removed = true;
        sim_env_release(e);
    }
    each_machine(e, v, v->lost) {
        while (!e->is_vacant && has_time(v, since_us, "the halt of a lost node")) {
            pass(v, TICK_US, 20);
        }
    }
}

static bool is_any_forced(const struct loss *v)
{
    for (uint32_t g = 0; g < SIM_GROUPS_MAX; g++) {
        if (v->leader_terms[g] >= RECOVERY_TERMS_SKIPPED) {
            return true;
        }
    }
    return false;
}

static void recover(struct loss *v, struct sim_env *at)
{
    struct prng *p = &v->r->prng;
    struct bytes rest = {0};
    uint64_t crashes = prng_below(p, 4);
    bool have_returned = false;
    for (uint64_t since_us = at->world->now_us;
         has_time(v, since_us, "the recovery") &&
         !bytes_equal_text(order(v, at, "ACCEPT-LOSS", &rest), "done");) {
        struct sim_env *e = pick_survivor(v);
        /* A node that restarts has no users by which it could admit the operator. */
        if (crashes > 0 && e->is_up && (e != at || !v->has_users) && prng_chance(p, 300)) {
            crashes--;
            sim_env_crash(e, SIM_CRASH_POWER_LOSS);
        }
        if (!have_returned && is_any_forced(v) && prng_chance(p, 400)) {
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

/* ---- checks ---------------------------------------------------------------------------------- */

static uint64_t safe_ms_of(const struct loss *v, char letter, unsigned n)
{
    char key[KEY_BYTES];
    (void)snprintf(key, sizeof key, "%c:%u", letter, n);
    return v->safe_ms[slot_of_key(bytes_of_text(key))];
}

static void check_write(struct loss *v, unsigned n, bool has_a, bool has_b)
{
    const struct write *w = &v->writes[n];
    struct world *world = &v->r->world;
    uint64_t safe_ms = safe_ms_of(v, 'a', n);
    bool is_whole = has_a && (has_b || !w->is_transaction);
    bool may_be_torn =
        w->is_transaction && (v->has_metadata_lost || (safe_ms & safe_ms_of(v, 'b', n) &
                                                       safe_ms_of(v, 'h', n % 3)) != UINT64_MAX);
    bool is_at_risk = !v->is_current && w->sent_ms <= v->lost_ms;
    if (is_at_risk && may_be_torn) {
        return;
    }
    if ((has_a || has_b) && (!is_whole || w->is_refused)) {
        world_fail(world, "write %u is half there, or there although it was refused", n);
    } else if (w->told_ms != 0 && !is_whole && !(is_at_risk && w->told_ms + SLACK_MS > safe_ms)) {
        world_fail(world, "the acknowledged write %u is lost without an announcement", n);
    } else if (w->told_ms != 0 && w->told_ms < v->lost_ms &&
               w->sent_ms > MIN(safe_ms, v->lost_ms) + SLACK_MS) {
        reached("recovery: an announced write is missing");
        if (has_a) {
            world_fail(world, "write %u is there, but was announced as lost", n);
        }
    }
}

static void check_writes(struct loss *v)
{
    uint64_t since_us = v->r->world.now_us;
    for (unsigned n = 0; n < v->write_count && has_time(v, since_us, "reading");) {
        unsigned end = MIN(n + READS_AT_ONCE, v->write_count);
        for (unsigned i = n; i < end; i++) {
            asker_add(&v->admin, "EXISTS a:%u b:%u b:%u", i, i, i);
        }
        struct bytes rest = ask(v, pick_survivor(v));
        for (struct resp_value found;
             n < end && (found = asker_take(&rest)).type == RESP_TYPE_INTEGER;
             n++) {
            check_write(v, n, (found.integer & 1) != 0, found.integer >= 2);
            since_us = v->r->world.now_us;
        }
    }
}

/* The users can be changed again, and each survivor then has the same. */
static void check_users(struct loss *v)
{
    struct buf first = buf_empty(BUF_UNBOUNDED);
    uint64_t since_us = v->r->world.now_us;
    each_machine(e, v, v->has_users ? ~v->lost : 0) {
        for (bool is_told = false; !is_told && has_time(v, since_us, "a change of users");) {
            asker_add(&v->admin, "ACL SETUSER last");
            asker_add(&v->admin, "ACL USERS");
            is_told = begins_with(ask(v, e), "+OK\r\n*");
        }
        if (first.size == 0) {
            buf_append_bytes(&first, buf_bytes(&v->reply));
        } else if (!bytes_equal(buf_bytes(&first), buf_bytes(&v->reply))) {
            world_fail(e->world, "%s has other users", e->name);
        }
    }
    buf_deinit(&first);
}

static void check_replicas(const struct loss *v, uint32_t g)
{
    each_machine(a, v, ~v->lost) {
        each_machine(b, v, group_at(a, g).is_leader ? ~v->lost : 0) {
            if (group_at(b, g).applied_index == group_at(a, g).applied_index &&
                node_group_hash(a->node, g) != node_group_hash(b->node, g)) {
                world_fail(a->world, "%s and %s differ in group %u", a->name, b->name, (unsigned)g);
            }
        }
    }
}

/* The survivors restart too, because each must find the recovery in its own log. */
static void go_on(struct loss *v)
{
    await_writes(v);
    each_machine(e, v, (uint32_t)prng_below(&v->r->prng, UINT32_MAX) & ~v->lost) {
        if (e->is_up) {
            sim_env_crash(e, SIM_CRASH_POWER_LOSS);
        }
    }
    pass(v, (uint64_t)LONG_LEASE_MS * MS_US, 10);
    unsigned goal = v->grants + LOCKS;
    for (uint64_t since_us = v->r->world.now_us;
         v->grants < goal && has_time(v, since_us, "locking");) {
        pass(v, TICK_US, 100);
    }
    pass(v, 2 * ANSWER_US, 0);
    settle(v, ~v->lost);
    check_writes(v);
    check_users(v);
    pass(v, SECOND_US, 0);
    for (uint32_t g = 0; g < SIM_GROUPS_MAX && !v->r->world.is_failed; g++) {
        check_replicas(v, g);
    }
    if (v->is_current) {
        reached("recovery: a current survivor loses nothing");
    }
}

void run_recovery(struct run *r)
{
    struct loss *v = mem_alloc_zero(sizeof *v);
    v->r = r;
    v->has_splits = prng_chance(&r->prng, 400);
    v->has_users = prng_chance(&r->prng, 300);
    v->reply = buf_empty(BUF_UNBOUNDED);
    memset(v->safe_ms, UINT8_MAX, sizeof v->safe_ms);
    run_take_over(r, v, on_turned);
    asker_init(&v->admin, &r->workload, PURPOSE_CLIENT + CLIENTS, on_admin, v);
    for (unsigned i = 0; i < CLIENTS; i++) {
        v->clients[i].loss = v;
        asker_init(&v->clients[i].asker,
                   &r->workload,
                   PURPOSE_CLIENT + i,
                   on_client,
                   &v->clients[i]);
    }
    each_machine(e, v, UINT32_MAX) {
        e->options.wall_offset_ms = 0;
        sim_env_release(e);
    }
    settle(v, UINT32_MAX);
    await_writes(v);
    if (!r->world.is_failed) {
        strike(v);
    }
    struct sim_env *at = pick_survivor(v);
    if (hear_announcement(v, at)) {
        recover(v, at);
        go_on(v);
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        asker_deinit(&v->clients[i].asker);
    }
    asker_deinit(&v->admin);
    buf_deinit(&v->reply);
    run_take_over(r, r, NULL);
    mem_free(v);
}
