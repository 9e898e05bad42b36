/* LCS: the longest common subsequence of two strings. */
#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/types/bits.h"

static enum command_result lcs_run(struct command_call *call);

const struct command command_table_lcs[] = {
    {
        .name = "lcs",
        .handler = lcs_run,
        .id = COMMAND_ID_LCS,
        ONE_SHARD_COMMAND(SECTION_STRING),
        .arity = -3,
        .syntax = "key1:key key2:key [LEN] [IDX] [MINMATCHLEN min-match-len:int] [WITHMATCHLEN]",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 2, .step = 1, .access = "RO access"},
        .since = "7.0.0",
        .complexity = "O(N*M) where N and M are the lengths of s1 and s2, respectively",
        .summary = "Find longest common substring",
    },
    {.name = NULL},
};

/* ---- options --------------------------------------------------------------------------------- */

struct lcs_options {
    bool wants_length;
    bool wants_matches;
    bool with_match_lengths;
    int64_t match_length_min;
};

/* Parses the options. On error, writes the reply and returns false. */
static bool parse(struct command_call *call, struct lcs_options *out_options)
{
    struct lcs_options o = {0};
    for (size_t i = 3; i < call->arg_count; i++) {
        struct bytes word = call->args[i];
        if (bytes_equal_nocase(word, "idx")) {
            o.wants_matches = true;
        } else if (bytes_equal_nocase(word, "len")) {
            o.wants_length = true;
        } else if (bytes_equal_nocase(word, "withmatchlen")) {
            o.with_match_lengths = true;
        } else if (bytes_equal_nocase(word, "minmatchlen") && i + 1 < call->arg_count) {
            if (!argument_integer(call, call->args[++i], &o.match_length_min)) {
                return false;
            }
        } else {
            return argument_refuse(call, ERROR_SYNTAX);
        }
    }
    if (o.wants_matches && o.wants_length) {
        return argument_refuse(call,
                               "ERR If you want both the length and indexes, please just use IDX.");
    }
    *out_options = o;
    return true;
}

/* ---- the table ------------------------------------------------------------------------------- */

/*
 * This is the classic dynamic programming table over all pairs of prefixes, but it keeps only one
 * row of lengths, plus one bit per pair. Where the two bytes differ, the bit says whether
 * backtracking shortens a (set) or b. That is enough to backtrack, in about a thirtieth of the
 * memory.
 */
struct lcs {
    struct bytes a;
    struct bytes b;
    uint32_t *row;   /* b.size + 1 lengths */
    uint8_t *shrink; /* a.size * b.size bits */
};

#define WORK_CELL 3u

static uint64_t table_cells(uint64_t a_size, uint64_t b_size)
{
    return (a_size + 1) * (b_size + 1);
}

static size_t shrink_bytes(struct bytes a, struct bytes b)
{
    return a.size * b.size / BITS_PER_BYTE + 1;
}

static bool shrinks_a(const struct lcs *l, size_t i, size_t j)
{
    size_t cell = (i - 1) * l->b.size + (j - 1);
    return (l->shrink[cell / BITS_PER_BYTE] >> cell % BITS_PER_BYTE & 1) != 0;
}

/* Computes the table row for the first i bytes of a against all prefixes of b. */
static void fill_row(struct lcs *l, size_t i)
{
    uint32_t diagonal = 0; /* previous row, previous column */
    size_t cell = (i - 1) * l->b.size;
    for (size_t j = 1; j <= l->b.size; j++, cell++) {
        uint32_t above = l->row[j];
        uint32_t left = l->row[j - 1];
        if (l->a.data[i - 1] == l->b.data[j - 1]) {
            l->row[j] = diagonal + 1;
        } else if (above > left) {
            l->shrink[cell / BITS_PER_BYTE] |= (uint8_t)(1u << cell % BITS_PER_BYTE);
        } else {
            l->row[j] = left;
        }
        diagonal = above;
    }
}

static void lcs_init(struct lcs *l, struct bytes a, struct bytes b)
{
    ensure(table_cells(a.size, b.size) <= LIMIT_LCS_CELLS);
    *l = (struct lcs){
        .a = a,
        .b = b,
        .row = mem_alloc_zero((b.size + 1) * sizeof(uint32_t)),
        .shrink = mem_alloc_zero(shrink_bytes(a, b)),
    };
}

/* False is as in view_spend. */
static bool lcs_fill(struct lcs *l, struct view *view)
{
    for (size_t i = 1; i <= l->a.size; i++) {
        fill_row(l, i);
        if (!view_spend(view, (l->b.size + 1) * WORK_CELL)) {
            return false;
        }
    }
    return true;
}

static void lcs_deinit(struct lcs *l)
{
    mem_free(l->row);
    mem_free(l->shrink);
}

static size_t lcs_length(const struct lcs *l)
{
    return l->row[l->b.size];
}

/* ---- backtracking ---------------------------------------------------------------------------- */

/* A match is a contiguous run of bytes in both strings. */
struct match {
    size_t a;
    size_t b;
    size_t length;
};

/* Holds the backtracking position: the lengths of the remaining prefixes of a and b. */
struct walk {
    size_t i;
    size_t j;
};

/* Finds the next match towards the start of the strings. Returns false if there is none. */
static bool next_match(const struct lcs *l, struct walk *walk, struct match *out_match)
{
    size_t length = 0;
    while (walk->i > 0 && walk->j > 0) {
        if (l->a.data[walk->i - 1] == l->b.data[walk->j - 1]) {
            walk->i--;
            walk->j--;
            length++;
        } else if (length > 0) {
            break;
        } else if (shrinks_a(l, walk->i, walk->j)) {
            walk->i--;
        } else {
            walk->j--;
        }
    }
    *out_match = (struct match){.a = walk->i, .b = walk->j, .length = length};
    return length > 0;
}

static void write_text(struct command_call *call, const struct lcs *l)
{
    size_t size = lcs_length(l);
    uint8_t *text = mem_alloc(size + 1);
    struct walk walk = {.i = l->a.size, .j = l->b.size};
    struct match match;
    size_t left = size;
    while (next_match(l, &walk, &match)) {
        left -= match.length;
        memcpy(text + left, l->a.data + match.a, match.length);
    }
    ensure(left == 0);
    resp_write_bulk(call->reply, bytes_of(text, size));
    mem_free(text);
}

static void write_range(struct buf *reply, size_t first, size_t length)
{
    resp_write_array(reply, 2);
    resp_write_integer(reply, (int64_t)first);
    resp_write_integer(reply, (int64_t)(first + length - 1));
}

static bool is_long_enough(const struct match *match, const struct lcs_options *o)
{
    return (int64_t)match->length >= o->match_length_min;
}

/* Writes the matches from last to first. It backtracks twice, because the count precedes them. */
static void write_matches(struct command_call *call,
                          const struct lcs *l,
                          const struct lcs_options *o)
{
    struct match match;
    size_t count = 0;
    struct walk walk = {.i = l->a.size, .j = l->b.size};
    while (next_match(l, &walk, &match)) {
        count += is_long_enough(&match, o) ? 1 : 0;
    }
    resp_write_map(call->reply, call->resp, 2);
    resp_write_bulk_text(call->reply, "matches");
    resp_write_array(call->reply, count);
    walk = (struct walk){.i = l->a.size, .j = l->b.size};
    while (next_match(l, &walk, &match)) {
        if (is_long_enough(&match, o)) {
            resp_write_array(call->reply, o->with_match_lengths ? 3 : 2);
            write_range(call->reply, match.a, match.length);
            write_range(call->reply, match.b, match.length);
            if (o->with_match_lengths) {
                resp_write_integer(call->reply, (int64_t)match.length);
            }
        }
    }
    resp_field_integer(call->reply, "len", (int64_t)lcs_length(l));
}

/* ---- LCS ------------------------------------------------------------------------------------- */

/*
 * Like string_get, but with the special wrong-type error that Redis has for LCS. On false, the
 * handler must return *out_stop.
 */
static bool read_string(struct command_call *call,
                        struct bytes key,
                        bool is_again,
                        struct string *out_string,
                        enum command_result *out_stop)
{
    struct object object = {0};
    enum status s =
        is_again ? view_get(call->view, key, &object) : command_look_up(call, key, &object);
    *out_stop = COMMAND_NOT_CACHED;
    if (s == STATUS_OK && object.type != OBJECT_TYPE_STRING) {
        *out_stop = command_fail(call, "ERR The specified keys must contain string values");
        return false;
    }
    string_open(out_string, call->view, key, s == STATUS_OK ? &object : NULL);
    return s != STATUS_NOT_CACHED && string_is_ok(out_string);
}

static void write_result(struct command_call *call,
                         const struct lcs *l,
                         const struct lcs_options *o)
{
    if (o->wants_length) {
        resp_write_integer(call->reply, (int64_t)lcs_length(l));
    } else if (o->wants_matches) {
        write_matches(call, l, o);
    } else {
        write_text(call, l);
    }
}

static enum command_result lcs_run(struct command_call *call)
{
    struct string a;
    struct string b;
    enum command_result stop;
    /* Reading b deletes it if it has expired, which ends the borrow of a. So a is read again. */
    if (!read_string(call, call->args[1], false, &a, &stop) ||
        !read_string(call, call->args[2], false, &b, &stop) ||
        !read_string(call, call->args[1], true, &a, &stop)) {
        return stop;
    }
    struct lcs_options o;
    if (!parse(call, &o)) {
        return COMMAND_ERROR;
    }
    if (table_cells(a.size, b.size) > LIMIT_LCS_CELLS) {
        return command_fail(call,
                            "ERR Insufficient memory, transient memory for LCS exceeds "
                            "proto-max-bulk-len");
    }
    struct lcs l;
    struct bytes a_bytes = string_whole(&a);
    lcs_init(&l, a_bytes, string_is_ok(&a) ? string_whole(&b) : (struct bytes){0});
    bool is_done = string_is_ok(&a) && string_is_ok(&b) && lcs_fill(&l, call->view);
    if (is_done) {
        write_result(call, &l, &o);
    }
    lcs_deinit(&l);
    string_close(&a);
    string_close(&b);
    return is_done ? COMMAND_DONE : COMMAND_NOT_CACHED;
}
