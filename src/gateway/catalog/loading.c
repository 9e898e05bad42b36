/*
 * This file carries out DOUGONG LOAD. A command only has the metadata group decide on a phase
 * (format/loading.h). All that follows from there is `settle`, which any number of nodes may run at
 * once, and which the leader of the metadata group runs if the first has died (LOAD-3).
 */
#include "format/loading.h"

#include <inttypes.h>

#include "acl/restored.h"
#include "base/level.h"
#include "gateway/catalog/internal.h"
#include "protocol/error_texts.h"

/* In this hash of the metadata group, the users of a backup wait for the end of its load. */
#define STAGED_KEY "load"
#define STAGED_FIELD "users"
#define RETRY_PAUSE_MS 10u
#define CLOSER_PAUSE_MS 200u
/* The gateway that has begun a phase has this long before another node helps it. */
#define HELP_PAUSE_MS 1000u

static uint32_t group_count(const struct catalog_job *job)
{
    return router_slots(job->catalog->options.router)->group_count;
}

static bool pause_for_retry(struct catalog_job *job)
{
    if (!job_has_time(job)) {
        return job_fail(job, "UNKNOWNRESULT the groups have not followed in time; repeat this");
    }
    return job_sleep(job, RETRY_PAUSE_MS);
}

/*
 * A split that is new to this node is in its table afterwards. So a loop up to group_count misses
 * no child: a later one inherits.
 */
static bool send_order(struct catalog_job *job,
                       uint32_t group,
                       enum command_id id,
                       const struct loading_order *order)
{
    struct call_request request = {.group = group, .id = id};
    buf_clear(&job->answer, SIZE_MAX);
    loading_order_append(&job->answer, order != NULL ? order : &(struct loading_order){0});
    request.args[0] = buf_bytes(&job->answer);
    while (!job_ask_group(job, &request)) {
        if (job->catalog->is_stopped || job->call.outcome != REPLY_MOVED) {
            return false;
        }
    }
    return true;
}

/* Sends a group LOADSTEP, or LOADLOOK, which leaves the order undone. */
static bool ask(struct catalog_job *job,
                uint32_t group,
                enum command_id id,
                const struct loading_order *order,
                struct loading_report *out_report)
{
    if (!send_order(job, group, id, order)) {
        return false;
    }
    struct decoder d = decoder_of(job->call.value.text);
    loading_report_decode(&d, out_report);
    return decoder_is_done(&d) || job_fail(job, "ERR the answer of a group makes no sense");
}

bool job_read_facts(struct catalog_job *job, uint32_t group, struct loading_facts *out_facts)
{
    ensure(*job->catalog->options.level >= LEVEL_RESTORED_SETTINGS);
    if (!send_order(job, group, COMMAND_ID_LOADFACTS, NULL)) {
        return false;
    }
    struct decoder d = decoder_of(job->call.value.text);
    loading_facts_decode(&d, out_facts);
    return decoder_is_done(&d) || job_fail(job, "ERR the answer of a group makes no sense");
}

static bool read_state(struct catalog_job *job, struct loading_state *out_state)
{
    struct loading_report report = {0};
    bool is_read = ask(job, 0, COMMAND_ID_LOADLOOK, NULL, &report);
    *out_state = report.state;
    return is_read;
}

/* Proposes a phase. The state is then that of the metadata group, where another may have won. */
static bool decide(struct catalog_job *job, struct loading_state *state, enum loading_phase phase)
{
    struct loading_report report = {0};
    state->order.phase = phase;
    bool is_answered = ask(job, 0, COMMAND_ID_LOADSTEP, &state->order, &report);
    *state = report.state;
    return is_answered;
}

/* ---- settling -------------------------------------------------------------------------------- */

static bool has_followed(const struct loading_state *state, const struct loading_order *order)
{
    if (state->order.number != order->number) {
        return state->order.number > order->number;
    }
    return order->phase == LOAD_LOADING || !loading_is_closed(state);
}

/* Returns false without a reply if a group cannot close because it is not empty. */
static bool tell_groups(struct catalog_job *job,
                        struct loading_order order,
                        enum loading_phase phase)
{
    struct loading_report report;
    order.phase = phase;
    job_renew(job);
    for (uint32_t group = 1; group <= group_count(job);) {
        if (!ask(job, group, COMMAND_ID_LOADSTEP, &order, &report)) {
            return false;
        }
        if (has_followed(&report.state, &order)) {
            job_renew(job);
            group++;
        } else if ((phase == LOAD_LOADING && loading_report_count(&report) > 0) ||
                   !pause_for_retry(job)) {
            return false;
        }
    }
    return true;
}

static bool close_groups(struct catalog_job *job, struct loading_state *state)
{
    if (!job_read_libraries(job)) {
        return false;
    }
    bool is_empty =
        job->catalog->libraries.names.count == 0 && tell_groups(job, state->order, LOAD_LOADING);
    bool loads = is_empty && !bytes_equal_text(loading_id(&state->order), LOAD_ID_AWAITED);
    state->order.is_awaited = state->order.is_awaited && is_empty;
    return job->out.size == 0 && decide(job, state, loads ? LOAD_LOADING : LOAD_REFUSING);
}

/* No group opens while a node may still trust its copy of the earlier users (LOAD-8). */
static bool install_users(struct catalog_job *job)
{
    struct buf stored;
    struct bytes field[2] = {bytes_of_text(STAGED_FIELD)};
    if (!job_ask_metadata(job, COMMAND_ID_HGET, STAGED_KEY, field)) {
        return false;
    }
    buf_init(&stored, SIZE_MAX / 2);
    buf_append_bytes(&stored, job->call.value.text);
    bool is_done = stored.size == 0 ||
                   (job_restore_users(job, buf_bytes(&stored)) && job_sleep(job, ACL_LEASE_MS));
    buf_deinit(&stored);
    return is_done;
}

/* The keys go before the libraries, because on full disks only that makes room. */
static bool open_groups(struct catalog_job *job,
                        struct loading_state *state,
                        enum loading_phase phase)
{
    return tell_groups(job, state->order, phase) &&
           (state->order.phase != LOAD_ABORTING || job_flush_libraries(job)) &&
           job_ask_metadata(job, COMMAND_ID_DEL, STAGED_KEY, (struct bytes[2]){{0}}) &&
           decide(job, state, phase);
}

static bool finish_phase(struct catalog_job *job, struct loading_state *state)
{
    enum loading_phase phase = state->order.phase;
    if (phase == LOAD_CLOSING) {
        return close_groups(job, state);
    }
    if (phase == LOAD_ENDING) {
        return install_users(job) && open_groups(job, state, LOAD_ENDED);
    }
    return open_groups(job, state, LOAD_ABORTED);
}

/* Goes on until the cluster loads or is open. A job that another has overtaken loses its pass. */
static bool settle(struct catalog_job *job, struct loading_state *state)
{
    uint16_t own_pass = job->pass;
    bool is_good = true;
    while (is_good && loading_is_unsettled(state)) {
        job->pass = loading_pass(state);
        job_renew(job);
        is_good = finish_phase(job, state) ||
                  (read_state(job, state) && loading_pass(state) != job->pass);
        if (is_good) {
            buf_clear(&job->out, 0);
        }
    }
    job->pass = own_pass;
    if (!is_good && reply_kind_of(buf_bytes(&job->out)) == REPLY_TRANSIENT) {
        return job_fail(job, "UNKNOWNRESULT a group is down; the load goes on when it is back");
    }
    /* The keys of an abort are gone by then, but their space takes a while to come back. */
    if (!is_good && reply_kind_of(buf_bytes(&job->out)) == REPLY_NO_SPACE) {
        return job_fail(job, "UNKNOWNRESULT the disks are full; this goes on when there is room");
    }
    return is_good;
}

static bool read_settled(struct catalog_job *job, struct loading_state *out_state)
{
    return read_state(job, out_state) && settle(job, out_state);
}

static void run_helper(struct catalog_job *job)
{
    struct loading_state state;
    (void)read_settled(job, &state);
    job->catalog->settles_load = false;
}

void catalog_settle_load(struct catalog *c)
{
    if (!c->settles_load && !c->is_stopped) {
        c->settles_load = true;
        env_timer_start(c->options.env, &job_create(c, run_helper)->timer, HELP_PAUSE_MS);
    }
}

/* ---- awaiting a restore ---------------------------------------------------------------------- */

/* Any floor makes the load take ZooKeeper's tree into account (LOAD-10). */
static bool set_awaited(struct catalog_job *job, struct loading_state *state, bool is_awaited)
{
    state->order = (struct loading_order){
        .floor = 1,
        .number = state->order.number + 1,
        .is_awaited = is_awaited,
        .id_size = sizeof LOAD_ID_AWAITED - 1,
        .id = LOAD_ID_AWAITED,
    };
    return decide(job, state, LOAD_CLOSING) && settle(job, state);
}

/* Being empty is not enough, because a cluster that serves only locks or a cache often is. */
static bool close_if_new(struct catalog_job *job)
{
    struct loading_facts facts = {0};
    struct loading_state state;
    for (uint32_t group = 1; group <= group_count(job) && !facts.is_used; group++) {
        if (!job_read_facts(job, group, &facts)) {
            return false;
        }
    }
    /* This comes second, because another node's closing also makes the groups look used. */
    return read_settled(job, &state) &&
           (facts.is_used || state.order.number > 0 || set_awaited(job, &state, true));
}

static void run_closer(struct catalog_job *job)
{
    struct catalog *c = job->catalog;
    c->has_closed_if_new = close_if_new(job);
    if (!c->has_closed_if_new && !c->is_stopped && !job_sleep(job, CLOSER_PAUSE_MS)) {
        return;
    }
    c->has_closer = false;
}

bool catalog_close_if_new(struct catalog *c)
{
    if (!c->has_closed_if_new && !c->has_closer && !c->is_stopped) {
        c->has_closer = true;
        env_timer_start(c->options.env, &job_create(c, run_closer)->timer, 0);
    }
    return c->has_closed_if_new;
}

/* OPEN */
static void stop_awaiting(struct catalog_job *job)
{
    struct loading_state state;
    if (!read_settled(job, &state) ||
        (loading_awaits(&state) && !set_awaited(job, &state, false))) {
        return;
    }
    if (loading_shuts_out(&state)) {
        resp_write_error(&job->out,
                         "ERR a load is under way; finish it, or first give it up with "
                         "`dougong restore --abort`");
    } else {
        resp_write_simple(&job->out, "OK");
    }
}

/* ---- the commands ---------------------------------------------------------------------------- */

static bool is_named(const struct catalog_job *job, const struct loading_state *state)
{
    return job->arg_count == 3 || bytes_equal(job->args[3], loading_id(&state->order));
}

/* An argument that is left out is 0. */
static bool read_number(struct catalog_job *job, size_t arg, uint64_t most, uint64_t *out_number)
{
    int64_t number = 0;
    bool is_good = arg >= job->arg_count || bytes_to_i64(job->args[arg], &number);
    *out_number = (uint64_t)number;
    return (is_good && *out_number <= most) ||
           job_fail(job, "ERR value is not an integer or out of range");
}

/*
 * A cluster that serves is thus refused without closing any group. If another load has begun
 * meanwhile, what the groups hold may be its own, and the metadata group will tell.
 */
static bool looks_empty(struct catalog_job *job,
                        const struct loading_state *state,
                        const struct loading_order *order)
{
    struct loading_report report;
    struct loading_state now;
    if (!job_read_libraries(job)) {
        return false;
    }
    const char *found = job->catalog->libraries.names.count > 0 ? "functions" : NULL;
    for (uint32_t group = 1; group <= group_count(job) && found == NULL; group++) {
        if (!ask(job, group, COMMAND_ID_LOADLOOK, order, &report)) {
            return false;
        }
        if (report.keys[DATABASE_ZNODES] > 0) {
            found = loading_is_restore(order) ? "znodes" : "an unfinished import from ZooKeeper";
        } else if (loading_report_count(&report) > report.leases + report.keys[DATABASE_MARKS]) {
            found = "keys";
        } else if (loading_report_count(&report) > 0) {
            found = report.leases > 0 ? "named locks" : "marks of FENCEMIN";
        }
    }
    if (found != NULL && !read_state(job, &now)) {
        return false;
    }
    if (found == NULL || now.order.number != state->order.number) {
        return true;
    }
    if (state->order.phase == LOAD_ENDED && is_named(job, state)) {
        return job_fail(job, "LOADED the cluster is not empty: this load has ended already");
    }
    resp_write_errorf(&job->out, "NOTEMPTY the cluster is not empty: it has %s", found);
    return false;
}

/* BEGIN id [floor time] */
static void begin(struct catalog_job *job)
{
    struct loading_order order = {.phase = LOAD_LOADING};
    struct loading_state state;
    if (!read_number(job, 4, LOAD_FLOOR_MAX, &order.floor) ||
        !read_number(job, 5, LOAD_TIME_MS_MAX, &order.time_ms) || !read_settled(job, &state)) {
        return;
    }
    order.id_size = (uint8_t)bytes_copy(order.id, job->args[3]).size;
    if (!loading_is_closed(&state)) {
        order.number = state.order.number + 1;
        order.is_awaited = loading_awaits(&state);
        if (!looks_empty(job, &state, &order)) {
            return;
        }
        state.order = order;
        if (!decide(job, &state, LOAD_CLOSING) || !settle(job, &state)) {
            return;
        }
    }
    if (!loading_is_closed(&state)) {
        resp_write_error(&job->out, "NOTEMPTY the cluster is not empty: a client has just written");
    } else if (!is_named(job, &state)) {
        resp_write_errorf(&job->out,
                          "NOTEMPTY the cluster is loading '%.*s'; finish that, or give it up with "
                          "`dougong restore --abort`",
                          (int)state.order.id_size,
                          (const char *)state.order.id);
    } else {
        job->pass = loading_pass(&state);
        resp_write_simple(&job->out, "OK");
    }
}

/* A tool checks beforehand, but a followed source grows, and the limit may change (LOAD-11). */
static bool fits_limit(struct catalog_job *job)
{
    struct loading_facts facts;
    if (*job->catalog->options.level < LEVEL_RESTORED_SETTINGS) {
        return true;
    }
    if (!job_read_facts(job, 0, &facts)) {
        return false;
    }
    uint64_t limit = facts.settings.max_bytes;
    uint64_t bytes = 0;
    uint32_t groups = group_count(job);
    for (uint32_t group = 1; group <= groups && limit > 0; group++) {
        if (!job_read_facts(job, group, &facts)) {
            return false;
        }
        bytes += facts.bytes;
    }
    if (groups != group_count(job)) {
        return job_fail(job, "TRYAGAIN a group has just split");
    }
    if (bytes > limit) {
        resp_write_errorf(&job->out,
                          "OOM the load has %" PRIu64 " bytes, and maxmemory is %" PRIu64
                          "; raise that with CONFIG SET before the cluster opens",
                          bytes,
                          limit);
    }
    return bytes <= limit;
}

/* END id [lock delay], and ABORT [id] */
static void conclude(struct catalog_job *job,
                     enum loading_phase decision,
                     enum loading_phase outcome)
{
    struct loading_state state;
    uint64_t delay_ms = 0;
    if (!read_number(job, 4, UINT32_MAX, &delay_ms) || !read_settled(job, &state)) {
        return;
    }
    state.order.lock_delay_ms = (uint32_t)delay_ms;
    if (loading_is_closed(&state) && is_named(job, &state) &&
        !((decision != LOAD_ENDING || fits_limit(job)) && decide(job, &state, decision) &&
          settle(job, &state))) {
        return;
    }
    if (state.order.phase == outcome && is_named(job, &state)) {
        job->pass = 0;
        resp_write_simple(&job->out, "OK");
    } else {
        resp_write_error(&job->out, "ERR no such load is under way");
    }
}

/* DELAY ms answers with the longest lock delay that a group has afterwards. */
static void shorten_delay(struct catalog_job *job)
{
    struct loading_state state;
    uint64_t delay_ms = 0;
    int64_t left_ms = 0;
    if (*job->catalog->options.level < LEVEL_RESTORED_SETTINGS) {
        resp_write_errorf(
            &job->out,
            "ERR a lock delay can be shortened once all nodes are upgraded to level %u",
            (unsigned)LEVEL_RESTORED_SETTINGS);
        return;
    }
    if (!read_number(job, 3, UINT32_MAX, &delay_ms) || !read_settled(job, &state)) {
        return;
    }
    /* A script whose FILE is an empty variable must not take this for a restore. */
    if (loading_is_closed(&state) || state.order.number == 0 ||
        (state.order.phase == LOAD_ABORTED && state.locks_from_ms == 0)) {
        resp_write_error(&job->out, "ERR no restore has ended, so there is no lock delay");
        return;
    }
    state.order.lock_delay_ms = (uint32_t)delay_ms;
    /* The metadata group comes last, so that a repetition passes the check above. */
    uint32_t group = 0;
    do {
        group = (group + 1) % (group_count(job) + 1);
        if (!send_order(job, group, COMMAND_ID_LOADDELAY, &state.order)) {
            (void)job_fail(job, "UNKNOWNRESULT a group has not confirmed it; repeat this");
            return;
        }
        if (job->call.value.integer > left_ms) {
            left_ms = job->call.value.integer;
        }
    } while (group != 0);
    resp_write_integer(&job->out, left_ms);
}

/* STATE answers with the reports of all groups, from group 0 on. They have each slot once. */
static void report_all(struct catalog_job *job)
{
    struct loading_report report;
    struct buf reports;
    uint32_t slots = 0;
    uint32_t group = 0;
    buf_init(&reports, SIZE_MAX / 2);
    for (; group <= group_count(job) && ask(job, group, COMMAND_ID_LOADLOOK, NULL, &report);
         group++) {
        loading_report_append(&reports, &report);
        slots += (uint32_t)(report.range.end - report.range.first);
    }
    if (job->out.size == 0 && slots != SLOT_COUNT) {
        resp_write_error(&job->out, "TRYAGAIN a group has just split");
    } else if (job->out.size == 0) {
        resp_write_bulk(&job->out, buf_bytes(&reports));
    }
    buf_deinit(&reports);
}

static bool is_form(const struct catalog_job *job, const char *word, size_t least, size_t most)
{
    return bytes_equal_nocase(job->args[2], word) && job->arg_count >= least &&
           job->arg_count <= most;
}

void catalog_load(struct catalog_job *job)
{
    if (job->arg_count > 3 && !loading_id_is_valid(job->args[3])) {
        resp_write_errorf(&job->out,
                          "ERR the id of a load has 1 to %u printable characters",
                          LOAD_ID_BYTES_MAX);
    } else if (job->arg_count > 3 && bytes_equal_text(job->args[3], LOAD_ID_AWAITED)) {
        resp_write_error(&job->out, "ERR this id is reserved");
    } else if (is_form(job, "open", 3, 3)) {
        stop_awaiting(job);
    } else if (is_form(job, "begin", 4, 6)) {
        begin(job);
    } else if (is_form(job, "end", 4, 5)) {
        conclude(job, LOAD_ENDING, LOAD_ENDED);
    } else if (is_form(job, "abort", 3, 4)) {
        conclude(job, LOAD_ABORTING, LOAD_ABORTED);
    } else if (is_form(job, "delay", 4, 4)) {
        shorten_delay(job);
    } else if (is_form(job, "state", 3, 3)) {
        report_all(job);
    } else {
        resp_write_error(&job->out, ERROR_SYNTAX);
    }
}

/* Users that took effect now could lock the loader out before it has ended its load. */
void catalog_stage_users(struct catalog_job *job)
{
    struct users users = {0};
    struct bytes args[2] = {bytes_of_text(STAGED_FIELD), job_last_arg(job)};
    bool is_good = restored_decode(&users, args[1]);
    users_clear(&users);
    if (!is_good) {
        resp_write_error(&job->out, "ERR the users of the backup make no sense");
    } else if (job_ask_metadata(job, COMMAND_ID_HSET, STAGED_KEY, args)) {
        resp_write_simple(&job->out, "OK");
    }
}
