#include "base/glob.h"

#define METER_STEPS 4096u

struct matcher {
    struct bytes pattern;
    bool is_nocase;
    glob_meter_fn meter; /* or NULL */
    void *ctx;
    size_t steps; /* since the meter was called */
};

static uint8_t fold(const struct matcher *m, uint8_t byte)
{
    bool is_upper = byte >= 'A' && byte <= 'Z';
    return m->is_nocase && is_upper ? (uint8_t)(byte + ('a' - 'A')) : byte;
}

/* Compares the bytes as signed, as Redis does on platforms where char is signed. */
static bool is_between(uint8_t byte, uint8_t a, uint8_t b)
{
    int8_t low = (int8_t)a;
    int8_t high = (int8_t)b;
    int8_t value = (int8_t)byte;
    return low <= high ? low <= value && value <= high : high <= value && value <= low;
}

/* Tests byte against the set whose contents start at *at, and advances *at past the set. */
static bool is_in_set(struct matcher *m, size_t *at, uint8_t byte)
{
    const uint8_t *p = m->pattern.data;
    size_t end = m->pattern.size;
    size_t i = *at;
    bool is_negated = i < end && p[i] == '^';
    bool is_found = false;
    i += is_negated ? 1 : 0;
    while (i < end && p[i] != ']') {
        if (p[i] == '\\' && end - i >= 2) {
            is_found |= p[i + 1] == byte; /* always case-sensitive, as in Redis */
            i += 2;
        } else if (end - i >= 3 && p[i + 1] == '-') {
            is_found |= is_between(fold(m, byte), fold(m, p[i]), fold(m, p[i + 2]));
            i += 3;
        } else {
            is_found |= fold(m, p[i]) == fold(m, byte);
            i++;
        }
    }
    m->steps += i - *at;
    *at = i < end ? i + 1 : i;
    return is_found != is_negated;
}

/* Tests byte against the pattern element at *at (not a star), and advances *at past it. */
static bool is_match(struct matcher *m, size_t *at, uint8_t byte)
{
    const uint8_t *p = m->pattern.data;
    uint8_t first = p[(*at)++];
    if (first == '?') {
        return true;
    }
    if (first == '[') {
        return is_in_set(m, at, byte);
    }
    if (first == '\\' && *at < m->pattern.size) {
        first = p[(*at)++];
    }
    return fold(m, first) == fold(m, byte);
}

static bool is_star(const struct matcher *m, size_t at)
{
    return at < m->pattern.size && m->pattern.data[at] == '*';
}

static bool report_steps(struct matcher *m)
{
    size_t steps = m->steps;
    m->steps = 0;
    return m->meter == NULL || m->meter(m->ctx, steps);
}

/*
 * On a mismatch, only the most recent star is retried, with one more byte. Earlier stars matched as
 * little as possible, and letting them match more could not help the rest of the pattern.
 */
static bool matches(struct matcher *m, struct bytes text)
{
    size_t at = 0;
    size_t i = 0;
    size_t star_at = SIZE_MAX; /* pattern position after the last star, or SIZE_MAX */
    size_t star_i = 0;         /* text position where that star's match ends */
    while (i < text.size) {
        if (++m->steps >= METER_STEPS && !report_steps(m)) {
            return false;
        }
        if (is_star(m, at)) {
            star_at = ++at;
            star_i = i;
            continue;
        }
        if (at < m->pattern.size && is_match(m, &at, text.data[i])) {
            i++;
            continue;
        }
        if (star_at == SIZE_MAX) {
            return false;
        }
        at = star_at;
        i = ++star_i;
    }
    while (text.size > 0 && is_star(m, at)) {
        at++;
    }
    return at == m->pattern.size;
}

bool glob_matches(struct bytes pattern, struct bytes text)
{
    struct matcher m = {.pattern = pattern};
    return matches(&m, text);
}

bool glob_matches_nocase(struct bytes pattern, struct bytes text)
{
    struct matcher m = {.pattern = pattern, .is_nocase = true};
    return matches(&m, text);
}

bool glob_matches_metered(struct bytes pattern, struct bytes text, glob_meter_fn meter, void *ctx)
{
    struct matcher m = {.pattern = pattern, .meter = meter, .ctx = ctx};
    bool is_matched = matches(&m, text);
    return report_steps(&m) && is_matched;
}

struct bytes glob_literal_prefix(struct bytes pattern)
{
    static const char special[] = {'*', '?', '[', '\\'};
    struct bytes head = bytes_of(pattern.data, 0);
    while (head.size < pattern.size &&
           memchr(special, pattern.data[head.size], sizeof special) == NULL) {
        head.size++;
    }
    return head;
}
