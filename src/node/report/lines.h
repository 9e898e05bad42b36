/* These functions write the rows of figures.def that have any number of lines in INFO. */
#ifndef NODE_REPORT_LINES_H
#define NODE_REPORT_LINES_H

#include "node/report/readings.h"

void lines_commands(const struct readings *r, struct buf *out);
void lines_latencies(const struct readings *r, struct buf *out);
void lines_stages(const struct readings *r, struct buf *out);
void lines_holds(const struct readings *r, struct buf *out);
void lines_modules(const struct readings *r, struct buf *out);
void lines_errors(const struct readings *r, struct buf *out);
void lines_source(const struct readings *r, struct buf *out);
void lines_loading_id(const struct readings *r, struct buf *out);
void lines_keyspace(const struct readings *r, struct buf *out);

#endif
