/*
 * The tests of src/gateway/locker share this fixture. It defines the functions of the router and
 * the waits that a locker calls, so the test decides what each call is answered with, and when.
 */
#ifndef LOCKER_LOCKER_WORLD_H
#define LOCKER_LOCKER_WORLD_H

#include <inttypes.h>

#include "base/protocol/resp_writer.h"
#include "fake_env.h"
#include "gateway/locker/locker.h"
#include "harness.h"
#include "model/data/slot.h"

#define CALLS_MAX 8u
#define NAMES_MAX 4u
#define TTL_MS 9000u
#define TEXT(text) bytes_of_text(text)

/* The names b, c and f are in group 1, as is the home of the session. a, d and e are in group 2. */
#define SESSION "session:6000:000000000000000000000002"

#define OK "+OK\r\n"
#define NIL "*-1\r\n"
#define HELD "$-1\r\n"
#define DOWN "-CLUSTERDOWN no leader\r\n"
#define UNKNOWN "-UNKNOWNRESULT no answer\r\n"
#define NO_SESSION "-" LOCK_NO_SESSION "\r\n"
#define STRANGE "-UNKNOWNRESULT the answer of a group makes no sense\r\n"

struct held_call {
    struct router_request *route;
    uint32_t group;
    struct buf bytes;
    struct lock_request request;
};

static struct locker_world {
    struct fake_env env;
    struct slot_table slots;
    struct router_request *barrier;
    struct locker *locker;
    struct held_call calls[CALLS_MAX]; /* not answered yet, the oldest first */
    size_t call_count;
    struct buf asked; /* a description of each call since the last check */
    struct waiter *waiter;
    uint64_t awaited; /* the number of the claim that it is registered for */
    uint64_t timeout_ms;
    bool are_waits_full;
    struct router_pipeline pipeline;
    struct locker_request request;
    struct buf reply;
    bool is_done;
} w;

/* ---- the router and the waits below ---------------------------------------------------------- */

void router_pipeline_init(struct router_pipeline *pipeline)
{
    *pipeline = (struct router_pipeline){0};
}

void router_pipeline_renews(struct router *r, struct router_pipeline *pipeline)
{
    (void)r;
    (void)pipeline;
}

uint32_t router_group_of_slot(const struct router *r, uint16_t slot)
{
    (void)r;
    CHECK(slot < SLOT_COUNT);
    return w.slots.owners[slot];
}

void router_submit_barrier(struct router *r, struct router_request *request)
{
    (void)r;
    CHECK(w.barrier == NULL && request->pipeline == &w.pipeline);
    w.barrier = request;
}

void router_end_barrier(struct router *r, struct router_request *request)
{
    (void)r;
    CHECK(request == w.barrier && !w.is_done);
    w.barrier = NULL;
}

static inline void describe(uint32_t group, struct lock_request r)
{
    static const char *const verbs[LOCK_VERB_END] = {
        "",      "acquire", "release", "break",    "cancel",   "abandon",   "open",
        "join",  "close",   "end",     "lengthen", "extend",   "keepalive", "look",
        "times", "info",    "list",    "show",     "sessions",
    };
    static const char *const flags[] = {"shared", "wait", "part", "data", "home", "pick"};
    buf_printf(&w.asked, "%s@%u", verbs[r.verb], (unsigned)group);
    for (struct bytes name; lock_verb_has_names(r.verb) && lock_name_take(&r.items, &name);) {
        buf_printf(&w.asked, " %c", name.data[0]);
    }
    for (struct lock_stub stub; r.verb != LOCK_TIMES && lock_stub_take(&r.items, &stub);) {
        buf_printf(&w.asked, " %" PRIu64, stub.number);
    }
    for (unsigned i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if ((r.flags & 1u << i) != 0) {
            buf_printf(&w.asked, " %s", flags[i]);
        }
    }
    if (r.number != 0) {
        buf_printf(&w.asked, " #%" PRIu64, r.number);
    }
    buf_append_text(&w.asked, ";");
}

void router_submit_to_group(struct router *r, uint32_t group, struct router_request *request)
{
    (void)r;
    CHECK(w.call_count < CALLS_MAX);
    struct held_call *c = &w.calls[w.call_count++];
    *c = (struct held_call){.route = request, .group = group};
    buf_init(&c->bytes, SIZE_MAX / 2);
    buf_append_bytes(&c->bytes, request->args[1]);
    CHECK_EQ(lock_request_read(buf_bytes(&c->bytes), &c->request), STATUS_OK);
    CHECK(request->command == lock_carrier(c->request.verb));
    describe(group, c->request);
}

bool waits_begin(struct waits *waits,
                 struct waiter *waiter,
                 const struct wait_name *names,
                 size_t name_count,
                 uint64_t timeout_ms)
{
    (void)waits;
    CHECK(w.waiter == NULL && name_count == 1 && locker_wait_name_read(names->name, &w.awaited));
    w.waiter = w.are_waits_full ? NULL : waiter;
    w.timeout_ms = timeout_ms;
    return !w.are_waits_full;
}

void waits_again(struct waits *waits, struct waiter *waiter)
{
    (void)waits;
    CHECK(waiter == w.waiter);
}

void waits_end(struct waits *waits, struct waiter *waiter)
{
    waits_again(waits, waiter);
    w.waiter = NULL;
}

/* ---- orders ---------------------------------------------------------------------------------- */

static inline void on_done(struct locker_request *r)
{
    CHECK(!w.is_done);
    w.is_done = true;
    memset(r, 0xa5, sizeof *r);
}

static inline void world_start(void)
{
    w = (struct locker_world){0};
    fake_env_init(&w.env);
    slot_table_init(&w.slots, 2);
    w.locker = locker_create(&(struct locker_options){&w.env.base, .slots = &w.slots});
    buf_init(&w.asked, SIZE_MAX / 2);
    buf_init(&w.reply, SIZE_MAX / 2);
    w.request = (struct locker_request){.resp = 2,
                                        .pipeline = &w.pipeline,
                                        .reply = &w.reply,
                                        .done = on_done};
}

static inline enum locker_start start(struct lock_order order)
{
    world_start();
    return locker_submit(w.locker, &w.request, &order);
}

/* Each character of `names` is a name. */
static inline enum locker_start start_acquire(const char *names,
                                              const char *owner,
                                              uint32_t wait_ms)
{
    struct bytes list[NAMES_MAX];
    size_t count = strlen(names);
    for (size_t i = 0; i < count; i++) {
        list[i] = bytes_of(names + i, 1);
    }
    struct lock_request r = {LOCK_ACQUIRE, .ttl_ms = TTL_MS, .count = 1, .owner = TEXT(owner)};
    return start((struct lock_order){r, list, count, wait_ms, .is_all = count > 1});
}

static inline void world_free(void)
{
    locker_stop(w.locker);
    locker_destroy(w.locker);
    CHECK(w.waiter == NULL);
    for (size_t i = 0; i < w.call_count; i++) {
        buf_deinit(&w.calls[i].bytes);
    }
    buf_deinit(&w.asked);
    buf_deinit(&w.reply);
    fake_env_deinit(&w.env);
}

#define CHECK_ASKED(text) (CHECK_BYTES(buf_bytes(&w.asked), TEXT(text)), buf_clear(&w.asked, 0))

/* Checks the client's reply, and that nothing of the operation is left. */
#define FINISH(text)                                                                               \
    (CHECK_ASKED(""),                                                                              \
     CHECK(w.is_done && w.call_count == 0 && w.barrier == NULL),                                   \
     CHECK_BYTES(buf_bytes(&w.reply), TEXT(text)),                                                 \
     CHECK_EQ(locker_memory(w.locker), 0),                                                         \
     world_free())

/* ---- answers --------------------------------------------------------------------------------- */

/* Ends the oldest call with the reply that it has got. */
static inline void end_call(void)
{
    struct held_call c = w.calls[0];
    memmove(w.calls, w.calls + 1, --w.call_count * sizeof c);
    buf_deinit(&c.bytes);
    c.route->done(c.route);
}

static inline struct buf *next_reply(void)
{
    CHECK(w.call_count > 0);
    return w.calls[0].route->reply;
}

static inline void answer(const char *text)
{
    buf_append_text(next_reply(), text);
    end_call();
}

static inline void write_stubs(const struct lock_stub *stubs, size_t count)
{
    struct buf items;
    buf_init(&items, SIZE_MAX / 2);
    for (size_t i = 0; i < count; i++) {
        lock_stub_append(&items, &stubs[i]);
    }
    resp_write_bulk(next_reply(), buf_bytes(&items));
    buf_deinit(&items);
}

#define WRITE_STUBS(...)                                                                           \
    write_stubs((struct lock_stub[]){__VA_ARGS__},                                                 \
                sizeof((struct lock_stub[]){__VA_ARGS__}) / sizeof(struct lock_stub))
#define ANSWER(...) (WRITE_STUBS(__VA_ARGS__), end_call())

#endif
