/* This file plans a delta: it reads the frozen histories, and selects the keys that they name. */
#include <inttypes.h>

#include "program/backup/changed.h"
#include "program/backup/take_internal.h"

/* A selection ends with the key that reaches this size. */
#define SELECTION_BYTES (256u * KIB)
_Static_assert(SELECTION_BYTES + LIMIT_KEY_BYTES + 4 * CHANGED_PAGES_MAX + KIB <=
                   CUT_SELECTION_BYTES_MAX,
               "any key fits");

struct delta {
    struct take *take;
    struct error *obstacle;
    struct changed changed;
    bool is_reached[LIMIT_GROUPS]; /* by the index of the group */
};

static void note_gap(struct delta *d, unsigned group)
{
    reached("delta: a history does not reach back to the base");
    (void)error_set(d->obstacle,
                    STATUS_NOT_FOUND,
                    "the history of group %u does not reach back to the last file; history-time or "
                    "history-size is too small, or the cluster was restored",
                    group);
}

static void plan_history(struct delta *d, uint16_t group, struct history_point from)
{
    struct take *t = d->take;
    uint32_t i = 0;
    while (i < t->manifest.range_count && t->groups[i].name.group != group) {
        i++;
    }
    if (i == t->manifest.range_count || d->is_reached[i]) {
        note_gap(d, group);
        return;
    }
    d->is_reached[i] = true;
    if (!history_point_equal(from, t->groups[i].history)) {
        struct take_section section = {CUT_HISTORY, i, .selection_at = t->selections.size};
        history_point_append(&t->selections, from);
        take_plan(t, section);
    }
}

static enum status add_records(struct delta *d)
{
    struct take *t = d->take;
    struct decoder records = decoder_of(buf_bytes(&t->records));
    if (t->records.size == 0) {
        note_gap(d, t->request.name.group);
    }
    while (records.rest.size > 0) {
        struct history_record r;
        history_record_decode(&records, &r);
        if (records.has_failed) {
            return client_refuse_reply(t->link);
        }
        if (r.kind == HISTORY_SPLIT) {
            reached("delta: a group has split since the base");
            plan_history(d, r.child, r.birth);
        } else {
            changed_add(&d->changed, &r);
        }
    }
    buf_clear(&t->records, SIZE_MAX);
    return STATUS_OK;
}

/* Each group of the cut must be reached from the base, itself or through splits (DELTA-1). */
static enum status read_histories(struct delta *d,
                                  const struct backup_manifest *base,
                                  uint64_t memory_max)
{
    struct take *t = d->take;
    enum status s = STATUS_OK;
    take_plan_anew(t);
    for (uint32_t i = 0; i < base->range_count; i++) {
        plan_history(d, base->ranges[i].group, base->ranges[i].history);
    }
    while (s == STATUS_OK && d->obstacle->code == STATUS_OK && take_has_section(t)) {
        s = take_pull(t);
        s = s == STATUS_OK && t->reply.next.offset == 0 ? add_records(d) : s;
        if (changed_memory(&d->changed) > memory_max) {
            (void)error_set(d->obstacle,
                            STATUS_TOO_LARGE,
                            "the names of the changed keys take more than %" PRIu64 " bytes",
                            memory_max);
        }
    }
    for (uint32_t i = 0; s == STATUS_OK && i < t->manifest.range_count; i++) {
        if (!d->is_reached[i] && d->obstacle->code == STATUS_OK) {
            note_gap(d, t->groups[i].name.group);
        }
    }
    return s;
}

static void plan_keys(struct take *t, struct changed *changed)
{
    const struct omap_node *at = NULL;
    struct changed_key next;
    uint64_t removals = 0;
    bool has_next = changed_next(changed, &at, &next);
    take_plan_anew(t);
    for (uint8_t database = 0; database < DATABASES_STORED; database++) {
        if ((changed->flushed & 1u << database) != 0) {
            take_plan_database(t, database); /* Not all groups need have flushed it (DELTA-3). */
        }
        for (uint32_t i = 0; i < t->manifest.range_count;) {
            struct take_section section = {CUT_KEYS,
                                           i,
                                           .selection_at = t->selections.size,
                                           .database = database};
            while (has_next && next.database == database && next.slot < t->groups[i].slots.end &&
                   t->selections.size - section.selection_at < (size_t)SELECTION_BYTES) {
                cut_key_append(&t->selections, &next.key);
                section.keys++;
                removals += next.is_removed;
                has_next = changed_next(changed, &at, &next);
            }
            if (section.keys > 0) {
                section.removals = removals;
                take_plan(t, section);
            } else {
                i++;
            }
        }
    }
}

enum status take_check_history(struct take *t)
{
    const struct backup_manifest *m = &t->manifest;
    uint32_t with_history = 0;
    for (uint32_t i = 0; i < m->range_count; i++) {
        with_history += m->ranges[i].history.offset > 0;
    }
    /* The groups begin their histories a moment after CONFIG SET has answered. */
    if (with_history == 0 && m->settings.limit.history.time_ms == 0) {
        return error_set(
            &t->link->error,
            STATUS_INVALID,
            "the cluster keeps no history; turn it on, as with `CONFIG SET history-time 1h`");
    }
    return with_history == m->range_count
               ? STATUS_OK
               : error_set(&t->link->error, STATUS_BUSY, "some groups keep no history yet");
}

enum status take_plan_delta(struct take *t,
                            const struct backup_manifest *base,
                            uint64_t memory_max,
                            struct backup_manifest *out_manifest,
                            struct error *obstacle)
{
    struct delta d = {.take = t, .obstacle = obstacle};
    *obstacle = (struct error){0};
    changed_init(&d.changed);
    enum status s = read_histories(&d, base, memory_max);
    if (s == STATUS_OK && obstacle->code == STATUS_OK) {
        plan_keys(t, &d.changed);
    }
    *out_manifest = t->manifest;
    out_manifest->is_delta = true;
    out_manifest->has_catalog = t->manifest.catalog_crc != base->catalog_crc;
    out_manifest->base_time_ms = base->time_ms;
    out_manifest->flushed = d.changed.flushed;
    memcpy(out_manifest->base, base->id, BACKUP_ID_BYTES);
    changed_deinit(&d.changed);
    return s;
}
