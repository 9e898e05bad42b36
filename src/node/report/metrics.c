/* This file answers DOUGONG METRICS with the figures that have a name for Prometheus. */
#include "node/report/figures.h"
#include "protocol/resp_writer.h"

void node_write_metrics(struct node *node, int resp, struct buf *reply)
{
    struct readings r = {.node = node};
    struct exposition e;
    struct buf text = buf_empty(LIMIT_VALUE_BYTES);
    exposition_init(&e, &text);
    for (const struct figure *f = figures; f < figures + figure_count; f++) {
        if (f->read != NULL) {
            f->read(&r);
        }
        if (f->metric.name == NULL) {
            continue;
        }
        exposition_begin(&e, &f->metric);
        if (f->series != NULL) {
            f->series(&r, &e);
        } else {
            exposition_value(&e, f->value(&r));
        }
    }
    resp_write_verbatim(reply, resp, "txt", buf_bytes(&text));
    exposition_deinit(&e);
    buf_deinit(&text);
}
