#include "sim/clients/commit_order.h"

#include <inttypes.h>

#include "base/level.h"
#include "sim/clients/values.h"

#define PURPOSE_COMMITS 0x636f6d6d697400u
#define LISTENERS_CLIENT (SIM_CLIENTS_MAX - 1)
#define SMALL_STEP_MS 2000
#define BEAT_US (400 * MS_US)
#define PATIENCE_US (6 * SECOND_US)
#define BATCH_MAX 3u
#define LOOK_US (SECOND_US / 2)
/* As for other subscribers, this covers a silent link and the wait for its messages. */
#define PONGS_MAX 28u
#define UNKNOWN (-1)

/*
 * The first argument is the commit's number, the second its step, and the others are keys that it
 * has not declared. It takes its time before it has seen those.
 */
#define SCRIPT                                                                                     \
    "local r=redis.call('TIME') local m=ARGV[1] for i=3,#ARGV do KEYS[#KEYS+1]=ARGV[i] end "       \
    "for _,k in ipairs(KEYS) do "                                                                  \
    "r[#r+1]=ARGV[2]=='1' and redis.call('INCR',k) or tonumber(redis.call('GET',k) or 0) "         \
    "m=m..' '..r[#r] end redis.call('PUBLISH','order',m) return r"

enum commit_kind {
    COMMIT_SCRIPT,
    COMMIT_READING_SCRIPT,
    COMMIT_MULTI,
    COMMIT_NONE, /* a plain PUBLISH, which has only its connection's order */
    COMMIT_KIND_COUNT
};

struct commit {
    enum commit_kind kind;
    unsigned writer;
    uint32_t connection;
    unsigned key_count;
    unsigned keys[2];
    int64_t counts[2]; /* after it, as its reply or a listener has shown; or UNKNOWN */
    uint64_t time_us;  /* 0 if it is not known, or may be from before a step of the time */
    uint64_t era;      /* when it was sent */
    bool is_told;
};

static struct world *world_of(const struct commit_clients *c)
{
    return c->workload->world;
}

/* Only times of one era must rise. Small steps of the clocks begin no new one (TIME-2). */
static uint64_t era_of(const struct commit_clients *c)
{
    const struct world *w = world_of(c);
    return w->clock_most_ms - w->clock_least_ms <= SMALL_STEP_MS ? 0 : w->time_right_us;
}

static uint32_t commit_count(const struct commit_clients *c)
{
    return (uint32_t)(c->commits.size / sizeof(struct commit));
}

static struct commit *commit_at(const struct commit_clients *c, uint32_t number)
{
    return (struct commit *)(void *)c->commits.data + number;
}

static int64_t step_of(const struct commit *commit)
{
    return commit->kind == COMMIT_READING_SCRIPT ? 0 : 1;
}

static void note_count(struct commit_clients *c, uint32_t number, unsigned i, int64_t count)
{
    int64_t *known = &commit_at(c, number)->counts[i];
    if (*known != UNKNOWN && *known != count) {
        world_fail(world_of(c),
                   "commit %" PRIu32 " has counted %" PRId64 " by one account, and %" PRId64
                   " by another: a message is lost or out of order",
                   number,
                   *known,
                   count);
    }
    *known = count;
}

/* A group orders its commits once it has reached the level itself. */
static bool has_level(struct commit_clients *c)
{
    struct sim_network *n = c->workload->network;
    bool has_all = c->has_level || sim_cluster_has_level(n, LEVEL_COMMIT_ORDER);
    for (unsigned i = 0; i < n->machine_count && has_all && !c->has_level; i++) {
        const struct sim_env *e = n->machines[i];
        for (uint32_t g = 1; sim_env_is_running(e) && g < node_group_count(e->node); g++) {
            struct node_group group;
            node_group(e->node, g, &group);
            has_all = has_all && (!group.is_here || group.level >= LEVEL_COMMIT_ORDER);
        }
    }
    c->has_level = has_all;
    return has_all;
}

/* ---- writers --------------------------------------------------------------------------------- */

static void add_script(struct commit_writer *w, const struct commit *commit, uint32_t number)
{
    bool is_declared = prng_chance(&w->all->prng, 700);
    const char *start = "EVAL \"" SCRIPT "\"";
    int step = (int)step_of(commit);
    const unsigned *k = commit->keys;
    if (commit->key_count == 1) {
        asker_add(&w->asker, "%s 1 order%u %" PRIu32 " %d", start, k[0], number, step);
    } else if (is_declared) {
        asker_add(&w->asker,
                  "%s 2 order%u order%u %" PRIu32 " %d",
                  start,
                  k[0],
                  k[1],
                  number,
                  step);
    } else {
        asker_add(&w->asker,
                  "%s 1 order%u %" PRIu32 " %d order%u",
                  start,
                  k[0],
                  number,
                  step,
                  k[1]);
    }
}

static void add_commit(struct commit_writer *w)
{
    struct commit_clients *c = w->all;
    uint32_t number = commit_count(c);
    struct commit commit = {
        .kind = (enum commit_kind)prng_below(&c->prng, COMMIT_KIND_COUNT),
        .writer = (unsigned)(w - c->writers),
        .connection = w->connection,
        .key_count = (unsigned)prng_between(&c->prng, 1, 2),
        .keys = {(unsigned)prng_below(&c->prng, COMMIT_KEYS)},
        .counts = {UNKNOWN, UNKNOWN},
        .era = era_of(c),
    };
    commit.keys[1] = (commit.keys[0] + 1) % COMMIT_KEYS;
    if (commit.kind == COMMIT_READING_SCRIPT && c->workload->options.has_full_disks) {
        commit.kind = COMMIT_SCRIPT; /* A full disk lets reads go on without their order. */
    }
    if (commit.kind == COMMIT_NONE) {
        commit.key_count = 0;
        asker_add(&w->asker, "PUBLISH order %" PRIu32, number);
    } else if (commit.kind == COMMIT_MULTI) {
        asker_add(&w->asker, "MULTI");
        commit.era = prng_chance(&c->prng, 500) ? commit.era : UINT64_MAX;
        asker_add(&w->asker, commit.era != UINT64_MAX ? "TIME" : "PING");
        for (unsigned i = 0; i < commit.key_count; i++) {
            asker_add(&w->asker, "INCR order%u", commit.keys[i]);
        }
        asker_add(&w->asker, "PUBLISH order %" PRIu32, number);
        asker_add(&w->asker, "EXEC");
    } else {
        add_script(w, &commit, number);
    }
    buf_append(&c->commits, &commit, sizeof commit);
}

static void write_later(struct commit_writer *w);

static void fire_write(void *owner, void *item, uint64_t tag)
{
    struct commit_writer *w = owner;
    struct commit_clients *c = w->all;
    (void)item;
    (void)tag;
    if (!c->is_on || prng_chance(&c->prng, 100)) {
        asker_hang_up(&w->asker);
        w->asker.node = (unsigned)prng_below(&c->prng, c->workload->network->machine_count);
    }
    if (c->is_on && !has_level(c)) {
        write_later(w);
    } else if (c->is_on) {
        w->connection = asker_is_connected(&w->asker) ? w->connection : ++c->connections;
        w->first = commit_count(c);
        w->count = (uint32_t)prng_between(&c->prng, 1, BATCH_MAX);
        for (uint32_t i = 0; i < w->count; i++) {
            add_commit(w);
        }
        asker_send(&w->asker, PATIENCE_US);
    }
}

/* Commits pass each other only if they come close together, so the writers keep one beat. */
static void write_later(struct commit_writer *w)
{
    struct commit_clients *c = w->all;
    uint64_t beat_us = world_paced(world_of(c), BEAT_US) * (1 + c->workload->options.idleness);
    uint64_t us = beat_us - world_of(c)->now_us % beat_us + prng_below(&c->prng, 5 * MS_US);
    world_schedule(world_of(c), us, fire_write, w, NULL, 0);
}

static uint64_t take_time(struct bytes *reply)
{
    int64_t seconds = 0;
    int64_t us = 0;
    bool is_time =
        bytes_to_i64(asker_take(reply).text, &seconds) && bytes_to_i64(asker_take(reply).text, &us);
    return is_time ? (uint64_t)seconds * SECOND_US + (uint64_t)us : 0;
}

static void take_reply(struct commit_writer *w, uint32_t number, struct bytes reply)
{
    struct commit_clients *c = w->all;
    struct commit *commit = commit_at(c, number);
    struct resp_value first = asker_take(&reply);
    if (first.type == RESP_TYPE_ERROR) {
        if (!starts_with(first.text, "EXECABORT ")) {
            (void)asker_fate_of_error(&w->asker, &first);
        }
        return;
    }
    commit->is_told = true;
    bool has_time = commit->kind == COMMIT_MULTI ? asker_take(&reply).type == RESP_TYPE_ARRAY
                                                 : commit->kind != COMMIT_NONE;
    uint64_t time_us = has_time ? take_time(&reply) : 0;
    if (commit->era == era_of(c) && w->asker.sent_us >= commit->era) {
        commit->time_us = time_us;
    }
    for (unsigned i = 0; i < commit->key_count; i++) {
        note_count(c, number, i, asker_take(&reply).integer);
    }
}

static void on_written(void *owner, enum fate fate, struct bytes replies)
{
    struct commit_writer *w = owner;
    for (uint32_t n = w->first; fate == FATE_TOLD && n < w->first + w->count; n++) {
        const struct commit *commit = commit_at(w->all, n);
        struct bytes reply = {0};
        unsigned count = commit->kind == COMMIT_MULTI ? 4 + commit->key_count : 1;
        while (count > 0 && resp_reply_take(&replies, &reply)) {
            count--;
        }
        take_reply(w, n, reply);
    }
    write_later(w);
}

/* Returns whether `a` has committed before `b` on some key. */
static bool precedes_on_key(const struct commit *a, const struct commit *b)
{
    for (unsigned i = 0; i < a->key_count; i++) {
        for (unsigned k = 0; k < b->key_count; k++) {
            if (a->keys[i] == b->keys[k] &&
                2 * a->counts[i] - step_of(a) < 2 * b->counts[k] - step_of(b)) {
                return true;
            }
        }
    }
    return false;
}

void commit_clients_check(struct commit_clients *c, struct buf *out_report)
{
    (void)out_report;
    for (uint32_t i = 0; i < commit_count(c); i++) {
        const struct commit *a = commit_at(c, i);
        for (uint32_t k = 0; a->time_us != 0 && k < commit_count(c); k++) {
            const struct commit *b = commit_at(c, k);
            if (b->time_us != 0 && a->era == b->era && a->time_us >= b->time_us &&
                ((i < k && a->connection == b->connection) || precedes_on_key(a, b))) {
                world_fail(world_of(c),
                           "commit %" PRIu32 " precedes %" PRIu32 ", but its TIME is %" PRIu64
                           " µs later",
                           i,
                           k,
                           a->time_us - b->time_us);
                return;
            }
        }
    }
}

/* ---- listeners ------------------------------------------------------------------------------- */

static int64_t take_number(struct bytes *text)
{
    int64_t number = text->size > 0 ? 0 : UNKNOWN;
    for (bool is_digit = true; is_digit && text->size > 0; *text = bytes_from(*text, 1)) {
        is_digit = text->data[0] != ' ';
        number = is_digit ? number * 10 + (text->data[0] - '0') : number;
    }
    return number;
}

/* Of what was sent before its subscription, it may hear any part. */
static void hear(struct commit_listener *l, struct bytes text)
{
    struct commit_clients *c = l->all;
    uint32_t number = (uint32_t)take_number(&text);
    const struct commit *commit = commit_at(c, number);
    uint32_t *last = &l->last[commit->writer];
    if (*last > number && commit_at(c, *last - 1)->connection == commit->connection &&
        commit_at(c, *last - 1)->is_told && commit->is_told) {
        world_fail(world_of(c),
                   "message %" PRIu32 " follows a later one of its connection",
                   number);
    }
    *last = number + 1;
    for (unsigned i = 0; i < commit->key_count; i++) {
        unsigned key = commit->keys[i];
        int64_t said = take_number(&text);
        int64_t next = l->counts[key] + step_of(commit);
        if (said != UNKNOWN) {
            note_count(c, number, i, said);
        }
        if (l->is_strict[key]) {
            note_count(c, number, i, next);
        } else if (commit->counts[i] != UNKNOWN && commit->counts[i] < next) {
            world_fail(world_of(c), "message %" PRIu32 " follows that of a later commit", number);
        }
        l->counts[key] = MAX(l->counts[key], commit->counts[i]);
        l->is_strict[key] |= commit->counts[i] != UNKNOWN && number >= l->owed;
    }
    tally_add(&c->heard, world_of(c), 1);
}

/* Returns whether the last commit that anybody knows of on some key has not reached it. */
static bool is_behind(const struct commit_listener *l)
{
    for (uint32_t number = l->owed; number < commit_count(l->all); number++) {
        const struct commit *commit = commit_at(l->all, number);
        for (unsigned i = 0; i < commit->key_count; i++) {
            if (l->is_strict[commit->keys[i]] && commit->counts[i] > l->counts[commit->keys[i]]) {
                return true;
            }
        }
    }
    return false;
}

static void on_ended(void *owner)
{
    struct commit_listener *l = owner;
    l->conn = NULL;
    l->is_confirmed = l->is_pinging = false;
    buf_clear(&l->input, SIZE_MAX);
}

static void hang_up(struct commit_listener *l)
{
    sim_conn_hangup(l->conn);
    on_ended(l);
}

static void take_push(struct commit_listener *l, struct bytes push)
{
    struct bytes word = asker_take(&push).text;
    (void)asker_take(&push);
    if (bytes_equal_text(word, "subscribe")) {
        l->is_confirmed = true;
        l->owed = commit_count(l->all);
        l->pongs = 0;
        memset(l->last, 0, sizeof l->last);
        memset(l->is_strict, 0, sizeof l->is_strict);
        for (unsigned key = 0; key < COMMIT_KEYS; key++) {
            l->counts[key] = UNKNOWN;
        }
    } else if (bytes_equal_text(word, "pong")) {
        l->is_pinging = false;
        if (++l->pongs > PONGS_MAX) {
            world_fail(world_of(l->all), "a subscriber stays connected, but misses a commit");
        }
    } else {
        hear(l, asker_take(&push).text);
    }
}

static void on_read(void *owner, struct bytes bytes)
{
    struct commit_listener *l = owner;
    buf_append_bytes(&l->input, bytes);
    for (size_t size = 0; resp_reply_size(buf_bytes(&l->input), &size) == STATUS_OK;) {
        struct bytes reply = bytes_of(l->input.data, size);
        if (asker_take(&reply).type != RESP_TYPE_ARRAY) {
            hang_up(l);
            return;
        }
        take_push(l, reply);
        buf_drop_front(&l->input, size);
    }
}

static void on_connected(void *owner)
{
    const struct commit_listener *l = owner;
    sim_conn_send(l->conn, bytes_of_text("SUBSCRIBE order\r\n"));
}

static bool are_writers_idle(const struct commit_clients *c)
{
    for (unsigned i = 0; i < COMMIT_WRITERS; i++) {
        if (c->writers[i].asker.is_busy || asker_is_connected(&c->writers[i].asker)) {
            return false;
        }
    }
    return true;
}

static void fire_look(void *owner, void *item, uint64_t tag)
{
    static const struct sim_client_events events = {
        .connected = on_connected,
        .read = on_read,
        .ended = on_ended,
    };
    struct commit_listener *l = owner;
    struct commit_clients *c = l->all;
    struct sim_network *n = c->workload->network;
    bool is_over = !c->is_on && are_writers_idle(c);
    (void)item;
    (void)tag;
    if (l->conn != NULL &&
        (l->machine->boot != l->boot || (is_over && (!l->is_confirmed || !is_behind(l))))) {
        hang_up(l);
    }
    if (l->conn == NULL && !c->is_on) {
        return;
    }
    if (l->conn == NULL) {
        l->machine = n->machines[prng_below(&c->prng, n->machine_count)];
        l->boot = l->machine->boot;
        if (!sim_env_is_away(l->machine) && l->machine->number != 0) {
            l->conn = sim_connect(n,
                                  sim_host_of_client(LISTENERS_CLIENT),
                                  l->machine->addresses[SIM_PORT_CLIENT],
                                  &events,
                                  l);
        }
    } else if (is_over && !l->is_pinging) {
        l->is_pinging = true;
        sim_conn_send(l->conn, bytes_of_text("PING\r\n"));
    }
    world_schedule(world_of(c), LOOK_US, fire_look, l, NULL, 0);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void commit_clients_init(struct commit_clients *c, struct workload *workload, bool is_on)
{
    *c = (struct commit_clients){.workload = workload, .is_on = is_on};
    c->prng = world_prng(workload->world, PURPOSE_COMMITS);
    buf_init(&c->commits, BUF_UNBOUNDED);
    for (unsigned i = 0; i < COMMIT_WRITERS; i++) {
        struct commit_writer *w = &c->writers[i];
        w->all = c;
        asker_init(&w->asker, workload, PURPOSE_COMMITS + 1 + i, on_written, w);
    }
    for (unsigned i = 0; i < COMMIT_LISTENERS; i++) {
        c->listeners[i].all = c;
        buf_init(&c->listeners[i].input, BUF_UNBOUNDED);
    }
}

void commit_clients_deinit(struct commit_clients *c)
{
    for (unsigned i = 0; i < COMMIT_WRITERS; i++) {
        asker_deinit(&c->writers[i].asker);
    }
    for (unsigned i = 0; i < COMMIT_LISTENERS; i++) {
        buf_deinit(&c->listeners[i].input);
    }
    buf_deinit(&c->commits);
}

void commit_clients_start(struct commit_clients *c)
{
    for (unsigned i = 0; c->is_on && i < COMMIT_WRITERS; i++) {
        write_later(&c->writers[i]);
    }
    for (unsigned i = 0; c->is_on && i < COMMIT_LISTENERS; i++) {
        world_schedule(world_of(c), 1, fire_look, &c->listeners[i], NULL, 0);
    }
}

void commit_clients_drain(struct commit_clients *c)
{
    c->is_on = false;
}

bool commit_clients_are_idle(const struct commit_clients *c)
{
    for (unsigned i = 0; i < COMMIT_LISTENERS; i++) {
        if (c->listeners[i].conn != NULL) {
            return false;
        }
    }
    return are_writers_idle(c);
}
