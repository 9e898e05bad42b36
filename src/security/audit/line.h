/* A line of the audit log, and its form in JSON. docs/reference/audit-log.md describes it. */
#ifndef AUDIT_LINE_H
#define AUDIT_LINE_H

#include "base/bytes.h"

/* Longer texts are cut, and end with "...". */
#define AUDIT_TEXT_BYTES 256u

enum audit_event {
    AUDIT_EVENT_LOGIN,
    AUDIT_EVENT_ACCESS,
    AUDIT_EVENT_TLS,
    AUDIT_EVENT_PEER,
    AUDIT_EVENT_ADMIN,
    AUDIT_EVENT_SETTING,
    AUDIT_EVENT_USERS,
    AUDIT_EVENT_CERTIFICATE,
    AUDIT_EVENT_MEMBER,
    AUDIT_EVENT_BACKUP,
    AUDIT_EVENT_START,
    AUDIT_EVENT_REOPEN,
    AUDIT_EVENT_STOP,
    AUDIT_EVENT_LOSS,
};

enum audit_outcome {
    AUDIT_OUTCOME_OK,
    AUDIT_OUTCOME_REFUSED,
    AUDIT_OUTCOME_BEGUN,
    AUDIT_OUTCOME_FAILED,
    AUDIT_OUTCOME_DISCARDED,
    AUDIT_OUTCOME_UNKNOWN,
};

/* All is borrowed. A field that is NULL or 0 is left out. None may hold a secret (AUDIT-2). */
struct audit_line {
    enum audit_event event;
    enum audit_outcome outcome;
    const char *client; /* "host:port"; NULL for what the node does by itself */
    const char *port;
    struct bytes user; /* This must be a user that exists. */
    bool is_logged_in; /* The client is that user, and does not just claim to be. */
    const char *method;
    const char *context;
    const char *command;
    struct bytes arguments; /* made by audit_append_argument */
    const char *reason;
    struct bytes object;
    const char *state;
    uint64_t id;
    uint64_t dropped;
};

void audit_append_argument(struct buf *arguments, struct bytes argument);
/* Appends the line with its end. `node` is 0 while the node has no number. */
void audit_line_append(struct buf *out,
                       const struct audit_line *l,
                       uint64_t wall_ms,
                       uint32_t node);

#endif
