/*
 * As in restore.c, each attempt asks the cluster where it is and goes on from there. One attempt
 * takes one step: it fills the cluster from a full backup, has a delta applied, or ends the load.
 */
#include "program/backup/replay/replay.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "program/backup/replay/internal.h"
#include "program/backup/timestamp.h"

/* A longer pause between two files is an outage. Each file lets the longest fade by one part. */
#define ARRIVAL_PAUSE_MS_MAX 120000u
#define ARRIVAL_PAUSE_PARTS 8u

/* ---- where the cluster is -------------------------------------------------------------------- */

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

bool replay_adopt(struct replay *r, const char *id, size_t size)
{
    const struct loading_order *order = order_of(r);
    bool is_ours = order->id_size >= size && memcmp(order->id, id, size) == 0 &&
                   order->phase != LOAD_ABORTING && order->phase != LOAD_ABORTED &&
                   order->phase != LOAD_REFUSING;
    r->at = is_ours ? bookmark_of(&order->delta.moment) : (struct bookmark){0};
    memcpy(r->result.id, r->at.moment.id, sizeof r->result.id);
    r->result.time_ms = r->is_standby ? moment_data_ms(&r->at.moment) : r->at.moment.time_ms;
    if (is_ours) {
        r->restore.id[bytes_copy(r->restore.id, loading_id(order)).size] = '\0';
    }
    return is_ours;
}

void replay_name_load(struct replay *r, const struct moment *full)
{
    struct load_id id = load_id_of(r, full);
    if (!replay_adopt(r, id.text, strlen(id.text) - ID_PART_BYTES) ||
        order_of(r)->phase == LOAD_ENDED) {
        memcpy(r->restore.id, id.text, sizeof id.text);
    }
}

enum status replay_read_clock(struct replay *r, uint64_t *out_counter)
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

/* ---- one delta ------------------------------------------------------------------------------- */

static enum status begin_delta(struct replay *r, const struct delta *d)
{
    struct client_link *link = r->restore.link;
    struct client_reply reply = {0};
    struct buf to = buf_empty(LOAD_MOMENT_BYTES_MAX);
    const uint64_t numbers[] = {MIN(moment_data_ms(&d->to.moment), LOAD_TIME_MS_MAX),
                                MIN(d->floor, LOAD_FLOOR_MAX),
                                d->flushed};
    char texts[COUNT_OF(numbers)][sizeof "18446744073709551615"];
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        (void)snprintf(texts[i], sizeof texts[i], "%" PRIu64, numbers[i]);
    }
    bookmark_append(&to, &d->to);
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

static bool knows_scripts(const struct replay *r)
{
    return r->scripts_decided == order_of(r)->delta.decided;
}

/* It asks only if it must, since the answer also has the scripts of the standby's own clients. */
static enum status learn_scripts(struct replay *r)
{
    enum status s = knows_scripts(r) ? STATUS_OK : feed_learn_scripts(&r->restore.feed);
    r->scripts_decided = s == STATUS_OK ? order_of(r)->delta.decided : SCRIPTS_UNKNOWN;
    return s;
}

static enum status send_records(struct replay *r)
{
    struct feed *feed = &r->restore.feed;
    const struct backup_summary *summary = backup_chain_summary(feed->chain);
    struct client_reply reply;
    enum status s = is_staging(r) ? STATUS_OK : refuse(r, STATUS_BUSY, LOAD_DELTA_DROPPED);
    s = s == STATUS_OK && summary->has_catalog ? learn_scripts(r) : s;
    s = s == STATUS_OK ? feed_run(feed) : s;
    s = s == STATUS_OK && summary->has_catalog ? feed_stage_flushed_scripts(feed) : s;
    if (s == STATUS_OK && summary->has_catalog && summary->counts.records[BACKUP_LIBRARIES] == 0) {
        s = client_call(feed->link,
                        &reply,
                        &(struct bytes){0},
                        "STANDBY STORE %" PRIu64 " LIBRARIES",
                        feed->attempt);
    }
    return s;
}

enum status replay_send_delta(struct replay *r, const struct delta *d)
{
    struct feed *feed = &r->restore.feed;
    struct client_reply reply;
    bool goes_on = d->chain != NULL && feed->chain == d->chain && is_staging(r);
    enum status s = goes_on ? STATUS_OK : begin_delta(r, d);
    s = s == STATUS_OK && d->chain != NULL ? send_records(r) : s;
    s = s == STATUS_OK ? client_call(feed->link,
                                     &reply,
                                     NULL,
                                     "STANDBY COMMIT %s %" PRIu64 " %" PRIu64,
                                     r->restore.id,
                                     feed->attempt,
                                     feed->next.offset)
                       : s;
    if (s == STATUS_OK && knows_scripts(r)) {
        r->scripts_decided = feed->attempt;
        if (d->chain != NULL && backup_chain_summary(d->chain)->has_catalog) {
            feed_forget_flushed_scripts(feed);
        }
    }
    return s;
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
    r->scripts_decided = r->has_filled ? 0 : SCRIPTS_UNKNOWN;
    return s;
}

/* The base only saves a full copy, and full disks are a reason to switch over. */
enum status replay_store_base(struct replay *r, const struct backup_manifest *m)
{
    struct client_reply reply;
    struct buf encoded = buf_empty(BUF_UNBOUNDED);
    backup_manifest_append(&encoded, m);
    struct bytes base = buf_bytes(&encoded);
    enum status s = client_call(r->restore.link, &reply, &base, "STANDBY BASE");
    buf_deinit(&encoded);
    return client_last_error(r->restore.link, s) == CLIENT_NO_SPACE ? STATUS_OK : s;
}

enum status replay_expect_deltas(struct replay *r)
{
    return restore_expect_deltas(&r->restore, interval_of(&r->at.moment));
}

/* Files that are copied come in bursts, so a promotion cannot go by their interval alone. */
static void note_arrival(const struct replay *r, uint64_t clock, struct bookmark *to)
{
    uint64_t waited_ms = r->idle_ms > 0 ? MIN(now_ms(r) - r->idle_ms, ARRIVAL_PAUSE_MS_MAX) : 0;
    to->pause_ms = (uint32_t)MAX(waited_ms, r->at.pause_ms - r->at.pause_ms / ARRIVAL_PAUSE_PARTS);
    to->arrived_ms = clock / VERSIONS_PER_MS;
    to->is_switching = r->switchover != NULL;
    to->has_switched = r->at.has_switched || to->is_switching;
}

enum status replay_apply(struct replay *r, const struct timeline_file *f)
{
    const struct backup_manifest *m = backup_chain_manifest(f->chain);
    struct delta d = {.to = {.moment = f->moment, .counts_crc = bookmark_counts_crc(m->keys)},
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
        s = replay_read_clock(r, &clock);
        d.to.lead = lead_over(r, clock, f->moment.operations);
        d.to.has_events = m->settings.event_flags != 0;
        note_arrival(r, clock, &d.to);
        r->idle_ms = 0;
        s = s == STATUS_OK ? store_settings(r, &m->settings) : s;
    }
    s = s == STATUS_OK ? replay_send_delta(r, &d) : s;
    return s == STATUS_OK && r->is_standby && m->branch != 0 ? replay_store_base(r, m) : s;
}

void replay_close_file(struct replay *r, struct timeline_file *f)
{
    if (f->chain != NULL) {
        feed_restart(&r->restore.feed, NULL, 0);
        r->has_filled = false;
    }
    timeline_close(&r->timeline, f);
}

enum status replay_compare_counts(struct replay *r)
{
    const struct survey *survey = &r->restore.survey;
    uint64_t decided = order_of(r)->delta.decided;
    if (loading_has_decided_delta(&survey->decided)) {
        r->restore.retry.end_ms = 0; /* A large one takes its time. */
        return refuse(r, STATUS_BUSY, "the cluster is still applying a delta");
    }
    r->differs = r->at.moment.sequence != 0 && !survey->has_gap &&
                 bookmark_counts_crc(survey->keys) != r->at.counts_crc;
    /* Another tool's delta may have come between the reports of two groups. */
    enum status s = r->differs ? restore_survey(&r->restore) : STATUS_OK;
    if (s == STATUS_OK && r->differs &&
        (order_of(r)->delta.decided != decided || order_of(r)->phase != LOAD_LOADING)) {
        return refuse(r, STATUS_BUSY, "another tool is changing the cluster");
    }
    return s;
}

/* ---- steps ----------------------------------------------------------------------------------- */

enum status replay_take_steps(struct replay *r, enum status (*step)(struct restore *restore))
{
    enum status s = STATUS_OK;
    for (r->is_done = false; s == STATUS_OK && !r->is_done;) {
        r->restore.feed.has_bad_file = false;
        s = restore_persist(&r->restore, step);
        if (restore_was_overtaken(&r->restore, &s)) {
            s = STATUS_OK;
        }
    }
    return s;
}

enum status replay_note_end(struct replay *r, enum status s)
{
    r->is_done = s == STATUS_OK;
    r->result.lock_delay_ms = r->restore.lock_delay_ms;
    r->result.was_complete = r->restore.was_complete;
    return s;
}

enum status replay_flush(struct replay *r)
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
    enum status s = replay_compare_counts(r);
    if (s == STATUS_OK && r->differs) {
        return refuse(r, STATUS_CORRUPT, REPLAY_DIFFERS);
    }
    if (s == STATUS_OK && order_of(r)->floor < MIN(floor, LOAD_FLOOR_MAX)) {
        return replay_send_delta(r, &(struct delta){.to = r->at, .floor = floor});
    }
    s = s == STATUS_OK ? store_settings(r, &r->needs.settings) : s;
    s = s == STATUS_OK ? replay_expect_deltas(r) : s;
    return s == STATUS_OK ? replay_note_end(r, restore_end(&r->restore)) : s;
}

/* Deltas are merged once for each moment, so that a second attempt goes on with the same bytes. */
static enum status step_along_path(struct replay *r, size_t place)
{
    struct timeline *t = &r->timeline;
    struct timeline_file *next = &t->path[place - 1];
    while (next > t->path && next->is_empty) {
        next--;
    }
    for (size_t i = place; i < t->path_count; i++) {
        replay_close_file(r, &t->path[i]);
    }
    if (next->name.is_delta && !moment_equal(&r->at.moment, &r->file_base)) {
        r->file_base = r->at.moment;
        feed_restart(&r->restore.feed, NULL, 0);
        timeline_close(t, &r->file);
        if (timeline_open(t, next) == STATUS_OK) {
            (void)timeline_merge(t, next, &r->file);
        }
    }
    next = next->name.is_delta && r->file.chain != NULL ? &r->file : next;
    enum status s = blame_files(r, timeline_open(t, next));
    return s == STATUS_OK ? replay_apply(r, next) : s;
}

static enum status step_to_moment(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    struct timeline *t = &r->timeline;
    enum status s = restore_check_not_given_up(restore);
    if (s != STATUS_OK) {
        return s;
    }
    replay_name_load(r, &t->path[t->path_count - 1].moment);
    if (must_flush(r)) {
        return replay_flush(r);
    }
    size_t i = place_in_path(r);
    if (i == 0 && restore_is_decided(restore)) {
        return replay_note_end(r, restore_confirm(restore));
    }
    if (has_ended(r) && restore->number != 0) {
        return refuse(r, STATUS_EXISTS, "somebody else has ended the restore, at another moment");
    }
    if (order_of(r)->phase != LOAD_LOADING || !restore->has_pass) {
        return restore_begin(restore);
    }
    return i == 0 ? end_recovery(r) : step_along_path(r, i);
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
    struct moment last = timeline_last_moment(t, &t->path->moment);
    r->needs.operations = last.operations;
    r->needs.time_ms = last.time_ms;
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
    if (r->options->warn != NULL) {
        timeline_warn_of_losses(t, t->path->name, r->options->warn);
    }
    return STATUS_OK;
}

enum status replay_until(struct replay *r, uint64_t time_ms)
{
    enum status s = replay_check(r, time_ms);
    s = s == STATUS_OK ? replay_take_steps(r, step_to_moment) : s;
    return s == STATUS_OK ? s : restore_explain(&r->restore, s);
}

/* ---- the whole ------------------------------------------------------------------------------- */

static struct backup_chain *full_backup_of(struct restore *restore)
{
    struct replay *r = replay_of(restore);
    const struct timeline *t = &r->timeline;
    return t->path_count > 0 ? t->path[t->path_count - 1].chain : r->file.chain;
}

struct replay *replay_create(struct client_link *link, const struct replay_options *options)
{
    struct replay *r = mem_alloc_zero(sizeof *r);
    restore_init(&r->restore, link, &options->restore);
    r->restore.takes_deltas = true;
    r->restore.summary = &r->needs;
    r->restore.full_backup = full_backup_of;
    r->restore.check_data = replay_check_data;
    r->restore.rights = PREFLIGHT_DELTAS;
    r->options = options;
    r->scripts_decided = SCRIPTS_UNKNOWN;
    r->timeline = (struct timeline){
        .directory = options->directory,
        .secret = options->secret,
        .error = &link->error,
        .record_bytes_max = preflight_record_bytes_max(MEMORY_ELEMENT_BYTES_MIN),
        .merged_max = options->merged_max > 0 ? options->merged_max : TIMELINE_MERGED_MAX,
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
