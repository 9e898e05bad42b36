/*
 * The ledger has the transactions that a rescue must decide or report: those that a chosen copy has
 * prepared, and those in the logs for which a participant's copy has no yes.
 */
#ifndef RESCUE_LEDGER_H
#define RESCUE_LEDGER_H

#include "program/rescue/choice.h"
#include "program/rescue/verdict.h"

/* Beyond this, no more keys are noted, and no transactions but the prepared ones. */
#define LEDGER_BYTES_MAX (32u * MIB)

struct ledger_row {
    struct txn_id id;
    struct evidence evidence;
    struct omap keys; /* those that it writes; see ledger_key_of */
};

struct ledger {
    struct txn_visitor visitor; /* Show it all logs between ledger_init and ledger_settle. */
    struct omap rows;           /* pointers to struct ledger_row, in the order of their ids */
    bool has_overflowed;
    /* private */
    bool is_in_logs;
    const struct choice *choice;
    struct ledger_row *current;
    uint64_t bytes;
    uint64_t bytes_max;
    struct buf name;
};

void ledger_init(struct ledger *l, const struct choice *choice, uint64_t bytes_max);
/* The ledger may be all zeros. */
void ledger_deinit(struct ledger *l);
/* Leaves nothing prepared in this chosen copy. */
MUST_CHECK enum status ledger_settle(const struct ledger *l,
                                     const struct node_copy *copy,
                                     struct error *error);

/* Decodes a key of ledger_row.keys. */
struct txn_lock ledger_key_of(struct bytes name);

#endif
