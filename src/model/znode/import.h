/*
 * An import fills an unused tree, in which no session begins meanwhile (ZK-17), or a stage in a
 * tree that is in use (ZK-21). Only their first and last steps differ. A step is the last argument
 * of DOUGONG ZNODES. That is logged, so this is a format on disk. Each may be repeated.
 */
#ifndef ZNODE_IMPORT_H
#define ZNODE_IMPORT_H

#include "model/znode/znode.h"

#define ZNODE_STEP_BYTES_MAX LIMIT_VALUE_BYTES
#define ZNODE_IMPORT_IS_OVER "ERR somebody has given this import up, or has begun another"
#define ZNODE_IMPORT_CANNOT_STORE "ERR a znode cannot be stored"
#define ZNODE_IMPORT_MISCOUNTS "ERR the cluster has another number of znodes than the source"
#define ZNODE_STEP_IS_MALFORMED "ERR the step of the import is malformed"
/* This reply asks for the same step again, because it has more znodes to drop. */
#define ZNODE_STEP_HAS_MORE "MORE"

/* These numbers are stored, so only append to them. */
enum znode_step_kind {
    ZNODE_STEP_BEGIN = 1, /* closes the tree, and drops what another run has left */
    ZNODE_STEP_LOAD = 2,
    ZNODE_STEP_COMPARE = 3,
    ZNODE_STEP_OPEN = 4,
    ZNODE_STEP_ABORT = 5, /* gives any run up */
    ZNODE_STEP_FLUSH = 6, /* works like BEGIN, but also drops the znodes of clients */
    /* From LEVEL_SUBTREES, these are BEGIN, FLUSH and OPEN for a subtree. */
    ZNODE_STEP_STAGE = 7,
    ZNODE_STEP_REPLACE = 8,
    ZNODE_STEP_GRAFT = 9, /* Its multi has the ancestors, and then the top. */
    ZNODE_STEP_END
};

struct znode_step {
    enum znode_step_kind kind;
    uint64_t run;       /* tells the runs of the tool apart, and is not 0 */
    uint64_t nodes;     /* OPEN and GRAFT: so many there must be */
    uint64_t zxid;      /* OPEN and GRAFT: the source's last */
    struct bytes multi; /* LOAD, COMPARE and GRAFT: a request whose parts are all ZK_LOAD */
    struct bytes top;   /* only STAGE and REPLACE */
    unsigned level;     /* Decoding sets this to the level that the step needs. */
};

void znode_step_append(struct buf *out, const struct znode_step *step);
MUST_CHECK bool znode_step_decode(struct bytes bytes, struct znode_step *out_step);
/* Returns the list of the multi, for znode_request_next. */
struct decoder znode_step_parts(const struct znode_step *step);
/* Looks only at the kind of an encoded step. */
bool znode_step_is(struct bytes bytes, enum znode_step_kind kind);

/*
 * Runs a step like the operations of znode.h, but its reply is in RESP: an error, the first path
 * that COMPARE finds to differ, 0 for an ABORT without an import, ZNODE_STEP_HAS_MORE, or OK.
 */
MUST_CHECK bool znode_import(struct znode_call *call,
                             const struct znode_step *step,
                             bool has_sessions,
                             struct buf *out_reply);

#endif
