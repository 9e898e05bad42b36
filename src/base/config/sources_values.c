/*
 * Redis and Valkey take some values that the option of the same name lacks. In a file, such a value
 * counts as the nearest one, provided that this leaves the node no more open.
 */
#include <inttypes.h>
#include <strings.h>

#include "base/config/amount.h"
#include "base/config/sources_internal.h"

static const char *nearest_choice(const struct option *o, const char *value)
{
    static const char *const choices[][3] = {
        {"--log-format", "legacy", "text"},
        {"--log-format", "logfmt", "text"},
        {"--maxmemory-policy", "allkeys-lrm", "allkeys-lru"},
        {"--maxmemory-policy", "volatile-lrm", "volatile-lru"},
    };
    for (size_t i = 0; i < COUNT_OF(choices); i++) {
        if (is(o->name, choices[i][0]) && strcasecmp(value, choices[i][1]) == 0) {
            return choices[i][2];
        }
    }
    return value;
}

/* A list of only old versions stays as it is, and is refused. */
static const char *nearest_versions(struct sources *s, const char *value)
{
    bool has_old = false;
    char *kept = sources_keep(s, "%s", value);
    size_t size = 0;
    char *rest = sources_keep(s, "%s", value);
    for (const char *word = NULL; (word = strsep(&rest, " ")) != NULL;) {
        if (strcasecmp(word, "TLSv1") == 0 || strcasecmp(word, "TLSv1.1") == 0) {
            has_old = true;
        } else if (word[0] != '\0') {
            size += bytes_copy(kept + size, bytes_of_text(word)).size;
            kept[size++] = ' ';
        }
    }
    return has_old && size > 0 ? sources_keep(s, "%.*s", (int)size - 1, kept) : value;
}

static const char *nearest(struct sources *s, const struct option *o, const char *value)
{
    int64_t number = 0;
    if (!bytes_to_i64(bytes_of_text(value), &number)) {
        return is(o->name, "--tls-protocols") ? nearest_versions(s, value)
                                              : nearest_choice(o, value);
    }
    if (is(o->name, "--maxclients") && number > o->max) {
        return sources_keep(s, "%" PRIu32, o->max);
    }
    /* Up to Redis 5, a negative time meant no limit. */
    if (is(o->name, "--busy-reply-threshold") && (number < 0 || number > AMOUNT_BARE_MS_MAX)) {
        char text[PARSER_TIME_BYTES];
        uint32_t ms = number < 0 ? 0 : (uint32_t)MIN(number, (int64_t)o->max);
        return sources_keep(s, "%s", parser_show_time(ms, text));
    }
    return value;
}

const char *sources_nearest_value(struct sources *s, const struct option *o, const char *value)
{
    const char *taken = nearest(s, o, value);
    if (taken != value) {
        warn(s, "%s counts as \"%s\" here", o->name + 2, taken);
    }
    return taken;
}
