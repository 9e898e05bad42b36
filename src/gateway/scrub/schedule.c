/* This file decides which group is scrubbed next, and how fast. */
#include "base/level.h"
#include "gateway/scrub/internal.h"

#define LOOK_MS 100u
/* A node that has just started has better things to do. */
#define FIRST_MS (UINT64_C(600) * SECOND_MS)
/* A scrub hurries for this long after its tool has last asked. */
#define ORDER_MS 10000u
#define ORDER_TRIPS 20u
#define BYTES_PER_SECOND_MIN (256u * KIB)
/* A node aims to get through its groups in this part of the interval. */
#define INTERVAL_DIVISOR 2u
/* The last leader's time may have been so far ahead. Beyond that, time has been set back. */
#define AHEAD_MS (UINT64_C(60) * SECOND_MS)

struct shard *scrub_led(const struct gateway_scrub *g, uint32_t group)
{
    const struct router_group *own = &g->groups[group];
    return own->replica != NULL && replica_is_settled(own->replica) ? own->shard : NULL;
}

static bool has_member_on(const struct engine_config *config, uint32_t node)
{
    for (unsigned i = 0; i < config->count; i++) {
        if (replica_node(config->members[i].id) == node) {
            return true;
        }
    }
    return false;
}

uint32_t scrub_awaited_node(const struct gateway_scrub *g, uint32_t group)
{
    const struct router_group *own = &g->groups[group];
    struct engine_config config;
    replica_config(own->replica, &config);
    for (const struct engine_member *m = config.members; m < config.members + config.count; m++) {
        if (m->id == shard_scrub_state(own->shard)->outvoted ||
            replica_condition(own->replica, m->id) < MEMBER_CURRENT) {
            return replica_node(m->id);
        }
    }
    for (uint32_t i = 0; i < own->node_count; i++) {
        if (!has_member_on(&config, own->nodes[i])) {
            return own->nodes[i];
        }
    }
    return 0;
}

uint64_t scrub_order(const struct gateway_scrub *g)
{
    struct env *env = g->routines->env;
    uint64_t lasts_us = env_patience_ms(env, ORDER_MS, ORDER_TRIPS) * MS_US;
    return env_now_us(env) < g->order_us + lasts_us ? g->order : 0;
}

void scrub_back_off(struct gateway_scrub *g)
{
    g->look_us = env_now_us(g->routines->env) + MIN(g->interval_ms, FIRST_MS) * MS_US;
}

uint64_t scrub_pause_ms(const struct gateway_scrub *g, uint64_t bytes)
{
    if (scrub_order(g) != 0 || g->interval_ms == 0) {
        return 0;
    }
    uint64_t led_bytes = 1;
    group_set_each(group, g->held) {
        led_bytes += scrub_led(g, group) != NULL ? shard_bytes(g->groups[group].shard) : 0;
    }
    uint64_t bytes_per_second = led_bytes * INTERVAL_DIVISOR * SECOND_MS / g->interval_ms;
    return bytes * SECOND_MS / MAX(bytes_per_second, BYTES_PER_SECOND_MIN);
}

static uint64_t uptime_ms(const struct gateway_scrub *g)
{
    return (env_now_us(g->routines->env) - g->start_us) / MS_US;
}

static uint64_t age_ms(const struct gateway_scrub *g, uint64_t then_ms)
{
    uint64_t now_ms = env_time_ms(g->routines->env);
    return now_ms - MIN(now_ms, then_ms);
}

static bool is_due(const struct gateway_scrub *g, const struct scrub_state *state)
{
    uint64_t order = scrub_order(g);
    if (order != 0) {
        return state->order < order || state->is_running;
    }
    if (g->interval_ms == 0 || uptime_ms(g) < MIN(g->interval_ms, FIRST_MS)) {
        return false;
    }
    return state->is_running || age_ms(g, state->finished_ms) >= g->interval_ms ||
           state->finished_ms > env_time_ms(g->routines->env) + AHEAD_MS;
}

static bool may_step(const struct gateway_scrub *g, uint32_t group)
{
    const struct shard *s = scrub_led(g, group);
    return s != NULL && is_due(g, shard_scrub_state(s)) && shard_may_scrub(s) &&
           !shard_scrub_is_proposed(s) && scrub_awaited_node(g, group) == 0;
}

/* The groups take turns, so one whose steps fail holds no other up. */
void scrub_flush(struct gateway_scrub *g)
{
    uint64_t now_us = env_now_us(g->routines->env);
    if (now_us < g->look_us || g->is_alive) {
        return;
    }
    g->look_us = now_us + LOOK_MS * MS_US;
    uint32_t next = UINT32_MAX;
    group_set_each(group, g->held) {
        bool is_better = next == UINT32_MAX || (next <= g->group && group > g->group);
        next = is_better && may_step(g, group) ? group : next;
    }
    if (next != UINT32_MAX && *g->routines->level >= LEVEL_SCRUB) {
        g->group = next;
        routine_start_once(g->routines, &g->is_alive, scrub_run_step, 0);
    }
}

struct scrub_summary scrub_summarize(const struct gateway_scrub *g)
{
    struct scrub_summary sum = {0};
    group_set_each(group, g->held) {
        if (scrub_led(g, group) == NULL) {
            continue;
        }
        const struct scrub_state *state = shard_scrub_state(g->groups[group].shard);
        bool has_finished = state->finished_ms != 0;
        sum.age_ms = MAX(sum.age_ms, has_finished ? age_ms(g, state->finished_ms) : uptime_ms(g));
        sum.unscrubbed += has_finished ? 0 : 1;
        if (state->has_dispute || state->had_dispute) {
            sum.disputed++;
            sum.disputed_group = group;
        }
        uint64_t found_age_ms = state->outvoted != 0 ? age_ms(g, state->found_ms) : UINT64_MAX;
        sum.found += found_age_ms < SCRUB_RECENT_MS ? 1 : 0;
        if (found_age_ms < (sum.found_node != 0 ? sum.found_age_ms : SCRUB_REMEMBERED_MS)) {
            sum.found_age_ms = found_age_ms;
            sum.found_node = replica_node(state->outvoted);
            sum.found_group = group;
        }
    }
    return sum;
}

static void init(void *state)
{
    struct gateway_scrub *g = state;
    g->start_us = env_now_us(g->routines->env);
}

const struct service scrub_service = {
    .preparations[PREPARE_VERIFY] = {.run = scrub_run_verify},
    .questions[QUESTION_SCRUB_BEGIN] = {.answer = scrub_answer_begin,
                                        .level = LEVEL_SCRUB,
                                        .is_deferred = true},
    .questions[QUESTION_VERIFY] = {.answer = scrub_answer_verify,
                                   .level = LEVEL_SCRUB,
                                   .gathers = true},
    .init = init,
    .answered = scrub_answered,
};
