/* Makes up requests for ZooKeeper's tree. It looks at the model, so that most of them succeed. */
#ifndef SIM_CLIENTS_ZNODES_REQUESTS_H
#define SIM_CLIENTS_ZNODES_REQUESTS_H

#include "base/prng.h"
#include "sim/checkers/znodes/tree.h"

#define ZK_AUTHOR_USER "sim"
#define ZK_AUTHOR_PASSWORD "secret"

struct zk_author {
    struct prng prng;
    const struct model_tree *tree;
    bool has_pages;      /* Some names and data are so long that rows get pages. */
    unsigned large_left; /* So often it may still write more than the default limit allows. */
};

/* These append a request from its opcode on. */
void zk_author_request(struct zk_author *a, struct buf *out);
void zk_author_read(struct zk_author *a, struct buf *out);
/* Unlike most writes, this one nearly always succeeds. */
void zk_author_change(struct zk_author *a, struct buf *out);
void zk_author_watch_all(struct buf *out);
void zk_author_login(struct buf *out);

#endif
