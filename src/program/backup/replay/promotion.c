/* The steps of a replay that opens a standby without the help of its source. */
#include <inttypes.h>
#include <stdio.h>

#include "program/backup/replay/internal.h"

/* A source's clock may be ahead by this without showing it, as its files take time to come. */
#define HIDDEN_LEAD_MS UINT64_C(60000)
/* A source counts as lost when its next file is late by half of the usual pause, and by this. */
#define LATE_MS 2000u
#define POLL_MS 200u
/* If files keep coming for so many such times, and none is known to be the last, there is none. */
#define SILENCES_MAX 4u
#define PLANNED "`dougong switchover` loses nothing, and --accept-loss promotes all the same"

/* The source has granted tokens after its last delta, by its own clock (REPLAY-5). */
static enum status raise_floor(struct replay *r)
{
    uint64_t clock = 0;
    uint64_t operations = timeline_last_moment(&r->timeline, &r->at.moment).operations;
    enum status s = replay_read_clock(r, &clock);
    uint64_t lead = lead_over(r, clock, operations);
    uint64_t floor = clock + lead + (lead > 0 ? WIDE_LEAD_MS : HIDDEN_LEAD_MS) * VERSIONS_PER_MS;
    struct delta d = {.to = r->at, .floor = MAX(floor, r->options->restore.token_floor)};
    s = s == STATUS_OK ? replay_send_delta(r, &d) : s;
    r->has_floor = s == STATUS_OK;
    return s;
}

static enum status find_standby(struct replay *r)
{
    enum status s = restore_check_not_given_up(&r->restore);
    if (s == STATUS_OK && !replay_adopt(r, ID_OF_STANDBY, strlen(ID_OF_STANDBY))) {
        return refuse(r,
                      STATUS_INVALID,
                      "the cluster is no standby; `dougong restore DIR` fills an empty one");
    }
    if (s == STATUS_OK && !has_ended(r) && loading_can_be_undone(order_of(r))) {
        return refuse(r,
                      STATUS_EXISTS,
                      "the cluster is the source of an unfinished switch-over; run `dougong "
                      "switchover` again, or with --abort");
    }
    if (s == STATUS_OK && !has_ended(r)) {
        r->restore.number = order_of(r)->number;
    }
    return s;
}

static enum status step_to_last_file(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    enum status s = find_standby(r);
    if (s == STATUS_OK) {
        s = has_ended(r) || r->options->directory == NULL ? STATUS_NOT_FOUND : replay_advance(r);
    }
    r->is_done = s == STATUS_NOT_FOUND;
    return r->is_done ? STATUS_OK : s;
}

/* The step after the end reads the moment, which a tool that follows may have changed until then.
 */
static enum status step_to_promotion(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    enum status s = find_standby(r);
    if (s != STATUS_OK) {
        return s;
    }
    if (has_ended(r)) {
        return replay_note_end(r, restore_confirm(restore));
    }
    if (r->at.moment.sequence == 0) {
        return refuse(
            r,
            STATUS_INCOMPLETE,
            "the standby has not finished its first full backup, so it needs its directory");
    }
    if (!restore->has_pass) {
        return restore_begin(restore);
    }
    if (r->has_floor) {
        s = replay_expect_deltas(r);
        return s == STATUS_OK ? restore_end(restore) : s;
    }
    s = replay_compare_counts(r);
    if (s == STATUS_OK && r->differs && !restore->options->accepts_loss) {
        return refuse(r, STATUS_CORRUPT, REPLAY_DIFFERS "; " REPLAY_WITHOUT_FILES);
    }
    s = s == STATUS_OK ? replay_check_promotion(r) : s;
    return s == STATUS_OK ? raise_floor(r) : s;
}

static enum status finish_files(struct replay *r)
{
    struct error *error = &r->restore.link->error;
    if (r->options->directory == NULL) {
        return replay_take_steps(r, step_to_last_file);
    }
    enum status s = timeline_list(&r->timeline);
    /* That may be a volume that is not mounted, and a promotion cannot be undone. */
    if (s == STATUS_OK && r->timeline.listing.count == 0) {
        s = error_set(error, STATUS_INCOMPLETE, "%s has no backups", r->options->directory->name);
    }
    s = s == STATUS_OK ? replay_take_steps(r, step_to_last_file) : blame_files(r, s);
    if (s == STATUS_OK || !r->restore.feed.has_bad_file) {
        return s;
    }
    if (!r->options->restore.accepts_loss) {
        return error_advise(error, s, REPLAY_WITHOUT_FILES);
    }
    r->options->restore.note(error->text);
    return STATUS_OK;
}

/* ---- the last delta -------------------------------------------------------------------------- */

static uint64_t silence_ms(const struct bookmark *at)
{
    uint64_t pause_ms = MAX(interval_of(&at->moment), at->pause_ms);
    return pause_ms + pause_ms / 2 + LATE_MS;
}

static enum status read_start(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    uint64_t clock = 0;
    enum status s = replay_read_clock(r, &clock);
    r->promotion_ms = clock / VERSIONS_PER_MS;
    return s;
}

/* Returns how long it takes from the start until the file after the standby's moment is late. */
static uint64_t first_wait_ms(const struct replay *r)
{
    uint64_t arrived_ms = r->at.arrived_ms > 0 ? r->at.arrived_ms : r->at.moment.time_ms;
    uint64_t passed_ms = r->promotion_ms - MIN(arrived_ms, r->promotion_ms);
    return silence_ms(&r->at) - MIN(passed_ms, silence_ms(&r->at));
}

static bool is_file_under_way(const struct replay *r)
{
    struct backup_directory *d = r->options->directory;
    return d != NULL && d->is_being_written != NULL && d->is_being_written(d);
}

/* A large delta may take another tool longer than the usual pause. */
static bool has_staged_more(struct replay *r)
{
    uint64_t before = r->rival_progress;
    r->rival_progress = r->restore.survey.bytes;
    return order_of(r)->delta.stage == DELTA_STAGING && r->rival_progress != before;
}

/* Files of 0.3.0 have no position, so only reading them shows that they are empty. */
static bool is_unchanged_since(struct replay *r, const struct moment *seen)
{
    struct timeline_file next = {0};
    if (seen->branch != 0) {
        return r->at.moment.position == seen->position;
    }
    if (r->options->directory == NULL || timeline_list(&r->timeline) != STATUS_OK ||
        timeline_next_delta(&r->timeline, seen, &next) != STATUS_OK) {
        return false;
    }
    bool is_unchanged = next.is_empty && next.moment.sequence >= r->at.moment.sequence;
    timeline_close(&r->timeline, &next);
    return is_unchanged;
}

/*
 * Returns by how much the source's clock must be taken to be ahead of the standby's. A file that
 * arrives before its own time shows a lead, less the time for which it has travelled. So a lead
 * that shows is raised by as much again, up to the time after which a file is late.
 */
static uint64_t source_lead_ms(const struct replay *r, uint64_t standby_now_ms)
{
    uint64_t arrived_ms = r->at.arrived_ms > 0 ? r->at.arrived_ms : standby_now_ms;
    uint64_t shown_ms = MAX(moment_data_ms(&r->at.moment), arrived_ms) - arrived_ms;
    return shown_ms + MIN(shown_ms, silence_ms(&r->at));
}

/*
 * Returns OK once the source is silent, or has shown by a cut after the start that nothing changes
 * any more (REPLAY-12).
 */
static enum status await_last_delta(struct replay *r)
{
    struct client_link *link = r->restore.link;
    uint64_t start_ms = now_ms(r);
    uint64_t lead_ms = source_lead_ms(r, r->promotion_ms);
    uint64_t late_ms = now_ms(r) + first_wait_ms(r);
    uint64_t end_ms = now_ms(r) + SILENCES_MAX * silence_ms(&r->at);
    if (first_wait_ms(r) > 0) {
        char line[KIB];
        (void)snprintf(line,
                       sizeof line,
                       "waiting up to %" PRIu64
                       " s for the next delta; --accept-loss does not wait",
                       first_wait_ms(r) / SECOND_MS + 1);
        r->options->restore.note(line);
    }
    for (;;) {
        const struct moment seen = r->at.moment;
        const struct moment *at = &r->at.moment;
        if (has_staged_more(r) || is_file_under_way(r)) {
            late_ms = MAX(late_ms, now_ms(r) + LATE_MS);
        }
        bool is_late = now_ms(r) >= late_ms;
        link->sleep(link, is_late ? 0 : POLL_MS);
        enum status s = finish_files(r);
        if (s != STATUS_OK || has_ended(r) || (is_late && moment_equal(&seen, at))) {
            return s;
        }
        if (!moment_equal(&seen, at)) {
            lead_ms = MAX(lead_ms, source_lead_ms(r, r->promotion_ms + now_ms(r) - start_ms));
            uint64_t source_start_ms = r->promotion_ms + lead_ms;
            if (moment_data_ms(at) >= source_start_ms && is_unchanged_since(r, &seen)) {
                r->result.has_last_delta = true;
                return STATUS_OK;
            }
            bool sees_changes = seen.branch != 0 || r->options->directory != NULL;
            if (sees_changes && moment_data_ms(&seen) >= source_start_ms) {
                return refuse(r, STATUS_EXISTS, "the source's data is still changing; " PLANNED);
            }
            late_ms = now_ms(r) + silence_ms(&r->at);
        }
        /* A standby that was slow to answer may have used the time up, although nothing came. */
        if (now_ms(r) >= end_ms && now_ms(r) < late_ms) {
            return refuse(r, STATUS_EXISTS, "the source's deltas are still arriving; " PLANNED);
        }
    }
}

static enum status check_source(struct replay *r)
{
    if (r->options->restore.accepts_loss || has_ended(r) || r->at.moment.sequence == 0) {
        return STATUS_OK;
    }
    if (r->at.is_handover) {
        return refuse(r,
                      STATUS_EXISTS,
                      "the standby has none of the writes since it handed over; " PLANNED);
    }
    enum status s = restore_persist(&r->restore, read_start);
    return s == STATUS_OK ? await_last_delta(r) : s;
}

enum status replay_promote(struct replay *r)
{
    r->is_standby = r->promotes = true;
    enum status s = finish_files(r);
    s = s == STATUS_OK ? check_source(r) : s;
    return replay_explain(r, s == STATUS_OK ? replay_take_steps(r, step_to_promotion) : s);
}
