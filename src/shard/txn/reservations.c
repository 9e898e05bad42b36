#include "shard/txn/reservations.h"

#include "base/units.h"

struct reservation {
    uint64_t node;
    uint64_t end_us;
};

static void put_reservation(struct omap *map, struct bytes name, uint64_t node, uint64_t end_us)
{
    struct reservation reservation = {.node = node, .end_us = end_us};
    omap_put(map, name, blob_copy(bytes_of(&reservation, sizeof reservation)));
}

static struct reservation reservation_of(const struct omap_item *item)
{
    struct reservation reservation;
    memcpy(&reservation, item->value->data, sizeof reservation);
    return reservation;
}

void reservations_clear(struct reservations *r)
{
    omap_deinit(&r->names);
    omap_deinit(&r->bans);
}

static uint64_t end_us_from_now(struct env *env)
{
    return env_now_us(env) + env_patience_ms(env, RESERVATION_MS, RESERVATION_TRIPS) * MS_US;
}

void reservations_add(struct reservations *r, struct bytes name, uint32_t node, struct env *env)
{
    struct omap_item ban;
    if (!omap_get(&r->bans, bytes_of(&node, sizeof node), &ban) ||
        reservation_of(&ban).end_us <= env_now_us(env)) {
        put_reservation(&r->names, name, node, end_us_from_now(env));
    }
}

bool reservations_release(struct reservations *r, struct bytes name, uint32_t node)
{
    struct omap_item item;
    bool is_own = omap_get(&r->names, name, &item) && reservation_of(&item).node == node;
    if (is_own) {
        omap_remove(&r->names, name);
    }
    return is_own;
}

void reservations_renew(struct reservations *r, struct bytes name, uint32_t node, struct env *env)
{
    if (reservations_release(r, name, node)) {
        put_reservation(&r->names, name, node, end_us_from_now(env));
    }
}

bool reservations_lapse(struct reservations *r, struct env *env)
{
    uint64_t now_us = env_now_us(env);
    uint64_t ban_us = env_patience_ms(env, RESERVATION_BAN_MS, RESERVATION_TRIPS) * MS_US;
    const struct omap_node *at = NULL;
    struct omap_item item;
    struct omap lapsed = {0};
    while (omap_next(&r->names, &at, &item)) {
        uint32_t node = (uint32_t)reservation_of(&item).node;
        if (reservation_of(&item).end_us <= now_us) {
            omap_put(&lapsed, item.key, NULL);
            put_reservation(&r->bans, bytes_of(&node, sizeof node), node, now_us + ban_us);
        }
    }
    bool is_any = lapsed.count > 0;
    omap_merge(&r->names, &lapsed);
    omap_deinit(&lapsed);
    return is_any;
}
