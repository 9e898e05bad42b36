/*
 * As in restore.c, each attempt asks the cluster where it is and goes on from there. One attempt
 * takes one step: it fills the cluster from a full backup, has a delta applied, or ends the load.
 */
#include "backup/replay.h"

#include <inttypes.h>
#include <stdio.h>

#include "backup/restore_steps.h"
#include "backup/settings.h"
#include "backup/timestamp.h"
#include "base/list.h"
#include "base/mem.h"

/* The id of the load is one of these, the source's id, and that of the first full backup. */
#define ID_OF_STANDBY "standby-"
#define ID_OF_RECOVERY "until-"
#define ID_PART_BYTES 16

#define GAP_MS 30000u
#define YIELD_MS 1000u
#define PAUSE_MS_MIN 250u
#define PAUSE_MS_MAX 60000u
#define PAUSE_PER_SEARCH 10u
/* A source's clock may be ahead by this without showing it, as its files take time to come. */
#define HIDDEN_LEAD_MS UINT64_C(60000)
/* Tokens that are ahead of the clocks anyway lose nothing by a wider margin. */
#define WIDE_LEAD_MS UINT64_C(3600000)

/* The cluster keeps this for the tool, as the name of its moment. */
struct bookmark {
    struct moment moment;
    uint64_t lead;   /* The source's counter has been seen so far ahead of this cluster's clock. */
    bool has_events; /* The source has set notify-keyspace-events. */
};

struct replay {
    struct restore restore;
    const struct replay_options *options;
    struct replay_result result;
    struct timeline timeline;
    struct backup_summary needs; /* what the cluster must have room and clocks for */
    bool is_standby;
    bool promotes;
    bool is_done;
    bool has_flushed;
    bool has_filled; /* The cluster has all of the open full backup. */
    bool has_floor;  /* It has that of the promotion. */
    bool has_followed;
    struct bookmark at;                 /* by the last survey */
    struct timeline_file file;          /* that a standby is taking */
    struct moment file_base;            /* The standby was here when that was chosen. */
    uint64_t staged_bytes;              /* by another tool, at the last look */
    uint64_t leap_ms;                   /* From then on a full backup may bridge a gap. */
    uint64_t search_ms;                 /* So long has this call read the directory in vain. */
    struct backup_settings_text stored; /* by this process */
};

static struct replay *replay_of(struct restore *restore)
{
    return container_of(restore, struct replay, restore);
}

static const struct loading_order *order_of(const struct replay *r)
{
    return &r->restore.survey.decided.order;
}

static uint64_t now_ms(const struct replay *r)
{
    return r->restore.link->now_ms(r->restore.link);
}

static enum status refuse(struct replay *r, enum status s, const char *text)
{
    return error_set(&r->restore.link->error, s, "%s", text);
}

/* Another connection does not help with a file. */
static enum status blame_files(struct replay *r, enum status s)
{
    r->restore.feed.has_bad_file = s != STATUS_OK;
    return s;
}

/* ---- where the cluster is -------------------------------------------------------------------- */

static void append_bookmark(struct buf *out, const struct bookmark *b)
{
    buf_append(out, b->moment.id, sizeof b->moment.id);
    buf_append(out, b->moment.cluster, sizeof b->moment.cluster);
    buf_append_u64(out, b->moment.sequence);
    buf_append_u64(out, b->moment.operations);
    buf_append_u64(out, b->lead);
    buf_append_u8(out, b->has_events);
}

static struct bookmark bookmark_of(const struct loading_moment *stored)
{
    struct decoder d = decoder_of(loading_moment_name(stored));
    struct bookmark b = {.moment.time_ms = stored->time_ms};
    bytes_copy(b.moment.id, decode_bytes(&d, sizeof b.moment.id));
    bytes_copy(b.moment.cluster, decode_bytes(&d, sizeof b.moment.cluster));
    b.moment.sequence = decode_u64(&d);
    b.moment.operations = decode_u64(&d);
    b.lead = decode_u64(&d);
    b.has_events = decode_bool(&d);
    return d.has_failed ? (struct bookmark){0} : b;
}

struct load_id {
    char text[LOAD_ID_BYTES_MAX + 1];
};

static struct load_id load_id_of(const struct replay *r, const struct moment *full)
{
    struct load_id id;
    (void)snprintf(id.text,
                   sizeof id.text,
                   "%s%.*s-%.*s",
                   r->is_standby ? ID_OF_STANDBY : ID_OF_RECOVERY,
                   ID_PART_BYTES,
                   backup_id_text(full->cluster).text,
                   ID_PART_BYTES,
                   backup_id_text(full->id).text);
    return id;
}

/* Takes over a load whose id begins like this one. Returns false if the cluster has none. */
static bool adopt(struct replay *r, const char *id, size_t size)
{
    const struct loading_order *order = order_of(r);
    bool is_ours = order->id_size >= size && memcmp(order->id, id, size) == 0 &&
                   order->phase != LOAD_ABORTING && order->phase != LOAD_ABORTED &&
                   order->phase != LOAD_REFUSING;
    r->at = is_ours ? bookmark_of(&order->delta.moment) : (struct bookmark){0};
    memcpy(r->result.id, r->at.moment.id, sizeof r->result.id);
    r->result.time_ms = r->at.moment.time_ms;
    if (is_ours) {
        r->restore.id[bytes_copy(r->restore.id, loading_id(order)).size] = '\0';
    }
    return is_ours;
}

static bool has_ended(const struct replay *r)
{
    return order_of(r)->phase == LOAD_ENDING || order_of(r)->phase == LOAD_ENDED;
}

/* Names the load that begins with this full backup, unless one of its source is under way. */
static void name_load(struct replay *r, const struct moment *full)
{
    struct load_id id = load_id_of(r, full);
    if (!adopt(r, id.text, strlen(id.text) - ID_PART_BYTES) || order_of(r)->phase == LOAD_ENDED) {
        memcpy(r->restore.id, id.text, sizeof id.text);
    }
}

/* Gives the counter that the cluster's clock alone would give. */
static enum status read_clock(struct replay *r, uint64_t *out_counter)
{
    struct client_link *link = r->restore.link;
    struct client_reply reply;
    int64_t parts[2] = {0};
    enum status s = link->send(link, (struct bytes[]){bytes_of_text("TIME")}, 1);
    s = s == STATUS_OK ? client_receive(link, &reply) : s;
    for (size_t i = 0; i < COUNT_OF(parts) && s == STATUS_OK; i++) {
        if (resp_value_read(&reply.rest, &reply.value) != STATUS_OK ||
            !bytes_to_i64(reply.value.text, &parts[i])) {
            s = client_refuse_reply(link);
        }
    }
    *out_counter = ((uint64_t)parts[0] * SECOND_MS + (uint64_t)parts[1] / MS_US) * VERSIONS_PER_MS;
    return s;
}

static uint64_t lead_over(const struct replay *r, uint64_t clock, uint64_t operations)
{
    return MAX(r->at.lead, MAX(operations, clock) - clock);
}

/* ---- one delta ------------------------------------------------------------------------------- */

struct delta {
    struct bookmark to;
    struct backup_chain *chain; /* NULL if there are no records */
    uint64_t floor;
    uint32_t flushed;
};

static enum status begin_delta(struct replay *r, const struct delta *d)
{
    struct client_link *link = r->restore.link;
    struct client_reply reply = {0};
    struct buf to = buf_empty(LOAD_MOMENT_BYTES_MAX);
    const uint64_t numbers[] = {MIN(d->to.moment.time_ms, LOAD_TIME_MS_MAX),
                                MIN(d->floor, LOAD_FLOOR_MAX),
                                d->flushed};
    char texts[COUNT_OF(numbers)][sizeof "18446744073709551615"];
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        (void)snprintf(texts[i], sizeof texts[i], "%" PRIu64, numbers[i]);
    }
    append_bookmark(&to, &d->to);
    struct bytes args[] = {
        bytes_of_text("DOUGONG"),
        bytes_of_text("STANDBY"),
        bytes_of_text("BEGIN"),
        bytes_of_text(r->restore.id),
        loading_moment_name(&order_of(r)->delta.moment),
        buf_bytes(&to),
        bytes_of_text(texts[0]),
        bytes_of_text(texts[1]),
        bytes_of_text(texts[2]),
        bytes_of_text("SERVE"),
    };
    bool begins_to_serve = r->is_standby && !order_of(r)->delta.serves;
    enum status s = link->send(link, args, COUNT_OF(args) - !begins_to_serve);
    s = s == STATUS_OK ? client_receive(link, &reply) : s;
    buf_deinit(&to);
    feed_restart(&r->restore.feed, d->chain, s == STATUS_OK ? (uint64_t)reply.value.integer : 0);
    return s == STATUS_OK && d->chain != NULL ? restore_survey(&r->restore) : s;
}

static bool is_staging(const struct replay *r)
{
    const struct loading_delta *delta = &order_of(r)->delta;
    return delta->stage == DELTA_STAGING && delta->attempt == r->restore.feed.attempt;
}

static enum status send_records(struct replay *r)
{
    struct feed *feed = &r->restore.feed;
    const struct backup_summary *summary = backup_chain_summary(feed->chain);
    struct client_reply reply;
    enum status s = is_staging(r) ? feed_run(feed) : refuse(r, STATUS_BUSY, LOAD_DELTA_DROPPED);
    if (s == STATUS_OK && summary->has_catalog && summary->counts.records[BACKUP_LIBRARIES] == 0) {
        s = client_call(feed->link,
                        &reply,
                        &(struct bytes){0},
                        "STANDBY STORE %" PRIu64 " LIBRARIES",
                        feed->attempt);
    }
    return s;
}

static enum status send_delta(struct replay *r, const struct delta *d)
{
    struct feed *feed = &r->restore.feed;
    struct client_reply reply;
    bool goes_on = d->chain != NULL && feed->chain == d->chain && is_staging(r);
    enum status s = goes_on ? STATUS_OK : begin_delta(r, d);
    s = s == STATUS_OK && d->chain != NULL ? send_records(r) : s;
    return s == STATUS_OK ? client_call(feed->link,
                                        &reply,
                                        NULL,
                                        "STANDBY COMMIT %s %" PRIu64 " %" PRIu64,
                                        r->restore.id,
                                        feed->attempt,
                                        feed->next.offset)
                          : s;
}

static enum status store_settings(struct replay *r, const struct backup_settings *settings)
{
    struct client_link *link = r->restore.link;
    struct backup_settings_text text = backup_settings_text(settings);
    enum status s = STATUS_OK;
    if (r->options->restore.keeps_settings) {
        return s;
    }
    if (r->at.has_events && settings->event_flags == 0) {
        s = backup_settings_clear_events(link);
    }
    if (s == STATUS_OK && strcmp(text.text, r->stored.text) != 0) {
        s = backup_settings_store(link, settings);
        r->stored = s == STATUS_OK ? text : (struct backup_settings_text){0};
    }
    return s;
}

static enum status fill(struct replay *r, const struct timeline_file *full)
{
    if (r->restore.feed.chain != full->chain) {
        feed_restart(&r->restore.feed, full->chain, 0);
    }
    enum status s = restore_fill(&r->restore);
    r->has_filled = s == STATUS_OK && order_of(r)->delta.attempt == 0;
    return s;
}

/* Takes a step towards the moment of an open file. */
static enum status apply(struct replay *r, const struct timeline_file *f)
{
    const struct backup_manifest *m = backup_chain_manifest(f->chain);
    struct delta d = {.to.moment = f->moment,
                      .floor = MAX(f->moment.operations, r->options->restore.token_floor)};
    enum status s = restore_check_level(&r->restore, m->level);
    if (s != STATUS_OK) {
        return s;
    }
    if (!r->restore.has_pass) {
        return restore_begin(&r->restore);
    }
    if (!r->has_filled && order_of(r)->delta.attempt == 0 &&
        strcmp(r->restore.id, load_id_of(r, &f->moment).text) == 0) {
        return fill(r, f);
    }
    /* Any other full backup replaces all data in one step (REPLAY-3). */
    if (!r->has_filled || r->at.moment.sequence != 0 || r->restore.survey.has_gap) {
        d.chain = f->is_empty ? NULL : f->chain;
        d.flushed = m->is_delta ? m->flushed : LOAD_FLUSHES_ALL;
    }
    /* A promotion may have no directory, so the cluster gets all that it needs now. */
    if (r->is_standby) {
        uint64_t clock = 0;
        s = read_clock(r, &clock);
        d.to.lead = lead_over(r, clock, f->moment.operations);
        d.to.has_events = m->settings.event_flags != 0;
        s = s == STATUS_OK ? store_settings(r, &m->settings) : s;
    }
    s = s == STATUS_OK ? send_delta(r, &d) : s;
    r->result.deltas += s == STATUS_OK && m->is_delta;
    return s;
}

static void close_file(struct replay *r, struct timeline_file *f)
{
    if (f->chain != NULL) {
        feed_restart(&r->restore.feed, NULL, 0);
        r->has_filled = false;
    }
    timeline_close(&r->timeline, f);
}

/* The cluster is at the moment of this open file. */
static enum status compare_counts(struct replay *r, const struct timeline_file *f)
{
    const uint64_t *keys = backup_chain_manifest(f->chain)->keys;
    const struct survey *survey = &r->restore.survey;
    if (loading_has_decided_delta(&survey->decided)) {
        r->restore.retry.end_ms = 0; /* A large one takes its time. */
        return refuse(r, STATUS_BUSY, "the cluster is still applying a delta");
    }
    for (unsigned i = 0; i < LIMIT_DATABASES && !survey->has_gap; i++) {
        if (survey->keys[i] != keys[i]) {
            return error_set(&r->restore.link->error,
                             STATUS_CORRUPT,
                             "after %s, database %u has %" PRIu64
                             " keys, but the source had %" PRIu64,
                             backup_file_name(f->name).text,
                             i,
                             survey->keys[i],
                             keys[i]);
        }
    }
    return STATUS_OK;
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* A refusal says nothing if another tool has moved the cluster on since the survey. */
static bool was_overtaken(struct replay *r, enum status s)
{
    struct restore *restore = &r->restore;
    const struct error cause = restore->link->error;
    const struct loading_order before = *order_of(r);
    if ((s != STATUS_INVALID && s != STATUS_CORRUPT) || restore->feed.has_bad_file ||
        restore->number == 0 || restore->has_sent_end) {
        return false;
    }
    bool has_moved =
        restore_persist(restore, NULL) == STATUS_OK &&
        (order_of(r)->phase != before.phase || order_of(r)->delta.attempt != before.delta.attempt ||
         order_of(r)->delta.decided != before.delta.decided);
    restore->link->error = cause;
    return has_moved;
}

static enum status run(struct replay *r, enum status (*step)(struct restore *restore))
{
    enum status s = STATUS_OK;
    for (r->is_done = false; s == STATUS_OK && !r->is_done;) {
        r->restore.feed.has_bad_file = false;
        s = restore_persist(&r->restore, step);
        s = was_overtaken(r, s) ? STATUS_OK : s;
    }
    return s;
}

static enum status note_end(struct replay *r, enum status s)
{
    r->is_done = s == STATUS_OK;
    r->result.lock_delay_ms = r->restore.lock_delay_ms;
    r->result.was_complete = r->restore.was_complete;
    return s;
}

static bool must_flush(const struct replay *r)
{
    return r->options->restore.flushes && !r->has_flushed && r->restore.number == 0;
}

static enum status flush(struct replay *r)
{
    enum status s = restore_flush(&r->restore);
    r->has_flushed = s == STATUS_OK;
    return s;
}

/* ---- to a point in time ---------------------------------------------------------------------- */

/* Returns the index of the cluster's moment in the path, or the path's length. */
static size_t place_in_path(const struct replay *r)
{
    const struct timeline *t = &r->timeline;
    uint64_t i = t->path[0].moment.sequence - r->at.moment.sequence;
    bool is_on_path = i < t->path_count && moment_equal(&t->path[i].moment, &r->at.moment);
    return is_on_path && !r->restore.survey.has_gap ? (size_t)i : t->path_count;
}

static enum status end_recovery(struct replay *r)
{
    uint64_t floor = MAX(r->needs.operations, r->options->restore.token_floor);
    if (!r->restore.has_pass) {
        return restore_begin(&r->restore);
    }
    enum status s = compare_counts(r, r->timeline.path);
    if (s == STATUS_OK && order_of(r)->floor < MIN(floor, LOAD_FLOOR_MAX)) {
        return send_delta(r, &(struct delta){.to = r->at, .floor = floor});
    }
    s = s == STATUS_OK ? store_settings(r, &r->needs.settings) : s;
    return s == STATUS_OK ? note_end(r, restore_end(&r->restore)) : s;
}

static enum status step_to_moment(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    struct timeline *t = &r->timeline;
    enum status s = restore_check_not_given_up(restore);
    if (s != STATUS_OK) {
        return s;
    }
    name_load(r, &t->path[t->path_count - 1].moment);
    if (must_flush(r)) {
        return flush(r);
    }
    size_t i = place_in_path(r);
    if (i == 0 && restore_is_decided(restore)) {
        return note_end(r, restore_confirm(restore));
    }
    if (has_ended(r) && restore->number != 0) {
        return refuse(r, STATUS_EXISTS, "somebody else has ended the restore, at another moment");
    }
    if (order_of(r)->phase != LOAD_LOADING) {
        return restore_begin(restore);
    }
    if (i == 0) {
        return end_recovery(r);
    }
    if (i < t->path_count) {
        close_file(r, &t->path[i]);
    }
    do {
        i--;
    } while (i > 0 && t->path[i].is_empty);
    s = blame_files(r, timeline_open(t, &t->path[i]));
    return s == STATUS_OK ? apply(r, &t->path[i]) : s;
}

enum status replay_check(struct replay *r, uint64_t time_ms)
{
    struct timeline *t = &r->timeline;
    enum status s = timeline_list(t);
    s = s == STATUS_OK ? timeline_find_path(t, time_ms) : s;
    s = s == STATUS_OK ? timeline_open(t, t->path) : s;
    if (s != STATUS_OK) {
        bool has_others = t->listing.count > 0 && (s == STATUS_INCOMPLETE || s == STATUS_CORRUPT);
        return has_others
                   ? error_advise(t->error, s, "--list shows the moments, and --until chooses one")
                   : s;
    }
    r->needs = *backup_chain_summary(t->path->chain);
    r->needs.counted_bytes = backup_chain_manifest(t->path->chain)->bytes;
    r->needs.operations = timeline_last_operations(t, &t->path->moment);
    r->needs.counts.records[BACKUP_USERS] = 0;
    for (size_t i = 0; i < t->path_count; i++) {
        r->needs.counts.records[BACKUP_USERS] += t->path[i].has_users;
    }
    char line[KIB];
    (void)snprintf(line,
                   sizeof line,
                   "the moment is %s, from %s and %zu delta%s",
                   timestamp_text(t->path->moment.time_ms).text,
                   backup_file_name(t->path[t->path_count - 1].name).text,
                   t->path_count - 1,
                   t->path_count == 2 ? "" : "s");
    r->options->restore.note(line);
    return STATUS_OK;
}

enum status replay_until(struct replay *r, uint64_t time_ms)
{
    enum status s = replay_check(r, time_ms);
    s = s == STATUS_OK ? run(r, step_to_moment) : s;
    return s == STATUS_OK ? s : restore_explain(&r->restore, s);
}

/* ---- a standby ------------------------------------------------------------------------------- */

/* A copy brings files in any order, so a missing delta gets some time before all is loaded anew. */
static enum status find_file(struct replay *r)
{
    struct timeline *t = &r->timeline;
    const struct moment *at = &r->at.moment;
    enum status s = STATUS_INCOMPLETE;
    if (at->sequence == 0) {
        (void)error_set(t->error, s, "%s has no full backup yet", t->directory->name);
    } else if (r->restore.survey.has_gap) {
        (void)refuse(r, s, "after `dougong recover` the standby needs the next full backup");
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
        bool has_arrived = moment_equal(&r->at.moment, &r->file.moment);
        enum status s = has_arrived ? compare_counts(r, &r->file) : STATUS_OK;
        if (s != STATUS_OK) {
            return s;
        }
        close_file(r, &r->file);
    }
    uint64_t began_ms = now_ms(r);
    r->file_base = r->at.moment;
    enum status s = find_file(r);
    r->search_ms += s == STATUS_OK ? 0 : now_ms(r) - began_ms;
    return s == STATUS_NOT_FOUND ? s : blame_files(r, s);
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

static enum status advance(struct replay *r)
{
    enum status s = choose_file(r);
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
        name_load(r, &r->file.moment);
        if (must_flush(r)) {
            return flush(r);
        }
    }
    return apply(r, &r->file);
}

static enum status step_behind_source(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    enum status s = restore_check_not_given_up(restore);
    if (s != STATUS_OK) {
        return s;
    }
    bool is_ours = adopt(r, ID_OF_STANDBY, strlen(ID_OF_STANDBY));
    if (is_ours && has_ended(r)) {
        /* A service that starts again must not empty what is now the only cluster (REPLAY-6). */
        if (!must_flush(r) || !restore->options->accepts_loss) {
            r->result.was_complete = !must_flush(r);
            return refuse(r,
                          STATUS_EXISTS,
                          must_flush(r) ? "the standby has been promoted; to delete its data all "
                                          "the same, add --accept-loss"
                                        : "the standby has been promoted");
        }
        r->at = (struct bookmark){0};
    } else if (r->at.moment.sequence != 0) {
        restore->number = order_of(r)->number;
    }
    s = advance(r);
    r->is_done = s == STATUS_NOT_FOUND;
    return r->is_done ? STATUS_OK : s;
}

static enum status explain(struct replay *r, enum status s)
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
    enum status s = timeline_list(&r->timeline);
    r->search_ms = now_ms(r) - began_ms;
    s = s == STATUS_OK ? run(r, step_behind_source) : s;
    bool is_first = !r->has_followed;
    r->has_followed = true;
    if (client_last_error(r->restore.link, s) == CLIENT_NO_SPACE) {
        return refuse(r, STATUS_BUSY, "the standby's disks are full");
    }
    if (s == STATUS_OK || !r->restore.feed.has_bad_file) {
        return explain(r, s);
    }
    close_file(r, &r->file);
    /* A wrong key or directory shows at once. Later on, the right file may yet come. */
    return s == STATUS_UNSUPPORTED || (s == STATUS_INVALID && is_first) ? s : STATUS_BUSY;
}

uint64_t replay_pause_ms(const struct replay *r)
{
    return MIN(PAUSE_MS_MIN + PAUSE_PER_SEARCH * r->search_ms, PAUSE_MS_MAX);
}

/* ---- promotion ------------------------------------------------------------------------------- */

/* The source has granted tokens after its last delta, by its own clock (REPLAY-5). */
static enum status raise_floor(struct replay *r)
{
    uint64_t clock = 0;
    uint64_t operations = timeline_last_operations(&r->timeline, &r->at.moment);
    enum status s = read_clock(r, &clock);
    uint64_t lead = lead_over(r, clock, operations);
    uint64_t floor = clock + lead + (lead > 0 ? WIDE_LEAD_MS : HIDDEN_LEAD_MS) * VERSIONS_PER_MS;
    struct delta d = {.to = r->at, .floor = MAX(floor, r->options->restore.token_floor)};
    s = s == STATUS_OK ? send_delta(r, &d) : s;
    r->has_floor = s == STATUS_OK;
    return s;
}

static enum status find_standby(struct replay *r)
{
    enum status s = restore_check_not_given_up(&r->restore);
    if (s == STATUS_OK && !adopt(r, ID_OF_STANDBY, strlen(ID_OF_STANDBY))) {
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
        s = has_ended(r) ? STATUS_NOT_FOUND : advance(r);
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
        return note_end(r, restore_confirm(restore));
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
    return r->has_floor ? restore_end(restore) : raise_floor(r);
}

static enum status finish_files(struct replay *r)
{
    struct error *error = &r->restore.link->error;
    enum status s = timeline_list(&r->timeline);
    /* That may be a volume that is not mounted, and a promotion cannot be undone. */
    if (s == STATUS_OK && r->timeline.listing.count == 0) {
        s = error_set(error, STATUS_INCOMPLETE, "%s has no backups", r->options->directory->name);
    }
    s = s == STATUS_OK ? run(r, step_to_last_file) : blame_files(r, s);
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
    return explain(r, s == STATUS_OK ? run(r, step_to_promotion) : s);
}

/* ---- the whole ------------------------------------------------------------------------------- */

struct replay *replay_create(struct client_link *link, const struct replay_options *options)
{
    struct replay *r = mem_alloc_zero(sizeof *r);
    restore_init(&r->restore, link, &options->restore);
    r->restore.takes_deltas = true;
    r->restore.summary = &r->needs;
    r->options = options;
    r->timeline = (struct timeline){
        .directory = options->directory,
        .secret = options->secret,
        .error = &link->error,
        .held_files_max = options->held_files_max > 0 ? options->held_files_max : SIZE_MAX};
    return r;
}

void replay_destroy(struct replay *r)
{
    timeline_close(&r->timeline, &r->file);
    timeline_deinit(&r->timeline);
    restore_deinit(&r->restore);
    mem_free(r);
}

const struct replay_result *replay_result(const struct replay *r)
{
    return &r->result;
}
