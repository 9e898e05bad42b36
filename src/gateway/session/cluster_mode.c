/*
 * A client in Cluster mode differs in two ways. It learns of new leaders from MOVED, and it adds up
 * what all masters say about a database.
 */
#include "command/admin/cluster_mode.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/codec.h"
#include "base/mem.h"
#include "data/topology.h"
#include "gateway/session/internal.h"

/* A connection is redirected for at most one further slot in this time. */
#define REDIRECT_US ((uint64_t)SECOND_US)

/* A cursor has its tag above the place, and still fits into the 53 bits of a JavaScript number. */
#define PLACE_END ((uint64_t)SLOT_COUNT << SCAN_CURSOR_SLOT_SHIFT)
_Static_assert((TOPOLOGY_SCAN_TAG_MAX + 1) * PLACE_END <= (uint64_t)1 << 53, "cursors are exact");

void session_set_topology(struct session *session, struct topology *topology)
{
    session->client.topology = topology;
    session->client.subscriber.slots = &topology->announced;
}

/* ---- MOVED (SLOTS-3) ------------------------------------------------------------------------- */

static uint16_t slot_at(const struct txn_command *c, size_t i)
{
    return slot_of_key(c->args[command_key_at(c->command, c->args, c->arg_count, i)]);
}

/* Returns true if the client would see MOVED, and the command means the same on another node. */
static bool is_movable(const struct client *client, const struct txn_command *c)
{
    enum command_policy policy = c->command->policy;
    return (policy == COMMAND_ONE_SHARD || policy == COMMAND_FAN_OUT_BY_KEY) &&
           c->command->section != SECTION_CLUSTER && c->database == 0 && !client->is_silent &&
           !client->is_skipping && command_key_count(c->command, c->args, c->arg_count) > 0;
}

static bool stands_alone(const struct session *session, const struct txn_command *c, uint16_t slot)
{
    if (session->redirect.is_pipelined || session->client.is_multi) {
        return false;
    }
    for (size_t i = command_key_count(c->command, c->args, c->arg_count); i-- > 1;) {
        if (slot_at(c, i) != slot) {
            return false;
        }
    }
    return true;
}

/* Clients route a transaction by its first command, and its other keys may be anywhere. */
static bool is_bound_here(const struct session_multi *multi)
{
    return multi->queue.count > 0 || multi->watches.count > 0 || multi->watches_pending > 0;
}

/* Returns true if the connection has had MOVED for the slot since its master last changed. */
static bool was_told(const struct session *session, uint32_t slot)
{
    const struct session_redirect *r = &session->redirect;
    const struct topology *t = session->client.topology;
    return r->told != NULL && slot_set_has(r->told, slot) &&
           topology_part_of(t, slot)->since_us < r->told_us;
}

static void note_told(struct session *session, uint16_t slot)
{
    struct session_redirect *r = &session->redirect;
    struct slot_set *told = mem_alloc_zero(sizeof *told);
    for (uint32_t s = 0; r->told != NULL && (s = slot_set_next(r->told, s)) < SLOT_COUNT; s++) {
        if (was_told(session, s)) {
            slot_set_add(told, (struct slot_range){(uint16_t)s, (uint16_t)(s + 1)});
        }
    }
    slot_set_add(told, (struct slot_range){slot, (uint16_t)(slot + 1)});
    mem_free(r->told);
    r->told = told;
    r->told_us = session->client.topology->now_us;
}

enum admission session_redirect(struct session *session,
                                const struct txn_command *c,
                                struct buf *reply)
{
    const struct topology *t = session->client.topology;
    if (!is_movable(&session->client, c) || is_bound_here(&session->multi)) {
        return ADMISSION_GRANTED;
    }
    uint16_t slot = slot_at(c, 0);
    uint32_t node = topology_redirect(t, slot);
    if (node == 0) {
        return ADMISSION_GRANTED;
    }
    /* However late the client reads MOVED, what it has sent since must not overtake the retry. */
    if (!was_told(session, slot)) {
        if (t->now_us < session->redirect.told_us + REDIRECT_US ||
            !stands_alone(session, c, slot) || session_staleness_ms(session, c->command) != 0) {
            return ADMISSION_GRANTED;
        }
        note_told(session, slot);
    }
    cluster_mode_write_moved(&session->client, slot, node, reply);
    return ADMISSION_REFUSED;
}

/* ---- a master's part of a database (SLOTS-4) ------------------------------------------------- */

struct cursor_text {
    char text[sizeof "18446744073709551615"];
};

static struct cursor_text cursor_text(uint64_t cursor)
{
    struct cursor_text t;
    (void)snprintf(t.text, sizeof t.text, "%" PRIu64, cursor);
    return t;
}

static uint64_t next_place(const struct session_request *r, uint64_t place)
{
    const struct slot_set *slots = topology_scan_slots(r->session->client.topology, r->scan_tag);
    return slots != NULL ? scan_cursor_within(place, slots) : place;
}

/* Leaves out the keys and slots of other masters, and gives the cursor its tag back. */
static void on_scanned(struct router_request *route)
{
    struct session_request *r = container_of(route, struct session_request, route);
    const struct slot_set *slots = topology_scan_slots(r->session->client.topology, r->scan_tag);
    struct scan_step step;
    ensure(route->outcome != ROUTER_MOVED); /* A cursor always has one group. */
    if (slots != NULL && router_read_scan(buf_bytes(&r->reply), 0, &step)) {
        struct buf own = buf_empty(BUF_UNBOUNDED);
        uint64_t place = step.cursor != 0 ? scan_cursor_within(step.cursor, slots) : PLACE_END;
        router_narrow_scan(&step, slots, &own);
        buf_clear(&r->reply, SIZE_MAX);
        scan_write_header(&r->reply,
                          place < PLACE_END ? r->scan_tag * PLACE_END + place : 0,
                          step.count);
        buf_append_bytes(&r->reply, step.keys);
        buf_deinit(&own);
    }
    session_on_routed(route);
}

static void route_scan(struct session_request *r, const struct txn_command *c)
{
    struct topology *t = r->session->client.topology;
    uint64_t cursor = 0;
    if (!scan_cursor_read(c->args[1], &cursor) || cursor / PLACE_END > TOPOLOGY_SCAN_TAG_MAX) {
        session_route(r, c, NULL, session_on_routed);
        return;
    }
    r->scan_tag = (uint8_t)(cursor / PLACE_END);
    if (cursor == 0) {
        t->update(t);
        r->scan_tag = topology_scan_begin(t);
    }
    struct cursor_text place = cursor_text(next_place(r, cursor % PLACE_END));
    struct bytes *args = mem_alloc(c->arg_count * sizeof args[0]);
    memcpy(args, c->args, c->arg_count * sizeof args[0]);
    args[1] = bytes_of_text(place.text);
    struct txn_command placed = *c;
    placed.args = args;
    session_fill_route(r, &placed, NULL, on_scanned);
    r->route.only = topology_scan_slots(t, r->scan_tag);
    router_submit(r->session->server->router, &r->route);
    mem_free(args);
}

static void count_own_bands(struct session_request *r, const struct txn_command *c)
{
    uint8_t bands[sizeof(uint64_t)];
    put_u64_le(bands, topology_own_bands(r->session->client.topology));
    struct bytes args[] = {c->args[0], bytes_of(bands, sizeof bands)};
    struct txn_command count = {command_by_id(COMMAND_ID_BANDSIZE),
                                args,
                                COUNT_OF(args),
                                .database = c->database};
    session_route(r, &count, NULL, session_on_routed);
}

bool session_route_own(struct session_request *r, const struct txn_command *c)
{
    struct topology *t = r->session->client.topology;
    if (c->command->policy == COMMAND_BY_CURSOR) {
        route_scan(r, c);
        return true;
    }
    if (c->command->policy != COMMAND_CLUSTER_SCAN && c->command->id != COMMAND_ID_DBSIZE) {
        return false;
    }
    t->update(t);
    if (t->is_spread && c->command->id == COMMAND_ID_DBSIZE) {
        count_own_bands(r, c);
        return true;
    }
    session_fill_route(r, c, NULL, session_on_routed);
    r->route.only = &t->own;
    router_submit(r->session->server->router, &r->route);
    return true;
}
