#include "model/json/parse.h"

#include <float.h>
#include <stdio.h>

#include "base/escape.h"
#include "model/json/members.h"
#include "model/json/number.h"

/* An integer of so many digits has 64 bits. */
#define SAFE_DIGITS 18u

bool json_refuse(struct json_reader *r, const char *problem)
{
    if (r->is_of_path) {
        return json_fail(r->job, "ERR %s at column %zu of the path", problem, r->at + 1);
    }
    return json_fail(r->job,
                     "ERR %s%s at line %zu column %zu",
                     r->at == r->text.size ? "the JSON ends too early: " : "",
                     problem,
                     r->lines + 1,
                     r->at - r->line_at + 1);
}

static inline void skip_blanks(struct json_reader *r)
{
    for (uint8_t c;
         (c = json_peek(r)) <= ' ' && (c == ' ' || c == '\n' || c == '\r' || c == '\t');) {
        r->at++;
        if (c == '\n') {
            r->lines++;
            r->line_at = r->at;
        }
        if (!json_spend_freely(r->job, 1)) {
            return;
        }
    }
}

void json_skip_blanks(struct json_reader *r)
{
    skip_blanks(r);
}

bool json_accept(struct json_reader *r, const char *text)
{
    bool is_next = bytes_has_prefix(bytes_from(r->text, r->at), bytes_of_text(text));
    r->at += is_next ? strlen(text) : 0;
    return is_next;
}

/* Appends at most a piece. json_parse has reserved what nearly all documents need. */
static inline bool put(struct json_reader *r, const void *data, size_t size)
{
    struct buf *out = r->out;
    if (out->size + size > MIN(out->capacity, out->size_max) && !json_reserve(r->job, out, size)) {
        return false;
    }
    memcpy(out->data + out->size, data, size);
    buf_extend(out, size);
    return true;
}

static inline bool copy(struct json_reader *r, size_t size)
{
    r->at += size;
    return put(r, r->text.data + r->at - size, size);
}

/* ---- strings --------------------------------------------------------------------------------- */

static bool put_character(struct json_reader *r, uint32_t code)
{
    static const char specials[] = "\"\\\b\f\n\r\t";
    static const char letters[] = "\"\\bfnrt";
    uint8_t room[sizeof "\\u0000"] = {'\\'};
    const char *special = code <= '\\' ? memchr(specials, (int)code, sizeof specials - 1) : NULL;
    if (special != NULL) {
        room[1] = (uint8_t)letters[special - specials];
        return put(r, room, 2);
    }
    if (code < ' ') {
        return put(r, room, (size_t)snprintf((char *)room, sizeof room, "\\u%04x", code));
    }
    return put(r, room, utf8_encode(code, room).size);
}

static bool read_escape(struct json_reader *r, uint8_t quote)
{
    /* Only the quote that encloses the string may be escaped. */
    if (quote == '\'' && json_accept(r, "\\'")) {
        return put_character(r, '\'');
    }
    uint32_t code = 0;
    size_t size = escape_read_json(bytes_from(r->text, r->at), &code);
    if (size == 0 || (quote == '\'' && r->text.data[r->at + 1] == '"')) {
        return json_refuse(r, "invalid escape, or half a surrogate pair,");
    }
    r->at += size;
    return put_character(r, code);
}

/* Reads what has ended a run of plain bytes, other than the string's own quote. */
static bool read_special(struct json_reader *r, uint8_t quote)
{
    uint8_t c = json_peek(r);
    if (c == '\\') {
        return read_escape(r, quote);
    }
    if (c < ' ') {
        return json_refuse(r, r->at < r->text.size ? "control character" : "expected a quote");
    }
    if (c == '"') {
        r->at++;
        return put_character(r, c);
    }
    size_t size = utf8_size(bytes_from(r->text, r->at));
    return size > 0 ? copy(r, size) : json_refuse(r, "invalid UTF-8");
}

static bool read_any_string(struct json_reader *r)
{
    uint8_t quote = r->text.data[r->at++];
    for (bool is_good = put(r, "\"", 1); is_good; is_good = read_special(r, quote)) {
        size_t plain = quote == '"' ? json_plain_bytes(bytes_from(r->text, r->at), '"', true) : 0;
        if (!copy(r, plain) || !json_spend_freely(r->job, plain / 2 + JSON_WORK_VALUE / 2)) {
            break;
        }
        if (json_peek(r) == quote) {
            r->at++;
            return put(r, "\"", 1);
        }
    }
    return false;
}

/* Most strings are in the stored form already. */
static inline bool read_string(struct json_reader *r)
{
    struct bytes rest = bytes_from(r->text, r->at + 1);
    size_t plain = json_plain_bytes(rest, '"', true);
    if (json_peek(r) != '"' || plain == rest.size || rest.data[plain] != '"') {
        return read_any_string(r);
    }
    return copy(r, plain + 2) && json_spend_freely(r->job, plain / 2 + JSON_WORK_VALUE / 2);
}

/* ---- other scalars --------------------------------------------------------------------------- */

/* Returns how many digits it has passed, which may be too many for a number but not all. */
static inline size_t pass_digits(struct json_reader *r)
{
    size_t from = r->at;
    size_t end = MIN(r->text.size, from + LIMIT_FLOAT_BYTES + 1);
    while (r->at < end && r->text.data[r->at] >= '0' && r->text.data[r->at] <= '9') {
        r->at++;
    }
    return r->at - from;
}

/* Most numbers come in the stored form. No other text of DBL_DIG digits means the same double. */
static bool is_stored_form(struct bytes text, size_t whole, size_t places)
{
    const uint8_t *end = text.data + text.size;
    if (places == 0) {
        return whole <= SAFE_DIGITS && !(text.data[0] == '-' && text.data[1] == '0');
    }
    bool may_be_tiny = places > 4 && memcmp(end - places, "0000", 4) == 0;
    return whole + places <= DBL_DIG && !may_be_tiny && (places == 1 || end[-1] != '0');
}

static bool put_number(struct json_reader *r, struct bytes text)
{
    struct json_number number;
    uint8_t room[JSON_NUMBER_BYTES];
    if (text.size > LIMIT_FLOAT_BYTES || !json_number_read(text, &number)) {
        r->at -= text.size;
        return json_refuse(r, "number out of range");
    }
    struct bytes stored = json_number_write(&number, room);
    return put(r, stored.data, stored.size) &&
           json_spend_freely(r->job, JSON_WORK_NUMBER + text.size);
}

static bool read_number(struct json_reader *r)
{
    size_t from = r->at;
    r->at += json_peek(r) == '-' ? 1 : 0;
    bool has_zero = json_peek(r) == '0';
    size_t whole = pass_digits(r);
    size_t places = 0;
    bool is_valid = whole == 1 || (whole > 1 && !has_zero);
    if (is_valid && json_peek(r) == '.') {
        r->at++;
        is_valid = (places = pass_digits(r)) > 0;
    }
    bool has_exponent = is_valid && (json_peek(r) == 'e' || json_peek(r) == 'E');
    if (has_exponent) {
        r->at++;
        r->at += json_peek(r) == '-' || json_peek(r) == '+' ? 1 : 0;
        is_valid = pass_digits(r) > 0;
    }
    struct bytes text = bytes_of(r->text.data + from, r->at - from);
    if (!is_valid) {
        r->at = from;
        return json_refuse(r, "invalid number");
    }
    return !has_exponent && is_stored_form(text, whole, places) ? put(r, text.data, text.size)
                                                                : put_number(r, text);
}

bool json_read_scalar(struct json_reader *r)
{
    uint8_t c = json_peek(r);
    if (c == '"' || (c == '\'' && r->is_of_path)) {
        return read_string(r);
    }
    if (c == '-' || (c >= '0' && c <= '9')) {
        return read_number(r);
    }
    size_t size = c == 'f' ? strlen("false") : strlen("true");
    bool is_word = size <= r->text.size - r->at &&
                   (c == 'f' ? memcmp(r->text.data + r->at, "false", size)
                             : memcmp(r->text.data + r->at, c == 't' ? "true" : "null", size)) == 0;
    return is_word ? copy(r, size) : json_refuse(r, "expected value");
}

/* ---- arrays and objects ---------------------------------------------------------------------- */

static bool read_value(struct json_reader *r, unsigned depth);

/* Reads what follows an item. Returns true if it is a comma. */
static inline bool goes_on(struct json_reader *r, uint8_t bracket)
{
    skip_blanks(r);
    uint8_t c = json_peek(r);
    if (c != ',' && c != bracket) {
        return json_refuse(r, bracket == ']' ? "expected `,` or `]`" : "expected `,` or `}`");
    }
    return copy(r, 1) && c == ',';
}

/* NOLINTBEGIN(misc-no-recursion): the depth is at most LIMIT_JSON_DEPTH */
static bool read_member(struct json_reader *r, unsigned depth, struct json_member *out)
{
    skip_blanks(r);
    out->name_at = (uint32_t)r->out->size;
    if (json_peek(r) != '"') {
        return json_refuse(r, "expected a name in double quotes");
    }
    if (!read_string(r)) {
        return false;
    }
    out->name_size = (uint32_t)r->out->size - out->name_at;
    out->value_at = (uint32_t)r->out->size + 1;
    skip_blanks(r);
    bool is_good =
        json_peek(r) == ':' ? copy(r, 1) && read_value(r, depth) : json_refuse(r, "expected `:`");
    out->value_size = (uint32_t)r->out->size - out->value_at;
    return is_good;
}

/* Of equal names, the first gives the place and the last the value. */
static void drop_repeated(struct json_reader *r, const struct json_members *members, size_t from)
{
    struct buf object = buf_empty(LIMIT_VALUE_BYTES);
    json_allow(r->job, r->out->size - from);
    bool is_good = json_append_text(r->job, &object, "{");
    for (uint32_t i = 0; is_good && i < members->count; i++) {
        is_good =
            json_append_member(r->job, &object, json_member_in(r->out->data, &members->list[i]));
    }
    r->out->size = from;
    (void)(json_append(r->job, r->out, buf_bytes(&object)) && put(r, "}", 1));
    buf_deinit(&object);
}

static void read_members(struct json_reader *r, unsigned depth)
{
    size_t from = r->out->size - 1;
    bool has_repeated = false;
    struct json_members members;
    struct json_member member = {0};
    json_members_init(&members, r->job);
    while (read_member(r, depth, &member)) {
        has_repeated |= !json_members_put(&members, r->out->data, member);
        if (!goes_on(r, '}')) {
            break;
        }
    }
    if (has_repeated) {
        drop_repeated(r, &members, from);
    }
    json_members_deinit(&members);
}

/* `depth` counts the arrays and objects around the value. */
static bool read_value(struct json_reader *r, unsigned depth)
{
    skip_blanks(r);
    uint8_t c = json_peek(r);
    if (!json_spend_freely(r->job, JSON_WORK_VALUE)) {
        return false;
    }
    if (c != '[' && c != '{') {
        return json_read_scalar(r);
    }
    if (++depth > LIMIT_JSON_DEPTH) {
        char problem[64];
        (void)snprintf(problem, sizeof problem, "more than %u levels of nesting", LIMIT_JSON_DEPTH);
        return json_refuse(r, problem);
    }
    r->depth_max = MAX(r->depth_max, depth);
    if (!copy(r, 1)) {
        return false;
    }
    skip_blanks(r);
    if (json_peek(r) == (c == '[' ? ']' : '}')) {
        return copy(r, 1);
    }
    if (c == '{') {
        read_members(r, depth);
    }
    while (c == '[' && read_value(r, depth) && goes_on(r, ']')) {
    }
    return json_is_good(r->job);
}
/* NOLINTEND(misc-no-recursion) */

unsigned json_parse(struct json_job *job, struct bytes text, struct buf *out)
{
    struct json_reader r = {.job = job, .text = text, .out = out};
    json_allow(job, text.size);
    if (text.size > 0 && text.data[0] >= 0xef) {
        (void)json_refuse(&r, "expected UTF-8 without a byte order mark");
    } else if (json_reserve(job, out, MIN(text.size, buf_room(out))) && read_value(&r, 0)) {
        skip_blanks(&r);
        (void)(r.at == text.size || json_refuse(&r, "trailing characters"));
        (void)json_afford(job, out->size);
    }
    return r.depth_max;
}

bool json_may_nest(struct json_job *job, unsigned depth, unsigned enclosing)
{
    return depth + enclosing <= LIMIT_JSON_DEPTH ||
           json_fail(job,
                     "ERR the document would have more than %u levels of nesting",
                     LIMIT_JSON_DEPTH);
}
