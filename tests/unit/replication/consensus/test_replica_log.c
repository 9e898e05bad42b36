/* These tests check how entries reach the log: large ones in fragments, a little with each sync. */
#include "replica_world.h"

#define FRAGMENT 4u
#define LARGE "0123456789abcdefghijklmnopqrstuvwxyz"

/* ---- what stands in a log -------------------------------------------------------------------- */

/* Lines "kind index size" of what holds entries. */
static enum status on_listed(void *ctx,
                             const struct log_record *record,
                             struct bytes payload,
                             struct error *error)
{
    (void)error;
    if (record->kind != LOG_KIND_STATE && record->kind != LOG_KIND_COMMIT &&
        record->kind != LOG_KIND_GROUP) {
        buf_printf(ctx,
                   "%u %llu %zu\n",
                   (unsigned)record->kind,
                   (unsigned long long)record->index,
                   payload.size);
    }
    return STATUS_OK;
}

static void ignore_batch(void *owner, uint64_t batch)
{
    (void)owner;
    (void)batch;
}

static void ignore_start(void *owner)
{
    (void)owner;
}

static const struct log_events no_events = {
    .durable = ignore_batch,
    .segment_starts = ignore_start,
    .segment_ready = ignore_start,
};

/* Reads a copy of the node's files. */
static struct buf list_log(const struct node *n)
{
    struct fake_env env;
    struct log log;
    struct error error;
    struct buf lines;
    struct log_options options = {
        .dir = DIR,
        .segment_bytes = n->world->segment_bytes,
        .group_count = GROUP + 1,
        .level = LEVEL_NEWEST,
    };
    buf_init(&lines, MIB);
    fake_env_init(&env);
    fake_env_copy_files(&env, &n->env);
    CHECK_EQ(log_open(&log, &env.base, &options, on_listed, &lines, &no_events, NULL, &error),
             STATUS_OK);
    env_timer_stop(&env.base, &log.end_marker_timer);
    env_timer_stop(&env.base, &log.full_timer);
    env_file_close(&env.base, log.file);
    env_file_close(&env.base, log.prepared);
    log_deinit(&log);
    fake_env_deinit(&env);
    buf_append(&lines, "", 1);
    return lines;
}

/* How many records of that kind the log has of the entry. */
static unsigned count_records(const struct node *n, enum log_kind kind, uint64_t index)
{
    struct buf lines = list_log(n);
    char start[32];
    unsigned count = 0;
    (void)snprintf(start, sizeof start, "%u %llu ", (unsigned)kind, (unsigned long long)index);
    const char *line = (const char *)lines.data;
    while (*line != '\0') {
        count += strncmp(line, start, strlen(start)) == 0 ? 1 : 0;
        line = strchr(line, '\n') + 1;
    }
    buf_deinit(&lines);
    return count;
}

/* ---- the world ------------------------------------------------------------------------------- */

static void cut_finely(struct node *n)
{
    node_cut(n, FRAGMENT);
    n->replica->batch_bytes = FRAGMENT;
    n->replica->pull_bytes = KIB;
}

static struct world *cut_world(struct node **out_leader)
{
    struct world *w = world_with_leader(out_leader);
    for (uint32_t i = 1; i <= w->count; i++) {
        cut_finely(&w->nodes[i]);
    }
    return w;
}

/* One write and its sync. */
static bool sync_once(struct node *n)
{
    node_turn(n);
    return fake_env_run(&n->env);
}

static void check_equal(struct world *w)
{
    for (uint32_t i = 2; i <= w->count; i++) {
        CHECK_BYTES(buf_bytes(&w->nodes[i].applied), buf_bytes(&w->nodes[1].applied));
    }
}

/* ---- fragments ----------------------------------------------------------------------------------
 */

TEST(a_large_entry_is_logged_in_fragments)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    uint64_t index = propose(leader, LARGE);
    world_settle(w);
    world_calm(w);
    check_applied_on(w, index, LARGE);
    CHECK_EQ(count_records(leader, LOG_KIND_FRAGMENT_FIRST, index), 1u);
    CHECK_EQ(count_records(leader, LOG_KIND_FRAGMENT, index), strlen(LARGE) / FRAGMENT - 2);
    CHECK_EQ(count_records(leader, LOG_KIND_FRAGMENT_LAST, index), 1u);
    CHECK_EQ(count_records(leader, LOG_KIND_ENTRY, index), 0u);
    CHECK_EQ(leader->log.expected_bytes, 0u);
    node_restart(leader);
    world_elect(w);
    world_calm(w);
    check_equal(w);
    world_destroy(w);
}

/* So a vote, or an entry of another group, never waits for more than a little. */
TEST(little_goes_with_one_sync)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    CHECK(propose(leader, LARGE) > 0);
    CHECK(propose(leader, LARGE) > 0);
    CHECK_EQ(leader->log.expected_bytes, 2 * strlen(LARGE));
    unsigned syncs = 0;
    do {
        CHECK(log_gathering_bytes(&leader->log) <= 3 * (LOG_RECORD_HEADER_BYTES + 2 * FRAGMENT));
        syncs++;
    } while (sync_once(leader));
    CHECK(syncs >= 2 * strlen(LARGE) / (2 * FRAGMENT));
    CHECK_EQ(leader->log.expected_bytes, 0u);
    world_destroy(w);
}

/* Its directory may go back to a build that knows no fragments. */
TEST(a_directory_below_the_level_gets_whole_records)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    log_set_level(&leader->log, LEVEL_FRAGMENTS - 1);
    uint64_t index = propose(leader, LARGE);
    world_calm(w);
    check_applied_on(w, index, LARGE);
    CHECK_EQ(count_records(leader, LOG_KIND_ENTRY, index), 1u);
    CHECK_EQ(count_records(leader, LOG_KIND_FRAGMENT_FIRST, index), 0u);
    CHECK_EQ(count_records(other_of(w, leader, leader), LOG_KIND_FRAGMENT_FIRST, index), 1u);
    world_destroy(w);
}

/* Writes of one connection to several groups stand in one batch there. */
TEST(alone_entries_go_whole_and_at_once)
{
    struct world *w = world_create(1, SEGMENT_BYTES);
    struct node *n = &w->nodes[1];
    node_sync(n);
    cut_finely(n);
    uint64_t batch = log_batch_gathering(&n->log);
    uint64_t first = propose(n, LARGE);
    uint64_t last = propose(n, LARGE);
    CHECK_EQ(n->replica->index_logged, last);
    CHECK_EQ(replica_entry(n->replica, first)->batch, batch);
    CHECK_EQ(replica_entry(n->replica, last)->batch, batch);
    node_sync(n);
    CHECK_EQ(count_records(n, LOG_KIND_ENTRY, first), 1u);
    CHECK_EQ(count_records(n, LOG_KIND_ENTRY, last), 1u);
    world_destroy(w);
}

/* ---- crashes --------------------------------------------------------------------------------- */

/* Killed after so many syncs. False: the entry was durable. */
static bool crash_after(unsigned syncs)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct node *follower = other_of(w, leader, leader);
    uint64_t index = propose(leader, LARGE);
    deliver_to(w, follower->number);
    for (unsigned i = 0; i < syncs; i++) {
        CHECK(sync_once(follower));
    }
    bool is_durable = follower->replica->index_durable == index;
    CHECK_EQ(count_records(follower, LOG_KIND_FRAGMENT_LAST, index), is_durable ? 1u : 0u);
    CHECK_EQ(count_records(follower, LOG_KIND_FRAGMENT_FIRST, index), syncs > 0 ? 1u : 0u);
    node_kill(follower);
    node_revive(follower);
    node_open(follower); /* which checks that there is no damage */
    CHECK_EQ(follower->replica->entry_last, is_durable ? index : index - 1);
    node_start(follower);
    world_elect(w);
    world_calm(w);
    check_applied_on(w, index, LARGE);
    node_restart(follower); /* its log has the first fragments twice */
    world_elect(w);
    world_calm(w);
    check_equal(w);
    world_destroy(w);
    return !is_durable;
}

TEST(fragments_without_the_last_one_are_no_entry)
{
    unsigned syncs = 0;
    while (crash_after(syncs)) {
        syncs++;
    }
    CHECK(syncs >= 4);
}

/* A leader of those that are not cut off; that node's disk stands still. */
static struct node *elect_without(struct world *w, const struct node *still)
{
    for (unsigned step = 0; step < 1000; step++) {
        while (w->packet_count > 0) {
            deliver(w, 0);
        }
        for (uint32_t i = 1; i <= w->count; i++) {
            struct node *n = &w->nodes[i];
            if (n != still) {
                node_sync(n);
                if (replica_is_leader(n->replica)) {
                    return n;
                }
            }
        }
        world_advance(w, HEARTBEAT_MS / 2);
    }
    unreachable("nobody is elected");
}

/* Half of it is in the log when another leader has something else at this index. */
TEST(an_entry_overwritten_while_it_is_logged)
{
    for (unsigned syncs = 0; syncs < 4; syncs++) {
        struct node *old = NULL;
        struct world *w = cut_world(&old);
        w->is_cut[old->number] = true;
        uint64_t index = propose(old, LARGE);
        CHECK(propose(old, LARGE) > 0);
        for (unsigned i = 0; i < syncs; i++) {
            CHECK(sync_once(old));
        }
        struct node *leader = elect_without(w, old);
        CHECK(old->replica->index_logged < index);
        uint64_t next = propose(leader, "new");
        CHECK(next >= index);
        w->is_cut[old->number] = false;
        probe_with_entries(leader, old, index);
        world_calm(w);
        check_applied_on(w, next, "new");
        CHECK_EQ(old->log.expected_bytes, 0u);
        CHECK_EQ(count_records(old, LOG_KIND_FRAGMENT_FIRST, index), 1u);
        CHECK_EQ(count_records(old, LOG_KIND_FRAGMENT_LAST, index), 0u);
        node_restart(old);
        world_elect(w);
        world_calm(w);
        check_applied_on(w, next, "new");
        world_destroy(w);
    }
}

/* ---- segments -------------------------------------------------------------------------------- */

/* Its first fragments would go with their segment, and no copy can be made before it is whole. */
TEST(a_segment_waits_for_an_entry_that_is_being_logged)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct replica *r = leader->replica;
    uint64_t first = log_batch_gathering(&leader->log);
    uint64_t index = propose(leader, LARGE);
    CHECK(sync_once(leader));
    CHECK(sync_once(leader));
    CHECK(r->index_durable < index);
    CHECK(replica_relocate(r, first - 1));
    CHECK(!replica_relocate(r, first));
    while (r->index_logged < index) { /* all is handed over, and not durable */
        CHECK(!replica_relocate(r, first));
        CHECK(sync_once(leader));
    }
    CHECK(!replica_relocate(r, first));
    node_sync(leader);
    CHECK_EQ(count_records(leader, LOG_KIND_RELOCATED_ENTRY, index), 0u);
    CHECK(
        replica_relocate(r, first)); /* the last fragment stands behind that batch, the first not */
    node_sync(leader);
    CHECK_EQ(count_records(leader, LOG_KIND_RELOCATED_ENTRY, index), 1u);
    world_destroy(w);
}

/* A record of another group. */
static uint64_t append_of_others(struct log *log, size_t size)
{
    struct log_record record = {.group = GROUP - 1, .kind = LOG_KIND_ENTRY, .term = 1, .index = 1};
    uint8_t *bytes = mem_alloc_zero(size);
    uint64_t batch = log_append(log, &record, bytes_of(bytes, size));
    mem_free(bytes);
    return batch;
}

/* What is left of a segment is for small entries of all groups, until there is a next one. */
TEST(a_large_entry_waits_for_the_next_segment)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct log *log = &leader->log;
    leader->env.space = 1; /* no file grows */
    append_of_others(log, 3 * SEGMENT_BYTES / 4);
    node_sync(leader);
    uint64_t index = propose(leader, LARGE);
    node_sync(leader);
    CHECK_EQ(leader->replica->index_logged, index - 1);
    uint64_t batch = append_of_others(log, 100);
    node_sync(leader);
    CHECK(leader->replica->batch_durable >= batch);
    CHECK(log_is_full(log));
    leader->env.space = 0;
    fake_env_advance(&leader->env, 250);
    node_sync(leader);
    CHECK_EQ(leader->replica->index_durable, index);
    world_calm(w);
    check_applied_on(w, index, LARGE);
    world_destroy(w);
}

/* An entry over several segments: those with its first fragments go, a copy takes their place. */
TEST(segments_with_first_fragments_are_released)
{
    const size_t size = 3 * SEGMENT_BYTES;
    char *text = mem_alloc_zero(size + 1);
    memset(text, 'x', size);
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    w->cut_bytes = 32 * KIB;
    for (uint32_t i = 1; i <= w->count; i++) {
        node_cut(&w->nodes[i], w->cut_bytes);
    }
    uint64_t index = propose(leader, text);
    world_settle(w);
    world_calm(w);
    CHECK_EQ(replica_applied(leader->replica), index);
    CHECK(log_segment_newest(&leader->log) >= 3);
    CHECK_EQ(count_records(leader, LOG_KIND_FRAGMENT_FIRST, index), 1u);
    uint64_t released = log_segment_newest(&leader->log) - 1;
    CHECK(node_free_log(leader, released));
    world_calm(w);
    CHECK(log_segment_oldest(&leader->log) > released);
    CHECK_EQ(count_records(leader, LOG_KIND_FRAGMENT_FIRST, index), 0u);
    CHECK(count_records(leader, LOG_KIND_FRAGMENT_LAST, index) == 1);
    node_restart(leader);
    CHECK_EQ(replica_last_index(leader->replica), index);
    world_elect(w);
    world_calm(w);
    check_equal(w);
    CHECK(leader->applied.size > size);
    mem_free(text);
    world_destroy(w);
}
