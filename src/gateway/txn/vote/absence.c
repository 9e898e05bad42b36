/*
 * An absence lock is an attempt that never commits. The groups of its keys vote on compares for
 * absence, and so hold shared locks. The target is a participant too, but its PREPARE is withheld.
 *
 *   voting ─(all others say yes)─► held ─┬─ no command can still run ────────────► ABORT
 *      └─(a no)─► refused                └─ otherwise ─► CHECK: the target says no ─► ABORT
 *
 * Commands go to the target as EXECs with the attempt's id, and run only while it has no vote on
 * that id (ABSENCE-1). A recovering node needs that vote before it frees the keys, because no other
 * participant can say no any more. So the keys are absent whenever such a command runs.
 */
#include "gateway/txn/vote/absence.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "gateway/txn/internal.h"
#include "model/data/slot.h"

struct absence_lock {
    struct list link; /* in manager.absence_locks */
    struct txn_manager *m;
    struct buf name;     /* in manager.absence_names while it is voting or held */
    struct list waiting; /* struct absence_use, while it is voting */
    size_t use_count;    /* granted and not released */
    struct txn_attempt
        *attempt; /* NULL unless it is held. Invariant: undecided, with a hold_end. */
    struct txn_id id;
    bool is_outdated; /* A split during the vote may have changed which keys must be absent. */
    struct txn_due hold_end;
    struct txn_due idle_end;
    struct txn_observer observer;
    struct txn_request request;
    struct router_pipeline pipeline;
    struct buf error;
};

/* ---- ending ---------------------------------------------------------------------------------- */

static void lock_free(struct absence_lock *lock)
{
    list_remove(&lock->link);
    txn_due_clear(&lock->hold_end);
    txn_due_clear(&lock->idle_end);
    buf_deinit(&lock->name);
    buf_deinit(&lock->error);
    mem_free(lock);
}

void absence_deinit(struct txn_manager *m)
{
    list_drain(link, &m->absence_locks) {
        lock_free(container_of(link, struct absence_lock, link));
    }
    omap_deinit(&m->absence_names);
}

/* While a command may still run, only the target's no may free the keys (ABSENCE-2). */
static void unlock(struct absence_lock *lock)
{
    struct txn_attempt *attempt = lock->attempt;
    lock->attempt = NULL;
    txn_due_clear(&lock->hold_end);
    omap_remove(&lock->m->absence_names, buf_bytes(&lock->name));
    if (lock->use_count > 0) {
        txn_attempt_check_withheld(attempt);
        return;
    }
    bool is_aborted = txn_attempt_leave(attempt);
    ensure(is_aborted);
    lock_free(lock);
}

static void on_hold_end(struct txn_due *due)
{
    unlock(container_of(due, struct absence_lock, hold_end));
}

static void on_idle_end(struct txn_due *due)
{
    unlock(container_of(due, struct absence_lock, idle_end));
}

static void drop_use(struct absence_lock *lock)
{
    ensure(lock->use_count > 0);
    if (--lock->use_count > 0) {
        return;
    }
    if (lock->attempt != NULL) {
        txn_due_set(lock->m, &lock->idle_end, on_idle_end, ABSENCE_IDLE_MS);
    } else {
        lock_free(lock);
    }
}

void absence_release(struct absence_use *use, enum txn_outcome outcome)
{
    if (outcome == TXN_UNKNOWN && use->lock->attempt != NULL) {
        unlock(use->lock);
    }
    drop_use(use->lock);
    use->lock = NULL;
}

/* ---- voting ---------------------------------------------------------------------------------- */

/* A second attempt would find the same key, or wait for the write that creates it. */
static bool must_end(struct txn_observer *observer, const struct txn *t)
{
    (void)observer;
    return t->attempts > 0 || plan_is_outdated(&t->plan, t->m);
}

static void on_vote_ends(struct txn_observer *observer, struct txn *t, enum txn_outcome outcome)
{
    struct absence_lock *lock = container_of(observer, struct absence_lock, observer);
    ensure((outcome == TXN_COMMITTED) == (t->held != NULL));
    lock->attempt = t->held;
    lock->is_outdated = plan_is_outdated(&t->plan, t->m);
}

static void on_voted(struct txn_request *request, enum txn_outcome outcome)
{
    struct absence_lock *lock = container_of(request, struct absence_lock, request);
    bool is_held = outcome == TXN_COMMITTED;
    if (is_held) {
        lock->id = lock->attempt->id;
        txn_due_set(lock->m, &lock->hold_end, on_hold_end, ABSENCE_HOLD_MS);
    } else {
        omap_remove(&lock->m->absence_names, buf_bytes(&lock->name));
    }
    lock->use_count++; /* This keeps the lock alive during the callbacks. */
    list_drain(link, &lock->waiting) {
        struct absence_use *use = container_of(link, struct absence_use, link);
        use->lock = is_held && !lock->is_outdated ? lock : NULL;
        lock->use_count += use->lock != NULL ? 1 : 0;
        use->decided(use);
    }
    drop_use(lock);
}

/* The plan of an EXISTS divides the keys among their groups. It is changed before it begins. */
static void start_vote(struct absence_lock *lock, const struct absent_keys *keys, uint32_t target)
{
    struct bytes args[2 + ABSENCE_KEYS_MAX] = {bytes_of_text("exists"), keys->target_key};
    struct txn_command exists = {
        .command = command_by_id(COMMAND_ID_EXISTS),
        .args = args,
        .arg_count = 2 + keys->count,
        .database = keys->database,
    };
    memcpy(args + 2, keys->keys, keys->count * sizeof args[0]);
    lock->observer = (struct txn_observer){.must_end = must_end, .ends = on_vote_ends};
    lock->request = (struct txn_request){
        .commands = &exists,
        .command_count = 1,
        .resp = 2,
        .pipeline = &lock->pipeline,
        .replies = &lock->error,
        .done = on_voted,
        .is_carrier = true,
    };
    txn_submit(lock->m, &lock->request);
    lock->request.commands = NULL;
    struct txn *t = lock->request.txn;
    ensure(t->plan.way == TXN_WAY_READ);
    ensure(t->plan.groups[plan_place(&t->plan, target)].key_count == 1);
    t->observer = &lock->observer;
    t->withheld_group = target;
    t->plan.way = TXN_WAY_VOTE;
    plan_compare_instead(&t->plan);
}

/* ---- using ----------------------------------------------------------------------------------- */

static struct absence_lock *lock_create(struct txn_manager *m, struct bytes name)
{
    struct absence_lock *lock = mem_alloc_zero(sizeof *lock);
    lock->m = m;
    list_init(&lock->waiting);
    router_pipeline_init(&lock->pipeline);
    buf_init(&lock->error, BUF_UNBOUNDED);
    buf_init(&lock->name, BUF_UNBOUNDED);
    buf_append_bytes(&lock->name, name);
    list_append(&m->absence_locks, &lock->link);
    omap_put_pointer(&m->absence_names, name, lock);
    return lock;
}

bool absence_is_available(const struct txn_manager *m)
{
    return txn_has_level(m, LEVEL_MANY_GROUPS);
}

bool absence_acquire(struct txn_manager *m, struct absence_use *use, const struct absent_keys *keys)
{
    uint32_t target = router_group_of_slot(m->router, slot_of_key(keys->target_key));
    struct buf *name = txn_scratch(m);
    ensure(use->lock == NULL && keys->count > 0 && keys->count <= ABSENCE_KEYS_MAX);
    buf_append_u64(name, target);
    for (size_t i = 0; i < keys->count; i++) {
        txn_key_append(name, &(struct txn_key){keys->database, .key = keys->keys[i]});
    }
    use->lock = omap_get_pointer(&m->absence_names, buf_bytes(name));
    if (use->lock == NULL) {
        use->lock = lock_create(m, buf_bytes(name));
        start_vote(use->lock, keys, target);
    }
    if (use->lock->attempt == NULL) {
        list_append(&use->lock->waiting, &use->link);
        return false;
    }
    use->lock->use_count++;
    txn_due_clear(&use->lock->idle_end);
    return true;
}

void absence_submit(const struct absence_use *use, struct txn_request *r)
{
    ensure(use->lock->use_count > 0);
    r->absence_id = use->lock->id;
    txn_submit(use->lock->m, r);
    ensure(r->txn->plan.way == TXN_WAY_ONE && !r->txn->plan.is_reading);
}

void absence_check(const struct txn_manager *m)
{
    list_each(link, &m->absence_locks) {
        const struct absence_lock *lock = container_of(link, struct absence_lock, link);
        const struct txn_attempt *a = lock->attempt;
        ensure((a != NULL) == lock->hold_end.deadline.is_set);
        ensure(a == NULL || (a->decision == TXN_OPEN && a->withheld->phase == PART_NEW));
    }
}
