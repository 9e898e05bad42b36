/*
 * KEYS and RANDOMKEY run as a series of SCANs, one group after another. Each step is an ordinary
 * read at the head of its stream, so later commands wait for the last step (ROUTER-1).
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "data/slot.h"
#include "gateway/router/internal.h"
#include "protocol/resp_reply.h"
#include "protocol/resp_writer.h"

#define NUMBER_TEXT_BYTES 24u
#define SCAN_ARGS_MAX 5u

static bool wants_all(const struct router_request *request)
{
    return request->command->merge == COMMAND_MERGE_ARRAY; /* true for KEYS, false for RANDOMKEY */
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* Makes the next SCAN the request's task. */
static void create_step(struct router *r,
                        struct router_request *request,
                        struct cluster_scan *cluster_scan)
{
    char cursor[NUMBER_TEXT_BYTES];
    char count[NUMBER_TEXT_BYTES];
    bool is_all = wants_all(request);
    uint32_t group = router_group_of_cursor(r, cluster_scan->cursor);
    (void)snprintf(cursor, sizeof cursor, "%" PRIu64, cluster_scan->cursor);
    (void)
        snprintf(count, sizeof count, "%u", is_all ? ROUTER_CLUSTER_SCAN_KEYS : ROUTER_RANDOM_KEYS);
    struct bytes args[SCAN_ARGS_MAX] = {
        bytes_of_text(cursor),
        bytes_of_text("COUNT"),
        bytes_of_text(count),
        bytes_of_text("MATCH"),
        buf_bytes(&cluster_scan->pattern),
    };
    size_t arg_count = is_all ? SCAN_ARGS_MAX : SCAN_ARGS_MAX - 2;
    request->task =
        router_task_create(r, request, scan_command(), &r->routes[group], args, arg_count);
    request->task->cluster_scan = cluster_scan;
    router_task_charge(request->task);
}

void router_cluster_scan_begin(struct router *r, struct router_request *request)
{
    struct cluster_scan *cluster_scan = mem_alloc_zero(sizeof *cluster_scan);
    buf_init(&cluster_scan->keys, SIZE_MAX / 2); /* is_too_large() bounds it */
    buf_init(&cluster_scan->pattern, LIMIT_VALUE_BYTES);
    if (wants_all(request)) {
        buf_append_bytes(&cluster_scan->pattern, request->args[1]);
    } else {
        uint64_t random = env_random(r->env);
        uint64_t slot = (random >> SCAN_CURSOR_SLOT_SHIFT) % SLOT_COUNT;
        cluster_scan->begin = slot << SCAN_CURSOR_SLOT_SHIFT | (uint32_t)random;
        cluster_scan->cursor = cluster_scan->begin;
    }
    create_step(r, request, cluster_scan);
}

void router_cluster_scan_destroy(struct cluster_scan *cluster_scan)
{
    if (cluster_scan != NULL) {
        buf_deinit(&cluster_scan->keys);
        buf_deinit(&cluster_scan->pattern);
        mem_free(cluster_scan);
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

/* A step is the decoded reply to one SCAN. */
struct step {
    uint64_t cursor;
    size_t count;
    struct bytes keys; /* `count` bulk strings */
};

/* Returns false if this is not a SCAN reply or its cursor does not advance. */
static bool read_step(struct bytes reply, uint64_t asked, struct step *out)
{
    struct resp_value value;
    if (resp_value_read(&reply, &value) != STATUS_OK || value.type != RESP_TYPE_ARRAY ||
        value.count != 2 || resp_value_read(&reply, &value) != STATUS_OK ||
        value.type != RESP_TYPE_BULK || !scan_cursor_read(value.text, &out->cursor) ||
        resp_value_read(&reply, &value) != STATUS_OK || value.type != RESP_TYPE_ARRAY ||
        value.count < 0) {
        return false;
    }
    out->count = (size_t)value.count;
    out->keys = reply;
    return out->cursor == 0 || (out->cursor > asked && scan_cursor_slot(out->cursor) < SLOT_COUNT);
}

/* RESP framing counts too, because with many short keys it can outweigh the keys themselves. */
static bool is_too_large(const struct cluster_scan *cluster_scan)
{
    return cluster_scan->keys.size > LIMIT_REPLY_VALUES_BYTES;
}

/* Appends a random key from the step. Returns false if there is none. */
static bool write_random_key(struct router *r, const struct step *step, struct buf *out)
{
    struct bytes rest = step->keys;
    size_t skipped = step->count > 0 ? (size_t)(env_random(r->env) % step->count) : 0;
    struct bytes key = {0};
    for (size_t i = 0; i <= skipped; i++) {
        if (step->count == 0 || !resp_reply_take(&rest, &key)) {
            return false;
        }
    }
    buf_append_bytes(out, key);
    return true;
}

/* Returns true if KEYS needs another step. */
static bool take_keys(struct router_request *request,
                      struct cluster_scan *cluster_scan,
                      const struct step *step)
{
    buf_append_bytes(&cluster_scan->keys, step->keys);
    cluster_scan->count += step->count;
    cluster_scan->cursor = step->cursor;
    if (is_too_large(cluster_scan)) {
        resp_write_errorf(request->reply,
                          "ERR values of more than %u bytes in one reply",
                          LIMIT_REPLY_VALUES_BYTES);
        return false;
    }
    if (step->cursor != 0) {
        return true;
    }
    resp_write_array(request->reply, cluster_scan->count);
    buf_append_bytes(request->reply, buf_bytes(&cluster_scan->keys));
    return false;
}

/* Returns true if RANDOMKEY needs another step: it has found no key and not come full circle. */
static bool take_one(struct router *r,
                     struct router_request *request,
                     struct cluster_scan *cluster_scan,
                     const struct step *step)
{
    if (write_random_key(r, step, request->reply)) {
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

bool router_cluster_scan_goes_on(struct router_request *request)
{
    struct router_task *t = request->task;
    struct router *r = t->router;
    struct bytes reply = buf_bytes(&t->reply);
    struct step step = {0};
    if (reply_is_error(reply)) {
        buf_append_bytes(request->reply, reply);
        return false;
    }
    if (!read_step(reply, t->cluster_scan->cursor, &step)) {
        router_write_unexpected(request);
        return false;
    }
    bool goes_on = wants_all(request) ? take_keys(request, t->cluster_scan, &step)
                                      : take_one(r, request, t->cluster_scan, &step);
    if (goes_on) {
        struct cluster_scan *cluster_scan = t->cluster_scan;
        t->cluster_scan = NULL;
        create_step(r, request, cluster_scan);
        router_task_release(t);
    }
    return goes_on;
}
