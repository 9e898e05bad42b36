#include "sim/checkers/mirrors.h"

static struct buf name_of(uint8_t database, struct bytes key)
{
    struct buf name = buf_empty(BUF_UNBOUNDED);
    buf_append_u8(&name, database);
    buf_append_bytes(&name, key);
    return name;
}

void mirrors_deinit(struct mirrors *all)
{
    omap_deinit(&all->successors);
    omap_deinit(&all->evicted);
}

void mirrors_note_eviction(struct mirrors *all,
                           uint8_t database,
                           struct bytes key,
                           uint64_t version)
{
    struct buf name = name_of(database, key);
    buf_append_u64(&name, version);
    omap_put(&all->evicted, buf_bytes(&name), NULL);
    buf_deinit(&name);
}

bool mirror_find(const struct mirror *m,
                 uint8_t database,
                 struct bytes key,
                 struct mirrored_key *out)
{
    struct buf name = name_of(database, key);
    struct omap_item item;
    bool is_found = omap_get(&m->keys, buf_bytes(&name), &item);
    *out = (struct mirrored_key){0};
    if (is_found) {
        memcpy(out, item.value->data, sizeof *out);
    }
    buf_deinit(&name);
    return is_found;
}

static const char *judge(struct mirrors *all,
                         const struct mirrored_key *old,
                         const struct history_record *change)
{
    if (change->version < old->version + (change->kind == HISTORY_SET && old->is_present)) {
        return "a change comes twice, or before an earlier one of its key";
    }
    if (!old->is_present) {
        return change->kind == HISTORY_SET ? NULL : "a key is removed that was not there";
    }
    struct buf name = name_of(change->database, change->key);
    uint64_t next[] = {change->kind, change->version};
    struct omap_item item;
    const char *wrong = NULL;
    buf_append_u64(&name, old->version);
    if (omap_has(&all->evicted, buf_bytes(&name)) != (change->kind == HISTORY_EVICTED)) {
        wrong = "an eviction is missing, or is made up";
    } else if (!omap_get(&all->successors, buf_bytes(&name), &item)) {
        omap_put(&all->successors, buf_bytes(&name), blob_copy(bytes_of(next, sizeof next)));
    } else if (memcmp(item.value->data, next, sizeof next) != 0) {
        wrong = "two readers get different changes of a key";
    }
    buf_deinit(&name);
    return wrong;
}

static const char *flush(struct mirror *m, struct mirrors *all, struct history_record change)
{
    const char *wrong = NULL;
    omap_each(item, &m->keys) {
        struct mirrored_key old;
        if (item.key.data[0] != change.database || wrong != NULL) {
            continue;
        }
        memcpy(&old, item.value->data, sizeof old);
        change.key = bytes_from(item.key, 1);
        uint16_t slot = slot_of_key(change.key);
        if (old.is_present && slot >= change.slots.first && slot < change.slots.end) {
            wrong = judge(all, &old, &change);
            old = (struct mirrored_key){.version = change.version};
            memcpy(item.value->data, &old, sizeof old);
        }
    }
    return wrong;
}

const char *mirror_apply(struct mirror *m, struct mirrors *all, const struct history_record *change)
{
    if (change->kind == HISTORY_FLUSHED) {
        return flush(m, all, *change);
    }
    struct mirrored_key old;
    struct mirrored_key now = {change->version, .is_present = change->kind == HISTORY_SET};
    struct buf name = name_of(change->database, change->key);
    bool is_known = mirror_find(m, change->database, change->key, &old);
    (void)bytes_to_i64(change->value, &now.number);
    omap_put(&m->keys, buf_bytes(&name), blob_copy(bytes_of(&now, sizeof now)));
    buf_deinit(&name);
    return is_known ? judge(all, &old, change) : NULL;
}
