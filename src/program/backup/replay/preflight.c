/* The preflights of a replay: for the path to a moment, for a standby's next file, and for opening.
 */
#include <inttypes.h>
#include <stdio.h>

#include "planning/doctor/health.h"
#include "program/backup/footprint.h"
#include "program/backup/replay/internal.h"

static bool is_too_large(const struct timeline *t, const struct timeline_file *f)
{
    return f->largest_bytes > t->record_bytes_max;
}

/* ---- the path to a moment -------------------------------------------------------------------- */

static bool reopen(struct timeline *t, size_t i, struct error *all)
{
    enum status s = timeline_open(t, &t->path[i]);
    if (s != STATUS_OK) {
        error_join(all, s, t->error->text);
    }
    return s == STATUS_OK;
}

/* The cluster passes through every moment. What a delta keeps compresses like the moment before. */
static void check_disks(struct timeline *t, const struct preflight_limits *l, struct error *all)
{
    bool fits_unpacked = true;
    uint64_t peak = 0;
    double ratio = 0;
    for (size_t i = 0; i < t->path_count; i++) {
        fits_unpacked = fits_unpacked && t->path[i].moment_bytes <= preflight_disk_bytes_max(l);
    }
    for (size_t i = t->path_count; !fits_unpacked && i-- > 0 && reopen(t, i, all);) {
        const struct timeline_file *f = &t->path[i];
        const struct backup_summary *summary = backup_chain_summary(f->chain);
        uint64_t changed = MAX(summary->counted_bytes, summary->counts.bytes); /* with patches */
        double bytes = ratio * (double)(f->moment_bytes - MIN(changed, f->moment_bytes));
        bytes += (double)footprint_of_chain(f->chain);
        peak = MAX(peak, (uint64_t)bytes);
        ratio = MIN(bytes / (double)MAX(f->moment_bytes, 1u), 1.0);
        timeline_set_aside(t, i);
    }
    preflight_check_disks(l, peak, all);
}

/* This tries the merges that will be sent in place of deltas with too large a value (LOAD-17). */
static void check_records(const struct replay *r,
                          struct timeline *t,
                          const struct preflight_limits *l,
                          struct error *all)
{
    uint64_t checked = 0; /* the sequence of the last moment */
    for (size_t i = t->path_count; i-- > 0;) {
        struct timeline_file *f = &t->path[i];
        struct timeline_file merged = {0};
        if (f->moment.sequence <= checked || !is_too_large(t, f) || !reopen(t, i, all)) {
            continue;
        }
        if (timeline_merge(t, f, &merged)) {
            preflight_check_records(l, merged.chain, r->options->restore.note, all);
            checked = merged.moment.sequence;
        } else if (reopen(t, i, all)) {
            preflight_check_records(l, f->chain, r->options->restore.note, all);
        }
        timeline_close(t, &merged);
        timeline_set_aside(t, i);
    }
}

/* A copy that is under way may have a gap, and then the path ends before that. */
static enum status find_path_from(struct timeline *t, struct moment at)
{
    enum status s = timeline_list(t);
    for (struct timeline_file f; s == STATUS_OK && timeline_next_delta(t, &at, &f) == STATUS_OK;) {
        at = f.moment;
        timeline_close(t, &f);
    }
    s = s == STATUS_OK ? timeline_find_path(t, at.time_ms) : s;
    return s == STATUS_OK ? timeline_open(t, t->path) : s;
}

/* Nothing is deleted for a standby that would stop at a delta that is there already (LOAD-16). */
static void check_path_ahead(struct replay *r, const struct preflight_limits *l, struct error *all)
{
    const struct timeline *own = &r->timeline; /* A path would end its merges. */
    struct timeline t = {.directory = own->directory,
                         .secret = own->secret,
                         .error = own->error,
                         .held_files_max = own->held_files_max,
                         .merged_max = own->merged_max,
                         .accepts_loss = own->accepts_loss,
                         .record_bytes_max = own->record_bytes_max};
    if (find_path_from(&t, r->file.moment) == STATUS_OK) {
        bool keeps_limit = r->options->restore.keeps_settings ||
                           backup_chain_summary(t.path->chain)->settings.limit.version == 0;
        bool has_objected = r->needs.counted_bytes > l->maxmemory;
        if (keeps_limit && !has_objected) {
            preflight_check_maxmemory(l, t.path->moment_bytes, all);
        }
        check_disks(&t, l, all);
        check_records(r, &t, l, all);
    } else {
        error_join(all, t.error->code, t.error->text);
    }
    timeline_deinit(&t);
}

void replay_check_data(struct restore *restore, const struct preflight_limits *l, struct error *all)
{
    struct replay *r = replay_of(restore);
    r->timeline.record_bytes_max = preflight_record_bytes_max(l->element_bytes);
    if (r->timeline.path_count > 0) {
        check_disks(&r->timeline, l, all);
        check_records(r, &r->timeline, l, all);
    } else if (r->file.chain != NULL && must_flush(r)) {
        check_path_ahead(r, l, all);
    } else if (r->file.chain != NULL) {
        preflight_check_backup(l, r->file.chain, r->options->restore.note, all);
    }
}

/* ---- a standby ------------------------------------------------------------------------------- */

static void replace_file(struct replay *r, struct timeline_file other)
{
    timeline_close(&r->timeline, &r->file);
    r->file = other;
}

/* The nodes may have got more memory or less, so they are asked for each file that needs much. */
enum status replay_fit_file(struct replay *r)
{
    struct timeline *t = &r->timeline;
    struct preflight_limits limits = {.element_bytes = MEMORY_ELEMENT_BYTES_MIN};
    struct timeline_file other = {0};
    struct error all = {0};
    enum status s = STATUS_OK;
    if (r->file.largest_bytes > preflight_record_bytes_max(limits.element_bytes)) {
        s = preflight_ask(r->restore.link, &limits);
    }
    t->record_bytes_max = preflight_record_bytes_max(limits.element_bytes);
    if (s == STATUS_OK && timeline_merge(t, &r->file, &other)) {
        replace_file(r, other);
    }
    if (s == STATUS_OK && is_too_large(t, &r->file) &&
        timeline_later_full(t, &r->file.moment, &other) == STATUS_OK) {
        replace_file(r, other);
    }
    s = s == STATUS_OK ? blame_files(r, timeline_open(t, &r->file)) : s;
    if (s == STATUS_OK) {
        preflight_check_records(&limits, r->file.chain, NULL, &all);
        s = blame_files(r, preflight_conclude(r->restore.link, &all));
    }
    if (s != STATUS_OK) {
        timeline_close(t, &r->file);
    }
    return s;
}

static void announce_eviction(struct replay *r, const struct preflight_limits *l)
{
    char line[KIB];
    (void)snprintf(line,
                   sizeof line,
                   "the data is %" PRIu64 " bytes above maxmemory, so the cluster will %s",
                   l->used_bytes - l->maxmemory,
                   l->evicts ? "evict keys" : "refuse writes that add data");
    r->options->restore.note(line);
    r->has_announced_eviction = true;
}

/* --accept-loss is about the source's last writes, and so is no consent to an eviction. */
enum status replay_check_promotion(struct replay *r)
{
    struct client_link *link = r->restore.link;
    struct preflight_limits l;
    struct error all = {0};
    enum status s = preflight_check_rights(link, PREFLIGHT_DELTAS | PREFLIGHT_CLOCK, &all);
    s = s == STATUS_OK ? preflight_ask(link, &l) : s;
    if (s != STATUS_OK) {
        return s;
    }
    if (health_is_far_above_limit(l.used_bytes, l.maxmemory)) {
        preflight_check_maxmemory(&l, l.used_bytes, &all);
    }
    if (l.evicts && l.disk_free_ample == 0) {
        error_join(
            &all,
            STATUS_NO_SPACE,
            "the standby's disks are so short that keys would be evicted; first make room, or "
            "send `CONFIG SET maxmemory-policy noeviction`");
    }
    if (all.code == STATUS_OK && l.used_bytes > l.maxmemory && !r->has_announced_eviction) {
        announce_eviction(r, &l);
    }
    return preflight_conclude(link, &all);
}
