/* The rules of ACL SETUSER, which change a user. */
#ifndef ACL_RULES_H
#define ACL_RULES_H

#include "security/acl/users.h"

enum command_kind {
    COMMAND_KIND_UNKNOWN,
    COMMAND_KIND_PLAIN,
    COMMAND_KIND_CONTAINER,
    COMMAND_KIND_SUBCOMMAND,
};

struct rules_host {
    /* Looks up "command" or "command|subcommand". */
    enum command_kind (*kind_of)(struct bytes name);
    /* Works like password_hash. It may wait, and returns false if all work must end. */
    bool (*hash)(struct rules_host *host,
                 const struct salt *salt,
                 const struct digest *digest,
                 struct digest *out_hash);
    /* Is told how many bytes a rule goes through, and may wait likewise. It may be NULL. */
    bool (*spend)(struct rules_host *host, size_t bytes);
};

/* Returns false after writing an error reply. The user is then changed in part. */
MUST_CHECK bool rules_apply(struct user *user,
                            const struct bytes *rules,
                            size_t count,
                            struct rules_host *host,
                            struct buf *reply);
/* Returns false for whatever may be a password, also a mistyped one. */
bool rule_is_public(struct bytes rule);
/* Names and patterns must have no white space and no NUL. */
bool rules_allow_word(struct bytes word);

#endif
