/* BITFIELD and BITFIELD_RO treat a string as an array of small integers. */
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/bits.h"
#include "command/types/string_access.h"

static enum command_result bitfield_run(struct command_call *call);

static uint64_t bitfield_growth(const struct bytes *args, size_t arg_count);

const struct command command_table_bitfield[] = {
    {
        .name = "bitfield",
        .handler = bitfield_run,
        .id = COMMAND_ID_BITFIELD,
        .growth_of = bitfield_growth,
        ONE_SHARD_COMMAND(SECTION_BITMAP),
        .arity = -2,
        .syntax = "key [<GET encoding offset:int | [OVERFLOW <WRAP | SAT | FAIL>] "
                  "<SET encoding offset:int value:int "
                  "| INCRBY encoding offset:int increment:int>> ...]",
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_GROWS,
        .keys = {.first = 1,
                 .last = 1,
                 .step = 1,
                 .access = "RW access update variable_flags",
                 .note = "This command allows both access and modification of the key"},
        .since = "3.2.0",
        .complexity = "O(1) for each subcommand, plus O(N) if the string grows by N bytes.",
        .summary = "Perform arbitrary bitfield integer operations on strings",
    },
    {
        .name = "bitfield_ro",
        .handler = bitfield_run,
        .id = COMMAND_ID_BITFIELD_RO,
        ONE_SHARD_COMMAND(SECTION_BITMAP),
        .arity = -2,
        .syntax = "key [<GET encoding offset:int> ...]",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "6.0.0",
        .complexity = "O(1) for each subcommand specified",
        .summary = "Perform arbitrary bitfield integer operations on strings. Read-only variant of "
                   "BITFIELD",
    },
    {.name = NULL},
};

/* ---- parsing operations ---------------------------------------------------------------------- */

enum field_verb {
    FIELD_GET,
    FIELD_SET,
    FIELD_INCRBY
};

enum field_overflow {
    OVERFLOW_WRAP,
    OVERFLOW_SAT,
    OVERFLOW_FAIL
};

struct field_type {
    bool is_signed;
    unsigned width_bits;
};

struct field_op {
    enum field_verb verb;
    struct field_type type;
    uint64_t offset;
    int64_t operand; /* for SET and INCRBY */
    enum field_overflow overflow;
};

/* The arguments are parsed twice: first to check them all, then to execute them. */
struct field_cursor {
    size_t at;
    enum field_overflow overflow; /* set by the latest OVERFLOW */
};

enum field_step {
    STEP_OP,
    STEP_END,
    STEP_ERROR /* the error reply has been written */
};

static enum field_step step_fail(struct command_call *call, const char *text)
{
    resp_write_error(call->reply, text);
    return STEP_ERROR;
}

/* Accepts i1 to i64 and u1 to u63, so every value fits an int64_t. */
static bool parse_type(struct bytes text, struct field_type *out_type)
{
    int64_t width = 0;
    bool has_sign = text.size > 0 && (text.data[0] == 'i' || text.data[0] == 'u');
    if (!has_sign || !bytes_to_i64(bytes_from(text, 1), &width)) {
        return false;
    }
    bool is_signed = text.data[0] == 'i';
    if (width < 1 || width > (is_signed ? 64 : 63)) {
        return false;
    }
    *out_type = (struct field_type){.is_signed = is_signed, .width_bits = (unsigned)width};
    return true;
}

static bool parse_overflow(struct bytes word, enum field_overflow *out_overflow)
{
    static const char *const words[] = {
        [OVERFLOW_WRAP] = "wrap",
        [OVERFLOW_SAT] = "sat",
        [OVERFLOW_FAIL] = "fail",
    };
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (bytes_equal_nocase(word, words[i])) {
            *out_overflow = (enum field_overflow)i;
            return true;
        }
    }
    return false;
}

/* Recognizes GET, SET or INCRBY, but only if enough arguments follow. */
static bool parse_verb(struct bytes word, size_t args_left, enum field_verb *out_verb)
{
    static const struct {
        const char *word;
        size_t args;
    } verbs[] = {
        [FIELD_GET] = {"get", 2},
        [FIELD_SET] = {"set", 3},
        [FIELD_INCRBY] = {"incrby", 3},
    };
    for (size_t i = 0; i < COUNT_OF(verbs); i++) {
        if (bytes_equal_nocase(word, verbs[i].word) && args_left >= verbs[i].args) {
            *out_verb = (enum field_verb)i;
            return true;
        }
    }
    return false;
}

/*
 * Parses type, offset and operand from args[at] on. A written field must end within the maximum
 * string size.
 */
static bool parse_op(struct command_call *call, size_t at, struct field_op *op)
{
    if (!parse_type(call->args[at], &op->type)) {
        return argument_refuse(
            call,
            "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is "
            "not supported but i64 is.");
    }
    unsigned width = op->type.width_bits;
    if (!bits_parse_field_offset(call, call->args[at + 1], width, &op->offset)) {
        return false;
    }
    if (op->verb == FIELD_GET) {
        return true;
    }
    if (op->offset + width > bits_max(call->level)) {
        return argument_refuse(call, BITS_OFFSET_ERROR);
    }
    return argument_integer(call, call->args[at + 2], &op->operand);
}

static enum field_step next_op(struct command_call *call,
                               struct field_cursor *cursor,
                               struct field_op *out_op)
{
    while (cursor->at < call->arg_count) {
        struct bytes word = call->args[cursor->at++];
        size_t args_left = call->arg_count - cursor->at;
        struct field_op op = {.overflow = cursor->overflow};
        if (parse_verb(word, args_left, &op.verb)) {
            if (!parse_op(call, cursor->at, &op)) {
                return STEP_ERROR;
            }
            cursor->at += op.verb == FIELD_GET ? 2 : 3;
            *out_op = op;
            return STEP_OP;
        }
        if (!bytes_equal_nocase(word, "overflow") || args_left == 0) {
            return step_fail(call, ERROR_SYNTAX);
        }
        if (!parse_overflow(call->args[cursor->at++], &cursor->overflow)) {
            return step_fail(call, "ERR Invalid OVERFLOW type specified");
        }
    }
    return STEP_END;
}

/* Summarizes all operations of one command. */
struct field_plan {
    size_t ops;
    size_t size_min; /* string size that the writes need, or 0 if there are none */
};

static bool plan(struct command_call *call, struct field_plan *out_plan)
{
    struct field_plan p = {0};
    struct field_cursor cursor = {.at = 2};
    struct field_op op;
    enum field_step step;
    while ((step = next_op(call, &cursor, &op)) == STEP_OP) {
        p.ops++;
        size_t end = (op.offset + op.type.width_bits + BITS_PER_BYTE - 1) / BITS_PER_BYTE;
        if (op.verb != FIELD_GET && end > p.size_min) {
            p.size_min = end;
        }
    }
    *out_plan = p;
    return step == STEP_END;
}

/* ---- numbers in fields ----------------------------------------------------------------------- */

static int64_t field_max(struct field_type type)
{
    unsigned value_bits = type.width_bits - (type.is_signed ? 1 : 0);
    return (int64_t)(((uint64_t)1 << value_bits) - 1);
}

static int64_t field_min(struct field_type type)
{
    return type.is_signed ? -field_max(type) - 1 : 0;
}

/* Interprets the lowest bits as a number of the given type. */
static int64_t field_wrap(struct field_type type, uint64_t bits)
{
    unsigned unused = 64 - type.width_bits;
    uint64_t shifted = bits << unused;
    return type.is_signed ? (int64_t)shifted >> unused : (int64_t)(shifted >> unused);
}

static int64_t field_read(struct string *string, const struct field_op *op)
{
    return field_wrap(op->type, bits_read(string, op->offset, op->type.width_bits));
}

enum field_fit {
    FIT_BELOW,
    FIT_INSIDE,
    FIT_ABOVE
};

/*
 * Checks a SET operand against the field's range. As in Redis, a value below the range counts as
 * above it if the field is unsigned, or if its distance to the maximum does not fit in 63 bits.
 */
static enum field_fit fit_of_set(const struct field_op *op)
{
    int64_t max = field_max(op->type);
    if (op->operand >= field_min(op->type)) {
        return op->operand > max ? FIT_ABOVE : FIT_INSIDE;
    }
    bool is_far = (uint64_t)max - (uint64_t)op->operand > INT64_MAX;
    return is_far || !op->type.is_signed ? FIT_ABOVE : FIT_BELOW;
}

/*
 * Checks an INCRBY against the field's range. `old` is in range, so its distance to either bound
 * fits in 64 bits.
 */
static enum field_fit fit_of_incrby(const struct field_op *op, int64_t old)
{
    uint64_t room_above = (uint64_t)field_max(op->type) - (uint64_t)old;
    uint64_t room_below = (uint64_t)old - (uint64_t)field_min(op->type);
    if (op->operand > 0 && (uint64_t)op->operand > room_above) {
        return FIT_ABOVE;
    }
    if (op->operand < 0 && 0 - (uint64_t)op->operand > room_below) {
        return FIT_BELOW;
    }
    return FIT_INSIDE;
}

/* Computes the field's new value. Returns false if OVERFLOW FAIL forbids the change. */
static bool field_next(const struct field_op *op, int64_t old, int64_t *out_value)
{
    bool is_set = op->verb == FIELD_SET;
    enum field_fit fit = is_set ? fit_of_set(op) : fit_of_incrby(op, old);
    if (fit != FIT_INSIDE && op->overflow == OVERFLOW_FAIL) {
        return false;
    }
    if (fit != FIT_INSIDE && op->overflow == OVERFLOW_SAT) {
        *out_value = fit == FIT_ABOVE ? field_max(op->type) : field_min(op->type);
        return true;
    }
    uint64_t sum = (uint64_t)op->operand + (is_set ? 0 : (uint64_t)old);
    *out_value = field_wrap(op->type, sum);
    return true;
}

/* ---- BITFIELD, BITFIELD_RO ------------------------------------------------------------------- */

static void execute_write(struct command_call *call,
                          const struct field_op *op,
                          struct string *string)
{
    int64_t old = field_read(string, op);
    int64_t value = 0;
    if (!field_next(op, old, &value)) {
        resp_write_null(call->reply, call->resp);
        return;
    }
    if (value != old) {
        bits_write(string, op->offset, op->type.width_bits, (uint64_t)value);
    }
    resp_write_integer(call->reply, op->verb == FIELD_SET ? old : value);
}

static void execute(struct command_call *call, struct string *string)
{
    struct field_cursor cursor = {.at = 2};
    struct field_op op;
    while (pages_spend(&string->pages, WORK_SEEK) && next_op(call, &cursor, &op) == STEP_OP) {
        if (op.verb == FIELD_GET) {
            resp_write_integer(call->reply, field_read(string, &op));
        } else {
            execute_write(call, &op, string);
        }
    }
}

static enum command_result bitfield_run(struct command_call *call)
{
    struct field_plan p;
    if (!plan(call, &p)) {
        return COMMAND_ERROR;
    }
    if (p.size_min > 0 && call->command->id == COMMAND_ID_BITFIELD_RO) {
        return command_fail(call, "ERR BITFIELD_RO only supports the GET subcommand");
    }
    struct string string;
    enum command_result stop;
    bool is_read = p.size_min > 0 ? string_get_in_parts(call, call->args[1], &string, &stop)
                                  : string_look_up_in_parts(call, call->args[1], &string, &stop);
    if (!is_read) {
        return stop;
    }
    struct bytes before = string.object.value;
    if (p.size_min > string.size) {
        /* The string grows to fit every write, even one that OVERFLOW FAIL then prevents. */
        string_change(&string, p.size_min, (struct bytes){0});
    }
    if (string_is_ok(&string)) {
        resp_write_array(call->reply, p.ops);
        execute(call, &string);
    }
    if (string.is_changed && string_is_flat(&string)) {
        /* Replicas of every level leave a flat string alone if the writes have undone each other.
         */
        string.is_changed = !bytes_equal(string.object.value, before);
    }
    return string_end(call, &string);
}

static uint64_t bitfield_growth(const struct bytes *args, size_t arg_count)
{
    struct field_plan p;
    struct buf error = buf_empty(BUF_UNBOUNDED);
    struct command_call call = {.args = args,
                                .arg_count = arg_count,
                                .resp = 2,
                                .reply = &error,
                                .level = LEVEL_SPARSE_STRINGS};
    bool is_good = plan(&call, &p);
    buf_deinit(&error);
    /* A longer string is sparse from the start, which adds next to nothing. */
    return is_good && p.size_min <= LIMIT_VALUE_BYTES ? p.size_min : 0;
}
