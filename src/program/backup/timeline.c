#include "program/backup/timeline.h"

#include <inttypes.h>

#include "base/mem.h"
#include "program/backup/frames.h"
#include "program/backup/merge.h"
#include "program/backup/timestamp.h"

struct merged_file {
    struct backup_memory memory;
    struct backup_file_name name;
};

/* ---- names ----------------------------------------------------------------------------------- */

enum status timeline_list(struct timeline *t)
{
    return backup_directory_list(t->directory, &t->listing, t->error);
}

/* Returns the index of the first file of this cut or a later one. */
static size_t seek(const struct timeline *t, uint64_t sequence)
{
    size_t low = 0;
    for (size_t high = t->listing.count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (t->listing.files[middle].sequence < sequence) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static const struct backup_file *first_of(const struct timeline *t, uint64_t sequence)
{
    size_t i = seek(t, sequence);
    return i < seek(t, sequence + 1) ? &t->listing.files[i] : NULL;
}

static bool is_listed(const struct timeline *t, struct backup_file name)
{
    for (size_t i = seek(t, name.sequence); i < seek(t, name.sequence + 1); i++) {
        if (t->listing.files[i].time_ms == name.time_ms &&
            t->listing.files[i].is_delta == name.is_delta) {
            return true;
        }
    }
    return false;
}

bool timeline_breaks_after(const struct timeline *t, const struct moment *at)
{
    const struct backup_file *next = first_of(t, at->sequence + 1);
    return next != NULL && !next->is_delta;
}

static enum status refuse_missing(struct timeline *t, struct backup_file name)
{
    return error_set(t->error,
                     STATUS_INCOMPLETE,
                     "%s is missing from %s",
                     backup_file_name(name).text,
                     t->directory->name);
}

static enum status refuse_foreign(struct timeline *t,
                                  struct backup_file name,
                                  struct backup_file base)
{
    return error_set(t->error,
                     STATUS_INVALID,
                     "%s does not build on %s: one of them is of another cluster or directory",
                     backup_file_name(name).text,
                     backup_file_name(base).text);
}

/* ---- files ----------------------------------------------------------------------------------- */

static void stop_reading(struct timeline_file *f)
{
    backup_chain_close(f->chain);
    f->chain = NULL;
}

void timeline_close(struct timeline *t, struct timeline_file *f)
{
    stop_reading(f);
    if (f->merged != NULL) {
        backup_memory_deinit(&f->merged->memory);
        mem_free(f->merged);
    } else if (f->source != NULL) {
        t->directory->close(t->directory, f->source);
    }
    f->merged = NULL;
    f->source = NULL;
}

static enum status identify(struct timeline *t, struct timeline_file *f)
{
    const struct backup_manifest *m = backup_chain_manifest(f->chain);
    struct backup_file own = backup_file_of(m);
    struct moment moment = moment_of(m);
    if (own.sequence != f->name.sequence || own.time_ms != f->name.time_ms ||
        own.is_delta != f->name.is_delta) {
        return error_set(t->error,
                         STATUS_INVALID,
                         "%s: it has the contents of %s",
                         f->source->name,
                         own.sequence > 0 ? backup_file_name(own).text
                                          : "a backup without --follow");
    }
    if (f->moment.sequence != 0 && !moment_equal(&f->moment, &moment)) {
        return error_set(t->error,
                         STATUS_CORRUPT,
                         "%s: it has changed since it was checked",
                         f->source->name);
    }
    f->moment = moment;
    return STATUS_OK;
}

enum status timeline_read_manifest(struct timeline *t, struct timeline_file *f)
{
    enum status s = STATUS_OK;
    if (f->source == NULL) {
        s = t->directory->open(t->directory, backup_file_name(f->name).text, &f->source, t->error);
    }
    if (s != STATUS_OK) {
        return s == STATUS_NOT_FOUND ? refuse_missing(t, f->name) : s;
    }
    struct bytes secret = f->merged == NULL ? t->secret : (struct bytes){0};
    s = backup_chain_open_one(f->source, secret, &t->keys, &f->chain, t->error);
    return s == STATUS_OK ? identify(t, f) : s;
}

enum status timeline_open(struct timeline *t, struct timeline_file *f)
{
    if (f->chain != NULL) {
        return STATUS_OK;
    }
    enum status s = timeline_read_manifest(t, f);
    s = s == STATUS_OK ? backup_chain_check(f->chain, t->error) : s;
    if (s != STATUS_OK) {
        timeline_close(t, f);
        return s;
    }
    const struct backup_manifest *m = backup_chain_manifest(f->chain);
    const struct backup_counts *counts = &backup_chain_summary(f->chain)->counts;
    f->moment_bytes = m->bytes;
    f->largest_bytes = backup_chain_summary(f->chain)->largest_bytes;
    f->has_users = counts->records[BACKUP_USERS] > 0;
    f->is_empty = !m->has_catalog && m->flushed == 0 && counts->bytes == 0;
    return STATUS_OK;
}

/* Returns the moment that an open delta builds on, without its counter. */
static struct moment base_of(const struct timeline_file *f)
{
    const struct backup_manifest *m = backup_chain_manifest(f->chain);
    struct moment base = {.sequence = m->sequence - 1, .time_ms = m->base_time_ms};
    memcpy(base.id, m->base, sizeof base.id);
    memcpy(base.cluster, m->cluster, sizeof base.cluster);
    return base;
}

static struct backup_file delta_of(const struct moment *m)
{
    return (struct backup_file){m->sequence, m->time_ms, .is_delta = true};
}

static bool is_same_cluster(const struct moment *a, const struct moment *b)
{
    return memcmp(a->cluster, b->cluster, sizeof a->cluster) == 0;
}

/* This is what the front of a file says. Both are no moment if it cannot be read. */
struct front {
    struct moment moment;
    struct moment base;
};

static struct front peek(struct timeline *t, struct backup_file name)
{
    struct timeline_file f = {.name = name};
    struct front front = {0};
    if (timeline_read_manifest(t, &f) == STATUS_OK) {
        front = (struct front){f.moment, name.is_delta ? base_of(&f) : front.base};
    }
    timeline_close(t, &f);
    return front;
}

/* Names what is missing between a cut and a later file, or returns OK if all is after the time. */
static enum status check_gap(struct timeline *t,
                             uint64_t sequence,
                             struct backup_file later,
                             uint64_t time_ms)
{
    struct moment base = peek(t, later).base;
    if (base.sequence == sequence + 1) {
        return base.time_ms > time_ms ? STATUS_OK : refuse_missing(t, delta_of(&base));
    }
    return error_set(t->error,
                     STATUS_INCOMPLETE,
                     "the files from %010" PRIu64 "-* up to the one before %s are missing from %s",
                     sequence + 1,
                     backup_file_name(later).text,
                     t->directory->name);
}

/*
 * A full backup names no base, so only the other files up to the time can show that it is foreign.
 * Nothing tells which of two clusters is meant (REPLAY-10).
 */
static enum status check_one_cluster(struct timeline *t,
                                     const struct timeline_file *full,
                                     uint64_t time_ms)
{
    for (size_t i = 0; i < t->listing.count; i++) {
        struct backup_file name = t->listing.files[i];
        /* The full backup of the first or the last deltas may not have been copied yet. */
        bool is_witness = !name.is_delta || i == 0 || i + 1 == t->listing.count;
        struct moment other =
            is_witness && name.time_ms <= time_ms ? peek(t, name).moment : full->moment;
        if (other.sequence != 0 && !is_same_cluster(&other, &full->moment)) {
            return error_set(t->error,
                             STATUS_INVALID,
                             "%s is of another cluster than %s; move the files of one cluster "
                             "away, or restore --until the name of a file",
                             backup_file_name(full->name).text,
                             backup_file_name(name).text);
        }
    }
    return STATUS_OK;
}

/* ---- the path to a moment -------------------------------------------------------------------- */

static void forget_path(struct timeline *t)
{
    while (t->path_count > 0) {
        timeline_close(t, &t->path[--t->path_count]);
    }
    mem_free(t->path);
    t->path = NULL;
}

void timeline_deinit(struct timeline *t)
{
    forget_path(t);
    backup_listing_deinit(&t->listing);
}

/*
 * Returns the last file up to the time, or NULL. Numbers and times disagree on that after a clock
 * was set back, or the numbering began anew. Counters rise in both cases.
 */
static const struct backup_file *last_until(struct timeline *t, uint64_t time_ms)
{
    const struct backup_file *by_number = NULL;
    const struct backup_file *by_time = NULL;
    for (size_t i = 0; i < t->listing.count; i++) {
        const struct backup_file *f = &t->listing.files[i];
        if (f->time_ms <= time_ms) {
            by_number = f;
            by_time = by_time == NULL || f->time_ms >= by_time->time_ms ? f : by_time;
        }
    }
    if (by_time == by_number || by_time->time_ms == time_ms) {
        return by_time;
    }
    struct moment numbered = peek(t, *by_number).moment;
    struct moment timed = peek(t, *by_time).moment;
    /* One that cannot be read is chosen, so that it is refused and not passed over. */
    bool is_timed = timed.sequence == 0 || timed.operations > numbered.operations;
    return is_timed && numbered.sequence != 0 ? by_time : by_number;
}

static enum status choose(struct timeline *t, uint64_t time_ms, struct backup_file *out_name)
{
    const struct backup_file *last = last_until(t, time_ms);
    if (t->listing.count == 0) {
        return error_set(
            t->error,
            STATUS_INCOMPLETE,
            "%s has no file of `dougong backup --follow`; name other backups one by one",
            t->directory->name);
    }
    if (last == NULL) {
        return error_set(t->error,
                         STATUS_INCOMPLETE,
                         "%s has no moment up to %s: its first file is of %s",
                         t->directory->name,
                         timestamp_text(time_ms).text,
                         timestamp_text(t->listing.files[0].time_ms).text);
    }
    ensure(t->listing.files != NULL);
    *out_name = *last;
    size_t next = seek(t, last->sequence + 1);
    if (last->time_ms == time_ms || next == t->listing.count ||
        first_of(t, last->sequence + 1) != NULL || t->listing.files[next].time_ms < last->time_ms) {
        return STATUS_OK;
    }
    return check_gap(t, last->sequence, t->listing.files[next], time_ms);
}

/* A full backup saves all earlier files, but its copy may still be under way. */
static enum status open_cut(struct timeline *t, struct backup_file name, struct timeline_file *f)
{
    struct backup_file full = {name.sequence, name.time_ms, .is_delta = false};
    name.is_delta = true;
    if (is_listed(t, full)) {
        *f = (struct timeline_file){.name = full};
        enum status s = timeline_open(t, f);
        if (s == STATUS_OK || !is_listed(t, name) || first_of(t, name.sequence - 1) == NULL) {
            return s;
        }
    }
    *f = (struct timeline_file){.name = name.sequence > 1 ? name : full};
    return is_listed(t, name) ? timeline_open(t, f) : refuse_missing(t, f->name);
}

/* Pruning begins with the latest deltas of a chain, so those are held first (REPLAY-2). */
void timeline_set_aside(struct timeline *t, size_t i)
{
    stop_reading(&t->path[i]);
    if (i >= t->held_files_max) {
        timeline_close(t, &t->path[i]);
    }
}

static enum status step_back(struct timeline *t)
{
    struct timeline_file *delta = &t->path[t->path_count - 1];
    struct moment base = base_of(delta);
    timeline_set_aside(t, t->path_count - 1);
    struct timeline_file *f = &t->path[t->path_count++];
    const struct backup_file *other = first_of(t, base.sequence);
    enum status s = open_cut(t, delta_of(&base), f);
    if (s != STATUS_OK) {
        return other != NULL && !is_listed(t, f->name) ? refuse_foreign(t, delta->name, *other) : s;
    }
    return moment_equal(&base, &f->moment) && is_same_cluster(&base, &f->moment)
               ? STATUS_OK
               : refuse_foreign(t, delta->name, f->name);
}

enum status timeline_find_path(struct timeline *t, uint64_t time_ms)
{
    struct backup_file name = {0};
    forget_path(t);
    enum status s = choose(t, time_ms, &name);
    if (s != STATUS_OK) {
        return s;
    }
    t->path = mem_alloc((t->listing.count + 1) * sizeof *t->path);
    t->path_count = 1;
    s = open_cut(t, name, t->path);
    while (s == STATUS_OK && t->path[t->path_count - 1].name.is_delta) {
        ensure(t->path_count <= t->listing.count);
        s = step_back(t);
    }
    bool is_named = name.time_ms == time_ms;
    return s == STATUS_OK && !is_named ? check_one_cluster(t, &t->path[t->path_count - 1], time_ms)
                                       : s;
}

/* ---- all moments ----------------------------------------------------------------------------- */

/* Reading all files can take hours, in which the oldest may be pruned. */
static bool was_pruned(const struct timeline *t, struct backup_file name)
{
    struct backup_listing now = {0};
    bool is_pruned = backup_directory_list(t->directory, &now, NULL) == STATUS_OK &&
                     now.count > 0 && now.files[0].sequence > name.sequence;
    backup_listing_deinit(&now);
    return is_pruned;
}

static void note_fault(struct timeline *t,
                       struct timeline_review *r,
                       enum status s,
                       struct backup_file name)
{
    bool may_be_pruned = s == STATUS_INCOMPLETE && r->faults < TIMELINE_FAULTS_SHOWN;
    if (s != STATUS_OK && !(may_be_pruned && was_pruned(t, name)) &&
        ++r->faults <= TIMELINE_FAULTS_SHOWN) {
        r->on_fault(t->error);
    }
}

/* Moments that are known only by a name have zeros for their ids, and so fit each other. */
static struct front review_file(struct timeline *t,
                                struct timeline_review *r,
                                struct backup_file name)
{
    struct timeline_file f = {.name = name};
    struct front front = {0};
    enum status s = timeline_read_manifest(t, &f);
    if (s == STATUS_INVALID && f.source != NULL && f.chain == NULL && r->may_lack_key &&
        t->secret.size == 0) {
        r->has_lacked_key = true;
        s = backup_frames_check(f.source, t->error);
        s = s == STATUS_OK ? s : error_wrap(t->error, s, "%s", f.source->name);
    } else {
        s = s == STATUS_OK && !r->trusts_contents ? backup_chain_check(f.chain, t->error) : s;
    }
    note_fault(t, r, s, name);
    if (s == STATUS_OK && f.chain != NULL) {
        front = (struct front){f.moment, base_of(&f)};
    } else if (s == STATUS_OK) {
        front = (struct front){{.sequence = name.sequence}, {.sequence = name.sequence - 1}};
    }
    timeline_close(t, &f);
    return front;
}

/* Returns true if a delta's base can be restored. One that cannot has been reported before. */
static bool has_base(struct timeline *t,
                     struct timeline_review *r,
                     const struct moment *reached,
                     struct backup_file name,
                     const struct moment *base)
{
    enum status s = STATUS_OK;
    for (size_t i = seek(t, name.sequence - 1); i < seek(t, name.sequence); i++) {
        if (moment_equal(base, &reached[i]) && is_same_cluster(base, &reached[i])) {
            return true;
        }
        if (reached[i].sequence != 0) {
            s = refuse_foreign(t, name, t->listing.files[i]);
        }
    }
    note_fault(t, r, s, name);
    return false;
}

static bool has_full(const struct timeline *t, struct backup_file name)
{
    return is_listed(t, (struct backup_file){name.sequence, name.time_ms, .is_delta = false});
}

/* Whoever keeps old full backups without their deltas leaves gaps that are no fault. */
static enum status check_predecessor(struct timeline *t, const struct backup_file *name)
{
    if (name == t->listing.files) {
        return has_full(t, *name) ? STATUS_OK
                                  : error_set(t->error,
                                              STATUS_INCOMPLETE,
                                              "the full backup before %s is missing from %s",
                                              backup_file_name(*name).text,
                                              t->directory->name);
    }
    bool is_good =
        name[-1].sequence + 1 >= name->sequence || (!name[-1].is_delta && has_full(t, *name));
    return is_good ? STATUS_OK : check_gap(t, name[-1].sequence, *name, TIMELINE_LATEST);
}

void timeline_review(struct timeline *t, struct timeline_review *r)
{
    struct moment *reached = mem_alloc_zero((t->listing.count + 1) * sizeof *reached);
    struct timeline_file last = {0};
    for (size_t i = 0; i < t->listing.count; i++) {
        const struct backup_file *name = &t->listing.files[i];
        note_fault(t, r, check_predecessor(t, name), i > 0 ? name[-1] : *name);
        struct front front = review_file(t, r, *name);
        if (front.moment.sequence == 0 ||
            (name->is_delta && !has_base(t, r, reached, *name, &front.base))) {
            continue;
        }
        reached[i] = front.moment;
        if (name->is_delta && has_full(t, *name)) {
            continue;
        }
        last = (struct timeline_file){.name = *name, .moment = front.moment};
        if (r->moments++ == 0) {
            r->first = *name;
        }
        if (r->on_moment != NULL) {
            r->on_moment(*name);
        }
    }
    r->last = last.name;
    if (r->moments > 0) {
        note_fault(t, r, check_one_cluster(t, &last, TIMELINE_LATEST), last.name);
    }
    mem_free(reached);
}

/* ---- going on from a moment ------------------------------------------------------------------ */

/* The text names no file, so that it stays the same while more of them come. */
static enum status check_no_loss(struct timeline *t,
                                 const struct moment *at,
                                 const struct timeline_file *later)
{
    const char *loss = moment_find_loss(at, backup_chain_manifest(later->chain));
    if (loss == NULL || t->accepts_loss) {
        return STATUS_OK;
    }
    t->refused_ms = moment_data_ms(at);
    return error_set(
        t->error,
        STATUS_INCOMPLETE,
        "the source may lack writes that the standby has from %s, since %s; " TIMELINE_DECIDE,
        timestamp_text(at->time_ms).text,
        loss);
}

static enum status open_successor(struct timeline *t,
                                  const struct moment *at,
                                  struct timeline_file *f)
{
    enum status s = STATUS_NOT_FOUND;
    for (size_t i = seek(t, at->sequence + 1);
         i < seek(t, at->sequence + 2) && t->listing.files[i].is_delta;
         i++) {
        *f = (struct timeline_file){.name = t->listing.files[i]};
        s = timeline_open(t, f);
        if (s != STATUS_OK) {
            continue;
        }
        struct moment base = base_of(f);
        if (moment_equal(&base, at) && is_same_cluster(&base, at)) {
            s = check_no_loss(t, at, f);
            if (s != STATUS_OK) {
                timeline_close(t, f);
            }
            return s;
        }
        /* The directory may have gone back together with its cluster, which check_end reports. */
        bool has_loss = moment_find_loss(at, backup_chain_manifest(f->chain)) != NULL;
        timeline_close(t, f);
        bool is_outdated =
            is_same_cluster(&base, at) && (has_loss || f->moment.operations < at->operations);
        s = is_outdated ? STATUS_NOT_FOUND
                        : error_set(t->error,
                                    STATUS_INVALID,
                                    "%s does not build on the standby's moment: it is of another "
                                    "cluster or directory",
                                    backup_file_name(f->name).text);
    }
    return s;
}

static bool is_later(const struct moment *m, const struct moment *at)
{
    if (at->sequence == MOMENT_UNLISTED) {
        return m->position > at->position || m->time_ms > at->time_ms;
    }
    return m->operations > at->operations ||
           (m->sequence > at->sequence && m->time_ms >= at->time_ms);
}

/* Returns OK if a file is later than the moment, and NOT_FOUND if not (REPLAY-4). */
static enum status check_later(struct timeline *t, const struct moment *at, struct backup_file name)
{
    struct timeline_file f = {.name = name};
    enum status s = timeline_read_manifest(t, &f);
    if (s == STATUS_OK && at->sequence == 0) {
        s = check_one_cluster(t, &f, TIMELINE_LATEST);
    } else if (s == STATUS_OK && !is_same_cluster(&f.moment, at)) {
        s = error_set(t->error,
                      STATUS_INVALID,
                      "%s is of another cluster than the standby's data",
                      backup_file_name(name).text);
    } else if (s == STATUS_OK) {
        s = is_later(&f.moment, at) ? check_no_loss(t, at, &f) : STATUS_NOT_FOUND;
    }
    timeline_close(t, &f);
    return s;
}

/* No delta follows the moment. Returns NOT_FOUND if that is because nothing does. */
static enum status check_end(struct timeline *t, const struct moment *at)
{
    const struct backup_file *last = last_until(t, TIMELINE_LATEST);
    if (last == NULL || (last->sequence == at->sequence && last->time_ms == at->time_ms)) {
        return STATUS_NOT_FOUND;
    }
    enum status s = check_later(t, at, *last);
    if (s != STATUS_OK) {
        return s;
    }
    if (last->sequence <= at->sequence || first_of(t, at->sequence + 1) != NULL) {
        return error_set(
            t->error,
            STATUS_INCOMPLETE,
            "no delta leads from the standby's moment to %s, so it needs " TIMELINE_NEXT_FULL,
            backup_file_name(*last).text);
    }
    ensure(t->listing.files != NULL);
    return check_gap(t, at->sequence, t->listing.files[seek(t, at->sequence + 1)], TIMELINE_LATEST);
}

enum status timeline_next_delta(struct timeline *t,
                                const struct moment *at,
                                struct timeline_file *out_file)
{
    struct timeline_file next;
    enum status s = open_successor(t, at, out_file);
    while (s == STATUS_OK && out_file->is_empty &&
           open_successor(t, &out_file->moment, &next) == STATUS_OK) {
        timeline_close(t, out_file);
        *out_file = next;
    }
    return s == STATUS_NOT_FOUND ? check_end(t, at) : s;
}

/* The last file shows that nothing is lost, and the ids lead back from there. */
enum status timeline_spanning_delta(struct timeline *t,
                                    const struct moment *at,
                                    struct timeline_file *out_file)
{
    const struct backup_file *last = last_until(t, TIMELINE_LATEST);
    bool accepts_loss = t->accepts_loss;
    t->accepts_loss = false; /* After a loss only a full backup fits. */
    enum status s = last != NULL ? check_later(t, at, *last) : STATUS_NOT_FOUND;
    t->accepts_loss = accepts_loss;
    if (s != STATUS_OK) {
        return s;
    }
    struct front cut =
        peek(t, (struct backup_file){last->sequence, last->time_ms, .is_delta = true});
    while (cut.base.sequence != 0) {
        struct backup_file name = delta_of(&cut.base);
        name.is_delta = is_listed(t, name);
        struct front before = peek(t, name);
        if (!moment_equal(&before.moment, &cut.base)) {
            break;
        }
        if (!moment_precedes(at, &before.moment)) {
            reached("replay: a delta spans the moment of a switch-over");
            *out_file = (struct timeline_file){.name = delta_of(&cut.moment)};
            return timeline_open(t, out_file);
        }
        cut = before;
    }
    return error_set(t->error,
                     STATUS_INCOMPLETE,
                     "no delta leads on from the moment of the switch-over, so the standby "
                     "needs " TIMELINE_NEXT_FULL);
}

enum status timeline_later_full(struct timeline *t,
                                const struct moment *at,
                                struct timeline_file *out_file)
{
    struct error first = {.code = STATUS_NOT_FOUND};
    for (size_t i = t->listing.count; i-- > 0;) {
        struct backup_file name = t->listing.files[i];
        if (name.is_delta || (name.sequence <= at->sequence && name.time_ms <= at->time_ms)) {
            continue;
        }
        *out_file = (struct timeline_file){.name = name};
        enum status s = check_later(t, at, name);
        s = s == STATUS_OK ? timeline_open(t, out_file) : s;
        if (s == STATUS_OK) {
            return s;
        }
        if (s != STATUS_NOT_FOUND && first.code == STATUS_NOT_FOUND) {
            first = *t->error;
        }
    }
    *t->error = first;
    return first.code;
}

struct moment timeline_last_moment(struct timeline *t, const struct moment *at)
{
    for (size_t i = t->listing.count; i-- > seek(t, at->sequence + 1);) {
        struct moment last = peek(t, t->listing.files[i]).moment;
        if (last.sequence != 0 && is_same_cluster(&last, at)) {
            return last.operations >= at->operations ? last : *at;
        }
    }
    return *at;
}

/* ---- several deltas as one ------------------------------------------------------------------- */

static bool has_successor(const struct timeline *t, const struct moment *at)
{
    return t->path != NULL ? at->sequence < t->path->moment.sequence
                           : first_of(t, at->sequence + 1) != NULL;
}

/* Adds the delta behind a moment and advances that. Returns NOT_FOUND if the merge ends here. */
static enum status merge_successor(struct timeline *t, struct backup_merge *m, struct moment *at)
{
    struct timeline_file own = {0};
    struct timeline_file *f =
        t->path != NULL ? &t->path[t->path->moment.sequence - at->sequence - 1] : &own;
    enum status s = f == &own ? open_successor(t, at, f) : timeline_open(t, f);
    s = s == STATUS_OK && backup_merge_has_room(m, f->chain)
            ? backup_merge_add(m, f->chain, t->error)
            : STATUS_NOT_FOUND;
    *at = s == STATUS_OK ? f->moment : *at;
    if (f == &own) {
        timeline_close(t, f);
    } else {
        timeline_set_aside(t, (size_t)(f - t->path));
    }
    return s;
}

static bool open_merged(struct timeline *t,
                        struct backup_merge *m,
                        const struct moment *last,
                        struct timeline_file *f)
{
    *f = (struct timeline_file){delta_of(last), *last, .merged = mem_alloc(sizeof *f->merged)};
    f->merged->name = backup_file_name(f->name);
    backup_memory_init(&f->merged->memory, f->merged->name.text);
    f->source = &f->merged->memory.source;
    if (backup_merge_write(m, &f->merged->memory.sink, t->error) != STATUS_OK) {
        timeline_close(t, f);
        return false;
    }
    return timeline_open(t, f) == STATUS_OK;
}

bool timeline_merge(struct timeline *t, struct timeline_file *first, struct timeline_file *out_file)
{
    struct moment at = first->moment;
    uint64_t bytes = backup_chain_summary(first->chain)->counts.bytes;
    bool is_blocked = t->record_bytes_max > 0 && first->largest_bytes > t->record_bytes_max;
    /* A delta is likely to be as large as the one before, and a vain attempt reads both again. */
    if (!first->name.is_delta || !has_successor(t, &at) ||
        bytes > (is_blocked ? MERGE_BLOCKED_BYTES_MAX : MERGE_BYTES_MAX / 2)) {
        return false;
    }
    struct backup_merge *m = backup_merge_create(t->record_bytes_max);
    enum status s = backup_merge_add(m, first->chain, t->error);
    stop_reading(first);
    for (size_t count = 1;
         s == STATUS_OK && (count < t->merged_max || backup_merge_is_blocked(m)) &&
         has_successor(t, &at);
         count++) {
        s = merge_successor(t, m, &at);
    }
    bool is_merged = (s == STATUS_OK || s == STATUS_NOT_FOUND) &&
                     at.sequence > first->moment.sequence && open_merged(t, m, &at, out_file);
    backup_merge_destroy(m);
    return is_merged;
}
