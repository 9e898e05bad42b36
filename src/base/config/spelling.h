/* Finds the name that a mistyped verb or option was meant to be. */
#ifndef CONFIG_SPELLING_H
#define CONFIG_SPELLING_H

#include "base/bytes.h"

/* Set `typed`, leave the rest zero, and offer all names. */
struct spelling {
    struct bytes typed;
    const char *best; /* NULL if no name is close enough */
    size_t best_cost;
};

/* Case and leading dashes are ignored. Of equally close names the first one stays. */
void spelling_offer(struct spelling *s, const char *name);

#endif
