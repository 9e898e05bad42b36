/*
 * This file replaces the plan of a transaction between two attempts: after a split (SPLIT-11), or
 * because it is too large for a direct plan, or else for its gateway (PIECE-7). The
 * client's request has lent its commands only for a moment, so they come from the old plan.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "gateway/txn/fetched/large.h"

/* ---- new plans ------------------------------------------------------------------------------- */

static size_t list_watches(const struct txn_plan *plan, struct txn_compare *out_watches)
{
    size_t count = 0;
    for (const struct plan_group *g = plan->groups; g < plan->groups + plan->group_count; g++) {
        struct bytes rest = buf_bytes(&g->compares); /* The watched keys come first. */
        for (uint32_t i = 0; i < g->watch_count; i++) {
            enum status status = txn_compare_take(&rest, &out_watches[count++]);
            ensure(status == STATUS_OK);
        }
    }
    return count;
}

typedef void plan_fn(struct txn *t, struct txn_plan *old, struct txn_request *r);

static void plan_commands(struct txn *t, struct txn_plan *old, struct txn_request *r)
{
    struct txn_command *commands = plan_list_commands(old);
    r->commands = commands;
    r->command_count = old->command_count;
    t->fetched.databases = 0;
    plan_make(&t->plan, t->m, r, t->must_grow ? PLAN_LARGE : PLAN_DIRECT);
    t->must_grow = false;
    plan_free_commands(commands, old->command_count);
}

/* The commands of a large plan are too many for one turn, and do not depend on the groups. */
static void plan_large(struct txn *t, struct txn_plan *old, struct txn_request *r)
{
    buf_init(&old->flat, BUF_UNBOUNDED); /* The new plan keeps these two. */
    buf_init(&old->error, BUF_UNBOUNDED);
    t->plan.groups = NULL;
    t->plan.group_count = 0;
    t->plan.groups_seen = txn_group_count(t->m);
    plan_make_large(&t->plan, t->m);
    plan_add_watches(&t->plan, t->m, r);
}

static void plan_watch(struct txn *t, struct txn_plan *old, struct txn_request *r)
{
    struct txn_key *keys = mem_alloc(old->key_count * sizeof keys[0]);
    struct bytes *rests = mem_alloc(old->group_count * sizeof rests[0]);
    (void)r;
    for (uint32_t i = 0; i < old->group_count; i++) {
        rests[i] = buf_bytes(&old->groups[i].keys);
    }
    for (size_t i = 0; i < old->key_count; i++) {
        enum status status = txn_key_take(&rests[old->place_of[i]], &keys[i]);
        ensure(status == STATUS_OK);
    }
    plan_make_watch(&t->plan, t->m, &(struct txn_watch_request){keys, .key_count = old->key_count});
    mem_free(rests);
    mem_free(keys);
}

static void replace_plan(struct txn *t, plan_fn *make)
{
    ensure(t->reads_busy == 0 && t->attempt == NULL && t->fetched.fiber == NULL);
    txn_gateway_forget(t);
    view_recorded_init(&t->fetched.view);
    txn_forget_reads(t);
    struct txn_plan old = t->plan;
    size_t watch_count = t->request != NULL ? t->request->watch_count : 0;
    struct txn_compare *watches = mem_alloc(watch_count * sizeof watches[0]);
    struct txn_request r = {
        .watches = watches,
        .watch_count = list_watches(&old, watches),
        .is_strict = t->is_strict,
        .publishes = t->publishes,
        .resp = t->resp,
    };
    make(t, &old, &r);
    mem_free(watches);
    plan_deinit(&old);
}

void txn_replan(struct txn *t)
{
    reached("txn: a plan is replaced");
    ensure(t->withheld_group == 0);
    t->must_read = false;
    replace_plan(t, t->watch != NULL ? plan_watch : t->plan.is_large ? plan_large : plan_commands);
}

/* ---- size ------------------------------------------------------------------------------------ */

bool txn_grow(struct txn *t)
{
    bool has_votes = t->plan.way == TXN_WAY_VOTE || t->plan.way == TXN_WAY_GATEWAY;
    if (has_votes && !t->plan.is_large && !t->is_resized && !t->is_carrier &&
        txn_has_level(t->m, LEVEL_SPLITS)) {
        t->must_grow = t->is_resized = true;
    }
    return t->must_grow;
}

bool txn_grow_after(struct txn *t, const struct call *c)
{
    return c->outcome == REPLY_INVALID && reply_asks_for_large_plan(buf_bytes(&c->reply)) &&
           txn_grow(t);
}

static void go_direct(struct txn *t)
{
    if (t->reads_busy > 0) { /* A renewal is still on its way. */
        txn_pause(t, go_direct, TXN_STEP_PAUSE_MS);
        return;
    }
    replace_plan(t, plan_commands);
    txn_extend_deadline(t);
    txn_begin(t);
}

bool txn_fall_back(struct txn *t)
{
    if (t->plan.named_keys == 0 || t->plan.named_keys > TXN_KEYS_MAX || t->plan.has_script ||
        t->plan.has_search) {
        return false;
    }
    t->is_resized = true;
    txn_large_give_up(t);
    txn_enter(t, TXN_PHASE_PAUSING);
    txn_pause(t, go_direct, TXN_STEP_PAUSE_MS);
    return true;
}
