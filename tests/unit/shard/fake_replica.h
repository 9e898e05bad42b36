/*
 * A replica that does what the test says. The functions of consensus/replica.h that a shard calls
 * are defined here, so that no line of the real replica is linked: the test decides what commits,
 * what is confirmed and who leads.
 */
#ifndef SHARD_FAKE_REPLICA_H
#define SHARD_FAKE_REPLICA_H

#include "base/assert.h"
#include "harness.h"
#include "shard/shard_internal.h"

#ifndef ENTRIES_MAX
#define ENTRIES_MAX 4096u
#endif

/* The group's log, as this replica knows it. */
struct replica {
    struct shard *shard;
    bool is_leader;
    bool is_sole;                        /* Reads need no read round. */
    bool is_full;                        /* no room for another entry */
    struct buf entries[ENTRIES_MAX + 1]; /* by index, from 1 on */
    uint64_t index_last;
    uint64_t terms_passed; /* All entries count as of the current term. */
    uint64_t index_commit; /* read points of new reads */
    uint64_t index_applied;
    uint64_t index_reported; /* A follower may have committed up to here. */
    bool has_far_writer;
    uint64_t barrier; /* applied: all that was inherited */
    uint64_t round;   /* that new reads wait for */
    uint64_t confirmed;
    uint64_t question; /* that new reads at a follower wait for; 0: it can ask nobody */
    uint64_t pending_bytes;
    bool is_transferring;
    bool is_congested;
    bool is_writing;
    bool is_retired;
    bool is_newcomer;      /* The configuration of base_at lacks it. */
    uint64_t apply_to;     /* what world_apply wants applied */
    bool is_held;          /* apply() returned NOT_CACHED; replica_resume retries. */
    unsigned holds;        /* how often so far */
    uint64_t written_back; /* as the shard said last */
    uint64_t synced;
    uint64_t round_trip_ms;
    enum status apply_status; /* of the last apply() that failed */
};

/* ---- the replica below ----------------------------------------------------------------------- */

struct shared *replica_entry_memory(const struct replica *r, uint64_t index)
{
    (void)r;
    (void)index;
    return NULL;
}

uint64_t replica_propose(struct replica *r, struct bytes entry, struct shared *memory)
{
    (void)memory; /* copied all the same */
    if (!r->is_leader) {
        return 0;
    }
    ensure(r->index_last < ENTRIES_MAX);
    struct buf *copy = &r->entries[++r->index_last];
    buf_init(copy, SIZE_MAX / 2);
    buf_append_bytes(copy, entry);
    r->pending_bytes += entry.size;
    shard_replica_events()->arrived(r->shard, entry);
    return r->index_last;
}

bool replica_force(struct replica *r, uint64_t term, struct bytes entry)
{
    (void)term;
    r->is_leader = true;
    r->barrier = replica_propose(r, entry, NULL);
    r->is_leader = false; /* The test lets it win. */
    return true;
}

struct bytes replica_last_command(const struct replica *r)
{
    return buf_bytes(&r->entries[r->index_last]);
}

uint64_t replica_pending_count(const struct replica *r)
{
    return r->index_last - r->index_applied;
}

bool replica_read_begin(struct replica *r, uint64_t *out_index, uint64_t *out_round)
{
    if (r->is_leader) {
        *out_index = replica_read_index(r);
        *out_round = r->is_sole ? 0 : r->round;
    }
    return r->is_leader;
}

uint64_t replica_read_index(const struct replica *r)
{
    return MAX(r->index_commit, r->index_reported);
}

bool replica_note_writer(struct replica *r, uint32_t node)
{
    (void)node;
    return r->has_far_writer;
}

uint64_t replica_commit_index(const struct replica *r)
{
    return r->index_commit;
}

bool replica_can_ask_index(const struct replica *r)
{
    return r->question > 0;
}

uint64_t replica_leader_round_trip_ms(const struct replica *r)
{
    return r->round_trip_ms;
}

uint64_t replica_ask_index(struct replica *r)
{
    return r->question;
}

uint64_t replica_confirmed(const struct replica *r)
{
    return r->confirmed;
}

uint64_t replica_applied(const struct replica *r)
{
    return r->index_applied;
}

uint64_t replica_term(const struct replica *r)
{
    return r->terms_passed + 1;
}

uint64_t replica_durable_term(const struct replica *r)
{
    return replica_term(r);
}

bool replica_is_confirmed_by(const struct replica *r, uint64_t witness, uint64_t term)
{
    return r->is_leader && witness != 0 && term == replica_term(r);
}

uint64_t replica_entry_term(const struct replica *r, uint64_t index)
{
    (void)index;
    return replica_term(r);
}

uint64_t replica_last_index(const struct replica *r)
{
    return r->index_last;
}

bool replica_is_settled(const struct replica *r)
{
    return r->is_leader && r->index_applied >= r->barrier;
}

bool replica_is_writing(const struct replica *r)
{
    return r->is_writing;
}

bool replica_is_leader(const struct replica *r)
{
    return r->is_leader;
}

bool replica_is_transferring(const struct replica *r)
{
    return r->is_transferring;
}

uint64_t replica_pending_bytes(const struct replica *r)
{
    return r->pending_bytes;
}

enum hold replica_find_hold(struct replica *r, uint64_t bytes)
{
    (void)bytes;
    return r->is_full ? HOLD_PENDING_ENTRIES : HOLD_NONE;
}

bool replica_has_spare_room(const struct replica *r, uint64_t bytes)
{
    (void)bytes;
    return !r->is_transferring;
}

bool replica_is_congested(const struct replica *r)
{
    return r->is_congested;
}

uint64_t replica_ready_index(const struct replica *r)
{
    return r->apply_to;
}

struct bytes replica_ready_command(const struct replica *r, uint64_t index)
{
    return buf_bytes(&r->entries[index]);
}

/* Term 1, and one member since entry 1. */
static inline struct replica_base base_at(uint64_t index)
{
    return (struct replica_base){
        .index = index,
        .term = index > 0 ? 1 : 0,
        .config = {.index = index > 0 ? 1 : 0,
                   .count = index > 0 ? 1 : 0,
                   .members = {{1, .is_voter = true}}},
    };
}

uint64_t replica_id(const struct replica *r)
{
    return r->is_newcomer ? 2 : 1;
}

void replica_base(const struct replica *r, struct replica_base *out_base)
{
    *out_base = base_at(r->index_applied);
}

void replica_written_back(struct replica *r, uint64_t index)
{
    CHECK(index >= r->written_back && index <= r->index_applied);
    r->written_back = index;
}

void replica_synced(struct replica *r, uint64_t index)
{
    CHECK(index >= r->synced && index <= r->written_back);
    r->synced = index;
}

/* As the replica does: in order, until an entry has to wait for rows; then looks at what waits. */
static inline void world_go_on(struct replica *r)
{
    const struct replica_events *events = shard_replica_events();
    while (!r->is_held && r->index_applied < r->apply_to) {
        struct buf *entry = &r->entries[r->index_applied + 1];
        enum status s = events->apply(r->shard, r->index_applied + 1, buf_bytes(entry));
        r->is_held = s == STATUS_NOT_CACHED;
        if (s == STATUS_NOT_CACHED) {
            r->holds++;
            break;
        }
        r->apply_status = s;
        if (s != STATUS_OK) {
            return;
        }
        r->index_applied++;
        r->pending_bytes -= entry->size;
    }
    events->advanced(r->shard);
}

void replica_resume(struct replica *r)
{
    r->is_held = false;
    if (!r->is_retired) {
        world_go_on(r);
    }
}

void replica_stop(struct replica *r)
{
    r->is_leader = false;
    r->question = 0;
}

void replica_retire(struct replica *r)
{
    r->is_retired = true;
}

#endif
