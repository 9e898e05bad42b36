/*
 * In the plan `sealed` three encrypted nodes go through torn writes, wrong keys, `rekey`,
 * forgeries, a rebuild and a return to copies of their disks. Meanwhile a client puts a marker into
 * keys, values, users and scripts, and no write to a file may have it (SEAL-1 to SEAL-5).
 */
#include "base/level.h"
#include "sim/checkers/nonces.h"
#include "sim/clients/connection.h"
#include "sim/faults/keys.h"
#include "sim/machine/disk_image.h"
#include "sim/run_internal.h"

#define PURPOSE_CLIENT 9700u
#define NODES 3u
#define MARKER "PlainText"
#define FILLERS 24u
#define FILLER_BYTES_MAX 1500u
#define ROUNDS 4u
#define WRITES_BETWEEN 6u
#define TICK_US (10 * MS_US)
#define ANSWER_US (2 * SECOND_US)
#define SETTLE_US (120 * SECOND_US)

#define each_machine(e, s)                                                                         \
    for (struct sim_env *e = (s)->r->nodes; (e) < (s)->r->nodes + NODES; (e)++)

struct sealed {
    struct run *r;
    struct asker asker;
    unsigned key_count; /* A write of each key below this was acknowledged. */
    bool is_reading;
    bool has_seen_marker; /* on a plain machine, which shows that the search works */
};

/* Snapshots are slow and backlogs small, so that entries go to the spool. */
void plan_pick_sealed(struct plan *plan, struct prng *p)
{
    struct sim_env_options *o = &plan->env;
    plan_set_founders(plan, NODES);
    plan->nodes = NODES;
    plan->network.slow_write_per_mille = 0;
    o->groups = prng_chance(p, 750) ? 1 : 2;
    o->older_level = LEVEL_NEWEST;
    o->request_timeout_ms = 0;
    o->store_write_back_rows += 16;
    o->log_segment_bytes = prng_between(p, 8, 16) * KIB;
    o->log_segments = 2;
    o->store_write_back_bytes += 16 * KIB;
    o->trailing_bytes = KIB;
    o->snapshot_rate = prng_between(p, 20, 60) * KIB;
    o->snapshot_chunk_bytes = 2 * KIB;
}

/* ---- the marker ------------------------------------------------------------------------------ */

static void search(void *owner, const struct sim_env *e, const char *path, struct bytes bytes)
{
    struct sealed *s = owner;
    if (bytes.size == 0 || memmem(bytes.data, bytes.size, MARKER, strlen(MARKER)) == NULL) {
        return;
    }
    s->has_seen_marker = true;
    if (e->options.secret != 0) {
        world_fail(e->world, "%s has a client's bytes", path);
    }
}

/* Of a machine that was plain, only what the rebuild has set aside may still be so. */
static void search_files(struct sealed *s, const struct sim_env *e)
{
    const struct sim_names *names = &e->disk.names.now;
    for (const struct sim_name *n = names->items; n < names->items + names->count; n++) {
        if (n->inode != NULL && strstr(n->path, "/damaged.") == NULL) {
            search(s, e, n->path, buf_bytes(&n->inode->now));
        }
    }
}

/* ---- the client ------------------------------------------------------------------------------ */

static void check_reads(struct sealed *s, struct bytes replies)
{
    for (unsigned k = 0; k < s->key_count; k++) {
        struct resp_value value = asker_take(&replies);
        if (value.type == RESP_TYPE_ERROR) {
            return;
        }
        if (!bytes_equal_text(value.text, MARKER)) {
            world_fail(&s->r->world, "the acknowledged write of key %u is lost", k);
        }
    }
    s->is_reading = false;
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct sealed *s = owner;
    if (fate == FATE_TOLD && s->is_reading) {
        check_reads(s, replies);
    } else if (fate == FATE_TOLD && asker_take(&replies).type == RESP_TYPE_SIMPLE) {
        s->key_count++;
        s->r->workload.operations++;
    }
}

static void add_writes(struct sealed *s)
{
    struct prng *p = &s->r->prng;
    unsigned filler = (unsigned)prng_below(p, FILLERS);
    unsigned size = (unsigned)prng_below(p, FILLER_BYTES_MAX);
    struct buf value = buf_empty(BUF_UNBOUNDED);
    while (value.size <= size) {
        buf_append_text(&value, MARKER);
    }
    const struct bytes words[] = {bytes_of_text("SET"),
                                  bytes_of(&filler, sizeof filler),
                                  buf_bytes(&value)};
    asker_add(&s->asker, "SET " MARKER "%u " MARKER, s->key_count);
    asker_add_words(&s->asker, words, COUNT_OF(words));
    buf_deinit(&value);
    if (prng_chance(p, 80)) {
        asker_add(&s->asker, "ACL SETUSER " MARKER "%u ~" MARKER "*", filler);
    } else if (prng_chance(p, 30)) {
        asker_add(&s->asker, "SCRIPT LOAD return'" MARKER "%u'", filler);
    }
}

/* Returns false once the run has failed, as it does if the wait lasts beyond until_us. */
static bool tick(struct sealed *s, struct sim_env *gateway, uint64_t until_us)
{
    struct run *r = s->r;
    if (!s->asker.is_busy && gateway->is_up) {
        for (unsigned k = 0; s->is_reading && k < s->key_count; k++) {
            asker_add(&s->asker, "GET " MARKER "%u", k);
        }
        if (!s->is_reading) {
            add_writes(s);
        }
        if (s->asker.node != gateway->index) {
            asker_hang_up(&s->asker);
            s->asker.node = gateway->index;
        }
        asker_send(&s->asker, world_paced(&r->world, ANSWER_US));
    }
    run_for(r, prng_between(&r->prng, 1, 8 * TICK_US));
    if (r->world.now_us > until_us) {
        world_fail(&r->world, "the cluster does not become whole and serve %s", gateway->name);
    }
    return !r->world.is_failed;
}

static uint64_t deadline_us(const struct sealed *s)
{
    return s->r->world.now_us + world_paced(&s->r->world, SETTLE_US);
}

static struct sim_env *pick(struct sealed *s)
{
    return &s->r->nodes[run_pick_node(s->r)];
}

static void write_some(struct sealed *s, struct sim_env *gateway, unsigned count)
{
    uint64_t until_us = deadline_us(s);
    for (unsigned goal = s->key_count + count; s->key_count < goal && tick(s, gateway, until_us);) {
        /* Each tick lets the client go on. */
    }
}

static void await_answer(struct sealed *s)
{
    while (s->asker.is_busy && !s->r->world.is_failed) {
        run_for(s->r, TICK_US);
    }
}

static void read_everywhere(struct sealed *s)
{
    each_machine(e, s) {
        uint64_t until_us = deadline_us(s);
        await_answer(s);
        for (s->is_reading = true; s->is_reading && !e->world->is_failed;) {
            (void)tick(s, e, until_us);
        }
    }
}

/* ---- phases ---------------------------------------------------------------------------------- */

static bool is_whole(const struct sim_env *e)
{
    bool is_voter = sim_env_has_level(e, LEVEL_NEWEST) && node_group_count(e->node) > 0;
    for (uint32_t g = 0; is_voter && g < node_group_count(e->node); g++) {
        struct node_group group;
        node_group(e->node, g, &group);
        is_voter = group.is_here && group.is_voter;
    }
    return is_voter;
}

/* The client pauses meanwhile, which keeps a run cheap. */
static void settle(struct sealed *s)
{
    uint64_t until_us = deadline_us(s);
    each_machine(e, s) {
        if (!e->world->is_failed) {
            sim_env_release(e);
        }
    }
    each_machine(e, s) {
        while (!e->world->is_failed && !is_whole(e)) {
            run_for(s->r, TICK_US);
            if (e->world->now_us > until_us) {
                world_fail(e->world, "%s does not get all its votes", e->name);
            }
        }
    }
    write_some(s, pick(s), WRITES_BETWEEN);
}

static void take_down(struct sealed *s, struct sim_env *e)
{
    e->is_kept_down = true;
    if (e->is_up) {
        sim_env_crash(e, prng_chance(&s->r->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS);
    }
}

/* The machine loses power between a write and its sync. */
static void tear(struct sealed *s, struct sim_env *e)
{
    uint64_t until_us = deadline_us(s);
    uint64_t operations = prng_between(&s->r->prng, 1, 6);
    e->is_kept_down = true;
    if (e->is_up) {
        sim_env_plan_crash_in_job(e,
                                  SIM_CRASH_POWER_LOSS,
                                  operations,
                                  0,
                                  SIM_CALL_WRITE | SIM_CALL_SYNC);
    }
    while (e->is_up && tick(s, e, until_us)) {
        /* The client's writes bring the crash about. */
    }
}

static void maltreat(struct sealed *s, struct sim_env *e)
{
    struct prng *p = &s->r->prng;
    if (prng_chance(p, 750)) {
        tear(s, e);
    }
    take_down(s, e);
    bool is_encrypted = e->options.secret != 0;
    if (!e->world->is_failed) {
        keys_try_wrong(e, is_encrypted && prng_chance(p, 500) ? 0 : e->options.secret + 1);
    }
    if (is_encrypted && !e->world->is_failed) {
        (prng_chance(p, 500) ? keys_rekey : keys_forge)(e, p);
    }
    settle(s);
}

/* It gets its snapshots amid writes, and a plain machine is encrypted from now on. */
static void rebuild(struct sealed *s, struct sim_env *e)
{
    struct sim_env *other = &s->r->nodes[(e->index + 1) % NODES];
    uint64_t until_us = deadline_us(s);
    write_some(s, other, FILLERS);
    if (e->options.secret == 0 && !s->has_seen_marker) {
        world_fail(e->world, "the marker is not found even on a plain machine");
    }
    sim_env_rebuild(e);
    e->options.secret++;
    while (!e->is_up && !e->world->is_failed && e->world->now_us < until_us) {
        run_for(s->r, TICK_US);
    }
    search_files(s, e);
    write_some(s, other, 2 * FILLERS);
    settle(s);
}

/* All go on twice from the same disks, and write other records at the same places. */
static void go_back(struct sealed *s)
{
    struct sim_image images[NODES];
    unsigned key_count = s->key_count;
    each_machine(e, s) {
        take_down(s, e);
        sim_image_init(&images[e->index]);
        sim_image_take(&images[e->index], e, false);
    }
    settle(s);
    await_answer(s);
    each_machine(e, s) {
        take_down(s, e);
        sim_image_restore(&images[e->index], e);
        sim_image_deinit(&images[e->index]);
    }
    s->key_count = key_count;
    settle(s);
}

void run_sealed(struct run *r)
{
    struct sealed s = {.r = r};
    run_take_over(r, &s, NULL);
    r->network.written = search;
    nonces_watch();
    asker_init(&s.asker, &r->workload, PURPOSE_CLIENT, on_done, &s);
    struct sim_env *rebuilt = pick(&s);
    each_machine(e, &s) {
        e->options.secret = prng_between(&r->prng, e == rebuilt ? 0 : 1, e == rebuilt ? 1 : 2);
    }
    settle(&s);
    for (unsigned round = 0; round < ROUNDS && !r->world.is_failed; round++) {
        if (round == ROUNDS / 2) {
            rebuild(&s, rebuilt);
        }
        maltreat(&s, pick(&s));
    }
    if (!r->world.is_failed) {
        go_back(&s);
    }
    read_everywhere(&s);
    nonces_check(&r->world);
    asker_deinit(&s.asker);
    r->network.written = NULL;
    run_take_over(r, r, NULL);
}
