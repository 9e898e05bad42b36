/* These helpers stand in for a gateway of ZooKeeper's clients. */
#ifndef SHARD_ZNODES_WORLD_H
#define SHARD_ZNODES_WORLD_H

#include "command/znodes.h"
#include "locks_world.h"
#include "model/lock/zk_sessions.h"

#define SECRET "sixteen bytes..."

static struct shard_world world;
static struct shard_world *const here = &world;
static struct buf packet;
static struct buf last_reply;

static inline void begin_on(struct store_medium *medium, unsigned misses, unsigned level)
{
    buf_init(&packet, SIZE_MAX / 2);
    buf_init(&last_reply, SIZE_MAX / 2);
    world_start_as(here, ZK_GROUP, medium, misses);
    shard_raise_level(here->shard, level);
    world_settle(here);
}

static inline void begin(void)
{
    begin_on(NULL, 0, LEVEL_ZOOKEEPER);
}

static inline void end(void)
{
    uint64_t estimates = 0;
    CHECK(shard_audit_pages(here->shard) && shard_audit_bands(here->shard));
    CHECK(shard_audit_bytes(here->shard, &estimates));
    world_stop(here);
    buf_deinit(&packet);
    buf_deinit(&last_reply);
}

static inline void send_as(struct ask *a, struct zk_order order, struct request_id id)
{
    struct buf argument;
    buf_init(&argument, SIZE_MAX / 2);
    zk_order_append(&argument, &order);
    ask_internal(here, a, zk_carrier(&order)->id, buf_bytes(&argument), id, 0);
    buf_deinit(&argument);
}

static inline void send_order(struct ask *a, struct zk_order order)
{
    send_as(a, order, (struct request_id){0});
}

static inline struct zk_answer await_answer(struct ask *a)
{
    struct zk_answer answer = {0};
    for (unsigned turns = 0; !a->is_done; turns++) {
        CHECK(turns < 10000);
        fake_env_advance(&here->env, here->replica.is_held ? 1 : 0);
        world_turn(here);
        world_apply_all(here);
        world_confirm(here);
    }
    buf_deinit(&last_reply);
    last_reply = a->reply;
    CHECK(zk_answer_read(buf_bytes(&last_reply), &answer));
    return answer;
}

static inline struct zk_answer run_order(struct zk_order order)
{
    struct ask a;
    send_order(&a, order);
    return await_answer(&a);
}

static inline struct zk_order hello(uint64_t session)
{
    return (struct zk_order){
        .verb = session == 0 ? ZK_VERB_OPEN : ZK_VERB_ATTACH,
        .timeout_ms = TTL_MS,
        .session = session,
        .body = bytes_of_text(SECRET),
    };
}

/* A connection is the last order that it has sent. */
static inline struct zk_order connection_of(struct zk_answer answer)
{
    struct zk_grant grant = {0};
    CHECK(answer.verdict == ZK_VERDICT_DONE && zk_grant_read(answer.body, &grant));
    return (struct zk_order){ZK_VERB_WRITE, .session = grant.session, .version = grant.version};
}

static inline struct zk_order connect_to(uint64_t session)
{
    return connection_of(run_order(hello(session)));
}

static inline void begin_packet(enum zk_opcode opcode, const char *path)
{
    buf_clear(&packet, SIZE_MAX);
    jute_put_i32(&packet, opcode);
    if (path != NULL) {
        jute_put_bytes(&packet, bytes_of_text(path));
    }
}

static inline struct zk_order next_write(struct zk_order *c)
{
    c->number++;
    c->body = buf_bytes(&packet);
    return *c;
}

static inline void put_contents(enum zk_mode mode)
{
    jute_put_i32(&packet, 0);
    jute_put_i32(&packet, 1);
    jute_put_i32(&packet, ZK_MAY_ALL);
    jute_put_bytes(&packet, bytes_of_text("world"));
    jute_put_bytes(&packet, bytes_of_text("anyone"));
    jute_put_i32(&packet, (int32_t)mode);
}

static inline struct zk_order creation(struct zk_order *c, const char *path, enum zk_mode mode)
{
    begin_packet(mode == ZK_MODE_TTL ? ZK_CREATE_TTL : ZK_CREATE, path);
    put_contents(mode);
    if (mode == ZK_MODE_TTL) {
        jute_put_i64(&packet, 3 * TTL_MS);
    }
    return next_write(c);
}

static inline struct zk_order closing(struct zk_order *c)
{
    c->verb = ZK_VERB_CLOSE;
    buf_clear(&packet, SIZE_MAX);
    return next_write(c);
}

static inline void check_done(struct zk_order order)
{
    struct zk_answer answer = run_order(order);
    CHECK_EQ(answer.verdict, ZK_VERDICT_DONE);
    CHECK_EQ(answer.error, ZK_OK);
}

/* Counts the nodes that clients have made. */
static inline uint64_t count_nodes(void)
{
    struct znode_summary summary = {0};
    begin_packet(ZK_SUMMARY, NULL);
    struct zk_order order = {ZK_VERB_READ, .body = buf_bytes(&packet)};
    CHECK(znode_summary_decode(run_order(order).body, &summary));
    return summary.nodes - ZNODE_BUILT_IN;
}

#endif
