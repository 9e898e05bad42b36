/* A node that stops closes only when the others can do without it (NODE-19). */
#include "base/assert.h"
#include "cluster/internal.h"

/* A node counts as silent after the election timeout, or after so many round trips. */
#define SILENCE_TRIPS 3u

static bool knows_stops(const struct cluster *c, uint32_t number)
{
    return peers_level(c->peers, number) >= LEVEL_STOPS && c->options.level_newest >= LEVEL_STOPS;
}

size_t cluster_stop_describe(const struct cluster *c, uint32_t number, struct node_message *m)
{
    m->is_stopping = cluster_is_stopping(c);
    m->asks_to_close = c->stop.has_asked;
    m->permits_to_close = c->facts[number - 1].is_permitted;
    if (knows_stops(c, number)) {
        return NODE_MESSAGE_BYTES;
    }
    if (m->is_stopping) {
        m->pace_us = 0; /* An older build gives no leadership to a node without a pace. */
    }
    return NODE_MESSAGE_BYTES_MIN;
}

bool cluster_permit_others(struct cluster *c)
{
    bool is_busy = c->state == NODE_STATE_DRAINING && !c->stop.has_asked;
    bool has_news = false;
    for (uint32_t n = 1; n <= c->map->node_count && !is_busy; n++) {
        struct node_fact *f = &c->facts[n - 1];
        if (f->said.asks_to_close && !f->is_permitted && !cluster_lead_needs(c, n)) {
            f->is_permitted = true;
            cluster_status_send(c, n);
            has_news = true;
        }
    }
    return has_news;
}

/* A node that needs this one keeps talking to it, so a silent one is not waited for. */
static bool awaits_permission(const struct cluster *c)
{
    uint64_t patience_us =
        env_patience_ms(c->env, c->options.election_timeout_ms, SILENCE_TRIPS) * MS_US;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        uint64_t heard_us = peers_heard_us(c->peers, n);
        uint64_t since_us = MAX(heard_us, c->stop.asked_us);
        if (knows_stops(c, n) && !c->facts[n - 1].said.permits_to_close &&
            env_now_us(c->env) <= since_us + patience_us) {
            return true;
        }
    }
    return false;
}

bool cluster_has_time_to_hand_over(const struct cluster *c)
{
    return cluster_is_stopping(c) && c->has_started_groups &&
           env_now_us(c->env) <
               c->stop.began_us +
                   env_patience_ms(c->env, NODE_HAND_OVER_MS, NODE_HAND_OVER_TRIPS) * MS_US;
}

bool cluster_ask_to_close(struct cluster *c)
{
    ensure(c->state == NODE_STATE_DRAINING);
    if (!c->stop.has_asked && c->has_started_groups) {
        c->stop.has_asked = true;
        c->stop.asked_us = env_now_us(c->env);
        cluster_status_broadcast(c);
        peers_flush(c->peers);
    }
    return !cluster_has_time_to_hand_over(c) || !awaits_permission(c);
}
