#include "sim/clients/changes/changes.h"

#include "node/node.h"
#include "sim/clients/values.h"

#define PURPOSE_CHANGES 0x6368616e676500u
#define THINK_US_MAX (300 * MS_US)
/* In each such period the writers do not pause at first, so that only a cut is whole. */
#define BURST_PERIOD_US (3 * SECOND_US)
#define BURST_US (120 * MS_US)
#define JOURNAL_BYTES (40u * KIB)
#define BRIEF_KEYS 8u
#define BRIEF_MS_MAX 300u
#define AMOUNT_MAX 9
#define COUNTERS 3u
#define PIPELINE_COMMANDS 6u

struct feed_moment feed_moment_now(const struct feed_clients *f)
{
    struct feed_moment moment = {.us = f->workload->world->now_us};
    memcpy(moment.writes, f->writes, sizeof moment.writes);
    return moment;
}

struct feed_moment feed_moment_of(const struct feed_clients *f, unsigned account, int64_t write)
{
    struct feed_moment moment = {0};
    struct omap_item item;
    int64_t name[] = {account, write};
    if (omap_get(&f->moments, bytes_of(name, sizeof name), &item)) {
        memcpy(&moment, item.value->data, sizeof moment);
    }
    return moment;
}

bool feed_is_answered(struct asker *a, enum fate fate, struct bytes replies)
{
    while (fate == FATE_TOLD && replies.size > 0) {
        struct resp_value v = asker_take(&replies);
        if (v.type == RESP_TYPE_ERROR) {
            (void)asker_fate_of_error(a, &v);
            return false;
        }
    }
    return fate == FATE_TOLD;
}

/* ---- writers --------------------------------------------------------------------------------- */

/* A transfer among all accounts is a large transaction, where pieces have few keys. */
static void add_transfer(struct feed_writer *w, unsigned database)
{
    struct prng *p = &w->all->prng;
    unsigned accounts = 1u << prng_below(p, FEED_ACCOUNTS);
    int sum = 0;
    accounts |= prng_chance(p, 600) ? 1u << prng_below(p, FEED_ACCOUNTS) : 0;
    if (prng_chance(p, 250)) {
        accounts = (1u << FEED_ACCOUNTS) - 1;
        w->is_wide = true;
    }
    w->accounts = database == FEED_DATABASE ? accounts : 0;
    asker_add(&w->asker, "MULTI");
    for (unsigned i = 0; i < FEED_ACCOUNTS; i++) {
        if ((accounts >> i & 1u) != 0) {
            int amount = accounts >> i == 1 ? -sum : (int)prng_between(p, 1, AMOUNT_MAX);
            sum += amount;
            asker_add(&w->asker, "INCRBY " FEED_ACCOUNT "%u %d", i, FEED_STEP + amount);
        }
    }
    if ((w->accounts & 1u) != 0) {
        unsigned offset = (unsigned)prng_below(p, JOURNAL_BYTES);
        asker_add(&w->asker, "SETRANGE " FEED_JOURNAL " %u %d", offset, sum);
    }
    asker_add(&w->asker, "EXEC");
}

/* Such a pipeline is combined or joined, and so shares one write set. */
static void add_pipeline(struct feed_writer *w)
{
    struct prng *p = &w->all->prng;
    for (unsigned i = 0; i < PIPELINE_COMMANDS; i++) {
        unsigned key = (unsigned)prng_below(p, COUNTERS);
        const char *name = prng_chance(p, 300) ? "DEL" : "INCR";
        if (prng_chance(p, 300) && !w->all->workload->options.has_limit) {
            asker_add(&w->asker,
                      "EVAL redis.call(ARGV[1],KEYS[1]) 1 " FEED_COUNTER "%u %s",
                      key,
                      name);
        } else {
            asker_add(&w->asker, "%s " FEED_COUNTER "%u", name, key);
        }
    }
}

static void add_write(struct feed_writer *w)
{
    struct prng *p = &w->all->prng;
    unsigned database = prng_chance(p, 600) ? FEED_DATABASE : FEED_FLUSHED_DATABASE;
    asker_add(&w->asker, "SELECT %u", database);
    if (prng_chance(p, 150)) {
        unsigned key = (unsigned)prng_below(p, BRIEF_KEYS);
        unsigned ms = (unsigned)prng_between(p, 1, BRIEF_MS_MAX);
        asker_add(&w->asker, "SET " FEED_BRIEF "%u 1 NX PX %u", key, ms);
    } else if (database == FEED_FLUSHED_DATABASE && prng_chance(p, 200)) {
        asker_add(&w->asker, "FLUSHDB");
    } else if (prng_chance(p, 80)) {
        add_pipeline(w);
    } else {
        add_transfer(w, database);
    }
}

static void fire_write(void *owner, void *item, uint64_t tag)
{
    struct feed_writer *w = owner;
    struct feed_clients *f = w->all;
    (void)item;
    (void)tag;
    w->accounts = 0;
    w->is_wide = false;
    w->sent = feed_moment_now(f);
    if (!f->is_configured) {
        asker_add(&w->asker,
                  "CONFIG SET history-time %ums history-size %u history-value-bytes 200",
                  (unsigned)world_paced(f->workload->world, f->options.history_ms),
                  (unsigned)f->options.history_bytes);
    } else if (f->is_draining) {
        asker_hang_up(&w->asker);
        return;
    } else {
        add_write(w);
    }
    asker_send(&w->asker, FEED_PATIENCE_US);
}

static void write_later(struct feed_writer *w)
{
    struct world *world = w->all->workload->world;
    uint64_t period_us = BURST_PERIOD_US * (1 + w->all->workload->options.idleness);
    bool is_burst = world->now_us % world_paced(world, period_us) < world_paced(world, BURST_US);
    uint64_t most_us = is_burst && asker_is_connected(&w->asker) ? MS_US : THINK_US_MAX;
    uint64_t us = workload_rest_us(w->all->workload, &w->all->prng, most_us);
    world_schedule(world, us, fire_write, w, NULL, 0);
}

static void note_transfer(struct feed_writer *w, struct bytes replies)
{
    struct feed_clients *f = w->all;
    while (w->accounts != 0 && replies.size > 0) {
        struct resp_value v = asker_take(&replies);
        if (v.type == RESP_TYPE_INTEGER) {
            int64_t name[] = {__builtin_ctz(w->accounts), feed_writes_of(v.integer)};
            struct blob *moment = blob_copy(bytes_of(&w->sent, sizeof w->sent));
            omap_put(&f->moments, bytes_of(name, sizeof name), moment);
            f->writes[name[0]] = MAX(f->writes[name[0]], name[1]);
            w->accounts &= w->accounts - 1;
        }
    }
    tally_add(&f->wide_transfers, f->workload->world, w->is_wide);
}

static void on_written(void *owner, enum fate fate, struct bytes replies)
{
    struct feed_writer *w = owner;
    struct feed_clients *f = w->all;
    bool is_answered = feed_is_answered(&w->asker, fate, replies);
    if (is_answered && f->is_configured) {
        note_transfer(w, replies);
    } else if (is_answered) {
        f->is_configured = true;
        for (unsigned i = 1; i < FEED_WRITERS; i++) {
            write_later(&f->writers[i]);
        }
        for (unsigned i = 0; i < FEED_READERS; i++) {
            feed_client_start(&f->readers[i]);
        }
    }
    write_later(w);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void feed_clients_init(struct feed_clients *f,
                       struct workload *workload,
                       const struct feed_clients_options *options)
{
    uint64_t purpose = PURPOSE_CHANGES;
    *f = (struct feed_clients){.workload = workload, .options = *options};
    f->prng = world_prng(workload->world, purpose++);
    for (struct feed_writer *w = f->writers; w < f->writers + FEED_WRITERS; w++) {
        w->all = f;
        asker_init(&w->asker, workload, purpose++, on_written, w);
    }
    for (struct feed_client *c = f->readers; c < f->readers + FEED_READERS; c++) {
        c->all = f;
        c->has_prefix = c == f->readers;
        buf_init(&c->position, BUF_UNBOUNDED);
        asker_init(&c->asker, workload, purpose++, feed_client_told, c);
    }
}

void feed_clients_deinit(struct feed_clients *f)
{
    for (unsigned i = 0; i < FEED_WRITERS; i++) {
        asker_deinit(&f->writers[i].asker);
    }
    for (struct feed_client *c = f->readers; c < f->readers + FEED_READERS; c++) {
        asker_deinit(&c->asker);
        buf_deinit(&c->position);
        omap_deinit(&c->mirror.keys);
    }
    mirrors_deinit(&f->mirrors);
    omap_deinit(&f->moments);
}

void feed_clients_start(struct feed_clients *f)
{
    if (f->options.is_on) {
        fire_write(&f->writers[0], NULL, 0);
    }
}

void feed_clients_turned(struct feed_clients *f, const struct sim_env *e)
{
    for (uint32_t g = 1; f->options.has_trims && g < node_group_count(e->node); g++) {
        f->trimmed[g] = MAX(f->trimmed[g], node_history_start(e->node, g));
    }
}

void feed_clients_drain(struct feed_clients *f)
{
    f->is_draining = true;
}

void feed_clients_read_all(struct feed_clients *f, unsigned node)
{
    f->is_reading_all = true;
    for (unsigned i = 0; f->is_configured && i < FEED_READERS; i++) {
        f->readers[i].asker.node = node;
        feed_client_start(&f->readers[i]);
    }
}

bool feed_clients_are_idle(const struct feed_clients *f)
{
    bool are_idle = f->is_configured || !f->options.is_on;
    for (unsigned i = 0; i < FEED_WRITERS; i++) {
        are_idle = are_idle && !asker_is_connected(&f->writers[i].asker);
    }
    for (unsigned i = 0; i < FEED_READERS; i++) {
        are_idle = are_idle && !f->readers[i].is_active;
    }
    return are_idle;
}
