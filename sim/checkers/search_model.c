#include "sim/checkers/search_model.h"

#include <stdio.h>

#include "base/numbers.h"
#include "base/protocol/resp_writer.h"

#define NAME_BYTES 48u

const char *const search_colours[SEARCH_COLOURS] = {"red", "green", "blue"};
const char *const search_words[SEARCH_WORDS] = {"running", "tables", "jumped", "cats"};
static const char *const stems[SEARCH_WORDS] = {"runs", "table", "jumping", "cat"};

struct model_query model_query_draw(struct prng *p)
{
    struct model_query q = {.shape = (enum search_shape)prng_below(p, SHAPE_COUNT)};
    q.choice = (unsigned)prng_below(p, SEARCH_COLOURS);
    q.low = (unsigned)prng_below(p, SEARCH_NUMBER_END);
    q.high = q.low + (unsigned)prng_below(p, SEARCH_NUMBER_END / 2);
    q.is_sorted = prng_chance(p, 400);
    return q;
}

static void append_filter(struct buf *out, const struct model_query *q)
{
    const char *colour = search_colours[q->choice];
    const char *other = search_colours[(q->choice + 1) % SEARCH_COLOURS];
    switch (q->shape) {
    case SHAPE_COLOUR:
    case SHAPE_NOT_COLOUR:
        buf_printf(out, "%s@colours:{%s}", q->shape == SHAPE_COLOUR ? "" : "-", colour);
        break;
    case SHAPE_COLOURS:
        buf_printf(out, "@colours:{%s|%s}", colour, other);
        break;
    case SHAPE_RANGE:
        buf_printf(out, "@n:[(%u %u]", q->low, q->high);
        break;
    case SHAPE_WORD_IN_RANGE:
        buf_printf(out, "%s @n:[-inf %u]", stems[q->choice], q->high);
        break;
    case SHAPE_NEAR:
        buf_append_text(out, "@v:[VECTOR_RANGE 4.5 $v]");
        break;
    case SHAPE_NEAREST_OF_COLOUR:
        buf_printf(out, "@colours:{%s}=>[KNN 5000 @v $v]", colour);
        break;
    case SHAPE_NEAREST:
        buf_append_text(out, "*=>[KNN 5000 @v $v]");
        break;
    case SHAPE_ALL:
    case SHAPE_KEYS:
    case SHAPE_COUNT:
        buf_append_text(out, "*");
        break;
    }
}

struct bytes model_vector(unsigned n, float room[2])
{
    room[0] = (float)n;
    room[1] = 0;
    return bytes_of(room, 2 * sizeof(float));
}

void model_query_append(struct buf *out, const struct model_query *q, const char *index)
{
    static const char *const tail[] =
        {"RETURN", "2", "n", "revision", "LIMIT", "0", "5000", "DIALECT", "2", "PARAMS", "2", "v"};
    float vector[2];
    if (q->shape == SHAPE_KEYS) {
        buf_append_text(out, "KEYS found:*\r\n");
        return;
    }
    struct buf filter = buf_empty(BUF_UNBOUNDED);
    append_filter(&filter, q);
    resp_write_array(out, COUNT_OF(tail) + (q->is_sorted ? 6 : 4));
    resp_write_bulk_text(out, "FT.SEARCH");
    resp_write_bulk_text(out, index);
    resp_write_bulk(out, buf_bytes(&filter));
    for (size_t i = 0; i < COUNT_OF(tail); i++) {
        resp_write_bulk_text(out, tail[i]);
    }
    resp_write_bulk(out, model_vector(q->low, vector));
    if (q->is_sorted) {
        resp_write_bulk_text(out, "SORTBY");
        resp_write_bulk_text(out, "n");
    }
    buf_deinit(&filter);
}

static unsigned gap(unsigned a, unsigned b)
{
    return MAX(a, b) - MIN(a, b);
}

static bool matches(const struct model_query *q, const struct searched_key *k)
{
    if ((k->expires_ms != 0 && k->expires_ms < q->expired_ms) ||
        (k->evicted_us != 0 && k->evicted_us < q->sent_us)) {
        return false;
    }
    bool has_colour = (k->colours >> q->choice & 1) != 0;
    bool holds[SHAPE_COUNT] = {
        [SHAPE_ALL] = true,
        [SHAPE_COLOUR] = has_colour,
        [SHAPE_COLOURS] = has_colour || (k->colours >> (q->choice + 1) % SEARCH_COLOURS & 1) != 0,
        [SHAPE_RANGE] = k->n > q->low && k->n <= q->high,
        [SHAPE_NOT_COLOUR] = !has_colour,
        [SHAPE_WORD_IN_RANGE] = (k->words >> q->choice & 1) != 0 && k->n <= q->high,
        [SHAPE_NEAR] = gap(k->n, q->low) <= 2,
        [SHAPE_NEAREST] = true,
        [SHAPE_NEAREST_OF_COLOUR] = has_colour,
    };
    return q->shape == SHAPE_KEYS ? k->kind != SEARCHED_ABSENT
                                  : k->kind == SEARCHED_DOCUMENT && holds[q->shape];
}

/* ---- replies --------------------------------------------------------------------------------- */

struct shown {
    unsigned n;
    unsigned revision;
};

static struct resp_value take(struct bytes *rest)
{
    struct resp_value v;
    return resp_value_read(rest, &v) == STATUS_OK ? v : (struct resp_value){.count = -1};
}

static unsigned take_field(struct bytes *rest)
{
    int64_t number = 0;
    (void)take(rest);
    return bytes_to_i64(take(rest).text, &number) ? (unsigned)number : UINT32_MAX;
}

/* The map leads from keys to struct shown. */
const char *model_query_read(const struct model_query *q, struct bytes reply, struct omap *out)
{
    bool is_keys = q->shape == SHAPE_KEYS;
    bool is_by_distance =
        !q->is_sorted && (q->shape == SHAPE_NEAREST || q->shape == SHAPE_NEAREST_OF_COLOUR);
    int64_t count = take(&reply).count;
    int64_t total = is_keys ? count : take(&reply).integer;
    struct bytes last_key = {0};
    unsigned last_rank = 0;
    while (reply.size > 0) {
        struct bytes key = take(&reply).text;
        struct shown shown = {0};
        if (!is_keys && take(&reply).count != 4) {
            return "a hit lacks its fields";
        }
        if (!is_keys) {
            shown.n = take_field(&reply);
            shown.revision = take_field(&reply);
        }
        unsigned rank = is_by_distance ? gap(shown.n, q->low) : q->is_sorted ? shown.n : 0;
        if (!is_keys &&
            (rank < last_rank || (rank == last_rank && bytes_compare(key, last_key) <= 0))) {
            return "the hits are out of order";
        }
        last_rank = rank;
        last_key = key;
        omap_put(out, key, blob_copy(bytes_of(&shown, sizeof shown)));
    }
    return (uint64_t)total == out->count ? NULL : "the total is not the number of different hits";
}

bool model_query_agrees(const struct model_query *q,
                        const struct omap *hits,
                        const struct searched_family *f)
{
    for (unsigned i = 0; i < SEARCH_MEMBERS; i++) {
        const struct searched_key *k = &f->keys[i];
        struct shown wanted = {k->n, k->revision};
        struct omap_item hit;
        char name[NAME_BYTES];
        (void)snprintf(name, sizeof name, SEARCHED_KEY, f->name, i);
        bool may_be_gone = k->expires_ms != 0 || k->evicted_us != 0 || q->may_lack_keys;
        bool is_shown = omap_get(hits, bytes_of_text(name), &hit);
        if (is_shown ? !matches(q, k) ||
                           (q->shape != SHAPE_KEYS &&
                            !bytes_equal(blob_bytes(hit.value), bytes_of(&wanted, sizeof wanted)))
                     : matches(q, k) && !may_be_gone) {
            return false;
        }
    }
    return true;
}

const char *model_query_judge(const struct model_query *q,
                              struct bytes reply,
                              const struct searched_state ring[SEARCH_STATES],
                              uint64_t first,
                              uint64_t last)
{
    struct omap hits = {0};
    const char *fault = model_query_read(q, reply, &hits);
    for (unsigned i = 0; fault == NULL && last - first < SEARCH_STATES && i < SEARCH_FAMILIES;
         i++) {
        /* A family that has been given up meanwhile may be in any state. */
        bool is_explained = ring[first % SEARCH_STATES].families[i].name !=
                            ring[last % SEARCH_STATES].families[i].name;
        is_explained |= q->shape == SHAPE_KEYS && first != last; /* It is no snapshot. */
        for (uint64_t at = first; at <= last; at++) {
            is_explained |= model_query_agrees(q, &hits, &ring[at % SEARCH_STATES].families[i]);
        }
        fault = is_explained ? NULL : "a search shows no state that its keys had while it ran";
    }
    omap_deinit(&hits);
    return fault;
}
