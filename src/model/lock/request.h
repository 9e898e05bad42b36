/*
 * A request is the single argument of the internal commands LOCKTAKE, LOCKFREE and LOCKREAD. The
 * first two are logged, so this is a format on disk (docs/internals/disk-format.md; golden bytes in
 * tests/unit/model/lock/test_request.c).
 */
#ifndef LOCK_REQUEST_H
#define LOCK_REQUEST_H

#include "base/bytes.h"
#include "base/status.h"

/* As the number of a CLOSE, this names whichever part of the session a group has. */
#define LOCK_ANY_PART UINT64_MAX

/* These numbers are stored on disk, so only append to them. The README says what each verb does. */
enum lock_verb {
    LOCK_ACQUIRE = 1,
    LOCK_RELEASE = 2,
    LOCK_BREAK = 3,
    LOCK_CANCEL = 4,
    LOCK_ABANDON = 5,
    LOCK_OPEN = 6,
    LOCK_JOIN = 7,
    LOCK_CLOSE = 8,
    LOCK_END = 9,
    LOCK_LENGTHEN = 10,
    LOCK_EXTEND = 11,
    LOCK_KEEPALIVE = 12,
    LOCK_LOOK = 13,
    LOCK_TIMES = 14,
    LOCK_INFO = 15,
    LOCK_LIST = 16,
    LOCK_SESSION_INFO = 17,
    LOCK_SESSION_LIST = 18,
    LOCK_RENEW = 19,
    LOCK_VERB_END
};

/* The effect of a verb decides which command carries it. */
enum lock_effect {
    LOCK_TAKES, /* It is logged, and needs space on the disks. */
    LOCK_FREES, /* It is logged, also on nearly full disks. */
    LOCK_READS, /* The leader answers it like a read. */
};

enum lock_flags {
    LOCK_IS_SHARED = 1u << 0,
    LOCK_MAY_WAIT = 1u << 1,
    LOCK_IS_PART = 1u << 2, /* The client wants further names, so grants are provisional. */
    LOCK_HAS_DATA = 1u << 3,
    LOCK_IS_ROOT = 1u << 4,    /* The group is the root of the session in `owner`. */
    LOCK_PICKS_UP = 1u << 5,   /* LOOK makes provisional grants final. */
    LOCK_IS_SUMMARY = 1u << 6, /* LIST answers with a map for each lock. */
    LOCK_FLAGS_ALL = (1u << 7) - 1,
};

/* All bytes are borrowed. */
struct lock_request {
    enum lock_verb verb;
    unsigned flags;
    uint32_t ttl_ms;
    uint32_t delay_ms;
    uint32_t count;     /* permits, or the number of names to list */
    uint64_t number;    /* a token, a cursor, a term, or the number of a session's lease */
    uint64_t client;    /* the connection that gets notices, a LOOK's witness, or 0 */
    struct bytes owner; /* or the id of a session */
    struct bytes data;  /* or the name of a session, or a pattern */
    struct bytes items; /* names or stubs */
};

enum lock_effect lock_verb_effect(enum lock_verb verb);
/* Returns true if only a leader may propose the verb. */
bool lock_verb_is_of_leader(enum lock_verb verb);
bool lock_verb_has_names(enum lock_verb verb);

void lock_request_append(struct buf *out, const struct lock_request *r);
/*
 * Decodes a request and checks it against the limits. Returns MALFORMED for invalid bytes and
 * UNSUPPORTED for those of a newer build.
 */
MUST_CHECK enum status lock_request_read(struct bytes bytes, struct lock_request *out);

/* Names must be appended in ascending order. */
void lock_name_append(struct buf *items, struct bytes name);
/* Takes the next name off the front. Returns false if there is no whole one. */
bool lock_name_take(struct bytes *items, struct bytes *out_name);

/* ---- stubs ----------------------------------------------------------------------------------- */

enum lock_stub_flags {
    LOCK_STUB_WAS_HELD = 1u << 0, /* The owner held the lock before this request. */
    LOCK_STUB_IS_FINAL = 1u << 1, /* The grant may be told to the client. */
};

/* A stub names a lease, in a request or in the answer to one. */
struct lock_stub {
    uint64_t number; /* In an answer, 0 means that the lease is gone. */
    uint64_t version;
    uint64_t token; /* 0 for a waiter */
    uint32_t left_ms;
    uint16_t group; /* set for the leases that a session has outside its root */
    uint16_t flags;
};

#define LOCK_STUB_BYTES 32u
#define LOCK_STUBS_MAX 4096u /* in one request */

void lock_stub_append(struct buf *items, const struct lock_stub *stub);
/* Takes the next stub off the front. Returns false if there is no whole one. */
bool lock_stub_take(struct bytes *items, struct lock_stub *out_stub);

/* ---- ids of sessions ------------------------------------------------------------------------- */

#define LOCK_SESSION_ID_BYTES_MAX 48u

/*
 * Writes "session:<ttl_ms>:<24 hex digits>". The slot of the id is the session's root, and with the
 * TTL in it any other group can give the session a lease.
 */
struct bytes lock_session_id(char out_id[LOCK_SESSION_ID_BYTES_MAX],
                             uint32_t ttl_ms,
                             uint64_t random,
                             uint32_t user_mark);
/* The last eight digits of an id tell which user has opened the session. */
bool lock_session_is_of(struct bytes id, uint32_t user_mark);
/* Returns the TTL in the id of a session, or 0 for any other owner. */
uint32_t lock_session_ttl(struct bytes owner);

/* This is the error for a session that has ended or never was. */
#define LOCK_NO_SESSION "NOSESSION the session has ended or never existed; its locks are lost"

#endif
