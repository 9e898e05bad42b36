#include "command/growth.h"

/* A key's row has about this many bytes besides its name and value. */
#define GROWTH_KEY_BYTES 50u

uint64_t command_growth(const struct command *command, const struct bytes *args, size_t arg_count)
{
    if (!command_needs_room(command)) {
        return 0;
    }
    uint64_t bytes = 1 + GROWTH_KEY_BYTES * command_key_count(command, args, arg_count);
    for (size_t i = 1; i < arg_count; i++) {
        bytes += args[i].size;
    }
    uint64_t growth = command->growth_of != NULL ? command->growth_of(args, arg_count) : 0;
    return MAX(growth, bytes);
}
