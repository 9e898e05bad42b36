/* Clients look for Redis' modules by name before they use their types, which are built in here. */
#ifndef COMMAND_ADMIN_MODULES_H
#define COMMAND_ADMIN_MODULES_H

#include "command/command.h"

/* Writes the list of MODULE LIST and HELLO. It is empty while the cluster lacks the level. */
void modules_write(struct command_call *call, uint8_t resp);
/* Appends the lines of INFO. */
void modules_append_info(struct buf *out);

#endif
