/* This file keeps a group's entries in memory and passes them to the engine and to apply(). */
#include "base/assert.h"
#include "base/mem.h"
#include "replication/consensus/replica_internal.h"

#define RING_MIN 64u

/* ---- entries --------------------------------------------------------------------------------- */

static struct kept_entry *slot(const struct replica *r, uint64_t index)
{
    return &r->entries[index & (r->entry_capacity - 1)];
}

bool replica_has_entry(const struct replica *r, uint64_t index)
{
    return index >= r->entry_first && index <= r->entry_last;
}

struct kept_entry *replica_entry(const struct replica *r, uint64_t index)
{
    ensure(replica_has_entry(r, index));
    return slot(r, index);
}

/* Grows the ring to hold the range first … last, which includes all current entries. */
static void make_room(struct replica *r, uint64_t first, uint64_t last)
{
    uint64_t capacity = r->entry_capacity == 0 ? RING_MIN : r->entry_capacity;
    while (last - first >= capacity) {
        capacity *= 2;
    }
    if (capacity == r->entry_capacity) {
        return;
    }
    struct kept_entry *entries = mem_alloc(capacity * sizeof entries[0]);
    for (uint64_t i = r->entry_first; i <= r->entry_last; i++) {
        entries[i & (capacity - 1)] = *slot(r, i);
    }
    mem_free(r->entries);
    r->entries = entries;
    r->entry_capacity = capacity;
}

void replica_keep(struct replica *r, uint64_t term, uint8_t kind, struct bytes payload)
{
    ensure(kind >= ENGINE_ENTRY_COMMAND && kind <= ENGINE_ENTRY_CHANGE);
    make_room(r, r->entry_first, r->entry_last + 1);
    uint64_t index = ++r->entry_last;
    struct kept_entry *e = slot(r, index);
    *e = (struct kept_entry){.term = term, .kind = kind, .size = (uint32_t)payload.size};
    if (shared_holds(r->given, payload)) {
        e->memory = shared_ref(r->given);
        e->payload = r->given->buf.data + (payload.data - r->given->buf.data);
    } else if (payload.size > 0) {
        e->payload = mem_alloc(payload.size);
        memcpy(e->payload, payload.data, payload.size);
    }
    r->kept_bytes += payload.size;
    r->pending_bytes += index > r->index_applied ? payload.size : 0;
}

void replica_keep_front(struct replica *r, uint64_t index, const struct kept_entry *entry)
{
    if (r->entry_last < r->entry_first) {
        r->entry_first = index + 1;
        r->entry_last = index;
    }
    ensure(index + 1 == r->entry_first);
    make_room(r, index, r->entry_last);
    r->entry_first = index;
    *slot(r, index) = *entry;
    r->kept_bytes += entry->size;
    r->pending_bytes += index > r->index_applied ? entry->size : 0;
}

void replica_free_payload(struct kept_entry *e)
{
    if (e->memory != NULL) {
        shared_unref(e->memory);
    } else {
        mem_free(e->payload);
    }
    e->memory = NULL;
    e->payload = NULL;
    e->size = 0;
}

struct shared *replica_entry_memory(const struct replica *r, uint64_t index)
{
    return replica_entry(r, index)->memory;
}

uint64_t replica_entry_term(const struct replica *r, uint64_t index)
{
    return replica_entry(r, index)->term;
}

static void let_go(struct replica *r, uint64_t index)
{
    struct kept_entry *e = slot(r, index);
    r->kept_bytes -= e->size;
    r->pending_bytes -= index > r->index_applied ? e->size : 0;
    replica_free_payload(e);
}

void replica_truncate(struct replica *r, uint64_t index)
{
    while (r->entry_last >= index && r->entry_last >= r->entry_first) {
        if (r->engine != NULL) {
            replica_forget_unlogged(r, r->entry_last);
        }
        let_go(r, r->entry_last);
        r->entry_last--;
    }
    if (r->index_durable >= index) {
        r->index_durable = index - 1;
    }
}

void replica_drop(struct replica *r, uint64_t index)
{
    ensure(index <= r->index_applied);
    while (r->entry_first <= index && r->entry_first <= r->entry_last) {
        let_go(r, r->entry_first);
        r->entry_first++;
    }
}

void replica_drop_payloads(struct replica *r, uint64_t index)
{
    ensure(index <= r->index_applied + 1);
    for (uint64_t i = replica_first_payload(r); i < index && i <= r->entry_last; i++) {
        let_go(r, i);
    }
    r->payload_first = MAX(r->payload_first, index);
}

void replica_void(struct replica *r, uint64_t index)
{
    for (uint64_t i = r->entry_first; i <= r->entry_last; i++) {
        let_go(r, i);
    }
    ensure(r->kept_bytes == 0);
    ensure(r->pending_bytes == 0);
    log_expect(r->log, -(int64_t)r->unlogged_bytes);
    r->unlogged_bytes = 0;
    r->logged_bytes = 0;
    r->index_logged = index - 1;
    r->entry_first = index;
    r->entry_last = index - 1;
}

/* ---- to the engine and the state machine ----------------------------------------------------- */

static struct engine_entry engine_entry_of(const struct kept_entry *e)
{
    return (struct engine_entry){
        .term = e->term,
        .kind = (enum engine_entry_kind)e->kind,
        .payload = bytes_of(e->payload, e->size),
    };
}

uint64_t replica_first_payload(const struct replica *r)
{
    return MAX(r->payload_first, r->entry_first);
}

struct engine_entry replica_applied_entry(const struct replica *r, uint64_t index)
{
    ensure(index >= replica_first_payload(r) && index <= r->index_applied);
    return engine_entry_of(replica_entry(r, index));
}

/* An entry at which apply waits is left out, because the owner is already fetching its rows. */
void replica_tell_arrivals(struct replica *r)
{
    if (r->index_arrived == 0 || r->events->arrived == NULL) {
        return;
    }
    uint64_t index = MAX(r->index_arrived, r->index_applied + (r->is_waiting ? 2 : 1));
    r->index_arrived = 0;
    for (; replica_has_entry(r, index); index++) {
        struct engine_entry entry = engine_entry_of(replica_entry(r, index));
        if (entry.kind == ENGINE_ENTRY_COMMAND) {
            r->events->arrived(r->owner, entry.payload);
        }
    }
}

void replica_load(struct replica *r, uint64_t from, uint32_t count)
{
    if (count > r->loaded_capacity) {
        r->loaded = mem_realloc(r->loaded, count * sizeof r->loaded[0]);
        r->loaded_capacity = count;
    }
    for (uint32_t i = 0; i < count; i++) {
        r->loaded[i] = engine_entry_of(replica_entry(r, from + i));
    }
}

static enum status apply_one(struct replica *r, uint64_t index)
{
    const struct kept_entry *e = replica_entry(r, index);
    if (e->kind == ENGINE_ENTRY_COMMAND) {
        r->is_waiting = true; /* This is set first, as apply() may call replica_resume itself. */
        enum status s = r->events->apply(r->owner, index, bytes_of(e->payload, e->size));
        if (s == STATUS_NOT_CACHED) {
            reached("consensus: apply waits for rows");
            return s;
        }
        r->is_waiting = false;
        if (s != STATUS_OK) {
            return s;
        }
    }
    enum status s = replica_state_advance(r, index, e);
    if (s == STATUS_OK) {
        r->pending_bytes -= e->size;
        r->index_applied = index;
    }
    return s;
}

enum status replica_apply_up_to(struct replica *r, uint64_t index)
{
    enum status s = STATUS_OK;
    while (s == STATUS_OK && r->index_applied < index) {
        s = apply_one(r, r->index_applied + 1);
    }
    return s;
}
