/* Checks that the replies to workload clients are possible, and records their outcomes. */
#include <inttypes.h>
#include <string.h>

#include "base/protocol/error_texts.h"
#include "base/protocol/resp_reply.h"
#include "sim/checkers/excuses.h"
#include "sim/clients/client.h"
#include "sim/clients/values.h"

#define BESIDE_US (100 * MS_US)
/* Leaders learn that another disk has room again from a node status, which a link may delay. */
#define SPENT_NEWS_US SECOND_US
#define OOM_TEXT "OOM command not allowed"
#define EVICTED_TEXT "this connection held most of the memory"

/* Client libraries retry on these errors, so they promise that nothing was executed (DUP-6). */
static bool promises_not_executed(struct bytes text)
{
    static const char *const prefixes[] = {
        "TRYAGAIN ",
        "CLUSTERDOWN ",
        "LOADING ",
        "READONLY ",
        "MASTERDOWN ",
        "BUSY ",
        "OOM ",
    };
    for (size_t i = 0; i < COUNT_OF(prefixes); i++) {
        if (starts_with(text, prefixes[i])) {
            return true;
        }
    }
    return false;
}

/* A multi-group transaction uses its gateway's time (ORD-4), so clock jumps can get it refused. */
static bool is_of_clocks(const struct workload *w, struct bytes text)
{
    bool have_jumped = w->world->clock_least_ms != 0 || w->world->clock_most_ms != 0;
    bool is_refused = starts_with(text, "ERR the clock of the node this client talks to ");
    return excuse_if(EXCUSE_GATEWAY_CLOCK, have_jumped && is_refused);
}

/*
 * A refusal for lack of space is valid only while a disk is full or just was, and only for a
 * command that may write. That includes a read that has to log a key's expiry.
 */
static enum fate fate_of_no_space(struct workload *w, bool is_write)
{
    uint64_t now_us = w->world->now_us;
    w->no_space++;
    w->no_space_last_us = now_us;
    bool may_be = is_write && w->options.has_full_disks && now_us <= w->no_space_until_us;
    return may_be ? FATE_REFUSED : FATE_BAD;
}

bool client_is_out_of_memory(struct bytes text)
{
    return starts_with(text, OOM_TEXT) ||
           starts_with(text, "EXECABORT Transaction discarded because of: " OOM_TEXT);
}

/* EXEC needs current users like any command (ACL-2). */
bool client_is_abort_for_users(const struct workload *w, struct bytes text)
{
    return w->options.has_users && starts_with(text, ERROR_EXEC_ABORTED "CLUSTERDOWN ");
}

enum fate client_fate_of_error(struct workload *w, struct bytes text, bool may_write)
{
    if (w->options.is_calm ||
        (w->options.is_gentle && (w->options.is_flawless || !w->network->answering->is_removed))) {
        return FATE_BAD;
    }
    if (starts_with(text, "MISCONF ")) {
        return fate_of_no_space(w, may_write);
    }
    if (client_is_out_of_memory(text)) {
        return may_write && w->options.has_limit ? FATE_REFUSED : FATE_BAD;
    }
    if (starts_with(text, "UNKNOWNRESULT ")) {
        return FATE_UNKNOWN;
    }
    bool is_refused = promises_not_executed(text) || is_of_clocks(w, text) ||
                      client_is_abort_for_users(w, text) ||
                      scripts_explain_refusal(&w->scripts, text);
    return is_refused ? FATE_REFUSED : FATE_BAD;
}

/* A refusal for lack of space can wait long behind the replies before it. */
enum fate client_fate_in_batch(struct workload *w,
                               struct bytes text,
                               bool may_write,
                               uint64_t sent_us)
{
    bool may_be_old = may_write && w->options.has_full_disks && sent_us < w->healed_us &&
                      starts_with(text, "MISCONF ");
    return may_be_old ? FATE_REFUSED : client_fate_of_error(w, text, may_write);
}

bool client_is_eviction(const struct workload *w, const struct resp_value *v)
{
    return w->options.has_tight_memory && v->type == RESP_TYPE_ERROR &&
           (starts_with(v->text, "TRYAGAIN " EVICTED_TEXT) ||
            starts_with(v->text, "UNKNOWNRESULT " EVICTED_TEXT));
}

static bool take_value(const struct resp_value *v, struct linear_value *out_value)
{
    *out_value = (struct linear_value){.type = LINEAR_ABSENT};
    return resp_value_is_null(v) || (v->type == RESP_TYPE_BULK && value_parse(v->text, out_value));
}

static bool is_ok(const struct resp_value *v)
{
    return v->type == RESP_TYPE_SIMPLE && bytes_equal_text(v->text, "OK");
}

/* Fills in the outcome. Returns false if the command cannot have this reply. */
static bool take_outcome(struct linear_operation *op, const struct resp_value *v)
{
    switch (op->kind) {
    case LINEAR_GET:
    case LINEAR_GETEX:
        return take_value(v, &op->value);
    case LINEAR_SET:
        return is_ok(v);
    case LINEAR_SET_NX:
        op->is_done = !resp_value_is_null(v);
        return !op->is_done || is_ok(v);
    case LINEAR_DEL:
    case LINEAR_EXISTS:
    case LINEAR_EXPIRE:
    case LINEAR_PERSIST:
        op->is_done = v->integer == 1;
        return v->type == RESP_TYPE_INTEGER && (v->integer == 0 || v->integer == 1);
    case LINEAR_INCR:
        op->number = v->integer;
        return v->type == RESP_TYPE_INTEGER;
    }
    return false;
}

/* ---- commands on keys ------------------------------------------------------------------------ */

static struct linear_operation *operation_of(struct workload *w,
                                             const struct pending *p,
                                             unsigned i)
{
    return &w->history.keys[p->keys[i].key].operations[p->keys[i].operation];
}

static bool has_expiring_key(const struct workload *w, const struct pending *p)
{
    for (unsigned i = 0; i < p->key_count; i++) {
        if (w->history.keys[p->keys[i].key].is_expiring) {
            return true;
        }
    }
    return false;
}

/* Returns whether a disk has had no room even for deletions since that time, or just before. */
static bool may_be_spent(const struct workload *w, uint64_t since_us)
{
    const struct world *world = w->world;
    bool is_spent = world->spent_us > 0 && world->spent_us + SPENT_NEWS_US >= since_us;
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        is_spent = is_spent || sim_env_is_spent(w->network->machines[i]); /* not sampled yet */
    }
    return is_spent;
}

static enum fate take_key(struct workload *w, const struct pending *p, const struct resp_value *v)
{
    struct linear_operation *op = operation_of(w, p, 0);
    if (v->type != RESP_TYPE_ERROR) {
        return take_outcome(op, v) ? FATE_TOLD : FATE_BAD;
    }
    const char *no_integer = "ERR value is not an integer or out of range";
    if (op->kind == LINEAR_INCR && bytes_equal_text(v->text, no_integer)) {
        op->is_refused = true;
        return FATE_TOLD;
    }
    bool is_read = op->kind == LINEAR_GET || op->kind == LINEAR_EXISTS;
    if ((is_read || op->kind == LINEAR_DEL) && client_is_out_of_memory(v->text)) {
        return FATE_BAD;
    }
    if (op->kind == LINEAR_DEL && starts_with(v->text, "MISCONF ") &&
        !may_be_spent(w, op->call_us)) {
        return FATE_BAD;
    }
    return client_fate_of_error(w, v->text, !is_read || has_expiring_key(w, p));
}

/* An EXISTS count reveals the state of each key only if none or all of them exist. */
static enum fate take_exists(struct workload *w,
                             const struct pending *p,
                             const struct resp_value *v)
{
    if (v->type != RESP_TYPE_INTEGER || v->integer < 0 || v->integer > (int64_t)p->key_count) {
        return v->type == RESP_TYPE_ERROR ? client_fate_of_error(w, v->text, true) : FATE_BAD;
    }
    for (unsigned i = 0; i < p->key_count; i++) {
        operation_of(w, p, i)->is_done = v->integer > 0;
    }
    return v->integer == 0 || v->integer == (int64_t)p->key_count ? FATE_TOLD : FATE_SILENT;
}

/* A multi-group MGET may write: after three failed reads it falls back to logged votes. */
static enum fate take_mget(struct workload *w,
                           const struct pending *p,
                           const struct resp_value *v,
                           struct bytes *items)
{
    if (v->type == RESP_TYPE_ERROR) {
        return client_fate_of_error(w, v->text, true);
    }
    if (v->type != RESP_TYPE_ARRAY || v->count != (int64_t)p->key_count) {
        return FATE_BAD;
    }
    for (unsigned i = 0; i < p->key_count; i++) {
        struct resp_value item;
        if (resp_value_read(items, &item) != STATUS_OK ||
            !take_value(&item, &operation_of(w, p, i)->value)) {
            return FATE_BAD;
        }
    }
    return FATE_TOLD;
}

static void trace_told(struct workload_client *c, const struct history_key *key, size_t operation)
{
    struct buf text;
    buf_init(&text, VALUE_BYTES_MAX);
    linear_print(&key->operations[operation], &text);
    world_trace(c->workload->world,
                "client %u told %s %.*s%s",
                c->index,
                key->name,
                (int)text.size,
                text.data,
                key->is_void[operation] ? " (void)" : "");
    buf_deinit(&text);
}

/* Calls key_ended if this read is the first to find an expiring key gone. */
static void note_end(struct workload *w, struct history_key *key, const struct linear_operation *op)
{
    bool is_read = op->kind == LINEAR_GET || op->kind == LINEAR_GETEX;
    if (!key->is_expiring || !is_read) {
        return;
    }
    bool is_there = op->value.type != LINEAR_ABSENT;
    if (key->was_there && !is_there && w->key_ended != NULL) {
        w->key_ended(w->owner);
    }
    key->was_there = is_there;
}

static void note_fate(struct workload_client *c, const struct pending *p, enum fate fate)
{
    struct workload *w = c->workload;
    for (unsigned i = 0; i < p->key_count; i++) {
        struct history_key *key = &w->history.keys[p->keys[i].key];
        size_t at = p->keys[i].operation;
        bool is_told = fate == FATE_TOLD;
        key->operations[at].return_us = is_told ? w->world->now_us : LINEAR_UNKNOWN;
        key->is_void[at] = fate == FATE_REFUSED || fate == FATE_SILENT;
        trace_told(c, key, at);
        if (is_told) {
            note_end(w, key, &key->operations[at]);
        }
    }
}

/* ---- data and flags -------------------------------------------------------------------------- */

/* The writer abandons a pair of keys as soon as a SET is refused or has an unknown outcome. */
static enum fate take_order_set(struct workload_client *c,
                                const struct pending *p,
                                const struct resp_value *v)
{
    struct order *order = &c->workload->order;
    enum fate fate = v->type == RESP_TYPE_ERROR ? client_fate_of_error(c->workload, v->text, true)
                     : is_ok(v)                 ? FATE_TOLD
                                                : FATE_BAD;
    if (p->kind == PENDING_SET_DATA) {
        order->pairs[p->pair].is_done[p->number] = fate == FATE_TOLD;
    }
    if (fate != FATE_TOLD && p->pair == order_current(order)) {
        order_next_pair(order);
    }
    return fate;
}

static enum fate take_order_get(struct workload_client *c,
                                const struct pending *p,
                                const struct resp_value *v)
{
    struct linear_value value = {0};
    if (v->type == RESP_TYPE_ERROR) {
        c->flag_seen = -1;
        return client_fate_of_error(c->workload, v->text, false);
    }
    if (!take_value(v, &value) || value.type == LINEAR_TEXT) {
        return FATE_BAD;
    }
    int64_t round = value.type == LINEAR_INTEGER ? value.number : 0;
    if (p->kind == PENDING_GET_FLAG) {
        c->flag_seen = round;
    } else if (c->flag_seen >= 0) {
        struct order_sight sight = {.pair = p->pair, .flag = c->flag_seen, .data = round};
        order_saw(&c->workload->order, sight);
    }
    return FATE_TOLD;
}

/* ---- one reply ------------------------------------------------------------------------------- */

static enum fate take_echo(struct workload *w, const struct pending *p, const struct resp_value *v)
{
    if (client_is_eviction(w, v) || (w->options.has_users && v->type == RESP_TYPE_ERROR)) {
        return client_fate_of_error(w, v->text, false);
    }
    struct linear_value echoed = {0};
    bool is_right =
        v->type == RESP_TYPE_BULK && value_parse(v->text, &echoed) && echoed.number == p->number;
    return is_right ? FATE_TOLD : FATE_BAD;
}

/* If v is an array, `items` holds its elements. */
static enum fate take(struct workload_client *c,
                      const struct pending *p,
                      const struct resp_value *v,
                      struct bytes *items)
{
    switch (p->kind) {
    case PENDING_KEY:
        return take_key(c->workload, p, v);
    case PENDING_MGET:
        return take_mget(c->workload, p, v, items);
    case PENDING_EXISTS:
        return take_exists(c->workload, p, v);
    case PENDING_ECHO:
        return take_echo(c->workload, p, v);
    case PENDING_SET_DATA:
    case PENDING_SET_FLAG:
        return take_order_set(c, p, v);
    case PENDING_GET_FLAG:
    case PENDING_GET_DATA:
        return take_order_get(c, p, v);
    }
    return FATE_BAD;
}

static void fail_reply(struct workload_client *c, const char *about, const struct resp_value *v)
{
    size_t size = MIN(v->text.size, 100);
    world_fail(c->workload->world,
               "client %u: unexpected reply about %s: type %d integer %" PRId64 " text '%.*s'",
               c->index,
               about,
               (int)v->type,
               v->integer,
               (int)size,
               v->text.data != NULL ? (const char *)v->text.data : "");
}

/* Counts the reads and deletions that succeed while writes are refused for lack of space. */
static void note_beside(struct workload *w, const struct pending *p, enum fate fate)
{
    bool is_read = p->kind == PENDING_MGET || p->kind == PENDING_EXISTS ||
                   p->kind == PENDING_GET_FLAG || p->kind == PENDING_GET_DATA ||
                   (p->kind == PENDING_KEY && operation_of(w, p, 0)->kind == LINEAR_GET);
    bool is_full = w->no_space > 0 && w->world->now_us - w->no_space_last_us < BESIDE_US;
    bool is_deletion = p->kind == PENDING_KEY && operation_of(w, p, 0)->kind == LINEAR_DEL;
    w->reads_when_full += is_read && is_full && fate == FATE_TOLD ? 1 : 0;
    w->deletions_when_full += is_deletion && is_full && fate == FATE_TOLD ? 1 : 0;
}

static void fail_pipeline(struct workload_client *c,
                          const struct pipeline_command *command,
                          const struct resp_value *v)
{
    struct buf about;
    buf_init(&about, KIB);
    pipeline_print(c->pipeline, command, &about);
    buf_append(&about, "", 1);
    fail_reply(c, (const char *)about.data, v);
    buf_deinit(&about);
}

/* A large read locks its database through the log, so it is refused where deletions are. */
static bool may_refuse_large_read(const struct workload *w,
                                  const struct pipeline_command *command,
                                  struct bytes text)
{
    uint32_t piece_keys = w->network->machines[0]->options.piece_keys;
    bool is_large = piece_keys > 0 && command->key_count > piece_keys;
    return is_large && starts_with(text, "MISCONF ") &&
           excuse_if(EXCUSE_NO_SPACE_FOR_LOCKS, may_be_spent(w, 0));
}

static void take_pipelined(struct workload_client *c,
                           const struct resp_value *v,
                           struct bytes items)
{
    struct workload *w = c->workload;
    const struct pipeline before = *c->pipeline;
    const struct pipeline_command *command = pipeline_next(&before);
    enum fate fate = FATE_TOLD;
    if (v->type == RESP_TYPE_ERROR) {
        bool may_need_space = pipeline_is_write(command) || pipeline_meets_any_key(command) ||
                              may_refuse_large_read(w, command, v->text);
        fate = client_fate_in_batch(w, v->text, may_need_space, c->pipelined_us);
        pipeline_not_told(c->pipeline, fate == FATE_REFUSED);
    } else if (!pipeline_told(c->pipeline, v, items)) {
        fate = FATE_BAD;
    }
    c->pending_count--;
    if (fate == FATE_BAD) {
        fail_pipeline(c, command, v);
    }
    w->operations += fate == FATE_TOLD ? 1 : 0;
    w->pipelined += fate == FATE_TOLD ? 1 : 0;
    w->refused += fate == FATE_REFUSED ? 1 : 0;
    w->unknown += fate == FATE_UNKNOWN ? 1 : 0;
    if (c->pending_count == 0 && pipeline_is_unsure(c->pipeline)) {
        pipeline_refresh(c->pipeline);
    }
}

static void take_reply(struct workload_client *c, const struct resp_value *v, struct bytes *items)
{
    static const char *const names[] =
        {"a key", "MGET", "EXISTS", "ECHO", "SET data", "SET flag", "GET flag", "GET data"};
    struct workload *w = c->workload;
    if (c->pending_count == 0) {
        if (!client_is_eviction(w, v)) {
            fail_reply(c, "nothing that was asked", v);
        }
        return;
    }
    if (c->role == CLIENT_PIPELINER) {
        take_pipelined(c, v, *items);
        return;
    }
    struct pending p = c->pending[0];
    c->pending_count--;
    memmove(c->pending, c->pending + 1, c->pending_count * sizeof c->pending[0]);
    enum fate fate = take(c, &p, v, items);
    if (fate == FATE_BAD) {
        const struct history_key *key = &w->history.keys[p.keys[0].key];
        fail_reply(c, p.kind == PENDING_KEY ? key->name : names[p.kind], v);
        return;
    }
    w->operations += fate == FATE_TOLD || fate == FATE_SILENT ? 1 : 0;
    w->refused += fate == FATE_REFUSED ? 1 : 0;
    note_beside(w, &p, fate);
    w->unknown += fate == FATE_UNKNOWN ? 1 : 0;
    note_fate(c, &p, fate);
}

void client_take_replies(struct workload_client *c)
{
    struct bytes rest = buf_bytes(&c->input);
    for (;;) {
        struct resp_value value = {0};
        size_t size = 0;
        enum status s = rest.size > 0 ? resp_reply_size(rest, &size) : STATUS_INCOMPLETE;
        if (s == STATUS_INCOMPLETE) {
            break;
        }
        struct bytes items = bytes_of(rest.data, size);
        if (s != STATUS_OK || resp_value_read(&items, &value) != STATUS_OK) {
            world_fail(c->workload->world, "client %u: a malformed reply", c->index);
            return;
        }
        take_reply(c, &value, &items);
        rest = bytes_of(rest.data + size, rest.size - size);
    }
    buf_drop_front(&c->input, c->input.size - rest.size);
}
