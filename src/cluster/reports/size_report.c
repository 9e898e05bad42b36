#include "cluster/reports/size_report.h"

#include "base/codec.h"
#include "cluster/reports/load_report.h"
#include "model/data/slot.h"

void size_report_start(struct buf *out, const struct disk_use *use)
{
    figure_append(out, use->total);
    figure_append(out, use->free);
    figure_append(out, use->capacity);
    figure_append(out, use->stored);
    figure_append(out, use->counted);
}

void size_report_add(struct buf *out, const struct section *section)
{
    struct encoder e = encoder_append(out, sizeof section->slot + 1);
    encode_u16(&e, section->slot);
    encode_u8(&e, section->is_counted);
    figure_append(out, section->bytes);
}

bool size_report_next(struct bytes *sections, struct section *out)
{
    struct decoder d = decoder_of(*sections);
    out->slot = decode_u16(&d);
    out->is_counted = decode_bool(&d);
    out->bytes = figure_decode(&d);
    *sections = d.rest;
    return !d.has_failed && out->slot < SLOT_COUNT;
}

enum status size_report_read(struct bytes body,
                             struct disk_use *out_use,
                             struct bytes *out_sections)
{
    struct decoder d = decoder_of(body);
    struct section section;
    out_use->total = figure_decode(&d);
    out_use->free = figure_decode(&d);
    out_use->capacity = figure_decode(&d);
    out_use->stored = figure_decode(&d);
    out_use->counted = figure_decode(&d);
    *out_sections = decode_rest(&d);
    for (struct bytes rest = *out_sections; rest.size > 0 && !d.has_failed;) {
        decoder_require(&d, size_report_next(&rest, &section));
    }
    return d.has_failed ? STATUS_MALFORMED : STATUS_OK;
}
