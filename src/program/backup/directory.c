#include "program/backup/directory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/units.h"
#include "program/backup/timestamp.h"

#define YEAR_BASE 1900
/* A name has four digits for the year. */
#define TIME_MS_MAX UINT64_C(253402300799999)

struct backup_file backup_file_of(const struct backup_manifest *m)
{
    return (struct backup_file){m->sequence, MIN(m->time_ms, TIME_MS_MAX), m->is_delta};
}

struct backup_file_name backup_file_name(struct backup_file file)
{
    struct backup_file_name name;
    (void)snprintf(name.text,
                   sizeof name.text,
                   "%010" PRIu64 "-%.15s.%03uZ.%s",
                   file.sequence,
                   timestamp_format("%Y%m%dT%H%M%S", MIN(file.time_ms, TIME_MS_MAX)).text,
                   (unsigned)(file.time_ms % SECOND_MS),
                   file.is_delta ? "delta" : "full");
    return name;
}

/* Skips to the next digits, and takes at most so many. */
static uint64_t take_digits(const char **at, unsigned count)
{
    uint64_t number = 0;
    *at += strcspn(*at, "0123456789");
    for (; count > 0 && **at >= '0' && **at <= '9'; count--, ++*at) {
        number = number * 10 + (uint64_t)(**at - '0');
    }
    return number;
}

bool backup_file_parse(const char *name, struct backup_file *out_file)
{
    const char *at = name;
    struct tm parts = {0};
    out_file->sequence = take_digits(&at, 18);
    parts.tm_year = (int)take_digits(&at, 4) - YEAR_BASE;
    parts.tm_mon = (int)take_digits(&at, 2) - 1;
    parts.tm_mday = (int)take_digits(&at, 2);
    parts.tm_hour = (int)take_digits(&at, 2);
    parts.tm_min = (int)take_digits(&at, 2);
    parts.tm_sec = (int)take_digits(&at, 2);
    time_t seconds = timegm(&parts);
    out_file->time_ms = (uint64_t)MAX(seconds, 0) * SECOND_MS + take_digits(&at, 3);
    out_file->is_delta = strcmp(at, "Z.delta") == 0;
    return out_file->sequence > 0 && strcmp(backup_file_name(*out_file).text, name) == 0;
}

bool backup_file_parse_path(const char *path, struct backup_file *out_file)
{
    const char *slash = strrchr(path, '/');
    return backup_file_parse(slash != NULL ? slash + 1 : path, out_file);
}

static int compare_files(const void *left, const void *right)
{
    const struct backup_file *a = left;
    const struct backup_file *b = right;
    if (a->sequence != b->sequence) {
        return a->sequence < b->sequence ? -1 : 1;
    }
    if (a->is_delta != b->is_delta) {
        return a->is_delta ? -1 : 1;
    }
    return (a->time_ms > b->time_ms) - (a->time_ms < b->time_ms);
}

enum status backup_directory_list(struct backup_directory *d,
                                  struct backup_listing *listing,
                                  struct error *error)
{
    struct buf names = buf_empty(BUF_UNBOUNDED);
    size_t capacity = 0;
    backup_listing_deinit(listing);
    enum status s = d->list(d, &names, error);
    for (size_t at = 0; s == STATUS_OK && at < names.size;) {
        const char *name = (const char *)names.data + at;
        if (listing->count == capacity) {
            capacity = 2 * capacity + 1;
            listing->files = mem_realloc(listing->files, capacity * sizeof *listing->files);
        }
        listing->count += backup_file_parse(name, &listing->files[listing->count]);
        at += strlen(name) + 1;
    }
    if (listing->count > 0) {
        qsort(listing->files, listing->count, sizeof *listing->files, compare_files);
    }
    buf_deinit(&names);
    return s;
}

void backup_listing_deinit(struct backup_listing *listing)
{
    mem_free(listing->files);
    *listing = (struct backup_listing){0};
}
