#include "sim/plans/failover.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "cluster/internal.h"
#include "model/data/slot.h"
#include "sim/clients/values.h"

#define PURPOSE_FAILOVER 903u
#define RETRY_US (10 * MS_US)
#define ROUND_GAP_US_MIN (3 * SECOND_US)
#define ROUND_GAP_US_MAX (6 * SECOND_US)
#define DOWN_US_MAX (2 * SECOND_US) /* how long the harm may last after the deadline */
/* A bad disk may delay writes for this long before the probers start. */
#define DISK_GRACE_US (2 * SECOND_US)
/* A slow job takes many times longer than usual, so a write that waits for one is never quick. */
#define SLOW_JOB_US_MIN (250 * MS_US)
#define SLOW_JOB_US_MAX (400 * MS_US)
#define QUICK_US SLOW_JOB_US_MIN
#define WRITE_TRIPS 2u
/* An election timeout, two rounds of votes, a first entry and the write, with one split vote. */
#define FAILOVER_TRIPS 12u
#define FAILOVER_CLIENT (SIM_CLIENTS_MAX - 1)
#define INPUT_BYTES_MAX (64u * KIB)
#define KEY_BYTES 24

/* A client that, in each round, writes one key of its group until it gets OK. */
struct prober {
    struct failover *failover;
    uint32_t group;
    char key[KEY_BYTES];
    struct sim_conn *conn;
    struct buf input;
    uint64_t life; /* raised to invalidate older timers */
    uint64_t tried_us;
    bool is_done;
};

static void prober_try(struct prober *b);

static uint32_t group_of_key(const char *key, uint32_t groups)
{
    return 1 + (uint32_t)slot_of_key(bytes_of_text(key)) * groups / SLOT_COUNT;
}

void failover_init(struct failover *p, struct sim_network *network, const struct watch *watch)
{
    *p = (struct failover){.world = network->world, .network = network, .watch = watch};
    p->prng = world_prng(p->world, PURPOSE_FAILOVER);
}

void failover_deinit(struct failover *p)
{
    for (unsigned i = 0; i < p->prober_count; i++) {
        buf_deinit(&p->probers[i].input);
    }
    mem_free(p->probers);
    *p = (struct failover){0};
}

/* ---- one prober ------------------------------------------------------------------------------ */

static void fire_try(void *owner, void *item, uint64_t tag)
{
    struct prober *b = owner;
    (void)item;
    if (tag == b->life && !b->is_done) {
        prober_try(b);
    }
}

static void try_again(struct prober *b)
{
    b->life++;
    world_schedule(b->failover->world, RETRY_US, fire_try, b, NULL, b->life);
}

static void prober_finish(struct prober *b)
{
    struct failover *p = b->failover;
    uint64_t took_us = p->world->now_us - p->harmed_us;
    b->is_done = true;
    b->life++;
    if (p->harm == HARM_DEATH) {
        p->longest_us = MAX(p->longest_us, took_us);
    }
    world_trace(p->world,
                "group %" PRIu32 " takes writes again after %" PRIu64 " ms",
                b->group,
                took_us / MS_US);
}

static void on_connected(void *owner)
{
    struct prober *b = owner;
    struct buf out;
    buf_init(&out, INPUT_BYTES_MAX);
    buf_append_text(&out, "*3\r\n");
    resp_put_text(&out, "SET");
    resp_put_text(&out, b->key);
    resp_put_text(&out, "x");
    sim_conn_send(b->conn, buf_bytes(&out));
    buf_deinit(&out);
}

static void on_read(void *owner, struct bytes bytes)
{
    struct prober *b = owner;
    buf_append_bytes(&b->input, bytes);
    struct bytes rest = buf_bytes(&b->input);
    struct resp_value value = {0};
    enum status s = resp_value_read(&rest, &value);
    if (s == STATUS_INCOMPLETE) {
        return;
    }
    bool is_ok = s == STATUS_OK && value.type == RESP_TYPE_SIMPLE;
    if (!is_ok && (s != STATUS_OK || value.type != RESP_TYPE_ERROR)) {
        world_fail(b->failover->world, "a malformed reply to SET %s", b->key);
        return;
    }
    sim_conn_hangup(b->conn);
    b->conn = NULL;
    bool is_quick = b->failover->world->now_us - b->tried_us <
                    QUICK_US + world_trips_us(b->failover->world, WRITE_TRIPS);
    if (is_ok && (is_quick || b->failover->harm == HARM_DEATH)) {
        prober_finish(b);
    } else {
        try_again(b);
    }
}

static void on_ended(void *owner)
{
    struct prober *b = owner;
    b->conn = NULL;
    try_again(b);
}

static const struct sim_client_events prober_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
};

/* Attempts the write through a random live node. */
static void prober_try(struct prober *b)
{
    struct failover *p = b->failover;
    unsigned count = p->network->machine_count;
    unsigned node = (unsigned)prng_below(&p->prng, count);
    while (p->harm == HARM_DEATH && p->network->machines[node] == p->victim) {
        node = (node + 1) % count;
    }
    buf_clear(&b->input, 0);
    b->tried_us = p->world->now_us;
    b->conn = sim_connect(p->network,
                          sim_host_of_client(FAILOVER_CLIENT),
                          p->network->machines[node]->addresses[SIM_PORT_CLIENT],
                          &prober_events,
                          b);
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static void create_probers(struct failover *p)
{
    uint32_t groups = p->watch->group_count - 1; /* without the metadata group */
    ensure(groups > 0);
    p->prober_count = groups;
    p->probers = mem_alloc_zero(groups * sizeof p->probers[0]);
    for (uint32_t i = 0; i < groups; i++) {
        struct prober *b = &p->probers[i];
        b->failover = p;
        b->group = i + 1;
        buf_init(&b->input, INPUT_BYTES_MAX);
        unsigned number = 0;
        do {
            (void)snprintf(b->key, sizeof b->key, "probe%u", number++);
        } while (group_of_key(b->key, groups) != b->group);
    }
}

static void fire_round(void *owner, void *item, uint64_t tag);

static void schedule_round(struct failover *p)
{
    uint64_t gap_us = prng_between(&p->prng, ROUND_GAP_US_MIN, ROUND_GAP_US_MAX);
    world_schedule(p->world, gap_us, fire_round, p, NULL, 0);
}

/* Ends the round and undoes the harm. A slow disk recovers by itself. */
static void fire_release(void *owner, void *item, uint64_t tag)
{
    struct failover *p = owner;
    (void)item;
    (void)tag;
    if (p->harm == HARM_DEATH) {
        sim_env_release(p->victim);
    } else if (p->harm == HARM_FULL_DISK) {
        sim_env_crowd(p->victim, UINT64_MAX);
    }
    p->victim = NULL;
    p->is_round = false;
    p->rounds++;
    schedule_round(p);
}

static uint64_t limit_us(const struct failover *p)
{
    return (p->harm == HARM_DEATH ? FAILOVER_LIMIT_US : FAILOVER_DISK_LIMIT_US) +
           world_trips_us(p->world, FAILOVER_TRIPS);
}

/*
 * A node may free enough space by itself, and is then given its share of the leaders again. It may
 * also do so before it has led a group long enough to hand it over.
 */
static bool has_got_back(const struct failover *p, uint32_t group)
{
    bool is_passed = false;
    for (unsigned i = 0; i < p->network->machine_count; i++) {
        uint64_t passed_us = p->network->machines[i]->passed_us[group];
        is_passed = is_passed || passed_us + (uint64_t)NODE_LEAD_MS_MIN * MS_US > p->harmed_us;
    }
    return is_passed && p->harm == HARM_FULL_DISK && !node_is_out_of_space(p->victim->node);
}

static void fire_limit(void *owner, void *item, uint64_t tag)
{
    static const char *const befell[HARM_COUNT] = {
        [HARM_DEATH] = "died",
        [HARM_FULL_DISK] = "had a full disk",
        [HARM_SLOW_DISK] = "had a slow disk",
    };
    struct failover *p = owner;
    (void)item;
    (void)tag;
    for (unsigned i = 0; i < p->prober_count; i++) {
        if (!p->probers[i].is_done) {
            world_fail(p->world,
                       "group %" PRIu32 " took no quick write within %" PRIu64
                       " s after a leader %s",
                       p->probers[i].group,
                       limit_us(p) / SECOND_US,
                       befell[p->harm]);
            return;
        }
    }
    /* The metadata group is skipped: it may be idle, and then nothing waits for that disk. */
    for (uint32_t g = 1; p->harm != HARM_DEATH && g < p->watch->group_count; g++) {
        if (watch_leader(p->watch, g) == p->victim->index && !has_got_back(p, g)) {
            world_fail(p->world, "group %" PRIu32 " is still led by who %s", g, befell[p->harm]);
            return;
        }
    }
    world_schedule(p->world, prng_below(&p->prng, DOWN_US_MAX), fire_release, p, NULL, 0);
}

/*
 * A disk that is filled keeps either hardly any room, even for deletions, or part of its reserve.
 */
static void harm_victim(struct failover *p)
{
    struct sim_env *e = p->victim;
    uint64_t reserve = e->options.disk_reserve;
    switch (p->harm) {
    case HARM_DEATH:
        e->is_kept_down = true;
        world_fault(p->world, SIM_FAULT_KILL_LEADER);
        sim_env_crash(e, SIM_CRASH_KILL);
        return;
    case HARM_FULL_DISK:
        world_fault(p->world, SIM_FAULT_FILL);
        sim_env_crowd(e, prng_between(&p->prng, reserve / 6, reserve / 2));
        return;
    case HARM_SLOW_DISK:
        sim_env_slow_disk(e, limit_us(p), SLOW_JOB_US_MAX);
        e->slow_job_us_min = SLOW_JOB_US_MIN;
        return;
    case HARM_COUNT:
        break;
    }
    unreachable("a harm that is none");
}

static void fire_probers(void *owner, void *item, uint64_t tag)
{
    struct failover *p = owner;
    (void)item;
    (void)tag;
    for (unsigned i = 0; i < p->prober_count; i++) {
        prober_try(&p->probers[i]);
    }
}

/* While another voter waits for a snapshot, every majority needs the victim, whoever leads. */
static void fire_harm(void *owner, void *item, uint64_t tag)
{
    struct failover *p = owner;
    if (p->harm != HARM_FULL_DISK && !watch_can_spare(p->watch, p->victim->index)) {
        /* A round that has harmed nothing when the faults end is left out. */
        p->is_round = p->is_on;
        if (p->is_round) {
            world_schedule(p->world, RETRY_US, fire_harm, p, item, tag);
        }
        return;
    }
    p->harmed_us = p->world->now_us;
    harm_victim(p);
    for (unsigned i = 0; i < p->prober_count; i++) {
        p->probers[i].is_done = false;
    }
    uint64_t grace_us = p->harm == HARM_DEATH ? 0 : DISK_GRACE_US;
    world_schedule(p->world, grace_us, fire_probers, p, NULL, 0);
    world_schedule(p->world, limit_us(p), fire_limit, p, NULL, 0);
}

static void fire_round(void *owner, void *item, uint64_t tag)
{
    struct failover *p = owner;
    (void)item;
    (void)tag;
    uint32_t group = (uint32_t)prng_below(&p->prng, p->watch->group_count);
    uint32_t leader = watch_leader(p->watch, group);
    if (!p->is_on) {
        return;
    }
    if (leader == WATCH_NOBODY || !watch_is_led(p->watch)) {
        schedule_round(p);
        return;
    }
    p->is_round = true;
    p->victim = p->network->machines[leader];
    p->harm = (enum harm)prng_below(&p->prng, HARM_COUNT);
    fire_harm(p, NULL, 0);
}

void failover_start(struct failover *p)
{
    create_probers(p);
    p->is_on = true;
    schedule_round(p);
}

void failover_stop(struct failover *p)
{
    p->is_on = false;
}

bool failover_is_idle(const struct failover *p)
{
    return !p->is_round;
}
