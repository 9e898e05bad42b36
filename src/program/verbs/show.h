/*
 * Formats a node's reply as a table. `reply` must be one complete RESP3 reply. The
 * formatter returns MALFORMED if it is not, or if its shape cannot be shown. `out` may then hold
 * partial output.
 */
#ifndef VERBS_SHOW_H
#define VERBS_SHOW_H

#include "base/bytes.h"
#include "base/protocol/resp_json.h"
#include "base/protocol/resp_reply.h"
#include "base/status.h"

/* Output for a terminal has at most this many characters on a line. */
#define SHOW_WIDTH 100u

/*
 * Appends a table. An array of maps gives a header of field names and one line per map. A single
 * map gives one line per field. Values must be scalars or arrays of scalars. Null and "" are shown
 * as "-", and control characters and invalid UTF-8 as \xXX. For a terminal, headings are short,
 * sizes have units, and a wide table is divided. A single long cell is left to show_wrapped.
 */
MUST_CHECK enum status show_table(struct bytes reply, bool is_for_terminal, struct buf *out);
/* Appends whole lines, and wraps the long ones, except within a command in backquotes. */
void show_wrapped(struct bytes text, struct buf *out);

/* These read a scalar field of a map. They return -1 or no bytes if it is null or missing. */
int64_t show_number(struct bytes row, const char *name);
struct bytes show_text(struct bytes row, const char *name);

#endif
