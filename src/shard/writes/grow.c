/*
 * This file estimates how much commands may write beyond their own size, which bounds the work of
 * an entry and so of a turn (NEED-5). The leader estimates from its current state; the result only
 * decides which commands share an entry.
 */
#include "base/assert.h"
#include "base/level.h"
#include "model/keyspace/budget.h"
#include "model/keyspace/string/string.h"
#include "model/keyspace/type.h"
#include "shard/txn/internal.h"

/* A row that is not cached is charged so that this many of them fill an entry's budget. */
#define ENTRY_COLD_ROWS_MAX 8u

/* Returns the current size of a row, and of its pages if the command copies them. */
static uint64_t row_bytes(struct shard *s, const struct command *command, struct bytes row_key)
{
    struct blob *row = NULL;
    enum status status = store_get(s->store, row_key, &row);
    if (status == STATUS_NOT_CACHED) {
        return LIMIT_ENTRY_ROWS_BYTES / ENTRY_COLD_ROWS_MAX; /* The real size is unknown. */
    }
    struct object object;
    if (status != STATUS_OK || object_of_row(row, &object) != STATUS_OK) {
        return 0;
    }
    uint64_t pages = (command->flags & COMMAND_COPIES) != 0 ? object.extent.count : 0;
    return row->size +
           pages * (type_is_tree(object.type) ? STRING_PAGE_BYTES : type_page_bytes(object.type));
}

/* With pages, a change far out in a string writes only empty ones up to there. */
static uint64_t growth_bytes(const struct shard *s,
                             const struct command *command,
                             const struct bytes *args,
                             size_t arg_count)
{
    uint64_t bytes = command->growth_of != NULL ? command->growth_of(args, arg_count) : 0;
    bool is_sparse = s->state.level >= LEVEL_PAGES && (command->flags & COMMAND_REWRITES) != 0 &&
                     bytes > STRING_EDITED_FLAT_BYTES;
    return is_sparse
               ? STRING_EDITED_FLAT_BYTES + bytes / STRING_PAGE_BYTES * BUDGET_EMPTY_PAGE_BYTES
               : bytes;
}

static bool is_growing(const struct command *command)
{
    return command->growth_of != NULL || (command->flags & COMMAND_REWRITES) != 0;
}

/* Estimates the bytes written by one command for which is_growing holds. */
static uint64_t command_rows_bytes(struct shard *s,
                                   const struct shard_command *c,
                                   const struct bytes *args)
{
    size_t arg_count = (size_t)c->head.arg_count + 1;
    uint64_t total = growth_bytes(s, c->command, args, arg_count);
    for (size_t i = 0; i < command_key_count(c->command, args, arg_count); i++) {
        struct bytes key = args[command_key_at(c->command, args, arg_count, i)];
        total += row_bytes(s, c->command, shard_row_key(s, c->head.database, key));
    }
    return total;
}

/* Looks only at the headers of a validated body. */
static bool has_command(const struct txn_work *work, bool (*is_wanted)(const struct command *))
{
    struct entry_reader reader;
    struct entry_command c;
    entry_reader_of(work->body, &reader);
    for (uint32_t i = 0; i < work->command_count; i++) {
        enum status status = entry_skip(&reader, &c);
        ensure(status == STATUS_OK);
        if (is_wanted(command_by_id(c.id))) {
            return true;
        }
    }
    return false;
}

/*
 * A command in a transaction may rewrite rows that earlier commands created, so each growing
 * command is charged as much as the largest of all.
 */
static uint64_t work_rows_bytes(struct shard *s, const struct txn_work *work)
{
    uint64_t largest = 0;
    uint64_t count = 0;
    for (struct body b = body_of(work); body_next(s, &b);) {
        largest = MAX(largest, b.encoded.size);
        if (is_growing(b.c.command)) {
            uint64_t bytes = command_rows_bytes(s, &b.c, s->body_args.list);
            largest = MAX(largest, bytes);
            count++;
        }
    }
    return count * largest;
}

/* Only without a write set can OBJECT VERSION see a key that its transaction creates. */
static bool needs_write_set(const struct command *command)
{
    return is_growing(command) ||
           (command->level >= LEVEL_PAGES && command->id != COMMAND_ID_OBJECT_VERSION);
}

bool shard_work_grows(const struct txn_work *work)
{
    return has_command(work, needs_write_set);
}

/* Estimates the bytes written by the internal command in s->args. */
static uint64_t transact_rows_bytes(struct shard *s, const struct command *command)
{
    struct bytes kept = command->id == COMMAND_ID_TXNEXECUTE
                            ? sequenced_record_of(s, s->args.list[1]).work
                            : (struct bytes){0};
    if (command->argument == ARGUMENT_WORK || kept.size > 0) {
        struct txn_work work = shard_work_in(kept.size > 0 ? kept : s->args.list[1]);
        return kept.size + (has_command(&work, is_growing) ? work_rows_bytes(s, &work) : 0);
    }
    return command->id == COMMAND_ID_TXNCOMMIT ? shard_commit_bytes(s, s->args.list[1]) : 0;
}

uint64_t shard_rows_bytes(struct shard *s, const struct command *command, struct bytes write)
{
    if (command->handler != NULL && !is_growing(command)) {
        return 0;
    }
    struct shard_command c;
    shard_decode(s, write, &c);
    return command->handler == NULL ? transact_rows_bytes(s, command)
                                    : command_rows_bytes(s, &c, s->args.list);
}
