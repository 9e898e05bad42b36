/*
 * The circle of Karger et al.: a key belongs to the first point at or after its position. Positions
 * are uniform, so a table of arcs replaces both the comparison sort and the binary search.
 */
#include <stdlib.h>

#include "ring_internal.h"
#include "score.h"

static bool is_ketama(const struct dougong_ring *ring)
{
    return ring->options.scheme == DOUGONG_RING_KETAMA;
}

static uint64_t point_count(const struct dougong_ring *ring, const struct member *member)
{
    return is_ketama(ring) ? dougong_ring__ketama_point_count(ring, member->node.weight)
                           : (uint64_t)member->node.weight * ring->options.points_per_weight;
}

static void place_all(const struct dougong_ring *ring, struct point *points)
{
    for (uint32_t index = 0; index < ring->count; index++) {
        const struct member *member = ring->by_label[index];
        uint32_t count = (uint32_t)point_count(ring, member);
        if (is_ketama(ring)) {
            dougong_ring__ketama_place(member, count, points);
        } else {
            for (uint32_t i = 0; i < count; i++) {
                points[i].position = (uint32_t)(score_bits(i, member->hash) >> 32);
            }
        }
        for (uint32_t i = 0; i < count; i++) {
            points[i].member_index = index;
        }
        points += count;
    }
}

/* A counting sort by arc, which is stable and leaves the start of each arc behind. */
static void sort_by_arc(struct circle *circle, const struct point *placed, uint32_t arc_count)
{
    for (uint32_t i = 0; i < circle->point_count; i++) {
        circle->arc_starts[placed[i].position >> circle->arc_shift]++;
    }
    for (uint32_t arc = 1; arc < arc_count; arc++) {
        circle->arc_starts[arc] += circle->arc_starts[arc - 1];
    }
    for (uint32_t i = circle->point_count; i-- > 0;) {
        circle->points[--circle->arc_starts[placed[i].position >> circle->arc_shift]] = placed[i];
    }
}

/* An insertion sort, which is stable too. It takes linear time because an arc has few points. */
static void sort_within_arcs(struct circle *circle)
{
    struct point *points = circle->points;
    for (uint32_t i = 1; i < circle->point_count; i++) {
        struct point point = points[i];
        uint32_t at = i;
        for (; at > 0 && points[at - 1].position > point.position; at--) {
            points[at] = points[at - 1];
        }
        points[at] = point;
    }
}

enum dougong_ring_status dougong_ring__circle_build(struct dougong_ring *ring)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < ring->count; i++) {
        count += point_count(ring, ring->by_label[i]);
        if (count > DOUGONG_RING_POINTS_MAX) {
            return DOUGONG_RING_TOO_MANY_POINTS;
        }
    }
    struct circle *circle = &ring->circle;
    circle->point_count = (uint32_t)count;
    circle->arc_shift = 31;
    uint32_t arc_count = 2;
    for (; arc_count < count; arc_count *= 2) {
        circle->arc_shift--;
    }
    circle->points = calloc(circle->point_count + 1, sizeof *circle->points);
    circle->arc_starts = calloc(arc_count, sizeof *circle->arc_starts);
    struct point *placed = calloc(circle->point_count + 1, sizeof *placed);
    if (!circle->points || !circle->arc_starts || !placed) {
        free(placed);
        return DOUGONG_RING_NO_MEMORY;
    }
    place_all(ring, placed);
    sort_by_arc(circle, placed, arc_count);
    free(placed);
    sort_within_arcs(circle);
    circle->points[count] = (struct point){UINT32_MAX, circle->points[0].member_index};
    return DOUGONG_RING_OK;
}

static uint32_t first_point(const struct circle *circle, uint32_t position)
{
    uint32_t at = circle->arc_starts[position >> circle->arc_shift];
    /* The first step needs no branch, which would often be mispredicted. */
    at += circle->points[at].position < position;
    while (circle->points[at].position < position) {
        at++;
    }
    return at;
}

/* Appends the member if it qualifies and is new; returns how many there are then. */
static size_t offer(const struct dougong_ring *ring,
                    const struct query *query,
                    struct member *member,
                    size_t found,
                    struct member **members)
{
    if (query->needs_room && !has_room(ring, member)) {
        return found;
    }
    for (size_t i = 0; i < found; i++) {
        if (members[i] == member) {
            return found;
        }
    }
    members[found] = member;
    return found + 1;
}

void dougong_ring__circle_rank(const struct dougong_ring *ring,
                               const struct query *query,
                               struct member **out_members)
{
    const struct circle *circle = &ring->circle;
    uint32_t position = is_ketama(ring)
                            ? dougong_ring__ketama_position(query->key, query->key_size)
                            : (uint32_t)(dougong_ring_hash(query->key, query->key_size) >> 32);
    uint32_t at = first_point(circle, position);
    size_t found = 0;
    for (uint32_t step = 0; step <= circle->point_count && found < query->count; step++) {
        struct member *member = ring->by_label[circle->points[at].member_index];
        found = offer(ring, query, member, found, out_members);
        at = at == circle->point_count ? 0 : at + 1;
    }
    /* Ketama gives no point to a node that is far lighter than the others. Such nodes come last. */
    for (uint32_t i = 0; i < ring->count && found < query->count; i++) {
        found = offer(ring, query, ring->by_label[i], found, out_members);
    }
}
