/* The steps of a replay that keeps a standby. */
#include <inttypes.h>
#include <stdio.h>

#include "program/backup/replay/internal.h"

#define GAP_MS 30000u
#define YIELD_MS 1000u
/* A switch-over that has shown no progress for so long counts as killed. */
#define SWITCHOVER_SILENCE_MS 10000u
#define PAUSE_MS_MIN 250u
#define PAUSE_MS_MAX 60000u
#define PAUSE_PER_SEARCH 10u

/* A copy brings files in any order, so a missing delta gets some time before all is loaded anew. */
static enum status find_file(struct replay *r)
{
    struct timeline *t = &r->timeline;
    const struct moment *at = &r->at.moment;
    enum status s = STATUS_INCOMPLETE;
    if (at->sequence == 0) {
        (void)error_set(t->error, s, "%s has no full backup yet", t->directory->name);
    } else if (r->restore.survey.has_gap) {
        (void)refuse(r, s, "after `dougong recover` the standby needs " TIMELINE_NEXT_FULL);
    } else if (r->differs) {
        (void)refuse(r, s, REPLAY_DIFFERS ", so it needs " TIMELINE_NEXT_FULL);
    } else if (at->sequence == MOMENT_UNLISTED) {
        s = timeline_spanning_delta(t, at, &r->file);
        r->leap_ms = 0;
    } else {
        s = timeline_next_delta(t, at, &r->file);
    }
    bool is_stuck = s != STATUS_OK && s != STATUS_NOT_FOUND;
    if (!is_stuck) {
        r->leap_ms = now_ms(r) + (r->options->gap_ms > 0 ? r->options->gap_ms : GAP_MS);
    }
    if (!is_stuck || (now_ms(r) < r->leap_ms && !r->promotes && !timeline_breaks_after(t, at))) {
        return s;
    }
    const struct error cause = *t->error;
    enum status found = timeline_later_full(t, at, &r->file);
    if (found == STATUS_NOT_FOUND) {
        *t->error = cause;
        return s;
    }
    if (found == STATUS_OK) {
        char line[KIB];
        (void)snprintf(line,
                       sizeof line,
                       "%sloading %s",
                       at->sequence > 0 ? "no delta leads on; " : "",
                       r->file.source->name);
        r->options->restore.note(line);
    }
    return found;
}

/* Opens the file that leads on from the standby's moment. Returns NOT_FOUND at the latest. */
static enum status choose_file(struct replay *r)
{
    if (r->file.chain != NULL) {
        bool is_barred = r->restore.survey.has_gap && r->file.name.is_delta;
        if (moment_equal(&r->at.moment, &r->file_base) && !is_barred) {
            return STATUS_OK;
        }
        replay_close_file(r, &r->file);
    }
    uint64_t began_ms = now_ms(r);
    r->file_base = r->at.moment;
    enum status s = find_file(r);
    if (s == STATUS_OK) {
        s = replay_fit_file(r);
    } else if (s != STATUS_NOT_FOUND) {
        s = blame_files(r, s);
    }
    r->search_ms += s == STATUS_OK ? 0 : now_ms(r) - began_ms;
    return s;
}

/* Two tools would drop each other's attempts for ever, so the one that lost waits for the other. */
static bool yields(struct replay *r)
{
    bool has_rival =
        r->restore.feed.attempt != 0 && order_of(r)->delta.stage == DELTA_STAGING && !is_staging(r);
    uint64_t before = r->staged_bytes;
    r->staged_bytes = has_rival ? r->restore.survey.bytes : UINT64_MAX;
    return has_rival && !r->promotes && r->staged_bytes != before;
}

/* Writes wait for a switch-over, so no other delta may get in its way. */
static bool stands_back(struct replay *r)
{
    const struct loading_delta *delta = &order_of(r)->delta;
    if (!r->at.is_switching && !bookmark_of(&delta->next).is_switching) {
        return false;
    }
    uint64_t progress = delta->attempt + r->restore.survey.bytes;
    if (progress != r->rival_progress) {
        r->rival_progress = progress;
        r->rival_ms = now_ms(r);
    }
    return now_ms(r) - r->rival_ms < SWITCHOVER_SILENCE_MS;
}

/* Both tools have the same default address, so this mistake is easy to make (REPLAY-6). */
static enum status check_not_source(struct replay *r)
{
    struct client_reply reply = {0};
    enum status s = restore_check_level(&r->restore, r->needs.level);
    s = s == STATUS_OK ? client_call(r->restore.link, &reply, NULL, "STANDBY CLUSTER") : s;
    if (s == STATUS_OK &&
        bytes_equal(reply.value.text, bytes_of(r->file.moment.cluster, BACKUP_ID_BYTES))) {
        return refuse(r,
                      STATUS_EXISTS,
                      "this cluster is the source of the files; name the standby with --connect");
    }
    return s;
}

/* A service that starts again must not empty what has been restored meanwhile (REPLAY-6). */
static bool may_hold_restored_data(const struct replay *r)
{
    const struct survey *survey = &r->restore.survey;
    const struct loading_order *order = order_of(r);
    if (loading_is_closed(&survey->decided)) {
        return !loading_is_flush(order) && !bytes_equal_text(loading_id(order), r->restore.id);
    }
    return order->phase == LOAD_ENDED || (order->number > 0 && survey->count > 0);
}

enum status replay_advance(struct replay *r)
{
    enum status s = replay_compare_counts(r);
    s = s == STATUS_OK ? choose_file(r) : s;
    if (s != STATUS_OK) {
        return s;
    }
    if (yields(r)) {
        r->restore.link->sleep(r->restore.link, YIELD_MS);
        return STATUS_OK;
    }
    /* The lead stands in for the check of the clocks, and a source may be above its maxmemory. */
    const struct backup_summary *summary = backup_chain_summary(r->file.chain);
    r->needs = (struct backup_summary){.level = summary->level, .counts = summary->counts};
    if (r->at.moment.sequence == 0) {
        bool keeps_limit =
            r->options->restore.keeps_settings || summary->settings.limit.version == 0;
        r->needs.counted_bytes = keeps_limit ? summary->counted_bytes : 0;
        replay_name_load(r, &r->file.moment);
        s = r->restore.number == 0 ? check_not_source(r) : s;
    }
    if (s != STATUS_OK || !must_flush(r)) {
        return s == STATUS_OK ? replay_apply(r, &r->file) : s;
    }
    if (may_hold_restored_data(r) && !r->options->restore.accepts_loss) {
        return refuse(r,
                      STATUS_EXISTS,
                      "the cluster has been promoted or restored; to delete its data all the same, "
                      "add --accept-loss");
    }
    return replay_flush(r);
}

/* The tool outlasts switch-overs, and follows whenever its cluster is the standby. */
static void leave_load(struct replay *r)
{
    replay_close_file(r, &r->file);
    r->restore.number = 0;
    r->restore.has_pass = false;
    r->has_flushed = true;
    r->scripts_decided = SCRIPTS_UNKNOWN;
    r->stored = (struct backup_settings_text){0};
    r->idle_ms = r->rival_progress = 0;
}

/* The doctor shows this at once, and the standby's age only after minutes. */
static enum status report_loss(struct replay *r)
{
    struct client_reply reply;
    uint64_t time_ms = r->timeline.refused_ms;
    if (time_ms == r->reported_ms) {
        return STATUS_OK;
    }
    enum status s = client_call(r->restore.link, &reply, NULL, "BACKUP LOSS %" PRIu64, time_ms);
    if (s != STATUS_OK && s != STATUS_INVALID) {
        return s;
    }
    r->reported_ms = time_ms; /* A refusal, as for lack of rights, would only come again. */
    return STATUS_OK;
}

static enum status step_behind_source(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    const struct loading_order *order = order_of(r);
    if (order->is_demotion && restore->number != 0 && restore->number != order->number) {
        leave_load(r);
    }
    enum status s = restore_check_not_given_up(restore);
    if (s != STATUS_OK) {
        return s;
    }
    bool is_ours = replay_adopt(r, ID_OF_STANDBY, strlen(ID_OF_STANDBY));
    bool replaces = must_flush(r) && restore->options->accepts_loss;
    r->result.is_source =
        is_ours && !replaces &&
        (has_ended(r) ? r->at.has_switched || order->is_demotion : loading_can_be_undone(order));
    if (r->result.is_source || (is_ours && !has_ended(r) && stands_back(r))) {
        r->is_done = true;
        return STATUS_OK;
    }
    if (is_ours && has_ended(r)) {
        if (!must_flush(r)) {
            r->result.was_complete = true;
            return refuse(r, STATUS_EXISTS, "the standby has been promoted");
        }
        r->at = (struct bookmark){0};
    } else if (r->at.moment.sequence != 0) {
        restore->number = order->number;
    }
    s = report_loss(r);
    s = s == STATUS_OK ? replay_advance(r) : s;
    r->is_done = s == STATUS_NOT_FOUND;
    if (r->is_done) {
        r->idle_ms = r->idle_ms > 0 ? r->idle_ms : now_ms(r);
        r->timeline.accepts_loss = false; /* The operator has not seen later ones. */
    }
    return r->is_done ? STATUS_OK : s;
}

enum status replay_explain(struct replay *r, enum status s)
{
    struct error *error = &r->restore.link->error;
    if (s == STATUS_OK || s == STATUS_EXISTS) {
        return s;
    }
    if (s == STATUS_INVALID && r->restore.number != 0 && r->restore.is_locked_out) {
        return error_advise(
            error,
            s,
            "a standby has the users of its source, so run this again as one of them");
    }
    bool has_plain_cause =
        r->restore.number == 0 || client_last_error(r->restore.link, s) == CLIENT_NO_SPACE;
    return has_plain_cause ? restore_explain(&r->restore, s) : s;
}

enum status replay_follow(struct replay *r)
{
    uint64_t began_ms = now_ms(r);
    r->is_standby = true;
    if (!r->has_followed) {
        r->timeline.accepts_loss = r->options->restore.accepts_loss;
    }
    r->restore.rights |= PREFLIGHT_CLOCK;
    enum status s = timeline_list(&r->timeline);
    r->search_ms = now_ms(r) - began_ms;
    s = s == STATUS_OK ? replay_take_steps(r, step_behind_source) : s;
    bool is_first = !r->has_followed;
    r->has_followed = true;
    if (client_last_error(r->restore.link, s) == CLIENT_NO_SPACE) {
        return refuse(r, STATUS_BUSY, "the standby's disks are full");
    }
    if (s == STATUS_OK || !r->restore.feed.has_bad_file) {
        return replay_explain(r, s);
    }
    replay_close_file(r, &r->file);
    /* A wrong key or directory shows at once. Later on, the right file may yet come. */
    return s == STATUS_UNSUPPORTED || (s == STATUS_INVALID && is_first) ? s : STATUS_BUSY;
}

uint64_t replay_pause_ms(const struct replay *r)
{
    return MIN(PAUSE_MS_MIN + PAUSE_PER_SEARCH * r->search_ms, PAUSE_MS_MAX);
}
