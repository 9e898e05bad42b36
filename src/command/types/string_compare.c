/* DIGEST, and the deletions that depend on a value: DELEX of Redis and DELIFEQ of Valkey. */
#include "command/types/string_compare.h"

#include <inttypes.h>
#include <stdio.h>

/* The state of a hash is on the stack, so its layout must not depend on a shared library. */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/types/string_access.h"

#define DIGEST_DIGITS 16u

static enum command_result digest_run(struct command_call *call);
static enum command_result delex_run(struct command_call *call);
static enum command_result delifeq_run(struct command_call *call);

const struct command command_table_string_compare[] = {
    {
        .name = "digest",
        .handler = digest_run,
        .id = COMMAND_ID_DIGEST,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .level = LEVEL_REDIS_8,
        .arity = 2,
        .syntax = "key",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "8.4.0",
        .complexity = "O(N) where N is the length of the string.",
        .summary = "Get the XXH3 hash of a string",
    },
    {
        .name = "delex",
        .handler = delex_run,
        .id = COMMAND_ID_DELEX,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .level = LEVEL_REDIS_8,
        .arity = -2,
        .syntax = "key [IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest "
                  "| IFDNE ifdne-digest]",
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW delete variable_flags"},
        .since = "8.4.0",
        .complexity = "O(N) where N is the length of the string that is compared.",
        .summary = "Delete a key, depending on its value or its digest",
    },
    {
        .name = "delifeq",
        .handler = delifeq_run,
        .id = COMMAND_ID_DELIFEQ,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .level = LEVEL_REDIS_8,
        .arity = 3,
        .syntax = "key value",
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RM delete"},
        .since = "9.0.0",
        .complexity = "O(N) where N is the length of the string.",
        .summary = "Delete a key if it has this value",
    },
    {.name = NULL},
};

/* ---- comparing ------------------------------------------------------------------------------- */

struct digest {
    char text[DIGEST_DIGITS + 1];
};

static bool hash_piece(void *ctx, size_t offset, struct bytes piece)
{
    (void)offset;
    (void)XXH3_64bits_update(ctx, piece.data, piece.size);
    return true;
}

static struct digest digest_of(struct string *string)
{
    struct digest digest;
    XXH3_state_t state = {0};
    (void)XXH3_64bits_reset(&state);
    if (string_expect(string, string->size)) {
        string_visit(string, 0, string->size, hash_piece, &state);
    }
    (void)snprintf(digest.text, sizeof digest.text, "%016" PRIx64, XXH3_64bits_digest(&state));
    return digest;
}

struct matching {
    struct bytes value;
    bool is_equal;
};

static bool match_piece(void *ctx, size_t offset, struct bytes piece)
{
    struct matching *m = ctx;
    m->is_equal = bytes_equal(piece, bytes_of(m->value.data + offset, piece.size));
    return m->is_equal;
}

static bool has_value(struct string *string, struct bytes value)
{
    struct matching m = {.value = value, .is_equal = string->size == value.size};
    if (m.is_equal) {
        string_visit(string, 0, string->size, match_piece, &m);
    }
    return m.is_equal;
}

enum command_result string_compare(struct command_call *call,
                                   struct string *string,
                                   enum set_condition comparison,
                                   struct bytes operand,
                                   bool *out_holds)
{
    ensure(comparison >= SET_IF_EQUAL);
    bool is_equal = false;
    if (string->is_there && (comparison == SET_IF_EQUAL || comparison == SET_IF_UNEQUAL)) {
        is_equal = has_value(string, operand);
    } else if (string->is_there && operand.size == DIGEST_DIGITS) {
        is_equal = bytes_equal_nocase(operand, digest_of(string).text);
    } else if (string->is_there) {
        return command_failf(call, "ERR must be exactly %u hexadecimal characters", DIGEST_DIGITS);
    }
    *out_holds = is_equal == (comparison == SET_IF_EQUAL || comparison == SET_IF_DIGEST_EQUAL);
    /* A comparison that a missing page has cut short says nothing. */
    return string_is_ok(string) ? COMMAND_DONE : COMMAND_NOT_CACHED;
}

/* ---- the commands ---------------------------------------------------------------------------- */

static enum command_result digest_run(struct command_call *call)
{
    struct string string;
    enum command_result stop;
    if (!string_look_up(call, call->args[1], &string, &stop)) {
        return stop;
    }
    if (string.is_there) {
        resp_write_bulk_text(call->reply, digest_of(&string).text);
    } else {
        resp_write_null(call->reply, call->resp);
    }
    return string_end(call, &string);
}

static enum command_result delete_if(struct command_call *call, bool holds)
{
    resp_write_integer(call->reply, holds ? 1 : 0);
    if (holds) {
        string_delete(call, call->args[1]);
    }
    return COMMAND_DONE;
}

/* The operand is the last argument. */
static enum command_result compare_and_delete(struct command_call *call,
                                              enum set_condition comparison)
{
    struct string string;
    enum command_result result;
    bool holds = false;
    if (!string_get(call, call->args[1], &string, &result)) {
        return result;
    }
    result = string_compare(call, &string, comparison, call->args[call->arg_count - 1], &holds);
    return result == COMMAND_DONE ? delete_if(call, holds) : result;
}

static enum command_result delifeq_run(struct command_call *call)
{
    return compare_and_delete(call, SET_IF_EQUAL);
}

/* As in Redis, the condition is checked only if the key exists. */
static enum command_result delex_run(struct command_call *call)
{
    if (call->arg_count != 2 && call->arg_count != 4) {
        return command_refuse_arity(call->command, call->reply);
    }
    struct object object;
    enum status s = view_get(call->view, call->args[1], &object);
    if (s == STATUS_NOT_CACHED) {
        return COMMAND_NOT_CACHED;
    }
    if (s == STATUS_NOT_FOUND || call->arg_count == 2) {
        return delete_if(call, s == STATUS_OK);
    }
    if (object.type != OBJECT_TYPE_STRING) {
        return command_fail(call, "ERR Key should be of string type if conditions are specified");
    }
    enum set_condition comparison = set_comparison_of(call->args[2]);
    if (comparison == SET_ALWAYS) {
        return command_fail(call, "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    }
    return compare_and_delete(call, comparison);
}
