/* The files that answer four-letter words share this. */
#ifndef FRONT_ZOOKEEPER_WORDS_H
#define FRONT_ZOOKEEPER_WORDS_H

#include <inttypes.h>

#include "base/units.h"
#include "ports/front/zookeeper/client.h"

/* A listing ends with this line if it is not complete. */
#define ZK_LISTING_CUT "...\n"

struct zk_facts {
    struct zk_port *port;
    struct zk_ensemble *ensemble;
    const struct zk_client *asker;
    struct tree_figures tree;
    bool is_trusted; /* The asker could read the tree without a login (ZK-25). */
};

typedef void zk_word_fn(const struct zk_facts *f, struct buf *out);

/* word_figures.c */
zk_word_fn zk_write_srvr, zk_write_mntr, zk_write_conf, zk_write_envi, zk_write_dirs, zk_write_wchs,
    zk_run_srst;
/* word_listings.c */
zk_word_fn zk_write_stat, zk_write_cons, zk_write_wchc, zk_write_wchp, zk_run_crst;
/* Appends a line. */
void zk_write_path(const char *indent, struct bytes path, struct buf *out);

/* word_dump.c */
zk_word_fn zk_write_dump;
/* These return true if a further answer of the tree is to come. */
bool zk_dump_begin(struct zk_client *z);
bool zk_dump_take(struct zk_client *z, const struct zk_answer *answer);

/* words.c */
/* Sends the tree a read that has no arguments, or an empty path if it is about a session. */
void zk_word_ask(struct zk_client *z, enum zk_opcode opcode, uint64_t session);

#endif
