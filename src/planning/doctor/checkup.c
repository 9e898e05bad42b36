#include "planning/doctor/checkup.h"

#include "base/codec.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"

void checkup_deinit(struct checkup *c)
{
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        mem_free(c->nodes[n].health);
    }
}

static struct health *keep(struct checkup *c, const struct health *h, bool is_merged)
{
    struct checkup_node *node = &c->nodes[h->figures[HEALTH_NODE]];
    if (node->health != NULL) {
        return NULL;
    }
    node->health = mem_alloc(sizeof *h);
    *node->health = *h;
    node->is_merged = is_merged;
    c->report_count++;
    return node->health;
}

struct health *checkup_add(struct checkup *c, struct bytes report)
{
    struct health h;
    return health_read(report, &h) == STATUS_OK ? keep(c, &h, false) : NULL;
}

void checkup_merge(struct checkup *c, const struct checkup *other)
{
    if (other->map->epoch > c->map->epoch) {
        c->map = other->map;
    }
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        if (other->nodes[n].health != NULL) {
            (void)keep(c, other->nodes[n].health, true);
        }
    }
}

bool checkup_endpoint(const struct map *map,
                      uint32_t node,
                      enum endpoint kind,
                      char out_address[MAP_WORD_BYTES])
{
    const struct map_node *row = map_node(map, node);
    const char *told = kind == ENDPOINT_PLAIN ? row->profile.client : row->endpoints.at[kind - 1];
    map_callable(&row->profile, told, out_address);
    return told[0] != '\0' &&
           (kind != ENDPOINT_PLAIN || strcmp(told, row->endpoints.at[ENDPOINT_TLS - 1]) != 0);
}

void checkup_write(const struct checkup *c, struct buf *out)
{
    struct buf part = buf_empty(MAP_TEXT_BYTES_MAX);
    struct map map = *c->map;
    if (map.epoch == 0) {
        map.epoch = 1; /* The map that the founders imply has no text of its own. */
    }
    map_print(&map, &part);
    buf_append_u32(out, c->asker);
    buf_append_u32(out, c->span_ms);
    buf_append_sized(out, buf_bytes(&part));
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        if (c->nodes[n].health != NULL) {
            buf_clear(&part, SIZE_MAX);
            health_write(c->nodes[n].health, &part);
            buf_append_sized(out, buf_bytes(&part));
        }
    }
    buf_deinit(&part);
}

struct map *checkup_read(struct bytes bytes, struct checkup *out)
{
    struct decoder d = decoder_of(bytes);
    *out = (struct checkup){0};
    out->asker = decode_u32(&d);
    out->span_ms = decode_u32(&d);
    struct bytes text = decode_sized(&d);
    struct map *map = d.has_failed ? NULL : map_parse(text);
    while (d.rest.size > 0) {
        (void)checkup_add(out, decode_sized(&d));
    }
    if (map == NULL || d.has_failed || !map_has_node(map, out->asker) ||
        out->nodes[out->asker].health == NULL) {
        map_destroy(map);
        checkup_deinit(out);
        *out = (struct checkup){0};
        return NULL;
    }
    out->map = map;
    return map;
}

void checkup_write_holds(const struct checkup *c, int resp, struct buf *reply)
{
    struct buf rows = buf_empty(BUF_UNBOUNDED);
    size_t count = 0;
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        const struct health *report = c->nodes[n].health;
        for (enum hold h = 0; report != NULL && h < HOLD_COUNT; h++) {
            if (report->holds[h] > 0) {
                resp_write_map(&rows, resp, 4);
                resp_field_count(&rows, "node", n);
                resp_field_text(&rows, "cause", hold_texts[h].name);
                resp_field_count(&rows, "count", report->holds[h]);
                resp_field_text(&rows, "until", hold_texts[h].release);
                count++;
            }
        }
    }
    resp_write_array(reply, count);
    buf_append_bytes(reply, buf_bytes(&rows));
    buf_deinit(&rows);
}
