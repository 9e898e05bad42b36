/* This file connects the locker to the node, and sends the notices of the lock tables on. */
#include "node/node_internal.h"

static void name_witness(void *owner, uint32_t group, struct lock_request *look)
{
    const struct node *node = owner;
    const struct shard *shard = node->groups[group].shard;
    if (shard != NULL && shard_level(shard) >= LEVEL_PIPELINES) {
        look->client = replica_id(node->groups[group].replica);
        look->number = replica_durable_term(node->groups[group].replica);
    }
}

void node_locks_create(struct node *node)
{
    struct locker_options options = {
        .env = node->env,
        .router = node->router,
        .waits = node->waits,
        .slots = &node->slots,
        .name_witness = name_witness,
        .owner = node,
    };
    node->locker = locker_create(&options);
}

/* ---- notices --------------------------------------------------------------------------------- */

/* Every node is sent every message, so a notice is published only if somebody listens. */
static void publish(struct node *node, const struct lock_notice *notice)
{
    struct buf text = buf_empty(BUF_UNBOUNDED);
    if (pubsub_topic_count(node->pubsub, TOPIC_CHANNEL) == 0 &&
        pubsub_topic_count(node->pubsub, TOPIC_PATTERN) == 0) {
        return;
    }
    buf_append_text(&text, LOCK_CHANNEL);
    buf_append_bytes(&text, notice->name);
    size_t channel_bytes = text.size;
    lock_notice_text(notice, &text);
    struct topic_name channel = {TOPIC_CHANNEL, bytes_of(text.data, channel_bytes)};
    struct pubsub_audience audience = pubsub_audience(node->pubsub, channel);
    if (audience.receivers > 0 && audience.steps <= LIMIT_MATCH_STEPS) {
        struct bytes message = bytes_of(text.data + channel_bytes, text.size - channel_bytes);
        pubsub_publish(node->pubsub, channel, message);
    }
    buf_deinit(&text);
}

static void push_here(struct node *node, const struct lock_notice *notice)
{
    if (notice->client.start_number == node->cluster.identity.start_number) {
        server_push_notice(&node->server, notice);
    }
}

static void push(struct node *node, const struct lock_notice *notice)
{
    uint32_t gateway = notice->client.node;
    struct buf message;
    if (gateway == node->cluster.identity.number) {
        push_here(node, notice);
    } else if (map_has_node(node->cluster.map, gateway)) {
        buf_init(&message, BUF_UNBOUNDED);
        lock_notice_append(&message, notice);
        if (!peers_send(node->peers,
                        gateway,
                        PEER_COORDINATION,
                        &(struct bytes){message.data, message.size},
                        1)) {
            reached("node: the notice for a holder is dropped");
        }
        buf_deinit(&message);
    }
}

enum status node_locks_receive(struct node *node, struct bytes message)
{
    struct lock_notice notice;
    if (!lock_notice_read(message, &notice)) {
        return STATUS_MALFORMED;
    }
    push_here(node, &notice);
    return STATUS_OK;
}

void node_wake_claim(void *owner, uint32_t group, uint64_t number)
{
    struct node *node = owner;
    uint8_t name[LOCKER_WAIT_NAME_BYTES];
    if (node->locker != NULL && node->cluster.state < NODE_STATE_CLOSING) {
        waits_filled(node->waits, locker_wait_name(name, group, number));
    }
}

/* A client is pushed only what no reply of its own tells it at once. */
void node_lock_notice(void *owner, uint32_t group, const struct lock_notice *notice)
{
    struct node *node = owner;
    bool is_news = notice->event == LOCK_EVENT_DANGER || notice->event == LOCK_EVENT_LOST ||
                   (notice->event == LOCK_EVENT_GRANTED && notice->ends_wait);
    if (node->locker == NULL || node->cluster.state >= NODE_STATE_CLOSING) {
        return;
    }
    if (notice->ends_wait) {
        node_wake_claim(node, group, notice->number);
    }
    if (notice->event != LOCK_EVENT_LEFT) {
        publish(node, notice);
    }
    if (is_news && notice->client.id != 0) {
        push(node, notice);
    }
}

/* ---- leaders --------------------------------------------------------------------------------- */

void node_leases_passed(void *owner, uint32_t group, uint64_t term, struct bytes stubs)
{
    const struct node *node = owner;
    /* An heir that stops too may have closed by then, and this node's stop would wait in vain. */
    if (!cluster_heir_stops(&node->cluster, group)) {
        locker_pass_times(node->locker, group, term, stubs);
    }
}

bool node_expects_locks(void *owner)
{
    const struct node *node = owner;
    return cluster_level_possible(&node->cluster) >= LEVEL_LOCKS;
}

bool node_awaits_floor(void *owner)
{
    struct node *node = owner;
    return cluster_awaits_floor(&node->cluster);
}
