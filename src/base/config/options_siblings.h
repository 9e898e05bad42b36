/* Derives the options of each node of `dougong server --nodes N` from those of the server. */
#ifndef CONFIG_OPTIONS_SIBLINGS_H
#define CONFIG_OPTIONS_SIBLINGS_H

#include "base/config/options.h"

/*
 * A sibling's own ports are so much above those of the one before. Servers that are tried out on
 * one machine usually are 1, 10, 100 or 1000 apart, and then do not get in each other's way.
 */
#define OPTIONS_SIBLING_PORT_STEP 16u

/* Returns INVALID unless each of so many siblings can have ports of its own. */
MUST_CHECK enum status options_check_siblings(const struct options *o,
                                              uint32_t count,
                                              struct error *error);
/* Returns true for a port that all siblings serve. */
bool options_is_shared_port(const struct options *o, uint16_t port);
/* Returns how many parts the budgets have for this sibling. One that leaves gets a smaller part. */
uint32_t options_budget_parts(const struct options *o);
/* Turns a server's checked options into those of one of `count` siblings. */
void options_become_sibling(struct options *o, uint32_t index, uint32_t count);
/* Makes the node found nothing. A seed that is not NULL comes before those of --join. */
void options_join_instead(struct options *o, const char *seed);
/* Gets a sibling's peer address from the server's options. */
void options_sibling_peer(const struct options *o, uint32_t index, char out[ADDRESS_BYTES]);

#endif
