/* On a standby, reads of a whole database are transactions, and so see one moment (STANDBY-8). */
#ifndef GATEWAY_TXN_STANDBY_H
#define GATEWAY_TXN_STANDBY_H

#include "gateway/txn/txn.h"

bool txn_is_on_standby(const struct txn_manager *m);
/* Returns true if this is such a read, and the router would ask for it in several steps. */
bool txn_reads_standby(const struct txn_manager *m, const struct command *command);

#endif
