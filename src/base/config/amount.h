/* Reads sizes and times as people write them: `512M`, `1.5 GiB`, `5s`, `5 min`, `1h30m`. */
#ifndef CONFIG_AMOUNT_H
#define CONFIG_AMOUNT_H

#include <stdbool.h>
#include <stdint.h>

/* A longer time that holds clients up needs its unit, because it is mostly meant in another. */
#define AMOUNT_BARE_MS_MAX 3600000u

enum amount_kind {
    AMOUNT_SIZE,         /* in bytes; every unit is a power of 1024 */
    AMOUNT_MEMORY,       /* the same, but as in Redis k, m and g are powers of 1000 */
    AMOUNT_SECONDS,      /* in milliseconds; a bare number counts seconds */
    AMOUNT_MILLISECONDS, /* in milliseconds, and so is a bare number */
};

/* Returns false for wrong syntax, and for a value above INT64_MAX. A rest below 1 is cut off. */
bool amount_parse(const char *text, enum amount_kind kind, uint64_t *out_value);

/* Returns true if the text is a number without a unit. */
bool amount_is_bare(const char *text);
/* Returns true if the text is a unit without a number. */
bool amount_is_unit(const char *text, enum amount_kind kind);

#endif
