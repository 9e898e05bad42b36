#include "sim/clients/cache/cache.h"

#include <inttypes.h>

#include "base/level.h"
#include "base/limits.h"

#define PURPOSE_CACHE 0x636163686500u
#define PATIENCE_US (3 * SECOND_US)
/* A setting with an unknown outcome excuses evictions for good, so the operator waits long. */
#define SETTING_PATIENCE_US (12 * SECOND_US)
#define RETRY_US (50 * MS_US)
#define MEASURE_US (10 * MS_US)

static bool has_level(struct cache *c)
{
    c->has_level = sim_cluster_has_level(c->workload->network, LEVEL_EVICTION);
    return c->has_level;
}

/* ---- settings -------------------------------------------------------------------------------- */

const char *cache_pick_policy(struct prng *p)
{
    static const char *const names[] = {
        "allkeys-lru",
        "allkeys-lfu",
        "allkeys-random",
        "volatile-lru",
        "volatile-lfu",
        "volatile-random",
        "volatile-ttl",
    };
    return names[prng_below(p, COUNT_OF(names))];
}

/* Most limits are near the size of the data, whatever the other clients of the run have stored. */
static struct limit pick_limit(struct cache *c)
{
    struct prng *p = &c->prng;
    struct limit limit = {.policy = prng_chance(p, 150) ? "noeviction" : cache_pick_policy(p)};
    limit.bytes = evictions_measure(&c->evictions) * prng_between(p, 40, 100) / 100;
    limit.bytes += prng_between(p, 8 * KIB, 32 * KIB);
    if (prng_chance(p, 150)) {
        const uint64_t extremes[] = {0, limit.bytes / 10, limit.bytes * 3};
        limit.bytes = extremes[prng_below(p, COUNT_OF(extremes))];
    }
    limit.databases = (prng_chance(p, 600) ? 3u : 1u << prng_below(p, 2)) << CACHE_DATABASE;
    if (c->options.may_evict_all && prng_chance(p, 500)) {
        limit.databases = (1u << LIMIT_DATABASES) - 1;
    }
    limit.databases |= c->options.may_evict_volatile && !limit_takes_any_key(&limit) ? 1u : 0;
    return limit;
}

void cache_add_setting(struct cache *c, struct asker *a, const struct limit *limit)
{
    struct buf list;
    buf_init(&list, KIB);
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        if ((limit->databases >> i & 1u) != 0) {
            buf_printf(&list, "%s%u", list.size > 0 ? "," : "", i);
        }
    }
    asker_add(a,
              "CONFIG SET maxmemory %" PRIu64 " maxmemory-policy %s maxmemory-databases %.*s",
              limit->bytes,
              limit->policy,
              (int)list.size,
              (const char *)list.data);
    buf_deinit(&list);
    evictions_begin_setting(&c->evictions, limit);
}

static void fire_configure(void *owner, void *item, uint64_t tag)
{
    struct cache *c = owner;
    (void)item;
    (void)tag;
    if (c->is_draining) {
        return;
    }
    if (!has_level(c)) {
        world_schedule(c->workload->world, RETRY_US, fire_configure, c, NULL, 0);
        return;
    }
    struct limit limit = pick_limit(c);
    c->configurer.node = (unsigned)prng_below(&c->prng, c->workload->network->machine_count);
    cache_add_setting(c, &c->configurer, &limit);
    asker_send(&c->configurer, SETTING_PATIENCE_US);
}

static void on_configured(void *owner, enum fate fate, struct bytes replies)
{
    struct cache *c = owner;
    struct resp_value v = asker_take(&replies);
    if (fate == FATE_TOLD && v.type == RESP_TYPE_ERROR) {
        fate = asker_fate_of_error(&c->configurer, &v);
    }
    evictions_end_setting(&c->evictions, fate);
    asker_hang_up(&c->configurer);
    /* Some settings are replaced while the groups are still evicting for them. */
    bool is_soon = fate == FATE_REFUSED || prng_chance(&c->prng, 300);
    uint64_t us = prng_between(&c->prng, 1, is_soon ? RETRY_US : c->options.change_gap_us_max);
    world_schedule(c->workload->world, us, fire_configure, c, NULL, 0);
}

/* ---- clients --------------------------------------------------------------------------------- */

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct cache_client *c = owner;
    (void)item;
    (void)tag;
    if (c->all->is_reading && cache_add_last_reads(c)) {
        asker_send(&c->asker, PATIENCE_US);
    } else if (c->all->is_draining) {
        c->all->is_reading = false;
        asker_hang_up(&c->asker);
    } else if (has_level(c->all)) {
        cache_add_request(c);
        asker_send(&c->asker, PATIENCE_US);
    } else {
        world_schedule(c->all->workload->world, RETRY_US, fire_act, c, NULL, 0);
    }
}

static void on_replies(void *owner, enum fate fate, struct bytes replies)
{
    struct cache_client *c = owner;
    uint64_t most_us = c->all->is_draining ? RETRY_US : c->all->options.think_us_max;
    cache_take_replies(c, fate, replies);
    most_us *= c->watch_us > 0 ? 3 : 1; /* That leaves time for the key to be evicted. */
    uint64_t us = prng_between(&c->prng, 1, most_us);
    world_schedule(c->all->workload->world, us, fire_act, c, NULL, 0);
}

/* ---- evictions ------------------------------------------------------------------------------- */

static void fire_measure(void *owner, void *item, uint64_t tag)
{
    struct cache *c = owner;
    (void)item;
    (void)tag;
    (void)evictions_measure(&c->evictions);
    world_schedule(c->workload->world, MEASURE_US, fire_measure, c, NULL, 0);
}

bool cache_see(struct cache *c, uint8_t database, struct bytes key, const struct object *object)
{
    bool is_new = evictions_see(&c->evictions, database, key, object);
    if (is_new) {
        c->paged_evicted += object_has_pages(object) && !c->is_draining ? 1 : 0;
        cache_listener_expect(&c->listener, key);
        cache_note_eviction(c, key, object);
        history_note_eviction(&c->workload->history, key);
    }
    return is_new;
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void cache_init(struct cache *c, struct workload *workload, const struct cache_options *options)
{
    uint64_t purpose = PURPOSE_CACHE;
    *c = (struct cache){.workload = workload, .options = *options};
    c->prng = world_prng(workload->world, purpose++);
    evictions_init(&c->evictions, workload->network);
    c->evictions.may_lack_space = workload->options.has_full_disks;
    cache_listener_init(&c->listener, workload->network);
    append_init(&c->history);
    for (unsigned i = 0; i < CACHE_STRINGS; i++) {
        (void)append_add_key(&c->history);
    }
    asker_init(&c->configurer, workload, purpose++, on_configured, c);
    for (struct cache_client *each = c->clients; each < c->clients + CACHE_CLIENTS; each++) {
        each->all = c;
        each->prng = world_prng(workload->world, purpose++);
        asker_init(&each->asker, workload, purpose++, on_replies, each);
    }
}

void cache_deinit(struct cache *c)
{
    for (unsigned i = 0; i < CACHE_CLIENTS; i++) {
        asker_deinit(&c->clients[i].asker);
    }
    asker_deinit(&c->configurer);
    append_deinit(&c->history);
    cache_listener_deinit(&c->listener);
    evictions_deinit(&c->evictions);
}

void cache_start(struct cache *c)
{
    if (!c->options.is_on) {
        return;
    }
    fire_measure(c, NULL, 0);
    fire_configure(c, NULL, 0);
    cache_listener_start(&c->listener);
    for (unsigned i = 0; i < CACHE_CLIENTS; i++) {
        fire_act(&c->clients[i], NULL, 0);
    }
}

void cache_drain(struct cache *c)
{
    c->is_draining = true;
    c->has_evicted = tally_is_contained(&c->evictions.applied);
    c->configurer.is_patient = true;
    for (unsigned i = 0; i < CACHE_CLIENTS; i++) {
        c->clients[i].asker.is_patient = true;
    }
}

bool cache_has_evicted(const struct cache *c)
{
    return c->is_draining ? c->has_evicted : tally_is_contained(&c->evictions.applied);
}

void cache_read_all(struct cache *c, unsigned node)
{
    if (!c->has_level) {
        return;
    }
    for (uint32_t key = 0; key < c->history.key_count; key++) {
        c->keys[key].is_unread = true;
    }
    c->is_reading = true;
    c->clients[0].asker.node = node;
    fire_act(&c->clients[0], NULL, 0);
}

bool cache_is_idle(const struct cache *c)
{
    bool is_idle = !c->is_reading && !c->configurer.is_busy;
    for (unsigned i = 0; i < CACHE_CLIENTS; i++) {
        is_idle = is_idle && !asker_is_connected(&c->clients[i].asker);
    }
    return is_idle;
}

void cache_check(struct cache *c, struct buf *out_report)
{
    if (c->options.is_on && !append_check(&c->history, out_report)) {
        world_fail(c->workload->world, "the cache: %s", c->history.failure);
    }
}
