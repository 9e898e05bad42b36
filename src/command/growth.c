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

/* An argument that is no key takes only its place in the lists of arguments. */
#define PLAIN_ARGUMENT_BYTES 32u

uint64_t command_weight(const struct command *command, const struct bytes *args, size_t arg_count)
{
    size_t keys = command_key_count(command, args, arg_count);
    uint64_t bytes = keys * MEMORY_ARGUMENT_BYTES + (arg_count - keys) * PLAIN_ARGUMENT_BYTES;
    for (size_t i = 0; i < arg_count; i++) {
        bytes += args[i].size;
    }
    return bytes;
}

/* The fields of an entry of a stream are stored together. */
static uint64_t largest_element(const struct command *command,
                                const struct bytes *args,
                                size_t arg_count)
{
    uint64_t largest = 0;
    for (size_t i = 0; i < arg_count; i++) {
        largest = command->section == SECTION_STREAM ? largest + args[i].size
                                                     : MAX(largest, args[i].size);
    }
    return largest;
}

bool command_fits_memory(const struct env *env,
                         const struct command *command,
                         const struct bytes *args,
                         size_t arg_count,
                         uint64_t queued_bytes,
                         struct buf *reply)
{
    if (queued_bytes + command_weight(command, args, arg_count) > memory_request_bytes_max(env)) {
        resp_write_errorf(reply,
                          "ERR a command or a transaction may have at most %" PRIu64
                          " bytes " MEMORY_HINT "; a key counts %u more, and any other argument %u",
                          memory_request_bytes_max(env),
                          MEMORY_ARGUMENT_BYTES,
                          PLAIN_ARGUMENT_BYTES);
        return false;
    }
    bool adds_elements = command->section >= SECTION_LIST && command->section <= SECTION_STREAM &&
                         (command->flags & COMMAND_GROWS) != 0;
    if (adds_elements &&
        largest_element(command, args, arg_count) > memory_element_bytes_max(env)) {
        resp_write_errorf(reply,
                          "ERR an element may have at most %" PRIu64 " bytes " MEMORY_HINT,
                          memory_element_bytes_max(env));
        return false;
    }
    return true;
}
