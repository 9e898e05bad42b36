/*
 * All that follows from a decision of the metadata group is load_settle. Any number of nodes may
 * run it at once, and the leader of that group does so if the first has died (LOAD-3).
 */

#include "base/level.h"
#include "gateway/backups/internal.h"

#define RETRY_PAUSE_MS 10u
/* The gateway that has begun a phase has this long before another node helps it. */
#define HELP_PAUSE_MS 1000u
#define HELP_PAUSE_TRIPS 12u

bool load_pause(struct routine *routine)
{
    if (!routine_has_time(routine)) {
        return routine_fail(routine,
                            "UNKNOWNRESULT the groups have not followed in time; repeat this");
    }
    return routine_sleep(routine, RETRY_PAUSE_MS);
}

bool load_send_order(struct routine *routine,
                     uint32_t group,
                     enum command_id id,
                     const struct loading_order *order)
{
    struct call_request request = {.group = group, .id = id};
    buf_clear(&routine->answer, SIZE_MAX);
    loading_order_append(&routine->answer, order != NULL ? order : &(struct loading_order){0});
    request.args[0] = buf_bytes(&routine->answer);
    return routine_ask_past_splits(routine, &request);
}

bool load_send_to_each(struct routine *routine,
                       enum command_id id,
                       const struct loading_order *order,
                       routine_take_fn take,
                       void *context)
{
    struct buf encoded = buf_empty(BUF_UNBOUNDED);
    loading_order_append(&encoded, order != NULL ? order : &(struct loading_order){0});
    struct call_request request = {.group = 1, .id = id, .args = {buf_bytes(&encoded)}};
    bool is_done = routine_ask_each_group(routine, &request, take, context);
    buf_deinit(&encoded);
    return is_done;
}

static bool is_understood(struct routine *routine, const struct decoder *d)
{
    return decoder_is_done(d) || routine_fail(routine, "ERR the answer of a group makes no sense");
}

bool load_decode_report(struct routine *routine,
                        struct bytes text,
                        struct loading_report *out_report)
{
    struct decoder d = decoder_of(text);
    loading_report_decode(&d, out_report);
    return is_understood(routine, &d);
}

static bool decode_facts(struct routine *routine,
                         struct bytes text,
                         struct loading_facts *out_facts)
{
    struct decoder d = decoder_of(text);
    loading_facts_decode(&d, out_facts);
    return is_understood(routine, &d);
}

bool load_ask(struct routine *routine,
              uint32_t group,
              enum command_id id,
              const struct loading_order *order,
              struct loading_report *out_report)
{
    return load_send_order(routine, group, id, order) &&
           load_decode_report(routine, routine->call.value.text, out_report);
}

bool load_read_facts(struct routine *routine, struct loading_facts *out_facts)
{
    ensure(*routine->all->level >= LEVEL_RESTORED_SETTINGS);
    return load_send_order(routine, 0, COMMAND_ID_LOADFACTS, NULL) &&
           decode_facts(routine, routine->call.value.text, out_facts);
}

static bool add_facts(struct routine *routine, struct group_answer answer, void *context)
{
    struct loading_facts *sum = context;
    struct loading_facts facts;
    if (!decode_facts(routine, answer.value.text, &facts)) {
        return false;
    }
    sum->bytes += facts.bytes;
    sum->is_used = sum->is_used || facts.is_used;
    return true;
}

bool load_sum_facts(struct routine *routine, struct loading_facts *sum)
{
    return load_send_to_each(routine, COMMAND_ID_LOADFACTS, NULL, add_facts, sum);
}

struct summing {
    load_add_fn add;
    void *sum;
};

static bool add_answer(struct routine *routine, struct group_answer answer, void *context)
{
    const struct summing *s = context;
    struct loading_report report;
    bool is_good = load_decode_report(routine, answer.value.text, &report);
    if (is_good) {
        s->add(s->sum, &report);
    }
    return is_good;
}

bool load_sum_reports(struct routine *routine,
                      const struct loading_order *order,
                      load_add_fn add,
                      void *sum)
{
    struct summing s = {add, sum};
    return load_send_to_each(routine, COMMAND_ID_LOADLOOK, order, add_answer, &s);
}

bool load_read_state(struct routine *routine, struct loading_state *out_state)
{
    struct loading_report report = {0};
    bool is_read = load_ask(routine, 0, COMMAND_ID_LOADLOOK, NULL, &report);
    *out_state = report.state;
    return is_read;
}

bool load_decide(struct routine *routine, struct loading_state *state, enum loading_phase phase)
{
    struct loading_report report = {0};
    state->order.phase = phase;
    bool is_answered = load_ask(routine, 0, COMMAND_ID_LOADSTEP, &state->order, &report);
    *state = report.state;
    return is_answered;
}

/* ---- settling -------------------------------------------------------------------------------- */

static bool has_followed(const struct loading_state *state, const struct loading_order *order)
{
    if (state->order.number != order->number) {
        return state->order.number > order->number;
    }
    return order->phase == LOAD_LOADING ? !loading_is_demoting(state) : !loading_is_closed(state);
}

/* Repeats the order until the group has followed it. */
static bool insist(struct routine *routine, struct group_answer answer, void *context)
{
    const struct loading_order *order = context;
    struct loading_report report;
    routine_renew(routine);
    bool is_good = load_decode_report(routine, answer.value.text, &report);
    while (is_good && !has_followed(&report.state, order)) {
        is_good = (order->phase != LOAD_LOADING || loading_is_flush(order) || order->is_demotion ||
                   loading_report_count(&report) == 0) &&
                  load_pause(routine) &&
                  load_ask(routine, answer.group, COMMAND_ID_LOADSTEP, order, &report);
    }
    return is_good;
}

bool load_tell_groups(struct routine *routine, struct loading_order order, enum loading_phase phase)
{
    order.phase = phase;
    if (!load_send_to_each(routine, COMMAND_ID_LOADSTEP, &order, insist, &order)) {
        return false;
    }
    routine_renew(routine);
    return true;
}

/* Raises the lock delay of the order in the context to what a demoted group needs. */
static void add_lock_delay(void *context, const struct loading_report *report)
{
    struct loading_order *order = context;
    order->lock_delay_ms = MAX(order->lock_delay_ms, report->state.order.lock_delay_ms);
}

static bool close_groups(struct routine *routine, struct loading_state *state)
{
    if (loading_is_flush(&state->order)) {
        return load_tell_groups(routine, state->order, LOAD_LOADING) &&
               load_decide(routine, state, LOAD_REFUSING);
    }
    if (state->order.is_demotion) {
        return load_tell_groups(routine, state->order, LOAD_LOADING) &&
               load_sum_reports(routine, NULL, add_lock_delay, &state->order) &&
               load_decide(routine, state, LOAD_LOADING);
    }
    if (!libraries_read(routine)) {
        return false;
    }
    bool is_empty = scripts_of(routine)->libraries.names.count == 0 &&
                    load_tell_groups(routine, state->order, LOAD_LOADING);
    bool loads = is_empty && !bytes_equal_text(loading_id(&state->order), LOAD_ID_AWAITED);
    state->order.is_awaited = state->order.is_awaited && is_empty;
    return routine->out.size == 0 &&
           load_decide(routine, state, loads ? LOAD_LOADING : LOAD_REFUSING);
}

bool load_install_users(struct routine *routine)
{
    struct buf stored = buf_empty(BUF_UNBOUNDED);
    struct bytes field[2] = {bytes_of_text(STAGED_FIELD)};
    if (!routine_ask_metadata(routine, COMMAND_ID_HGET, STAGED_KEY, field)) {
        return false;
    }
    buf_append_bytes(&stored, routine->call.value.text);
    bool is_done = stored.size == 0 || (users_restore(routine, buf_bytes(&stored)) &&
                                        routine_sleep(routine, ACL_LEASE_MS));
    buf_deinit(&stored);
    return is_done;
}

/* The keys go before the libraries, because on full disks only that makes room. */
static bool open_groups(struct routine *routine,
                        struct loading_state *state,
                        enum loading_phase phase)
{
    bool empties = state->order.phase == LOAD_ABORTING || loading_is_flush(&state->order);
    bool may_have_staged = !loading_can_be_undone(&state->order);
    return load_tell_groups(routine, state->order, phase) &&
           (!empties ||
            (libraries_flush(routine) && search_catalog_replace(routine, (struct bytes){0}))) &&
           (!may_have_staged ||
            routine_ask_metadata(routine, COMMAND_ID_DEL, STAGED_KEY, (struct bytes[2]){{0}})) &&
           load_decide(routine, state, phase);
}

/* A restored cluster equals a backup now. Without that time, no alert would miss the next one. */
static bool expect_backups(struct routine *routine, const struct loading_order *order)
{
    return *routine->all->level < LEVEL_SWITCHOVER || !loading_is_restore(order) ||
           order->is_demotion || backups_note_time(routine);
}

static bool finish_phase(struct routine *routine, struct loading_state *state)
{
    enum loading_phase phase = state->order.phase;
    if (phase == LOAD_CLOSING) {
        return close_groups(routine, state);
    }
    if (phase == LOAD_LOADING) {
        return standby_finish_delta(routine, state);
    }
    if (phase == LOAD_ENDING) {
        return load_install_users(routine) && expect_backups(routine, &state->order) &&
               open_groups(routine, state, LOAD_ENDED);
    }
    return open_groups(routine, state, LOAD_ABORTED);
}

bool load_settle(struct routine *routine, struct loading_state *state)
{
    uint16_t own_pass = routine->pass;
    bool is_good = true;
    while (is_good && loading_is_unsettled(state)) {
        routine->pass = loading_settler_pass(state);
        routine_renew(routine);
        is_good = finish_phase(routine, state) ||
                  (load_read_state(routine, state) && loading_settler_pass(state) != routine->pass);
        if (is_good) {
            buf_clear(&routine->out, 0);
        }
    }
    routine->pass = own_pass;
    if (!is_good && reply_kind_of(buf_bytes(&routine->out)) == REPLY_TRANSIENT) {
        return routine_fail(routine,
                            "UNKNOWNRESULT a group is down; the load goes on when it is back");
    }
    /* The keys of an abort are gone by then, but their space takes a while to come back. */
    if (!is_good && reply_kind_of(buf_bytes(&routine->out)) == REPLY_NO_SPACE) {
        return routine_fail(routine,
                            "UNKNOWNRESULT the disks are full; this goes on when there is room");
    }
    return is_good;
}

bool load_read_settled(struct routine *routine, struct loading_state *out_state)
{
    return load_read_state(routine, out_state) && load_settle(routine, out_state);
}

static void run_helper(struct routine *routine)
{
    struct loading_state state;
    if (load_read_settled(routine, &state)) {
        standby_yield_to_split(routine, &state);
    }
}

void load_settle_soon(struct gateway_backups *g)
{
    uint64_t delay_ms = env_patience_ms(g->routines->env, HELP_PAUSE_MS, HELP_PAUSE_TRIPS);
    routine_start_once(g->routines, &g->settles_load, run_helper, delay_ms);
}
