/*
 * The lock queue holds the requests that wait for key locks (TXN-3). It lives only in the leader's
 * memory and decides only what is not proposed yet (ORD-1).
 *
 * A write is not proposed while one of its keys is locked in the applied state or may be locked by
 * an unapplied PREPARE, nor before all entries of earlier leaders are applied. In log order,
 * therefore, no write finds one of its keys locked.
 *
 *     applied     │ not applied (`tail`) │ queued (`names`) │ arriving
 *     a is locked │ PREPARE of b         │ MSET a c         │ SET a, SET b and SET c wait
 *                 │                      │                  │ SET d is gathered
 *
 * A queued write delays later writes that share its order token or one of its keys. A queued read
 * delays later reads with its order token. Waiting scripts (script/keys.c), a backup's cut
 * (cut_hold.c) and the proposal quota delay writes too. After each change, all queued
 * requests are judged again in order.
 */
#include "base/assert.h"
#include "base/codec.h"
#include "shard/reads/reads.h"
#include "shard/standby/standby.h"
#include "shard/txn/key_locks.h"
#include "shard/txn/parts.h"

/* Requests beyond these limits are refused, except that a single write may have any size. */
#define LOCK_QUEUE_WRITES_MAX 4096u
#define LOCK_QUEUE_READS_MAX 4096u
#define LOCK_QUEUE_BYTES_MAX (16u * MIB)
/* A name is a database number followed by a key, or one of these tags followed by its value. */
#define NAME_ORDER_TOKEN 0xffu
#define NAME_DATABASE 0xfeu /* a whole database */
/*
 * A PREPARE may claim to be at most this much older than its arrival, so that a gateway with a slow
 * clock cannot jump the queue.
 */
#define LINE_MS 1000u
#define LINE_TRIPS 16u

/* ---- names ----------------------------------------------------------------------------------- */

static struct bytes order_token_name(struct lock_queue *h, uint64_t order_token)
{
    return key_name(&h->name, NAME_ORDER_TOKEN, bytes_of(&order_token, sizeof order_token));
}

static struct bytes database_name(struct lock_queue *h, uint8_t database)
{
    return key_name(&h->name, NAME_DATABASE, bytes_of(&database, 1));
}

void lock_queue_init(struct shard *s)
{
    struct lock_queue *h = s->lock_queue;
    list_init(&h->writes);
    list_init(&h->reads);
    buf_init(&h->name, 1 + LIMIT_KEY_BYTES);
}

void lock_queue_deinit(struct shard *s)
{
    struct lock_queue *h = s->lock_queue;
    omap_deinit(&h->names);
    omap_deinit(&h->order_tokens);
    omap_deinit(&h->tail);
    reservations_clear(&h->reserved);
    buf_deinit(&h->name);
}

void lock_queue_wake(struct shard *s)
{
    s->lock_queue->has_changed = true;
}

static bool may_hold_writes(const struct shard *s)
{
    const struct lock_queue *h = s->lock_queue;
    return h->is_inheriting || s->split.hold != SPLIT_HOLDS_NONE || h->tail_count > 0 ||
           h->write_count > 0 || h->reserved.names.count > 0 || script_keys_are_held(s) ||
           s->cut->phase != CUT_NONE || shard_timer_runs(&s->cut->gate) || quota_is_in_force(s) ||
           h->cooldown.databases != 0 || participant_prepared_count(s->state.participant) > 0;
}

void lock_queue_update(struct shard *s)
{
    const struct lock_queue *h = s->lock_queue;
    ensure(h->tail_count > 0 || (h->tail.count == 0 && h->deferred_bytes == 0));
    s->checks_locks = may_hold_writes(s);
}

/* ---- PREPAREs in flight ---------------------------------------------------------------------- */

bool lock_queue_expects_votes(const struct shard *s)
{
    return s->lock_queue->tail_count > 0;
}

static void index_proposals(struct lock_queue *h, const struct list *proposals)
{
    list_each(link, proposals) {
        struct proposal *p = container_of(link, struct proposal, link);
        if (p->indexed_bytes == p->lock_names.size) {
            continue;
        }
        struct decoder names = decoder_of(bytes_from(buf_bytes(&p->lock_names), p->indexed_bytes));
        struct blob *number = blob_create(sizeof(uint64_t));
        put_u64_le(number->data, p->number);
        h->deferred_bytes -= names.rest.size;
        p->indexed_bytes = p->lock_names.size;
        while (names.rest.size > 0) {
            omap_put(&h->tail, decode_sized(&names), blob_ref(number));
        }
        blob_unref(number);
    }
}

/* Enters the deferred names into the tail, and returns it. Call it before any lookup. */
static const struct omap *index_tail(struct shard *s)
{
    if (s->lock_queue->deferred_bytes > 0) {
        index_proposals(s->lock_queue, &s->proposals.proposed);
        index_proposals(s->lock_queue, &s->proposals.gathered);
    }
    return &s->lock_queue->tail;
}

static bool is_in_tail(struct shard *s, uint8_t database, struct bytes key)
{
    struct lock_queue *h = s->lock_queue;
    return omap_has(index_tail(s), database_name(h, database)) ||
           omap_has(&h->tail, key_name(&h->name, database, key));
}

static bool is_reserved(struct lock_queue *h, uint8_t database, struct bytes key)
{
    return h->reserved.names.count > 0 &&
           omap_has(&h->reserved.names, key_name(&h->name, database, key));
}

static bool expect_key(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct proposal *p = ctx;
    struct encoder e = encoder_append(&p->lock_names, sizeof(uint32_t) + 1 + key.size);
    (void)is_written;
    encode_u32(&e, (uint32_t)(1 + key.size));
    encode_u8(&e, database);
    encode_bytes(&e, key);
    return true;
}

/* Returns true if `names` contains one of these databases, or any key in them. */
static bool has_any_of(struct lock_queue *h, const struct omap *names, uint32_t databases)
{
    struct omap_item item;
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        if ((databases & 1u << i) != 0 &&
            (omap_has(names, database_name(h, i)) ||
             (omap_seek(names, bytes_of(&i, 1), &item) && item.key.data[0] == i))) {
            return true;
        }
    }
    return false;
}

/* Returns true if the key is not reserved, and no queued write or script waits for it. */
static bool is_unwanted(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct lock_queue *h = ((struct shard *)ctx)->lock_queue;
    (void)is_written;
    return !omap_has(&h->names, database_name(h, database)) &&
           !omap_has(&h->names, key_name(&h->name, database, key)) &&
           !is_reserved(h, database, key) && !script_key_is_held(ctx, database, key, h->ticket);
}

struct txn_work lock_queue_prepare_of(const struct shard *s, const struct command *command)
{
    return command->id == COMMAND_ID_TXNPREPARE ? shard_work_in(s->args.list[1])
                                                : (struct txn_work){0};
}

static bool would_overtake(struct shard *s, const struct shard_command *c, uint32_t databases)
{
    if (has_any_of(s->lock_queue, &s->lock_queue->names, databases)) {
        reached("shard: others wait for a key of a database that is to be locked");
        return true;
    }
    bool is_contended = s->lock_queue->write_count > 0 || s->lock_queue->reserved.names.count > 0 ||
                        script_keys_are_held(s);
    return is_contended && !lock_queue_take_reservation(s, &c->head) &&
           !shard_each_key(s, c, is_unwanted, s);
}

/* This is what keeps a sequenced PREPARE from its keys, apart from a drain. */
struct obstacle {
    struct shard *shard;
    bool is_met;
    bool may_wait; /* It may itself wait for the locks that the PREPARE has in other groups. */
};

static bool note_obstacle(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct obstacle *o = ctx;
    struct shard *s = o->shard;
    struct lock_queue *h = s->lock_queue;
    struct txn_id holder;
    bool is_locked = participant_find_unsequenced(s->state.participant, database, key, &holder);
    (void)is_written;
    o->may_wait = is_reserved(h, database, key) || script_key_is_held(s, database, key, 0) ||
                  (is_locked && shard_txn_may_wait(s, &holder));
    o->is_met = o->is_met || o->may_wait || is_locked ||
                (h->tail_count > h->tail_sequenced && is_in_tail(s, database, key));
    return !o->may_wait;
}

static bool holds_votes(const struct shard *s)
{
    return s->split.hold != SPLIT_HOLDS_NONE || cut_holds_votes(s->cut);
}

static struct obstacle obstacle_of(struct shard *s, const struct txn_work *work)
{
    const struct lock_queue *h = s->lock_queue;
    const struct participant *p = s->state.participant;
    struct obstacle o = {s, .is_met = holds_votes(s), .may_wait = holds_votes(s)};
    if (!o.is_met && (h->tail_count > h->tail_sequenced || h->reserved.names.count > 0 ||
                      script_keys_are_held(s) ||
                      participant_prepared_count(p) > participant_sequenced_count(p))) {
        (void)shard_each_work_key(s, work, note_obstacle, &o);
    }
    return o;
}

static bool has_prepared_piece(const struct shard *s, const struct txn_work *work)
{
    struct txn_id head = txn_head_of(&work->id, work->piece);
    struct txn_id piece;
    return participant_next_piece(s->state.participant, &head, 0, &piece);
}

static bool split_awaits_large(const struct shard *s)
{
    return s->split.hold != SPLIT_HOLDS_NONE && s->split.failures > 0;
}

/* Once large transactions have outlasted an attempt to split, only the open ones go on. */
static bool is_too_late_for_split(const struct shard *s, const struct txn_work *work)
{
    return split_awaits_large(s) && !has_prepared_piece(s, work);
}

/*
 * A transaction renews its pieces while it waits for a lock on a database, and so is open. It must
 * not wait for the split, which waits for its end. Its lock gets a no instead (SPLIT-26).
 */
static bool split_turns_away(const struct shard *s, const struct txn_work *work)
{
    return split_awaits_large(s) && shard_locks_databases(work) && has_prepared_piece(s, work);
}

static bool must_yield(struct shard *s, const struct shard_command *c, uint32_t databases)
{
    struct txn_work work = lock_queue_prepare_of(s, c->command);
    if (work.hold_ms > 0) {
        return !cut_hold_lock(s, &work);
    }
    if ((work.flags & TXN_IS_SEQUENCED) != 0) {
        return obstacle_of(s, &work).may_wait;
    }
    bool is_held = holds_votes(s);
    if (shard_locks_databases(&work) && s->options.group != 1) {
        return is_held; /* The writes that it passes wait for reservations, which it passes too. */
    }
    if (is_too_late_for_split(s, &work)) {
        return true;
    }
    /* The writes that a piece would give way to may wait for its own transaction (PIECE-2). */
    return (would_overtake(s, c, databases) || is_held) &&
           (work.flags & (TXN_IS_LARGE | TXN_WAITS_FOR_LOCKS)) != TXN_IS_LARGE;
}

bool lock_queue_expect(struct shard *s, struct proposal *p, const struct shard_command *c)
{
    struct lock_queue *h = s->lock_queue;
    uint32_t databases = shard_any_database(shard_databases(s, c));
    struct txn_work work = lock_queue_prepare_of(s, c->command);
    if (must_yield(s, c, databases) ||
        (work.told.last_us != 0 && !shard_admit_told_time(s, &work))) {
        return false;
    }
    if (p->prepare_count++ == 0) {
        buf_init(&p->lock_names, BUF_UNBOUNDED);
    }
    size_t before = p->lock_names.size;
    if ((work.flags & TXN_IS_SEQUENCED) != 0) {
        p->sequenced_count++;
        h->tail_sequenced++;
    }
    h->tail_count++;
    cooldown_note_lock(s, &work, databases);
    s->cut->last_vote = work.piece == 0 ? p->number : s->cut->last_vote;
    s->checks_locks = true;
    (void)shard_each_key(s, c, expect_key, p);
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        if ((databases & 1u << i) != 0) {
            buf_append_sized(&p->lock_names, database_name(h, i));
        }
    }
    h->deferred_bytes += p->lock_names.size - before;
    if (h->deferred_bytes > KEY_LOCKS_DEFERRED_BYTES) {
        (void)index_tail(s);
    }
    return true;
}

void lock_queue_settle(struct shard *s, struct proposal *p)
{
    struct lock_queue *h = s->lock_queue;
    struct decoder names = decoder_of(buf_bytes(&p->lock_names));
    if (p->prepare_count == 0) {
        return;
    }
    h->deferred_bytes -= names.rest.size - p->indexed_bytes;
    names.rest.size = p->indexed_bytes;
    while (names.rest.size > 0) {
        struct bytes name = decode_sized(&names);
        struct omap_item item;
        if (omap_get(&h->tail, name, &item) && get_u64_le(item.value->data) == p->number) {
            omap_remove(&h->tail, name);
        }
    }
    buf_deinit(&p->lock_names);
    ensure(h->tail_count >= p->prepare_count);
    h->tail_count -= p->prepare_count;
    h->tail_sequenced -= p->sequenced_count;
    h->has_changed = true;
}

/* ---- writes ---------------------------------------------------------------------------------- */

/* A PREPARE waits only if it is pessimistic or sequenced. Others risk a no vote (TXN-16). */
static bool may_wait(struct shard *s, const struct command *command)
{
    if (command->id != COMMAND_ID_TXNPREPARE) {
        return command_has_trait(command, TRAIT_QUEUES);
    }
    struct txn_work work = shard_work_in(s->args.list[1]);
    /* A repeated PREPARE must not wait for its own locks. */
    return (work.flags & (TXN_WAITS_FOR_LOCKS | TXN_IS_SEQUENCED)) != 0 &&
           participant_state(s->state.participant, &work.id) == TXN_STATE_NONE;
}

bool lock_queue_is_taken(struct shard *s, uint8_t database, struct bytes key)
{
    struct lock_queue *h = s->lock_queue;
    if (shard_has_lock(s, database, key)) {
        return true;
    }
    return (h->tail_count > 0 && is_in_tail(s, database, key)) || is_reserved(h, database, key);
}

static bool is_free(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct shard *s = ctx;
    struct lock_queue *h = s->lock_queue;
    (void)is_written;
    if (lock_queue_is_taken(s, database, key) || script_key_is_held(s, database, key, h->ticket)) {
        return false;
    }
    return h->write_count == 0 || (!omap_has(&h->names, database_name(h, database)) &&
                                   !omap_has(&h->names, key_name(&h->name, database, key)));
}

/*
 * Returns true if no key of these databases is locked or may be locked by a PREPARE in flight.
 * Other databases are ignored, because they might never be free.
 */
static bool are_databases_free(struct shard *s, uint32_t databases)
{
    struct lock_queue *h = s->lock_queue;
    return databases == 0 ||
           (!shard_has_locks_in(s, databases) && !has_any_of(h, index_tail(s), databases));
}

/*
 * Scripts may lock a database time after time. Each lock therefore lets the waiting scripts that it
 * finds have their turn, and in group 1 the reservations too. In the other groups it passes them,
 * because their gateways may be waiting for a group that it has locked already (PIECE-6).
 */
static bool are_databases_wanted(struct shard *s, uint32_t databases)
{
    struct lock_queue *h = s->lock_queue;
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        if ((databases & 1u << i) != 0 &&
            ((s->options.group == 1 && has_any_of(h, &h->reserved.names, 1u << i)) ||
             script_database_is_awaited(s, i, h->ticket))) {
            return true;
        }
    }
    return false;
}

/* One that is asked before all other groups has no locks yet, and may wait for anything (SEQ-6). */
static bool sequenced_must_wait(struct shard *s, const struct txn_work *work)
{
    struct obstacle o = obstacle_of(s, work);
    if (o.may_wait) {
        return (work->flags & TXN_WAITS_FOR_LOCKS) != 0;
    }
    return o.is_met || drain_delays(s, work);
}

/* The runahead has seen all inherited votes, and so knows which of them concern locks and znodes.
 */
static bool passes_inherited(struct shard *s, const struct shard_command *c)
{
    return role_of(c->command) == ROLE_COORDINATION && shard_leads_leases(s) &&
           runahead_finds_free(s, c);
}

static bool must_wait(struct shard *s, const struct shard_request *r, const struct shard_command *c)
{
    struct lock_queue *h = s->lock_queue;
    h->ticket = r->write.ticket;
    if (cut_hold_delays_large(s, c->command)) {
        return true;
    }
    if (!may_wait(s, c->command)) {
        return false;
    }
    if ((h->is_inheriting && !passes_inherited(s, c)) ||
        (r->order_token != 0 && omap_has(&h->names, order_token_name(h, r->order_token)))) {
        return true;
    }
    if (s->cut->has_lapsed && c->command->argument == ARGUMENT_ZNODES && !cut_has_locks(s)) {
        return false; /* The cut's vote and its lapse both wait in a backlog (AHEAD-7). */
    }
    struct txn_work work = lock_queue_prepare_of(s, c->command);
    if ((work.flags & TXN_IS_SEQUENCED) != 0) {
        return sequenced_must_wait(s, &work);
    }
    if (split_turns_away(s, &work)) {
        return false;
    }
    uint32_t databases = shard_any_database(shard_databases(s, c));
    if (cooldown_delays(s, &work, databases)) {
        return true;
    }
    if (work.hold_ms > 0) {
        return cut_hold_delays(s, &work, are_databases_free(s, databases));
    }
    if (cut_holds_votes(s->cut) && c->command->id == COMMAND_ID_TXNPREPARE) {
        return !cut_hold_turns_away(s, &work);
    }
    if (split_holds(&s->split, c->command) ||
        (cut_holds_votes(s->cut) && c->command->id == COMMAND_ID_TXNRESERVE)) {
        return true;
    }
    if (cut_passes_plainly(s, c->command) && s->cut->last_vote <= s->proposals.applied) {
        return false;
    }
    return !are_databases_free(s, databases) ||
           (are_databases_wanted(s, databases) && (work.flags & TXN_IS_LARGE) != 0) ||
           !shard_each_key(s, c, is_free, s);
}

static bool is_held_up(struct shard *s, struct shard_request *r, const struct shard_command *c)
{
    bool waits = s->checks_locks && (must_wait(s, r, c) || !quota_admit(s, c->command));
    r->write.is_yielding =
        !waits && (c->command->id == COMMAND_ID_DEL || c->command->id == COMMAND_ID_UNLINK) &&
        shard_deletion_yields(s, r);
    return waits || r->write.is_yielding;
}

static bool add_name(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct shard *s = ctx;
    (void)is_written;
    omap_put(&s->lock_queue->names, key_name(&s->lock_queue->name, database, key), NULL);
    return true;
}

/*
 * Returns a PREPARE's transaction time, or 0 for any other command. The time is clamped to at most
 * LINE_MS ago, so that a gateway with a slow clock cannot overtake everything.
 */
static uint64_t age_of(struct shard *s, const struct command *command)
{
    if (command->id != COMMAND_ID_TXNPREPARE) {
        return 0;
    }
    struct txn_work work = shard_work_in(s->args.list[1]);
    uint64_t wall_ms = env_time_ms(s->env);
    uint64_t line_ms = env_patience_ms(s->env, LINE_MS, LINE_TRIPS);
    uint64_t oldest_ms = wall_ms > line_ms ? wall_ms - line_ms : 1;
    return MAX(work.time_ms, oldest_ms);
}

/*
 * Adjacent PREPAREs are sorted oldest first, because an old transaction has already waited for keys
 * in other groups and holds them. In arrival order it would wait for every transaction that wants
 * only this key, and so would all that wait for its other keys. A PREPARE overtakes only PREPAREs,
 * and shares its order token with no other request.
 */
static void stand_in_line(struct lock_queue *h, struct shard_request *r)
{
    struct list *at = &h->writes;
    while (r->write.age_ms != 0 && at->prev != &h->writes &&
           request_of(at->prev)->write.age_ms > r->write.age_ms) {
        at = at->prev;
    }
    list_insert_before(at, &r->link);
}

/*
 * Enters the write's order token. Returns true if the write, or the first with that token, yields
 * to pops. A later write of the pipeline would otherwise hold up the pops that it has to wait for.
 */
static bool add_order_token(struct lock_queue *h, const struct shard_request *r)
{
    struct omap_item first;
    if (r->order_token == 0) {
        return r->write.is_yielding;
    }
    struct bytes name = order_token_name(h, r->order_token);
    if (omap_get(&h->names, name, &first)) {
        return first.value != NULL;
    }
    omap_put(&h->names, name, r->write.is_yielding ? blob_create(0) : NULL);
    return r->write.is_yielding;
}

static void enqueue_write(struct shard *s, struct shard_request *r, const struct shard_command *c)
{
    struct lock_queue *h = s->lock_queue;
    struct txn_work work = lock_queue_prepare_of(s, c->command);
    uint32_t databases = shard_any_database(shard_databases(s, c));
    bool gives_way = add_order_token(h, r) || COMMAND_ID_IS_CUT(c->command->id) ||
                     work.hold_ms > 0 || cut_hold_delays_large(s, c->command) ||
                     cooldown_delays(s, &work, databases);
    for (uint8_t i = 0; i < DATABASES_STORED && !gives_way; i++) {
        if ((databases & 1u << i) != 0) {
            omap_put(&h->names, database_name(h, i), NULL);
        }
    }
    r->write.age_ms = age_of(s, c->command);
    if (!gives_way) {
        (void)shard_each_key(s, c, add_name, s);
    }
    stand_in_line(h, r);
    h->write_count++;
    h->write_bytes += r->bytes.size;
}

/* Keys are decoded only for an internal command or while the lock queue is needed. */
bool lock_queue_write(struct shard *s, struct shard_request *r, struct shard_command *c)
{
    struct lock_queue *h = s->lock_queue;
    r->write.ticket = s->script_ticket;
    if (c->command->id == COMMAND_ID_TXNEXECUTE) {
        sequence_queue_submit(s, r);
        return true;
    }
    if (s->checks_locks || c->command->handler == NULL) {
        shard_decode(s, r->bytes, c);
    }
    if (!is_held_up(s, r, c)) {
        return false;
    }
    if (!s->checks_locks) {
        shard_decode(s, r->bytes, c);
        s->checks_locks = true;
    }
    s->stats->lock_waits++;
    bool is_too_much = h->write_count >= LOCK_QUEUE_WRITES_MAX ||
                       h->write_bytes + r->bytes.size > LOCK_QUEUE_BYTES_MAX;
    if (h->write_count > 0 && is_too_much) {
        reached("shard: too many writes wait for locks");
        r->done(r, SHARD_REFUSED);
        admission_refuse(s);
        return true;
    }
    s->stats->holds[HOLD_KEY_LOCKS]++;
    r->write.queued_us = env_now_us(s->env);
    enqueue_write(s, r, c);
    return true;
}

/* Rechecks the writes in order. Each stays if it lacks room, or a lock or a write blocks it. */
static void release_writes(struct shard *s)
{
    struct lock_queue *h = s->lock_queue;
    struct list waiting;
    list_take_all(&waiting, &h->writes);
    omap_deinit(&h->names);
    h->write_count = 0;
    h->write_bytes = 0;
    bool is_refusing = false;
    list_drain(link, &waiting) {
        struct shard_request *r = request_of(link);
        struct shard_command c;
        shard_decode(s, r->bytes, &c);
        s->checks_locks = true; /* This is conservative; lock_queue_update corrects it later. */
        bool has_room = shard_has_space_for(s, r);
        is_refusing = is_refusing || !has_room;
        if (is_refusing) {
            /*
             * All later writes are refused too. The refused write may be retried, and a write left
             * in the queue could then overtake it (ORD-7).
             */
            reached("shard: queued write refused, disks are full");
            r->done(r, has_room ? SHARD_REFUSED : shard_no_space_verdict(s, r));
        } else if (is_held_up(s, r, &c) || !admission_release(s, r, &c)) {
            enqueue_write(s, r, &c);
        }
    }
    if (is_refusing) {
        admission_refuse(s);
    }
}

void lock_queue_release_writes(struct shard *s)
{
    release_writes(s);
    lock_queue_update(s);
}

/* ---- reads ----------------------------------------------------------------------------------- */

static bool is_readable(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct shard *s = ctx;
    struct txn_id holder;
    bool is_exclusive = false;
    (void)is_written;
    return !participant_find_lock(s->state.participant, database, key, &holder, &is_exclusive) ||
           !is_exclusive;
}

/*
 * A whole-database read must not show an acknowledged transaction as half done. It need not show
 * transactions prepared later, so it waits only for those that were prepared when it first got
 * here, and for any whose pieces are being committed (PIECE-3).
 */
static bool are_databases_readable(struct shard *s,
                                   struct shard_request *r,
                                   const struct shard_command *c)
{
    if (!shard_has_locks_in(s, shard_databases(s, c).read) ||
        (cut_has_locks(s) && participant_prepared_count(s->state.participant) == 1)) {
        return true; /* A cut changes nothing, but a stranded vote beside it may. */
    }
    if (r->read.vote == 0) {
        r->read.vote = s->votes->last;
    }
    bool is_awaited = c->command->argument == ARGUMENT_HISTORY
                          ? shard_prepared_has_firm(s, r->read.vote)
                          : shard_txn_oldest_vote(s) <= r->read.vote;
    return !is_awaited && !shard_txn_is_between_pieces(s);
}

bool lock_queue_may_change(struct shard *s, uint8_t database, struct bytes key)
{
    s->lock_queue->ticket = UINT64_MAX;
    return shard_has_lock(s, database, key) &&
           !(is_readable(s, database, key, false) && is_unwanted(s, database, key, false));
}

bool lock_queue_permits(struct shard *s, const struct shard_command *c)
{
    if (standby_holds_read(s, c->command)) {
        return false;
    }
    return participant_prepared_count(s->state.participant) == 0 ||
           (!shard_has_locks_in(s, shard_databases(s, c).read) &&
            shard_each_key(s, c, is_readable, s));
}

static bool is_read_free(struct shard *s, struct shard_request *r, const struct shard_command *c)
{
    return are_databases_readable(s, r, c) && shard_each_key(s, c, is_readable, s);
}

bool lock_queue_has_order_token(struct shard *s, uint64_t order_token)
{
    struct lock_queue *h = s->lock_queue;
    return h->read_count > 0 && order_token != 0 &&
           omap_has(&h->order_tokens, order_token_name(h, order_token));
}

bool lock_queue_read(struct shard *s,
                     struct shard_request *r,
                     const struct shard_command *c,
                     bool is_locked)
{
    struct lock_queue *h = s->lock_queue;
    bool is_behind = lock_queue_has_order_token(s, r->order_token);
    bool is_looked_at = participant_prepared_count(s->state.participant) > 0;
    if (!is_locked && !is_behind && !standby_holds_read(s, c->command) &&
        (!is_looked_at || is_read_free(s, r, c))) {
        return false;
    }
    s->stats->lock_waits++;
    if (h->read_count >= LOCK_QUEUE_READS_MAX) {
        reached("shard: too many reads wait for locks");
        r->done(r, SHARD_REFUSED);
        return true;
    }
    reached("shard: a read waits for a lock");
    if (r->order_token != 0) {
        omap_put(&h->order_tokens, order_token_name(h, r->order_token), NULL);
    }
    list_append(&h->reads, &r->link);
    h->read_count++;
    return true;
}

static void release_reads(struct shard *s)
{
    struct lock_queue *h = s->lock_queue;
    shard_requeue_reads(s, &h->reads);
    omap_deinit(&h->order_tokens);
    h->read_count = 0;
}

/* ---- writes and reads ------------------------------------------------------------------------ */

void lock_queue_release(struct shard *s)
{
    struct lock_queue *h = s->lock_queue;
    if (h->is_inheriting && replica_is_settled(s->replica)) {
        h->is_inheriting = false;
        h->has_changed = true;
    }
    cut_hold_update(s);
    if (!h->has_changed) {
        return;
    }
    h->has_changed = false;
    cooldown_update(s);
    sequence_queue_release(s);
    if (h->write_count > 0) {
        release_writes(s);
    }
    if (h->read_count > 0) {
        release_reads(s);
    }
    lock_queue_update(s);
}

void lock_queue_recheck(struct shard *s)
{
    s->lock_queue->has_changed = true;
    script_queue_wake(s);
    lock_queue_release(s);
    shard_run_reads(s);
}

void lock_queue_refuse(struct shard *s)
{
    struct lock_queue *h = s->lock_queue;
    omap_deinit(&h->names);
    omap_deinit(&h->order_tokens);
    h->write_count = 0;
    h->write_bytes = 0;
    h->read_count = 0;
    reservations_clear(&h->reserved);
    cut_hold_end(s);
    sequence_queue_refuse(s);
    shard_fail_writes(&h->writes, SHARD_REFUSED);
    admission_refuse(s);
    shard_refuse_each(&h->reads);
    lock_queue_update(s);
}

void lock_queue_inherit(struct shard *s)
{
    lock_queue_refuse(s);
    s->lock_queue->is_inheriting = replica_is_leader(s->replica) && !replica_is_settled(s->replica);
    lock_queue_update(s);
}

void lock_queue_check(const struct shard *s)
{
    const struct lock_queue *h = s->lock_queue;
    ensure(list_is_empty(&h->writes) ? h->write_count + h->names.count == 0 : h->write_count > 0);
    ensure((h->read_count == 0) == list_is_empty(&h->reads));
    ensure(h->reserved.names.count == 0 || shard_timer_runs(&h->lapse_timer));
    ensure(s->checks_locks || !may_hold_writes(s));
}
