/* These functions look at the other ends of a series' rules, so their view must span all groups. */
#ifndef COMMAND_TIMESERIES_LINKS_H
#define COMMAND_TIMESERIES_LINKS_H

#include "command/timeseries/handle.h"

/* This is what the source of a series has queued for it. */
struct ts_inflow {
    struct ts_parcel parcel;
    struct buf bytes;
    bool has_rule; /* Otherwise the rule is void, and the parcel is what its source has left. */
};

/* Returns NULL if the series has no source, or that has nothing for it. A failure sticks in the
 * series. */
const struct ts_parcel *ts_inflow_open(struct ts_inflow *inflow,
                                       struct command_call *call,
                                       struct timeseries *s);
void ts_inflow_close(struct ts_inflow *inflow);
/*
 * Works like ts_handle_open for a read. If it may, it first stores what the source has queued, so
 * that no later command overlooks a bucket that has been shown (SERIES-2).
 */
void ts_open_caught_up(struct ts_handle *h, struct command_call *call, struct bytes key);
/* Gives the series what its source has queued, and drops its ends of void rules. */
void ts_settle_links(struct command_call *call, struct timeseries *s);

#endif
