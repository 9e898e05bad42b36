#include "base/env/io_policy.h"

static void on_period_over(struct env_timer *timer)
{
    struct io_load *load = container_of(timer, struct io_load, period_timer);
    struct env *env = load->env;
    unsigned calls = env->io_threads.is_active ? IO_ACTIVE_CALLS / 4 : IO_ACTIVE_CALLS;
    bool is_busy = load->calls >= calls && load->conns >= IO_ACTIVE_CONNS;
    env->io_threads.is_active = is_busy || load->is_always_active;
    load->serves_peers = (is_busy && load->busy_peers >= IO_BUSY_PEERS) || load->is_always_active;
    load->period++;
    load->calls = 0;
    load->conns = 0;
    load->busy_peers = 0;
    if (is_busy) {
        env_timer_start(env, timer, IO_PERIOD_MS);
    }
}

void io_load_init(struct io_load *load, struct env *env, bool is_always_active)
{
    *load = (struct io_load){
        .env = env,
        .is_always_active = is_always_active,
        .serves_peers = is_always_active,
        .period_timer.cb = on_period_over,
        .period = 1,
    };
    env->io_threads.is_active = is_always_active;
}

void io_load_deinit(struct io_load *load)
{
    env_timer_stop(load->env, &load->period_timer);
}

/* Only clients begin a period, so heartbeats neither wake an idle node nor add up over hours. */
static void count_peer(struct io_load *load, struct io_use *use)
{
    if (use->period != load->period) {
        use->period = load->period;
        use->calls = 0;
    }
    if (load->conns > 0 && use->calls < IO_BUSY_PEER_CALLS && ++use->calls == IO_BUSY_PEER_CALLS) {
        load->busy_peers++;
    }
}

bool io_load_count(struct io_load *load, struct io_use *use)
{
    if (use->is_peer) {
        count_peer(load, use);
        return load->serves_peers;
    }
    load->calls++;
    if (use->period != load->period) {
        use->period = load->period;
        load->conns++;
        env_timer_start_if_idle(load->env, &load->period_timer, IO_PERIOD_MS);
    }
    return load->env->io_threads.is_active;
}

bool io_gather(struct io_gathering *g,
               unsigned reports,
               bool are_of_peers,
               unsigned threads_awake,
               uint64_t now_us)
{
    if (g->reports == 0) {
        g->since_us = now_us;
    }
    g->reports += reports;
    bool is_urgent = are_of_peers && reports > 0;
    bool is_due = is_urgent || threads_awake == 0 || g->reports >= IO_GATHER_REPORTS ||
                  now_us >= g->since_us + IO_GATHER_US;
    if (!is_due || g->reports == 0) {
        return false;
    }
    g->reports = 0;
    return true;
}
