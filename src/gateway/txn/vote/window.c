#include "gateway/txn/vote/window.h"

#include "base/assert.h"
#include "base/mem.h"
#include "command/growth.h"
#include "gateway/txn/fetched/waits.h"
#include "model/evict/census.h"
#include "model/keyspace/bands.h"

/* Each kind has a queue and a window of its own, so that the slow ones delay no others. */
enum credit_kind {
    CREDIT_USUAL,
    CREDIT_OVERSIZED, /* It exceeds the window, so these go one at a time. */
    CREDIT_DOUBTFUL,  /* One of its groups may be down (COORD-9). */
    CREDIT_KINDS,
};

struct credit_queue {
    struct list waiting; /* struct credit, oldest first */
    uint64_t granted;    /* bytes. Invariant: not 0 while credits wait, or none would wake them. */
};

struct window {
    struct credit_queue queues[CREDIT_KINDS];
};

struct credit {
    struct list link;
    struct txn_manager *m;
    struct credit_queue *queue;
    uint64_t bytes;
    struct txn *waiter; /* NULL once it is granted */
    void (*resume)(struct txn *t);
    struct txn_due lapse;
};

struct window *window_create(void)
{
    struct window *w = mem_alloc_zero(sizeof *w);
    for (unsigned i = 0; i < CREDIT_KINDS; i++) {
        list_init(&w->queues[i].waiting);
    }
    return w;
}

void window_destroy(struct window *w)
{
    for (unsigned i = 0; i < CREDIT_KINDS; i++) {
        ensure(w->queues[i].granted == 0 && list_is_empty(&w->queues[i].waiting));
    }
    mem_free(w);
}

void window_check(const struct txn_manager *m)
{
    for (unsigned i = 0; i < CREDIT_KINDS && !m->is_stopped; i++) {
        ensure(m->window->queues[i].granted > 0 || list_is_empty(&m->window->queues[i].waiting));
    }
}

/* ---- sizes ----------------------------------------------------------------------------------- */

bool window_applies(const struct txn_manager *m, uint16_t pass)
{
    return m->options.census != NULL && m->options.census->limit > 0 && pass == 0;
}

static uint64_t window_bytes(const struct txn_manager *m)
{
    return window_applies(m, 0) ? census_vote_window(m->options.census) : UINT64_MAX;
}

/* The next combination votes while the last one commits. */
uint64_t window_combined_max(const struct txn_manager *m)
{
    return window_bytes(m) / 2;
}

bool window_is_outgrown(const struct txn *t)
{
    return t->is_carrier && t->plan.has_script && t->fetched.added_bytes > window_bytes(t->m);
}

uint64_t window_growth(struct bytes commands)
{
    struct entry_reader reader;
    struct txn_command c;
    uint64_t sum = 0;
    entry_reader_of(commands, &reader);
    while (plan_read_command(&reader, NULL, &c)) {
        uint64_t bytes = command_growth(c.command, c.args, c.arg_count);
        bool is_unknown = bytes > 0 && (c.command->flags & COMMAND_COPIES) != 0;
        sum += is_unknown ? LIMIT_TRANSACTION_ROWS_BYTES : bytes;
        /* A script is likely to store its keys and arguments, which precede its program. */
        for (size_t i = 3; (c.command->flags & COMMAND_SCRIPT) != 0 && i + 1 < c.arg_count; i++) {
            sum += c.args[i].size;
        }
        plan_free_command(&c);
    }
    return sum;
}

/* ---- credits ----------------------------------------------------------------------------------
 */

static bool fits(const struct credit *c)
{
    return c->queue->granted == 0 || c->queue->granted + c->bytes <= window_bytes(c->m);
}

static void on_lapse(struct txn_due *due);

static void grant(struct credit *c)
{
    list_remove(&c->link);
    c->waiter = NULL;
    c->queue->granted += c->bytes;
    txn_due_set(c->m, &c->lapse, on_lapse, txn_timeout_ms(c->m) / WINDOW_LAPSE_DIVISOR);
}

static void serve(struct credit_queue *q)
{
    while (!list_is_empty(&q->waiting)) {
        struct credit *c = container_of(q->waiting.next, struct credit, link);
        if (!fits(c)) {
            return;
        }
        if (c->resume != NULL) {
            txn_pause(c->waiter, c->resume, 0);
        }
        grant(c);
    }
}

static void on_lapse(struct txn_due *due)
{
    struct credit *c = container_of(due, struct credit, lapse);
    c->queue->granted -= c->bytes;
    c->bytes = 0;
    serve(c->queue);
}

static enum credit_kind kind_of(const struct txn *t, uint64_t bytes)
{
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        if (!router_is_steady(t->m->router, t->plan.groups[i].group)) {
            return CREDIT_DOUBTFUL;
        }
    }
    return bytes > window_bytes(t->m) ? CREDIT_OVERSIZED : CREDIT_USUAL;
}

bool window_is_awaited(const struct txn *t)
{
    return t->credit != NULL && t->credit->waiter != NULL;
}

bool window_acquire(struct txn *t, uint64_t bytes, void (*resume)(struct txn *t))
{
    if (bytes == 0 || !window_applies(t->m, t->pass)) {
        window_release(&t->credit);
        return true;
    }
    if (t->credit != NULL && t->credit->bytes >= bytes) {
        return !window_is_awaited(t);
    }
    /* Nobody waits while holding keys or a credit, for which the others may be waiting. */
    bool holds_keys = t->fetched.reserved > 0 || t->attempt != NULL;
    struct credit *earlier = t->credit;
    struct credit *c = mem_alloc(sizeof *c);
    *c = (struct credit){
        .m = t->m,
        .queue = &t->m->window->queues[kind_of(t, bytes)],
        .bytes = bytes,
        .waiter = t,
        .resume = resume,
    };
    t->credit = c;
    list_append(&c->queue->waiting, &c->link);
    if (holds_keys || earlier != NULL || (c->queue->waiting.next == &c->link && fits(c))) {
        grant(c);
        window_release(&earlier);
        return true;
    }
    t->m->stats->holds[HOLD_VOTE_CREDIT]++;
    t->m->stats->room_waits++;
    return false;
}

struct net_growth {
    struct view_recorded *before;
    int64_t bytes;
};

static bool count_effect(void *ctx, const struct effect *e)
{
    struct net_growth *net = ctx;
    struct object old;
    if (effect_has_key(e) &&
        view_recorded_find(net->before, e->database, e->key, &old) == STATUS_OK) {
        net->bytes -= (int64_t)bands_bytes_of(e->key, &old);
    }
    net->bytes += e->kind == EFFECT_PUT ? (int64_t)bands_bytes_of(e->key, &e->object) : 0;
    return view_spend(&net->before->base, WORK_SEEK);
}

bool window_measure_run(struct txn *t, const struct write_set *write_set)
{
    struct txn_fetched *f = &t->fetched;
    struct net_growth net = {.before = &f->view};
    bool grows = (f->growth & TXN_GROWS) != 0 && !f->has_error && window_applies(t->m, t->pass);
    bool goes_on = !grows || write_set_each_effect(write_set, count_effect, &net);
    f->added_bytes = net.bytes > 0 ? (uint64_t)net.bytes : 0;
    if (goes_on && window_is_outgrown(t)) {
        return txn_run_stop(t, RUN_CONFLICT); /* That ends its reservations too. */
    }
    while (goes_on && t->plan.is_large && !window_acquire(t, f->added_bytes, NULL)) {
        goes_on = txn_run_pause(t);
    }
    return goes_on;
}

bool window_acquire_plan(struct txn *t)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; window_applies(t->m, t->pass) && i < t->plan.group_count; i++) {
        bytes += window_growth(buf_bytes(&t->plan.groups[i].body));
    }
    return window_acquire(t, bytes, txn_begin);
}

void window_release(struct credit **credit)
{
    struct credit *c = *credit;
    if (c == NULL) {
        return;
    }
    *credit = NULL;
    list_remove(&c->link);
    txn_due_clear(&c->lapse);
    c->queue->granted -= c->waiter == NULL ? c->bytes : 0;
    if (!c->m->is_stopped) {
        serve(c->queue);
    }
    mem_free(c);
}
