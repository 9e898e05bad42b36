/*
 * A lone renewal of a lease costs the leader a message and a read round, although nobody is in a
 * hurry for it. So its pipeline may *linger* until others can share both (LOCK-19).
 */
#include "base/units.h"
#include "gateway/router/internal.h"

/* A client that renews again within this time may be waiting for each reply in a loop. */
#define LEISURE_US ((uint64_t)5 * ROUTER_LINGER_MS * MS_US)

void router_end_lingering(struct router *r)
{
    list_drain(link, &r->lingering) {
        router_pipeline_changed(r, container_of(link, struct router_pipeline, dirty_link));
    }
}

static void on_lingered(struct env_timer *timer)
{
    router_end_lingering(container_of(timer, struct router, linger));
}

void router_pipeline_renews(struct router *r, struct router_pipeline *pipeline)
{
    uint64_t now_us = env_now_us(r->env);
    bool has_company = now_us < r->company_until_us;
    bool has_leisure = pipeline->leisure_from_us != 0 && now_us >= pipeline->leisure_from_us;
    bool is_alone =
        !list_is_empty(&pipeline->dirty_link) && pipeline->queue.next == pipeline->queue.prev;
    r->company_until_us = now_us + (uint64_t)ROUTER_LINGER_MS * MS_US;
    pipeline->leisure_from_us = now_us + LEISURE_US;
    if (!has_company || !has_leisure || !is_alone || r->is_stopped) {
        return;
    }
    reached("router: a renewal waits for others");
    pipeline->is_lingering = true;
    list_remove(&pipeline->dirty_link);
    list_append(&r->lingering, &pipeline->dirty_link);
    /* By the wall clock, the renewals of all nodes leave at about the same time. */
    uint64_t wait_ms = ROUTER_LINGER_MS - env_time_ms(r->env) % ROUTER_LINGER_MS;
    r->linger.cb = on_lingered;
    env_timer_start_if_idle(r->env, &r->linger, wait_ms);
}
