/* The shard's tests of named locks share these helpers, which stand in for a gateway's locker. */
#ifndef SHARD_LOCKS_WORLD_H
#define SHARD_LOCKS_WORLD_H

#include <inttypes.h>
#include <stdio.h>

#include "command/locks.h"
#include "script_world.h"

#define TTL_MS 1000u
#define SESSION "session:1000:0123456789abcdef01234567"
#define STEP_MS 10u

static inline struct shard_world *start_locks(struct script_world *sw)
{
    struct shard_world *w = start(sw);
    shard_raise_level(w->shard, LEVEL_LOCKS);
    world_settle(w);
    return w;
}

/* The name may be NULL. */
static inline void ask_lock(struct shard_world *w,
                            struct ask *a,
                            const char *name,
                            struct lock_request r)
{
    struct buf argument;
    buf_init(&argument, KIB);
    lock_request_append(&argument, &r);
    if (name != NULL) {
        lock_name_append(&argument, bytes_of_text(name));
    }
    ask_internal(w, a, lock_carrier(r.verb)->id, buf_bytes(&argument), (struct request_id){0}, 0);
    buf_deinit(&argument);
}

static inline struct lock_request wish(const char *owner, unsigned flags)
{
    return (struct lock_request){LOCK_ACQUIRE,
                                 flags,
                                 TTL_MS,
                                 .count = 1,
                                 .owner = bytes_of_text(owner)};
}

/* The owner is "me". */
static inline struct lock_request of_holder(enum lock_verb verb, uint64_t token, uint32_t ttl_ms)
{
    return (
        struct lock_request){verb, .ttl_ms = ttl_ms, .number = token, .owner = bytes_of_text("me")};
}

static inline struct lock_request of_session(enum lock_verb verb)
{
    return (struct lock_request){verb, .owner = bytes_of_text(SESSION)};
}

/* Returns the first stub of the reply, and frees that. */
static inline struct lock_stub stub_of(struct ask *a)
{
    struct bytes rest = buf_bytes(&a->reply);
    struct resp_value value = {0};
    struct lock_stub stub = {0};
    CHECK(a->is_done && resp_value_read(&rest, &value) == STATUS_OK);
    CHECK(value.type == RESP_TYPE_BULK && lock_stub_take(&value.text, &stub));
    buf_deinit(&a->reply);
    return stub;
}

static inline struct lock_stub take(struct shard_world *w,
                                    const char *name,
                                    const char *owner,
                                    unsigned flags)
{
    struct ask a;
    ask_lock(w, &a, name, wish(owner, flags));
    world_settle(w);
    return stub_of(&a);
}

static inline void check_lock(struct shard_world *w,
                              const char *name,
                              struct lock_request r,
                              const char *reply)
{
    struct ask a;
    ask_lock(w, &a, name, r);
    world_settle(w);
    check_reply(&a, reply);
}

static inline void open_session(struct shard_world *w)
{
    check_lock(w, NULL, of_session(LOCK_OPEN), "$37\r\n" SESSION "\r\n");
}

static inline bool is_held(struct shard_world *w, const char *name)
{
    return lock_table_holders(w->shard->state.locks, bytes_of_text(name)) != NULL;
}

/* Lets time pass in steps that are too small to count as a stall. */
static inline void pass(struct shard_world *w, uint64_t ms)
{
    for (uint64_t i = 0; i < ms / STEP_MS; i++) {
        fake_env_advance(&w->env, STEP_MS);
        world_turn(w);
        world_apply_all(w);
    }
}

/* Puts the token in place of each '#'. The text is good until the second call after this one. */
static inline const char *with(const char *text, uint64_t token)
{
    static char texts[2][256];
    static unsigned turn;
    char *out = texts[turn++ % 2];
    size_t size = 0;
    for (; *text != '\0'; text++) {
        CHECK(size < sizeof texts[0] - 24);
        size += (size_t)(*text == '#' ? snprintf(out + size, 24, "%" PRIu64, token)
                                      : snprintf(out + size, 2, "%c", *text));
    }
    return out;
}

#define FENCED "-FENCED token # does not hold the lock; nothing was executed\r\n"

#endif
