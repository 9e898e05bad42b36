#include "command/client.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/units.h"
#include "command/admin/settings.h"
#include "command/command.h"
#include "security/acl/throttle.h"
#include "security/acl/users.h"

void client_init(struct client *c, uint64_t id, const char *peer, const char *local)
{
    *c = (struct client){.id = id, .resp = 2, .order = CLIENT_ORDER_DEFAULT, .local = local};
    (void)snprintf(c->peer, sizeof c->peer, "%s", peer);
    buf_init(&c->name, LIMIT_CLIENT_NAME_BYTES);
    buf_init(&c->library_name, LIMIT_CLIENT_NAME_BYTES);
    buf_init(&c->library_version, LIMIT_CLIENT_NAME_BYTES);
}

void client_deinit(struct client *c)
{
    tracker_destroy(c->tracker);
    attempt_destroy(c->attempt);
    c->attempt = NULL;
    mem_free(c->certified_names);
    buf_deinit(&c->name);
    buf_deinit(&c->library_name);
    buf_deinit(&c->library_version);
}

struct tracker *client_tracker(struct client *c, struct notify *notify)
{
    if (c->tracker == NULL) {
        struct tracked_client client = {c->id, &c->subscriber, &c->resp};
        c->tracker = tracker_create(notify, &client);
    }
    return c->tracker;
}

/* The flag letters and their order are those of Redis. */
static void append_flags(const struct client *c, struct buf *out)
{
    const struct {
        bool is_set;
        const char *letter;
    } flags[] = {
        {c->is_monitor, "O"},
        {subscriber_is_active(&c->subscriber), "P"},
        {c->is_multi, "x"},
        {c->is_postponed, "b"},
        {tracker_has(c->tracker, TRACKING_ON), "t"},
        {tracker_has(c->tracker, TRACKING_BROKEN), "R"},
        {tracker_has(c->tracker, TRACKING_BCAST), "B"},
        {c->must_close, "c"},
        {c->is_unix, "U"},
        {c->is_protected, "e"},
        {c->is_no_touch, "T"},
    };
    size_t before = out->size;
    for (size_t i = 0; i < COUNT_OF(flags); i++) {
        buf_append_text(out, flags[i].is_set ? flags[i].letter : "");
    }
    buf_append_text(out, out->size == before ? "N" : "");
}

struct bytes client_user_name(const struct client *c)
{
    return buf_bytes(&c->user->name);
}

enum client_order client_order_of(const struct client *c, const struct settings *settings)
{
    if (c->order != CLIENT_ORDER_DEFAULT) {
        return c->order;
    }
    if ((c->user->flags & USER_ORDERS) != 0) {
        return (c->user->flags & USER_ORDER_KEY) != 0 ? CLIENT_ORDER_KEY : CLIENT_ORDER_STRICT;
    }
    return (enum client_order)settings->client_order;
}

const char *client_order_name(enum client_order order)
{
    return order == CLIENT_ORDER_KEY ? "key" : "strict";
}

void client_describe(const struct client *c, struct buf *out)
{
    uint64_t age = (c->now_us - c->created_us) / SECOND_US;
    uint64_t idle = (c->now_us - c->active_us) / SECOND_US;
    buf_printf(out, "id=%" PRIu64 " addr=%s laddr=%s fd=-1 name=", c->id, c->peer, c->local);
    buf_append_bytes(out, buf_bytes(&c->name));
    buf_printf(out, " age=%" PRIu64 " idle=%" PRIu64 " flags=", age, idle);
    append_flags(c, out);
    buf_printf(out,
               " db=%u sub=%zu psub=%zu ssub=%zu",
               (unsigned)c->database,
               subscriber_count(&c->subscriber, TOPIC_CHANNEL),
               subscriber_count(&c->subscriber, TOPIC_PATTERN),
               subscriber_count(&c->subscriber, TOPIC_SHARD_CHANNEL));
    if (c->is_multi) {
        buf_printf(out, " multi=%" PRIu64, c->multi_count);
    } else {
        buf_append_text(out, " multi=-1");
    }
    buf_printf(out, " qbuf=%" PRIu64 " qbuf-free=%" PRIu64, c->input_bytes, c->input_free_bytes);
    buf_printf(out, " argv-mem=%" PRIu64 " multi-mem=%" PRIu64, c->argument_bytes, c->multi_bytes);
    buf_printf(out, " rbs=%" PRIu64 " rbp=0 obl=%" PRIu64, c->output_room_bytes, c->output_bytes);
    buf_printf(out, " oll=0 omem=%" PRIu64, c->waiting_bytes);
    buf_printf(out, " tot-mem=%" PRIu64 " events=%s", c->memory_bytes, c->is_sending ? "rw" : "r");
    buf_append_text(out, " cmd=");
    if (c->last_command != NULL) {
        buf_append_text(out, command_name(c->last_command).text);
    }
    buf_append_text(out, c->last_command != NULL ? " user=" : "NULL user=");
    buf_append_bytes(out, client_user_name(c));
    buf_printf(out, " redir=%" PRId64, client_redirect(c));
    buf_printf(out, " resp=%u", (unsigned)c->resp);
    if (c->staleness_ms != 0) {
        buf_printf(out, " staleness=%u", c->staleness_ms);
    }
    /* A client that knows nothing of SETINFO keeps the line of Redis 7.0. */
    if (c->library_name.size > 0 || c->library_version.size > 0) {
        buf_append_text(out, " lib-name=");
        buf_append_bytes(out, buf_bytes(&c->library_name));
        buf_append_text(out, " lib-ver=");
        buf_append_bytes(out, buf_bytes(&c->library_version));
    }
    buf_append_text(out, "\n");
}
