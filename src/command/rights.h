/* The one check of a user's rights, for direct, queued and scripted commands (ACL-1). */
#ifndef COMMAND_RIGHTS_H
#define COMMAND_RIGHTS_H

#include "command/command.h"
#include "security/acl/acl.h"

struct verdict {
    enum denial_reason reason;
    /* This is the key, the channel, or SORT's option. It is borrowed from the arguments. */
    struct bytes object;
    const struct command *command;
    uint64_t steps; /* that the check has taken */
};

/* The arguments are those of the client, and need not fit the command's arity. */
struct verdict command_may(struct bytes rights,
                           const struct command *command,
                           const struct bytes *args,
                           size_t arg_count);
/* Returns whether a subscription may go on. */
bool rights_allow_topic(struct bytes rights, struct topic_name topic);
/* Returns whether a command without keys of its own may show this one. It adds to *steps. */
bool rights_allow_reading(struct bytes rights,
                          const struct command *command,
                          struct bytes key,
                          uint64_t *steps);
/*
 * Returns a checksum of the prefix, and of all that decides which keys with it rights_allow_reading
 * allows. Clients store it in their positions, so it must never change.
 */
uint32_t rights_sum_readable(struct bytes rights,
                             const struct command *command,
                             struct bytes prefix);
/* Returns whether a command without keys of its own may use all keys that have this prefix. */
bool rights_allow_prefix(struct bytes rights,
                         const struct command *command,
                         struct bytes prefix,
                         unsigned uses);
/* Returns whether the rights include KEY_READ or KEY_WRITE for every key. */
bool rights_allow_all_keys(struct bytes rights, unsigned uses);
#define RIGHTS_NEED_ALL_KEYS                                                                       \
    "NOPERM this may show any key, so the user needs the right to read all keys"

/* Redis has a text for each place where a command can be refused. */
enum verdict_place {
    VERDICT_DIRECT,
    VERDICT_IN_SCRIPT,
    VERDICT_AT_EXEC,
    VERDICT_IN_DRY_RUN, /* This one is a bulk string, and no error. */
};
void verdict_write(const struct verdict *v, enum verdict_place place, struct buf *reply);

/* Adds a refusal to ACL LOG and to the audit log. `user` is NULL for the client's own. */
void verdict_log(const struct verdict *v,
                 const struct command_server *server,
                 const struct client *client,
                 const char *context,
                 const struct bytes *user);

/*
 * What a script was refused travels to its gateway in front of its messages (command/pubsub.h). A
 * verdict that is taken borrows its object, which then also names a refused command.
 */
void verdict_append(const struct verdict *v, struct buf *out);
bool verdict_take(struct bytes *inout_records, struct verdict *out);

#endif
