#include "program/backup/lost_slots.h"

#include "model/data/slot.h"
#include "program/backup/timeline.h"

static uint64_t memory_of(const struct lost_slots *l)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < COUNT_OF(l->deleted); i++) {
        bytes += omap_memory(&l->deleted[i]);
    }
    return bytes;
}

static enum status read_delta(struct lost_slots *l, struct backup_chain *delta, struct error *error)
{
    struct backup_record r;
    enum status s = STATUS_OK;
    while ((s = backup_chain_next(delta, &r, error)) == STATUS_OK) {
        if (r.kind != BACKUP_DELETED || r.key.database >= LIMIT_DATABASES ||
            !l->has_slot[slot_of_key(r.key.name)]) {
            continue;
        }
        if (memory_of(l) > LOST_SLOTS_BYTES_MAX) {
            return error_set(error, STATUS_TOO_LARGE, "their names take more than 1 GiB");
        }
        omap_put(&l->deleted[r.key.database], r.key.name, NULL);
    }
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

enum status lost_slots_read_deletions(struct lost_slots *l, struct timeline *t)
{
    const struct moment *at = &t->path->moment;
    enum status s = STATUS_OK;
    for (size_t i = 0; i < t->listing.count && s == STATUS_OK; i++) {
        struct timeline_file f = {.name = t->listing.files[i]};
        if (!f.name.is_delta || f.name.sequence <= at->sequence) {
            continue;
        }
        s = timeline_open(t, &f);
        if (s == STATUS_OK && f.moment.recovered > at->recovered &&
            memcmp(f.moment.cluster, at->cluster, sizeof at->cluster) == 0) {
            s = read_delta(l, f.chain, t->error);
        }
        timeline_close(t, &f);
    }
    return s;
}

/* A queue also ends when its last new job is taken. Its lost jobs must return all the same. */
bool lost_slots_is_deleted(const struct lost_slots *l, const struct backup_record *old)
{
    return old->key.database < LIMIT_DATABASES && old->object.type == OBJECT_TYPE_STRING &&
           omap_has(&l->deleted[old->key.database], old->key.name);
}

void lost_slots_deinit(struct lost_slots *l)
{
    for (size_t i = 0; i < COUNT_OF(l->deleted); i++) {
        omap_deinit(&l->deleted[i]);
    }
}
