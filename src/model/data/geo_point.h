/*
 * Points on the earth, and their distances. Those use `sin` and `cos`, so nothing that replicas
 * must agree on may depend on them (COMMAND-4).
 */
#ifndef DATA_GEO_POINT_H
#define DATA_GEO_POINT_H

#include "base/bytes.h"

#define GEO_EARTH_RADIUS 6372797.560856

/* Both are in degrees. */
struct geo_point {
    double longitude;
    double latitude;
};

static inline bool geo_is_on_earth(struct geo_point p)
{
    return p.longitude >= -180 && p.longitude <= 180 && p.latitude >= -90 && p.latitude <= 90;
}

double geo_radians(double degrees);
/* Distances are in meters, on a sphere. */
double geo_distance(struct geo_point a, struct geo_point b);
/* Returns the distance between their latitudes. */
double geo_meridian_distance(struct geo_point a, struct geo_point b);
/* Returns how many degrees of latitude a distance spans. */
double geo_degrees_of(double meters);
/* Returns the length of m, km, ft or mi, and 0 for any other word. */
double geo_meters_of(struct bytes unit);

#endif
