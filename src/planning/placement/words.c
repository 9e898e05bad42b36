#include "planning/placement/words.h"

#include "base/decimal.h"

static const char hex_digits[] = "0123456789abcdef";

void words_print_hex(struct bytes bytes, struct buf *out)
{
    for (size_t i = 0; i < bytes.size; i++) {
        buf_append(out, &hex_digits[bytes.data[i] >> 4], 1);
        buf_append(out, &hex_digits[bytes.data[i] & 15], 1);
    }
}

void words_print_id(const uint8_t id[MAP_ID_BYTES], struct buf *out)
{
    words_print_hex(bytes_of(id, MAP_ID_BYTES), out);
}

void words_print(const char *word, struct buf *out)
{
    buf_append(out, " ", 1);
    buf_append_text(out, word);
}

void words_print_number(uint32_t number, struct buf *out)
{
    uint8_t room[DECIMAL_BYTES];
    buf_append(out, " ", 1);
    buf_append_bytes(out, decimal_of_u64(number, room));
}

struct bytes words_take(struct bytes *rest)
{
    size_t size = 0;
    while (size < rest->size && rest->data[size] != ' ' && rest->data[size] != '\n') {
        size++;
    }
    struct bytes word = bytes_of(rest->data, size);
    size += size < rest->size ? 1 : 0;
    *rest = size > 0 ? bytes_of(rest->data + size, rest->size - size) : *rest;
    return word;
}

bool words_take_if(struct bytes *rest, const char *word)
{
    struct bytes ahead = *rest;
    if (!bytes_equal_text(words_take(&ahead), word)) {
        return false;
    }
    *rest = ahead;
    return true;
}

uint32_t words_take_number(struct bytes *rest, uint32_t least, uint32_t most)
{
    int64_t number = 0;
    bool is_good = bytes_to_i64(words_take(rest), &number) && number >= least && number <= most;
    return is_good ? (uint32_t)number : least;
}

unsigned words_take_name(struct bytes *rest, const char *const *names, unsigned count)
{
    struct bytes word = words_take(rest);
    unsigned i = count - 1;
    while (i > 0 && !bytes_equal_text(word, names[i])) {
        i--;
    }
    return i;
}

void words_take_hex(struct bytes *rest, uint8_t *out, size_t size)
{
    struct bytes word = words_take(rest);
    memset(out, 0, size);
    for (size_t i = 0; i < word.size && i / 2 < size; i++) {
        const char *digit = memchr(hex_digits, word.data[i], sizeof hex_digits - 1);
        out[i / 2] = (uint8_t)(out[i / 2] << 4 | (digit != NULL ? digit - hex_digits : 0));
    }
}

void words_take_id(struct bytes *rest, uint8_t out_id[MAP_ID_BYTES])
{
    words_take_hex(rest, out_id, MAP_ID_BYTES);
}
