#include "program/migrate/erase.h"

#include "command/keys/scan.h"

/* The context is the master whose keys go, or NULL for any. */
static void erase_key(struct target *t, const void *context, uint64_t database, struct bytes key)
{
    const struct master *m = context;
    if (m == NULL || master_owns(*m, key)) {
        batch_begin(&t->batch, database, "DEL");
        batch_add(&t->batch, key);
    }
}

/* A cursor begins with its slot, so the slots of other masters need no visit. */
static void erase_slots(struct target *t, struct master m, uint64_t database)
{
    for (uint64_t cursor = 0, slot; (slot = scan_cursor_slot(cursor)) < SLOT_COUNT;) {
        if (m.all->owner[slot] != m.number) {
            cursor = (slot + 1) << SCAN_CURSOR_SLOT_SHIFT;
        } else if (!target_scan(t, database, NULL, &cursor, erase_key, &m) || cursor == 0) {
            return;
        }
    }
}

bool erase_master(struct target *t, struct master m, uint64_t first, uint64_t end)
{
    ensure(t->batch.weight == 0 && end <= LIMIT_DATABASES);
    t->checkpoint.positions[m.number].needs_dump = true;
    for (uint64_t database = first; database < end; database++) {
        if (m.all->count > 1) {
            erase_slots(t, m, database);
        } else {
            batch_begin(&t->batch, database, "FLUSHDB");
        }
    }
    return target_commit(t);
}

bool erase_skipped(struct target *t)
{
    return !t->checkpoint.has_skipped || target_scan_sets(t, TARGET_SKIPPED_KEY, erase_key, NULL);
}
