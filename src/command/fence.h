/*
 * FENCE and FENCEMIN guard a transaction with a token. Each uses one key of a database that clients
 * cannot select (data/row.h), so versions, locks and votes protect it like any other (LOCK-9).
 */
#ifndef COMMAND_FENCE_H
#define COMMAND_FENCE_H

#include "base/bytes.h"

#define FENCE_BAD_TOKEN "ERR the token must be a string of digits, as LOCK.ACQUIRE returns it"

bool fence_token_read(struct bytes text, uint64_t *out_token);

#endif
