/* These tests run a whole node that is alone, and play a guest or another node on its peer port. */
#include "base/level.h"
#include "base/mem.h"
#include "cluster/internal.h"
#include "cluster/map/role_report.h"
#include "fake_env.h"
#include "model/format/state_row.h"
#include "node/node_internal.h"
#include "planning/placement/map_world.h"
#include "replication/consensus/replica_internal.h"

#define SAY(w, text) say(w, bytes_of(text, sizeof(text) - 1))
#define GUEST_ID "07000000000000000000000000000000"
#define JOIN "\x10\x04\x00" GUEST_ID " 1 b:1 b:2 - -"

struct world {
    struct fake_net net;
    struct fake_env env;
    struct node *node;
    struct fake_env other_env;
    struct peers *other;
    struct buf heard;               /* the last MESSAGE_MAP that was not a periodic one */
    unsigned counts[UINT8_MAX + 1]; /* of the MESSAGE_MAPs of each type */
    char refusal[PEER_REASON_BYTES_MAX + 1];
};

static enum peer_verdict on_judge(void *owner,
                                  const struct peer_hello *hello,
                                  const char **out_reason)
{
    (void)owner;
    (void)hello;
    (void)out_reason;
    return PEER_ADMIT;
}

static void on_refused(void *owner, uint32_t number, const char *reason)
{
    struct world *w = owner;
    (void)number;
    (void)snprintf(w->refusal, sizeof w->refusal, "%s", reason);
}

static void on_connected(void *owner, const struct peer_hello *hello)
{
    (void)owner;
    (void)hello;
}

static void on_disconnected(void *owner, uint32_t number)
{
    (void)owner;
    (void)number;
}

static void on_received(void *owner, uint32_t number, enum peer_class class, struct bytes message)
{
    struct world *w = owner;
    (void)number;
    (void)class;
    if (message.data[0] == MESSAGE_MAP) {
        w->counts[message.data[1]]++;
    }
    if (message.data[0] == MESSAGE_MAP && message.data[1] != MAP_MESSAGE_EPOCH &&
        message.data[1] != MAP_MESSAGE_LOAD) {
        buf_clear(&w->heard, 0);
        buf_append_bytes(&w->heard, message);
    }
}

static void run(struct world *w, unsigned ms)
{
    for (unsigned passed = 0; passed < ms && !w->env.base.is_halted; passed += 5) {
        if (w->other != NULL) {
            fake_env_advance(&w->other_env, 5);
            peers_flush(w->other);
        }
        fake_net_run(&w->net, 1000);
        fake_env_advance(&w->env, 5);
        do {
            w->env.base.turn(w->env.base.turn_owner);
        } while (fake_env_run(&w->env));
        fake_env_forget(&w->env);
    }
}

static enum status open_engine(void *ctx,
                               const char *dir,
                               struct store_engine **out,
                               struct error *error)
{
    (void)ctx;
    (void)dir;
    (void)error;
    *out = store_engine_mem_create(NULL);
    return STATUS_OK;
}

static struct world *world_start_with(uint32_t groups)
{
    struct error error;
    struct world *w = mem_alloc_zero(sizeof *w);
    const struct node_options options = {
        .config.data_dir = "d",
        .listen.at[LISTEN_PLAIN][0] = "a:2",
        .peer_listen = "a:10002",
        .config.log_segment_bytes = 256 * KIB,
        .config.disk_reserve = KIB,
        .open_engine = open_engine,
        .config.groups = groups,
        .config.buffer_memory = 64 * MIB,
    };
    fake_net_init(&w->net);
    fake_env_init(&w->env);
    buf_init(&w->heard, MIB);
    w->env.net = &w->net;
    w->node = node_create(&w->env.base, &options);
    CHECK_EQ(node_start(w->node, &error), STATUS_OK);
    run(w, 2000);
    CHECK(node_map(w->node)->epoch > 0);
    return w;
}

static struct world *world_start(void)
{
    return world_start_with(1);
}

static void hang_up(struct world *w)
{
    if (w->other != NULL) {
        fake_env_deinit(&w->other_env);
        peers_destroy(w->other);
        w->other = NULL;
    }
}

/* Connects as the node with this number and first byte of its id. Returns true if it is let in. */
static bool call(struct world *w, uint32_t number, uint8_t id, uint32_t epoch)
{
    static const char *const seeds[] = {"a:2", NULL}; /* This is the address for clients. */
    static const struct peer_events events = {
        .judge = on_judge,
        .refused = on_refused,
        .connected = on_connected,
        .disconnected = on_disconnected,
        .received = on_received,
    };
    struct error error;
    struct peer_options options = {
        .self = number,
        .seeds = seeds,
        .node_id = {id},
        .start_number = 1,
        .level_newest = LEVEL_NEWEST,
    };
    hang_up(w);
    fake_env_init(&w->other_env);
    w->other_env.net = &w->net;
    w->other = peers_create(&w->other_env.base, &options, &events, w);
    peers_set_address(w->other, 1, number > 0 ? "a:10002" : "");
    peers_set_cluster(w->other, node_map(w->node)->cluster);
    peers_set_epoch(w->other, epoch);
    CHECK_EQ(peers_start(w->other, &error), STATUS_OK);
    run(w, PEER_PATIENCE_MS + 20);
    return peers_is_connected(w->other, 1);
}

/* Returns the type of the answer, or 0 for none. */
static unsigned say(struct world *w, struct bytes message)
{
    buf_clear(&w->heard, 0);
    CHECK(peers_send(w->other, 1, PEER_URGENT, &message, 1));
    run(w, 20);
    return w->heard.size > 0 ? w->heard.data[1] : 0;
}

static void say_map(struct world *w, struct map *map)
{
    struct buf message;
    buf_init(&message, MIB);
    cluster_map_message_start(&message, MAP_MESSAGE_MAP);
    map_print(map, &message);
    map_destroy(map);
    (void)say(w, buf_bytes(&message));
    buf_deinit(&message);
}

static struct world *add_member(struct world *w)
{
    CHECK(call(w, 0, 7, 0));
    CHECK_EQ(SAY(w, JOIN), 0);
    CHECK_EQ(SAY(w, JOIN), MAP_MESSAGE_MAP);
    CHECK(call(w, 2, 7, 1));
    return w;
}

static struct world *world_with_member(void)
{
    return add_member(world_start());
}

static void world_stop(struct world *w)
{
    hang_up(w);
    fake_net_drop(&w->net, &w->env);
    env_file_close(&w->env.base, w->node->log.file);
    env_file_close(&w->env.base, w->node->log.prepared);
    node_destroy(w->node);
    fake_env_deinit(&w->env);
    fake_net_deinit(&w->net);
    buf_deinit(&w->heard);
    mem_free(w);
}

TEST(a_guest_with_a_wrong_request_gets_no_number)
{
    struct world *w = world_start();
    CHECK(call(w, 0, 7, 0));
    CHECK_EQ(SAY(w, "\x10"), 0);
    CHECK_EQ(SAY(w, "\x10\x04\x00"), 0);
    CHECK_EQ(SAY(w, "\x10\x02"), 0);
    CHECK_EQ(SAY(w, JOIN " more"), 0);
    CHECK_EQ(SAY(w,
                 "\x10\x04\x00"
                 "08000000000000000000000000000000 1 b:1 - - -"),
             0);
    CHECK_EQ(w->node->stats.messages_malformed, 5);
    CHECK_EQ(SAY(w, "\x10\x04\x01" GUEST_ID " 1 b:1 - - -"), MAP_MESSAGE_NEVER);
    CHECK_EQ(SAY(w, "\x10\x04\x00" GUEST_ID " 1 a:10002 - - -"), MAP_MESSAGE_WAIT);
    CHECK_EQ(node_map(w->node)->node_count, 1);
    world_stop(w);
}

TEST(wrong_messages_of_a_member_change_nothing)
{
    struct world *w = world_with_member();
    uint32_t epoch = node_map(w->node)->epoch;
    (void)SAY(w, "\x10");
    (void)SAY(w, "\x10\xff");
    (void)SAY(w, "\x10\x01\x01\x00\x00\x00\x00");
    (void)SAY(w, "\x10\x01\x01\x00\x00\x00\x01\x00");
    (void)SAY(w, JOIN);
    CHECK_EQ(w->node->stats.messages_malformed, 5);
    (void)SAY(w, "\x10\x03");
    (void)SAY(w, "\x10\x03map 999 2 2");
    struct map *other_cluster = map_draft(node_map(w->node));
    other_cluster->cluster[0]++;
    say_map(w, other_cluster);
    for (uint32_t nodes = 1; nodes <= 2; nodes++) {
        struct map *other_size = map_create(nodes, 1 + nodes);
        other_size->epoch = epoch + 1;
        other_size->nodes[0] = node_map(w->node)->nodes[0];
        memcpy(other_size->cluster, node_map(w->node)->cluster, MAP_ID_BYTES);
        say_map(w, other_size);
    }
    CHECK_EQ(node_map(w->node)->epoch, epoch);
    CHECK(!w->env.base.is_halted);
    CHECK_EQ(SAY(w, "\x10\x02"), MAP_MESSAGE_MAP);
    CHECK_EQ(map_epoch_of(bytes_of(w->heard.data + 2, w->heard.size - 2)), epoch);
    CHECK_EQ(SAY(w, "\x10\x01\xff\x00\x00\x00\x01\x00\xff\xff"), MAP_MESSAGE_ASK);
    world_stop(w);
}

/* MOVE-11: in a map that this node has missed, a leaving voter may have been called back. */
TEST(a_leader_that_has_missed_a_map_must_be_confirmed_again)
{
    struct world *w = world_with_member();
    for (uint32_t missed = 0; missed <= 1; missed++) {
        struct map *map = map_draft(node_map(w->node));
        map->epoch += missed;
        w->node->cluster.seats[1].round_term = 1;
        say_map(w, map);
        CHECK_EQ(w->node->cluster.seats[1].round_term, missed == 0 ? 1 : 0);
    }
    world_stop(w);
}

TEST(a_removed_node_is_cut_off_and_stays_out)
{
    struct world *w = world_with_member();
    struct map *map = map_draft(node_map(w->node));
    for (uint32_t g = 0; g < map->group_count; g++) {
        map_forget_replica(&map->groups[g], map_replica(map, g, 2));
    }
    map_node(map, 2)->state = MAP_GONE;
    say_map(w, map);
    CHECK(!peers_is_connected(w->other, 1));
    CHECK(!call(w, 2, 7, 1));
    CHECK_TEXT(w->refusal, "this node " REFUSAL_WAS_REMOVED);
    CHECK(call(w, 0, 7, 0));
    CHECK_EQ(SAY(w, JOIN), MAP_MESSAGE_NEVER);
    world_stop(w);
}

/* Its map is newer, so it is let in although this node's map has no such number. */
TEST(an_unknown_node_may_say_anything)
{
    struct world *w = world_with_member();
    struct prng prng;
    prng_init(&prng, 1);
    CHECK(!call(w, 2, 8, 1));
    CHECK(!call(w, LIMIT_NODES, 8, 1));
    CHECK(call(w, LIMIT_NODES, 8, 1000));
    for (unsigned i = 0; i < 4000; i++) {
        uint8_t message[80] = {(uint8_t)(i % (MESSAGE_MAP + 2))};
        for (size_t at = 1; at < sizeof message; at++) {
            message[at] =
                (uint8_t)(prng_chance(&prng, at < 3 ? 700 : 100) ? prng_below(&prng, 4) : 0);
        }
        (void)say(w, bytes_of(message, prng_between(&prng, 1, sizeof message)));
    }
    CHECK(!w->env.base.is_halted);
    world_stop(w);
}

static void say_load(struct world *w, uint32_t group, uint64_t reads)
{
    struct buf report;
    struct buf message;
    buf_init(&report, KIB);
    buf_init(&message, KIB);
    load_report_start(&report);
    load_report_add_group(&report, group, &(struct group_load){.reads = reads});
    cluster_map_message_start(&message, MAP_MESSAGE_LOAD);
    buf_append_bytes(&message, buf_bytes(&report));
    (void)say(w, buf_bytes(&message));
    buf_deinit(&report);
    buf_deinit(&message);
}

TEST(the_load_of_a_node_counts_until_its_next_report_or_its_end)
{
    struct world *w = world_with_member();
    say_load(w, 1, 50);
    say_load(w, 1, 70);
    CHECK_EQ(cluster_group_load(&w->node->cluster, 1).reads, 70);
    say_load(w, BAND_COUNT + 1, 90);
    run(w, NODE_MESSAGE_EVERY_MS);
    CHECK_EQ(w->node->stats.messages_malformed, 1);
    CHECK_EQ(cluster_group_load(&w->node->cluster, 1).reads, 70);
    peers_drop(w->node->peers, 2);
    run(w, 20);
    CHECK_EQ(cluster_group_load(&w->node->cluster, 1).reads, 0);
    world_stop(w);
}

TEST(a_stalled_voter_counts_while_a_member_reports_it)
{
    struct world *w = world_with_member();
    (void)SAY(w, "\x10\x09\x01\x00\x02\x00");
    (void)SAY(w, "\x10\x09\x41\x00\x02\x00"); /* No split makes group 65. */
    CHECK_EQ(w->node->stats.messages_malformed, 1);
    CHECK_EQ(cluster_stalled_groups(&w->node->cluster, 2), 1);
    (void)SAY(w, "\x10\x09");
    CHECK_EQ(cluster_stalled_groups(&w->node->cluster, 2), 0);
    (void)SAY(w, "\x10\x09\x01\x00\x02\x00");
    for (unsigned i = 0; i <= STALL_REPORT_TICKS; i++) {
        run(w, NODE_MESSAGE_EVERY_MS);
    }
    CHECK_EQ(cluster_stalled_groups(&w->node->cluster, 2), 0);
    world_stop(w);
}

static enum status take_stalls(struct cluster *c, uint32_t from, const void *report, size_t size)
{
    return cluster_report_receive(c, REPORT_STALLS, from, bytes_of(report, size));
}

TEST(reports_of_stalls_add_up_and_run_out)
{
    struct world *w = world_start();
    struct cluster *c = &w->node->cluster;
    CHECK_EQ(take_stalls(c, 2, "\0\0\2\0\1\0\2\0", 8), STATUS_OK);
    cluster_reports_tick(c);
    CHECK_EQ(take_stalls(c, 3, "\1\0\2\0\2\0\4\0", 8), STATUS_OK);
    cluster_reports_disconnected(c, 3);
    for (unsigned i = 0; i < STALL_REPORT_TICKS; i++) {
        CHECK_EQ(cluster_stalled_groups(c, 2), 2u);
        CHECK_EQ(cluster_stalled_groups(c, 3), 0u);
        CHECK_EQ(cluster_stalled_groups(c, 4), 1u);
        cluster_reports_tick(c);
    }
    CHECK_EQ(cluster_stalled_groups(c, 2), 1u);
    world_stop(w);
}

TEST(the_longest_reported_lag_counts_until_it_runs_out)
{
    struct world *w = world_with_member();
    struct cluster *c = &w->node->cluster;
    CHECK_EQ(cluster_report_receive(c, REPORT_LAGS, 1, bytes_of("\2\0\0\2\0\0", 6)), STATUS_OK);
    (void)SAY(w, "\x10\x17\2\0\0\1\0\0\xff\xff\0\3\0\0");
    CHECK_EQ(cluster_report_receive(c, REPORT_LAGS, 2, bytes_of("\2\0", 2)), STATUS_MALFORMED);
    CHECK_EQ(cluster_lag_ms(c, 1), 0u);
    CHECK_EQ(cluster_lag_ms(c, 2), 512u);
    (void)SAY(w, "\x10\x17\1\0\0\1\0\0");
    for (unsigned i = 0; i <= STALL_REPORT_TICKS; i++) {
        CHECK_EQ(cluster_lag_ms(c, 1), 256u);
        cluster_reports_tick(c);
    }
    CHECK_EQ(cluster_lag_ms(c, 1), 0u);
    world_stop(w);
}

TEST(a_malformed_report_changes_nothing)
{
    static uint8_t zeros[sizeof(struct disk_use) + 11 * (MIB / 8)]; /* A section has 11 bytes. */
    struct world *w = world_start();
    struct cluster *c = &w->node->cluster;
    size_t too_many = (c->slots->group_max + 1) * ENGINE_MEMBERS_MAX + 1;
    CHECK_EQ(take_stalls(c, 3, "\1\0\2\0", 4), STATUS_OK);
    CHECK_EQ(take_stalls(c, 3, "\1\0\2", 3), STATUS_MALFORMED);
    CHECK_EQ(take_stalls(c, 3, zeros, too_many * STALL_RECORD_BYTES), STATUS_MALFORMED);
    CHECK_EQ(cluster_stalled_groups(c, 2), 1u);
    CHECK_EQ(cluster_report_receive(c, REPORT_SIZES, 3, bytes_of(zeros, sizeof zeros)),
             STATUS_MALFORMED);
    world_stop(w);
}

TEST(an_idle_node_sends_only_its_sizes_and_those_once_on_each_connection)
{
    struct world *w = world_with_member();
    for (unsigned connections = 1; connections <= 2; connections++) {
        run(w, 3 * NODE_MESSAGE_EVERY_MS);
        CHECK_EQ(w->counts[MAP_MESSAGE_SIZES], connections);
        CHECK_EQ(w->counts[MAP_MESSAGE_LOAD] + w->counts[MAP_MESSAGE_STALLS], 0);
        CHECK(call(w, 2, 7, 1));
    }
    world_stop(w);
}

TEST(a_clock_that_is_set_back_does_not_make_a_lone_node_new)
{
    struct world *w = world_start();
    struct cluster *c = &w->node->cluster;
    run(w, 10000);
    w->env.wall_ms -= 10000;
    cluster_copies_mistaken(c, &(struct peer_hello){.number = 2}, 1);
    CHECK_EQ(c->ban.reason, IDENTITY_BAN_NONE);
    world_stop(w);
}

TEST(a_descriptor_is_kept_for_a_node_while_it_is_away)
{
    struct world *w = world_with_member();
    CHECK_EQ(w->env.base.peers_missing, 0);
    peers_drop(w->node->peers, 2);
    CHECK_EQ(w->env.base.peers_missing, 1);
    world_stop(w);
}

TEST(the_replicas_that_stay_get_the_budget_of_those_that_leave)
{
    struct world *w = add_member(world_start_with(4));
    const struct replica_options *budgets = &w->node->groups[1].replica->options;
    CHECK_EQ(budgets->missed_bytes, 4 * MIB);
    struct map *map = map_draft(node_map(w->node));
    for (uint32_t g = 3; g <= 4; g++) {
        map_forget_replica(&map->groups[g], map_replica(map, g, 1));
    }
    say_map(w, map);
    CHECK_EQ(budgets->missed_bytes, 8 * MIB);
    CHECK_EQ(budgets->payload_bytes, 8 * MIB);
    world_stop(w);
}

/* Adds absent nodes up to this number, and leaves group 2 to node 2 alone. */
static struct world *world_of(uint32_t nodes)
{
    struct world *w = add_member(world_start_with(2));
    struct map *map = map_draft(node_map(w->node));
    while (map->node_count < nodes) {
        struct map_profile profile = {.id = {9, (uint8_t)map->node_count}, .weight = 1};
        (void)map_join(map, &profile);
    }
    map_forget_replica(&map->groups[2], map_replica(map, 2, 1));
    say_map(w, map);
    return w;
}

TEST(among_many_nodes_only_a_map_about_own_groups_is_synced_at_once)
{
    for (uint32_t nodes = NODE_FEW; nodes <= NODE_FEW + 1; nodes++) {
        struct world *w = world_of(nodes);
        const struct cluster *c = &w->node->cluster;
        CHECK(cluster_is_neighbour(c, 2));
        CHECK_EQ(cluster_is_neighbour(c, 3), nodes == NODE_FEW);
        for (uint32_t g = 1; g <= 2; g++) {
            struct map *map = map_draft(c->map);
            map_replica(map, g, 2)->role = MAP_LEARNER;
            say_map(w, map);
            CHECK_EQ(c->identity.map->epoch == c->map->epoch, g == 1 || nodes == NODE_FEW);
        }
        run(w, NODE_MAP_LAZY_MS + NODE_MEMBERS_MS);
        CHECK_EQ(c->identity.map->epoch, c->map->epoch);
        world_stop(w);
    }
}

/* Reports a role for the second replica of a group. Returns true if the node proposes a map. */
static bool takes_role(struct world *w, uint32_t epoch, uint8_t group, uint8_t role)
{
    uint8_t record[ROLE_RECORD_BYTES] = {(uint8_t)epoch, 0, 0, 0, group, 0, MAP_VOTER, role};
    struct cluster *c = &w->node->cluster;
    CHECK(!c->keeper.call.is_busy);
    CHECK_EQ(cluster_keeper_receive(c, 2, bytes_of(record, sizeof record)), STATUS_OK);
    return node_is_proposing(w->node);
}

TEST(a_reported_role_counts_only_for_the_row_that_its_sender_saw)
{
    static const uint8_t zeros[ROLE_REPORT_BYTES_MAX + ROLE_RECORD_BYTES] = {0};
    struct world *w = world_with_member();
    struct cluster *c = &w->node->cluster;
    uint32_t epoch = c->map->epoch;
    CHECK_EQ(cluster_keeper_receive(c, 2, bytes_of(zeros, 1)), STATUS_MALFORMED);
    CHECK_EQ(cluster_keeper_receive(c, 2, bytes_of(zeros, sizeof zeros)), STATUS_MALFORMED);
    CHECK(!takes_role(w, epoch - 1, 1, MAP_LEARNER));
    CHECK(!takes_role(w, epoch + 1, 1, MAP_LEARNER));
    CHECK(!takes_role(w, epoch, 2, MAP_LEARNER));
    CHECK(!takes_role(w, epoch, 1, MAP_ROLE_COUNT));
    CHECK(!takes_role(w, epoch, 1, UINT8_MAX)); /* That replica is not to leave. */
    CHECK(!takes_role(w, epoch, 1, MAP_NONE));
    CHECK(takes_role(w, epoch, 1, MAP_LEARNER));
    CHECK_EQ(map_replica(c->keeper.draft, 1, 2)->role, MAP_LEARNER);
    run(w, 100);
    world_stop(w);
}

TEST(applicants_that_a_member_passes_on_share_one_map)
{
    struct world *w = world_with_member();
    struct cluster *c = &w->node->cluster;
    CHECK_EQ(cluster_keeper_receive_applicant(c, bytes_of_text("x")), STATUS_MALFORMED);
    for (unsigned i = 1; i <= LIMIT_NODES + 1; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "%032x 1 - - - -", i);
        CHECK_EQ(cluster_keeper_receive_applicant(c, bytes_of_text(text)), STATUS_OK);
    }
    CHECK_EQ(c->keeper.applicant_count, LIMIT_NODES);
    cluster_keeper_tick(c);
    CHECK_EQ(c->keeper.draft->node_count, LIMIT_NODES);
    run(w, 100);
    world_stop(w);
}

/* ---- splits ---------------------------------------------------------------------------------- */

static uint32_t plan_split(struct world *w)
{
    struct error error;
    struct map *draft = map_draft(node_map(w->node));
    CHECK_EQ(map_plan_split(draft, 1, SLOT_COUNT / 2, &error), STATUS_OK);
    cluster_map_adopt(&w->node->cluster, draft);
    return node_map(w->node)->epoch;
}

/* SPLIT-7 */
TEST(no_snapshot_narrows_a_parent_while_its_child_is_empty)
{
    static struct state_row row = {.range = {0, SLOT_COUNT / 2}, .range_version = 1};
    struct world *w = world_start();
    row.split_epoch = node_map(w->node)->epoch + 1;
    CHECK(!node_may_take_snapshot(w->node, 1, &row));
    CHECK_EQ(plan_split(w), row.split_epoch);
    CHECK(!node_may_take_snapshot(w->node, 1, &row));
    struct map *draft = map_draft(node_map(w->node));
    map_end_split(draft, true);
    cluster_map_adopt(&w->node->cluster, draft);
    CHECK(node_may_take_snapshot(w->node, 1, &row));
    world_stop(w);
}

/* Plans a split and returns as soon as the child has its state. */
static struct node_group await_child(struct world *w)
{
    struct node_group child = {0};
    (void)plan_split(w);
    for (unsigned i = 0; child.applied_index == 0; i++) {
        CHECK(i < 1000);
        fake_env_advance(&w->env, 5);
        (void)fake_env_run(&w->env);
        w->env.base.turn(w->env.base.turn_owner);
        fake_env_forget(&w->env);
        node_group(w->node, 2, &child);
    }
    return child;
}

/* SPLIT-6 */
TEST(a_child_waits_for_a_sync_only_if_a_replay_could_miss_the_split)
{
    for (unsigned is_copied = 0; is_copied < 2; is_copied++) {
        struct world *w = world_start();
        struct node_group parent;
        w->node->groups[1].replica->index_copied = is_copied ? UINT64_MAX : 0;
        struct node_group child = await_child(w);
        node_group(w->node, 1, &parent);
        CHECK_EQ(parent.synced_index >= child.applied_index, is_copied);
        run(w, 100);
        world_stop(w);
    }
}

/* SPLIT-27 */
TEST(the_stored_map_and_the_log_keep_a_parent_until_its_child_is_synced)
{
    struct world *w = world_start();
    const struct cluster *c = &w->node->cluster;
    const struct log_garbage *garbage = &w->node->disk.garbage;
    (void)await_child(w);
    w->node->loans.list[0].syncs += 1000; /* as if the sync took long */
    run(w, 1000);
    CHECK(!garbage->port->is_covered(garbage->owner, garbage->port->oldest(garbage->owner)));
    CHECK(!garbage->port->copy(garbage->owner, garbage->port->oldest(garbage->owner)));
    struct map *map = map_draft(c->map);
    (void)map_join(map, &(struct map_profile){.id = {9}, .weight = 1});
    map_replica(map, 1, 1)->node = 2;
    cluster_map_adopt(&w->node->cluster, map);
    run(w, NODE_MAP_LAZY_MS + NODE_MEMBERS_MS);
    CHECK(map_replica(c->identity.map, 1, 1) != NULL);
    w->node->loans.list[0].syncs -= 1000;
    run(w, NODE_MAP_LAZY_MS + NODE_MEMBERS_MS);
    CHECK(map_replica(c->identity.map, 1, 1) == NULL);
    world_stop(w);
}
