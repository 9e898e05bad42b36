/*
 * An order is the single argument of the internal commands ZKWRITE, ZKFREE and ZKREAD, which serve
 * ZooKeeper's clients. The first two are logged, so this is a format on disk
 * (docs/internals/disk-format.md; golden bytes in tests/unit/model/format/test_zk_message.c).
 */
#ifndef FORMAT_ZK_MESSAGE_H
#define FORMAT_ZK_MESSAGE_H

#include "base/bytes.h"
#include "base/status.h"

/* This group has slot 0, and keeps it in every split (ZK-4). */
#define ZK_GROUP 1u
#define ZK_SECRET_BYTES 16u
/* From LEVEL_SESSION_USERS, a CLOSE with this number passes the writes that are missing. */
#define ZK_ANY_NUMBER 0u

/* These numbers are stored on disk, so only append to them. */
enum zk_verb {
    ZK_VERB_OPEN = 1,   /* begins a session */
    ZK_VERB_ATTACH = 2, /* gives a session to a new connection */
    ZK_VERB_WRITE = 3,
    ZK_VERB_CLOSE = 4,
    ZK_VERB_READ = 5, /* Without a request, it only tells the zxid. */
    /* Only a leader proposes these two. */
    ZK_VERB_EXPIRE = 6,
    ZK_VERB_SWEEP = 7,
    /* From LEVEL_PIPELINES, a read may be numbered and logged like the writes around it (ZK-20). */
    ZK_VERB_LOGGED_READ = 8,
    /* From LEVEL_SESSION_USERS, these tell whether a connection may use the tree (ZK-28). */
    ZK_VERB_ADMIT = 9,
    ZK_VERB_LOCK_OUT = 10,
    ZK_VERB_END
};

/* All bytes are borrowed. */
struct zk_order {
    enum zk_verb verb;
    /* OPEN and ATTACH have the TTL. LOCK_OUT has the patience that its connection has left over. */
    uint32_t timeout_ms;
    uint64_t session;
    uint64_t version; /* of the session's lease, as OPEN or ATTACH has answered */
    /*
     * WRITE, CLOSE and LOGGED_READ count from 1 on each connection (ZK-6). OPEN and ATTACH have the
     * last zxid that the client has seen, and EXPIRE has the leader's term. LOCK_OUT has the
     * cluster time at which its connection has got the session.
     */
    uint64_t number;
    struct bytes auth_ids; /* see znode/acl.h */
    /*
     * This is a request from its opcode on, for OPEN and ATTACH a hash of the password, and for
     * ADMIT a login.
     */
    struct bytes body;
};

size_t zk_order_size(const struct zk_order *order);
void zk_order_append(struct buf *out, const struct zk_order *order);
/* Returns MALFORMED for invalid bytes and UNSUPPORTED for those of a newer build. */
MUST_CHECK enum status zk_order_read(struct bytes bytes, struct zk_order *out);

/* An order that is not DONE has had no effect. These numbers are stored too. */
enum zk_verdict {
    ZK_VERDICT_DONE = 0,
    ZK_VERDICT_EXPIRED = 1,   /* The session has ended, or the password is wrong. */
    ZK_VERDICT_MOVED = 2,     /* A later connection has the session. */
    ZK_VERDICT_HOLE = 3,      /* An earlier write of the connection is missing. */
    ZK_VERDICT_AHEAD = 4,     /* The client has seen a zxid that this tree has not reached. */
    ZK_VERDICT_BUSY = 5,      /* No session can begin now. */
    ZK_VERDICT_TOO_LARGE = 6, /* The reply to a logged read could not be remembered. */
    ZK_VERDICT_NO_MEMORY = 7, /* The entry leaves no memory for a session (LEVEL_LOCK_MEMORY). */
    ZK_VERDICT_END
};

struct zk_answer {
    enum zk_verdict verdict;
    uint64_t zxid;
    int32_t error; /* ZooKeeper's */
    struct bytes body;
};

/* This names the user as whom a client has logged in. */
struct zk_login {
    uint64_t users_version; /* by which the login was judged; 0 if there was none */
    uint32_t user_mark;
};

/* Without a login there are no bytes. */
void zk_login_append(struct buf *out, struct zk_login login);
MUST_CHECK bool zk_login_read(struct bytes bytes, struct zk_login *out);

/* This is the body of the answer to OPEN and ATTACH. */
struct zk_grant {
    uint64_t session;
    uint64_t version;
    uint32_t timeout_ms;
    struct zk_login login; /* the last on an earlier connection */
};

/* Appends the answer as a bulk string. */
void zk_answer_append(struct buf *reply, const struct zk_answer *answer);
/* Does the same, but returns the place to which the caller must copy the body. */
uint8_t *zk_answer_reserve(struct buf *reply, const struct zk_answer *answer);
/* Decodes a whole reply. Returns false for any other, such as an error of the router. */
MUST_CHECK bool zk_answer_read(struct bytes reply, struct zk_answer *out);
void zk_grant_append(struct buf *out, const struct zk_grant *grant);
MUST_CHECK bool zk_grant_read(struct bytes body, struct zk_grant *out);

#endif
