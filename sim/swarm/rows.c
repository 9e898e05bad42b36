#include "sim/swarm/rows.h"

#include <stdio.h>
#include <string.h>

#include "base/level.h"
#include "sim/plans/plan.h"

#define rows_each(i, set)                                                                          \
    for (unsigned i = 0; (i) < ROW_COUNT; (i)++)                                                   \
        if (((set) >> (i)&1) != 0)

_Static_assert(ROW_COUNT < 64, "a set of rows is one word");

static const struct {
    const char *name;
    void (*apply)(struct plan *plan, struct prng *p);
    enum swarm_kind kind;
    unsigned per_mille;
    unsigned level;
} rows[] = {
#define ROW(constant, name, kind, per_mille, level, ...)                                           \
    {#name, row_##name, SWARM_##kind, per_mille, level},
#include "sim/swarm/rows.def"
#undef ROW
};

static const struct {
    uint64_t pair;
    const char *reason;
} conflicts[] = {
#define CONFLICT(a, b, reason) {WITH(a) | WITH(b), reason},
#include "sim/swarm/conflicts.def"
#undef CONFLICT
};

uint64_t rows_of_kind(enum swarm_kind kind)
{
    uint64_t set = 0;
    rows_each(i, ROWS_ALL) {
        set |= (uint64_t)(rows[i].kind == kind) << i;
    }
    return set;
}

const char *rows_conflict(uint64_t set)
{
    for (size_t i = 0; i < COUNT_OF(conflicts); i++) {
        if ((set & conflicts[i].pair) == conflicts[i].pair) {
            return conflicts[i].reason;
        }
    }
    return NULL;
}

unsigned rows_level(uint64_t set)
{
    unsigned level = 0;
    rows_each(i, set) {
        level = MAX(level, rows[i].level);
    }
    return level;
}

/*
 * Each row draws a rank from a stream of its own, so a new row leaves the other choices alone. The
 * rows below the seed's density are on, and of two in conflict the one with the lower rank. Sparse
 * runs are cheap and go deep, and in dense ones many pairs meet.
 */
uint64_t rows_draw(uint64_t seed, uint64_t demanded, uint64_t allowed)
{
    static const unsigned densities[] =
        {35, 50, 60, 80, 100, 200}; /* per cent of the usual chances */
    struct prng p = seed_stream(seed, "density");
    unsigned density = densities[prng_below(&p, COUNT_OF(densities))];
    uint64_t ranks[ROW_COUNT] = {0};
    rows_each(i, allowed) {
        p = seed_stream(seed, rows[i].name);
        ranks[i] = prng_below(&p, 100 * 1000) / rows[i].per_mille;
    }
    uint64_t set = demanded;
    for (unsigned rank = 0; rank < density; rank++) {
        rows_each(i, allowed) {
            uint64_t more = set | UINT64_C(1) << i;
            set = ranks[i] == rank && rows_conflict(more) == NULL ? more : set;
        }
    }
    return set;
}

void rows_apply(struct plan *plan, uint64_t seed)
{
    rows_each(i, plan->rows) {
        struct prng p = seed_stream(~seed, rows[i].name);
        rows[i].apply(plan, &p);
    }
}

bool rows_parse(const char *text, uint64_t *set)
{
    for (;; text++) {
        struct bytes name = bytes_of(text, strcspn(text, ","));
        uint64_t found = 0;
        rows_each(i, ROWS_ALL) {
            found |= (uint64_t)bytes_equal_text(name, rows[i].name) << i;
        }
        if (found == 0 && !bytes_equal_text(name, "none")) {
            return false;
        }
        *set |= found;
        text += name.size;
        if (*text == '\0') {
            return true;
        }
    }
}

void rows_print(const char *before, uint64_t set)
{
    (void)printf("%s%s", before, set == 0 ? "none" : "");
    rows_each(i, set) {
        (void)printf("%s%s", rows[i].name, set >> i > 1 ? "," : "");
    }
}

void rows_print_table(void)
{
    rows_print("features: ", rows_of_kind(SWARM_FEATURE));
    rows_print("\nclients: ", rows_of_kind(SWARM_CLIENT));
    rows_print("\nfaults: ", rows_of_kind(SWARM_FAULT));
    for (size_t i = 0; i < COUNT_OF(conflicts); i++) {
        rows_print("\nnever ", conflicts[i].pair);
        (void)printf(": %s", conflicts[i].reason);
    }
    (void)printf("\n");
}
