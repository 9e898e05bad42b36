#include "command/geo/geohash.h"

#define LONGITUDE_MAX 180.0
#define LATITUDE_MAX 85.05112878 /* The Mercator projection is a square up to here. */
#define POLE_LATITUDE 90.0

#define HASH_BITS (2u * GEOHASH_DEPTH_MAX)
#define LETTER_BITS 5u
#define TOP_BIT (UINT64_C(1) << 63)

/* ---- bits ------------------------------------------------------------------------------------ */

/* Mask i has runs of 2^i ones and as many zeros. */
static const uint64_t masks[] = {
    UINT64_C(0x5555555555555555),
    UINT64_C(0x3333333333333333),
    UINT64_C(0x0f0f0f0f0f0f0f0f),
    UINT64_C(0x00ff00ff00ff00ff),
    UINT64_C(0x0000ffff0000ffff),
    UINT64_C(0x00000000ffffffff),
};
#define ROUNDS (sizeof masks / sizeof masks[0] - 1)

/* Moves bit i to bit 2i. */
static uint64_t spread(uint32_t index)
{
    uint64_t bits = index;
    for (unsigned i = ROUNDS; i-- > 0;) {
        bits = (bits | bits << (1u << i)) & masks[i];
    }
    return bits;
}

/* Moves bit 2i to bit i, and drops the odd ones. */
static uint32_t squeeze(uint64_t bits)
{
    bits &= masks[0];
    for (unsigned i = 0; i < ROUNDS; i++) {
        bits = (bits | bits >> (1u << i)) & masks[i + 1];
    }
    return (uint32_t)bits;
}

static uint64_t hash_of(struct geohash_cell cell)
{
    return spread(cell.column) << 1 | spread(cell.row);
}

/* ZADD can store any score. Where C leaves the conversion undefined, this is that of x86-64. */
static uint64_t hash_of_score(double score)
{
    if (score < 0) {
        return score > -(double)TOP_BIT ? (uint64_t)(int64_t)score : TOP_BIT;
    }
    return score < 2 * (double)TOP_BIT ? (uint64_t)score : 0;
}

/* ---- one axis, which runs from -max to max --------------------------------------------------- */

static uint32_t index_at(double degrees, double max, unsigned depth)
{
    return (uint32_t)((degrees + max) / (2 * max) * (double)(1u << depth));
}

static double edge_of(double index, double max, unsigned depth)
{
    return index / (double)(1u << depth) * (2 * max) - max;
}

static double middle_of(uint32_t index, double max)
{
    double low = edge_of(index, max, GEOHASH_DEPTH_MAX);
    double high = edge_of(index + 1.0, max, GEOHASH_DEPTH_MAX);
    double middle = (low + high) / 2;
    return middle < max ? middle : max;
}

static uint32_t moved(uint32_t index, int by, unsigned depth)
{
    return by == 0 ? index : (index + (uint32_t)by) & ((1u << depth) - 1);
}

/* ---- cells ----------------------------------------------------------------------------------- */

bool geohash_covers(struct geo_point point)
{
    return point.longitude >= -LONGITUDE_MAX && point.longitude <= LONGITUDE_MAX &&
           point.latitude >= -LATITUDE_MAX && point.latitude <= LATITUDE_MAX;
}

struct geohash_cell geohash_cell_at(struct geo_point point, unsigned depth)
{
    return (struct geohash_cell){
        .column = index_at(point.longitude, LONGITUDE_MAX, depth),
        .row = index_at(point.latitude, LATITUDE_MAX, depth),
        .depth = depth,
    };
}

struct geohash_cell geohash_neighbor(struct geohash_cell cell, int east, int north)
{
    cell.column = moved(cell.column, east, cell.depth);
    cell.row = moved(cell.row, north, cell.depth);
    return cell;
}

struct geo_bounds geohash_bounds(struct geohash_cell cell)
{
    return (struct geo_bounds){
        .west = edge_of(cell.column, LONGITUDE_MAX, cell.depth),
        .east = edge_of(cell.column + 1.0, LONGITUDE_MAX, cell.depth),
        .south = edge_of(cell.row, LATITUDE_MAX, cell.depth),
        .north = edge_of(cell.row + 1.0, LATITUDE_MAX, cell.depth),
    };
}

struct geohash_range geohash_range(struct geohash_cell cell)
{
    unsigned finer_bits = HASH_BITS - 2 * cell.depth;
    return (struct geohash_range){
        .low = (double)(hash_of(cell) << finer_bits),
        .high = (double)((hash_of(cell) + 1) << finer_bits),
    };
}

/* ---- points ---------------------------------------------------------------------------------- */

double geohash_score(struct geo_point point)
{
    return (double)hash_of(geohash_cell_at(point, GEOHASH_DEPTH_MAX));
}

struct geo_point geohash_point(double score)
{
    uint64_t hash = hash_of_score(score);
    return (struct geo_point){
        .longitude = middle_of(squeeze(hash >> 1), LONGITUDE_MAX),
        .latitude = middle_of(squeeze(hash), LATITUDE_MAX),
    };
}

void geohash_text(struct geo_point point, char out_text[GEOHASH_TEXT_BYTES])
{
    static const char letters[] = "0123456789bcdefghjkmnpqrstuvwxyz";
    struct geohash_cell cell = geohash_cell_at(point, GEOHASH_DEPTH_MAX);
    cell.row = index_at(point.latitude, POLE_LATITUDE, GEOHASH_DEPTH_MAX);
    uint64_t hash = hash_of(cell);
    for (unsigned i = 0; i < HASH_BITS / LETTER_BITS; i++) {
        out_text[i] = letters[(hash >> (HASH_BITS - (i + 1) * LETTER_BITS)) % (1u << LETTER_BITS)];
    }
    out_text[GEOHASH_TEXT_BYTES - 1] = letters[0]; /* Redis drops the two bits that are left. */
}
