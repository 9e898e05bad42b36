/* These functions hand a connection's EXEC and WATCH to src/gateway/txn. They are private to
 * src/gateway/session. */
#ifndef GATEWAY_SESSION_EXEC_H
#define GATEWAY_SESSION_EXEC_H

#include "gateway/session/multi.h"

/* Starts EXEC. The queued commands and watched keys move from the connection into r. */
enum session_multi_next session_exec_start(struct session_request *r);
/* Starts a WATCH of keys whose sizes add up to `bytes`. session_finish is called later. */
void session_watch_start(struct session_request *r,
                         const struct bytes *keys,
                         size_t count,
                         size_t bytes);

#endif
