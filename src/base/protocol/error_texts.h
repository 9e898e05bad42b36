/*
 * These errors have no code of their own, yet tools act on them (client/errors.h). Released nodes
 * and Redis send them too, so their words are part of the protocol and must not change.
 */
#ifndef PROTOCOL_ERROR_TEXTS_H
#define PROTOCOL_ERROR_TEXTS_H

#define ERROR_SYNTAX "ERR syntax error"
#define ERROR_CLOCK_AHEAD "ERR the clock of the node this client talks to is ahead of the others'"
#define ERROR_NEEDS_TLS "ERR this port requires TLS"
#define ERROR_TOO_MANY_CLIENTS "ERR max number of clients reached"
/* Details follow these. */
#define ERROR_NOT_FORMED "CLUSTERDOWN not formed yet: "
#define ERROR_NOT_JOINED "CLUSTERDOWN not joined yet: "
#define ERROR_EXEC_ABORTED "EXECABORT Transaction discarded because of: "
#define ERROR_UNKNOWN_COMMAND "ERR unknown command"
#define ERROR_UNKNOWN_SUBCOMMAND "ERR unknown subcommand"
#define ERROR_SCRIPT_TIME "ERR the script ran for more than"
#define ERROR_SCRIPT_KILLED "ERR Script killed by user"
#define ERROR_NEEDLESS_AUTH "ERR AUTH"
/* This stands between the cause of a CLUSTERDOWN and what follows from it. */
#define ERROR_CONSEQUENCE ", so "
/* After these two, a coordinator gives its transaction a large plan (PIECE-7). */
#define ERROR_ROWS_TOO_LARGE                                                                       \
    "ERR the values that the transaction reads are too large: over several groups, at most %u "    \
    "bytes from each"
#define ERROR_VOTE_TOO_LARGE                                                                       \
    "ERR the transaction is too large: in one group it may write at most %u bytes, and until it "  \
    "is decided keep at most %u bytes of keys, values and replies; nothing was executed"

#endif
