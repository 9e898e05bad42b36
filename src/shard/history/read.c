/*
 * HISTORYREAD sends a gateway the changes behind a point. Rows that have left the write buffer are
 * fetched past the caches, by a read in steps. That read holds no trim back (HISTORY-6).
 */
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "model/format/history_message.h"
#include "model/keyspace/history.h"
#include "shard/history/parts.h"

struct reading {
    struct shard *shard;
    struct view_local *view;
    struct history_request request;
    struct history_cursor cursor;
    struct buf items;
};

enum status shard_history_validate_read(struct bytes argument)
{
    struct history_request request;
    return history_request_read(argument, &request) ? STATUS_OK : STATUS_CORRUPT;
}

bool shard_history_awaits_votes(struct bytes argument)
{
    struct history_request request;
    return history_request_read(argument, &request) && request.awaits_votes;
}

static bool is_trimmed(const struct reading *r)
{
    const struct history *now = &r->shard->state.history;
    return !now->is_on || r->request.from.offset < now->start;
}

/* Each fetch is larger than all before it, because few rows may be enough for the count. */
static enum status get_row(void *owner, uint64_t number, struct bytes *out_row)
{
    struct reading *r = owner;
    uint64_t passed = number - history_row_of(r->request.from.offset);
    uint64_t ahead = MIN(2 * passed + 2, HISTORY_READ_BYTES / HISTORY_ROW_BYTES / 2);
    uint64_t end = MIN(number + ahead, history_row_of(r->cursor.history->end));
    enum status status = STATUS_OK;
    do {
        status = is_trimmed(r) ? STATUS_BUSY : history_get_row(r->view, number, end, out_row);
    } while (status == STATUS_NOT_CACHED && view_pause(&r->view->base));
    return status;
}

static bool matches(const struct history_request *request, const struct history_record *record)
{
    if (record->kind == HISTORY_SPLIT) {
        return true;
    }
    if (record->kind == HISTORY_PAGE || record->kind == HISTORY_REWRITTEN ||
        (request->databases & 1u << record->database) == 0) {
        return false;
    }
    return record->kind == HISTORY_FLUSHED ||
           (record->key.size >= request->prefix.size &&
            bytes_equal(bytes_of(record->key.data, request->prefix.size), request->prefix));
}

static enum status collect(struct reading *r, struct history_reply *reply)
{
    const struct history_request *request = &r->request;
    struct history_cursor *c = &r->cursor;
    enum status status = history_cursor_open(c, request->from);
    uint64_t end = request->until > 0 ? MIN(request->until, c->history->end) : c->history->end;
    uint64_t stop = MIN(end, request->from.offset + HISTORY_READ_BYTES);
    for (uint32_t count = 0;
         status == STATUS_OK && count < request->count && history_cursor_offset(c) < stop;) {
        struct history_item item;
        status = history_cursor_next(c, &item.record);
        r->view->execution.work += WORK_ITEM;
        if (status == STATUS_OK && matches(request, &item.record)) {
            item.next = history_cursor_point(c);
            history_item_append(&r->items, &item);
            count++;
        }
    }
    if (status == STATUS_OK) {
        reply->next = history_cursor_point(c);
        reply->is_end = reply->next.offset >= end;
        reply->items = buf_bytes(&r->items);
    }
    return status;
}

/* Returns NOT_CACHED like a handler. */
static enum status read_items(struct reading *r, struct history_reply *reply)
{
    struct history *frozen = NULL;
    r->cursor = (struct history_cursor){.history = shard_history(r->shard), get_row, r};
    if (r->view->is_keeping) {
        frozen = mem_alloc(sizeof *frozen); /* Entries are applied while it pauses. */
        *frozen = *r->cursor.history;
        r->cursor.history = frozen;
    }
    enum status status = collect(r, reply);
    history_cursor_deinit(&r->cursor);
    mem_free(frozen);
    if (status == STATUS_NOT_FOUND || status == STATUS_BUSY) {
        reply->result = is_trimmed(r) ? HISTORY_IS_TRIMMED : HISTORY_IS_FOREIGN;
        return STATUS_OK;
    }
    if (status != STATUS_OK && status != STATUS_NOT_CACHED) {
        r->view->damage = status == STATUS_MALFORMED ? STATUS_CORRUPT : status;
    }
    return status == STATUS_OK ? STATUS_OK : STATUS_NOT_CACHED;
}

static bool has_votes(const struct shard *s)
{
    for (struct prepared p = {0}; participant_next_prepared(s->state.participant, &p);) {
        bool may_write = p.record.effects.size > 0 || p.record.work.size > 0 || p.record.piece > 0;
        if (may_write && !participant_is_tentative(s->state.participant, &p)) {
            return true;
        }
    }
    return false;
}

enum status shard_history_read(struct shard *s, const struct command_call *call)
{
    struct reading r = {
        .shard = s,
        .view = container_of(call->view, struct view_local, base),
        .items = buf_empty(BUF_UNBOUNDED),
    };
    struct history_reply reply = {.slots = s->state.range, .has_votes = has_votes(s)};
    enum status status = STATUS_OK;
    bool is_valid = history_request_read(call->args[1], &r.request);
    ensure(is_valid);
    if (!s->state.history.is_on && s->state.maxmemory.history.time_ms > 0) {
        /* CONFIG SET may be answered already, while the group's level has yet to rise. */
        resp_write_error(call->reply, "TRYAGAIN the history is about to begin");
        return STATUS_OK;
    }
    if (!s->state.history.is_on) {
        reply.result = HISTORY_IS_OFF;
    } else if (history_point_equal(r.request.from, (struct history_point){0})) {
        reply.next = history_end(&s->state.history);
        reply.is_end = true;
    } else {
        status = read_items(&r, &reply);
    }
    if (status == STATUS_OK) {
        struct buf encoded = buf_empty(BUF_UNBOUNDED);
        history_reply_append(&encoded, &reply);
        resp_write_bulk(call->reply, buf_bytes(&encoded));
        buf_deinit(&encoded);
    }
    buf_deinit(&r.items);
    return status;
}
