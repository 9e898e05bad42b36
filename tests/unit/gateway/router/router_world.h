/*
 * The router tests share this fixture: node 1's router over fake shards, replicas and peers, which
 * log a line for each call. The fakes replace functions of src/shard, src/replication/consensus and
 * src/replication/peer under their real names.
 *
 * There are four data groups. Keys b f j n are in group 1, c g k o in 2, d h l p in 3, and a e i m
 * in 4. Node 1 leads group 1 and node 2 leads group 2. Groups 3 and 4 have replicas only on nodes 2
 * and 3.
 */
#ifndef ROUTER_ROUTER_WORLD_H
#define ROUTER_ROUTER_WORLD_H

#include <inttypes.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "fake_env.h"
#include "gateway/router/forward_message.h"
#include "gateway/router/router.h"
#include "harness.h"
#include "replication/consensus/message.h"

#define GROUPS 4u
#define NODES 3u
#define PIPELINES 8u
#define HELD_MAX 64u
#define WORDS_MAX 8u
#define START_NUMBER 7u
#define TIMEOUT_MS 5000u

enum fake_mode {
    FAKE_HOLD,     /* keeps requests until answer_here() */
    FAKE_REFUSE,   /* refuses at once */
    FAKE_ANSWER,   /* +OK at once */
    FAKE_FULL,     /* replied enough for this turn */
    FAKE_NO_SPACE, /* refuses writes */
};

struct shard {
    uint32_t group;
    enum fake_mode mode;
    unsigned no_space_at; /* the n-th request from now on finds no space, and only that; 0: none */
    unsigned refuse_from; /* the n-th request from now on is refused, and those behind; 0: none */
    struct shard_request *held[HELD_MAX];
    size_t held_count;
    bool may_hold;        /* shard_may_delay */
    bool gives_place;     /* shard_gives_place */
    bool can_follow;      /* shard_can_follow */
    unsigned riders_left; /* So many more riders are answered, each with its first key. */
    unsigned prefetched;  /* riders given to shard_prefetch_riders */
    uint64_t order_token; /* of the last request */
    uint64_t operations;  /* shard_operations */
    uint64_t fresh_us;    /* shard_fresh_us */
    unsigned refreshes;
};

struct replica {
    uint64_t leader;
};

struct peers {
    bool is_connected[NODES + 1];
    uint64_t heard_us;
    struct peer_link links[NODES + 1];
    bool is_full[NODES + 1];
    bool is_congested;
    uint32_t level;       /* of all builds */
    uint64_t large_bytes; /* on their way, in class PEER_LARGE */
    struct buf *received; /* the message that is being received, if its memory may be kept */
};

struct world {
    struct fake_env env;
    struct stats stats;
    struct peers peers;
    struct shard shards[GROUPS + BAND_COUNT];
    struct replica replicas[GROUPS + BAND_COUNT];
    struct router_group groups[GROUPS + BAND_COUNT];
    struct slot_table slots;
    struct router *router;
    struct router_pipeline pipelines[PIPELINES];
    unsigned answered;
    bool keeps_args;       /* of all requests */
    bool is_by_key;        /* likewise */
    uint32_t staleness_ms; /* likewise */
};

/* One command of a client. */
struct ask {
    struct router_request request;
    struct world *world;
    struct buf reply;
    const char *name;
    char text[128];
    struct bytes words[WORDS_MAX];
    bool is_done;
    void (*then)(struct ask *a); /* called inside done(); may be NULL */
};

static struct world *the_world;

/* ---- notes ----------------------------------------------------------------------------------- */

/* Appends "name arg arg" and, for a write, "#sequence/watermark". */
static inline void describe(struct buf *out, struct bytes command)
{
    struct entry_reader reader;
    struct entry_command c;
    entry_reader_of(command, &reader);
    enum status status = entry_next(&reader, &c);
    ensure(status == STATUS_OK);
    const struct command *row = command_by_id(c.id);
    buf_append_text(out, row != NULL ? row->name : "?");
    for (uint32_t i = 0; i < c.arg_count; i++) {
        struct bytes arg;
        status = entry_next_arg(&reader, &arg);
        ensure(status == STATUS_OK);
        buf_append_text(out, " ");
        if (arg.size < 64) {
            buf_append_bytes(out, arg);
        } else {
            buf_printf(out, "(%zu bytes)", arg.size);
        }
    }
    if ((row != NULL && (row->flags & COMMAND_WRITE) != 0) || c.request.sequence > 0) {
        buf_printf(out, " #%" PRIu64 "/%" PRIu64, c.request.sequence, c.watermark);
    }
    if (c.range_version > 0) {
        buf_printf(out, " v%u", c.range_version);
    }
}

static inline void note_buf(struct buf *line)
{
    buf_append(line, "", 1);
    fake_env_note(&the_world->env, "%s", (const char *)line->data);
    buf_deinit(line);
}

static inline void append_reply_text(struct buf *line, struct bytes reply)
{
    for (size_t i = 0; i < reply.size && reply.size < 400; i++) {
        if (reply.data[i] == '\n') {
            buf_append_text(line, i + 1 < reply.size ? " " : "");
        } else if (reply.data[i] != '\r') {
            buf_append(line, &reply.data[i], 1);
        }
    }
    if (reply.size >= 400) {
        buf_printf(line, "(%zu bytes)", reply.size);
    }
}

/* ---- the shard's fake ------------------------------------------------------------------------ */

static inline void shard_reply(struct shard_request *r, const char *reply)
{
    buf_append_text(r->reply, reply);
    r->done(r, SHARD_DONE);
}

void shard_submit(struct shard *s, struct shard_request *r)
{
    struct buf line;
    buf_init(&line, SIZE_MAX / 2);
    buf_printf(&line, "here g%u ", s->group);
    describe(&line, r->bytes);
    bool is_refused = s->mode == FAKE_REFUSE || (s->refuse_from > 0 && --s->refuse_from == 0);
    if (is_refused) {
        s->mode = FAKE_REFUSE;
        buf_append_text(&line, " refused");
    }
    bool is_full = s->mode == FAKE_NO_SPACE || (s->no_space_at > 0 && --s->no_space_at == 0);
    if (is_full) {
        buf_append_text(&line, " no space");
    }
    note_buf(&line);
    if (is_refused) {
        r->done(r, SHARD_REFUSED);
    } else if (is_full) {
        r->done(r, SHARD_NO_SPACE);
    } else if (s->mode == FAKE_FULL) {
        r->done(r, SHARD_FULL);
    } else if (s->mode == FAKE_ANSWER) {
        shard_reply(r, "+OK\r\n");
    } else {
        ensure(s->held_count < HELD_MAX);
        s->held[s->held_count++] = r;
    }
}

/* Answers the oldest request that the shard holds. */
static inline void answer_here(struct world *w,
                               uint32_t group,
                               enum shard_verdict verdict,
                               const char *reply)
{
    struct shard *s = &w->shards[group];
    ensure(s->held_count > 0);
    struct shard_request *r = s->held[0];
    s->held_count--;
    memmove(s->held, s->held + 1, s->held_count * sizeof(struct shard_request *));
    if (verdict == SHARD_DONE) {
        shard_reply(r, reply);
    } else {
        r->done(r, verdict);
    }
}

bool shard_may_delay(const struct shard *s)
{
    return s->may_hold;
}

bool shard_can_have_place(const struct command *row)
{
    return (row->flags & COMMAND_READ) != 0 && row->handler != NULL && row->keys.first != 0;
}

bool shard_gives_place(struct shard *s, struct bytes command)
{
    (void)command;
    return s->gives_place;
}

void shard_refresh(struct shard *s)
{
    s->refreshes++;
}

uint64_t shard_fresh_us(struct shard *s)
{
    return s->fresh_us;
}

struct shard_freshness shard_freshness(struct shard *s, struct shard_since since)
{
    return (struct shard_freshness){s->fresh_us >= since.fresh_us,
                                    s->fresh_us >= since.resolved_us};
}

bool shard_can_follow(const struct shard *s)
{
    return s->can_follow;
}

bool shard_takes_riders(const struct shard *s)
{
    return s->riders_left > 0;
}

void shard_prefetch_riders(struct shard *s, const struct shard_rider *riders, uint32_t count)
{
    (void)riders;
    s->prefetched += count;
}

uint32_t shard_run_riders(struct shard *s,
                          const struct shard_request *with,
                          const struct shard_rider *riders,
                          uint32_t count)
{
    uint32_t i = 0;
    (void)with;
    for (; i < count && s->riders_left > 0; i++, s->riders_left--) {
        struct bytes key = riders[i].args[1];
        buf_printf(riders[i].reply, "+%.*s\r\n", (int)key.size, (const char *)key.data);
    }
    return i;
}

uint64_t shard_operations(const struct shard *s)
{
    return s->operations;
}

uint64_t replica_leader(const struct replica *r)
{
    return r->leader;
}

/* ---- the peers' fake ------------------------------------------------------------------------- */

static inline void note_requests(const char *how, uint32_t node, struct bytes message)
{
    struct forward_reader reader;
    enum status status = forward_requests_read(message, &reader);
    ensure(status == STATUS_OK && reader.start_number == START_NUMBER);
    struct forward_batch batch;
    while (forward_next_batch(&reader, &batch)) {
        struct buf line;
        buf_init(&line, SIZE_MAX / 2);
        buf_printf(&line,
                   "%sto %u: t%" PRIu64 " g%u",
                   how,
                   node,
                   batch.correlation_id,
                   batch.group);
        if (batch.is_stale) {
            buf_printf(&line, " age %u", batch.ages.fresh_ms);
        }
        for (uint32_t i = 0; i < batch.count; i++) {
            buf_append_text(&line, i > 0 ? ", " : " ");
            describe(&line, forward_next_command(&reader));
        }
        note_buf(&line);
    }
}

static inline void note_replies(const char *how, uint32_t node, struct bytes message)
{
    static const char *const verdicts[] =
        {"", "done", "refused", "lost", "full", "no-space", "moved"};
    struct forward_reader reader;
    enum status status = forward_replies_read(message, &reader);
    ensure(status == STATUS_OK);
    struct forward_reply reply;
    while (forward_next_reply(&reader, &reply)) {
        struct buf line;
        buf_init(&line, SIZE_MAX / 2);
        buf_printf(&line,
                   "%sreply to %u/%u: t%" PRIu64 ".%u %s leader %u ",
                   how,
                   node,
                   reader.start_number,
                   reply.correlation_id,
                   reply.item,
                   verdicts[reply.verdict],
                   reply.leader);
        append_reply_text(&line, reply.reply);
        if (reply.has_versions) {
            buf_printf(&line,
                       " g%u %" PRIu64 "/%" PRIu64,
                       reply.group,
                       reply.changed_at,
                       reply.operations);
        }
        note_buf(&line);
    }
}

bool peers_send_shared(struct peers *p,
                       uint32_t number,
                       enum peer_class class,
                       struct bytes head,
                       struct bytes body,
                       struct shared *memory)
{
    struct buf whole;
    buf_init(&whole, SIZE_MAX / 2);
    buf_append_bytes(&whole, head);
    buf_append_bytes(&whole, body);
    struct bytes part = buf_bytes(&whole);
    ensure(shared_holds(memory, body));
    bool is_sent = peers_send(p, number, class, &part, 1);
    buf_deinit(&whole);
    return is_sent;
}

uint32_t peers_level(const struct peers *p, uint32_t number)
{
    (void)number;
    return p->level;
}

uint64_t peers_queued_bytes(const struct peers *p, uint32_t number, enum peer_class class)
{
    (void)number;
    ensure(class == PEER_LARGE);
    return p->large_bytes;
}

bool peers_keep_received(struct peers *p, struct buf *out_message)
{
    if (p->received == NULL) {
        return false;
    }
    buf_init(out_message, SIZE_MAX / 2);
    buf_move(out_message, p->received);
    p->received = NULL;
    return true;
}

bool peers_send(struct peers *p,
                uint32_t number,
                enum peer_class class,
                const struct bytes *parts,
                size_t part_count)
{
    ensure(number <= NODES && (class == PEER_BULK || p->level >= LEVEL_FRAGMENTS));
    if (!p->is_connected[number] || (p->is_full[number] && class < PEER_COORDINATION)) {
        fake_env_note(&the_world->env, "cannot send to %u", number);
        return false;
    }
    struct buf whole;
    buf_init(&whole, SIZE_MAX / 2);
    for (size_t i = 0; i < part_count; i++) {
        buf_append_bytes(&whole, parts[i]);
    }
    const char *how = class == PEER_LARGE ? "large " : class == PEER_RENEWALS ? "renewal " : "";
    if (whole.data[0] == MESSAGE_REQUESTS) {
        note_requests(how, number, buf_bytes(&whole));
    } else {
        note_replies(how, number, buf_bytes(&whole));
    }
    buf_deinit(&whole);
    return true;
}

bool peers_is_connected(const struct peers *p, uint32_t number)
{
    return p->is_connected[number];
}

uint32_t peers_last(const struct peers *p)
{
    (void)p;
    return NODES;
}

const struct peer_link *peers_link(const struct peers *p, uint32_t number)
{
    return &p->links[number];
}

bool peers_are_congested(const struct peers *p)
{
    return p->is_congested;
}

uint64_t peers_heard_us(const struct peers *p, uint32_t number)
{
    return p->is_connected[number] ? p->heard_us : 0;
}

/* ---- the world ------------------------------------------------------------------------------- */

static inline void world_place(struct world *w, uint32_t group, bool is_here, uint64_t leader)
{
    struct router_group *g = &w->groups[group];
    *g = (struct router_group){.node_count = 2, .nodes = {2, 3}};
    w->shards[group] = (struct shard){.group = group};
    w->replicas[group].leader = leader;
    if (is_here) {
        g->shard = &w->shards[group];
        g->replica = &w->replicas[group];
        g->nodes[g->node_count++] = 1;
    }
}

static inline void world_start(struct world *w)
{
    *w = (struct world){0};
    the_world = w;
    fake_env_init(&w->env);
    world_place(w, 0, true, 1);
    world_place(w, 1, true, 1);
    world_place(w, 2, true, 2);
    world_place(w, 3, false, 0);
    world_place(w, 4, false, 0);
    for (uint32_t n = 0; n <= NODES; n++) {
        w->peers.is_connected[n] = true;
    }
    for (size_t i = 0; i < PIPELINES; i++) {
        router_pipeline_init(&w->pipelines[i]);
    }
    slot_table_init(&w->slots, GROUPS);
    struct router_options options = {
        .node = 1,
        .start_number = START_NUMBER,
        .slots = &w->slots,
        .groups = w->groups,
        .request_timeout_ms = TIMEOUT_MS,
    };
    w->router = router_create(&w->env.base, &w->peers, &w->stats, &options);
}

/* All was answered, and nothing is left behind. */
static inline void world_stop(struct world *w)
{
    CHECK_EQ(router_memory(w->router), 0u);
    for (size_t i = 0; i < PIPELINES; i++) {
        CHECK_EQ(w->pipelines[i].outstanding, 0u);
        CHECK(list_is_empty(&w->pipelines[i].dirty_link));
    }
    router_stop(w->router);
    CHECK_EQ(timers_next_due_us(&w->env.timers), UINT64_MAX);
    router_destroy(w->router);
    fake_env_deinit(&w->env);
}

static inline void turn(struct world *w)
{
    router_flush(w->router);
    router_flush_replies(w->router);
    router_warm_riders(w->router);
    router_check(w->router);
}

static inline void advance(struct world *w, uint64_t ms)
{
    fake_env_advance(&w->env, ms);
    turn(w);
}

/* The events since the last call. */
#define CHECK_EVENTS(w, text)                                                                      \
    do {                                                                                           \
        CHECK_TEXT(fake_env_events(&(w)->env), (text));                                            \
        fake_env_forget(&(w)->env);                                                                \
    } while (0)

/* ---- clients --------------------------------------------------------------------------------- */

static inline void on_done(struct router_request *request)
{
    struct ask *a = container_of(request, struct ask, request);
    struct buf line;
    buf_init(&line, SIZE_MAX / 2);
    buf_printf(&line, "done %s: ", a->name);
    append_reply_text(&line, buf_bytes(&a->reply));
    note_buf(&line);
    ensure(!a->is_done);
    a->is_done = true;
    a->world->answered++;
    if (a->then != NULL) {
        a->then(a);
    }
}

static inline size_t words_of(char *text, struct bytes words[WORDS_MAX])
{
    size_t count = 0;
    char *rest = text;
    for (char *word = strtok_r(rest, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        ensure(count < WORDS_MAX);
        words[count++] = bytes_of_text(word);
    }
    return count;
}

/* Submits a command, words between blanks, on a pipeline. */
static inline void submit(struct world *w, struct ask *a, unsigned pipeline, const char *name)
{
    void (*then)(struct ask *) = a->then;
    *a = (struct ask){.world = w, .name = name, .then = then};
    buf_init(&a->reply, SIZE_MAX / 2);
    ensure(strlen(name) < sizeof a->text);
    memcpy(a->text, name, strlen(name) + 1);
    size_t count = words_of(a->text, a->words);
    const struct command *command = command_find(a->words, count);
    ensure(command != NULL);
    a->request = (struct router_request){
        .command = command,
        .args = a->words,
        .keeps_args = w->keeps_args,
        .is_by_key = w->is_by_key,
        .staleness_ms = w->staleness_ms,
        .arg_count = count,
        .resp = 2,
        .pipeline = &w->pipelines[pipeline],
        .reply = &a->reply,
        .done = on_done,
    };
    router_submit(w->router, &a->request);
    if (!w->keeps_args) {
        memset(a->text, 'X', sizeof a->text); /* borrowed for the call only */
    }
    ensure(!a->is_done);
}

static inline void ask_end(struct ask *asks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        CHECK(asks[i].is_done);
        buf_deinit(&asks[i].reply);
    }
}

/* ---- other nodes ----------------------------------------------------------------------------- */

struct answer {
    uint64_t correlation_id;
    uint32_t item;
    enum forward_verdict verdict;
    uint32_t leader;
    const char *reply; /* of DONE */
};

/* One message with answers from a node. */
static inline void receive(struct world *w,
                           uint32_t node,
                           const struct answer *answers,
                           size_t count)
{
    struct buf message;
    buf_init(&message, SIZE_MAX / 2);
    forward_replies_start(&message, START_NUMBER);
    for (size_t i = 0; i < count; i++) {
        struct forward_reply reply = {
            .correlation_id = answers[i].correlation_id,
            .item = answers[i].item,
            .leader = answers[i].leader,
            .verdict = answers[i].verdict,
            .reply = answers[i].reply != NULL ? bytes_of_text(answers[i].reply) : bytes_of("", 0),
        };
        forward_reply_append(&message, &reply);
    }
    CHECK_EQ(router_received(w->router, node, buf_bytes(&message)), STATUS_OK);
    buf_deinit(&message);
}

static inline void done(struct world *w,
                        uint32_t node,
                        uint64_t correlation_id,
                        uint32_t item,
                        const char *reply)
{
    struct answer a = {.correlation_id = correlation_id,
                       .item = item,
                       .verdict = FORWARD_DONE,
                       .reply = reply};
    receive(w, node, &a, 1);
}

static inline void refused(struct world *w,
                           uint32_t node,
                           uint64_t correlation_id,
                           uint32_t item,
                           uint32_t leader)
{
    struct answer a = {.correlation_id = correlation_id,
                       .item = item,
                       .verdict = FORWARD_REFUSED,
                       .leader = leader};
    receive(w, node, &a, 1);
}

#endif
