/* Checks that the replies to transaction clients are possible, and records their outcomes. */
#include <inttypes.h>
#include <string.h>

#include "base/assert.h"
#include "base/protocol/resp_reply.h"
#include "sim/clients/txn/scripts.h"
#include "sim/clients/values.h"

#define TAGS_MAX 4096u

/* ---- values ---------------------------------------------------------------------------------- */

/* Parses a string of tags, which may be absent. */
static bool parse_tags(const struct resp_value *v, uint32_t *out_tags, uint32_t *out_count)
{
    size_t size = resp_value_is_null(v) ? 0 : v->text.size;
    *out_count = (uint32_t)(size / TAG_BYTES);
    bool is_good = v->type == RESP_TYPE_BULK && size % TAG_BYTES == 0 && *out_count <= TAGS_MAX;
    for (size_t i = 0; is_good && i < *out_count; i++) {
        is_good = tag_parse(v->text.data + i * TAG_BYTES, &out_tags[i]);
    }
    return is_good;
}

static bool parse_elements(const struct resp_value *v,
                           struct bytes *rest,
                           uint32_t *out_tags,
                           uint32_t *out_count)
{
    *out_count = (uint32_t)v->count;
    bool is_good = v->type == RESP_TYPE_ARRAY && *out_count <= TAGS_MAX;
    for (size_t i = 0; is_good && i < *out_count; i++) {
        struct resp_value element;
        is_good = resp_value_read(rest, &element) == STATUS_OK && element.type == RESP_TYPE_BULK &&
                  element_parse(element.text, &out_tags[i]);
    }
    return is_good;
}

static bool is_ok(const struct resp_value *v)
{
    return v->type == RESP_TYPE_SIMPLE && bytes_equal_text(v->text, "OK");
}

static bool is_error(const struct resp_value *v, const char *text)
{
    return v->type == RESP_TYPE_ERROR && bytes_equal_text(v->text, text);
}

static bool begins_with(const struct resp_value *v, const char *prefix)
{
    return v->type == RESP_TYPE_ERROR && starts_with(v->text, prefix);
}

static void note_length(struct txn_client *c, uint32_t count)
{
    if (c->told_count < TXN_CLIENT_WATCHED_MAX) {
        c->lengths[c->told_count++] = count;
    }
}

static bool take_list(struct txn_client *c,
                      size_t step,
                      const struct resp_value *v,
                      struct bytes *rest)
{
    static uint32_t tags[TAGS_MAX];
    struct append_history *h = &c->deals->history;
    uint32_t count = 0;
    enum shape shape = txn_client_shape(c, h->steps[step].key);
    if (!(shape_has_string(shape) ? parse_tags(v, tags, &count)
                                  : parse_elements(v, rest, tags, &count))) {
        return false;
    }
    if (!append_read(h, step, tags, count)) {
        world_fail(c->deals->world, "txn client %u: %s", c->index, h->failure);
        return false;
    }
    note_length(c, count);
    tally_add(&c->deals->on_sorted_sets, c->deals->world, shape == SHAPE_SORTED_SET ? 1 : 0);
    return true;
}

static bool take_members(struct txn_client *c,
                         size_t step,
                         const struct resp_value *v,
                         struct bytes *rest)
{
    static uint32_t tags[TAGS_MAX];
    uint32_t count = 0;
    if (!parse_elements(v, rest, tags, &count)) {
        return false;
    }
    append_read_unordered(&c->deals->history, step, tags, count);
    note_length(c, count);
    tally_add(&c->deals->on_sets, c->deals->world, 1);
    return true;
}

static bool take_length(struct txn_client *c, size_t step, const struct resp_value *v)
{
    struct deals *d = c->deals;
    enum shape shape = txn_client_shape(c, d->history.steps[step].key);
    int64_t size = shape_has_string(shape) ? TAG_BYTES : 1;
    if (v->type != RESP_TYPE_INTEGER || v->integer <= 0 || v->integer % size != 0) {
        return false;
    }
    append_told(&d->history, step, v->integer / size);
    d->appended++;
    tally_add(&d->pushed, d->world, shape == SHAPE_LIST ? 1 : 0);
    tally_add(&d->on_sets, d->world, shape == SHAPE_SET ? 1 : 0);
    tally_add(&d->on_sorted_sets, d->world, shape == SHAPE_SORTED_SET ? 1 : 0);
    return true;
}

static bool take_number(const struct resp_value *v, int64_t *out_number)
{
    *out_number = 0;
    return resp_value_is_null(v) ||
           (v->type == RESP_TYPE_BULK && bytes_to_i64(v->text, out_number));
}

static bool take_account(struct txn_client *c, const struct resp_value *v)
{
    return c->told_count < 2 && take_number(v, &c->balances[c->told_count++]);
}

/* ---- arrays ---------------------------------------------------------------------------------- */

static bool take_lists(struct txn_client *c, const struct item *item, struct bytes *rest)
{
    for (unsigned i = 0; i < item->count; i++) {
        struct resp_value v;
        if (resp_value_read(rest, &v) != STATUS_OK || !take_list(c, item->step + i, &v, rest)) {
            return false;
        }
    }
    return true;
}

static bool take_accounts(struct txn_client *c, const struct item *item, struct bytes *rest)
{
    int64_t sum = 0;
    for (unsigned i = 0; i < item->count; i++) {
        struct resp_value v;
        int64_t number = 0;
        if (resp_value_read(rest, &v) != STATUS_OK || !take_number(&v, &number)) {
            return false;
        }
        sum += number;
    }
    c->deals->sums++;
    if (sum != 0) {
        world_fail(c->deals->world,
                   "txn client %u: the bank has %" PRId64 " too much",
                   c->index,
                   sum);
    }
    return sum == 0;
}

static bool take_places(struct txn_client *c, const struct item *item, struct bytes *rest)
{
    struct deals *d = c->deals;
    unsigned found = 0;
    c->place = -1;
    for (unsigned i = 0; i < item->count; i++) {
        struct resp_value v;
        if (resp_value_read(rest, &v) != STATUS_OK) {
            return false;
        }
        if (!resp_value_is_null(&v)) {
            found++;
            c->place = i;
        }
    }
    unsigned least = d->token_since_us < c->began_us ? 1 : 0;
    if (found > 1 || found < least) {
        world_fail(d->world, "txn client %u: the token is in %u places", c->index, found);
        return false;
    }
    if (found == 1 && d->token_since_us == UINT64_MAX) {
        d->token_since_us = d->world->now_us;
    }
    return true;
}

static bool take_trio(struct txn_client *c, const struct item *item, struct bytes *rest)
{
    struct bytes first = {0};
    for (unsigned i = 0; i < item->count; i++) {
        struct resp_value v;
        if (resp_value_read(rest, &v) != STATUS_OK) {
            return false;
        }
        struct bytes text = resp_value_is_null(&v) ? bytes_of(NULL, 0) : v.text;
        if (i == 0) {
            first = text;
        }
        if (!bytes_equal(text, first)) {
            world_fail(c->deals->world, "txn client %u: the trio differs", c->index);
            return false;
        }
    }
    return true;
}

/* Every transaction leaves the shelf's database either empty or with all its keys. */
static bool take_shelf_count(struct txn_client *c, const struct resp_value *v)
{
    c->shelf_count = v->integer;
    if (v->type == RESP_TYPE_INTEGER && v->integer != 0 && v->integer != DEALS_SHELF) {
        world_fail(c->deals->world,
                   "txn client %u: the shelf has %" PRId64 " keys",
                   c->index,
                   v->integer);
    }
    return v->type == RESP_TYPE_INTEGER;
}

static bool take_shelf_keys(const struct txn_client *c,
                            const struct resp_value *v,
                            struct bytes *rest)
{
    if (v->type != RESP_TYPE_ARRAY || v->count != c->shelf_count) {
        return false;
    }
    for (int64_t i = 0; i < v->count; i++) {
        struct resp_value key;
        if (resp_value_read(rest, &key) != STATUS_OK || key.type != RESP_TYPE_BULK) {
            return false;
        }
    }
    return true;
}

static bool take_array(struct txn_client *c,
                       const struct item *item,
                       const struct resp_value *v,
                       struct bytes *rest)
{
    if (v->type != RESP_TYPE_ARRAY || v->count != (int64_t)item->count) {
        return false;
    }
    switch ((unsigned)item->kind) {
    case ITEM_SORT:
        tally_add(&c->deals->sorts, c->deals->world, 1);
        return take_lists(c, item, rest);
    case ITEM_MGET:
        return take_lists(c, item, rest);
    case ITEM_ACCOUNTS:
        return take_accounts(c, item, rest);
    case ITEM_PLACES:
        return take_places(c, item, rest);
    default:
        return take_trio(c, item, rest);
    }
}

/* ---- one reply ------------------------------------------------------------------------------- */

static bool take_command(struct txn_client *c,
                         const struct item *item,
                         const struct resp_value *v,
                         struct bytes *rest)
{
    switch (item->kind) {
    case ITEM_OK:
        return is_ok(v);
    case ITEM_QUEUED:
        return v->type == RESP_TYPE_SIMPLE && bytes_equal_text(v->text, "QUEUED");
    case ITEM_QUEUED_WHOLE:
        c->has_trouble = c->has_trouble || v->type == RESP_TYPE_ERROR;
        return begins_with(v, "ERR this command looks at whole databases") ||
               (v->type == RESP_TYPE_SIMPLE && bytes_equal_text(v->text, "QUEUED"));
    case ITEM_SHELF_COUNT:
        return take_shelf_count(c, v);
    case ITEM_SHELF_KEYS:
        return take_shelf_keys(c, v, rest);
    case ITEM_APPEND:
        return take_length(c, item->step, v);
    case ITEM_GET:
        return take_list(c, item->step, v, rest);
    case ITEM_ADDED:
        return v->type == RESP_TYPE_INTEGER && v->integer == 1;
    case ITEM_MEMBERS:
        return take_members(c, item->step, v, rest);
    case ITEM_WRONG_TYPE:
        return begins_with(v, "WRONGTYPE ");
    case ITEM_NO_INTEGER:
        return is_error(v, "ERR value is not an integer or out of range");
    case ITEM_INTEGER:
        return v->type == RESP_TYPE_INTEGER;
    case ITEM_BRIEF:
        return resp_value_is_null(v) ||
               (v->type == RESP_TYPE_BULK && bytes_equal_text(v->text, "v"));
    case ITEM_ACCOUNT:
        return take_account(c, v);
    case ITEM_MGET:
    case ITEM_SORT:
    case ITEM_ACCOUNTS:
    case ITEM_PLACES:
    case ITEM_TRIO:
        return take_array(c, item, v, rest);
    case ITEM_MOVED:
        return is_ok(v) || (v->type == RESP_TYPE_INTEGER && v->integer == 1) ||
               is_error(v, "ERR no such key");
    case ITEM_TRIO_COUNT:
        return v->type == RESP_TYPE_INTEGER && (v->integer == 0 || v->integer == 3);
    case ITEM_LOAD:
        return scripts_take_load(&c->deals->workload->scripts, (unsigned)item->step, v);
    case ITEM_PASSING:
        return deal_take_passing(c, item, v);
    case ITEM_LINK:
    case ITEM_LINKS:
        return deal_take_links(c, item, v, rest);
    case ITEM_EXEC:
    case ITEM_SCRIPT:
    case ITEM_RAISED:
        break;
    }
    return false;
}

bool deal_take_value(struct txn_client *c,
                     const struct item *item,
                     const struct resp_value *v,
                     struct bytes *rest)
{
    if (item->kind != ITEM_SCRIPT) {
        return take_command(c, item, v, rest);
    }
    bool is_good = v->type == RESP_TYPE_ARRAY && v->count == (int64_t)item->count;
    for (unsigned i = 0; is_good && i < item->count; i++) {
        struct resp_value part;
        is_good = resp_value_read(rest, &part) == STATUS_OK &&
                  take_command(c, &c->inside.items[item->step + i], &part, rest);
    }
    tally_add(&c->deals->loaded, c->deals->world, is_good && item->is_loaded ? 1 : 0);
    return is_good;
}

/*
 * Keys expire by group time (ORD-5). If a clock was set back while EXEC was in flight, group time
 * may not have reached the expiry of the watched key.
 */
static bool must_be_nil(const struct txn_client *c)
{
    return c->must_change && (c->kind != DEAL_EXPIRE || c->deals->world->clock_least_ms == 0);
}

static enum fate take_replies_of_exec(struct txn_client *c,
                                      const struct resp_value *v,
                                      struct bytes rest)
{
    bool must_not = c->must_fail || must_be_nil(c);
    if (must_not || v->type != RESP_TYPE_ARRAY) {
        return FATE_BAD;
    }
    int64_t count = 0;
    for (size_t i = 0; i < c->inside.count; i++, count++) {
        struct resp_value part;
        if (resp_value_read(&rest, &part) != STATUS_OK ||
            !deal_take_value(c, &c->inside.items[i], &part, &rest)) {
            return FATE_BAD;
        }
        i += c->inside.items[i].kind == ITEM_SCRIPT ? c->inside.items[i].count : 0;
    }
    c->deals->done++;
    return count == v->count ? FATE_TOLD : FATE_BAD;
}

/* EXEC answers nil, an error, or the replies of its commands. */
static enum fate take_exec(struct txn_client *c,
                           const struct item *item,
                           const struct resp_value *v,
                           struct bytes rest)
{
    if (resp_value_is_null(v)) {
        c->deals->changed++;
        return c->may_change || c->must_change ? FATE_REFUSED : FATE_BAD;
    }
    if (begins_with(v, "EXECABORT ") && !client_is_out_of_memory(v->text)) {
        c->deals->failed++;
        return c->must_fail || c->has_trouble ||
                       client_is_abort_for_users(c->deals->workload, v->text)
                   ? FATE_REFUSED
                   : FATE_BAD;
    }
    if (c->kind == DEAL_SHELF && begins_with(v, "ERR the command '")) {
        return FATE_REFUSED; /* a group has not reached the cluster's level yet */
    }
    if (v->type == RESP_TYPE_ERROR) {
        return client_fate_of_error(c->deals->workload, v->text, item->is_write);
    }
    return take_replies_of_exec(c, v, rest);
}

static enum fate take(struct txn_client *c,
                      const struct item *item,
                      const struct resp_value *v,
                      struct bytes rest)
{
    if (item->kind == ITEM_EXEC) {
        return take_exec(c, item, v, rest);
    }
    if (item->kind == ITEM_SCRIPT || item->kind == ITEM_RAISED) {
        return deal_take_script(c, item, v, rest);
    }
    if (deal_take_value(c, item, v, &rest)) {
        return FATE_TOLD;
    }
    if (c->deals->network->machines[c->node]->is_wiped && begins_with(v, "ERR the command '")) {
        return FATE_REFUSED; /* An empty directory lets an older build start again. */
    }
    bool is_error = v->type == RESP_TYPE_ERROR && !c->deals->world->is_failed;
    bool is_of_many = item->count > 1; /* even a read of several groups may need an entry */
    return is_error
               ? client_fate_of_error(c->deals->workload, v->text, item->is_write || is_of_many)
               : FATE_BAD;
}

static void note_deal(struct txn_client *c,
                      const struct item *item,
                      const struct resp_value *v,
                      enum fate fate)
{
    enum append_fate told = fate == FATE_TOLD      ? APPEND_DONE
                            : fate == FATE_REFUSED ? APPEND_NEVER
                                                   : APPEND_UNKNOWN;
    bool is_nil = item->kind == ITEM_EXEC && resp_value_is_null(v);
    if (is_nil && c->watched_count > 0) {
        told = APPEND_CHANGED;
    }
    append_end(&c->deals->history, item->deal, told, c->deals->world->now_us);
}

static void fail_reply(struct txn_client *c, const struct item *item, const struct resp_value *v)
{
    size_t size = MIN(v->text.size, 200);
    world_fail(c->deals->world,
               "txn client %u: unexpected reply in a deal of kind %d round %u, to item %d: type %d "
               "integer %" PRId64 " count %" PRId64 " text '%.*s'",
               c->index,
               (int)c->kind,
               c->round,
               (int)item->kind,
               (int)v->type,
               v->integer,
               v->count,
               (int)size,
               v->text.data != NULL ? (const char *)v->text.data : "");
}

static void take_reply(struct txn_client *c, const struct resp_value *v, struct bytes rest)
{
    static const char *const fates[] = {"told", "refused", "silent", "unknown", "bad"};
    struct workload *w = c->deals->workload;
    struct item none = {.kind = ITEM_OK};
    if (c->direct.first == c->direct.count) {
        if (!client_is_eviction(w, v)) {
            fail_reply(c, &none, v);
        }
        return;
    }
    struct item item = c->direct.items[c->direct.first++];
    enum fate fate = take(c, &item, v, rest);
    world_trace(w->world, "txn client %u is told: item %d %s", c->index, item.kind, fates[fate]);
    if (fate == FATE_BAD) {
        fail_reply(c, &item, v);
        return;
    }
    c->has_trouble = c->has_trouble || fate != FATE_TOLD;
    bool counts =
        item.kind != ITEM_QUEUED && item.kind != ITEM_QUEUED_WHOLE && item.kind != ITEM_OK;
    w->operations += counts && fate == FATE_TOLD ? 1 : 0;
    w->refused += fate == FATE_REFUSED ? 1 : 0;
    w->unknown += fate == FATE_UNKNOWN ? 1 : 0;
    if (item.deal != TXN_CLIENT_NO_DEAL) {
        note_deal(c, &item, v, fate);
    }
}

void deal_take_replies(struct txn_client *c)
{
    struct bytes rest = buf_bytes(&c->input);
    while (rest.size > 0 && !c->deals->world->is_failed) {
        struct resp_value value = {0};
        size_t size = 0;
        enum status s = resp_reply_size(rest, &size);
        if (s == STATUS_INCOMPLETE) {
            break;
        }
        struct bytes parts = bytes_of(rest.data, size);
        if (s != STATUS_OK || resp_value_read(&parts, &value) != STATUS_OK) {
            world_fail(c->deals->world, "txn client %u: a malformed reply", c->index);
            return;
        }
        take_reply(c, &value, parts);
        rest = bytes_of(rest.data + size, rest.size - size);
    }
    buf_drop_front(&c->input, c->input.size - rest.size);
}
