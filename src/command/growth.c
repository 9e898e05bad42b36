#include "command/growth.h"

#include <inttypes.h>

#include "base/protocol/resp_writer.h"
#include "model/keyspace/budget.h"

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

bool command_has_known_size(const struct command *command,
                            const struct bytes *args,
                            size_t arg_count)
{
    static const bool is_known[COMMAND_ID_COUNT] = {
        [COMMAND_ID_SET] = true,
        [COMMAND_ID_SETEX] = true,
        [COMMAND_ID_PSETEX] = true,
        [COMMAND_ID_SETNX] = true,
        [COMMAND_ID_MSET] = true,
        [COMMAND_ID_DEL] = true,
        [COMMAND_ID_UNLINK] = true,
        [COMMAND_ID_INCR] = true,
        [COMMAND_ID_INCRBY] = true,
        [COMMAND_ID_DECR] = true,
        [COMMAND_ID_DECRBY] = true,
    };
    for (size_t i = 3; command->id == COMMAND_ID_SET && i < arg_count; i++) {
        if (bytes_equal_nocase(args[i], "get")) {
            return false;
        }
    }
    return is_known[command->id];
}

void command_refuse_budget(struct buf *reply, uint64_t budget)
{
    resp_write_errorf(reply,
                      "ERR a command or a transaction may return or unpack at most %" PRIu64
                      " bytes, and change, sort or combine at most %" PRIu64 ", " MEMORY_HINT
                      "; nothing was changed",
                      budget,
                      BUDGET_HELD_FACTOR * budget);
}

bool command_fits_memory(const struct env *env,
                         const struct command *command,
                         const struct bytes *args,
                         size_t arg_count,
                         uint64_t queued_bytes,
                         struct buf *reply)
{
    uint64_t bytes = queued_bytes + arg_count * MEMORY_ARGUMENT_BYTES;
    uint64_t largest = 0;
    for (size_t i = 0; i < arg_count; i++) {
        bytes += args[i].size;
        largest = command->section == SECTION_STREAM ? largest + args[i].size
                                                     : MAX(largest, args[i].size);
    }
    if (bytes > memory_request_bytes_max(env)) {
        resp_write_errorf(reply,
                          "ERR a command or a transaction may have at most %" PRIu64
                          " bytes " MEMORY_HINT ", and each argument counts %u more",
                          memory_request_bytes_max(env),
                          MEMORY_ARGUMENT_BYTES);
        return false;
    }
    bool adds_elements = command->section >= SECTION_LIST && command->section <= SECTION_STREAM &&
                         (command->flags & COMMAND_GROWS) != 0;
    if (adds_elements && largest > memory_element_bytes_max(env)) {
        resp_write_errorf(reply,
                          "ERR an element may have at most %" PRIu64 " bytes " MEMORY_HINT,
                          memory_element_bytes_max(env));
        return false;
    }
    return true;
}
