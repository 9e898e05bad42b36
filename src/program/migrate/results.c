#include "program/migrate/results.h"

#include <stdio.h>

#include "base/protocol/resp_reply.h"
#include "command/rdb/string.h"
#include "program/migrate/opcodes.h"
#include "program/migrate/recreate.h"
#include "program/migrate/survey.h"
#include "program/migrate/uncertain.h"

/* Rounds grow up to so many keys while their replies stay below ROUND_BYTES. */
#define WIDTH_LOG_MAX 12u
#define ROUND_BYTES ((size_t)4 * MIB)
#define REPLIES_BYTES_MAX ((size_t)128 * MIB)
/* DUMP blocks the master, so it rests for this many times as long as a round has asked it. */
#define REST_FACTOR 4u
#define REST_MS_MIN 50u
#define RETRY_MS 1000u
#define DUMP_REST_MS (10u * 60u * 1000u)
#define EMPTY_HEADER "REDIS0009"

static const struct import_position *position_of(const struct target *t, struct master m)
{
    return &t->checkpoint.positions[m.number];
}

static void end_round(struct results *r, struct target *t, struct master m)
{
    if (r->replication != NULL) {
        m.all->source->close(r->replication);
    }
    buf_deinit(&r->dump);
    r->replication = NULL;
    r->is_fetched = false;
    r->certain_end = position_of(t, m)->offset;
    for (struct uncertain_key *u = uncertain_first(t, m.number); u != NULL;
         u = uncertain_next(t, u)) {
        u->fetched = 0;
        r->certain_end = MIN(r->certain_end, u->since);
    }
}

void results_reset(struct results *r, struct target *t, struct master m)
{
    end_round(r, t, m);
    r->certain_end = 0;
}

uint64_t results_certain_end(struct results *r, struct target *t, struct master m)
{
    if (uncertain_first_series(t, m.number) != NULL) {
        return 0;
    }
    if (uncertain_first(t, m.number) == NULL) {
        r->certain_end = position_of(t, m)->offset;
    }
    return r->certain_end;
}

/* ---- asking ---------------------------------------------------------------------------------- */

/* Passes over the replies to SELECT. */
static struct resp_value take_reply(struct bytes *replies)
{
    struct resp_value v;
    while (resp_value_read(replies, &v) == STATUS_OK) {
        if (v.type != RESP_TYPE_SIMPLE) {
            return v;
        }
    }
    return (struct resp_value){0};
}

/* A payload is the type and the value as in a dump, and then a footer that has the version. */
static void append_key(struct buf *dump,
                       const struct uncertain_key *u,
                       struct bytes payload,
                       uint64_t expires_ms)
{
    char header[16];
    size_t size = payload.size - RDB_FOOTER_BYTES;
    unsigned version = get_u16_le(payload.data + size);
    (void)snprintf(header,
                   sizeof header,
                   "%s%03u",
                   version >= RDB_VALKEY_VERSION_FIRST ? "VALKEY" : "REDIS0",
                   version);
    memcpy(dump->data, header, sizeof EMPTY_HEADER - 1);
    buf_append(dump, (uint8_t[]){RDB_OPCODE_SELECT, u->database}, 2);
    if (expires_ms > 0) {
        buf_append(dump, &(uint8_t){RDB_OPCODE_EXPIRY_MS}, 1);
        buf_append_u64(dump, expires_ms);
    }
    buf_append(dump, payload.data, 1);
    rdb_append_length(dump, u->key.size);
    buf_append_bytes(dump, u->key);
    buf_append(dump, payload.data + 1, size - 1);
}

static bool is_ahead(const struct import_position *p, const struct import_position *of)
{
    return strcmp(p->id, of->id) == 0 && p->offset >= of->offset;
}

/* Returns false if the replies are not from the stream that the copy follows. */
static bool take_replies(struct results *r, struct target *t, struct master m, struct bytes replies)
{
    struct master_info before;
    struct master_info after;
    struct error error;
    if (master_info_read(m, take_reply(&replies).text, &before, &error) != STATUS_OK) {
        return false;
    }
    buf_init(&r->dump, SIZE_MAX);
    buf_append_text(&r->dump, EMPTY_HEADER);
    struct uncertain_key *u = uncertain_first(t, m.number);
    for (unsigned i = 0; i < 1u << r->width_log && u != NULL; i++, u = uncertain_next(t, u)) {
        int64_t expiry = take_reply(&replies).integer;
        struct bytes payload = take_reply(&replies).text;
        uint64_t base_ms = before.has_functions ? 0 : before.time_ms;
        u->fetched = before.position.offset;
        if (payload.size > RDB_FOOTER_BYTES) {
            append_key(&r->dump, u, payload, expiry < 0 ? 0 : base_ms + (uint64_t)expiry);
        }
    }
    buf_append(&r->dump, &(uint8_t){RDB_OPCODE_END}, 1);
    buf_append_u64(&r->dump, 0); /* This stands for no checksum. */
    if (master_info_read(m, take_reply(&replies).text, &after, &error) != STATUS_OK) {
        return false;
    }
    r->end = after.position.offset;
    r->master_ms = after.time_ms;
    return is_ahead(&before.position, position_of(t, m)) &&
           is_ahead(&after.position, &before.position);
}

/* Returns true if some keys have to wait for a later round. */
static bool write_questions(const struct results *r,
                            struct target *t,
                            struct master m,
                            const char *expiry,
                            struct batch *b)
{
    struct uncertain_key *u = uncertain_first(t, m.number);
    batch_begin(b, 0, "INFO");
    uint8_t database = 0;
    for (unsigned i = 0; i < 1u << r->width_log && u != NULL; i++, u = uncertain_next(t, u)) {
        database = u->database;
        batch_begin(b, database, expiry);
        batch_add(b, u->key);
        batch_begin(b, database, "DUMP");
        batch_add(b, u->key);
    }
    batch_begin(b, database, "INFO");
    return u != NULL;
}

static enum status ask(struct results *r,
                       struct target *t,
                       struct master m,
                       const struct master_info *info,
                       struct error *error)
{
    struct import_source *source = m.all->source;
    struct batch questions;
    struct buf replies = buf_empty(REPLIES_BYTES_MAX);
    uint64_t began_ms = target_now_ms(t);
    batch_init(&questions);
    /* PEXPIRETIME came with the functions, in Redis 7. */
    bool has_more =
        write_questions(r, t, m, info->has_functions ? "PEXPIRETIME" : "PTTL", &questions);
    enum status s = source->ask_all(source, master_address(m), &questions, &replies, error);
    r->is_fetched = s == STATUS_OK && take_replies(r, t, m, buf_bytes(&replies));
    if (r->is_fetched) {
        uint64_t now_ms = target_now_ms(t);
        r->due_ms = has_more ? 0 : now_ms + REST_MS_MIN + REST_FACTOR * (now_ms - began_ms);
        if (replies.size >= ROUND_BYTES) {
            r->width_log /= 2;
        } else if (has_more && r->width_log < WIDTH_LOG_MAX) {
            r->width_log++;
        }
    } else {
        end_round(r, t, m);
    }
    batch_deinit(&questions);
    buf_deinit(&replies);
    return s;
}

static void begin_round(struct results *r, struct target *t, struct master m, bool is_urgent)
{
    struct import_source *source = m.all->source;
    struct master_info info;
    struct error error;
    bool is_refused =
        master_info(m, &info, &error) == STATUS_OK && ask(r, t, m, &info, &error) != STATUS_OK;
    if (!r->is_fetched) {
        r->due_ms = target_now_ms(t) + RETRY_MS;
    }
    if (!is_refused) {
        return;
    }
    if (r->width_log > 0) {
        r->width_log = 0;
    } else if (!is_urgent && target_now_ms(t) < r->dump_due_ms) {
        r->due_ms = r->dump_due_ms;
    } else {
        target_note(t,
                    "%s; so the result in %s is taken from a whole dump",
                    error.text,
                    target_quote(uncertain_first(t, m.number)->key).text);
        r->replication = source->open(source, master_address(m), &(struct import_position){0});
    }
}

static void await_dump(struct results *r, struct target *t, struct master m)
{
    struct replication_state state = m.all->source->state(r->replication);
    if (state.is_ready && is_ahead(&state.start, position_of(t, m))) {
        r->is_fetched = true;
        r->end = state.start.offset;
        r->dump_due_ms = target_now_ms(t) + DUMP_REST_MS;
    } else if (state.is_ready || state.end != NULL) {
        if (state.end != NULL && state.end->code != STATUS_IO) {
            (void)target_fail(t, "%s", state.end->text);
        }
        end_round(r, t, m);
    }
}

/* ---- storing --------------------------------------------------------------------------------- */

static bool has_result(const struct results *r, const struct uncertain_key *u)
{
    return u != NULL && (r->replication != NULL || (u->fetched > 0 && u->written <= u->fetched));
}

static bool commit(void *owner)
{
    return target_commit(owner);
}

static void keep_alive(void *owner, uint64_t offset)
{
    (void)offset;
    target_keep_alive(owner);
}

static void open_dump(struct rdb_file *file, struct target *t, struct bytes dump)
{
    rdb_file_open(file, dump);
    file->on_progress = keep_alive;
    file->owner = t;
}

static bool close_dump(struct rdb_file *file, struct target *t, struct master m)
{
    if (file->error.code != STATUS_OK) {
        (void)target_fail(t, "%s: %s", master_address(m), file->error.text);
    }
    rdb_file_close(file);
    return target_is_good(t);
}

static struct uncertain_key *next_result(const struct results *r,
                                         struct target *t,
                                         struct master m,
                                         struct rdb_file *file,
                                         struct rdb_item *out_item)
{
    while (target_is_good(t) && rdb_file_next(file, out_item)) {
        struct uncertain_key *u = uncertain_find(t, m.number, out_item->database, out_item->key);
        if (out_item->kind == RDB_ITEM_KEY && has_result(r, u)) {
            (void)recreate_check_memory(out_item, &t->limits);
            return u;
        }
    }
    return NULL;
}

static bool check_values(const struct results *r,
                         struct target *t,
                         struct master m,
                         struct bytes dump)
{
    struct survey survey;
    struct rdb_file file;
    struct rdb_item item;
    survey_init(&survey, t);
    open_dump(&file, t, dump);
    while (next_result(r, t, m, &file, &item) != NULL) {
        if (item.obstacle != NULL && !rdb_item_is_series(&item)) {
            survey_list_key(&survey, master_address(m), item.database, item.key, item.obstacle);
        }
    }
    if (target_is_good(t)) {
        (void)rdb_file_verify(&file);
    }
    bool is_good = close_dump(&file, t, m) && survey_permits(&survey);
    survey_deinit(&survey);
    return is_good;
}

static void delete_key(struct target *t, const struct uncertain_key *u)
{
    batch_begin(&t->batch, u->database, "DEL");
    batch_add(&t->batch, u->key);
}

static bool store_values(const struct results *r,
                         struct target *t,
                         struct master m,
                         struct bytes dump)
{
    struct rdb_file file;
    struct rdb_item item;
    struct recreation recreation = {&file, &t->batch, commit, t, RECREATE_WHOLE_WEIGHT};
    open_dump(&file, t, dump);
    for (struct uncertain_key *u; (u = next_result(r, t, m, &file, &item)) != NULL;) {
        if (batch_is_full(&t->batch) && !target_commit(t)) {
            break;
        }
        delete_key(t, u);
        if (rdb_item_is_series(&item)) {
            uncertain_note_type(t, m.number, u->database, item.key, true);
            continue;
        }
        if (item.obstacle != NULL) {
            t->checkpoint.has_skipped = true;
            target_skip_key(t, item.database, item.key);
        } else if (!recreate_key(&recreation, &item)) {
            break;
        }
        uncertain_remove(t, u);
    }
    return close_dump(&file, t, m);
}

/* A paused master hides a key that has expired, but still counts it. So must the copy. */
static bool has_expired(const struct results *r, struct target *t, const struct uncertain_key *u)
{
    const struct bytes args[] = {bytes_of_text("PEXPIRETIME"), u->key};
    struct bytes reply;
    return r->replication == NULL && !u->is_deleted &&
           target_call(t, u->database, args, 2, &reply) &&
           (uint64_t)take_reply(&reply).integer <= r->master_ms;
}

static void store(struct results *r, struct target *t, struct master m)
{
    struct bytes dump = buf_bytes(&r->dump);
    if ((r->replication != NULL &&
         m.all->source->dump(r->replication, &dump, &t->error) != STATUS_OK) ||
        !check_values(r, t, m, dump) || !store_values(r, t, m, dump)) {
        return;
    }
    /* The master lacks the keys that are left. */
    for (struct uncertain_key *u = uncertain_first(t, m.number), *next; u != NULL; u = next) {
        next = uncertain_next(t, u);
        if (has_result(r, u)) {
            if (!has_expired(r, t, u)) {
                delete_key(t, u);
            }
            uncertain_remove(t, u);
        }
    }
    t->checkpoint.has_uncertain = t->uncertain.count > 0;
    (void)target_commit(t);
}

uint64_t results_step(struct results *r, struct target *t, struct master m, bool is_urgent)
{
    uint64_t offset = position_of(t, m)->offset;
    if (!r->is_fetched && r->replication != NULL) {
        await_dump(r, t, m);
    } else if (!r->is_fetched && uncertain_first(t, m.number) != NULL &&
               (is_urgent || target_now_ms(t) >= r->due_ms)) {
        begin_round(r, t, m, is_urgent);
    }
    if (r->is_fetched && r->end == offset) {
        store(r, t, m);
        end_round(r, t, m);
    }
    if (r->is_fetched) {
        ensure(r->end > offset);
        return r->end;
    }
    return r->replication != NULL ? offset : UINT64_MAX;
}
