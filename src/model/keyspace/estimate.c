/* The sizes are those of docs/internals/disk-format.md. A test compares the results with MEMORY
 * USAGE. */
#include "model/keyspace/estimate.h"

#include <math.h>

#include "model/keyspace/bands.h"
#include "model/keyspace/hash.h"
#include "model/keyspace/set.h"
#include "model/keyspace/string/string.h"
#include "model/keyspace/type.h"
#include "model/keyspace/zset.h"

#define ROOT_BYTES (16u + BLOCK_HEADER_BYTES)
#define ANNEX_BYTES 94u
#define ITEM_BYTES 4u
#define PLACE_BYTES 4u
#define NUMBER_BYTES 8u
#define TIMER_BYTES (NUMBER_BYTES + ITEM_BYTES + TIMER_KEY_BYTES)
#define SCORED_BYTES (1u + NUMBER_BYTES)
#define LONG_NAME_BYTES_MIN 255u
#define LONG_SIZE_BYTES 4u
#define NAME_IN_KEY_BYTES_MAX 64u
#define TIMER_KEY_BYTES 17u
#define OWNED_KEY_BYTES 30u
/* Leaves that only grow are half full, or a quarter if large items split them unevenly. */
#define MEAN_LEAF_BYTES_MIN (BLOCK_BYTES_MAX / 4)

static uint64_t stored_bytes_of(uint64_t name_bytes)
{
    return name_bytes + (name_bytes >= LONG_NAME_BYTES_MIN ? LONG_SIZE_BYTES : 0);
}

void estimate_add_element(struct estimate *e, const struct element_parts *element)
{
    size_t longer = MAX(element->name.size, element->value.size);
    int64_t number = 0;
    e->bytes += stored_bytes_of(element->name.size) + element->value.size;
    e->bytes += element->score == 0 && signbit(element->score) ? 1u : 0u;
    e->count++;
    e->expiring += element->expires_ms != 0;
    e->has_text = e->has_text || !bytes_to_i64(element->name, &number);
    e->longest = MAX(e->longest, longer);
}

void estimate_add_part(struct estimate *e, enum estimate_part part, uint64_t size)
{
    static const struct {
        unsigned items;
        unsigned fixed_bytes;
        unsigned copies;
    } parts[] = {
        [ESTIMATE_ENTRY] = {1, 17, 1},
        [ESTIMATE_GROUP] = {1, 33, 1},
        [ESTIMATE_CONSUMER] = {2, 46, 2},
        [ESTIMATE_PENDING] = {2, 78, 0},
    };
    e->count += parts[part].items;
    e->bytes += parts[part].fixed_bytes + parts[part].copies * stored_bytes_of(size);
    e->pending += part == ESTIMATE_PENDING;
    if (part != ESTIMATE_ENTRY) {
        e->bytes += MIN(size, NAME_IN_KEY_BYTES_MAX);
        e->longest = MAX(e->longest, size);
    }
}

static uint64_t item_bytes_of(const struct estimate *e, enum object_type type)
{
    uint64_t plain = e->bytes + e->count * ITEM_BYTES;
    uint64_t hashed = plain + e->count * PLACE_BYTES;
    if (type == OBJECT_TYPE_HASH) {
        bool is_small = e->count <= HASH_SMALL_FIELDS_MAX &&
                        e->longest <= HASH_SMALL_ELEMENT_BYTES_MAX && e->expiring == 0;
        return is_small ? plain : hashed + e->expiring * TIMER_BYTES;
    }
    if (type == OBJECT_TYPE_SET) {
        bool is_small = e->count <= SET_SMALL_MEMBERS_MAX && !e->has_text;
        return is_small ? plain + e->count * NUMBER_BYTES : hashed;
    }
    if (type == OBJECT_TYPE_ZSET) {
        bool is_small =
            e->count <= ZSET_SMALL_MEMBERS_MAX && e->longest <= ZSET_SMALL_MEMBER_BYTES_MAX;
        uint64_t scores = e->count * SCORED_BYTES;
        return plain + scores + (is_small ? 0 : hashed + scores);
    }
    return plain;
}

static uint64_t longest_key_of(const struct estimate *e, enum object_type type)
{
    uint64_t named = SCORED_BYTES + MIN(e->longest, NAME_IN_KEY_BYTES_MAX);
    if (type == OBJECT_TYPE_STREAM) {
        return MAX(named, OWNED_KEY_BYTES);
    }
    if (type == OBJECT_TYPE_HASH) {
        return e->expiring > 0 ? TIMER_KEY_BYTES : PLACE_BYTES;
    }
    if (type == OBJECT_TYPE_ZSET) {
        return named;
    }
    return type == OBJECT_TYPE_SET ? NUMBER_BYTES : 0;
}

uint64_t estimate_total(const struct estimate *e,
                        enum object_type type,
                        struct bytes key,
                        uint64_t expires_ms)
{
    struct object o = {
        .type = type,
        .expires_ms = expires_ms,
        .fields = {.count = e->expiring, .first_ms = e->expiring > 0},
    };
    uint64_t bytes = item_bytes_of(e, type);
    if (type_is_tree(type)) {
        uint64_t link_bytes = ITEM_BYTES + BLOCK_LINK_BYTES + longest_key_of(e, type);
        uint64_t links = bytes / MEAN_LEAF_BYTES_MIN * link_bytes;
        if (bytes + BLOCK_HEADER_BYTES > BLOCK_BYTES_MAX) {
            bytes += EXTENT_BYTES + MIN(links, BLOCK_BYTES_MAX);
        }
        bytes += ROOT_BYTES + (type == OBJECT_TYPE_STREAM ? ANNEX_BYTES : 0);
    } else if (bytes > STRING_FLAT_BYTES) {
        o.extent.count = (uint32_t)((bytes + type_page_bytes(type) - 1) / type_page_bytes(type));
        bytes = sizeof(uint32_t);
    }
    return bands_bytes_of(key, &o) + bytes;
}
