/*
 * Who this node is, in DIR/node: a text file with a checksum, replaced as a whole. It is written,
 * and synced, before the node does anything that others could see (MOVE-2).
 */
#ifndef NODE_IDENTITY_H
#define NODE_IDENTITY_H

#include "base/status.h"
#include "env/env.h"

#define IDENTITY_FILE "node"

#define IDENTITY_ID_BYTES 16u
/* Of LEVEL_FIRST. Each level has the next one: builds that do not know it refuse the directory. */
#define IDENTITY_FORMAT 3u
/* The one before that, without a life: it is read, and replaced at the next store. */
#define IDENTITY_FORMAT_WITHOUT_REPLICA_EPOCH 2u
#define IDENTITY_INITIAL_MEMBERS_MAX 16u
#define IDENTITY_ADDRESS_BYTES_MAX 255u
/* Addresses with the commas between them. */
#define IDENTITY_LIST_BYTES_MAX 4095u

struct identity {
    uint8_t node[IDENTITY_ID_BYTES]; /* random, made at the first start */
    uint32_t number;                 /* 1 … founders */
    char
        initial_members[IDENTITY_LIST_BYTES_MAX + 1]; /* --cluster as given; "": a cluster of one */
    uint32_t groups;                                  /* data groups of the cluster */
    bool is_formed;                                   /* members and cluster never change again */
    uint8_t cluster[IDENTITY_ID_BYTES]; /* the same on all members; zeros until formed */
    /* [number - 1] node id of each founder, ours too; zeros: not heard yet, or no such founder. */
    uint8_t members[IDENTITY_INITIAL_MEMBERS_MAX][IDENTITY_ID_BYTES];
    uint32_t start_number; /* starts so far; never repeats (DUP-1, TXN-11) */
    uint32_t
        replica_epoch; /* how often log and state were given up: in its replicas' ids (MOVE-1) */
    bool has_log;      /* a log was created: an empty log directory is damage */
    uint32_t level;    /* enum level: this directory is for builds that understand it; only grows */
};

/* An id of zeros stands for none. */
bool identity_id_is_set(const uint8_t id[IDENTITY_ID_BYTES]);
/* Entries of the list; 1 for a cluster of one. */
uint32_t identity_initial_member_count(const struct identity *identity);

/* NOT_FOUND: a new directory. UNSUPPORTED: of another version, or a level above level_newest. */
MUST_CHECK enum status identity_load(struct env *env,
                                     const char *dir,
                                     uint32_t level_newest,
                                     struct identity *out_identity,
                                     struct error *error);
/* Durable on return; also for a worker, one at a time. */
MUST_CHECK enum status identity_store(struct env *env,
                                      const char *dir,
                                      const struct identity *identity,
                                      struct error *error);

#endif
