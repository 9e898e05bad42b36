#include "cluster/reports/load_report.h"

#include "base/codec.h"
#include "data/slot.h"

#define GROUP_BYTES 26u
#define KEY_BYTES 27u /* before the start of the key */

/* ---- writing --------------------------------------------------------------------------------- */

static void encode_figure(struct encoder *e, uint64_t figure)
{
    encode_u64(e, MIN(figure, LOAD_FIGURE_MAX));
}

void load_report_start(struct buf *out)
{
    put_u16_le(encoder_append(out, LOAD_REPORT_BYTES_MIN).at, 0);
}

void load_report_add_group(struct buf *out, uint32_t group, const struct group_load *load)
{
    struct encoder e = encoder_append(out, GROUP_BYTES);
    encode_u16(&e, (uint16_t)group);
    encode_figure(&e, load->reads);
    encode_figure(&e, load->writes);
    encode_figure(&e, load->bytes);
    put_u16_le(out->data, (uint16_t)(get_u16_le(out->data) + 1));
}

void load_report_add_key(struct buf *out, const struct hot_key *key)
{
    struct encoder e = encoder_append(out, KEY_BYTES);
    encode_u8(&e, key->database);
    encode_u16(&e, key->slot);
    encode_u32(&e, key->size);
    encode_u32(&e, key->checksum);
    encode_figure(&e, key->reads);
    encode_figure(&e, key->writes);
    buf_append_bytes(out, key->start);
}

/* ---- reading --------------------------------------------------------------------------------- */

bool load_report_next_group(struct load_report *r, uint32_t *out_group, struct group_load *out)
{
    struct decoder d = decoder_of(r->groups);
    *out_group = decode_u16(&d);
    out->reads = decode_u64(&d);
    out->writes = decode_u64(&d);
    out->bytes = decode_u64(&d);
    r->groups = d.rest;
    return !d.has_failed;
}

bool load_report_next_key(struct load_report *r, struct hot_key *out)
{
    struct decoder d = decoder_of(r->keys);
    struct hot_key key = {.database = decode_u8(&d)};
    key.slot = decode_u16(&d);
    key.size = decode_u32(&d);
    key.checksum = decode_u32(&d);
    key.reads = decode_u64(&d);
    key.writes = decode_u64(&d);
    key.start = decode_bytes(&d, MIN(key.size, LIMIT_HOT_KEY_BYTES));
    if (!d.has_failed) {
        *out = key;
        r->keys = d.rest;
    }
    return !d.has_failed;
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
    struct decoder d = decoder_of(body);
    out->groups = decode_bytes(&d, (size_t)decode_u16(&d) * GROUP_BYTES);
    out->keys = decode_rest(&d);
    decoder_require(&d, are_groups_good(*out, group_count) && are_keys_good(*out));
    return d.has_failed ? STATUS_MALFORMED : STATUS_OK;
}
