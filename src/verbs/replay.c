#include "verbs/replay.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "adapters/uv/uv_env.h"
#include "backup/timestamp.h"
#include "format/loading.h"
#include "verbs/files/directory.h"
#include "verbs/progress.h"
#include "verbs/usage.h"

bool replay_is_wanted(const struct options_restore *o)
{
    struct stat st;
    return o->until != NULL || o->lists || o->follows || o->promotes ||
           (o->files.count == 1 && o->catalog_from == NULL && stat(o->files.path[0], &st) == 0 &&
            S_ISDIR(st.st_mode));
}

/* This goes by the names alone, so it is quick and needs no key. */
static enum status list_moments(struct backup_directory *d, struct error *error)
{
    struct backup_listing listing = {0};
    uint64_t reached = 0;
    size_t stranded = 0;
    enum status s = backup_directory_list(d, &listing, error);
    for (size_t i = 0; s == STATUS_OK && i < listing.count; i++) {
        const struct backup_file *f = &listing.files[i];
        if (i + 1 < listing.count && f[1].sequence == f->sequence && f[1].time_ms == f->time_ms) {
            continue;
        }
        if (!f->is_delta || (reached > 0 && f->sequence <= reached + 1)) {
            (void)printf("%s  %s\n", timestamp_text(f->time_ms).text, backup_file_name(*f).text);
            reached = f->sequence;
            stranded = 0;
        } else if (stranded++ == 0) {
            (void)fflush(stdout);
            usage_warn(
                "the file before %s is missing, so there is no moment until the next full backup",
                backup_file_name(*f).text);
        }
    }
    backup_listing_deinit(&listing);
    if (s == STATUS_OK && reached == 0) {
        return error_set(error,
                         STATUS_NOT_FOUND,
                         "%s has no full backup of `dougong backup --follow`",
                         d->name);
    }
    return s;
}

/* The cluster drops a delta that is half sent, so there is nothing to finish. */
static void stop(int number)
{
    (void)number;
    _Exit(EXIT_SUCCESS);
}

/* Only news is printed, so that a journal stays quiet while all is well. */
static enum status follow(struct replay *r, struct client_link *link)
{
    struct error said = {.code = STATUS_BUSY};
    (void)signal(SIGTERM, stop);
    (void)signal(SIGINT, stop);
    /* A wrong address is no reason to wait. */
    enum status s = link->connect(link);
    if (s != STATUS_OK) {
        return s;
    }
    while ((s = replay_follow(r)) == STATUS_OK || s == STATUS_IO || s == STATUS_BUSY) {
        progress_end();
        if (s == STATUS_OK && said.code != STATUS_OK) {
            (void)printf("the standby is at %s, and follows\n",
                         timestamp_text(replay_result(r)->time_ms).text);
            (void)fflush(stdout);
        } else if (s != STATUS_OK && strcmp(said.text, link->error.text) != 0) {
            usage_warn("the standby waits: %s", link->error.text);
        }
        said = s == STATUS_OK ? (struct error){0} : link->error;
        link->sleep(link, replay_pause_ms(r));
    }
    if (replay_result(r)->was_complete) {
        progress_note("the standby has been promoted, so there is nothing to follow");
        return STATUS_OK;
    }
    return s;
}

static enum status report(enum status s, const struct replay *r, const char *deed)
{
    const struct replay_result *result = replay_result(r);
    struct timestamp_text moment = timestamp_text(result->time_ms);
    progress_end();
    if (s != STATUS_OK) {
        return s;
    }
    if (result->was_complete) {
        (void)printf("the cluster has been %s the moment %s already; nothing was done\n",
                     deed,
                     moment.text);
        return s;
    }
    (void)printf("%s the moment %s; the cluster serves", deed, moment.text);
    if (result->lock_delay_ms > 0) {
        (void)printf(", and grants locks in %g s", (double)result->lock_delay_ms / SECOND_MS);
    }
    (void)printf("\n");
    return s;
}

enum status replay_run(const struct options_restore *o,
                       struct replay_options options,
                       uint64_t until_ms,
                       struct client_link *link)
{
    enum status s = STATUS_OK;
    if (o->token_floor > LOAD_FLOOR_MAX) {
        return error_set(&link->error, STATUS_INVALID, "--token-floor must be below 2^53");
    }
    if (o->files.count > 0) {
        s = directory_open(o->files.path[0], DIRECTORY_READ, &options.directory, &link->error);
    }
    if (s != STATUS_OK && o->promotes && o->accepts_loss) {
        progress_note(link->error.text);
    } else if (s != STATUS_OK) {
        return o->promotes ? error_advise(&link->error, s, REPLAY_WITHOUT_FILES) : s;
    }
    options.held_files_max = uv_raise_file_limit();
    struct replay *r = replay_create(link, &options);
    if (o->lists) {
        ensure(options.directory != NULL);
        s = o->until != NULL ? replay_check(r, until_ms)
                             : list_moments(options.directory, &link->error);
    } else if (o->follows) {
        s = follow(r, link);
    } else if (o->promotes) {
        s = report(replay_promote(r), r, "promoted at");
    } else {
        s = report(replay_until(r, until_ms), r, "restored to");
    }
    progress_end();
    replay_destroy(r);
    directory_close(options.directory);
    return s;
}
