/* This file sends a client in Cluster mode to the new master of a slot. */
#include "command/admin/cluster_mode.h"

#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/pubsub.h"
#include "gateway/session/internal.h"
#include "model/data/topology.h"

/* A connection is redirected for at most one further slot in this time. */
#define REDIRECT_US ((uint64_t)SECOND_US)
/* The rest of a pipeline may follow its first command so much later, after a delayed ACK. */
#define COMPANY_MS 50u
/* A pipeline may have only one command for this node, but hardly so many times in a row. */
#define LONE_COMMANDS 16u
/* This outlasts the usual timeouts of phpredis, after which it tries a failed master again. */
#define LOOP_US ((uint64_t)10 * SECOND_US)
/* A connection that was refused a disputed slot looks so often whether that has ended. */
#define DISPUTE_MS 100u

/* This is what a connection's redirections have told it. */
struct session_told {
    struct slot_set slots;
    uint64_t added_us; /* the topology's time when the last slot was added */
    /* The latest redirections were all for lone commands on this slot, without a pause. */
    uint16_t loop_slot;
    uint64_t loop_began_us;
    uint64_t loop_last_us;
};

/* A connection could not subscribe to channels of these slots, because they were disputed. */
struct session_refused {
    struct session *session;
    struct slot_set slots;
    struct env_timer timer;
};

void session_redirect_deinit(struct session *session)
{
    if (session->redirect.refused != NULL) {
        env_timer_stop(session->server->env, &session->redirect.refused->timer);
    }
    mem_free(session->redirect.refused);
    mem_free(session->redirect.told);
}

void session_set_topology(struct session *session, struct topology *topology)
{
    session->client.topology = topology;
    session->client.subscriber.slots = &topology->announced;
}

/* ---- shard channels (SLOTS-10) --------------------------------------------------------------- */

bool session_may_have_resubscribed(const struct session *session)
{
    const struct topology *t = session->client.topology;
    /* A command that has run soon after the hang may have been sent during it. */
    bool has_hung = session->client.created_us < t->woke_us &&
                    session->redirect.subscribed_us < t->woke_us + TOPOLOGY_SETTLED_US;
    return t->node_count > 1 &&
           subscriber_count(&session->client.subscriber, TOPIC_SHARD_CHANNEL) > 0 &&
           (has_hung || env_now_us(session->server->env) >= t->now_us + TOPOLOGY_SETTLED_US);
}

/* With shardedSubscribers, ioredis is going to subscribe at the real master too. */
static bool follows_slots(const struct client *client)
{
    struct bytes name = bytes_of_text("ioredis-cluster(ssubscriber)");
    return client->name.size >= name.size && memcmp(client->name.data, name.data, name.size) == 0;
}

static enum admission wait_briefly(struct session *session)
{
    session_wait_begin(session, AWAIT_COMPANY, NULL);
    session_wait_limit(session, COMPANY_MS);
    return ADMISSION_WAITS;
}

/*
 * Returns the time from which all nodes are expected to name the same master of the slot. During an
 * election they may not: each keeps the master that it had, which after a hang is the node itself.
 */
static uint64_t agreed_us(const struct topology *t, uint16_t slot)
{
    const struct topology_part *part = topology_part_of(t, slot);
    uint64_t changed_us = MAX(t->by_slot[slot].changed_us, t->woke_us);
    bool may_be_electing = !t->is_spread && !part->is_first_choice;
    uint64_t elected_us = may_be_electing ? UINT64_MAX : MAX(changed_us, part->since_us);
    /* Another leader may never come, or be forgotten again and again behind a cut link. */
    bool leads = part->is_first_choice && part->master == t->self;
    uint64_t until_us = leads ? elected_us : MIN(elected_us, changed_us + TOPOLOGY_SETTLED_US);
    return until_us + TOPOLOGY_OVERLAP_US + t->news_us;
}

/* Only a closed connection makes ioredis fetch a map and subscribe again. */
static void close_after_dispute(struct env_timer *timer)
{
    struct session_refused *r = container_of(timer, struct session_refused, timer);
    for (uint32_t slot = 0; (slot = slot_set_next(&r->slots, slot)) < SLOT_COUNT; slot++) {
        if (!topology_is_disputed(r->session->client.topology, (uint16_t)slot)) {
            r->session->client.must_close = true;
            session_mark_dirty(r->session);
            return;
        }
    }
    env_timer_start(r->session->server->env, timer, DISPUTE_MS);
}

/* The connection stays meanwhile, because it also has the channels of groups that are well. */
static enum admission refuse_disputed(struct session *session, uint16_t slot, struct buf *reply)
{
    struct session_refused *r = session->redirect.refused;
    if (r == NULL) {
        r = session->redirect.refused = mem_alloc_zero(sizeof *r);
        r->session = session;
        r->timer.cb = close_after_dispute;
        env_timer_start(session->server->env, &r->timer, DISPUTE_MS);
    }
    slot_set_add_one(&r->slots, slot);
    resp_write_errorf(reply,
                      "CLUSTERDOWN this node knows no leader of group %u, so another node may be "
                      "the master of slot %u; the command was not executed",
                      session->client.topology->slots->owners[slot],
                      slot);
    return ADMISSION_REFUSED;
}

/* While the slot is still announced the client may be ahead of this node, and is evicted later. */
static enum admission redirect_subscriber(struct session *session,
                                          const struct txn_command *c,
                                          struct buf *reply)
{
    struct client *client = &session->client;
    struct topology *t = client->topology;
    uint16_t slot = slot_of_key(c->args[1]);
    for (size_t i = 2; i < c->arg_count; i++) {
        if (slot_of_key(c->args[i]) != slot) {
            return ADMISSION_GRANTED;
        }
    }
    if (!slot_set_has(&t->own, slot) ||
        env_now_us(session->server->env) >= t->now_us + TOPOLOGY_SETTLED_US) {
        t->update(t);
    }
    /* Such a client never unsubscribes, so the other master must have let go of it first. */
    bool needs_close = cluster_mode_has_habit(client, HABIT_NEEDS_CLOSE);
    if (needs_close && t->now_us < agreed_us(t, slot)) {
        return wait_briefly(session);
    }
    if (follows_slots(client) && topology_is_disputed(t, slot)) {
        return refuse_disputed(session, slot, reply);
    }
    bool is_astray = follows_slots(client) || (topology_is_former(t, slot) && t->why_down == NULL);
    if (slot_set_has(&t->announced, slot) || !is_astray) {
        return ADMISSION_GRANTED;
    }
    cluster_mode_write_moved(client, slot, t->by_slot[slot].master, reply);
    client->must_close = needs_close;
    return ADMISSION_REFUSED;
}

/* ---- MOVED (SLOTS-3) ------------------------------------------------------------------------- */

static uint16_t slot_at(const struct txn_command *c, size_t i)
{
    return slot_of_key(c->args[command_key_at(c->command, c->args, c->arg_count, i)]);
}

/* Returns true if the client would see MOVED, and the command means the same on another node. */
static bool is_movable(const struct client *client, const struct txn_command *c)
{
    enum command_policy policy = c->command->policy;
    return (policy == COMMAND_ONE_SHARD || policy == COMMAND_FAN_OUT_BY_KEY) &&
           c->command->section != SECTION_CLUSTER && c->database == 0 && !client->is_silent &&
           !client->is_skipping && command_key_count(c->command, c->args, c->arg_count) > 0;
}

static bool stands_alone(const struct session *session, const struct txn_command *c, uint16_t slot)
{
    if (session->redirect.is_pipelined || session->client.is_multi) {
        return false;
    }
    for (size_t i = command_key_count(c->command, c->args, c->arg_count); i-- > 1;) {
        if (slot_at(c, i) != slot) {
            return false;
        }
    }
    return true;
}

/* Clients route a transaction by its first command, and its other keys may be anywhere. */
static bool is_bound_here(const struct session_multi *multi)
{
    return multi->queue.count > 0 || multi->watches.count > 0 || multi->watches_pending > 0;
}

/* Returns true if the connection has had MOVED for the slot since its master last changed. */
static bool was_told(const struct session *session, uint32_t slot)
{
    const struct session_redirect *r = &session->redirect;
    const struct topology *t = session->client.topology;
    return r->told != NULL && slot_set_has(&r->told->slots, slot) &&
           topology_part_of(t, slot)->since_us < r->told->added_us;
}

static void note_told(struct session *session, uint16_t slot)
{
    struct session_redirect *r = &session->redirect;
    if (r->told == NULL) {
        r->told = mem_alloc_zero(sizeof *r->told);
    }
    struct slot_set kept = {{0}};
    for (uint32_t s = 0; (s = slot_set_next(&r->told->slots, s)) < SLOT_COUNT; s++) {
        if (was_told(session, s)) {
            slot_set_add_one(&kept, s);
        }
    }
    slot_set_add_one(&kept, slot);
    r->told->slots = kept;
    r->told->added_us = session->client.topology->now_us;
}

static void note_arrival(struct session *session)
{
    struct session_redirect *r = &session->redirect;
    if (r->is_pipelined || session->request_count > 1) {
        r->has_pipelined = true;
        r->lone_needed = LONE_COMMANDS;
    } else if (r->lone_needed > 0) {
        r->lone_needed--;
    }
}

/* A client that keeps coming back cannot use the master, and may never give up (SLOTS-12). */
static bool cannot_follow(const struct session_told *told)
{
    return told != NULL && told->loop_last_us - told->loop_began_us >= LOOP_US;
}

static void note_loop(struct session *session, uint16_t slot)
{
    const struct topology *t = session->client.topology;
    struct session_told *told = session->redirect.told;
    if (slot != told->loop_slot || session->redirect.is_pipelined ||
        t->now_us >= told->loop_last_us + REDIRECT_US) {
        told->loop_slot = slot;
        told->loop_began_us = t->now_us;
    }
    told->loop_last_us = t->now_us;
}

/*
 * A master that a client has learnt of from MOVED has no replica in its map (SLOTS-11). So a node
 * that has joined leads the client on through the oldest one, which it is most likely to know.
 * Returns that node, or 0 if there is no such detour.
 */
static uint32_t next_hop(const struct client *client, uint16_t slot)
{
    const struct topology *t = client->topology;
    if (t->founder_count > 0 || t->by_slot[slot].lost_us < client->created_us ||
        !cluster_mode_has_habit(client, HABIT_NEEDS_REPLICAS)) {
        return 0;
    }
    uint32_t oldest = 1;
    while (!t->nodes[oldest].is_listed) {
        oldest++;
    }
    return oldest != t->self ? oldest : 0;
}

/* Whoever lists keys would miss some with an old map. phpredis fetches maps on other connections.
 */
static bool needs_map(const struct command *command)
{
    return command->section == SECTION_CLUSTER || command->policy == COMMAND_BY_CURSOR ||
           command->policy == COMMAND_CLUSTER_SCAN || command->id == COMMAND_ID_DBSIZE;
}

/*
 * A client that connected soon after this node came, or came back, may have learnt of it from
 * MOVED. It may not know a master that has joined either (SLOTS-11).
 */
static bool may_crash_client(const struct session *session, uint32_t master)
{
    const struct topology *t = session->client.topology;
    bool came_late = t->has_restarted || t->founder_count == 0;
    uint64_t came_us = MAX(t->woke_us, came_late ? t->settled_us : 0);
    return master > t->founder_count && came_us != 0 &&
           session->client.created_us < came_us + TOPOLOGY_FORMER_US &&
           !session->redirect.has_pipelined && !session->redirect.needs_map &&
           cluster_mode_has_habit(&session->client, HABIT_NEEDS_REPLICAS);
}

/* Decides about a slot for which the connection has had no MOVED. */
static enum admission judge_first(struct session *session,
                                  const struct txn_command *c,
                                  uint16_t slot,
                                  bool has_waited)
{
    struct session_redirect *r = &session->redirect;
    if ((r->told != NULL && session->client.topology->now_us < r->told->added_us + REDIRECT_US) ||
        !stands_alone(session, c, slot) || session_staleness_ms(session, c->command) != 0) {
        return ADMISSION_GRANTED;
    }
    if (!cluster_mode_has_habit(&session->client, HABIT_MULTIPLEXES)) {
        if (r->lone_needed > 0) {
            return ADMISSION_GRANTED;
        }
        /* A client that learns one slot from each MOVED must not wait every second. */
        bool learns_slowly =
            r->told != NULL && r->told->added_us > session->client.topology->changed_us;
        if (!has_waited && (r->has_pipelined || !learns_slowly)) {
            r->has_waited = true;
            return wait_briefly(session);
        }
    }
    note_told(session, slot);
    return ADMISSION_REFUSED;
}

enum admission session_redirect(struct session *session,
                                const struct txn_command *c,
                                struct buf *reply)
{
    struct client *client = &session->client;
    bool has_waited = session->redirect.has_waited;
    session->redirect.has_waited = false;
    if ((c->command->flags & COMMAND_PUSHES) != 0 &&
        command_topic_kind(c->command) == TOPIC_SHARD_CHANNEL &&
        command_channel_count(c->command, c->arg_count) > 0) {
        if (subscriber_count(&client->subscriber, TOPIC_SHARD_CHANNEL) == 0) {
            session->redirect.subscribed_us = client->topology->now_us;
        }
        return client->is_multi ? ADMISSION_GRANTED : redirect_subscriber(session, c, reply);
    }
    if (!is_movable(client, c) || is_bound_here(&session->multi)) {
        session->redirect.needs_map |= needs_map(c->command);
        return ADMISSION_GRANTED;
    }
    note_arrival(session);
    uint16_t slot = slot_at(c, 0);
    uint32_t node = topology_redirect(client->topology, slot);
    if (node == 0 || cannot_follow(session->redirect.told)) {
        return ADMISSION_GRANTED;
    }
    uint32_t hop = next_hop(client, slot);
    if (hop == 0 && !was_told(session, slot) && may_crash_client(session, node)) {
        return ADMISSION_GRANTED;
    }
    /* However late the client reads MOVED, what it has sent since must not overtake the retry. */
    enum admission admission =
        was_told(session, slot) ? ADMISSION_REFUSED : judge_first(session, c, slot, has_waited);
    if (admission == ADMISSION_REFUSED) {
        note_loop(session, slot);
        cluster_mode_write_moved(client, slot, hop != 0 ? hop : node, reply);
    }
    return admission;
}
