/* The twin is a naive sorted array with the rows that a store must have. */
#ifndef TESTS_UNIT_STORE_TWIN_H
#define TESTS_UNIT_STORE_TWIN_H

#include <stdio.h>
#include <string.h>

#include "harness.h"

#define KEYS_MAX 64u
#define KEY_BYTES 15u

struct twin_row {
    char key[KEY_BYTES + 1];
    uint64_t value;
};

struct twin {
    struct twin_row rows[KEYS_MAX];
    size_t count;
};

/* Where the first key >= key stands. */
static inline size_t twin_seek(const struct twin *t, const char *key)
{
    size_t i = 0;
    while (i < t->count && strcmp(t->rows[i].key, key) < 0) {
        i++;
    }
    return i;
}

static inline bool twin_has(const struct twin *t, const char *key)
{
    size_t i = twin_seek(t, key);
    return i < t->count && strcmp(t->rows[i].key, key) == 0;
}

static inline void twin_put(struct twin *t, const char *key, uint64_t value)
{
    size_t i = twin_seek(t, key);
    if (!twin_has(t, key)) {
        CHECK(t->count < KEYS_MAX);
        memmove(t->rows + i + 1, t->rows + i, (t->count - i) * sizeof t->rows[0]);
        t->count++;
        (void)snprintf(t->rows[i].key, sizeof t->rows[i].key, "%s", key);
    }
    t->rows[i].value = value;
}

static inline void twin_delete(struct twin *t, const char *key)
{
    if (twin_has(t, key)) {
        size_t i = twin_seek(t, key);
        t->count--;
        memmove(t->rows + i, t->rows + i + 1, (t->count - i) * sizeof t->rows[0]);
    }
}

#endif
