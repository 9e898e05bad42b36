/*
 * Checks values that scripts compute. Each list of a history (list_append.h) has a few further
 * keys, its chains, which only deals write that have just appended to the list. The order of the
 * list's tags is thus the order of those writes, and each deal must find in a chain exactly what
 * the last writer before it said that it had stored.
 */
#ifndef SIM_CHECKERS_SCRIPT_CHAINS_H
#define SIM_CHECKERS_SCRIPT_CHAINS_H

#include "sim/checkers/list_append.h"

enum chain_kind {
    CHAIN_NOTE,
    CHAIN_BALANCE,
    CHAIN_KIND_COUNT,
};

/* A link is one access to a chain. It follows a step of the same deal on the chain's list. */
struct chain_link {
    enum chain_kind kind;
    size_t step;
    bool is_write;
    bool is_told;
    uint64_t found; /* This and `left` are checksums. An absent key counts as an empty text. */
    uint64_t left;
};

struct chains {
    struct chain_link *links;
    size_t count;
    size_t capacity;
};

void chains_deinit(struct chains *c);
/* Adds a link when its deal is sent, and returns its index. A write needs a step that appends. */
size_t chains_add(struct chains *c, enum chain_kind kind, size_t step, bool is_write);
void chains_told(struct chains *c, size_t link, struct bytes found, struct bytes left);
/* The history must have passed its own check. Returns a link that found a wrong value, or NULL. */
const struct chain_link *chains_check(const struct chains *c, const struct append_history *h);

#endif
