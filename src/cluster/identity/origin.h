/*
 * These pure functions tell which of two clusters at the same addresses is an accident (MOVE-15).
 *
 * A founding is unattended if --auto-join has begun it without `dougong init`. Each founder then
 * takes a node id that holds a mark and the time. All members find those ids in the map, from the
 * moment in which the cluster forms, at any level, and after the founders are gone.
 */
#ifndef CLUSTER_IDENTITY_ORIGIN_H
#define CLUSTER_IDENTITY_ORIGIN_H

#include "planning/placement/map.h"

/* For so long after an unattended founding, any member of an older cluster can stop the new one. */
#define ORIGIN_PROBATION_MS 600000u

/* A member adds this to its hellos, behind the lineage note (docs/internals/protocol.md). */
struct origin_note {
    uint64_t founded_ms; /* Its cluster was founded at this time or before. */
    uint32_t callee;     /* origin_digest of the receiver's address; for a seed, of --cluster */
    bool is_serving;     /* It knows the leader of some group. */
    char peer[MAP_WORD_BYTES]; /* its own address */
};

#define ORIGIN_NOTE_BYTES_MAX (17u + MAP_WORD_BYTES)

/* Turns a random node id into that of an unattended founder. */
void origin_mark(uint8_t id[MAP_ID_BYTES], uint64_t wall_ms);
/* Returns the time of an unattended founding by the median of the founders' clocks, or else 0. */
uint64_t origin_unattended_ms(const struct map *map);
/*
 * A founder is *unbroken* during its first start. It has held its address since the founding, so
 * another cluster can have had that address only before. No wrong clock can falsify that.
 */
struct origin_meeting {
    uint64_t age_ms; /* of this cluster; in doubt too high */
    bool is_unbroken;
    bool is_caller_unbroken;
};
/* Returns true if the cluster with this map must stop serving, because that caller's was first. */
bool origin_gives_way(const struct map *map,
                      const struct origin_note *caller,
                      const struct origin_meeting *m);

/* Returns 0 for NULL and for an empty text. */
uint32_t origin_digest(const char *text);
/* Returns the size. */
uint32_t origin_note_encode(const struct origin_note *note, uint8_t out[ORIGIN_NOTE_BYTES_MAX]);
/* Returns false for an invalid note, and for none. Extra bytes are ignored. */
MUST_CHECK bool origin_note_decode(struct bytes bytes, struct origin_note *out_note);

#endif
