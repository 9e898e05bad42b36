/* This file connects src/notify to the node's replicas and peers. */
#include "base/endian.h"
#include "node/node_internal.h"

_Static_assert(NOTIFY_SOURCES == 1 + MAP_REPLICAS_MAX, "the leader, and then each replica");

static struct notify_replica look(void *owner, uint32_t group)
{
    const struct node *node = owner;
    const struct replica *r = node->groups[group].replica;
    bool is_here = r != NULL && !node->groups[group].is_passing;
    if (!is_here || !node->has_started_groups) {
        return (struct notify_replica){.is_here = is_here};
    }
    bool is_following = replica_can_ask_index(r);
    return (struct notify_replica){
        .is_here = true,
        .has_leader = is_following || replica_is_leader(r),
        .has_backlog = replica_commit_index(r) > replica_applied(r) ||
                       replica_told_index(r) > replica_applied(r),
        .is_inside = shard_is_inside_entry(node->groups[group].shard),
        .awaits_commit = is_following && replica_last_index(r) > replica_commit_index(r),
        .applied = replica_applied(r),
    };
}

static void watch(void *owner, uint32_t group, struct changes *out)
{
    struct node *node = owner;
    if (node->groups[group].shard != NULL) {
        shard_watch(node->groups[group].shard, out);
    }
}

static void hasten(void *owner, uint32_t group)
{
    struct node *node = owner;
    (void)replica_ask_index(node->groups[group].replica);
}

/* Any replica will do, but the leader has the changes first. */
static uint32_t source(void *owner, uint32_t group, uint32_t attempt)
{
    const struct node *node = owner;
    uint32_t turn = attempt % (1 + node->groups[group].node_count);
    return turn == 0 ? router_leader_of(node->router, group) : node->groups[group].nodes[turn - 1];
}

static bool has_level(void *owner, uint32_t number)
{
    const struct node *node = owner;
    return node_level_newest(node) >= LEVEL_FAREWELL &&
           peers_level(node->peers, number) >= LEVEL_FAREWELL;
}

/* No write waits for a listener, so it gets only the room of a late node. */
static bool send_to(void *owner, uint32_t number, struct bytes head, struct bytes body)
{
    struct node *node = owner;
    struct bytes parts[] = {head, body};
    return node_pubsub_has_room(node, number, true) &&
           peers_level(node->peers, number) >= LEVEL_CHANGES &&
           peers_send(node->peers, number, PEER_BULK, parts, body.size > 0 ? 2 : 1);
}

void node_notify_create(struct node *node)
{
    struct notify_options options = {
        .env = node->env,
        .pubsub = node->pubsub,
        .events = server_pubsub_events(),
        .event_flags = &node->settings.event_flags,
        .group_count = node->identity.groups,
        .hash_seed = get_u64_le(node->identity.node),
        .look = look,
        .watch = watch,
        .hasten = hasten,
        .source = source,
        .has_level = has_level,
        .send = send_to,
        .owner = node,
    };
    node->notify = notify_create(&options);
}

void node_notify_write(void *owner, uint32_t writer, uint32_t group, uint64_t sequence)
{
    struct node *node = owner;
    const struct identity *self = &node->identity;
    tracking_note_write(node->notify,
                        writer,
                        change_origin(group, self->number, self->start_number, sequence));
}
