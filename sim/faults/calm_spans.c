#include "sim/faults/calm_spans.h"

#include "sim/faults/faults.h"

#define SAMPLE_US (100 * MS_US)
/* A connection of this age has carried its greetings, and what the nodes owed each other. */
#define LINK_AGE_US (500 * MS_US)

struct span {
    uint64_t from_us;
    uint64_t to_us;
};

static bool is_well(const struct sim_env *e)
{
    uint64_t now_us = e->world->now_us;
    bool is_slow = e->paused_until_us + SAMPLE_US > now_us || e->clogged_until_us > now_us ||
                   e->slow_disk_until_us > now_us || e->slow_jobs_until_us > now_us;
    /* A node that is short of memory stops reading from its clients. */
    return sim_env_is_running(e) && e->number > 0 && !e->is_stopping && !is_slow &&
           e->options.buffer_memory == 0 && !node_is_out_of_space(e->node);
}

static bool is_link_well(const struct sim_network *n, unsigned a, unsigned b)
{
    return n->relinked_us[a][b] + LINK_AGE_US < n->world->now_us &&
           n->relinked_us[b][a] + LINK_AGE_US < n->world->now_us && sim_network_is_linked(n, a, b);
}

bool weather_is_fair_without(const struct weather *w, unsigned ignored)
{
    const struct sim_network *n = w->network;
    bool is_fair = n->late_until_us + SAMPLE_US < n->world->now_us;
    for (unsigned a = 0; is_fair && a < n->machine_count; a++) {
        if (n->machines[a]->is_vacant) {
            continue;
        }
        is_fair = a == ignored || is_well(n->machines[a]);
        for (unsigned b = 0; is_fair && b < a; b++) {
            is_fair =
                a == ignored || b == ignored || n->machines[b]->is_vacant || is_link_well(n, a, b);
        }
    }
    return is_fair;
}

static void fire_sample(void *owner, void *item, uint64_t tag)
{
    struct weather *w = owner;
    struct world *world = w->network->world;
    (void)item;
    (void)tag;
    uint64_t changes = faults_count(world) + w->watch->leader_changes + w->watch->slots.group_count;
    bool is_fair = changes == w->changes && watch_can_commit(w->watch) &&
                   weather_is_fair_without(w, WATCH_NOBODY);
    if (is_fair && w->was_fair) {
        ((struct span *)(void *)(w->spans.data + w->spans.size))[-1].to_us = world->now_us;
    } else if (is_fair) {
        buf_append(&w->spans, &(struct span){world->now_us, world->now_us}, sizeof(struct span));
    }
    w->changes = changes;
    w->was_fair = is_fair;
    world_schedule(world, SAMPLE_US, fire_sample, w, NULL, 0);
}

uint64_t weather_fair_for(const struct weather *w, uint64_t from_us, uint64_t us)
{
    const struct span *spans = (const void *)w->spans.data;
    for (size_t i = 0; i < w->spans.size / sizeof spans[0]; i++) {
        uint64_t start_us = MAX(spans[i].from_us, from_us);
        if (start_us < spans[i].to_us && spans[i].to_us - start_us >= us) {
            return start_us + us;
        }
    }
    return UINT64_MAX;
}

void weather_init(struct weather *w, const struct watch *watch)
{
    *w = (struct weather){.network = watch->network, .watch = watch};
    buf_init(&w->spans, SIZE_MAX / 2);
}

void weather_deinit(struct weather *w)
{
    buf_deinit(&w->spans);
}

void weather_start(struct weather *w)
{
    world_schedule(w->network->world, SAMPLE_US, fire_sample, w, NULL, 0);
}
