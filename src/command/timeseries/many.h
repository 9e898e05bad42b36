/*
 * A query by labels takes *candidates* from the index, and has each of them read and judged by its
 * group, which answers with a *finding*. The reply is made of all findings in the order of their
 * keys. Outside a transaction a routine does this (gateway/timeseries).
 */
#ifndef COMMAND_TIMESERIES_MANY_H
#define COMMAND_TIMESERIES_MANY_H

#include "command/timeseries/query.h"

#define TS_TOO_MANY_SERIES                                                                         \
    TS_ERROR("a query may match at most 100000 series; add a filter of the form label=value")

#define TS_FINDINGS_TOO_LARGE TS_ERROR("the results are too large; ask for fewer series or samples")

/* A finding begins with one of these numbers. It has no bytes at all if the key does not match. */
enum ts_finding_kind {
    TS_FINDING_MATCH,        /* The sized labels follow, and then the samples. */
    TS_FINDING_NEEDS_SOURCE, /* The rule's id, `delivered`, `serial` and the source follow. */
    TS_FINDING_DEFERRED,     /* The answer is large already, so the key must be asked for again. */
};

/* This collects the findings of a query. */
struct ts_findings {
    const struct ts_query *query;
    const struct command *command;
    struct bytes rights;
    uint64_t bytes_max;
    struct omap matches; /* key → its finding */
};

/* These two return NULL, or the error. The first takes a match, or no bytes. */
const char *ts_findings_add(struct ts_findings *f, struct bytes key, struct bytes finding);
const char *ts_findings_write(const struct ts_findings *f, struct ts_reply *r);

#endif
