/* Wires the HTTP port of `server`: a listener, with or without TLS, the adapter and the site. */
#ifndef MAIN_HTTP_PORT_H
#define MAIN_HTTP_PORT_H

#include "base/config/options.h"
#include "program/main/siblings/server_site.h"

struct tls;

struct http_port {
    struct uv_env *env;
    const struct options *options;
    const struct sibling *sibling; /* NULL without a supervisor */
    /* private */
    struct server_site server;
    struct site site;
    struct buf names;
    struct mhd *mhd;
};

/* Implements node_options.open_ports for a struct http_port. Without --http it does nothing. */
MUST_CHECK enum status http_port_open(void *ctx,
                                      struct node *node,
                                      struct tls *tls,
                                      struct error *error);
/* Call it after the env is destroyed. */
void http_port_deinit(struct http_port *p);

#endif
