/* A peer's internal command reaches a shard only if a coordinator there could have sent it. */
#include "base/endian.h"
#include "command/locks.h"
#include "gateway/router/internal.h"
#include "model/format/txn_message.h"
#include "model/keyspace/effects.h"
#include "router_world.h"

#define PEER 2u
#define PEER_START_NUMBER 5u

#define REMOVED 4u
#define REMOVED_START_NUMBER 50u

static uint32_t start_closed(void *owner, uint32_t node)
{
    (void)owner;
    return node == REMOVED ? REMOVED_START_NUMBER : 0;
}

/* Returns true if the group's shard got it. */
static bool is_taken_by(uint16_t group,
                        enum command_id id,
                        const struct bytes *args,
                        uint32_t count)
{
    struct world w;
    struct buf command;
    struct buf message;
    world_start(&w);
    w.router->options.start_closed = start_closed;
    buf_init(&command, SIZE_MAX / 2);
    buf_init(&message, SIZE_MAX / 2);
    bool is_write = (command_by_id((uint16_t)id)->flags & COMMAND_WRITE) != 0;
    struct entry_command c = {
        .id = (uint16_t)id,
        .semantics = 1,
        .resp = 2,
        .request = {.node = PEER, .start_number = PEER_START_NUMBER, .sequence = is_write ? 1 : 0},
        .arg_count = count,
    };
    entry_append(&command, &c, args);
    forward_requests_start(&message, PEER_START_NUMBER);
    forward_batch_append(&message,
                         &(struct forward_batch){.group = group, .count = 1, .correlation_id = 1});
    forward_command_append(&message, buf_bytes(&command));
    CHECK_EQ(router_received(w.router, PEER, buf_bytes(&message)), STATUS_OK);
    bool is_taken = w.shards[group].held_count == 1;
    if (is_taken) {
        CHECK(w.shards[group].held[0]->order_token != 0);
        answer_here(&w, group, SHARD_DONE, "+OK\r\n");
    }
    turn(&w);
    fake_env_forget(&w.env);
    buf_deinit(&command);
    buf_deinit(&message);
    world_stop(&w);
    return is_taken;
}

static bool is_taken(enum command_id id, struct bytes argument)
{
    return is_taken_by(1, id, &argument, 1);
}

/* ---- work ------------------------------------------------------------------------------------ */

struct parts {
    struct txn_work work;
    struct entry_command command;
    const char *name;
    const char *key;
    const char *compare;
    const char *effect; /* or NULL: a command */
    uint16_t participants[2];
};

static const struct parts plain = {
    .work =
        {
            .id = {.node = PEER, .start_number = PEER_START_NUMBER, .sequence = 7},
            .watermark = 6,
            .participant_count = 2,
        },
    .name = "get",
    .key = "b",
    .compare = "f",
    .participants = {1, 4},
};

static bool is_work_taken(enum command_id id, const struct parts *p)
{
    struct buf body;
    struct buf compares;
    struct buf argument;
    uint8_t participants[4];
    struct txn_work work = p->work;
    buf_init(&body, SIZE_MAX / 2);
    buf_init(&compares, SIZE_MAX / 2);
    buf_init(&argument, SIZE_MAX / 2);
    if (p->effect != NULL) {
        struct effect e = {.kind = EFFECT_DELETE, .key = bytes_of_text(p->effect)};
        effect_append(&body, &e);
        work.flags |= TXN_IS_EFFECTS;
    } else {
        struct bytes args[] = {bytes_of_text(p->name), bytes_of_text(p->key)};
        const struct command *row = command_find(args, 2);
        struct entry_command c = p->command;
        c.id = row != NULL ? (uint16_t)row->id : (uint16_t)COMMAND_ID_TXNABORT;
        c.semantics = 1;
        c.resp = c.resp != 0 ? c.resp : 2;
        c.arg_count = 1;
        entry_append(&body, &c, args + 1);
        work.command_count = 1;
    }
    struct txn_compare compare = {.key = bytes_of_text(p->compare)};
    txn_compare_append(&compares, &compare);
    work.compare_count = 1;
    put_u16_le(participants, p->participants[0]);
    put_u16_le(participants + 2, p->participants[1]);
    work.participants = bytes_of(participants, 2u * work.participant_count);
    work.compares = buf_bytes(&compares);
    work.body = buf_bytes(&body);
    txn_work_append(&argument, &work);
    bool taken = is_taken(id, buf_bytes(&argument));
    buf_deinit(&body);
    buf_deinit(&compares);
    buf_deinit(&argument);
    return taken;
}

TEST(prepares)
{
    struct parts p = plain;
    CHECK(is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p.effect = "b";
    CHECK(is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p.effect = "c"; /* of group 2 */
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p = plain;
    p.key = "c";
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p = plain;
    p.compare = "c";
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p = plain;
    p.participants[0] = 2; /* group 1 is not one of them */
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p = plain;
    p.participants[1] = GROUPS + 1;
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
}

/* TXN-11: only the coordinator may use its ids and finished watermarks. */
TEST(prepares_in_another_name)
{
    struct parts p = plain;
    p.work.id.node = 3;
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p = plain;
    p.work.id.start_number--;
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p = plain;
    p.work.watermark = 7; /* over, before it has begun */
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p = plain;
    p.command.request.node = 3; /* a request of somebody, within */
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p = plain;
    p.name = "no command"; /* an internal one, within */
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p = plain;
    p.command.resp = 4;
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
}

/* With an argument each, as all of these. */
TEST(whole_databases_in_a_body)
{
    struct parts p = plain;
    p.name = "flushdb";
    CHECK(is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p.name = "dbsize"; /* takes none */
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p.name = "scan"; /* WALK stands for it */
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
    p.name = "keys";
    CHECK(!is_work_taken(COMMAND_ID_TXNPREPARE, &p));
}

TEST(work_of_one_group)
{
    struct parts p = plain;
    p.work = (struct txn_work){.flags = TXN_STRICT};
    CHECK(is_work_taken(COMMAND_ID_EXEC, &p));
    CHECK(is_work_taken(COMMAND_ID_EXECREAD, &p));
    p.work.flags = TXN_WAITS_FOR_LOCKS;
    CHECK(!is_work_taken(COMMAND_ID_EXEC, &p));
    CHECK(!is_work_taken(COMMAND_ID_EXEC, &plain));  /* with participants */
    p.work = (struct txn_work){.id = plain.work.id}; /* under an absence lock */
    CHECK(is_work_taken(COMMAND_ID_EXEC, &p));
    CHECK(!is_work_taken(COMMAND_ID_EXECREAD, &p));
    p.work.id.sequence = 0;
    CHECK(!is_work_taken(COMMAND_ID_EXEC, &p));
    p.work.id = plain.work.id;
    p.work.id.node = 3;
    CHECK(!is_work_taken(COMMAND_ID_EXEC, &p));
    CHECK(!is_taken(COMMAND_ID_EXEC, bytes_of_text("no work")));
}

/* ---- orders and keys ------------------------------------------------------------------------- */

static bool is_order_taken(enum command_id id, struct txn_order order)
{
    struct buf argument;
    buf_init(&argument, 1000);
    txn_order_append(&argument, &order);
    bool taken = is_taken(id, buf_bytes(&argument));
    buf_deinit(&argument);
    return taken;
}

TEST(orders)
{
    const struct txn_order own = {{PEER, PEER_START_NUMBER, 9}, .watermark = 4};
    const struct txn_order others = {{3, 8, 9}, .watermark = 0};
    static const enum command_id outcomes[] = {
        COMMAND_ID_TXNCHECK,
        COMMAND_ID_TXNCOMMIT,
        COMMAND_ID_TXNABORT,
    };
    for (size_t i = 0; i < 3; i++) {
        CHECK(is_order_taken(outcomes[i], own));
        CHECK(is_order_taken(outcomes[i], others)); /* anyone may recover */
        CHECK(
            !is_order_taken(outcomes[i],
                            (struct txn_order){{3, 8, 9}, .watermark = 4})); /* foreign watermark */
        CHECK(!is_order_taken(outcomes[i],
                              (struct txn_order){{PEER, PEER_START_NUMBER, 9}, .watermark = 9}));
        CHECK(!is_order_taken(outcomes[i],
                              (struct txn_order){{PEER, PEER_START_NUMBER, 0}, .watermark = 0}));
    }
    CHECK(is_order_taken(COMMAND_ID_TXNMARK,
                         (struct txn_order){{PEER, PEER_START_NUMBER, 0}, .watermark = 4}));
    CHECK(!is_order_taken(COMMAND_ID_TXNMARK, (struct txn_order){{3, 8, 0}, .watermark = 4}));
    CHECK(!is_order_taken(COMMAND_ID_TXNMARK,
                          (struct txn_order){{PEER, PEER_START_NUMBER - 1, 0}, .watermark = 4}));
}

/* TXN-12: a node closes what it was before, and nothing else. */
TEST(the_dead)
{
    static const enum command_id orders[] = {COMMAND_ID_TXNCLOSE, COMMAND_ID_TXNEND};
    for (size_t i = 0; i < 2; i++) {
        CHECK(is_order_taken(orders[i],
                             (struct txn_order){{PEER, PEER_START_NUMBER - 1, 0}, .watermark = 0}));
        CHECK(!is_order_taken(orders[i],
                              (struct txn_order){{PEER, PEER_START_NUMBER, 0}, .watermark = 0}));
        CHECK(!is_order_taken(orders[i],
                              (struct txn_order){{3, PEER_START_NUMBER - 1, 0}, .watermark = 0}));
    }
}

TEST(any_node_closes_one_that_its_map_has_removed)
{
    static const struct {
        struct txn_id id;
        bool is_good;
    } cases[] = {
        {{REMOVED, REMOVED_START_NUMBER, 0}, true},
        {{REMOVED, REMOVED_START_NUMBER + 1, 0}, false},
        {{REMOVED, REMOVED_START_NUMBER, 1}, false},
        {{3, 0, 0}, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf order;
        buf_init(&order, KIB);
        txn_order_append(&order, &(struct txn_order){.id = cases[i].id});
        struct bytes argument = buf_bytes(&order);
        CHECK_EQ(is_taken(COMMAND_ID_TXNCLOSE, argument), cases[i].is_good);
        CHECK_EQ(is_taken(COMMAND_ID_TXNEND, argument), cases[i].is_good);
        CHECK_EQ(is_taken_by(0, COMMAND_ID_TXNCLOSE, &argument, 1), cases[i].is_good);
        CHECK_EQ(is_taken_by(0, COMMAND_ID_TXNEND, &argument, 1), cases[i].is_good);
        buf_deinit(&order);
    }
}

TEST(only_the_metadata_group_takes_a_map)
{
    struct bytes args[] = {bytes_of_text("b"), bytes_of_text("map 1"), bytes_of_text("more")};
    CHECK(is_taken_by(0, COMMAND_ID_MAPSWAP, args, 2));
    CHECK(!is_taken_by(0, COMMAND_ID_MAPSWAP, args, 1));
    CHECK(!is_taken_by(0, COMMAND_ID_MAPSWAP, args, 3));
    CHECK(!is_taken_by(1, COMMAND_ID_MAPSWAP, args, 2));
}

TEST(the_metadata_group_tells_versions)
{
    struct buf key = buf_empty(KIB);
    txn_key_append(&key, &(struct txn_key){.key = bytes_of_text("scripts")});
    struct bytes argument = buf_bytes(&key);
    CHECK(is_taken_by(0, COMMAND_ID_VERSIONS, &argument, 1));
    CHECK(!is_taken_by(0, COMMAND_ID_ROWS, &argument, 1));
    argument.size--;
    CHECK(!is_taken_by(0, COMMAND_ID_VERSIONS, &argument, 1));
    buf_deinit(&key);
}

TEST(keys)
{
    static const enum command_id reads[] = {COMMAND_ID_VERSIONS, COMMAND_ID_ROWS};
    for (size_t i = 0; i < 2; i++) {
        struct buf argument;
        buf_init(&argument, 1000);
        txn_key_append(&argument, &(struct txn_key){.key = bytes_of_text("b")});
        txn_key_append(&argument, &(struct txn_key){.key = bytes_of_text("f"), .database = 3});
        CHECK(is_taken(reads[i], buf_bytes(&argument)));
        CHECK(!is_taken(reads[i], bytes_of(argument.data, argument.size - 1)));
        txn_key_append(&argument, &(struct txn_key){.key = bytes_of_text("c")});
        CHECK(!is_taken(reads[i], buf_bytes(&argument)));
        buf_deinit(&argument);
    }
    CHECK(!is_taken(COMMAND_ID_EXPIRE_DUE, bytes_of_text("b"))); /* for leaders alone */
}

/* ---- named locks ----------------------------------------------------------------------------- */

/* Each character of `names` is a name. Without any, the request has one stub. */
static bool is_lock_request_taken(struct lock_request r, const char *names, size_t cut)
{
    struct buf argument;
    buf_init(&argument, KIB);
    lock_request_append(&argument, &r);
    if (names == NULL) {
        lock_stub_append(&argument, &(struct lock_stub){0});
    }
    for (; names != NULL && *names != '\0'; names++) {
        lock_name_append(&argument, bytes_of(names, 1));
    }
    bool taken = is_taken(lock_carrier(r.verb)->id, bytes_of(argument.data, argument.size - cut));
    buf_deinit(&argument);
    return taken;
}

TEST(lock_requests)
{
    struct lock_request acquire = {LOCK_ACQUIRE, .ttl_ms = 1, .count = 1};
    CHECK(is_lock_request_taken(acquire, "bf", 0));
    CHECK(!is_lock_request_taken(acquire, "bf", 1));
    CHECK(!is_lock_request_taken(acquire, "bc", 0)); /* a name of another group */
    CHECK(is_lock_request_taken((struct lock_request){.verb = LOCK_EXTEND}, "b", 0));
    CHECK(!is_lock_request_taken((struct lock_request){.verb = LOCK_EXTEND}, "c", 0));
    CHECK(is_lock_request_taken((struct lock_request){.verb = LOCK_CANCEL}, NULL, 0));
    CHECK(!is_lock_request_taken((struct lock_request){.verb = LOCK_END}, NULL, 0));
    CHECK(!is_lock_request_taken((struct lock_request){.verb = LOCK_LENGTHEN}, NULL, 0));
}

TEST(a_session_opens_only_at_its_home)
{
    unsigned taken = 0;
    for (uint64_t i = 0; i < 8; i++) {
        char id[LOCK_SESSION_ID_BYTES_MAX];
        struct lock_request r = {LOCK_OPEN, .owner = lock_session_id(id, 1000, i, 0)};
        bool is_home = slot_of_key(r.owner) < SLOT_COUNT / 4;
        CHECK_EQ(is_lock_request_taken(r, "", 0), is_home);
        taken += is_home ? 1 : 0;
        r.verb = LOCK_CLOSE;
        CHECK(is_lock_request_taken(r, "", 0));
    }
    CHECK(taken > 0 && taken < 8);
}
