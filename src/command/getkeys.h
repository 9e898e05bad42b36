/* Reports how a command accesses its keys, for COMMAND INFO, GETKEYS and GETKEYSANDFLAGS. */
#ifndef COMMAND_GETKEYS_H
#define COMMAND_GETKEYS_H

#include "command/command.h"

#define GETKEYS_WITH_FLAGS 1u /* a form of getkeys_run */

/*
 * Splits `access` into the flags of the first key and of the rest. Returns false if one set of
 * flags covers all keys.
 */
bool getkeys_access(const char *access, struct bytes *out_first, struct bytes *out_rest);
/* Works like getkeys_access for one call of a command with keys, whose options may matter. */
void getkeys_access_of(const struct command *c,
                       const struct bytes *args,
                       size_t arg_count,
                       struct bytes *out_first,
                       struct bytes *out_rest);

/* Returns the number of key specs that COMMAND INFO shows. */
size_t getkeys_spec_count(const struct command_keys *keys);

/* Writes space-separated words as a set of simple strings. */
void getkeys_write_words(struct command_call *call, struct bytes words);

/* Handles COMMAND GETKEYS and GETKEYSANDFLAGS. The command to examine starts at args[2]. */
enum command_result getkeys_run(struct command_call *call);

#endif
