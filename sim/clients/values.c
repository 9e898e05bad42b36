#include "sim/clients/values.h"

#include <inttypes.h>
#include <string.h>

#include "base/limits.h"
#include "base/prng.h"
#include "base/protocol/resp_writer.h"
#include "model/keyspace/hash.h"

#define PADDING_BYTES_MAX 500u
/* One element in so many is larger than a page. */
#define OVERSIZED_EVERY 64u

static const char digits[] = "0123456789abcdef";

/* Prints "v17." followed by letters whose count is derived from the number. */
static void print_text_value(struct buf *out, int64_t number)
{
    uint64_t mix = prng_mix((uint64_t)number);
    uint64_t limit = mix % 1000 < 400   ? 20
                     : mix % 1000 < 750 ? 700
                     : mix % 1000 < 995 ? 3000
                                        : 20000;
    size_t size = (size_t)(mix / 1000 % limit);
    buf_printf(out, "v%" PRId64 ".", number);
    memset(buf_reserve(out, size), 'a' + (int)(mix % 26), size);
    buf_extend(out, size);
}

void value_print(struct linear_value v, struct buf *out)
{
    if (v.type == LINEAR_TEXT) {
        print_text_value(out, v.number);
    } else {
        buf_printf(out, "%" PRId64, v.number);
    }
}

bool value_parse(struct bytes text, struct linear_value *out_value)
{
    int64_t number = 0;
    if (text.size > 0 && text.data[0] != 'v') {
        *out_value = (struct linear_value){.type = LINEAR_INTEGER};
        return bytes_to_i64(text, &out_value->number);
    }
    const uint8_t *dot = text.size > 0 ? memchr(text.data, '.', text.size) : NULL;
    if (dot == NULL ||
        !bytes_to_i64(bytes_of(text.data + 1, (size_t)(dot - text.data) - 1), &number)) {
        return false;
    }
    struct buf expected;
    buf_init(&expected, VALUE_BYTES_MAX);
    print_text_value(&expected, number);
    bool is_equal = bytes_equal(buf_bytes(&expected), text);
    buf_deinit(&expected);
    *out_value = (struct linear_value){.type = LINEAR_TEXT, .number = number};
    return is_equal;
}

bool is_filled_with(struct bytes text, uint8_t byte)
{
    return text.size == 0 ||
           (text.data[0] == byte && memcmp(text.data, text.data + 1, text.size - 1) == 0);
}

bool starts_with(struct bytes text, const char *prefix)
{
    size_t size = strlen(prefix);
    return text.size > size && memcmp(text.data, prefix, size) == 0;
}

bool tag_parse(const uint8_t tag[TAG_BYTES], uint32_t *out_number)
{
    *out_number = 0;
    for (unsigned i = 0; i + 1 < TAG_BYTES; i++) {
        uint32_t digit = (uint32_t)(tag[i] <= '9' ? tag[i] - '0' : tag[i] - 'a' + 10) % 16;
        if (tag[i] != (uint8_t)digits[digit]) {
            return false;
        }
        *out_number = *out_number * 16 + digit;
    }
    return tag[TAG_BYTES - 1] == ';';
}

size_t element_size(uint32_t number)
{
    if (number < SHORT_ELEMENTS) {
        return HASH_SMALL_ELEMENT_BYTES_MAX - number % 4;
    }
    size_t least = (number + 1) % OVERSIZED_EVERY == 0 ? LIMIT_PAGE_BYTES : TAG_BYTES;
    return least + prng_mix(number) % PADDING_BYTES_MAX;
}

static uint8_t padding_of(uint32_t number)
{
    return (uint8_t)('a' + number % 26);
}

bool element_parse(struct bytes text, uint32_t *out_number)
{
    return text.size >= TAG_BYTES && tag_parse(text.data, out_number) &&
           text.size == element_size(*out_number) &&
           is_filled_with(bytes_of(text.data + TAG_BYTES, text.size - TAG_BYTES),
                          padding_of(*out_number));
}

static void element_fill(uint32_t number, uint8_t *out)
{
    memset(out, padding_of(number), element_size(number));
    out[TAG_BYTES - 1] = ';';
    for (size_t i = TAG_BYTES - 1; i > 0; i--, number /= 16) {
        out[i - 1] = (uint8_t)digits[number % 16];
    }
}

void element_print(uint32_t number, struct buf *out)
{
    element_fill(number, buf_reserve(out, element_size(number)));
    buf_extend(out, element_size(number));
}

void resp_put_element(struct buf *out, uint32_t number)
{
    size_t at = 0;
    resp_write_bulk_room(out, element_size(number), &at);
    element_fill(number, out->data + at);
}

void resp_put_bulk(struct buf *out, struct bytes bytes)
{
    resp_write_bulk(out, bytes);
}

void resp_put_text(struct buf *out, const char *text)
{
    resp_put_bulk(out, bytes_of_text(text));
}

void resp_put_value(struct buf *out, struct linear_value v)
{
    struct buf text;
    buf_init(&text, VALUE_BYTES_MAX);
    value_print(v, &text);
    resp_put_bulk(out, buf_bytes(&text));
    buf_deinit(&text);
}
