/* Changes of keys travel as records in a bounded buffer (docs/internals/protocol.md). */
#ifndef NOTIFY_CHANGES_H
#define NOTIFY_CHANGES_H

#include "messaging/notify/event.h"

/* A record takes this many bytes besides its key. */
#define CHANGE_HEADER_BYTES 22u

struct key_change {
    enum event event;
    uint8_t database;
    uint64_t index;  /* of the entry that has made it take effect */
    uint64_t origin; /* change_origin of the request; 0 for an expiry */
    struct bytes key;
};

struct changes {
    struct buf records;
    bool has_gap; /* Changes are missing before these. */
};

void changes_init(struct changes *c);
void changes_deinit(struct changes *c);
void changes_clear(struct changes *c);
/* Replaces all records with a gap. */
void changes_lose(struct changes *c);
/* Where they would exceed LIMIT_CHANGES_BYTES, these two leave a gap instead. */
void changes_add(struct changes *c, const struct key_change *change);
void changes_add_records(struct changes *c, struct bytes records);
/* Adds all of a record but its key, which the caller appends. Returns false if there is no room. */
MUST_CHECK bool changes_begin(struct changes *c, const struct key_change *change);

/* Takes the next record, which borrows from the input. Returns false if there is no valid one. */
MUST_CHECK bool change_take(struct bytes *inout_rest, struct key_change *out_change);

/* Condenses the id of a write into a number by which its gateway recognizes the changes. */
uint64_t change_origin(uint32_t group, uint32_t node, uint32_t start_number, uint64_t sequence);

#endif
