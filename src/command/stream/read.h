/*
 * The handlers of XREAD and XREADGROUP never wait. With BLOCK the gateway does, as for a pop
 * (types/blocking.h), and runs the command again whenever something may be there.
 */
#ifndef COMMAND_STREAM_READ_H
#define COMMAND_STREAM_READ_H

#include "command/types/awaited.h"
#include "command/types/blocking.h"

/*
 * The gateway puts this in the place of the timeout for the first run of XREAD. Instead of nil, the
 * handler then answers with a string for stream_read_set_ids (STREAM-6).
 */
#define STREAM_READ_RESOLVES "\xffresolve"

/* Returns true if the options are valid and include BLOCK. The handler checks the ids. */
bool stream_read_blocks(const struct command *command,
                        const struct bytes *args,
                        size_t arg_count,
                        struct blocking_pop *out_pop);
/* Replaces `$` and `+` among the arguments with ids that borrow from that string. */
void stream_read_set_ids(struct bytes *args, const struct blocking_pop *pop, struct bytes resolved);
/* Adds to `awaited` what the command wants from the key with this index. */
void stream_read_await(const struct bytes *args,
                       const struct blocking_pop *pop,
                       size_t index,
                       struct awaited_key *awaited);

#endif
