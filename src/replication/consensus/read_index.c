#include "replication/consensus/read_index.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "replication/consensus/message.h"
#include "replication/consensus/replica.h"

struct read_index {
    struct env *env;
    struct peers *peers;
    struct read_index_group *by_number[LIMIT_GROUPS + 1];
    struct list wanted; /* groups (struct read_index_group) with reads since the last request */
    uint64_t next;      /* number of the next request */
    struct message_read_round_item questions[LIMIT_GROUPS + 1]; /* scratch */
    struct message_read_index_item answers[LIMIT_GROUPS + 1];   /* scratch */
    struct buf message;                                         /* scratch */
};

/* A question is a follower's read-index request that waits at the leader. */
struct question {
    struct list link; /* in read_index_group.waiting */
    struct message_read_round_item item;
    uint64_t number;
    uint64_t round;      /* read round that must be confirmed first, or 0 */
    uint64_t index;      /* the read index at its arrival; 0 for a subscription */
    uint64_t index_next; /* A subscription is answered again when this is committed. */
    uint32_t answers;
};

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct read_index *read_index_create(struct env *env, struct peers *peers)
{
    struct read_index *x = mem_alloc_zero(sizeof *x);
    x->env = env;
    x->peers = peers;
    x->next = 1;
    list_init(&x->wanted);
    buf_init(&x->message, PEER_MESSAGE_BYTES_MAX);
    return x;
}

void read_index_destroy(struct read_index *x)
{
    if (x != NULL) {
        buf_deinit(&x->message);
        mem_free(x);
    }
}

void read_index_add(struct read_index *x, struct read_index_group *g, struct replica *replica)
{
    *g = (struct read_index_group){.replica = replica};
    list_init(&g->wanted);
    list_init(&g->waiting);
    ensure(replica_group(replica) <= LIMIT_GROUPS);
    x->by_number[replica_group(replica)] = g;
}

void read_index_remove(struct read_index *x, struct read_index_group *g)
{
    read_index_reset(g);
    x->by_number[replica_group(g->replica)] = NULL;
}

static void forget(struct read_index_group *g, struct question *q)
{
    list_remove(&q->link);
    mem_free(q);
    g->waiting_count--;
}

void read_index_reset(struct read_index_group *g)
{
    list_remove(&g->wanted);
    while (!list_is_empty(&g->waiting)) {
        forget(g, container_of(g->waiting.next, struct question, link));
    }
}

/*
 * A restarted node numbers its requests from 1 again and could mistake a late answer for a new one.
 */
void read_index_disconnected(struct read_index *x, uint32_t number)
{
    for (size_t i = 0; i <= LIMIT_GROUPS; i++) {
        struct read_index_group *g = x->by_number[i];
        struct list *link = g != NULL ? g->waiting.next : NULL;
        while (g != NULL && link != &g->waiting) {
            struct question *q = container_of(link, struct question, link);
            link = link->next;
            if (replica_node(q->item.sender) == number) {
                forget(g, q);
            }
        }
    }
}

/* ---- asking ---------------------------------------------------------------------------------- */

uint64_t read_index_ask(struct read_index *x, struct read_index_group *g)
{
    if (list_is_empty(&g->wanted)) {
        list_append(&x->wanted, &g->wanted);
    }
    return x->next;
}

/*
 * The request carries the current, durable term. That proves that this replica had not voted for a
 * later leader when any of the reads arrived.
 */
static struct message_read_round_item question_of(const struct read_index_group *g)
{
    return (struct message_read_round_item){
        .group = replica_group(g->replica),
        .sender = replica_id(g->replica),
        .receiver = replica_leader(g->replica),
        .term = replica_durable_term(g->replica),
    };
}

static void send_questions(struct read_index *x, uint32_t number, uint64_t question, uint32_t count)
{
    buf_clear(&x->message, 4096);
    message_read_round_encode(MESSAGE_READ_INDEX, question, x->questions, count, &x->message);
    struct bytes part = buf_bytes(&x->message);
    if (!peers_send(x->peers, number, PEER_URGENT, &part, 1)) {
        reached("consensus: question for a read index not sent");
    }
}

void read_index_subscribe(struct read_index *x, const struct read_index_group *g)
{
    x->questions[0] = question_of(g);
    send_questions(x, replica_node(x->questions[0].receiver), READ_INDEX_SUBSCRIPTION, 1);
}

/* Sends node `number` one request for all groups with new reads that it leads. */
static void ask_node(struct read_index *x, uint32_t number)
{
    uint32_t count = 0;
    list_each_safe(link, &x->wanted) {
        struct read_index_group *g = container_of(link, struct read_index_group, wanted);
        if (replica_node(replica_leader(g->replica)) == number) {
            list_remove(&g->wanted);
            if (number != 0 && replica_durable_term(g->replica) != 0) {
                g->leader = replica_leader(g->replica);
                g->asked = x->next;
                x->questions[count++] = question_of(g);
            }
        }
    }
    if (count == 0) {
        return; /* No leader is known, or term and vote are not durable yet (LOG-2). */
    }
    send_questions(x, number, x->next, count);
}

void read_index_flush(struct read_index *x)
{
    if (list_is_empty(&x->wanted)) {
        return;
    }
    while (!list_is_empty(&x->wanted)) {
        struct read_index_group *g = container_of(x->wanted.next, struct read_index_group, wanted);
        ask_node(x, replica_node(replica_leader(g->replica)));
    }
    x->next++;
}

/* ---- answering ------------------------------------------------------------------------------- */

static void send_answers(struct read_index *x, uint32_t number, uint64_t question, uint32_t count)
{
    buf_clear(&x->message, 4096);
    message_read_index_encode(question, env_time_ms(x->env), x->answers, count, &x->message);
    struct bytes part = buf_bytes(&x->message);
    if (!peers_send(x->peers, number, PEER_URGENT, &part, 1)) {
        reached("consensus: read index not sent");
    }
}

/*
 * Returns true if the request alone confirms leadership. Its sender was still in this leader's term
 * after its reads arrived. If the two are a majority of the voters in force, no later leader can
 * have been elected by then.
 */
bool read_index_is_proof(const struct read_index_group *g, uint64_t sender)
{
    struct engine_config config;
    replica_config(g->replica, &config);
    uint64_t self = replica_id(g->replica);
    unsigned agreeing = engine_config_is_voter(&config, self) ? 1 : 0;
    agreeing += sender != self && engine_config_is_voter(&config, sender) ? 1 : 0;
    return agreeing > engine_config_voters(&config) / 2 && !engine_config_is_joint(&config);
}

/*
 * An answer counts for earlier requests too, so a sender needs only its last one for each round.
 * A long round would otherwise collect a request from each turn of a busy follower.
 */
static void forget_earlier(struct read_index_group *g, uint64_t sender, uint64_t round)
{
    list_each(link, &g->waiting) {
        struct question *q = container_of(link, struct question, link);
        if (q->round == round && q->item.sender == sender) {
            forget(g, q);
            return;
        }
    }
}

static void keep(struct read_index_group *g,
                 uint64_t number,
                 const struct message_read_round_item *item,
                 uint64_t round)
{
    if (round != 0) {
        forget_earlier(g, item->sender, round);
    }
    if (g->waiting_count >= READ_INDEX_WAITING_MAX) {
        reached("consensus: too many questions wait for a round");
        return;
    }
    struct question *q = mem_alloc_zero(sizeof *q);
    *q = (struct question){.item = *item, .number = number, .round = round};
    q->index = number != READ_INDEX_SUBSCRIPTION ? replica_read_index(g->replica) : 0;
    list_append(&g->waiting, &q->link);
    g->waiting_count++;
}

/* Names an entry that covers all that any replica may have applied, if it can yet (EARLY-3). */
static bool name_entry(struct read_index_group *g, struct message_read_index_item *answer)
{
    if (!replica_read_point(g->replica, &answer->index, &answer->term)) {
        return false;
    }
    if (answer->index >= replica_read_index(g->replica)) {
        return true;
    }
    answer->index = replica_read_index(g->replica);
    answer->term = 0;
    return replica_report_read_index(g->replica, answer->question.sender);
}

/* Fills *out_answer and returns true, or returns false if the request was queued or dropped. */
static bool answer(struct read_index_group *g,
                   uint64_t number,
                   const struct message_read_round_item *item,
                   struct message_read_index_item *out_answer)
{
    uint64_t index = 0;
    uint64_t round = 0;
    out_answer->question = *item;
    if (!read_index_is_proof(g, item->sender)) {
        if (replica_read_begin(g->replica, &index, &round)) {
            keep(g, number, item, round);
        }
        return false;
    }
    if (!name_entry(g, out_answer)) {
        keep(g, number, item, 0);
        return false;
    }
    return true;
}

/* Even a deposed leader names only committed entries, so this needs no confirmation. */
static void subscribe(struct read_index_group *g, const struct message_read_round_item *item)
{
    list_each(link, &g->waiting) {
        struct question *q = container_of(link, struct question, link);
        if (q->number == READ_INDEX_SUBSCRIPTION && q->item.sender == item->sender) {
            forget(g, q);
            break;
        }
    }
    keep(g, READ_INDEX_SUBSCRIPTION, item, 0);
}

static bool is_for_leader(const struct read_index_group *g,
                          uint32_t number,
                          const struct message_read_round_item *item)
{
    return g != NULL && item->term > 0 && replica_node(item->sender) == number &&
           item->receiver == replica_id(g->replica) && replica_is_leader(g->replica) &&
           item->term == replica_durable_term(g->replica);
}

static struct read_index_group *find(struct read_index *x, uint16_t group)
{
    return group <= LIMIT_GROUPS ? x->by_number[group] : NULL;
}

static enum status take_questions(struct read_index *x, uint32_t number, struct bytes message)
{
    uint64_t question = 0;
    uint32_t count = 0;
    enum status s = message_read_round_decode(message, &question, &count);
    if (s != STATUS_OK || count > LIMIT_GROUPS + 1) {
        return STATUS_MALFORMED;
    }
    uint32_t answered = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct message_read_round_item item = message_read_round_item(message, i);
        struct read_index_group *g = find(x, item.group);
        if (!is_for_leader(g, number, &item)) {
            continue;
        }
        if (question == READ_INDEX_SUBSCRIPTION) {
            subscribe(g, &item);
            read_index_advanced(x, g);
        } else if (answer(g, question, &item, &x->answers[answered])) {
            answered++;
        }
    }
    if (answered > 0) {
        send_answers(x, number, question, answered);
    }
    return STATUS_OK;
}

void read_index_advanced(struct read_index *x, struct read_index_group *g)
{
    list_each_safe(link, &g->waiting) {
        struct question *q = container_of(link, struct question, link);
        struct message_read_index_item *a = &x->answers[0];
        q->index = MIN(q->index, replica_read_index(g->replica));
        if (q->round <= replica_confirmed(g->replica) &&
            replica_read_point(g->replica, &a->index, &a->term) &&
            a->index >= MAX(q->index, q->index_next)) {
            a->question = q->item;
            send_answers(x, replica_node(q->item.sender), q->number, 1);
            q->index_next = a->index + 1;
            if (q->number != READ_INDEX_SUBSCRIPTION ||
                ++q->answers == READ_INDEX_SUBSCRIPTION_ANSWERS) {
                forget(g, q);
            }
        }
    }
}

/* ---- receiving answers ----------------------------------------------------------------------- */

static bool is_awaited(const struct read_index_group *g, uint64_t question, uint64_t leader)
{
    if (question == READ_INDEX_SUBSCRIPTION) {
        return leader == replica_leader(g->replica);
    }
    return leader == g->leader && question <= g->asked && question > g->answered;
}

static enum status take_answers(struct read_index *x, uint32_t number, struct bytes message)
{
    uint64_t question = 0;
    uint64_t clock_ms = 0;
    uint32_t count = 0;
    enum status s = message_read_index_decode(message, &question, &clock_ms, &count);
    for (uint32_t i = 0; s == STATUS_OK && i < count; i++) {
        struct message_read_index_item item = message_read_index_item(message, i);
        struct read_index_group *g = find(x, item.question.group);
        if (g == NULL || item.question.sender != replica_id(g->replica) ||
            replica_node(item.question.receiver) != number ||
            !is_awaited(g, question, item.question.receiver)) {
            reached("consensus: read index that nobody waits for");
            continue;
        }
        g->answered = MAX(g->answered, question);
        replica_read_index_told(g->replica, question, item.index, item.term, clock_ms);
    }
    return s;
}

enum status read_index_received(struct read_index *x, uint32_t number, struct bytes message)
{
    return message.data[0] == MESSAGE_READ_INDEX ? take_questions(x, number, message)
                                                 : take_answers(x, number, message);
}
