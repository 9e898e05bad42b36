/* Applies a verb's arguments to its options, by its table. This header is private to
 * src/base/config. */
#ifndef CONFIG_PARSER_H
#define CONFIG_PARSER_H

#include "base/config/options_table.h"

#define PARSER_TIME_BYTES 16u

/* Whatever is wrong with options is INVALID. */
#define options_refuse(error, ...) error_set(error, STATUS_INVALID, __VA_ARGS__)

struct given {
    const char *value;
    const char *unit; /* empty unless it was a word of its own */
};

struct parser {
    const struct option *table;
    void *to;              /* the options struct to fill in */
    const char **out_word; /* the single positional argument; NULL if the verb takes none */
    const char *one_only;  /* what to say of a second one */
    struct options_paths *out_paths;     /* the positional arguments of a verb that takes files */
    const struct option *previous;       /* the last option that was taken */
    struct given given[OPTION_ROWS_MAX]; /* the last value given for each option */
    const char *repeated;                /* as in a command line */
};

/* Sets the defaults, then takes the arguments from left to right. */
MUST_CHECK enum status parser_run(struct parser *p, struct command_line *line);
void parser_set_defaults(struct parser *p);
/* Returns the first error but goes on behind it, because --log-format says how to print it. */
MUST_CHECK enum status parser_take_args(struct parser *p,
                                        int arg_count,
                                        char **args,
                                        struct error *error);
/* `unit` is NULL unless it has come as a word of its own. */
MUST_CHECK enum status parser_take_value(struct parser *p,
                                         const struct option *o,
                                         const char *value,
                                         const char *unit,
                                         struct error *error);
void parser_find_small_sizes(const struct parser *p, struct options_small_sizes *out);

bool parser_is_amount(const struct option *o);
bool parser_is_secret(const struct option *o);
const char *parser_show_time(uint32_t ms, char out_text[PARSER_TIME_BYTES]);

/* Returns true if --help stands where an option may. */
bool parser_wants_help(const struct option *table, bool takes_word, int arg_count, char **args);

/* Adds an address to the list of the option with this name, unless it is there already. */
MUST_CHECK enum status parser_add_address(const char *name,
                                          struct bytes address,
                                          struct address_list *list,
                                          struct error *error);

#endif
