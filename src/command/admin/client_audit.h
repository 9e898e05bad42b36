/* Writes the audit log's lines about a client, whatever its port. They do nothing if it is off. */
#ifndef COMMAND_ADMIN_CLIENT_AUDIT_H
#define COMMAND_ADMIN_CLIENT_AUDIT_H

#include "command/command.h"
#include "security/acl/acl.h"
#include "security/audit/log.h"

#define AUDIT_REASON_LOGIN "login"
#define AUDIT_REASON_ALL_KEYS "all-keys"

void client_audit_login(const struct acl *acl,
                        const struct client *c,
                        struct bytes user,
                        const char *method);
/* `name` is what the client has sent, and is shown only if a user has it. */
void client_audit_wrong_login(const struct acl *acl, const struct client *c, struct bytes name);
/* Adds the client to the line, and its user unless the line has one or lacks a login. */
void client_audit_refusal(const struct acl *acl, const struct client *c, struct audit_line line);
/* Does the same for a command, which may be NULL. */
void client_audit_refused_command(const struct acl *acl,
                                  const struct client *c,
                                  const struct command *command,
                                  const char *reason);

#endif
