#include "base/decimal.h"

struct bytes decimal_of_u64(uint64_t value, uint8_t room[DECIMAL_BYTES])
{
    size_t at = DECIMAL_BYTES;
    for (; value >= 10; value /= 10) {
        room[--at] = (uint8_t)('0' + value % 10);
    }
    room[--at] = (uint8_t)('0' + value);
    return bytes_of(room + at, DECIMAL_BYTES - at);
}

struct bytes decimal_of_i64(int64_t value, uint8_t room[DECIMAL_BYTES])
{
    if (value >= 0) {
        return decimal_of_u64((uint64_t)value, room);
    }
    size_t size = decimal_of_u64(0 - (uint64_t)value, room).size + 1;
    uint8_t *sign = room + DECIMAL_BYTES - size;
    *sign = '-';
    return bytes_of(sign, size);
}
