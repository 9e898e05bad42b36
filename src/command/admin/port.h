/* COMMAND, CONFIG and INFO describe the port at which they are asked. */
#ifndef COMMAND_ADMIN_PORT_H
#define COMMAND_ADMIN_PORT_H

#include "command/admin/settings_table.h"
#include "command/command.h"

enum port_mode {
    PORT_STANDALONE,
    PORT_CLUSTER,
    PORT_SENTINEL,
};

static inline enum port_mode port_mode_of(const struct command_call *call)
{
    if (call->client != NULL && call->client->is_at_sentinel) {
        return PORT_SENTINEL;
    }
    return call->client != NULL && call->client->topology != NULL ? PORT_CLUSTER : PORT_STANDALONE;
}

/* These two work like command_each and command_count. */
void port_each_command(enum port_mode mode,
                       void (*fn)(void *ctx, const struct command *command),
                       void *ctx);
size_t port_command_count(enum port_mode mode);
/* Returns what the port runs for a row of the command table, or NULL if it refuses that. Accepts
 * NULL. */
const struct command *port_command(enum port_mode mode, const struct command *command);

/* Works like setting_find. */
const struct setting *port_setting(enum port_mode mode, struct bytes name);
/* Returns the port's setting after `s`, the first for NULL, and NULL after the last. */
const struct setting *port_next_setting(enum port_mode mode, const struct setting *s);

#endif
