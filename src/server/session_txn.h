/* These functions hand a connection's EXEC and WATCH to src/txn. They are private to src/server. */
#ifndef SERVER_SESSION_TXN_H
#define SERVER_SESSION_TXN_H

#include "server/session_multi.h"

/* Starts EXEC. The queued commands and watched keys move from the connection into r. */
enum session_multi_next session_exec_start(struct session_request *r);
/* Starts a WATCH of keys whose sizes add up to `bytes`. session_finish is called later. */
void session_watch_start(struct session_request *r,
                         const struct bytes *keys,
                         size_t count,
                         size_t bytes);

#endif
