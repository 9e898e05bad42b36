#include "sim/clients/scanners.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/level.h"
#include "base/mem.h"
#include "node/node.h"
#include "sim/machine/env.h"

#define PURPOSE_SCANNERS 0x7363616e6e00u
#define THINK_US_MAX (200 * MS_US)
#define PATIENCE_US (2 * SECOND_US)
#define PREFIX "scanned:"

static void act_later(struct scanner *c);

static const struct sim_env *machine_of(const struct scanner *c)
{
    return c->asker.workload->network->machines[c - c->all->items];
}

/* Returns NULL unless the node is up, and has the level from which the rules hold. */
static const struct node *node_of(const struct scanner *c)
{
    const struct sim_env *e = machine_of(c);
    return sim_env_is_running(e) && !sim_env_is_away(e) && node_level(e->node) >= LEVEL_HOSTS
               ? e->node
               : NULL;
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct scanner *c = owner;
    struct asker *a = &c->asker;
    (void)item;
    (void)tag;
    if (!c->all->is_on) {
        asker_hang_up(a);
        return;
    }
    if (node_of(c) == NULL) {
        act_later(c);
        return;
    }
    if (c->number != machine_of(c)->number) {
        c->cursor = 0; /* A cursor outlasts a restart, but means nothing to another node. */
    }
    c->number = machine_of(c)->number;
    c->boot = machine_of(c)->boot;
    c->is_writing = !c->all->has_keys;
    a->node = machine_of(c)->index;
    if (c->is_writing) {
        for (unsigned key = 0; key < SCANNERS_KEYS; key++) {
            asker_add(a, "SET " PREFIX "%u 1", key);
        }
    } else {
        asker_add(a, "CLUSTER NODES");
        asker_add(a, "SCAN %" PRIu64 " MATCH " PREFIX "* COUNT 3", c->cursor);
    }
    asker_send(a, PATIENCE_US);
}

static void act_later(struct scanner *c)
{
    uint64_t us = workload_rest_us(c->asker.workload, &c->all->prng, THINK_US_MAX);
    world_schedule(c->asker.workload->world, us, fire_act, c, NULL, 0);
}

static void take_map(struct scanner *c, struct bytes text)
{
    unsigned machine = machine_of(c)->index;
    const char *broken = slot_maps_add(c->all->maps, machine, c->boot, text, node_map(node_of(c)));
    if (broken != NULL) {
        asker_fail(&c->asker, broken);
        return;
    }
    tally_add(&c->all->fetched, c->asker.workload->world, 1);
    const struct slot_map *map = &c->all->maps->last[machine];
    for (unsigned key = 0; key < SCANNERS_KEYS; key++) {
        char name[sizeof PREFIX "4294967295"];
        (void)snprintf(name, sizeof name, PREFIX "%u", key);
        unsigned master = slot_map_master(map, slot_of_key(bytes_of_text(name)));
        c->own |= (uint64_t)(master == map->self) << key;
        c->moved |= (uint64_t)(c->has_masters && master != c->masters[key]) << key;
        c->masters[key] = master;
    }
    c->has_masters = true;
}

static void take_step(struct scanner *c, struct bytes replies)
{
    int64_t number = 0;
    if (c->cursor == 0) { /* The map before the first step is older than the scan. */
        c->own = c->moved = c->found = 0;
        c->has_masters = false;
    }
    bool is_good = bytes_to_i64(asker_take(&replies).text, &number);
    c->cursor = (uint64_t)number;
    for (int64_t left = asker_take(&replies).count; is_good && left > 0; left--) {
        is_good = bytes_to_i64(bytes_from(asker_take(&replies).text, strlen(PREFIX)), &number);
        c->found |= (uint64_t)1 << number;
    }
    if (!is_good || (c->cursor == 0 && ((c->own | c->moved) & ~c->found) != 0)) {
        asker_fail(&c->asker, "a scan has missed a key");
    }
    c->all->has_crossed = c->all->has_crossed || (c->cursor == 0 && c->moved != 0);
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct scanner *c = owner;
    act_later(c);
    if (fate != FATE_TOLD || node_of(c) == NULL || c->boot != machine_of(c)->boot ||
        c->boot != c->asker.boot) {
        return;
    }
    if (c->is_writing) {
        c->all->has_keys = c->all->has_keys || replies.size == SCANNERS_KEYS * strlen("+OK\r\n");
        asker_hang_up(&c->asker);
        return;
    }
    struct resp_value map = asker_take(&replies);
    if (map.type != RESP_TYPE_ERROR) {
        take_map(c, map.text);
    }
    if (asker_take(&replies).type != RESP_TYPE_ERROR) {
        take_step(c, replies);
    }
}

void scanners_init(struct scanners *s, struct workload *workload, bool is_on)
{
    *s = (struct scanners){.prng = world_prng(workload->world, PURPOSE_SCANNERS), .is_on = is_on};
    s->count = is_on ? workload->network->machine_count : 0;
    s->maps = is_on ? mem_alloc_zero(sizeof *s->maps) : NULL;
    for (unsigned i = 0; i < s->count; i++) {
        struct scanner *c = &s->items[i];
        asker_init(&c->asker, workload, PURPOSE_SCANNERS + 1 + i, on_done, c);
        c->asker.port = SIM_PORT_CLUSTER;
        c->all = s;
    }
}

void scanners_start(struct scanners *s)
{
    for (unsigned i = 0; i < s->count; i++) {
        act_later(&s->items[i]);
    }
}

void scanners_stop(struct scanners *s)
{
    s->is_on = false;
}

bool scanners_are_idle(const struct scanners *s)
{
    for (unsigned i = 0; i < s->count; i++) {
        if (asker_is_connected(&s->items[i].asker)) {
            return false;
        }
    }
    return true;
}

void scanners_deinit(struct scanners *s)
{
    for (unsigned i = 0; i < s->count; i++) {
        asker_deinit(&s->items[i].asker);
    }
    mem_free(s->maps);
}
