#include "sim/clients/module_types.h"

#include <stdio.h>

#include "base/level.h"
#include "base/protocol/resp_writer.h"

#define PURPOSE_DOCUMENTS 0x6a736f6eu
#define PURPOSE_FILTERS 0x626c6f6fu
#define THINK_US_MAX (60 * MS_US)
#define PATIENCE_US (6 * SECOND_US)
#define NUMBER_END 100u
#define TEXT_BYTES_MAX 3000u
#define ITEMS_MAX 60u
/* A filter's third part has pages, and comes after 3 + 120 items. */
#define FILTER_SHAPE "CAPACITY 3 ERROR 0.0000000001 EXPANSION 40"

static unsigned draw(struct module_client *c, unsigned end)
{
    return (unsigned)prng_below(&c->prng, end);
}

static const char *prefix(const struct module_client *c)
{
    return c->has_filters ? "filter" : "document";
}

/* ---- documents ------------------------------------------------------------------------------- */

static void put_document(struct buf *out, const struct module_model *m)
{
    buf_printf(out, "{\"n\":%u,\"on\":%s,\"list\":[", m->n, m->is_on ? "true" : "false");
    for (unsigned i = 0; i < m->list_count; i++) {
        buf_printf(out, "%s%u", i > 0 ? "," : "", m->list[i]);
    }
    buf_append_text(out, "],\"text\":\"");
    for (unsigned i = 0; i < m->text_bytes; i++) {
        buf_append_text(out, "x");
    }
    buf_append_text(out, "\"");
    if (m->extra != 0) {
        buf_printf(out, ",\"extra\":%u", m->extra);
    }
    buf_append_text(out, "}");
}

static void remove_above(struct module_client *c, struct module_model *m, unsigned bound)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < m->list_count; i++) {
        m->list[kept] = m->list[i];
        kept += m->list[i] <= bound ? 1 : 0;
    }
    resp_write_integer(&c->wanted, m->list_count - kept);
    m->list_count = kept;
}

static void set_whole(struct module_client *c, struct module_model *m)
{
    char key[32];
    struct buf text = buf_empty(BUF_UNBOUNDED);
    *m = (struct module_model){.name = m->name, .is_there = true, .n = draw(c, NUMBER_END)};
    m->text_bytes = draw(c, TEXT_BYTES_MAX);
    put_document(&text, m);
    (void)snprintf(key, sizeof key, "document%u", m->name);
    const struct bytes words[] = {bytes_of_text("JSON.SET"),
                                  bytes_of_text(key),
                                  bytes_of_text("$"),
                                  buf_bytes(&text)};
    asker_add_words(&c->asker, words, COUNT_OF(words));
    resp_write_simple(&c->wanted, "OK");
    buf_deinit(&text);
}

static void change_document(struct module_client *c, struct module_model *m)
{
    struct asker *a = &c->asker;
    unsigned x = draw(c, NUMBER_END);
    unsigned choice = m->is_there ? draw(c, 10) : 0;
    if (choice == 0) {
        set_whole(c, m);
    } else if (choice == 1) {
        asker_add(a, "JSON.TOGGLE document%u $..on", m->name);
        buf_printf(&c->wanted, "*1\r\n:%d\r\n", m->is_on = !m->is_on);
    } else if (choice == 2) {
        asker_add(a, "JSON.STRAPPEND document%u text '\"\\u0078x\"'", m->name);
        resp_write_integer(&c->wanted, m->text_bytes += 2);
    } else if (choice == 3) {
        m->extra = x % 2 * x;
        asker_add(a,
                  m->extra != 0 ? "JSON.MERGE document%u $ '{\"extra\":%u}'"
                                : "JSON.MERGE document%u $ '{\"extra\":null,\"no%u\":null}'",
                  m->name,
                  x);
        resp_write_simple(&c->wanted, "OK");
    } else if (choice == 4 && c->next[1].is_there) {
        m->n = c->next[1].n = x;
        c->writes_both = true;
        asker_add(a, "JSON.MSET document%u n %u document%u $.n %u", m->name, x, c->next[1].name, x);
        resp_write_simple(&c->wanted, "OK");
    } else if (choice == 5 || m->list_count == MODULE_LIST_MAX) {
        asker_add(a, "JSON.DEL document%u $.list[?@>%u]", m->name, x);
        remove_above(c, m, x);
    } else {
        unsigned at = draw(c, m->list_count + 1);
        memmove(m->list + at + 1, m->list + at, (m->list_count - at) * sizeof m->list[0]);
        m->list[at] = x;
        asker_add(a, "JSON.ARRINSERT document%u .list %u %u", m->name, at, x);
        resp_write_integer(&c->wanted, ++m->list_count);
    }
}

static void read_document(struct module_client *c, const struct module_model *m)
{
    struct buf text = buf_empty(BUF_UNBOUNDED);
    put_document(&text, m);
    asker_add(&c->asker, "JSON.GET document%u", m->name);
    if (m->is_there) {
        resp_write_bulk(&c->wanted, buf_bytes(&text));
    } else {
        resp_write_null(&c->wanted, 2);
    }
    buf_deinit(&text);
}

/* ---- filters --------------------------------------------------------------------------------- */

static void add_items(struct module_client *c, struct module_model *m)
{
    struct buf items = buf_empty(BUF_UNBOUNDED);
    for (unsigned left = 1 + draw(c, ITEMS_MAX); left > 0; left--) {
        buf_printf(&items, " %u", m->given++);
    }
    asker_add(&c->asker,
              "BF.INSERT filter%u " FILTER_SHAPE " ITEMS%.*s",
              m->name,
              (int)items.size,
              items.data);
    m->is_there = c->is_add = true;
    buf_deinit(&items);
}

/* A filter that has lost a page or an add would deny some of its items. */
static void read_filter(struct module_client *c, const struct module_model *m)
{
    struct buf items = buf_empty(BUF_UNBOUNDED);
    if (m->given == 0 || prng_chance(&c->prng, 300)) {
        asker_add(&c->asker, "BF.CARD filter%u", m->name);
        resp_write_integer(&c->wanted, m->taken);
        return;
    }
    resp_write_array(&c->wanted, ITEMS_MAX);
    for (unsigned i = 0; i < ITEMS_MAX; i++) {
        buf_printf(&items, " %u", i == 0 ? m->given - 1 : draw(c, m->given));
        resp_write_integer(&c->wanted, 1);
    }
    asker_add(&c->asker, "BF.MEXISTS filter%u%.*s", m->name, (int)items.size, items.data);
    buf_deinit(&items);
}

static void take_added(struct module_client *c, const struct resp_value *array, struct bytes rest)
{
    for (int64_t i = 0; i < array->count; i++) {
        c->next[0].taken += (unsigned)asker_take(&rest).integer;
    }
    /* A small part may take a new item for a known one, but hardly so many. */
    if (c->next[0].taken + 3 < c->next[0].given * 9 / 10 || c->next[0].taken > c->next[0].given) {
        asker_fail(&c->asker, "a filter knows items that it was never given");
    }
}

/* ---- both ------------------------------------------------------------------------------------ */

static void move_key(struct module_client *c)
{
    struct module_model *from = &c->next[0];
    unsigned to = c->next[1].name;
    bool stays = prng_chance(&c->prng, 700);
    asker_add(&c->asker,
              stays ? "COPY %s%u %s%u REPLACE" : "RENAME %s%u %s%u",
              prefix(c),
              from->name,
              prefix(c),
              to);
    buf_append_text(&c->wanted, stays ? ":1\r\n" : "+OK\r\n");
    c->writes_both = true;
    c->next[1] = *from;
    c->next[1].name = to;
    *from = stays ? *from : (struct module_model){.name = from->name};
}

static void ask(struct module_client *c)
{
    c->is_write = c->final_left == 0 && prng_chance(&c->prng, 550);
    c->is_add = c->writes_both = false;
    if (c->is_write || c->final_left > 0 || prng_chance(&c->prng, 300)) {
        c->at[0] = c->final_left > 0 ? c->final_left - 1 : draw(c, MODULE_KEYS);
    }
    c->at[1] = (c->at[0] + 1 + draw(c, MODULE_KEYS - 1)) % MODULE_KEYS;
    c->next[0] = c->keys[c->at[0]];
    c->next[1] = c->keys[c->at[1]];
    buf_clear(&c->wanted, SIZE_MAX);
    if (!c->is_write) {
        (c->has_filters ? read_filter : read_document)(c, &c->next[0]);
    } else if (c->next[0].is_there && prng_chance(&c->prng, 120)) {
        move_key(c);
    } else {
        (c->has_filters ? add_items : change_document)(c, &c->next[0]);
    }
    asker_send(&c->asker, PATIENCE_US);
}

static void fire_act(void *owner, void *item, uint64_t tag);

static void act_later(struct module_client *c)
{
    uint64_t us = workload_rest_us(c->asker.workload, &c->prng, THINK_US_MAX);
    world_schedule(c->asker.workload->world, c->final_left > 0 ? MS_US : us, fire_act, c, NULL, 0);
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct module_client *c = owner;
    struct sim_network *network = c->asker.workload->network;
    (void)item;
    (void)tag;
    if (c->asker.is_busy) {
        return;
    }
    if (!c->is_on && c->final_left == 0) {
        asker_hang_up(&c->asker);
    } else if (c->final_left > 0 || sim_cluster_has_level(network, LEVEL_MODULE_TYPES)) {
        if (c->final_left == 0 && prng_chance(&c->prng, 150)) {
            asker_hang_up(&c->asker);
            c->asker.node = draw(c, network->machine_count);
        }
        ask(c);
    } else {
        act_later(c);
    }
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct module_client *c = owner;
    struct bytes rest = replies;
    struct resp_value reply = fate == FATE_TOLD ? asker_take(&rest) : (struct resp_value){0};
    if (fate == FATE_TOLD && reply.type == RESP_TYPE_ERROR) {
        fate = asker_fate_of_error(&c->asker, &reply);
    }
    if (fate == FATE_TOLD) {
        if (c->is_add) {
            take_added(c, &reply, rest);
        } else if (!bytes_equal(replies, buf_bytes(&c->wanted))) {
            asker_fail(&c->asker, "the model of a document or a filter gives another reply");
        }
        c->keys[c->at[0]] = c->next[0];
        c->keys[c->at[1]] = c->next[1];
        c->final_left -= c->final_left > 0 ? 1 : 0;
        tally_add(&c->checked, c->asker.workload->world, 1);
    }
    for (unsigned i = 0; i < 2 && c->is_write && fate != FATE_TOLD && fate != FATE_REFUSED; i++) {
        if (i == 0 || c->writes_both) {
            c->keys[c->at[i]] = (struct module_model){.name = c->name_next++};
        }
    }
    act_later(c);
}

static void init(struct module_client *c, struct workload *workload, bool is_on, bool has_filters)
{
    *c = (struct module_client){
        .is_on = is_on,
        .has_filters = has_filters,
        .prng = world_prng(workload->world, has_filters ? PURPOSE_FILTERS : PURPOSE_DOCUMENTS),
        .wanted = buf_empty(BUF_UNBOUNDED),
    };
    for (; c->name_next < MODULE_KEYS; c->name_next++) {
        c->keys[c->name_next].name = c->name_next;
    }
    asker_init(&c->asker, workload, prng_next(&c->prng), on_done, c);
}

void documents_init(struct module_client *c, struct workload *workload, bool is_on)
{
    init(c, workload, is_on, false);
}

void filters_init(struct module_client *c, struct workload *workload, bool is_on)
{
    init(c, workload, is_on, true);
}

void module_client_deinit(struct module_client *c)
{
    asker_deinit(&c->asker);
    buf_deinit(&c->wanted);
}

void module_client_start(struct module_client *c)
{
    if (c->is_on) {
        act_later(c);
    }
}

void module_client_stop(struct module_client *c)
{
    c->is_on = false;
}

void module_client_read_all(struct module_client *c, unsigned node)
{
    if (c->checked.done > 0) {
        c->final_left = MODULE_KEYS;
        c->asker.node = node;
        act_later(c);
    }
}
