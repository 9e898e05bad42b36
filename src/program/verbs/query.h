/*
 * `dougong status`, `nodes`, `groups`, `transactions`, `moves`, `locks`, `hotkeys` and `locate KEY`
 * print one node's knowledge of its cluster.
 */
#ifndef VERBS_QUERY_H
#define VERBS_QUERY_H

#include <stdbool.h>

#include "base/bytes.h"
#include "base/config/options.h"
#include "base/status.h"
#include "program/verbs/net/ask.h"

/* An order waits for a leader within the node's request timeout, which may have been raised. */
#define ORDER_TIMEOUT_MS 60000u

#define QUERY_WATCH_SECONDS 1u

struct map;

/* Works like ask_node, but an error reply is an error too. */
MUST_CHECK enum status query_try(struct asker *a, const char *address, const struct question *q);
/* Does the same, and says what to do if the node cannot be reached. */
MUST_CHECK enum status query_ask(struct asker *a, const char *address, const struct question *q);
/*
 * Asks the nodes of --connect in turn until one answers without an error. That one is the current
 * node from then on. The command must be safe to repeat. A node that cannot confirm the login is
 * asked last, because it is likely to be cut off.
 */
MUST_CHECK enum status query_ask_any(struct asker *a, const struct question *q);
/* Fetches the map as query_ask_any would. The caller destroys it. */
MUST_CHECK enum status query_map(struct asker *a, struct map **out_map);
/* With `fits`, long lines are wrapped. Only a terminal is cleared. */
MUST_CHECK enum status query_print(struct asker *a, struct bytes text, bool fits, bool clears);
/* Prints the current node's a->reply as JSON or as a table, which `fits` makes for a terminal. */
MUST_CHECK enum status query_show(struct asker *a, bool is_json, bool fits, bool is_watching);
/* Finds a node by its number or an address, in the rows of DOUGONG NODES. A number is not checked.
 */
MUST_CHECK enum status query_find_node(struct bytes rows,
                                       const char *name,
                                       int64_t *out_number,
                                       struct error *error);

#endif
