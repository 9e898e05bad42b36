/* The values that clients set. Each is derived from a number, so every byte can be verified. */
#ifndef SIM_VALUES_H
#define SIM_VALUES_H

#include "sim/linear.h"

#define VALUE_BYTES_MAX (32u * 1024u)

/* Prints the value as "17", or as "v17." followed by letters. */
void value_print(struct linear_value v, struct buf *out);
/* Returns false if value_print cannot have produced the text. */
bool value_parse(struct bytes text, struct linear_value *out_value);

/* These append one command argument in RESP. */
void resp_put_bulk(struct buf *out, struct bytes bytes);
void resp_put_text(struct buf *out, const char *text);
void resp_put_value(struct buf *out, struct linear_value v);

#endif
