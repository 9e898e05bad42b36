/* Tells whether the Host header of a request means this node (HTTP-2). */
#ifndef HTTP_HOSTS_H
#define HTTP_HOSTS_H

#include "env/env.h"

struct hosts {
    const char *own;    /* the name of the machine */
    const char *listed; /* the value of --http-hosts, or NULL */
};

/* Besides those names it admits IP addresses, localhost, and the names of the node's certificate.
 */
bool hosts_admit(const struct hosts *hosts, const struct env_conn *conn, const char *header);

#endif
