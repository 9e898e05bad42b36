/*
 * These functions write the rows of figures.def that have any number of series. The values of each
 * label come from a bounded set: commands, stages, groups, nodes, databases, or words of errors.
 */
#ifndef NODE_REPORT_SERIES_H
#define NODE_REPORT_SERIES_H

#include "base/metrics/exposition.h"
#include "node/report/readings.h"

void series_identity(const struct readings *r, struct exposition *e);
void series_backup(const struct readings *r, struct exposition *e);
void series_certificate(const struct readings *r, struct exposition *e);
void series_stages(const struct readings *r, struct exposition *e);
void series_holds(const struct readings *r, struct exposition *e);
void series_calls(const struct readings *r, struct exposition *e);
void series_failures(const struct readings *r, struct exposition *e);
void series_rejections(const struct readings *r, struct exposition *e);
void series_latencies(const struct readings *r, struct exposition *e);
void series_errors(const struct readings *r, struct exposition *e);
void series_keys(const struct readings *r, struct exposition *e);
void series_expiring(const struct readings *r, struct exposition *e);
void series_lags(const struct readings *r, struct exposition *e);
void series_lag_times(const struct readings *r, struct exposition *e);
void series_moves(const struct readings *r, struct exposition *e);
void series_connected(const struct readings *r, struct exposition *e);
void series_round_trips(const struct readings *r, struct exposition *e);
void series_full_links(const struct readings *r, struct exposition *e);
void series_stalled(const struct readings *r, struct exposition *e);

#endif
