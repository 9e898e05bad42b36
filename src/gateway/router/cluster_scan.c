/*
 * KEYS and RANDOMKEY run as a series of SCANs, in the order of slots. Each step is an ordinary
 * read at the head of its pipeline, so later commands wait for the last step (ROUTER-1). The keys
 * of one slot are counted or listed in the same way.
 *
 * So runs a client's SCAN, until its COUNT is used up. It has a cursor to offer, so it also ends at
 * a group that is in trouble, and only the next call fails.
 */
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "gateway/router/internal.h"
#include "model/data/slot.h"

/* Deleted or uncached rows may cut so many steps short before a step's worth of COUNT is gone. */
#define SHORT_STEPS 4u

static bool has_cursor(const struct router_request *request)
{
    return request->command->policy == COMMAND_BY_CURSOR;
}

static bool wants_all(const struct router_request *request)
{
    return request->command->merge == COMMAND_MERGE_ARRAY; /* true for KEYS, false for RANDOMKEY */
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* Steps within one slot double, as most slots are small and the keys behind them are of no use. */
static unsigned step_keys(const struct router_request *request,
                          const struct cluster_scan *cluster_scan)
{
    if (has_cursor(request)) {
        return (unsigned)MIN(cluster_scan->count_max - cluster_scan->spent, SCAN_KEYS_MAX);
    }
    size_t keys = ROUTER_RANDOM_KEYS + cluster_scan->count;
    return wants_all(request) || keys > ROUTER_CLUSTER_SCAN_KEYS ? ROUTER_CLUSTER_SCAN_KEYS
                                                                 : (unsigned)keys;
}

/* Makes the next SCAN the request's subrequest. */
static void create_step(struct router *r,
                        struct router_request *request,
                        struct cluster_scan *cluster_scan)
{
    cluster_scan->cursor = router_scan_place(cluster_scan, cluster_scan->cursor);
    router_scan_step(r, request, cluster_scan, step_keys(request, cluster_scan));
}

/* Reads the arguments of SCAN. Returns an error or NULL. */
static const char *read_options(const struct router_request *request, struct cluster_scan *scan)
{
    struct command_call call = {.command = request->command,
                                .args = request->args,
                                .arg_count = request->arg_count};
    struct scan_options o;
    const char *error = scan_options_read(&call, &o);
    if (error == NULL) {
        scan->cursor = o.cursor;
        scan->count_max = (uint64_t)o.count;
        scan->has_pattern = o.has_pattern;
        scan->has_type = o.has_type;
        o.type.size = MIN(o.type.size, LIMIT_PATTERN_BYTES); /* No type has so long a name. */
        buf_append_bytes(&scan->pattern, o.pattern);
        buf_append_bytes(&scan->type, o.type);
    }
    return error;
}

/* Reads the arguments of COUNTKEYSINSLOT or GETKEYSINSLOT. Returns an error or NULL. */
static const char *choose_slot(const struct router_request *request,
                               struct cluster_scan *cluster_scan)
{
    bool lists = request->command->form == SCAN_FORM_SLOT_KEYS;
    int64_t slot = 0;
    int64_t count = INT64_MAX;
    if (!bytes_to_i64(request->args[2], &slot) ||
        (lists && !bytes_to_i64(request->args[3], &count))) {
        return ERROR_NOT_AN_INTEGER;
    }
    if (slot < 0 || slot >= SLOT_COUNT || count < 0) {
        return lists ? "ERR Invalid slot or number of keys" : "ERR Invalid slot";
    }
    cluster_scan->count_max = (uint64_t)count;
    cluster_scan->only = mem_alloc_zero(sizeof *cluster_scan->only);
    slot_set_add(cluster_scan->only, (struct slot_range){(uint16_t)slot, (uint16_t)(slot + 1)});
    return NULL;
}

void router_cluster_scan_begin(struct router *r, struct router_request *request)
{
    struct cluster_scan *cluster_scan = mem_alloc_zero(sizeof *cluster_scan);
    buf_init(&cluster_scan->keys, BUF_UNBOUNDED); /* take_keys bounds it */
    buf_init(&cluster_scan->pattern, LIMIT_VALUE_BYTES);
    buf_init(&cluster_scan->type, LIMIT_PATTERN_BYTES);
    if (has_cursor(request) || request->command->form != SCAN_FORM_DATABASE) {
        const char *error = has_cursor(request) ? read_options(request, cluster_scan)
                                                : choose_slot(request, cluster_scan);
        if (error != NULL) {
            router_cluster_scan_destroy(cluster_scan);
            resp_write_error(request->reply, error);
            return;
        }
    } else if (wants_all(request)) {
        cluster_scan->has_pattern = true;
        buf_append_bytes(&cluster_scan->pattern, request->args[1]);
    } else {
        uint64_t random = env_random(r->env);
        uint64_t slot = (random >> SCAN_CURSOR_SLOT_SHIFT) % SLOT_COUNT;
        cluster_scan->begin = slot << SCAN_CURSOR_SLOT_SHIFT | (uint32_t)random;
        cluster_scan->cursor = cluster_scan->begin;
    }
    if (cluster_scan->only == NULL && request->only != NULL) {
        cluster_scan->only = mem_alloc(sizeof *cluster_scan->only);
        *cluster_scan->only = *request->only;
    }
    cluster_scan->parts_max = ROUTER_SCAN_PARTS_MAX;
    request->memory = NULL; /* No step may take it over. */
    create_step(r, request, cluster_scan);
}

void router_cluster_scan_destroy(struct cluster_scan *cluster_scan)
{
    if (cluster_scan != NULL) {
        buf_deinit(&cluster_scan->keys);
        buf_deinit(&cluster_scan->pattern);
        buf_deinit(&cluster_scan->type);
        mem_free(cluster_scan->only);
        mem_free(cluster_scan);
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

/* Returns true if KEYS needs another step. */
static bool take_keys(struct router_request *request,
                      struct cluster_scan *cluster_scan,
                      const struct scan_step *step)
{
    buf_append_bytes(&cluster_scan->keys, step->keys);
    cluster_scan->count += step->count;
    cluster_scan->cursor = step->cursor;
    /* RESP framing counts too, because with many short keys it can outweigh the keys. */
    if (cluster_scan->keys.size > LIMIT_REPLY_VALUES_BYTES) {
        router_write_too_large(request->reply);
        return false;
    }
    if (step->cursor != 0) {
        return true;
    }
    resp_write_array(request->reply, cluster_scan->count);
    buf_append_bytes(request->reply, buf_bytes(&cluster_scan->keys));
    return false;
}

/* Works like take_keys for one slot, whose keys come first in the step. */
static bool take_slot(struct router_request *request,
                      struct cluster_scan *cluster_scan,
                      const struct scan_step *step)
{
    struct scan_step own = {.cursor = step->cursor, .keys = {.data = step->keys.data}};
    struct bytes rest = step->keys;
    struct resp_value key;
    ensure(cluster_scan->only != NULL);
    while (own.count < step->count) {
        if (cluster_scan->count + own.count == cluster_scan->count_max ||
            resp_value_read(&rest, &key) != STATUS_OK || key.type != RESP_TYPE_BULK ||
            !slot_set_has(cluster_scan->only, slot_of_key(key.text))) {
            own.cursor = 0;
            break;
        }
        own.count++;
        own.keys.size = step->keys.size - rest.size;
    }
    if (request->command->form == SCAN_FORM_SLOT_KEYS) {
        return take_keys(request, cluster_scan, &own);
    }
    cluster_scan->count += own.count;
    cluster_scan->cursor = own.cursor;
    if (own.cursor == 0) {
        resp_write_integer(request->reply, (int64_t)cluster_scan->count);
    }
    return own.cursor != 0;
}

/* Returns true if RANDOMKEY needs another step: it has found no key and not come full circle. */
static bool take_one(struct router *r,
                     struct router_request *request,
                     struct cluster_scan *cluster_scan,
                     const struct scan_step *step)
{
    uint64_t at = step->count > 0 ? env_random(r->env) % step->count : 0;
    if (router_pick_value(step->keys, &at, request->reply)) {
        return false;
    }
    bool is_end = step->cursor == 0;
    bool is_around = cluster_scan->has_wrapped && (is_end || step->cursor > cluster_scan->begin);
    if (is_around || (is_end && cluster_scan->begin == 0)) {
        resp_write_null(request->reply, request->resp);
        return false;
    }
    cluster_scan->has_wrapped = cluster_scan->has_wrapped || is_end;
    cluster_scan->cursor = step->cursor;
    return true;
}

/* A group does not say how many keys a filter has dropped, but stops early only at its COUNT. */
static uint64_t cost_of(const struct router_subrequest *t, const struct scan_step *step)
{
    const struct cluster_scan *scan = t->cluster_scan;
    if (router_is_first_place(t->router, step->cursor) ||
        router_scan_place(scan, step->cursor) != step->cursor) {
        return step->count;
    }
    uint64_t least =
        scan->has_pattern || scan->has_type ? t->scan_keys : t->scan_keys / SHORT_STEPS + 1;
    return MAX(step->count, least);
}

/* A node without a replica of the group knows no leader before it has asked. */
static bool may_answer_soon(struct router *r, uint32_t group)
{
    struct route *route = &r->routes[group];
    return router_is_heard(r, group) ||
           (router_leader_of(r, group) == 0 && list_is_empty(&route->waiting) &&
            router_target_of(r, route) != 0 && router_hears(r, router_target_of(r, route)));
}

static void write_page(struct router_request *request, const struct cluster_scan *scan)
{
    scan_write_header(request->reply, scan->cursor, scan->count);
    buf_append_bytes(request->reply, buf_bytes(&scan->keys));
}

/* Returns true if a client's SCAN takes another step. */
static bool take_page(struct router_subrequest *t, const struct scan_step *step)
{
    struct cluster_scan *scan = t->cluster_scan;
    buf_append_bytes(&scan->keys, step->keys);
    scan->count += step->count;
    scan->spent += cost_of(t, step);
    scan->cursor = step->cursor != 0 ? router_scan_place(scan, step->cursor) : 0;
    scan->has_advanced = true;
    if (scan->cursor != 0 && scan->spent < scan->count_max && scan->keys.size < SCAN_REPLY_BYTES &&
        may_answer_soon(t->router, router_group_of_cursor(t->router, scan->cursor))) {
        reached("router: a SCAN takes a further step");
        return true;
    }
    write_page(t->request, scan);
    return false;
}

bool router_cluster_scan_cut_short(struct router_request *request)
{
    struct router_subrequest *t = request->subrequest;
    if (t->next_part != NULL) {
        router_scan_join(t);
    }
    t->cluster_scan->count_max = 0;
    if (t->scan_keys > 0) {
        return !router_cluster_scan_goes_on(request);
    }
    if (t->cluster_scan->has_advanced) {
        write_page(request, t->cluster_scan);
    }
    return t->cluster_scan->has_advanced;
}

bool router_cluster_scan_goes_on(struct router_request *request)
{
    struct router_subrequest *t = request->subrequest;
    struct router *r = t->router;
    struct bytes reply = buf_bytes(&t->reply);
    struct scan_step step = {0};
    if (reply_is_error(reply) && t->cluster_scan->has_advanced) {
        write_page(request, t->cluster_scan);
        return false;
    }
    if (reply_is_error(reply)) {
        buf_append_bytes(request->reply, reply);
        return false;
    }
    if (!router_read_scan(reply, t->cluster_scan->cursor, &step) ||
        scan_cursor_slot(step.cursor) >= SLOT_COUNT) {
        router_write_unexpected(request->reply);
        return false;
    }
    if (scan_cursor_slot(router_scan_place(t->cluster_scan, step.cursor)) >= SLOT_COUNT) {
        step.cursor = 0;
    }
    struct buf own = buf_empty(BUF_UNBOUNDED);
    if (t->cluster_scan->only != NULL) {
        router_narrow_scan(&step, t->cluster_scan->only, &own);
    }
    bool goes_on = false;
    if (has_cursor(request)) {
        goes_on = take_page(t, &step);
    } else if (request->command->form != SCAN_FORM_DATABASE) {
        goes_on = take_slot(request, t->cluster_scan, &step);
    } else if (wants_all(request)) {
        goes_on = take_keys(request, t->cluster_scan, &step);
    } else {
        goes_on = take_one(r, request, t->cluster_scan, &step);
    }
    buf_deinit(&own);
    if (goes_on) {
        struct cluster_scan *cluster_scan = t->cluster_scan;
        t->cluster_scan = NULL;
        create_step(r, request, cluster_scan);
        router_subrequest_release(t);
    }
    return goes_on;
}
