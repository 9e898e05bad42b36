/* Helpers shared by the string handlers: reading and writing a string, and parsing arguments. */
#ifndef COMMAND_STRING_GET_H
#define COMMAND_STRING_GET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "command/command.h"

#define STRING_WRONG_TYPE "WRONGTYPE Operation against a key holding the wrong kind of value"
#define STRING_SYNTAX_ERROR "ERR syntax error"
#define STRING_NOT_AN_INTEGER "ERR value is not an integer or out of range"
#define STRING_TOO_LONG "ERR string exceeds maximum allowed size (proto-max-bulk-len)"

struct string {
    bool is_there;
    /* For an absent key this is an empty string without expiry, ready to be filled in and put. */
    struct object object;
};

/*
 * Reads a key that must be a string or absent. The value is borrowed as with view_get. On false,
 * the handler must return *out_stop at once: COMMAND_NOT_CACHED if the row is not cached, or
 * COMMAND_ERROR if the key has another type and WRONGTYPE has been written.
 */
bool string_get(struct command_call *call,
                struct bytes key,
                struct string *out_string,
                enum command_result *out_stop);

/* Like string_get, but counts a keyspace hit or miss (see command_look_up). */
bool string_look_up(struct command_call *call,
                    struct bytes key,
                    struct string *out_string,
                    enum command_result *out_stop);

/* Stores the object. The handler must already have read the key during this call. */
void string_put(struct command_call *call, struct bytes key, const struct object *object);
/* Deletes a key that string_get has found. */
void string_delete(struct command_call *call, struct bytes key);

/* Writes the string as a bulk reply, or null if the key is absent. */
void string_write(struct command_call *call, const struct string *string);

/*
 * Returns a copy of value, padded with zeros to at least size_min bytes. size_min must not exceed
 * LIMIT_VALUE_BYTES. The caller frees the copy with mem_free.
 */
uint8_t *string_copy_grown(struct bytes value, size_t size_min, size_t *out_size);

/* In a client's range both ends are inclusive, and negative positions count from the end (-1). */
struct string_range {
    int64_t first;
    int64_t last;
};

/* Returns true if both ends are negative and first > last. Some commands then stop early. */
bool string_range_is_reversed(const struct string_range *range);
/* Resolves negative positions and clamps the range to size. Returns false if it is empty. */
bool string_range_clamp(struct string_range *range, size_t size);

/* Parses an integer like bytes_to_i64. On error, writes the reply and returns false. */
bool string_integer(struct command_call *call, struct bytes text, int64_t *out_value);

#endif
