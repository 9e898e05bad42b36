/* A client in Cluster mode adds up what all masters say about a database (SLOTS-4, SLOTS-9). */
#include <inttypes.h>
#include <stdio.h>

#include "base/codec.h"
#include "base/mem.h"
#include "command/admin/cluster_mode.h"
#include "gateway/session/internal.h"
#include "model/data/pattern_slot.h"
#include "model/data/topology.h"

/* A cursor has its tag above the place, and still fits into the 53 bits of a JavaScript number. */
#define PLACE_END ((uint64_t)SLOT_COUNT << SCAN_CURSOR_SLOT_SHIFT)
_Static_assert((MASTER_SCAN_TAG_ALL + 1) * PLACE_END <= (uint64_t)1 << 53, "cursors are exact");

/* ---- patterns with a hash tag ---------------------------------------------------------------- */

static bool answers_for(const struct client *client, uint16_t slot)
{
    const struct topology *t = client->topology;
    return slot_set_has(&t->own, slot) || topology_is_former(t, slot) ||
           cluster_mode_has_habit(client, HABIT_ROUTES_BY_TAG);
}

/* ---- SCAN ------------------------------------------------------------------------------------ */

struct cursor_text {
    char text[sizeof "18446744073709551615"];
};

static struct cursor_text cursor_text(uint64_t cursor)
{
    struct cursor_text t;
    (void)snprintf(t.text, sizeof t.text, "%" PRIu64, cursor);
    return t;
}

/* Returns NULL for all slots. */
static const struct slot_set *scanned_slots(const struct session_request *r,
                                            struct slot_set *memory)
{
    if (r->scan_slot == SLOT_COUNT) {
        return master_scan_slots(r->session->client.topology, r->scan_tag);
    }
    *memory = (struct slot_set){{0}};
    slot_set_add_one(memory, r->scan_slot);
    return memory;
}

static uint64_t cursor_at(const struct session_request *r, uint64_t place)
{
    struct topology *t = r->session->client.topology;
    if (place < PLACE_END) {
        return r->scan_tag * PLACE_END + place;
    }
    if (r->scan_tag == 0) {
        return 0;
    }
    t->update(t);
    return master_scan_next(t, r->scan_tag) * PLACE_END;
}

/* Leaves out the keys and slots of other masters, and gives the cursor its tag back. */
static void on_scanned(struct router_request *route)
{
    struct session_request *r = container_of(route, struct session_request, route);
    struct slot_set memory;
    const struct slot_set *slots = scanned_slots(r, &memory);
    struct scan_step step;
    ensure(route->outcome != ROUTER_MOVED); /* A cursor always has one group. */
    if (slots != NULL && router_read_scan(buf_bytes(&r->reply), 0, &step)) {
        struct buf own = buf_empty(BUF_UNBOUNDED);
        uint64_t place = step.cursor != 0 ? scan_cursor_within(step.cursor, slots) : PLACE_END;
        router_narrow_scan(&step, slots, &own);
        buf_clear(&r->reply, SIZE_MAX);
        scan_write_header(&r->reply, cursor_at(r, place), step.count);
        buf_append_bytes(&r->reply, step.keys);
        buf_deinit(&own);
    }
    session_on_routed(route);
}

/* Sets the request's slot and tag, and returns the place from which it is to go on. */
static uint64_t choose_pass(struct session_request *r, const struct scan_options *o)
{
    const struct client *client = &r->session->client;
    struct topology *t = client->topology;
    struct pattern_slot named = pattern_slot_of(o->pattern);
    r->scan_slot = named.kind == PATTERN_OF_TAG ? named.slot : SLOT_COUNT;
    r->scan_tag = 0;
    if (o->cursor == 0) {
        t->update(t);
    }
    if (r->scan_slot < SLOT_COUNT) {
        return o->cursor != 0 || answers_for(client, r->scan_slot) ? o->cursor % PLACE_END
                                                                   : PLACE_END;
    }
    /* There are too few passes to have one for each tag, so this covers all slots. */
    if (o->cursor == 0 && named.kind == PATTERN_OF_LATE_TAG && !slot_set_has(&t->own, named.slot) &&
        answers_for(client, named.slot)) {
        return 0;
    }
    uint8_t tag = o->cursor != 0 ? (uint8_t)(o->cursor / PLACE_END)
                                 : master_scan_begin(t, client->created_us);
    if (tag != 0 && master_scan_slots(t, tag) == NULL) {
        /* Nobody knows what has moved, so it begins anew, without a tag, over all slots. */
        return 0;
    }
    r->scan_tag = tag;
    return o->cursor % PLACE_END;
}

static void route_scan(struct session_request *r, const struct txn_command *c)
{
    struct command_call call = {.command = c->command, .args = c->args, .arg_count = c->arg_count};
    struct scan_options options;
    if (scan_options_read(&call, &options) != NULL ||
        options.cursor / PLACE_END > MASTER_SCAN_TAG_ALL) {
        session_route(r, c, NULL, session_on_routed);
        return;
    }
    uint64_t from = choose_pass(r, &options);
    struct slot_set memory;
    const struct slot_set *slots = scanned_slots(r, &memory);
    struct cursor_text place = cursor_text(slots != NULL ? scan_cursor_within(from, slots) : from);
    struct bytes *args = mem_alloc(c->arg_count * sizeof args[0]);
    memcpy(args, c->args, c->arg_count * sizeof args[0]);
    args[1] = bytes_of_text(place.text);
    struct txn_command placed = *c;
    placed.args = args;
    session_fill_route(r, &placed, NULL, on_scanned);
    r->route.only = slots;
    router_submit(r->session->server->router, &r->route);
    mem_free(args);
}

/* ---- the other commands ---------------------------------------------------------------------- */

static struct slot_set listed_slots(const struct client *client, struct bytes pattern)
{
    struct pattern_slot named = pattern_slot_of(pattern);
    struct slot_set slots = {{0}};
    if (named.kind != PATTERN_OF_TAG) {
        slots = client->topology->own;
    }
    if ((named.kind == PATTERN_OF_TAG || named.kind == PATTERN_OF_LATE_TAG) &&
        answers_for(client, named.slot)) {
        slot_set_add_one(&slots, named.slot);
    }
    return slots;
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
    r->route.only = c->command->id == COMMAND_ID_DBSIZE ? &t->counted : &t->own;
    struct slot_set listed;
    if (c->command->merge == COMMAND_MERGE_ARRAY) {
        listed = listed_slots(&r->session->client, c->args[1]);
        r->route.only = &listed;
    }
    router_submit(r->session->server->router, &r->route);
    return true;
}
