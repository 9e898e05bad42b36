/* Says which commands count as a use of their keys, for eviction and OBJECT (EVICT-14). */
#ifndef COMMAND_USES_H
#define COMMAND_USES_H

#include "command/command.h"
#include "model/evict/recency.h"

enum command_use {
    COMMAND_USES_KEYS,
    COMMAND_USES_NOTHING,
    COMMAND_ASKS_FOR_USES,
    COMMAND_TOUCHES, /* It counts even after CLIENT NO-TOUCH. */
    COMMAND_RESTORES,
};

extern const uint8_t command_uses[COMMAND_ID_COUNT];

/* This keeps most commands away from command_note_uses while nobody needs uses. r may be NULL. */
static inline bool command_may_use(struct recency *r,
                                   const struct command *command,
                                   bool is_no_touch)
{
    return r != NULL && (command_uses[command->id] != COMMAND_USES_KEYS ||
                         (!is_no_touch && command->keys.first != 0 &&
                          recency_admits(r, (command->flags & COMMAND_READ) == 0)));
}

/* Reads only the call's command, arguments, database and recency. */
void command_note_uses(const struct command_call *call);

#endif
