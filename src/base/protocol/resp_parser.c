#include "base/protocol/resp_parser.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/quoted.h"

#define ARGS_FIRST 4u
/* A connection keeps at most this much memory between commands. */
#define ARGS_KEPT_MAX 64u
#define SCRATCH_KEPT_MAX ((size_t)KIB)
/*
 * Like Redis, the parser rejects an unterminated line only once it is longer than this, because the
 * next byte may still end it.
 */
#define LINE_END_OFFSET_MAX ((size_t)LIMIT_INLINE_BYTES)
/* An inline request reserves scratch space for its line and the terminator. */
#define SCRATCH_BYTES_MAX (LINE_END_OFFSET_MAX + 1)

/* A length of so many digits is below every limit, even in each of ARGS_KEPT_MAX arguments. */
#define SHORT_DIGITS_MAX 5u
_Static_assert(ARGS_KEPT_MAX * 100000u <= LIMIT_VALUE_BYTES &&
                   LIMIT_VALUE_BYTES <= LIMIT_COMMAND_BYTES,
               "a short request needs no check of its size");

void resp_parser_init(struct resp_parser *p)
{
    *p = (struct resp_parser){.state = RESP_PARSER_STATE_START};
    buf_init(&p->scratch, SCRATCH_BYTES_MAX);
}

void resp_parser_deinit(struct resp_parser *p)
{
    mem_free(p->args);
    buf_deinit(&p->scratch);
    *p = (struct resp_parser){.state = RESP_PARSER_STATE_FAILED};
}

const char *resp_parser_error(const struct resp_parser *p)
{
    ensure(p->state == RESP_PARSER_STATE_FAILED);
    return p->error;
}

size_t resp_parser_wanted(const struct resp_parser *p)
{
    if (p->state != RESP_PARSER_STATE_BULK_BODY) {
        return 0;
    }
    size_t end = p->offset + p->bulk_size + 2;
    return end > p->seen ? end - p->seen : 0;
}

static enum resp_parse fail(struct resp_parser *p, const char *text)
{
    (void)snprintf(p->error, sizeof(p->error), "Protocol error: %s", text);
    p->state = RESP_PARSER_STATE_FAILED;
    return RESP_PARSE_ERROR;
}

/* PROTO-3: the array grows with the arguments received, never with the count the client claimed. */
static void args_add(struct resp_parser *p, struct bytes arg)
{
    if (p->args_count == p->args_capacity) {
        p->args_capacity = p->args_capacity > 0 ? p->args_capacity * 2 : ARGS_FIRST;
        p->args = mem_realloc(p->args, p->args_capacity * sizeof(*p->args));
    }
    ensure(p->args_count < LIMIT_ARGUMENTS);
    p->args[p->args_count++] = arg;
}

/* PROTO-4: a large command's array is freed when a small command, or no input, follows. */
static void args_shrink(struct resp_parser *p, size_t count)
{
    ensure(p->args_count == 0);
    if (p->args_capacity > ARGS_KEPT_MAX && count <= ARGS_KEPT_MAX) {
        reached("protocol: large argument array given back");
        mem_free(p->args);
        p->args = NULL;
        p->args_capacity = 0;
    }
}

/*
 * The input may move before the command is complete, so until then data holds the offset of the
 * argument in the input; args_point_into turns offsets into addresses.
 */
static struct bytes arg_at(size_t offset, size_t size)
{
    return (struct bytes){.data = (const uint8_t *)(uintptr_t)offset, .size = size};
}

static void args_point_into(struct resp_parser *p, struct bytes input)
{
    for (size_t i = 0; i < p->args_count; i++) {
        size_t offset = (size_t)(uintptr_t)p->args[i].data;
        ensure(offset <= input.size);
        ensure(p->args[i].size <= input.size - offset);
        p->args[i].data = input.data + offset;
    }
}

/* Moves p->scanned on to the end of the line that begins at p->offset. COMMAND means found. */
static enum resp_parse line_find(struct resp_parser *p,
                                 struct bytes input,
                                 uint8_t end,
                                 const char *too_long)
{
    ensure(p->scanned >= p->offset);
    size_t limit = p->offset + LINE_END_OFFSET_MAX + 1;
    size_t stop = MIN(input.size, limit);
    if (p->scanned < stop) {
        const uint8_t *found = memchr(input.data + p->scanned, end, stop - p->scanned);
        if (found != NULL) {
            p->scanned = (size_t)(found - input.data);
            return RESP_PARSE_COMMAND;
        }
        p->scanned = stop;
    }
    return stop == limit ? fail(p, too_long) : RESP_PARSE_MORE;
}

static enum resp_parse next_inline(struct resp_parser *p, struct bytes input, size_t *out_used)
{
    /* A node's greeting may have no line end, and the node would wait for an answer in vain. */
    static const char greeting[] = "DGONGPER\x80";
    if (input.size >= sizeof greeting && memcmp(input.data, greeting, sizeof greeting) == 0) {
        return fail(p, "this port is for clients, not for nodes");
    }
    enum resp_parse parse = line_find(p, input, '\n', "too big inline request");
    if (parse != RESP_PARSE_COMMAND) {
        return parse;
    }
    size_t line_end = p->scanned;

    /* Unquoting never lengthens a word, so after this reservation scratch does not move. */
    buf_reserve(&p->scratch, line_end + 1);
    struct quoted s = {.at = input.data, .end = input.data + line_end, .scratch = &p->scratch};
    while (quoted_skip_blanks(&s)) {
        struct bytes word = {0};
        if (!quoted_take_word(&s, &word)) {
            return fail(p, "unbalanced quotes in request");
        }
        args_add(p, word);
    }
    *out_used = line_end + 1;
    return RESP_PARSE_COMMAND;
}

/*
 * Reads the header line at p->offset, and on COMMAND advances past it. As in Redis, any byte
 * after the CR is accepted as the LF. An invalid number reads as INT64_MAX, which exceeds every
 * limit.
 */
static enum resp_parse header_read(struct resp_parser *p,
                                   struct bytes input,
                                   const char *too_long,
                                   uint8_t *out_type_byte,
                                   int64_t *out_number)
{
    enum resp_parse parse = line_find(p, input, '\r', too_long);
    if (parse != RESP_PARSE_COMMAND) {
        return parse;
    }
    size_t line_end = p->scanned;
    if (input.size - line_end < 2) {
        return RESP_PARSE_MORE;
    }
    *out_type_byte = input.data[p->offset];
    size_t first = p->offset + 1;
    if (first > line_end ||
        !bytes_to_i64(bytes_of(input.data + first, line_end - first), out_number)) {
        *out_number = INT64_MAX;
    }
    p->offset = line_end + 2;
    p->scanned = p->offset;
    return RESP_PARSE_COMMAND;
}

static enum resp_parse next_count(struct resp_parser *p, struct bytes input)
{
    uint8_t type_byte = 0;
    int64_t count = 0;
    enum resp_parse parse = header_read(p, input, "too big mbulk count string", &type_byte, &count);
    if (parse != RESP_PARSE_COMMAND) {
        return parse;
    }
    ensure(type_byte == '*');
    if (count > (int64_t)LIMIT_ARGUMENTS) {
        return fail(p, "invalid multibulk length");
    }
    p->args_left = count > 0 ? (size_t)count : 0;
    args_shrink(p, p->args_left);
    p->state = RESP_PARSER_STATE_BULK_HEADER;
    return RESP_PARSE_COMMAND;
}

static enum resp_parse next_bulk_header(struct resp_parser *p, struct bytes input)
{
    uint8_t type_byte = 0;
    int64_t size = 0;
    enum resp_parse parse = header_read(p, input, "too big bulk count string", &type_byte, &size);
    if (parse != RESP_PARSE_COMMAND) {
        return parse;
    }
    if (type_byte != '$') {
        char text[] = "expected '$', got '?'";
        if (type_byte == '\r' || type_byte == '\n' || type_byte == '\0') {
            type_byte = ' ';
        }
        text[sizeof(text) - 3] = (char)type_byte;
        return fail(p, text);
    }
    if (size < 0 || size > (int64_t)LIMIT_VALUE_BYTES) {
        return fail(p, "invalid bulk length");
    }
    if ((size_t)size > LIMIT_COMMAND_BYTES - p->command_bytes) {
        return fail(p, "too big request");
    }
    p->bulk_size = (size_t)size;
    p->command_bytes += p->bulk_size;
    p->state = RESP_PARSER_STATE_BULK_BODY;
    return RESP_PARSE_COMMAND;
}

/* As in Redis, the two bytes after the body are skipped without being checked. */
static enum resp_parse next_bulk_body(struct resp_parser *p, struct bytes input)
{
    if (input.size - p->offset < p->bulk_size + 2) {
        return RESP_PARSE_MORE;
    }
    args_add(p, arg_at(p->offset, p->bulk_size));
    p->offset += p->bulk_size + 2;
    p->scanned = p->offset;
    p->args_left--;
    p->state = RESP_PARSER_STATE_BULK_HEADER;
    return RESP_PARSE_COMMAND;
}

/*
 * Parses a multi-bulk request part by part. Each helper returns COMMAND once its part is complete.
 */
static enum resp_parse next_multibulk(struct resp_parser *p, struct bytes input, size_t *out_used)
{
    enum resp_parse parse = RESP_PARSE_COMMAND;
    if (p->state == RESP_PARSER_STATE_COUNT) {
        parse = next_count(p, input);
    }
    while (parse == RESP_PARSE_COMMAND && p->args_left > 0) {
        if (p->state == RESP_PARSER_STATE_BULK_HEADER) {
            parse = next_bulk_header(p, input);
        } else {
            ensure(p->state == RESP_PARSER_STATE_BULK_BODY);
            parse = next_bulk_body(p, input);
        }
    }
    if (parse == RESP_PARSE_COMMAND) {
        args_point_into(p, input);
        *out_used = p->offset;
    }
    return parse;
}

/* Reads a complete header with a small number. Returns where it ends, or NULL for anything else. */
static inline const uint8_t *short_header(const uint8_t *at,
                                          const uint8_t *end,
                                          uint8_t type_byte,
                                          size_t *out_number)
{
    /* Even the last header of a request with an empty argument has this much behind its start. */
    if (end - at < (ptrdiff_t)strlen("$0\r\n\r\n") || *at != type_byte) {
        return NULL;
    }
    const uint8_t *digits = ++at;
    size_t number = 0;
    while (at < digits + SHORT_DIGITS_MAX && *at >= '0' && *at <= '9') {
        number = number * 10 + (size_t)(*at++ - '0');
    }
    *out_number = number;
    bool is_number = at == digits + 1 || (at > digits && *digits != '0');
    return is_number && end - at >= 2 && *at == '\r' ? at + 2 : NULL;
}

/*
 * Nearly all requests are short, valid and complete, so they need no state to resume from. This
 * returns the size of such a request, and leaves any other to the state machine with 0 (PROTO-1).
 */
static inline size_t parse_short(struct bytes input,
                                 struct bytes *args,
                                 size_t capacity,
                                 size_t *out_count)
{
    const uint8_t *end = input.data + input.size;
    size_t count = 0;
    const uint8_t *at = short_header(input.data, end, '*', &count);
    if (at == NULL || count > capacity) {
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        size_t size = 0;
        at = short_header(at, end, '$', &size);
        if (at == NULL || (size_t)(end - at) < size + 2) {
            return 0;
        }
        args[i] = bytes_of(at, size);
        at += size + 2;
    }
    *out_count = count;
    return (size_t)(at - input.data);
}

static bool must_shrink(const struct resp_parser *p)
{
    return p->args_capacity > ARGS_KEPT_MAX || p->scratch.capacity > SCRATCH_KEPT_MAX;
}

static size_t next_short(struct resp_parser *p, struct bytes input)
{
    return must_shrink(p) ? 0 : parse_short(input, p->args, p->args_capacity, &p->args_count);
}

static void start(struct resp_parser *p, uint8_t first)
{
    p->offset = 0;
    p->scanned = 0;
    p->seen = 0;
    p->command_bytes = 0;
    p->args_left = 0;
    p->args_count = 0;
    buf_clear(&p->scratch, SCRATCH_KEPT_MAX);
    p->state = first == '*' ? RESP_PARSER_STATE_COUNT : RESP_PARSER_STATE_INLINE;
    if (p->state == RESP_PARSER_STATE_INLINE) {
        args_shrink(p, 0);
    }
}

enum resp_parse resp_parser_next(struct resp_parser *p,
                                 struct bytes input,
                                 size_t *out_used,
                                 const struct bytes **out_args,
                                 size_t *out_count)
{
    if (p->state == RESP_PARSER_STATE_FAILED) {
        return RESP_PARSE_ERROR;
    }
    if (p->state == RESP_PARSER_STATE_START) {
        if (input.size == 0) {
            p->args_count = 0;
            args_shrink(p, 0);
            buf_clear(&p->scratch, SCRATCH_KEPT_MAX);
            return RESP_PARSE_MORE;
        }
        size_t size = next_short(p, input);
        if (size > 0) {
            reached("protocol: a short request is parsed at once");
            *out_used = size;
            *out_args = p->args;
            *out_count = p->args_count;
            return RESP_PARSE_COMMAND;
        }
        start(p, input.data[0]);
    }
    ensure(input.size >= p->seen);

    size_t used = 0;
    enum resp_parse parse = p->state == RESP_PARSER_STATE_INLINE ? next_inline(p, input, &used)
                                                                 : next_multibulk(p, input, &used);
    p->seen = input.size;
    if (parse != RESP_PARSE_COMMAND) {
        return parse;
    }
    ensure(used > 0);
    ensure(used <= input.size);
    p->state = RESP_PARSER_STATE_START;
    *out_used = used;
    *out_args = p->args;
    *out_count = p->args_count;
    return RESP_PARSE_COMMAND;
}

size_t resp_parser_memory(const struct resp_parser *p)
{
    return p->args_capacity * sizeof p->args[0] + p->scratch.capacity;
}

/* ---- parsing on another thread (PROTO-9) ----------------------------------------------------- */

/* An outline has this for each request, cut off after its last argument. It is never stored. */
struct outlined_request {
    struct outlined_head {
        uint16_t size;
        uint16_t count;
    } head;
    struct outlined_arg {
        uint16_t offset;
        uint16_t size;
    } args[ARGS_KEPT_MAX];
};

static size_t outlined_size(size_t count)
{
    return offsetof(struct outlined_request, args) + count * sizeof(struct outlined_arg);
}

size_t resp_outline(struct bytes input, struct buf *outline)
{
    size_t done = 0;
    while (done < input.size) {
        struct bytes rest = bytes_from(input, done);
        struct bytes args[ARGS_KEPT_MAX];
        size_t count = 0;
        size_t size = parse_short(rest, args, ARGS_KEPT_MAX, &count);
        if (size == 0 || size > UINT16_MAX) {
            break;
        }
        struct outlined_request request;
        request.head = (struct outlined_head){.size = (uint16_t)size, .count = (uint16_t)count};
        for (size_t i = 0; i < count; i++) {
            request.args[i].offset = (uint16_t)(args[i].data - rest.data);
            request.args[i].size = (uint16_t)args[i].size;
        }
        buf_append(outline, &request, outlined_size(count));
        done += size;
    }
    return done;
}

#ifdef DOUGONG_SLOW_CHECKS
static bool parses_alike(const struct resp_parser *p, struct bytes input, size_t size)
{
    struct resp_parser fresh;
    resp_parser_init(&fresh);
    start(&fresh, input.data[0]);
    size_t used = 0;
    bool is_alike = input.data[0] == '*' &&
                    next_multibulk(&fresh, input, &used) == RESP_PARSE_COMMAND && used == size &&
                    fresh.args_count == p->args_count;
    for (size_t i = 0; is_alike && i < p->args_count; i++) {
        is_alike = fresh.args[i].data == p->args[i].data && fresh.args[i].size == p->args[i].size;
    }
    resp_parser_deinit(&fresh);
    return is_alike;
}
#endif

size_t resp_parser_adopt(struct resp_parser *p,
                         struct resp_outlined *o,
                         struct bytes input,
                         const struct bytes **out_args,
                         size_t *out_count)
{
    const uint8_t *request = o->outline.data;
    struct outlined_head head;
    memcpy(&head, request, sizeof head);
    size_t taken = outlined_size(head.count);
    ensure(taken <= o->outline.size);
    o->outline = bytes_of(request + taken, o->outline.size - taken);
    o->input_left -= head.size;
    if (p->state != RESP_PARSER_STATE_START || head.size > input.size ||
        head.count > p->args_capacity || must_shrink(p)) {
        return 0;
    }
    for (size_t i = 0; i < head.count; i++) {
        struct outlined_arg arg;
        memcpy(&arg, request + outlined_size(i), sizeof arg);
        p->args[i] = bytes_of(input.data + arg.offset, arg.size);
    }
    p->args_count = head.count;
    reached("protocol: a request is taken from an outline");
    ensure_slow(parses_alike(p, input, head.size));
    *out_args = p->args;
    *out_count = p->args_count;
    return head.size;
}
