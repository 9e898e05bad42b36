/* Large values that are derived from a number, so that every byte can be verified quickly. */
#ifndef SIM_CLIENTS_LARGE_VALUES_H
#define SIM_CLIENTS_LARGE_VALUES_H

#include "base/bytes.h"
#include "base/limits.h"

#define LARGE_BYTES_MIN (300u * KIB)
#define LARGE_COMMAND_BYTES_MAX (LIMIT_VALUE_BYTES + 4u * KIB)

/* Appends a RESP command that sets the key to the value with this number and size. */
void large_put_set(struct buf *out, const char *key, int64_t number, size_t size);
/* Returns false unless every byte matches a value that large_put_set generates. */
bool large_parse(struct bytes text, int64_t *out_number);

#endif
