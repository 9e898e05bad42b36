/* This is the one place in which a tool reads an error reply. All others decide by its kind. */
#ifndef CLIENT_ERRORS_H
#define CLIENT_ERRORS_H

#include "base/protocol/resp_reply.h"

enum client_error {
    CLIENT_NO_ERROR,
    CLIENT_TRY_AGAIN,
    CLIENT_CLUSTER_DOWN,
    CLIENT_NOT_FORMED, /* The node is a founder that waits for the others. */
    CLIENT_NOT_JOINED,
    CLIENT_NO_ROOM, /* The node has refused the connection. */
    CLIENT_UNKNOWN_RESULT,
    CLIENT_CLOCK_AHEAD, /* That is the gateway's fault, so the next node may do better. */
    CLIENT_LOADING,
    CLIENT_REDIS_BUSY, /* A Redis runs a script, or is a replica that has lost its master. */
    CLIENT_NO_AUTH,
    CLIENT_WRONG_PASSWORD,
    CLIENT_NO_PERMISSION,
    CLIENT_NOT_EMPTY,
    CLIENT_LOADED,
    CLIENT_NO_SPACE,
    CLIENT_OUT_OF_MEMORY,
    CLIENT_OTHER_CODE,
    /* The kinds from here on blame the command itself, with ERR or EXECABORT. */
    CLIENT_BAD_COMMAND,
    CLIENT_SYNTAX, /* An older build says this of words that it does not know. */
    CLIENT_UNKNOWN_COMMAND,
    CLIENT_UNKNOWN_SUBCOMMAND,
    CLIENT_NEEDLESS_AUTH,
    CLIENT_NEEDS_TLS,
    CLIENT_LOAD_ENDED,
    CLIENT_IMPORT_OVER,
    CLIENT_ERROR_COUNT,
};

enum client_error client_error_of(const struct resp_value *reply);
enum client_error client_error_of_text(struct bytes text);
/* Returns true if a command that is safe to repeat may succeed soon, perhaps on another node. */
bool client_error_is_transient(enum client_error e);
/* Returns true if the node is no member yet, and so of as little use as one that is down. */
bool client_error_is_of_guest(enum client_error e);

#endif
