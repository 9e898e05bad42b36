/* Helpers shared by the string handlers: reading and writing a string, and its ranges. */
#ifndef COMMAND_TYPES_STRING_ACCESS_H
#define COMMAND_TYPES_STRING_ACCESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "command/command.h"
#include "model/keyspace/string/string.h"

#define STRING_WRONG_TYPE "WRONGTYPE Operation against a key holding the wrong kind of value"
#define STRING_TOO_LONG "ERR string exceeds maximum allowed size (proto-max-bulk-len)"
#define STRING_NOT_WHOLE STRING_TOO_LONG "; read such a bitmap in parts, with GETRANGE"

/*
 * Reads a key that must be a string or absent. The value is borrowed as with view_get. On false,
 * the handler must return *out_stop at once: COMMAND_NOT_CACHED if the row is not cached, or
 * COMMAND_ERROR if the key has another type or is too long to be handled whole, and the error has
 * been written.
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

/* These two work like the two above, but also take a sparse string. */
bool string_get_in_parts(struct command_call *call,
                         struct bytes key,
                         struct string *out_string,
                         enum command_result *out_stop);
bool string_look_up_in_parts(struct command_call *call,
                             struct bytes key,
                             struct string *out_string,
                             enum command_result *out_stop);

/* Saves the string if it has changed and not failed, closes it, and returns the handler's result.
 */
MUST_CHECK enum command_result string_end(struct command_call *call, struct string *string);
/* Ends like string_end, with this reply. */
MUST_CHECK enum command_result string_end_integer(struct command_call *call,
                                                  struct string *string,
                                                  int64_t reply);

/* Works like string_store, and returns the handler's result. */
MUST_CHECK enum command_result string_put(struct command_call *call,
                                          struct bytes key,
                                          const struct object *object);
/* Deletes a key that string_get has found. */
void string_delete(struct command_call *call, struct bytes key);

/* Writes a range of an unchanged string as a bulk reply. False is as in view_spend. */
MUST_CHECK bool string_write_part(struct command_call *call,
                                  struct string *string,
                                  size_t offset,
                                  size_t size);
/* Writes all of the string in the same way, or null if the key is absent. */
MUST_CHECK bool string_write(struct command_call *call, struct string *string);

/* In a client's range both ends are inclusive, and negative positions count from the end (-1). */
struct string_range {
    int64_t first;
    int64_t last;
};

/* Returns true if both ends are negative and first > last. Some commands then stop early. */
bool string_range_is_reversed(const struct string_range *range);
/* Resolves negative positions and clamps the range to size. Returns false if it is empty. */
bool string_range_clamp(struct string_range *range, size_t size);

#endif
