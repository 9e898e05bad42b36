#include "command/fence.h"

#include <inttypes.h>

#include "base/codec.h"
#include "base/level.h"
#include "command/command.h"

/* The marks of a key are one object: the number of a database and a token, for each that has one.
 */
#define MARK_BYTES (1u + sizeof(uint64_t))

static enum command_result fence_run(struct command_call *call);
static enum command_result fence_min_run(struct command_call *call);

const struct command command_table_fence[] = {
    {
        .name = "fence",
        .handler = fence_run,
        .id = COMMAND_ID_FENCE,
        ONE_SHARD_COMMAND(SECTION_LOCKS),
        .level = LEVEL_LOCKS,
        .arity = 3,
        .syntax = "name:key token:int",
        .flags = COMMAND_READ | COMMAND_GUARDS,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO", .database = DATABASE_HOLDERS},
        .since = "7.0.0",
        .complexity = "O(M) where M is the number of holders",
        .summary = "Let a transaction or script take effect only if a token holds its lock",
        .also_in = CATEGORY_TRANSACTION,
    },
    {
        .name = "fencemin",
        .handler = fence_min_run,
        .id = COMMAND_ID_FENCEMIN,
        ONE_SHARD_COMMAND(SECTION_LOCKS),
        .level = LEVEL_LOCKS,
        .arity = 3,
        .syntax = "key <token:int | FORGET>",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_GUARDS,
        .keys =
            {.first = 1, .last = 1, .step = 1, .access = "RW update", .database = DATABASE_MARKS},
        .since = "7.0.0",
        .complexity = "O(1)",
        .summary = "Let a transaction or script take effect only if a key has seen no higher token",
        .also_in = CATEGORY_TRANSACTION,
    },
    {.name = NULL},
};

bool fence_token_read(struct bytes text, uint64_t *out_token)
{
    int64_t number = -1;
    bool is_good = bytes_to_i64(text, &number) && number >= 0;
    *out_token = (uint64_t)number;
    return is_good;
}

/* Reads the value of the command's key, which is empty if there is none. False means NOT_CACHED. */
static bool read_value(struct command_call *call, struct bytes *out_value)
{
    struct object object;
    view_select(call->view, call->command->keys.database);
    enum status status = view_get(call->view, call->args[1], &object);
    *out_value = status == STATUS_OK ? object.value : (struct bytes){0};
    return status != STATUS_NOT_CACHED;
}

static enum command_result fence_run(struct command_call *call)
{
    uint64_t token = 0;
    struct bytes tokens;
    if (!fence_token_read(call->args[2], &token)) {
        return command_fail(call, FENCE_BAD_TOKEN);
    }
    if (!read_value(call, &tokens) || !view_spend(call->view, tokens.size / sizeof token)) {
        return COMMAND_NOT_CACHED;
    }
    for (struct decoder d = decoder_of(tokens); d.rest.size >= sizeof token;) {
        if (decode_u64(&d) == token) {
            return command_ok(call);
        }
    }
    return command_failf(call,
                         "FENCED token %" PRIu64 " does not hold the lock; nothing was executed",
                         token);
}

static enum status put_marks(struct command_call *call, const uint64_t marks[LIMIT_DATABASES])
{
    uint8_t value[LIMIT_DATABASES * MARK_BYTES];
    struct encoder e = encoder_of(value, sizeof value);
    for (uint8_t database = 0; database < LIMIT_DATABASES; database++) {
        if (marks[database] > 0) {
            encode_u8(&e, database);
            encode_u64(&e, marks[database]);
        }
    }
    size_t size = sizeof value - e.room;
    struct object object = {.type = OBJECT_TYPE_STRING, .value = bytes_of(value, size)};
    return size > 0 ? view_put(call->view, call->args[1], &object)
                    : view_delete(call->view, call->args[1]);
}

static enum command_result fence_min_run(struct command_call *call)
{
    uint64_t marks[LIMIT_DATABASES] = {0};
    uint64_t token = 0;
    struct bytes value;
    bool forgets = bytes_equal_nocase(call->args[2], "forget");
    if (!forgets && !fence_token_read(call->args[2], &token)) {
        return command_fail(call, FENCE_BAD_TOKEN);
    }
    if (!read_value(call, &value)) {
        return COMMAND_NOT_CACHED;
    }
    for (struct decoder d = decoder_of(value); d.rest.size >= MARK_BYTES;) {
        uint8_t database = decode_u8(&d);
        marks[database % LIMIT_DATABASES] = decode_u64(&d);
    }
    uint64_t highest = marks[call->database];
    if (token < highest && !forgets) {
        return command_failf(call,
                             "FENCED token %" PRIu64 " is below %" PRIu64
                             ", which the key has seen; nothing was executed",
                             token,
                             highest);
    }
    marks[call->database] = token;
    if (token != highest && put_marks(call, marks) == STATUS_NOT_CACHED) {
        return COMMAND_NOT_CACHED;
    }
    return command_ok(call);
}
