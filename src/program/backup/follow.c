/*
 * All that a follower knows is in its directory, so it may be killed anywhere. Writing a full
 * backup and checking one can take hours, so both pause for the deltas that are due (DELTA-5).
 */
#include "program/backup/follow.h"

#include "base/level.h"
#include "base/mem.h"
#include "program/backup/moment.h"
#include "program/backup/reader.h"
#include "program/backup/retention.h"
#include "program/backup/take_internal.h"
#include "program/backup/timestamp.h"

#define MINUTE_MS ((uint64_t)60 * SECOND_MS)
/* A periodic full backup that has failed is tried again after this time. */
#define FULL_RETRY_MS (5 * MINUTE_MS)
/* Full backups between which no delta succeeds become rarer, up to this interval. */
#define BREAK_PAUSE_MS_MAX (60 * MINUTE_MS)
/* Old files are pruned this often. */
#define SURVEY_MS (10 * MINUTE_MS)
/* The directory may have 100,000 files, so the time between two looks for a removal grows. */
#define LOOK_FILES_PER_MS 2u
/* Somebody who moves all files away must not cause a full backup with each cut. */
#define REMOVAL_PAUSE_MS MINUTE_MS
/* Checking the latest chain for damage takes at most one part in this many of all time. */
#define CHECK_TIME_PARTS 100u
/* At least this many cuts lie between two checks of the chain. */
#define CHECK_CUTS 10u
/* A gap between two cuts ages the earlier files by no more than this, beyond the interval. */
#define GAP_MS_MAX (60 * MINUTE_MS)
/* After a failure, the next cut does not wait for a longer interval than this. */
#define FAILURE_PAUSE_MS ((uint64_t)10 * SECOND_MS)
/* A follower notices within this time that it is to stop. */
#define STOP_POLL_MS 200u
/* It then waits this long for its cluster, and takes as long at most to check its chain. */
#define STOP_PATIENCE_MS 5000u
/*
 * The history may be shorter than the first full backup of a chain takes, so deltas are taken
 * meanwhile. They are *held* open without a name, as nothing can be restored from them yet. Their
 * interval grows by this part of the time so far, so that this many last for days.
 */
#define HELD_PARTS 16u
#define HELD_MAX 128u

struct writing {
    struct backup_sink *sink;
    struct backup_writer *writer;
};

struct backup_follower {
    struct client_link *link;
    struct backup_follow_options options;
    struct backup_key_cache key_cache;
    struct backup_manifest last; /* Its sequence is 0 if no file could be read. */
    struct backup_manifest delta;
    struct backup_file full; /* Deltas lead from it to `last`; otherwise its sequence is 0. */
    uint64_t sequence;       /* the highest in the directory */
    uint64_t branch;         /* that of `last` if this process has taken it, and otherwise 0 */
    uint64_t damaged;        /* the sequence of a full backup whose chain has failed a check */
    uint64_t break_pause_ms; /* 0 unless the last chain has no delta */
    uint64_t no_room_ms;     /* the time of the last cut if its file did not fit, and otherwise 0 */
    uint64_t paused_ms;      /* how long the last pause for a delta has taken */
    struct writing held[HELD_MAX];
    uint32_t held_count;
    bool is_holding;
    /* These are times of the link. */
    uint64_t holding_since_ms;
    uint64_t cut_due_ms;
    uint64_t survey_due_ms;
    uint64_t look_due_ms;
    uint64_t check_due_ms;
    uint64_t check_pause_ms;
    uint64_t check_end_ms;  /* A follower that is stopping reads files until then. */
    uint64_t break_due_ms;  /* No new chain begins earlier. */
    uint64_t full_retry_ms; /* 0 unless the last full backup has failed */
    bool has_resumed;
    bool lacks_chain; /* Nothing new can be restored until the next full backup. */
    bool has_base;    /* A delta may build on `last`. */
    bool has_cut;     /* It has seen the cluster of its directory. */
    bool is_connected;
};

static uint64_t now_ms(const struct backup_follower *f)
{
    return f->link->now_ms(f->link);
}

static bool is_stopping(const struct backup_follower *f)
{
    return f->options.is_stopping != NULL && f->options.is_stopping(f->options.owner);
}

static enum status refuse_stopped(struct backup_follower *f)
{
    return error_set(&f->link->error, STATUS_BUSY, "the tool is stopping");
}

static void warn(const struct backup_follower *f, const char *consequence, struct error cause)
{
    (void)error_wrap(&cause, cause.code, "%s", consequence);
    if (f->options.warn != NULL) {
        f->options.warn(f->options.owner, cause.text);
    }
}

/* ---- files ----------------------------------------------------------------------------------- */

struct reading {
    struct backup_source *source;
    struct backup_reader *reader;
};

static enum status reading_open(struct backup_follower *f,
                                struct backup_file file,
                                struct reading *r)
{
    struct backup_directory *d = f->options.directory;
    struct backup_file_name name = backup_file_name(file);
    struct error *error = &f->link->error;
    enum status s = d->open(d, name.text, &r->source, error);
    if (s == STATUS_OK) {
        s = backup_reader_open_cached(r->source,
                                      f->options.secret,
                                      &f->key_cache,
                                      &r->reader,
                                      error);
    }
    if (s != STATUS_OK) {
        return s;
    }
    struct backup_file_name own =
        backup_file_name(backup_file_of(backup_reader_manifest(r->reader)));
    return strcmp(own.text, name.text) == 0
               ? STATUS_OK
               : error_set(error, STATUS_CORRUPT, "%s was written under another name", name.text);
}

static void reading_close(struct backup_follower *f, struct reading *r)
{
    backup_reader_close(r->reader);
    if (r->source != NULL) {
        f->options.directory->close(f->options.directory, r->source);
    }
}

static bool is_damage(enum status s)
{
    return s == STATUS_CORRUPT || s == STATUS_INCOMPLETE || s == STATUS_MALFORMED;
}

static enum status writing_open(struct backup_follower *f,
                                struct take *t,
                                const struct backup_manifest *m,
                                struct writing *w)
{
    const struct backup_follow_options *o = &f->options;
    struct backup_file_name name = backup_file_name(backup_file_of(m));
    enum status s = o->directory->create(o->directory, name.text, &w->sink, &f->link->error);
    if (s != STATUS_OK) {
        return s;
    }
    struct backup_writer_config config = {.sink = w->sink,
                                          .secret = o->secret,
                                          .block_bytes = o->block_bytes,
                                          .has_cheap_key = o->has_cheap_key,
                                          .key_cache = &f->key_cache};
    o->random(o->owner, config.salt, sizeof config.salt);
    w->writer = backup_writer_create(&config);
    return take_begin_file(t, w->writer, m);
}

/* Names the file if the status is OK, and discards it otherwise. */
static enum status writing_close(struct backup_follower *f, struct writing *w, enum status s)
{
    const struct backup_follow_options *o = &f->options;
    if (s == STATUS_OK) {
        s = o->directory->commit(o->directory, w->sink, &f->link->error);
        /* Only the directory knows whether a failed file has got its name (DELTA-4). */
        f->has_resumed = f->has_resumed && s == STATUS_OK;
    } else if (w->writer != NULL) {
        o->directory->discard(o->directory, w->sink);
    }
    if (s == STATUS_OK && o->written != NULL) {
        o->written(o->owner, w->writer);
    }
    backup_writer_destroy(w->writer);
    return s;
}

/* ---- cuts ------------------------------------------------------------------------------------ */

static struct take *cut_create(struct backup_follower *f)
{
    const struct backup_follow_options *o = &f->options;
    struct backup_take_options options = {.chunk_bytes = o->chunk_bytes,
                                          .pulls_ahead = o->pulls_ahead,
                                          .patience_ms = o->patience_ms};
    o->random(o->owner, options.id, sizeof options.id);
    struct take *t = take_create(f->link, &options);
    t->every_ms = o->every_ms;
    t->retry.is_connected = f->is_connected;
    f->cut_due_ms = now_ms(f) + o->every_ms;
    return t;
}

static void cut_destroy(struct backup_follower *f, struct take *t, enum status s)
{
    take_end(t, s == STATUS_OK);
    f->is_connected = t->retry.is_connected;
    take_destroy(t);
}

/* A cluster that has taken the place of the old one, as after an undo, must miss its deltas. */
static enum status refuse_other_cluster(struct backup_follower *f, struct take *t)
{
    if (f->has_cut &&
        take_note(t, take_expecting_word(t->manifest.level), f->options.every_ms) != STATUS_OK) {
        warn(f, "the new cluster's doctor may not miss its deltas", f->link->error);
    }
    return error_set(&f->link->error,
                     f->has_cut ? STATUS_UNSUPPORTED : STATUS_INVALID,
                     "%s has the backups of another cluster; name a new directory",
                     f->options.directory->name);
}

static enum status cut(struct backup_follower *f, struct take *t)
{
    struct backup_manifest *m = &t->manifest;
    enum status s = f->is_connected ? STATUS_OK : client_connect(&t->retry);
    s = s == STATUS_OK ? take_cut(t) : s;
    if (s != STATUS_OK) {
        return s;
    }
    m->sequence = f->sequence + 1;
    if (f->last.sequence > 0 && memcmp(f->last.cluster, m->cluster, BACKUP_ID_BYTES) != 0) {
        return refuse_other_cluster(f, t);
    }
    f->has_cut = true;
    return take_check_history(t);
}

static void note(struct backup_follower *f, struct take *t, const char *word, uint64_t number)
{
    if (take_note(t, word, number) != STATUS_OK) {
        warn(f, "the file is good, but the cluster's metrics may not show it", f->link->error);
    }
}

/*
 * The cluster hears of a cut before its file has a name, so no standby is ahead of the ancestry. A
 * branch goes on only where a delta has proven that nothing was lost (REPLAY-11).
 */
static enum status join_branch(struct backup_follower *f, struct take *t, struct backup_manifest *m)
{
    if (m->level < LEVEL_SWITCHOVER) {
        return STATUS_OK;
    }
    bool goes_on = m->is_delta && f->branch != 0 && m->time_ms >= f->last.time_ms;
    t->manifest.branch = m->branch = goes_on ? f->branch : t->id;
    struct moment last = moment_of(&f->last);
    const char *loss = f->last.sequence > 0 ? moment_find_loss(&last, m) : NULL;
    if (loss != NULL) {
        struct error cause;
        (void)error_set(&cause,
                        STATUS_INCOMPLETE,
                        "%s. The last moment before that is %s",
                        loss,
                        timestamp_text(last.time_ms).text);
        warn(f, "the cluster may have lost writes", cause);
    }
    enum status s = take_note_ancestor(t, m->branch, m->time_ms);
    return client_last_error(f->link, s) == CLIENT_NO_SPACE ? STATUS_OK : s;
}

/* The next delta will build on this cut. */
static void advance(struct backup_follower *f, const struct take *t)
{
    f->last = t->manifest;
    f->sequence = f->last.sequence;
    f->branch = f->last.branch;
    f->has_base = true;
}

/* If there can be no delta, this succeeds and leaves the follower without a base. */
static enum status write_delta(struct backup_follower *f, struct take *t)
{
    struct backup_manifest *m = &f->delta;
    struct writing w = {0};
    struct error obstacle;
    enum status s = take_plan_delta(t, &f->last, f->options.changed_bytes_max, m, &obstacle);
    if (s == STATUS_OK && obstacle.code != STATUS_OK) {
        warn(f, "a full backup is needed", obstacle);
        f->has_base = false;
        return STATUS_OK;
    }
    s = s == STATUS_OK ? join_branch(f, t, m) : s;
    s = s == STATUS_OK ? writing_open(f, t, m, &w) : s;
    s = s == STATUS_OK ? take_copy(t) : s;
    if (s == STATUS_OK) {
        f->break_pause_ms = f->break_due_ms = 0;
    }
    if (s == STATUS_OK && f->is_holding) {
        ensure(f->held_count < HELD_MAX);
        f->held[f->held_count++] = w;
        f->cut_due_ms += (now_ms(f) - f->holding_since_ms) / HELD_PARTS;
        advance(f, t);
        return STATUS_OK;
    }
    s = writing_close(f, &w, s);
    if (s == STATUS_OK) {
        advance(f, t);
        note(f, t, "DELTA", f->options.every_ms);
    }
    return s;
}

/* Slow deltas leave long work half of the time. */
uint64_t backup_follower_turn_ms(uint64_t every_ms, uint64_t paused_ms)
{
    return MAX(every_ms / 2, paused_ms) + 1;
}

/* Returns when long work has to pause, or 0. */
static uint64_t next_pause_ms(const struct backup_follower *f)
{
    const struct backup_follow_options *o = &f->options;
    uint64_t earliest_ms = now_ms(f) + backup_follower_turn_ms(o->every_ms, f->paused_ms);
    bool has_deltas =
        f->has_resumed && f->has_base && f->held_count < HELD_MAX && o->every_ms < o->full_every_ms;
    return has_deltas ? MAX(f->cut_due_ms, earliest_ms) : 0;
}

static void write_delta_between(struct backup_follower *f)
{
    uint64_t start_ms = now_ms(f);
    struct take *t = cut_create(f);
    enum status s = cut(f, t);
    s = s == STATUS_OK ? write_delta(f, t) : s;
    cut_destroy(f, t, s);
    /* A failure may have waited for an outage, after which the next delta is urgent. */
    f->paused_ms = s == STATUS_OK ? now_ms(f) - start_ms : 0;
    if (s != STATUS_OK) {
        warn(f, "a delta has failed", f->link->error);
    }
}

static enum status copy_with_pauses(struct backup_follower *f, struct take *t)
{
    /* No moment depends on a periodic full backup, so a stop does not wait for one. */
    bool is_needed = f->is_holding || f->lacks_chain;
    t->must_pause = is_needed ? NULL : f->options.is_stopping;
    t->owner = f->options.owner;
    for (;;) {
        /* The nodes may have given the last one up because of a long pause. */
        t->pause_ms = f->full_retry_ms == 0 ? next_pause_ms(f) : 0;
        enum status s = take_copy(t);
        if (s != STATUS_INCOMPLETE) {
            return s;
        }
        if (!is_needed && is_stopping(f)) {
            return refuse_stopped(f);
        }
        f->is_connected = t->retry.is_connected;
        write_delta_between(f);
        t->retry.is_connected = f->is_connected;
    }
}

/* Names the held deltas if their full backup has its name, and discards them otherwise. */
static enum status end_holding(struct backup_follower *f, struct take *t, enum status s)
{
    for (uint32_t i = 0; i < f->held_count; i++) {
        s = writing_close(f, &f->held[i], s);
    }
    f->held_count = 0;
    f->is_holding = false;
    f->has_resumed = s == STATUS_OK;
    f->cut_due_ms = MIN(f->cut_due_ms, now_ms(f) + f->options.every_ms);
    if (s != STATUS_OK) {
        return s;
    }
    /* If no delta ever succeeds, the doctor must see that, and the disk must not fill. */
    if (f->break_pause_ms == 0) {
        note(f, t, "DELTA", f->options.every_ms);
    }
    f->break_due_ms = now_ms(f) + MIN(f->break_pause_ms, f->options.full_every_ms);
    f->break_pause_ms = MIN(2 * f->break_pause_ms + f->options.every_ms, BREAK_PAUSE_MS_MAX);
    return s;
}

static enum status write_full(struct backup_follower *f, struct take *t)
{
    struct writing w = {0};
    enum status s = f->has_base ? STATUS_OK : join_branch(f, t, &t->manifest);
    if (s != STATUS_OK) {
        return s;
    }
    if (!f->has_base) {
        f->is_holding = true;
        f->holding_since_ms = now_ms(f);
        advance(f, t);
    }
    take_plan_all(t);
    s = writing_open(f, t, &t->manifest, &w);
    s = writing_close(f, &w, s == STATUS_OK ? copy_with_pauses(f, t) : s);
    s = f->is_holding ? end_holding(f, t, s) : s;
    if (s != STATUS_OK) {
        f->full_retry_ms = now_ms(f) + MIN(f->options.full_every_ms, FULL_RETRY_MS);
        return s;
    }
    f->full_retry_ms = 0;
    f->lacks_chain = false;
    f->full = backup_file_of(&t->manifest);
    note(f, t, "DONE", t->id);
    return STATUS_OK;
}

/* A time that was set back must not put the next one off for as long. */
static bool is_full_due(const struct backup_follower *f, uint64_t time_ms)
{
    uint64_t apart_ms = MAX(time_ms, f->full.time_ms) - MIN(time_ms, f->full.time_ms);
    return (f->full.sequence == 0 || apart_ms >= f->options.full_every_ms) &&
           now_ms(f) >= f->full_retry_ms && (f->lacks_chain || !is_stopping(f));
}

static enum status write_files(struct backup_follower *f)
{
    struct take *t = cut_create(f);
    enum status s = cut(f, t);
    s = s == STATUS_OK && f->has_base ? write_delta(f, t) : s;
    if (s == STATUS_OK && f->options.wants_full != NULL &&
        f->options.wants_full(f->options.owner)) {
        f->full.sequence = f->full_retry_ms = f->break_due_ms = 0;
    }
    if (s == STATUS_OK && !f->has_base && now_ms(f) < f->break_due_ms) {
        s = error_set(&f->link->error,
                      STATUS_BUSY,
                      "no delta has followed the last full backups, so the next one waits; the "
                      "history must last longer than --every");
    } else if (s == STATUS_OK && (!f->has_base || is_full_due(f, t->manifest.time_ms))) {
        s = write_full(f, t);
    }
    if (s == STATUS_NO_SPACE && f->no_room_ms == 0) {
        f->survey_due_ms = MIN(f->survey_due_ms, now_ms(f));
    }
    f->no_room_ms = s == STATUS_NO_SPACE ? t->manifest.time_ms : 0;
    cut_destroy(f, t, s);
    return s;
}

/* ---- the directory --------------------------------------------------------------------------- */

static void find_full(struct backup_follower *f, const struct backup_listing *listing)
{
    const struct backup_file *full = retention_current_full(listing);
    f->full = full != NULL && full->sequence != f->damaged ? *full : (struct backup_file){0};
    f->lacks_chain = f->full.sequence == 0;
}

/* Notices if somebody has removed a file that the next delta would need. */
static enum status look_for_removal(struct backup_follower *f)
{
    struct error *error = &f->link->error;
    struct backup_listing listing = {0};
    if (!f->has_base || f->lacks_chain) {
        return STATUS_OK;
    }
    enum status s = backup_directory_list(f->options.directory, &listing, error);
    f->look_due_ms = now_ms(f) + listing.count / LOOK_FILES_PER_MS;
    if (s == STATUS_OK && (retention_current_full(&listing) == NULL ||
                           listing.files[listing.count - 1].sequence < f->sequence)) {
        (void)error_set(error, STATUS_INCOMPLETE, "a file of the latest chain has been removed");
        warn(f, "a full backup is needed", *error);
        f->lacks_chain = true;
        f->full.sequence = 0;
        f->look_due_ms += REMOVAL_PAUSE_MS;
    }
    backup_listing_deinit(&listing);
    return s;
}

/* Only a whole file is a base. An earlier one still tells whose directory this is. */
static enum status read_last(struct backup_follower *f, struct backup_file file)
{
    struct reading r = {0};
    enum status s = reading_open(f, file, &r);
    if (s == STATUS_OK) {
        f->last = *backup_reader_manifest(r.reader);
    }
    if (s == STATUS_OK && file.sequence == f->sequence) {
        s = backup_reader_finish(r.reader, &f->link->error);
        f->has_base = s == STATUS_OK;
    }
    reading_close(f, &r);
    if (is_damage(s)) {
        warn(f, "a full backup is needed", f->link->error);
        f->full.sequence = 0;
        return STATUS_OK;
    }
    return s == STATUS_UNSUPPORTED ? STATUS_INVALID : s;
}

static enum status resume(struct backup_follower *f)
{
    struct backup_listing listing = {0};
    enum status s = backup_directory_list(f->options.directory, &listing, &f->link->error);
    f->has_base = false;
    f->last.sequence = f->branch = 0;
    f->sequence = listing.count > 0 ? listing.files[listing.count - 1].sequence : 0;
    if (listing.count == 0) {
        f->check_due_ms = now_ms(f) + CHECK_CUTS * f->options.every_ms;
    }
    find_full(f, &listing);
    for (size_t i = listing.count; s == STATUS_OK && f->last.sequence == 0 && i > 0; i--) {
        s = read_last(f, listing.files[i - 1]);
    }
    backup_listing_deinit(&listing);
    f->has_resumed = s == STATUS_OK;
    return s;
}

static bool must_end_check(const struct backup_follower *f)
{
    return is_stopping(f) && now_ms(f) >= f->check_end_ms;
}

static void pause_check(struct backup_follower *f)
{
    if (f->check_pause_ms > 0 && now_ms(f) >= f->check_pause_ms) {
        write_delta_between(f);
        f->check_pause_ms = next_pause_ms(f);
    }
}

static enum status check_file(struct backup_follower *f, struct backup_file file)
{
    struct reading r = {0};
    struct backup_record record;
    enum status s = reading_open(f, file, &r);
    if (s == STATUS_OK) {
        while ((s = backup_reader_next(r.reader, &record, &f->link->error)) == STATUS_OK) {
            if (must_end_check(f)) {
                s = refuse_stopped(f);
                break;
            }
            pause_check(f);
        }
        s = s == STATUS_NOT_FOUND ? STATUS_OK : s;
    }
    if (s == STATUS_OK &&
        memcmp(backup_reader_manifest(r.reader)->cluster, f->last.cluster, BACKUP_ID_BYTES) != 0) {
        s = error_set(&f->link->error, STATUS_CORRUPT, "%s is of another cluster", r.source->name);
    }
    reading_close(f, &r);
    return s;
}

/* The newest files go first, so that those that are left can be restored at any time. */
static enum status prune(struct backup_follower *f, const struct backup_listing *listing)
{
    const struct backup_follow_options *o = &f->options;
    const struct backup_file *oldest =
        retention_oldest_needed(listing, o->keep_ms, o->every_ms + GAP_MS_MAX);
    if (oldest == NULL || oldest->sequence == listing->files[0].sequence ||
        oldest->sequence == f->damaged) {
        oldest = f->no_room_ms > 0
                     ? retention_next_due(listing, f->damaged, o->keep_ms, f->no_room_ms)
                     : NULL;
    }
    if (oldest == NULL) {
        return STATUS_OK;
    }
    enum status s = check_file(f, *oldest);
    f->damaged = is_damage(s) ? oldest->sequence : f->damaged;
    for (size_t i = listing->count; s == STATUS_OK && i-- > 0;) {
        if (listing->files[i].sequence < oldest->sequence) {
            struct backup_file_name name = backup_file_name(listing->files[i]);
            s = o->directory->remove(o->directory, name.text, &f->link->error);
        }
    }
    return s;
}

/*
 * No delta behind a damaged file can be restored, so the next cut gets a full backup. The newest
 * files go first, because a stop may end the check, and they have never been read.
 */
static void check_chain(struct backup_follower *f)
{
    struct backup_listing listing = {0};
    uint64_t start_ms = now_ms(f);
    enum status s = backup_directory_list(f->options.directory, &listing, &f->link->error);
    const struct backup_file *full =
        s == STATUS_OK && !f->lacks_chain ? retention_current_full(&listing) : NULL;
    size_t left = full != NULL ? listing.count - (size_t)(full - listing.files) : 0;
    f->check_pause_ms = is_stopping(f) ? 0 : next_pause_ms(f);
    while (s == STATUS_OK && left > 0 && !must_end_check(f)) {
        pause_check(f); /* Most deltas of a quiet cluster have no record. */
        s = check_file(f, full[--left]);
    }
    f->check_due_ms = now_ms(f) + MAX(CHECK_CUTS * f->options.every_ms,
                                      CHECK_TIME_PARTS * (now_ms(f) - start_ms));
    if (full != NULL && s != STATUS_OK && s != STATUS_BUSY) {
        warn(f, "a full backup is needed", f->link->error);
        f->damaged = full->sequence;
        find_full(f, &listing);
        f->check_due_ms +=
            BREAK_PAUSE_MS_MAX; /* A disk that spoils each file must not be filled. */
    }
    backup_listing_deinit(&listing);
}

static void survey(struct backup_follower *f)
{
    struct backup_listing listing = {0};
    enum status s = backup_directory_list(f->options.directory, &listing, &f->link->error);
    if (s == STATUS_OK) {
        f->check_pause_ms = next_pause_ms(f);
        if (prune(f, &listing) != STATUS_OK) {
            warn(f, "old files are kept", f->link->error);
        }
        find_full(f, &listing);
    } else {
        warn(f, "old files are kept", f->link->error);
    }
    backup_listing_deinit(&listing);
    f->survey_due_ms = now_ms(f) + MIN(f->options.keep_ms / 4, SURVEY_MS);
}

/* ---- the whole ------------------------------------------------------------------------------- */

enum status backup_follower_step(struct backup_follower *f)
{
    for (uint64_t at_ms = now_ms(f); at_ms < f->cut_due_ms && !is_stopping(f);
         at_ms += STOP_POLL_MS) {
        f->link->sleep(f->link, MIN(f->cut_due_ms - at_ms, STOP_POLL_MS));
    }
    if (is_stopping(f)) {
        return STATUS_OK;
    }
    enum status s = f->has_resumed ? STATUS_OK : resume(f);
    if (s == STATUS_OK && now_ms(f) >= f->look_due_ms) {
        (void)look_for_removal(f); /* A survey reports a listing that fails. */
    }
    s = s == STATUS_OK ? write_files(f) : s;
    struct error error = f->link->error;
    if ((s == STATUS_OK || s == STATUS_NO_SPACE) && now_ms(f) >= f->survey_due_ms) {
        survey(f);
    }
    if (s == STATUS_OK && now_ms(f) >= f->check_due_ms) {
        check_chain(f);
    }
    if (s != STATUS_OK) {
        f->link->error = error;
        f->cut_due_ms = now_ms(f) + MIN(f->options.every_ms, FAILURE_PAUSE_MS);
    }
    return s;
}

enum status backup_follower_finish(struct backup_follower *f)
{
    ensure(is_stopping(f));
    f->options.patience_ms = STOP_PATIENCE_MS;
    f->break_due_ms = f->full_retry_ms = 0;
    enum status s = f->has_resumed ? STATUS_OK : resume(f);
    s = s == STATUS_OK ? write_files(f) : s;
    s = s == STATUS_OK ? look_for_removal(f) : s;
    if (s == STATUS_OK) {
        f->check_end_ms = now_ms(f) + STOP_PATIENCE_MS;
        check_chain(f);
    }
    return s == STATUS_OK && f->lacks_chain ? write_files(f) : s;
}

struct backup_follower *backup_follower_create(struct client_link *link,
                                               const struct backup_follow_options *options)
{
    ensure(options->every_ms > 0);
    struct backup_follower *f = mem_alloc_zero(sizeof *f);
    f->link = link;
    f->options = *options;
    if (options->changed_bytes_max == 0) {
        f->options.changed_bytes_max = (size_t)BACKUP_CHANGED_BYTES_MAX;
    }
    return f;
}

void backup_follower_destroy(struct backup_follower *f)
{
    mem_free(f);
}
