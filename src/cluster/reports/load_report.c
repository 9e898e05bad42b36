#include "cluster/reports/load_report.h"

#include "model/data/slot.h"

#define GROUP_BYTES 26u
#define KEY_BYTES 11u /* before the figures */

/* ---- writing --------------------------------------------------------------------------------- */

void figure_append(struct buf *out, uint64_t figure)
{
    buf_append_u64(out, MIN(figure, LOAD_FIGURE_MAX));
}

void load_report_start(struct buf *out)
{
    put_u16_le(encoder_append(out, LOAD_REPORT_BYTES_MIN).at, 0);
}

void load_report_add_group(struct buf *out, uint32_t group, const struct group_load *load)
{
    put_u16_le(encoder_append(out, sizeof(uint16_t)).at, (uint16_t)group);
    figure_append(out, load->reads);
    figure_append(out, load->writes);
    figure_append(out, load->bytes);
    put_u16_le(out->data, (uint16_t)(get_u16_le(out->data) + 1));
}

void load_report_add_key(struct buf *out, const struct hot_key *key)
{
    struct encoder e = encoder_append(out, KEY_BYTES);
    encode_u8(&e, key->database);
    encode_u16(&e, key->slot);
    encode_u32(&e, key->size);
    encode_u32(&e, key->checksum);
    figure_append(out, key->reads);
    figure_append(out, key->writes);
    buf_append_bytes(out, key->start);
}

/* ---- reading --------------------------------------------------------------------------------- */

uint64_t figure_decode(struct decoder *d)
{
    uint64_t figure = decode_u64(d);
    decoder_require(d, figure <= LOAD_FIGURE_MAX);
    return figure;
}

bool load_report_next_group(struct load_report *r, uint32_t *out_group, struct group_load *out)
{
    struct decoder d = decoder_of(r->groups);
    *out_group = decode_u16(&d);
    out->reads = figure_decode(&d);
    out->writes = figure_decode(&d);
    out->bytes = figure_decode(&d);
    r->groups = d.rest;
    return !d.has_failed;
}

bool load_report_next_key(struct load_report *r, struct hot_key *out)
{
    struct decoder d = decoder_of(r->keys);
    *out = (struct hot_key){.database = decode_u8(&d)};
    out->slot = decode_u16(&d);
    out->size = decode_u32(&d);
    out->checksum = decode_u32(&d);
    out->reads = figure_decode(&d);
    out->writes = figure_decode(&d);
    out->start = decode_bytes(&d, MIN(out->size, LIMIT_HOT_KEY_BYTES));
    r->keys = d.rest;
    return !d.has_failed && out->size <= LIMIT_KEY_BYTES && out->slot < SLOT_COUNT &&
           out->database < LIMIT_DATABASES;
}

enum status load_report_read(struct bytes body, uint32_t group_count, struct load_report *out)
{
    struct decoder d = decoder_of(body);
    out->groups = decode_bytes(&d, (size_t)decode_u16(&d) * GROUP_BYTES);
    out->keys = decode_rest(&d);
    struct load_report rest = *out;
    for (uint32_t least = 0, group = 0; rest.groups.size > 0; least = group + 1) {
        struct group_load load;
        decoder_require(&d, load_report_next_group(&rest, &group, &load));
        decoder_require(&d, group >= least && group < group_count);
    }
    for (unsigned count = 1; rest.keys.size > 0 && !d.has_failed; count++) {
        struct hot_key key;
        decoder_require(&d, count <= LIMIT_HOT_KEYS && load_report_next_key(&rest, &key));
    }
    return d.has_failed ? STATUS_MALFORMED : STATUS_OK;
}
