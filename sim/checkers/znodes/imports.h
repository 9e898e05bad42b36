/* A model of the imports of subtrees. It keeps their znodes out of the tree until the last step. */
#ifndef SIM_CHECKERS_ZNODES_IMPORTS_H
#define SIM_CHECKERS_ZNODES_IMPORTS_H

#include "base/list.h"
#include "sim/checkers/znodes/tree.h"

struct model_imports {
    uint64_t grafts;
    /* private */
    struct list runs;  /* in the order of their beginnings */
    struct omap steps; /* The tree borrows from these copies. */
};

void model_imports_init(struct model_imports *m);
void model_imports_deinit(struct model_imports *m);
/* Takes a step of clients/znodes/importers.c. Returns false if it must be refused. */
bool model_imports_step(struct model_imports *m,
                        struct model_tree *t,
                        struct model_call *call,
                        struct bytes step);

#endif
