/* The syntax of XREAD and XREADGROUP. Their handlers never wait. */
#ifndef COMMAND_STREAM_READ_H
#define COMMAND_STREAM_READ_H

#include "command/command.h"

struct stream_read {
    const struct bytes *keys;
    const struct bytes *ids;   /* They are not checked yet. */
    size_t count;              /* of both */
    const struct bytes *group; /* NULL for XREAD; the consumer follows it */
    uint64_t most;             /* entries of each stream */
    int64_t block_ms;          /* negative without BLOCK */
    bool needs_ack;
};

/* Uses only the call's command and arguments. Writes the error reply if it returns false. */
bool stream_read_parse(struct command_call *call, struct stream_read *out_read);

#endif
