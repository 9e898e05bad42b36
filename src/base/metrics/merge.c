/* The format wants a metric's HELP and TYPE once, and all its series together. */
#include "base/metrics/merge.h"

#include <inttypes.h>

#define HEAD_LINES 2u

static struct bytes take_line(struct bytes *inout_text)
{
    const uint8_t *end = memchr(inout_text->data, '\n', inout_text->size);
    size_t size = end != NULL ? (size_t)(end - inout_text->data) + 1 : inout_text->size;
    struct bytes line = bytes_of(inout_text->data, size);
    *inout_text = bytes_from(*inout_text, size);
    return line;
}

static void write_series(struct bytes line, struct bytes label, struct buf *out)
{
    size_t at = 0;
    while (at + 1 < line.size && line.data[at] != '{' && line.data[at] != ' ') {
        at++;
    }
    buf_append(out, line.data, at);
    buf_append_bytes(out, label);
    buf_append_text(out, line.data[at] == '{' ? "," : "} ");
    buf_append_bytes(out, bytes_from(line, at + 1));
}

static void take_metric(struct bytes *text, struct bytes label, bool needs_head, struct buf *out)
{
    for (unsigned i = 0; i < HEAD_LINES && text->size > 0; i++) {
        struct bytes line = take_line(text);
        if (needs_head) {
            buf_append_bytes(out, line);
        }
    }
    while (text->size > 0 && text->data[0] != '#') {
        write_series(take_line(text), label, out);
    }
}

void metrics_merge(struct bytes *texts, uint32_t count, const char *label, struct buf *out)
{
    struct buf own_label = buf_empty(BUF_UNBOUNDED);
    for (bool has_metric = true; has_metric;) {
        has_metric = false;
        for (uint32_t i = 0; i < count; i++) {
            if (texts[i].size > 0) {
                buf_clear(&own_label, SIZE_MAX);
                buf_printf(&own_label, "{%s=\"%" PRIu32 "\"", label, i + 1);
                take_metric(&texts[i], buf_bytes(&own_label), !has_metric, out);
                has_metric = true;
            }
        }
    }
    buf_deinit(&own_label);
}
