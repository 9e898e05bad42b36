/* These tests try every subset of a joint configuration: exactly its quorums decide (MOVE-17). */
#include "group.c"
#include "harness.h"

#define ROUNDS 12u

static const struct engine_options options = {
    .election_timeout_ms = 100,
    .heartbeat_ms = 20,
    .max_inflight = 8,
    .seed = 1,
};

/* A letter for each member says that it stays, is outgoing, is incoming, or only learns. */
static const char *const shapes[] = {"ssoi", "ossli", "sssii", "sssoo", "oooiii"};

static struct engine *engine_of(struct group *g, uint64_t id)
{
    return group_at(g, id)->engine;
}

static struct engine_config config_of(const char *shape)
{
    struct engine_config config = {.count = (unsigned)strlen(shape)};
    for (unsigned i = 0; i < config.count; i++) {
        enum engine_side side = shape[i] == 'o'   ? ENGINE_OUTGOING
                                : shape[i] == 'i' ? ENGINE_INCOMING
                                                  : ENGINE_STAYING;
        config.members[i] = (struct engine_member){i + 1, shape[i] != 'l', side};
    }
    return config;
}

static bool has_majority(const char *shape, unsigned alive, char side)
{
    int lead = 0;
    for (unsigned i = 0; shape[i] != '\0'; i++) {
        if (shape[i] == 's' || shape[i] == side) {
            lead += (alive >> i & 1) != 0 ? 1 : -1;
        }
    }
    return lead > 0;
}

static void pass(struct group *g, uint64_t id)
{
    for (unsigned i = 0; i < ROUNDS; i++) {
        group_timeout(g, id);
        group_settle(g);
    }
}

/* Member 1 leads, and the old set is in force. */
static void begin(struct group *g, const char *shape)
{
    unsigned count = (unsigned)strlen(shape);
    group_init(g, &options, count, count, (unsigned)strspn(shape, "so"));
    pass(g, 1);
    CHECK_EQ(group_propose(g, 1, 1), STATUS_OK);
    group_settle(g);
}

static enum status configure(struct group *g, const char *shape)
{
    struct engine_config config = config_of(shape);
    enum status s = group_configure(g, 1, &config);
    group_settle(g);
    return s;
}

static void try_subsets(void (*check)(struct group *g, unsigned alive, bool is_quorum))
{
    for (const char *const *shape = shapes; shape < shapes + COUNT_OF(shapes); shape++) {
        for (unsigned alive = 1; alive < 1u << strlen(*shape); alive++) {
            struct group g;
            begin(&g, *shape);
            CHECK_EQ(configure(&g, *shape), STATUS_OK);
            for (unsigned i = 0; i < g.count; i++) {
                if ((alive >> i & 1) == 0) {
                    group_isolate(&g, i + 1, true);
                }
            }
            check(&g, alive, has_majority(*shape, alive, 'o') && has_majority(*shape, alive, 'i'));
            CHECK_TEXT(g.failure, "");
            group_deinit(&g);
        }
    }
}

/* With more entries than may be in flight, an acknowledgement is answered by an append. */
static void check_leading(struct group *g, unsigned alive, bool is_quorum)
{
    bool goes_on = is_quorum && (alive & 1) != 0;
    uint64_t before = engine_last_index(engine_of(g, 1));
    for (unsigned i = 0; i < 3 * options.max_inflight; i++) {
        CHECK_EQ(group_propose(g, 1, 2 + i), STATUS_OK);
    }
    group_settle(g);
    pass(g, 1);
    pass(g, 1);
    for (unsigned i = 0; i < g->count; i++) {
        CHECK_EQ(engine_commit_index(engine_of(g, i + 1)) > before,
                 goes_on && (alive >> i & 1) != 0);
    }
    CHECK_EQ(group_leader(g), goes_on ? 1 : 0);
    CHECK_EQ(g->elected_count, 1);
}

TEST(a_leader_commits_and_stays_only_with_both_majorities)
{
    try_subsets(check_leading);
}

static void check_electing(struct group *g, unsigned alive, bool is_quorum)
{
    for (unsigned id = 1; id <= g->count; id++) {
        group_crash(g, id, 0);
        group_start(g, id);
    }
    pass(g, 1 + (unsigned)__builtin_ctz(alive));
    CHECK_EQ(g->elected_count, is_quorum ? 2 : 1);
}

TEST(a_candidate_wins_only_with_both_majorities)
{
    try_subsets(check_electing);
}

TEST(a_joint_configuration_lies_between_its_two_sets)
{
    struct group g;
    begin(&g, "ssoi");
    CHECK_EQ(configure(&g, "ssls"), STATUS_INVALID);
    CHECK_EQ(configure(&g, "ssli"), STATUS_INVALID);
    CHECK_EQ(configure(&g, "sool"), STATUS_INVALID);
    CHECK_EQ(configure(&g, "ssoi"), STATUS_OK);
    CHECK_EQ(configure(&g, "slss"), STATUS_INVALID);
    CHECK_EQ(configure(&g, "sosi"), STATUS_INVALID);
    CHECK_EQ(configure(&g, "ssls"), STATUS_OK);
    CHECK_EQ(configure(&g, "osis"), STATUS_OK);
    CHECK_EQ(configure(&g, "lsss"), STATUS_INVALID); /* MOVE-7 */
    group_deinit(&g);
}

TEST(the_sides_have_these_bytes)
{
    struct engine_config config = config_of("soil");
    struct buf out = buf_empty(GROUP_PAYLOAD_BYTES);
    engine_config_encode(&config, &out);
    CHECK(out.data[10] == 1 && out.data[19] == 2 && out.data[28] == 3 && out.data[37] == 0);
    out.data[37] = 4;
    CHECK_EQ(engine_config_decode(buf_bytes(&out), &config), STATUS_MALFORMED);
    buf_deinit(&out);
}
