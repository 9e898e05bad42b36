/* Tells whether the Host header of a request means this node (HTTP-2). */
#ifndef HTTP_HOSTS_H
#define HTTP_HOSTS_H

#include "base/config/address.h"
#include "base/env/env.h"

struct hosts {
    const char *own;    /* the node's names, with commas between them */
    const char *listed; /* the value of --http-hosts, or NULL */
};

/* Takes the port and a last dot away. Returns false if what is left is no host. */
bool hosts_read_name(const char *header, char out_name[ADDRESS_BYTES]);
/* Besides those names it admits IP addresses, localhost, and the names of the node's certificate.
 */
bool hosts_admit(const struct hosts *hosts, const struct env_conn *conn, const char *header);

#endif
