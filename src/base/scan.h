/* These read a text from its front, by sets of characters. No set has the NUL. */
#ifndef BASE_SCAN_H
#define BASE_SCAN_H

#include "base/bytes.h"

static inline bool scan_begins_with(struct bytes text, const char *set)
{
    return text.size > 0 && text.data[0] != '\0' && strchr(set, text.data[0]) != NULL;
}

/* Takes the first character if it is in the set. */
static inline bool scan_one(struct bytes *rest, const char *set)
{
    bool is_there = scan_begins_with(*rest, set);
    if (is_there) {
        *rest = bytes_from(*rest, 1);
    }
    return is_there;
}

/* Takes characters while they are in the set, and returns them. */
static inline struct bytes scan_while(struct bytes *rest, const char *set)
{
    struct bytes all = *rest;
    while (scan_one(rest, set)) {
    }
    return bytes_of(all.data, all.size - rest->size);
}

/* Takes characters until one is in the set, and returns them. */
static inline struct bytes scan_until(struct bytes *rest, const char *set)
{
    struct bytes all = *rest;
    while (rest->size > 0 && !scan_begins_with(*rest, set)) {
        *rest = bytes_from(*rest, 1);
    }
    return bytes_of(all.data, all.size - rest->size);
}

#endif
