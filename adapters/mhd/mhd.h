/* Speaks HTTP with libmicrohttpd, on the loop, over connections of the env or of its TLS filter. */
#ifndef MHD_MHD_H
#define MHD_MHD_H

#include "base/env/http.h"

/* These are its socket, a socket pair, and another socket that shakes hands or closes meanwhile. */
#define MHD_FILES_PER_CONNECTION 4u

struct mhd;

/* So many file descriptors must have been set aside for it. The handler is borrowed. */
struct mhd *mhd_create(struct env *env, struct http_handler *handler, unsigned files);
/* Returns what to pass to env_listen or tls_listen. */
struct env_listener *mhd_listener(struct mhd *m);
/* Call it after the env's last callback. It calls neither env nor handler, and accepts NULL. */
void mhd_destroy(struct mhd *m);

#endif
