/* The order of operations matters here: STOREDIST shows every bit of a distance. */
#include "model/data/geo_point.h"

#include <math.h>

#define RADIANS_PER_DEGREE (M_PI / 180.0)

double geo_radians(double degrees)
{
    return degrees * RADIANS_PER_DEGREE;
}

double geo_meridian_distance(struct geo_point a, struct geo_point b)
{
    return GEO_EARTH_RADIUS * fabs(geo_radians(b.latitude) - geo_radians(a.latitude));
}

double geo_distance(struct geo_point a, struct geo_point b)
{
    double across = sin((geo_radians(b.longitude) - geo_radians(a.longitude)) / 2);
    if (across == 0) {
        return geo_meridian_distance(a, b);
    }
    double along = sin((geo_radians(b.latitude) - geo_radians(a.latitude)) / 2);
    double haversine = along * along + cos(geo_radians(a.latitude)) * cos(geo_radians(b.latitude)) *
                                           across * across;
    /* Between opposite points rounding may exceed 1, and a score must never be NaN. */
    return 2 * GEO_EARTH_RADIUS * asin(sqrt(haversine < 1 ? haversine : 1));
}

double geo_degrees_of(double meters)
{
    return meters / GEO_EARTH_RADIUS / RADIANS_PER_DEGREE;
}

double geo_meters_of(struct bytes unit)
{
    static const struct {
        const char *name;
        double meters;
    } units[] = {{"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}};
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (bytes_equal_nocase(unit, units[i].name)) {
            return units[i].meters;
        }
    }
    return 0;
}
