/*
 * SPLIT gives the group's slots from a border on to a new group, its child. It narrows the parent
 * and writes the head rows of the child's first state. All other rows stay where they are
 * (keyspace/loans.h), so it takes the same time for any amount of data.
 */
#include "base/codec.h"
#include "base/level.h"
#include "base/mem.h"
#include "shard/upkeep/parts.h"

#define ORDER_BYTES 16u
/* An attempt holds requests back for at most this long, and then lets them pass for as long. */
#define HOLD_MS 500u
#define HOLD_TRIPS 6u
/* A chore that outlasts an attempt is a long one, so writes then pass for so many holds. */
#define CHORE_PAUSE_HOLDS 6u
/* Large transactions that have outlasted so many attempts prolong the next one (SPLIT-26). */
#define LARGE_FAILURES 4u
/* That attempt lasts for at most so many holds. */
#define LARGE_HOLDS 8u
/* No attempt begins while more pages wait for their removal, as it would hold writes for long. */
#define GARBAGE_PAGES_MAX 16384u
/* Leases move in one turn, at about 10 µs each. Many more would cost the nodes an election. */
#define LEASES_MAX 32768u

static bool decode_order(struct bytes argument, struct split_order *out)
{
    struct decoder d = decoder_of(argument);
    out->epoch = decode_u32(&d);
    out->child = decode_u16(&d);
    out->border = decode_u16(&d);
    out->config_index = decode_u64(&d);
    return decoder_is_done(&d);
}

static bool is_divisible(const struct shard *s, uint16_t border)
{
    if (!shard_is_counted(s)) {
        return false;
    }
    /* No band counts the pages of an object that is half loaded, or those of a delta. */
    return slot_range_has_border(s->state.range, border) &&
           !loading_is_inside_object(&s->state.load) &&
           s->state.load.progress.staged.changes.count == 0 &&
           !loading_has_decided_delta(&s->state.load);
}

/* A vote or a chore may concern keys on both sides of the border (SPLIT-2). */
static bool is_at_rest(const struct shard *s)
{
    return participant_prepared_count(s->state.participant) == 0 &&
           shard_page_counts(s).chores == 0;
}

uint32_t shard_split_epoch(const struct shard *s)
{
    return s->state.split_epoch;
}

bool shard_is_splitting(const struct shard *s)
{
    return s->split.hold != SPLIT_HOLDS_NONE || s->split.proposal > s->proposals.applied;
}

bool shard_has_much_garbage(const struct shard *s)
{
    return shard_page_counts(s).garbage > GARBAGE_PAGES_MAX;
}

/* ---- proposing ------------------------------------------------------------------------------- */

static uint64_t hold_us(const struct shard *s)
{
    return env_patience_ms(s->env, HOLD_MS, HOLD_TRIPS) * MS_US;
}

static void propose(struct shard *s, const struct split_order *order)
{
    uint8_t argument[ORDER_BYTES];
    struct encoder e = encoder_of(argument, sizeof argument);
    encode_u32(&e, order->epoch);
    encode_u16(&e, order->child);
    encode_u16(&e, order->border);
    encode_u64(&e, order->config_index);
    reached("split: proposed");
    s->split.proposal = shard_gather_alone(s, COMMAND_ID_SPLIT, bytes_of(argument, ORDER_BYTES));
}

void shard_split(struct shard *s, const struct split_order *order)
{
    struct split_attempt *a = &s->split;
    uint64_t now_us = env_now_us(s->env);
    if (!replica_is_settled(s->replica) || s->state.level < LEVEL_SPLITS ||
        order->epoch <= s->state.split_epoch || shard_is_splitting(s) || now_us < a->until_us) {
        return;
    }
    if (order->border == 0) {
        propose(s, order);
        return;
    }
    a->began_us = now_us;
    a->until_us = now_us + hold_us(s);
    if (is_divisible(s, order->border) && !shard_has_much_garbage(s) &&
        lock_table_rows(s->state.locks) - shard_lock_counts(s).zk_sessions <= LEASES_MAX) {
        /* An earlier SPLIT of this plan has failed because a write before it left a chore. */
        bool has_failed = a->order.epoch == order->epoch && a->proposal > 0;
        if (!has_failed) {
            a->proposal = 0;
        }
        a->hold = has_failed ? SPLIT_HOLDS_WRITES : SPLIT_HOLDS_VOTES;
        a->order = *order;
        lock_queue_update(s);
        if (a->failures > 0) {
            /* Large transactions that wait for a database are turned away now. */
            lock_queue_wake(s);
            lock_queue_release(s);
        }
    }
}

void shard_split_forget(struct shard *s)
{
    s->split = (struct split_attempt){0};
}

/* Open ones send their further pieces, but no new one begins. So the wait has an end. */
static void await_large_transactions(struct shard *s, uint64_t now_us)
{
    struct split_attempt *a = &s->split;
    if (a->failures >= LARGE_FAILURES && a->hold == SPLIT_HOLDS_VOTES &&
        participant_has_pieces(s->state.participant) && lock_queue_expects_votes(s)) {
        a->until_us = MIN(now_us + hold_us(s), a->began_us + LARGE_HOLDS * hold_us(s));
    }
}

void shard_split_flush(struct shard *s)
{
    struct split_attempt *a = &s->split;
    if (a->hold == SPLIT_HOLDS_NONE) {
        return;
    }
    uint64_t now_us = env_now_us(s->env);
    if (shard_page_counts(s).chores > 0) {
        a->hold = SPLIT_HOLDS_WRITES;
    }
    await_large_transactions(s, now_us);
    if (is_at_rest(s) && !lock_queue_expects_votes(s) &&
        (a->hold == SPLIT_HOLDS_VOTES || s->proposals.applied == s->proposals.last)) {
        propose(s, &a->order);
        a->until_us = 0;
        a->failures = 0;
    } else if (now_us >= a->until_us) {
        reached("split: the group has not come to rest");
        bool was_short = a->failures < LARGE_FAILURES;
        a->failures =
            was_short && participant_has_pieces(s->state.participant) ? a->failures + 1 : 0;
        a->until_us =
            now_us + (shard_page_counts(s).chores > 0 ? CHORE_PAUSE_HOLDS : 1) * hold_us(s);
    } else {
        return;
    }
    a->hold = SPLIT_HOLDS_NONE;
    lock_queue_wake(s);
    lock_queue_release(s);
}

/* ---- applying -------------------------------------------------------------------------------- */

enum status shard_split_validate(const struct shard *s, struct bytes argument)
{
    struct split_order order;
    bool is_good = decode_order(argument, &order) && s->state.level >= LEVEL_SPLITS &&
                   s->options.loans != NULL && order.child > s->options.group;
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

struct birth {
    struct shard *parent;
    struct loan *loan; /* NULL if the child has no replica on this node */
    struct group_state state;
};

static void put_lease(void *owner, uint64_t number, const struct bytes *value)
{
    struct birth *b = owner;
    struct shard *s = b->parent;
    ensure(value != NULL);
    if (b->loan != NULL) {
        struct blob *row = blob_copy(*value);
        buf_clear(&s->row_key, SIZE_MAX);
        row_key_append_lease(&s->row_key, b->loan->child, GENERATION_BIRTH, number);
        omap_put(&b->loan->birth, buf_bytes(&s->row_key), blob_ref(row));
        store_put(s->store, buf_bytes(&s->row_key), row);
    }
}

/* The client session table stays behind, because sequences are counted for each group. */
static void divide(struct birth *b, const struct split_order *order)
{
    struct group_state *parent = &b->parent->state;
    struct group_state *child = &b->state;
    struct lock_table_options locks = {
        .operations = shard_lane(b->parent, &b->parent->apply.view.base).counter,
        .hash_seed = b->parent->options.hash_seed,
        .put_row = put_lease,
        .owner = b,
    };
    child->client_sessions = client_sessions_create();
    child->participant = participant_create();
    participant_inherit(child->participant, parent->participant);
    child->locks = lock_table_create(&locks);
    lock_table_split(
        parent->locks,
        &(struct lock_split){child->locks, order->border, b->parent->options.group, order->child});
    child->deletions = deletions_copy(parent->deletions);
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        database_split(&parent->databases[i], order->border, &child->databases[i]);
    }
    child->load = parent->load;
    child->load.progress.bytes = 0;
    child->maxmemory = parent->maxmemory;
    child->is_new = parent->is_new;
    child->level = parent->level;
    child->time_ms = parent->time_ms;
    shard_align_lane(b->parent);
    child->operations = parent->operations;
    child->lane = parent->lane;
    child->order.told_us = parent->order.told_us;
    child->order.parent_count = parent->order.count;
    child->order.count = parent->order.count > 0 ? 1 : 0; /* That number stands for the split. */
    child->scrub = parent->scrub; /* Its rows have been compared as far as the parent's. */
    child->scrub.outvoted = child->scrub.found_ms = child->scrub.replaced = 0;
    child->range = (struct slot_range){order->border, parent->range.end};
    parent->range.end = order->border;
    parent->range_version++;
    parent->split_epoch = child->split_epoch = order->epoch;
}

/*
 * Turns the parent's base into the child's, whose members have new ids (MOVE-1). Returns false if
 * this replica is not among them, because it joined later and is catching up by the log.
 */
static bool rename_members(const struct shard *s, uint32_t epoch, struct replica_base *base)
{
    bool is_member = false;
    base->index = base->config.index = s->progress.index;
    base->term = s->progress.term;
    for (unsigned i = 0; i < base->config.count; i++) {
        uint64_t *id = &base->config.members[i].id;
        is_member = is_member || *id == replica_id(s->replica);
        *id = (uint64_t)epoch << 32 | (uint32_t)*id;
    }
    return is_member;
}

static enum status split(struct shard *s,
                         const struct split_order *order,
                         struct replica_base *base)
{
    bool is_member = rename_members(s, order->epoch, base);
    struct loan *loan =
        is_member ? loans_begin(s->options.loans, order->child, &s->saved.home) : NULL;
    if (is_member && loan == NULL) {
        return STATUS_CORRUPT;
    }
    struct birth *b = mem_alloc_zero(sizeof *b);
    b->parent = s;
    b->loan = loan;
    divide(b, order);
    shard_history_split(s, order->child, &b->state);
    if (is_member) {
        shard_save_birth(s, loan, &b->state, base);
    } else {
        reached("split: a later replica drops the upper slots");
        struct keyspace upper = s->saved.home;
        upper.bounds = b->state.range;
        loans_drop_slots(s->options.loans, upper, b->state.databases);
        store_write_back_soon(s->store);
    }
    group_state_deinit(&b->state);
    mem_free(b);
    shard_update_home(s);
    shard_range_narrowed(s);
    reached("split: applied");
    return STATUS_OK;
}

/* Entries before this one may have undone what the leader saw, so all is checked again (ORD-1). */
enum status shard_split_apply(struct shard *s, const struct command_call *call)
{
    struct split_order order;
    struct replica_base base;
    (void)decode_order(call->args[1], &order);
    replica_base(s->replica, &base);
    if (order.epoch <= s->state.split_epoch) {
        reached("split: its plan has ended");
        return STATUS_OK;
    }
    if (order.border == 0) {
        reached("split: called off");
        s->state.split_epoch = order.epoch;
        return STATUS_OK;
    }
    if (order.config_index != base.config.index || !is_at_rest(s) ||
        !is_divisible(s, order.border)) {
        reached("split: it has no effect");
        return STATUS_OK;
    }
    return split(s, &order, &base);
}

void shard_split_check(const struct shard *s)
{
    ensure(s->split.hold == SPLIT_HOLDS_NONE ||
           (s->split.until_us > 0 && s->split.order.border > 0));
}
