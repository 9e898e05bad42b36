/*
 * An import sends commands such as RPUSH, which must run exactly once although replies get lost and
 * processes are killed (IMPORT-1). So each batch is one transaction that also replaces the
 * *checkpoint*, a key that says how far the import has come. No two checkpoints are equal.
 *
 * The target knows the checkpoint that the cluster has, `stored`, and the one that the batch will
 * leave, `next`. Each attempt begins by finding out which of them is there:
 *
 *   ┌─► WATCH, GET ─┬─ stored ──► MULTI, the batch, SET next, EXEC ─┬─► done
 *   │               ├─ next ────► done; only the reply was lost     │
 *   │               └─ another ─► stop; another run has taken over  │ nil, or no reply
 *   └───────────── connect again, and join the load ◄───────────────┘
 *
 * The EXEC of an earlier attempt may still be on its way. Both have watched the checkpoint, so at
 * most one of them runs. A new run takes over in the same way: it adopts whatever it finds and
 * commits an empty batch, after which no transaction of an earlier run can succeed.
 */
#include "program/migrate/target.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "command/keys/scan.h"
#include "program/backup/flush.h"

/* An import ends if one step keeps failing for this long. */
#define PATIENCE_MS 120000u
#define ALIVE_MS 1000u
/* A transaction grows until it takes so many times as long as the look before it, or this long. */
#define EXEC_LOOKS 8u
#define EXEC_MS_MAX 2000u
#define PATIENCE_LOOKS 12u
#define SCAN_COUNT "1000"
/* These are the flags of a checkpoint. One of 0.2.0 has only the first, and shorter positions. */
#define IS_FINAL 1u
#define HAS_LONG_POSITIONS 2u
#define HAS_UNCERTAIN 4u
/* maxmemory counts at most this for the checkpoint, without the positions of masters. */
#define CHECKPOINT_BYTES 200u
#define WORDS_MAX 8u
#define WORDS(...) ((const char *[]){__VA_ARGS__, NULL})

static enum status reconnect(void *context);

struct target *target_create(const struct import_options *options)
{
    struct target *t = mem_alloc_zero(sizeof *t);
    t->options = options;
    t->link = options->link;
    t->retry = client_retry_of(t->link, STATUS_INCOMPLETE, PATIENCE_MS);
    t->retry.connect = reconnect;
    t->retry.owner = t;
    batch_init(&t->batch);
    t->commit_weight = BATCH_WEIGHT;
    t->level = LEVEL_NEWEST;
    t->limits = preflight_no_limits();
    omap_init(&t->uncertain);
    buf_init(&t->uncertain_name, SIZE_MAX);
    buf_init(&t->stored, SIZE_MAX);
    buf_init(&t->next, SIZE_MAX);
    buf_init(&t->args, SIZE_MAX);
    return t;
}

static void drop_deferred(struct target *t)
{
    while (t->deferred_count > 0) {
        batch_deinit(&t->deferred[--t->deferred_count]);
    }
}

enum status target_destroy(struct target *t)
{
    enum status s = t->error.code;
    t->link->error = t->error;
    if (s != STATUS_OK && s != STATUS_BUSY && t->is_loading) {
        (void)error_set(&t->link->error,
                        s,
                        "%s. The cluster stays closed: run the import again, or give it up with "
                        "`dougong restore --abort`",
                        t->error.text);
    }
    batch_deinit(&t->batch);
    drop_deferred(t);
    omap_deinit(&t->uncertain);
    buf_deinit(&t->uncertain_name);
    buf_deinit(&t->stored);
    buf_deinit(&t->next);
    buf_deinit(&t->args);
    mem_free(t);
    return s;
}

/* ---- messages -------------------------------------------------------------------------------- */

bool target_fail(struct target *t, const char *format, ...)
{
    if (target_is_good(t)) {
        va_list args;
        va_start(args, format);
        (void)vsnprintf(t->error.text, sizeof t->error.text, format, args);
        va_end(args);
        t->error.code = STATUS_INVALID;
    }
    return false;
}

void target_note(const struct target *t, const char *format, ...)
{
    char line[2 * sizeof t->error.text];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    t->options->note(line);
}

struct quoted target_quote(struct bytes bytes)
{
    struct quoted q = {"\""};
    size_t at = 1;
    size_t i = 0;
    for (; i < bytes.size && at + sizeof "\\xff\"..." <= sizeof q.text; i++) {
        uint8_t c = bytes.data[i];
        if (c < ' ' || c > '~' || c == '"' || c == '\\') {
            at += (size_t)snprintf(q.text + at, sizeof q.text - at, "\\x%02x", c);
        } else {
            q.text[at++] = (char)c;
        }
    }
    (void)snprintf(q.text + at, sizeof q.text - at, "\"%s", i < bytes.size ? "..." : "");
    return q;
}

/* ---- attempts -------------------------------------------------------------------------------- */

/* An attempt returns IO if another is worth making, and MALFORMED if a command has failed. */
struct attempt {
    enum status (*run)(struct target *t, void *context);
    struct target *target;
    void *context;
};

static enum status status_of(enum client_error kind)
{
    if (client_error_is_transient(kind)) {
        return STATUS_IO;
    }
    if (kind == CLIENT_LOADING || kind == CLIENT_LOADED) {
        return kind == CLIENT_LOADING ? STATUS_INCOMPLETE : STATUS_EXISTS;
    }
    if (kind == CLIENT_OUT_OF_MEMORY) {
        return STATUS_TOO_LARGE;
    }
    return kind >= CLIENT_BAD_COMMAND ? STATUS_MALFORMED : STATUS_INVALID;
}

static struct resp_value value_of(struct bytes reply)
{
    struct resp_value v = {0};
    return resp_value_read(&reply, &v) == STATUS_OK ? v : (struct resp_value){0};
}

/* Takes so many replies and lends the last, but stops at an error. */
static enum status receive(struct target *t, size_t count, struct bytes *out_reply)
{
    for (; count > 0; count--) {
        enum status s = t->retry.is_connected ? t->link->receive(t->link, out_reply) : STATUS_IO;
        if (s != STATUS_OK) {
            return s;
        }
        struct resp_value v = value_of(*out_reply);
        if (v.type == RESP_TYPE_ERROR) {
            return error_set(&t->link->error,
                             status_of(client_error_of(&v)),
                             "the cluster answers %s",
                             target_quote(v.text).text);
        }
    }
    return STATUS_OK;
}

/* A failure shows when the reply is received. */
static void send_args(struct target *t, const struct bytes *args, size_t count)
{
    t->retry.is_connected =
        t->retry.is_connected && t->link->send(t->link, args, count) == STATUS_OK;
}

static size_t args_of(const char *const *words, struct bytes out_args[WORDS_MAX])
{
    size_t count = 0;
    for (; words[count] != NULL; count++) {
        ensure(count < WORDS_MAX);
        out_args[count] = bytes_of_text(words[count]);
    }
    return count;
}

static void send_words(struct target *t, const char *const *words)
{
    struct bytes args[WORDS_MAX];
    send_args(t, args, args_of(words, args));
}

static enum status say(struct target *t, const char *const *words)
{
    struct bytes reply;
    send_words(t, words);
    return receive(t, 1, &reply);
}

static enum status yield(struct target *t)
{
    return error_set(&t->link->error,
                     STATUS_BUSY,
                     "another run has taken this import over, or has ended it");
}

/* Returns INCOMPLETE during a load. A cluster that only awaits one answers LOADING too. */
static enum status probe(struct target *t)
{
    struct loading_state state;
    struct bytes reply = {0};
    enum status s = say(t, WORDS("EXISTS", TARGET_CHECKPOINT_KEY));
    if (s != STATUS_INCOMPLETE) {
        return s;
    }
    send_words(t, WORDS("DOUGONG", "LOAD", "STATE"));
    s = receive(t, 1, &reply);
    struct decoder d = decoder_of(value_of(reply).text);
    loading_state_decode(&d, &state);
    return s == STATUS_OK && !loading_awaits(&state) ? STATUS_INCOMPLETE : s;
}

/* A cluster that has been opened meanwhile must not be closed again, even if it is empty. */
static enum status reconnect(void *context)
{
    struct target *t = context;
    enum status s = t->link->connect(t->link);
    t->retry.is_connected = s == STATUS_OK;
    if (s == STATUS_OK && t->is_loading) {
        s = probe(t);
        if (s == STATUS_INCOMPLETE) {
            s = say(t, WORDS("DOUGONG", "LOAD", "BEGIN", t->id));
        } else if (s == STATUS_OK) {
            s = STATUS_EXISTS;
        }
    }
    if (s == STATUS_EXISTS) {
        return yield(t);
    }
    return s == STATUS_MALFORMED ? STATUS_INVALID : s;
}

static enum status run_attempt(void *attempt)
{
    const struct attempt *a = attempt;
    return a->run(a->target, a->context);
}

/* Each failure ends the connection, and with it an open MULTI and the replies that are unread. */
static enum status persist(struct target *t,
                           enum status (*run)(struct target *t, void *context),
                           void *context)
{
    if (!target_is_good(t)) {
        return t->error.code;
    }
    t->retry.end_ms = target_now_ms(t) + PATIENCE_MS;
    enum status s = client_persist(&t->retry, run_attempt, &(struct attempt){run, t, context});
    t->retry.is_connected = s == STATUS_OK;
    return s;
}

static bool settle(struct target *t, enum status s)
{
    if (s != STATUS_OK && target_is_good(t)) {
        (void)error_set(&t->error, s, "%s", t->link->error.text);
    }
    return target_is_good(t);
}

/* ---- single commands ------------------------------------------------------------------------- */

struct request {
    char database[24];
    const struct bytes *args;
    size_t count;
    struct bytes *reply;
};

static enum status attempt_call(struct target *t, void *context)
{
    const struct request *r = context;
    send_words(t, WORDS("SELECT", r->database));
    send_args(t, r->args, r->count);
    return receive(t, 2, r->reply);
}

bool target_call(struct target *t,
                 uint64_t database,
                 const struct bytes *args,
                 size_t count,
                 struct bytes *out_reply)
{
    struct request r = {.args = args, .count = count, .reply = out_reply};
    (void)snprintf(r.database, sizeof r.database, "%" PRIu64, database);
    *out_reply = (struct bytes){0};
    return settle(t, persist(t, attempt_call, &r));
}

bool target_try_call(struct target *t, const struct bytes *args, size_t count)
{
    struct bytes reply;
    struct request r = {.database = "0", .args = args, .count = count, .reply = &reply};
    enum status s = persist(t, attempt_call, &r);
    return s != STATUS_MALFORMED && settle(t, s);
}

bool target_ask(struct target *t,
                uint64_t database,
                const char *const *words,
                struct bytes *out_reply)
{
    struct bytes args[WORDS_MAX];
    return target_call(t, database, args, args_of(words, args), out_reply);
}

uint64_t target_ask_number(struct target *t, uint64_t database, const char *const *words)
{
    struct bytes reply;
    return target_ask(t, database, words, &reply) ? (uint64_t)value_of(reply).integer : 0;
}

static enum status attempt_limits(struct target *t, void *context)
{
    (void)context;
    enum status s = preflight_ask(t->link, &t->limits);
    return s == STATUS_BUSY ? STATUS_IO : s;
}

bool target_learn_limits(struct target *t)
{
    return settle(t, persist(t, attempt_limits, NULL));
}

/* A cluster that does not tell its level now will fail a later step, with a better error. */
bool target_connect(struct target *t)
{
    struct loading_report report;
    struct bytes reply = {0};
    if (!settle(t, reconnect(t))) {
        return false;
    }
    send_words(t, WORDS("DOUGONG", "LOAD", "STATE"));
    t->retry.is_connected = receive(t, 1, &reply) == STATUS_OK;
    struct decoder d = decoder_of(t->retry.is_connected ? value_of(reply).text : (struct bytes){0});
    loading_report_decode(&d, &report);
    if (!d.has_failed) {
        t->level = report.level;
    }
    return target_learn_limits(t);
}

static enum status attempt_exec(struct target *t, void *context)
{
    (void)context;
    enum status s = say(t, WORDS("MULTI"));
    return s == STATUS_OK ? say(t, WORDS("EXEC")) : s;
}

bool target_may_execute(struct target *t)
{
    return settle(t, persist(t, attempt_exec, NULL));
}

struct queueing {
    const struct batch *commands;
    struct buf replies;
};

/* Rights are checked as a command is queued. Unlike ACL DRYRUN, that takes no further right. */
static enum status attempt_queue(struct target *t, void *context)
{
    struct queueing *q = context;
    struct decoder commands = batch_read(q->commands);
    size_t sent = 0;
    enum status s = say(t, WORDS("MULTI"));
    buf_clear(&q->replies, SIZE_MAX);
    for (size_t count; s == STATUS_OK && (count = batch_next(&commands, &t->args)) > 0; sent++) {
        send_args(t, (const void *)t->args.data, count);
    }
    for (struct bytes reply = {0}; s == STATUS_OK && sent > 0; sent--) {
        s = t->retry.is_connected ? t->link->receive(t->link, &reply) : STATUS_IO;
        buf_append_sized(&q->replies, s == STATUS_OK ? reply : (struct bytes){0});
    }
    return s == STATUS_OK ? say(t, WORDS("DISCARD")) : s;
}

void target_each_forbidden(struct target *t,
                           struct batch *commands,
                           target_refusal_fn *fn,
                           void *context)
{
    struct queueing q = {commands, buf_empty(SIZE_MAX)};
    bool is_good = settle(t, persist(t, attempt_queue, &q));
    struct decoder replies = decoder_of(buf_bytes(&q.replies));
    for (struct decoder d = batch_read(commands); is_good && batch_next(&d, &t->args) > 0;) {
        struct resp_value v = value_of(decode_sized(&replies));
        if (client_error_of(&v) == CLIENT_NO_PERMISSION) {
            fn(context, (const void *)t->args.data, v.text);
        }
    }
    buf_deinit(&q.replies);
    batch_clear(commands);
}

static enum status attempt_probe(struct target *t, void *context)
{
    bool *is_closed = context;
    enum status s = probe(t);
    *is_closed = s == STATUS_INCOMPLETE;
    return *is_closed ? STATUS_OK : s;
}

bool target_is_closed(struct target *t)
{
    bool is_closed = false;
    ensure(!t->is_loading);
    return settle(t, persist(t, attempt_probe, &is_closed)) && is_closed;
}

bool target_read_load(struct target *t, struct loading_state *out_state)
{
    struct bytes reply;
    bool is_read = target_ask(t, 0, WORDS("DOUGONG", "LOAD", "STATE"), &reply);
    struct decoder d = decoder_of(is_read ? value_of(reply).text : (struct bytes){0});
    loading_state_decode(&d, out_state);
    return !d.has_failed || target_fail(t, "the cluster gives a strange reply about its load");
}

bool target_has_room(struct target *t, uint64_t bytes, uint64_t disk_bytes)
{
    bytes += CHECKPOINT_BYTES + t->checkpoint.master_count * sizeof(struct import_position);
    struct error all = {0};
    preflight_check_maxmemory(&t->limits, bytes, &all);
    preflight_check_disks(&t->limits, disk_bytes, &all);
    return settle(t, preflight_conclude(t->link, &all));
}

/* A cluster that is not empty says what it holds. */
static enum status attempt_begin(struct target *t, void *context)
{
    struct bytes reply = {0};
    (void)context;
    send_words(t, WORDS("DOUGONG", "LOAD", "BEGIN", t->id));
    enum status s = receive(t, 1, &reply);
    struct resp_value v = value_of(s != STATUS_IO ? reply : (struct bytes){0});
    if (client_error_of(&v) == CLIENT_NOT_EMPTY || client_error_of(&v) == CLIENT_LOADED) {
        return error_advise(&t->link->error, s, backup_flush_advice(t->options->flushes));
    }
    return s;
}

bool target_begin(struct target *t, const char *id)
{
    struct flush_options flush = {.id = id, .note = t->options->note, .patience_ms = PATIENCE_MS};
    t->id = id;
    if (target_is_good(t) && t->options->flushes && backup_flush(t->link, &flush) != STATUS_OK) {
        return target_fail(t, "%s", t->link->error.text);
    }
    t->is_loading = settle(t, persist(t, attempt_begin, NULL));
    return t->is_loading;
}

bool target_open(struct target *t)
{
    struct bytes reply;
    ensure(t->is_owner && target_is_good(t));
    t->is_loading = false;
    if (!target_ask(t, 0, WORDS("DOUGONG", "LOAD", "END", t->id), &reply)) {
        if (t->error.code == STATUS_TOO_LARGE) {
            t->is_loading = true;
            return false;
        }
        (void)error_wrap(&t->error,
                         STATUS_IO,
                         "the cluster may or may not be open, so run this again");
        return false;
    }
    /* The import's keys have expired. Deleting them only lets DBSIZE know that sooner. */
    bool has_sets = t->checkpoint.has_skipped || t->checkpoint.has_uncertain;
    for (uint64_t d = 0; d < (has_sets ? LIMIT_DATABASES : 1); d++) {
        (void)target_ask(t, d, WORDS("DEL", TARGET_CHECKPOINT_KEY), &reply);
        (void)target_ask(t, d, WORDS("DEL", TARGET_SKIPPED_KEY, TARGET_UNCERTAIN_KEY), &reply);
    }
    t->error.code = STATUS_OK;
    return true;
}

/* ---- checkpoints ----------------------------------------------------------------------------- */

static void encode_next(struct target *t)
{
    struct checkpoint *c = &t->checkpoint;
    unsigned bits = (c->is_final ? IS_FINAL : 0) | (c->master_count > 0 ? HAS_LONG_POSITIONS : 0) |
                    (c->has_uncertain ? HAS_UNCERTAIN : 0);
    const uint8_t flags[] = {c->has_skipped, (uint8_t)bits};
    c->run = t->options->run;
    c->sequence++;
    buf_clear(&t->next, SIZE_MAX);
    buf_append_u64(&t->next, c->run);
    buf_append_u64(&t->next, c->sequence);
    buf_append_u64(&t->next, c->batches);
    buf_append_u64(&t->next, c->layout);
    buf_append(&t->next, flags, sizeof flags);
    for (uint32_t i = 0; i < c->master_count; i++) {
        const struct import_position *p = &c->positions[i];
        const uint8_t states[] = {p->is_in_block, p->needs_dump, c->is_receiving[i]};
        buf_append_u64(&t->next, p->offset);
        buf_append_u64(&t->next, p->database);
        buf_append(&t->next, p->id, REPLICATION_ID_BYTES);
        buf_append_u64(&t->next, p->process);
        buf_append(&t->next, states, sizeof states);
    }
}

static enum status adopt(struct target *t, struct bytes stored)
{
    struct checkpoint *c = &t->checkpoint;
    struct decoder d = decoder_of(stored);
    if (stored.size == 0 && t->stored.size > 0) {
        return yield(t);
    }
    memset(c, 0, sizeof *c);
    c->run = decode_u64(&d);
    c->sequence = decode_u64(&d);
    c->batches = decode_u64(&d);
    c->layout = decode_u64(&d);
    c->has_skipped = decode_bool(&d);
    unsigned bits = decode_u8(&d);
    decoder_require(&d, bits <= (IS_FINAL | HAS_LONG_POSITIONS | HAS_UNCERTAIN));
    c->is_final = (bits & IS_FINAL) != 0;
    c->has_uncertain = (bits & HAS_UNCERTAIN) != 0;
    while (d.rest.size > 0 && c->master_count < IMPORT_MASTERS_MAX) {
        struct import_position *p = &c->positions[c->master_count++];
        p->offset = decode_u64(&d);
        p->database = decode_u64(&d);
        decode_into(&d, p->id, REPLICATION_ID_BYTES);
        if ((bits & HAS_LONG_POSITIONS) != 0) {
            p->process = decode_u64(&d);
            p->is_in_block = decode_bool(&d);
            p->needs_dump = decode_bool(&d);
            c->is_receiving[c->master_count - 1] = decode_bool(&d);
        }
    }
    buf_clear(&t->stored, SIZE_MAX);
    buf_append_bytes(&t->stored, stored);
    return stored.size == 0 || decoder_is_done(&d)
               ? STATUS_OK
               : error_set(&t->link->error, STATUS_CORRUPT, "the import's checkpoint is damaged");
}

bool target_look(struct target *t)
{
    struct bytes reply;
    ensure(!t->is_owner);
    uint64_t began_ms = target_now_ms(t);
    bool is_read = target_ask(t, 0, WORDS("GET", TARGET_CHECKPOINT_KEY), &reply);
    t->look_ms = target_now_ms(t) - began_ms;
    return is_read && settle(t, adopt(t, value_of(reply).text));
}

uint64_t target_patience_ms(const struct target *t, uint64_t floor_ms)
{
    return MAX(floor_ms, PATIENCE_LOOKS * MIN(t->look_ms, EXEC_MS_MAX));
}

struct transaction {
    const struct batch *batches;
    unsigned count;
};

static uint64_t weight_of(struct transaction txn)
{
    uint64_t weight = 0;
    for (unsigned i = 0; i < txn.count; i++) {
        weight += txn.batches[i].weight;
    }
    return weight;
}

/* Round trips then take a small part of the time, and a slow link still meets no timeout. */
static void adapt_weight(struct target *t, uint64_t weight, uint64_t took_ms)
{
    if (weight >= t->commit_weight) {
        weight = weight * MIN(EXEC_LOOKS * t->look_ms, EXEC_MS_MAX) / MAX(took_ms, 1u);
        t->commit_weight = MIN(MAX(weight, BATCH_WEIGHT), TARGET_BATCHES_MAX * BATCH_WEIGHT);
    }
}

static enum status execute(struct target *t, struct transaction txn)
{
    const struct bytes set[] = {bytes_of_text("SET"),
                                bytes_of_text(TARGET_CHECKPOINT_KEY),
                                buf_bytes(&t->next),
                                bytes_of_text("PXAT"),
                                bytes_of_text("1")};
    struct bytes reply = {0};
    size_t sent = 0;
    uint64_t began_ms = target_now_ms(t);
    for (unsigned i = 0; i < txn.count; i++, sent++) {
        struct decoder commands = batch_read(&txn.batches[i]);
        for (size_t count; (count = batch_next(&commands, &t->args)) > 0; sent++) {
            send_args(t, (const void *)t->args.data, count);
        }
        send_words(t, WORDS("SELECT", "0"));
    }
    send_args(t, set, COUNT_OF(set));
    send_words(t, WORDS("EXEC"));
    enum status s = receive(t, sent + 2, &reply);
    adapt_weight(t, weight_of(txn), s == STATUS_OK ? target_now_ms(t) - began_ms : UINT64_MAX);
    if (s == STATUS_OK && value_of(reply).count <= 0) {
        return error_set(&t->link->error, STATUS_IO, "the import's checkpoint keeps changing");
    }
    return s;
}

static enum status attempt_commit(struct target *t, void *context)
{
    const struct transaction *txn = context;
    uint64_t began_ms = target_now_ms(t);
    struct bytes reply = {0};
    send_words(t, WORDS("SELECT", "0"));
    send_words(t, WORDS("WATCH", TARGET_CHECKPOINT_KEY));
    send_words(t, WORDS("GET", TARGET_CHECKPOINT_KEY));
    send_words(t, WORDS("MULTI", "STRICT"));
    enum status s = receive(t, 3, &reply);
    t->look_ms = target_now_ms(t) - began_ms;
    if (s != STATUS_OK) {
        return s;
    }
    struct bytes found = value_of(reply).text;
    if (!t->is_owner) {
        s = adopt(t, found);
        t->checkpoint.is_final = false;
        memset(t->checkpoint.is_receiving, 0, sizeof t->checkpoint.is_receiving);
        encode_next(t);
    } else if (bytes_equal(found, buf_bytes(&t->next))) {
        send_words(t, WORDS("DISCARD"));
        return receive(t, 2, &reply); /* Only the reply to an earlier attempt was lost. */
    } else if (!bytes_equal(found, buf_bytes(&t->stored))) {
        return yield(t);
    }
    /* Behind a refused MULTI, the commands would run one by one. */
    s = s == STATUS_OK ? receive(t, 1, &reply) : s;
    return s == STATUS_OK ? execute(t, *txn) : s;
}

static enum status commit(struct target *t, struct transaction txn)
{
    encode_next(t);
    enum status s = persist(t, attempt_commit, &txn);
    /* A second attempt tells a failing command from a load that has just been ended. */
    if (s == STATUS_MALFORMED && (txn.count == 0 || batch_read(txn.batches).rest.size == 0)) {
        s = persist(t, attempt_commit, &txn);
    }
    if (s == STATUS_OK) {
        buf_move(&t->stored, &t->next);
        t->committed_ms = target_now_ms(t);
    }
    return s;
}

bool target_take_over(struct target *t)
{
    t->is_owner = settle(t, commit(t, (struct transaction){0}));
    return t->is_owner;
}

bool target_try_commit(struct target *t)
{
    ensure(t->is_owner || !target_is_good(t));
    enum status s = commit(t, (struct transaction){&t->batch, 1});
    batch_clear(&t->batch);
    return s != STATUS_MALFORMED && settle(t, s);
}

bool target_commit(struct target *t)
{
    return target_try_commit(t) || settle(t, STATUS_INVALID);
}

static enum status commit_counted(struct target *t, struct transaction txn, bool is_counted)
{
    uint64_t before = t->checkpoint.batches;
    t->checkpoint.batches += is_counted ? txn.count : 0;
    enum status s = commit(t, txn);
    if (s != STATUS_OK) {
        t->checkpoint.batches = before;
    }
    return s;
}

/* Batches that together exceed a limit of transactions are stored one by one. */
static bool commit_deferred(struct target *t, bool is_counted)
{
    enum status s =
        commit_counted(t, (struct transaction){t->deferred, t->deferred_count}, is_counted);
    if (s == STATUS_MALFORMED && t->deferred_count > 1) {
        s = STATUS_OK;
        for (unsigned i = 0; i < t->deferred_count && s == STATUS_OK; i++) {
            s = commit_counted(t, (struct transaction){&t->deferred[i], 1}, is_counted);
        }
    }
    drop_deferred(t);
    return settle(t, s == STATUS_MALFORMED ? STATUS_INVALID : s);
}

bool target_commit_soon(struct target *t, bool is_counted, bool is_last)
{
    ensure(t->is_owner || !target_is_good(t));
    t->deferred[t->deferred_count++] = t->batch;
    batch_init(&t->batch);
    bool is_due =
        is_last || t->deferred_count == TARGET_BATCHES_MAX ||
        weight_of((struct transaction){t->deferred, t->deferred_count}) >= t->commit_weight;
    return is_due ? commit_deferred(t, is_counted) : target_is_good(t);
}

void target_keep_alive(struct target *t)
{
    if (t->is_owner && target_now_ms(t) - t->committed_ms >= ALIVE_MS) {
        (void)settle(t, commit(t, (struct transaction){0}));
    }
}

/* ---- keys and sets --------------------------------------------------------------------------- */

bool target_scan(struct target *t,
                 uint64_t database,
                 const char *set,
                 uint64_t *inout_cursor,
                 target_scan_fn *fn,
                 const void *context)
{
    char cursor[24];
    const char *scan[] = {"SCAN", cursor, "COUNT", SCAN_COUNT, NULL};
    const char *sscan[] = {"SSCAN", set, cursor, "COUNT", SCAN_COUNT, NULL};
    struct resp_value v;
    struct bytes reply;
    (void)snprintf(cursor, sizeof cursor, "%" PRIu64, *inout_cursor);
    if (!target_ask(t, database, set == NULL ? scan : sscan, &reply) ||
        resp_value_read(&reply, &v) != STATUS_OK || v.count != 2 ||
        resp_value_read(&reply, &v) != STATUS_OK || !scan_cursor_read(v.text, inout_cursor)) {
        return target_fail(t, "the cluster gives a strange reply to a scan");
    }
    while (resp_value_read(&reply, &v) == STATUS_OK) {
        if (v.type == RESP_TYPE_BULK && !target_is_own_key(v.text)) {
            fn(t, context, database, v.text);
        }
    }
    return t->batch.weight == 0 || target_commit(t);
}

bool target_scan_sets(struct target *t, const char *set, target_scan_fn *fn, const void *context)
{
    for (uint64_t d = 0; d < LIMIT_DATABASES; d++) {
        for (uint64_t cursor = 0; target_scan(t, d, set, &cursor, fn, context) && cursor != 0;) {
        }
    }
    return target_is_good(t);
}

bool target_is_own_key(struct bytes key)
{
    return bytes_equal_text(key, TARGET_CHECKPOINT_KEY) ||
           bytes_equal_text(key, TARGET_SKIPPED_KEY) || bytes_equal_text(key, TARGET_UNCERTAIN_KEY);
}

void target_add_to_set(struct target *t, const char *set, uint64_t database, struct bytes key)
{
    batch_begin(&t->batch, database, "SADD");
    batch_add_all(&t->batch, (struct bytes[]){bytes_of_text(set), key}, 2);
    batch_begin(&t->batch, database, "PEXPIREAT");
    batch_add_words(&t->batch, "%s 1", set);
}

void target_skip_key(struct target *t, uint64_t database, struct bytes key)
{
    if (database < LIMIT_DATABASES && key.size <= LIMIT_KEY_BYTES && !target_is_own_key(key)) {
        target_add_to_set(t, TARGET_SKIPPED_KEY, database, key);
    }
}
