/*
 * This file is the leader's watch over the leases in the lock table. It proposes an END for each
 * that has run out. Their clock stands still while this node could not have served a keepalive,
 * so a stall of its loop or its disk ends no lease (LOCK-4).
 */
#include "base/mem.h"
#include "base/units.h"
#include "command/locks.h"
#include "command/znodes.h"
#include "model/lock/zk_sessions.h"
#include "shard/locks/parts.h"

/* The timer fires at least this often while there are leases, because stalls show in its delay. */
#define TICK_US ((uint64_t)250 * MS_US)
/* A shorter delay of the timer, or time without an applied entry, is ignored. */
#define STALL_US ((uint64_t)50 * MS_US)
/*
 * A busy loop is late all the time, and those delays must not add up. Up to this length the longest
 * of them is only a grace, which fades by this part of the time that passes.
 */
#define BUSY_US ((uint64_t)500 * MS_US)
#define FADING_PART 4u
/* At a distance, an entry waits for up to so many round trips although nothing stands still. */
#define COMMIT_TRIPS 2u
/* One tick looks at this many leases. */
#define TICK_LEASES_MAX 512u
/* An END that the disks or the lock queue have no room for is tried again after this time. */
#define AGAIN_US ((uint64_t)100 * MS_US)

/* An END is a request, so that it waits in the lock queue for fenced transactions (LOCK-9). */
struct ending {
    struct shard_request request;
    struct list link; /* in lease_watch.endings */
    struct shard *shard;
    uint64_t number;
    struct buf command;
};

/* Returns for how long the loop has stood still since the timer was due. */
static uint64_t loop_stall_us(const struct lease_watch *w, uint64_t now_us)
{
    return w->due_us != 0 && now_us > w->due_us + BUSY_US ? now_us - w->due_us : 0;
}

/*
 * The clock starts at 1, because 0 stands for no deadline. It leaves a stall out even before the
 * timer has fired, or a lease that is renewed in between would last longer by all of it.
 */
uint64_t shard_lease_clock_us(const struct shard *s)
{
    uint64_t now_us = env_now_us(s->env);
    return now_us - s->leases->stood_us - loop_stall_us(s->leases, now_us) + 1;
}

void shard_lease_argument(struct buf *out,
                          struct lock_request request,
                          const struct lock_stub *stub)
{
    buf_init(out, BUF_UNBOUNDED);
    lock_request_append(out, &request);
    lock_stub_append(out, stub); /* The items are the end of a request. */
}

/* ---- ending ---------------------------------------------------------------------------------- */

static void ending_destroy(struct ending *e)
{
    list_remove(&e->link);
    buf_deinit(&e->command);
    mem_free(e);
}

static void on_gathered(struct shard_request *r, enum shard_verdict verdict)
{
    struct ending *e = container_of(r, struct ending, request);
    if (verdict != SHARD_DONE) {
        lock_table_put_off(shard_newest_locks(e->shard),
                           e->number,
                           shard_lease_clock_us(e->shard) + AGAIN_US);
    }
    ending_destroy(e);
}

/* Returns the command that ends a lease, and initializes its argument. */
static const struct command *end_of(const struct shard *s,
                                    const struct lock_stub *stub,
                                    struct buf *out_argument)
{
    uint64_t term = lock_table_term(shard_newest_locks(s));
    struct zk_lease session;
    if (!zk_lease_find(shard_newest_locks(s), stub->number, &session)) {
        shard_lease_argument(out_argument, (struct lock_request){LOCK_END, .number = term}, stub);
        return lock_carrier(LOCK_END);
    }
    struct zk_order order = {
        .verb = ZK_VERB_EXPIRE,
        .session = stub->number,
        .version = stub->version,
        .number = term,
    };
    buf_init(out_argument, KIB);
    zk_order_append(out_argument, &order);
    return zk_carrier(&order);
}

static void end_lease(struct shard *s, const struct lock_stub *stub)
{
    struct buf argument;
    const struct command *carrier = end_of(s, stub, &argument);
    struct entry_command c = {
        .id = (uint16_t)carrier->id,
        .semantics = carrier->semantics,
        .resp = 2,
        .range_version = s->state.range_version,
        .arg_count = 1,
    };
    struct ending *e = mem_alloc_zero(sizeof *e);
    buf_init(&e->command, BUF_UNBOUNDED);
    entry_append(&e->command, &c, &(struct bytes){argument.data, argument.size});
    buf_deinit(&argument);
    e->shard = s;
    e->number = stub->number;
    e->request.bytes = buf_bytes(&e->command);
    e->request.done = on_gathered;
    e->request.write.is_own = true;
    list_append(&s->leases->endings, &e->link);
    shard_submit(s, &e->request);
}

/* ---- the timer ------------------------------------------------------------------------------- */

/* Returns for how much of the time since the last tick entries have waited to be applied. */
static uint64_t apply_stall_us(struct shard *s, uint64_t now_us)
{
    struct lease_watch *w = s->leases;
    uint64_t applied = shard_coordinated_index(s);
    bool is_stuck = (w->had_pending && applied == w->applied && s->apply.steps == w->steps) ||
                    runahead_lock_wait_us(s) > TICK_US;
    w->stuck_us = is_stuck ? w->stuck_us + (now_us - w->ticked_us) : 0;
    w->applied = applied;
    w->steps = s->apply.steps; /* A long entry is no stall, because renewals pass it. */
    /* Large entries take long on full links, but renewals pass them. */
    bool is_slow = replica_is_congested(s->replica) && replica_commit_index(s->replica) <= applied;
    w->had_pending = replica_last_index(s->replica) > applied && !is_slow;
    uint64_t usual_us = STALL_US + env_patience_ms(s->env, 0, COMMIT_TRIPS) * MS_US;
    return w->stuck_us > usual_us ? now_us - w->ticked_us : 0;
}

static void update_grace(struct lease_watch *w, uint64_t now_us)
{
    w->grace_us -= MIN(w->grace_us, (now_us - w->ticked_us) / FADING_PART);
    if (now_us > w->due_us + STALL_US && loop_stall_us(w, now_us) == 0) {
        w->grace_us = MAX(w->grace_us, now_us - w->due_us + STALL_US);
    }
}

/* Returns the time up to which leases are due. */
static uint64_t due_clock_us(const struct shard *s)
{
    uint64_t clock_us = shard_lease_clock_us(s);
    return clock_us - MIN(clock_us, s->leases->grace_us);
}

static void on_tick(struct shard *s)
{
    struct lease_watch *w = s->leases;
    struct lock_stub stub;
    uint64_t now_us = env_now_us(s->env);
    uint64_t late_us = loop_stall_us(w, now_us);
    uint64_t stuck_us = apply_stall_us(s, now_us);
    /* After a stall the sockets get a turn first, but a loop that is always late must end leases.
     */
    bool waits = w->stuck_us > STALL_US || (late_us > 0 && !w->was_late);
    w->stood_us += MAX(stuck_us, late_us);
    w->was_late = late_us > 0;
    update_grace(w, now_us);
    w->ticked_us = now_us;
    w->due_us = 0;
    uint64_t clock_us = due_clock_us(s);
    if (waits) {
        reached("shard: the clock of the leases stands still");
    }
    for (unsigned i = 0;
         !waits && i < TICK_LEASES_MAX && lock_table_next_due(shard_newest_locks(s)) <= clock_us;
         i++) {
        if (lock_table_take_due(shard_newest_locks(s), clock_us, &stub)) {
            end_lease(s, &stub);
        }
    }
    shard_watch_leases(s);
}

static void stop_timer(struct shard *s)
{
    env_timer_stop(s->env, &s->leases->timer.timer);
    s->leases->due_us = 0;
    s->leases->had_pending = false;
}

bool shard_leads_leases(const struct shard *s)
{
    return replica_is_settled(s->replica) ||
           (s->runahead != NULL && replica_is_leader(s->replica) &&
            shard_coordinated_index(s) >= s->leases->inherited);
}

void shard_watch_leases(struct shard *s)
{
    struct lease_watch *w = s->leases;
    if (lock_table_term(shard_newest_locks(s)) == 0 && shard_leads_leases(s)) {
        lock_table_lead(shard_newest_locks(s), replica_term(s->replica), shard_lease_clock_us(s));
    }
    if (lock_table_term(shard_newest_locks(s)) == 0 ||
        lock_table_rows(shard_newest_locks(s)) == 0 || s->is_stopped) {
        w->had_pending = w->had_pending && w->due_us != 0;
        return;
    }
    uint64_t now_us = env_now_us(s->env);
    uint64_t clock_us = due_clock_us(s);
    uint64_t next_us = lock_table_next_due(shard_newest_locks(s));
    uint64_t least_us = w->stuck_us > STALL_US ? STALL_US : MS_US;
    uint64_t wait_us = next_us > clock_us + least_us ? next_us - clock_us : least_us;
    uint64_t wait_ms = (MIN(wait_us, TICK_US) + MS_US - 1) / MS_US;
    if (w->due_us == 0 || now_us + (wait_ms + 1) * MS_US < w->due_us) {
        w->due_us = now_us + wait_ms * MS_US;
        shard_timer_start(s, &w->timer, on_tick, wait_ms);
    }
}

/* ---- changes of leader ----------------------------------------------------------------------- */

/* This replica confirms no keepalive any more, so the times that remain are final (LOCK-8). */
static void pass_times_on(struct shard *s)
{
    struct buf stubs = buf_empty(BUF_UNBOUNDED);
    lock_table_times(shard_newest_locks(s), shard_lease_clock_us(s), &stubs);
    s->options.leases_passed(s->options.owner,
                             s->options.group,
                             lock_table_term(shard_newest_locks(s)),
                             buf_bytes(&stubs));
    buf_deinit(&stubs);
}

void shard_leases_resign(struct shard *s)
{
    s->leases->inherited = replica_read_index(s->replica);
    if (lock_table_term(shard_newest_locks(s)) == 0) {
        return;
    }
    if (replica_is_transferring(s->replica) && s->options.leases_passed != NULL) {
        pass_times_on(s);
    }
    lock_table_lead(shard_newest_locks(s), 0, 0);
    stop_timer(s);
}

void shard_leases_init(struct shard *s)
{
    s->lock_bytes_allowed = UINT32_MAX;
    list_init(&s->leases->endings);
}

void shard_leases_deinit(struct shard *s)
{
    while (!list_is_empty(&s->leases->endings)) {
        ending_destroy(container_of(s->leases->endings.next, struct ending, link));
    }
}

void shard_leases_check(const struct shard *s)
{
    ensure(shard_timer_runs(&s->leases->timer) == (s->leases->due_us != 0));
}
