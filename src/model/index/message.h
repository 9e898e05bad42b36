/* A gateway sends each group an order, and gets an answer (docs/internals/protocol.md). */
#ifndef INDEX_MESSAGE_H
#define INDEX_MESSAGE_H

#include "base/codec.h"
#include "base/env/env.h"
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
    /* These two are empty outside a transaction. */
    struct bytes locks;   /* a sized struct txn_look for each group, from group 1 on */
    struct bytes skipped; /* the keys of struct search_pending */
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

/* A transaction tells the routine of its search what it has changed. This stays on the gateway. */
struct search_pending {
    uint64_t id;       /* of the index, or SEARCH_WANTS_DEFINITION */
    struct bytes keys; /* all changed ones that the index covers, each sized */
    uint64_t total;    /* So many of them match. */
    struct bytes hits; /* as in an answer */
};

/* The routine then replies with the definition of the index. No index has this id. */
#define SEARCH_WANTS_DEFINITION 0u

/* Returns how many bytes the hits of a search may have. */
uint32_t search_answer_bytes_max(const struct env *env);

void search_order_append(struct buf *out, const struct search_order *order);
/* The hits may be appended afterwards. */
void search_answer_append(struct buf *out, const struct search_answer *answer);
void search_pending_append(struct buf *out, const struct search_pending *pending);
void search_hit_append(struct buf *out, const struct search_hit *hit);

/* These take any bytes, from which the results borrow. */
MUST_CHECK bool search_order_read(struct bytes bytes, struct search_order *out);
MUST_CHECK bool search_answer_read(struct bytes bytes, struct search_answer *out);
struct search_pending search_pending_of(struct bytes bytes);
MUST_CHECK bool search_hit_take(struct bytes *inout_hits, struct search_hit *out);

#endif
