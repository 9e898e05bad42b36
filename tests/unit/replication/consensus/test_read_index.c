/*
 * These tests check when a leader may give out a read index and which answers a follower accepts
 * (READ-7). Replicas and connections are fakes.
 */
#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "fake_env.h"
#include "harness.h"
#include "replication/consensus/message.h"
#include "replication/consensus/replica.h"

#define SENT_MAX 64u
#define GROUPS 3u
#define SELF 1u
#define TERM 7u

/* One group on this node, node 1. */
struct replica {
    uint16_t group;
    uint64_t leader;
    uint64_t durable_term;
    struct engine_config config;
    struct read_index_group questions;
    bool has_point; /* what the leader inherited is committed */
    uint64_t commit;
    uint64_t round; /* that new reads of the leader wait for */
    uint64_t confirmed;
    uint64_t told; /* question that was answered last, */
    uint64_t told_index;
    uint64_t told_term;
    uint64_t told_ms;
    unsigned told_count;
};

/* Messages given to the connections. */
struct peers {
    size_t count;
    struct {
        uint32_t node;
        struct buf bytes;
    } sent[SENT_MAX];
};

struct index_world {
    struct fake_env env;
    struct peers peers;
    struct read_index *read_index;
    struct replica replicas[GROUPS]; /* group 5 + i */
};

/* ---- what read_index.c calls ----------------------------------------------------------------- */

uint16_t replica_group(const struct replica *r)
{
    return r->group;
}

uint64_t replica_id(const struct replica *r)
{
    (void)r;
    return SELF;
}

bool replica_is_leader(const struct replica *r)
{
    return r->leader == SELF;
}

uint64_t replica_leader(const struct replica *r)
{
    return r->leader;
}

uint64_t replica_durable_term(const struct replica *r)
{
    return r->durable_term;
}

void replica_config(const struct replica *r, struct engine_config *out_config)
{
    *out_config = r->config;
}

bool replica_read_begin(struct replica *r, uint64_t *out_index, uint64_t *out_round)
{
    *out_index = r->commit;
    *out_round = r->round;
    return replica_is_leader(r);
}

bool replica_read_point(const struct replica *r, uint64_t *out_index, uint64_t *out_term)
{
    *out_index = r->commit;
    *out_term = TERM - 1;
    return replica_is_leader(r) && r->has_point;
}

uint64_t replica_read_index(const struct replica *r)
{
    return r->commit;
}

bool replica_report_read_index(struct replica *r, uint64_t replica_id)
{
    (void)r;
    (void)replica_id;
    unreachable("the read index is committed");
}

uint64_t replica_confirmed(const struct replica *r)
{
    return r->confirmed;
}

void replica_read_index_told(struct replica *r,
                             uint64_t question,
                             uint64_t index,
                             uint64_t term,
                             uint64_t clock_ms)
{
    r->told = question;
    r->told_index = index;
    r->told_term = term;
    r->told_ms = clock_ms;
    r->told_count++;
}

bool peers_send(struct peers *p,
                uint32_t number,
                enum peer_class class,
                const struct bytes *parts,
                size_t part_count)
{
    ensure(p->count < SENT_MAX && part_count == 1 && class == PEER_URGENT);
    struct buf *bytes = &p->sent[p->count].bytes;
    buf_init(bytes, PEER_MESSAGE_BYTES_MAX);
    buf_append_bytes(bytes, parts[0]);
    p->sent[p->count++].node = number;
    return true;
}

/* ---- the world ------------------------------------------------------------------------------- */

static struct engine_config voters(unsigned count)
{
    struct engine_config config = {.index = 1, .count = count};
    for (unsigned i = 0; i < count; i++) {
        config.members[i] = (struct engine_member){.id = i + 1, .is_voter = true};
    }
    return config;
}

/* All groups are led by that node. */
static void world_start(struct index_world *w, uint64_t leader)
{
    *w = (struct index_world){0};
    fake_env_init(&w->env);
    w->read_index = read_index_create(&w->env.base, &w->peers);
    for (unsigned i = 0; i < GROUPS; i++) {
        struct replica *r = &w->replicas[i];
        r->group = (uint16_t)(5 + i);
        r->leader = leader;
        r->durable_term = TERM;
        r->config = voters(3);
        r->has_point = true;
        r->commit = 100 + i;
        r->round = 1;
        read_index_add(w->read_index, &r->questions, r);
    }
}

static void forget_sent(struct index_world *w)
{
    while (w->peers.count > 0) {
        buf_deinit(&w->peers.sent[--w->peers.count].bytes);
    }
}

static void world_stop(struct index_world *w)
{
    forget_sent(w);
    for (unsigned i = 0; i < GROUPS; i++) {
        read_index_reset(&w->replicas[i].questions);
    }
    read_index_destroy(w->read_index);
    fake_env_deinit(&w->env);
}

static uint64_t ask(struct index_world *w, unsigned i)
{
    return read_index_ask(w->read_index, &w->replicas[i].questions);
}

static struct message_read_round_item question_of(uint64_t sender, unsigned i)
{
    return (struct message_read_round_item){
        .group = (uint16_t)(5 + i),
        .sender = sender,
        .receiver = SELF,
        .term = TERM,
    };
}

/* That node asks this one. */
static void receive_question(struct index_world *w,
                             uint32_t node,
                             uint64_t number,
                             const struct message_read_round_item *item)
{
    struct buf bytes;
    buf_init(&bytes, MIB);
    message_read_round_encode(MESSAGE_READ_INDEX, number, item, 1, &bytes);
    CHECK_EQ(read_index_received(w->read_index, node, buf_bytes(&bytes)), STATUS_OK);
    buf_deinit(&bytes);
}

static void receive_answer(struct index_world *w,
                           uint32_t node,
                           uint64_t number,
                           const struct message_read_index_item *item)
{
    struct buf bytes;
    buf_init(&bytes, MIB);
    message_read_index_encode(number, 1234, item, 1, &bytes);
    CHECK_EQ(read_index_received(w->read_index, node, buf_bytes(&bytes)), STATUS_OK);
    buf_deinit(&bytes);
}

/* The only message is an answer to that question, with this index. */
static void check_answer(struct index_world *w, uint32_t node, uint64_t number, uint64_t index)
{
    uint64_t got_number = 0;
    uint64_t clock_ms = 0;
    uint32_t count = 0;
    CHECK_EQ(w->peers.count, 1u);
    CHECK_EQ(w->peers.sent[0].node, node);
    struct bytes bytes = buf_bytes(&w->peers.sent[0].bytes);
    CHECK_EQ(message_read_index_decode(bytes, &got_number, &clock_ms, &count), STATUS_OK);
    CHECK_EQ(got_number, number);
    CHECK_EQ(clock_ms, env_wall_ms(&w->env.base));
    CHECK_EQ(count, 1u);
    struct message_read_index_item item = message_read_index_item(bytes, 0);
    CHECK_EQ(replica_node(item.question.sender), node);
    CHECK_EQ(item.index, index);
    CHECK_EQ(item.term, TERM - 1);
    forget_sent(w);
}

/* ---- asking ---------------------------------------------------------------------------------- */

/* One message for each leader and turn, with the term of the moment when it leaves. */
TEST(leaders_are_asked_once_a_turn)
{
    struct index_world w;
    world_start(&w, 2);
    w.replicas[1].leader = 3;
    uint64_t first = ask(&w, 0);
    CHECK_EQ(ask(&w, 0), first);
    CHECK_EQ(ask(&w, 1), first);
    CHECK_EQ(ask(&w, 2), first);
    CHECK_EQ(w.peers.count, 0u);
    w.replicas[0].durable_term = TERM + 1;
    read_index_flush(w.read_index);
    CHECK_EQ(w.peers.count, 2u);
    for (size_t i = 0; i < 2; i++) {
        uint64_t number = 0;
        uint32_t count = 0;
        struct bytes bytes = buf_bytes(&w.peers.sent[i].bytes);
        CHECK_EQ(bytes.data[0], MESSAGE_READ_INDEX);
        CHECK_EQ(message_read_round_decode(bytes, &number, &count), STATUS_OK);
        CHECK_EQ(number, first);
        CHECK_EQ(count, w.peers.sent[i].node == 2 ? 2u : 1u);
        struct message_read_round_item item = message_read_round_item(bytes, 0);
        CHECK_EQ(item.sender, SELF);
        CHECK_EQ(item.receiver, w.peers.sent[i].node);
        CHECK_EQ(item.term, item.group == 5 ? TERM + 1 : TERM);
    }
    forget_sent(&w);
    read_index_flush(w.read_index);
    CHECK_EQ(w.peers.count, 0u);
    CHECK(ask(&w, 0) > first);
    world_stop(&w);
}

/* Or this replica has just voted for somebody, which is not on its disk yet. */
TEST(nobody_leads)
{
    struct index_world w;
    world_start(&w, 2);
    (void)ask(&w, 0);
    (void)ask(&w, 1);
    w.replicas[0].leader = 0;
    w.replicas[1].durable_term = 0;
    read_index_flush(w.read_index);
    CHECK_EQ(w.peers.count, 0u);
    world_stop(&w);
}

/* ---- answering ------------------------------------------------------------------------------- */

/* Leader and sender are a majority of the voters in force: the question proves enough. */
TEST(question_confirms_the_term)
{
    static const struct {
        unsigned voters;
        bool is_proof;
    } cases[] = {{1, true}, {2, true}, {3, true}, {4, false}, {5, false}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct index_world w;
        world_start(&w, SELF);
        w.replicas[0].config = voters(cases[i].voters);
        struct message_read_round_item item = question_of(2, 0);
        receive_question(&w, 2, 40, &item);
        if (cases[i].is_proof) {
            check_answer(&w, 2, 40, 100);
        }
        CHECK_EQ(w.peers.count, 0u);
        world_stop(&w);
    }
}

TEST(two_of_three_prove_nothing_in_a_joint_configuration)
{
    struct index_world w;
    world_start(&w, SELF);
    w.replicas[0].config.members[1].side = ENGINE_OUTGOING;
    w.replicas[0].config.members[2].side = ENGINE_INCOMING;
    CHECK(!read_index_is_proof(&w.replicas[0].questions, 2));
    world_stop(&w);
}

/* A learner's request proves nothing, so it waits for a read round that is sent after it. */
TEST(learner_waits_for_a_round)
{
    struct index_world w;
    world_start(&w, SELF);
    struct replica *r = &w.replicas[0];
    r->config.members[1].is_voter = false;
    r->confirmed = 3;
    r->round = 4;
    struct message_read_round_item item = question_of(2, 0);
    receive_question(&w, 2, 40, &item);
    read_index_advanced(w.read_index, &r->questions);
    CHECK_EQ(w.peers.count, 0u);
    r->round = 5;
    receive_question(&w, 2, 41, &item);
    r->commit = 200;
    r->confirmed = 4;
    read_index_advanced(w.read_index, &r->questions);
    check_answer(&w, 2, 40, 200);
    r->confirmed = 5;
    read_index_advanced(w.read_index, &r->questions);
    check_answer(&w, 2, 41, 200);
    read_index_advanced(w.read_index, &r->questions);
    CHECK_EQ(w.peers.count, 0u);
    world_stop(&w);
}

/* The voter's node in another replica epoch is another replica (MOVE-1). */
TEST(earlier_life_proves_nothing)
{
    struct index_world w;
    world_start(&w, SELF);
    struct message_read_round_item item = question_of(replica_id_of(2, 1), 0);
    receive_question(&w, 2, 40, &item);
    CHECK_EQ(w.peers.count, 0u);
    world_stop(&w);
}

/* READ-2: until all that was inherited is committed nobody knows how far reads must see. */
TEST(new_leader_answers_behind_its_noop)
{
    struct index_world w;
    world_start(&w, SELF);
    struct replica *r = &w.replicas[0];
    r->has_point = false;
    struct message_read_round_item item = question_of(2, 0);
    receive_question(&w, 2, 40, &item);
    read_index_advanced(w.read_index, &r->questions);
    CHECK_EQ(w.peers.count, 0u);
    r->has_point = true;
    r->commit = 150;
    read_index_advanced(w.read_index, &r->questions);
    check_answer(&w, 2, 40, 150);
    world_stop(&w);
}

TEST(a_subscriber_hears_of_each_commit_once)
{
    struct index_world w;
    world_start(&w, SELF);
    struct replica *r = &w.replicas[0];
    struct message_read_round_item item = question_of(2, 0);
    receive_question(&w, 2, READ_INDEX_SUBSCRIPTION, &item);
    check_answer(&w, 2, READ_INDEX_SUBSCRIPTION, r->commit);
    receive_question(&w, 2, READ_INDEX_SUBSCRIPTION, &item);
    for (unsigned i = 0; i < READ_INDEX_SUBSCRIPTION_ANSWERS; i++) {
        read_index_advanced(w.read_index, &r->questions);
        check_answer(&w, 2, READ_INDEX_SUBSCRIPTION, r->commit++);
        read_index_advanced(w.read_index, &r->questions);
    }
    CHECK_EQ(w.peers.count, 0u);
    world_stop(&w);
}

TEST(questions_that_are_dropped)
{
    struct index_world w;
    world_start(&w, SELF);
    const struct message_read_round_item good = question_of(2, 0);
    struct message_read_round_item bent = good;
    bent.term = TERM - 1;
    receive_question(&w, 2, 1, &bent);
    bent.term = TERM + 1;
    receive_question(&w, 2, 1, &bent);
    bent = good;
    bent.receiver = 9;
    receive_question(&w, 2, 1, &bent);
    bent = good;
    bent.group = 99;
    receive_question(&w, 2, 1, &bent);
    bent.group = UINT16_MAX;
    receive_question(&w, 2, 1, &bent);
    receive_question(&w, 3, 1, &good); /* node 3 in the name of node 2 */
    w.replicas[0].durable_term = 0;
    bent = good;
    bent.term = 0;
    receive_question(&w, 2, 1, &bent);
    w.replicas[0].durable_term = TERM;
    w.replicas[0].leader = 3;
    receive_question(&w, 2, 1, &good);
    CHECK_EQ(w.peers.count, 0u);
    CHECK_EQ(w.replicas[0].questions.waiting_count, 0u);
    world_stop(&w);
}

/* A leadership that ends, and a node that goes, take their questions with them. */
TEST(waiting_questions_are_forgotten)
{
    struct index_world w;
    world_start(&w, SELF);
    struct replica *r = &w.replicas[0];
    r->config = voters(5);
    struct message_read_round_item items[] = {question_of(2, 0), question_of(3, 0)};
    for (unsigned i = 0; i < 2 * READ_INDEX_WAITING_MAX; i++) {
        r->round = 1 + i;
        receive_question(&w, 2, 2 * i + 1, &items[0]);
        receive_question(&w, 2, 2 * i + 2, &items[0]); /* It replaces the other of its round. */
        CHECK_EQ(r->questions.waiting_count, MIN(i + 1, READ_INDEX_WAITING_MAX));
    }
    r->round = 1;
    CHECK_EQ(r->questions.waiting_count, READ_INDEX_WAITING_MAX);
    read_index_disconnected(w.read_index, 3);
    CHECK_EQ(r->questions.waiting_count, READ_INDEX_WAITING_MAX);
    read_index_disconnected(w.read_index, 2);
    CHECK_EQ(r->questions.waiting_count, 0u);
    receive_question(&w, 3, 7, &items[1]);
    CHECK_EQ(r->questions.waiting_count, 1u);
    read_index_reset(&r->questions);
    r->confirmed = 1;
    read_index_advanced(w.read_index, &r->questions);
    CHECK_EQ(w.peers.count, 0u);
    world_stop(&w);
}

/* ---- being answered -------------------------------------------------------------------------- */

TEST(answers_that_count)
{
    struct index_world w;
    world_start(&w, 2);
    struct replica *r = &w.replicas[0];
    uint64_t first = ask(&w, 0);
    read_index_flush(w.read_index);
    uint64_t second = ask(&w, 0);
    read_index_flush(w.read_index);
    const struct message_read_index_item good = {
        .question = {.group = 5, .sender = SELF, .receiver = 2, .term = TERM},
        .index = 50,
        .term = 6,
    };
    struct message_read_index_item bent = good;
    bent.question.sender = 3; /* asked in an earlier replica epoch */
    receive_answer(&w, 2, first, &bent);
    bent = good;
    bent.question.receiver = 3; /* nobody asked it */
    receive_answer(&w, 3, first, &bent);
    bent = good;
    bent.question.group = 99;
    receive_answer(&w, 2, first, &bent);
    receive_answer(&w, 3, first, &good);      /* node 3 in the name of node 2 */
    receive_answer(&w, 2, second + 1, &good); /* not asked yet */
    receive_answer(&w, 3, READ_INDEX_SUBSCRIPTION, &good);
    CHECK_EQ(r->told_count, 0u);
    receive_answer(&w, 2, second, &good);
    CHECK_EQ(r->told_count, 1u);
    CHECK_EQ(r->told, second);
    CHECK_EQ(r->told_index, 50u);
    CHECK_EQ(r->told_term, 6u);
    CHECK_EQ(r->told_ms, 1234u);
    receive_answer(&w, 2, READ_INDEX_SUBSCRIPTION, &good);
    CHECK_EQ(r->told, READ_INDEX_SUBSCRIPTION);
    receive_answer(&w, 2, first, &good); /* late: the later one counted for it, too */
    receive_answer(&w, 2, second, &good);
    CHECK_EQ(r->told_count, 2u);
    world_stop(&w);
}

TEST(malformed_messages)
{
    struct index_world w;
    world_start(&w, SELF);
    struct message_read_round_item item = question_of(2, 0);
    struct buf bytes;
    buf_init(&bytes, MIB);
    message_read_round_encode(MESSAGE_READ_INDEX, 1, &item, 1, &bytes);
    bytes.data[bytes.size - 1] = 0;
    CHECK_EQ(read_index_received(w.read_index, 2, bytes_of(bytes.data, bytes.size - 1)),
             STATUS_MALFORMED);
    bytes.data[0] = MESSAGE_READ_INDEX_RESULT;
    CHECK_EQ(read_index_received(w.read_index, 2, buf_bytes(&bytes)), STATUS_MALFORMED);
    buf_clear(&bytes, 0);
    struct message_read_round_item *many = mem_alloc_zero((LIMIT_GROUPS + 2) * sizeof many[0]);
    message_read_round_encode(MESSAGE_READ_INDEX, 1, many, LIMIT_GROUPS + 2, &bytes);
    CHECK_EQ(read_index_received(w.read_index, 2, buf_bytes(&bytes)), STATUS_MALFORMED);
    mem_free(many);
    buf_deinit(&bytes);
    CHECK_EQ(w.peers.count, 0u);
    world_stop(&w);
}
