/* This file writes what a reader's client gets. */
#include <inttypes.h>
#include <stdio.h>

#include "base/crc.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/rights.h"
#include "gateway/changes/internal.h"
#include "model/keyspace/type.h"

#define REPLY_FIELDS 4u
#define CHANGE_FIELDS 6u

static const char *const event_names[HISTORY_SPLIT + 1] = {
    [HISTORY_SET] = "set",
    [HISTORY_DELETED] = "del",
    [HISTORY_EXPIRED] = "expired",
    [HISTORY_EVICTED] = "evicted",
    [HISTORY_FLUSHED] = "flushed",
};

/* A version is a text, like a token, because JavaScript would round such a number. */
static void write_change(struct buf *out, const struct history_record *record, uint8_t resp)
{
    char version[sizeof "18446744073709551615"];
    (void)snprintf(version, sizeof version, "%" PRIu64, record->version);
    resp_write_array(out, CHANGE_FIELDS);
    resp_write_bulk_text(out, event_names[record->kind]);
    resp_write_integer(out, record->database);
    if (record->kind == HISTORY_FLUSHED) {
        resp_write_null(out, resp);
        resp_write_null(out, resp);
        resp_write_bulk_text(out, version);
        resp_write_array(out, 2);
        resp_write_integer(out, record->slots.first);
        resp_write_integer(out, record->slots.end - 1);
        return;
    }
    resp_write_bulk(out, record->key);
    resp_write_bulk_text(out, type_ops(record->type)->name);
    resp_write_bulk_text(out, version);
    if (record->has_value) {
        resp_write_bulk(out, record->value);
    } else {
        resp_write_null(out, resp);
    }
}

/* One user may take a position for another. It has passed no change, so the first read binds it. */
void feed_take_scope(struct feed_reader *r)
{
    struct feed_request *q = &r->request;
    struct feed_position *p = &r->position;
    uint32_t user = crc32c(0, q->user.data, q->user.size) | 1u;
    struct feed_scope now = {
        .keys = rights_sum_readable(q->rights, changes_read_command(), (struct bytes){0}),
        .prefixed = rights_sum_readable(q->rights, changes_read_command(), q->query.prefix),
        .taker = feed_wants_only_position(r) ? user : 0,
    };
    bool is_bound = p->has_scope && (p->scope.taker == 0 || p->scope.taker == user);
    r->has_other_rights =
        is_bound && p->scope.keys != now.keys && p->scope.prefixed != now.prefixed;
    p->has_scope |= q->level >= LEVEL_FEED_SCOPES;
    p->scope = now;
    q->user = (struct bytes){0};
}

bool feed_add_change(struct feed_reader *r, const struct history_record *record)
{
    const struct feed_request *q = &r->request;
    if (r->steps > LIMIT_RIGHTS_STEPS) {
        return false; /* The next round goes on, in another turn. */
    }
    if (event_names[record->kind] == NULL ||
        (history_has_key(record->kind) &&
         !rights_allow_reading(q->rights, q->command, record->key, &r->steps))) {
        return true;
    }
    if (r->count == q->query.count || r->changes.size >= LIMIT_FEED_REPLY_BYTES) {
        r->is_full = true;
        return false;
    }
    write_change(&r->changes, record, q->resp);
    r->count++;
    r->is_whole = false;
    return true;
}

uint32_t feed_behind(const struct feed_reader *r)
{
    uint32_t behind = 0;
    feed_each_leg(group, r) {
        behind += r->legs[group].is_current ? 0 : 1;
    }
    return behind;
}

void feed_write_reply(struct feed_reader *r)
{
    struct buf *out = r->request.reply;
    struct buf text = buf_empty(BUF_UNBOUNDED);
    r->position.is_whole = r->is_whole;
    feed_position_append(&text, &r->position);
    if (feed_wants_only_position(r)) {
        resp_write_bulk(out, buf_bytes(&text));
    } else {
        resp_write_array(out, REPLY_FIELDS);
        resp_write_bulk(out, buf_bytes(&text));
        resp_write_integer(out, r->is_whole);
        resp_write_array(out, r->count);
        buf_append_bytes(out, buf_bytes(&r->changes));
        resp_write_integer(out, feed_behind(r));
    }
    buf_deinit(&text);
}

void feed_write_interrupted(const struct feed_reader *r)
{
    struct buf *out = r->request.reply;
    if (r->error != NULL) {
        resp_write_error(out, r->error);
        return;
    }
    resp_write_array(out, REPLY_FIELDS);
    resp_write_bulk(out, r->request.query.position);
    resp_write_integer(out, 0);
    resp_write_array(out, 0);
    resp_write_integer(out, r->position.at.last);
}

void feed_write_gone(const struct feed_reader *r, uint32_t group, enum history_result result)
{
    struct buf *out = r->request.reply;
    if (feed_wants_only_position(r)) {
        resp_write_error(out, "ERR the cluster keeps no history; set `history-time` first");
    } else if (result == HISTORY_IS_OFF) {
        resp_write_error(out, "GONE the cluster keeps no history, because `history-time` is 0");
    } else if (result == HISTORY_IS_TRIMMED) {
        resp_write_errorf(out,
                          "GONE the history of group %u no longer reaches back to this position",
                          (unsigned)group);
    } else {
        resp_write_error(out, "GONE this position is of another cluster, or of another past");
    }
}
