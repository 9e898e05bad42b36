/* The syntax of CHANGES.POSITION and CHANGES.READ, which gateway/changes carries out. */
#ifndef COMMAND_CHANGES_H
#define COMMAND_CHANGES_H

#include "command/command.h"

/* The bytes are borrowed from the arguments. */
struct changes_query {
    struct bytes position;
    struct bytes prefix;
    uint64_t block_ms;  /* 0 sets no limit. */
    uint32_t count;     /* It is 0 for CHANGES.POSITION, like all other fields. */
    uint16_t databases; /* a bit for each */
    bool blocks;
    bool wants_whole;
};

/* Returns the row of CHANGES.READ. */
const struct command *changes_read_command(void);

#endif
