/*
 * The areas that a search covers. These use `sin` and `cos`, so only a
 * command with COMMAND_INEXACT may call them (COMMAND-4).
 */
#ifndef COMMAND_GEO_AREA_H
#define COMMAND_GEO_AREA_H

#include <stddef.h>

#include "command/geo/geohash.h"

/* A search reads the cell of its center and the eight around it. */
#define GEO_AREA_RANGES_MAX 9u
/* This is the work of decoding a score and calling geo_area_contains. */
#define GEO_AREA_WORK 200u

struct geo_area {
    struct geo_point center;
    bool is_box;
    /* These reach from the center to the edge, in units. For a circle both are the radius. */
    double half_width;
    double half_height;
    double unit; /* in meters */
};

/* Returns true if the point is inside, and then gives its distance from the center. */
bool geo_area_contains(const struct geo_area *area, struct geo_point point, double *out_distance);
/*
 * Finds the scores that a search must read, as ranges that do not overlap, and returns their
 * number. Cells and their order are those of Redis, because an unsorted reply shows both.
 */
size_t geo_area_ranges(const struct geo_area *area,
                       struct geohash_range out_ranges[GEO_AREA_RANGES_MAX]);

#endif
