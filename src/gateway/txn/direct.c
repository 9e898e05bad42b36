/*
 * A large transaction moves values and pages through its gateway, so it can be too large for that
 * although its commands fit into one entry. The groups then get the commands after all (PIECE-7).
 */
#include "base/assert.h"
#include "base/mem.h"
#include "gateway/txn/large.h"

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

/* The client's request has lent its commands only for a moment, so they come from the old plan. */
static void plan_again(struct txn *t)
{
    struct txn_plan old = t->plan;
    struct txn_command *commands = mem_alloc(old.command_count * sizeof commands[0]);
    struct txn_compare *watches = mem_alloc(t->request->watch_count * sizeof watches[0]);
    struct txn_request r = {
        .commands = commands,
        .command_count = old.command_count,
        .watches = watches,
        .watch_count = list_watches(&old, watches),
        .is_strict = t->is_strict,
        .resp = t->resp,
    };
    struct entry_reader reader;
    entry_reader_of(buf_bytes(&old.flat), &reader);
    for (size_t i = 0; i < old.command_count; i++) {
        bool is_read = plan_read_command(&reader, NULL, &commands[i]);
        ensure(is_read);
    }
    plan_make_direct(&t->plan, t->m, &r);
    for (size_t i = 0; i < old.command_count; i++) {
        plan_free_command(&commands[i]);
    }
    mem_free(commands);
    mem_free(watches);
    plan_deinit(&old);
}

static void go_direct(struct txn *t)
{
    if (t->reads_busy > 0) { /* A renewal is still on its way. */
        txn_pause(t, go_direct, TXN_STEP_PAUSE_MS);
        return;
    }
    txn_large_destroy(t);
    txn_run_destroy(t);
    txn_forget_reads(t);
    view_recorded_deinit(&t->recorded);
    view_recorded_init(&t->recorded);
    t->databases = 0;
    t->lookups = (struct command_lookups){0};
    plan_again(t);
    if (t->plan.way != TXN_WAY_ONE) {
        txn_extend_deadline(t);
        txn_begin(t);
    } else if (!txn_is_dropped(t)) {
        txn_due_clear(&t->timeout); /* Only the router can tell whether this has run (DUP-6). */
        txn_read_one(t, NULL);
    }
}

bool txn_fall_back(struct txn *t)
{
    if (t->plan.named_keys == 0 || t->plan.named_keys > TXN_KEYS_MAX || t->plan.has_script) {
        return false;
    }
    txn_large_give_up(t);
    t->phase = TXN_PHASE_PAUSING;
    txn_pause(t, go_direct, TXN_STEP_PAUSE_MS);
    return true;
}
