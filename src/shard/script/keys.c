/*
 * This file decides when the keys of a script are free (SCRIPT-4). A script waits for the writes in
 * flight to its keys, and holds back later ones meanwhile. Apart from locks, no result depends on
 * that: a script that runs too early fails its compares, and runs again.
 */
#include "base/endian.h"
#include "base/mem.h"
#include "shard/script/parts.h"

/* Keys in flight are in a table of this size, where a newer one may replace an older one. */
#define FLIGHTS 4096u
/* Writes are no longer followed after this many proposals without a script. */
#define FOLLOWED_PROPOSALS 4096u

struct flight {
    uint64_t hash;
    uint64_t proposal;
};

/* ---- writes in flight ------------------------------------------------------------------------ */

void script_keys_follow_writes(struct shard *s)
{
    struct script_queue *q = s->script_queue;
    if (q->flights == NULL) {
        q->flights = mem_alloc_zero(FLIGHTS * sizeof q->flights[0]);
    }
    q->followed_until = s->proposals.last + FOLLOWED_PROPOSALS * PROPOSAL_STRIDE;
}

struct noting {
    struct flight *flights;
    uint64_t proposal;
};

static bool note_key(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    const struct noting *n = ctx;
    if (is_written) {
        uint64_t hash = omap_hash(key, database);
        n->flights[hash % FLIGHTS] = (struct flight){.hash = hash, .proposal = n->proposal};
    }
    return true;
}

void script_keys_note_key(struct shard *s, uint8_t database, struct bytes key, uint64_t proposal)
{
    if (s->script_queue->flights != NULL) {
        (void)note_key(&(struct noting){s->script_queue->flights, proposal}, database, key, true);
    }
}

void script_keys_note_write(struct shard *s, struct bytes write, uint64_t proposal)
{
    struct script_queue *q = s->script_queue;
    struct shard_command c;
    if (q->flights == NULL) {
        return;
    }
    if (proposal > q->followed_until) {
        mem_free(q->flights);
        q->flights = NULL;
        return;
    }
    shard_decode(s, write, &c);
    (void)shard_each_key(s, &c, note_key, &(struct noting){q->flights, proposal});
}

static bool is_in_flight(const struct shard *s, uint8_t database, struct bytes key)
{
    const struct flight *flights = s->script_queue->flights;
    uint64_t hash = omap_hash(key, database);
    return flights != NULL && flights[hash % FLIGHTS].hash == hash &&
           flights[hash % FLIGHTS].proposal > s->proposals.applied;
}

/* ---- holds ----------------------------------------------------------------------------------- */

bool script_keys_are_held(const struct shard *s)
{
    return s->script_queue->held.count > 0;
}

bool script_key_is_held(struct shard *s, uint8_t database, struct bytes key, uint64_t ticket)
{
    struct script_queue *q = s->script_queue;
    struct omap_item item;
    return q->held.count > 0 && omap_get(&q->held, key_name(&q->name, database, key), &item) &&
           get_u64_le(item.value->data) <= ticket;
}

void script_keys_each_awaited(struct shard *s, void (*fn)(struct shard *s, struct bytes keys))
{
    list_each(link, &s->script_queue->waiting) {
        fn(s, buf_bytes(&container_of(link, struct script_job, link)->keys));
    }
}

bool script_database_is_awaited(const struct shard *s, uint8_t database, uint64_t ticket)
{
    const struct omap *held = &s->script_queue->held;
    const struct omap_node *at = NULL;
    struct omap_item item;
    bool is_there = omap_seek_at(held, bytes_of(&database, 1), &at, &item);
    for (; is_there && item.key.data[0] == database; is_there = omap_next(held, &at, &item)) {
        if (get_u64_le(item.value->data) != 0 && get_u64_le(item.value->data) <= ticket) {
            return true;
        }
    }
    return false;
}

void script_keys_hold(struct shard *s, const struct script_job *job)
{
    struct script_queue *q = s->script_queue;
    struct bytes keys = buf_bytes(&job->keys);
    struct txn_key k;
    uint64_t ticket = job->solo != NULL ? 0 : job->ticket;
    while (keys.size > 0 && txn_key_take(&keys, &k) == STATUS_OK) {
        if (!script_key_is_held(s, k.database, k.key, ticket)) {
            struct blob *holder = blob_create(sizeof ticket);
            put_u64_le(holder->data, ticket);
            omap_put(&q->held, key_name(&q->name, k.database, k.key), holder);
        }
    }
    lock_queue_update(s);
}

bool script_key_is_free(struct shard *s,
                        const struct script_job *job,
                        uint8_t database,
                        struct bytes key)
{
    return !is_in_flight(s, database, key) &&
           !script_key_is_held(s, database, key, job->ticket - 1) &&
           !lock_queue_is_taken(s, database, key);
}

bool script_keys_are_free(struct shard *s, const struct script_job *job)
{
    struct bytes keys = buf_bytes(&job->keys);
    struct txn_key k;
    while (keys.size > 0 && txn_key_take(&keys, &k) == STATUS_OK) {
        if (!script_key_is_free(s, job, k.database, k.key)) {
            return false;
        }
    }
    return true;
}
