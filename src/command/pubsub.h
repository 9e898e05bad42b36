/* Scripts and the server share this with the commands of pub/sub. */
#ifndef COMMAND_PUBSUB_H
#define COMMAND_PUBSUB_H

#include "command/command.h"

enum topic_kind command_topic_kind(const struct command *command);
/* Returns how many arguments, from args[1] on, are topics that the command subscribes or sends to.
 */
size_t command_channel_count(const struct command *command, size_t arg_count);

/*
 * Writes the reply of PUBLISH or SPUBLISH, but leaves sending *out_message to the caller. Returns
 * false after an error. *steps has those of the transaction's earlier messages, and grows by
 * those of this one.
 */
MUST_CHECK bool command_check_message(struct command_call *call,
                                      struct pubsub *pubsub,
                                      struct pubsub_record *out_message,
                                      uint64_t *steps);

/*
 * A script's messages must be sent once, and only if it commits. So they travel to its gateway with
 * its reply, in a push of two values, which no script can return itself (PUBSUB-6). This turns the
 * reply from `reply_at` on into such an *envelope*.
 */
void command_wrap_reply(struct buf *reply, size_t reply_at, struct bytes records);
/* If *inout_reply is an envelope, replaces it with the reply inside and returns the records. */
struct bytes command_unwrap_reply(struct bytes *inout_reply);

/* Writes the error and returns false if a subscriber in RESP2 may not send this command. */
bool command_fits_subscriber(const struct command *command,
                             const struct client *client,
                             struct buf *reply);

/* Returns about how many steps a subcommand of PUBSUB has taken for a reply of this size. */
uint64_t command_pubsub_steps(const struct command_call *call, size_t reply_bytes);

#endif
