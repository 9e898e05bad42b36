/* This module writes the text format of Prometheus, version 0.0.4. */
#ifndef METRICS_EXPOSITION_H
#define METRICS_EXPOSITION_H

#include "base/bytes.h"
#include "base/stat.h"

enum metric_type {
    METRIC_GAUGE,
    METRIC_COUNTER,
    METRIC_HISTOGRAM,
};

/* This is the unit of a value in the program. Prometheus gets all times in seconds. */
enum metric_unit {
    METRIC_PLAIN, /* a count, bytes or seconds */
    METRIC_MS,
    METRIC_US,
};

struct metric {
    const char *name;
    const char *help; /* one line, without a backslash */
    enum metric_type type;
    enum metric_unit unit;
};

struct exposition {
    /* private */
    struct buf *out;
    const struct metric *metric;
    struct buf labels; /* of the next series, each followed by a comma */
};

void exposition_init(struct exposition *e, struct buf *out);
void exposition_deinit(struct exposition *e);

/* Begins a metric, which is borrowed. All its series must follow before the next begins. */
void exposition_begin(struct exposition *e, const struct metric *metric);
/* These add a label to the next series. Different texts stay different, whatever their bytes. */
void exposition_label(struct exposition *e, const char *name, const char *text);
void exposition_label_number(struct exposition *e, const char *name, uint64_t number);
/* These write a series, and forget its labels. */
void exposition_value(struct exposition *e, uint64_t value);
void exposition_histogram(struct exposition *e, const struct stat_stage *durations);

#endif
