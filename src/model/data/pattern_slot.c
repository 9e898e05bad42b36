#include "model/data/pattern_slot.h"

#include "base/limits.h"

struct pattern_slot pattern_slot_of(struct bytes pattern)
{
    const struct pattern_slot any = {PATTERN_OF_ANY_SLOT, SLOT_COUNT};
    uint8_t plain[LIMIT_PATTERN_BYTES]; /* without escapes */
    size_t size = 0;
    size_t open = SIZE_MAX;
    bool has_wildcard = false;
    if (pattern.size == 0 || pattern.size > sizeof plain) {
        return any;
    }
    for (size_t i = 0; i < pattern.size; i++) {
        uint8_t byte = pattern.data[i];
        if (byte == '\\' && i + 1 < pattern.size) {
            byte = pattern.data[++i];
        } else if (byte == '*' || byte == '?' || byte == '[') {
            if (open != SIZE_MAX) {
                return any;
            }
            has_wildcard = true;
        }
        plain[size++] = byte;
        if (byte == '}' && open != SIZE_MAX) {
            struct pattern_slot tagged = {has_wildcard ? PATTERN_OF_LATE_TAG : PATTERN_OF_TAG,
                                          slot_of_key(bytes_of(plain, size))};
            return size > open + 1 ? tagged : any;
        }
        open = byte == '{' ? MIN(open, size) : open;
    }
    struct pattern_slot whole = {PATTERN_OF_ONE_KEY, slot_of_key(bytes_of(plain, size))};
    return has_wildcard ? any : whole;
}
