/*
 * A geohash names a cell of a grid over the earth by interleaving the bits of its column and row.
 * The hash in the finest grid is the score of a point in a sorted set. Any coarser cell then holds
 * one range of scores.
 *
 * Replicas run this code, so it uses only arithmetic whose results IEEE 754 fixes.
 */
#ifndef COMMAND_GEO_GEOHASH_H
#define COMMAND_GEO_GEOHASH_H

#include "model/data/geo_point.h"

#define GEOHASH_DEPTH_MAX 26u
#define GEOHASH_TEXT_BYTES 11u

/*
 * A grid has 2^depth columns and as many rows. As in Redis, its eastern and northern edges belong
 * to one further column and row.
 */
struct geohash_cell {
    uint32_t column;
    uint32_t row;
    unsigned depth;
};

struct geo_bounds {
    double west;
    double east;
    double south;
    double north;
};

/* These are the scores with low <= score < high. */
struct geohash_range {
    double low;
    double high;
};

/* Returns false for a point outside the grid, which ends about five degrees from the poles. */
bool geohash_covers(struct geo_point point);
/* The grid must cover the point, here and in geohash_score. */
struct geohash_cell geohash_cell_at(struct geo_point point, unsigned depth);
/* Returns the cell that is -1, 0 or 1 columns and rows away. Both directions wrap around. */
struct geohash_cell geohash_neighbor(struct geohash_cell cell, int east, int north);
struct geo_bounds geohash_bounds(struct geohash_cell cell);
struct geohash_range geohash_range(struct geohash_cell cell);

double geohash_score(struct geo_point point);
/* Returns the middle of a score's cell. Any score gives a point that the grid covers. */
struct geo_point geohash_point(double score);
/* Writes the standard geohash, whose grid reaches the poles. The text has no terminator. */
void geohash_text(struct geo_point point, char out_text[GEOHASH_TEXT_BYTES]);

#endif
