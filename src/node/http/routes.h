/* The paths that run a command. */
#ifndef HTTP_ROUTES_H
#define HTTP_ROUTES_H

#include <stdbool.h>

#define ROUTE_WORDS_MAX 2u

struct route {
    const char *path;
    const char *words[ROUTE_WORDS_MAX]; /* The command must change nothing. */
    const char *parameter;              /* If the query has it, its value is the last argument. */
    const char *keyword; /* It precedes that value. Without one, the parameter is required. */
    bool is_metrics;     /* Any other reply becomes JSON. */
    bool is_doctor;      /* A guest answers it too. */
    bool shows_keys;     /* The reply names keys, whatever the user's rights to them. */
};

/* Returns NULL if there is none. */
const struct route *route_find(const char *path);

#endif
