#include "cluster/reports/size_report.h"

#include "base/codec.h"
#include "cluster/reports/load_report.h"
#include "data/slot.h"

static void append_figure(struct buf *out, uint64_t figure)
{
    buf_append_u64(out, MIN(figure, LOAD_FIGURE_MAX));
}

static uint64_t decode_figure(struct decoder *d)
{
    uint64_t figure = decode_u64(d);
    decoder_require(d, figure <= LOAD_FIGURE_MAX);
    return figure;
}

void size_report_start(struct buf *out, const struct disk_use *use)
{
    append_figure(out, use->total);
    append_figure(out, use->free);
    append_figure(out, use->capacity);
    append_figure(out, use->stored);
    append_figure(out, use->counted);
}

void size_report_add(struct buf *out, const struct section *section)
{
    struct encoder e = encoder_append(out, sizeof section->slot + 1);
    encode_u16(&e, section->slot);
    encode_u8(&e, section->is_counted);
    append_figure(out, section->bytes);
}

bool size_report_next(struct bytes *sections, struct section *out)
{
    struct decoder d = decoder_of(*sections);
    out->slot = decode_u16(&d);
    uint8_t is_counted = decode_u8(&d);
    out->is_counted = is_counted == 1;
    out->bytes = decode_figure(&d);
    if (d.has_failed || out->slot >= SLOT_COUNT || is_counted > 1) {
        return false;
    }
    *sections = d.rest;
    return true;
}

enum status size_report_read(struct bytes body,
                             struct disk_use *out_use,
                             struct bytes *out_sections)
{
    struct decoder d = decoder_of(body);
    struct section section;
    out_use->total = decode_figure(&d);
    out_use->free = decode_figure(&d);
    out_use->capacity = decode_figure(&d);
    out_use->stored = decode_figure(&d);
    out_use->counted = decode_figure(&d);
    *out_sections = decode_rest(&d);
    for (struct bytes rest = *out_sections; rest.size > 0 && !d.has_failed;) {
        decoder_require(&d, size_report_next(&rest, &section));
    }
    return d.has_failed ? STATUS_MALFORMED : STATUS_OK;
}
