/* Bit access to strings. As in SETBIT and BITFIELD, bit 0 is the highest bit of the first byte. */
#ifndef COMMAND_TYPES_BITS_H
#define COMMAND_TYPES_BITS_H

#include <stdint.h>

#include "base/bytes.h"
#include "command/command.h"
#include "model/keyspace/string/string.h"

#define BITS_PER_BYTE 8u
#define BITS_OFFSET_ERROR "ERR bit offset is not an integer or out of range"

/* Returns how many bits the longest string has at this level. */
uint64_t bits_max(unsigned level);

/* Parses a bit offset. On error, writes the reply and returns false. */
bool bits_parse_offset(struct command_call *call, struct bytes text, uint64_t *out_offset);
/* Like bits_parse_offset, but also accepts "#n", meaning n * width_bits. */
bool bits_parse_field_offset(struct command_call *call,
                             struct bytes text,
                             unsigned width_bits,
                             uint64_t *out_offset);

/* Reads 1 to 64 bits at offset as a number. Bits past the end of the string are zero. */
uint64_t bits_read(struct string *string, uint64_t offset, unsigned width_bits);
/* Writes 1 to 64 bits at offset. The string grows to include them. */
void bits_write(struct string *string, uint64_t offset, unsigned width_bits, uint64_t value);

/* Returns the number of set bits. */
uint64_t bits_count(struct bytes string);

#endif
