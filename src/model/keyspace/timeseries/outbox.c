#include "model/keyspace/timeseries/outbox.h"

void ts_outbox_note(struct ts_outbox *o,
                    uint8_t database,
                    struct bytes key,
                    const struct object *old,
                    const struct object *new)
{
    bool has_queue = ts_facts_of(new).has_queue;
    if (!has_queue && !ts_facts_of(old).has_queue) {
        return;
    }
    struct buf room = buf_empty(BUF_UNBOUNDED);
    struct bytes name = key_name(&room, database, key);
    if (has_queue) {
        omap_put(&o->fresh, name, NULL);
    } else {
        omap_remove(&o->fresh, name);
        omap_remove(&o->watched, name);
    }
    buf_deinit(&room);
}

void ts_outbox_deinit(struct ts_outbox *o)
{
    omap_deinit(&o->fresh);
    omap_deinit(&o->watched);
}
