#include "cluster/load_report.h"

#include "base/endian.h"
#include "data/slot.h"

#define COUNT_BYTES 2u

enum group_field {
    AT_GROUP = 0,
    AT_READS = 2,
    AT_WRITES = 10,
    AT_BYTES = 18,
    GROUP_BYTES = 26,
};

/* These are followed by the start of the key. */
enum key_field {
    AT_DATABASE = 0,
    AT_SLOT = 1,
    AT_SIZE = 3,
    AT_CHECKSUM = 7,
    AT_KEY_READS = 11,
    AT_KEY_WRITES = 19,
    KEY_BYTES = 27,
};

/* ---- writing --------------------------------------------------------------------------------- */

static void put_figure(uint8_t *at, uint64_t figure)
{
    put_u64_le(at, figure < LOAD_FIGURE_MAX ? figure : LOAD_FIGURE_MAX);
}

void load_report_start(struct buf *out)
{
    put_u16_le(buf_reserve(out, COUNT_BYTES), 0);
    buf_extend(out, COUNT_BYTES);
}

void load_report_add_group(struct buf *out, uint32_t group, const struct group_load *load)
{
    uint8_t *at = buf_reserve(out, GROUP_BYTES);
    put_u16_le(at + AT_GROUP, (uint16_t)group);
    put_figure(at + AT_READS, load->reads);
    put_figure(at + AT_WRITES, load->writes);
    put_figure(at + AT_BYTES, load->bytes);
    buf_extend(out, GROUP_BYTES);
    put_u16_le(out->data, (uint16_t)(get_u16_le(out->data) + 1));
}

void load_report_add_key(struct buf *out, const struct hot_key *key)
{
    uint8_t *at = buf_reserve(out, KEY_BYTES);
    at[AT_DATABASE] = key->database;
    put_u16_le(at + AT_SLOT, key->slot);
    put_u32_le(at + AT_SIZE, key->size);
    put_u32_le(at + AT_CHECKSUM, key->checksum);
    put_figure(at + AT_KEY_READS, key->reads);
    put_figure(at + AT_KEY_WRITES, key->writes);
    buf_extend(out, KEY_BYTES);
    buf_append_bytes(out, key->start);
}

/* ---- reading --------------------------------------------------------------------------------- */

bool load_report_next_group(struct load_report *r, uint32_t *out_group, struct group_load *out)
{
    const uint8_t *at = r->groups.data;
    if (r->groups.size == 0) {
        return false;
    }
    *out_group = get_u16_le(at + AT_GROUP);
    out->reads = get_u64_le(at + AT_READS);
    out->writes = get_u64_le(at + AT_WRITES);
    out->bytes = get_u64_le(at + AT_BYTES);
    r->groups = bytes_of(at + GROUP_BYTES, r->groups.size - GROUP_BYTES);
    return true;
}

bool load_report_next_key(struct load_report *r, struct hot_key *out)
{
    const uint8_t *at = r->keys.data;
    uint32_t size = r->keys.size >= KEY_BYTES ? get_u32_le(at + AT_SIZE) : 0;
    size_t shown = size < LIMIT_HOT_KEY_BYTES ? size : LIMIT_HOT_KEY_BYTES;
    if (r->keys.size < KEY_BYTES + shown) {
        return false;
    }
    *out = (struct hot_key){
        .start = bytes_of(at + KEY_BYTES, shown),
        .size = size,
        .checksum = get_u32_le(at + AT_CHECKSUM),
        .slot = get_u16_le(at + AT_SLOT),
        .database = at[AT_DATABASE],
        .reads = get_u64_le(at + AT_KEY_READS),
        .writes = get_u64_le(at + AT_KEY_WRITES),
    };
    r->keys = bytes_of(at + KEY_BYTES + shown, r->keys.size - KEY_BYTES - shown);
    return true;
}

static bool are_keys_good(struct load_report r)
{
    struct hot_key key;
    for (unsigned count = 1; load_report_next_key(&r, &key); count++) {
        if (count > LIMIT_HOT_KEYS || key.size > LIMIT_KEY_BYTES || key.slot >= SLOT_COUNT ||
            key.database >= LIMIT_DATABASES || (key.reads | key.writes) > LOAD_FIGURE_MAX) {
            return false;
        }
    }
    return r.keys.size == 0;
}

static bool are_groups_good(struct load_report r, uint32_t group_count)
{
    uint32_t group = 0;
    struct group_load load;
    for (uint32_t least = 0; load_report_next_group(&r, &group, &load); least = group + 1) {
        if (group < least || group >= group_count ||
            (load.reads | load.writes | load.bytes) > LOAD_FIGURE_MAX) {
            return false;
        }
    }
    return true;
}

enum status load_report_read(struct bytes body, uint32_t group_count, struct load_report *out)
{
    size_t size = body.size >= COUNT_BYTES ? (size_t)get_u16_le(body.data) * GROUP_BYTES : 0;
    if (body.size < COUNT_BYTES + size) {
        return STATUS_MALFORMED;
    }
    out->groups = bytes_of(body.data + COUNT_BYTES, size);
    out->keys = bytes_of(out->groups.data + size, body.size - COUNT_BYTES - size);
    return are_groups_good(*out, group_count) && are_keys_good(*out) ? STATUS_OK : STATUS_MALFORMED;
}
