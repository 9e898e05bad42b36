/*
 * An import fills an unused tree in steps, during which no session begins (ZK-17). A step is the
 * last argument of DOUGONG ZNODES. That is logged, so this is a format on disk. Each may be
 * repeated.
 */
#ifndef ZNODE_IMPORT_H
#define ZNODE_IMPORT_H

#include "znode/znode.h"

#define ZNODE_STEP_BYTES_MAX (2u * MIB)
#define ZNODE_IMPORT_IS_OVER "ERR somebody has given this import up, or has begun another"

/* These numbers are stored, so only append to them. */
enum znode_step_kind {
    ZNODE_STEP_BEGIN = 1, /* closes the tree, and drops what another run has left */
    ZNODE_STEP_LOAD = 2,
    ZNODE_STEP_COMPARE = 3,
    ZNODE_STEP_OPEN = 4,
    ZNODE_STEP_ABORT = 5, /* gives any run up */
    ZNODE_STEP_FLUSH = 6, /* works like BEGIN, but also drops the znodes of clients */
    ZNODE_STEP_END
};

struct znode_step {
    enum znode_step_kind kind;
    uint64_t run;       /* tells the runs of the tool apart, and is not 0 */
    uint64_t nodes;     /* OPEN: so many the tree must have */
    uint64_t zxid;      /* OPEN: the source's last */
    struct bytes multi; /* LOAD and COMPARE: a request whose parts are all ZK_LOAD */
};

void znode_step_append(struct buf *out, const struct znode_step *step);
MUST_CHECK bool znode_step_decode(struct bytes bytes, struct znode_step *out_step);
/* Looks only at the kind of an encoded step. */
bool znode_step_is(struct bytes bytes, enum znode_step_kind kind);

/*
 * Runs a step like the operations of znode.h, but its reply is in RESP: an error, the first path
 * that COMPARE finds to differ, 0 for an ABORT without an import, or OK.
 */
MUST_CHECK bool znode_import(struct znode_call *call,
                             const struct znode_step *step,
                             bool has_sessions,
                             struct buf *out_reply);

#endif
