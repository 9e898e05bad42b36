/* How the geo commands read and write points and distances. */
#ifndef COMMAND_GEO_GEO_H
#define COMMAND_GEO_GEO_H

#include "command/geo/geohash.h"
#include "command/types/collection.h"

/* This is room for an error that quotes two doubles with all their digits. */
struct geo_error {
    char text[768];
};

/* Parses a longitude and a latitude. Returns an error text, which may lie in `room`, or NULL. */
const char *geo_read_point(const struct bytes words[2],
                           struct geo_error *room,
                           struct geo_point *out_point);
/* Parses the name of a unit. Returns an error text, or NULL. */
const char *geo_read_unit(struct bytes word, double *out_meters);

/* These add to the reply like collection_write. */
void geo_write_point(struct collection *c, struct geo_point point);
void geo_write_distance(struct collection *c, double distance);

#endif
