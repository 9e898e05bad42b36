#include "cluster/map/role_report.h"

#include "base/codec.h"
#include "planning/placement/map_edit.h"

#define HAS_LEFT UINT8_MAX

static uint8_t role_of(const struct map_group *seen, uint32_t node)
{
    for (const struct map_replica *r = seen->replicas; r < seen->replicas + seen->count; r++) {
        if (r->node == node) {
            return (uint8_t)r->role;
        }
    }
    return HAS_LEFT;
}

void role_report_add(struct buf *out,
                     const struct map *map,
                     uint32_t group,
                     const struct map_group *seen)
{
    const struct map_group *row = &map->groups[group];
    struct encoder e = encoder_append(out, ROLE_RECORD_BYTES);
    encode_u32(&e, map->epoch);
    encode_u16(&e, (uint16_t)group);
    for (uint32_t i = 0; i < MAP_REPLICAS_MAX; i++) {
        encode_u8(&e, i < row->count ? role_of(seen, row->replicas[i].node) : 0);
    }
}

bool role_report_next(struct bytes *rest, struct role_record *out)
{
    struct decoder d = decoder_of(*rest);
    out->epoch = decode_u32(&d);
    out->group = decode_u16(&d);
    decode_into(&d, out->roles, sizeof out->roles);
    *rest = d.rest;
    return !d.has_failed;
}

bool role_record_apply(const struct role_record *record, struct map_group *row)
{
    for (uint32_t i = row->count; i-- > 0;) {
        struct map_replica *r = &row->replicas[i];
        if (record->roles[i] < MAP_ROLE_COUNT) {
            r->role = (enum map_role)record->roles[i];
        } else if (record->roles[i] == HAS_LEFT && r->wish == MAP_NONE && row->count > 1) {
            map_forget_replica(row, r);
        } else {
            return false;
        }
    }
    return true;
}
