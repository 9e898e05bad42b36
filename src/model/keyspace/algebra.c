/*
 * The worktable starts with the members of one operand. A union adds those of the others, and an
 * intersection or difference filters the table by each. An element's round says up to which operand
 * it has come.
 */
#include "model/keyspace/algebra.h"

#include <math.h>
#include <stdlib.h>

#include "model/keyspace/set.h"
#include "model/keyspace/zset.h"

/* Looking a member up in an operand costs as much as passing over this many of its members. */
#define MEMBERS_PER_LOOKUP 8u
/* A count with an end starts with at least this many members of the smallest operand. */
#define SLICE_MEMBERS_MIN 64u

/* This is the work on one operand. */
struct traversal {
    const struct algebra *algebra;
    const struct algebra_operand *operand;
    struct worktable *table;
    struct tree tree;
    uint32_t round;
};

static void traversal_begin(struct traversal *p,
                            const struct algebra *a,
                            size_t at,
                            struct worktable *w)
{
    p->algebra = a;
    p->operand = &a->operands[at];
    p->table = w;
    p->round = (uint32_t)at;
    tree_open(&p->tree, w->tree->pages.view, p->operand->key, &p->operand->object);
    (void)pages_spend(&w->tree->pages, WORK_SEEK);
}

static void traversal_end(struct traversal *p)
{
    pages_fail(&p->table->tree->pages, tree_status(&p->tree));
    tree_close(&p->tree);
}

static bool next_member(struct traversal *p, struct bytes *out_member, double *out_score)
{
    struct item item;
    if (!tree_is_good(p->table->tree) || !tree_next(&p->tree, &item)) {
        return false;
    }
    *out_member = item.field;
    *out_score = 1;
    if (p->tree.type == OBJECT_TYPE_ZSET) {
        zset_decode(&p->tree, &item, out_member, out_score);
    }
    return true;
}

/* Infinity times zero, and the sum of both infinities, count as 0. */
static double number(double score)
{
    return isnan(score) ? 0 : score;
}

static double aggregate(const struct algebra *a, double total, double score)
{
    switch (a->aggregate) {
    case ALGEBRA_SUM:
        return number(total + score);
    case ALGEBRA_MIN:
        return MIN(score, total);
    case ALGEBRA_MAX:
        return MAX(score, total);
    }
    unreachable("every aggregate is handled");
}

/* Adds the `count` members of an operand from `rank` on to the table. */
static void unite(const struct algebra *a,
                  size_t at,
                  uint64_t rank,
                  uint64_t count,
                  struct worktable *w)
{
    struct traversal p;
    struct bytes member;
    double score = 0;
    traversal_begin(&p, a, at, w);
    tree_range(&p.tree, rank, count, TREE_FORWARD);
    while (next_member(&p, &member, &score)) {
        uint32_t before = w->count;
        struct element *e = worktable_put(w, member, (struct bytes){0});
        score = number(score * p.operand->weight);
        if (e != NULL) {
            e->score = w->count > before ? score : aggregate(a, e->score, score);
        }
    }
    traversal_end(&p);
}

/* ---- filtering ------------------------------------------------------------------------------- */

static void meet(const struct traversal *p, struct element *e, double score)
{
    e->round = p->round;
    if (p->algebra->kind == ALGEBRA_INTERSECTION) {
        double weighted = score * p->operand->weight;
        e->score = aggregate(p->algebra, e->score, weighted);
    }
}

static void meet_by_scanning(struct traversal *p)
{
    struct bytes member;
    double score = 0;
    tree_range(&p->tree, 0, p->operand->count, TREE_FORWARD);
    while (next_member(p, &member, &score)) {
        struct element *e = worktable_find(p->table, member);
        if (e != NULL) {
            meet(p, e, score);
        }
    }
}

/* Has the pages of the next elements fetched together. */
static void expect_from(struct traversal *p, uint32_t first)
{
    struct bytes names[PAGES_AHEAD_MAX];
    uint32_t count = 0;
    for (; count < PAGES_AHEAD_MAX && first + count < p->table->count; count++) {
        names[count] = element_name(worktable_at(p->table, first + count));
    }
    hash_expect(&p->tree, names, count, 1);
}

static void meet_by_looking_up(struct traversal *p)
{
    struct worktable *w = p->table;
    for (uint32_t i = 0; i < w->count && tree_is_good(&p->tree); i++) {
        struct element *e = worktable_at(w, i);
        double score = 1;
        if (!worktable_pass(w, e->name_bytes)) {
            return;
        }
        if (p->tree.type == OBJECT_TYPE_ZSET ? zset_score(&p->tree, element_name(e), &score)
                                             : set_has(&p->tree, element_name(e))) {
            meet(p, e, score);
        }
        if (p->tree.pages.has_waited) {
            expect_from(p, i + 1);
        }
    }
}

static bool is_scanned(const struct algebra_operand *operand, uint64_t elements)
{
    return operand->count <= elements * MEMBERS_PER_LOOKUP;
}

/* Filters the table by all operands but the first. */
static void filter(const struct algebra *a, struct worktable *w)
{
    for (size_t at = 1; at < a->operand_count && w->count > 0 && tree_is_good(w->tree); at++) {
        struct traversal p;
        if (a->operands[at].count == 0) {
            continue; /* It takes nothing from a difference, and an intersection is empty by now. */
        }
        traversal_begin(&p, a, at, w);
        if (is_scanned(p.operand, w->count)) {
            meet_by_scanning(&p);
        } else {
            meet_by_looking_up(&p);
        }
        traversal_end(&p);
        worktable_keep(w, a->kind == ALGEBRA_INTERSECTION ? p.round : 0);
    }
}

/* ---- whole operations ------------------------------------------------------------------------ */

static int compare_operands(const void *left, const void *right)
{
    const struct algebra_operand *a = left;
    const struct algebra_operand *b = right;
    if (a->count != b->count) {
        return a->count < b->count ? -1 : 1;
    }
    return (a->position > b->position) - (a->position < b->position);
}

/* Redis takes the smallest operand first, too, which decides how sums are rounded. */
static void order_operands(const struct algebra *a)
{
    if (a->kind != ALGEBRA_DIFFERENCE) {
        qsort(a->operands, a->operand_count, sizeof a->operands[0], compare_operands);
    }
}

void algebra_combine(const struct algebra *a, struct tree *t, struct worktable *out_table)
{
    size_t united = a->kind == ALGEBRA_UNION ? a->operand_count : 1;
    uint64_t total = 0;
    order_operands(a);
    for (size_t at = 0; at < a->operand_count; at++) {
        const struct algebra_operand *operand = &a->operands[at];
        total += at < united ? operand->count : 0;
        if (at < united || is_scanned(operand, total)) {
            view_expect_all(t->pages.view, &operand->object.extent);
        }
    }
    if (total > LIMIT_WORKTABLE_ELEMENTS) {
        pages_fail(&t->pages, STATUS_TOO_MUCH_WORK);
    }
    worktable_init(out_table, t, total, a->seed);
    for (size_t at = 0; at < united && tree_is_good(t); at++) {
        unite(a, at, 0, a->operands[at].count, out_table);
    }
    if (a->kind != ALGEBRA_UNION) {
        filter(a, out_table);
    }
}

/* The slices of the smallest operand double, so the limits of one bound the work of all. */
uint64_t algebra_count(const struct algebra *a, struct tree *t, uint64_t enough)
{
    struct worktable w;
    uint64_t found = 0;
    order_operands(a);
    uint64_t total = a->operands[0].count;
    if (enough >= total) {
        algebra_combine(a, t, &w);
        worktable_deinit(&w);
        return w.count;
    }
    uint64_t slice = MAX(enough, SLICE_MEMBERS_MIN);
    for (uint64_t rank = 0; rank < total && found < enough && tree_is_good(t); slice *= 2) {
        uint64_t count = MIN(slice, total - rank);
        worktable_init(&w, t, count, a->seed);
        unite(a, 0, rank, count, &w);
        filter(a, &w);
        found += w.count;
        rank += count;
        worktable_deinit(&w);
    }
    return MIN(found, enough);
}
