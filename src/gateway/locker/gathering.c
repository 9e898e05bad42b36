/*
 * These operations gather the answers of several groups. One about a session asks its root, and
 * then all the groups that the root names at once, and then those that they name (SPLIT-14). A list
 * goes through the groups in the order of their slots.
 */
#include "base/protocol/resp_writer.h"
#include "command/keys/scan.h"
#include "gateway/locker/internal.h"
#include "model/data/slot.h"

/* A session has one lease in each group, and lists may name one more there that has ended. */
#define PARTS_MAX (2u * LIMIT_GROUPS)
/* Another gateway may have used a group of which this node hears only so much later. */
#define PARKED_MS 5000u
#define PARKED_TRIPS 16u
/* A list asks at most so many groups at once. Each may answer with a MiB. */
#define LIST_CALLS_MAX 16u

/* These are the values of a RESP array, without its header. */
struct values {
    struct buf bytes;
    uint64_t count;
};

struct gathering {
    struct operation operation;
    struct values listed; /* the names of a list, or of the locks that a session holds */
    struct values awaited;
    struct buf name;  /* of the session */
    struct buf parts; /* stubs: those of the step's calls, and then those still to be asked */
    struct buf error; /* of some part */
    struct list parked_link;
    uint64_t parked_until_us; /* 0 until it is parked */
    uint32_t part_count;      /* So many have answered. */
    uint32_t left_ms;
    /* Each call of a list begins at one of these cursors, and its group ends at the next. */
    uint64_t cursors[LIST_CALLS_MAX + 1];
    uint32_t short_count; /* So many answers in a row have reached the end of their group. */
    bool is_paging;
    bool has_asked_children;
};

static struct gathering *gathering_of(struct operation *e)
{
    return container_of(e, struct gathering, operation);
}

static void deinit(struct operation *e)
{
    buf_deinit(&gathering_of(e)->listed.bytes);
    buf_deinit(&gathering_of(e)->awaited.bytes);
    buf_deinit(&gathering_of(e)->name);
    buf_deinit(&gathering_of(e)->parts);
    buf_deinit(&gathering_of(e)->error);
    list_remove(&gathering_of(e)->parked_link);
}

static struct gathering *create(struct locker *l,
                                struct locker_request *r,
                                const struct lock_order *order)
{
    struct gathering *g = operation_create(l, sizeof *g, r, &order->request);
    g->operation.deinit = deinit;
    g->left_ms = UINT32_MAX;
    g->is_paging = order->is_paging;
    buf_init(&g->listed.bytes, BUF_UNBOUNDED);
    buf_init(&g->awaited.bytes, BUF_UNBOUNDED);
    buf_init(&g->name, BUF_UNBOUNDED);
    buf_init(&g->parts, BUF_UNBOUNDED);
    buf_init(&g->error, BUF_UNBOUNDED);
    list_init(&g->parked_link);
    return g;
}

/* Takes an array off the front, and adds its values. Returns false if there is none. */
static bool take_values(struct gathering *g, struct bytes *rest, struct values *to)
{
    struct resp_value head;
    struct bytes array;
    if (!resp_reply_take(rest, &array) || resp_value_read(&array, &head) != STATUS_OK ||
        head.type != RESP_TYPE_ARRAY || head.count < 0) {
        return false;
    }
    buf_append_bytes(&to->bytes, array);
    to->count += (uint64_t)head.count;
    operation_charge(&g->operation, array.size);
    return true;
}

static void write_values(struct buf *out, const struct values *values)
{
    resp_write_array(out, values->count);
    buf_append_bytes(out, buf_bytes(&values->bytes));
}

/* Finishes with an error and returns true if more has been gathered than one reply may hold. */
static bool is_too_much(struct gathering *g)
{
    if (g->listed.bytes.size + g->awaited.bytes.size <= LIMIT_REPLY_VALUES_BYTES) {
        return false;
    }
    resp_write_errorf(g->operation.request->reply,
                      "ERR values of more than %u bytes in one reply; LOCK.LIST goes by cursor",
                      LIMIT_REPLY_VALUES_BYTES);
    operation_finish(&g->operation, (struct bytes){0});
    return true;
}

/* ---- sessions -------------------------------------------------------------------------------- */

/* Adds one group's answer, and the parts that it names. False means that it is strange. */
static bool take_session(struct gathering *g, const struct call *c)
{
    struct bytes rest = c->rest;
    struct resp_value value = c->value;
    struct resp_value name = {0};
    struct lock_stub own;
    if (g->operation.asked.verb == LOCK_SESSION_INFO &&
        (resp_value_read(&rest, &value) != STATUS_OK ||
         resp_value_read(&rest, &name) != STATUS_OK || !take_values(g, &rest, &g->listed) ||
         !take_values(g, &rest, &g->awaited))) {
        return false;
    }
    if (value.type != RESP_TYPE_BULK || !lock_stub_take(&value.text, &own) ||
        g->part_count++ > PARTS_MAX) {
        return false;
    }
    for (struct lock_stub part; lock_stub_take(&value.text, &part);) {
        if (part.group > 0 && part.group <= g->operation.locker->options.slots->group_max) {
            lock_stub_append(&g->parts, &part);
        }
    }
    buf_append_bytes(&g->name, name.text);
    g->left_ms = MIN(g->left_ms, own.left_ms);
    return true;
}

static void write_info(const struct gathering *g, struct buf *out)
{
    resp_write_map(out, g->operation.resp, 6);
    resp_field_bulk(out, "id", g->operation.asked.owner);
    resp_field_bulk(out, "name", buf_bytes(&g->name));
    resp_field_integer(out, "ttl_ms", lock_session_ttl(g->operation.asked.owner));
    resp_field_integer(out, "lease_ms", g->left_ms);
    resp_write_bulk_text(out, "holds");
    write_values(out, &g->listed);
    resp_write_bulk_text(out, "awaits");
    write_values(out, &g->awaited);
}

static void finish_session(struct gathering *g, bool is_alive)
{
    struct operation *e = &g->operation;
    struct buf *reply = e->request->reply;
    if (e->asked.verb == LOCK_CLOSE) {
        resp_write_integer(reply, is_alive ? 1 : 0);
    } else if (e->asked.verb == LOCK_KEEPALIVE && is_alive) {
        resp_write_integer(reply, g->left_ms);
    } else if (e->asked.verb == LOCK_KEEPALIVE) {
        resp_write_error(reply, LOCK_NO_SESSION);
    } else if (is_alive) {
        write_info(g, reply);
    } else {
        resp_write_null_array(reply, e->resp);
    }
    operation_finish(e, (struct bytes){0});
}

static void note_error(struct gathering *g, struct bytes error)
{
    buf_clear(&g->error, 0);
    buf_append_bytes(&g->error, error);
}

static void finish_parts(struct gathering *g)
{
    if (g->error.size > 0 && g->operation.asked.verb == LOCK_CLOSE) {
        note_error(g,
                   bytes_of_text("-UNKNOWNRESULT the session is closed, but a group has not "
                                 "confirmed it; the locks there end with their lease\r\n"));
    }
    if (g->error.size > 0) {
        operation_finish(&g->operation, buf_bytes(&g->error));
    } else if (!is_too_much(g)) {
        finish_session(g, true);
    }
}

/* A part must not be skipped just because this node has not heard of its group yet. */
static void park(struct gathering *g)
{
    struct locker *l = g->operation.locker;
    uint64_t now_us = env_now_us(l->options.env);
    if (g->parked_until_us == 0) {
        g->parked_until_us =
            now_us + env_patience_ms(l->options.env, PARKED_MS, PARKED_TRIPS) * MS_US;
    }
    if (now_us >= g->parked_until_us) {
        note_error(
            g,
            bytes_of_text("-CLUSTERDOWN the session is in a group that is unknown here\r\n"));
        finish_parts(g);
        return;
    }
    list_append(&l->parked, &g->parked_link);
    locker_watch_ticks(l);
}

static void on_parts(struct operation *e);

static void ask_parts(struct gathering *g)
{
    struct operation *e = &g->operation;
    struct bytes parts = buf_bytes(&g->parts);
    struct lock_stub part;
    operation_step(e, (uint32_t)(parts.size / LOCK_STUB_BYTES), on_parts);
    while (lock_stub_take(&parts, &part) && part.group <= e->locker->options.slots->group_count) {
        e->asked.number = part.number;
        operation_call(e, part.group, e->asked);
    }
    if (g->parts.size == 0) {
        finish_parts(g);
    } else if (e->call_count == 0) {
        park(g);
    }
}

void gatherings_wake(struct locker *l)
{
    struct list due;
    list_take_all(&due, &l->parked);
    list_drain(link, &due) {
        ask_parts(container_of(link, struct gathering, parked_link));
    }
}

/* A part stays in its group when that splits. */
static void ask_again(struct gathering *g, size_t at)
{
    uint8_t stub[LOCK_STUB_BYTES];
    memcpy(stub, g->parts.data + at * sizeof stub, sizeof stub);
    buf_append(&g->parts, stub, sizeof stub);
}

/* A lost part may have listed others, which only the splits of its group can have made. */
static void ask_children(struct gathering *g, size_t at)
{
    const struct slot_table *slots = g->operation.locker->options.slots;
    struct bytes stub = bytes_of(g->parts.data + at * LOCK_STUB_BYTES, LOCK_STUB_BYTES);
    struct lock_stub lost;
    if (g->has_asked_children || !lock_stub_take(&stub, &lost) ||
        slots->versions[lost.group] == 0) {
        return;
    }
    g->has_asked_children = true;
    for (uint32_t group = 1; group <= slots->group_count; group++) {
        if (slots->parents[group] != 0) {
            lock_stub_append(
                &g->parts,
                &(struct lock_stub){.group = (uint16_t)group, .number = LOCK_ANY_PART});
        }
    }
}

/* A session that has lost its lease in any group counts as ended, so no loss goes unnoticed. */
static void on_parts(struct operation *e)
{
    struct gathering *g = gathering_of(e);
    bool is_alive = true;
    for (const struct call *c = e->calls; c < e->calls + e->call_count; c++) {
        if (c->outcome == REPLY_NO_SESSION) {
            reached("locker: a session has lost its lease in one group");
            is_alive = is_alive && e->asked.verb == LOCK_CLOSE;
            if (is_alive) {
                ask_children(g, (size_t)(c - e->calls));
            }
        } else if (c->outcome == REPLY_MOVED) {
            ask_again(g, (size_t)(c - e->calls));
        } else if (c->outcome != REPLY_VALUE) {
            note_error(g, buf_bytes(&c->reply));
        } else if (!take_session(g, c)) {
            note_error(g, bytes_of_text(LOCKER_STRANGE));
        }
    }
    buf_drop_front(&g->parts, (size_t)e->call_count * LOCK_STUB_BYTES);
    if (is_alive) {
        ask_parts(g);
    } else {
        finish_session(g, false);
    }
}

static void on_root(struct operation *e);

static void ask_root(struct operation *e)
{
    operation_step(e, 1, on_root);
    operation_call(e, locker_group_of(e->locker, e->asked.owner), e->asked);
}

static void on_root(struct operation *e)
{
    if (operation_was_moved(e)) {
        ask_root(e);
    } else if (e->calls[0].outcome == REPLY_NO_SESSION) {
        finish_session(gathering_of(e), false);
    } else if (e->calls[0].outcome != REPLY_VALUE) {
        operation_finish(e, buf_bytes(&e->calls[0].reply));
    } else if (take_session(gathering_of(e), &e->calls[0])) {
        ask_parts(gathering_of(e));
    } else {
        operation_finish(e, bytes_of_text(LOCKER_STRANGE));
    }
}

void gathering_start_session(struct locker *l,
                             struct locker_request *r,
                             const struct lock_order *order)
{
    ask_root(&create(l, r, order)->operation);
}

/* ---- lists ----------------------------------------------------------------------------------- */

static void on_listed(struct operation *e);

/* Returns the first cursor of the next group in the order of the slots, or 0 after the last. */
static uint64_t cursor_behind(const struct locker *l, uint32_t group)
{
    uint64_t end = l->options.slots->ranges[group].end;
    return end < SLOT_COUNT ? end << SCAN_CURSOR_SLOT_SHIFT : 0;
}

/*
 * Each step costs some turns of the loop, and each turn visits all replicas. So while groups turn
 * out to have few names, more and more of the following ones are asked in the same step.
 */
static void list_on(struct gathering *g)
{
    struct operation *e = &g->operation;
    struct lock_request request = e->asked;
    uint32_t width = 1 + g->short_count / 2;
    width = MIN(width, LIST_CALLS_MAX);
    request.count -= (uint32_t)g->listed.count;
    operation_step(e, width, on_listed);
    g->cursors[0] = request.number;
    do {
        uint32_t group = router_group_of_cursor(e->locker->options.router, request.number);
        operation_call(e, group, request);
        request.number = cursor_behind(e->locker, group);
        g->cursors[e->call_count] = request.number;
    } while (request.number != 0 && e->call_count < width);
}

static bool wants_more(const struct gathering *g)
{
    const struct operation *e = &g->operation;
    bool is_full = g->listed.count >= e->asked.count ||
                   (g->is_paging && g->listed.bytes.size >= SCAN_REPLY_BYTES);
    return e->asked.number != 0 && !is_full && !e->request->pipeline->is_dropped;
}

/* Returns true if an answer that was asked for ahead goes on at the cursor, and fits the count. */
static bool follows_on(const struct gathering *g, uint32_t at)
{
    const struct operation *e = &g->operation;
    struct bytes rest = e->calls[at].rest;
    struct resp_value cursor;
    struct resp_value names;
    if (g->cursors[at] != e->asked.number || e->calls[at].outcome == REPLY_MOVED) {
        return false;
    }
    bool has_names =
        resp_value_read(&rest, &cursor) == STATUS_OK && resp_value_read(&rest, &names) == STATUS_OK;
    return !has_names || (uint64_t)names.count <= e->asked.count - g->listed.count;
}

/* Returns false if the answer has finished the operation with an error. */
static bool take_listed(struct gathering *g, uint32_t at)
{
    struct operation *e = &g->operation;
    struct bytes rest = e->calls[at].rest;
    struct resp_value cursor;
    if (e->calls[at].outcome != REPLY_VALUE) {
        operation_finish(e, buf_bytes(&e->calls[at].reply));
        return false;
    }
    if (resp_value_read(&rest, &cursor) != STATUS_OK || !take_values(g, &rest, &g->listed) ||
        (cursor.integer != 0 && (uint64_t)cursor.integer <= e->asked.number)) {
        operation_finish(e, bytes_of_text(LOCKER_STRANGE));
        return false;
    }
    e->asked.number = (uint64_t)cursor.integer;
    g->short_count = e->asked.number == g->cursors[at + 1] ? g->short_count + 1 : 0;
    return !is_too_much(g);
}

/* A page goes on into further groups, so that few locks take one call however many groups there
 * are. */
static void on_listed(struct operation *e)
{
    struct gathering *g = gathering_of(e);
    if (e->calls[0].outcome == REPLY_MOVED) {
        list_on(g);
        return;
    }
    uint32_t at = 0;
    do {
        if (!take_listed(g, at)) {
            return;
        }
    } while (++at < e->call_count && wants_more(g) && follows_on(g, at));
    if (wants_more(g)) {
        list_on(g);
        return;
    }
    if (g->is_paging) {
        scan_write_header(e->request->reply, e->asked.number, g->listed.count);
    } else {
        resp_write_array(e->request->reply, g->listed.count);
    }
    operation_finish(e, buf_bytes(&g->listed.bytes));
}

void gathering_start_list(struct locker *l,
                          struct locker_request *r,
                          const struct lock_order *order)
{
    list_on(create(l, r, order));
}
