/* The table of the FT commands, which routines of the gateway carry out (gateway/search). */
#include "command/search.h"

#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/command.h"
#include "model/query/arguments.h"

#define SEARCH_COMMAND(job)                                                                        \
    .preparation = (job), .level = LEVEL_SEARCH, .section = SECTION_SEARCH, .since = "8.0.0"
#define READS                                                                                      \
    .handler = command_run_by_index, .policy = COMMAND_BY_INDEX,                                   \
    .flags = COMMAND_PREPARED | COMMAND_READ
/* The definitions are in the metadata group, which takes part in no transaction. */
#define DEFINES                                                                                    \
    .handler = command_reply_prepared,                                                             \
    .flags = COMMAND_PREPARED | COMMAND_NO_SCRIPT | COMMAND_NO_MULTI | COMMAND_WRITE

const struct command command_table_search[] = {
    {
        .name = "ft.create",
        SEARCH_COMMAND(PREPARE_INDEX_CREATE),
        .arity = -4,
        .syntax = "index [ON type] [PREFIX count:int prefix ...] [LANGUAGE language] [STOPWORDS "
                  "count:int word ...] SCHEMA field ...",
        DEFINES,
        .complexity = "O(N) in the background, where N is the number of keys",
        .summary = "Create an index of hashes or JSON documents",
    },
    {
        .name = "ft.search",
        SEARCH_COMMAND(PREPARE_SEARCH),
        .arity = -3,
        .syntax =
            "index query [NOCONTENT] [VERBATIM] [RETURN count:int field ...] [SORTBY name [ASC | "
            "DESC]] "
            "[LIMIT offset:int num:int] [PARAMS nargs:int <param value> ...] [DIALECT dialect:int]",
        READS,
        .complexity = "O(N) where N is the number of documents that match the rarest clause",
        .summary = "Find documents by tag, number, word, place or vector",
    },
    {
        .name = "ft.info",
        SEARCH_COMMAND(PREPARE_INDEX_INFO),
        .arity = 2,
        .syntax = "index",
        READS,
        .complexity = "O(1)",
        .summary = "Describe an index, and how far it is built",
    },
    {
        .name = "ft.dropindex",
        SEARCH_COMMAND(PREPARE_INDEX_DROP),
        .arity = -2,
        .arity_max = 3,
        .syntax = "index [DD]",
        DEFINES,
        .also_in = CATEGORY_DANGEROUS,
        .complexity = "O(1), or with DD O(N) where N is the number of documents",
        .summary = "Remove an index, and with DD its documents",
    },
    {
        .name = "ft._list",
        SEARCH_COMMAND(PREPARE_INDEX_LIST),
        .arity = 1,
        READS,
        .complexity = "O(N) where N is the number of indexes",
        .summary = "List the names of all indexes",
    },
    {
        .name = "deltyped",
        .handler = search_delete_typed,
        .id = COMMAND_ID_DELTYPED,
        ONE_SHARD_COMMAND(SECTION_GENERIC),
        .level = LEVEL_SEARCH,
        .arity = -3,
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_INTERNAL,
        .keys = {.first = 2, .last = -1, .step = 1, .access = "RM delete"},
        .since = "8.0.0",
        .is_forwarded = true,
        .summary = "Delete those keys that have a type",
    },
    {
        .name = "lastflush",
        .handler = search_last_flush,
        .id = COMMAND_ID_LASTFLUSH,
        .semantics = 1,
        .policy = COMMAND_ALL_GROUPS,
        .merge = COMMAND_MERGE_SUM,
        .section = SECTION_SERVER,
        .level = LEVEL_SEARCH,
        .arity = 1,
        .flags = COMMAND_READ | COMMAND_INTERNAL,
        .since = "8.0.0",
        .is_forwarded = true,
        .summary = "Return the flush epoch of the database in one group",
    },
    {
        .name = "undefine",
        .handler = search_undefine,
        .id = COMMAND_ID_UNDEFINE,
        ONE_SHARD_COMMAND(SECTION_HASH),
        .type = OBJECT_TYPE_HASH,
        .level = LEVEL_SEARCH,
        .arity = 4,
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_INTERNAL,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW delete"},
        .since = "8.0.0",
        .summary = "Remove the definition of an index, unless it has been replaced",
    },
    {.name = NULL},
};

const struct command command_flush_indexes = {.name = "flush", .preparation = PREPARE_INDEX_FLUSH};

void search_write_unknown(struct buf *reply, const struct command *command, struct bytes name)
{
    if (command->preparation == PREPARE_SEARCH) {
        resp_write_errorf(reply, "ERR %.*s: no such index", SEARCH_QUOTE(name));
    } else {
        resp_write_error(reply, SEARCH_UNKNOWN_INDEX);
    }
}
