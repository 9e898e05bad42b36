#include "sim/faults/fault_free.h"

#include "sim/checkers/excuses.h"
#include "sim/faults/faults.h"

#define SAMPLE_US (100 * MS_US)
/* A connection of this age has carried its greetings, and what the nodes owed each other. */
#define LINK_AGE_US (500 * MS_US)
/*
 * The slowest answer that is still prompt is a pop over groups that meets a rival. It is woken in 4
 * round trips, loses an attempt of 4, waits 8 for the rival, and reserves, fetches and votes in 8.
 */
#define PROMPT_TRIPS 24u
#define RIVAL_TRIPS 8u
/* Under lag that pop may wait for apply in each of two groups, in each of those three stages. */
#define PROMPT_LAGS 6u

struct span {
    uint64_t from_us;
    uint64_t to_us;
};

static bool is_well(const struct sim_env *e)
{
    uint64_t now_us = e->world->now_us;
    bool is_slow = e->paused_until_us + SAMPLE_US > now_us || e->clogged_until_us > now_us ||
                   e->slow_disk_until_us > now_us || e->slow_jobs_until_us > now_us;
    return sim_env_is_running(e) && e->number > 0 && !e->is_stopping && !is_slow &&
           !node_is_out_of_space(e->node);
}

static bool is_link_well(const struct sim_network *n, unsigned a, unsigned b)
{
    return n->relinked_us[a][b] + world_paced(n->world, LINK_AGE_US) < n->world->now_us &&
           n->relinked_us[b][a] + world_paced(n->world, LINK_AGE_US) < n->world->now_us &&
           sim_network_is_linked(n, a, b);
}

bool fault_free_without(const struct fault_free *w, unsigned ignored)
{
    const struct sim_network *n = w->network;
    bool is_fault_free = n->late_until_us + SAMPLE_US < n->world->now_us;
    for (unsigned a = 0; is_fault_free && a < n->machine_count; a++) {
        if (n->machines[a]->is_vacant) {
            continue;
        }
        is_fault_free = a == ignored || is_well(n->machines[a]);
        for (unsigned b = 0; is_fault_free && b < a; b++) {
            is_fault_free =
                a == ignored || b == ignored || n->machines[b]->is_vacant || is_link_well(n, a, b);
        }
    }
    return is_fault_free;
}

/* Returns whether a node has lacked the memory to read from a client since the last sample. */
static bool have_buffers_filled(struct fault_free *w)
{
    uint64_t holds_before = w->memory_holds;
    bool is_full = false;
    w->memory_holds = 0;
    for (unsigned i = 0; i < w->network->machine_count; i++) {
        const struct sim_env *e = w->network->machines[i];
        if (sim_env_is_running(e) && e->options.buffer_memory > 0) {
            w->memory_holds += node_stats(e->node)->holds[HOLD_CLIENT_MEMORY];
            is_full |= sim_env_is_over_budget(e);
        }
    }
    return is_full || w->memory_holds != holds_before;
}

static void fire_sample(void *owner, void *item, uint64_t tag)
{
    struct fault_free *w = owner;
    struct world *world = w->network->world;
    (void)item;
    (void)tag;
    uint64_t changes = faults_count(world) + w->watch->leader_changes + w->watch->slots.group_count;
    bool is_fault_free =
        changes == w->changes && watch_can_commit(w->watch) && fault_free_without(w, WATCH_NOBODY);
    if (is_fault_free) {
        is_fault_free = !have_buffers_filled(w);
        excuses_judge_time(is_fault_free ? EXCUSE_COUNT : EXCUSE_FULL_BUFFERS, SAMPLE_US);
    }
    if (is_fault_free && w->was_fault_free) {
        ((struct span *)(void *)(w->spans.data + w->spans.size))[-1].to_us = world->now_us;
    } else if (is_fault_free) {
        buf_append(&w->spans, &(struct span){world->now_us, world->now_us}, sizeof(struct span));
    }
    if (w->network->machines[0]->options.has_lag) {
        w->lag_until_us = world->now_us + SAMPLE_US;
    }
    w->changes = changes;
    w->was_fault_free = is_fault_free;
    world_schedule(world, SAMPLE_US, fire_sample, w, NULL, 0);
}

uint64_t fault_free_for(const struct fault_free *w, uint64_t from_us, uint64_t us)
{
    unsigned trips = PROMPT_TRIPS + w->more_rivals * RIVAL_TRIPS;
    us += us > 0 ? world_trips_us(w->network->world, trips) : 0;
    us += us > 0 && from_us < w->lag_until_us ? PROMPT_LAGS * SIM_LAG_US : 0;
    const struct span *spans = (const void *)w->spans.data;
    for (size_t i = 0; i < w->spans.size / sizeof spans[0]; i++) {
        uint64_t start_us = MAX(spans[i].from_us, from_us);
        if (start_us < spans[i].to_us && start_us + us <= spans[i].to_us) {
            return start_us + us;
        }
    }
    return UINT64_MAX;
}

void fault_free_init(struct fault_free *w, const struct watch *watch)
{
    *w = (struct fault_free){.network = watch->network, .watch = watch};
    buf_init(&w->spans, SIZE_MAX / 2);
}

void fault_free_deinit(struct fault_free *w)
{
    buf_deinit(&w->spans);
}

void fault_free_start(struct fault_free *w)
{
    world_schedule(w->network->world, SAMPLE_US, fire_sample, w, NULL, 0);
}
