#include "sim/checkers/evictions.h"

#include <inttypes.h>

#include "base/limits.h"
#include "sim/checkers/excuses.h"
#include "sim/clients/values.h"

/* Nodes add up figures of different moments, and make room for writes that are still waiting. */
#define NEED_PER_CENT 90u
#define NEED_SLACK_BYTES (16u * KIB)

struct setting {
    struct limit limit;
    enum fate fate;
    bool is_over;        /* It was refused, or has been replaced. */
    uint64_t peak_bytes; /* the most since it was sent */
    uint64_t past_bytes; /* the most under the one before, which a node may still believe */
};

static struct setting *settings_of(const struct evictions *e)
{
    return (struct setting *)(void *)e->settings.data;
}

static size_t setting_count(const struct evictions *e)
{
    return e->settings.size / sizeof(struct setting);
}

bool limit_takes_any_key(const struct limit *limit)
{
    return starts_with(bytes_of_text(limit->policy), "allkeys-");
}

bool limit_takes_volatile_keys(const struct limit *limit)
{
    return limit_takes_any_key(limit) || starts_with(bytes_of_text(limit->policy), "volatile-");
}

void evictions_init(struct evictions *e, struct sim_network *network)
{
    struct setting first = {.limit.policy = "noeviction", .fate = FATE_TOLD};
    *e = (struct evictions){.network = network};
    omap_init(&e->seen);
    buf_init(&e->settings, SIZE_MAX / 2);
    buf_append(&e->settings, &first, sizeof first);
}

void evictions_deinit(struct evictions *e)
{
    buf_deinit(&e->settings);
    omap_deinit(&e->seen);
}

/* ---- settings -------------------------------------------------------------------------------- */

void evictions_begin_setting(struct evictions *e, const struct limit *limit)
{
    struct setting new = {
        .limit = *limit,
        .fate = FATE_UNKNOWN,
        .past_bytes = settings_of(e)[setting_count(e) - 1].peak_bytes,
    };
    buf_append(&e->settings, &new, sizeof new);
    (void)evictions_measure(e);
}

/* One with an unknown outcome is never over, because it may take effect at any time. */
void evictions_end_setting(struct evictions *e, enum fate fate)
{
    struct setting *last = &settings_of(e)[setting_count(e) - 1];
    last->fate = fate;
    last->is_over = fate == FATE_REFUSED;
    for (struct setting *s = settings_of(e); fate == FATE_TOLD && s < last; s++) {
        s->is_over = s->is_over || s->fate == FATE_TOLD;
    }
}

const struct limit *evictions_sure_limit(const struct evictions *e)
{
    const struct limit *found = NULL;
    for (size_t i = 0; i < setting_count(e); i++) {
        const struct setting *s = &settings_of(e)[i];
        if (!s->is_over && found != NULL) {
            return NULL;
        }
        if (!s->is_over) {
            found = &s->limit;
        }
    }
    return found;
}

void evictions_end_doubts(struct evictions *e)
{
    for (size_t i = 0; i < setting_count(e); i++) {
        settings_of(e)[i].fate = FATE_TOLD;
    }
}

/* ---- the size of the data -------------------------------------------------------------------- */

static void measure_node(struct evictions *e, const struct sim_env *machine)
{
    for (uint32_t g = 1; sim_env_is_running(machine) && g < node_group_count(machine->node); g++) {
        struct node_group group = {0};
        node_group(machine->node, g, &group);
        if (group.is_here && group.applied_index >= e->groups[g].index) {
            e->groups[g].index = group.applied_index;
            e->groups[g].bytes = group.bytes;
        }
    }
}

uint64_t evictions_measure(struct evictions *e)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < e->network->machine_count; i++) {
        measure_node(e, e->network->machines[i]);
    }
    for (uint32_t g = 0; g < SIM_GROUPS_MAX; g++) {
        bytes += e->groups[g].bytes;
    }
    for (size_t i = 0; i < setting_count(e); i++) {
        struct setting *s = &settings_of(e)[i];
        s->peak_bytes = MAX(s->peak_bytes, bytes);
    }
    e->peak_bytes = MAX(e->peak_bytes, bytes);
    return bytes;
}

/* ---- one eviction ---------------------------------------------------------------------------- */

static bool allows(const struct limit *limit, uint8_t database, const struct object *o)
{
    return database < LIMIT_DATABASES && (limit->databases >> database & 1u) != 0 &&
           (o->expires_ms != 0 ? limit_takes_volatile_keys(limit) : limit_takes_any_key(limit));
}

static bool was_reached(const struct setting *s)
{
    uint64_t most = MAX(s->peak_bytes, s->past_bytes);
    return s->limit.bytes > 0 && most + NEED_SLACK_BYTES >= s->limit.bytes * NEED_PER_CENT / 100;
}

/* Returns what is wrong with the eviction, or NULL. */
static const char *judge(const struct evictions *e, uint8_t database, const struct object *o)
{
    const char *wrong = "although the policy spares it";
    bool is_allowed = false;
    for (size_t i = 0; wrong != NULL && i < setting_count(e); i++) {
        const struct setting *s = &settings_of(e)[i];
        if (!s->is_over && allows(&s->limit, database, o)) {
            wrong = was_reached(s) ? NULL : "without need";
            is_allowed = true;
        }
    }
    bool is_needless = wrong != NULL && is_allowed;
    return excuse_if(EXCUSE_SHORT_DISK_EVICTS, is_needless && e->may_lack_space) ? NULL : wrong;
}

bool evictions_see(struct evictions *e, uint8_t database, struct bytes key, const struct object *o)
{
    struct world *world = e->network->world;
    struct buf name;
    buf_init(&name, SIZE_MAX / 2);
    buf_printf(&name, "%.*s of database %u", (int)key.size, (const char *)key.data, database);
    buf_printf(&name, " at version %" PRIu64, o->version);
    bool is_new = !omap_has(&e->seen, buf_bytes(&name));
    if (is_new) {
        (void)evictions_measure(e);
        const char *text = (const char *)name.data;
        const char *wrong = judge(e, database, o);
        omap_put_pointer(&e->seen, buf_bytes(&name), NULL);
        tally_add(&e->applied, world, 1);
        world_trace(world, "%.*s is evicted", (int)name.size, text);
        if (wrong != NULL) {
            world_fail(world, "%.*s is evicted %s", (int)name.size, text, wrong);
        }
    }
    buf_deinit(&name);
    return is_new;
}
