/*
 * Between nodes, the reason for a failure travels only as the code of a RESP error. This is the one
 * place in the gateway that reads such codes. All others decide by the kind.
 */
#ifndef GATEWAY_ROUTER_REPLY_KIND_H
#define GATEWAY_ROUTER_REPLY_KIND_H

#include "base/bytes.h"

enum reply_kind {
    REPLY_VALUE,   /* It is no error. */
    REPLY_UNKNOWN, /* The command may have been executed, or may still be. */
    REPLY_GARBLED, /* It is not RESP. Only a call finds that out. */
    /* The kinds from here on are refusals: the command has no effect, now or later (DUP-6). */
    REPLY_DROPPED,    /* There is no reply, because the client has gone. */
    REPLY_TRANSIENT,  /* The same command may succeed soon, as after an election. */
    REPLY_MOVED,      /* There is no reply, because the group has split; see ROUTER_MOVED. */
    REPLY_NO_SPACE,   /* The group's disks are full. */
    REPLY_OOM,        /* The data is above maxmemory. */
    REPLY_NO_SESSION, /* The session that was to own a lock has ended. */
    REPLY_FENCED,     /* The fencing token is stale. */
    REPLY_INVALID,    /* The command is wrong, or names a script that does not exist. */
    REPLY_OTHER_ERROR,
};

/* Looks up the code of a reply that is an error. */
enum reply_kind reply_kind_of_error(struct bytes reply);
/* Returns true for a group's two refusals for size, which are of the kind INVALID. */
bool reply_asks_for_large_plan(struct bytes reply);

static inline bool reply_is_error(struct bytes reply)
{
    return reply.size > 0 && reply.data[0] == '-';
}

static inline enum reply_kind reply_kind_of(struct bytes reply)
{
    if (reply_is_error(reply)) {
        return reply_kind_of_error(reply);
    }
    return reply.size > 0 ? REPLY_VALUE : REPLY_DROPPED;
}

#endif
