/*
 * This file takes a SCRIPTRUN through the leader. At the end of a turn, all jobs whose keys are
 * free run as one batch, and their outcomes join the next entry as one SCRIPTED.
 *
 *   arrived ─► waiting ─┬─► in the batch ─┬─► logged ───► answered (once it has applied)
 *                 ▲     └─► alone ────────┼─────────────► answered (after its read round)
 *                 └───────────────────────┴─ a key is not free, it must pause, or a compare fails
 */
#include "base/level.h"
#include "base/mem.h"
#include "shard/script/parts.h"
#include "shard/standby/standby.h"

/* At most this many scripts of a group run alone at a time. */
#define ALONE_MAX 64u
/* No script starts while the replies that wait for the log or a read round are larger than this. */
#define REPLY_BYTES_MAX SHARD_COPY_BYTES
/* Joined requests wait for this fraction of the request timeout, which is checked so often. */
#define PATIENCE_DIVISOR 8u
#define PATIENCE_TICK_MS 50u
/* That timeout is at least so many round trips. */
#define TIMEOUT_TRIPS 25u

static struct script_job *job_of(struct list *link)
{
    return container_of(link, struct script_job, link);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void script_queue_wake(struct shard *s)
{
    s->script_queue->has_changed = true;
}

/* Looks at the waiting jobs in the next turn, because no event may announce that they can run. */
static void look_again(struct shard *s)
{
    struct script_queue *q = s->script_queue;
    if (!shard_timer_runs(&q->timer)) {
        shard_timer_start(s, &q->timer, script_queue_wake, SHARD_RESUME_MS);
    }
}

void script_queue_init(struct shard *s)
{
    struct script_queue *q = s->script_queue;
    list_init(&q->arrived);
    list_init(&q->failed);
    list_init(&q->waiting);
    list_init(&q->alone);
    list_init(&q->logged);
    list_init(&q->answered);
    list_init(&q->unindexed);
    buf_init(&q->name, 1 + LIMIT_KEY_BYTES);
}

static struct bytes name_of(const struct request_id *id)
{
    return bytes_of(id, sizeof *id);
}

static struct script_job *find_indexed(const struct script_queue *q, const struct request_id *id)
{
    struct omap_item item;
    void *job = NULL;
    if (omap_get(&q->by_id, name_of(id), &item)) {
        memcpy(&job, item.value->data, sizeof job);
    }
    return job;
}

/* Only a repeated request looks for its job, so most jobs end without having been indexed. */
static struct script_job *find_job(struct script_queue *q, const struct request_id *id)
{
    list_drain(link, &q->unindexed) {
        const struct script_job *job = container_of(link, struct script_job, unindexed_link);
        const void *address = job;
        omap_put_later(&q->by_id, name_of(&job->id), blob_copy(bytes_of(&address, sizeof address)));
    }
    return find_indexed(q, id);
}

static void forget_id(struct script_job *job)
{
    struct script_queue *q = job->shard->script_queue;
    list_remove(&job->unindexed_link);
    if (find_indexed(q, &job->id) == job) {
        omap_remove(&q->by_id, name_of(&job->id));
    }
}

static void job_destroy(struct script_job *job)
{
    script_solo_cancel(job);
    forget_id(job);
    list_remove(&job->link);
    script_preview_destroy(job->shard, job->preview);
    buf_deinit(&job->keys);
    buf_deinit(&job->reply);
    mem_free(job);
}

static void finish(struct script_job *job, enum shard_verdict verdict)
{
    struct shard_request *r = job->request;
    shard_forget_fetch(r);
    job_destroy(job);
    r->done(r, verdict);
}

static void finish_all(struct list *jobs, enum shard_verdict verdict)
{
    list_drain(link, jobs) {
        finish(job_of(link), verdict);
    }
}

void script_queue_refuse_unanswered(struct shard *s)
{
    struct script_queue *q = s->script_queue;
    list_each(link, &q->logged) {
        q->reply_bytes -= job_of(link)->reply.size;
    }
    finish_all(&q->logged, SHARD_LOST);
    finish_all(&q->alone, SHARD_REFUSED);
    finish_all(&q->failed, SHARD_REFUSED);
    finish_all(&q->waiting, SHARD_REFUSED);
    finish_all(&q->arrived, SHARD_REFUSED);
    omap_deinit(&q->held);
    q->alone_count = 0;
}

void script_queue_refuse(struct shard *s)
{
    struct script_queue *q = s->script_queue;
    finish_all(&q->answered, SHARD_LOST);
    script_queue_refuse_unanswered(s);
    q->reply_bytes = 0;
}

void script_queue_deinit(struct shard *s)
{
    struct script_queue *q = s->script_queue;
    struct list *lists[] =
        {&q->arrived, &q->failed, &q->waiting, &q->alone, &q->logged, &q->answered};
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        list_drain(link, lists[i]) {
            job_destroy(job_of(link));
        }
    }
    if (q->batch != NULL) {
        script_batch_deinit(q->batch);
    }
    mem_free(q->batch);
    mem_free(q->flights);
    omap_deinit(&q->by_id);
    omap_deinit(&q->held);
    buf_deinit(&q->name);
}

static void write_remembered(struct buf *reply, struct bytes remembered)
{
    buf_append_bytes(reply, remembered);
    if (remembered.size == 0) {
        shard_write_lost(reply, command_by_id(COMMAND_ID_SCRIPTRUN), "has no reply any more");
    }
}

/* ---- arrival --------------------------------------------------------------------------------- */

static bool declare_key(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    (void)is_written;
    script_job_add_key(ctx, database, key);
    return true;
}

static void declare_keys(struct shard *s, struct script_job *job)
{
    struct txn_work watches = {.compares = job->work.compares};
    (void)shard_each_work_key(s, &watches, declare_key, job);
    job->is_reading = true;
    for (struct body b = body_of_scripts(&job->work); body_next(s, &b);) {
        job->is_reading = job->is_reading && (b.c.command->flags & COMMAND_WRITE) == 0;
        (void)shard_each_argument(&b.c, s->body_args.list, declare_key, job);
        script_functions_declare(job, &b.c);
    }
}

static struct script_job *job_create(struct shard *s, const struct request_id *id)
{
    struct script_queue *q = s->script_queue;
    struct script_job *job = mem_alloc_zero(sizeof *job);
    uint64_t timeout_ms =
        env_patience_ms(s->env, 2 * (uint64_t)s->options.scripts->time_limit_ms, TIMEOUT_TRIPS);
    list_append(&q->unindexed, &job->unindexed_link);
    job->shard = s;
    job->id = *id;
    job->index = replica_read_index(s->replica);
    job->committed = replica_commit_index(s->replica);
    job->ticket = ++s->script_ticket;
    job->deadline_us = env_now_us(s->env) + timeout_ms * 1000;
    job->patience_us = job->deadline_us - (timeout_ms - timeout_ms / PATIENCE_DIVISOR) * 1000;
    job->commands_max = UINT32_MAX;
    buf_init(&job->keys, BUF_UNBOUNDED);
    buf_init(&job->reply, BUF_UNBOUNDED);
    list_append(&q->arrived, &job->link);
    script_keys_follow_writes(s);
    return job;
}

/*
 * A gateway repeats a request that takes long, and then ignores the answer to the earlier copy. So
 * the new copy takes over its job, which may have run for a second already.
 */
void script_queue_submit(struct shard *s, struct shard_request *r, const struct entry_command *c)
{
    struct script_request request;
    enum status status = script_request_open(s->args.list[1], &request);
    ensure(status == STATUS_OK); /* shard_validate has validated it. */
    struct script_job *job = request.is_repeated ? find_job(s->script_queue, &c->request) : NULL;
    struct bytes remembered;
    if (job == NULL && client_sessions_find(s->state.client_sessions, &c->request, &remembered)) {
        write_remembered(r->reply, remembered);
        r->done(r, SHARD_DONE);
        return;
    }
    if (job == NULL) {
        job = job_create(s, &c->request);
    }
    struct shard_request *earlier = job->request;
    job->request = r;
    job->watermark = c->watermark;
    job->pass = c->pass;
    job->work = request.work;
    job->is_repeated = request.is_repeated;
    job->is_joined = request.is_joined;
    job->ends = request.ends;
    job->witness = request.witness;
    if (earlier == NULL) {
        declare_keys(s, job);
        shard_fetch_script(s, r, buf_bytes(&job->keys));
    } else {
        reached("shard: a script is asked for again");
        shard_forget_fetch(earlier);
        s->script_queue->has_changed = true;
        earlier->done(earlier, SHARD_LOST);
    }
}

/* ---- after a run ----------------------------------------------------------------------------- */

static void make_wait(struct shard *s, struct script_job *job)
{
    struct list *at = &s->script_queue->waiting;
    while (at->prev != &s->script_queue->waiting && job_of(at->prev)->ticket > job->ticket) {
        at = at->prev;
    }
    list_insert_before(at, &job->link);
    if (job->request->read.fetch == NULL && job->refresh == 0) {
        script_keys_hold(s, job); /* A row on disk must delay only the job that needs it. */
    }
    if (job->refresh != 0) {
        look_again(s);
    }
    if (job->is_joined && !shard_timer_runs(&s->script_queue->patience)) {
        shard_timer_start(s, &s->script_queue->patience, script_queue_wake, PATIENCE_TICK_MS);
    }
}

/*
 * A node may speak only for its own replica (ROUTER-9). A job that has run alone takes a read round
 * anyway, whose end delivers its reply.
 */
static bool has_witness(const struct shard *s, const struct script_job *job)
{
    return !job->needs_task && replica_node(job->witness.replica) == job->id.node &&
           replica_is_confirmed_by(s->replica, job->witness.replica, job->witness.term);
}

/* Most scripts write, so the read round is asked for only when one has not. */
static void answer_as_read(struct shard *s, struct script_job *job)
{
    uint64_t index = 0;
    forget_id(job);
    if (has_witness(s, job)) {
        reached("shard: a script needs no read round");
    } else if (!replica_read_begin(s->replica, &index, &job->round)) {
        finish(job, SHARD_REFUSED);
        return;
    }
    s->script_queue->reply_bytes += job->reply.size;
    list_append(&s->script_queue->answered, &job->link);
}

static void follow_verdict(struct script_batch *b,
                           struct script_job *job,
                           enum script_verdict verdict)
{
    struct shard *s = b->shard;
    struct script_queue *q = s->script_queue;
    if (b->view.damage != STATUS_OK) {
        shard_halt_damaged(s, b->view.damage);
    }
    switch (verdict) {
    case SCRIPT_IS_READ:
        answer_as_read(s, job);
        return;
    case SCRIPT_IS_LOGGED:
        job->proposal = 0;
        q->reply_bytes += job->reply.size;
        list_append(&q->logged, &job->link);
        return;
    case SCRIPT_MUST_WAIT:
    case SCRIPT_MUST_PAUSE:
        job->needs_task = job->needs_task || verdict == SCRIPT_MUST_PAUSE;
        buf_clear(&job->reply, 0);
        shard_fetch_script(s, job->request, buf_bytes(&job->keys));
        make_wait(s, job);
        look_again(s);
        return;
    case SCRIPT_HAS_NO_SPACE:
        finish(job, shard_no_space_verdict(s, NULL));
        return;
    }
    unreachable("every verdict is followed");
}

/*
 * Adds the batch's outcomes to the next entry. Their jobs are the last logged ones. Returns the
 * first of them, or NULL.
 */
static struct script_job *gather(struct script_batch *b)
{
    struct shard *s = b->shard;
    struct list *logged = &s->script_queue->logged;
    struct bytes outcomes = buf_bytes(&b->outcomes);
    struct script_job *first = NULL;
    if (outcomes.size == 0) {
        return NULL;
    }
    uint64_t proposal = shard_gather_outcomes(s, outcomes, b->write_set.written_bytes);
    script_batch_note_writes(b, proposal);
    for (struct list *l = logged->prev; l != logged && job_of(l)->proposal == 0; l = l->prev) {
        first = job_of(l);
        first->proposal = proposal;
    }
    return first;
}

void script_queue_ran(struct script_batch *b, struct script_job *job, enum script_verdict verdict)
{
    struct script_queue *q = b->shard->script_queue;
    list_remove(&job->link);
    ensure(q->alone_count > 0);
    q->alone_count--;
    follow_verdict(b, job, verdict);
    (void)gather(b);
    q->has_changed = true;
}

/* Finds the job that waits for this outcome of the entry being applied, if there is one. */
static struct script_job *find_logged(struct shard *s, const struct request_id *id)
{
    struct script_queue *q = s->script_queue;
    if (list_is_empty(&q->logged) || list_is_empty(&s->proposals.proposed)) {
        return NULL;
    }
    struct script_job *job = job_of(q->logged.next);
    if (job->proposal != container_of(s->proposals.proposed.next, struct proposal, link)->number) {
        return NULL;
    }
    ensure(is_same_request(&job->id, id)); /* The entry must be the one we proposed. */
    return job;
}

static struct script_job *take_logged(struct shard *s, const struct request_id *id)
{
    struct script_job *job = find_logged(s, id);
    if (job != NULL) {
        ensure(job->preview == NULL);
        list_remove(&job->link);
    }
    return job;
}

struct script_preview *script_queue_take_preview(struct shard *s, const struct request_id *id)
{
    struct script_job *job = find_logged(s, id);
    if (job == NULL) {
        return NULL;
    }
    struct script_preview *preview = job->preview;
    job->preview = NULL;
    return preview;
}

void script_queue_renumber(struct shard *s, const struct request_id *id, uint64_t commit_number)
{
    struct script_job *job = find_logged(s, id);
    if (job != NULL) {
        txn_answer_renumber(job->reply.data, job->reply.size, commit_number);
    }
}

void script_queue_answer(struct shard *s, const struct request_id *id, const struct bytes *reply)
{
    struct script_queue *q = s->script_queue;
    struct script_job *job = take_logged(s, id);
    if (job == NULL) {
        return;
    }
    if (reply != NULL) {
        q->reply_bytes -= job->reply.size;
        buf_clear(&job->reply, 0);
        write_remembered(&job->reply, *reply);
        q->reply_bytes += job->reply.size;
    }
    forget_id(job);
    list_append(&q->answered, &job->link);
}

void script_queue_run_again(struct shard *s, const struct request_id *id)
{
    struct script_job *job = take_logged(s, id);
    if (job != NULL) {
        s->script_queue->reply_bytes -= job->reply.size;
        buf_clear(&job->reply, 0);
        list_append(&s->script_queue->failed, &job->link);
        script_keys_hold(s, job);
        s->script_queue->has_changed = true;
    }
}

void script_queue_deliver(struct shard *s)
{
    struct script_queue *q = s->script_queue;
    struct list *next = NULL;
    for (struct list *link = q->answered.next; link != &q->answered; link = next) {
        struct script_job *job = job_of(link);
        next = link->next;
        if (job->round <= replica_confirmed(s->replica)) {
            q->reply_bytes -= job->reply.size;
            s->stats->keyspace_hits += job->lookups.hits;
            s->stats->keyspace_misses += job->lookups.misses;
            buf_take(job->request->reply, &job->reply);
            shard_count_load(s, job->request, job->proposal != 0, job->work.command_count);
            finish(job, SHARD_DONE);
        }
    }
}

/* ---- running --------------------------------------------------------------------------------- */

static bool awaits_room(struct shard *s, const struct script_job *job)
{
    return job->awaited_bytes > 0 && admission_is_limited(s, job->pass) &&
           admission_holds_script(s, job->ticket, job->awaited_bytes);
}

/*
 * Waiting for what only a follower knows to be committed would cost a round trip. So a short job
 * runs at once if the log can check it instead (EARLY-6).
 */
static bool has_its_state(const struct shard *s, const struct script_job *job)
{
    return !script_job_may_miss_writes(job) ||
           (job->committed <= replica_applied(s->replica) && replica_is_settled(s->replica) &&
            !job->needs_task && shard_space(s) == SHARD_SPACE_ENOUGH &&
            !loading_shuts_out(&s->state.load));
}

/* Commands must be applied at the level at which they have run. */
static bool is_ready(struct shard *s, const struct script_job *job)
{
    return s->state.level >= LEVEL_SCRIPTS && s->raise.proposal <= s->proposals.applied &&
           !standby_holds(s) && has_its_state(s, job) && job->request->read.fetch == NULL &&
           !awaits_room(s, job) && script_keys_are_free(s, job);
}

/* Each group runs at least one script in a turn, so that none starves. */
static bool is_full(const struct script_batch *b)
{
    return (b->work > 0 && scripts_are_spent(b->shard->options.scripts)) ||
           b->work > shard_work(b->shard, SHARD_TURN_WORK) ||
           b->outcomes.size > LIMIT_ENTRY_BYTES || b->write_set.has_lost_interims ||
           b->write_set.written_bytes > LIMIT_ENTRY_ROWS_BYTES ||
           b->shard->script_queue->reply_bytes > REPLY_BYTES_MAX;
}

static void run_in_batch(struct script_batch *b, struct script_job *job)
{
    struct execution *e = &b->view.execution;
    e->work = 0;
    e->work_max = shard_work(b->shard, WORK_STEP);
    enum script_verdict verdict = script_run(b, job, &job->work);
    b->work += e->work;
    follow_verdict(b, job, verdict);
}

/*
 * One key that stays locked must not fail the requests that do not use it (JOIN-4). A function that
 * lacks its libraries goes back too, because only its gateway can time out with a certain outcome.
 */
static void stop_waiting(struct script_job *job)
{
    reached("shard: joined requests have waited too long");
    job->commands_max = 0;
    job->refresh = 0;
    job->awaited_bytes = 0;
    job->needs_task = false;
    buf_clear(&job->keys, 0);
}

/* Runs those of the jobs that can, in order. Returns true if one that needs a task has to wait. */
static bool run_batch(struct script_batch *b, struct list *jobs)
{
    struct shard *s = b->shard;
    uint64_t now_us = env_now_us(s->env);
    bool has_solo = false;
    script_batch_begin(b);
    list_drain(link, jobs) {
        struct script_job *job = job_of(link);
        if ((job->is_joined || job->refresh != 0) && now_us > job->patience_us) {
            stop_waiting(job);
        }
        if (now_us > job->deadline_us) {
            reached("shard: a script has waited too long");
            finish(job, SHARD_REFUSED);
        } else if (script_functions_are_awaited(job) || job->needs_task || !is_ready(s, job)) {
            has_solo = has_solo || job->needs_task;
            make_wait(s, job);
        } else if (is_full(b)) {
            make_wait(s, job);
            look_again(s);
        } else {
            run_in_batch(b, job);
        }
    }
    struct script_job *first = gather(b);
    if (first != NULL) {
        first->preview = script_preview_create(b);
    }
    script_batch_clear(b);
    return has_solo;
}

static void start_solos(struct shard *s)
{
    struct script_queue *q = s->script_queue;
    struct list ready;
    struct list *link = NULL;
    struct list *next = NULL;
    if (q->reply_bytes > REPLY_BYTES_MAX) {
        look_again(s);
        return;
    }
    list_init(&ready);
    for (link = q->waiting.next; link != &q->waiting && q->alone_count < ALONE_MAX; link = next) {
        next = link->next;
        if (job_of(link)->needs_task && is_ready(s, job_of(link))) {
            list_remove(link);
            list_append(&ready, link);
            q->alone_count++;
        }
    }
    while ((link = list_take_first(&ready)) != NULL) {
        list_append(&q->alone, link);
        script_solo_start(s, job_of(link));
    }
    if (q->has_changed) {
        look_again(s); /* One has ended at once, and its keys are still held. */
    }
}

bool script_queue_has_long(struct shard *s, uint64_t ticket)
{
    struct script_queue *q = s->script_queue;
    struct list *lists[] = {&q->alone, &q->logged, &q->failed, &q->waiting};
    uint64_t now_us = env_now_us(s->env);
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        list_each(link, lists[i]) {
            const struct script_job *job = job_of(link);
            if (job->needs_task && !job->is_reading && job->ticket <= ticket &&
                (job->solo != NULL || now_us <= job->deadline_us)) {
                return true;
            }
        }
    }
    return false;
}

/* Takes all waiting jobs, which hold their keys anew if they have to go on waiting. */
static void take_waiting(struct shard *s, struct list *out_jobs)
{
    struct script_queue *q = s->script_queue;
    q->has_changed = false;
    q->seen_index = replica_applied(s->replica);
    s->has_seen_conflict |= !list_is_empty(&q->failed);
    list_move_all(out_jobs, &q->failed);
    list_move_all(out_jobs, &q->waiting);
    omap_deinit(&q->held);
    list_each(link, &q->alone) {
        script_keys_hold(s, job_of(link));
    }
}

void script_queue_flush(struct shard *s)
{
    struct script_queue *q = s->script_queue;
    struct list jobs;
    bool has_changed = q->has_changed || (!list_is_empty(&q->waiting) &&
                                          q->seen_index != replica_applied(s->replica));
    if ((!has_changed && list_is_empty(&q->arrived)) || s->is_stopped || s->env->is_halted) {
        return;
    }
    if (q->batch == NULL) {
        q->batch = mem_alloc(sizeof *q->batch);
        script_batch_init(q->batch, s);
    }
    list_init(&jobs);
    if (has_changed) {
        take_waiting(s, &jobs);
    }
    list_move_all(&jobs, &q->arrived);
    if (run_batch(q->batch, &jobs)) {
        start_solos(s);
    }
    if (has_changed) {
        lock_queue_wake(s);
        lock_queue_release(s);
        shard_run_reads(s);
    }
    script_queue_deliver(s);
}

void script_queue_check(const struct shard *s)
{
    const struct script_queue *q = s->script_queue;
    uint32_t alone = 0;
    list_each(link, &q->alone) {
        ensure(job_of(link)->solo != NULL);
        alone++;
    }
    ensure(alone == q->alone_count && alone <= ALONE_MAX);
    ensure(q->reply_bytes == 0 || !list_is_empty(&q->logged) || !list_is_empty(&q->answered));
}
