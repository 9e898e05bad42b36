/*
 * This file chooses the postings that give a search its candidates. There are no statistics: of the
 * clauses of an AND, it takes the first that is found to end, while it counts ever more of each.
 */
#include <math.h>
#include <stdlib.h>

#include "base/mem.h"
#include "model/index/internal.h"

#define COUNTED_FIRST 16u
#define COUNTED_GROWTH 8u
/* With more ranges, reading all extracts is the simpler way. */
#define RANGES_MAX 16384u
/* A circle that crosses more rows of latitude takes them whole, as one range. */
#define CIRCLE_ROWS_MAX 64u
/* A circle's bounds get this margin in degrees, for the errors of rounding. */
#define CIRCLE_MARGIN 1e-6

struct planning {
    struct index_job *job;
    struct store_cursor cursor;
    size_t ranges; /* made so far */
};

/* ---- the ranges of one clause ---------------------------------------------------------------- */

/* Adds the terms from `first` on, through all that begin with `last`. */
static void add_range(struct planning *p, struct buf *out, struct term first, struct term last)
{
    while (last.bytes[last.size - 1] == UINT8_MAX) {
        last.size--; /* No field has the highest number, so this ends. */
    }
    last.bytes[last.size - 1]++;
    p->ranges++;
    buf_append(out, &(struct term_range){first, last}, sizeof(struct term_range));
}

static void add_text(struct planning *p,
                     struct buf *out,
                     const struct clause *c,
                     const struct field *f)
{
    uint16_t field = schema_number_of(p->job->schema, f);
    struct term term =
        c->match == MATCH_PREFIX ? term_of_prefix(field, c->text) : term_of_text(field, c->text);
    add_range(p, out, term, term);
    if (c->stem.size > 0 && !bytes_equal(c->stem, c->text)) {
        term = term_of_text(field, c->stem);
        add_range(p, out, term, term);
    }
}

static void add_circle(struct planning *p, struct buf *out, const struct clause *c)
{
    uint16_t field = schema_number_of(p->job->schema, c->field);
    double up = geo_degrees_of(c->max) + CIRCLE_MARGIN;
    double edge = fabs(c->center.latitude) + up;
    double aside = edge < 89 ? up / cos(geo_radians(edge)) : 360;
    uint16_t first = term_row_of(c->center.latitude - up);
    uint16_t last = term_row_of(c->center.latitude + up);
    if (last - first >= (int)CIRCLE_ROWS_MAX || fabs(c->center.longitude) + aside >= 180) {
        add_range(p, out, term_of_place(field, first, -180), term_of_place(field, last, 180));
        return;
    }
    for (uint16_t row = first; row <= last; row++) {
        add_range(p,
                  out,
                  term_of_place(field, row, c->center.longitude - aside),
                  term_of_place(field, row, c->center.longitude + aside));
    }
}

static bool add_leaf(struct planning *p, struct buf *out, const struct clause *c)
{
    const struct schema *s = p->job->schema;
    if (c->kind == CLAUSE_CIRCLE) {
        add_circle(p, out, c);
    } else if (c->kind == CLAUSE_RANGE && c->min <= c->max) {
        uint16_t field = schema_number_of(s, c->field);
        add_range(p, out, term_of_number(field, c->min), term_of_number(field, c->max));
    } else if (c->kind == CLAUSE_TAG || c->kind == CLAUSE_WORD) {
        for (const struct field *f = s->fields;
             c->match <= MATCH_PREFIX && f < s->fields + s->field_count;
             f++) {
            if (f == c->field || (f->text_bit & c->text_bits) != 0) {
                add_text(p, out, c, f);
            }
        }
        return c->match <= MATCH_PREFIX;
    }
    return c->kind == CLAUSE_CIRCLE || c->kind == CLAUSE_RANGE;
}

/* ---- choosing -------------------------------------------------------------------------------- */

void plan_seek(const struct index_job *job, struct store_cursor *c, const struct term_range *range)
{
    (void)index_row_begin(&c->from, job->number, INDEX_ROW_POSTING, term_bytes(&range->from));
    (void)index_row_begin(&c->to, job->number, INDEX_ROW_POSTING, term_bytes(&range->to));
    store_cursor_seek(c);
}

/* Counts no further than one beyond `most`. */
static uint64_t count_postings(struct planning *p, const struct buf *ranges, uint64_t most)
{
    const struct term_range *list = (const void *)ranges->data;
    struct omap_item row;
    uint64_t count = 0;
    for (size_t i = 0; i < ranges->size / sizeof *list && count <= most; i++) {
        plan_seek(p->job, &p->cursor, &list[i]);
        while (count <= most && index_cursor_next(&p->job->reader, &p->cursor, &row)) {
            count++;
        }
    }
    return count;
}

static const struct buf *find_shortest(struct planning *p, const struct buf *choices, size_t count)
{
    const struct buf *best = count == 1 ? choices : NULL;
    for (uint64_t most = COUNTED_FIRST; best == NULL; most *= COUNTED_GROWTH) {
        /* Once one has ended within a first read, counting the others would cost what it saves. */
        for (size_t i = 0; i < count && (best == NULL || most > COUNTED_FIRST); i++) {
            uint64_t postings = count_postings(p, &choices[i], most);
            best = postings <= most ? &choices[i] : best;
            most = MIN(most, postings);
        }
    }
    return best;
}

/* NOLINTBEGIN(misc-no-recursion): LIMIT_QUERY_DEPTH bounds it. */
static bool add_clause(struct planning *p, struct buf *out, const struct clause *c);

static bool add_cheapest(struct planning *p, struct buf *out, const struct clause *first)
{
    struct buf *choices = NULL;
    size_t count = 0;
    for (const struct clause *c = first; c != NULL; c = c->next) {
        struct buf ranges = buf_empty(BUF_UNBOUNDED);
        if (add_clause(p, &ranges, c)) {
            choices = mem_realloc(choices, (count + 1) * sizeof ranges);
            choices[count++] = ranges;
        } else {
            buf_deinit(&ranges);
        }
    }
    if (count > 0) {
        buf_append_bytes(out, buf_bytes(find_shortest(p, choices, count)));
    }
    for (size_t i = 0; i < count; i++) {
        buf_deinit(&choices[i]);
    }
    mem_free(choices);
    return count > 0;
}

static bool add_clause(struct planning *p, struct buf *out, const struct clause *c)
{
    if (p->ranges > RANGES_MAX) {
        return false;
    }
    if (c->kind == CLAUSE_AND || c->kind == CLAUSE_PHRASE) {
        return add_cheapest(p, out, c->child);
    }
    if (c->kind != CLAUSE_OR) {
        return add_leaf(p, out, c);
    }
    const struct clause *child = c->child;
    while (child != NULL && add_clause(p, out, child)) {
        child = child->next;
    }
    return child == NULL;
}
/* NOLINTEND(misc-no-recursion) */

static int compare_terms(const struct term *a, const struct term *b)
{
    return bytes_compare(term_bytes(a), term_bytes(b));
}

static int compare_ranges(const void *a, const void *b)
{
    return compare_terms(&((const struct term_range *)a)->from,
                         &((const struct term_range *)b)->from);
}

static void merge(struct buf *ranges)
{
    struct term_range *list = (void *)ranges->data;
    size_t count = ranges->size / sizeof *list;
    size_t last = 0;
    if (count < 2) {
        return;
    }
    qsort(list, count, sizeof *list, compare_ranges);
    for (size_t i = 1; i < count; i++) {
        if (compare_terms(&list[i].from, &list[last].to) > 0) {
            list[++last] = list[i];
        } else if (compare_terms(&list[i].to, &list[last].to) > 0) {
            list[last].to = list[i].to;
        }
    }
    ranges->size = (last + 1) * sizeof *list;
}

bool plan_ranges(struct index_job *job,
                 const struct query *q,
                 uint64_t postings_max,
                 struct buf *out)
{
    struct planning p = {.job = job};
    index_cursor_init(&job->reader, &p.cursor);
    bool has_ranges = add_clause(&p, out, q->root);
    merge(out);
    has_ranges = has_ranges && (postings_max == UINT64_MAX ||
                                count_postings(&p, out, postings_max) <= postings_max);
    store_cursor_deinit(&p.cursor);
    return has_ranges;
}

static bool is_in_ranges(struct bytes ranges, const struct term *term)
{
    const struct term_range *list = (const void *)ranges.data;
    size_t low = 0;
    for (size_t high = ranges.size / sizeof *list; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (compare_terms(&list[middle].from, term) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 && compare_terms(term, &list[low - 1].to) < 0;
}

bool plan_is_first_term(const struct schema *s,
                        struct bytes ranges,
                        struct bytes values,
                        struct bytes term)
{
    struct term other;
    for (struct value v; extract_next(&values, &v);) {
        if (term_of_value(s, v, &other) && bytes_compare(term_bytes(&other), term) < 0 &&
            is_in_ranges(ranges, &other)) {
            return false;
        }
    }
    return true;
}
