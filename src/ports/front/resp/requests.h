/* These are the parts of a connection that depend on its client speaking RESP. */
#ifndef FRONT_RESP_REQUESTS_H
#define FRONT_RESP_REQUESTS_H

#include "base/protocol/error_texts.h"
#include "ports/front/connection.h"

#define RESP_TOO_MANY_CLIENTS "-" ERROR_TOO_MANY_CLIENTS "\r\n"
#define RESP_NEEDS_TLS "-" ERROR_NEEDS_TLS "\r\n"

/* Offers the next request to a ready session. Returns false if no more can run in this turn. */
bool resp_take_next(struct connection *c);

#endif
