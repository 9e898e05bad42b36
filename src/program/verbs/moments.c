#include "program/verbs/moments.h"

#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>

#include "adapters/uv/uv_env.h"
#include "program/backup/timestamp.h"
#include "program/verbs/files/directory.h"
#include "program/verbs/usage.h"

static void print_fault(const struct error *fault)
{
    (void)fflush(stdout);
    usage_error("%s", fault->text);
}

void moments_warn(const char *line)
{
    usage_warn("%s", line);
}

enum status moments_review(struct backup_directory *d,
                           struct bytes secret,
                           struct timeline_review *review,
                           struct error *error)
{
    struct timeline t = {.directory = d, .secret = secret, .error = error};
    review->on_fault = print_fault;
    enum status s = timeline_list(&t);
    if (s == STATUS_OK) {
        timeline_review(&t, review);
        (void)fflush(stdout);
    }
    if (review->moments > 0 && !review->has_lacked_key) {
        timeline_warn_of_losses(&t, review->last, moments_warn);
    }
    timeline_deinit(&t);
    if (review->has_lacked_key) {
        usage_warn("the files are encrypted, so without --key-file only their names and checksums "
                   "are checked");
    }
    if (s == STATUS_OK && review->moments + review->faults == 0) {
        return error_set(error,
                         STATUS_INCOMPLETE,
                         "%s: it is a directory, but has no full backup of `dougong backup "
                         "--follow`; name other backups one by one",
                         d->name);
    }
    if (s == STATUS_OK && review->moments == 0) {
        return error_set(error,
                         STATUS_INCOMPLETE,
                         "%s has no full backup that can be restored",
                         d->name);
    }
    if (s == STATUS_OK && review->faults > 0) {
        return error_set(error,
                         STATUS_INCOMPLETE,
                         "%s is not whole; the last moment that --until can restore is %s",
                         d->name,
                         backup_file_name(review->last).text);
    }
    return s;
}

enum status moments_check_until(struct backup_directory *d, const char *until, struct error *error)
{
    struct backup_listing listing = {0};
    struct backup_file named = {0};
    uint64_t until_ms = 0;
    uint64_t last_ms = 0;
    bool has_named = false;
    if (until == NULL) {
        return STATUS_OK;
    }
    bool is_name = backup_file_parse_path(until, &named);
    enum status s = timestamp_parse(until, &until_ms, error);
    s = s == STATUS_OK ? backup_directory_list(d, &listing, error) : s;
    for (size_t i = 0; i < listing.count; i++) {
        has_named |=
            listing.files[i].time_ms == until_ms && listing.files[i].sequence == named.sequence;
        last_ms = MAX(last_ms, listing.files[i].time_ms);
    }
    backup_listing_deinit(&listing);
    if (s == STATUS_OK && is_name && !has_named) {
        return error_set(error,
                         STATUS_INCOMPLETE,
                         "%s is missing from %s; --list shows the moments",
                         backup_file_name(named).text,
                         d->name);
    }
    if (s != STATUS_OK || last_ms == 0 || until_ms <= last_ms) {
        return s;
    }
    struct error lack;
    (void)error_set(
        &lack,
        STATUS_INCOMPLETE,
        "%s ends at %s, earlier than the time of --until, so any later writes are missing",
        d->name,
        timestamp_text(last_ms).text);
    /* A time in the form of --list was copied from a directory that has this moment. */
    if (strcmp(until, timestamp_text(until_ms).text) == 0) {
        *error = lack;
        return error_advise(error, lack.code, "copy the other files, or leave out --until");
    }
    usage_warn("%s", lack.text);
    return STATUS_OK;
}

bool moments_is_directory(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

enum status moment_files_open(struct moment_files *m,
                              const char *path,
                              const char *until,
                              struct bytes secret,
                              struct error *error)
{
    struct timeline *t = &m->timeline;
    uint64_t until_ms = TIMELINE_LATEST;
    *t = (struct timeline){.secret = secret,
                           .error = error,
                           .merged_max = TIMELINE_MERGED_MAX,
                           .held_files_max = uv_raise_file_limit() / 2};
    if (!moments_is_directory(path)) {
        until = path;
        (void)snprintf(m->directory, sizeof m->directory, "%s", path);
        path = dirname(m->directory);
    }
    enum status s = directory_open(path, DIRECTORY_READ, &t->directory, error);
    s = s == STATUS_OK && until != NULL ? timestamp_parse(until, &until_ms, error) : s;
    s = s == STATUS_OK ? moments_check_until(t->directory, until, error) : s;
    s = s == STATUS_OK ? timeline_list(t) : s;
    return s == STATUS_OK ? timeline_find_path(t, until_ms) : s;
}

void moment_files_close(struct moment_files *m)
{
    timeline_deinit(&m->timeline);
    directory_close(m->timeline.directory);
}
