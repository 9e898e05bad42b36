/* A query is a parsed command that reads samples, of one series or of all with some labels. */
#ifndef COMMAND_TIMESERIES_QUERY_H
#define COMMAND_TIMESERIES_QUERY_H

#include "command/timeseries/handle.h"

#define TS_FILTER_TIMES_MAX 128u

#define TS_RANGE_SYNTAX                                                                            \
    "from to [LATEST] [FILTER_BY_TS timestamp:int ...] [FILTER_BY_VALUE min:double max:double] "   \
    "[COUNT count:int] [ALIGN alignment] [AGGREGATION aggregator duration:int] [BUCKETTIMESTAMP "  \
    "stamp] [EMPTY]"
#define TS_RANGE_COMPLEXITY "O(log(N) + M) with N samples in the series, and M in the range"

/* These are the forms of the commands in the table. One without the first two reads no sample. */
enum ts_form {
    TS_FORM_RANGE = 1,
    TS_FORM_NEWEST = 2,
    TS_FORM_REVERSE = 4,
    TS_FORM_BY_LABELS = 8,
};

struct ts_words {
    const struct bytes *list;
    size_t count;
};

struct ts_query {
    unsigned form;
    struct ts_span span;
    bool is_latest; /* A destination also shows its open bucket. */
    uint64_t count; /* of the samples that are wanted of each series */
    double value_min;
    double value_max;
    uint64_t times[TS_FILTER_TIMES_MAX]; /* If there are any, only these pass. */
    size_t time_count;
    struct ts_bucketing bucketing; /* Its duration is 0 without AGGREGATION. */
    uint64_t bucket_halves;        /* A bucket is stamped so many half durations after its start. */
    bool fills_gaps;
    bool has_all_labels;
    struct ts_words selected;
    struct ts_words filters;
    const struct bytes *group_by; /* the name of a label, or NULL */
    enum ts_aggregator reducer;
};

/* Borrows the arguments, of which the first is the command's name. Returns NULL, or the error. */
const char *ts_query_parse(struct ts_query *q, unsigned form, struct ts_words args);

/* ---- labels.c -------------------------------------------------------------------------------- */

/* A filter says which values a label must have, or must not. No values stand for its absence. */
struct ts_filter {
    struct bytes name;
    struct bytes values; /* divided by commas */
    bool is_negated;
};

MUST_CHECK bool ts_filter_parse(struct bytes text, struct ts_filter *out_filter);
/* Takes the next value off filter.values. Returns false at their end. */
bool ts_filter_next(struct bytes *inout_values, struct bytes *out_value);
/* Returns no bytes if there is no label of that name. */
struct bytes ts_label_value(struct bytes labels, struct bytes name);
bool ts_labels_match(const struct ts_query *q, struct bytes labels, struct pages *work);

/* ---- range.c --------------------------------------------------------------------------------- */

#define TS_TOO_MANY_SAMPLES                                                                        \
    TS_ERROR("a reply may have at most 1048576 samples; add COUNT or AGGREGATION, or ask for "     \
             "less")

/*
 * Appends a struct ts_sample for each that the query wants. A destination gets the parcel of its
 * source first, which may be NULL. Returns false if there are too many.
 */
MUST_CHECK bool ts_query_run(const struct ts_query *q,
                             struct timeseries *s,
                             const struct ts_parcel *parcel,
                             struct buf *out);

/* ---- reply.c --------------------------------------------------------------------------------- */

struct ts_reply {
    struct buf *out;
    uint8_t resp;
    struct view *view; /* takes the work */
    bool is_stopped;   /* by the view */
};

/* The bytes have a struct ts_sample for each, and need not be aligned. */
void ts_write_samples(struct ts_reply *r, struct bytes samples);
/* Writes the only sample, or an empty array. */
void ts_write_newest(struct ts_reply *r, struct bytes samples);
void ts_write_labels(struct ts_reply *r, struct bytes labels);
/* Begins a map, which in RESP2 is an array with an array for each entry. */
void ts_write_pairs(struct ts_reply *r, size_t count);
/* No bytes stand for null. */
void ts_write_pair(struct ts_reply *r, struct bytes name, struct bytes value);

static inline struct ts_sample ts_sample_at(struct bytes samples, size_t i)
{
    struct ts_sample sample;
    memcpy(&sample, samples.data + i * sizeof sample, sizeof sample);
    return sample;
}

#endif
