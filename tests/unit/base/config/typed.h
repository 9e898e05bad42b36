/* Hands words to the parsers as the program does. */
#ifndef TESTS_UNIT_CONFIG_TYPED_H
#define TESTS_UNIT_CONFIG_TYPED_H

#include "base/config/sources.h"

static struct command_line typed;

static inline struct command_line *type(int count, char **args)
{
    typed = (struct command_line){.count = count, .args = args};
    return &typed;
}

static inline void keep_error(bool is_error, const char *text)
{
    if (is_error) {
        (void)error_set(&typed.error, STATUS_INVALID, "%s", text);
    }
}

/* Without a file and variables, the options borrow only from the arguments. */
static inline enum status parse_server(struct command_line *line, struct options *out)
{
    char *no_variables[] = {NULL};
    struct sources_host host = {.variables = no_variables};
    struct sources *s = sources_read(&host, line->count, line->args, out);
    sources_each_note(s, keep_error);
    sources_destroy(s);
    return line->error.code;
}

#endif
