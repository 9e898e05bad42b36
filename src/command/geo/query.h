/* The arguments of a geo search, in the forms of GEOSEARCH, GEORADIUS and GEORADIUSBYMEMBER. */
#ifndef COMMAND_GEO_QUERY_H
#define COMMAND_GEO_QUERY_H

#include "command/geo/area.h"
#include "command/geo/geo.h"

/* The options of GEORADIUS and GEORADIUSBYMEMBER begin at these arguments. */
#define GEO_RADIUS_OPTIONS_AT 6
#define GEO_BY_MEMBER_OPTIONS_AT 5

enum geo_option {
    GEO_WITH_DISTANCE = 1u << 0,
    GEO_WITH_HASH = 1u << 1,
    GEO_WITH_POINT = 1u << 2,
    GEO_WITH = GEO_WITH_DISTANCE | GEO_WITH_HASH | GEO_WITH_POINT,
    GEO_ASCENDING = 1u << 3,
    GEO_DESCENDING = 1u << 4,
    GEO_COUNT = 1u << 5,
    GEO_ANY = 1u << 6,
    GEO_FROM_MEMBER = 1u << 7,
    GEO_FROM_POINT = 1u << 8,
    GEO_BY_RADIUS = 1u << 9,
    GEO_BY_BOX = 1u << 10,
    GEO_HASHES_TO_KEY = 1u << 11,    /* STORE key */
    GEO_DISTANCES_TO_KEY = 1u << 12, /* STOREDIST key */
    GEO_DISTANCES = 1u << 13,        /* STOREDIST of GEOSEARCHSTORE */
};

struct geo_query {
    struct geo_area area; /* means nothing if the source is absent */
    unsigned options;     /* those in effect */
    uint64_t most;        /* UINT64_MAX without COUNT */
    size_t store_at;      /* position of the destination among the arguments, or 0 */
    struct geo_error error;
};

/*
 * Reads the arguments of the call that has opened `source`, where it looks up a member as the
 * center. Returns the first error text in the order of Redis, or NULL. Neither means anything if
 * the source has failed.
 */
const char *geo_query_read(struct collection *source, struct geo_query *out_query);

/* These are `stored_at` for the table. They agree with every query that is read without error. */
size_t geo_query_radius_stored_at(const struct bytes *args, size_t arg_count);
size_t geo_query_by_member_stored_at(const struct bytes *args, size_t arg_count);

#endif
