#include "program/verbs/chain.h"

#include <stdio.h>

#include "program/backup/timestamp.h"
#include "program/verbs/flatten.h"
#include "program/verbs/moments.h"
#include "program/verbs/progress.h"
#include "program/verbs/usage.h"

enum status input_chain_check(struct input_chain *c, struct error *error)
{
    struct backup_source *sources[BACKUP_CHAIN_FILES_MAX] = {0};
    struct input_progress progress = {0};
    for (size_t i = 0; i < c->count; i++) {
        sources[i] = input_source(c->inputs[i]);
        input_watch(c->inputs[i], &progress);
    }
    enum status s =
        backup_chain_open_filling(sources, c->count, c->secret, c->lost, &c->chain, error);
    if (s == STATUS_OK) {
        s = backup_chain_check(c->chain, error);
    }
    for (size_t i = 0; i < c->count; i++) {
        input_watch(c->inputs[i], NULL);
    }
    progress_end();
    return s;
}

/* Gives the path that stands for a moment, or leaves NULL. */
static enum status find_moment(const struct input_chain *c,
                               const char *const *paths,
                               size_t count,
                               const char **out_path,
                               struct error *error)
{
    size_t followed = 0;
    bool has_directory = false;
    for (size_t i = 0; i < count; i++) {
        struct backup_file name;
        bool is_directory = moments_is_directory(paths[i]);
        if (!is_directory && !backup_file_parse_path(paths[i], &name)) {
            continue;
        }
        followed++;
        has_directory |= is_directory;
        if (is_directory || name.is_delta) {
            *out_path = paths[i];
        }
    }
    if (*out_path != NULL && followed > 1 && c->lost == NULL) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s is a %s, which stands for a whole moment; name one directory or one "
                         "delta, and no other file of it",
                         *out_path,
                         moments_is_directory(*out_path) ? "directory" : "delta");
    }
    return c->until == NULL || has_directory
               ? STATUS_OK
               : error_set(error,
                           STATUS_INVALID,
                           "--until needs a directory of `dougong backup --follow`");
}

static enum status open_moment(struct input_chain *c,
                               const char *path,
                               uint64_t *out_time_ms,
                               struct error *error)
{
    struct moment_files moment;
    struct temporary file;
    enum status s = moment_files_open(&moment, path, c->until, c->secret, error);
    if (s == STATUS_OK) {
        *out_time_ms = moment.timeline.path->moment.time_ms;
        (void)printf("%s %s the moment %s\n",
                     path,
                     moments_is_directory(path) ? "gives"
                                                : "is a delta; with the files before it, it gives",
                     timestamp_text(*out_time_ms).text);
        (void)fflush(stdout);
        timeline_warn_of_losses(&moment.timeline, moment.timeline.path->name, moments_warn);
        if (c->lost != NULL && lost_slots_read_deletions(c->lost, &moment.timeline) != STATUS_OK) {
            usage_warn("not all later deletions of keys are known: %s", error->text);
        }
        s = flatten_path(&moment.timeline, &file);
    }
    if (s == STATUS_OK) {
        c->inputs[c->count] = input_adopt(&file, path);
    }
    moment_files_close(&moment);
    return s;
}

/* There are no moments while a group is lost, so a later one may be of a cluster that has given it
 * up. */
static enum status check_before_loss(const struct input_chain *c,
                                     const char *path,
                                     uint64_t time_ms,
                                     struct error *error)
{
    const struct backup_summary *sum = backup_chain_summary(c->chain);
    if (c->until != NULL || !moments_is_directory(path)) {
        return STATUS_OK;
    }
    if (c->lost != NULL && !sum->is_filler_proven) {
        return error_set(error,
                         STATUS_INVALID,
                         "the files do not show that the latest moment of %s is from before the "
                         "recovery; choose one with --until",
                         path);
    }
    if (sum->loss_ms == 0 || time_ms <= sum->loss_ms) {
        return STATUS_OK;
    }
    (void)error_set(error,
                    STATUS_INVALID,
                    "%s goes on after the %s backup of %s. If `dougong recover` has run since, its "
                    "latest moment lacks the lost keys; choose one with --until",
                    path,
                    sum->is_partial ? "partial" : "rescued",
                    timestamp_text(sum->loss_ms).text);
    if (sum->is_partial) {
        return STATUS_INVALID;
    }
    usage_warn("%s", error->text); /* The survivors may just have been behind. */
    return STATUS_OK;
}

enum status input_chain_open(struct input_chain *c,
                             const char *const *paths,
                             size_t count,
                             struct error *error)
{
    const char *moment = NULL;
    uint64_t time_ms = 0;
    if (count > BACKUP_CHAIN_FILES_MAX) {
        return error_set(error,
                         STATUS_TOO_LARGE,
                         "at most %u backups can be read together",
                         BACKUP_CHAIN_FILES_MAX);
    }
    enum status s = find_moment(c, paths, count, &moment, error);
    for (; s == STATUS_OK && c->count < count; c->count++) {
        const char *path = paths[c->count];
        s = path == moment ? open_moment(c, path, &time_ms, error)
                           : input_open(path, INPUT_AGAIN, &c->inputs[c->count], error);
    }
    s = s == STATUS_OK ? input_chain_check(c, error) : s;
    return s == STATUS_OK && moment != NULL ? check_before_loss(c, moment, time_ms, error) : s;
}

void input_chain_close(struct input_chain *c)
{
    backup_chain_close(c->chain);
    for (size_t i = 0; i < c->count; i++) {
        input_close(c->inputs[i]);
    }
    *c = (struct input_chain){0};
}
