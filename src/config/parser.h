/* Applies a verb's arguments to its options, by its table. This header is private to src/config. */
#ifndef CONFIG_PARSER_H
#define CONFIG_PARSER_H

#include "config/options_table.h"

struct parser {
    const struct option *table;
    void *to;              /* the options struct to fill in */
    const char **out_word; /* the single positional argument; NULL if the verb takes none */
    const char *one_only;  /* what to say of a second one */
    const char *given[OPTION_ROWS_MAX]; /* the last value given for each option */
    const char *repeated;               /* see options_parse */
};

/* Sets the defaults, then takes the arguments from left to right. */
MUST_CHECK enum status parser_run(struct parser *p,
                                  int arg_count,
                                  char **args,
                                  struct error *error);

#endif
