/* A gateway reads a group's history with HISTORYREAD, whose argument and reply are these. */
#ifndef FORMAT_HISTORY_MESSAGE_H
#define FORMAT_HISTORY_MESSAGE_H

#include "model/data/history.h"

/* One read passes about so many bytes of the history at most, whether they match or not. */
#define HISTORY_READ_BYTES (256u * KIB)

struct history_request {
    struct history_point from; /* All zeros asks for the end. */
    uint64_t until;            /* If not 0, the read ends at this offset. */
    struct bytes prefix;       /* of the keys that match */
    uint32_t count;            /* The reply has at most so many records. */
    uint16_t databases;        /* a bit for each database of clients that matches */
    bool awaits_votes;         /* It waits for the votes that are open when it arrives (READ-4). */
};

void history_request_append(struct buf *out, const struct history_request *request);
/* The request borrows from the bytes. */
MUST_CHECK bool history_request_read(struct bytes bytes, struct history_request *out);

enum history_result {
    HISTORY_IS_READ,
    HISTORY_IS_OFF,
    HISTORY_IS_TRIMMED, /* The point is too old, or from before the history was last turned on. */
    HISTORY_IS_FOREIGN, /* It is of another cluster or another past. */
};

struct history_reply {
    enum history_result result;
    struct slot_range slots;   /* of the group, now */
    struct history_point next; /* behind all that was passed */
    /* These are the splits, and the matching flushes and changes of keys. */
    struct bytes items;
    bool is_end;    /* `next` is the end of the history, or at or behind `until`. */
    bool has_votes; /* A transaction that writes is prepared here, or committed in part. */
};

void history_reply_append(struct buf *out, const struct history_reply *reply);
/* It checks the items too. The reply borrows from the bytes. */
MUST_CHECK bool history_reply_read(struct bytes bytes, struct history_reply *out);

struct history_item {
    struct history_record record;
    struct history_point next; /* behind the record */
};

void history_item_append(struct buf *out, const struct history_item *item);
/* Takes the first of the items. Returns false if there is none, or if it is invalid. */
MUST_CHECK bool history_item_take(struct bytes *inout_items, struct history_item *out);

/* A position has a point of each group that its reader knows. All zeros is one without groups. */
struct history_position {
    uint32_t last;                /* the highest of these groups */
    struct history_point *points; /* by group, and all zeros for the others */
};

/* Returns all zeros for a group that the position lacks. */
struct history_point history_position_get(const struct history_position *p, uint32_t group);
void history_position_set(struct history_position *p, uint32_t group, struct history_point point);
void history_position_append(struct buf *out, const struct history_position *p);
/* Fails also if the bytes are cut off or changed. In either case the caller frees the position. */
MUST_CHECK bool history_position_read(struct bytes bytes, struct history_position *out);
void history_position_deinit(struct history_position *p);

#endif
