/* A row is a feature, a kind of client or a kind of fault that a seed switches on or off. */
#ifndef SIM_SWARM_ROWS_H
#define SIM_SWARM_ROWS_H

#include "sim/machine/world.h"

enum row_index {
#define ROW(constant, ...) ROW_INDEX_##constant,
#include "sim/swarm/rows.def"
#undef ROW
    ROW_COUNT
};

/* A set of rows has a bit for each. */
#define WITH(constant) (UINT64_C(1) << ROW_INDEX_##constant)
#define ROWS_ALL ((UINT64_C(1) << ROW_COUNT) - 1)

enum swarm_kind {
    SWARM_FEATURE,
    SWARM_CLIENT,
    SWARM_FAULT,
};

struct plan;
#define ROW(constant, name, ...) void row_##name(struct plan *plan, struct prng *p);
#include "sim/swarm/rows.def"
#undef ROW

uint64_t rows_of_kind(enum swarm_kind kind);
/* Returns `demanded`, and those of `allowed` that the seed switches on. */
uint64_t rows_draw(uint64_t seed, uint64_t demanded, uint64_t allowed);
/* Returns why these rows cannot all be on, or NULL if they can. */
const char *rows_conflict(uint64_t set);
/* Returns the level that older builds need beside these rows. */
unsigned rows_level(uint64_t set);
/* Lets each of the plan's rows shape it. */
void rows_apply(struct plan *plan, uint64_t seed);

/* Adds names with commas between them, or "none", to a set. Returns false if one is unknown. */
bool rows_parse(const char *text, uint64_t *set);
void rows_print(const char *before, uint64_t set);
/* Prints all rows, and then each conflict with its reason. */
void rows_print_table(void);

#endif
