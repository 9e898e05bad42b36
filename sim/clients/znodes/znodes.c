#include "sim/clients/znodes/znodes.h"

#include <inttypes.h>

#include "sim/clients/cache/cache.h"

#define PURPOSE_ZNODES 0x7a6e6f646500u
#define TICK_US (100 * MS_US)
#define FLUSHES_PER_MILLE 200 /* of the ticks */
#define USER_CHANGES_PER_MILLE 80
#define FLUSH_PATIENCE_US (3 * SECOND_US)
#define ELECTION_GAP_US SECOND_US
#define SWEEPS_AWAITED_MS 15000 /* This exceeds each time to live and grace, and small jumps. */

bool znodes_is_overdue(const struct znodes *z, uint64_t due_us)
{
    return fault_free_for(&z->fault_free, due_us, ZNODES_PATIENCE_US) != UINT64_MAX;
}

/* A new leader begins each lease anew, so all of it must be free of faults. */
static bool check_sessions(struct znodes *z)
{
    bool is_any_alive = false;
    list_each(link, &z->history.sessions) {
        const struct zk_past_session *s = container_of(link, struct zk_past_session, link);
        uint64_t us = (uint64_t)s->talk->timeout_ms * MS_US * 3 / 2 + ZNODES_PATIENCE_US;
        if (s->ended_us == 0 && fault_free_for(&z->fault_free, s->touched_us, us) != UINT64_MAX) {
            world_fail(z->workload->world, "the silent session %" PRIu64 " does not end", s->id);
        }
        is_any_alive = is_any_alive || s->ended_us == 0;
    }
    return is_any_alive;
}

/* ---- what happens around the tree ------------------------------------------------------------ */

/* The keys have the names of the tree's own rows. */
static void flush_or_evict(struct znodes *z)
{
    struct asker *a = &z->flusher;
    asker_add(a, "%s", prng_chance(&z->prng, 700) ? "FLUSHALL" : "SWAPDB 0 2");
    asker_add(a, "CONFIG SET maxmemory 0");
    asker_add(a, "MSET {06S}z 1 {06S}n/a 1 other 1");
    asker_add(a, "EXPIRE {06S}z 1000");
    if (prng_chance(&z->prng, 500)) {
        asker_add(a, "CONFIG SET maxmemory 1 maxmemory-policy %s", cache_pick_policy(&z->prng));
    }
    z->has_limit = true;
    asker_send(a, FLUSH_PATIENCE_US);
}

/* The checks that follow the clients need to write. */
static void lift_limit(struct znodes *z)
{
    z->is_lifting = true;
    asker_add(&z->flusher, "CONFIG SET maxmemory 0 maxmemory-policy noeviction");
    asker_send(&z->flusher, FLUSH_PATIENCE_US);
}

static void on_flushed(void *owner, enum fate fate, struct bytes replies)
{
    struct znodes *z = owner;
    bool is_done = fate == FATE_TOLD && asker_take(&replies).type != RESP_TYPE_ERROR;
    z->flushes += is_done && !z->is_lifting ? 1 : 0;
    z->has_limit = !(is_done && z->is_lifting);
    asker_hang_up(&z->flusher);
}

/* The default user stays open, so a client without a user could go on if its session stayed. */
static void change_user(struct znodes *z)
{
    uint64_t whim = prng_below(&z->prng, z->options.loses_users ? 6 : 3);
    z->is_deleting = whim > 3;
    if (z->is_deleting) {
        znodes_client_go_away(&z->clients[2]);
        asker_add(&z->admin, "ACL DELUSER " ZK_AUTHOR_USER);
    } else {
        static const char *const rules[] = {"+get", "-get", ">another", "off"};
        asker_add(&z->admin,
                  "ACL SETUSER " ZK_AUTHOR_USER " on >" ZK_AUTHOR_PASSWORD
                  " ~/ +zk|read +zk|write %s",
                  rules[whim]);
    }
    asker_send(&z->admin, FLUSH_PATIENCE_US);
}

static void on_user_changed(void *owner, enum fate fate, struct bytes replies)
{
    struct znodes *z = owner;
    if (z->is_deleting && fate == FATE_TOLD && asker_take(&replies).type != RESP_TYPE_ERROR) {
        list_each(link, &z->history.sessions) {
            struct zk_past_session *s = container_of(link, struct zk_past_session, link);
            if (s->login_us != 0 && s->login_us < z->admin.sent_us && s->orphaned_us == 0) {
                s->orphaned_us = z->workload->world->now_us;
            }
        }
    }
    asker_hang_up(&z->admin);
}

static void kill_leader(struct znodes *z)
{
    struct world *world = z->workload->world;
    uint32_t leader = watch_leader(z->fault_free.watch, ZK_GROUP);
    if (leader != WATCH_NOBODY &&
        fault_free_for(&z->fault_free, z->killed_us, ELECTION_GAP_US) != UINT64_MAX) {
        z->killed_us = world->now_us;
        world_fault(world, SIM_FAULT_KILL_LEADER);
        sim_env_crash(z->workload->network->machines[leader],
                      prng_chance(&z->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
    }
}

/* What was stamped while all clocks were far ahead is not due before that time has really come. */
static int64_t sweeps_awaited_ms(const struct znodes *z)
{
    const struct workload *w = z->workload;
    uint64_t true_ms = w->options.wall_start_ms + w->world->now_us / MS_US;
    return w->world->clock_most_ms > 0 ? (int64_t)true_ms + SWEEPS_AWAITED_MS : INT64_MAX;
}

static void fire_tick(void *owner, void *item, uint64_t tag)
{
    struct znodes *z = owner;
    (void)item;
    (void)tag;
    z->is_at_rest =
        !check_sessions(z) && !model_tree_awaits_sweep(&z->history.tree, sweeps_awaited_ms(z));
    if (z->options.has_flushes && !z->is_draining && !z->flusher.is_busy &&
        prng_chance(&z->prng, FLUSHES_PER_MILLE)) {
        flush_or_evict(z);
    }
    if (z->has_limit && z->is_draining && !z->flusher.is_busy) {
        lift_limit(z);
    }
    if (z->options.has_imports && !z->is_draining && !z->importer.is_busy) {
        znodes_import(z);
    }
    if (z->options.has_users && !z->is_draining && !z->admin.is_busy &&
        prng_chance(&z->prng, USER_CHANGES_PER_MILLE)) {
        change_user(z);
    }
    for (unsigned i = 0; i < z->options.clients; i++) {
        znodes_client_check_close(&z->clients[i]);
    }
    if (z->options.has_elections) {
        kill_leader(z);
    }
    world_schedule(z->workload->world, TICK_US, fire_tick, z, NULL, 0);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void znodes_init(struct znodes *z,
                 struct workload *workload,
                 struct faults *faults,
                 const struct znodes_options *options)
{
    uint64_t purpose = PURPOSE_ZNODES;
    *z = (struct znodes){.workload = workload, .options = *options, .is_at_rest = true};
    z->prng = world_prng(workload->world, purpose++);
    zk_history_init(&z->history, workload->world);
    z->history.may_lack_space = workload->options.has_full_disks;
    z->history.may_lose_users = options->loses_users;
    z->faults = faults;
    fault_free_init(&z->fault_free, faults->watch);
    asker_init(&z->flusher, workload, purpose++, on_flushed, z);
    for (struct znodes_client *c = z->clients; c < z->clients + options->clients; c++) {
        c->all = z;
        c->author.prng = world_prng(workload->world, purpose++);
        c->author.tree = &z->history.tree;
        c->author.has_pages = options->has_pages;
        c->author.large_left = options->large_writes;
        c->node = (unsigned)prng_below(&z->prng, workload->network->machine_count);
        c->current = c->conns;
        for (unsigned i = 0; i < 2; i++) {
            c->conns[i].client = c;
            buf_init(&c->conns[i].input, SIZE_MAX / 2);
            buf_init(&c->conns[i].output, SIZE_MAX / 2);
        }
    }
    asker_init(&z->importer, workload, purpose++, znodes_on_imported, z);
    asker_init(&z->admin, workload, purpose, on_user_changed, z);
}

void znodes_deinit(struct znodes *z)
{
    for (struct znodes_client *c = z->clients; c < z->clients + z->options.clients; c++) {
        for (unsigned i = 0; i < 2; i++) {
            buf_deinit(&c->conns[i].input);
            buf_deinit(&c->conns[i].output);
        }
    }
    asker_deinit(&z->flusher);
    asker_deinit(&z->importer);
    asker_deinit(&z->admin);
    fault_free_deinit(&z->fault_free);
    zk_history_deinit(&z->history);
}

void znodes_start(struct znodes *z)
{
    if (z->options.clients == 0) {
        return;
    }
    fault_free_start(&z->fault_free);
    fire_tick(z, NULL, 0);
    for (unsigned i = 0; i < z->options.clients; i++) {
        znodes_client_start(&z->clients[i]);
    }
    znodes_plan_rush(z);
}

void znodes_drain(struct znodes *z)
{
    z->is_draining = z->flusher.is_patient = z->importer.is_patient = z->admin.is_patient = true;
}

bool znodes_are_idle(const struct znodes *z)
{
    for (const struct znodes_client *c = z->clients; c < z->clients + z->options.clients; c++) {
        if (c->is_reader || c->conns[0].conn != NULL || c->conns[1].conn != NULL) {
            return false;
        }
    }
    return !z->flusher.is_busy && !z->has_limit && !z->importer.is_busy && !z->admin.is_busy;
}

bool znodes_are_at_rest(const struct znodes *z)
{
    return z->is_at_rest;
}

void znodes_read_all(struct znodes *z, unsigned node)
{
    if (z->options.clients > 0) {
        z->clients[0].is_reader = true;
        z->clients[0].node = node;
        znodes_client_start(&z->clients[0]);
    }
}
