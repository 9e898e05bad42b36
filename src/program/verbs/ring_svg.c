/*
 * The picture has the slots clockwise from the top, and a sector for each group. A sector has a
 * band for each copy, in the colour of its node, with the leader's outermost.
 */
#include <inttypes.h>
#include <math.h>

#include "program/verbs/ring.h"

#define CENTRE 320.0
#define RADIUS 270.0
#define BANDS_WIDTH 150.0
#define LEGEND_X 660u
#define LEGEND_WIDTH 460u
#define LINE_HEIGHT 22u
/* A sector of fewer slots has no room for numbers. */
#define LABELLED_SLOTS_MIN 256u
/* This part of the mean sector stays white, or of the sector itself if that is narrower. */
#define GAP 0.03
/* Steps by the golden angle keep any number of hues apart. */
#define HUE_STEP 137.508

/* The words of a map are printable ASCII. */
static void append_escaped(const char *word, struct buf *out)
{
    for (; *word != '\0'; word++) {
        if (strchr("<>&\"", *word) != NULL) {
            buf_printf(out, "&#%d;", *word);
        } else {
            buf_append(out, word, 1);
        }
    }
}

static void append_colour(uint32_t node, struct buf *out)
{
    buf_printf(out, "hsl(%.0f,60%%,%d%%)", fmod(node * HUE_STEP, 360), node % 2 == 0 ? 70 : 58);
}

/* A turn of 1 is the whole circle. */
static double x_at(double radius, double turn)
{
    return CENTRE + radius * sin(2 * M_PI * turn);
}

static double y_at(double radius, double turn)
{
    return CENTRE - radius * cos(2 * M_PI * turn);
}

struct sector {
    uint32_t group;
    double begin;
    double end;
    double band_width;
    bool is_labelled;
};

static void draw_label(const struct sector *s, double radius, uint32_t number, struct buf *out)
{
    double middle = (s->begin + s->end) / 2;
    if (s->is_labelled) {
        buf_printf(out,
                   "<text x=\"%.1f\" y=\"%.1f\" dy=\"4\" text-anchor=\"middle\">%" PRIu32
                   "</text>\n",
                   x_at(radius, middle),
                   y_at(radius, middle),
                   number);
    }
}

/* An arc cannot be a whole circle, so each band is two. */
static void draw_band(const struct sector *s, uint32_t band, uint32_t node, struct buf *out)
{
    double radius = RADIUS - (band + 0.5) * s->band_width;
    buf_printf(out, "<path d=\"M%.2f %.2f", x_at(radius, s->begin), y_at(radius, s->begin));
    for (int half = 1; half <= 2; half++) {
        double turn = s->begin + (s->end - s->begin) * half / 2;
        buf_printf(out, " A%.2f %.2f 0 0 1 ", radius, radius);
        buf_printf(out, "%.2f %.2f", x_at(radius, turn), y_at(radius, turn));
    }
    buf_printf(out, "\" fill=\"none\" stroke-width=\"%.1f\" stroke=\"", s->band_width - 2);
    append_colour(node, out);
    buf_printf(out,
               "\"><title>group %" PRIu32 " on node %" PRIu32 "</title></path>\n",
               s->group,
               node);
    draw_label(s, radius, node, out);
}

static void draw_group(const struct ring_view *view,
                       uint32_t group,
                       struct slot_range range,
                       double band_width,
                       struct buf *out)
{
    const struct map_group *row = &view->map->groups[group];
    uint32_t groups = view->map->group_count - 1;
    uint32_t slots = (uint32_t)(range.end - range.first);
    double gap = groups > 1 ? GAP * fmin(slots, (double)SLOT_COUNT / groups) : 0;
    struct sector s = {
        .group = group,
        .begin = (double)range.first / SLOT_COUNT,
        .end = (range.end - gap) / SLOT_COUNT,
        .band_width = band_width,
        .is_labelled = slots >= LABELLED_SLOTS_MIN,
    };
    uint32_t band = 0;
    if (view->leaders[group] != 0) {
        draw_band(&s, band++, view->leaders[group], out);
    }
    for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        if (r->node != view->leaders[group]) {
            draw_band(&s, band++, r->node, out);
        }
    }
    draw_label(&s, RADIUS + 14, group, out);
}

static void draw_legend(const struct ring_view *view, uint32_t node, uint32_t y, struct buf *out)
{
    const struct map_profile *profile = &map_node(view->map, node)->profile;
    buf_printf(out,
               "<rect x=\"%u\" y=\"%" PRIu32 "\" width=\"14\" height=\"14\" fill=\"",
               LEGEND_X,
               y);
    append_colour(node, out);
    buf_printf(out, "\"/><text x=\"%u\" y=\"%" PRIu32 "\">", LEGEND_X + 22, y + 12);
    buf_printf(out, "node %" PRIu32 " ", node);
    append_escaped(profile->client, out);
    buf_append_text(out, profile->zone[0] != '\0' ? " in " : "");
    append_escaped(profile->zone, out);
    buf_printf(out,
               ": holds %" PRIu32 " (share %.1f), leads %" PRIu32 "</text>\n",
               view->copies[node],
               view->shares[node],
               view->leads[node]);
}

void ring_draw(const struct ring_view *view, struct buf *out)
{
    const struct map *map = view->map;
    struct slot_table slots;
    map_slots(map, &slots);
    uint32_t bands = 3;
    for (uint32_t g = 1; g < map->group_count; g++) {
        bands = MAX(bands, map->groups[g].count);
    }
    buf_printf(out,
               "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%u\" height=\"%.0f\" "
               "font-family=\"sans-serif\" font-size=\"12\">\n"
               "<rect width=\"100%%\" height=\"100%%\" fill=\"white\"/>\n"
               "<text x=\"%.0f\" y=\"%.0f\" text-anchor=\"middle\">copies by group; leaders "
               "outermost</text>\n",
               LEGEND_X + LEGEND_WIDTH,
               fmax(2 * CENTRE, (map_count_nodes(map) + 4.0) * LINE_HEIGHT),
               CENTRE,
               CENTRE);
    for (uint32_t g = 1; g < map->group_count; g++) {
        draw_group(view, g, slots.ranges[g], BANDS_WIDTH / bands, out);
    }
    uint32_t y = LINE_HEIGHT;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if (map_has_node(map, n)) {
            y += LINE_HEIGHT;
            draw_legend(view, n, y, out);
        }
    }
    buf_append_text(out, "</svg>\n");
}
