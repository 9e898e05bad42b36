#include "program/backup/timestamp.h"

#include <stdio.h>
#include <strings.h>
#include <time.h>

#include "base/units.h"
#include "program/backup/directory.h"

#define YEAR_BASE 1900
#define SIXTY 60
#define ZONE_HOURS_MAX 14
/* With more digits the number counts milliseconds, and would mean the latest moment. */
#define EPOCH_DIGITS_MAX 10u
#define DIGITS "0123456789"
#define BLANKS " \t\r\n"

struct timestamp_text timestamp_format(const char *format, uint64_t time_ms)
{
    struct timestamp_text t = {""};
    time_t seconds = (time_t)(time_ms / SECOND_MS);
    struct tm parts = {0};
    (void)gmtime_r(&seconds, &parts);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* The compiler checks the callers. */
    (void)strftime(t.text, sizeof t.text, format, &parts);
#pragma GCC diagnostic pop
    return t;
}

struct timestamp_text timestamp_text(uint64_t time_ms)
{
    struct timestamp_text t = timestamp_format("%FT%T", time_ms);
    size_t size = strlen(t.text);
    (void)snprintf(t.text + size, sizeof t.text - size, ".%03uZ", (unsigned)(time_ms % SECOND_MS));
    return t;
}

struct scan {
    const char *at;
    bool has_failed;
};

static bool take(struct scan *s, const char *word)
{
    bool is_there = strncasecmp(s->at, word, strlen(word)) == 0;
    s->at += is_there ? strlen(word) : 0;
    return is_there;
}

static void skip(struct scan *s, const char *characters)
{
    s->at += strspn(s->at, characters);
}

static int64_t take_digits(struct scan *s, size_t count)
{
    int64_t number = 0;
    s->has_failed = s->has_failed || count == 0 || strspn(s->at, DIGITS) < count;
    for (; count > 0 && !s->has_failed; count--) {
        number = number * 10 + (*s->at++ - '0');
    }
    return number;
}

static int take_field(struct scan *s, const char *separator)
{
    (void)take(s, separator);
    return (int)take_digits(s, 2);
}

static bool has_field(const struct scan *s)
{
    return strspn(s->at, ":" DIGITS) > 0;
}

/* Rounds down, so that no later moment is chosen. */
static int64_t take_fraction_ms(struct scan *s)
{
    if (!take(s, ".") && !take(s, ",")) {
        return 0;
    }
    size_t count = MIN(strspn(s->at, DIGITS), 3u);
    int64_t ms = take_digits(s, count);
    for (; count < 3; count++) {
        ms *= 10;
    }
    skip(s, DIGITS);
    return ms;
}

static int64_t take_local_ms(struct scan *s)
{
    struct tm given = {.tm_year = (int)take_digits(s, 4) - YEAR_BASE};
    int64_t ms = 0;
    given.tm_mon = take_field(s, "-") - 1;
    given.tm_mday = take_field(s, "-");
    skip(s, BLANKS);
    given.tm_hour = take_field(s, "T");
    given.tm_min = take_field(s, ":");
    if (has_field(s)) {
        given.tm_sec = take_field(s, ":");
        ms = take_fraction_ms(s);
    }
    /* A field that is out of range changes the one above it. */
    struct tm normal = given;
    ms += (int64_t)timegm(&normal) * SECOND_MS;
    s->has_failed = s->has_failed || normal.tm_mon != given.tm_mon ||
                    normal.tm_mday != given.tm_mday || normal.tm_min != given.tm_min;
    return ms;
}

/* Names such as CST or IST stand for several zones, so they are not taken. */
static bool take_zone(struct scan *s, int64_t *inout_ms)
{
    skip(s, BLANKS);
    bool is_west = take(s, "-");
    if (!is_west && !take(s, "+")) {
        return take(s, "Z") || take(s, "UTC") || take(s, "GMT");
    }
    int64_t hours = take_digits(s, 2);
    int64_t minutes = has_field(s) ? take_field(s, ":") : 0;
    *inout_ms += (is_west ? 1 : -1) * (hours * SIXTY + minutes) * SIXTY * SECOND_MS;
    return hours <= ZONE_HOURS_MAX && minutes < SIXTY;
}

enum status timestamp_parse(const char *text, uint64_t *out_ms, struct error *error)
{
    struct scan s = {.at = text};
    struct backup_file file;
    int64_t ms = 0;
    if (backup_file_parse_path(text, &file)) {
        *out_ms = file.time_ms;
        return STATUS_OK;
    }
    skip(&s, BLANKS);
    if (take(&s, "@")) {
        ms = take_digits(&s, MIN(strspn(s.at, DIGITS), EPOCH_DIGITS_MAX)) * SECOND_MS;
        ms += take_fraction_ms(&s);
    } else {
        ms = take_local_ms(&s);
        if (!s.has_failed && !take_zone(&s, &ms)) {
            return error_set(
                error,
                STATUS_INVALID,
                "the time must end with its zone: Z for UTC, or an offset such as +01:00");
        }
    }
    skip(&s, BLANKS);
    if (s.has_failed || *s.at != '\0' || ms < 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "write the time as 2027-01-05T14:02:00Z, as '2027-01-05 15:02 +01:00', or "
                         "in seconds as @1799157720");
    }
    *out_ms = (uint64_t)ms;
    return STATUS_OK;
}
