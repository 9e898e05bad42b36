/* `dougong switchover` lets a standby and its source change roles. */
#include "program/backup/replay/switchover.h"

#include <signal.h>
#include <stdio.h>

#include "base/config/options_backup.h"
#include "program/verbs/entropy.h"
#include "program/verbs/files/temporary.h"
#include "program/verbs/net/link.h"
#include "program/verbs/progress.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

/* Writes may be waiting, so a cluster that is away gets less time than in a restore. */
#define PATIENCE_MS 20000u

static enum status create_file(void *owner,
                               struct backup_sink **out_sink,
                               struct backup_source **out_source,
                               struct error *error)
{
    struct temporary *file = owner;
    temporary_close(file);
    *out_sink = &file->sink;
    *out_source = &file->source;
    return temporary_open(file, error);
}

static void report(const struct options_switchover *o, const struct switchover_result *result)
{
    const char *opened = o->aborts ? "the source" : "the former standby";
    if (result->was_complete) {
        (void)printf("%s takes writes already; nothing was done\n", opened);
        return;
    }
    (void)printf("%s takes writes", opened);
    if (result->lock_delay_ms > 0) {
        (void)printf(", and grants locks in %g s", (double)result->lock_delay_ms / SECOND_MS);
    }
    (void)printf("\n");
    if (!o->aborts) {
        (void)printf(
            "no write is lost, and they paused for %.1f s\n"
            "the former source is a standby, and follows once it gets the deltas of the new one\n",
            (double)result->paused_ms / SECOND_MS);
    }
}

static int run(const struct options_switchover *o, struct asker *source, struct asker *standby)
{
    struct link links[2];
    struct temporary file = {.fd = -1};
    struct switchover_result result;
    struct switchover_options options = {
        .source = &links[0].port,
        .standby = &links[1].port,
        .restore = {.lock_delay_ms = o->lock_delay_ms,
                    .patience_ms = PATIENCE_MS,
                    .keeps_settings = o->keeps_settings,
                    .note = progress_note},
        .has_lock_delay = o->has_lock_delay,
        .owner = &file,
        .random = entropy_draw,
        .create_file = create_file,
    };
    /* A terminal that goes away must not leave both clusters closed. */
    ensure(signal(SIGHUP, SIG_IGN) != SIG_ERR && signal(SIGPIPE, SIG_IGN) != SIG_ERR);
    link_init(&links[0], source, "fetching");
    link_init(&links[1], standby, "sending");
    enum status s = o->aborts ? backup_switchover_abort(&options, &result)
                              : backup_switchover(&options, &result);
    progress_end();
    if (s == STATUS_OK) {
        report(o, &result);
    } else if (result.lacks_source) {
        s = options_blame_source("--source", s, &result.error);
    }
    temporary_close(&file);
    link_deinit(&links[0]);
    link_deinit(&links[1]);
    return usage_exit_status(s, &result.error);
}

/* A standby has the users of its source, so one login usually fits both. */
static enum status init_source(struct asker *source,
                               const struct asker *standby,
                               const struct options_switchover *o,
                               struct error *error)
{
    enum status s = asker_init_with(source, &o->source, OPTIONS_SOURCE_AUTH_VARIABLE, error);
    if (s != STATUS_OK) {
        return options_blame_source("--source", s, error);
    }
    if (source->user == NULL && source->password[0] == '\0') {
        source->user = standby->user;
        memcpy(source->password, standby->password, sizeof source->password);
    }
    return STATUS_OK;
}

int switchover_run(struct command_line *line)
{
    static struct options_switchover o;
    struct asker source = {0};
    struct asker standby = {0};
    enum status s = options_parse_switchover(line, &o);
    s = s == STATUS_OK ? asker_init(&standby, &o.access, line) : s;
    s = s == STATUS_OK ? init_source(&source, &standby, &o, &line->error) : s;
    usage_note_repeated(line->repeated);
    int exit_status = s == STATUS_OK ? run(&o, &source, &standby) : usage_refuse(&line->error);
    asker_deinit(&source);
    asker_deinit(&standby);
    return exit_status;
}
