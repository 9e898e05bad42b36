/*
 * Decides which arguments of an administrative command a log may show. A slip of the hand can put a
 * password anywhere, so only what is recognized is shown (AUDIT-2).
 */
#ifndef COMMAND_ADMIN_DISCLOSURE_H
#define COMMAND_ADMIN_DISCLOSURE_H

#include "command/command.h"
#include "security/acl/users.h"

struct disclosure {
    const struct command *command;
    const struct bytes *args;
    const struct users *users;
    bool has_succeeded; /* Only then is the free text of a setting known to be in its place. */
    /* private */
    bool is_lost; /* An argument was not recognized, so the places of the rest mean nothing. */
};

/* Returns the argument, or "(redacted)". Ask for the arguments in their order. */
struct bytes disclosure_of(struct disclosure *d, size_t arg);

#endif
