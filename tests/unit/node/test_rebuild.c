#include <stdio.h>

#include "base/level.h"
#include "cluster/identity/identity.h"
#include "fake_env.h"
#include "harness.h"
#include "node/node.h"
#include "planning/placement/map_edit.h"

#define DIR "d"

static struct fake_env env;
static struct error error;

static void put_file(const char *path)
{
    struct env_file *file = NULL;
    CHECK_EQ(env_file_open(&env.base, path, ENV_OPEN_CREATE, &file), STATUS_OK);
    CHECK_EQ(env_file_write(&env.base, file, 0, bytes_of_text(path)), STATUS_OK);
    env_file_close(&env.base, file);
}

static bool has_file(const char *path)
{
    return fake_env_file(&env, path) != NULL;
}

static struct identity load(void)
{
    struct identity out = {0};
    CHECK_EQ(identity_load(&env.base, DIR, LEVEL_NEWEST, &out, &error), STATUS_OK);
    return out;
}

static struct identity initial_member(const char *initial_members, bool is_formed)
{
    struct identity i = {
        .number = 1,
        .groups = 16,
        .is_formed = is_formed,
        .start_number = 5,
        .replica_epoch = 3,
        .has_log = true,
    };
    (void)snprintf(i.initial_members, sizeof i.initial_members, "%s", initial_members);
    for (uint32_t m = 0; m < IDENTITY_INITIAL_MEMBERS_MAX; m++) {
        uint8_t fill = m < identity_initial_member_count(&i) ? (uint8_t)(m + 1) : 0;
        memset(i.members[m], fill, IDENTITY_ID_BYTES);
    }
    memset(i.node, 1, sizeof i.node);
    memset(i.cluster, is_formed ? 9 : 0, sizeof i.cluster);
    return i;
}

static void begin(const struct identity *identity)
{
    fake_env_init(&env);
    CHECK_EQ(identity_store(&env.base, DIR, identity, &error), STATUS_OK);
    put_file(DIR "/log/0001.log");
    put_file(DIR "/log/0002.log");
    put_file(DIR "/store/CURRENT");
    fake_env_forget(&env);
}

/* The log moves first and the new replica epoch comes last, each step durable before the next. */
TEST(order)
{
    struct identity in = initial_member("a:1,b:1,c:1", true);
    begin(&in);
    CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_OK);
    CHECK_TEXT(fake_env_events(&env),
               "dir_sync d\n"
               "rename log log\n"
               "dir_sync damaged.1\n"
               "dir_sync d\n"
               "rename store store\n"
               "dir_sync damaged.1\n"
               "dir_sync d\n"
               "create node.new\n"
               "write node.new 0 306\n"
               "sync node.new\n"
               "rename node.new node\n"
               "dir_sync d\n");
    struct identity out = load();
    CHECK_EQ(out.replica_epoch, 4u);
    CHECK_EQ(out.has_log, false);
    CHECK_EQ(out.start_number, 5u + 4096); /* The directory may have been an old copy. */
    CHECK_EQ(out.is_formed, true);
    CHECK(has_file(DIR "/damaged.1/log/0001.log"));
    CHECK(has_file(DIR "/damaged.1/log/0002.log"));
    CHECK(has_file(DIR "/damaged.1/store/CURRENT"));
    CHECK_EQ(env.file_count, 4u);
    fake_env_deinit(&env);
}

static void begin_banned(uint32_t replica_epoch_seen)
{
    struct identity in = initial_member("a:1,b:1,c:1", true);
    in.level = LEVEL_LINEAGE;
    in.ban = IDENTITY_BAN_OUTDATED;
    in.replica_epoch_seen = replica_epoch_seen;
    lineage_add(&in.lineage, 5, 500, 90);
    begin(&in);
}

TEST(a_copy_from_before_other_rebuilds_goes_beyond_them)
{
    begin_banned(6);
    CHECK_EQ(node_waive(&env.base, DIR, (struct data_secret){0}, &error), STATUS_INVALID);
    fake_env_deinit(&env);
    begin_banned(6);
    CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_OK);
    struct identity out = load();
    CHECK_EQ(out.replica_epoch, 7u);
    CHECK_EQ(out.ban, IDENTITY_BAN_NONE);
    CHECK_EQ(out.lineage.count + out.lineage.waived, 0u);
    fake_env_deinit(&env);
}

TEST(no_waiver_that_would_be_void_or_do_harm)
{
    struct identity in = initial_member("a:1,b:1,c:1", true);
    begin(&in);
    CHECK_EQ(node_waive(&env.base, DIR, (struct data_secret){0}, &error), STATUS_INVALID);
    fake_env_deinit(&env);
    in = initial_member("", true);
    in.level = LEVEL_LINEAGE;
    in.ban = IDENTITY_BAN_OUTDATED;
    begin(&in);
    CHECK_EQ(node_waive(&env.base, DIR, (struct data_secret){0}, &error), STATUS_INVALID);
    CHECK(strstr(error.text, "--join") != NULL);
    fake_env_deinit(&env);
}

TEST(no_waiver_for_the_only_voter)
{
    struct map_profile other = {.id = {2}, .weight = 1, .peer = "b:1", .is_non_voting = true};
    struct identity in = initial_member("", true);
    in.level = LEVEL_LINKS;
    in.ban = IDENTITY_BAN_OUTDATED;
    in.map = map_create(1, in.groups + 1);
    in.map->epoch = 1;
    memcpy(in.map->cluster, in.cluster, sizeof in.cluster);
    memcpy(map_node(in.map, 1)->profile.id, in.node, sizeof in.node);
    CHECK_EQ(map_join(in.map, &other), 2u);
    begin(&in);
    CHECK_EQ(node_waive(&env.base, DIR, (struct data_secret){0}, &error), STATUS_INVALID);
    CHECK(strstr(error.text, "only its node voted") != NULL);
    identity_deinit(&in);
    fake_env_deinit(&env);
}

TEST(a_waiver_keeps_the_replicas)
{
    begin_banned(3);
    CHECK_EQ(node_waive(&env.base, DIR, (struct data_secret){0}, &error), STATUS_OK);
    struct identity out = load();
    CHECK_EQ(out.replica_epoch, 3u);
    CHECK_EQ(out.ban, IDENTITY_BAN_NONE);
    CHECK_EQ(out.lineage.waived, out.start_number);
    CHECK(out.has_log && has_file(DIR "/log/0001.log") && has_file(DIR "/store/CURRENT"));
    fake_env_deinit(&env);
}

/* What was moved aside before stays there. */
TEST(again)
{
    struct identity in = initial_member("a:1,b:1,c:1", true);
    begin(&in);
    CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_OK);
    put_file(DIR "/log/0001.log");
    CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_OK);
    CHECK_EQ(load().replica_epoch, 5u);
    CHECK(has_file(DIR "/damaged.1/log/0001.log"));
    CHECK(has_file(DIR "/damaged.2/log/0001.log"));
    CHECK(!has_file(DIR "/log/0001.log"));
    fake_env_deinit(&env);
}

/*
 * Whatever call fails, a node that would start now is the old one with all it had, or one that
 * refuses because it had a log, or the new one; and after another call it is the new one.
 */
TEST(crash_anywhere)
{
    unsigned failures = 0;
    for (uint64_t call = 1;; call++) {
        struct identity in = initial_member("a:1,b:1,c:1", true);
        begin(&in);
        env.fail_at = env.operations + call;
        if (node_rebuild(&env.base, DIR, &error) == STATUS_OK) {
            CHECK(env.fail_at > env.operations);
            fake_env_deinit(&env);
            break;
        }
        failures++;
        struct identity out = load();
        bool has_log = has_file(DIR "/log/0001.log");
        bool has_store = has_file(DIR "/store/CURRENT");
        CHECK_EQ(has_log, has_file(DIR "/log/0002.log"));
        if (out.replica_epoch == in.replica_epoch) {
            CHECK(out.has_log);           /* and without a log it does not start (NODE-3) */
            CHECK(has_store || !has_log); /* never an old log without its state */
        } else {
            CHECK_EQ(out.replica_epoch, in.replica_epoch + 1);
            CHECK(!out.has_log && !has_log && !has_store);
        }
        env.fail_at = 0;
        CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_OK);
        CHECK_EQ(load().has_log, false);
        CHECK(load().replica_epoch > in.replica_epoch);
        CHECK(!has_file(DIR "/log/0001.log") && !has_file(DIR "/store/CURRENT"));
        fake_env_deinit(&env);
    }
    CHECK(failures >= 15u);
}

TEST(nobody_to_be_filled_from)
{
    static const char *const lists[] = {"", "a:1,b:1"};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        struct identity in = initial_member(lists[i], true);
        begin(&in);
        CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_INVALID);
        CHECK(strstr(error.text, "restore a backup") != NULL);
        CHECK_TEXT(fake_env_events(&env), "");
        CHECK_EQ(load().replica_epoch, 3u);
        fake_env_deinit(&env);
    }
}

/* The node has not voted yet, and the initial configurations name its replica epoch 0. */
TEST(before_it_is_formed)
{
    struct identity in = initial_member("a:1,b:1,c:1", false);
    in.replica_epoch = 0;
    begin(&in);
    CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_OK);
    CHECK_EQ(load().replica_epoch, 0u);
    CHECK_EQ(load().has_log, false);
    fake_env_deinit(&env);
}

TEST(no_node_there)
{
    fake_env_init(&env);
    CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_NOT_FOUND);
    CHECK(strstr(error.text, "not a node's directory") != NULL);
    CHECK_TEXT(fake_env_events(&env), "");
    fake_env_deinit(&env);
}

TEST(lost_identity)
{
    struct identity in = initial_member("a:1,b:1,c:1", true);
    begin(&in);
    fake_env_file(&env, DIR "/node")->bytes.data[20] ^= 1;
    CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_CORRUPT);
    CHECK(has_file(DIR "/log/0001.log"));
    fake_env_deinit(&env);
}

/* MOVE-1: a replica id has 16 bits for the epoch, so a higher one would repeat an id. */
TEST(the_replica_epoch_has_a_limit)
{
    struct identity in = initial_member("a:1,b:1,c:1", true);
    in.replica_epoch = UINT16_MAX - 1;
    begin(&in);
    CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_OK);
    CHECK_EQ(node_rebuild(&env.base, DIR, &error), STATUS_INVALID);
    CHECK_EQ(load().replica_epoch, UINT16_MAX);
    fake_env_deinit(&env);
}

TEST(the_map_says_whether_there_are_enough_nodes_and_is_kept)
{
    for (uint32_t nodes = 2; nodes <= 3; nodes++) {
        struct identity in = initial_member(nodes == 2 ? "a:1,b:1,c:1" : "a:1", true);
        in.level = LEVEL_MAP;
        in.map = map_create(nodes, in.groups + 1);
        in.map->epoch = 1;
        memcpy(in.map->cluster, in.cluster, MAP_ID_BYTES);
        memcpy(map_node(in.map, 1)->profile.id, in.node, MAP_ID_BYTES);
        begin(&in);
        identity_deinit(&in);
        CHECK_EQ(node_rebuild(&env.base, DIR, &error), nodes == 2 ? STATUS_INVALID : STATUS_OK);
        in = load();
        CHECK_EQ(identity_node_count(&in), nodes);
        identity_deinit(&in);
        fake_env_deinit(&env);
    }
}
