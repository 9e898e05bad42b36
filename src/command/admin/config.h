/* A CONFIG SET of maxmemory or its policy goes to a routine before its handler sets the rest. */
#ifndef COMMAND_ADMIN_CONFIG_H
#define COMMAND_ADMIN_CONFIG_H

#include "command/admin/admin.h"
#include "command/command.h"
#include "model/evict/settings.h"

/* A routine prepares this in its place. */
extern const struct command command_set_limit;
/* This is the same for settings of the history, which need a higher level. */
extern const struct command command_set_history;

const struct command_admin *admin_of(const struct command_call *call);
/* Returns what a command would change of the cluster's limit, if it is a CONFIG SET. */
struct evict_change config_limit_change(const struct command *command,
                                        const struct bytes *args,
                                        size_t arg_count);
/* Returns true if the handler will accept all pairs of such a CONFIG SET outside MULTI. */
bool config_accepts(const struct command_server *server,
                    struct client *client,
                    const struct bytes *args,
                    size_t arg_count);

#endif
