/* This service carries out the queries by labels, and moves the buckets of rules. */
#ifndef GATEWAY_TIMESERIES_TIMESERIES_H
#define GATEWAY_TIMESERIES_TIMESERIES_H

#include "gateway/search/search.h"
#include "model/keyspace/timeseries/outbox.h"

/* The owner sets the first two fields. */
struct gateway_timeseries {
    struct routines *routines;
    struct ts_outbox *outbox;
    bool has_courier;
    bool has_retrier;
};

extern const struct service timeseries_service;

/* Call it in each turn of a running node. */
void timeseries_flush(struct gateway_timeseries *g);

#endif
