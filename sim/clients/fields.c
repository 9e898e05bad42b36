#include "sim/clients/fields.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/level.h"
#include "sim/checkers/expiry.h"

#define PURPOSE_FIELDS 0x6669656c6400u
/* Some scripts lock their database, which would delay the clients whose promptness is judged. */
#define DATABASE (LIMIT_DATABASES - 1)
/* The first hash also has large fields that stay. So it has pages, and the others come and go. */
#define HASHES 2u
#define LASTING_FIELDS 32u
#define LASTING_BYTES 250
#define RECENT_FIELDS 5u
#define TTL_MS_MAX 400u
#define THINK_US_MAX (70 * MS_US)
#define PATIENCE_US (2 * SECOND_US)
#define WORDS_BYTES 64u

struct field {
    uint64_t earliest_us; /* With perfect clocks, it expires between these two. */
    uint64_t latest_us;
    unsigned open; /* commands that may still prolong it */
    bool is_set;
    bool is_gone;
};

static size_t field_count(const struct fields *f)
{
    return f->records.size / sizeof(struct field);
}

static struct field *field_of(const struct field_client *c)
{
    return (struct field *)(void *)c->all->records.data + c->field;
}

/* ---- commands -------------------------------------------------------------------------------- */

/* Sends a command on a hash in one of the ways that it can take. Its reply comes last. */
static void add_wrapped(struct field_client *c, const char *name, const char *words)
{
    static const char run[] = "return redis.call(ARGV[1],KEYS[1],unpack(ARGV,2))";
    static const char *const preludes[] = {
        "",
        "redis.call('EXISTS','beside0','beside1')",
        "redis.call('DBSIZE')",
    };
    struct asker *a = &c->asker;
    size_t hash = c->field % HASHES;
    unsigned other = (unsigned)prng_below(&c->prng, 4);
    if (prng_chance(&c->prng, 450)) {
        asker_add(a, "%s fields%zu %s", name, hash, words);
        return;
    }
    if (prng_chance(&c->prng, 500)) {
        const char *prelude = preludes[prng_chance(&c->prng, 60) ? 2 : other % 2];
        asker_add(a, "EVAL \"%s %s\" 1 fields%zu %s %s", prelude, run, hash, name, words);
        return;
    }
    asker_add(a, "MULTI");
    if (prng_chance(&c->prng, 400)) {
        asker_add(a, "COPY fields%zu beside%u REPLACE", hash, other);
    } else {
        asker_add(a, "%s beside%u", prng_chance(&c->prng, 500) ? "DEL" : "EXISTS", other);
    }
    asker_add(a, "%s fields%zu %s", name, hash, words);
    asker_add(a, "EXEC");
}

static void add_set(struct field_client *c)
{
    char words[WORDS_BYTES];
    struct field new = {.earliest_us = c->all->workload->world->now_us + c->ttl_ms * MS_US};
    c->action = FIELD_SET;
    c->field = field_count(c->all);
    buf_append(&c->all->records, &new, sizeof new);
    if (c->field < LASTING_FIELDS) {
        asker_add(&c->asker, "HSET fields0 lasting%zu %0*d", c->field, LASTING_BYTES, 0);
    }
    (void)snprintf(words, sizeof words, "PX %" PRIu64 " FIELDS 1 f%zu v", c->ttl_ms, c->field);
    add_wrapped(c, "HSETEX", words);
}

static void add_look(struct field_client *c)
{
    char words[WORDS_BYTES];
    c->field = field_count(c->all) - 1 - prng_below(&c->prng, RECENT_FIELDS);
    c->action = prng_chance(&c->prng, 250) ? FIELD_PROLONG : FIELD_READ;
    if (c->action == FIELD_PROLONG) {
        (void)snprintf(words, sizeof words, "%" PRIu64 " GT FIELDS 1 f%zu", c->ttl_ms, c->field);
    } else {
        (void)snprintf(words, sizeof words, "FIELDS 1 f%zu", c->field);
    }
    add_wrapped(c, c->action == FIELD_PROLONG ? "HPEXPIRE" : "HPTTL", words);
}

static void act_later(struct field_client *c);

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct field_client *c = owner;
    (void)item;
    (void)tag;
    if (!c->all->is_on) {
        asker_hang_up(&c->asker);
        return;
    }
    if (!sim_cluster_has_level(c->all->workload->network, LEVEL_FIELD_EXPIRY)) {
        act_later(c);
        return;
    }
    if (!asker_is_connected(&c->asker)) {
        asker_add(&c->asker, "SELECT %u", DATABASE);
    }
    c->ttl_ms = prng_between(&c->prng, 1, TTL_MS_MAX);
    if (field_count(c->all) < RECENT_FIELDS || prng_chance(&c->prng, 150)) {
        add_set(c);
    } else {
        add_look(c);
    }
    c->was_set = field_of(c)->is_set;
    c->was_gone = field_of(c)->is_gone;
    field_of(c)->open += c->action != FIELD_READ ? 1 : 0;
    asker_send(&c->asker, PATIENCE_US);
}

static void act_later(struct field_client *c)
{
    world_schedule(c->all->workload->world,
                   workload_rest_us(c->all->workload, &c->prng, THINK_US_MAX),
                   fire_act,
                   c,
                   NULL,
                   0);
}

/* ---- replies --------------------------------------------------------------------------------- */

static void judge_present(struct field_client *c)
{
    const struct world *world = c->all->workload->world;
    struct field *field = field_of(c);
    uint64_t end_us = world->now_us + c->ttl_ms * MS_US;
    if (c->was_gone) {
        asker_fail(&c->asker, "a field that was seen expired has returned");
    } else if (c->was_set && field->open == 0 &&
               c->asker.sent_us > field->latest_us + expiry_spread_us(world)) {
        asker_fail(&c->asker, "a field has outlived its time");
    }
    if (c->action != FIELD_READ && end_us > field->latest_us) {
        field->latest_us = end_us;
    }
    field->is_set = true;
}

static void judge_absent(struct field_client *c)
{
    struct workload *w = c->all->workload;
    struct field *field = field_of(c);
    if (w->world->now_us + expiry_spread_us(w->world) < field->earliest_us) {
        asker_fail(&c->asker, "a field is gone before its time");
    }
    if (!field->is_gone) {
        reached("sim: a client sees a field expire");
        w->key_ended(w->owner);
    }
    field->is_gone = true;
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct field_client *c = owner;
    struct resp_value last = {0};
    while (fate == FATE_TOLD && replies.size > 0) {
        last = asker_take(&replies);
        if (last.type == RESP_TYPE_ERROR) {
            (void)asker_fate_of_error(&c->asker, &last);
            fate = FATE_UNKNOWN; /* The error may be that of an earlier command of the batch. */
        }
    }
    act_later(c);
    if (fate != FATE_TOLD) {
        return;
    }
    field_of(c)->open -= c->action != FIELD_READ ? 1 : 0;
    if (last.type != RESP_TYPE_INTEGER || last.integer == -1) {
        asker_fail(&c->asker, "a field has no expiry");
    } else if (last.integer >= 0) {
        judge_present(c);
    } else if (c->was_set) {
        judge_absent(c);
    }
}

/* ---- all clients ----------------------------------------------------------------------------- */

void fields_init(struct fields *f, struct workload *workload, bool is_on)
{
    *f = (struct fields){.workload = workload, .is_on = is_on};
    buf_init(&f->records, SIZE_MAX / 2);
    for (uint64_t i = 0; i < FIELDS_CLIENTS; i++) {
        struct field_client *c = &f->clients[i];
        c->all = f;
        c->prng = world_prng(workload->world, PURPOSE_FIELDS + 2 * i);
        asker_init(&c->asker, workload, PURPOSE_FIELDS + 2 * i + 1, on_done, c);
    }
}

void fields_deinit(struct fields *f)
{
    for (unsigned i = 0; i < FIELDS_CLIENTS; i++) {
        asker_deinit(&f->clients[i].asker);
    }
    buf_deinit(&f->records);
}

void fields_start(struct fields *f)
{
    for (unsigned i = 0; f->is_on && i < FIELDS_CLIENTS; i++) {
        act_later(&f->clients[i]);
    }
}

void fields_drain(struct fields *f)
{
    f->is_on = false;
    for (unsigned i = 0; i < FIELDS_CLIENTS; i++) {
        f->clients[i].asker.is_patient = true;
    }
}

bool fields_are_idle(const struct fields *f)
{
    bool are_idle = true;
    for (unsigned i = 0; i < FIELDS_CLIENTS; i++) {
        are_idle = are_idle && !asker_is_connected(&f->clients[i].asker);
    }
    return are_idle;
}
