/*
 * Internal commands that the shard runs itself, without a handler. Most are sent by a transaction's
 * coordinator to its groups (docs/transactions.md). Each of those has one argument, encoded by
 * format/txn_message.h. It contains the keys, so there is no key spec. A leader proposes LEVEL,
 * CHORE, BAND and SCRIPTED by itself. The last three carry the requests of lock/request.h.
 */
#include "base/level.h"
#include "command/command.h"

#define TRANSACT_SINCE(lowest, text, number, flag, what)                                           \
    {                                                                                              \
        .name = text, .id = number, .semantics = 1, .level = lowest, .arity = 2,                   \
        .flags = (flag) | COMMAND_INTERNAL, .policy = COMMAND_ONE_SHARD, .since = "1.0.0",         \
        .summary = what,                                                                           \
    }
#define TRANSACT(...) TRANSACT_SINCE(LEVEL_FIRST, __VA_ARGS__)

const struct command command_table_transact[] = {
    TRANSACT("exec1", COMMAND_ID_EXEC, COMMAND_WRITE, "Run a transaction of one group"),
    TRANSACT("execread",
             COMMAND_ID_EXECREAD,
             COMMAND_READ,
             "Run the reads of a transaction, with the versions of what they read"),
    TRANSACT("versions", COMMAND_ID_VERSIONS, COMMAND_READ, "Tell the versions of keys"),
    TRANSACT("rows", COMMAND_ID_ROWS, COMMAND_READ, "Tell keys as they are, with versions"),
    TRANSACT("txnprepare", COMMAND_ID_TXNPREPARE, COMMAND_WRITE, "Vote on a transaction"),
    TRANSACT("txncheck", COMMAND_ID_TXNCHECK, COMMAND_WRITE, "Tell the vote; no, if there is none"),
    TRANSACT("txncommit", COMMAND_ID_TXNCOMMIT, COMMAND_WRITE, "Do what was prepared"),
    TRANSACT("txnabort", COMMAND_ID_TXNABORT, COMMAND_WRITE, "Forget what was prepared"),
    TRANSACT("txnmark", COMMAND_ID_TXNMARK, COMMAND_WRITE, "Drop records that are over everywhere"),
    TRANSACT("txnclose", COMMAND_ID_TXNCLOSE, COMMAND_WRITE, "Give no first yes to the dead"),
    TRANSACT("txnend", COMMAND_ID_TXNEND, COMMAND_WRITE, "Forget dead incarnations"),
    TRANSACT_SINCE(LEVEL_PAGES, "txnreserve", COMMAND_ID_TXNRESERVE, COMMAND_WRITE, "Reserve keys"),
    TRANSACT_SINCE(LEVEL_LARGE, "txnread", COMMAND_ID_TXNREAD, COMMAND_READ, "Read under a lock"),
    TRANSACT_SINCE(LEVEL_DELETIONS, "level", COMMAND_ID_LEVEL, COMMAND_WRITE, "Raise the level"),
    TRANSACT_SINCE(LEVEL_PAGES, "chore", COMMAND_ID_CHORE, COMMAND_WRITE, "Remove or move pages"),
    TRANSACT_SINCE(LEVEL_PAGES, "band", COMMAND_ID_BAND, COMMAND_WRITE, "Sort keys into bands"),
    TRANSACT_SINCE(LEVEL_SCRIPTS, "scriptrun", COMMAND_ID_SCRIPTRUN, COMMAND_WRITE, "Run scripts"),
    TRANSACT_SINCE(LEVEL_SCRIPTS, "scripted", COMMAND_ID_SCRIPTED, COMMAND_WRITE, "Replay writes"),
    TRANSACT_SINCE(LEVEL_LOCKS, "locktake", COMMAND_ID_LOCKTAKE, COMMAND_WRITE, "Take named locks"),
    TRANSACT_SINCE(LEVEL_LOCKS,
                   "lockfree",
                   COMMAND_ID_LOCKFREE,
                   COMMAND_WRITE | COMMAND_FREES,
                   "Free named locks"),
    TRANSACT_SINCE(LEVEL_LOCKS,
                   "lockread",
                   COMMAND_ID_LOCKREAD,
                   COMMAND_READ,
                   "Renew or show them"),
    {.name = NULL},
};
