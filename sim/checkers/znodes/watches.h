/* A model of one connection's watches. It knows which event must come next. */
#ifndef SIM_CHECKERS_ZNODES_WATCHES_H
#define SIM_CHECKERS_ZNODES_WATCHES_H

#include "sim/checkers/znodes/tree.h"

struct model_watches {
    const struct model_tree *tree;
    bool has_login;
    /* private */
    struct omap kinds; /* For each path, a byte has a bit for each list of setWatches2. */
    size_t next;       /* the first change that has not met the watches yet */
    struct buf due;    /* struct model_change: events of one zxid that have not come yet */
};

void model_watches_init(struct model_watches *w, const struct model_tree *tree, bool has_login);
void model_watches_deinit(struct model_watches *w);

/* Returns the first change up to this zxid whose event has not come, or NULL. */
const struct model_change *model_watches_owed(const struct model_watches *w, int64_t zxid);
/* Takes an event. Returns the zxid of its change, or 0 if that event is not the next. */
int64_t model_watches_fire(struct model_watches *w, enum zk_event event, struct bytes path);
/*
 * Sets or removes the watches of a request that is answered at this zxid, up to which nothing may
 * be owed. It takes the tree's error, and returns that of the reply. What setWatches2 has missed is
 * owed afterwards.
 */
int32_t model_watches_answer(struct model_watches *w,
                             struct bytes request,
                             int64_t zxid,
                             int32_t error);
/* Appends a request that restores the watches, unless there are none. */
void model_watches_save(const struct model_watches *w, int64_t zxid, struct buf *out);

#endif
