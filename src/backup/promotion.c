/* The steps of a replay that opens a standby without the help of its source. */
#include "backup/replay_internal.h"

/* A source's clock may be ahead by this without showing it, as its files take time to come. */
#define HIDDEN_LEAD_MS UINT64_C(60000)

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
        s = has_ended(r) ? STATUS_NOT_FOUND : replay_advance(r);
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
        return restore_end(restore);
    }
    s = replay_compare_counts(r);
    if (s == STATUS_OK && r->differs && !restore->options->accepts_loss) {
        return refuse(r, STATUS_CORRUPT, REPLAY_DIFFERS "; " REPLAY_WITHOUT_FILES);
    }
    return s == STATUS_OK ? raise_floor(r) : s;
}

static enum status finish_files(struct replay *r)
{
    struct error *error = &r->restore.link->error;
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

enum status replay_promote(struct replay *r)
{
    r->is_standby = r->promotes = true;
    enum status s = r->options->directory != NULL ? finish_files(r) : STATUS_OK;
    return replay_explain(r, s == STATUS_OK ? replay_take_steps(r, step_to_promotion) : s);
}
