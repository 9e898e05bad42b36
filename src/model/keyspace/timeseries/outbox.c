#include "model/keyspace/timeseries/outbox.h"

#include "model/keyspace/timeseries/rules.h"

struct note {
    uint8_t database;
    struct ts_queue_name name;
};

static bool read_note(struct bytes name, struct note *out_note)
{
    bool is_good = ts_queue_name_read(name, &out_note->name);
    out_note->database = is_good ? out_note->name.database : 0;
    return is_good;
}

void ts_outbox_put(struct omap *set, struct bytes name)
{
    struct note note;
    if (read_note(name, &note)) {
        omap_put(set, bytes_of(&note, sizeof note), NULL);
    }
}

void ts_outbox_note(struct ts_outbox *outbox, const struct touch *touch)
{
    struct note note;
    if (touch->object != NULL && touch->object->type == OBJECT_TYPE_TIMESERIES) {
        ts_outbox_put(&outbox->fresh, touch->key);
    } else if (touch->object == NULL && read_note(touch->key, &note)) {
        omap_remove(&outbox->fresh, bytes_of(&note, sizeof note));
        omap_remove(&outbox->failed, bytes_of(&note, sizeof note));
    }
}

void ts_outbox_deinit(struct ts_outbox *outbox)
{
    omap_deinit(&outbox->fresh);
    omap_deinit(&outbox->failed);
}
