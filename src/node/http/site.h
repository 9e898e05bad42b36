/* A site answers the requests at a node's HTTP port. */
#ifndef HTTP_SITE_H
#define HTTP_SITE_H

#include "base/env/http.h"
#include "node/http/hosts.h"

struct node;

/* With these, the node that has got a request answers for its whole server (HTTP-6). */
struct site_siblings {
    /* These take this node's objection or NULL, and return that of the server. */
    const char *(*why_not_ready)(struct site_siblings *s, const char *own);
    const char *(*why_not_started)(struct site_siblings *s, const char *own);
    /* Returns NULL if all nodes of the server may stop together. */
    const char *(*why_needed)(struct site_siblings *s);
    /* The callee adds the others' metrics, and answers later unless the request is abandoned. */
    void (*scrape)(struct site_siblings *s, struct http_request *r, struct bytes own);
    void (*abandon)(struct site_siblings *s, struct http_request *r);
};

/* The owner fills this in, and lends all that it points to. */
struct site {
    struct http_handler handler; /* site_handler */
    struct env *env;
    struct node *node;
    struct site_siblings *siblings; /* NULL without a supervisor */
    const char *address;
    struct hosts hosts;
    bool waives_certificates; /* tls-auth-clients does not apply. */
};

extern const struct http_handler site_handler;

#endif
