/* Leaders and gateways charge writes against maxmemory by the same estimate. */
#ifndef COMMAND_GROWTH_H
#define COMMAND_GROWTH_H

#include "base/env/shares.h"
#include "command/command.h"

/* Returns about how many bytes a command may add to the data, apart from what it copies. */
uint64_t command_growth(const struct command *command, const struct bytes *args, size_t arg_count);
/* Returns true if the reply is short and the rows are about the arguments, whatever the keys hold.
 */
bool command_has_known_size(const struct command *command,
                            const struct bytes *args,
                            size_t arg_count);

/* Writes the error for a command or a transaction that has exceeded its budget (MEM-5). */
void command_refuse_budget(struct buf *reply, uint64_t budget);

/* Returns what a command counts towards memory_request_bytes_max. */
uint64_t command_weight(const struct command *command, const struct bytes *args, size_t arg_count);
/*
 * Returns false, with an error in `reply`, if some node lacks the memory for the command.
 * queued_bytes is what the commands before it in its transaction count.
 */
MUST_CHECK bool command_fits_memory(const struct env *env,
                                    const struct command *command,
                                    const struct bytes *args,
                                    size_t arg_count,
                                    uint64_t queued_bytes,
                                    struct buf *reply);

#endif
