/* This file puts libraft behind engine.h: startup, and all events except received messages. */
#include "replication/consensus/engine.h"

#include <assert.h>
#include <inttypes.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replication/consensus/engine_guards.h"
#include "replication/consensus/engine_internal.h"

/* Other versions have other defects, other rules of ownership, and another struct raft. */
#if RAFT_VERSION_NUMBER != 2201
#error "the guards are written for libraft 0.22.1 exactly"
#endif
#define RAFT_STRUCT_BYTES 992u

/*
 * The shard streams a snapshot of its own choice, not the one that libraft knows. libraft asks for
 * an install again whenever the follower reports that it lacks the snapshot. This timeout covers
 * followers whose answers libraft does not interpret that way. Asking too often costs nothing.
 */
#define INSTALL_TIMEOUT_MS 1000u
/* A yielding member campaigns this many timeouts late, so that the others can try twice first. */
#define YIELD_ELECTIONS 3u

struct engine *engine_create(const struct engine_options *options,
                             const struct engine_events *events,
                             void *owner)
{
    ensure(raft_version_number() == RAFT_VERSION_NUMBER);
    static_assert(sizeof(struct raft) == RAFT_STRUCT_BYTES, "another libraft");
    ensure(options->id > 0);
    ensure(options->heartbeat_ms > 0);
    ensure(options->heartbeat_ms < options->election_timeout_ms);
    ensure(options->max_inflight > 0);
    engine_heap_use();
    struct engine *e = mem_alloc_zero(sizeof(*e));
    e->events = *events;
    e->owner = owner;
    e->id = options->id;
    e->max_inflight = options->max_inflight;
    char address[ENGINE_ADDRESS_BYTES];
    engine_address(e->id, address);
    int rv = raft_init(&e->raft, NULL, NULL, e->id, address);
    ensure(rv == 0);
    e->raft.tracer = NULL; /* With any tracer, even a silent one, each step formats its messages. */
    raft_seed(&e->raft, options->seed);
    raft_set_election_timeout(&e->raft, options->election_timeout_ms);
    raft_set_heartbeat_timeout(&e->raft, options->heartbeat_ms);
    raft_set_install_snapshot_timeout(&e->raft, INSTALL_TIMEOUT_MS);
    raft_set_max_inflight_entries(&e->raft, options->max_inflight);
    raft_set_pre_vote(&e->raft, true);
    return e;
}

void engine_destroy(struct engine *e)
{
    if (e == NULL) {
        return;
    }
    raft_close(&e->raft, NULL);
    mem_free(e);
}

/* ---- start ----------------------------------------------------------------------------------- */

static enum status check_entries(const struct engine_start *start, struct error *error)
{
    uint64_t term = start->first_index == start->snapshot_index + 1 ? start->snapshot_term : 0;
    for (size_t i = 0; i < start->count; i++) {
        const struct engine_entry *entry = &start->entries[i];
        uint64_t index = start->first_index + i;
        struct engine_config config;
        if (entry->term == 0 || entry->term < term || entry->term > start->term) {
            return error_set(error,
                             STATUS_CORRUPT,
                             "entry %" PRIu64 " of term %" PRIu64 " after term %" PRIu64,
                             index,
                             entry->term,
                             term);
        }
        if (index == start->snapshot_index && entry->term != start->snapshot_term) {
            return error_set(error,
                             STATUS_CORRUPT,
                             "entry %" PRIu64 " is not the snapshot's",
                             index);
        }
        bool is_change = entry->kind == ENGINE_ENTRY_CHANGE;
        if (is_change && engine_config_decode(entry->payload, &config) != STATUS_OK) {
            return error_set(error, STATUS_CORRUPT, "entry %" PRIu64 ": no configuration", index);
        }
        if (index == 1 && !is_change) {
            return error_set(error, STATUS_CORRUPT, "entry 1 is not the founders' configuration");
        }
        term = entry->term;
    }
    return STATUS_OK;
}

static enum status check_start(const struct engine_start *start, struct error *error)
{
    uint64_t snapshot = start->snapshot_index;
    if (start->vote != 0 && start->term == 0) {
        return error_set(error, STATUS_CORRUPT, "a vote without a term");
    }
    if (start->term > ENGINE_NUMBER_MAX || snapshot > ENGINE_NUMBER_MAX) {
        return error_set(error, STATUS_CORRUPT, "term or index out of range");
    }
    if (snapshot > 0 &&
        (start->snapshot_term == 0 || start->snapshot_term > start->term ||
         !engine_config_is_valid(&start->snapshot_config) || start->snapshot_config.index == 0 ||
         start->snapshot_config.index > snapshot)) {
        return error_set(error, STATUS_CORRUPT, "snapshot %" PRIu64 " cannot be", snapshot);
    }
    if (start->first_index == 0 || start->first_index > snapshot + 1 ||
        start->first_index + start->count <= snapshot) {
        return error_set(error,
                         STATUS_CORRUPT,
                         "log of %zu entries from %" PRIu64 " with snapshot %" PRIu64,
                         start->count,
                         start->first_index,
                         snapshot);
    }
    return check_entries(start, error);
}

/* Finds the configuration in force at startup. Returns false if the member has none yet. */
static bool start_config(const struct engine_start *start, struct engine_config *out)
{
    for (size_t i = start->count; i > 0; i--) {
        const struct engine_entry *entry = &start->entries[i - 1];
        uint64_t index = start->first_index + i - 1;
        if (entry->kind == ENGINE_ENTRY_CHANGE && index > start->snapshot_config.index) {
            enum status s = engine_config_decode(entry->payload, out);
            ensure(s == STATUS_OK);
            return true;
        }
    }
    *out = start->snapshot_config;
    return start->snapshot_index > 0;
}

/* libraft takes ownership of the configuration in the result. */
static struct raft_snapshot_metadata metadata_of(uint64_t index,
                                                 uint64_t term,
                                                 const struct engine_config *config)
{
    ensure(engine_config_is_valid(config));
    ensure(config->index > 0 && config->index <= index);
    struct raft_snapshot_metadata metadata = {.index = index, .term = term};
    metadata.configuration_index = config->index;
    engine_config_to_raft(config, &metadata.configuration);
    return metadata;
}

static int step_start(struct engine *e, const struct engine_start *start)
{
    struct raft_snapshot_metadata metadata;
    struct raft_event event = {.type = RAFT_START};
    event.start.term = e->raft.current_term;
    event.start.voted_for = e->raft.voted_for;
    if (start->snapshot_index > 0) {
        metadata =
            metadata_of(start->snapshot_index, start->snapshot_term, &start->snapshot_config);
        event.start.metadata = &metadata;
    }
    event.start.start_index = start->first_index;
    event.start.n_entries = (unsigned)start->count;
    event.start.entries = raft_malloc(start->count * sizeof(struct raft_entry));
    void *block = engine_entries_to_raft(start->entries, start->count, event.start.entries);
    int rv = engine_step(e, &event);
    if (rv == 0) {
        raft_free(block);
        raft_free(event.start.entries);
    }
    return rv;
}

enum status engine_start(struct engine *e,
                         uint64_t now_ms,
                         const struct engine_start *start,
                         struct error *error)
{
    ensure(!e->is_started);
    enum status s = check_start(start, error);
    if (s != STATUS_OK) {
        return s;
    }
    e->is_started = true;
    engine_begin(e, now_ms);
    e->term = start->term;
    e->vote = start->vote;
    e->commit = start->snapshot_index;
    e->raft_commit = start->snapshot_index;
    e->last_index = start->first_index + start->count - 1;
    e->raft.current_term = start->term;
    e->raft.voted_for = start->vote;
    struct engine_config config;
    if (start_config(start, &config) && guard_g4_is_sole_voter(&config, e->id)) {
        e->raft.current_term++;
        e->raft.voted_for = e->id;
    }
    s = engine_tell(e, step_start(e, start));
    return s == STATUS_OK ? s : error_set(error, s, "libraft cannot start from the log");
}

/* ---- time, disk, the state machine ----------------------------------------------------------- */

void engine_set_yielding(struct engine *e, bool is_yielding)
{
    e->is_yielding = is_yielding;
}

void engine_skip_timeout(struct engine *e)
{
    if (e->raft.state == RAFT_FOLLOWER) {
        e->raft.follower_state.randomized_election_timeout = 0;
    }
}

/* libraft's setter would draw a new random timeout, which favours the short ones if repeated. */
void engine_set_timeout(struct engine *e, uint32_t timeout_ms)
{
    struct raft *r = &e->raft;
    ensure(timeout_ms > r->heartbeat_timeout);
    if (r->state != RAFT_LEADER) {
        unsigned *drawn_ms = r->state == RAFT_FOLLOWER
                                 ? &r->follower_state.randomized_election_timeout
                                 : &r->candidate_state.randomized_election_timeout;
        uint64_t scaled = (uint64_t)*drawn_ms * timeout_ms + r->election_timeout / 2;
        *drawn_ms = (unsigned)(scaled / r->election_timeout);
    }
    r->election_timeout = timeout_ms;
}

uint64_t engine_heard_ms(const struct engine *e)
{
    return e->raft.election_timer_start;
}

void engine_forget_leader(struct engine *e)
{
    ensure(e->raft.state == RAFT_FOLLOWER);
    e->raft.follower_state.current_leader.id = 0;
}

/* libraft's followers vote for nobody while they know a leader, however long it has been silent. */
static bool must_forget_leader(const struct engine *e)
{
    return e->is_yielding && e->raft.state == RAFT_FOLLOWER &&
           e->raft.follower_state.current_leader.id != 0;
}

uint64_t engine_due_ms(const struct engine *e)
{
    const struct raft *r = &e->raft;
    ensure(e->is_started);
    if (must_forget_leader(e)) {
        return r->election_timer_start + r->election_timeout;
    }
    bool is_late = e->is_yielding && r->state == RAFT_FOLLOWER;
    return raft_timeout(r) + (is_late ? (uint64_t)YIELD_ELECTIONS * r->election_timeout : 0);
}

enum status engine_tick(struct engine *e, uint64_t now_ms)
{
    engine_begin(e, now_ms);
    if (e->is_halted) {
        return STATUS_CORRUPT;
    }
    struct raft *r = &e->raft;
    if (now_ms < engine_due_ms(e)) {
        return STATUS_OK;
    }
    if (must_forget_leader(e)) {
        engine_forget_leader(e);
        return STATUS_OK;
    }
    struct engine_config config;
    engine_config(e, &config);
    if (r->state == RAFT_FOLLOWER && guard_g4_is_sole_voter(&config, e->id)) {
        r->current_term++;
        r->voted_for = e->id;
    }
    bool forgets = guard_g7_forgets_leader(r, now_ms);
    if (r->state == RAFT_LEADER) {
        r->election_timer_start = guard_g12_contact_since(r, e->leads_since_ms, now_ms);
    }
    guard_g13_stand_again(r);
    guard_g17_next_round(&e->tie);
    struct guard_streams late = guard_g15_suspend(r);
    struct raft_event event = {.type = RAFT_TIMEOUT};
    int rv = engine_step(e, &event);
    guard_g15_resume(r, &late);
    if (forgets && r->state == RAFT_FOLLOWER) {
        r->follower_state.current_leader.id = 0;
    }
    return engine_tell(e, rv);
}

/* The heartbeat timeout only paces a leader's messages, so no promise depends on it. */
enum status engine_beat(struct engine *e, uint64_t now_ms)
{
    unsigned heartbeat_ms = e->raft.heartbeat_timeout;
    raft_set_heartbeat_timeout(&e->raft, 1);
    enum status s = engine_tick(e, now_ms);
    raft_set_heartbeat_timeout(&e->raft, heartbeat_ms);
    return s;
}

enum status engine_persisted(struct engine *e, uint64_t now_ms, uint64_t index)
{
    engine_begin(e, now_ms);
    if (e->is_halted) {
        return STATUS_CORRUPT;
    }
    /* Reporting a write of entries that were removed since would be a false acknowledgement. */
    ensure(index <= e->last_index);
    ensure(!e->raft.snapshot.installing);
    if (index <= e->raft.last_stored) {
        return STATUS_OK;
    }
    struct raft_event event = {.type = RAFT_PERSISTED_ENTRIES};
    event.persisted_entries.index = index;
    return engine_tell(e, engine_step(e, &event));
}

enum status engine_config_applied(struct engine *e,
                                  uint64_t now_ms,
                                  uint64_t index,
                                  struct bytes payload)
{
    engine_begin(e, now_ms);
    ensure(index <= e->commit);
    struct engine_config config;
    if (e->is_halted || engine_config_decode(payload, &config) != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    struct raft_event event = {.type = RAFT_CONFIGURATION};
    event.configuration.index = index;
    engine_config_to_raft(&config, &event.configuration.conf);
    return engine_tell(e, engine_step(e, &event));
}

enum status engine_compacted(struct engine *e,
                             uint64_t now_ms,
                             uint64_t index,
                             uint64_t term,
                             const struct engine_config *config,
                             uint32_t trailing)
{
    engine_begin(e, now_ms);
    if (e->is_halted) {
        return STATUS_CORRUPT;
    }
    const struct raft *r = &e->raft;
    ensure(!r->snapshot.installing);
    ensure(index >= ENGINE_SNAPSHOT_INDEX_MIN);
    ensure(index > r->trail.snapshot.index);
    ensure(index <= e->commit);
    ensure(index <= r->last_stored); /* A restart must not find a log shorter than the state. */
    ensure(guard_term_of(r, index) == term);
    ensure(config->index <= r->configuration_committed_index);
    struct raft_event event = {.type = RAFT_SNAPSHOT};
    event.snapshot.metadata = metadata_of(index, term, config);
    event.snapshot.trailing = guard_g3_trailing(trailing, e->max_inflight);
    return engine_tell(e, engine_step(e, &event));
}

enum status engine_installed(struct engine *e,
                             uint64_t now_ms,
                             uint64_t index,
                             uint64_t term,
                             const struct engine_config *config)
{
    engine_begin(e, now_ms);
    if (e->is_halted) {
        return STATUS_CORRUPT;
    }
    ensure(e->raft.snapshot.installing);
    ensure(index == e->raft.trail.snapshot.index);
    ensure(term == e->raft.trail.snapshot.term);
    struct raft_event event = {.type = RAFT_PERSISTED_SNAPSHOT};
    event.persisted_snapshot.metadata = metadata_of(index, term, config);
    event.persisted_snapshot.last = true;
    return engine_tell(e, engine_step(e, &event));
}

/* ---- leader operations ----------------------------------------------------------------------- */

static bool can_submit(const struct engine *e)
{
    return !e->is_halted && e->raft.state == RAFT_LEADER && raft_transferee(&e->raft) == 0;
}

/* Appends one entry. The caller has checked can_submit(). */
static enum status submit(struct engine *e, enum engine_entry_kind kind, struct bytes payload)
{
    struct engine_entry entry = {
        .term = raft_current_term(&e->raft),
        .kind = kind,
        .payload = payload,
    };
    struct raft_entry submitted;
    void *block = engine_entries_to_raft(&entry, 1, &submitted);
    struct raft_event event = {.type = RAFT_SUBMIT};
    event.submit.entries = &submitted;
    /* If a SUBMIT of several entries fails midway, libraft's state is inconsistent. */
    event.submit.n = 1;
    engine_offer(e, &entry, 1, e->last_index + 1);
    int rv = engine_step(e, &event);
    ensure(rv == 0); /* The callers have ruled out every reason for a refusal. */
    enum status s = engine_tell(e, rv);
    raft_free(block);
    return s;
}

enum status engine_propose(struct engine *e,
                           uint64_t now_ms,
                           struct bytes payload,
                           uint64_t *out_index)
{
    engine_begin(e, now_ms);
    if (!can_submit(e)) {
        return STATUS_BUSY;
    }
    enum status s = submit(e, ENGINE_ENTRY_COMMAND, payload);
    *out_index = e->last_index;
    return s;
}

enum status engine_change(struct engine *e,
                          uint64_t now_ms,
                          const struct engine_config *config,
                          uint64_t *out_index)
{
    engine_begin(e, now_ms);
    const struct raft *r = &e->raft;
    if (!can_submit(e) || r->configuration_uncommitted_index != 0 ||
        r->leader_state.promotee_id != 0) {
        return STATUS_BUSY;
    }
    struct engine_config current;
    engine_config(e, &current);
    if (!engine_config_is_valid(config) || !engine_config_is_one_change(&current, config) ||
        !guard_g4_leaves_voters(config, e->id)) {
        return STATUS_INVALID;
    }
    /* With that entry alone in its log, it could neither campaign nor give the old set its vote. */
    if (engine_config_is_joint(&current) && !engine_config_is_voter(config, e->id)) {
        return STATUS_INVALID;
    }
    if (!guard_g11_may_change(r)) {
        /* libraft gives a new leader no no-op if all of its log is committed. */
        if (guard_term_of(r, e->last_index) != r->current_term) {
            enum status s = submit(e, ENGINE_ENTRY_NOOP, bytes_of(NULL, 0));
            return s == STATUS_OK ? STATUS_BUSY : s;
        }
        return STATUS_BUSY;
    }
    struct buf payload = buf_empty(SIZE_MAX);
    engine_config_encode(config, &payload);
    enum status s = submit(e, ENGINE_ENTRY_CHANGE, buf_bytes(&payload));
    buf_deinit(&payload);
    *out_index = e->last_index;
    return s;
}

enum status engine_transfer(struct engine *e, uint64_t now_ms, uint64_t target)
{
    engine_begin(e, now_ms);
    if (!can_submit(e)) {
        return STATUS_BUSY;
    }
    if (target == e->id || guard_role_of(&e->raft, target) != RAFT_VOTER) {
        return STATUS_INVALID;
    }
    /* A lagging target would get TIMEOUT_NOW too early and ignore it, failing the transfer. */
    if (engine_match(e, target) != e->last_index) {
        return STATUS_BUSY;
    }
    struct raft_event event = {.type = RAFT_TRANSFER};
    event.transfer.server_id = target;
    int rv = engine_step(e, &event);
    ensure(rv == 0);
    return engine_tell(e, rv);
}

bool engine_is_transferring(const struct engine *e)
{
    return e->raft.state == RAFT_LEADER && raft_transferee(&e->raft) != 0;
}

bool engine_is_streaming(const struct engine *e, uint64_t peer)
{
    return guard_is_streaming(&e->raft, peer);
}

void engine_sent_up_to(struct engine *e, uint64_t peer, uint64_t index)
{
    ensure(index <= e->last_index);
    guard_set_next(&e->raft, peer, index + 1);
}

void engine_probe(struct engine *e, uint64_t peer)
{
    guard_end_stream(&e->raft, peer);
}

/* ---- state ----------------------------------------------------------------------------------- */

enum engine_role engine_role(const struct engine *e)
{
    return e->role;
}

uint64_t engine_term(const struct engine *e)
{
    return e->term;
}

uint64_t engine_vote(const struct engine *e)
{
    return e->vote;
}

uint64_t engine_leader(const struct engine *e)
{
    if (e->role == ENGINE_FOLLOWER && e->raft.state == RAFT_FOLLOWER) {
        return e->raft.follower_state.current_leader.id;
    }
    return e->role == ENGINE_LEADER ? e->id : 0;
}

uint64_t engine_commit_index(const struct engine *e)
{
    return e->commit;
}

uint64_t engine_last_index(const struct engine *e)
{
    return e->last_index;
}

uint64_t engine_log_offset(const struct engine *e)
{
    return e->raft.trail.offset;
}

uint64_t engine_match(const struct engine *e, uint64_t peer)
{
    raft_index match = 0;
    if (e->raft.state != RAFT_LEADER || raft_match_index(&e->raft, peer, &match) != 0) {
        return 0;
    }
    return match;
}

void engine_config(const struct engine *e, struct engine_config *out_config)
{
    const struct raft *r = &e->raft;
    uint64_t pending = r->configuration_uncommitted_index;
    uint64_t index = pending != 0 ? pending : r->configuration_committed_index;
    engine_config_from_raft(&r->configuration, index, out_config);
}

uint64_t engine_dropped(const struct engine *e)
{
    return e->dropped_count;
}
