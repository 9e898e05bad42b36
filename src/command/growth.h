/* Leaders and gateways charge writes against maxmemory by the same estimate. */
#ifndef COMMAND_GROWTH_H
#define COMMAND_GROWTH_H

#include "command/command.h"

/* Returns about how many bytes a command may add to the data, apart from what it copies. */
uint64_t command_growth(const struct command *command, const struct bytes *args, size_t arg_count);
/* Returns true if the reply is short and the rows are about the arguments, whatever the keys hold.
 */
bool command_has_known_size(const struct command *command,
                            const struct bytes *args,
                            size_t arg_count);

#endif
