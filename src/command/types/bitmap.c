/* Commands that treat a string as an array of bits: SETBIT, GETBIT, BITCOUNT, BITPOS and BITOP. */
#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/bits.h"
#include "command/types/string_access.h"
#include "model/keyspace/budget.h"

static enum command_result setbit_run(struct command_call *call);
static enum command_result getbit_run(struct command_call *call);
static enum command_result bitcount_run(struct command_call *call);
static enum command_result bitpos_run(struct command_call *call);
static enum command_result bitop_run(struct command_call *call);

static uint64_t setbit_growth(const struct bytes *args, size_t arg_count);
static bool has_later_operator(const struct bytes *args, size_t arg_count);

#define BITOP_ROW                                                                                  \
    .name = "bitop", .handler = bitop_run, ONE_SHARD_COMMAND(SECTION_BITMAP), .arity = -4,         \
    .syntax = "<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey:key key ...",           \
    .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_COPIES | COMMAND_GROWS,                    \
    .keys = {.first = 2, .last = -1, .step = 1, .access = "OW update | RO access"},                \
    .since = "2.6.0", .complexity = "O(N)",                                                        \
    .summary = "Perform bitwise operations between strings"

static const struct command bitop_more = {BITOP_ROW,
                                          .id = COMMAND_ID_BITOP_MORE,
                                          .level = LEVEL_REDIS_8};

const struct command command_table_bitmap[] = {
    {
        .name = "setbit",
        .handler = setbit_run,
        .id = COMMAND_ID_SETBIT,
        .growth_of = setbit_growth,
        ONE_SHARD_COMMAND(SECTION_BITMAP),
        .arity = 4,
        .syntax = "key offset:int value:int",
        .flags = COMMAND_WRITE | COMMAND_REWRITES | COMMAND_GROWS,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access update"},
        .since = "2.2.0",
        .complexity = "O(1), plus O(N) if the string grows by N bytes.",
        .summary = "Sets or clears the bit at offset in the string value stored at key",
    },
    {
        .name = "getbit",
        .handler = getbit_run,
        .id = COMMAND_ID_GETBIT,
        ONE_SHARD_COMMAND(SECTION_BITMAP),
        .arity = 3,
        .syntax = "key offset:int",
        .flags = COMMAND_READ | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "2.2.0",
        .complexity = "O(1)",
        .summary = "Returns the bit value at offset in the string value stored at key",
    },
    {
        .name = "bitcount",
        .handler = bitcount_run,
        .id = COMMAND_ID_BITCOUNT,
        ONE_SHARD_COMMAND(SECTION_BITMAP),
        .arity = -2,
        .syntax = "key [start:int end:int [BYTE | BIT]]",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "2.6.0",
        .complexity = "O(N)",
        .summary = "Count set bits in a string",
    },
    {
        .name = "bitpos",
        .handler = bitpos_run,
        .id = COMMAND_ID_BITPOS,
        ONE_SHARD_COMMAND(SECTION_BITMAP),
        .arity = -3,
        .syntax = "key bit:int [start:int [end:int [BYTE | BIT]]]",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "2.8.7",
        .complexity = "O(N)",
        .summary = "Find first bit set or clear in a string",
    },
    {BITOP_ROW,
     .id = COMMAND_ID_BITOP,
     .extension = &bitop_more,
     .is_extended = has_later_operator},
    {.name = NULL},
};

/* ---- SETBIT, GETBIT -------------------------------------------------------------------------- */

/* The string grows to include the bit even if it is 0. An unchanged string is not written. */
static enum command_result setbit_run(struct command_call *call)
{
    uint64_t offset = 0;
    int64_t bit = 0;
    if (!bits_parse_offset(call, call->args[2], &offset)) {
        return COMMAND_ERROR;
    }
    if (!bytes_to_i64(call->args[3], &bit) || (bit != 0 && bit != 1)) {
        return command_fail(call, "ERR bit is not an integer or out of range");
    }
    struct string string;
    enum command_result stop;
    if (!string_get_in_parts(call, call->args[1], &string, &stop)) {
        return stop;
    }
    int64_t old = (int64_t)bits_read(&string, offset, 1);
    if (old != bit || offset / BITS_PER_BYTE >= string.size) {
        bits_write(&string, offset, 1, (uint64_t)bit);
    }
    return string_end_integer(call, &string, old);
}

static uint64_t setbit_growth(const struct bytes *args, size_t arg_count)
{
    (void)arg_count;
    int64_t offset = 0;
    /* A bit beyond that makes the string sparse, which adds next to nothing. */
    bool is_place =
        bytes_to_i64(args[2], &offset) && offset >= 0 && offset / BITS_PER_BYTE < LIMIT_VALUE_BYTES;
    return is_place ? (uint64_t)offset / BITS_PER_BYTE : 0;
}

static enum command_result getbit_run(struct command_call *call)
{
    uint64_t offset = 0;
    if (!bits_parse_offset(call, call->args[2], &offset)) {
        return COMMAND_ERROR;
    }
    struct string string;
    enum command_result stop;
    if (!string_look_up_in_parts(call, call->args[1], &string, &stop)) {
        return stop;
    }
    return string_end_integer(call, &string, (int64_t)bits_read(&string, offset, 1));
}

/* ---- ranges of BITCOUNT and BITPOS ----------------------------------------------------------- */

/* Parses BYTE or BIT. On error, writes the reply and returns false. */
static bool parse_unit(struct command_call *call, struct bytes word, bool *out_is_bits)
{
    *out_is_bits = bytes_equal_nocase(word, "bit");
    if (!*out_is_bits && !bytes_equal_nocase(word, "byte")) {
        return argument_refuse(call, ERROR_SYNTAX);
    }
    return true;
}

/* Converts a client's range to bit offsets within the string. Returns false if it is empty. */
static bool range_to_bits(struct string_range *range, bool is_bits, size_t size)
{
    if (!string_range_clamp(range, is_bits ? size * BITS_PER_BYTE : size)) {
        return false;
    }
    if (!is_bits) {
        range->first *= BITS_PER_BYTE;
        range->last = range->last * BITS_PER_BYTE + BITS_PER_BYTE - 1;
    }
    return true;
}

/* ---- BITCOUNT -------------------------------------------------------------------------------- */

#define BITCOUNT_ARGS_WITH_RANGE 4u
#define BITCOUNT_ARGS_WITH_UNIT 5u

static bool count_piece(void *ctx, size_t offset, struct bytes piece)
{
    uint64_t *count = ctx;
    (void)offset;
    *count += bits_count(piece);
    return true;
}

/* Counts whole bytes, then subtracts the bits of the first and last byte that are out of range. */
static uint64_t count_in(struct string *string, const struct string_range *bits)
{
    uint64_t first = (uint64_t)bits->first;
    uint64_t last = (uint64_t)bits->last;
    size_t first_byte = first / BITS_PER_BYTE;
    size_t last_byte = last / BITS_PER_BYTE;
    unsigned before = (unsigned)(first % BITS_PER_BYTE);
    unsigned behind = BITS_PER_BYTE - 1 - (unsigned)(last % BITS_PER_BYTE);
    uint64_t count = 0;
    string_visit_stored(string, first_byte, last_byte - first_byte + 1, count_piece, &count);
    if (before > 0) {
        count -= (uint64_t)__builtin_popcountll(bits_read(string, first - before, before));
    }
    if (behind > 0) {
        count -= (uint64_t)__builtin_popcountll(bits_read(string, last + 1, behind));
    }
    return count;
}

/* As in Redis, the arguments are not checked if the key is absent. */
static enum command_result bitcount_run(struct command_call *call)
{
    struct string string;
    enum command_result stop;
    if (!string_look_up_in_parts(call, call->args[1], &string, &stop)) {
        return stop;
    }
    struct string_range range = {.first = 0, .last = -1};
    bool is_bits = false;
    bool has_range = string.is_there && call->arg_count > 2;
    if (has_range && call->arg_count != BITCOUNT_ARGS_WITH_RANGE &&
        call->arg_count != BITCOUNT_ARGS_WITH_UNIT) {
        return command_fail(call, ERROR_SYNTAX);
    }
    if (has_range && (!argument_integer(call, call->args[2], &range.first) ||
                      !argument_integer(call, call->args[3], &range.last))) {
        return COMMAND_ERROR;
    }
    bool is_reversed = string_range_is_reversed(&range);
    if (has_range && !is_reversed && call->arg_count == BITCOUNT_ARGS_WITH_UNIT &&
        !parse_unit(call, call->args[4], &is_bits)) {
        return COMMAND_ERROR;
    }
    bool is_any = !is_reversed && range_to_bits(&range, is_bits, string.size);
    return string_end_integer(call, &string, is_any ? (int64_t)count_in(&string, &range) : 0);
}

/* ---- BITPOS ---------------------------------------------------------------------------------- */

#define BITPOS_ARGS_WITH_START 4u
#define BITPOS_ARGS_WITH_END 5u
#define BITPOS_ARGS_WITH_UNIT 6u

struct search {
    uint8_t hopeless; /* a byte without the wanted bit */
    struct string_range bits;
    int64_t found;
};

static bool search_piece(void *ctx, size_t offset, struct bytes piece)
{
    struct search *s = ctx;
    for (size_t i = 0; i < piece.size; i++) {
        int64_t at = (int64_t)((offset + i) * BITS_PER_BYTE);
        for (uint8_t hits = piece.data[i] ^ s->hopeless; hits != 0;
             hits = (uint8_t)(hits << 1), at++) {
            if (hits >> (BITS_PER_BYTE - 1) != 0 && at >= s->bits.first && at <= s->bits.last) {
                s->found = at;
                return false;
            }
        }
    }
    return true;
}

/* Returns the first position of `bit` in the range, or -1. */
static int64_t find_bit(struct string *string, uint64_t bit, const struct string_range *bits)
{
    struct search s = {.hopeless = bit == 1 ? 0x00 : 0xff, .bits = *bits, .found = -1};
    size_t first = (size_t)bits->first / BITS_PER_BYTE;
    size_t size = (size_t)bits->last / BITS_PER_BYTE + 1 - first;
    (bit == 1 ? string_visit_stored : string_visit)(string, first, size, search_piece, &s);
    return s.found;
}

/* Parses the optional start, end and unit. On error, writes the reply and returns false. */
static bool bitpos_parse(struct command_call *call, struct string_range *range, bool *out_is_bits)
{
    if (call->arg_count > BITPOS_ARGS_WITH_UNIT) {
        return argument_refuse(call, ERROR_SYNTAX);
    }
    if (call->arg_count >= BITPOS_ARGS_WITH_START &&
        !argument_integer(call, call->args[3], &range->first)) {
        return false;
    }
    if (call->arg_count == BITPOS_ARGS_WITH_UNIT && !parse_unit(call, call->args[5], out_is_bits)) {
        return false;
    }
    return call->arg_count < BITPOS_ARGS_WITH_END ||
           argument_integer(call, call->args[4], &range->last);
}

/*
 * A search for 0 without an explicit end treats the string as padded with zeros, unless the string
 * is empty or the start is past its end.
 */
static int64_t bitpos_find(const struct command_call *call,
                           struct string *string,
                           uint64_t bit,
                           struct string_range *range,
                           bool is_bits)
{
    if (!range_to_bits(range, is_bits, string->size)) {
        return -1;
    }
    int64_t found = find_bit(string, bit, range);
    if (found < 0 && bit == 0 && call->arg_count < BITPOS_ARGS_WITH_END) {
        found = (int64_t)(string->size * BITS_PER_BYTE);
    }
    return found;
}

static enum command_result bitpos_run(struct command_call *call)
{
    int64_t bit = 0;
    if (!argument_integer(call, call->args[2], &bit)) {
        return COMMAND_ERROR;
    }
    if (bit != 0 && bit != 1) {
        return command_fail(call, "ERR The bit argument must be 1 or 0.");
    }
    struct string string;
    enum command_result stop;
    if (!string_look_up_in_parts(call, call->args[1], &string, &stop)) {
        return stop;
    }
    if (!string.is_there) { /* the other arguments are not checked */
        return command_integer(call, bit == 1 ? -1 : 0);
    }
    struct string_range range = {.first = 0, .last = -1};
    bool is_bits = false;
    if (!bitpos_parse(call, &range, &is_bits)) {
        return COMMAND_ERROR;
    }
    int64_t found = bitpos_find(call, &string, (uint64_t)bit, &range, is_bits);
    return string_end_integer(call, &string, found);
}

/* ---- BITOP ----------------------------------------------------------------------------------- */

#define BITOP_SOURCES_FROM 3u

/* The operators from ONE on need the extension. X is the first source. */
enum bitop {
    BITOP_AND,
    BITOP_OR,
    BITOP_XOR,
    BITOP_NOT,
    BITOP_ONE,   /* the bits of exactly one source */
    BITOP_DIFF,  /* those of X and no other */
    BITOP_DIFF1, /* those of any other but not of X */
    BITOP_ANDOR, /* those of X and any other */
};

static const char *const bitop_words[] =
    {"AND", "OR", "XOR", "NOT", "ONE", "DIFF", "DIFF1", "ANDOR"};

static bool bitop_parse(struct bytes word, enum bitop *out_op)
{
    for (size_t i = 0; i < COUNT_OF(bitop_words); i++) {
        if (word.size == strlen(bitop_words[i]) &&
            strncasecmp((const char *)word.data, bitop_words[i], word.size) == 0) {
            *out_op = (enum bitop)i;
            return true;
        }
    }
    return false;
}

static bool has_later_operator(const struct bytes *args, size_t arg_count)
{
    enum bitop op;
    return arg_count > 1 && bitop_parse(args[1], &op) && op >= BITOP_ONE;
}

/* Holds the sizes of the source strings. */
struct bitop_sizes {
    size_t longest; /* also the size of the result */
    size_t shortest;
    size_t first;
    uint64_t total;
};

/*
 * Reads all keys and checks that the sources are strings. On false, the handler must return
 * *out_stop.
 */
static bool bitop_read(struct command_call *call,
                       struct bitop_sizes *out_sizes,
                       enum command_result *out_stop)
{
    *out_sizes = (struct bitop_sizes){.shortest = SIZE_MAX};
    for (size_t i = BITOP_SOURCES_FROM; i < call->arg_count; i++) {
        struct string source;
        if (!string_look_up_in_parts(call, call->args[i], &source, out_stop)) {
            return false;
        }
        size_t size = source.size;
        out_sizes->longest = MAX(out_sizes->longest, size);
        out_sizes->shortest = MIN(out_sizes->shortest, size);
        /* A sparse string counts by what it stores. */
        out_sizes->total += string_is_sparse(&source)
                                ? (uint64_t)source.pages.extent.count * STRING_PAGE_BYTES
                                : size;
        if (i == BITOP_SOURCES_FROM) {
            out_sizes->first = size;
        }
    }
    struct object old;
    *out_stop = COMMAND_NOT_CACHED;
    return view_get(call->view, call->args[2], &old) != STATUS_NOT_CACHED;
}

static uint64_t merge_word(enum bitop op, uint64_t result, uint64_t source)
{
    switch (op) {
    case BITOP_AND:
    case BITOP_ANDOR:
        return result & source;
    case BITOP_OR:
        return result | source;
    case BITOP_XOR:
        return result ^ source;
    case BITOP_DIFF:
        return source & ~result;
    case BITOP_DIFF1:
        return result & ~source;
    case BITOP_ONE:
        unreachable("merge_piece keeps two words for ONE");
    case BITOP_NOT:
        break;
    }
    return ~source;
}

static inline uint64_t word_at(const uint8_t *data)
{
    uint64_t word = 0;
    memcpy(&word, data, sizeof word);
    return word;
}

/* Merges source into result in 64-bit words, and the remainder byte by byte. */
static void merge(enum bitop op, uint8_t *result, struct bytes source)
{
    size_t at = 0;
    for (; at + sizeof(uint64_t) <= source.size; at += sizeof(uint64_t)) {
        uint64_t word = merge_word(op, word_at(result + at), word_at(source.data + at));
        memcpy(result + at, &word, sizeof word);
    }
    for (; at < source.size; at++) {
        result[at] = (uint8_t)merge_word(op, result[at], source.data[at]);
    }
}

/* These are the bytes of the result from `offset` on. */
struct merging {
    enum bitop op;
    size_t offset;
    size_t size;
    uint8_t *result;
    uint8_t *seen; /* For ONE, these are the bits of all sources so far. */
};

static bool merge_piece(void *ctx, size_t offset, struct bytes piece)
{
    const struct merging *m = ctx;
    if (m->seen == NULL) {
        merge(m->op, m->result + (offset - m->offset), piece);
        return true;
    }
    for (size_t i = 0, at = offset - m->offset; i < piece.size; i++, at++) {
        uint8_t bits = piece.data[i];
        m->result[at] = (uint8_t)((m->result[at] & ~bits) | (bits & ~m->seen[at]));
        m->seen[at] |= bits;
    }
    return true;
}

/* A short source counts as padded with zeros, so the result has only zeros beyond this size. */
static size_t telling_size(enum bitop op, const struct bitop_sizes *sizes)
{
    if (op == BITOP_DIFF || op == BITOP_ANDOR) {
        return sizes->first;
    }
    return op == BITOP_AND ? sizes->shortest : sizes->longest;
}

/* Opens a source, and returns how many of its bytes from `offset` on lie before `end`. */
static size_t open_source(struct command_call *call,
                          size_t arg,
                          size_t offset,
                          size_t end,
                          struct string *out_source)
{
    enum command_result stop;
    bool is_read = string_get_in_parts(call, call->args[arg], out_source, &stop);
    ensure(is_read); /* bitop_read has already checked it. */
    end = MIN(end, out_source->size);
    return end > offset ? end - offset : 0;
}

/*
 * Fills m->result, which the caller frees. The first source comes last, because three operators set
 * it against the union of the others.
 */
static enum command_result merge_sources(struct command_call *call,
                                         enum bitop op,
                                         const struct bitop_sizes *sizes,
                                         struct merging *m)
{
    size_t end = MIN(telling_size(op, sizes), m->offset + m->size);
    size_t last = call->arg_count - 1;
    enum command_result result = COMMAND_DONE;
    m->result = mem_alloc_zero(m->size);
    m->seen = op == BITOP_ONE ? mem_alloc_zero(m->size) : NULL;
    for (size_t i = last; i >= BITOP_SOURCES_FROM && result == COMMAND_DONE; i--) {
        struct string source;
        size_t size = open_source(call, i, m->offset, end, &source);
        m->op = op >= BITOP_DIFF && i > BITOP_SOURCES_FROM ? BITOP_OR : op;
        if (size > 0 && i == last && op != BITOP_NOT && op != BITOP_ONE) {
            string_read(&source, m->offset, size, m->result);
        } else if (size > 0) {
            string_visit(&source, m->offset, size, merge_piece, m);
        }
        result = string_end(call, &source);
    }
    mem_free(m->seen);
    return result;
}

static enum command_result bitop_store(struct command_call *call,
                                       enum bitop op,
                                       const struct bitop_sizes *sizes)
{
    struct merging m = {.size = sizes->longest};
    enum command_result result = merge_sources(call, op, sizes, &m);
    if (result == COMMAND_DONE) {
        struct object object = {.type = OBJECT_TYPE_STRING, .value = bytes_of(m.result, m.size)};
        result = string_put(call, call->args[2], &object);
    }
    mem_free(m.result);
    return result;
}

static bool note_offset(void *ctx, size_t offset, struct bytes piece)
{
    (void)piece;
    *(size_t *)ctx = offset;
    return false;
}

/*
 * Returns the start of the first page from `at` on in which a source stores bytes, or a larger
 * offset than any. `stored` remembers that for each source, so that no hole is searched twice.
 */
static size_t next_stored(struct command_call *call, size_t at, size_t *stored, struct pages *p)
{
    size_t next = LIMIT_BITMAP_BYTES;
    for (size_t i = BITOP_SOURCES_FROM; i < call->arg_count && pages_spend(p, WORK_ITEM); i++) {
        if (at == 0 || stored[i] < at) {
            struct string source;
            size_t size = open_source(call, i, at, LIMIT_BITMAP_BYTES, &source);
            stored[i] = LIMIT_BITMAP_BYTES;
            if (size > 0) {
                view_expect_all(call->view, &source.object.extent);
                string_visit_stored(&source, at, size, note_offset, &stored[i]);
            }
            pages_fail(p, source.pages.status);
        }
        next = MIN(next, stored[i]);
    }
    return next;
}

/* A result that is too long to be held whole is made a page at a time. */
static enum command_result bitop_store_sparse(struct command_call *call,
                                              enum bitop op,
                                              const struct bitop_sizes *sizes)
{
    size_t *stored = mem_alloc_zero(call->arg_count * sizeof *stored);
    struct string target;
    string_open(&target, call->view, call->args[2], NULL);
    string_change(&target, sizes->longest, (struct bytes){0});
    for (size_t at = 0;; at += STRING_PAGE_BYTES) {
        at = op == BITOP_NOT ? at : next_stored(call, at, stored, &target.pages);
        if (at >= sizes->longest || !string_is_ok(&target)) {
            break;
        }
        struct merging m = {.offset = at, .size = MIN(sizes->longest - at, STRING_PAGE_BYTES)};
        if (merge_sources(call, op, sizes, &m) != COMMAND_DONE) {
            pages_fail(&target.pages, STATUS_NOT_CACHED);
        }
        string_change(&target, at, bytes_of(m.result, m.size));
        mem_free(m.result);
    }
    mem_free(stored);
    return string_end_integer(call, &target, (int64_t)sizes->longest);
}

static enum command_result bitop_run(struct command_call *call)
{
    enum bitop op;
    if (!bitop_parse(call->args[1], &op) || (op >= BITOP_ONE && call->command != &bitop_more)) {
        return command_fail(call, ERROR_SYNTAX);
    }
    if (op >= BITOP_DIFF && call->arg_count == BITOP_SOURCES_FROM + 1) {
        return command_failf(call,
                             "ERR BITOP %s must be called with at least two source keys.",
                             bitop_words[op]);
    }
    if (op == BITOP_NOT && call->arg_count != BITOP_SOURCES_FROM + 1) {
        return command_fail(call, "ERR BITOP NOT must be called with a single source key.");
    }
    struct bitop_sizes sizes;
    enum command_result stop;
    if (!bitop_read(call, &sizes, &stop)) {
        return stop;
    }
    if (sizes.total > LIMIT_BITOP_BYTES) {
        return command_failf(call,
                             "ERR strings of more than %u bytes in one BITOP",
                             LIMIT_BITOP_BYTES);
    }
    if (sizes.longest > LIMIT_VALUE_BYTES) {
        return bitop_store_sparse(call, op, &sizes);
    }
    if (!budget_allows_held(call->view, sizes.longest)) {
        return COMMAND_NOT_CACHED;
    }
    resp_write_integer(call->reply, (int64_t)sizes.longest);
    if (sizes.longest > 0) {
        return bitop_store(call, op, &sizes);
    }
    enum status s = view_delete(call->view, call->args[2]);
    ensure(s == STATUS_OK || s == STATUS_NOT_FOUND);
    return COMMAND_DONE;
}
