/* A site answers the requests at a node's HTTP port. */
#ifndef HTTP_SITE_H
#define HTTP_SITE_H

#include "env/http.h"
#include "http/hosts.h"

struct node;

/* The owner fills this in, and lends all that it points to. */
struct site {
    struct http_handler handler; /* site_handler */
    struct node *node;
    const char *address;
    struct hosts hosts;
    bool waives_certificates; /* tls-auth-clients does not apply. */
};

extern const struct http_handler site_handler;

#endif
