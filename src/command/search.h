#ifndef COMMAND_SEARCH_H
#define COMMAND_SEARCH_H

#include "command/command.h"

/* This is prepared before a flush of database 0, which removes the indexes as it does in Redis. */
extern const struct command command_flush_indexes;

/* Returns true if the command is such a flush, and has no error of syntax. */
bool command_flushes_indexes(const struct command *command,
                             const struct bytes *args,
                             size_t arg_count,
                             uint8_t database);

/* These are the handlers of DELTYPED and UNDEFINE (search_removal.c). */
enum command_result search_delete_typed(struct command_call *call);
enum command_result search_undefine(struct command_call *call);

#endif
