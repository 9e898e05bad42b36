#include "base/assert.h"
#include "base/crc.h"
#include "base/level.h"
#include "base/version.h"
#include "cluster/identity/identity.h"
#include "fake_env.h"
#include "harness.h"

#define DIR "d"
#define PATH DIR "/node"

static const char golden[] = "dougong 3\n"
                             "node 000102030405060708090a0b0c0d0e0f\n"
                             "number 2\n"
                             "founders a:17379,b:17379,c:17379\n"
                             "groups 16\n"
                             "formed 1\n"
                             "cluster f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff\n"
                             "member 10101010101010101010101010101010\n"
                             "member 000102030405060708090a0b0c0d0e0f\n"
                             "member 30303030303030303030303030303030\n"
                             "incarnation 4294967295\n"
                             "life 7\n"
                             "log 1\n"
                             "checksum f5973f6e\n";

/* What versions before the first rebuild have written. */
static const char golden_without_life[] = "dougong 2\n"
                                          "node 000102030405060708090a0b0c0d0e0f\n"
                                          "number 2\n"
                                          "founders a:17379,b:17379,c:17379\n"
                                          "groups 16\n"
                                          "formed 1\n"
                                          "cluster f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff\n"
                                          "member 10101010101010101010101010101010\n"
                                          "member 000102030405060708090a0b0c0d0e0f\n"
                                          "member 30303030303030303030303030303030\n"
                                          "incarnation 4294967295\n"
                                          "log 1\n"
                                          "checksum fedc1867\n";

static struct fake_env env;
static struct error error;
static uint32_t level_newest = LEVEL_FIRST;

static struct identity sample(void)
{
    struct identity i = {
        .number = 2,
        .initial_members = "a:17379,b:17379,c:17379",
        .groups = 16,
        .is_formed = true,
        .start_number = UINT32_MAX,
        .replica_epoch = 7,
        .has_log = true,
    };
    for (uint8_t b = 0; b < IDENTITY_ID_BYTES; b++) {
        i.node[b] = b;
        i.cluster[b] = (uint8_t)(0xf0 + b);
    }
    memset(i.members[0], 0x10, IDENTITY_ID_BYTES);
    memcpy(i.members[1], i.node, IDENTITY_ID_BYTES);
    memset(i.members[2], 0x30, IDENTITY_ID_BYTES);
    return i;
}

static void check_same(const struct identity *a, const struct identity *b)
{
    CHECK_BYTES(bytes_of(a->node, IDENTITY_ID_BYTES), bytes_of(b->node, IDENTITY_ID_BYTES));
    CHECK_EQ(a->number, b->number);
    CHECK_TEXT(a->initial_members, b->initial_members);
    CHECK_EQ(a->groups, b->groups);
    CHECK_EQ(a->is_formed, b->is_formed);
    CHECK_BYTES(bytes_of(a->cluster, IDENTITY_ID_BYTES), bytes_of(b->cluster, IDENTITY_ID_BYTES));
    CHECK_BYTES(bytes_of(a->members, sizeof(a->members)), bytes_of(b->members, sizeof(b->members)));
    CHECK_EQ(a->start_number, b->start_number);
    CHECK_EQ(a->replica_epoch, b->replica_epoch);
    CHECK_EQ(a->has_log, b->has_log);
    CHECK_EQ(a->level, b->level);
}

static enum status store(const struct identity *identity)
{
    return identity_store(&env.base, DIR, identity, &error);
}

static enum status load(struct identity *out_identity)
{
    error = (struct error){0};
    return identity_load(&env.base, DIR, level_newest, out_identity, &error);
}

static struct buf *file(void)
{
    return &fake_env_file(&env, PATH)->bytes;
}

TEST(golden_and_back)
{
    struct identity in = sample();
    struct identity out = {0};
    fake_env_init(&env);
    CHECK_EQ(load(&out), STATUS_NOT_FOUND);
    CHECK_EQ(store(&in), STATUS_OK);
    CHECK_BYTES(buf_bytes(file()), bytes_of_text(golden));
    CHECK_EQ(load(&out), STATUS_OK);
    check_same(&in, &out);

    in = (struct identity){.number = 1, .start_number = 1};
    CHECK_EQ(store(&in), STATUS_OK);
    CHECK_EQ(load(&out), STATUS_OK);
    check_same(&in, &out);
    fake_env_deinit(&env);
}

/* The old format is read as replica epoch 0 and is upgraded by the next identity_store. */
TEST(format_without_life)
{
    struct identity in = sample();
    struct identity out = {0};
    fake_env_init(&env);
    in.replica_epoch = 0;
    CHECK_EQ(store(&in), STATUS_OK);
    buf_clear(file(), SIZE_MAX);
    buf_append_text(file(), golden_without_life);
    CHECK_EQ(load(&out), STATUS_OK);
    check_same(&in, &out);
    CHECK_EQ(store(&out), STATUS_OK);
    CHECK(memcmp(file()->data, "dougong 3\n", 10) == 0);
    out = (struct identity){0};
    CHECK_EQ(load(&out), STATUS_OK);
    check_same(&in, &out);
    /* A file of the old format must not have a replica epoch. */
    buf_clear(file(), SIZE_MAX);
    buf_append_text(file(), golden);
    file()->data[strlen("dougong ")] = '2';
    CHECK_EQ(load(&out), STATUS_CORRUPT);
    fake_env_deinit(&env);
}

/* The list has the most and longest addresses allowed, and no other member is recorded yet. */
TEST(largest)
{
    struct identity in = sample();
    struct identity out = {0};
    fake_env_init(&env);
    memset(in.initial_members, 'x', IDENTITY_LIST_BYTES_MAX);
    for (size_t i = 1; i < IDENTITY_INITIAL_MEMBERS_MAX; i++) {
        in.initial_members[i * (IDENTITY_ADDRESS_BYTES_MAX + 1) - 1] = ',';
    }
    CHECK_EQ(identity_initial_member_count(&in), IDENTITY_INITIAL_MEMBERS_MAX);
    in.number = IDENTITY_INITIAL_MEMBERS_MAX;
    in.is_formed = false;
    memset(in.cluster, 0, sizeof(in.cluster));
    memset(in.members, 0, sizeof(in.members));
    memcpy(in.members[IDENTITY_INITIAL_MEMBERS_MAX - 1], in.node, IDENTITY_ID_BYTES);
    CHECK_EQ(store(&in), STATUS_OK);
    CHECK_EQ(load(&out), STATUS_OK);
    check_same(&in, &out);
    fake_env_deinit(&env);
}

/* Good checksums over what nobody writes. */
TEST(contradictions)
{
    static const struct {
        const char *from;
        const char *to;
    } edits[] = {
        {"number 2", "number 1"},
        {"number 2", "number 4"},
        {"number 2", "number 0"},
        {"formed 1", "formed 0"},
        {"formed 1", "formed 2"},
        {"member 30303030303030303030303030303030", "member 00000000000000000000000000000000"},
        {"cluster f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff", "cluster 00000000000000000000000000000000"},
        {"founders a:17379,b:17379,c:17379", "founders a:17379,b:17379,c,17379"},
        {"founders a:17379,b:17379,c:17379", "founders ,,,,,,,,,,,,,,,,,,,,,,,"},
        {"groups 16", "groups 06"},
        {"life 7", "life +"},
        {"dougong 3", "dougong 2"},
    };
    for (size_t i = 0; i < sizeof(edits) / sizeof(edits[0]); i++) {
        struct identity in = sample();
        struct identity out = {0};
        fake_env_init(&env);
        CHECK_EQ(store(&in), STATUS_OK);
        size_t size = strlen(edits[i].from);
        uint8_t *at = memmem(file()->data, file()->size, edits[i].from, size);
        ensure(at != NULL);
        memcpy(at, edits[i].to, size);
        size_t body = file()->size - strlen("checksum 00000000\n");
        file()->size = body;
        buf_printf(file(), "checksum %08x\n", (unsigned)crc32c(0, file()->data, body));
        CHECK_EQ(load(&out), STATUS_CORRUPT);
        fake_env_deinit(&env);
    }
}

/* The old file stands until the new one, synced, takes its name at once. */
TEST(replacement_order)
{
    struct identity in = sample();
    fake_env_init(&env);
    CHECK_EQ(store(&in), STATUS_OK);
    const char *order = "create node.new\n"
                        "write node.new 0 324\n"
                        "sync node.new\n"
                        "rename node.new node\n"
                        "dir_sync d\n";
    CHECK_TEXT(fake_env_events(&env), order);
    fake_env_forget(&env);
    CHECK_EQ(store(&in), STATUS_OK);
    CHECK_TEXT(fake_env_events(&env), order);
    CHECK_EQ(env.file_count, 1u);
    fake_env_deinit(&env);
}

/* Whatever call fails, the old or the new identity is there, and the next store works. */
TEST(failing_disk_leaves_one_of_two)
{
    for (uint64_t call = 1; call <= 6; call++) {
        struct identity old = sample();
        struct identity new = sample();
        struct identity out = {0};
        new.start_number = 7;
        fake_env_init(&env);
        CHECK_EQ(store(&old), STATUS_OK);
        env.fail_at = env.operations + call;
        CHECK_EQ(store(&new), STATUS_IO);
        CHECK(error.text[0] != '\0');
        CHECK_EQ(load(&out), STATUS_OK);
        check_same(&out, call == 6 ? &new : &old);
        CHECK_EQ(store(&new), STATUS_OK);
        CHECK_EQ(load(&out), STATUS_OK);
        check_same(&out, &new);
        fake_env_deinit(&env);
    }
}

TEST(full_disk_leaves_the_old_one)
{
    struct identity old = sample();
    struct identity new = sample();
    struct identity out = {0};
    new.start_number = 7;
    fake_env_init(&env);
    CHECK_EQ(store(&old), STATUS_OK);
    env.space = fake_env_file(&env, PATH)->bytes.size + 10;
    CHECK_EQ(store(&new), STATUS_NO_SPACE);
    CHECK_TEXT(error.text, PATH ": cannot write: no space left on the disk");
    CHECK_EQ(load(&out), STATUS_OK);
    check_same(&out, &old);
    env.space = 0;
    CHECK_EQ(store(&new), STATUS_OK);
    CHECK_EQ(load(&out), STATUS_OK);
    check_same(&out, &new);
    fake_env_deinit(&env);
}

TEST(failing_read)
{
    struct identity in = sample();
    struct identity out = {0};
    fake_env_init(&env);
    CHECK_EQ(store(&in), STATUS_OK);
    for (uint64_t call = 1; call <= 2; call++) {
        env.fail_at = env.operations + call;
        CHECK_EQ(load(&out), STATUS_IO);
    }
    fake_env_deinit(&env);
}

/*
 * A flipped bit is noticed, or changes nothing of what is read: the case of a letter in the
 * checksum, or a zero in front of it.
 */
TEST(every_bit_is_noticed)
{
    struct identity in = sample();
    fake_env_init(&env);
    CHECK_EQ(store(&in), STATUS_OK);
    size_t body = file()->size - 1; /* nobody needs the last line end */
    for (size_t bit = 0; bit < 8 * body; bit++) {
        struct identity out = {.start_number = 42};
        file()->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        enum status s = load(&out);
        if (s == STATUS_OK) {
            CHECK(bit / 8 >= body - 9);
            check_same(&in, &out);
        } else {
            CHECK(s == STATUS_CORRUPT || s == STATUS_UNSUPPORTED);
            CHECK_EQ(out.start_number, 42u);
            CHECK(strstr(error.text, PATH) != NULL);
        }
        file()->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    fake_env_deinit(&env);
}

TEST(truncated_or_empty)
{
    struct identity in = sample();
    fake_env_init(&env);
    CHECK_EQ(store(&in), STATUS_OK);
    size_t whole = file()->size;
    for (size_t size = 0; size + 1 < whole; size++) {
        struct identity out = {0};
        file()->size = size;
        CHECK_EQ(load(&out), STATUS_CORRUPT);
    }
    fake_env_deinit(&env);
}

/* Formats that were, or do not exist yet. */
TEST(other_formats)
{
    struct identity in = sample();
    struct identity out = {0};
    fake_env_init(&env);
    CHECK_EQ(store(&in), STATUS_OK);
    struct buf *text = file();
    text->data[strlen("dougong ")] = '4';
    CHECK_EQ(load(&out), STATUS_UNSUPPORTED);
    CHECK(strstr(error.text, "newer version; upgrade") != NULL);
    text->data[strlen("dougong ")] = '1';
    CHECK_EQ(load(&out), STATUS_UNSUPPORTED);
    CHECK(strstr(error.text, "older version") != NULL);
    fake_env_deinit(&env);
}

/* A level is a format of its own, so that builds which do not know it refuse the directory. */
TEST(levels)
{
    struct identity in = sample();
    struct identity out = {0};
    fake_env_init(&env);
    in.level = 2;
    CHECK_EQ(store(&in), STATUS_OK);
    CHECK(memcmp(file()->data, "dougong 5\n", 10) == 0);
    level_newest = 1;
    CHECK_EQ(load(&out), STATUS_UNSUPPORTED);
    CHECK(strstr(error.text, "newer version; upgrade this node") != NULL);
    level_newest = 2;
    CHECK_EQ(load(&out), STATUS_OK);
    check_same(&in, &out);
    level_newest = LEVEL_FIRST;
    fake_env_deinit(&env);
}

/* ---- with a map ------------------------------------------------------------------------------ */

#define NODE_ID "000102030405060708090a0b0c0d0e0f"
#define CLUSTER_ID "f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff"
#define JOINED_MAP                                                                                 \
    "map 5 2 2 " CLUSTER_ID "\n"                                                                   \
    "node 1 0 member up 0 10101010101010101010101010101010 1 a:1 - - -\n"                          \
    "node 2 0 member up 0 " NODE_ID " 1 b:1 - - -\n"                                               \
    "group 0 1 1 0 voter voter\n"                                                                  \
    "group 1 1 1 0 voter voter\n"

/* The checksum is left out. */
static const char golden_joined[] = "dougong 9\nnode " NODE_ID "\nnumber 2\nfounders joined\n"
                                    "groups 1\nformed 1\ncluster " CLUSTER_ID "\n"
                                    "incarnation 4294967295\nlife 7\nlog 1\n" JOINED_MAP;

static struct identity joined(void)
{
    struct identity i = sample();
    memset(i.members, 0, sizeof i.members);
    i.initial_members[0] = '\0';
    i.has_joined = true;
    i.groups = 1;
    i.level = LEVEL_MAP;
    i.map = map_parse(bytes_of_text(JOINED_MAP));
    return i;
}

/* Stores the identity, loads it again, and frees its map. */
static void round_trip(struct identity *in)
{
    struct identity out = {0};
    CHECK_EQ(store(in), STATUS_OK);
    level_newest = LEVEL_NEWEST;
    CHECK_EQ(load(&out), STATUS_OK);
    check_same(in, &out);
    CHECK_EQ(in->has_joined, out.has_joined);
    CHECK_EQ(identity_node_count(in), identity_node_count(&out));
    identity_deinit(&out);
    identity_deinit(in);
}

TEST(golden_of_a_joined_node)
{
    struct identity in = joined();
    fake_env_init(&env);
    CHECK_EQ(identity_node_count(&in), 2);
    round_trip(&in);
    CHECK_BYTES(bytes_of(file()->data, file()->size - strlen("checksum 00000000\n")),
                bytes_of_text(golden_joined));
    for (size_t at = strlen("dougong 9\n"); at < sizeof golden_joined; at++) {
        file()->data[at] ^= 1;
        CHECK_EQ(load(&in), STATUS_CORRUPT);
        file()->data[at] ^= 1;
    }
    in = (struct identity){.node = {1}, .has_joined = true, .level = LEVEL_MAP};
    round_trip(&in); /* It still waits for its number. */
    fake_env_deinit(&env);
}

TEST(golden_of_a_lineage)
{
    static const char lines[] = "log 1\nban outdated 9\nwaived 2\nforgotten 0 0 0\nstart 4 400 90\n"
                                "start 5 500 18446744073709551615\nmap ";
    struct identity in = joined();
    fake_env_init(&env);
    in.level = LEVEL_LINEAGE;
    in.ban = IDENTITY_BAN_OUTDATED;
    in.replica_epoch_seen = 9;
    in.lineage.waived = 2;
    lineage_add(&in.lineage, 4, 400, 10);
    lineage_add(&in.lineage, 5, 500, 90);
    round_trip(&in);
    const uint8_t *found = memmem(file()->data, file()->size, lines, strlen(lines));
    CHECK(found != NULL);
    size_t first = (size_t)(found - file()->data);
    for (size_t at = first; at < first + strlen(lines); at++) {
        file()->data[at] ^= 1;
        CHECK_EQ(load(&in), STATUS_CORRUPT);
        file()->data[at] ^= 1;
    }
    CHECK_EQ(load(&in), STATUS_OK);
    CHECK_EQ(in.ban, IDENTITY_BAN_OUTDATED);
    for (uint32_t number = 6; number <= 6 + LINEAGE_STARTS_MAX; number++) {
        lineage_add(&in.lineage, number, UINT64_MAX, UINT64_MAX);
    }
    round_trip(&in);
    fake_env_deinit(&env);
}

/* These have good checksums. */
TEST(a_map_that_does_not_fit)
{
    static const char *const edits[][2] = {
        {"number 2", "number 1"},
        {"number 2", "number 3"},
        {"groups 1", "groups 2"},
        {"formed 1", "formed 0"},
        {"cluster f0", "cluster f1"},
        {"dougong 9", "dougong 8"},
        {"node 2 0 member", "node 2 0 gone"},
        {JOINED_MAP, ""},
        {"", ""},
    };
    struct identity identity = joined();
    fake_env_init(&env);
    round_trip(&identity);
    for (size_t i = 0; i < sizeof edits / sizeof edits[0]; i++) {
        const char *at = strstr(golden_joined, edits[i][0]);
        buf_clear(file(), 0);
        buf_append(file(), golden_joined, (size_t)(at - golden_joined));
        buf_printf(file(), "%s%s", edits[i][1], at + strlen(edits[i][0]));
        buf_printf(file(), "checksum %08x\n", (unsigned)crc32c(0, file()->data, file()->size));
        CHECK_EQ(load(&identity), edits[i][0][0] != '\0' ? STATUS_CORRUPT : STATUS_OK);
    }
    identity_deinit(&identity);
    fake_env_deinit(&env);
}

TEST(lost_nodes_stand_before_the_map)
{
    struct identity in = joined();
    struct identity out = {0};
    fake_env_init(&env);
    in.level = LEVEL_HOSTS;
    in.is_lost[0] = in.is_lost[LIMIT_NODES - 1] = true;
    round_trip(&in);
    CHECK_EQ(load(&out), STATUS_OK);
    CHECK(out.is_lost[0] && !out.is_lost[1] && out.is_lost[LIMIT_NODES - 1]);
    buf_append(file(), "", 1);
    CHECK(strstr((const char *)file()->data, "\nlost 1\nlost 256\nmap ") != NULL);
    identity_deinit(&out);
    fake_env_deinit(&env);
}

TEST(edits_of_options_are_stored_from_their_level_on)
{
    struct identity in = joined();
    fake_env_init(&env);
    in.edits = (struct option_edits){true, 5, 1, .all = {{"timeout", UINT64_MAX, 7}}};
    for (in.level = LEVEL_OPTION_EDITS - 1; in.level <= LEVEL_OPTION_EDITS; in.level++) {
        struct identity out = {0};
        level_newest = in.level;
        CHECK_EQ(store(&in), STATUS_OK);
        CHECK_EQ(load(&out), STATUS_OK);
        CHECK_EQ(out.edits.are_noted, in.level == LEVEL_OPTION_EDITS);
        identity_deinit(&out);
    }
    buf_append(file(), "", 1);
    const char *lines = "\noptions 5\noption timeout 18446744073709551615 7\nmap ";
    CHECK(strstr((const char *)file()->data, lines) != NULL);
    level_newest = LEVEL_FIRST;
    identity_deinit(&in);
    fake_env_deinit(&env);
}

/* The file takes many reads. */
TEST(a_founder_with_a_large_map)
{
    struct identity in = sample();
    fake_env_init(&env);
    in.level = LEVEL_MAP;
    in.groups = LIMIT_GROUPS;
    in.map = map_create(LIMIT_NODES, LIMIT_GROUPS + 1);
    in.map->epoch = 1;
    memcpy(in.map->cluster, in.cluster, MAP_ID_BYTES);
    memcpy(map_node(in.map, 2)->profile.id, in.node, MAP_ID_BYTES);
    round_trip(&in);
    fake_env_deinit(&env);
}

/* meson.build hands its version to the tests. */
TEST(one_version)
{
    CHECK_TEXT(DOUGONG_VERSION, MESON_VERSION);
}

/* Its data key is a 7 and zeros. */
static const char golden_encrypted[] =
    "dougong 1003\n"
    "node 01010101010101010101010101010101\n"
    "number 1\n"
    "founders -\n"
    "groups 1\n"
    "formed 0\n"
    "cluster 00000000000000000000000000000000\n"
    "member 01010101010101010101010101010101\n"
    "incarnation 1\n"
    "life 0\n"
    "log 1\n"
    "key "
    "01000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1ffd0ac247104772c4fe7e8f6c1a67"
    "16ae14f7f22155b081dade91540e0f1937dc0534261acc2e321747b9d8336b939eb7\n"
    "mac e13f34d8a01e1adc8a70b995271f4eddeaa479d66828a6840bba3bc3b141d8c9\n"
    "checksum 0f277308\n";

static enum status unlock(struct identity *identity, const char *secret)
{
    return identity_unlock(identity,
                           DIR,
                           (struct data_secret){bytes_of_text(secret), true},
                           &error);
}

static void load_encrypted(struct identity *out)
{
    *out = sample();
    fake_env_init(&env);
    CHECK_EQ(store(out), STATUS_OK);
    buf_clear(file(), SIZE_MAX);
    buf_append_text(file(), golden_encrypted);
    CHECK_EQ(load(out), STATUS_OK);
}

TEST(only_its_secret_unlocks_an_identity)
{
    struct identity i = sample();
    CHECK_EQ(unlock(&i, "open sesame"), STATUS_INVALID);
    load_encrypted(&i);
    CHECK_EQ(unlock(&i, ""), STATUS_INVALID);
    CHECK_EQ(unlock(&i, "open barley"), STATUS_INVALID);
    for (int round = 0; round < 2; round++) {
        CHECK_EQ(store(&i), STATUS_OK);
        CHECK_BYTES(buf_bytes(file()), bytes_of_text(golden_encrypted));
        CHECK_EQ(unlock(&i, "open sesame"), STATUS_OK);
    }
    CHECK_EQ(i.data_key.plain.bytes[0], 7);
    fake_env_deinit(&env);
}

TEST(a_change_without_the_key_is_found)
{
    struct identity i;
    load_encrypted(&i);
    i.has_log = false;
    CHECK_EQ(store(&i), STATUS_OK);
    CHECK_EQ(load(&i), STATUS_OK);
    CHECK_EQ(unlock(&i, "open sesame"), STATUS_CORRUPT);
    static const uint8_t costs[] = {CIPHER_COST_MIN - 1, CIPHER_COST_MAX + 1};
    for (size_t k = 0; k < COUNT_OF(costs); k++) {
        i.data_key.wrapped.cost = costs[k];
        CHECK_EQ(store(&i), STATUS_OK);
        CHECK_EQ(load(&i), STATUS_CORRUPT);
    }
    fake_env_deinit(&env);
}

TEST(damage_is_never_taken_for_a_wrong_key)
{
    struct identity i;
    load_encrypted(&i);
    while (file()->size > 0) {
        file()->size--;
        CHECK(load(&i) != STATUS_OK);
    }
    buf_append_text(file(), golden_encrypted);
    for (size_t at = 0; at < file()->size; at++) {
        file()->data[at] ^= 1;
        CHECK(load(&i) != STATUS_OK);
        file()->data[at] ^= 1;
    }
    fake_env_deinit(&env);
}
