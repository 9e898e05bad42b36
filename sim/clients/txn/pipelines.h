/*
 * These clients send whole pipelines of deals on the transaction clients' keys: single commands,
 * MULTI, scripts, MSET and pops. All send at the same moments, so that their gateways combine the
 * work, and contend with each other. The deals join the transaction clients' history, with their
 * order on the connection (COMBINE-1).
 */
#ifndef SIM_CLIENTS_TXN_PIPELINES_H
#define SIM_CLIENTS_TXN_PIPELINES_H

#include "sim/clients/txn/transactions.h"

void deal_pipelines_init(struct deals *d);
void deal_pipelines_deinit(struct deals *d);
void deal_pipelines_start(struct deals *d);
bool deal_pipelines_are_idle(const struct deals *d);

#endif
