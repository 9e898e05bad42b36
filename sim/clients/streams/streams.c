#include "sim/clients/streams/streams.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/level.h"

#define PURPOSE_STREAMS 9700u /* Each client has one of the following purposes. */
#define THINK_US_MAX (600 * MS_US)
#define AUDIT_GAP_US (5 * MS_US)
#define PATIENCE_US (4500 * MS_US)
#define VANISH_PER_MILLE 100
/* This stream gets few entries, so that the next does not hide a reader that sleeps beside one. */
#define QUIET_KEY (STREAM_KEYS - 1)
#define QUIET_PER_MILLE 50
/* An entry is so large that STREAM_KEPT of them take three pages. */
#define ENTRY_FORMAT "n %" PRIu32 " pad %0240d"
#define AUDIT_STEPS 4u
#define AUDITS (STREAM_KEYS * STREAM_GROUPS * AUDIT_STEPS)

struct id_text {
    char text[48];
};

static struct id_text id_text(uint64_t id)
{
    struct id_text t = {"$"};
    if (id != STREAM_DOLLAR) {
        uint64_t ms = id >> STREAM_SEQUENCE_BITS;
        uint64_t sequence = id - (ms << STREAM_SEQUENCE_BITS);
        (void)snprintf(t.text, sizeof t.text, "%" PRIu64 "-%" PRIu64, ms, sequence);
    }
    return t;
}

static unsigned pick(struct streams *s, unsigned count)
{
    return (unsigned)prng_below(&s->prng, count);
}

/* ---- commands -------------------------------------------------------------------------------- */

static unsigned pick_written_key(struct streams *s)
{
    return prng_chance(&s->prng, QUIET_PER_MILLE) ? QUIET_KEY : pick(s, QUIET_KEY);
}

static void ask_add_by_script(struct stream_client *c)
{
    struct stream_batch *b = &c->batch;
    unsigned other = pick_written_key(c->streams);
    b->count = 2;
    b->first_added = stream_history_add(&c->streams->history, b->key);
    (void)stream_history_add(&c->streams->history, other);
    asker_add(&c->asker,
              "EVAL \"local ids = {} for i, key in ipairs(KEYS) do ids[i] = redis.call('xadd', "
              "key, '*', 'n', ARGV[1] + i - 1, 'pad', 0) end return ids\" 2 %u:log %u:log %" PRIu32,
              b->key,
              other,
              b->first_added);
}

static void ask_add(struct stream_client *c)
{
    struct streams *s = c->streams;
    struct stream_batch *b = &c->batch;
    for (unsigned i = 0; i < b->count; i++) {
        bool is_elsewhere = i == 1 && b->wrapping == STREAM_IN_MULTI;
        unsigned key = is_elsewhere ? pick_written_key(s) : b->key;
        uint32_t number = stream_history_add(&s->history, key);
        b->first_added = number - i;
        if (prng_chance(&s->prng, 100)) {
            asker_add(&c->asker,
                      "XADD %u:log MAXLEN %u * " ENTRY_FORMAT,
                      key,
                      STREAM_KEPT,
                      number,
                      0);
        } else {
            asker_add(&c->asker, "XADD %u:log * " ENTRY_FORMAT, key, number, 0);
        }
    }
}

static void ask_read(struct stream_client *c)
{
    const struct stream_batch *b = &c->batch;
    bool is_plain = b->group == STREAM_NO_GROUP;
    struct buf text;
    buf_init(&text, SIZE_MAX / 2);
    if (!is_plain) {
        buf_printf(&text, "GROUP GROUP g%u %u", b->group, c->number);
    }
    if (b->reads[0].blocks) {
        buf_printf(&text, " BLOCK %u", b->reads[0].timeout_ms);
    }
    buf_printf(&text, " COUNT %u STREAMS", b->reads[0].most);
    for (unsigned i = 0; i < b->count; i++) {
        buf_printf(&text, " %u:log", b->reads[i].key);
    }
    for (unsigned i = 0; i < b->count; i++) {
        struct id_text id = id_text(b->reads[i].after);
        buf_printf(&text, " %s", is_plain ? id.text : ">");
    }
    asker_add(&c->asker, "XREAD%.*s", (int)text.size, (const char *)text.data);
    buf_deinit(&text);
}

static void ask_verb(struct stream_client *c)
{
    const struct stream_batch *b = &c->batch;
    struct asker *a = &c->asker;
    switch (b->verb) {
    case STREAM_ADD:
        if (b->wrapping == STREAM_IN_SCRIPT) {
            ask_add_by_script(c);
        } else {
            ask_add(c);
        }
        return;
    case STREAM_TRIM:
        asker_add(a, "XTRIM %u:log MAXLEN %c %u", b->key, "=~"[pick(c->streams, 2)], STREAM_KEPT);
        return;
    case STREAM_CREATE:
        asker_add(a, "XGROUP CREATE %u:log g%u 0 MKSTREAM", b->key, b->group);
        return;
    case STREAM_READ:
        ask_read(c);
        return;
    case STREAM_CLAIM:
        asker_add(a, "XAUTOCLAIM %u:log g%u %u 100 0 COUNT 2", b->key, b->group, c->number);
        return;
    case STREAM_PENDING:
        asker_add(a, "XPENDING %u:log g%u - + 100000", b->key, b->group);
        return;
    }
}

static void ask(struct stream_client *c, uint64_t patience_us)
{
    for (unsigned i = 0; i < c->ack_count; i++) {
        struct added_entry *e = stream_history_at(&c->streams->history, c->acks[i]);
        struct id_text id = id_text(e->id);
        e->deliveries[c->ack_group].may_be_acked = true;
        asker_add(&c->asker, "XACK %u:log g%u %s", e->key, c->ack_group, id.text);
    }
    if (c->batch.wrapping == STREAM_IN_MULTI) {
        asker_add(&c->asker, "MULTI");
        ask_verb(c);
        asker_add(&c->asker, "EXEC");
    } else {
        ask_verb(c);
    }
    asker_send(&c->asker, patience_us);
}

/* ---- choices --------------------------------------------------------------------------------- */

static struct stream_batch pick_write(struct streams *s)
{
    struct stream_batch b = {.verb = STREAM_TRIM, .key = pick_written_key(s)};
    if (prng_chance(&s->prng, 950)) {
        b.verb = STREAM_ADD;
        b.wrapping = (enum stream_wrapping)pick(s, STREAM_IN_SCRIPT + 1);
        b.count = 1 + pick(s, STREAM_BATCH_MAX);
    }
    return b;
}

/* A consumer first creates the groups that it needs. */
static struct stream_batch with_groups(const struct streams *s, struct stream_batch b)
{
    for (unsigned i = 0; b.group != STREAM_NO_GROUP && i < b.count; i++) {
        unsigned key = (b.key + i) % STREAM_KEYS;
        if (!s->has_group[key][b.group]) {
            return (struct stream_batch){.verb = STREAM_CREATE, .key = key, .group = b.group};
        }
    }
    return b;
}

/* The shortest timeouts end before a leader can have answered. */
static struct stream_batch pick_read(struct stream_client *c, unsigned group)
{
    static const unsigned most_ms[] = {0, 0, 2, 500, 2000, 4000};
    static const unsigned counts[] = {0, 0, 1, 2, 5};
    struct streams *s = c->streams;
    struct stream_batch b = {.verb = STREAM_READ, .key = pick(s, STREAM_KEYS), .group = group};
    struct entries_read r = {.blocks = prng_chance(&s->prng, 850)};
    unsigned ms = most_ms[pick(s, COUNT_OF(most_ms))];
    r.timeout_ms = r.blocks && ms > 0 ? 1 + pick(s, ms) : 0;
    r.most = counts[pick(s, COUNT_OF(counts))];
    b.wrapping = !r.blocks && prng_chance(&s->prng, 500) ? STREAM_IN_MULTI : STREAM_PLAIN;
    b.count = prng_chance(&s->prng, 300) ? STREAM_READ_KEYS_MAX : 1;
    for (unsigned i = 0; i < b.count; i++) {
        r.key = (b.key + i) % STREAM_KEYS;
        if (group == STREAM_NO_GROUP) {
            r.after = prng_chance(&s->prng, 250) ? STREAM_DOLLAR : c->positions[r.key];
        }
        b.reads[i] = r;
    }
    return with_groups(s, b);
}

static struct stream_batch pick_batch(struct stream_client *c)
{
    struct streams *s = c->streams;
    if (c->number < STREAM_READER_FIRST) {
        return pick_write(s);
    }
    if (c->number < STREAM_CONSUMER_FIRST) {
        return pick_read(c, STREAM_NO_GROUP);
    }
    if (c->number < STREAM_CLAIMER) {
        return pick_read(c, c->number % STREAM_GROUPS);
    }
    struct stream_batch b = {.verb = STREAM_CLAIM, .key = pick(s, QUIET_KEY), .count = 1};
    b.group = pick(s, STREAM_GROUPS);
    return with_groups(s, b);
}

/* For each key and group: create it, read its new entries, read all, and list the pending ones. */
static struct stream_batch audit_batch(unsigned done)
{
    static const enum stream_verb verbs[AUDIT_STEPS] = {STREAM_CREATE,
                                                        STREAM_READ,
                                                        STREAM_READ,
                                                        STREAM_PENDING};
    unsigned step = done % AUDIT_STEPS;
    unsigned key = done / AUDIT_STEPS / STREAM_GROUPS;
    return (struct stream_batch){
        .verb = verbs[step],
        .key = key,
        .group = step == 2 ? STREAM_NO_GROUP : done / AUDIT_STEPS % STREAM_GROUPS,
        .count = 1,
        .reads = {{.key = key}},
    };
}

/* ---- acting ---------------------------------------------------------------------------------- */

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct streams *s = owner;
    struct stream_client *c = item;
    (void)tag;
    if (s->is_draining) {
        return; /* The audit may be using this client by now. */
    }
    if (!sim_cluster_has_level(c->asker.workload->network, LEVEL_REDIS_8)) {
        world_schedule(s->history.world, THINK_US_MAX, fire_act, s, c, 0);
        return;
    }
    c->batch = pick_batch(c);
    bool vanishes = c->batch.verb == STREAM_READ && prng_chance(&s->prng, VANISH_PER_MILLE);
    ask(c, vanishes ? prng_between(&s->prng, 1, THINK_US_MAX) : PATIENCE_US);
}

static void fire_audit(void *owner, void *item, uint64_t tag)
{
    struct streams *s = owner;
    struct stream_client *c = item;
    (void)tag;
    if (s->audits_done < AUDITS) {
        c->batch = audit_batch(s->audits_done);
        c->ack_count = 0;
        ask(c, PATIENCE_US);
        return;
    }
    asker_hang_up(&c->asker);
    s->is_auditing = false;
    stream_history_check(&s->history, &s->fault_free);
}

static void act_later(struct stream_client *c)
{
    struct streams *s = c->streams;
    uint64_t us = workload_rest_us(c->asker.workload, &s->prng, THINK_US_MAX);
    world_schedule(s->history.world, us, fire_act, s, c, 0);
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct stream_client *c = owner;
    struct streams *s = c->streams;
    bool has_succeeded = stream_client_hear(c, fate, replies);
    if (s->is_auditing) {
        s->audits_done += has_succeeded ? 1 : 0;
        world_schedule(s->history.world, AUDIT_GAP_US, fire_audit, s, c, 0);
    } else if (s->is_draining) {
        asker_hang_up(&c->asker);
    } else {
        act_later(c);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void streams_init(struct streams *s, struct workload *workload, const struct watch *w, bool is_on)
{
    *s = (struct streams){.is_on = is_on, .prng = world_prng(workload->world, PURPOSE_STREAMS)};
    stream_history_init(&s->history, workload->world);
    fault_free_init(&s->fault_free, w);
    s->fault_free.more_rivals = STREAM_CLIENTS - 2; /* Each other client may have one turn first. */
    for (unsigned i = 0; i < STREAM_CLIENTS; i++) {
        struct stream_client *c = &s->clients[i];
        c->streams = s;
        c->number = i;
        asker_init(&c->asker, workload, PURPOSE_STREAMS + 1 + i, on_done, c);
    }
}

void streams_deinit(struct streams *s)
{
    for (unsigned i = 0; i < STREAM_CLIENTS; i++) {
        asker_deinit(&s->clients[i].asker);
    }
    fault_free_deinit(&s->fault_free);
    stream_history_deinit(&s->history);
}

void streams_start(struct streams *s)
{
    if (!s->is_on) {
        return;
    }
    fault_free_start(&s->fault_free);
    for (unsigned i = 0; i < STREAM_CLIENTS; i++) {
        act_later(&s->clients[i]);
    }
}

void streams_drain(struct streams *s)
{
    s->is_draining = true;
    for (struct stream_client *c = s->clients; c < s->clients + STREAM_CLIENTS; c++) {
        if (!c->asker.is_busy) {
            asker_hang_up(&c->asker);
        }
    }
}

void streams_read_all(struct streams *s, unsigned node)
{
    if (s->is_on && s->audits_done == 0) {
        ensure(streams_are_idle(s));
        s->is_auditing = true;
        s->clients[STREAM_CLAIMER].asker.node = node;
        fire_audit(s, &s->clients[STREAM_CLAIMER], 0);
    }
}

bool streams_are_idle(const struct streams *s)
{
    for (unsigned i = 0; i < STREAM_CLIENTS; i++) {
        if (s->clients[i].asker.is_busy) {
            return false;
        }
    }
    return !s->is_auditing;
}
