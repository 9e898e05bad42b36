/*
 * This file carries out DOUGONG RECOVER (src/planning/recovery/README.md). Each call surveys the
 * survivors, and takes the first step of `steps` that is not done. It keeps nothing, so any node
 * can go on.
 */
#include <inttypes.h>

#include "base/config/address.h"
#include "base/mem.h"
#include "base/protocol/error_texts.h"
#include "gateway/backups/backups.h"
#include "gateway/members/members.h"
#include "planning/placement/map_edit.h"
#include "planning/recovery/plan.h"
#include "replication/consensus/replica.h"
#include "security/acl/acl.h"

/* Commands that the lost nodes have seen should time out first, unless that takes longer. */
#define SILENCE_MS_MAX 60000u
#define SILENCE_MS_MIN 3000u

struct recovery {
    struct routine *routine;
    bool accepts_loss;
    struct recovery_order order;
    struct map *map;
    struct survey earlier;
    struct survey survey;
    struct slot_table slots;
    const char *state; /* of the reply */
    struct error why;
};

/* Ends this call in that state. It returns false, like a step that has written an error. */
#define pause_as(r, name, ...)                                                                     \
    ((r)->state = (name), (void)error_set(&(r)->why, STATUS_BUSY, __VA_ARGS__), false)

/* ---- at each survivor ------------------------------------------------------------------------ */

static void run_restater(struct routine *routine)
{
    struct gateway_members *g = members_of(routine);
    routine->pass = LOAD_PASS_OF_NODE;
    routine_restate_series(routine, g->restated, g->restated_version);
    g->restated = NULL;
}

bool members_answer_recovery(void *state, const struct peer_question *q)
{
    struct gateway_members *g = state;
    struct recovery_order order;
    if (g->routines->is_stopped || !recovery_order_read(q->about, &order)) {
        return true;
    }
    struct recovery_report report = {0};
    for (unsigned i = 0; i < RECOVERY_SERIES_COUNT; i++) {
        report.versions[i] = (uint64_t)*g->series[i]->known;
        report.floors[i] = g->series[i]->floor = MAX(g->series[i]->floor, order.floors[i]);
    }
    report.floors[RECOVERY_USERS] =
        MAX(report.floors[RECOVERY_USERS], (uint64_t)g->acl->version_heard);
    if (order.restater == g->routines->node && g->restated == NULL) {
        g->restated = g->series[order.series];
        g->restated_version = (int64_t)order.floors[order.series];
        (void)routine_start(g->routines, run_restater, 0);
    }
    g->recover(g->owner, &order, &report, q->text);
    return true;
}

/* ---- arguments ------------------------------------------------------------------------------- */

static bool is_named(const struct map *map, uint32_t number, struct bytes name)
{
    const struct map_profile *profile = &map_node(map, number)->profile;
    int64_t given = 0;
    return bytes_to_i64(name, &given)
               ? given == number
               : name.size > 0 && (address_is_same(bytes_of_text(profile->peer), name) ||
                                   address_is_same(bytes_of_text(profile->client), name));
}

static bool read_nodes(struct recovery *r, struct bytes list)
{
    do {
        const uint8_t *comma = memchr(list.data, ',', list.size);
        struct bytes name =
            bytes_of(list.data, comma != NULL ? (size_t)(comma - list.data) : list.size);
        bool is_known = false;
        for (uint32_t n = 1; n <= r->map->node_count; n++) {
            if (is_named(r->map, n, name)) {
                is_known = r->order.is_lost[n - 1] = true;
            }
        }
        if (!is_known) {
            return routine_fail(
                r->routine,
                "ERR there is no such node; `dougong nodes` shows their numbers and addresses");
        }
        list = bytes_from(list, MIN(name.size + 1, list.size));
    } while (list.size > 0);
    return !r->order.is_lost[r->routine->all->node - 1] ||
           routine_fail(r->routine, "ERR this node is named as lost, but it is running");
}

static bool read_arguments(struct recovery *r)
{
    const struct routine *routine = r->routine;
    size_t first = bytes_equal_nocase(routine->args[2], "auth") ? 5 : 2;
    const struct bytes *args = routine->args + first;
    int64_t delay_ms = 0;
    int64_t floor = 0;
    r->accepts_loss = bytes_equal_nocase(args[0], "accept-loss");
    if (routine->arg_count != first + 4 ||
        !(r->accepts_loss || bytes_equal_nocase(args[0], "check"))) {
        return routine_fail(r->routine, ERROR_SYNTAX);
    }
    if (!bytes_to_i64(args[2], &delay_ms) || (uint64_t)delay_ms > LIMIT_LEASE_MS ||
        !bytes_to_i64(args[3], &floor) || (uint64_t)floor > RECOVERY_TOKEN_FLOOR_MAX) {
        return routine_fail(r->routine, "ERR the lock delay or the token floor is out of range");
    }
    r->order.lock_delay_ms = (uint32_t)delay_ms;
    r->order.token_floor = (uint64_t)floor;
    if (r->map->epoch == 0) {
        return routine_fail(r->routine, "ERR this node has no map yet; see `dougong rescue`");
    }
    return read_nodes(r, args[1]);
}

/* ---- surveys --------------------------------------------------------------------------------- */

static bool is_survivor(const struct recovery *r, uint32_t number)
{
    return map_has_node(r->map, number) && !r->order.is_lost[number - 1];
}

/* The child of a planned split counts only if the loss may have struck it. */
static uint32_t groups_end(const struct recovery *r)
{
    const struct map_group *plan = map_planned(r->map);
    return r->map->group_count + (plan != NULL && plan->epoch < r->map->recovered ? 1 : 0);
}

static bool send_order(struct recovery *r, struct survey *out)
{
    struct routine *routine = r->routine;
    struct buf order = buf_empty(BUF_UNBOUNDED);
    struct resp_value report;
    recovery_order_append(&order, &r->order);
    bool goes_on = routine_ask_nodes(routine, QUESTION_RECOVER, buf_bytes(&order));
    survey_clear(out);
    for (struct bytes rest = buf_bytes(&routine->out);
         rest.size > 0 && resp_value_read(&rest, &report) == STATUS_OK;) {
        survey_add(out, report.text);
    }
    buf_clear(&routine->out, 0);
    buf_deinit(&order);
    return goes_on || routine_fail(routine, "UNKNOWNRESULT the node stops");
}

static bool take_surveys(struct recovery *r)
{
    uint64_t timeout_ms = router_request_timeout_ms(r->routine->all->router);
    uint64_t silence_ms = MIN(MAX(timeout_ms, SILENCE_MS_MIN), SILENCE_MS_MAX);
    if (!send_order(r, &r->earlier) || !send_order(r, &r->survey)) {
        return false;
    }
    for (uint32_t n = 1; n <= r->map->node_count; n++) {
        const struct recovery_report *report = &r->survey.reports[n - 1];
        if (r->order.is_lost[n - 1] && (report->node != 0 || r->earlier.reports[n - 1].node != 0)) {
            resp_write_errorf(&r->routine->out, "ERR node %" PRIu32 " is not lost: it answers", n);
            return false;
        }
    }
    for (uint32_t n = 1; n <= r->map->node_count; n++) {
        const struct recovery_report *report = &r->survey.reports[n - 1];
        if (!is_survivor(r, n)) {
            continue;
        }
        if (report->node == 0 || r->earlier.reports[n - 1].node == 0) {
            return pause_as(r,
                            "blocked",
                            "node %" PRIu32 " does not answer, or has an older build; start or "
                            "upgrade it, or name it as lost too",
                            n);
        }
        if (report->heard != 0 && report->silent_ms < silence_ms) {
            return pause_as(r,
                            "waiting",
                            "node %" PRIu32 " has not missed node %u for %" PRIu64 " s yet",
                            n,
                            (unsigned)report->heard,
                            silence_ms / 1000);
        }
        if (report->map_epoch > r->map->epoch) {
            return pause_as(r, "waiting", "node %" PRIu32 " has a newer map", n);
        }
    }
    return true;
}

/* ---- steps ----------------------------------------------------------------------------------- */

static bool has_lost_members(const struct recovery *r, enum map_state below)
{
    for (uint32_t n = 1; n <= r->map->node_count; n++) {
        if (r->order.is_lost[n - 1] && map_node(r->map, n)->state < below) {
            return true;
        }
    }
    return false;
}

static bool is_map_stored(const struct recovery *r)
{
    return r->map->recovered != 0 && !has_lost_members(r, MAP_CLOSING);
}

static bool is_stuck(const struct recovery *r, uint32_t group)
{
    return survey_state(&r->earlier, r->map, group) == SURVEY_STUCK &&
           survey_state(&r->survey, r->map, group) == SURVEY_STUCK &&
           survey_is_stable(&r->earlier, &r->survey, group);
}

static bool check_need(struct recovery *r)
{
    bool is_needed = is_map_stored(r);
    for (uint32_t i = 0; i < r->map->node_count; i++) {
        is_needed = is_needed || r->survey.reports[i].has_fence;
    }
    for (uint32_t g = 0; g < groups_end(r); g++) {
        if (survey_state(&r->survey, r->map, g) == SURVEY_STUCK && !is_stuck(r, g)) {
            return pause_as(r, "waiting", "the log of group %" PRIu32 " is still changing", g);
        }
        is_needed = is_needed || is_stuck(r, g);
    }
    if (!is_needed) {
        return routine_fail(r->routine,
                            "ERR no group has lost its majority; `dougong remove` takes a node out "
                            "without any loss");
    }
    if (survey_source(&r->survey, r->map, 0) == NULL) {
        return routine_fail(r->routine,
                            "ERR no survivor has group 0, with the users; see `dougong rescue`");
    }
    return r->accepts_loss || pause_as(r, "checked", "nothing was changed");
}

/* A forced replica writes at once, and then has to take all writes of its group alone. */
static bool check_space(struct recovery *r)
{
    for (uint32_t g = 0; g < groups_end(r); g++) {
        const struct recovery_replica *source = survey_source(&r->survey, r->map, g);
        uint32_t node = source != NULL ? replica_node(source->id) : r->routine->all->node;
        if (is_stuck(r, g) && r->survey.reports[node - 1].is_full) {
            return pause_as(r,
                            "blocked",
                            "the disk of node %" PRIu32 " is full; make room on it",
                            node);
        }
    }
    return true;
}

/* Both surveys must follow the fence, or a lost node could have changed a log after them. */
static bool fence(struct recovery *r)
{
    r->order.fences = true;
    for (const struct recovery_report *at = r->survey.reports; at < r->survey.reports + LIMIT_NODES;
         at++) {
        for (unsigned i = 0; i < RECOVERY_SERIES_COUNT; i++) {
            r->order.floors[i] = MAX(r->order.floors[i], MAX(at->versions[i], at->floors[i]));
        }
    }
    for (uint32_t n = 1; n <= r->map->node_count; n++) {
        if (is_survivor(r, n) && !r->earlier.reports[n - 1].is_fenced) {
            return send_order(r, &r->earlier) &&
                   pause_as(r, "working", "node %" PRIu32 " is shutting the lost nodes out", n);
        }
    }
    return true;
}

static bool force_groups(struct recovery *r, uint32_t end)
{
    struct buf forces = buf_empty(BUF_UNBOUNDED);
    uint32_t unled = end;
    for (uint32_t g = end; g-- > 0;) {
        struct recovery_force force;
        if (is_stuck(r, g) && survey_force(&r->survey, r->map, g, &force)) {
            recovery_force_append(&forces, &force);
        }
        unled = survey_state(&r->survey, r->map, g) != SURVEY_LED ? g : unled;
    }
    r->order.token_floor = MAX(r->order.token_floor, survey_highest_counter(&r->survey));
    r->order.forces = buf_bytes(&forces);
    bool goes_on = forces.size == 0 || send_order(r, &r->earlier);
    r->order.forces = (struct bytes){0};
    buf_deinit(&forces);
    return goes_on &&
           (unled == end || pause_as(r, "working", "group %" PRIu32 " has no leader yet", unled));
}

static bool force_metadata(struct recovery *r)
{
    return force_groups(r, 1);
}

/* The survivors may have a newer map than the log of the metadata group (RECOVER-3). */
static bool store_map(struct recovery *r)
{
    struct routine *routine = r->routine;
    const struct gateway_members *g = members_of(routine);
    struct bytes args[2] = {{0}};
    if (!routine_ask_metadata(routine, COMMAND_ID_GET, MAP_KEY, args)) {
        return false;
    }
    uint32_t stored = map_epoch_of(routine->call.value.text);
    if (is_map_stored(r) && stored >= r->map->epoch) {
        return true;
    }
    if (stored > r->map->epoch) {
        g->map_stored(g->owner, routine->call.value.text);
        return pause_as(r, "working", "the map has changed");
    }
    struct buf text = buf_empty(MAP_TEXT_BYTES_MAX);
    struct map *draft = map_copy(r->map);
    draft->epoch =
        stored + MAP_RECOVERY_EPOCHS * (2 + (draft->epoch - stored) / MAP_RECOVERY_EPOCHS);
    survey_edit_map(&r->survey, r->order.is_lost, routine->all->node, draft);
    map_print(draft, &text);
    args[0] = buf_bytes(&text);
    bool goes_on = routine_ask_metadata(routine, COMMAND_ID_MAPSWAP, MAP_KEY, args);
    if (goes_on && routine->call.value.type == RESP_TYPE_SIMPLE) {
        g->map_stored(g->owner, args[0]);
    }
    map_destroy(draft);
    buf_deinit(&text);
    return goes_on && pause_as(r, "working", "the lost nodes are leaving the map");
}

static bool force_others(struct recovery *r)
{
    for (uint32_t n = 1; n <= r->map->node_count; n++) {
        if (is_survivor(r, n) && r->earlier.reports[n - 1].recovered != r->map->recovered) {
            return pause_as(r, "working", "node %" PRIu32 " is storing the map", n);
        }
    }
    return force_groups(r, groups_end(r));
}

/* The new version is above all that are in use, so each node reads it (RECOVER-7). */
static bool restate(struct recovery *r, enum recovery_series series)
{
    const struct recovery_report *best = r->survey.reports;
    const char *key = members_of(r->routine)->series[series]->key;
    uint64_t *floor = &r->order.floors[series];
    for (const struct recovery_report *at = r->survey.reports; at < r->survey.reports + LIMIT_NODES;
         at++) {
        best = best->node == 0 || at->versions[series] > best->versions[series] ? at : best;
    }
    if (!routine_ask_newest(r->routine, key)) {
        return false;
    }
    if ((uint64_t)r->routine->call.value.integer >= *floor) {
        return true;
    }
    r->order.restater = best->node;
    r->order.series = series;
    *floor = MAX(*floor, best->versions[series] + 1);
    return send_order(r, &r->earlier) &&
           pause_as(r, "working", "the %s are being stored anew", key);
}

static bool restate_all(struct recovery *r)
{
    return restate(r, RECOVERY_USERS) && restate(r, RECOVERY_LIBRARIES);
}

static bool finish(struct recovery *r)
{
    bool is_closed = false;
    if (!load_align_groups(r->routine, r->order.lock_delay_ms, &is_closed)) {
        return false;
    }
    if (has_lost_members(r, MAP_GONE)) {
        return pause_as(r, "working", "the transactions of the lost nodes are being settled");
    }
    return is_closed ? pause_as(r,
                                "done",
                                "the cluster is closed for a restore or an import; repeat that, or "
                                "see `dougong doctor`")
                     : pause_as(r, "done", "all keys are served");
}

/* Each returns true if it has nothing left to do. */
static bool (*const steps[])(struct recovery *r) = {
    read_arguments,
    take_surveys,
    check_need,
    check_space,
    fence,
    force_metadata,
    store_map,
    force_others,
    restate_all,
    finish,
};

/* ---- the reply ------------------------------------------------------------------------------- */

static void write_group(const struct recovery *r, uint32_t group, struct buf *out)
{
    static const struct recovery_replica none;
    const struct recovery_replica *source = survey_source(&r->survey, r->map, group);
    source = source != NULL ? source : &none;
    resp_write_map(out, r->routine->resp, 7);
    resp_field_count(out, "group", group);
    resp_field_count(out, "slot_first", r->slots.ranges[group].first);
    resp_field_count(out, "slot_end", r->slots.ranges[group].end);
    resp_field_count(out, "node", replica_node(source->id));
    resp_field_count(out, "entry", source->last_index);
    resp_field_count(out, "time_ms", source->last_ms);
    resp_field_count(out, "open_transactions", source->prepared);
}

/* The tool goes on with these numbers, because a stand-in may soon have a lost node's address. */
static void write_nodes(const struct recovery *r, struct buf *out)
{
    struct buf list = buf_empty(BUF_UNBOUNDED);
    for (uint32_t n = 1; n <= r->map->node_count; n++) {
        if (r->order.is_lost[n - 1]) {
            buf_printf(&list, "%s%" PRIu32, list.size > 0 ? "," : "", n);
        }
    }
    resp_write_bulk_text(out, "nodes");
    resp_write_bulk(out, buf_bytes(&list));
    buf_deinit(&list);
}

static void write_reply(struct recovery *r, struct buf *out)
{
    struct buf groups = buf_empty(BUF_UNBOUNDED);
    uint32_t count = 0;
    if (map_planned(r->map) != NULL &&
        survey_state(&r->survey, r->map, r->map->group_count) != SURVEY_UNBORN) {
        map_end_split(r->map, true); /* The child has taken writes that its parent lacks. */
    }
    map_slots(r->map, &r->slots);
    for (uint32_t g = 0; g < r->map->group_count && strcmp(r->state, "checked") == 0; g++) {
        if (survey_state(&r->survey, r->map, g) >= SURVEY_UNBORN) {
            write_group(r, g, &groups);
            count++;
        }
    }
    resp_write_map(out, r->routine->resp, 4);
    resp_field_text(out, "state", r->state);
    resp_field_text(out, "reason", r->why.text);
    write_nodes(r, out);
    resp_write_bulk_text(out, "groups");
    resp_write_array(out, count);
    buf_append_bytes(out, buf_bytes(&groups));
    buf_deinit(&groups);
}

void members_recover(struct routine *routine)
{
    struct recovery *r = mem_alloc_zero(sizeof *r);
    r->routine = routine;
    r->map = map_copy(*members_of(routine)->map);
    for (size_t i = 0; i < COUNT_OF(steps) && steps[i](r); i++) {
    }
    if (r->state != NULL) {
        write_reply(r, &routine->out);
    }
    survey_clear(&r->earlier);
    survey_clear(&r->survey);
    map_destroy(r->map);
    mem_free(r);
}
