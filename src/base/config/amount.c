#include "base/config/amount.h"

#include "base/bytes.h"

#define DIGITS "0123456789"
#define BLANKS " \t"
#define UNIT_NAMES_MAX 6u
/* With so many digits behind the point, the product with any factor fits into 64 bits. */
#define FRACTION_DIGITS_MAX 6u

/* A list of units ends with a factor of 0. */
struct unit {
    uint64_t factor;
    const char *names[UNIT_NAMES_MAX];
};

static const struct unit sizes[] = {
    {1, {"b", "byte", "bytes"}},
    {(uint64_t)1 << 10, {"k", "kb", "ki", "kib"}},
    {(uint64_t)1 << 20, {"m", "mb", "mi", "mib"}},
    {(uint64_t)1 << 30, {"g", "gb", "gi", "gib"}},
    {(uint64_t)1 << 40, {"t", "tb", "ti", "tib"}},
    {0},
};

static const struct unit decimal_sizes[] = {
    {1000, {"k"}},
    {1000000, {"m"}},
    {1000000000, {"g"}},
    {0},
};

static const struct unit times[] = {
    {1, {"ms", "msec", "msecs", "millisecond", "milliseconds"}},
    {1000, {"s", "sec", "secs", "second", "seconds"}},
    {60000, {"m", "min", "mins", "minute", "minutes"}},
    {3600000, {"h", "hr", "hrs", "hour", "hours"}},
    {86400000, {"d", "day", "days"}},
    {0},
};

static bool is_size(enum amount_kind kind)
{
    return kind == AMOUNT_SIZE || kind == AMOUNT_MEMORY;
}

static uint64_t factor_in(const struct unit *units, struct bytes name)
{
    for (const struct unit *u = units; u->factor != 0; u++) {
        for (size_t i = 0; i < UNIT_NAMES_MAX && u->names[i] != NULL; i++) {
            if (bytes_equal_nocase(name, u->names[i])) {
                return u->factor;
            }
        }
    }
    return 0;
}

/* Returns 0 if there is no such unit. */
static uint64_t factor_of(struct bytes name, enum amount_kind kind)
{
    uint64_t decimal = kind == AMOUNT_MEMORY ? factor_in(decimal_sizes, name) : 0;
    return decimal != 0 ? decimal : factor_in(is_size(kind) ? sizes : times, name);
}

/* Takes the first `size` bytes of the text, and the blanks behind them. */
static struct bytes take(const char **at, size_t size)
{
    struct bytes taken = bytes_of(*at, size);
    *at += size;
    *at += strspn(*at, BLANKS);
    return taken;
}

static bool scale(struct bytes number, uint64_t factor, uint64_t *out_value)
{
    const uint8_t *point = memchr(number.data, '.', number.size);
    size_t whole_size = point != NULL ? (size_t)(point - number.data) : number.size;
    uint64_t whole = 0;
    for (size_t i = 0; i < whole_size; i++) {
        if (whole > INT64_MAX / 10) {
            return false;
        }
        whole = whole * 10 + (uint64_t)(number.data[i] - '0');
    }
    uint64_t fraction = 0;
    uint64_t divisor = 1;
    for (size_t i = whole_size + 1; i < number.size; i++) {
        if (number.data[i] == '.' || i > whole_size + FRACTION_DIGITS_MAX) {
            return false;
        }
        fraction = fraction * 10 + (uint64_t)(number.data[i] - '0');
        divisor *= 10;
    }
    /* Bytes and milliseconds have no parts, so the point in 5.000 separates thousands. */
    bool is_point_good = point == NULL || (divisor > 1 && factor > 1);
    *out_value = whole * factor + fraction * factor / divisor;
    return number.size > 0 && is_point_good && whole <= INT64_MAX / factor;
}

bool amount_parse(const char *text, enum amount_kind kind, uint64_t *out_value)
{
    const char *at = text + strspn(text, BLANKS);
    uint64_t sum = 0;
    uint64_t factor_before = UINT64_MAX;
    do {
        struct bytes number = take(&at, strspn(at, DIGITS "."));
        uint64_t factor = factor_of(take(&at, strcspn(at, DIGITS BLANKS)), kind);
        if (amount_is_bare(text)) {
            factor = kind == AMOUNT_SECONDS ? 1000 : 1;
        }
        uint64_t part = 0;
        if (factor == 0 || factor >= factor_before || !scale(number, factor, &part) ||
            part > INT64_MAX - sum) {
            return false;
        }
        sum += part;
        factor_before = factor;
    } while (*at != '\0' && !is_size(kind));
    *out_value = sum;
    return *at == '\0';
}

bool amount_is_bare(const char *text)
{
    const char *at = text + strspn(text, BLANKS);
    return take(&at, strspn(at, DIGITS ".")).size > 0 && *at == '\0';
}

bool amount_is_unit(const char *text, enum amount_kind kind)
{
    return factor_of(bytes_of_text(text), kind) != 0;
}
