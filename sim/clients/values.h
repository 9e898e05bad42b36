/* The values that clients set. Each is derived from a number, so every byte can be verified. */
#ifndef SIM_CLIENTS_VALUES_H
#define SIM_CLIENTS_VALUES_H

#include "sim/checkers/linearizability.h"

#define VALUE_BYTES_MAX (32u * 1024u)

/* Prints the value as "17", or as "v17." followed by letters. */
void value_print(struct linear_value v, struct buf *out);
/* Returns false if value_print cannot have produced the text. */
bool value_parse(struct bytes text, struct linear_value *out_value);

/* A tag is a number of the form "00002a;". An element is a tag and padding that follows from it. */
#define TAG_BYTES 7u
/* Elements below this number are just short enough for a hash to keep its order of insertion. */
#define SHORT_ELEMENTS 63u
bool tag_parse(const uint8_t tag[TAG_BYTES], uint32_t *out_number);
size_t element_size(uint32_t number);
void element_print(uint32_t number, struct buf *out);
/* Returns false if resp_put_element cannot have produced the text. */
bool element_parse(struct bytes text, uint32_t *out_number);

bool is_filled_with(struct bytes text, uint8_t byte);
/* Returns whether the text is the prefix followed by more. */
bool starts_with(struct bytes text, const char *prefix);

/* These append one command argument in RESP. */
void resp_put_bulk(struct buf *out, struct bytes bytes);
void resp_put_text(struct buf *out, const char *text);
void resp_put_value(struct buf *out, struct linear_value v);
void resp_put_element(struct buf *out, uint32_t number);

#endif
