/*
 * The sandbox runs Lua 5.1 as Redis 7.0 does, and bounds what a script can cost. It knows neither
 * keys nor clocks: a host runs the commands, and decides when a script pauses or ends.
 *
 * A run leaves nothing behind that a later run could see, so it can be discarded and repeated.
 */
#ifndef SANDBOX_SANDBOX_H
#define SANDBOX_SANDBOX_H

#include "base/bytes.h"
#include "base/limits.h"

/* A digest is the SHA-1 of a text in lower-case hexadecimal digits. */
#define SANDBOX_DIGEST_BYTES 40u
/* The calls that take a host need this much stack. */
#define SANDBOX_STACK_BYTES (4u * MIB)

/* A script's first line or a function's registration sets these. The numbers are stored on disk. */
enum sandbox_flags {
    SANDBOX_NO_WRITES = 1u << 0,
    SANDBOX_ALLOW_OOM = 1u << 1,
    SANDBOX_ALLOW_STALE = 1u << 2,
    SANDBOX_NO_CLUSTER = 1u << 3,
    SANDBOX_ALLOW_CROSS_SLOT_KEYS = 1u << 4,
};

enum sandbox_permission {
    SANDBOX_ALLOWED,
    SANDBOX_FORBIDDEN,
    SANDBOX_NO_SUCH_COMMAND,
};

/*
 * Each callback may pause the fiber that it is called on, and other runs may start meanwhile. Once
 * one has returned false, none is called again and the run ends with SANDBOX_STOPPED.
 */
struct sandbox_host {
    /*
     * Accounts for work, in units of about a nanosecond. Whatever a script does, this is called
     * again within a few milliseconds. Equal series of runs report equal amounts.
     */
    bool (*spend)(struct sandbox_host *host, uint64_t work);
    /* Runs a command of at least one argument, and appends its reply in that RESP version. */
    bool (*call)(struct sandbox_host *host,
                 const struct bytes *args,
                 size_t arg_count,
                 uint8_t resp,
                 struct buf *reply);
    /* Takes a line of redis.log, with a level from 0 (debug) to 3 (warning). */
    void (*log)(struct sandbox_host *host, unsigned level, struct bytes text);
    /* Answers redis.acl_check_cmd. If it is NULL, everything is allowed. */
    enum sandbox_permission (*may)(struct sandbox_host *host,
                                   const struct bytes *args,
                                   size_t arg_count);
    /* Answers os.clock, in microseconds from any start. If it is NULL, time stands still. */
    uint64_t (*now_us)(struct sandbox_host *host);
    bool is_held_back; /* chooses redis.REDIS_VERSION (base/redis_version.h) */
    /* Beside older builds, a text that says `server` would work under some leaders only. */
    bool lacks_valkey_names;
};

enum sandbox_result {
    SANDBOX_DONE,
    SANDBOX_ERROR,      /* The reply is an error. As in Redis, the writes before it stand. */
    SANDBOX_OVER_LIMIT, /* The reply is an error that names a limit. The writes must be dropped. */
    SANDBOX_STOPPED,    /* The host has ended the run, and nothing was appended to the reply. */
};

/* A sandbox holds interpreters with their compiled texts, one for each run that is under way. */
struct sandbox;

struct sandbox *sandbox_create(void);
/* Lowers the limit of all scripts together, before the first has run. */
void sandbox_limit_memory(struct sandbox *s, uint64_t bytes);
/* No run may be under way. Accepts NULL. */
void sandbox_destroy(struct sandbox *s);
/* Returns the bytes that all its interpreters hold. */
uint64_t sandbox_memory(const struct sandbox *s);

void sandbox_digest(struct bytes text, char out_digest[SANDBOX_DIGEST_BYTES]);

/* A program is a script, or a function of a library. Its text includes any "#!" line. */
struct sandbox_program {
    struct bytes digest; /* of the text, which is compiled only if this is new */
    struct bytes text;
    struct bytes function; /* empty for a script */
};

/* Everything is borrowed until the run ends. */
struct sandbox_input {
    struct sandbox_program program;
    const struct bytes *keys;
    size_t key_count;
    const struct bytes *args;
    size_t arg_count;
    uint8_t resp;  /* RESP version of the reply */
    uint64_t seed; /* for math.random */
    bool
        is_shallow; /* The reply is cut before RESP_REPLY_LEVELS_MAX, for a reader that needs it. */
};

/*
 * Runs a program and appends one reply of at most LIMIT_REPLY_ELEMENTS_BYTES, which resp_reply_size
 * accepts even inside an array.
 */
enum sandbox_result sandbox_run(struct sandbox *s,
                                struct sandbox_host *host,
                                const struct sandbox_input *input,
                                struct buf *reply);

/* Compiles a script and reads its flags. Only an error is appended to the reply. */
enum sandbox_result sandbox_check_script(struct sandbox *s,
                                         struct sandbox_host *host,
                                         const struct sandbox_program *script,
                                         unsigned *out_flags,
                                         struct buf *reply);

/* This describes a function that a library has registered. It is borrowed for the callback. */
struct sandbox_function {
    struct bytes library;
    struct bytes name;
    struct bytes description;
    bool has_description;
    unsigned flags;
};

/*
 * Loads a library as FUNCTION LOAD does. If that succeeds, it calls fn for each function, of which
 * there is at least one. Only an error is appended to the reply.
 */
enum sandbox_result sandbox_check_library(struct sandbox *s,
                                          struct sandbox_host *host,
                                          const struct sandbox_program *library,
                                          void (*fn)(void *ctx, const struct sandbox_function *f),
                                          void *ctx,
                                          struct buf *reply);

#endif
