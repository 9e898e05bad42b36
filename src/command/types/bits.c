#include "command/types/bits.h"

#include "base/assert.h"
#include "base/level.h"
#include "command/argument.h"

uint64_t bits_max(unsigned level)
{
    uint64_t bytes = level >= LEVEL_SPARSE_STRINGS ? LIMIT_BITMAP_BYTES : LIMIT_VALUE_BYTES;
    return bytes * BITS_PER_BYTE;
}

static bool is_a_place(const struct command_call *call, int64_t offset)
{
    return offset >= 0 && (uint64_t)offset < bits_max(call->level);
}

bool bits_parse_offset(struct command_call *call, struct bytes text, uint64_t *out_offset)
{
    int64_t offset = 0;
    if (!bytes_to_i64(text, &offset) || !is_a_place(call, offset)) {
        return argument_refuse(call, BITS_OFFSET_ERROR);
    }
    *out_offset = (uint64_t)offset;
    return true;
}

bool bits_parse_field_offset(struct command_call *call,
                             struct bytes text,
                             unsigned width_bits,
                             uint64_t *out_offset)
{
    if (text.size == 0 || text.data[0] != '#') {
        return bits_parse_offset(call, text, out_offset);
    }
    int64_t field = 0;
    struct bytes number = bytes_from(text, 1);
    /* Checking `field` first keeps the product from overflowing. */
    if (!bytes_to_i64(number, &field) || !is_a_place(call, field) ||
        !is_a_place(call, field * width_bits)) {
        return argument_refuse(call, BITS_OFFSET_ERROR);
    }
    *out_offset = (uint64_t)field * width_bits;
    return true;
}

static unsigned bit_shift(uint64_t offset)
{
    return BITS_PER_BYTE - 1 - (unsigned)(offset % BITS_PER_BYTE);
}

/* Holds the bytes of a string that a field of up to 64 bits touches. */
struct excerpt {
    size_t offset;
    size_t size;
    uint8_t data[sizeof(uint64_t) + 1];
};

static struct excerpt excerpt_read(struct string *string, uint64_t offset, unsigned width_bits)
{
    ensure(width_bits >= 1 && width_bits <= 64);
    struct excerpt w = {.offset = offset / BITS_PER_BYTE};
    w.size = (offset + width_bits - 1) / BITS_PER_BYTE + 1 - w.offset;
    if (w.offset < string->size) {
        size_t left = string->size - w.offset;
        string_read(string, w.offset, MIN(w.size, left), w.data);
    }
    return w;
}

uint64_t bits_read(struct string *string, uint64_t offset, unsigned width_bits)
{
    struct excerpt w = excerpt_read(string, offset, width_bits);
    uint64_t value = 0;
    for (unsigned i = 0; i < width_bits; i++) {
        uint64_t at = offset % BITS_PER_BYTE + i;
        unsigned byte = w.data[at / BITS_PER_BYTE];
        value = value << 1 | (byte >> bit_shift(at) & 1);
    }
    return value;
}

void bits_write(struct string *string, uint64_t offset, unsigned width_bits, uint64_t value)
{
    struct excerpt w = excerpt_read(string, offset, width_bits);
    for (unsigned i = 0; i < width_bits; i++) {
        uint64_t at = offset % BITS_PER_BYTE + i;
        unsigned bit = (unsigned)(value >> (width_bits - 1 - i) & 1);
        unsigned byte = w.data[at / BITS_PER_BYTE] & ~(1u << bit_shift(at));
        w.data[at / BITS_PER_BYTE] = (uint8_t)(byte | bit << bit_shift(at));
    }
    string_change(string, w.offset, bytes_of(w.data, w.size));
}

uint64_t bits_count(struct bytes string)
{
    uint64_t count = 0;
    size_t at = 0;
    for (; at + sizeof(uint64_t) <= string.size; at += sizeof(uint64_t)) {
        uint64_t word = 0;
        memcpy(&word, string.data + at, sizeof word);
        count += (uint64_t)__builtin_popcountll(word);
    }
    for (; at < string.size; at++) {
        count += (uint64_t)__builtin_popcount(string.data[at]);
    }
    return count;
}
