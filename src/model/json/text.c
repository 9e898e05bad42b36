#include "model/json/text.h"

#include "base/decimal.h"
#include "base/escape.h"

enum json_kind json_kind_of(struct bytes value)
{
    switch (value.size > 0 ? value.data[0] : 'n') {
    case '{':
        return value.size >= 2 ? JSON_OBJECT : JSON_NULL;
    case '[':
        return value.size >= 2 ? JSON_ARRAY : JSON_NULL;
    case '"':
        return value.size >= 2 ? JSON_STRING : JSON_NULL;
    case 't':
    case 'f':
        return JSON_BOOLEAN;
    case 'n':
        return JSON_NULL;
    default:
        break;
    }
    bool is_integer = value.size <= DECIMAL_BYTES;
    for (size_t i = 1; is_integer && i < value.size; i++) {
        is_integer = value.data[i] != '.' && value.data[i] != 'e';
    }
    return is_integer ? JSON_INTEGER : JSON_FLOAT;
}

const char *json_kind_name(enum json_kind kind)
{
    static const char *const names[] = {
        [JSON_NULL] = "null",
        [JSON_BOOLEAN] = "boolean",
        [JSON_INTEGER] = "integer",
        [JSON_FLOAT] = "number",
        [JSON_STRING] = "string",
        [JSON_ARRAY] = "array",
        [JSON_OBJECT] = "object",
    };
    return names[kind];
}

/* ---- skipping -------------------------------------------------------------------------------- */

/* `at` is behind the first quote. Returns the place behind the last one. */
static size_t skip_string(struct json_job *job, struct bytes text, size_t at)
{
    while (at < text.size) {
        size_t plain = json_plain_bytes(bytes_from(text, at), '"', false);
        at += plain;
        if (!json_spend(job, plain / 4 + 4) || at == text.size) {
            break;
        }
        if (text.data[at] == '"') {
            return at + 1;
        }
        at += text.data[at] == '\\' ? 2 : 0;
    }
    return text.size;
}

/* Returns the place of the next quote or bracket, or also of a comma. */
static size_t skip_scalars(struct json_job *job, struct bytes text, size_t at, bool ends_at_comma)
{
    enum {
        OTHER,
        COMMA,
        MARK
    };
    static const uint8_t classes[UINT8_MAX + 1] = {
        [','] = COMMA,
        ['"'] = MARK,
        ['['] = MARK,
        [']'] = MARK,
        ['{'] = MARK,
        ['}'] = MARK,
    };
    unsigned last = ends_at_comma ? COMMA : MARK;
    for (size_t end = at; at == end && at < text.size;) {
        size_t from = at;
        end = MIN(at + JSON_PIECE_BYTES, text.size);
        while (at < end && classes[text.data[at]] < last) {
            at++;
        }
        at = json_spend(job, at - from + 1) ? at : text.size;
    }
    return at;
}

size_t json_skip(struct json_job *job, struct bytes text)
{
    if (text.size > 0 && text.data[0] == '"') {
        return skip_string(job, text, 1);
    }
    if (!json_is_container(text)) {
        return skip_scalars(job, text, 0, true);
    }
    size_t at = 1;
    for (size_t depth = 1; depth > 0 && (at = skip_scalars(job, text, at, false)) < text.size;) {
        uint8_t mark = text.data[at++];
        if (mark == '"') {
            at = skip_string(job, text, at);
        } else {
            depth = mark == '[' || mark == '{' ? depth + 1 : depth - 1;
        }
    }
    return at;
}

/* ---- items ----------------------------------------------------------------------------------- */

struct json_items json_items_of(struct json_job *job, struct bytes value)
{
    return (struct json_items){
        .job = job,
        .rest = json_is_container(value) ? json_inside(value) : (struct bytes){0},
        .has_names = json_is_object(value),
    };
}

/* Takes a value, and the colon or comma behind it. */
static struct bytes take(struct json_items *items)
{
    struct bytes value = bytes_of(items->rest.data, json_skip(items->job, items->rest));
    items->rest = bytes_from(items->rest, MIN(value.size + 1, items->rest.size));
    return value;
}

bool json_next(struct json_items *items, struct json_item *out_item)
{
    if (items->rest.size == 0) {
        return false;
    }
    out_item->name = items->has_names ? take(items) : bytes_of(items->rest.data, 0);
    out_item->value = take(items);
    bool has_name = !items->has_names || json_kind_of(out_item->name) == JSON_STRING;
    if (!has_name || out_item->value.size == 0) {
        return json_fail(items->job, "ERR the stored document is no JSON; replace or delete it");
    }
    return json_spend(items->job, JSON_WORK_VALUE / 2);
}

uint64_t json_count(struct json_job *job, struct bytes value)
{
    struct json_items items = json_items_of(job, value);
    uint64_t count = 0;
    for (struct json_item item; json_next(&items, &item);) {
        count++;
    }
    return count;
}

bool json_item_at(struct json_job *job, struct bytes value, uint64_t index, struct json_item *out)
{
    struct json_items items = json_items_of(job, value);
    while (json_next(&items, out)) {
        if (index-- == 0) {
            return true;
        }
    }
    return false;
}

/* ---- strings --------------------------------------------------------------------------------- */

struct bytes json_take_characters(struct json_job *job, struct bytes *inout_rest, uint8_t room[4])
{
    struct bytes taken = bytes_of(inout_rest->data, json_plain_bytes(*inout_rest, '\\', false));
    size_t size = taken.size;
    if (size == 0 && inout_rest->size > 0) {
        uint32_t code = '\\';
        size = MAX(escape_read_json(*inout_rest, &code), (size_t)1);
        taken = utf8_encode(code, room);
    }
    *inout_rest = bytes_from(*inout_rest, size);
    return json_spend(job, size / 4 + JSON_WORK_VALUE) ? taken : (struct bytes){0};
}

uint64_t json_string_bytes(struct json_job *job, struct bytes string)
{
    uint8_t room[UTF8_BYTES_MAX];
    uint64_t bytes = 0;
    for (struct bytes rest = json_inside(string); rest.size > 0 && json_is_good(job);) {
        bytes += json_take_characters(job, &rest, room).size;
    }
    return bytes;
}

int json_compare_bytes(struct json_job *job, struct bytes a, struct bytes b)
{
    size_t common = MIN(a.size, b.size);
    for (size_t at = 0; at < common; at += JSON_PIECE_BYTES) {
        size_t size = MIN(common - at, JSON_PIECE_BYTES);
        int order = memcmp(a.data + at, b.data + at, size);
        if (!json_spend(job, size / 8 + 1) || order != 0) {
            return order;
        }
    }
    return (a.size > b.size) - (a.size < b.size);
}
