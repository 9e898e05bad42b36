#include "sim/clients/txn/pipelines.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "sim/clients/connection.h"
#include "sim/clients/values.h"

#define PURPOSE_PIPELINES 3100000u /* Each client has two purposes. */
#define DEPTH_MAX 24u
#define STEPS 2u /* of a MULTI or a script */
#define QUEUES 3u
#define JITTER_US (4 * MS_US)
#define PATIENCE_US (8 * SECOND_US)
/* Some clients leave while their work is being combined (COMBINE-4). */
#define LEAVING_PER_MILLE 50
#define LEAVING_US_MAX (20 * MS_US)

#define SCRIPT                                                                                     \
    "local r = {} for i, k in ipairs(KEYS) do r[i] = ARGV[i] == '-' and redis.call('STRLEN', k) "  \
    "or redis.call('APPEND', k, ARGV[i]) end return r"

/* The forms from FORM_SCRIPT on run at the gateway. */
enum form {
    FORM_COMMAND,
    FORM_MULTI,
    FORM_MSET,
    FORM_SCRIPT,
    FORM_POP,
};

struct deal_pipeline {
    struct deals *deals;
    struct asker asker;
    struct prng prng;
    uint32_t first; /* The deals in flight are consecutive in the history. */
    uint32_t count;
    enum form forms[DEPTH_MAX];
};

/* ---- asking ---------------------------------------------------------------------------------- */

struct step_words {
    uint32_t list;
    bool is_write;
    char tag[2 * TAG_BYTES]; /* "-" for a read */
};

static struct step_words pick_step(struct deal_pipeline *c)
{
    struct deals *d = c->deals;
    struct step_words w = {.list = d->lists[prng_below(&c->prng, d->options.lists)], .tag = "-"};
    w.is_write = prng_chance(&c->prng, 650);
    size_t step = append_step(&d->history, w.is_write ? APPEND_WRITE : APPEND_READ, w.list);
    if (w.is_write) {
        (void)snprintf(w.tag, sizeof w.tag, "%06" PRIx32 ";", d->history.steps[step].tag);
    }
    return w;
}

static void ask_command(struct deal_pipeline *c)
{
    struct step_words w = pick_step(c);
    if (w.is_write) {
        asker_add(&c->asker, "APPEND list%u %s", w.list, w.tag);
    } else {
        asker_add(&c->asker, "STRLEN list%u", w.list);
    }
}

static void ask_script(struct deal_pipeline *c)
{
    struct step_words a = pick_step(c);
    struct step_words b = pick_step(c);
    asker_add(&c->asker, "EVAL \"" SCRIPT "\" 2 list%u list%u %s %s", a.list, b.list, a.tag, b.tag);
}

static void ask_deal(struct deal_pipeline *c, enum form form)
{
    struct deals *d = c->deals;
    struct asker *a = &c->asker;
    uint32_t client = d->txn_client_count + (uint32_t)(c - d->pipelines);
    uint32_t deal = append_begin(&d->history, client, d->world->now_us);
    c->forms[deal - c->first] = form;
    switch (form) {
    case FORM_COMMAND:
        ask_command(c);
        return;
    case FORM_MULTI:
        asker_add(a, "MULTI");
        ask_command(c);
        ask_command(c);
        asker_add(a, "EXEC");
        return;
    case FORM_MSET: /* The transaction clients check that these keys are always equal. */
        asker_add(a, "MSET trio0 d%u trio1 d%u trio2 d%u", deal, deal, deal);
        return;
    case FORM_SCRIPT:
        ask_script(c);
        return;
    case FORM_POP: /* Each deal leaves the queues empty, so it must pop its own element. */
        asker_add(a, "MULTI");
        asker_add(a, "RPUSH jobs%u %u", deal % QUEUES, deal);
        asker_add(a, "BLPOP jobs0 jobs1 jobs2 0");
        asker_add(a, "EXEC");
        return;
    }
}

/* A client sends one transaction, or a pipeline. Most pipelines need not run at the gateway. */
static void fire_ask(void *owner, void *item, uint64_t tag)
{
    struct deal_pipeline *c = owner;
    struct prng *p = &c->prng;
    (void)item;
    (void)tag;
    if (c->deals->workload->is_draining) {
        asker_hang_up(&c->asker);
        return;
    }
    bool is_single = prng_chance(p, 400);
    enum form last = is_single || prng_chance(p, 400) ? FORM_POP : FORM_MSET;
    last = sim_cluster_has_level(c->deals->network, LEVEL_WAITS) ? last : FORM_MSET;
    c->first = (uint32_t)c->deals->history.deal_count;
    c->count = is_single ? 1 : (uint32_t)prng_between(p, 3, DEPTH_MAX);
    for (uint32_t i = 0; i < c->count; i++) {
        bool is_plain = !is_single && prng_chance(p, last == FORM_POP ? 300 : 800);
        ask_deal(c, is_plain ? FORM_COMMAND : (enum form)prng_between(p, FORM_MULTI, last));
    }
    bool leaves = prng_chance(p, LEAVING_PER_MILLE);
    c->asker.is_patient = c->deals->workload->options.timeout_us == 0; /* Faults have healed. */
    asker_send(&c->asker, leaves ? prng_between(p, 1, LEAVING_US_MAX) : PATIENCE_US);
}

static void ask_later(struct deal_pipeline *c)
{
    struct world *w = c->deals->world;
    uint64_t period_us = c->deals->options.pipeline_period_us;
    uint64_t us = period_us - w->now_us % period_us + prng_below(&c->prng, JITTER_US);
    world_schedule(w, us, fire_ask, c, NULL, 0);
}

/* ---- replies --------------------------------------------------------------------------------- */

static bool take_array(struct bytes *reply, unsigned count)
{
    struct resp_value v = asker_take(reply);
    return v.type == RESP_TYPE_ARRAY && v.count == count;
}

static bool take_lengths(struct append_history *h, uint32_t deal, struct bytes reply)
{
    for (size_t i = 0; i < h->deals[deal].step_count; i++) {
        struct resp_value v = asker_take(&reply);
        if (v.type != RESP_TYPE_INTEGER || v.integer % TAG_BYTES != 0) {
            return false;
        }
        append_told(h, h->deals[deal].step_first + i, v.integer / TAG_BYTES);
    }
    return true;
}

static bool take_pop(uint32_t deal, struct bytes reply)
{
    int64_t element = 0;
    return asker_take(&reply).integer == 1 && take_array(&reply, 2) &&
           starts_with(asker_take(&reply).text, "jobs") &&
           bytes_to_i64(asker_take(&reply).text, &element) && element == deal;
}

/* Returns false if the deal cannot have this reply. */
static bool take_result(struct append_history *h, uint32_t deal, enum form form, struct bytes reply)
{
    if (form == FORM_MSET) {
        return bytes_equal_text(reply, "+OK\r\n");
    }
    if (form != FORM_COMMAND && !take_array(&reply, STEPS)) {
        return false;
    }
    return form == FORM_POP ? take_pop(deal, reply) : take_lengths(h, deal, reply);
}

static enum fate take_deal(struct deal_pipeline *c, uint32_t deal, struct bytes *replies)
{
    enum form form = c->forms[deal - c->first];
    struct bytes reply = {0};
    struct resp_value error = {0};
    /* A command that is refused inside MULTI explains the EXECABORT that follows. */
    for (unsigned i = form == FORM_MULTI || form == FORM_POP ? STEPS + 2 : 1; i > 0; i--) {
        bool is_there = resp_reply_take(replies, &reply);
        ensure(is_there); /* The asker has counted them. */
        if (error.type != RESP_TYPE_ERROR) {
            error = asker_take(&(struct bytes){reply.data, reply.size});
        }
    }
    if (error.type == RESP_TYPE_ERROR) {
        return client_fate_in_batch(c->asker.workload, error.text, true, c->asker.sent_us);
    }
    return take_result(&c->deals->history, deal, form, reply) ? FATE_TOLD : FATE_BAD;
}

static void on_done(void *owner, enum fate of_all, struct bytes replies)
{
    struct deal_pipeline *c = owner;
    struct deals *d = c->deals;
    uint32_t done = APPEND_NO_DEAL;
    for (uint32_t deal = c->first; deal < c->first + c->count; deal++) {
        struct bytes own = replies;
        enum fate fate = of_all == FATE_TOLD ? take_deal(c, deal, &replies) : of_all;
        d->history.deals[deal].follows = done;
        if (fate == FATE_TOLD) {
            append_end(&d->history, deal, APPEND_DONE, d->world->now_us);
            d->workload->operations++;
            done = deal;
        } else if (fate == FATE_REFUSED) {
            append_end(&d->history, deal, APPEND_NEVER, d->world->now_us);
        } else if (fate == FATE_BAD) {
            int size = (int)(own.size - replies.size);
            world_fail(d->world, "deal %u of a pipeline gets %.*s", deal, size, own.data);
        }
    }
    ask_later(c);
}

/* ---- all clients ----------------------------------------------------------------------------- */

void deal_pipelines_init(struct deals *d)
{
    if (d->options.pipelines == 0) {
        return;
    }
    ensure(!d->options.has_real_lists);
    d->pipelines = mem_alloc_zero(d->options.pipelines * sizeof d->pipelines[0]);
    for (unsigned i = 0; i < d->options.pipelines; i++) {
        struct deal_pipeline *c = &d->pipelines[i];
        c->deals = d;
        c->prng = world_prng(d->world, PURPOSE_PIPELINES + 2 * i);
        asker_init(&c->asker, d->workload, PURPOSE_PIPELINES + 2 * i + 1, on_done, c);
    }
}

void deal_pipelines_deinit(struct deals *d)
{
    for (unsigned i = 0; i < d->options.pipelines; i++) {
        asker_deinit(&d->pipelines[i].asker);
    }
    mem_free(d->pipelines);
}

void deal_pipelines_start(struct deals *d)
{
    for (unsigned i = 0; i < d->options.pipelines; i++) {
        ask_later(&d->pipelines[i]);
    }
}

bool deal_pipelines_are_idle(const struct deals *d)
{
    for (unsigned i = 0; i < d->options.pipelines; i++) {
        if (asker_is_connected(&d->pipelines[i].asker)) {
            return false;
        }
    }
    return true;
}
