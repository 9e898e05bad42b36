/* This is all that a client carries from one read to the next, and its form as a text. */
#ifndef GATEWAY_CHANGES_POSITION_H
#define GATEWAY_CHANGES_POSITION_H

#include "model/format/history_message.h"

/* These checksums say under which rights a position was given out (FEED-9). */
struct feed_scope {
    uint32_t keys;     /* of the readable keys */
    uint32_t prefixed; /* of those with the read's PREFIX */
    uint32_t taker;    /* of the name of the user who has sent CHANGES.POSITION; 0 after a read */
};

struct feed_position {
    struct history_position at;
    struct history_position target; /* a cut that lies ahead (FEED-4), or without groups */
    bool is_whole;                  /* The reply that brought this position has said so. */
    bool has_scope;                 /* Builds without LEVEL_FEED_SCOPES could not read one. */
    struct feed_scope scope;
};

void feed_position_append(struct buf *out, const struct feed_position *p);
/* The caller frees the position, also after a failure. */
MUST_CHECK bool feed_position_read(struct bytes text, struct feed_position *out);
void feed_position_deinit(struct feed_position *p);

#endif
