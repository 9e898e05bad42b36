#ifndef COMMAND_SEARCH_H
#define COMMAND_SEARCH_H

#include "command/command.h"

/* This is prepared after a flush of database 0, which removes the indexes as it does in Redis. */
extern const struct command command_flush_indexes;

static inline bool command_flushes_indexes(const struct command *command, uint8_t database)
{
    return command->id == COMMAND_ID_FLUSHALL ||
           (command->id == COMMAND_ID_FLUSHDB && database == 0);
}

/* Clients know this error by its whole text. */
#define SEARCH_UNKNOWN_INDEX "Unknown index name"

/* Writes the error that this command gives for an index that does not exist. */
void search_write_unknown(struct buf *reply, const struct command *command, struct bytes name);
/* This is the handler of the commands that only read (search_within.c). */
enum command_result command_run_by_index(struct command_call *call);

/* These are the handlers of DELTYPED, UNDEFINE and LASTFLUSH (search_removal.c). */
enum command_result search_delete_typed(struct command_call *call);
enum command_result search_undefine(struct command_call *call);
enum command_result search_last_flush(struct command_call *call);

#endif
