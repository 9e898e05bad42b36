/* The handlers of client-side caching. Their rows are in the table of CLIENT. */
#ifndef COMMAND_ADMIN_CLIENT_TRACKING_H
#define COMMAND_ADMIN_CLIENT_TRACKING_H

#include "command/command.h"

enum command_result client_tracking_run(struct command_call *call);
enum command_result client_caching_run(struct command_call *call);
enum command_result client_getredir_run(struct command_call *call);
enum command_result client_trackinginfo_run(struct command_call *call);

/* Returns whether the command makes its client listen to changes of keys (NOTIFY-2). */
bool command_listens(const struct command *command, const struct bytes *args, size_t arg_count);
/* Returns the id behind the REDIRECT of a CLIENT TRACKING, and otherwise 0. */
uint64_t command_redirect_id(const struct command *command,
                             const struct bytes *args,
                             size_t arg_count);

#endif
