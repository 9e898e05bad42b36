#include "migrate/erase.h"

#include <inttypes.h>
#include <stdio.h>

#include "command/keys/scan.h"
#include "protocol/resp_reply.h"

#define SCAN_COUNT "1000"

/* Takes one step over the keys of a master, or without one over the set of skipped keys. */
static bool erase_some(struct target *t,
                       const struct master *m,
                       uint64_t database,
                       uint64_t *inout_cursor)
{
    char cursor[24];
    const char *scan[] = {"SCAN", cursor, "COUNT", SCAN_COUNT, NULL};
    const char *sscan[] = {"SSCAN", TARGET_SKIPPED_KEY, cursor, "COUNT", SCAN_COUNT, NULL};
    struct resp_value v;
    struct bytes reply;
    (void)snprintf(cursor, sizeof cursor, "%" PRIu64, *inout_cursor);
    if (!target_ask(t, database, m != NULL ? scan : sscan, &reply) ||
        resp_value_read(&reply, &v) != STATUS_OK || v.count != 2 ||
        resp_value_read(&reply, &v) != STATUS_OK || !scan_cursor_read(v.text, inout_cursor)) {
        return target_fail(t, "the cluster gives a strange reply to a scan");
    }
    while (resp_value_read(&reply, &v) == STATUS_OK) {
        if (v.type == RESP_TYPE_BULK && !target_is_own_key(v.text) &&
            (m == NULL || master_owns(*m, v.text))) {
            batch_begin(&t->batch, database, "DEL");
            batch_add(&t->batch, v.text);
        }
    }
    return t->batch.weight == 0 || target_commit(t);
}

/* A cursor begins with its slot, so the slots of other masters need no visit. */
static void erase_slots(struct target *t, struct master m, uint64_t database)
{
    for (uint64_t cursor = 0, slot; (slot = scan_cursor_slot(cursor)) < SLOT_COUNT;) {
        if (m.all->owner[slot] != m.number) {
            cursor = (slot + 1) << SCAN_CURSOR_SLOT_SHIFT;
        } else if (!erase_some(t, &m, database, &cursor) || cursor == 0) {
            return;
        }
    }
}

bool erase_master(struct target *t, struct master m, uint64_t first, uint64_t end)
{
    ensure(t->batch.weight == 0 && end <= LIMIT_DATABASES);
    t->checkpoint.positions[m.number] = (struct import_position){0};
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
    for (uint64_t d = 0; d < LIMIT_DATABASES && t->checkpoint.has_skipped; d++) {
        for (uint64_t cursor = 0; erase_some(t, NULL, d, &cursor) && cursor != 0;) {
        }
    }
    return target_is_good(t);
}
