/* A checkup is a map with the health reports that could be had. It is all that the checks see. */
#ifndef DOCTOR_CHECKUP_H
#define DOCTOR_CHECKUP_H

#include "planning/doctor/health.h"
#include "planning/placement/map.h"

struct checkup_node {
    struct health *health; /* NULL if there is no report */
    const char *problem;   /* why asking the node directly has failed, or NULL; borrowed */
    /* The verb has called its endpoints. One that was not called has neither of these. */
    const char *endpoint_problems[ENDPOINT_COUNT]; /* borrowed */
    bool is_endpoint_reached[ENDPOINT_COUNT];
    bool is_merged; /* The report is from another checkup, and so from another moment. */
};

/* It begins as zeros with a map. It borrows the map and the bytes of the reports. */
struct checkup {
    const struct map *map;
    uint32_t asker;   /* the node that has gathered the reports */
    uint32_t span_ms; /* All reports that are not merged were taken within this time. */
    uint32_t report_count;
    const char *guest;   /* what a named node has said that is no member yet, or NULL; borrowed */
    const char *address; /* at which the verb has reached the asker, or NULL; borrowed */
    struct checkup_node nodes[LIMIT_NODES + 1]; /* at [number] */
};

void checkup_deinit(struct checkup *c);
/* Ignores a report that is malformed, or the second of its node. Returns the new one, or NULL. */
struct health *checkup_add(struct checkup *c, struct bytes report);
/* Takes the reports that only the other checkup has, and its map if that is newer. */
void checkup_merge(struct checkup *c, const struct checkup *other);

/* Finds the address that clients are told. Returns false if the node has no such port. */
bool checkup_endpoint(const struct map *map,
                      uint32_t node,
                      enum endpoint kind,
                      char out_address[MAP_WORD_BYTES]);

/* This is the reply to DOUGONG HEALTH (docs/internals/protocol.md). */
void checkup_write(const struct checkup *c, struct buf *out);
/* Returns the checkup's map, which the caller destroys, or NULL if the bytes are malformed. */
struct map *checkup_read(struct bytes bytes, struct checkup *out);
/* This is the reply to DOUGONG HOLDS. */
void checkup_write_holds(const struct checkup *c, int resp, struct buf *reply);

#endif
