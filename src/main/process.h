/* Collects the facts about this process that INFO shows. */
#ifndef MAIN_PROCESS_H
#define MAIN_PROCESS_H

#include "node/node.h"

/* Fields that the system does not report stay 0 or empty. */
void process_describe(struct node_process *out);

#endif
