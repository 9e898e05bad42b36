/* A reader of a standby searches, and each family must be as in a moment that it may show. */
#include <stdio.h>

#include "base/numbers.h"
#include "sim/clients/deltas/replayer.h"

#define NAME_BYTES 48u

static bool read_number(struct image *m,
                        bool is_json,
                        const char *key,
                        const char *field,
                        unsigned *out)
{
    int64_t number = 0;
    struct bytes reply = image_ask(m, is_json ? "JSON.GET %s .%s" : "HGET %s %s", key, field);
    bool is_number = bytes_to_i64(asker_take(&reply).text, &number);
    *out = (unsigned)number;
    return is_number;
}

/* It leaves out colours and words. */
static struct searched_family read_family(struct image *m, bool is_json, unsigned name)
{
    struct searched_family f = {.name = name};
    m->now_ms = 0;
    for (unsigned i = 0; i < SEARCH_MEMBERS; i++) {
        struct searched_key *k = &f.keys[i];
        char key[NAME_BYTES];
        (void)snprintf(key, sizeof key, SEARCHED_KEY, name, i);
        if (read_number(m, is_json, key, "n", &k->n) &&
            read_number(m, is_json, key, "revision", &k->revision)) {
            struct bytes reply = image_ask(m, "PEXPIRETIME %s", key);
            int64_t expires_ms = asker_take(&reply).integer;
            k->kind = SEARCHED_DOCUMENT;
            k->expires_ms = (uint64_t)MAX(expires_ms, 0);
        }
    }
    return f;
}

static void judge(struct replayer *r,
                  const struct model_query *q,
                  struct bytes reply,
                  unsigned from)
{
    const struct searchers *s = r->options.searchers;
    struct omap hits = {0};
    const char *fault = model_query_read(q, reply, &hits);
    for (unsigned name = 0; fault == NULL && name < s->name_next; name++) {
        fault = "it shows no moment that is possible";
        for (unsigned at = from; fault != NULL && at <= r->copied; at++) {
            struct searched_family f =
                read_family(&r->old->moments.at[at].image, s->has_json, name);
            fault = model_query_agrees(q, &hits, &f) ? NULL : fault;
        }
    }
    if (fault != NULL) {
        world_fail(r->admin.world, "a search of a standby after moment %u: %s", from, fault);
    }
    tally_add(&r->searches, r->admin.world, r->may_be_open ? 0 : 1);
    omap_deinit(&hits);
}

/* Returns false if the standby names no index of the searchers. */
static bool pick_index(struct tool *t, char out[NAME_BYTES])
{
    struct bytes names = tool_ask(t, bytes_of_text("FT._LIST\n"), 1);
    uint64_t seen = 0;
    while (names.size > 0) {
        struct bytes name = asker_take(&names).text;
        if (bytes_has_prefix(name, bytes_of_text("found")) && prng_below(&t->prng, ++seen) == 0) {
            (void)snprintf(out, NAME_BYTES, "%.*s", (int)name.size, (const char *)name.data);
        }
    }
    return seen > 0;
}

void standby_search(struct replayer *r, struct tool *t, uint64_t early_ms)
{
    static const enum search_shape shapes[] = {SHAPE_ALL, SHAPE_RANGE, SHAPE_NEAR, SHAPE_NEAREST};
    struct model_query q = model_query_draw(&t->prng);
    struct buf command = buf_empty(BUF_UNBOUNDED);
    char index[NAME_BYTES];
    q.shape = shapes[prng_below(&t->prng, COUNT_OF(shapes))];
    q.expired_ms = early_ms;
    tool_hang_up(t); /* A new connection is in database 0. */
    if (!pick_index(t, index)) {
        return;
    }
    unsigned reached = r->reached;
    model_query_append(&command, &q, index);
    struct bytes reply = tool_ask(t, buf_bytes(&command), 1);
    if (tool_is_served(reply)) {
        judge(r, &q, reply, reached);
    } else if (tool_has_code(reply, "READONLY")) {
        world_fail(t->world, "a standby refuses a search");
    }
    buf_deinit(&command);
}
