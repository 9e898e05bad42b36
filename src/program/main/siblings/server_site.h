/* This lets any sibling answer the probes and /metrics for its whole server. */
#ifndef MAIN_SIBLINGS_SERVER_SITE_H
#define MAIN_SIBLINGS_SERVER_SITE_H

#include "node/http/site.h"
#include "program/main/siblings/sibling.h"

struct scrape {
    struct http_request *request;
    uint64_t ticket;
    uint64_t until_ms;
};

struct server_site {
    struct site_siblings hooks; /* must be first */
    /* private */
    const struct sibling *sibling;
    struct env *env;
    struct node *node;
    struct env_timer timer;
    struct scrape scrapes[LIMIT_HTTP_CONNECTIONS]; /* oldest first */
    uint32_t scrape_count;
};

/* The supervisor calls this before it starts any node. */
void server_site_share(struct board *board, uint32_t siblings);
/* It works for as long as the env's loop runs, and owns no memory. */
void server_site_init(struct server_site *s,
                      const struct sibling *sibling,
                      struct env *env,
                      struct node *node);

#endif
