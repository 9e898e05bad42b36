#include "sim/clients/txn/scripts.h"

#include "sim/clients/txn/lists.h"

#define PIPELINE_MAX 5u
#define HOT_PER_MILLE 600
#define FIRST_LOAD_PER_MILLE 400
#define LOAD_PER_MILLE 80
#define PASSING_PER_MILLE 100

/* ---- any commands as a script ---------------------------------------------------------------- */

bool deal_script_chance(struct txn_client *c, unsigned per_mille)
{
    return scripts_are_usable(&c->deals->workload->scripts) && prng_chance(&c->prng, per_mille);
}

struct deal_script deal_script_begin(struct txn_client *c, const struct buf *out)
{
    struct deal_script script = {out->size, c->direct.count, c->inside.count};
    (void)expect(&c->inside, ITEM_SCRIPT);
    return script;
}

static struct item *end_script(struct txn_client *c,
                               struct buf *out,
                               const struct deal_script *script)
{
    struct scripts scripts = c->deals->workload->scripts;
    if (c->is_auditor) {
        scripts.load_count = 0; /* A node that is cut off could not look a text up. */
    }
    struct item *item = &c->inside.items[script->inside];
    item->step = script->inside + 1;
    item->count = (unsigned)(c->inside.count - item->step);
    item->is_write = true; /* Even a script that only reads may need an entry. */
    item->is_loaded = scripts_wrap(&scripts, &c->prng, out, script->out, SCRIPT_REPLY_ALL);
    c->direct.count = script->direct; /* Its commands are not answered with QUEUED. */
    return item;
}

void deal_script_queue(struct txn_client *c, struct buf *out, const struct deal_script *script)
{
    (void)end_script(c, out, script);
    put_queued(c);
}

void deal_script_send(struct txn_client *c,
                      struct buf *out,
                      const struct deal_script *script,
                      uint32_t deal)
{
    struct item *item = end_script(c, out, script);
    item->deal = deal;
    *expect(&c->direct, ITEM_SCRIPT) = *item;
}

/* ---- what only scripts can do ---------------------------------------------------------------- */

/* Adds a key in the slot of the list, so that a script on one list often needs only one group. */
static void add_beside(struct words *w, uint32_t list, const char *name)
{
    char key[TXN_CLIENT_NAME_BYTES];
    (void)snprintf(key, sizeof key, "{list%" PRIu32 "}%s", list, name);
    add(w, key);
}

static size_t put_step(struct txn_client *c, struct buf *out, bool is_write, uint32_t list)
{
    deal_put_step(c, out, &c->inside, is_write, list);
    return c->deals->history.step_count - 1;
}

static void put_note(struct txn_client *c, struct buf *out, uint32_t list)
{
    size_t step = put_step(c, out, true, list);
    struct words w = {0};
    add(&w, "@note");
    add_beside(&w, list, "note");
    add_beside(&w, list, "pool");
    put(c, out, &w);
    expect(&c->inside, ITEM_LINKS)->step = chains_add(&c->deals->chains, CHAIN_NOTE, step, true);
}

/* Each list has an account, and the list is the journal that orders the account's transfers. */
static void put_transfer(struct txn_client *c, struct buf *out, uint32_t from, uint32_t to)
{
    struct chains *chains = &c->deals->chains;
    size_t first = chains_add(chains, CHAIN_BALANCE, put_step(c, out, true, from), true);
    (void)chains_add(chains, CHAIN_BALANCE, put_step(c, out, true, to), true);
    struct words w = {0};
    add(&w, "@move");
    add_beside(&w, from, "balance");
    add_beside(&w, to, "balance");
    put(c, out, &w);
    struct item *item = expect(&c->inside, ITEM_LINKS);
    item->step = first;
    item->count = 2;
}

/* The bank's accounts have no journal, but commands and transactions change them as well. */
static void put_payment(struct txn_client *c, struct buf *out)
{
    struct words w = {0};
    txn_client_pick_accounts(c);
    add(&w, "@move");
    add_key(c, &w, "bank", c->accounts[0]);
    add_key(c, &w, "bank", c->accounts[1]);
    put(c, out, &w);
    struct item *item = expect(&c->inside, ITEM_LINKS);
    item->step = TXN_CLIENT_NO_LINK;
    item->count = 2;
}

static void put_audit(struct txn_client *c, struct buf *out, uint32_t list)
{
    static const char *const names[CHAIN_KIND_COUNT] = {"note", "balance"};
    size_t step = put_step(c, out, false, list);
    for (unsigned kind = 0; kind < CHAIN_KIND_COUNT; kind++) {
        struct words w = {0};
        add(&w, "GET");
        add_beside(&w, list, names[kind]);
        put(c, out, &w);
        size_t link = chains_add(&c->deals->chains, (enum chain_kind)kind, step, false);
        expect(&c->inside, ITEM_LINK)->step = link;
    }
}

/*
 * Appends only to a list of even length. A copy of the request that runs after the first one thus
 * finds nothing to do, and a copy that runs after "nothing done" may well find something.
 */
static void put_condition(struct txn_client *c, struct buf *out, uint32_t list)
{
    enum shape shape = txn_client_shape(c, list);
    struct words w = {0};
    add(&w, "@even");
    add_key(c, &w, "list", list);
    add(&w, shape_has_string(shape) ? "STRLEN" : shape == SHAPE_LIST ? "LLEN" : "ZCARD");
    add_number(&w, shape_has_string(shape) ? TAG_BYTES : 1);
    put(c, out, &w);
}

/* Such a script is two deals, of which at most one happens: a read of the length, or a write. */
static void ask_conditional(struct txn_client *c, struct buf *out, uint32_t list)
{
    (void)append_step(&c->deals->history, APPEND_READ, list);
    uint32_t deal = txn_client_begin(c);
    struct deal_script script = deal_script_begin(c, out);
    put_condition(c, out, list);
    put_note(c, out, list);
    deal_script_send(c, out, &script, deal);
    c->direct.items[c->direct.count - 1].is_conditional = true;
}

static void ask_script(struct txn_client *c, struct buf *out)
{
    unsigned count = c->deals->options.lists;
    unsigned at = prng_chance(&c->prng, HOT_PER_MILLE) ? 0 : (unsigned)prng_below(&c->prng, count);
    uint32_t list = txn_client_list_at(c, at);
    uint64_t way = prng_below(&c->prng, 100);
    uint32_t deal = txn_client_begin(c);
    if (way < 20) {
        ask_conditional(c, out, list);
        return;
    }
    struct deal_script script = deal_script_begin(c, out);
    bool raises = way < 25;
    if (way < 35) {
        put_note(c, out, list);
    } else if (way < 75) {
        unsigned other = (at + (unsigned)prng_between(&c->prng, 1, count - 1)) % count;
        put_transfer(c, out, list, txn_client_list_at(c, other));
        if (way < 50) {
            put_note(c, out, list);
        }
    } else if (way < 83) {
        put_payment(c, out);
    } else {
        put_audit(c, out, list);
    }
    if (raises) {
        put(c, out, &(struct words){.count = 1, .text = {"@raise"}});
    }
    deal_script_send(c, out, &script, deal);
    c->direct.items[c->direct.count - 1].kind = raises ? ITEM_RAISED : ITEM_SCRIPT;
}

/* Calls by its digest the text that the last such deal has sent by EVAL, and sends a new one. */
static void ask_passing(struct txn_client *c, struct buf *out)
{
    struct deals *d = c->deals;
    const int64_t numbers[] = {d->passing, d->value_next++};
    for (unsigned i = d->passing > 0 ? 0 : 1; i < 2; i++) {
        char text[TXN_CLIENT_NAME_BYTES];
        char digest[SANDBOX_DIGEST_BYTES + 1] = "";
        (void)snprintf(text, sizeof text, "return %" PRId64, numbers[i]);
        sandbox_digest(bytes_of_text(text), digest);
        buf_append_text(out, "*3\r\n");
        resp_put_text(out, i == 0 ? "EVALSHA" : "EVAL");
        resp_put_text(out, i == 0 ? digest : text);
        resp_put_text(out, "0");
        world_trace(d->world, "txn client %u %s '%s'", c->index, i == 0 ? "names" : "sends", text);
        struct item *item = expect(&c->direct, ITEM_PASSING);
        item->step = (size_t)numbers[i];
        item->is_write = true;
        item->is_loaded = i == 0;
    }
}

void deal_ask_scripts(struct txn_client *c, struct buf *out)
{
    struct scripts *scripts = &c->deals->workload->scripts;
    unsigned per_mille = scripts->load_count == 0 ? FIRST_LOAD_PER_MILLE : LOAD_PER_MILLE;
    if (scripts->load_next < SCRIPTS_LOADS_MAX && prng_chance(&c->prng, per_mille)) {
        struct item *item = expect(&c->direct, ITEM_LOAD);
        item->step = scripts_put_load(scripts, out);
        item->is_write = true;
        return;
    }
    if (prng_chance(&c->prng, PASSING_PER_MILLE)) {
        ask_passing(c, out);
    }
    c->inside = (struct items){0};
    for (uint64_t left = prng_between(&c->prng, 1, PIPELINE_MAX); left > 0; left--) {
        ask_script(c, out);
    }
}

static bool is_audited(const struct txn_client *c, uint32_t list)
{
    char key[TXN_CLIENT_NAME_BYTES];
    (void)snprintf(key, sizeof key, "list%" PRIu32, list);
    return group_of(c, key) == TXN_CLIENT_AUDITED_GROUP;
}

void deal_ask_audit(struct txn_client *c, struct buf *out)
{
    uint32_t list = txn_client_pick_list(c);
    for (unsigned i = 0; i < DEALS_LISTS_MAX && !is_audited(c, list); i++) {
        list = txn_client_pick_list(c);
    }
    uint32_t deal = txn_client_begin(c);
    c->inside = (struct items){0};
    struct deal_script script = deal_script_begin(c, out);
    put_audit(c, out, list);
    deal_script_send(c, out, &script, deal);
}

void deal_ask_loaded(struct txn_client *c, struct buf *out)
{
    const struct scripts *scripts = &c->deals->workload->scripts;
    for (unsigned i = 0; i < scripts->load_count; i++) {
        scripts_put_probe(scripts, i, out);
        expect(&c->direct, ITEM_SCRIPT)->count = 0;
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

static bool read_text(struct bytes *rest, struct bytes *out_text)
{
    struct resp_value v = {0};
    bool is_text = resp_value_read(rest, &v) == STATUS_OK && v.type == RESP_TYPE_BULK;
    *out_text = v.text;
    return is_text && !resp_value_is_null(&v);
}

bool deal_take_links(struct txn_client *c,
                     const struct item *item,
                     const struct resp_value *v,
                     struct bytes *rest)
{
    struct deals *d = c->deals;
    if (item->kind == ITEM_LINK) {
        struct bytes text = resp_value_is_null(v) ? bytes_of(NULL, 0) : v->text;
        chains_told(&d->chains, item->step, text, text);
        return v->type == RESP_TYPE_BULK;
    }
    if (v->type != RESP_TYPE_ARRAY || v->count != 2 * (int64_t)item->count) {
        return false;
    }
    for (unsigned i = 0; i < item->count; i++) {
        struct bytes found;
        struct bytes left;
        if (!read_text(rest, &found) || !read_text(rest, &left)) {
            return false;
        }
        /* The trace hash then shows whether a replay gives the interpreter the same state. */
        world_trace(d->world, "txn client %u has stored %.*s", c->index, (int)left.size, left.data);
        if (item->step != TXN_CLIENT_NO_LINK) {
            chains_told(&d->chains, item->step + i, found, left);
        }
    }
    if (item->step != TXN_CLIENT_NO_LINK) {
        tally_add(item->count == 1 ? &d->notes : &d->transfers, d->world, 1);
    }
    return true;
}

bool deal_take_passing(struct txn_client *c, const struct item *item, const struct resp_value *v)
{
    struct deals *d = c->deals;
    if (v->type == RESP_TYPE_ERROR) {
        /* Only a fault can keep a node from getting the text from the one that has seen it. */
        return item->is_loaded && starts_with(v->text, "NOSCRIPT ") &&
               !d->workload->options.is_calm;
    }
    if (!item->is_loaded) {
        d->passing = v->integer;
    }
    return v->type == RESP_TYPE_INTEGER && v->integer == (int64_t)item->step;
}

static bool is_raised(const struct resp_value *v)
{
    size_t size = strlen(SCRIPTS_RAISED);
    for (size_t at = 0; v->type == RESP_TYPE_ERROR && at + size <= v->text.size; at++) {
        if (memcmp(v->text.data + at, SCRIPTS_RAISED, size) == 0) {
            return true;
        }
    }
    return false;
}

/* The write was not executed and never may be, and the deal before it has read the length. */
static enum fate take_nothing_done(struct txn_client *c, const struct item *item, int64_t length)
{
    struct append_history *h = &c->deals->history;
    append_told(h, h->deals[item->deal - 1].step_first, length);
    append_end(h, item->deal - 1, APPEND_DONE, c->deals->world->now_us);
    return length % 2 == 1 ? FATE_REFUSED : FATE_BAD;
}

enum fate deal_take_script(struct txn_client *c,
                           const struct item *item,
                           const struct resp_value *v,
                           struct bytes rest)
{
    if (item->kind == ITEM_RAISED && is_raised(v)) {
        return FATE_TOLD;
    }
    if (v->type == RESP_TYPE_ERROR) {
        return client_fate_of_error(c->deals->workload, v->text, item->is_write);
    }
    if (item->is_conditional && v->type == RESP_TYPE_INTEGER) {
        return take_nothing_done(c, item, v->integer);
    }
    if (item->kind == ITEM_RAISED || !deal_take_value(c, item, v, &rest)) {
        return FATE_BAD;
    }
    tally_add(&c->deals->listings, c->deals->world, c->kind == DEAL_LISTING ? 1 : 0);
    c->deals->done += item->deal != TXN_CLIENT_NO_DEAL ? 1 : 0;
    return FATE_TOLD;
}
