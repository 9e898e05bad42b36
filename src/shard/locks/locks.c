/*
 * This file connects the group's lock table (src/model/lock) to the shard: it stores the table's
 * rows, applies the requests in entries, and answers the others as reads.
 */
#include "command/locks.h"

#include "base/assert.h"
#include "shard/shard_internal.h"

/* ---- the table ------------------------------------------------------------------------------- */

/* Most leases end before the next write-back, and then leave nothing for the engine to do. */
static void put_row(void *owner, uint64_t number, const struct bytes *value)
{
    struct shard *s = owner;
    s->coordinates = true;
    buf_clear(&s->row_key, SIZE_MAX);
    row_key_append_lease(&s->row_key, s->options.group, s->saved.generation, number);
    if (value != NULL) {
        store_put(s->store, buf_bytes(&s->row_key), blob_copy(*value));
    } else if (number > s->saved.operations) {
        store_retract(s->store, buf_bytes(&s->row_key));
    } else {
        store_delete(s->store, buf_bytes(&s->row_key));
    }
}

static void put_no_row(void *owner, uint64_t number, const struct bytes *value)
{
    (void)owner;
    (void)number;
    (void)value;
}

static void on_repeated_notice(void *owner, const struct lock_notice *notice)
{
    const struct shard *s = owner;
    if (s->options.lock_seen != NULL) {
        s->options.lock_seen(s->env, s->options.group, notice);
    }
}

/* Only the leader tells, so that a notice comes once, and not again when the log is replayed. */
static void on_notice(void *owner, const struct lock_notice *notice)
{
    struct shard *s = owner;
    on_repeated_notice(s, notice);
    if (!replica_is_leader(s->replica)) {
        return;
    }
    s->stats->locks_granted += notice->event == LOCK_EVENT_GRANTED ? 1 : 0;
    s->stats->locks_lost += notice->event == LOCK_EVENT_LOST ? 1 : 0;
    if (s->options.lock_notice != NULL) {
        s->options.lock_notice(s->options.owner, s->options.group, notice);
    }
}

struct lock_table *shard_locks_create(struct shard *s)
{
    struct lock_table_options options = {
        .operations = &s->state.operations,
        .hash_seed = s->options.hash_seed,
        .put_row = put_row,
        .notice = on_notice,
        .owner = s,
    };
    return lock_table_create(&options);
}

void shard_locks_connect(struct shard *s, const struct view *view)
{
    struct lane lane = shard_lane(s, view);
    struct lock_table_options options = {
        .operations = lane.counter,
        .hash_seed = s->options.hash_seed,
        .put_row = lane.is_ahead ? put_no_row : put_row,
        .notice = lane.locks == shard_newest_locks(s) ? on_notice : on_repeated_notice,
        .owner = s,
    };
    lock_table_connect(lane.locks, &options);
    s->coordinates = s->coordinates || lock_table_rows(lane.locks) > 0;
}

struct blob *shard_holders(void *shard, struct bytes name)
{
    return lock_table_holders(((struct shard *)shard)->state.locks, name);
}

/* Returns the unapplied proposal that is likely to grant a claim, or 0. Full disks may hold it up.
 */
static uint64_t expected_grant(const struct shard *s, uint64_t number)
{
    uint64_t proposal = lock_table_expected(shard_newest_locks(s), number);
    return proposal > shard_coordinated_proposal(s) && !shard_is_out_of_space(s) ? proposal : 0;
}

bool shard_has_waited(const struct shard *s, uint64_t number)
{
    return lock_table_has_waited(shard_newest_locks(s), number) || expected_grant(s, number) != 0;
}

struct lock_counts shard_lock_counts(const struct shard *s)
{
    return lock_table_counts(s->state.locks);
}

uint64_t shard_lease_count(const struct shard *s)
{
    return lock_table_rows(s->state.locks);
}

uint64_t shard_lock_memory(const struct shard *s)
{
    return lock_table_memory(shard_newest_locks(s));
}

void shard_allow_locks(struct shard *s, uint64_t bytes)
{
    s->lock_bytes_allowed = bytes;
}

/* ---- requests -------------------------------------------------------------------------------- */

enum status shard_locks_validate(const struct command *command, struct bytes argument)
{
    struct lock_request request;
    enum status status = lock_request_read(argument, &request);
    if (status == STATUS_UNSUPPORTED) {
        return status;
    }
    return status == STATUS_OK && lock_carrier(request.verb) == command ? status : STATUS_CORRUPT;
}

struct naming {
    command_key_fn fn;
    void *ctx;
};

static bool name_as_key(void *ctx, struct bytes name)
{
    const struct naming *to = ctx;
    return to->fn(to->ctx, DATABASE_HOLDERS, name, true);
}

bool shard_locks_each_name(struct lock_table *t,
                           struct bytes argument,
                           command_key_fn fn,
                           void *ctx)
{
    struct lock_request request;
    return lock_request_read(argument, &request) != STATUS_OK ||
           lock_table_each_name(t, &request, name_as_key, &(struct naming){fn, ctx});
}

bool shard_locks_each_key(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx)
{
    return shard_locks_each_name(shard_newest_locks(s), argument, fn, ctx);
}

static struct lock_request request_in(const struct shard *s)
{
    struct lock_request request;
    enum status status = lock_request_read(s->args.list[1], &request);
    ensure(status == STATUS_OK); /* shard_validate has validated it. */
    return request;
}

static struct lock_call call_of(const struct shard *s,
                                const struct request_id *id,
                                uint8_t resp,
                                struct buf *reply)
{
    return (struct lock_call){
        .clock_us = shard_lease_clock_us(s),
        .node = id->node,
        .start_number = id->start_number,
        .slot_end = s->state.range.end,
        .resp = resp,
        .reply = reply,
    };
}

enum status shard_locks_apply(struct shard *s, const struct command_call *call)
{
    struct lock_request request = request_in(s);
    struct lane lane = shard_lane(s, call->view);
    struct lock_call lock_call = call_of(s, &lane.at->request, call->resp, call->reply);
    lock_call.time_ms = lane.time_ms;
    lock_call.term = lane.at->term;
    lock_call.memory_max = lane.at->lock_bytes_max;
    lock_table_apply(lane.locks, &request, &lock_call);
    return STATUS_OK;
}

static void on_expected(void *ctx, uint64_t number)
{
    const struct shard *s = ctx;
    if (s->options.grant_expected != NULL) {
        s->options.grant_expected(s->options.owner, s->options.group, number);
    }
}

void shard_locks_expect(struct shard *s, struct bytes encoded, uint64_t proposal)
{
    if (lock_table_counts(shard_newest_locks(s)).waiters > 0) {
        struct shard_command c;
        shard_decode(s, encoded, &c);
        struct lock_request request = request_in(s);
        lock_table_expect(shard_newest_locks(s), &request, proposal, on_expected, s);
    }
}

/* A node may speak only for its own replica (ROUTER-9). */
bool shard_locks_have_witness(const struct shard *s, const struct entry_command *c)
{
    struct lock_request request = request_in(s);
    return request.verb == LOCK_LOOK && replica_node(request.client) == c->request.node &&
           replica_is_confirmed_by(s->replica, request.client, request.number);
}

static uint64_t lengthen(struct shard *s, const struct lock_stub *stub, uint32_t ttl_ms)
{
    struct buf argument;
    reached("shard: a lease gets a longer TTL");
    shard_lease_argument(&argument, (struct lock_request){LOCK_LENGTHEN, .ttl_ms = ttl_ms}, stub);
    struct bytes bytes = buf_bytes(&argument);
    uint64_t proposal = shard_gather_own(s, COMMAND_ID_LOCKFREE, 0, &bytes, 1);
    buf_deinit(&argument);
    return proposal;
}

bool shard_locks_may_pass(const struct shard *s, const struct shard_request *r)
{
    return shard_leads_leases(s) &&
           (request_in(s).verb == LOCK_RENEW || r->read.locking <= shard_coordinated_proposal(s));
}

uint64_t shard_locks_read(struct shard *s,
                          const struct entry_command *c,
                          bool is_behind,
                          struct buf *reply)
{
    struct lock_stub stub;
    struct lock_request request = request_in(s);
    shard_watch_leases(s);
    for (struct bytes rest = request.items;
         request.verb == LOCK_LOOK && lock_stub_take(&rest, &stub);) {
        if (expected_grant(s, stub.number) != 0) {
            reached("shard: a look waits for its grant");
            return expected_grant(s, stub.number);
        }
    }
    struct lock_call call = call_of(s, &c->request, c->resp, reply);
    call.time_ms = shard_now_ms(s);
    call.is_behind = is_behind;
    switch (lock_table_read(shard_newest_locks(s), &request, &call, &stub)) {
    case LOCK_IS_ANSWERED:
        shard_watch_leases(s);
        return 0;
    case LOCK_NEEDS_LENGTH:
        return shard_is_out_of_space(s) ? UINT64_MAX : lengthen(s, &stub, request.ttl_ms);
    case LOCK_AWAITS_END:
        reached("shard: a keepalive meets the END of its lease");
        /* An END in the lock queue has no proposal yet, so the read looks again after the next. */
        return shard_coordinated_proposal(s) + 1;
    }
    unreachable("every reading means something");
}
