#include "program/verbs/ring.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/protocol/resp_writer.h"
#include "planning/placement/domains.h"
#include "planning/placement/map_edit.h"
#include "planning/placement/moves.h"
#include "planning/placement/planner.h"
#include "planning/placement/splits.h"
#include "program/verbs/files/output.h"
#include "program/verbs/net/ask.h"
#include "program/verbs/query.h"
#include "program/verbs/show.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

#define RESP3 3
#define SHARE_BYTES 16u

struct ring {
    struct options_ring options;
    struct asker asker;
    struct map *map;
    struct ring_view view;
    int64_t bytes[LIMIT_GROUPS + 1]; /* at [group]; negative if unknown */
    struct buf rows;                 /* what is to be shown, as RESP3 maps */
    size_t row_count;
};

/* ---- asking ---------------------------------------------------------------------------------- */

static enum status fetch(struct ring *r)
{
    struct question q = {.words = {"DOUGONG", "GROUPS"}, .timeout_ms = ASK_TIMEOUT_MS};
    struct bytes row;
    enum status s = query_map(&r->asker, &r->map);
    if (s != STATUS_OK) {
        return s;
    }
    s = query_ask_any(&r->asker, &q);
    struct bytes rows = r->asker.rest;
    for (uint32_t g = 0; s == STATUS_OK && g < r->map->group_count && resp_reply_take(&rows, &row);
         g++) {
        r->bytes[g] = show_number(row, "bytes");
        int64_t leader = show_number(row, "leader");
        r->view.leaders[g] = leader > 0 && leader <= r->map->node_count ? (uint32_t)leader : 0;
    }
    return s;
}

/* ---- who holds what -------------------------------------------------------------------------- */

static void look(struct ring_view *view, const struct map *map)
{
    struct domains domains;
    domains_init(&domains, map);
    domains_share(&domains, map->group_count - 1, planner_copies(map, 1), view->shares);
    view->map = map;
    for (uint32_t g = 1; g < map->group_count; g++) {
        if (map_replica(map, g, view->leaders[g]) == NULL) {
            view->leaders[g] = 0;
        }
        view->leads[view->leaders[g]]++;
        for (uint32_t i = 0; i < map->groups[g].count; i++) {
            view->copies[map->groups[g].replicas[i].node]++;
        }
    }
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_node(map, n)->profile.is_non_voting) {
            view->shares[n] = view->copies[n]; /* It takes nothing from the shares of others. */
        }
    }
}

static void write_bytes(struct ring *r, uint32_t n)
{
    int64_t sum = 0;
    resp_write_bulk_text(&r->rows, "bytes");
    for (uint32_t g = 1; g < r->map->group_count; g++) {
        int64_t bytes = map_replica(r->map, g, n) != NULL ? r->bytes[g] : 0;
        if (bytes < 0 || bytes > INT64_MAX - sum) {
            resp_write_null(&r->rows, RESP3);
            return;
        }
        sum += bytes;
    }
    resp_write_integer(&r->rows, sum);
}

static void write_holder(struct ring *r, uint32_t n)
{
    const struct map_profile *profile = &map_node(r->map, n)->profile;
    struct buf *out = &r->rows;
    char share[SHARE_BYTES];
    (void)snprintf(share, sizeof share, "%.1f", r->view.shares[n]);
    r->row_count++;
    resp_write_map(out, RESP3, 10);
    resp_field_count(out, "node", n);
    resp_field_text(out, "client", profile->client);
    resp_field_text(out, "zone", profile->zone);
    resp_field_text(out, "host", profile->host);
    resp_field_count(out, "weight", profile->weight);
    resp_write_bulk_text(out, "share");
    resp_write_double_text(out, RESP3, bytes_of_text(share));
    resp_field_count(out, "copies", r->view.copies[n]);
    resp_field_count(out, "leads", r->view.leads[n]);
    resp_write_bulk_text(out, "groups");
    resp_write_array(out, r->view.copies[n]);
    for (uint32_t g = 1; g < r->map->group_count; g++) {
        if (map_replica(r->map, g, n) != NULL) {
            resp_write_integer(out, g);
        }
    }
    write_bytes(r, n);
}

/* ---- what would move ------------------------------------------------------------------------- */

static enum status add(struct ring *r)
{
    struct map_profile profile = {.weight = r->options.weight};
    memset(profile.id, UINT8_MAX, sizeof profile.id);
    map_set_word(profile.client, r->options.add);
    map_set_word(profile.zone, r->options.zone);
    map_set_word(profile.host, r->options.host_name);
    if (map_join(r->map, &profile) == 0) {
        return error_set(&r->asker.error,
                         STATUS_INVALID,
                         "a cluster has at most %u nodes",
                         LIMIT_NODES);
    }
    return STATUS_OK;
}

static enum status remove_node(struct ring *r)
{
    struct question q = {.words = {"DOUGONG", "NODES"}, .timeout_ms = ASK_TIMEOUT_MS};
    int64_t number = 0;
    enum status s = query_ask_any(&r->asker, &q);
    struct bytes rows = r->asker.rest;
    s = s == STATUS_OK ? query_find_node(rows, r->options.remove, &number, &r->asker.error) : s;
    if (s == STATUS_OK && (number < 1 || number > LIMIT_NODES)) {
        return error_set(&r->asker.error, STATUS_INVALID, "there is no node %" PRId64, number);
    }
    return s == STATUS_OK ? map_remove(r->map, (uint32_t)number, false, &r->asker.error) : s;
}

struct forecast {
    struct ring *ring;
    const struct map *end;
    uint32_t group;
    uint32_t next; /* of the group's replicas, the first that may still be named as giving way */
};

/* Returns the next node that loses its copy of the group, or 0. */
static uint32_t next_giver(struct forecast *f, uint32_t group)
{
    const struct map_group *row = &f->ring->map->groups[group];
    if (f->group != group) {
        f->next = 0;
    }
    f->group = group;
    while (f->next < row->count) {
        uint32_t node = row->replicas[f->next++].node;
        if (map_replica(f->end, group, node) == NULL) {
            return node;
        }
    }
    return 0;
}

static void write_move(void *ctx, const struct move *m)
{
    struct forecast *f = ctx;
    struct buf *out = &f->ring->rows;
    if (m->action != MOVE_COPY) {
        return;
    }
    uint32_t from = next_giver(f, m->group);
    f->ring->row_count++;
    resp_write_map(out, RESP3, 4);
    resp_field_count(out, "group", m->group);
    resp_write_bulk_text(out, "from");
    if (from != 0) {
        resp_write_integer(out, from);
    } else {
        resp_write_null(out, RESP3);
    }
    resp_field_count(out, "to", m->node);
    resp_field_text(out, "reason", m->reason);
}

static void note_absent(const struct map *map)
{
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_is_wanted(map_node(map, n)) && map_node(map, n)->health == MAP_DOWN) {
            usage_error("node %" PRIu32 " is down, so more may move once it is back or out", n);
        }
    }
}

/* Whether groups do split also depends on the clients' work, which only the cluster knows. */
static void note_splits(const struct map *map)
{
    static const struct traffic idle;
    if (splits_choose(map, &(struct split_facts){.traffic = &idle}).is_series) {
        usage_error("groups may split for so many nodes, and then more moves");
    }
}

/* Moves that are under way count as done. Afterwards the map is as the change would leave it. */
static enum status forecast(struct ring *r)
{
    moves_foresee(r->map);
    enum status s = r->options.add != NULL ? add(r) : remove_node(r);
    if (s != STATUS_OK) {
        return s;
    }
    note_absent(r->map);
    r->map->epoch++;
    (void)planner_run(r->map);
    struct map *end = map_copy(r->map);
    moves_foresee(end);
    note_splits(end);
    (void)moves_each(r->map, write_move, &(struct forecast){.ring = r, .end = end});
    map_destroy(r->map);
    r->map = end;
    return STATUS_OK;
}

/* ---- output ---------------------------------------------------------------------------------- */

static enum status draw(struct ring *r)
{
    struct error *error = &r->asker.error;
    struct output *file = NULL;
    enum status s = output_open(r->options.svg, &file, error);
    if (s != STATUS_OK) {
        return s;
    }
    struct buf svg = buf_empty(BUF_UNBOUNDED);
    ring_draw(&r->view, &svg);
    output_share(file);
    s = output_sink(file)->write(output_sink(file), buf_bytes(&svg), error);
    s = s == STATUS_OK ? output_commit(file, error) : s;
    output_close(file);
    buf_deinit(&svg);
    return s;
}

static enum status print(struct ring *r)
{
    if (r->row_count == 0 && !r->options.is_json) {
        (void)puts("nothing would move");
        return STATUS_OK;
    }
    buf_clear(&r->asker.reply, ASK_REPLY_BYTES_MAX);
    resp_write_array(&r->asker.reply, r->row_count);
    buf_append(&r->asker.reply, r->rows.data, r->rows.size);
    return query_show(&r->asker, r->options.is_json, false, false);
}

static enum status run(struct ring *r)
{
    bool is_forecast = r->options.add != NULL || r->options.remove != NULL;
    enum status s = fetch(r);
    s = s == STATUS_OK && is_forecast ? forecast(r) : s;
    if (s != STATUS_OK) {
        return s;
    }
    look(&r->view, r->map);
    for (uint32_t n = 1; n <= r->map->node_count && !is_forecast; n++) {
        if (map_has_node(r->map, n)) {
            write_holder(r, n);
        }
    }
    s = r->options.svg != NULL ? draw(r) : STATUS_OK;
    return s == STATUS_OK ? print(r) : s;
}

int ring_run(struct command_line *line)
{
    struct ring r = {0};
    if (options_parse_ring(line, &r.options) != STATUS_OK ||
        asker_init(&r.asker, &r.options.access, line) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    buf_init(&r.rows, ASK_REPLY_BYTES_MAX);
    enum status s = run(&r);
    buf_deinit(&r.rows);
    asker_deinit(&r.asker);
    map_destroy(r.map);
    return usage_exit_status(s, &r.asker.error);
}
