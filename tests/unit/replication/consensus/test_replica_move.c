/* These tests cover replicas that begin and retire while their node runs, and absent members. */
#include "replica_world.h"

#define MANY 200u

static void propose_many(struct world *w, struct node *leader, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        CHECK(propose(leader, "x") > 0);
        world_settle(w);
    }
}

/* Retires the node's replica, and begins one with the id that the node has now. */
static void begin_anew(struct node *n)
{
    replica_retire(n->replica);
    replica_destroy(n->replica);
    state_clear(&n->writing_back);
    state_clear(&n->written_back);
    state_clear(&n->synced);
    n->applied.size = 0;
    node_create_replica(n);
    replica_begin(n->replica, ++n->generation_newest);
}

static void admit(struct world *w, struct node *leader)
{
    struct members_wish wish = wish_of(w);
    for (unsigned i = 0; replica_set_members(leader->replica, &wish) != MEMBERS_DONE; i++) {
        CHECK(i < 20);
        world_calm(w);
    }
    world_calm(w);
}

/* ---- retiring -------------------------------------------------------------------------------- */

TEST(a_retired_replica_applies_nothing)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    leader->miss_per_mille = 1000;
    propose_many(w, leader, 1);
    CHECK_EQ(leader->need_calls, 1);
    leader->miss_per_mille = 0;
    unsigned calls = leader->advanced_calls + leader->leadership_calls;
    replica_retire(leader->replica);
    node_feed(leader);
    fake_env_advance(&leader->env, 10 * ELECTION_MS);
    check_applied(leader, "");
    CHECK_EQ(leader->advanced_calls + leader->leadership_calls, calls);
    CHECK_EQ(w->packet_count, 0);
    world_destroy(w);
}

/* MOVE-7 */
TEST(a_leader_hands_over_before_it_loses_its_vote)
{
    struct node *leader = NULL;
    struct world *w = world_with_leader(&leader);
    struct node *heir = other_of(w, leader, NULL);
    struct members_wish wish = {3,
                                2,
                                {heir->number, other_of(w, leader, heir)->number, leader->number},
                                .way = MEMBERS_ONE_BY_ONE};
    CHECK_EQ(replica_set_members(leader->replica, &wish), MEMBERS_HAND_OVER);
    world_settle(w);
    CHECK(replica_is_leader(heir->replica));
    propose_many(w, heir, 1); /* No change comes before an entry of the new term (G11). */
    CHECK_EQ(replica_set_members(heir->replica, &wish), MEMBERS_CHANGE);
    CHECK_EQ(replica_set_members(heir->replica, &wish), MEMBERS_WAIT);
    world_settle(w);
    CHECK_EQ(replica_set_members(heir->replica, &wish), MEMBERS_DONE);
    CHECK_EQ(replica_condition(heir->replica, leader->number), MEMBER_CURRENT);
    w->is_cut[leader->number] = true;
    CHECK_EQ(replica_condition(heir->replica, leader->number), MEMBER_SILENT);
    world_destroy(w);
}

/* ---- replay (LOG-17) ------------------------------------------------------------------------- */

static const struct {
    enum log_kind kind;
    uint32_t placed; /* of the replica that wrote it; also its generation */
    uint64_t term;
    uint64_t index;
} history[] = {
    {LOG_KIND_STATE, 0, 1, 0},    {LOG_KIND_ENTRY, 0, 1, 1},
    {LOG_KIND_STATE, 0, 8, 3},    {LOG_KIND_GROUP, 0, 8, 3},
    {LOG_KIND_ENTRY, 0, 8, 2},    {LOG_KIND_RELOCATED_ENTRY, 0, 1, 1},
    {LOG_KIND_ENTRY, 0, 8, 3},    {LOG_KIND_COMMIT, 0, 8, 3},
    {LOG_KIND_BEGIN, 1, 0, 0},    {LOG_KIND_STATE, 1, 9, 2},
    {LOG_KIND_ENTRY, 1, 9, 1},    {LOG_KIND_GROUP, 1, 9, 2},
    {LOG_KIND_STATE, 1, 10, 3},   {LOG_KIND_ENTRY, 1, 9, 2},
    {LOG_KIND_COMMIT, 1, 9, 2},   {LOG_KIND_FRAGMENT_FIRST, 1, 9, 3},
    {LOG_KIND_FRAGMENT, 1, 9, 3}, {LOG_KIND_BEGIN, 2, 0, 0},
    {LOG_KIND_STATE, 2, 4, 0},    {LOG_KIND_CHANGE, 2, 4, 1},
    {LOG_KIND_ENTRY, 2, 4, 2},    {LOG_KIND_COMMIT, 2, 4, 2},
    {LOG_KIND_ENTRY, 2, 4, 3},
};
#define HISTORY_COUNT (sizeof history / sizeof history[0])
#define LAST_BEGIN 17u

static enum status replay_history(struct node *n, size_t from, size_t end)
{
    enum status s = STATUS_OK;
    for (size_t i = from; i < end && s == STATUS_OK; i++) {
        struct error error;
        struct buf payload;
        uint32_t placed = history[i].placed;
        struct log_record record = {
            .group = GROUP,
            .kind = (uint8_t)history[i].kind,
            .term = history[i].term,
            .index = history[i].index,
        };
        struct group_record g = {.generation = placed,
                                 .replica_id = replica_id_placed(1, 0, placed)};
        buf_init(&payload, KIB);
        if (record.kind == LOG_KIND_GROUP || record.kind == LOG_KIND_BEGIN) {
            group_record_encode(&g, &payload);
        } else if (record.kind == LOG_KIND_CHANGE) {
            engine_config_encode(&(struct engine_config){1, 1, {{2, .is_voter = true}}}, &payload);
        } else {
            buf_printf(&payload, "of %u", (unsigned)placed);
        }
        s = replica_replay(n->replica, &record, buf_bytes(&payload), &error);
        buf_deinit(&payload);
    }
    return s;
}

static struct world *world_unreplayed(uint32_t placed)
{
    struct world *w = world_create(1, SEGMENT_BYTES);
    struct node *n = &w->nodes[1];
    node_kill(n);
    fake_env_deinit(&n->env);
    fake_env_init(&n->env);
    n->placed = placed;
    node_open(n);
    return w;
}

TEST(earlier_replicas_leave_no_trace_wherever_the_log_begins)
{
    for (size_t from = 0; from <= LAST_BEGIN; from++) {
        struct world *w = world_unreplayed(2);
        struct node *n = &w->nodes[1];
        CHECK_EQ(replay_history(n, from, LAST_BEGIN), STATUS_OK);
        CHECK(!replica_has_begun(n->replica));
        CHECK_EQ(n->restore_calls, 0);
        CHECK_EQ(replay_history(n, LAST_BEGIN, HISTORY_COUNT), STATUS_OK);
        CHECK(replica_has_begun(n->replica));
        node_start(n);
        check_applied(n, "2:of 2;");
        CHECK_EQ(replica_last_index(n->replica), 3);
        CHECK_EQ(replica_generation(n->replica), 2);
        CHECK(n->replica->term == 4 && n->replica->vote == 0);
        world_destroy(w);
    }
}

TEST(a_log_with_a_later_replica_is_refused)
{
    struct world *w = world_unreplayed(1);
    CHECK_EQ(replay_history(&w->nodes[1], 0, LAST_BEGIN), STATUS_OK);
    CHECK_EQ(replay_history(&w->nodes[1], LAST_BEGIN, HISTORY_COUNT), STATUS_CORRUPT);
    world_destroy(w);
}

static void crash(struct node *n)
{
    node_kill(n);
    node_lose_write_backs(n);
    node_revive(n);
    node_open(n);
    if (replica_has_begun(n->replica)) {
        node_start(n);
    } else {
        begin_anew(n);
    }
}

/* The follower has taken the entry, and has not synced it. */
static void propose_large(struct world *w, struct node *leader, struct node *n, size_t size)
{
    static const uint8_t text[SEGMENT_BYTES / 8];
    world_settle(w);
    CHECK(replica_propose(leader->replica, bytes_of(text, size % sizeof text + 1), NULL) > 0);
    node_turn(leader);
    deliver_to(w, n->number);
}

TEST(a_node_leaves_and_rejoins_while_it_crashes_and_frees_its_log)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct prng prng;
        struct node *leader = NULL;
        struct world *w = world_with_leader(&leader);
        struct node *n = other_of(w, leader, NULL);
        prng_init(&prng, seed);
        for (unsigned i = 0; i < 120; i++) {
            uint64_t kind = prng_below(&prng, 16);
            uint64_t oldest = log_segment_oldest(&n->log);
            if (kind == 0) {
                n->placed++;
                begin_anew(n);
            } else if (kind <= 2) {
                crash(n);
            } else if (kind <= 4) {
                admit(w, leader);
            } else if (kind == 5) {
                write_back_all(n);
            } else if (kind <= 10 && oldest < log_segment_newest(&n->log)) {
                (void)node_free_log(n, oldest);
            } else {
                propose_large(w, leader, n, prng_next(&prng));
            }
        }
        admit(w, leader);
        crash(n);
        world_calm(w);
        CHECK(bytes_equal(buf_bytes(&n->applied), buf_bytes(&leader->applied)));
        world_destroy(w);
    }
}

/* ---- absent members -------------------------------------------------------------------------- */

/* A follower keeps the entries too, so it does not matter who leads when the member returns. */
TEST(a_member_that_returns_needs_a_snapshot_only_beyond_the_limit)
{
    for (unsigned i = 0; i < 4; i++) {
        bool fits = i % 2 == 0;
        struct node *leader = NULL;
        struct world *w = world_with_leader(&leader);
        struct node *absent = other_of(w, leader, NULL);
        struct node *keeper = i < 2 ? leader : other_of(w, leader, absent);
        keeper->replica->options.trailing_bytes = 1;
        keeper->replica->options.missed_bytes = fits ? MIB : MANY * sizeof(struct kept_entry);
        w->is_cut[absent->number] = true;
        propose_many(w, leader, MANY);
        world_calm(w);
        write_back_all(keeper);
        w->is_cut[leader->number] = keeper != leader;
        w->is_cut[absent->number] = false;
        CHECK(world_elect(w) == keeper);
        w->is_cut[leader->number] = false;
        world_calm(w);
        CHECK_EQ(keeper->wanted, fits ? 0 : absent->number);
        CHECK_EQ(absent->applied.size == keeper->applied.size, fits);
        propose_many(w, keeper, 1);
        write_back_all(keeper);
        CHECK(keeper->replica->entry_first > MANY / 2);
        world_destroy(w);
    }
}

/* ---- the child of a split (SPLIT-6) ---------------------------------------------------------- */

static void adopt(struct node *n, bool campaigns)
{
    n->staged.base = (struct replica_base){50, 7, initial_members_of(3)};
    n->staged.base.config.index = 50;
    for (uint32_t i = 0; i < 3; i++) {
        n->staged.base.config.members[i].id = replica_id_placed(i + 1, 0, n->placed);
    }
    n->staged.generation = ++n->generation_newest;
    replica_adopt(n->replica, n->staged.generation, &n->staged.base, campaigns);
}

TEST(an_adopted_state_keeps_term_and_vote)
{
    struct node *first = NULL;
    struct world *w = world_with_leader(&first);
    struct node *second = other_of(w, first, NULL);
    struct node *nodes[] = {first, second, other_of(w, first, second)};
    for (unsigned i = 0; i < 3; i++) {
        nodes[i]->placed = 5;
        begin_anew(nodes[i]);
    }
    world_settle(w);
    adopt(first, true);
    CHECK_EQ(w->packet_count, 0);
    world_settle(w);
    CHECK(replica_is_leader(first->replica)); /* No time has passed, and empty replicas vote. */
    adopt(second, false);
    world_settle(w);
    node_restart(second);
    CHECK_EQ(second->replica->term, 8);
    CHECK_EQ(second->replica->vote, replica_id(first->replica));
    CHECK_EQ(replica_applied(second->replica), 50);
    world_destroy(w);
}
