#include "node/report/blocking.h"

#include "model/format/loading.h"
#include "node/node_internal.h"

struct blocking_times node_blocking_times(const struct node *node)
{
    struct blocking_times times = {.script_age_ms = scripts_oldest_age_us(&node->scripts) / MS_US};
    uint64_t now_us = env_now_us(node->env);
    uint64_t time_ms = env_time_ms(node->env);
    if (node->server.is_pausing && node->server.pause_until_us > now_us) {
        times.paused_ms = (node->server.pause_until_us - now_us) / MS_US;
    }
    group_set_each(g, &node->held) {
        const struct loading_state *load = shard_loading_state(node->groups[g].shard);
        if (!loading_is_standby(load)) {
            times.lock_delay_ms = MAX(times.lock_delay_ms, loading_lock_delay_ms(load, time_ms));
        }
    }
    return times;
}
