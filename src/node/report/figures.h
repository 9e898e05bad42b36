/* This is the table of figures.def, from which both INFO and the metrics are written. */
#ifndef NODE_REPORT_FIGURES_H
#define NODE_REPORT_FIGURES_H

#include "base/metrics/exposition.h"
#include "node/report/readings.h"

/* This says when INFO has a section. */
enum figure_shown {
    SHOWN_BY_DEFAULT,
    SHOWN_IF_NAMED, /* or with "all" or "everything" */
    SHOWN_NEVER,
};

/* This says how INFO writes a value. */
enum figure_style {
    STYLE_INTEGER,
    STYLE_HUMAN,    /* bytes, and a second field in the form "1.48M" */
    STYLE_FRACTION, /* microseconds, as seconds with six decimals */
};

/* A row begins a section, or else has exactly one of `value`, `text` and `series`. */
struct figure {
    const char *section; /* the word by which INFO asks for it */
    const char *title;
    void (*read)(struct readings *r); /* may be NULL */
    enum figure_shown shown;
    enum figure_style style;
    const char *field;    /* of a value in INFO */
    struct metric metric; /* Its name is NULL if only INFO has the row. */
    uint64_t (*value)(const struct readings *r);
    void (*text)(const struct readings *r, struct buf *out); /* whole lines of INFO */
    void (*series)(const struct readings *r, struct exposition *e);
};

extern const struct figure figures[];
extern const size_t figure_count;

#endif
