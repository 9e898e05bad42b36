/* Only the files of this folder include this header. */
#ifndef KEYSPACE_TIMESERIES_INTERNAL_H
#define KEYSPACE_TIMESERIES_INTERNAL_H

#include "model/keyspace/timeseries/rules.h"

/* The key of an item begins with one of these, which are stored. */
enum ts_tag {
    TS_TAG_LABELS = 'l',
    TS_TAG_QUEUE = 'q',       /* then the id of a rule, and the serial of a change */
    TS_TAG_DESTINATION = 'r', /* then the id of a rule */
    TS_TAG_SOURCE = 's',
    TS_TAG_CHUNK = 't', /* then its first time. Its field is the number of its samples. */
};

struct ts_key {
    uint8_t bytes[1 + 2 * sizeof(uint64_t)];
};

/* Takes as many of the numbers as the tag has. The result is valid as long as `room`. */
struct bytes ts_key(struct ts_key *room, enum ts_tag tag, uint64_t first, uint64_t second);
/* These read an item that must exist, and replace one or with NULL remove it. */
struct bytes ts_item(struct timeseries *s, enum ts_tag tag, uint64_t number);
void ts_set_item(struct timeseries *s, enum ts_tag tag, uint64_t number, const struct bytes *value);
/* Returns how many items precede the chunks. */
uint64_t ts_first_chunk(const struct timeseries *s);
/* Returns the number of samples. An unsound item has none, and fails the tree. */
size_t ts_decode_item(struct tree *t,
                      const struct item *item,
                      struct ts_sample out[TS_CHUNK_SAMPLES_MAX]);
/* Removes at most so many chunks that nothing needs. Returns true if more are left. */
bool ts_trim(struct timeseries *s, uint64_t most);
void ts_raise_floor(struct timeseries *s);
/* Works like ts_seal, but leaves the queues alone. */
void ts_seal_annex(struct timeseries *s);
/* These two each note one end of a rule. */
void ts_add_rule(struct timeseries *s,
                 uint64_t id,
                 const struct ts_bucketing *bucketing,
                 struct bytes destination);
void ts_set_source(struct timeseries *s, uint64_t id, struct bytes source);

/* These numbers are stored. */
enum ts_change_kind {
    TS_CHANGE_PUT,    /* `rest` has the bits of a value. */
    TS_CHANGE_REMOVE, /* `rest` is the last time. */
};

struct ts_change {
    enum ts_change_kind kind;
    uint64_t time;
    uint64_t rest;
};

/* queue.c: A failure of a queue sticks in its source. */
void ts_enqueue(struct timeseries *source, const struct ts_rule *rule, struct ts_change change);
void ts_queues_seal(struct timeseries *source);
void ts_queues_close(struct timeseries *source);

#endif
