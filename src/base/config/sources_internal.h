/* What sources.c gathers and sources_report.c shows. */
#ifndef CONFIG_SOURCES_INTERNAL_H
#define CONFIG_SOURCES_INTERNAL_H

#include "base/config/directive.h"
#include "base/config/parser.h"
#include "base/config/sources.h"

/* They go from the weakest to the strongest. */
struct origin {
    enum source source;
    const char *name; /* of the file or variable */
    uint32_t line;    /* 0 if it has none */
};

struct note {
    bool is_error;
    struct origin origin;
    const char *text;
};

/* This is a setting of CONFIG that was given. */
struct preset {
    const char *name;
    const char *value;
    struct origin origin;
};

struct sources {
    struct sources_host host;
    struct options *options;
    struct parser parser;
    struct origin at;                       /* what is being read */
    struct origin origins[OPTION_ROWS_MAX]; /* by the rows of options_server_table */
    struct origin beaten[OPTION_ROWS_MAX];  /* a weaker source that has given the option too */
    bool is_bound;                          /* `listen` has come from `bind`, which has no ports. */
    uint32_t file_count;
    uint32_t error_count;
    uint32_t unsupported_count; /* errors about lines that are right for Redis, and set no option */
    struct buf guards;          /* of the lines that sources_guards.c has put off */
    struct buf notes;           /* of struct note */
    struct buf presets;         /* of struct preset */
    struct buf texts;           /* of pointers to all owned strings */
    struct buf scratch;
};

/* Finds an option of the server by its name without the dashes, or returns NULL. */
const struct option *sources_find_option(struct bytes name);
/* Returns a string that lasts as long as the sources. */
__attribute__((format(printf, 2, 3))) char *sources_keep(struct sources *s,
                                                         const char *format,
                                                         ...);

/* A note is about what is being read. */
void sources_add_note(struct sources *s, bool is_error, const char *text);
#define refuse(s, ...) sources_add_note((s), true, sources_keep((s), __VA_ARGS__))
#define warn(s, ...) sources_add_note((s), false, sources_keep((s), __VA_ARGS__))
void sources_refuse_unsupported(struct sources *s, const char *name, const char *reason);

/* Returns true, and keeps the line, if its meaning depends on lines that may still come. */
bool sources_put_off_guard(struct sources *s, const struct directive *d);
/* Judges those lines, when all sources are read. This may set the password. */
void sources_judge_guards(struct sources *s);

/* Returns the value, or with a warning the nearest one if only Redis takes it. */
const char *sources_nearest_value(struct sources *s, const struct option *o, const char *value);

static inline bool is(const char *text, const char *other)
{
    return text != NULL && strcmp(text, other) == 0;
}

#endif
