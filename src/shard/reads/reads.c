/*
 * This file decides what reads at the leader wait for, and in which order they are answered.
 *
 * All reads wait in one queue for their read round and read index (READ-1, READ-2), which are
 * reached in arrival order. Then each read runs. If it has to wait again, for rows, an expiry or a
 * worker's copy, it starts a line of its own. Only reads with the same order token join that line
 * (ORD-7); all others pass it. Here the letters are order tokens:
 *
 *     queue   c1 a2 b1 a1 ─► run ─┬─► b1 is answered
 *                       ▲         ├─► a1 lacks a row, and a2 stands behind it ─► fetched ─► run
 *                       │         └─► c1 meets a lock, and goes into the lock queue ─┐
 *                       └────────────────────────────────────────────────────────────┘
 */
#include <inttypes.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "model/keyspace/budget.h"
#include "shard/reads/parts.h"

/* The reserve of a turn has this much work, in which each byte of a reply counts once more. */
#define SPARE_WORK (WORK_STEP / 4u)
/* A reply of up to this size never waits for memory. */
#define SHORT_REPLY_BYTES (4u * KIB)

/*
 * A line holds reads with the same order token that have reached their read index. The first waits
 * for a worker or an expiry, and the others wait for the first.
 */
struct read_line {
    struct list link;   /* in reads.lines, by what the first read waits for */
    struct list bucket; /* in reads.buckets, if order_token is not 0 */
    uint64_t order_token;
    uint64_t copied_bytes; /* total size of the large replies given to these reads */
    struct list reads;     /* struct shard_request. Invariant: the first one waits. */
};

static struct read_line *line_of(struct list *link)
{
    return container_of(link, struct read_line, link);
}

void shard_reads_init(struct shard *s)
{
    list_init(&s->reads->queue);
    list_init(&s->reads->copies.running);
    list_init(&s->readers->running);
    shard_view_init(s, &s->read_view, s->state.databases);
    s->read_view.notes_changes = true;
    for (unsigned i = 0; i < READ_WAITS_COUNT; i++) {
        list_init(&s->reads->lines[i]);
    }
    for (unsigned i = 0; i < SHARD_READ_BUCKETS; i++) {
        list_init(&s->reads->buckets[i]);
    }
}

/* ---- one read -------------------------------------------------------------------------------- */

/*
 * The key is due, but there is no space to log its expiry, so it may be reported neither as present
 * nor as gone (ORD-5). Reads of other keys continue.
 */
static enum read_step refuse_due(struct shard_request *r)
{
    reached("shard: key due while disks are full");
    resp_write_errorf(
        r->reply,
        "%s the key or lease is about to expire, which cannot be written down: the disks of "
        "this group's replicas are nearly full",
        status_prefix(STATUS_NO_SPACE));
    return READ_IS_ANSWERED;
}

uint64_t shard_read_seed(struct shard *s)
{
    s->reads->seed += LIMIT_MULTI_COMMANDS;
    return s->reads->seed + s->state.time_ms;
}

enum command_result shard_read_on(struct shard *s,
                                  struct view_local *v,
                                  const struct shard_command *c,
                                  uint64_t wall_ms,
                                  uint64_t fields_ms,
                                  struct buf *reply)
{
    struct keyspace space = shard_keyspace(s, c->head.database);
    view_local_begin(v,
                     &space,
                     shard_expired_ms(s, s->state.time_ms),
                     shard_expired_ms(s, wall_ms));
    struct command_call call = shard_call(s, c, &v->base, reply);
    v->fields_ms = shard_expired_ms(s, fields_ms);
    call.gaps = v == &s->read_view ? &s->reads->gaps : NULL;
    call.now_ms = MAX(wall_ms, s->state.time_ms);
    call.seed = shard_read_seed(s);
    call.recency = s->options.recency;
    s->lookups = (struct command_lookups){0};
    size_t reply_before = reply->size;
    if (loading_shuts_out(&s->state.load) && shard_shuts_out(s, c->command, c->head.pass, reply)) {
        return COMMAND_ERROR;
    }
    enum command_result result = COMMAND_DONE;
    if (c->command->handler != NULL) {
        result = c->command->handler(&call);
    } else if (shard_handlers[c->command->id].run(s, &call) != STATUS_OK) {
        result = COMMAND_NOT_CACHED;
    }
    if (result == COMMAND_NOT_CACHED) {
        reply->size = reply_before;
    }
    return result;
}

static bool is_readable(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct object object;
    (void)is_written;
    view_select(ctx, database);
    return view_get(ctx, key, &object) != STATUS_NOT_CACHED;
}

/*
 * Returns the time by which a read must see fields expired. That is when it arrived, or it would
 * never get a hash that loses a field every millisecond. A gateway hides fields itself (EXP-8).
 */
static uint64_t fields_time(const struct shard *s,
                            const struct shard_request *r,
                            const struct shard_command *c,
                            uint64_t wall_ms)
{
    uint64_t now_ms = MAX(wall_ms, s->state.time_ms);
    if (c->command->id == COMMAND_ID_ROWS || c->command->id == COMMAND_ID_TXNREAD) {
        return 0;
    }
    return replica_is_leader(s->replica) && r->read.clock_ms < now_ms ? r->read.clock_ms : now_ms;
}

/*
 * Runs the read on s->read_view, which explains a NOT_CACHED. If that has execution.must_pause
 * set, all the read's keys are cached, and none is due.
 */
static enum command_result run_on_view(struct shard *s,
                                       const struct shard_command *c,
                                       uint64_t wall_ms,
                                       const struct shard_request *r,
                                       struct buf *reply)
{
    struct view_local *v = &s->read_view;
    v->execution = (struct execution){
        .work_max = shard_work(s, WORK_STEP),
        .node_bytes = memory_lesser(s->env->memory.bytes, r->gateway_bytes),
    };
    v->has_lock = c->command->id == COMMAND_ID_TXNREAD ? NULL : shard_has_lock;
    v->wants_purge =
        c->command->id == COMMAND_ID_VERSIONS && r->read.expiries_met < SHARD_WATCH_PURGES;
    s->reads->gaps.count = 0;
    uint64_t misses = s->store->stats.cache_misses;
    enum command_result result =
        shard_read_on(s, v, c, wall_ms, fields_time(s, r, c, wall_ms), reply);
    /* Looking up keys pauses no command, but it fills the turn, most of all in the engine. */
    misses = s->store->stats.cache_misses - misses;
    s->reads->work += v->execution.work + c->head.arg_count * WORK_MISS + misses * WORK_PAGE;
    if (v->execution.must_pause) {
        ensure(result == COMMAND_NOT_CACHED);
        v->execution.must_pause =
            v->damage == STATUS_OK && shard_each_key(s, c, is_readable, &v->base);
    }
    v->has_lock = shard_has_lock;
    return result;
}

uint64_t shard_operations(const struct shard *s)
{
    return s->state.operations;
}

/* Versions say nothing about whole databases, named locks and ZooKeeper's sessions. */
static bool reads_only_objects(struct shard *s, const struct shard_command *c)
{
    const struct command *command = c->command;
    if (shard_reads_for_txn(command)) {
        return shard_databases(s, c).read == 0; /* It reports a fence through its view. */
    }
    return command->handler != NULL && command->keys.first != 0 && command->keys.database == 0;
}

/* No budget counts the spare room of a reply, and thousands of reads may wait to run again. */
static void take_back(struct buf *reply, size_t before)
{
    reply->size = before;
    if (before == 0) {
        buf_clear(reply, SHORT_REPLY_BYTES);
    }
}

bool shard_refuse_large_read(const struct execution *e, uint64_t bytes, struct buf *reply)
{
    uint64_t bytes_max = memory_reply_bytes_max(e->node_bytes);
    if (budget_keeps(&e->budget, bytes, bytes_max)) {
        return false;
    }
    buf_clear(reply, 0);
    resp_write_errorf(reply,
                      "ERR a reply may have at most %" PRIu64 " bytes " MEMORY_HINT,
                      bytes_max);
    return true;
}

/* Completes a read whose handler has finished. Large values may still have to be copied. */
static enum read_step finish(struct shard *s, struct shard_request *r, size_t reply_before)
{
    size_t size = r->reply->size - reply_before;
    if (size > SHORT_REPLY_BYTES && ((r->is_speculative && size > VIEW_LARGE_BYTES_MIN) ||
                                     (!r->read.coordinates && shard_lacks_reply_memory(s)))) {
        take_back(r->reply, reply_before);
        return READ_IS_FULL;
    }
    if (s->reads->gaps.count == 0) {
        shard_count_read(s, r->reply->size - reply_before);
        return READ_IS_ANSWERED;
    }
    if (shard_copy_read(s, r)) {
        shard_count_lookups(s);
        return READ_WAITS_FOR_WORKER;
    }
    take_back(r->reply, reply_before);
    return READ_IS_FULL;
}

enum read_step shard_try_read(struct shard *s,
                              struct shard_request *r,
                              const struct shard_command *c,
                              uint64_t wall_ms)
{
    const struct view_local *v = &s->read_view;
    size_t reply_before = r->reply->size;
    ensure_slow(!shard_read_is_busy(r));
    if (c->command->id == COMMAND_ID_SEARCH) {
        return shard_search(s, r, c, wall_ms);
    }
    if (c->command->id == COMMAND_ID_SCAN && shard_scan_by_index(s, r, c, wall_ms)) {
        return READ_WAITS_FOR_WORKER;
    }
    if (r->show_riders != NULL && shard_fetch_early(s, r)) {
        reached("shard: a read waits for the rows of its riders");
        return READ_WAITS_FOR_WORKER;
    }
    if (run_on_view(s, c, wall_ms, r, r->reply) != COMMAND_NOT_CACHED) {
        r->changed_at = reads_only_objects(s, c) ? v->changed_at : VERSION_UNKNOWN;
        if (r->reply->size > MIB && c->command->handler != NULL &&
            shard_refuse_large_read(&v->execution, r->reply->size, r->reply)) {
            s->reads->gaps.count = reply_before = 0;
        }
        enum read_step step = finish(s, r, reply_before);
        r->read.ran_ms = step == READ_IS_ANSWERED ? wall_ms : 0;
        return step;
    }
    take_back(r->reply, reply_before);
    if (v->is_due || v->is_locked) {
        r->read.expiries_met++;
        return READ_NEEDS_LEADER;
    }
    if (v->execution.must_pause) {
        return !r->is_speculative && shard_start_reader(s, r) ? READ_WAITS_FOR_WORKER
                                                              : READ_IS_FULL;
    }
    if (v->damage != STATUS_OK) {
        shard_halt_damaged(s, v->damage);
    } else {
        shard_fetch_read(s, r, v);
    }
    return READ_WAITS_FOR_WORKER;
}

/* The log decides about the due key that the read has met (ORD-5). */
static enum read_step wait_for_expiry(struct shard *s, struct shard_request *r)
{
    const struct view_local *v = &s->read_view;
    if (shard_is_out_of_space(s)) {
        return refuse_due(r);
    }
    reached("shard: reader proposes an expiry");
    struct bytes key = buf_bytes(&v->due_key);
    r->read.proposal = v->are_fields_due ? shard_expire_fields(s, v->space.database, key)
                                         : shard_expire_key(s, v->space.database, key);
    drain_await_expiry(s, v->space.database, key, r->read.proposal);
    return READ_WAITS_FOR_EXPIRY;
}

/* A keepalive waits for the END of its lease, and a look for its grant, as a read for an expiry. */
bool shard_read_locks(struct shard *s,
                      struct shard_request *r,
                      const struct shard_command *c,
                      bool is_behind)
{
    size_t reply_before = r->reply->size;
    if (shard_shuts_out_lock_read(s, c, r->reply)) {
        return true;
    }
    r->read.proposal = shard_locks_read(s, &c->head, is_behind, r->reply);
    s->reads->reply_bytes += r->reply->size - reply_before;
    if (r->read.proposal != 0 && shard_is_out_of_space(s)) {
        return refuse_due(r) == READ_IS_ANSWERED;
    }
    return r->read.proposal == 0;
}

/* Locks and values are checked at the same instant, at or after the read index (READ-4). */
static enum read_step run_read(struct shard *s, struct shard_request *r)
{
    struct shard_command c;
    shard_decode(s, r->bytes, &c);
    if (lock_queue_read(s, r, &c, false)) {
        return READ_IS_QUEUED;
    }
    if (c.command->id == COMMAND_ID_LOCKREAD) {
        return shard_read_locks(s, r, &c, false) ? READ_IS_ANSWERED : READ_WAITS_FOR_EXPIRY;
    }
    enum read_step step = shard_try_read(s, r, &c, env_time_ms(s->env));
    const struct view_local *v = &s->read_view;
    if (step == READ_IS_FULL && !r->is_speculative &&
        (v->execution.must_pause || s->turn->copied_bytes > 0)) {
        shard_await_admission(s, r, v->execution.must_pause);
        return READ_WAITS_FOR_WORKER;
    }
    if (step != READ_NEEDS_LEADER) {
        return step;
    }
    bool is_busy =
        v->is_locked ||
        (v->are_fields_due && shard_expiry_must_wait(s, v->space.database, buf_bytes(&v->due_key)));
    if (is_busy && lock_queue_read(s, r, &c, true)) {
        return READ_IS_QUEUED;
    }
    return wait_for_expiry(s, r);
}

/* Reads of keys may use up every turn, so those of locks and znodes have a reserve. */
static enum read_step run_on_reserve(struct shard *s, struct shard_request *r)
{
    struct reads *all = s->reads;
    if (!r->read.coordinates || all->spare_work > SPARE_WORK) {
        return READ_IS_FULL;
    }
    uint64_t before = all->work + all->reply_bytes;
    enum read_step step = run_read(s, r);
    all->spare_work += all->work + all->reply_bytes - before;
    return step;
}

/* Advances a read that has reached its read index and is not behind another read in a line. */
static enum read_step answer_read(struct shard *s, struct shard_request *r)
{
    if (r->read.is_copied) {
        return READ_IS_ANSWERED;
    }
    if (r->read.is_turned_away) {
        return READ_IS_FULL;
    }
    if (r->read.fetch != NULL && lock_queue_has_order_token(s, r->order_token)) {
        /*
         * run_read must put this read in the lock queue after those with its token. From a line it
         * would overtake them.
         */
        shard_forget_fetch(r);
    }
    if (shard_read_is_busy(r)) {
        return READ_WAITS_FOR_WORKER;
    }
    if (r->read.coordinates && s->runahead != NULL) {
        return READ_IS_FULL; /* It comes again at the head of a run (AHEAD-4). */
    }
    /* Without space it runs again, and is refused if it cannot do without that proposal. */
    if (r->read.proposal > s->proposals.applied && !shard_is_out_of_space(s)) {
        return READ_WAITS_FOR_EXPIRY;
    }
    return shard_is_turn_full(s) ? run_on_reserve(s, r) : run_read(s, r);
}

/*
 * Runs answer_read on a read that is in no list, and calls done() if it has finished. r may be
 * freed unless the result is one of READ_WAITS_FOR_*.
 */
static enum read_step take_read(struct shard *s, struct shard_request *r)
{
    enum read_step step = answer_read(s, r);
    if (step == READ_IS_ANSWERED) {
        shard_count_load(s, r, false, 1);
    }
    if (step == READ_IS_ANSWERED || step == READ_IS_FULL) {
        r->done(r, step == READ_IS_FULL ? SHARD_FULL : SHARD_DONE);
    }
    return step;
}

/* ---- riders ---------------------------------------------------------------------------------- */

bool shard_takes_riders(const struct shard *s)
{
    return replica_is_leader(s->replica) || shard_can_follow(s);
}

/* Works like shard_decode. */
static void take_rider(struct shard *s, const struct shard_rider *rider, struct shard_command *out)
{
    if (rider->arg_count > s->args.capacity) {
        s->args.capacity = rider->arg_count;
        s->args.list = mem_realloc(s->args.list, s->args.capacity * sizeof s->args.list[0]);
    }
    s->args.list[0] = bytes_of_text(rider->command->name);
    for (size_t i = 1; i < rider->arg_count; i++) {
        s->args.list[i] = rider->args[i];
    }
    *out = (struct shard_command){
        .command = rider->command,
        .head.arg_count = (uint32_t)rider->arg_count - 1,
        .head.resp = rider->resp,
        .head.database = rider->database,
        .head.pass = rider->pass,
    };
}

static bool run_rider(struct shard *s,
                      const struct shard_request *with,
                      const struct shard_rider *rider)
{
    struct shard_command c;
    struct buf *reply = rider->reply;
    ensure_slow(reply->size == 0 && (rider->command->flags & COMMAND_READ) != 0);
    take_rider(s, rider, &c);
    if (shard_is_turn_full(s) || shard_lacks_reply_memory(s) || c.command->level > s->state.level ||
        !lock_queue_permits(s, &c)) {
        return false;
    }
    if (run_on_view(s, &c, with->read.ran_ms, with, reply) == COMMAND_NOT_CACHED ||
        s->reads->gaps.count > 0 || command_asks_for_gateway(c.command, buf_bytes(reply))) {
        buf_clear(reply, 0);
        return false;
    }
    reached("shard: a rider is answered");
    shard_count_read(s, reply->size);
    s->load.reads++;
    s->load.bytes += entry_command_size(rider->args + 1, c.head.arg_count) + reply->size;
    return true;
}

uint32_t shard_run_riders(struct shard *s,
                          const struct shard_request *with,
                          const struct shard_rider *riders,
                          uint32_t count)
{
    uint32_t answered = 0;
    if (with->read.ran_ms == 0) {
        return 0;
    }
    bool leads = replica_is_leader(s->replica);
    ensure(with->read.index <= replica_applied(s->replica));
    while (answered < count && run_rider(s, with, &riders[answered])) {
        answered++;
    }
    if (answered < count) {
        reached("shard: a rider is left behind");
    }
    if (with->freshness.is_fresh) {
        s->stats->reads_stale += answered;
        return answered;
    }
    s->stats->reads_followed += leads ? 0 : answered;
    s->stats->reads_waited += leads && with->read.round > 0 ? answered : 0;
    return answered;
}

/* ---- lines ----------------------------------------------------------------------------------- */

static struct list *bucket_of(struct shard *s, uint64_t order_token)
{
    return &s->reads->buckets[order_token % SHARD_READ_BUCKETS];
}

/* Returns the line of this order token, or NULL. */
static struct read_line *find_line(struct shard *s, uint64_t order_token)
{
    if (s->reads->line_count == 0 || order_token == 0) {
        return NULL;
    }
    list_each(link, bucket_of(s, order_token)) {
        struct read_line *line = container_of(link, struct read_line, bucket);
        if (line->order_token == order_token) {
            return line;
        }
    }
    return NULL;
}

static void stand_behind(struct read_line *line, struct shard_request *r)
{
    r->read.line = line;
    list_append(&line->reads, &r->link);
}

static void line_start(struct shard *s, struct shard_request *r, enum read_step wait)
{
    struct read_line *line = mem_alloc_zero(sizeof *line);
    line->order_token = r->order_token;
    list_init(&line->reads);
    list_init(&line->bucket);
    if (r->order_token != 0) {
        list_append(bucket_of(s, r->order_token), &line->bucket);
    }
    list_append(&s->reads->lines[wait], &line->link);
    s->reads->line_count++;
    stand_behind(line, r);
}

static void line_end(struct shard *s, struct read_line *line)
{
    ensure(list_is_empty(&line->reads));
    list_remove(&line->link);
    list_remove(&line->bucket);
    s->reads->line_count--;
    mem_free(line);
}

/*
 * Runs the line's reads in order until one has to wait. Large replies are counted per line: each
 * completes in a turn of its own, so the per-turn budget would not bound them for a client that
 * does not read.
 */
static void run_line(struct shard *s, struct read_line *line)
{
    bool is_full = false;
    while (!list_is_empty(&line->reads)) {
        struct shard_request *r = request_of(line->reads.next);
        list_remove(&r->link);
        r->read.line = NULL;
        if (is_full || (line->copied_bytes > SHARD_TURN_REPLY_BYTES && !r->read.is_copied)) {
            reached("shard: enough large replies for one connection");
            shard_forget_fetch(r);
            r->done(r, SHARD_FULL);
            continue;
        }
        line->copied_bytes += r->read.is_copied ? r->reply->size : 0;
        enum read_step step = take_read(s, r);
        is_full = step == READ_IS_FULL;
        if (step < READ_WAITS_COUNT) {
            r->read.line = line;
            list_insert_before(line->reads.next, &r->link);
            list_remove(&line->link);
            list_append(&s->reads->lines[step], &line->link);
            return;
        }
    }
    line_end(s, line);
}

void shard_resume_read(struct shard *s, struct shard_request *r)
{
    if (r->read.line != NULL && r->read.line->reads.next == &r->link) {
        run_line(s, r->read.line);
    } else if (r->read.is_blocked) {
        shard_follow_resume(s, r);
    }
}

/* Proposal numbers only grow, so the line that waits for the oldest proposal comes first. */
static void run_expired(struct shard *s)
{
    struct list *lines = &s->reads->lines[READ_WAITS_FOR_EXPIRY];
    while (!list_is_empty(lines)) {
        struct read_line *line = line_of(lines->next);
        if (request_of(line->reads.next)->read.proposal > s->proposals.applied &&
            !shard_is_out_of_space(s)) {
            return;
        }
        run_line(s, line);
    }
}

/* ---- all reads ------------------------------------------------------------------------------- */

/* Returns true once the read round is confirmed and the read index applied (READ-1, READ-2). */
static bool is_at_read_point(const struct shard *s, const struct shard_request *r)
{
    return r->read.round <= replica_confirmed(s->replica) &&
           r->read.index <= replica_applied(s->replica);
}

void shard_run_reads(struct shard *s)
{
    unsigned prefetched = 0;
    run_expired(s);
    while (!list_is_empty(&s->reads->queue) &&
           is_at_read_point(s, request_of(s->reads->queue.next)) && !s->env->is_halted) {
        if (prefetched == 0) {
            prefetched = shard_prefetch_reads(s, &s->reads->queue, replica_confirmed(s->replica));
        }
        prefetched--;
        struct shard_request *r = request_of(s->reads->queue.next);
        list_remove(&r->link);
        struct read_line *line = find_line(s, r->order_token);
        if (line != NULL) {
            stand_behind(line, r);
            (void)shard_fetch_early(s, r);
            continue;
        }
        enum read_step step = take_read(s, r);
        if (step < READ_WAITS_COUNT) {
            line_start(s, r, step);
        }
    }
}

void shard_lower_read_indexes(struct shard *s)
{
    uint64_t index = replica_read_index(s->replica);
    list_each(link, &s->reads->queue) {
        request_of(link)->read.index = MIN(request_of(link)->read.index, index);
    }
    shard_run_reads(s);
}

/* Returns true if the runahead has taken a read that would be the last in the queue. */
static bool goes_ahead(struct shard *s, struct shard_request *r)
{
    const struct list *queue = &s->reads->queue;
    uint64_t token = r->order_token;
    bool follows =
        token != 0 && !list_is_empty(queue) && request_of(queue->prev)->order_token == token;
    return runahead_take_read(s,
                              r,
                              !follows && find_line(s, token) == NULL &&
                                  !lock_queue_has_order_token(s, token));
}

void shard_offer_reads(struct shard *s)
{
    struct list waiting;
    list_each_safe(link, &s->reads->lines[READ_WAITS_FOR_EXPIRY]) {
        if (request_of(line_of(link)->reads.next)->read.coordinates) {
            run_line(s, line_of(link));
        }
    }
    list_take_all(&waiting, &s->reads->queue);
    list_drain(link, &waiting) {
        if (!goes_ahead(s, request_of(link))) {
            list_append(&s->reads->queue, link);
        }
    }
}

void shard_return_reads(struct shard *s, struct list *reads)
{
    struct list *at = s->reads->queue.next;
    uint64_t index_max = replica_read_index(s->replica);
    list_drain(link, reads) {
        struct shard_read *read = &request_of(link)->read;
        read->index = MIN(read->index, index_max);
        while (at != &s->reads->queue && request_of(at)->read.index <= read->index) {
            at = at->next;
        }
        list_insert_before(at, link);
    }
}

void shard_submit_read(struct shard *s, struct shard_request *r, const struct shard_command *c)
{
    r->changed_at = VERSION_UNKNOWN;
    r->read.coordinates = role_of(c->command) == ROLE_COORDINATION;
    if (r->freshness.is_fresh) {
        shard_follow_stale(s, r);
        return;
    }
    if (c->command->id == COMMAND_ID_LOCKREAD && shard_locks_have_witness(s, &c->head)) {
        reached("shard: a look needs no read round");
        r->read.index = replica_read_index(s->replica);
        r->read.round = 0;
    } else if (!replica_read_begin(s->replica, &r->read.index, &r->read.round)) {
        if (!shard_follow(s, r)) {
            r->done(r, SHARD_REFUSED);
        }
        return;
    }
    r->read.clock_ms = shard_now_ms(s);
    r->read.locking = s->proposals.locking;
    s->coordinates |= r->read.coordinates;
    if (s->runahead != NULL && goes_ahead(s, r)) {
        return;
    }
    bool is_next = list_is_empty(&s->reads->queue) && is_at_read_point(s, r);
    struct read_line *line = is_next ? find_line(s, r->order_token) : NULL;
    if (is_next && line == NULL) {
        enum read_step step = take_read(s, r);
        if (step < READ_WAITS_COUNT) {
            s->stats->reads_waited++;
            line_start(s, r, step);
        }
        return;
    }
    s->stats->reads_waited++;
    if (line != NULL) {
        stand_behind(line, r);
    } else {
        list_append(&s->reads->queue, &r->link);
    }
    (void)shard_fetch_early(s, r);
}

void shard_requeue_reads(struct shard *s, struct list *reads)
{
    list_move_all(reads, &s->reads->queue);
    list_move_all(&s->reads->queue, reads);
}

void shard_end_turn(struct shard *s)
{
    s->reads->reply_bytes = 0;
    s->reads->work = 0;
    s->reads->spare_work = 0;
    shard_turn_flush(s);
    if (s->options.turn == NULL) {
        shard_turn_end(s->turn);
    }
    run_expired(s); /* If space has run out, reads would wait for an expiry in vain. */
}

void shard_refuse_each(struct list *reads)
{
    struct list refused;
    list_take_all(&refused, reads);
    list_drain(link, &refused) {
        struct shard_request *r = request_of(link);
        shard_forget_fetch(r);
        shard_forget_copy(r);
        shard_forget_reader(r);
        shard_forget_waiter(r);
        shard_forget_search(r);
        r->done(r, SHARD_REFUSED);
    }
}

void shard_refuse_reads(struct shard *s)
{
    for (unsigned i = 0; i < READ_WAITS_COUNT; i++) {
        while (!list_is_empty(&s->reads->lines[i])) {
            struct read_line *line = line_of(s->reads->lines[i].next);
            shard_refuse_each(&line->reads);
            line_end(s, line);
        }
    }
    ensure(s->reads->line_count == 0);
    shard_refuse_each(&s->reads->queue);
    runahead_refuse_reads(s);
}

void shard_reads_deinit(struct shard *s)
{
    shard_copy_deinit(s);
    shard_admission_deinit(s);
    view_local_deinit(&s->read_view);
    for (unsigned i = 0; i < READ_WAITS_COUNT; i++) {
        while (!list_is_empty(&s->reads->lines[i])) {
            struct read_line *line = line_of(s->reads->lines[i].next);
            list_init(&line->reads);
            line_end(s, line);
        }
    }
}

bool shard_reads_are_idle(const struct shard *s)
{
    return list_is_empty(&s->reads->copies.running);
}

void shard_reads_check(const struct shard *s)
{
    uint32_t count = 0;
    for (unsigned i = 0; i < READ_WAITS_COUNT; i++) {
        list_each(link, &s->reads->lines[i]) {
            const struct read_line *line = line_of(link);
            const struct shard_read *first = &request_of(line->reads.next)->read;
            ensure(!list_is_empty(&line->reads) && first->line == line);
            int workers = (first->fetch != NULL) + (first->copy != NULL) + (first->reader != NULL) +
                          (first->waiter != NULL) + (first->search != NULL);
            ensure(workers == (i == READ_WAITS_FOR_WORKER ? 1 : 0));
            count++;
        }
    }
    ensure(count == s->reads->line_count);
}
