#include "program/verbs/replay.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "adapters/uv/uv_env.h"
#include "model/format/loading.h"
#include "program/backup/timestamp.h"
#include "program/verbs/files/directory.h"
#include "program/verbs/moments.h"
#include "program/verbs/progress.h"
#include "program/verbs/usage.h"

bool replay_is_wanted(const struct options_restore *o)
{
    return o->lists || o->follows || o->promotes ||
           (o->files.count == 1 && o->catalog_from == NULL &&
            (o->until != NULL || moments_is_directory(o->files.path[0])));
}

static void print_moment(struct backup_file name)
{
    (void)printf("%s  %s\n", timestamp_text(name.time_ms).text, backup_file_name(name).text);
}

static enum status list_moments(const struct replay_options *o, struct error *error)
{
    struct timeline_review review = {.may_lack_key = true, .on_moment = print_moment};
    return moments_review(o->directory, o->secret, &review, error);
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
    bool was_source = false;
    (void)signal(SIGTERM, stop);
    (void)signal(SIGINT, stop);
    /* A wrong address is no reason to wait. */
    enum status s = link->connect(link);
    if (s != STATUS_OK) {
        return s;
    }
    while ((s = replay_follow(r)) == STATUS_OK || s == STATUS_IO || s == STATUS_BUSY) {
        progress_end();
        bool is_source = replay_result(r)->is_source;
        bool is_news = s == STATUS_OK && (said.code != STATUS_OK || is_source != was_source);
        was_source = is_source;
        if (is_news && is_source) {
            progress_note(
                "the cluster is the source now; this tool waits for the next switch-over");
        } else if (is_news) {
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

void replay_note_expected_deltas(void)
{
    progress_note("the doctor will miss this cluster's deltas, unless `dougong backup --follow` "
                  "writes them into a directory of its own");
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
    replay_note_expected_deltas();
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
        s = s == STATUS_OK ? moments_check_until(options.directory, o->until, &link->error) : s;
    }
    if (s != STATUS_OK && o->promotes && o->accepts_loss) {
        progress_note(link->error.text);
    } else if (s != STATUS_OK) {
        directory_close(options.directory);
        return o->promotes ? error_advise(&link->error, s, REPLAY_WITHOUT_FILES) : s;
    }
    options.warn = moments_warn;
    options.held_files_max = uv_raise_file_limit();
    struct replay *r = replay_create(link, &options);
    if (o->lists) {
        ensure(options.directory != NULL);
        s = o->until != NULL ? replay_check(r, until_ms) : list_moments(&options, &link->error);
    } else if (o->follows) {
        s = follow(r, link);
    } else if (o->promotes) {
        s = replay_promote(r);
        if (s == STATUS_OK && !replay_result(r)->has_last_delta &&
            !replay_result(r)->was_complete) {
            progress_note("no last delta has come, so any later writes of the source are lost");
        }
        s = report(s, r, "promoted at");
    } else {
        s = report(replay_until(r, until_ms), r, "restored to");
    }
    progress_end();
    replay_destroy(r);
    directory_close(options.directory);
    return s;
}
