/*
 * The replica tests share this harness of up to four nodes in one process. Each has a real log on
 * a fake disk, real read rounds and one real replica. The connections are fakes. Nothing is synced
 * or delivered until the test says so.
 */
#ifndef UNIT_CONSENSUS_REPLICA_WORLD_H
#define UNIT_CONSENSUS_REPLICA_WORLD_H

#include "replica_net.h"

/* ---- the state machine ----------------------------------------------------------------------- */

static inline enum status on_apply(void *owner, uint64_t index, struct bytes entry)
{
    struct node *n = owner;
    CHECK(!n->is_over_budget);
    if (n->replica->engine != NULL && prng_chance(&n->env.prng, n->miss_per_mille)) {
        n->is_over_budget = true;
        n->need_calls++;
        return STATUS_NOT_CACHED;
    }
    if (n->apply_status == STATUS_OK) {
        const struct kept_entry *e = replica_entry(n->replica, index);
        CHECK_EQ(e->kind, ENGINE_ENTRY_COMMAND);
        CHECK(n->replica->engine == NULL ||
              index <= MAX(n->replica->index_durable, n->replica->ahead.index)); /* LOG-3 */
        CHECK(!replica_is_installing(n->replica));
        buf_printf(&n->applied, "%llu:", (unsigned long long)index);
        buf_append_bytes(&n->applied, entry);
        buf_append_text(&n->applied, ";");
    }
    return n->apply_status;
}

static inline void on_advanced(void *owner)
{
    struct node *n = owner;
    n->advanced_calls++;
}

static inline void on_applied_early(void *owner)
{
    ((struct node *)owner)->early_calls++;
}

static inline void on_read_index_fell(void *owner)
{
    ((struct node *)owner)->fell_calls++;
}

static inline uint32_t round_trip_to(const void *world, uint32_t number)
{
    return ((const struct world *)world)->nodes[number].round_trip_ms;
}

static inline void on_leadership(void *owner, bool is_leader)
{
    struct node *n = owner;
    CHECK_EQ(replica_is_leader(n->replica), is_leader);
    CHECK_EQ(replica_confirmed(n->replica), 0u);
    n->is_leader = is_leader;
    n->leadership_calls++;
}

static inline void on_leader_changed(void *owner)
{
    struct node *n = owner;
    n->leader_calls++;
}

static inline void on_read_index(void *owner, uint64_t question, uint64_t index, uint64_t clock_ms)
{
    struct node *n = owner;
    (void)clock_ms;
    CHECK(question > n->answered);
    n->answered = question;
    n->point = index;
}

/* ---- its state, on disk and on its way ------------------------------------------------------- */

static inline void state_put(struct state *s, const struct node *n)
{
    s->generation = replica_generation(n->replica);
    replica_base(n->replica, &s->base);
    s->text.size = 0;
    buf_append_bytes(&s->text, buf_bytes(&n->applied));
}

static inline void state_copy(struct state *to, const struct state *from)
{
    to->generation = from->generation;
    to->base = from->base;
    to->text.size = 0;
    buf_append_bytes(&to->text, buf_bytes(&from->text));
}

static inline void state_clear(struct state *s)
{
    s->generation = 0;
    s->base = (struct replica_base){0};
    s->text.size = 0;
}

/* The store closes its write buffer, writes it back, and makes it durable. */
static inline void write_back_begin(struct node *n)
{
    state_put(&n->writing_back, n);
    if (n->writing_back.base.index < ENGINE_SNAPSHOT_INDEX_MIN) {
        state_clear(&n->writing_back); /* no place to restart from */
        n->writing_back.generation = replica_generation(n->replica);
    }
}

static inline void write_back_end(struct node *n)
{
    uint64_t index = n->writing_back.base.index;
    if (n->writing_back.generation == replica_generation(n->replica)) {
        state_copy(&n->written_back, &n->writing_back);
    }
    replica_written_back(n->replica, index);
}

static inline void write_back_sync(struct node *n)
{
    state_copy(&n->synced, &n->written_back);
    replica_synced(n->replica, n->written_back.base.index);
}

static inline void write_back_all(struct node *n)
{
    write_back_begin(n);
    write_back_end(n);
    write_back_sync(n);
}

static inline enum status on_restore(void *owner,
                                     uint32_t generation,
                                     struct replica_base *out_base,
                                     struct error *error)
{
    struct node *n = owner;
    (void)error;
    n->restore_calls++;
    n->is_over_budget = false;
    if (n->staged.base.index > 0 && n->staged.generation == generation &&
        n->written_back.generation != generation) {
        state_copy(&n->written_back, &n->staged);
        state_copy(&n->synced, &n->staged);
        state_copy(&n->writing_back, &n->staged);
    }
    n->applied.size = 0;
    *out_base = (struct replica_base){0};
    if (n->written_back.generation == generation) {
        *out_base = n->written_back.base;
        buf_append_bytes(&n->applied, buf_bytes(&n->written_back.text));
    }
    return STATUS_OK;
}

static inline bool on_is_staged(void *owner,
                                uint64_t index,
                                uint64_t term,
                                uint32_t *out_generation)
{
    const struct node *n = owner;
    *out_generation = n->staged.generation;
    return n->staged.base.index == index && n->staged.base.term == term;
}

static inline void on_wants_install(void *owner, uint64_t replica_id)
{
    struct node *n = owner;
    n->wanted = replica_id;
    n->wanted_calls++;
}

/* What the leader's store holds has been brought to `to`, and is durable there. */
static inline void stage(struct node *to, const struct node *from)
{
    ensure(from->written_back.base.index > 0);
    ensure(!replica_is_installing(to->replica));
    state_copy(&to->staged, &from->written_back);
    to->staged.generation = ++to->generation_newest;
}

static inline void node_feed(struct node *n)
{
    n->is_over_budget = false;
    replica_resume(n->replica);
}

static const struct replica_events world_events = {
    .apply = on_apply,
    .restore = on_restore,
    .is_staged = on_is_staged,
    .wants_install = on_wants_install,
    .advanced = on_advanced,
    .leadership = on_leadership,
    .leader_changed = on_leader_changed,
    .read_index = on_read_index,
    .applied_early = on_applied_early,
    .read_index_fell = on_read_index_fell,
};

/* ---- a node's lifecycle ---------------------------------------------------------------------- */

static inline enum status on_replay(void *ctx,
                                    const struct log_record *record,
                                    struct bytes payload,
                                    struct error *error)
{
    struct node *n = ctx;
    CHECK_EQ(record->group, GROUP);
    return replica_replay(n->replica, record, payload, error);
}

static inline void on_durable(void *owner, uint64_t batch)
{
    struct node *n = owner;
    replica_durable(n->replica, batch);
    if (n->release_segment != 0 && batch >= n->release_batch) {
        log_release(&n->log, n->release_segment);
        n->release_segment = 0;
    }
}

static inline void on_segment_starts(void *owner)
{
    struct node *n = owner;
    replica_log_group(n->replica);
}

static inline void on_segment_ready(void *owner)
{
    struct node *n = owner;
    replica_segment_ready(n->replica);
}

static const struct log_events world_log_events = {
    .durable = on_durable,
    .segment_starts = on_segment_starts,
    .segment_ready = on_segment_ready,
};

/* Frees what is needed no more of the segments up to this one. False: it is, for now. */
static inline bool node_free_log(struct node *n, uint64_t segment)
{
    ensure(segment < log_segment_newest(&n->log));
    if (n->release_segment != 0) {
        return false;
    }
    if (log_segment_top(&n->log, segment, GROUP) > replica_synced_index(n->replica)) {
        if (!replica_relocate(n->replica, log_segment_batch_last(&n->log, segment))) {
            return false;
        }
        n->release_batch = n->log.batch_next;
        n->release_segment = segment;
        return true;
    }
    log_release(&n->log, segment);
    return true;
}

static inline void node_cut(struct node *n, uint32_t bytes)
{
    struct replica *r = n->replica;
    r->pull_bytes = bytes;
    r->pull_fragment_bytes = bytes;
    r->batch_bytes = 4 * (uint64_t)bytes;
    r->fragment_bytes = bytes;
}

static inline void node_create_replica(struct node *n)
{
    struct replica_options options = {
        .group = GROUP,
        .id = replica_id_placed(n->number, n->life, n->placed),
        .election_timeout_ms = ELECTION_MS,
        .heartbeat_ms = HEARTBEAT_MS,
        .trailing_bytes = n->trailing_bytes,
        .round_trip_ms = round_trip_to,
        .network = n->world,
    };
    n->replica = replica_create(&n->env.base,
                                &n->log,
                                &n->peers,
                                n->rounds,
                                n->read_index,
                                &options,
                                &world_events,
                                n);
    if (n->world->cut_bytes > 0) {
        node_cut(n, n->world->cut_bytes);
    }
}

/* Opens the node on the files in its env: everything but replica_start. */
static inline void node_open(struct node *n)
{
    struct error error;
    struct log_options log_options = {
        .dir = DIR,
        .segment_bytes = n->world->segment_bytes,
        .group_count = GROUP + 1,
        .level = n->world->level,
    };
    n->peers = (struct peers){.world = n->world, .node = n->number};
    /* These connections outlast every loss, so a replica has to notice it by itself. */
    for (uint32_t i = 1; i <= NODES_MAX; i++) {
        n->peers.links[i].connection = i != n->number;
    }
    n->rounds = read_rounds_create(&n->env.base, &n->peers);
    n->read_index = read_index_create(&n->env.base, &n->peers);
    node_create_replica(n);
    buf_init(&n->applied, SIZE_MAX / 2);
    n->is_up = true;
    n->is_leader = false;
    n->leadership_calls = 0;
    n->leader_calls = 0;
    n->answered = 0;
    n->point = 0;
    n->restore_calls = 0;
    n->is_over_budget = false;
    n->wanted = 0;
    n->release_segment = 0;
    enum status s =
        log_open(&n->log, &n->env.base, &log_options, on_replay, n, &world_log_events, n, &error);
    if (s != STATUS_OK) {
        (void)printf("node %u: %s\n", (unsigned)n->number, error.text);
    }
    CHECK_EQ(s, STATUS_OK);
}

static inline struct engine_config initial_members_of(uint32_t count)
{
    struct engine_config config = {.index = 1, .count = count};
    for (uint32_t i = 0; i < count; i++) {
        config.members[i] = (struct engine_member){.id = i + 1, .is_voter = true};
    }
    return config;
}

static inline void node_start(struct node *n)
{
    struct error error;
    struct engine_config initial_members = initial_members_of(n->world->count);
    enum status s =
        replica_start(n->replica, n->life + n->placed == 0 ? &initial_members : NULL, &error);
    if (s != STATUS_OK) {
        (void)printf("node %u: %s\n", (unsigned)n->number, error.text);
    }
    CHECK_EQ(s, STATUS_OK);
}

/* Memory goes; the files stay as they are. */
static inline void node_kill(struct node *n)
{
    replica_stop(n->replica);
    env_timer_stop(&n->env.base, &n->log.end_marker_timer);
    env_timer_stop(&n->env.base, &n->log.full_timer);
    env_file_close(&n->env.base, n->log.file);
    env_file_close(&n->env.base, n->log.prepared);
    replica_destroy(n->replica);
    read_index_destroy(n->read_index);
    read_rounds_destroy(n->rounds);
    log_deinit(&n->log);
    buf_deinit(&n->applied);
    n->is_up = false;
}

static inline void node_states_init(struct node *n)
{
    buf_init(&n->writing_back.text, SIZE_MAX / 2);
    buf_init(&n->written_back.text, SIZE_MAX / 2);
    buf_init(&n->synced.text, SIZE_MAX / 2);
    buf_init(&n->staged.text, SIZE_MAX / 2);
}

static inline void node_states_deinit(struct node *n)
{
    buf_deinit(&n->writing_back.text);
    buf_deinit(&n->written_back.text);
    buf_deinit(&n->synced.text);
    buf_deinit(&n->staged.text);
}

/* The store loses what it took after its last sync. While the node is down. */
static inline void node_lose_write_backs(struct node *n)
{
    state_copy(&n->written_back, &n->synced);
}

/* What no worker has synced is gone. Before node_open. */
static inline void node_revive(struct node *n)
{
    struct fake_env old = n->env;
    fake_env_init(&n->env);
    fake_env_copy_files(&n->env, &old);
    n->env.now_us = old.now_us;
    n->env.prng = old.prng;
    old.base.is_halted = false;
    fake_env_deinit(&old);
}

/* It comes back with nothing, as another replica. */
static inline void node_replace(struct node *n)
{
    uint64_t now_us = n->env.now_us;
    struct prng prng = n->env.prng;
    if (n->is_up) {
        node_kill(n);
    }
    n->env.base.is_halted = false;
    fake_env_deinit(&n->env);
    fake_env_init(&n->env);
    n->env.now_us = now_us;
    n->env.prng = prng;
    state_clear(&n->writing_back);
    state_clear(&n->written_back);
    state_clear(&n->synced);
    state_clear(&n->staged);
    n->generation_newest = 0;
    n->life++;
    node_open(n);
    node_start(n);
}

static inline void node_restart(struct node *n)
{
    node_kill(n);
    node_revive(n);
    node_open(n);
    node_start(n);
}

/* Gives `to` the files and the states that `from` would find after a crash. */
static inline void node_copy_disk(struct node *to, const struct node *from)
{
    fake_env_copy_files(&to->env, &from->env);
    state_copy(&to->written_back, &from->written_back);
    state_copy(&to->synced, &from->synced);
    state_copy(&to->staged, &from->staged);
}

/* Returns a copy of its disk. */
static inline struct node *node_back_up(const struct node *n)
{
    struct node *backup = mem_alloc_zero(sizeof *backup);
    fake_env_init(&backup->env);
    node_states_init(backup);
    node_copy_disk(backup, n);
    backup->life = n->life;
    return backup;
}

/* It comes back with what it had at the backup, unless it has become another replica since. */
static inline void node_restore(struct node *n, const struct node *backup)
{
    if (backup->life == n->life) {
        node_kill(n);
        node_revive(n);
        node_copy_disk(n, backup);
        node_open(n);
        node_start(n);
    }
}

static inline void backup_destroy(struct node *backup)
{
    fake_env_deinit(&backup->env);
    node_states_deinit(backup);
    mem_free(backup);
}

/* The end of its loop turn. */
static inline void node_turn(struct node *n)
{
    read_index_flush(n->read_index);
    read_rounds_flush(n->rounds);
    log_flush(&n->log);
}

/* Turns and jobs until everything it has is durable. */
static inline void node_sync(struct node *n)
{
    do {
        node_turn(n);
    } while (fake_env_run(&n->env));
}

/* ---- the world ------------------------------------------------------------------------------- */

/* Nodes are opened and started; nothing is synced yet. On the heap: it is large. */
static inline struct world *world_create(uint32_t count, uint64_t segment_bytes)
{
    struct world *w = mem_alloc_zero(sizeof *w);
    w->count = count;
    w->segment_bytes = segment_bytes;
    w->level = LEVEL_NEWEST;
    for (uint32_t i = 1; i <= count; i++) {
        struct node *n = &w->nodes[i];
        n->world = w;
        n->number = i;
        fake_env_init(&n->env);
        node_states_init(n);
        prng_init(&n->env.prng, 1000 + i);
        node_open(n);
        node_start(n);
    }
    return w;
}

static inline void world_destroy(struct world *w)
{
    w->on_sent = NULL;
    for (uint32_t i = 1; i <= w->count; i++) {
        if (w->nodes[i].is_up) {
            node_kill(&w->nodes[i]);
        }
        fake_env_deinit(&w->nodes[i].env);
        node_states_deinit(&w->nodes[i]);
    }
    packets_drop_all(w);
    mem_free(w);
}

/* Syncs and delivers until nothing moves. */
static inline void world_settle(struct world *w)
{
    do {
        while (w->packet_count > 0) {
            deliver(w, 0);
        }
        for (uint32_t i = 1; i <= w->count; i++) {
            if (w->nodes[i].is_up) {
                node_sync(&w->nodes[i]);
            }
        }
    } while (w->packet_count > 0);
}

static inline void world_advance(struct world *w, uint64_t ms)
{
    for (uint32_t i = 1; i <= w->count; i++) {
        if (w->nodes[i].is_up) {
            fake_env_advance(&w->nodes[i].env, ms);
        }
    }
}

/* A leader of those that are not cut off, and what it can do at once is done. */
static inline struct node *world_elect(struct world *w)
{
    for (unsigned step = 0; step < 1000; step++) {
        world_settle(w);
        for (uint32_t i = 1; i <= w->count; i++) {
            if (w->nodes[i].is_up && !w->is_cut[i] && replica_is_leader(w->nodes[i].replica)) {
                return &w->nodes[i];
            }
        }
        world_advance(w, HEARTBEAT_MS / 2);
    }
    unreachable("nobody is elected");
}

/* Some time passes, and heartbeats arrive: what is committed is known everywhere. */
static inline void world_calm(struct world *w)
{
    for (unsigned step = 0; step < 10; step++) {
        world_advance(w, HEARTBEAT_MS);
        world_settle(w);
    }
}

static inline uint64_t propose(struct node *n, const char *text)
{
    return replica_propose(n->replica, bytes_of_text(text), NULL);
}

/* Wishes that the replicas which the nodes have now all vote. */
static inline struct members_wish wish_of(const struct world *w)
{
    struct members_wish wish = {.count = w->count, .voters = w->count};
    for (uint32_t i = 1; i <= w->count; i++) {
        wish.ids[i - 1] = replica_id_placed(i, w->nodes[i].life, w->nodes[i].placed);
    }
    return wish;
}

static inline void check_applied(const struct node *n, const char *text)
{
    CHECK_BYTES(buf_bytes(&n->applied), bytes_of_text(text));
}

/* Three nodes with a leader, everything known everywhere. */
static inline struct world *world_with_leader(struct node **out_leader)
{
    struct world *w = world_create(3, SEGMENT_BYTES);
    *out_leader = world_elect(w);
    world_calm(w);
    CHECK_EQ((*out_leader)->leadership_calls, 1u);
    return w;
}

static inline struct node *other_of(struct world *w, const struct node *a, const struct node *b)
{
    for (uint32_t i = 1; i <= w->count; i++) {
        if (&w->nodes[i] != a && &w->nodes[i] != b) {
            return &w->nodes[i];
        }
    }
    unreachable("two of three nodes");
}

/* The old leader is cut off; the others elect one of them, and nothing more has happened yet. */
static inline struct node *replace_leader(struct world *w, struct node *old)
{
    w->is_cut[old->number] = true;
    packets_drop_all(w);
    for (unsigned step = 0; step < 1000; step++) {
        for (uint32_t i = 1; i <= w->count; i++) {
            struct node *n = &w->nodes[i];
            if (n == old) {
                continue;
            }
            fake_env_advance(&n->env, HEARTBEAT_MS / 2);
            deliver_to(w, i);
            if (replica_is_leader(n->replica)) {
                return n;
            }
            node_sync(n);
        }
    }
    unreachable("two of three elect a leader");
}

/* An older build's probes bring entries before the follower has synced the term. */
static inline void probe_with_entries(struct node *leader, struct node *to, uint64_t index)
{
    struct replica *r = leader->replica;
    struct engine_message m = {ENGINE_APPEND, .peer = replica_id(to->replica), .term = r->term};
    m.append.prev_index = index - 1;
    m.append.prev_term = replica_entry(r, index - 1)->term;
    m.append.commit = r->index_commit;
    m.append.count = (uint32_t)(r->entry_last + 1 - index);
    replica_load(r, index, m.append.count);
    m.append.entries = r->loaded;
    CHECK(replica_send(r, &m, PEER_LOG));
    deliver_to(to->world, to->number);
}

static inline void check_applied_on(struct world *w, uint64_t index, const char *payload)
{
    char text[64];
    (void)snprintf(text, sizeof text, "%u:%s;", (unsigned)index, payload);
    for (uint32_t i = 1; i <= w->count; i++) {
        check_applied(&w->nodes[i], text);
    }
}

/* Packets of that type between two nodes (0: any); pre-votes are not counted as votes. */
static inline size_t count_sent(const struct world *w,
                                uint32_t from,
                                uint32_t to,
                                enum engine_message_type type)
{
    size_t found = 0;
    for (size_t i = 0; i < w->packet_count; i++) {
        const struct packet *p = &w->packets[i];
        if ((from != 0 && p->from != from) || (to != 0 && p->to != to) ||
            p->bytes.data[0] != MESSAGE_RAFT) {
            continue;
        }
        struct message_route route;
        struct engine_message m;
        struct message_entries entries = {0};
        CHECK_EQ(message_decode(buf_bytes(&p->bytes), &route, &m, &entries), STATUS_OK);
        message_entries_deinit(&entries);
        bool is_pre_vote = (m.type == ENGINE_VOTE && m.vote.pre_vote) ||
                           (m.type == ENGINE_VOTE_RESULT && m.vote_result.pre_vote);
        found += m.type == type && !is_pre_vote ? 1 : 0;
    }
    return found;
}

#endif
