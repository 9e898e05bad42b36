/* Messages about bad command-line arguments and about failures, shared by all verbs. */
#ifndef VERBS_USAGE_H
#define VERBS_USAGE_H

#include "base/config/options.h"
#include "base/env/env.h"
#include "base/status.h"

/* Prints one line to stderr, as a log line if those are in JSON. */
void usage_say(enum env_level level, const char *format, ...) __attribute__((format(printf, 2, 3)));
#define usage_error(...) usage_say(ENV_LEVEL_ERROR, __VA_ARGS__)
#define usage_warn(...) usage_say(ENV_LEVEL_WARNING, __VA_ARGS__)

/* Prints the error and returns EXIT_USAGE. */
int usage_refuse(const struct error *error);
/* Returns EXIT_SUCCESS for OK. Otherwise it prints the error and returns EXIT_FAILURE. */
int usage_exit_status(enum status s, const struct error *error);

/* Warns that only the last value of a repeated option counts. Does nothing if option is NULL. */
void usage_note_repeated(const char *option);
/* Warns of each size that probably lacks its unit. */
void usage_note_small_sizes(const struct options_small_sizes *sizes);

#endif
