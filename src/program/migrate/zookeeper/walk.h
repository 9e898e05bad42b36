/* A walker is a client of a ZooKeeper that reads a subtree, and survives lost connections. */
#ifndef MIGRATE_ZOOKEEPER_WALK_H
#define MIGRATE_ZOOKEEPER_WALK_H

#include "base/protocol/jute.h"
#include "program/client/retry.h"
#include "security/acl/digest_md5.h"

/* For so long a failure of either side may last. */
#define WALK_PATIENCE_MS 60000u
/* This limits a reply, and so a list of children. */
#define WALK_PACKET_BYTES_MAX (256u * MIB)

/* This is the port to the ZooKeeper. Its calls block, and leave their errors in the link. */
struct walk_source {
    /* Ends the connection, if there is one, and opens one to the next server. IO may pass. */
    enum status (*connect)(struct walk_source *s);
    /* Queues bytes until the next read. */
    void (*send)(struct walk_source *s, struct bytes bytes);
    /* Lends exactly so many bytes until the next read. */
    enum status (*read)(struct walk_source *s, size_t size, struct bytes *out_bytes);
    struct digest_md5_client *sasl; /* If not NULL, this logs in. Its nonce is random. */
    struct bytes login;             /* user:password for a digest, or nothing */
    uint32_t servers;
    struct bytes top; /* the path of what is to be copied */
};

/* Its bytes are borrowed for the call. After an error, only the path is valid. */
struct walked {
    struct bytes path;
    int32_t error; /* ZooKeeper's */
    struct bytes data;
    struct bytes acl;
    struct zk_stat stat;
};

/* Returns OK to go on with the node's children, or NOT_FOUND to leave them out. */
typedef enum status (*walk_fn)(void *ctx, const struct walked *node);

struct walker {
    uint64_t zxid; /* the highest of any reply */
    /* private */
    struct walk_source *source;
    struct client_link *link;
    struct buf stack;  /* the paths that are not asked for yet, each before its size */
    struct buf window; /* sized paths */
    struct bytes open; /* the end of the window, whose replies are outstanding */
    struct buf out;
    struct buf replies[3]; /* about one node */
    int32_t xid_sent;
    int32_t xid_read;
    struct client_retry retry;
};

/* The link gives the clock, and takes the errors. */
void walker_init(struct walker *w, struct walk_source *source, struct client_link *link);
/* Closes the session. */
void walker_deinit(struct walker *w);
/* Tries each server once, because a wrong address is no reason to wait. */
MUST_CHECK enum status walker_connect(struct walker *w);
/* Visits each node after its parent. Memory grows with the lists of children, not with the data. */
MUST_CHECK enum status walker_run(struct walker *w, struct bytes top, walk_fn fn, void *ctx);

#endif
