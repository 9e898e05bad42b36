#include "sim/clients/locks/locks.h"

#include "base/assert.h"
#include "base/level.h"
#include "model/data/slot.h"

#define PURPOSE_LOCK_CLIENTS                                                                       \
    950u /* Each lock client has three purposes, and the two readers follow. */
#define PURPOSE_READERS (PURPOSE_LOCK_CLIENTS + 3 * LOCK_CLIENTS_MAX)
#define RETRY_US (50 * MS_US)
#define READ_PATIENCE_US (3 * SECOND_US)
#define CUT_PER_MILLE 60
#define CUT_US_MAX (1500 * MS_US)

bool lock_clients_may_begin(struct lock_clients *t)
{
    t->has_level = sim_cluster_has_level(t->workload->network, LEVEL_LOCKS);
    return t->has_level;
}

void lock_clients_count_success(struct lock_clients *t)
{
    const uint64_t *faults = t->workload->world->fault_count;
    const uint64_t troubles[TROUBLE_COUNT] = {
        [TROUBLE_CLOCK_JUMP] = faults[SIM_FAULT_CLOCK_JUMP],
        [TROUBLE_PAUSE] = faults[SIM_FAULT_PAUSE],
        [TROUBLE_PARTITION] = faults[SIM_FAULT_PARTITION] + faults[SIM_FAULT_ISOLATE],
        [TROUBLE_RESTART_OF_ALL] = faults[SIM_FAULT_KILL_ALL],
    };
    for (unsigned i = 0; i < TROUBLE_COUNT; i++) {
        if (t->done.done == 0) {
            t->troubles_first[i] = troubles[i];
        }
        t->has_trouble[i] = troubles[i] > t->troubles_first[i];
    }
    tally_add(&t->done, t->workload->world, 1);
}

/* ---- writes in doubt ------------------------------------------------------------------------- */

/* The lock's group then votes yes at once, while the write itself comes late. */
void lock_clients_aim_at_write(struct sim_lock_client *c)
{
    struct lock_clients *t = c->all;
    char name[FENCE_KEY_BYTES];
    unsigned key = fences_key_of(&t->fences, c->write);
    if (!t->options.may_cut || !t->faults->is_on || key % FENCE_KEYS_OF_LOCK != FENCE_FAR ||
        !prng_chance(&c->prng, CUT_PER_MILLE)) {
        return;
    }
    uint32_t slot = slot_of_key(bytes_of_text(fences_key_name(key, name)));
    uint32_t leader = watch_leader(t->faults->watch, 1 + slot * t->options.groups / SLOT_COUNT);
    if (leader != WATCH_NOBODY && leader != c->main.node) {
        world_fault(t->workload->world, SIM_FAULT_APART);
        links_cut_between(&t->faults->links,
                          c->main.node,
                          leader,
                          prng_below(&c->prng, CUT_US_MAX));
        c->until_us = 0;
    }
}

static void on_inspected(void *owner, enum fate fate, struct bytes replies)
{
    struct lock_clients *t = owner;
    struct resp_value v = asker_take(&replies);
    if (fate == FATE_TOLD && v.type == RESP_TYPE_INTEGER) {
        reached("sim: a key is read as a claim with a write in doubt ends");
        fences_sight(&t->fences, t->inspected, t->inspector.sent_us, (uint64_t)v.integer);
    } else if (fate == FATE_TOLD) {
        (void)asker_fate_of_error(&t->inspector, &v);
    }
    asker_hang_up(&t->inspector);
}

static void fire_inspect(void *owner, void *item, uint64_t key)
{
    struct lock_clients *t = owner;
    char name[FENCE_KEY_BYTES];
    (void)item;
    if (!t->inspector.is_busy && !t->is_draining) {
        t->inspected = (unsigned)key;
        t->inspector.node = (t->inspector.node + 1) % t->workload->network->machine_count;
        asker_add(&t->inspector, "STRLEN %s", fences_key_name(t->inspected, name));
        asker_send(&t->inspector, READ_PATIENCE_US);
    }
}

void lock_clients_see(struct lock_clients *t, const struct lock_notice *notice)
{
    const struct ledger_claim *ended = ledger_see(&t->ledger, notice);
    unsigned key = ended != NULL ? fences_key_in_doubt(&t->fences, ended) : FENCE_KEYS;
    if (key < FENCE_KEYS) {
        world_schedule(t->workload->world, 1, fire_inspect, t, NULL, key);
    }
}

/* ---- the last read --------------------------------------------------------------------------- */

bool lock_clients_are_gone(const struct lock_clients *t)
{
    const struct sim_network *n = t->workload->network;
    for (unsigned i = 0; t->options.is_on && i < n->machine_count; i++) {
        const struct sim_env *e = n->machines[i];
        for (uint32_t g = 0; sim_env_is_running(e) && g < node_group_count(e->node); g++) {
            struct node_group group;
            node_group(e->node, g, &group);
            if (group.leases > 0) {
                return false;
            }
        }
    }
    return true;
}

static void fire_read(void *owner, void *item, uint64_t tag)
{
    struct lock_clients *t = owner;
    char name[FENCE_KEY_BYTES];
    (void)item;
    (void)tag;
    for (unsigned key = 0; key < FENCE_KEYS; key++) {
        asker_add(&t->reader, "GET %s", fences_key_name(key, name));
    }
    asker_add(&t->reader, "SESSION.LIST");
    asker_add(&t->reader, "LOCK.LIST");
    asker_send(&t->reader, READ_PATIENCE_US);
}

static bool has_error(struct asker *a, struct bytes replies)
{
    while (replies.size > 0) {
        struct resp_value v = asker_take(&replies);
        if (v.type == RESP_TYPE_ERROR) {
            (void)asker_fate_of_error(a, &v);
            return true;
        }
    }
    return false;
}

static void on_read(void *owner, enum fate fate, struct bytes replies)
{
    struct lock_clients *t = owner;
    if (fate != FATE_TOLD || has_error(&t->reader, replies)) {
        world_schedule(t->workload->world, RETRY_US, fire_read, t, NULL, 0);
        return;
    }
    for (unsigned key = 0; key < FENCE_KEYS; key++) {
        fences_check(&t->fences, key, asker_take(&replies).text);
    }
    if (!bytes_equal_text(replies, "*0\r\n*2\r\n$1\r\n0\r\n*0\r\n")) {
        world_fail(t->workload->world, "locks or sessions are listed although all have ended");
    }
    for (unsigned i = 0; i < LEDGER_NAMES; i++) {
        if (t->ledger.locks[i].holders > 0) {
            world_fail(t->workload->world, "a holder of " LEDGER_NAME " is gone without an end", i);
        }
    }
    asker_hang_up(&t->reader);
    t->is_reading = false;
}

void lock_clients_read_all(struct lock_clients *t, unsigned node)
{
    if (t->has_level && !t->has_read) {
        t->has_read = t->is_reading = true;
        t->reader.node = node;
        fire_read(t, NULL, 0);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void lock_clients_init(struct lock_clients *t,
                       struct workload *workload,
                       struct faults *faults,
                       const struct lock_clients_options *options)
{
    *t = (struct lock_clients){.workload = workload, .faults = faults, .options = *options};
    ledger_init(&t->ledger, workload->world);
    fences_init(&t->fences, workload->world);
    for (unsigned i = 0; i < LOCK_CLIENTS_MAX; i++) {
        struct sim_lock_client *c = &t->each[i];
        c->all = t;
        c->prng = world_prng(workload->world, PURPOSE_LOCK_CLIENTS + 3 * i);
        asker_init(&c->main, workload, PURPOSE_LOCK_CLIENTS + 3 * i + 1, lock_client_on_reply, c);
        asker_init(&c->heart, workload, PURPOSE_LOCK_CLIENTS + 3 * i + 2, lock_client_on_beat, c);
    }
    asker_init(&t->inspector, workload, PURPOSE_READERS, on_inspected, t);
    asker_init(&t->reader, workload, PURPOSE_READERS + 1, on_read, t);
}

void lock_clients_deinit(struct lock_clients *t)
{
    for (unsigned i = 0; i < LOCK_CLIENTS_MAX; i++) {
        asker_deinit(&t->each[i].main);
        asker_deinit(&t->each[i].heart);
    }
    asker_deinit(&t->inspector);
    asker_deinit(&t->reader);
    fences_deinit(&t->fences);
    ledger_deinit(&t->ledger);
}

void lock_clients_start(struct lock_clients *t)
{
    for (unsigned i = 0; i < t->options.count; i++) {
        lock_client_act_later(&t->each[i]);
    }
}

struct sim_lock_client *lock_clients_cast(struct lock_clients *t, const struct role *role)
{
    ensure(t->options.count < LOCK_CLIENTS_MAX);
    struct sim_lock_client *c = &t->each[t->options.count++];
    c->role = *role;
    lock_client_act_later(c);
    return c;
}

void lock_clients_drain(struct lock_clients *t)
{
    t->is_draining = true;
    for (struct sim_lock_client *c = t->each; c < t->each + t->options.count; c++) {
        struct asker *askers[] = {&c->main, &c->heart};
        for (size_t i = 0; i < COUNT_OF(askers); i++) {
            askers[i]->is_patient = true;
            if (!askers[i]->is_busy) {
                asker_hang_up(askers[i]);
            }
        }
    }
}

bool lock_clients_is_idle(const struct lock_clients *t)
{
    for (const struct sim_lock_client *c = t->each; c < t->each + t->options.count; c++) {
        if (c->main.is_busy || c->heart.is_busy) {
            return false;
        }
    }
    return !t->inspector.is_busy && !t->is_reading;
}
