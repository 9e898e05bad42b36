/*
 * Internal commands that the shard runs itself, without a handler. Most are sent by a transaction's
 * coordinator to its groups (docs/transactions.md). Each of those has one argument, encoded by
 * format/txn_message.h. It contains the keys, so there is no key spec. A leader proposes LEVEL,
 * CHORE, BAND, SPLIT and SCRIPTED by itself. The last three carry the requests of lock/request.h.
 */
#include "base/level.h"
#include "command/command.h"

#define ROW(text, number, lowest, flag, kind)                                                      \
    .name = text, .id = number, .semantics = 1, .level = lowest, .argument = kind, .arity = 2,     \
    .flags = (flag) | COMMAND_INTERNAL, .policy = COMMAND_ONE_SHARD, .since = "1.0.0"

const struct command command_table_transact[] = {
    {ROW("exec1", COMMAND_ID_EXEC, LEVEL_FIRST, COMMAND_WRITE, ARGUMENT_WORK),
     .traits = TRAITS_ORDINARY,
     .summary = "Run a transaction of one group"},
    {ROW("execread", COMMAND_ID_EXECREAD, LEVEL_FIRST, COMMAND_READ, ARGUMENT_WORK),
     .summary = "Run the reads of a transaction, with the versions of what they read"},
    {ROW("versions", COMMAND_ID_VERSIONS, LEVEL_FIRST, COMMAND_READ, ARGUMENT_KEYS),
     .summary = "Tell the versions of keys"},
    {ROW("rows", COMMAND_ID_ROWS, LEVEL_FIRST, COMMAND_READ, ARGUMENT_KEYS),
     .summary = "Tell keys as they are, with versions"},
    {ROW("txnprepare", COMMAND_ID_TXNPREPARE, LEVEL_FIRST, COMMAND_WRITE, ARGUMENT_WORK),
     .traits = TRAIT_NEEDS_SPACE,
     .summary = "Vote on a transaction"},
    {ROW("txncheck", COMMAND_ID_TXNCHECK, LEVEL_FIRST, COMMAND_WRITE, ARGUMENT_TXN),
     .traits = TRAIT_ANY_RANGE,
     .summary = "Tell the vote; no, if there is none"},
    {ROW("txncommit", COMMAND_ID_TXNCOMMIT, LEVEL_FIRST, COMMAND_WRITE, ARGUMENT_TXN),
     .traits = TRAIT_ANY_RANGE,
     .summary = "Do what was prepared"},
    {ROW("txnabort", COMMAND_ID_TXNABORT, LEVEL_FIRST, COMMAND_WRITE, ARGUMENT_TXN),
     .traits = TRAIT_ANY_RANGE,
     .summary = "Forget what was prepared"},
    {ROW("txnmark", COMMAND_ID_TXNMARK, LEVEL_FIRST, COMMAND_WRITE, ARGUMENT_WATERMARK),
     .traits = TRAIT_ANY_RANGE,
     .summary = "Drop records that are over everywhere"},
    /* The metadata group has no transactions, but it has client sessions to close. */
    {ROW("txnclose", COMMAND_ID_TXNCLOSE, LEVEL_FIRST, COMMAND_WRITE, ARGUMENT_DEAD_START),
     .traits = TRAIT_IN_GROUP_0,
     .summary = "Give no first yes to the dead"},
    {ROW("txnend", COMMAND_ID_TXNEND, LEVEL_FIRST, COMMAND_WRITE, ARGUMENT_DEAD_START),
     .traits = TRAIT_ANY_RANGE,
     .summary = "Forget dead incarnations"},
    /* Without space, the PREPARE that follows would be refused. */
    {ROW("txnreserve", COMMAND_ID_TXNRESERVE, LEVEL_PAGES, COMMAND_WRITE, ARGUMENT_KEYS),
     .traits = TRAIT_NEEDS_SPACE | TRAIT_QUEUES,
     .summary = "Reserve keys"},
    {ROW("txnread", COMMAND_ID_TXNREAD, LEVEL_LARGE, COMMAND_READ, ARGUMENT_LOOK),
     .summary = "Read under a lock"},
    {ROW("level", COMMAND_ID_LEVEL, LEVEL_DELETIONS, COMMAND_WRITE, ARGUMENT_LEVEL),
     .traits = TRAIT_ANY_RANGE,
     .summary = "Raise the level"},
    {ROW("chore", COMMAND_ID_CHORE, LEVEL_PAGES, COMMAND_WRITE, ARGUMENT_CHORE),
     .traits = TRAIT_ANY_RANGE,
     .summary = "Remove or move pages"},
    {ROW("band", COMMAND_ID_BAND, LEVEL_PAGES, COMMAND_WRITE, ARGUMENT_BAND),
     .traits = TRAIT_ANY_RANGE,
     .summary = "Sort keys into bands"},
    {ROW("split", COMMAND_ID_SPLIT, LEVEL_SPLITS, COMMAND_WRITE, ARGUMENT_SPLIT),
     .traits = TRAIT_ANY_RANGE,
     .summary = "Give the upper slots to a new group"},
    {ROW("scriptrun", COMMAND_ID_SCRIPTRUN, LEVEL_SCRIPTS, COMMAND_WRITE, ARGUMENT_SCRIPTS),
     .summary = "Run scripts"},
    {ROW("scripted", COMMAND_ID_SCRIPTED, LEVEL_SCRIPTS, COMMAND_WRITE, ARGUMENT_OUTCOMES),
     .summary = "Replay writes"},
    {ROW("locktake", COMMAND_ID_LOCKTAKE, LEVEL_LOCKS, COMMAND_WRITE, ARGUMENT_LOCKS),
     .traits = TRAITS_ORDINARY,
     .summary = "Take named locks"},
    {ROW("lockfree",
         COMMAND_ID_LOCKFREE,
         LEVEL_LOCKS,
         COMMAND_WRITE | COMMAND_FREES,
         ARGUMENT_LOCKS),
     .traits = TRAITS_ORDINARY,
     .summary = "Free named locks"},
    {ROW("lockread", COMMAND_ID_LOCKREAD, LEVEL_LOCKS, COMMAND_READ, ARGUMENT_LOCKS),
     .summary = "Renew or show them"},
    {.name = NULL},
};
