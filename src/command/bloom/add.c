/* The commands that create Bloom filters, add items, and ask for them. */
#include "base/protocol/resp_writer.h"
#include "command/bloom/chain.h"
#include "command/types/number.h"

#define CAPACITY_MAX 1073741824
#define EXPANSION_MAX 32768
/* RedisBloom takes any higher error rate as this one. */
#define ERROR_MAX 0.25

static enum command_result reserve_run(struct command_call *call);
static enum command_result add_run(struct command_call *call);
static enum command_result insert_run(struct command_call *call);
static enum command_result exists_run(struct command_call *call);
static uint64_t reserve_growth(const struct bytes *args, size_t arg_count);

const struct command command_table_bloom[] = {
    {
        .name = "bf.reserve",
        BLOOM_COMMAND(RESERVE, "Create a Bloom filter"),
        BLOOM_GROWS,
        .handler = reserve_run,
        .growth_of = reserve_growth,
        .arity = -4,
        .arity_max = 7,
        .syntax = "key error-rate:double capacity:int [EXPANSION expansion:int] [NONSCALING]",
    },
    {
        .name = "bf.add",
        BLOOM_COMMAND(ADD, "Add an item to a Bloom filter"),
        BLOOM_GROWS,
        .handler = add_run,
        .arity = 3,
        .syntax = "key item",
    },
    {
        .name = "bf.madd",
        BLOOM_COMMAND(MADD, "Add items to a Bloom filter"),
        BLOOM_GROWS,
        .handler = add_run,
        .arity = -3,
        .syntax = "key item ...",
    },
    {
        .name = "bf.insert",
        BLOOM_COMMAND(INSERT, "Add items to a Bloom filter, and say how to create it"),
        BLOOM_GROWS,
        .handler = insert_run,
        .arity = -4,
        .syntax = "key [CAPACITY capacity:int] [ERROR error-rate:double] [EXPANSION expansion:int] "
                  "[NOCREATE] [NONSCALING] <ITEMS item ...>",
    },
    {
        .name = "bf.exists",
        BLOOM_COMMAND(EXISTS, "Ask whether an item may be in a Bloom filter"),
        BLOOM_READS,
        .handler = exists_run,
        .arity = 3,
        .syntax = "key item",
    },
    {
        .name = "bf.mexists",
        BLOOM_COMMAND(MEXISTS, "Ask whether items may be in a Bloom filter"),
        BLOOM_READS,
        .handler = exists_run,
        .arity = -3,
        .syntax = "key item ...",
    },
    {.name = NULL},
};

/* ---- creating -------------------------------------------------------------------------------- */

struct options {
    double error;
    int64_t capacity;
    int64_t expansion;
    bool has_expansion;
    bool never_grows;
    bool must_exist;
    size_t first_item; /* its place among the arguments */
};

static const struct options defaults = {.error = 0.01, .capacity = 100, .expansion = 2};

/* This and the next three return NULL, or the error reply. */
static const char *read_error_rate(struct bytes text, struct options *o)
{
    if (!number_score_parse(text, &o->error)) {
        return "ERR bad error rate";
    }
    return o->error / 2 > 0 && o->error < 1
               ? NULL
               : "ERR error rate must be in the range (0.000000, 1.000000)";
}

static const char *read_capacity(struct bytes text, struct options *o)
{
    if (!bytes_to_i64(text, &o->capacity)) {
        return "ERR bad capacity";
    }
    return o->capacity >= 1 && o->capacity <= CAPACITY_MAX
               ? NULL
               : "ERR capacity must be in the range [1, 1073741824]";
}

static const char *read_expansion(struct bytes text, struct options *o)
{
    o->has_expansion = true;
    if (!bytes_to_i64(text, &o->expansion)) {
        return "ERR bad expansion";
    }
    return o->expansion >= 0 && o->expansion <= EXPANSION_MAX
               ? NULL
               : "ERR expansion must be in the range [0, 32768]";
}

static const char *read_options(const struct bytes *args,
                                size_t count,
                                bool is_insert,
                                struct options *o)
{
    const char *error = NULL;
    *o = defaults;
    if (!is_insert && (error = read_error_rate(args[2], o)) == NULL) {
        error = read_capacity(args[3], o);
    }
    for (size_t i = is_insert ? 2 : 4; i < count && error == NULL && o->first_item == 0; i++) {
        struct bytes word = args[i];
        struct bytes value = i + 1 < count ? args[i + 1] : (struct bytes){0};
        if (bytes_equal_nocase(word, "nonscaling")) {
            o->never_grows = true;
        } else if (is_insert && bytes_equal_nocase(word, "nocreate")) {
            o->must_exist = true;
        } else if (is_insert && bytes_equal_nocase(word, "items")) {
            o->first_item = i + 1;
        } else {
            error = bytes_equal_nocase(word, "expansion")               ? read_expansion(value, o)
                    : is_insert && bytes_equal_nocase(word, "capacity") ? read_capacity(value, o)
                    : is_insert && bytes_equal_nocase(word, "error")    ? read_error_rate(value, o)
                                                                        : "ERR unknown argument";
            i++;
        }
    }
    return error;
}

static struct bloom_part first_part(const struct options *o)
{
    /* The error rates of a growing filter's parts add up to the one that was asked for. */
    double error = MIN(o->error, ERROR_MAX) / (o->never_grows || o->expansion == 0 ? 1 : 2);
    return bloom_part_for((double)o->capacity, error);
}

static void create(struct bloom *b, const struct options *o)
{
    bool never_grows = o->never_grows || o->expansion == 0;
    b->header.options =
        BLOOM_EXACT_SIZES | BLOOM_WIDE_HASHES | (never_grows ? BLOOM_NEVER_GROWS : 0);
    b->header.expansion = (uint64_t)o->expansion;
    bloom_header_add(&b->header, first_part(o));
    if (bloom_header_is_sound(&b->header)) {
        bloom_extend(b);
    } else {
        b->error =
            "ERR could not create filter: it may have at most 512 MiB; spread the items over "
            "several keys, or allow more errors";
    }
}

static uint64_t reserve_growth(const struct bytes *args, size_t arg_count)
{
    struct options o;
    uint64_t bytes = read_options(args, arg_count, false, &o) == NULL ? first_part(&o).bytes : 0;
    return bytes <= LIMIT_BLOOM_BYTES ? bytes : 0;
}

static enum command_result reserve_run(struct command_call *call)
{
    struct options o;
    struct bloom b;
    const char *error = read_options(call->args, call->arg_count, false, &o);
    if (error == NULL && o.never_grows && o.has_expansion && o.expansion != 0) {
        error = "ERR nonscaling filters cannot expand";
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    if (bloom_open(&b, call) && b.stored.is_there) {
        b.error = "ERR item exists";
    } else if (bloom_is_good(&b)) {
        create(&b, &o);
        resp_write_simple(call->reply, "OK");
    }
    return bloom_finish(&b);
}

/* ---- items ----------------------------------------------------------------------------------- */

/* In a full filter the reply ends with an error, and the items before it stay added. */
static void add_items(struct bloom *b, size_t first)
{
    struct command_call *call = b->call;
    struct buf replies = buf_empty(BUF_UNBOUNDED);
    const char *error = NULL;
    size_t at = first;
    for (; at < call->arg_count && error == NULL && bloom_is_good(b); at++) {
        bool is_new = false;
        error = bloom_add(b, call->args + at, call->arg_count - at, &is_new);
        if (error == NULL) {
            resp_write_bool(&replies, call->resp, is_new);
        } else {
            resp_write_error(&replies, error);
        }
    }
    if (call->command->arity < 0) {
        resp_write_array(call->reply, at - first);
    } else if (error != NULL) {
        b->error = error;
    }
    buf_append_bytes(call->reply, buf_bytes(&replies));
    buf_deinit(&replies);
}

static enum command_result insert(struct command_call *call, const struct options *o)
{
    struct bloom b;
    if (bloom_open(&b, call) && !b.stored.is_there) {
        if (o->must_exist) {
            b.error = BLOOM_NOT_FOUND;
        } else {
            create(&b, o);
        }
    }
    if (bloom_is_good(&b)) {
        add_items(&b, o->first_item);
    }
    return bloom_finish(&b);
}

static enum command_result add_run(struct command_call *call)
{
    struct options o = defaults;
    o.first_item = 2;
    return insert(call, &o);
}

static enum command_result insert_run(struct command_call *call)
{
    struct options o;
    const char *error = read_options(call->args, call->arg_count, true, &o);
    if (error != NULL) {
        return command_fail(call, error);
    }
    return o.first_item == 0 || o.first_item == call->arg_count
               ? command_refuse_arity(call->command, call->reply)
               : insert(call, &o);
}

/* As in Redis, a key of another type has no items. */
static enum command_result exists_run(struct command_call *call)
{
    struct bloom b;
    if (!bloom_open(&b, call) && !b.stored.is_there) {
        b.error = NULL;
    }
    if (call->command->arity < 0) {
        resp_write_array(call->reply, call->arg_count - 2);
    }
    for (size_t i = 2; i < call->arg_count && bloom_is_good(&b); i++) {
        resp_write_bool(call->reply,
                        call->resp,
                        bloom_has(&b, call->args + i, call->arg_count - i));
    }
    return bloom_finish(&b);
}
