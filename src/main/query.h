/*
 * `dougong status`, `nodes`, `groups`, `transactions` and `locate KEY` print one node's knowledge
 * of its cluster.
 */
#ifndef MAIN_QUERY_H
#define MAIN_QUERY_H

#include <stdbool.h>

struct query {
    const char *verb;
    const char *subcommand; /* the DOUGONG subcommand to send */
    bool needs_key;
};

/* Takes the arguments after the verb, and returns the exit status. */
int query_run(const struct query *query, int arg_count, char **args);

#endif
