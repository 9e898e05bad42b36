/* A call is one command on the keys that clients wait for. This file turns it into words. */
#ifndef SIM_CLIENTS_BLOCKING_CALLS_H
#define SIM_CLIENTS_BLOCKING_CALLS_H

#include "sim/clients/client.h"

#define QUEUE_OP_KEYS_MAX 3u
#define QUEUE_OP_NAME_BYTES 24u
/* Keys are numbers. All moves lead to this list, and none leads out of it. */
#define KEY_MOVED 0u
/* Keys whose numbers differ by this have the same type. */
#define KEY_STRIDE 3u

enum verb {
    VERB_BLOCKING_POP,  /* BLPOP, BRPOP, BZPOPMIN or BZPOPMAX */
    VERB_BLOCKING_MPOP, /* BLMPOP or BZMPOP */
    VERB_BLMOVE,
    VERB_BRPOPLPUSH,
    VERB_POP,
    VERB_PUSH,
    VERB_READ,
};

struct queue_op {
    enum verb verb;
    uint32_t keys[QUEUE_OP_KEYS_MAX]; /* all of one type */
    unsigned key_count;
    uint32_t count; /* the elements that it pushes, or pops at most */
    uint32_t timeout_ms;
    bool is_left;
    bool is_script; /* only for VERB_PUSH */
    /* These are set once it is sent. */
    uint32_t number;
    uint32_t first_element; /* A push has consecutive ones. */
    const struct sim_conn *conn;
    uint64_t sent_us;
    /* These are set when it ends. */
    uint64_t ended_us;
    enum fate fate;
    bool is_answered;
    uint32_t given; /* the number of elements in the reply */
};

static inline bool key_is_sorted_set(uint32_t key)
{
    return key % KEY_STRIDE == KEY_STRIDE - 1;
}

static inline bool queue_op_is_blocking(const struct queue_op *c)
{
    return c->verb < VERB_POP;
}

static inline bool queue_op_is_pop(const struct queue_op *c)
{
    return c->verb <= VERB_POP;
}

static inline bool queue_op_is_move(const struct queue_op *c)
{
    return c->verb == VERB_BLMOVE || c->verb == VERB_BRPOPLPUSH;
}

/* The text is borrowed from out_name. */
struct bytes queue_op_key_name(uint32_t key, char out_name[QUEUE_OP_NAME_BYTES]);
uint32_t key_group(uint32_t key, const struct slot_table *slots);
bool queue_op_has_key(const struct queue_op *c, uint32_t key);
/* Picks any blocking pop that fits the key, without a timeout. */
struct queue_op queue_op_pick_blocking(struct prng *p, uint32_t key);
void queue_op_print(const struct queue_op *c, struct buf *out);

/* A haul is what a reply holds. The caller provides the buffer. */
struct haul {
    uint32_t key;
    struct buf elements; /* uint32_t */
};

/* Returns false if the call cannot have this reply, which is complete and not an error. */
bool queue_op_read_reply(const struct queue_op *c, struct bytes reply, struct haul *out_haul);

#endif
