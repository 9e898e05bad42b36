/*
 * Churn changes rows and pages in all ways that a delta could miss, in two databases of its own. It
 * judges no reply: full backups of the same cuts show what it has done.
 */
#ifndef SIM_CLIENTS_DELTAS_CHURN_H
#define SIM_CLIENTS_DELTAS_CHURN_H

#include "sim/clients/backup/tool.h"

/* Sends a few commands, and waits for their replies. Returns how many have succeeded. */
unsigned churn(struct tool *t);

#endif
