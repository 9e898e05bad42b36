/*
 * Finds where the cluster of a directory has lost writes. Nothing is lost within a *run* of files
 * that have the same branch and the same last recovery, so few of 100,000 manifests are read.
 */
#include <stdio.h>

#include "program/backup/timeline.h"
#include "program/backup/timestamp.h"

static bool is_of_run(struct timeline *t, size_t i, const struct moment *run)
{
    struct timeline_file f = {.name = t->listing.files[i]};
    bool is_same = timeline_read_manifest(t, &f) == STATUS_OK && f.moment.branch == run->branch &&
                   f.moment.recovered == run->recovered;
    timeline_close(t, &f);
    return is_same;
}

/* A file that cannot be read only cuts a run in two. */
static size_t first_of_run(struct timeline *t, size_t last, const struct moment *run)
{
    size_t low = 0;
    for (size_t high = last; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (is_of_run(t, middle, run)) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

static void warn_of_loss(struct timeline *t,
                         const struct moment *at,
                         struct backup_file next,
                         void (*warn)(const char *line))
{
    struct timeline_file f = {.name = next};
    /* Across a gap, the ancestry may just have forgotten the branch. */
    bool can_tell = timeline_read_manifest(t, &f) == STATUS_OK &&
                    memcmp(at->cluster, f.moment.cluster, sizeof at->cluster) == 0 &&
                    (next.sequence == at->sequence + 1 || f.moment.recovered > at->recovered);
    const char *loss = can_tell ? moment_find_loss(at, backup_chain_manifest(f.chain)) : NULL;
    timeline_close(t, &f);
    if (loss != NULL) {
        char line[KIB];
        (void)snprintf(
            line,
            sizeof line,
            "the cluster may have lost writes, since %s; the last moment before that is %s",
            loss,
            timestamp_text(at->time_ms).text);
        warn(line);
    }
}

void timeline_warn_of_losses(struct timeline *t,
                             struct backup_file last,
                             void (*warn)(const char *line))
{
    const struct backup_file *next = NULL;
    for (size_t i = t->listing.count; i-- > 0;) {
        struct timeline_file f = {.name = t->listing.files[i]};
        if (f.name.sequence <= last.sequence && timeline_read_manifest(t, &f) == STATUS_OK) {
            if (next != NULL) {
                warn_of_loss(t, &f.moment, *next, warn);
            }
            i = first_of_run(t, i, &f.moment);
            next = &t->listing.files[i];
        }
        timeline_close(t, &f);
    }
}
