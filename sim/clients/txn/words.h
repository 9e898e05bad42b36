/* Builds a transaction client's commands word by word, and notes the replies that it must then
 * await. */
#ifndef SIM_CLIENTS_TXN_WORDS_H
#define SIM_CLIENTS_TXN_WORDS_H

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "model/data/slot.h"
#include "sim/clients/txn/client.h"
#include "sim/clients/values.h"

#define WORDS_MAX 24u

struct words {
    unsigned count;
    const uint32_t *element; /* If set, this element is sent in place of the last word, its tag. */
    char text[WORDS_MAX][TXN_CLIENT_NAME_BYTES];
};

static inline struct item *expect(struct items *items, enum item_kind kind)
{
    ensure(items->count < TXN_CLIENT_ITEMS_MAX);
    struct item *item = &items->items[items->count++];
    *item = (struct item){.kind = kind, .deal = TXN_CLIENT_NO_DEAL, .count = 1};
    return item;
}

static inline void add(struct words *w, const char *text)
{
    ensure(w->count < WORDS_MAX);
    (void)snprintf(w->text[w->count++], TXN_CLIENT_NAME_BYTES, "%s", text);
}

static inline void add_number(struct words *w, int64_t number)
{
    ensure(w->count < WORDS_MAX);
    (void)snprintf(w->text[w->count++], TXN_CLIENT_NAME_BYTES, "%" PRId64, number);
}

static inline uint32_t group_of(const struct txn_client *c, const char *key)
{
    return 1 + (uint32_t)slot_of_key(bytes_of_text(key)) * c->deals->options.groups / SLOT_COUNT;
}

/* Adds a key as an argument and records its group. */
static inline void add_key(struct txn_client *c,
                           struct words *w,
                           const char *prefix,
                           unsigned number)
{
    ensure(w->count < WORDS_MAX);
    char *name = w->text[w->count++];
    (void)snprintf(name, TXN_CLIENT_NAME_BYTES, "%s%u", prefix, number);
    uint32_t group = group_of(c, name);
    for (unsigned i = 0; i < c->group_count; i++) {
        if (c->groups[i] == group) {
            return;
        }
    }
    if (c->group_count < DEALS_GROUPS_MAX) {
        c->groups[c->group_count++] = group;
    }
}

static inline void put(struct txn_client *c, struct buf *out, const struct words *w)
{
    struct buf line;
    buf_init(&line, KIB);
    buf_printf(out, "*%u\r\n", w->count);
    for (unsigned i = 0; i < w->count; i++) {
        if (w->element != NULL && i + 1 == w->count) {
            resp_put_element(out, *w->element);
        } else {
            resp_put_text(out, w->text[i]);
        }
        buf_append_text(&line, " ");
        buf_append_text(&line, w->text[i]);
    }
    world_trace(c->deals->world,
                "txn client %u asks%.*s",
                c->index,
                (int)line.size,
                (const char *)line.data);
    buf_deinit(&line);
}

static inline void put_queued(struct txn_client *c)
{
    (void)expect(&c->direct, ITEM_QUEUED);
}

#endif
