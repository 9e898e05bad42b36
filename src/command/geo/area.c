/* The order of operations matters here: STOREDIST shows every bit of a distance. */
#include "command/geo/area.h"

#include <math.h>

#define HALF_EQUATOR 20037726.37

/* Cells get narrow towards the poles, so a search takes a coarser grid beyond each of these. */
#define HIGH_LATITUDE 66.0
#define POLAR_LATITUDE 80.0

/* ---- distances ------------------------------------------------------------------------------- */

bool geo_area_contains(const struct geo_area *area, struct geo_point point, double *out_distance)
{
    struct geo_point abreast = {.longitude = area->center.longitude, .latitude = point.latitude};
    if (area->is_box &&
        (geo_meridian_distance(point, area->center) > area->half_height * area->unit ||
         geo_distance(point, abreast) > area->half_width * area->unit)) {
        return false;
    }
    *out_distance = geo_distance(area->center, point);
    return area->is_box || *out_distance <= area->half_width * area->unit;
}

/* ---- cells ----------------------------------------------------------------------------------- */

/* An area spans most degrees of longitude at the edge that is nearer to a pole. */
static struct geo_bounds bounds_of(const struct geo_area *area)
{
    struct geo_point c = area->center;
    double up = geo_degrees_of(area->half_height * area->unit);
    double edge = c.latitude < 0 ? c.latitude - up : c.latitude + up;
    double aside =
        area->half_width * area->unit / GEO_EARTH_RADIUS / cos(geo_radians(edge)) / geo_radians(1);
    return (struct geo_bounds){
        .west = c.longitude - aside,
        .east = c.longitude + aside,
        .south = c.latitude - up,
        .north = c.latitude + up,
    };
}

/* Estimates the finest grid whose cells are as wide as the area reaches from its center. */
static unsigned depth_for(const struct geo_area *area)
{
    double w = area->half_width;
    double h = area->half_height;
    double reach = (area->is_box ? sqrt(w * w + h * h) : w) * area->unit;
    double latitude = fabs(area->center.latitude);
    int depth = -1 - (latitude > HIGH_LATITUDE) - (latitude > POLAR_LATITUDE);
    for (; reach < HALF_EQUATOR && depth < (int)GEOHASH_DEPTH_MAX; depth++) {
        reach *= 2;
    }
    return depth > 1 ? (unsigned)depth : 1;
}

static bool neighbors_fall_short(struct geohash_cell cell, const struct geo_bounds *wanted)
{
    struct geo_bounds above = geohash_bounds(geohash_neighbor(cell, 1, 1));
    struct geo_bounds below = geohash_bounds(geohash_neighbor(cell, -1, -1));
    return above.north < wanted->north || above.east < wanted->east ||
           below.south > wanted->south || below.west > wanted->west;
}

/* Returns true if the area ends within the cell on the side of this neighbor. */
static bool ends_before(struct geohash_cell cell,
                        const struct geo_bounds *wanted,
                        int east,
                        int north)
{
    struct geo_bounds own = geohash_bounds(cell);
    return (north > 0 && own.north > wanted->north) || (north < 0 && own.south < wanted->south) ||
           (east > 0 && own.east > wanted->east) || (east < 0 && own.west < wanted->west);
}

size_t geo_area_ranges(const struct geo_area *area,
                       struct geohash_range out_ranges[GEO_AREA_RANGES_MAX])
{
    static const struct {
        int east;
        int north;
    } ways[GEO_AREA_RANGES_MAX] =
        {{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
    struct geo_bounds wanted = bounds_of(area);
    struct geohash_cell cell = geohash_cell_at(area->center, depth_for(area));
    if (cell.depth > 1 && neighbors_fall_short(cell, &wanted)) {
        cell = geohash_cell_at(area->center, cell.depth - 1);
    }
    size_t count = 0;
    for (size_t i = 0; i < GEO_AREA_RANGES_MAX; i++) {
        struct geohash_range range =
            geohash_range(geohash_neighbor(cell, ways[i].east, ways[i].north));
        /* In a grid of two by two, opposite ways lead to the same cell. */
        bool is_needless = cell.depth > 1 ? ends_before(cell, &wanted, ways[i].east, ways[i].north)
                                          : count > 0 && out_ranges[count - 1].low == range.low;
        if (!is_needless) {
            out_ranges[count++] = range;
        }
    }
    return count;
}
