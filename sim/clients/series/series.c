#include "sim/clients/series/series.h"

#include <stdio.h>

#include "base/level.h"
#include "base/mem.h"
#include "model/data/slot.h"
#include "sim/clients/values.h"

#define PURPOSE_SERIES 0x736572696573u
#define THINK_US_MAX (50 * MS_US)
#define PATIENCE_US (12 * SECOND_US)
#define SAMPLES_MAX 1500u /* All of them must fit into the smallest buffers. */
#define FINAL_FAMILIES 5u
#define NAME_BYTES 32u
/* A courier repeats a failed step after a second. */
#define CUT_US_MIN (1200 * MS_US)
#define CUT_US_MAX (2500 * MS_US)

static void fire_write(void *owner, void *item, uint64_t tag);
static void fire_read(void *owner, void *item, uint64_t tag);

static unsigned draw(struct series_clients *s, unsigned end)
{
    return (unsigned)prng_below(&s->prng, end);
}

static void act_later(struct series_clients *s, void (*fire)(void *owner, void *item, uint64_t tag))
{
    uint64_t us = workload_rest_us(s->writer.workload, &s->prng, THINK_US_MAX);
    world_schedule(s->writer.workload->world, s->final_left > 0 ? MS_US : us, fire, s, NULL, 0);
}

/* Returns false if the asker must rest now. */
static bool may_ask(struct series_clients *s,
                    struct asker *a,
                    void (*fire)(void *owner, void *item, uint64_t tag))
{
    struct sim_network *network = a->workload->network;
    if (a->is_busy || (a == &s->reader && s->final_left > 0)) {
        return !a->is_busy;
    }
    if (!s->is_on) {
        asker_hang_up(a);
        return false;
    }
    if (!sim_cluster_has_level(network, LEVEL_MODULE_TYPES)) {
        act_later(s, fire);
        return false;
    }
    if (prng_chance(&s->prng, 100) && network->world->now_us >= s->cut_until_us) {
        asker_hang_up(a);
        a->node = draw(s, network->machine_count);
    }
    return true;
}

static void send_batch(struct series_clients *s, struct asker *a, const struct series_batch *b)
{
    size_t count = series_batch_put(b, &s->families[b->family], asker_add_encoded(a));
    while (--count > 0) {
        (void)asker_add_encoded(a);
    }
    asker_send(a, PATIENCE_US);
}

/* A fault may hold up the worker of a search or a script. */
static enum fate fate_of(struct series_clients *s, struct asker *a, struct bytes fault)
{
    struct resp_value v = asker_take(&fault);
    bool is_given_up = starts_with(v.text, "ERR the search has taken more than") ||
                       starts_with(v.text, "ERR the script ran for more than");
    return is_given_up && s->is_on ? FATE_REFUSED : asker_fate_of_error(a, &v);
}

void series_fail(struct world *world,
                 const char *where,
                 const struct series_family *f,
                 const struct series_batch *b,
                 const struct series_command *c)
{
    static const char *const forms[] = {"", "a MULTI with ", "a script with "};
    struct buf text = buf_empty(BUF_UNBOUNDED);
    struct bytes reply = b->replies[c - b->commands];
    series_print(f, c, &text);
    text.size = MIN(text.size, 120);
    buf_append_text(&text, " gets ");
    for (size_t i = 0; i < MIN(reply.size, 400); i++) {
        if (reply.data[i] != '\r') {
            buf_append_u8(&text, reply.data[i] == '\n' ? ' ' : reply.data[i]);
        }
    }
    world_fail(world,
               "the model of time series differs from %s: %s%.*s",
               where,
               forms[b->form],
               (int)text.size,
               (const char *)text.data);
    buf_deinit(&text);
}

/* ---- writing --------------------------------------------------------------------------------- */

static void begin_family(struct series_clients *s, unsigned place)
{
    s->families = mem_realloc(s->families, (s->count + 1) * sizeof *s->families);
    s->families[s->count] = series_draw_family(&s->prng, s->count);
    s->written[place] = s->count++;
}

/* Returns the command's bit in a subset of the writes, or 0. A transaction is one write. */
static unsigned bit_of(const struct series_batch *b, unsigned command)
{
    unsigned bit = 1;
    for (unsigned i = 0; i < command && b->form == SERIES_PIPELINE; i++) {
        bit <<= series_is_write(&b->commands[i]) ? 1 : 0;
    }
    return series_is_write(&b->commands[command]) ? bit : 0;
}

static uint32_t leader_of(const struct watch *w, unsigned family, enum series_member member)
{
    char key[NAME_BYTES];
    (void)snprintf(key, sizeof key, SERIES_KEY, family, member);
    return watch_leader(w, w->slots.owners[slot_of_key(bytes_of_text(key))]);
}

/* Holds a courier up between its peek and its delivery, so that its parcel comes after newer ones.
 */
static void cut_courier(struct series_clients *s, unsigned family)
{
    const struct sim_network *n = s->faults->network;
    uint32_t from = leader_of(s->faults->watch, family, SERIES_SOURCE);
    uint32_t to = leader_of(s->faults->watch, family, SERIES_FINE);
    if (from == to || from == WATCH_NOBODY || to == WATCH_NOBODY) {
        return;
    }
    uint64_t us = prng_between(&s->prng, CUT_US_MIN, CUT_US_MAX);
    links_cut_between(&s->faults->links, from, to, us);
    s->cut_until_us = n->world->now_us + us;
    asker_hang_up(&s->writer);
    for (unsigned i = 0; i < 2 && (s->writer.node == from || s->writer.node == to); i++) {
        s->writer.node = (s->writer.node + 1) % n->machine_count;
    }
}

/* The writer stays with one family while the courier of that is held up. */
static unsigned pick_family(struct series_clients *s)
{
    uint64_t now_us = s->writer.workload->world->now_us;
    if (now_us < s->cut_until_us) {
        return s->written[0];
    }
    if (s->faults != NULL && s->faults->is_on && now_us > s->cut_until_us + SECOND_US &&
        prng_chance(&s->prng, 50)) {
        cut_courier(s, s->written[0]);
        return s->written[0];
    }
    return s->written[draw(s, SERIES_WRITTEN)];
}

static void fire_write(void *owner, void *item, uint64_t tag)
{
    struct series_clients *s = owner;
    struct series_batch *b = s->writes;
    struct buf replies = buf_empty(BUF_UNBOUNDED);
    unsigned all = 0;
    (void)item;
    (void)tag;
    if (!may_ask(s, &s->writer, fire_write)) {
        return;
    }
    struct series_family *f = &s->families[pick_family(s)];
    series_draw_writes(b, &s->prng, f);
    s->base = f->count - 1;
    for (unsigned i = 0; i < b->count; i++) {
        all |= bit_of(b, i);
    }
    for (unsigned subset = 1; subset <= all; subset++) {
        struct series_state next = series_state_copy(&f->states[s->base]);
        for (unsigned i = 0; i < b->count; i++) {
            if ((bit_of(b, i) & subset) != 0) {
                series_run(f, &next, &b->commands[i], &replies);
            }
        }
        series_family_add(f, next);
    }
    buf_deinit(&replies);
    send_batch(s, &s->writer, b);
}

/*
 * Returns the first command whose reply is wrong if just these writes have run, or NULL. One
 * without a reply may run after later commands (DUP-9), and here does so no sooner than before
 * `late`.
 */
static const struct series_command *replay_with(const struct series_clients *s,
                                                unsigned subset,
                                                unsigned late)
{
    const struct series_batch *b = s->writes;
    const struct series_family *f = &s->families[b->family];
    const struct series_command *wrong = NULL;
    struct series_state state = series_state_copy(&f->states[s->base]);
    struct buf unheard = buf_empty(BUF_UNBOUNDED);
    for (unsigned i = 0, next = 0; i < b->count && wrong == NULL; i++) {
        for (; i >= late && next < i; next++) {
            if (b->replies[next].size == 0 && (bit_of(b, next) & subset) != 0) {
                series_run(f, &state, &b->commands[next], &unheard);
            }
        }
        if (b->replies[i].size > 0 &&
            !series_agrees(f, &state, &b->commands[i], &b->replies[i], 1)) {
            wrong = &b->commands[i];
        }
    }
    buf_deinit(&unheard);
    series_state_deinit(&state);
    return wrong;
}

static const struct series_command *replay(const struct series_clients *s, unsigned subset)
{
    const struct series_command *wrong = replay_with(s, subset, 0);
    for (unsigned late = 2; wrong != NULL && late < s->writes->count; late++) {
        wrong = replay_with(s, subset, late) != NULL ? wrong : NULL;
    }
    return wrong;
}

/*
 * A state stays if it has all writes that were told and none that was refused. One on the way there
 * ends now, and any other has never been.
 */
static void settle(struct series_clients *s, unsigned told, unsigned unknown)
{
    struct series_family *f = &s->families[s->writes->family];
    struct world *world = s->writer.workload->world;
    const struct series_command *wrong = s->writes->commands;
    size_t kept = s->base;
    for (unsigned subset = 0; s->base + subset < f->count; subset++) {
        struct series_state *state = &f->states[s->base + subset];
        unsigned lacking = told & ~subset;
        bool has_refused = (subset & ~(told | unknown)) != 0;
        if (has_refused || (lacking != 0 && (lacking & -lacking) < subset)) {
            series_state_deinit(state);
            continue;
        }
        state->until_us = lacking != 0 ? world->now_us : UINT64_MAX;
        wrong = wrong != NULL && lacking == 0 ? replay(s, subset) : wrong;
        f->states[kept++] = *state;
    }
    f->count = kept;
    if (wrong != NULL) {
        series_fail(world, "the writer", f, s->writes, wrong);
    }
}

static void on_written(void *owner, enum fate fate, struct bytes replies)
{
    struct series_clients *s = owner;
    struct series_batch *b = s->writes;
    const struct series_family *f = &s->families[b->family];
    unsigned told = 0;
    unsigned unknown = 0;
    replies.size = fate == FATE_TOLD ? replies.size : 0;
    struct bytes fault = series_batch_take(b, replies);
    if (b->form != SERIES_PIPELINE && fault.size > 0) {
        bool is_last = fault.data + fault.size == replies.data + replies.size;
        fate = fate_of(s, &s->writer, fault);
        fate = is_last ? fate : FATE_UNKNOWN;
    }
    for (unsigned i = 0; i < b->count; i++) {
        struct bytes reply;
        enum fate own = fate;
        if (b->form == SERIES_PIPELINE && resp_reply_take(&replies, &reply) &&
            series_is_fault(reply)) {
            own = fate_of(s, &s->writer, reply);
        }
        told |= own == FATE_TOLD ? bit_of(b, i) : 0;
        unknown |= own != FATE_TOLD && own != FATE_REFUSED ? bit_of(b, i) : 0;
    }
    settle(s, told, unknown);
    tally_add(&s->checked, s->writer.workload->world, told != 0 ? 1 : 0);
    if (unknown != 0 || series_size(f->states[f->count - 1].members) > SAMPLES_MAX) {
        begin_family(s, s->written[0] == b->family ? 0 : 1);
    }
    act_later(s, fire_write);
}

/* ---- reading --------------------------------------------------------------------------------- */

static void fire_read(void *owner, void *item, uint64_t tag)
{
    struct series_clients *s = owner;
    (void)item;
    (void)tag;
    if (!may_ask(s, &s->reader, fire_read)) {
        return;
    }
    if (s->final_left > 0) {
        series_read_whole(s->reads, &s->families[s->final_next % s->count]);
    } else {
        unsigned name = prng_chance(&s->prng, 700) ? s->writes->family : draw(s, s->count);
        series_draw_reads(s->reads, &s->prng, &s->families[name], s->count - 1 - name);
    }
    s->asked_us = s->reader.workload->world->now_us;
    send_batch(s, &s->reader, s->reads);
}

static void on_read(void *owner, enum fate fate, struct bytes replies)
{
    struct series_clients *s = owner;
    struct series_batch *b = s->reads;
    struct world *world = s->reader.workload->world;
    replies.size = fate == FATE_TOLD ? replies.size : 0;
    struct bytes fault = series_batch_take(b, replies);
    for (unsigned name = b->family; name < s->count; name++) {
        series_family_since(&s->families[name], s->asked_us);
    }
    const struct series_command *wrong = series_batch_judge(b, &s->families[b->family]);
    if (wrong != NULL) {
        series_fail(world, "the reader", &s->families[b->family], b, wrong);
    }
    if (fault.size > 0) {
        (void)fate_of(s, &s->reader, fault);
    } else if (fate == FATE_TOLD && s->final_left > 0) {
        s->final_left--;
        s->final_next++;
    }
    act_later(s, fire_read);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void series_clients_init(struct series_clients *s,
                         struct workload *workload,
                         struct faults *faults,
                         bool is_on)
{
    *s = (struct series_clients){.is_on = is_on,
                                 .faults = faults,
                                 .prng = world_prng(workload->world, PURPOSE_SERIES)};
    asker_init(&s->writer, workload, prng_next(&s->prng), on_written, s);
    asker_init(&s->reader, workload, prng_next(&s->prng), on_read, s);
    s->writes = mem_alloc_zero(sizeof *s->writes);
    s->reads = mem_alloc_zero(sizeof *s->reads);
    for (unsigned place = 0; is_on && place < SERIES_WRITTEN; place++) {
        begin_family(s, place);
    }
}

void series_clients_deinit(struct series_clients *s)
{
    for (unsigned name = 0; name < s->count; name++) {
        series_family_deinit(&s->families[name]);
    }
    mem_free(s->families);
    mem_free(s->writes);
    mem_free(s->reads);
    asker_deinit(&s->writer);
    asker_deinit(&s->reader);
}

void series_clients_start(struct series_clients *s)
{
    if (s->is_on) {
        act_later(s, fire_write);
        act_later(s, fire_read);
    }
}

void series_clients_stop(struct series_clients *s)
{
    s->is_on = false;
}

/* Each node gets the next few families. */
void series_clients_read_all(struct series_clients *s, unsigned node)
{
    if (s->checked.done > 0) {
        s->final_left = MIN(s->count, FINAL_FAMILIES);
        s->reader.node = node;
        act_later(s, fire_read);
    }
}
