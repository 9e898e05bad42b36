/* This file connects src/messaging/wait to the node's shards. */
#include "base/endian.h"
#include "command/types/awaited.h"
#include "model/format/loading.h"
#include "model/keyspace/type.h"
#include "node/node_internal.h"

/* The name of a claim has its group, so the locker moves those waiters itself. */
static bool is_key_in(struct slot_range range, struct bytes name)
{
    struct awaited_key awaited;
    uint64_t claim = 0;
    if (locker_wait_name_read(name, &claim) || !awaited_key_read(name, &awaited)) {
        return false;
    }
    uint16_t slot = slot_of_key(awaited.key);
    return slot >= range.first && slot < range.end;
}

void node_waits_group_split(struct node *node, uint32_t child)
{
    waits_group_split(node->waits, child, is_key_in);
}

static bool would_write(struct bytes name)
{
    struct awaited_key awaited;
    return awaited_key_read(name, &awaited) &&
           (awaited.type != OBJECT_TYPE_STREAM || awaited.has_group);
}

static bool is_standby(const struct node *node, uint32_t group)
{
    return loading_is_standby(shard_loading_state(node->groups[group].shard));
}

static struct wait_available available_of(void *owner, uint32_t group, struct bytes name)
{
    struct node *node = owner;
    uint64_t claim = 0;
    if (locker_wait_name_read(name, &claim)) {
        return (struct wait_available){
            .count = shard_has_waited(node->groups[group].shard, claim) ? 1 : 0};
    }
    /* These waiters must get READONLY, or they would never look for the cluster that takes writes.
     */
    if (is_standby(node, group) && would_write(name)) {
        return (struct wait_available){.count = AWAITED_FOR_ALL};
    }
    struct shard_available available = shard_available(node->groups[group].shard, name);
    return (struct wait_available){
        .count = available.count,
        .is_unknown = available.is_unknown,
        .is_wrong = available.is_wrong,
        .is_expired = available.is_expired,
        .is_unsettled = available.is_locked,
    };
}

void node_waits_create(struct node *node)
{
    struct waits_options options = {
        .env = node->env,
        .channels = &node->channels,
        .stats = &node->stats,
        .node = node->cluster.identity.number,
        .slots = &node->slots,
        .hash_seed = get_u64_le(node->cluster.identity.node),
        .capacity = {&node->settings.max_clients, &node->cluster.level},
        .available = available_of,
        .owner = node,
    };
    buf_init(&node->filled_name, WAIT_NAME_BYTES_MAX);
    node->waits = waits_create(&options);
}

void node_waits_destroy(struct node *node)
{
    waits_destroy(node->waits);
    buf_deinit(&node->filled_name);
}

const struct waits *node_waits(const struct node *node)
{
    return node->waits;
}

/* Entries are also applied at the start, before anybody can wait. */
void node_key_changed(void *owner, uint8_t database, const struct bytes *key, enum object_type type)
{
    struct node *node = owner;
    struct buf *name = &node->filled_name;
    if (node->waits == NULL || !waits_has_queues(node->waits)) {
        return;
    }
    if (database == SHARD_ALL_DATABASES) {
        waits_filled_all(node->waits, bytes_of_text(""));
        return;
    }
    if (type != 0 && type_ops(type)->is_awaited) {
        buf_clear(name, SIZE_MAX);
        awaited_key_append(name, &(struct awaited_key){type, database, .key = *key});
        waits_filled(node->waits, buf_bytes(name));
    }
    /* Whatever the key holds now, it may have been a stream with consumers (STREAM-7). */
    buf_clear(name, SIZE_MAX);
    awaited_stream_prefix(name, database, key);
    waits_filled_all(node->waits, buf_bytes(name));
}

struct shard_waiters node_waiters_of(void *owner,
                                     uint32_t group,
                                     uint8_t database,
                                     struct bytes key)
{
    struct node *node = owner;
    struct buf *name = &node->filled_name;
    enum wait_stage stage = WAIT_NOBODY;
    if (node->waits == NULL || group == NODE_GROUP_METADATA) {
        return (struct shard_waiters){0};
    }
    if (waits_has_queues(node->waits)) {
        buf_clear(name, SIZE_MAX);
        awaited_stream_prefix(name, database, &key);
        stage = waits_stage_of_all(node->waits, buf_bytes(name));
    }
    for (enum object_type type = OBJECT_TYPE_STRING;
         type < OBJECT_TYPE_END && waits_has_queues(node->waits);
         type++) {
        if (type_ops(type)->is_awaited) {
            buf_clear(name, SIZE_MAX);
            awaited_key_append(name, &(struct awaited_key){type, database, .key = key});
            enum wait_stage of_type = waits_stage(node->waits, buf_bytes(name));
            stage = MAX(stage, of_type);
        }
    }
    return (struct shard_waiters){
        .are_there = stage > WAIT_NOBODY,
        .are_waking = stage == WAIT_WAKING,
        .may_pop = stage > WAIT_ASLEEP || waits_is_gathering(node->waits, group),
    };
}

void node_waits_flush(struct node *node)
{
    group_set_each(g, &node->held) {
        const struct replica *r = node->groups[g].replica;
        if (g != NODE_GROUP_METADATA && node->cluster.has_started_groups) {
            bool leads = shard_leads_leases(node->groups[g].shard);
            waits_set_term(node->waits, g, leads ? replica_term(r) : 0);
        }
    }
    waits_flush(node->waits);
}
