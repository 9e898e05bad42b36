#include "replication/consensus/read_rounds.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "replication/consensus/message.h"
#include "replication/consensus/replica.h"

/* A peer with more urgent messages than this in its queue gets no round that it can do without. */
#define PIGGYBACK_QUEUED_BYTES_MAX (4u * KIB)

struct read_rounds {
    struct env *env;
    struct peers *peers;
    struct list groups; /* struct round_group */
    struct round_group *by_number[LIMIT_GROUPS + 1];
    struct list wanted; /* groups with reads since their last round was sent */
    uint64_t next;      /* the round that is sent next */
    /* Later rounds do not restart the timer, as they may be for other groups. */
    struct env_timer again;
    uint64_t again_round;                  /* newest round that the retry timer covers */
    struct message_read_round_item *items; /* scratch */
    size_t item_count;
    size_t item_capacity;
    struct buf message; /* scratch */
};

static struct round_group *group_of(struct list *link)
{
    return container_of(link, struct round_group, link);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

static void want(struct read_rounds *r, struct round_group *g)
{
    if (list_is_empty(&g->wanted)) {
        list_append(&r->wanted, &g->wanted);
    }
}

/* Returns true if all reads of the group have their round, and its answers are not due yet. */
static bool is_on_its_way(struct read_rounds *r, const struct round_group *g)
{
    return g->majority_ms > 0 && g->asked <= g->sent &&
           env_now_us(r->env) / MS_US <
               g->sent_ms + READ_ROUNDS_AGAIN_MS + 2 * (uint64_t)g->majority_ms;
}

/*
 * Schedules a retry in this turn for each group whose reads still wait and whose last round is not
 * newer than `round`. Returns true if some group waits for a newer round.
 */
static bool ask_again(struct read_rounds *r, uint64_t round)
{
    bool has_later = false;
    list_each(link, &r->groups) {
        struct round_group *g = group_of(link);
        if (g->asked <= g->confirmed || !replica_is_leader(g->replica)) {
            continue;
        }
        if (g->sent > round || (round != UINT64_MAX && is_on_its_way(r, g))) {
            has_later = true;
            continue;
        }
        reached("consensus: read round sent again");
        g->sent = 0;
        want(r, g);
    }
    return has_later;
}

static void start_again(struct read_rounds *r)
{
    if (!r->again.deadline.is_set) {
        r->again_round = r->next - 1;
        env_timer_start(r->env, &r->again, READ_ROUNDS_AGAIN_MS);
    }
}

static void again_due(struct env_timer *timer)
{
    struct read_rounds *r = container_of(timer, struct read_rounds, again);
    if (ask_again(r, r->again_round)) {
        start_again(r);
    }
}

struct read_rounds *read_rounds_create(struct env *env, struct peers *peers)
{
    struct read_rounds *r = mem_alloc_zero(sizeof *r);
    r->env = env;
    r->peers = peers;
    r->next = 1;
    r->again.cb = again_due;
    list_init(&r->groups);
    list_init(&r->wanted);
    buf_init(&r->message, PEER_MESSAGE_BYTES_MAX);
    return r;
}

void read_rounds_destroy(struct read_rounds *r)
{
    if (r != NULL) {
        buf_deinit(&r->message);
        mem_free(r->items);
        mem_free(r);
    }
}

void read_rounds_add(struct read_rounds *r, struct round_group *g, struct replica *replica)
{
    *g = (struct round_group){.replica = replica};
    list_append(&r->groups, &g->link);
    list_init(&g->wanted);
    ensure(replica_group(replica) <= LIMIT_GROUPS);
    r->by_number[replica_group(replica)] = g;
}

void read_rounds_remove(struct read_rounds *r, struct round_group *g)
{
    read_rounds_reset(g);
    list_remove(&g->link);
    r->by_number[replica_group(g->replica)] = NULL;
}

void read_rounds_reset(struct round_group *g)
{
    g->asked = 0;
    g->sent = 0;
    g->confirmed = 0;
    g->count = 0;
    list_remove(&g->wanted);
}

uint64_t read_rounds_ask(struct read_rounds *r, struct round_group *g)
{
    want(r, g);
    g->asked = r->next;
    return r->next;
}

/* ---- asking ---------------------------------------------------------------------------------- */

static void add_item(struct read_rounds *r, const struct message_read_round_item *item)
{
    if (r->item_count == r->item_capacity) {
        r->item_capacity = r->item_capacity == 0 ? 64 : 2 * r->item_capacity;
        r->items = mem_realloc(r->items, r->item_capacity * sizeof r->items[0]);
    }
    r->items[r->item_count++] = *item;
}

static uint64_t answered(const struct round_group *g, uint64_t id)
{
    for (unsigned i = 0; i < g->count; i++) {
        if (g->answers[i].id == id) {
            return g->answers[i].round;
        }
    }
    return 0;
}

/* Counts the other voters that answered a newer round than member `than`. Ties go by position. */
static unsigned count_newer(const struct round_group *g,
                            const struct engine_config *config,
                            unsigned than)
{
    unsigned newer = 0;
    uint64_t round = answered(g, config->members[than].id);
    for (unsigned i = 0; i < config->count; i++) {
        bool is_other =
            config->members[i].is_voter && config->members[i].id != replica_id(g->replica);
        uint64_t its = answered(g, config->members[i].id);
        newer += is_other && (its > round || (its == round && i < than)) ? 1 : 0;
    }
    return newer;
}

/* Returns how many answers from other voters complete a majority. */
static unsigned count_needed(const struct round_group *g, const struct engine_config *config)
{
    if (engine_config_is_joint(config)) {
        return config->count; /* It depends on who answers. */
    }
    unsigned selves = engine_config_is_voter(config, replica_id(g->replica)) ? 1 : 0;
    return engine_config_voters(config) / 2 + 1 - selves;
}

/* Forwarded commands make this turn write to the node anyway, and their replies make it write back.
 */
static bool can_piggyback(const struct read_rounds *r, uint32_t number)
{
    return (peers_queued_bytes(r->peers, number, PEER_BULK) > 0 ||
            peers_queued_bytes(r->peers, number, PEER_COORDINATION) > 0 ||
            peers_queued_bytes(r->peers, number, PEER_RENEWALS) > 0) &&
           peers_queued_bytes(r->peers, number, PEER_URGENT) <= PIGGYBACK_QUEUED_BYTES_MAX;
}

static bool is_in_flight(const struct round_group *g)
{
    return g->sent > g->confirmed;
}

/*
 * Asks only as many voters as a majority needs, preferring those that answered most recently,
 * because each request costs its receiver a turn. The first round and retries ask all voters.
 * Those that the round can piggyback to are asked as well, and only they while one is in flight.
 */
static void add_voters(struct read_rounds *r, const struct round_group *g)
{
    struct engine_config config;
    replica_config(g->replica, &config);
    unsigned needed = 0;
    if (!is_in_flight(g)) {
        bool is_retry_slow = g->majority_ms >= READ_ROUNDS_AGAIN_MS;
        needed = g->sent == 0 || is_retry_slow ? config.count : count_needed(g, &config);
    }
    for (unsigned i = 0; i < config.count; i++) {
        uint32_t number = replica_node(config.members[i].id);
        if (config.members[i].is_voter && number != replica_node(replica_id(g->replica)) &&
            (can_piggyback(r, number) || count_newer(g, &config, i) < needed)) {
            struct message_read_round_item item = {
                .group = replica_group(g->replica),
                .sender = replica_id(g->replica),
                .receiver = config.members[i].id,
                .term = replica_term(g->replica),
            };
            add_item(r, &item);
        }
    }
}

static void send_items(struct read_rounds *r,
                       enum message_kind kind,
                       uint64_t round,
                       uint32_t number,
                       const struct message_read_round_item *items,
                       uint32_t count)
{
    buf_clear(&r->message, 4096);
    message_read_round_encode(kind, round, items, count, &r->message);
    struct bytes part = buf_bytes(&r->message);
    /* If the send fails, the retry timer treats it like a lost answer. */
    if (!peers_send(r->peers, number, PEER_URGENT, &part, 1)) {
        reached("consensus: read round not sent");
    }
}

/* Groups the items by receiving node, in place, and sends one message per node. */
static void send_by_node(struct read_rounds *r)
{
    size_t from = 0;
    while (from < r->item_count) {
        uint32_t number = replica_node(r->items[from].receiver);
        size_t to = from + 1;
        for (size_t i = to; i < r->item_count; i++) {
            if (replica_node(r->items[i].receiver) == number) {
                struct message_read_round_item item = r->items[i];
                r->items[i] = r->items[to];
                r->items[to++] = item;
            }
        }
        send_items(r, MESSAGE_READ_ROUND, r->next, number, r->items + from, (uint32_t)(to - from));
        from = to;
    }
}

void read_rounds_flush(struct read_rounds *r)
{
    if (list_is_empty(&r->wanted)) {
        return;
    }
    bool is_any = false;
    r->item_count = 0;
    struct list turn;
    list_take_all(&turn, &r->wanted);
    list_drain(link, &turn) {
        struct round_group *g = container_of(link, struct round_group, wanted);
        if (g->asked <= g->confirmed) {
            reached("consensus: reads are confirmed before their own round");
        } else if (!is_in_flight(g)) {
            is_any = true;
            add_voters(r, g);
            g->sent = r->next;
            g->sent_ms = g->majority_ms > 0 ? env_now_us(r->env) / MS_US : 0;
        } else {
            /* A piggybacked round may reach no majority, so the group still wants its own. */
            list_append(&r->wanted, link);
            if (g->asked == r->next) {
                add_voters(r, g);
            }
        }
    }
    if (is_any || r->item_count > 0) {
        send_by_node(r);
        r->next++;
    }
    start_again(r); /* The answers to earlier rounds in flight may be lost, too. */
}

void read_rounds_connected(struct read_rounds *r, uint32_t number)
{
    (void)number; /* All groups retry, because an extra round does no harm. */
    (void)ask_again(r, UINT64_MAX);
}

/* ---- sending and receiving answers ----------------------------------------------------------- */

static struct round_group *find(struct read_rounds *r, uint16_t group)
{
    return group <= LIMIT_GROUPS ? r->by_number[group] : NULL;
}

static void answer(struct read_rounds *r,
                   uint32_t number,
                   uint64_t round,
                   struct bytes message,
                   uint32_t n)
{
    r->item_count = 0;
    for (uint32_t i = 0; i < n; i++) {
        struct message_read_round_item item = message_read_round_item(message, i);
        struct round_group *g = find(r, item.group);
        if (g != NULL && item.term > 0 && replica_node(item.sender) == number &&
            item.receiver == replica_id(g->replica) &&
            item.term == replica_durable_term(g->replica)) {
            add_item(r, &item);
        }
    }
    if (r->item_count > 0) {
        send_items(r, MESSAGE_READ_ROUND_RESULT, round, number, r->items, (uint32_t)r->item_count);
    }
}

/*
 * Rebuilt followers come back under new ids, so a long leadership can fill the table. The oldest
 * answer then makes way, which is safe: a missing answer only delays reads until the next round.
 */
static void note_answer(struct round_group *g, uint64_t id, uint64_t round)
{
    unsigned i = 0;
    unsigned oldest = 0;
    for (; i < g->count && g->answers[i].id != id; i++) {
        oldest = g->answers[i].round < g->answers[oldest].round ? i : oldest;
    }
    if (i == g->count) {
        i = g->count < ENGINE_MEMBERS_MAX ? g->count++ : oldest;
        g->answers[i].id = id;
        g->answers[i].round = 0;
    }
    g->answers[i].round = MAX(g->answers[i].round, round);
}

/* Returns the newest round that a majority of the voters in force, counting this one, answered. */
static uint64_t quorum_round(const struct round_group *g)
{
    struct engine_config config;
    replica_config(g->replica, &config);
    uint64_t rounds[ENGINE_MEMBERS_MAX];
    for (unsigned i = 0; i < config.count; i++) {
        bool is_self = config.members[i].id == replica_id(g->replica);
        rounds[i] = is_self ? UINT64_MAX : answered(g, config.members[i].id);
    }
    return engine_config_agreed(&config, rounds);
}

static void take_answer(struct read_rounds *r,
                        uint32_t number,
                        uint64_t round,
                        struct bytes message,
                        uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        struct message_read_round_item item = message_read_round_item(message, i);
        struct round_group *g = find(r, item.group);
        if (g == NULL || item.term == 0 || item.sender != replica_id(g->replica) ||
            replica_node(item.receiver) != number || !replica_is_leader(g->replica) ||
            item.term != replica_durable_term(g->replica) || round >= r->next) {
            continue; /* The answer is for another term or replica, or for an unsent round. */
        }
        note_answer(g, item.receiver, round);
        uint64_t confirmed = quorum_round(g);
        /* For a sole voter, quorum_round returns UINT64_MAX. */
        confirmed = confirmed < r->next ? confirmed : r->next - 1;
        if (confirmed > g->confirmed) {
            g->confirmed = confirmed;
            replica_read_rounds_advanced(g->replica);
        }
    }
}

enum status read_rounds_received(struct read_rounds *r, uint32_t number, struct bytes message)
{
    uint64_t round = 0;
    uint32_t count = 0;
    enum status s = message_read_round_decode(message, &round, &count);
    if (s != STATUS_OK) {
        return s;
    }
    if (message.data[0] == MESSAGE_READ_ROUND) {
        answer(r, number, round, message, count);
    } else {
        take_answer(r, number, round, message, count);
    }
    return STATUS_OK;
}
