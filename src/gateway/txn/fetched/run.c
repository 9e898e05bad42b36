/*
 * Commands that need values from several groups run at the gateway, on rows fetched from those
 * groups (TXN-20). So do those that only one node may compute (COMMAND-4). Their changes go to the
 * groups as effects, with a compare for every key read. The client sees the replies only once those
 * keys are known to be unchanged.
 *
 *     reserve ─► fetch ─► run on a write set ─┬─ effects ─► vote, with compares ─┬─► answer
 *     if busy      ▲              │           └─ none ────► validate versions ───┤
 *        ▲         └── it missed ─┘                                              │
 *        └─────────────────────── a key has changed ─────────────────────────────┘
 *
 * Which pages and further keys the commands need shows only as they run. Scripts and large
 * transactions wait for them (waits.h). Any other run shows all that it lacks at once. It is
 * discarded, and all rows are fetched again together with those, so that they are of one moment.
 * The commands run on a fiber, so a long run can pause. txn_gateway_run resumes it, and chooses the
 * next step when it has ended.
 */
#include <inttypes.h>

#include "base/assert.h"
#include "base/env/shares.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/events.h"
#include "gateway/txn/fetched/large.h"
#include "gateway/txn/standby.h"
#include "gateway/txn/vote/window.h"
#include "model/keyspace/budget.h"

/* A run may create this many extents, which is more than its limit on written bytes allows. */
#define RUN_EXTENTS (UINT64_C(1) << 20)
/* A script goes on for this many steps with guesses, to find more of its keys in one run. */
#define GUESSED_STEPS_MAX 4u
/*
 * The memory of a run grows with its pages. So transactions with many pages wait for each other
 * once they have more than FETCHED_PAGES_MAX together, and ask again after FETCH_PAUSE_MS.
 */
#define MANY_PAGES 256u
#define FETCHED_PAGES_MAX 2048u
#define FETCH_PAUSE_MS 5u

/* ---- rows ------------------------------------------------------------------------------------ */

bool txn_gateway_record(struct txn *t, struct bytes keys, struct txn_answer *answer)
{
    txn_hear_time(t->m, answer);
    if (t->run != NULL && !t->plan.is_large && !txn_used_note_versions(t, keys, answer->versions)) {
        return false;
    }
    for (struct txn_key key; plan_next_key(&keys, &key);) {
        struct bytes row;
        if (answer->rows.size == 0 || txn_row_take(&answer->rows, &row) != STATUS_OK ||
            !view_recorded_add(&t->fetched.view, key.database, key.key, row)) {
            return false;
        }
    }
    for (struct effect e; effect_take(&answer->pages, &e) == STATUS_OK;) {
        if (e.kind != EFFECT_PAGE || !view_recorded_add_page(&t->fetched.view, &e.name, e.page)) {
            return false;
        }
    }
    return answer->rows.size == 0;
}

/* Returns false unless the group's answer has one row and one version per key. */
static bool record_rows(struct txn *t, uint32_t place)
{
    struct txn_answer answer = {0};
    struct bytes keys = buf_bytes(&t->plan.groups[place].keys);
    struct buf *expected = &t->readings[place].expected;
    buf_clear(expected, TXN_SCRATCH_BYTES_KEPT);
    if (keys.size > 0 && (!txn_answer_of(&t->readings[place].call, &answer) ||
                          !txn_gateway_record(t, keys, &answer))) {
        return false;
    }
    buf_append_bytes(expected, answer.versions); /* needed for validation */
    buf_append_bytes(expected, buf_bytes(&t->plan.groups[place].watch_versions));
    return answer.versions.size == t->plan.groups[place].key_count * sizeof(uint64_t);
}

static bool record_all(struct txn *t)
{
    view_recorded_begin(&t->fetched.view, env_time_ms(t->m->env));
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        if (!record_rows(t, i)) {
            return false;
        }
    }
    return true;
}

/* ---- running --------------------------------------------------------------------------------- */

/* Returns false once the run has become too large for some node (MEM-2). */
static bool fits_memory(struct txn *t, uint64_t written_bytes)
{
    struct txn_fetched *f = &t->fetched;
    const struct env *env = t->m->env;
    f->lacks_memory |= written_bytes > memory_request_bytes_max(env) ||
                       f->replies.size > memory_reply_bytes_max(env->memory.bytes);
    return !f->lacks_memory;
}

static bool writes_fit(struct txn *t, const struct view *view)
{
    const struct write_set *w = container_of(view, const struct write_set, base);
    return w->written_bytes <= LIMIT_TRANSACTION_ROWS_BYTES && fits_memory(t, write_set_weight(w));
}

/* No member of a combination may meet a limit that the others have used up (COMBINE-2). */
static bool outcome_fits(const struct txn *t, const struct write_set *write_set)
{
    return t->is_carrier ? t->fetched.replies.size <= TXN_COMBINED_REPLIES_BYTES &&
                               t->fetched.runner.published_steps <= LIMIT_PUBLISH_STEPS &&
                               !write_set->has_lost_interims
                         : t->fetched.replies.size <= LIMIT_TRANSACTION_REPLIES_BYTES;
}

static enum command_result run_command(struct txn *t, struct command_call *call)
{
    t->fetched.growth |= command_needs_room(call->command) ? TXN_GROWS : 0u;
    if (command_is_of_databases(call->command)) {
        return txn_listing_run(t, call);
    }
    /* Each command of a script comes here too, and gets a budget of its own. */
    bool is_script = (call->command->flags & COMMAND_SCRIPT) != 0;
    struct execution *e = call->view->execution;
    budget_begin(e, is_script ? 0 : memory_budget_of(t->m->env->memory.bytes), call->reply->size);
    enum command_result result = command_run_named(call);
    t->fetched.lacks_memory |= budget_end(e);
    return result;
}

/* Only leaders know whether there is room, so the first run assumes it, and they check that. */
static bool is_out_of_memory(struct script_runner *runner, const struct command_call *call)
{
    struct txn *t = container_of(runner, struct txn, fetched.runner);
    (void)call;
    t->fetched.growth |= t->fetched.is_out_of_memory ? 0u : TXN_IS_DENIABLE;
    return t->fetched.is_out_of_memory;
}

static enum command_result run_for_script(struct script_runner *runner, struct command_call *call)
{
    struct txn *t = container_of(runner, struct txn, fetched.runner);
    if (t->is_carrier && call->command->id == COMMAND_ID_OBJECT_VERSION) {
        return COMMAND_NOT_CACHED; /* Another member may have created the key (COMBINE-2). */
    }
    size_t before = call->reply->size;
    t->run->call = call;
    enum command_result result = run_command(t, call);
    t->run->call = NULL;
    if (result == COMMAND_DONE && !t->fetched.view.has_missed) {
        predictor_note_reply(&t->run->predictor,
                             bytes_of(call->reply->data + before, call->reply->size - before));
    }
    return writes_fit(t, call->view) && !txn_run_is_stopped(t) ? result : COMMAND_NOT_CACHED;
}

/* Runs one command and appends its reply. Returns true if it failed. */
static bool run_one(struct txn *t, struct view *view, const struct txn_command *c, uint64_t seed)
{
    struct txn_fetched *f = &t->fetched;
    struct command_call call = {
        .command = c->command,
        .args = c->args,
        .arg_count = c->arg_count,
        .resp = c->resp,
        .reply = &f->replies,
        .view = view,
        .database = c->database,
        .now_ms = f->view.now_ms,
        .keeps_expired = f->view.keeps_expired,
        .seed = seed,
        .lookups = &f->lookups,
        .runner = &f->runner,
        .recency = t->m->options.scripts != NULL ? t->m->options.scripts->recency : NULL,
        /* Replicas get only rows. The view knows if they may be pages, and the level if sets. */
        .level = txn_has_level(t->m, LEVEL_PAGES) ? *t->m->options.level : LEVEL_PAGES,
    };
    if ((c->command->flags & COMMAND_SCRIPT) != 0) {
        t->run->predictor.args = c->args;
        t->run->predictor.arg_count = c->arg_count - 1; /* The last one is the program. */
    }
    f->growth |= command_needs_room(c->command) ? TXN_IS_DENIABLE : 0u;
    view_select(view, c->database);
    enum command_result result = run_command(t, &call);
    script_runner_note_guard(&f->runner, call.command, result);
    return result == COMMAND_ERROR;
}

/*
 * Runs the commands in order. A strict transaction stops at the first error and keeps only that
 * reply. Returns false if writes or replies exceed the limits that apply to a single group.
 */
static bool run_commands(struct txn *t, struct write_set *write_set)
{
    struct txn_fetched *f = &t->fetched;
    struct entry_reader reader;
    uint64_t seed = t->plan.seed; /* The same choices need the same pages in the next run. */
    entry_reader_of(buf_bytes(&t->plan.flat), &reader);
    buf_clear(&f->replies, TXN_SCRATCH_BYTES_KEPT);
    f->has_error = false;
    f->lookups = (struct command_lookups){0};
    while (!entry_is_read(&reader) && !f->has_error) {
        struct txn_command c;
        if (!view_spend(&write_set->base, WORK_PAGE) ||
            !plan_read_command(&reader, &write_set->base, &c)) {
            return false;
        }
        size_t before = f->replies.size;
        f->command_at = (uint32_t)(seed - t->plan.seed);
        bool has_failed = run_one(t, &write_set->base, &c, seed++);
        plan_free_command(&c);
        if (f->runner.end == SCRIPT_STOPPED || txn_run_is_stopped(t) ||
            !writes_fit(t, &write_set->base) || !outcome_fits(t, write_set)) {
            reached("txn: a run at the gateway becomes too large");
            buf_drop_front(&f->replies, before); /* A killed script's error is the whole answer. */
            return false;
        }
        /* An error may come from a guess, and the further commands have keys to be found. */
        bool is_guessing = t->run != NULL && f->view.has_missed;
        if (has_failed && ((t->is_strict && !is_guessing) || f->runner.end != SCRIPT_RETURNED)) {
            f->has_error = true;
            buf_drop_front(&f->replies, before);
        }
    }
    return true;
}

/* ---- effects and compares -------------------------------------------------------------------- */

/* A body leaves room for all that precedes it in an entry, so that it is never copied again. */
bool txn_gateway_keep(struct txn *t, struct plan_group *share, const struct effect *e)
{
    if (share->body.size == 0) {
        txn_leave_room(
            &share->body,
            txn_work_head_bytes(t->plan.group_count, share->compares.size, txn_told_time(t)));
    }
    t->fetched.has_effects = true;
    return effect_write(&t->fetched.view.base, &share->body, e);
}

static bool keep_effect(void *ctx, const struct effect *e)
{
    struct txn *t = ctx;
    ensure(e->kind != EFFECT_FLUSH);
    uint32_t group = plan_owner(&t->plan, t->m, effect_slot(e));
    return txn_gateway_keep(t, &t->plan.groups[plan_place(&t->plan, group)], e);
}

/* Replicas see only rows, so they are told the events. Without any, they report a gap. */
bool txn_gateway_each_effect(struct txn *t,
                             const struct write_set *write_set,
                             const struct changes *events,
                             write_set_effect_fn fn,
                             void *ctx)
{
    struct bytes rest = events->has_gap ? (struct bytes){0} : buf_bytes(&events->records);
    if (!write_set_each_effect(write_set, fn, ctx)) {
        return false;
    }
    for (struct key_change c; t->fetched.has_effects && change_take(&rest, &c);) {
        struct effect e = {
            .kind = EFFECT_EVENT,
            .database = c.database,
            .key = c.key,
            .event = (uint8_t)c.event,
        };
        if (!view_spend(&t->fetched.view.base, WORK_SEEK + c.key.size) || !fn(ctx, &e)) {
            return false;
        }
    }
    return true;
}

void txn_gateway_watched(struct txn *t, struct omap *out_watched)
{
    omap_init(out_watched);
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        struct bytes rest = buf_bytes(&t->plan.groups[i].watched);
        for (struct txn_key key; plan_next_key(&rest, &key);) {
            omap_put(out_watched, key_name(&t->m->scratch, key.database, key.key), NULL);
        }
    }
}

void txn_gateway_compare(struct txn *t, struct plan_group *share, struct txn_key key)
{
    struct txn_compare compare = {
        .database = key.database,
        .version = view_recorded_version(&t->fetched.view, key.database, key.key),
        .key = key.key,
    };
    txn_compare_append(&share->compares, &compare);
    share->compare_count++;
}

/* Adds a compare for each key that was read, except for watched keys, which already have one. */
static void add_all_compares(struct txn *t)
{
    struct omap watched;
    txn_gateway_watched(t, &watched);
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        struct bytes rest = buf_bytes(&t->plan.groups[i].keys);
        for (struct txn_key key; plan_next_key(&rest, &key);) {
            if (!omap_has(&watched, key_name(&t->m->scratch, key.database, key.key))) {
                txn_gateway_compare(t, &t->plan.groups[i], key);
            }
        }
    }
    omap_deinit(&watched);
}

static void forget_last_run(struct txn *t)
{
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        struct plan_group *group = &t->plan.groups[i];
        buf_clear(&group->body, TXN_SCRATCH_BYTES_KEPT);
        group->compares.size = group->watch_bytes;
        group->compare_count = group->watch_count;
    }
}

static bool is_too_large(const struct txn *t)
{
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        const struct plan_group *group = &t->plan.groups[i];
        if ((uint64_t)group->body.size + group->compares.size > TXN_BYTES_MAX) {
            return true;
        }
    }
    return false;
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* A script that has lost its patience guesses for as long as it finds keys, up to a bound. */
static bool has_guessed_enough(struct txn *t)
{
    struct txn_fetched *f = &t->fetched;
    uint64_t missed = f->view.missed_keys.count;
    if (!f->is_in_commands || !t->plan.has_script || !f->view.has_missed) {
        return false;
    }
    if (missed > f->guessed_keys && missed < txn_fetch_guesses_max(t)) {
        f->runner.granted_us += (missed - f->guessed_keys) * TXN_KEY_US;
        f->guessed_keys = missed;
        f->guessed_steps = 0;
    }
    return ++f->guessed_steps > GUESSED_STEPS_MAX;
}

/* A missed page ends only its command, so that one run finds the missing pages of all. */
static bool on_pause(struct execution *e)
{
    struct txn *t = e->owner;
    if (has_guessed_enough(t) ||
        (t->fetched.is_in_commands &&
         (txn_run_is_stopped(t) || !fits_memory(t, MIN(e->changed_bytes, e->budget.page_bytes)))) ||
        e->work <= e->work_max || !txn_run_pause(t)) {
        return false;
    }
    e->work = 0;
    return true;
}

static bool keep_outcome(struct txn *t, struct write_set *write_set, const struct changes *events)
{
    if ((t->run != NULL && !txn_fetch_count(t, 0)) || !window_measure_run(t, write_set)) {
        return false;
    }
    if (t->plan.is_large) {
        return txn_pieces_send(t, t->fetched.has_error ? NULL : write_set, events);
    }
    if (t->run != NULL && !txn_used_adopt(t)) {
        return false;
    }
    add_all_compares(t);
    return t->fetched.has_error || txn_gateway_each_effect(t, write_set, events, keep_effect, t);
}

void txn_gateway_run_once(struct txn *t)
{
    struct txn_fetched *f = &t->fetched;
    const struct txn_options *o = &t->m->options;
    struct execution *execution = f->view.base.execution;
    struct write_set write_set;
    struct changes events;
    struct event_namer namer;
    execution->extent_next = (struct extent_id){
        .origin = EXTENT_ORIGIN_GATEWAY | (uint64_t)o->node << 32 | o->start_number,
        .serial = o->sequence_base + t->m->runs++ * RUN_EXTENTS,
    };
    execution_set_level(execution, o->level != NULL ? *o->level : LEVEL_FIRST);
    execution->has_pages |= f->view.has_pages;
    f->view.guesses = t->run != NULL;
    f->guessed_steps = 0;
    f->guessed_keys = 0;
    f->growth = 0;
    f->lacks_memory = false;
    execution->changed_bytes = 0;
    forget_last_run(t);
    txn_transfer_begin(t);
    f->runner = (struct script_runner){
        .is_strict = t->is_strict,
        .scripts = o->scripts,
        .run = run_for_script,
        .consult = txn_consult,
        .may_catch_up =
            !f->runner.is_catch_up_refused && !t->stale.is_on && !txn_is_on_standby(t->m),
        .is_catch_up_refused = f->runner.is_catch_up_refused,
        .is_out_of_memory = is_out_of_memory,
        .time_limit_ms = t->plan.has_script ? txn_choose_script_time(t) : 0,
        .granted_us = t->run != NULL ? t->run->granted_us : 0,
        .told.first_us = f->runner.told.first_us,
    };
    write_set_init(&write_set, &f->view.base);
    f->view.keeps_expired = t->pass != 0;
    write_set.now_ms = f->view.keeps_expired ? 0 : f->view.now_ms;
    write_set.says_due = true;
    write_set.says_created = txn_has_level(t->m, LEVEL_LOCKS);
    if (t->m->options.history != NULL) {
        write_set.history = *t->m->options.history;
    }
    changes_init(&events);
    event_namer_init(&namer, &events);
    write_set.base.observer = txn_has_level(t->m, LEVEL_CHANGES) ? &namer.observer : NULL;
    f->is_in_commands = true;
    f->fits = !f->view.is_damaged && run_commands(t, &write_set) && view_spend(&write_set.base, 0);
    f->is_in_commands = false;
    f->has_effects = false;
    if (f->fits && !f->view.has_missed) {
        f->fits = keep_outcome(t, &write_set, &events);
    }
    changes_deinit(&events);
    write_set_empty(&write_set);
    write_set_deinit(&write_set);
}

static void run_scripts(struct txn *t)
{
    txn_used_begin(t);
    t->fetched.view.is_damaged = !record_all(t);
    if (t->fetched.view.is_damaged) {
        return;
    }
    if (t->fetched.view.has_any_changed) {
        (void)txn_run_stop(t, RUN_CONFLICT);
    }
    txn_fetch_run(t);
    /* The next attempt reserves the keys that this one has found, too. */
    if (t->run->stop == RUN_CONFLICT && !t->plan.is_large && txn_used_adopt(t)) {
        add_all_compares(t);
    }
}

static void run(void *ctx)
{
    struct txn *t = ctx;
    struct execution execution = {.work_max = WORK_STEP, .pause = on_pause, .owner = t};
    t->fetched.view.base.execution = &execution;
    if (t->plan.is_large || t->plan.has_script) {
        txn_run_begin(t);
        if (t->plan.is_large) {
            txn_large_run(t);
        } else {
            run_scripts(t);
        }
        txn_fetch_forget(t);
    } else {
        t->fetched.view.is_damaged = !record_all(t);
        txn_gateway_run_once(t);
    }
    t->fetched.view.base.execution = NULL;
}

static void refuse_size(struct txn *t)
{
    if (txn_fall_back(t)) {
        return;
    }
    if (t->fetched.fits && txn_grow(t)) {
        txn_again(t);
        return;
    }
    if (t->fetched.lacks_memory) {
        resp_write_errorf(t->request->replies,
                          "ERR the command or transaction is too large: it may write, combine and "
                          "answer about %" PRIu64 " bytes " MEMORY_HINT "; nothing was executed",
                          memory_request_bytes_max(t->m->env));
        txn_finish(t, TXN_NOT_EXECUTED);
        return;
    }
    resp_write_errorf(t->request->replies,
                      "ERR the transaction is too large: over several groups it may write at most "
                      "%u bytes, %u in one group, and answer at most %u; nothing was executed",
                      LIMIT_TRANSACTION_ROWS_BYTES,
                      TXN_BYTES_MAX,
                      LIMIT_TRANSACTION_REPLIES_BYTES);
    txn_finish(t, TXN_NOT_EXECUTED);
}

static void resume_vote(struct txn *t)
{
    if (!txn_is_dropped(t)) {
        txn_vote(t);
    }
}

/* Goes on from a run that had all its rows. */
static void conclude(struct txn *t)
{
    struct txn_fetched *f = &t->fetched;
    if (!f->fits || is_too_large(t)) {
        refuse_size(t);
    } else if (f->has_effects && f->view.is_unsettled) {
        /* No compare would notice that the pages have moved on before the vote (PAGE-4). */
        reached("txn: a run at the gateway waits for pages to move");
        txn_again(t);
    } else if (f->has_effects || t->plan.is_large || f->reserved > 0 || t->plan.watches_absent ||
               view_recorded_has_expired(&f->view) || txn_needs_order(t)) {
        /* A vote also ends reservations, and makes the groups log an expiry before the client sees
         * it (ORD-5). */
        if (window_acquire(t, f->added_bytes, resume_vote)) {
            txn_vote(t);
        }
    } else if (t->plan.group_count == 0) {
        txn_gateway_answer(t); /* A script has used no key. */
    } else {
        /* There is nothing to write, but the reads must still form one snapshot (TXN-20). */
        txn_validate(t);
    }
}

/* Goes on after a run for which txn_run_is_stopped holds. */
static void end_stopped(struct txn *t)
{
    switch (t->run->stop) {
    case RUN_GOES_ON: /* It needs further databases. */
        txn_large_give_up(t);
        txn_large_begin(t);
        return;
    case RUN_CONFLICT:
        if (t->fetched.reserved > 0) {
            reached("txn: a vote only ends reservations");
            ensure(!t->fetched.has_effects);
            txn_vote(t); /* The next attempt would wait for them to lapse (SCRIPT-9). */
        } else {
            txn_again(t);
        }
        return;
    case RUN_ERROR:
        if (!txn_fall_back(t)) {
            txn_finish_error(t, TXN_NOT_EXECUTED, buf_bytes(&t->run->error));
        }
        return;
    case RUN_GIVEN_UP:
        break;
    }
    unreachable("the fiber of a txn that is being freed does not come back");
}

/* Rows of different moments may send a sound script into a loop, so it gets a second chance. */
static bool may_have_looped(const struct txn *t)
{
    return t->fetched.runner.is_out_of_time && t->attempts == 0 && t->fetched.fits &&
           !t->fetched.view.has_missed && !t->plan.is_large && !t->is_carrier;
}

static bool has_outgrown(const struct txn *t)
{
    uint64_t missed = t->fetched.view.missed_keys.count;
    return (t->fetched.view.has_transfers && t->run == NULL) ||
           (missed > 0 && txn_is_many(t->m, t->plan.key_count + missed, LIMIT_DIRECT_KEYS));
}

void txn_gateway_write_too_many(struct buf *out)
{
    resp_write_errorf(out,
                      "ERR the transaction reads more than %u keys, or %u bytes of them; "
                      "nothing was executed",
                      TXN_KEYS_MAX,
                      TXN_BYTES_MAX);
}

/* Returns false if the keys that the run has missed are too many. */
static bool add_missed_keys(struct txn *t)
{
    struct txn_fetched *f = &t->fetched;
    if (f->view.missed_keys.count == 0) {
        return true;
    }
    reached("txn: a run at the gateway needs more keys");
    f->key_runs++;
    txn_forget_reads(t);
    bool fits = plan_add_keys(&t->plan, t->m, &f->view.missed_keys);
    /* Reserving keys for a second time would wait for the first reservation. */
    f->reserved = f->reserved > 0 ? t->plan.group_count : 0;
    return fits;
}

/* A transaction that waits does not count, so nobody waits in a circle. */
static void fetch_more(struct txn *t)
{
    uint64_t pages = view_recorded_wanted_pages(&t->fetched.view);
    uint64_t others = t->m->fetched_pages - t->fetched.pages;
    bool must_wait = pages >= MANY_PAGES && others > 0 && others + pages > FETCHED_PAGES_MAX;
    t->fetched.pages = pages >= MANY_PAGES && !must_wait ? pages : 0;
    t->m->fetched_pages = others + t->fetched.pages;
    if (!must_wait) {
        txn_read_rows(t);
    } else if (!txn_is_dropped(t)) {
        txn_pause(t, fetch_more, FETCH_PAUSE_MS);
    }
}

/* No REVOKE comes to a gateway, so it never trusts its copy (SCRIPT-7). */
bool txn_gateway_refresh(struct txn *t)
{
    if (!t->plan.has_function) {
        return false;
    }
    const struct functions *f = t->m->options.scripts->functions;
    if (t->fetched.refresh == 0) {
        t->fetched.refresh = functions_next_refresh(f);
    }
    if (f->refreshed >= t->fetched.refresh) {
        return false;
    }
    f->refresh(f->owner, t->fetched.refresh, false);
    return true;
}

static void on_refreshed(struct refresh_waiter *waiter)
{
    txn_pause(container_of(waiter, struct txn, fetched.waiter), txn_gateway_run, 0);
}

void txn_gateway_run(struct txn *t)
{
    struct txn_fetched *f = &t->fetched;
    if (txn_is_dropped(t)) {
        /* The transaction has only read so far, so there is nothing to undo. */
        return;
    }
    if (txn_gateway_refresh(t)) {
        reached("txn: a function waits for the libraries");
        f->waiter.wake = on_refreshed;
        list_append(&t->m->options.scripts->functions->waiters, &f->waiter.link);
        return;
    }
    if (t->plan.seed == 0) {
        t->plan.seed = env_random(t->m->env);
    }
    if (f->fiber == NULL) {
        f->fiber = t->plan.has_script ? fiber_create_deep(run, t) : fiber_create(run, t);
    }
    if (!fiber_resume(f->fiber)) {
        /* Waits make an attempt long only if they use up its own reservations (PIECE-6). */
        f->steps += !txn_run_is_waiting(t) || (f->reserved > 0 && !t->is_carrier) ? 1 : 0;
        if (!txn_run_is_waiting(t)) {
            txn_extend_deadline(t);
            txn_pause(t, txn_gateway_run, TXN_STEP_PAUSE_MS);
        }
        return;
    }
    fiber_destroy(f->fiber);
    f->fiber = NULL;
    if (txn_run_is_stopped(t) && !txn_is_killed(t)) {
        end_stopped(t);
    } else if (f->view.is_damaged) {
        txn_finish_text(t,
                        TXN_NOT_EXECUTED,
                        "ERR the rows of these keys are too large, or make no sense; nothing was "
                        "executed");
    } else if (may_have_looped(t)) {
        f->steps = 0; /* A script that may never end gets no locks on databases (PIECE-6). */
        conclude(t);
    } else if (f->runner.end == SCRIPT_KILLED) {
        txn_finish_error(t, TXN_NOT_EXECUTED, buf_bytes(&f->replies));
    } else if (has_outgrown(t)) {
        txn_large_begin(t);
    } else if (!add_missed_keys(t)) {
        txn_gateway_write_too_many(t->request->replies);
        txn_finish(t, TXN_NOT_EXECUTED);
    } else if (f->view.has_missed && f->reserved > 0 && f->key_runs > TXN_READS_MAX) {
        txn_again(t); /* Its keys still change, so the reservation has lapsed or was refused. */
    } else if (f->view.has_missed) {
        reached("txn: a run at the gateway needs more pages");
        fetch_more(t);
    } else {
        conclude(t);
    }
}

void txn_gateway_answer(struct txn *t)
{
    buf_take(t->request->replies, &t->fetched.replies);
    txn_finish(t, txn_outcome_of_run(t));
}

void txn_gateway_forget(struct txn *t)
{
    struct txn_fetched *f = &t->fetched;
    list_remove(&f->waiter.link);
    fiber_destroy(f->fiber);
    txn_large_destroy(t);
    txn_run_destroy(t);
    view_recorded_deinit(&f->view);
    f->lookups = (struct command_lookups){0};
    f->has_error = false;
    f->runner.end = SCRIPT_RETURNED; /* A direct plan has no run that sets this anew. */
    f->key_runs = 0;
}
