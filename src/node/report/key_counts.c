#include "node/report/key_counts.h"

#include "base/codec.h"
#include "base/mem.h"
#include "base/omap.h"

/* A leader looks at its counts this often, and for each so many nodes once less. */
#define PAUSE_MS 200u
#define NODES_PER_PAUSE 8u
/* A database has its number, its keys, and the three sums of its tally. */
#define DATABASE_BYTES 33u

struct counted_group {
    struct blob *heard; /* the databases as its leader has told them last, or NULL */
    uint64_t told_hash; /* of what this node has told as its leader, or 0 */
};

struct key_counts {
    struct node *node;
    struct channel channel;
    uint64_t due_us;
    uint64_t map_epoch;
    struct counted_group groups[LIMIT_GROUPS + 1];
};

static bool votes_in(const struct node *node, uint32_t group, uint32_t number)
{
    const struct map *map = node->cluster.map;
    const struct map_replica *r = group < map->group_count ? map_replica(map, group, number) : NULL;
    return r != NULL && r->role == MAP_VOTER;
}

/* ---- receiving ------------------------------------------------------------------------------- */

/* Returns false if the bytes are malformed. */
static bool add_heard(struct bytes databases, struct key_readings sums[LIMIT_DATABASES])
{
    struct decoder d = decoder_of(databases);
    while (d.rest.size >= DATABASE_BYTES && d.rest.data[0] < LIMIT_DATABASES) {
        struct key_readings *sum = &sums[decode_u8(&d)];
        sum->counts.keys += decode_u64(&d);
        sum->tally.keys += decode_u64(&d);
        sum->tally.seconds += decode_u64(&d);
        sum->tally.hashes += decode_u64(&d);
    }
    return decoder_is_done(&d);
}

static enum status on_received(struct channel *c, uint32_t node, struct bytes message)
{
    struct key_counts *k = container_of(c, struct key_counts, channel);
    struct key_readings ignored[LIMIT_DATABASES] = {0};
    struct decoder d = decoder_of(message);
    (void)node;
    (void)decode_u8(&d); /* the kind */
    while (d.rest.size > 0) {
        uint16_t group = decode_u16(&d);
        struct bytes databases = decode_sized(&d);
        if (d.has_failed || group > LIMIT_GROUPS ||
            databases.size > (size_t)LIMIT_DATABASES * DATABASE_BYTES ||
            !add_heard(databases, ignored)) {
            return STATUS_MALFORMED;
        }
        blob_unref(k->groups[group].heard);
        k->groups[group].heard = blob_copy(databases);
    }
    return STATUS_OK;
}

void key_counts_add_all(const struct key_counts *k, struct key_readings sums[LIMIT_DATABASES])
{
    const struct node *node = k->node;
    for (uint32_t g = NODE_GROUP_METADATA + 1; g < node_groups(node); g++) {
        const struct shard *shard = node->groups[g].shard;
        const struct blob *heard = k->groups[g].heard;
        /* A replica without a vote may still be empty. */
        if (shard != NULL && (heard == NULL || votes_in(node, g, node->cluster.identity.number))) {
            readings_add_keys(sums, shard, UINT64_MAX);
        } else if (heard != NULL) {
            (void)add_heard(blob_bytes(heard), sums);
        }
    }
}

/* ---- sending --------------------------------------------------------------------------------- */

static void append_databases(const struct shard *shard, struct buf *out)
{
    struct key_readings keys[LIMIT_DATABASES] = {0};
    readings_add_keys(keys, shard, UINT64_MAX);
    for (uint8_t i = 0; i < LIMIT_DATABASES; i++) {
        if (keys[i].counts.keys > 0) {
            struct encoder e = encoder_append(out, DATABASE_BYTES);
            encode_u8(&e, i);
            encode_u64(&e, keys[i].counts.keys);
            encode_u64(&e, keys[i].tally.keys);
            encode_u64(&e, keys[i].tally.seconds);
            encode_u64(&e, keys[i].tally.hashes);
        }
    }
}

/* A new link has a gap, and a new map may have taken a vote away. Both get the counts anew. */
static void tell_group(struct key_counts *k, uint32_t group, bool has_new_map)
{
    struct buf databases = buf_empty(BUF_UNBOUNDED);
    uint64_t hash = 0;
    for (uint32_t n = 1; n <= k->channel.last; n++) {
        if (!channel_is_up(&k->channel, n) || votes_in(k->node, group, n)) {
            continue;
        }
        if (hash == 0) {
            append_databases(k->node->groups[group].shard, &databases);
            hash = omap_hash(buf_bytes(&databases), 0) | 1;
        }
        if (hash != k->groups[group].told_hash || has_new_map || k->channel.links[n].has_gap) {
            struct buf *out = channel_outbox(&k->channel, n);
            struct encoder e = encoder_append(out, sizeof(uint16_t));
            encode_u16(&e, (uint16_t)group);
            buf_append_sized(out, buf_bytes(&databases));
        }
    }
    k->groups[group].told_hash = hash;
    buf_deinit(&databases);
}

void key_counts_flush(struct key_counts *k, uint64_t now_us)
{
    const struct node *node = k->node;
    if (now_us < k->due_us || !node->cluster.has_started_groups) {
        return;
    }
    k->due_us = now_us + (uint64_t)PAUSE_MS * MS_US * (1 + k->channel.last / NODES_PER_PAUSE);
    for (uint32_t g = NODE_GROUP_METADATA + 1; g < node_groups(node); g++) {
        if (node->groups[g].replica != NULL && replica_is_settled(node->groups[g].replica)) {
            tell_group(k, g, k->map_epoch != node->cluster.map->epoch);
        } else {
            k->groups[g].told_hash = 0;
        }
    }
    k->map_epoch = node->cluster.map->epoch;
    bool has_sent_all = channel_flush(&k->channel);
    for (uint32_t n = 1; n <= k->channel.last; n++) {
        struct buf *unsent = &k->channel.links[n].outbox;
        if (channel_is_up(&k->channel, n)) {
            channel_set_gap(&k->channel, n, !has_sent_all && unsent->size > 0);
            buf_clear(unsent, CHANNEL_BYTES_KEPT);
        }
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct key_counts *key_counts_create(struct node *node)
{
    static const struct channel_protocol protocol = {
        .kind = MESSAGE_KEY_COUNTS,
        .class = PEER_NEWS,
        .level = LEVEL_KEY_COUNTS,
        .received = on_received,
    };
    struct key_counts *k = mem_alloc_zero(sizeof *k);
    k->node = node;
    channel_init(&k->channel, &node->channels, &protocol);
    return k;
}

void key_counts_destroy(struct key_counts *k)
{
    if (k != NULL) {
        for (uint32_t g = 0; g <= LIMIT_GROUPS; g++) {
            blob_unref(k->groups[g].heard);
        }
        channel_deinit(&k->channel);
        mem_free(k);
    }
}
