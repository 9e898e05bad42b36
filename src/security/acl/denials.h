/* What this node has refused lately, for ACL LOG. */
#ifndef ACL_DENIALS_H
#define ACL_DENIALS_H

#include "base/bytes.h"
#include "base/list.h"

/* Longer names of objects and users are cut. */
#define DENIAL_NAME_BYTES 1024u

/*
 * These numbers travel with the replies of scripts, so only append to them. If the selectors of a
 * user refuse a command for different reasons, the last of these is told.
 */
enum denial_reason {
    DENIAL_NONE = 0,
    DENIAL_COMMAND = 1,
    DENIAL_KEY = 2,
    DENIAL_CHANNEL = 3,
    DENIAL_AUTH = 4,
    /* As in Redis, the next two are errors of the command, and are not in ACL LOG. */
    DENIAL_SORT = 5,
    DENIAL_COST = 6,
    DENIAL_CERTIFICATE = 7, /* It names no user that is on. */
};

struct denial {
    enum denial_reason reason;
    const char *context; /* "toplevel", "multi" or "lua" */
    struct bytes object;
    struct bytes user;
    struct bytes client; /* its line of CLIENT INFO */
};

struct denials {
    uint64_t totals[DENIAL_CERTIFICATE + 1]; /* by reason, for INFO; trimming leaves them */
    /* private */
    struct list entries; /* newest first */
    uint64_t count;
};

const char *denial_reason_name(enum denial_reason reason);

void denials_init(struct denials *d);
/* Drops the oldest entries beyond this number. */
void denials_trim(struct denials *d, uint64_t most);
/* Copies the denial, or counts it with a recent one that is alike. */
void denials_add(struct denials *d, const struct denial *denial, uint64_t now_us);
void denials_write_reply(const struct denials *d,
                         uint64_t most,
                         uint64_t now_us,
                         uint8_t resp,
                         struct buf *reply);

#endif
