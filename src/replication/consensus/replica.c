#include "replication/consensus/replica.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "replication/consensus/replica_internal.h"

/* Bytes limit what is in flight (replica_send.c), so the engine's limit is never reached. */
#define INFLIGHT_ENTRIES_MAX (REPLICA_FLIGHT_BYTES_MAX / 8)
/*
 * Groups stop adding entries while the log's backlog exceeds this. The windows of many groups
 * together could overflow a batch.
 */
#define LOG_BYTES_MAX (128u * MIB)
/*
 * A batch takes about this many bytes of entries, which a slow disk syncs within an election
 * timeout.
 */
#define BATCH_BYTES (3u * MIB)
#define FRAGMENT_BYTES (128u * KIB)
#define PULL_BYTES (256u * KIB)
/* A fragment of this size fits in one frame. */
#define PULL_FRAGMENT_BYTES (248u * KIB)
/* A follower that catches up lets this much wait in memory to be applied. */
#define UNAPPLIED_BYTES_MAX (16u * MIB)
/* This caps the campaign delay after a slow sync of term and vote, in election timeouts. */
#define QUIET_ELECTIONS_MAX 16u

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct replica *replica_create(struct env *env,
                               struct log *log,
                               struct peers *peers,
                               struct read_rounds *rounds,
                               struct read_index *read_index,
                               const struct replica_options *options,
                               const struct replica_events *events,
                               void *owner)
{
    ensure(replica_node(options->id) > 0);
    ensure(replica_node(options->id) <= PEER_NODES_MAX);
    struct replica *r = mem_alloc_zero(sizeof *r);
    r->env = env;
    r->log = log;
    r->peers = peers;
    r->rounds = rounds;
    r->read_index = read_index;
    r->options = *options;
    r->events = events;
    r->owner = owner;
    if (options->trailing_bytes == 0) {
        r->options.trailing_bytes = REPLICA_TRAILING_BYTES_DEFAULT;
    }
    if (options->payload_bytes == 0) {
        r->options.payload_bytes = REPLICA_PAYLOAD_BYTES_DEFAULT;
    }
    if (options->pinned_bytes == 0) {
        r->options.pinned_bytes = REPLICA_PINNED_BYTES_DEFAULT;
    }
    r->index_pinned = REPLICA_PIN_NONE;
    r->entry_first = 1;
    r->timer.cb = replica_timer_fired;
    r->log_bytes_max = options->log_bytes_max > 0 ? options->log_bytes_max : LOG_BYTES_MAX;
    r->append_bytes_max = UINT64_MAX;
    r->unapplied_bytes_max = UNAPPLIED_BYTES_MAX;
    r->batch_bytes = BATCH_BYTES;
    r->fragment_bytes = FRAGMENT_BYTES;
    r->pull_bytes = PULL_BYTES;
    r->pull_fragment_bytes = PULL_FRAGMENT_BYTES;
    r->waiting_bytes_max = MIN(REPLICA_FLIGHT_BYTES_MAX + REPLICA_CARRIED_BYTES_MAX,
                               memory_share(env, SHARE_UNAPPLIED));
    replica_pull_init(r);
    list_init(&r->deferred);
    buf_init(&r->scratch, PEER_MESSAGE_BYTES_MAX);
    read_rounds_add(rounds, &r->round, r);
    read_index_add(read_index, &r->questions, r);
    return r;
}

void replica_destroy(struct replica *r)
{
    if (r == NULL) {
        return;
    }
    list_drain(link, &r->deferred) {
        replica_deferred_destroy(container_of(link, struct deferred_message, link));
    }
    for (uint64_t i = r->entry_first; i <= r->entry_last; i++) {
        replica_free_payload(replica_entry(r, i));
    }
    replica_replay_deinit(r);
    replica_pull_reset(r);
    read_index_reset(&r->questions);
    engine_destroy(r->engine);
    buf_deinit(&r->scratch);
    mem_free(r->loaded);
    mem_free(r->entries);
    mem_free(r->change_points);
    mem_free(r);
}

void replica_stop(struct replica *r)
{
    r->is_stopped = true;
    r->goes_on = false;
    read_rounds_reset(&r->round);
    read_index_reset(&r->questions);
    env_timer_stop(r->env, &r->timer);
}

void replica_retire(struct replica *r)
{
    replica_stop(r);
    replica_void(r, r->entry_last + 1); /* The log must not expect the entries that it lacks. */
    r->is_retired = true;
    read_rounds_remove(r->rounds, &r->round);
    read_index_remove(r->read_index, &r->questions);
}

/* On the first start, every initial member writes the same configuration as entry 1. */
static void bootstrap(struct replica *r, const struct engine_config *initial_members)
{
    struct buf payload = buf_empty(MIB);
    struct engine_config first = *initial_members;
    first.index = 1;
    engine_config_encode(&first, &payload);
    replica_log_state(r, INITIAL_MEMBERS_TERM, 0);
    replica_keep(r, INITIAL_MEMBERS_TERM, ENGINE_ENTRY_CHANGE, buf_bytes(&payload));
    replica_expect_log(r, replica_entry(r, 1));
    replica_log_entries(r);
    ensure(r->index_logged == 1);
    /* No message is sent until entry 1 is durable, so after an earlier crash it is safe to redo. */
    r->state_batch = replica_entry(r, 1)->batch;
    buf_deinit(&payload);
}

enum status replica_start_engine(struct replica *r, struct error *error)
{
    struct engine_options options = {
        .id = r->options.id,
        .election_timeout_ms = r->options.election_timeout_ms,
        .heartbeat_ms = r->options.heartbeat_ms,
        .max_inflight = INFLIGHT_ENTRIES_MAX,
        .seed = (uint32_t)env_random(r->env),
    };
    struct replica_base base;
    replica_state_at(r, r->index_written_back, &base);
    r->index_commit = base.index;
    replica_note_commit_time(r);
    r->index_config = base.index;
    r->index_compacted = base.index;
    r->index_commit_noted = MAX(r->index_commit_noted, base.index);
    uint64_t count = r->entry_last + 1 - r->entry_first;
    replica_load(r, r->entry_first, (uint32_t)count);
    struct engine_start start = {
        .term = r->term,
        .vote = r->vote,
        .snapshot_index = base.index,
        .snapshot_term = base.term,
        .snapshot_config = base.config,
        .first_index = r->entry_first,
        .entries = r->loaded,
        .count = count,
    };
    r->engine = engine_create(&options, &replica_engine_events, r);
    enum status s = engine_start(r->engine, replica_now_ms(r), &start, error);
    if (s != STATUS_OK) {
        return error_wrap(error, s, "group %u", (unsigned)r->options.group);
    }
    return s;
}

enum status replica_start(struct replica *r,
                          const struct engine_config *initial_members,
                          struct error *error)
{
    enum status s = replica_replay_end(r, error);
    if (s != STATUS_OK) {
        return s;
    }
    bool is_empty = r->entry_last == 0;
    if (is_empty && initial_members != NULL && (r->term > INITIAL_MEMBERS_TERM || r->vote != 0)) {
        return error_set(error,
                         STATUS_CORRUPT,
                         "group %u: term %" PRIu64 " without an entry",
                         (unsigned)r->options.group,
                         r->term);
    }
    r->index_durable = r->entry_last; /* Recovery has synced all that it read (LOG-8). */
    r->index_logged = r->entry_last;
    if (is_empty && initial_members != NULL) {
        bootstrap(r, initial_members);
    }
    s = replica_start_engine(r, error);
    if (s == STATUS_OK) {
        replica_settle(r, s);
    }
    return s;
}

void replica_begin(struct replica *r, uint32_t generation)
{
    struct error error;
    ensure(r->engine == NULL && !r->replay.is_restored);
    r->generation = generation;
    replica_state_begin(r, &(struct replica_base){0});
    r->state_batch = replica_log_summary(r, LOG_KIND_BEGIN, r->term, r->vote);
    r->state_since_ms = replica_now_ms(r);
    enum status s = replica_start_engine(r, &error);
    ensure(s == STATUS_OK);
    replica_settle(r, s);
}

/*
 * The replica has acknowledged no entry, so a new engine breaks no promise. No message leaves, and
 * no entry is applied, before the INSTALL record is durable.
 */
void replica_adopt(struct replica *r,
                   uint32_t generation,
                   const struct replica_base *base,
                   bool campaigns)
{
    struct error error = {0};
    ensure(r->entry_last == 0 && !r->is_settling && !r->is_stopped);
    if (r->term < base->term) {
        replica_log_state(r, base->term, 0);
    }
    r->install_generation = generation;
    replica_install_begin(r, base->index, base->term, &base->config);
    r->state_batch = r->install_batch;
    r->state_since_ms = replica_now_ms(r);
    enum status s = replica_install_end(r, &error);
    if (s == STATUS_OK) {
        /* An append to a member that adopts later needs this term, also after a compaction. */
        struct kept_entry birth = {.term = base->term, .kind = ENGINE_ENTRY_NOOP};
        replica_keep_front(r, base->index, &birth);
        r->index_adopted = base->index;
        engine_destroy(r->engine);
        s = replica_start_engine(r, &error);
    }
    if (s != STATUS_OK) {
        env_halt(r->env, "group %u: %s", (unsigned)r->options.group, error.text);
        return;
    }
    if (campaigns) {
        engine_skip_timeout(r->engine);
        s = engine_tick(r->engine, replica_now_ms(r));
    }
    replica_settle(r, s);
}

/* ---- events ---------------------------------------------------------------------------------- */

/* Other voters may sync as slowly, so the next campaign waits two to three times this sync. */
static void note_state_sync(struct replica *r)
{
    uint64_t took_ms = replica_now_ms(r) - r->state_since_ms;
    uint64_t quiet_ms = 2 * took_ms + env_random(r->env) % (took_ms + 1);
    uint64_t limit_ms = (uint64_t)QUIET_ELECTIONS_MAX * r->options.election_timeout_ms;
    r->quiet_until_ms = replica_now_ms(r) + MIN(quiet_ms, limit_ms);
}

static void end_install(struct replica *r)
{
    struct error error = {0};
    const struct replica_base *base = &r->install;
    enum status s = replica_install_end(r, &error);
    if (s == STATUS_OK) {
        s = engine_installed(r->engine, replica_now_ms(r), base->index, base->term, &base->config);
    }
    if (s != STATUS_OK) {
        env_halt(r->env, "group %u: %s", (unsigned)r->options.group, error.text);
        return;
    }
    replica_settle(r, s);
}

void replica_durable(struct replica *r, uint64_t batch)
{
    if (r->engine == NULL) {
        return; /* The batch is from other groups, as this one has not started. */
    }
    ensure(batch >= r->batch_durable);
    bool was_durable = replica_state_is_durable(r);
    r->batch_durable = batch;
    if (!was_durable && replica_state_is_durable(r)) {
        note_state_sync(r);
    }
    replica_send_deferred(r);
    replica_ask_for_refused(r);
    if (r->forced_batch != 0) {
        if (r->forced_batch <= batch) {
            replica_force_end(r);
        }
        return; /* The old engine does not know the forced entries. */
    }
    if (r->is_installing) {
        if (r->install_batch <= batch) {
            end_install(r);
        }
        return; /* Older entries are void, and there are no newer ones yet. */
    }
    if (r->logged_bytes > 0 && r->batch_fragment <= batch) {
        r->log_since_ms = replica_now_ms(r);
    }
    uint64_t before = r->index_durable;
    while (r->index_durable < r->index_logged &&
           replica_entry(r, r->index_durable + 1)->batch <= batch) {
        r->index_durable++;
    }
    enum status s = STATUS_OK;
    if (r->index_durable > before) {
        r->log_since_ms = replica_now_ms(r);
        s = engine_persisted(r->engine, replica_now_ms(r), r->index_durable);
        replica_report_sync(r);
    }
    replica_log_entries(r);
    replica_settle(r, s);
}

/*
 * While other groups have large entries waiting for the log, a group with nothing waiting may still
 * add a small entry, which joins the next batch. The limit on bytes already appended binds all
 * groups.
 */
static bool log_has_room(const struct replica *r, uint64_t bytes)
{
    if (log_behind_bytes(r->log) <= r->log_bytes_max) {
        return true;
    }
    return r->unlogged_bytes == 0 && bytes <= r->fragment_bytes &&
           log_pending_bytes(r->log) <= r->log_bytes_max;
}

static uint64_t payload_bytes(const struct engine_message *m)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < m->append.count; i++) {
        bytes += m->append.entries[i].payload.size;
    }
    return bytes;
}

/*
 * Returns how many of an append's entries the disk has space for. The first always counts, so that
 * the replica makes progress; the leader sends the rest again.
 */
static uint32_t fitting_count(const struct replica *r, const struct engine_message *m)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < m->append.count; i++) {
        bytes += log_record_size(0) + m->append.entries[i].payload.size;
        if (i > 0 && bytes > r->append_bytes_max) {
            reached("consensus: append cut for lack of space");
            return i;
        }
    }
    return m->append.count;
}

/* A refused append is treated as a heartbeat, and the leader sends its entries again. */
bool replica_takes_entries(const struct replica *r, uint64_t bytes)
{
    if (r->is_full) {
        reached("consensus: no entries taken, the disk is full");
        return false;
    }
    if (!log_has_room(r, bytes)) {
        reached("consensus: no entries taken, the log is behind");
        return false;
    }
    return true;
}

/*
 * A follower that catches up can log entries much faster than it applies them, so its memory would
 * have to hold all that it has missed. Entries that await their majority are always taken.
 */
static bool outruns_apply(const struct replica *r, const struct engine_message *m)
{
    uint64_t bytes = r->pending_bytes + replica_pending_count(r) * sizeof(struct kept_entry);
    return r->is_waiting && (bytes > r->unapplied_bytes_max || !replica_has_memory(r)) &&
           m->append.prev_index + m->append.count <= m->append.commit;
}

static void note_refusal(struct replica *r, const struct engine_message *m)
{
    if (m->append.prev_index <= r->entry_last &&
        m->append.prev_index + m->append.count > r->entry_last) {
        r->refusal = (struct refused_append){m->peer, m->term, r->entry_last + 1, payload_bytes(m)};
    }
}

/* This sends the rejection that the leader's next heartbeat would get (FLOW-6). */
void replica_ask_for_refused(struct replica *r)
{
    struct refused_append refusal = r->refusal;
    if (refusal.index == 0 || r->is_full || !log_has_room(r, refusal.bytes)) {
        return;
    }
    r->refusal.index = 0;
    if (refusal.term == r->term && refusal.index == r->entry_last + 1 && r->pull.index == 0 &&
        !r->is_installing && !r->is_stopped) {
        reached("consensus: a follower asks for the entries that it has refused");
        struct engine_message m = {
            .type = ENGINE_APPEND_RESULT,
            .peer = refusal.leader,
            .term = refusal.term,
            .append_result = {.rejected = refusal.index, .last_index = r->entry_last},
        };
        (void)replica_send(r, &m, PEER_URGENT);
    }
}

void replica_receive(struct replica *r,
                     const struct message_route *route,
                     const struct engine_message *m)
{
    if (r->is_stopped || r->engine == NULL || route->receiver != r->options.id) {
        return; /* A message for another replica epoch must not count for this one (MOVE-1). */
    }
    if (m->type == ENGINE_APPEND) {
        r->elector = m->term >= r->term ? 0 : r->elector;
        r->append_connection = peers_link(r->peers, replica_node(m->peer))->connection;
        /*
         * Spooled entries name only themselves as committed, however far the leader is ahead. So
         * the hint falls only with a new term, before which a recovery may have dropped entries.
         */
        uint64_t known = m->term == r->leader_commit_term ? r->leader_commit : 0;
        r->leader_commit = MAX(known, m->append.commit);
        r->leader_commit_term = m->term;
        struct engine_message fits = *m;
        bool is_taken = m->append.count > 0 && replica_takes_entries(r, payload_bytes(m));
        fits.append.count = is_taken && !outruns_apply(r, m) ? fitting_count(r, m) : 0;
        if (fits.append.count < m->append.count) {
            reached("consensus: entries are refused");
        }
        if (!is_taken) {
            note_refusal(r, m);
        }
        replica_pull_append(r, route, &fits);
        return;
    }
    if (m->type == ENGINE_INSTALL && !r->is_installing) {
        uint32_t generation = 0;
        if (!r->events->is_staged(r->owner,
                                  m->install.last_index,
                                  m->install.last_term,
                                  &generation)) {
            reached("consensus: install of a state that is not staged");
            return;
        }
        r->install_generation = generation;
    }
    if (m->type == ENGINE_APPEND_RESULT && m->append_result.rejected != 0) {
        unsigned at = replica_find_follower(r, m->peer);
        if (at < r->follower_count) {
            struct follower *f = &r->followers[at];
            uint64_t last = m->append_result.last_index;
            f->lacks_copied |= f->copied == m->append_result.rejected;
            f->missing = m->term == r->term && last <= f->sent ? last + 1 : 0;
        }
    }
    if (m->type == ENGINE_VOTE) {
        replica_consider_candidate(r, m->peer);
    }
    uint64_t term = r->term;
    enum status s = engine_receive(r->engine, replica_now_ms(r), m);
    r->elector = r->term > term ? m->peer : r->elector;
    replica_settle(r, s);
}

uint64_t replica_propose(struct replica *r, struct bytes entry, struct shared *memory)
{
    uint64_t index = 0;
    if (r->is_stopped || r->engine == NULL || r->is_full || replica_is_transferring(r)) {
        return 0;
    }
    r->given = memory;
    enum status s = engine_propose(r->engine, replica_now_ms(r), entry, &index);
    r->given = NULL;
    if (s == STATUS_BUSY) {
        return 0;
    }
    replica_settle(r, s);
    return index;
}

void replica_set_full(struct replica *r, bool is_full)
{
    r->is_full = is_full;
    replica_ask_for_refused(r);
}

void replica_hold_proposals(struct replica *r, bool is_held)
{
    r->is_held = is_held;
}

void replica_set_budgets(struct replica *r, const struct replica_options *budgets)
{
    r->options.trailing_bytes = budgets->trailing_bytes;
    r->options.payload_bytes = budgets->payload_bytes;
    r->options.pinned_bytes = budgets->pinned_bytes;
    r->options.missed_bytes = budgets->missed_bytes;
}

void replica_limit_appends(struct replica *r, uint64_t bytes_max)
{
    r->append_bytes_max = bytes_max;
}

/* ---- leadership ------------------------------------------------------------------------------ */

void replica_set_yielding(struct replica *r, bool is_yielding)
{
    if (r->engine != NULL && r->is_yielding != is_yielding) {
        r->is_yielding = is_yielding;
        engine_set_yielding(r->engine, is_yielding);
        replica_settle(r, STATUS_OK); /* The election timer may now be due earlier. */
    }
}

uint64_t replica_match(const struct replica *r, uint64_t replica_id)
{
    return replica_is_leader(r) ? engine_match(r->engine, replica_id) : 0;
}

bool replica_awaits_disk(const struct replica *r)
{
    return !r->is_installing && r->index_commit > r->index_durable;
}

bool replica_is_writing(const struct replica *r)
{
    return !r->is_installing && r->entry_last > r->index_durable;
}

/* ---- reads ----------------------------------------------------------------------------------- */

uint64_t replica_read_index(const struct replica *r)
{
    uint64_t index = MAX(r->index_commit, r->noop);
    return MAX(index, replica_reported_index(r));
}

bool replica_read_begin(struct replica *r, uint64_t *out_index, uint64_t *out_round)
{
    if (!replica_is_leader(r)) {
        return false;
    }
    *out_index = replica_read_index(r);
    *out_round = replica_has_one_voter(r) ? 0 : read_rounds_ask(r->rounds, &r->round);
    return true;
}

bool replica_is_settled(const struct replica *r)
{
    return replica_is_leader(r) && r->index_applied >= r->noop;
}

uint64_t replica_confirmed(const struct replica *r)
{
    return r->round.confirmed;
}

void replica_read_rounds_advanced(struct replica *r)
{
    read_index_advanced(r->read_index, &r->questions);
    r->events->advanced(r->owner);
}

/* ---- getters --------------------------------------------------------------------------------- */

bool replica_is_leader(const struct replica *r)
{
    return r->engine != NULL && !r->is_stopped && r->role == ENGINE_LEADER && r->is_told_leader;
}

uint64_t replica_term(const struct replica *r)
{
    return r->engine != NULL ? engine_term(r->engine) : r->term;
}

uint64_t replica_durable_term(const struct replica *r)
{
    return r->engine != NULL && !r->is_stopped && replica_state_is_durable(r) ? r->term : 0;
}

uint64_t replica_leader(const struct replica *r)
{
    if (r->engine == NULL) {
        return 0;
    }
    return r->role == ENGINE_LEADER ? r->options.id : engine_leader(r->engine);
}

uint64_t replica_applied(const struct replica *r)
{
    return r->index_applied;
}

uint64_t replica_last_index(const struct replica *r)
{
    return r->entry_last;
}

uint64_t replica_commit_index(const struct replica *r)
{
    return MAX(r->index_commit, r->index_applied);
}

uint64_t replica_memory(const struct replica *r)
{
    return r->kept_bytes + r->entry_capacity * sizeof r->entries[0];
}

uint64_t replica_pending_count(const struct replica *r)
{
    uint64_t first = r->index_applied + 1;
    first = MAX(first, r->entry_first);
    /* During an install, the log begins beyond the applied index. */
    return r->entry_last >= first ? r->entry_last - first + 1 : 0;
}

uint64_t replica_pending_bytes(const struct replica *r)
{
    return r->pending_bytes;
}

enum hold replica_find_hold(struct replica *r, uint64_t bytes)
{
    if (r->is_full) {
        return HOLD_STORE_BACKLOG;
    }
    if (r->is_held || replica_is_transferring(r)) {
        return r->is_held ? HOLD_SNAPSHOT : HOLD_HANDOVER;
    }
    if (replica_has_one_voter(r)) {
        return HOLD_NONE; /* No voter can lag, and all groups must propose in the same turn. */
    }
    return log_has_room(r, bytes) ? replica_find_flow_hold(r, bytes) : HOLD_LOG_BACKLOG;
}

void replica_config(const struct replica *r, struct engine_config *out_config)
{
    *out_config = (struct engine_config){0};
    if (r->engine != NULL) {
        engine_config(r->engine, out_config);
    }
}

uint16_t replica_group(const struct replica *r)
{
    return r->options.group;
}

uint64_t replica_id(const struct replica *r)
{
    return r->options.id;
}
