/* Commands that treat a string as a number: the INCR family. */
#include "command/types/number.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/string_access.h"

static enum command_result incr_run(struct command_call *call);
static enum command_result decr_run(struct command_call *call);
static enum command_result incrbyfloat_run(struct command_call *call);

#define INTEGER_COMMAND                                                                            \
    ONE_SHARD_COMMAND(SECTION_STRING),                                                             \
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,                                     \
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access update"},                  \
        .since = "1.0.0", .complexity = "O(1)"

const struct command command_table_number[] = {
    {
        .name = "incr",
        INTEGER_COMMAND,
        .handler = incr_run,
        .id = COMMAND_ID_INCR,
        .arity = 2,
        .syntax = "key",
        .summary = "Increment the integer value of a key by one",
    },
    {
        .name = "decr",
        INTEGER_COMMAND,
        .handler = decr_run,
        .id = COMMAND_ID_DECR,
        .arity = 2,
        .syntax = "key",
        .summary = "Decrement the integer value of a key by one",
    },
    {
        .name = "incrby",
        INTEGER_COMMAND,
        .handler = incr_run,
        .id = COMMAND_ID_INCRBY,
        .arity = 3,
        .syntax = "key increment:int",
        .summary = "Increment the integer value of a key by the given amount",
    },
    {
        .name = "decrby",
        INTEGER_COMMAND,
        .handler = decr_run,
        .id = COMMAND_ID_DECRBY,
        .arity = 3,
        .syntax = "key decrement:int",
        .summary = "Decrement the integer value of a key by the given number",
    },
    {
        .name = "incrbyfloat",
        .handler = incrbyfloat_run,
        .id = COMMAND_ID_INCRBYFLOAT,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = 3,
        .syntax = "key increment:double",
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access update"},
        .since = "2.6.0",
        .complexity = "O(1)",
        .summary = "Increment the float value of a key by the given amount",
    },
    {.name = NULL},
};

/* A string with pages is too long for a number, so it gets a text that no parser accepts. */
static struct bytes number_text(const struct string *string)
{
    return string_is_flat(string) ? string->object.value : (struct bytes){0};
}

/* ---- integers -------------------------------------------------------------------------------- */

/* Adds increment to the key's integer value. An absent key counts as 0. */
static enum command_result add(struct command_call *call, int64_t increment)
{
    struct string string;
    enum command_result stop;
    if (!string_get(call, call->args[1], &string, &stop)) {
        return stop;
    }
    int64_t value = 0;
    if (string.is_there && !argument_integer(call, number_text(&string), &value)) {
        return COMMAND_ERROR;
    }
    if (__builtin_add_overflow(value, increment, &value)) {
        return command_fail(call, NUMBER_OVERFLOW);
    }
    uint8_t text[DECIMAL_BYTES];
    string.object.value = decimal_of_i64(value, text);
    resp_write_integer(call->reply, value);
    return string_put(call, call->args[1], &string.object);
}

static enum command_result incr_run(struct command_call *call)
{
    int64_t increment = 1;
    if (call->arg_count > 2 && !argument_integer(call, call->args[2], &increment)) {
        return COMMAND_ERROR;
    }
    return add(call, increment);
}

static enum command_result decr_run(struct command_call *call)
{
    int64_t decrement = 1;
    if (call->arg_count > 2 && !argument_integer(call, call->args[2], &decrement)) {
        return COMMAND_ERROR;
    }
    if (decrement == INT64_MIN) { /* cannot be negated */
        return command_fail(call, "ERR decrement would overflow");
    }
    return add(call, -decrement);
}

/* ---- INCRBYFLOAT ----------------------------------------------------------------------------- */

static bool may_be_float(struct bytes text)
{
    return text.size > 0 && text.size < NUMBER_FLOAT_TEXT_BYTES &&
           strchr(" \t\n\v\f\r", text.data[0]) == NULL;
}

bool number_float_parse(struct bytes text, struct float80 *out_value)
{
    char copy[NUMBER_FLOAT_TEXT_BYTES];
    if (!may_be_float(text)) {
        return false;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    return float80_parse(copy, text.size, out_value);
}

enum number_loose number_loose_parse(struct bytes text, double *out_value)
{
    char copy[NUMBER_FLOAT_TEXT_BYTES];
    int64_t integer = 0;
    if (text.size == 0 || bytes_to_i64(text, &integer)) {
        *out_value = (double)integer;
        return NUMBER_LOOSE_GOOD;
    }
    if (text.size >= sizeof copy) {
        return NUMBER_LOOSE_BAD;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    char *end = NULL;
    errno = 0;
    *out_value = strtod(copy, &end);
    if (*end != '\0' || isnan(*out_value)) {
        return NUMBER_LOOSE_BAD;
    }
    return errno == ERANGE ? NUMBER_LOOSE_OUT_OF_RANGE : NUMBER_LOOSE_GOOD;
}

bool number_score_parse(struct bytes text, double *out_value)
{
    if (!may_be_float(text) || memchr(text.data, '\0', text.size) != NULL) {
        return false;
    }
    enum number_loose verdict = number_loose_parse(text, out_value);
    return verdict == NUMBER_LOOSE_GOOD ||
           (verdict == NUMBER_LOOSE_OUT_OF_RANGE && !isinf(*out_value) && *out_value != 0);
}

size_t number_float_text(struct float80 value, char out_text[NUMBER_FLOAT_TEXT_BYTES])
{
    size_t size = float80_format(value, out_text, NUMBER_FLOAT_TEXT_BYTES);
    while (out_text[size - 1] == '0') {
        size--;
    }
    if (out_text[size - 1] == '.') {
        size--;
    }
    if (size == 2 && out_text[0] == '-' && out_text[1] == '0') {
        out_text[0] = '0';
        size = 1;
    }
    return size;
}

static enum command_result incrbyfloat_run(struct command_call *call)
{
    struct string string;
    enum command_result stop;
    if (!string_get(call, call->args[1], &string, &stop)) {
        return stop;
    }
    struct float80 value = {0};
    struct float80 increment = {0};
    if ((string.is_there && !number_float_parse(number_text(&string), &value)) ||
        !number_float_parse(call->args[2], &increment)) {
        return command_fail(call, NUMBER_NOT_A_FLOAT);
    }
    value = float80_add(value, increment);
    if (!float80_is_finite(value)) {
        return command_fail(call, NUMBER_NOT_FINITE);
    }
    char text[NUMBER_FLOAT_TEXT_BYTES];
    string.object.value = bytes_of(text, number_float_text(value, text));
    resp_write_bulk(call->reply, string.object.value);
    return string_put(call, call->args[1], &string.object);
}
