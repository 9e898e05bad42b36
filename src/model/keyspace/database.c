#include "model/keyspace/database.h"

#include "base/units.h"

/* Expiries after the year 3058 count as then, so that half a billion of them fit into a sum. */
#define TALLIED_SECONDS_MAX ((uint64_t)1 << 35)

struct expiry_tally expiry_tally_of(const struct object *object)
{
    return (struct expiry_tally){
        .keys = object->expires_ms != 0,
        .seconds = MIN(object->expires_ms / SECOND_MS, TALLIED_SECONDS_MAX),
        .hashes = object->fields.count > 0,
    };
}

void expiry_tally_add(struct expiry_tally *sum, struct expiry_tally part, int sign)
{
    sum->keys += (uint64_t)sign * part.keys;
    sum->seconds += (uint64_t)sign * part.seconds;
    sum->hashes += (uint64_t)sign * part.hashes;
}

void database_split(struct database *parent, uint16_t border, struct database *out_child)
{
    ensure(border % BAND_SLOTS == 0 && border < SLOT_COUNT);
    ensure(database_is_counted(parent) && database_chores(parent) == 0);
    *out_child = (struct database){.epoch = parent->epoch, .flushed_at = parent->flushed_at};
    for (unsigned i = border / BAND_SLOTS; i < BAND_COUNT; i++) {
        out_child->bands[i] = parent->bands[i];
        out_child->keys += parent->bands[i].keys;
        out_child->expiring += parent->bands[i].expiring;
        out_child->pages += parent->bands[i].pages;
        out_child->bytes += parent->bands[i].bytes;
        parent->bands[i] = (struct band){0};
    }
    parent->keys -= out_child->keys;
    parent->expiring -= out_child->expiring;
    parent->pages -= out_child->pages;
    parent->bytes -= out_child->bytes;
    out_child->untallied = out_child->expiring > 0 ? parent->untallied : 0;
    parent->untallied = parent->expiring > 0 ? parent->untallied : 0;
}
