/* This replica does what a test of snapshots says, and checks the entries that it is to send. */
#ifndef UNIT_SNAPSHOT_FAKE_REPLICA_H
#define UNIT_SNAPSHOT_FAKE_REPLICA_H

#include "harness.h"
#include "replication/consensus/replica.h"

#define ENTRY_BYTES 936u
#define PINNED_BYTES_MAX 200000u

/* The group's replica, as far as snapshots ask it. */
struct replica {
    struct machine *machine;
    uint64_t id;
    bool is_leader;
    bool is_installing;
    uint32_t generation;
    uint64_t applied;
    uint64_t held;  /* the last replica_pin_entries, 0: none yet */
    uint64_t first; /* The log has no earlier entry. */
    uint64_t match; /* of each other one */
    bool holds_proposals;
    uint64_t appended; /* the last entry that replica_send_committed has brought without a gap */
    uint64_t appends;
    uint64_t entries_sent;
    bool has_rejected;
};

uint64_t replica_id(const struct replica *r)
{
    return r->id;
}

uint32_t replica_generation(const struct replica *r)
{
    return r->generation;
}

bool replica_is_leader(const struct replica *r)
{
    return r->is_leader;
}

bool replica_is_installing(const struct replica *r)
{
    return r->is_installing;
}

uint64_t replica_applied(const struct replica *r)
{
    return r->applied;
}

uint64_t replica_match(const struct replica *r, uint64_t replica_id)
{
    (void)replica_id;
    return r->match;
}

void replica_pin_entries(struct replica *r, uint64_t index)
{
    r->held = index;
}

uint64_t replica_pinned_bytes_max(const struct replica *r)
{
    (void)r;
    return PINNED_BYTES_MAX;
}

void replica_hold_proposals(struct replica *r, bool is_held)
{
    r->holds_proposals = is_held;
}

uint64_t replica_first_payload(const struct replica *r)
{
    return r->held > r->first ? r->held : r->first;
}

/* The payload lasts until the next call. Terms rise with the entries that follow any snapshot. */
static inline struct engine_entry entry_at(uint64_t index)
{
    static uint8_t payload[ENTRY_BYTES];
    put_u64_le(payload, index);
    return (struct engine_entry){
        .term = 5 + index / 50,
        .kind = ENGINE_ENTRY_COMMAND,
        .payload = bytes_of(payload, sizeof payload),
    };
}

struct engine_entry replica_applied_entry(const struct replica *r, uint64_t index)
{
    CHECK(index >= r->held && index <= r->applied);
    return entry_at(index);
}

struct shared *replica_entry_memory(const struct replica *r, uint64_t index)
{
    (void)r;
    (void)index;
    return NULL;
}

void replica_send_committed(struct replica *r,
                            uint64_t replica_id,
                            uint64_t prev_index,
                            uint64_t prev_term,
                            struct engine_entry *entries,
                            uint32_t count)
{
    (void)replica_id;
    CHECK(r->is_leader);
    CHECK_EQ(prev_term, entry_at(prev_index).term);
    for (uint32_t i = 0; i < count; i++) {
        struct engine_entry wanted = entry_at(prev_index + 1 + i);
        CHECK(entries[i].term == wanted.term && entries[i].kind == wanted.kind);
        CHECK_BYTES(entries[i].payload, wanted.payload);
    }
    r->appends++;
    r->entries_sent += count;
    r->has_rejected = prev_index > r->appended;
    if (prev_index <= r->appended && prev_index + count > r->appended) {
        r->appended = prev_index + count;
    }
}

bool replica_lacks_committed(const struct replica *r, uint64_t replica_id)
{
    (void)replica_id;
    return r->has_rejected;
}

#endif
