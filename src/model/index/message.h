/* A gateway sends each group an order, and gets an answer (docs/internals/protocol.md). */
#ifndef INDEX_MESSAGE_H
#define INDEX_MESSAGE_H

#include "base/codec.h"
#include "base/status.h"
#include "model/data/slot.h"

#define SEARCH_NO_CONTENT UINT32_MAX

struct search_order {
    uint64_t id;        /* of the index */
    uint32_t bytes_max; /* of the answer */
    uint32_t work_ms;   /* A worker may spend so long on it. */
    /* Only so many hits get their contents, from this rank and key on. */
    uint32_t contents_max;
    struct bytes contents_from;
    struct bytes args; /* from the query on, as search_args_append writes them; none for FT.INFO */
};

/* These numbers are sent, so only append to them. */
enum search_state {
    SEARCH_READY,
    SEARCH_BUSY,     /* A transaction or a delta has to end first. */
    SEARCH_BUILDING, /* The index lacks some keys. */
    SEARCH_UNKNOWN,  /* The node has not heard of the index, or has dropped it. */
    SEARCH_STATE_COUNT,
};

struct search_answer {
    enum search_state state;
    struct slot_range range; /* of the group */
    uint16_t built_slots;    /* So many of those are in the index. */
    uint64_t total;          /* matches, or documents for FT.INFO */
    uint64_t failed;         /* documents that do not fit the schema, for FT.INFO */
    struct bytes hits;       /* by rank; read with search_hit_take */
};

/* query/request.h says what ranks, orders and contents are. */
struct search_hit {
    struct bytes rank;
    struct bytes order; /* is empty unless the request sorts twice */
    struct bytes key;
    uint32_t pairs; /* or SEARCH_NO_CONTENT */
    struct bytes content;
};

void search_order_append(struct buf *out, const struct search_order *order);
/* The hits may be appended afterwards. */
void search_answer_append(struct buf *out, const struct search_answer *answer);
void search_hit_append(struct buf *out, const struct search_hit *hit);

/* These take any bytes, from which the results borrow. */
MUST_CHECK bool search_order_read(struct bytes bytes, struct search_order *out);
MUST_CHECK bool search_answer_read(struct bytes bytes, struct search_answer *out);
MUST_CHECK bool search_hit_take(struct bytes *inout_hits, struct search_hit *out);

#endif
