/*
 * This file tracks how far the state is applied, written back to the store, and durable there.
 * Entries may leave memory after the write-back, and the log once that is durable (LOG-12, LOG-13).
 */
#include "base/assert.h"
#include "base/mem.h"
#include "replication/consensus/replica_internal.h"

/* ---- the state at an index ------------------------------------------------------------------- */

static struct replica_base *add_change_point(struct replica *r)
{
    if (r->change_point_count == r->change_point_capacity) {
        r->change_point_capacity = r->change_point_capacity == 0 ? 4 : 2 * r->change_point_capacity;
        r->change_points =
            mem_realloc(r->change_points, r->change_point_capacity * sizeof r->change_points[0]);
    }
    return &r->change_points[r->change_point_count++];
}

void replica_state_begin(struct replica *r, const struct replica_base *base)
{
    r->change_point_count = 0;
    *add_change_point(r) = *base;
    r->index_applied = base->index;
    r->index_written_back = base->index;
}

enum status replica_state_advance(struct replica *r, uint64_t index, const struct kept_entry *e)
{
    ensure(r->change_point_count > 0);
    struct replica_base point = r->change_points[r->change_point_count - 1];
    ensure(index > point.index);
    bool is_change = e->kind == ENGINE_ENTRY_CHANGE;
    if (!is_change && e->term == point.term) {
        return STATUS_OK;
    }
    if (is_change) {
        if (engine_config_decode(bytes_of(e->payload, e->size), &point.config) != STATUS_OK) {
            return STATUS_CORRUPT;
        }
        point.config.index = index;
    }
    point.index = index;
    point.term = e->term;
    *add_change_point(r) = point;
    return STATUS_OK;
}

/* Returns the position of the last change point at or below `index`. */
static size_t change_point_at(const struct replica *r, uint64_t index)
{
    size_t i = r->change_point_count;
    while (i > 1 && r->change_points[i - 1].index > index) {
        i--;
    }
    ensure(i > 0 && r->change_points[i - 1].index <= index);
    return i - 1;
}

void replica_state_at(const struct replica *r, uint64_t index, struct replica_base *out_base)
{
    ensure(index <= r->index_applied);
    *out_base = r->change_points[change_point_at(r, index)];
    out_base->index = index;
}

void replica_base(const struct replica *r, struct replica_base *out_base)
{
    replica_state_at(r, r->index_applied, out_base);
}

uint32_t replica_generation(const struct replica *r)
{
    return r->generation;
}

uint64_t replica_synced_index(const struct replica *r)
{
    return r->synced.index;
}

/* ---- after a write-back: dropping entries from memory ---------------------------------------- */

/* Returns how many entries up to `index` to keep for lagging followers. */
static uint32_t trailing_before(const struct replica *r, uint64_t index)
{
    uint32_t count = 0;
    uint64_t bytes = 0;
    while (count < REPLICA_TRAILING_ENTRIES_MAX && replica_has_entry(r, index - count)) {
        bytes += replica_entry(r, index - count)->size;
        if (bytes > r->options.trailing_bytes) {
            break;
        }
        count++;
    }
    return count;
}

/* Returns the memory that the entries after `index` take. */
static uint64_t bytes_after(const struct replica *r, uint64_t index)
{
    uint64_t bytes = 0;
    for (uint64_t i = r->entry_last; i > index && i >= r->entry_first; i--) {
        bytes += replica_entry(r, i)->size + sizeof(struct kept_entry);
    }
    return bytes;
}

/* Returns how many entries up to `index` are pinned by a snapshot or a fetching follower. */
static uint32_t pinned_before(struct replica *r, uint64_t index)
{
    uint64_t fetched = replica_pull_first(r);
    if (fetched != REPLICA_PIN_NONE && bytes_after(r, fetched + 1) > r->options.pinned_bytes) {
        fetched = REPLICA_PIN_NONE;
    }
    uint64_t first = MIN(r->index_pinned, fetched);
    first = MAX(first, r->entry_first);
    if (first > index) {
        return 0;
    }
    reached("consensus: entries stay behind a snapshot");
    return (uint32_t)(index + 1 - first);
}

/*
 * Returns the first entry that some member may still need, if memory allows. Only a leader
 * knows how far a member has got; any other replica keeps all it has, as it may lead next.
 */
static uint64_t first_missed(struct replica *r, bool all_fit, bool *out_is_any_absent)
{
    uint64_t oldest = replica_first_payload(r);
    uint64_t first = REPLICA_PIN_NONE;
    struct engine_config config;
    engine_config(r->engine, &config);
    for (unsigned i = 0; i < config.count; i++) {
        uint64_t id = config.members[i].id;
        uint64_t match = replica_match(r, id);
        bool is_absent = replica_node(id) != replica_node(r->options.id) &&
                         !peers_is_connected(r->peers, replica_node(id));
        *out_is_any_absent = *out_is_any_absent || is_absent;
        bool may_adopt = oldest == r->index_adopted && r->role == ENGINE_LEADER;
        if (match == 0 && all_fit && (may_adopt || (is_absent && !r->has_given_up_absent))) {
            first = oldest;
        } else if (match >= oldest && match < first && id != r->options.id &&
                   bytes_after(r, match) <= r->options.missed_bytes) {
            first = match;
        }
    }
    return first;
}

/* Returns how many entries up to `index` stay, so that a member that returns needs no snapshot. */
static uint32_t missed_before(struct replica *r, uint64_t index)
{
    bool is_any_absent = false;
    uint64_t count = r->entry_last + 1 - r->entry_first;
    bool fits = r->kept_bytes + count * sizeof(struct kept_entry) <= r->options.missed_bytes;
    uint64_t first = first_missed(r, fits, &is_any_absent);
    r->has_given_up_absent = is_any_absent && (r->has_given_up_absent || !fits);
    if (first > index) {
        return 0;
    }
    reached("consensus: entries stay for a member that misses them");
    return (uint32_t)(index + 1 - first);
}

void replica_pin_entries(struct replica *r, uint64_t index)
{
    r->index_pinned = index;
}

uint64_t replica_pinned_bytes_max(const struct replica *r)
{
    return r->options.pinned_bytes;
}

#define LONE_PAYLOAD_PART 16u

/*
 * The engine keeps as many entries as may be in flight, whatever their size (G3), but needs only
 * their terms. So payloads beyond a byte limit are dropped, except the newest and the pinned ones.
 */
static void drop_payloads(struct replica *r, uint64_t index, uint32_t pinned)
{
    struct engine_config config;
    engine_config(r->engine, &config);
    /* Without other members, the payloads could only spare a first one its snapshot. */
    uint64_t most = r->options.payload_bytes / (config.count > 1 ? 1 : LONE_PAYLOAD_PART);
    uint64_t bytes = 0;
    uint64_t first = index + 1;
    while (first > r->payload_first && replica_has_entry(r, first - 1)) {
        bytes += replica_entry(r, first - 1)->size;
        if (bytes > most && first <= index && index + 1 - first >= pinned) {
            reached("consensus: payloads leave before their entries");
            break;
        }
        first--;
    }
    replica_drop_payloads(r, first);
}

void replica_shed_payloads(struct replica *r)
{
    if (r->engine == NULL || r->is_installing || r->is_stopped) {
        return;
    }
    uint64_t first = replica_first_payload(r);
    uint64_t end = MIN(r->index_compacted, r->index_written_back) + 1;
    end = MIN(end, MIN(r->index_pinned, replica_pull_first(r)));
    while (first < end && r->kept_bytes - r->pending_bytes > r->options.payload_bytes) {
        replica_drop_payloads(r, ++first);
    }
}

/*
 * Compaction must not pass index_config: up to there the engine knows the entries to be committed
 * and has been told about their configurations.
 */
static uint64_t compact_to(const struct replica *r)
{
    return MIN(r->index_written_back, r->index_config);
}

bool replica_can_compact(const struct replica *r)
{
    uint64_t index = compact_to(r);
    return r->engine != NULL && !r->is_installing && index >= ENGINE_SNAPSHOT_INDEX_MIN &&
           index > r->index_compacted;
}

enum status replica_compact(struct replica *r)
{
    uint64_t index = compact_to(r);
    struct replica_base base;
    replica_state_at(r, index, &base);
    uint32_t trailing = trailing_before(r, index);
    uint32_t pinned = pinned_before(r, index);
    uint32_t missed = missed_before(r, index);
    pinned = MAX(pinned, missed);
    trailing = MAX(trailing, pinned);
    r->index_compacted = index;
    enum status s = engine_compacted(r->engine,
                                     replica_now_ms(r),
                                     base.index,
                                     base.term,
                                     &base.config,
                                     trailing);
    if (s == STATUS_OK) {
        replica_drop(r, engine_log_offset(r->engine));
        drop_payloads(r, index, pinned);
    }
    return s;
}

void replica_drop_trailing(struct replica *r, uint64_t index)
{
    index = MIN(index, r->entry_last);
    while (r->entry_first <= index &&
           (index - r->entry_first >= REPLICA_TRAILING_ENTRIES_MAX ||
            r->kept_bytes - r->pending_bytes > r->options.trailing_bytes)) {
        replica_drop(r, r->entry_first);
    }
}

void replica_written_back(struct replica *r, uint64_t index)
{
    ensure(index <= r->index_applied);
    if (r->is_installing || index <= r->index_written_back) {
        return; /* The write-back is of a state being replaced, or adds nothing. */
    }
    r->index_written_back = index;
    if (r->engine == NULL) {
        replica_drop_trailing(r, index);
        return;
    }
    replica_settle(r, STATUS_OK);
}

/* ---- after a sync of the store: releasing the log -------------------------------------------- */

/* Drops change points that a later one supersedes at both the durable index and index_config. */
static void forget_change_points(struct replica *r)
{
    size_t past = 0;
    while (past + 1 < r->change_point_count &&
           r->change_points[past + 1].index <= r->synced.index &&
           r->change_points[past + 1].index <= r->index_config) {
        past++;
    }
    r->change_point_count -= past;
    memmove(r->change_points,
            r->change_points + past,
            r->change_point_count * sizeof r->change_points[0]);
}

void replica_synced(struct replica *r, uint64_t index)
{
    ensure(index <= r->index_applied);
    if (index <= r->synced.index) {
        return;
    }
    replica_state_at(r, index, &r->synced);
    forget_change_points(r);
}

/*
 * During an install the record describes the new state, although the INSTALL record is not durable
 * yet. That is safe because any replay that reaches this record has passed the INSTALL record.
 */
uint64_t replica_log_summary(struct replica *r, enum log_kind kind, uint64_t term, uint64_t index)
{
    struct group_record g = {
        .generation = r->is_installing ? r->install_generation : r->generation,
        .replica_id = r->options.id,
        .base = r->is_installing ? r->install : r->synced,
    };
    struct buf payload = buf_empty(KIB);
    group_record_encode(&g, &payload);
    uint64_t batch = replica_log_record(r, kind, term, index, buf_bytes(&payload));
    buf_deinit(&payload);
    return batch;
}

void replica_log_group(struct replica *r)
{
    (void)replica_log_summary(r, LOG_KIND_GROUP, r->term, r->vote);
}

bool replica_relocate(struct replica *r, uint64_t batch_last)
{
    if (r->is_installing) {
        return false; /* After a crash, the log before the install may still be needed. */
    }
    uint64_t first = r->synced.index + 1;
    if (first <= r->entry_last && (first < r->entry_first || first < r->payload_first)) {
        reached("consensus: entry to be copied has left the memory");
        return false;
    }
    /* Entries that are not durable are in newer segments, except perhaps for their first fragments.
     */
    uint64_t next = r->index_durable + 1;
    bool has_fragments = next <= r->index_logged || (next <= r->entry_last && r->logged_bytes > 0);
    if (has_fragments && replica_entry(r, next)->batch_first <= batch_last) {
        reached("consensus: entry is still being logged in pieces");
        return false;
    }
    for (uint64_t i = first; i <= r->entry_last && i <= r->index_durable; i++) {
        if (replica_entry(r, i)->batch_first <= batch_last) {
            replica_log_copy(r, i);
            r->index_copied = MAX(r->index_copied, i);
        }
    }
    return true;
}
