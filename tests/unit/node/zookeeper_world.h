/* A whole node that is alone, in virtual time, with clients on its ZooKeeper port. */
#ifndef NODE_ZOOKEEPER_WORLD_H
#define NODE_ZOOKEEPER_WORLD_H

#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/jute.h"
#include "fake_env.h"
#include "node/node_internal.h"

#define WORLD_ADDRESS "a:2181"
#define WORLD_MEMORY (4u * MIB)
#define WORLD_STEP_MS 50u
#define WORLD_TURNS_MAX 1000000u

struct world {
    struct fake_net net;
    struct fake_env env;
    struct fake_env outside;
    struct node *node;
};

struct caller {
    struct world *world;
    struct env_conn *conn; /* NULL once it is closed */
    struct buf got;
};

/* Runs until nothing moves. A node that never rests breaks the test. */
static inline void settle(struct world *w)
{
    unsigned turns = 0;
    do {
        ensure(turns++ < WORLD_TURNS_MAX && !w->env.base.is_halted);
        fake_env_advance(&w->env, 0);
        w->env.base.turn(w->env.base.turn_owner);
        fake_env_forget(&w->env);
    } while (fake_env_run(&w->env) || fake_net_step(&w->net) ||
             timers_next_due_us(&w->env.timers) <= w->env.now_us);
}

static inline void pass(struct world *w, unsigned ms)
{
    for (unsigned passed = 0; passed < ms; passed += WORLD_STEP_MS) {
        fake_env_advance(&w->env, WORLD_STEP_MS);
        settle(w);
    }
}

static inline enum status open_engine(void *ctx,
                                      const char *dir,
                                      struct store_engine **out,
                                      struct error *error)
{
    (void)ctx;
    (void)dir;
    (void)error;
    *out = store_engine_mem_create(NULL);
    return STATUS_OK;
}

/* The password may be NULL. */
static inline struct world *world_start_at(const char *password, unsigned level)
{
    const struct node_options options = {
        .config.data_dir = "d",
        .listen.at[LISTEN_PLAIN][0] = "a:1",
        .listen.at[LISTEN_ZOOKEEPER][0] = WORLD_ADDRESS,
        .config.log_segment_bytes = 64 * KIB,
        .config.disk_reserve = MIB,
        .open_engine = open_engine,
        .config.groups = 1,
        .config.buffer_memory = WORLD_MEMORY,
        .config.cache_memory = 8 * MIB,
        .requirepass = password,
        .password_cost = 1,
        .levels_unknown = LEVEL_NEWEST - level,
    };
    struct error error;
    struct world *w = mem_alloc_zero(sizeof *w);
    fake_net_init(&w->net);
    fake_env_init(&w->env);
    fake_env_init(&w->outside);
    w->env.net = w->outside.net = &w->net;
    w->node = node_create(&w->env.base, &options);
    enum status status = node_start(w->node, &error);
    ensure(status == STATUS_OK);
    const struct server *s = &w->node->server;
    for (unsigned i = 0; s->level < LEVEL_ZOOKEEPER || !acl_is_current(&s->acl, w->env.now_us);
         i++) {
        ensure(i < 1000);
        pass(w, WORLD_STEP_MS);
    }
    return w;
}

static inline struct world *world_start(const char *password)
{
    return world_start_at(password, LEVEL_NEWEST);
}

/* All callers have left, and must have left nothing behind. */
static inline void world_stop(struct world *w)
{
    ensure(w->node->server.session_count == 0 && w->node->server.memory == 0);
    ensure(w->node->front.zookeeper->connections == 0);
    fake_net_drop(&w->net, &w->env);
    env_file_close(&w->env.base, w->node->log.file);
    env_file_close(&w->env.base, w->node->log.prepared);
    node_destroy(w->node);
    fake_env_deinit(&w->env);
    fake_env_deinit(&w->outside);
    fake_net_deinit(&w->net);
    mem_free(w);
}

static inline void caller_ignore(struct env_conn *conn)
{
    (void)conn;
}

static inline void caller_read(struct env_conn *conn, struct bytes bytes)
{
    buf_append_bytes(&((struct caller *)conn->owner)->got, bytes);
}

static inline void caller_closed(struct env_conn *conn)
{
    ((struct caller *)conn->owner)->conn = NULL;
}

static inline void caller_dial(struct caller *c, struct world *w, const char *address)
{
    static const struct env_conn_events events = {
        .connected = caller_ignore,
        .read = caller_read,
        .ended = env_conn_close,
        .drained = caller_ignore,
        .closed = caller_closed,
    };
    *c = (struct caller){.world = w};
    buf_init(&c->got, SIZE_MAX / 2);
    c->conn = env_connect(&w->outside.base, address, &events, c);
    settle(w);
}

static inline void caller_start(struct caller *c, struct world *w)
{
    caller_dial(c, w, WORLD_ADDRESS);
}

static inline void caller_leave(struct caller *c)
{
    if (c->conn != NULL) {
        env_conn_close(c->conn);
    }
    settle(c->world);
    buf_deinit(&c->got);
}

/* Sends the bytes, and forgets what has come before. */
static inline void say(struct caller *c, struct bytes bytes)
{
    buf_clear(&c->got, 0);
    (void)env_conn_write(c->conn, bytes);
    settle(c->world);
}

/* Connects, and asks for a new session. */
static inline void caller_open(struct caller *c, struct world *w, int32_t timeout_ms)
{
    struct buf hello;
    buf_init(&hello, KIB);
    size_t begin = jute_begin_packet(&hello);
    jute_put_i32(&hello, 0);
    jute_put_i64(&hello, 0);
    jute_put_i32(&hello, timeout_ms);
    jute_put_i64(&hello, 0);
    jute_put_i32(&hello, 0);
    jute_end_packet(&hello, begin);
    caller_start(c, w);
    say(c, buf_bytes(&hello));
    buf_deinit(&hello);
}

#endif
