/* `dougong restore` fills an empty cluster from backup files, or gives a load up. */
#include "program/backup/restore.h"

#include <stdio.h>

#include "base/config/options_backup.h"
#include "program/backup/settings.h"
#include "program/backup/timestamp.h"
#include "program/migrate/zookeeper/copy.h"
#include "program/verbs/chain.h"
#include "program/verbs/files/key_file.h"
#include "program/verbs/net/link.h"
#include "program/verbs/progress.h"
#include "program/verbs/replay.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"
#include "program/verbs/verify.h"

_Static_assert(OPTIONS_SLOTS == SLOT_COUNT, "the chain takes the options' lost slots");

static void report(const struct backup_summary *summary,
                   const struct restore_options *options,
                   const struct restore_result *result)
{
    if (result->was_complete) {
        (void)printf("the cluster has been restored from this backup already; nothing was done\n");
        if (result->lock_delay_ms > options->lock_delay_ms) {
            (void)printf(
                "that restore had a longer lock delay; --lock-delay without a FILE shortens it\n");
        }
        return;
    }
    if (summary->every_ms > 0) {
        replay_note_expected_deltas();
    }
    (void)printf("restored %s; the cluster serves", backup_counts_text(&summary->counts).text);
    if (result->lock_delay_ms > 0) {
        (void)printf(", and grants locks%s in %g s",
                     summary->counts.znodes > 0 ? " and sessions" : "",
                     (double)result->lock_delay_ms / 1000);
    }
    (void)printf("\n");
    struct backup_settings_text settings = backup_settings_text(&summary->settings);
    if (settings.text[0] != '\0') {
        (void)printf("the backup's settings are %s: %s\n",
                     options->keeps_settings ? "left out" : "in force",
                     settings.text);
    }
    verify_print_partial(summary);
    if ((summary->is_rescued || summary->is_partial) && summary->has_catalog) {
        (void)printf("users, functions and scripts come from %s\n", summary->catalog_file);
    }
    if (summary->is_rescued) {
        (void)printf("the data was rescued, so acknowledged writes may be missing\n");
    }
}

static enum status announce_filling(const struct backup_summary *summary, struct error *error)
{
    if (summary->filled.records[BACKUP_OBJECT] + summary->filled.records[BACKUP_UNCHANGED] == 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s has nothing in these slots that the newer backup lacks; it must be "
                         "from before the recovery, as by --until",
                         summary->filler_file);
    }
    (void)printf("%s fills the lost slots with %s\n",
                 summary->filler_file,
                 backup_counts_text(&summary->filled).text);
    progress_note("among them may be keys that clients have tried to delete while they were lost");
    if (summary->filled.keys[DATABASE_ZNODES] > 0) {
        progress_note("its znodes replace all newer ones; to keep those instead, leave out slot 0");
    }
    return STATUS_OK;
}

static struct restore_options options_of(const struct options_restore *o)
{
    return (struct restore_options){
        .token_floor = o->token_floor,
        .lock_delay_ms = o->lock_delay_ms,
        .accepts_loss = o->accepts_loss,
        .keeps_settings = o->keeps_settings,
        .flushes = o->flushes,
        .note = progress_note,
    };
}

static enum status restore(const struct options_restore *o,
                           struct bytes secret,
                           struct client_link *link)
{
    struct restore_options options = options_of(o);
    struct restore_result result;
    struct lost_slots lost = {.has_slot = o->is_lost};
    struct input_chain in = {.secret = secret,
                             .until = o->until,
                             .lost = o->fill_slots != NULL ? &lost : NULL};
    struct backup_file name;
    /* A replay needs no temporary copy, and takes its token floor from the later files too. */
    if (o->files.count == 1 && backup_file_parse_path(o->files.path[0], &name) && name.is_delta) {
        return error_set(&link->error,
                         STATUS_INVALID,
                         "%s is a delta; name its directory instead, and give the delta to --until",
                         o->files.path[0]);
    }
    enum status s = input_chain_open(&in, o->files.path, o->files.count, &link->error);
    if (s == STATUS_OK && in.lost != NULL) {
        s = announce_filling(backup_chain_summary(in.chain), &link->error);
    }
    if (s == STATUS_OK && o->catalog_from != NULL) {
        s = backup_chain_choose_catalog(in.chain, o->catalog_from, &link->error);
    }
    s = s == STATUS_OK ? backup_restore(link, in.chain, &options, &result) : s;
    progress_end();
    if (s == STATUS_OK) {
        report(backup_chain_summary(in.chain), &options, &result);
    }
    input_chain_close(&in);
    lost_slots_deinit(&lost);
    return s;
}

static enum status give_up(const struct options_restore *o, struct client_link *link)
{
    static const char awaits[] = "still awaits a restore; --open lets clients in without one";
    bool is_awaited = false;
    struct restore_options options = {.accepts_loss = o->accepts_loss};
    enum status s = backup_restore_abort(link, &options, &is_awaited);
    if (s == STATUS_NOT_FOUND && is_awaited) {
        return error_set(&link->error, s, "the cluster has no load to give up, and %s", awaits);
    }
    if (s == STATUS_NOT_FOUND) {
        s = import_znodes_abort(link);
    }
    if (s == STATUS_OK) {
        (void)printf("the load is given up, and what it had written is gone; the cluster %s\n",
                     is_awaited ? awaits : "serves");
    }
    return s;
}

static enum status open_empty(struct client_link *link)
{
    enum status s = backup_restore_open(link, &(struct restore_options){0});
    if (s == STATUS_OK) {
        (void)printf("the cluster serves\n");
    }
    return s;
}

static enum status shorten_delay(const struct options_restore *o, struct client_link *link)
{
    struct restore_options options = {.lock_delay_ms = o->lock_delay_ms};
    uint64_t left_ms = 0;
    enum status s = backup_restore_shorten_delay(link, &options, &left_ms);
    if (s == STATUS_OK && left_ms > 0) {
        (void)printf("the lock delay ends in %g s\n", (double)left_ms / 1000);
    } else if (s == STATUS_OK) {
        (void)printf("the cluster has no lock delay now\n");
    }
    return s;
}

static enum status run(const struct options_restore *o,
                       uint64_t until_ms,
                       struct bytes secret,
                       struct client_link *link)
{
    if (replay_is_wanted(o)) {
        struct replay_options options = {.restore = options_of(o), .secret = secret};
        return replay_run(o, options, until_ms, link);
    }
    if (o->aborts) {
        return give_up(o, link);
    }
    if (o->opens) {
        return open_empty(link);
    }
    return o->files.count > 0 ? restore(o, secret, link) : shorten_delay(o, link);
}

int restore_run(struct command_line *line)
{
    static struct options_restore o;
    static struct key_file key;
    struct asker a = {0};
    struct link l;
    uint64_t until_ms = REPLAY_LATEST;
    if (options_parse_restore(line, &o) != STATUS_OK ||
        (o.until != NULL && timestamp_parse(o.until, &until_ms, &line->error) != STATUS_OK) ||
        key_file_read(&key, o.key_file, &line->error) != STATUS_OK ||
        asker_init(&a, &o.access, line) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    /* A standby may get its password only from the source. This login works before that too. */
    if ((o.follows || o.promotes) && a.user == NULL) {
        a.user = "default";
    }
    usage_note_repeated(line->repeated);
    link_init(&l, &a, "restoring");
    enum status s = run(&o, until_ms, key.secret, &l.port);
    int exit_status = usage_exit_status(s, &l.port.error);
    link_deinit(&l);
    asker_deinit(&a);
    return exit_status;
}
