/*
 * EVICT deletes keys that the leader has chosen. The choice is no part of the state (ORD-1), and
 * much may lie between it and this entry, so each key is checked again (EVICT-8).
 */
#include "base/codec.h"
#include "base/level.h"
#include "model/keyspace/bands.h"
#include "shard/evict/parts.h"
#include "shard/txn/internal.h"

struct order {
    uint64_t settings_version;
    uint64_t bytes;       /* Once so many are freed, the other victims stay. */
    struct bytes victims; /* a sequence of struct txn_compare */
};

static bool order_read(struct bytes argument, struct order *out)
{
    struct decoder d = decoder_of(argument);
    out->settings_version = decode_u64(&d);
    out->bytes = decode_u64(&d);
    out->victims = decode_rest(&d);
    return decoder_is_done(&d);
}

void shard_evict_begin(const struct shard *s, uint64_t bytes, struct buf *out_argument)
{
    buf_append_u64(out_argument, s->state.maxmemory.version);
    buf_append_u64(out_argument, bytes);
}

enum status shard_evict_validate(const struct shard *s, struct bytes argument)
{
    struct order order;
    bool is_good =
        order_read(argument, &order) && s->state.level >= LEVEL_EVICTION && s->options.group != 0;
    for (struct txn_compare victim; is_good && order.victims.size > 0;) {
        is_good = txn_compare_take(&order.victims, &victim) == STATUS_OK &&
                  victim.database < LIMIT_DATABASES;
    }
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

bool shard_evict_each_key(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx)
{
    struct order order;
    return !order_read(argument, &order) ||
           shard_each_work_key(s, &(struct txn_work){.compares = order.victims}, fn, ctx);
}

bool shard_spares_database(const struct shard *s, uint8_t database)
{
    const struct evict_settings *settings = &s->state.maxmemory;
    return settings->policy == EVICT_NOEVICTION || (settings->databases >> database & 1) == 0;
}

bool shard_spares(const struct shard *s, uint8_t database, const struct object *object)
{
    return shard_spares_database(s, database) ||
           (object->expires_ms == 0 && evict_policy_is_volatile(s->state.maxmemory.policy));
}

/* Returns how many bytes that has freed. */
static uint64_t evict(struct shard *s, const struct txn_compare *victim, struct object *object)
{
    struct view_local *v = &s->apply.view;
    if (object->version != victim->version || shard_spares(s, victim->database, object)) {
        reached("evict: a victim has changed");
        return 0;
    }
    if (shard_has_lock(s, victim->database, victim->key)) {
        return 0;
    }
    uint64_t bytes = bands_bytes_of(victim->key, object);
    if (s->options.eviction_seen != NULL && !object_is_expired(object, v->now_ms)) {
        s->options.eviction_seen(s->env, victim->database, victim->key, object);
    }
    view_local_evict(v, victim->key, object);
    v->execution.work += WORK_PAGE;
    return bytes;
}

/* Nobody has used the next victims for long, so the waits for their memory should overlap. */
static void warm(struct shard *s, struct bytes victims)
{
    struct buf row_keys = buf_empty(BUF_UNBOUNDED);
    struct bytes keys[STORE_PREFETCH_MAX];
    size_t at[STORE_PREFETCH_MAX + 1] = {0};
    struct txn_compare victim;
    unsigned count = 0;
    while (count < STORE_PREFETCH_MAX && txn_compare_take(&victims, &victim) == STATUS_OK) {
        struct keyspace space = shard_keyspace(s, victim.database);
        row_key_append(&row_keys, &space, victim.key);
        at[++count] = row_keys.size;
    }
    for (unsigned i = 0; i < count; i++) {
        keys[i] = bytes_of(row_keys.data + at[i], at[i + 1] - at[i]);
    }
    store_warm_cpu_cache_fully(s->store, keys, count);
    buf_deinit(&row_keys);
}

enum status shard_evict_apply(struct shard *s, const struct command_call *call)
{
    struct order order;
    struct txn_compare victim;
    uint64_t freed = 0;
    (void)order_read(call->args[1], &order);
    if (order.settings_version != s->state.maxmemory.version || loading_is_closed(&s->state.load)) {
        reached("evict: the settings have changed");
        return STATUS_OK;
    }
    for (unsigned i = 0; freed < order.bytes && order.victims.size > 0; i++) {
        struct object object;
        if (i % STORE_PREFETCH_MAX == 0) {
            warm(s, order.victims);
        }
        enum status status = txn_compare_take(&order.victims, &victim);
        ensure(status == STATUS_OK);
        view_select(call->view, victim.database);
        status = view_local_find(&s->apply.view, victim.key, &object);
        if (status == STATUS_NOT_CACHED) {
            status = shard_apply_stopped(s);
            ensure(status != STATUS_NOT_CACHED); /* The rows of all victims were fetched. */
            return status;
        }
        freed += status == STATUS_OK ? evict(s, &victim, &object) : 0;
    }
    s->eviction->evicted += freed;
    return STATUS_OK;
}
