#include "node/report/metrics.h"

#include "base/protocol/resp_writer.h"
#include "node/report/figures.h"

void node_append_metrics(struct node *node, struct buf *text)
{
    struct readings r = {.node = node};
    struct exposition e;
    exposition_init(&e, text);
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
    exposition_deinit(&e);
}

void node_append_guest_metrics(struct buf *text)
{
    struct exposition e;
    exposition_init(&e, text);
    for (const struct figure *f = figures; f < figures + figure_count; f++) {
        if (f->metric.name != NULL && strcmp(f->metric.name, "dougong_cluster_formed") == 0) {
            exposition_begin(&e, &f->metric);
            exposition_value(&e, 0);
        }
    }
    exposition_deinit(&e);
}

void node_write_metrics(struct node *node, int resp, struct buf *reply)
{
    struct buf text = buf_empty(LIMIT_VALUE_BYTES);
    node_append_metrics(node, &text);
    resp_write_verbatim(reply, resp, "txt", buf_bytes(&text));
    buf_deinit(&text);
}
