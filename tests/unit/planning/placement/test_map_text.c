#include "map_world.h"

#define PROFILE "01000000000000000000000000000000 7 a:1 a:2 z h"

static const char golden[] =
    "map 9 4 2 f00000000000000000000000000000a1\n"
    "node 1 0 member up 0 " PROFILE "\n"
    "node 2 0 draining down 2 02000000000000000000000000000000 1 n2:1 - - -\n"
    "node 3 254 removing out 1 03000000000000000000000000000000 1 n3:1 - - -\n"
    "node 4 0 gone up 0 04000000000000000000000000000000 1 n4:1 - - -\n"
    "group 0 3 1 0 voter voter 2 0 voter learner 3 0 learner none\n"
    "group 1 2 2 0 voter voter 1 9 none voter\n";

static bool is_valid(struct bytes text)
{
    struct map *map = map_parse(text);
    bool has_parsed = map != NULL;
    map_destroy(map);
    return has_parsed;
}

static void check_printed(const struct map *map, struct bytes text)
{
    struct buf out;
    buf_init(&out, MAP_TEXT_BYTES_MAX);
    map_print(map, &out);
    CHECK_BYTES(buf_bytes(&out), text);
    buf_deinit(&out);
}

TEST(golden_and_back)
{
    struct map *map = founded(4, 1);
    map->epoch = 9;
    map->cluster[0] = 0xf0;
    map->cluster[15] = 0xa1;
    CHECK(map_profile_parse(bytes_of_text(PROFILE), &map_node(map, 1)->profile));
    *map_node(map, 2) = (struct map_node){
        .profile = profile_of(2),
        .state = MAP_DRAINING,
        .health = MAP_DOWN,
        .is_full = true,
    };
    *map_node(map, 3) = (struct map_node){
        .profile = profile_of(3),
        .tenancy = 254,
        .state = MAP_REMOVING,
        .health = MAP_OUT,
        .is_forced = true,
    };
    map_node(map, 4)->state = MAP_GONE;
    for (uint32_t n = 2; n <= 4; n++) {
        map_set_word(map_node(map, n)->profile.client, "");
    }
    map->groups[0] = (struct map_group){
        .count = 3,
        .replicas = {{1, 0, MAP_VOTER, MAP_VOTER},
                     {2, 0, MAP_LEARNER, MAP_VOTER},
                     {3, 0, MAP_NONE, MAP_LEARNER}},
    };
    map->groups[1] =
        (struct map_group){.count = 2,
                           .replicas = {{2, 0, MAP_VOTER, MAP_VOTER}, {1, 9, MAP_VOTER, MAP_NONE}}};
    check_printed(map, bytes_of_text(golden));
    map_destroy(map);
    map = map_parse(bytes_of_text(golden));
    check_printed(map, bytes_of_text(golden));
    CHECK_TEXT(map_node(map, 1)->profile.client, "a:2");
    CHECK_TEXT(map_node(map, 1)->profile.zone, "z");
    CHECK_TEXT(map_node(map, 2)->profile.zone, "");
    CHECK_EQ(map_count_nodes(map), 3);
    map_destroy(map);
}

TEST(texts_that_no_node_writes)
{
    static const char *const edits[][2] = {
        {"map 9", "map 0"},
        {"map 9", "map 09"},
        {"map 9", "map 8"}, /* A replica is then placed in the future. */
        {"map 9", "map 4294967295"},
        {"9 4 2", "9 5 2"},
        {"9 4 2", "9 3 2"},
        {"9 4 2", "9 257 2"},
        {"9 4 2", "9 4 1"},
        {"9 4 2", "9 4 1026"},
        {"a1\n", "A1\n"},
        {"a1\n", "a10\n"},
        {"a1\n", "a1 "},
        {"node 2", "node 3"},
        {" 254 ", " 255 "},
        {"draining", "closing"}, /* It has replicas. */
        {"draining", "resting"},
        {"out 1", "out 64"},
        {" 7 a:1", " 0 a:1"},
        {" 7 a:1", " 1001 a:1"},
        {" z h", "  h"},
        {" z h", " z h\nendpoints - - -"},
        {" z h", " z h\nendpoints a:1 -"},
        {" z h", " z h\nsentinel - -"},
        {" z h", " z h\nsentinel a:1"},
        {" z h", " z\x80 h"},
        {"group 1 2 2 0 voter voter 1 9 none voter", "group 1 0"},
        {"group 1 2", "group 1 13"},
        {"1 9 none", "2 9 none"},
        {"1 9 none", "4 9 none"},
        {"1 9 none", "5 9 none"},
        {"1 9 none", "0 9 none"},
        {"none voter\n", "none voter\n\n"},
    };
    for (size_t i = 0; i < sizeof edits / sizeof edits[0]; i++) {
        char text[sizeof golden + 16];
        const char *at = strstr(golden, edits[i][0]);
        CHECK(at != NULL);
        int head = (int)(at - golden);
        const char *tail = at + strlen(edits[i][0]);
        (void)snprintf(text, sizeof text, "%.*s%s%s", head, golden, edits[i][1], tail);
        CHECK_TEXT(is_valid(bytes_of_text(text)) ? edits[i][1] : NULL, NULL);
    }
}

/* The text has no checksum of its own, but no damage may yield a map with another text. */
TEST(damage_is_refused_or_read_as_it_stands)
{
    uint8_t text[sizeof golden - 1];
    memcpy(text, golden, sizeof text);
    CHECK(!is_valid((struct bytes){0}));
    for (size_t bit = 0; bit < 8 * sizeof text; bit++) {
        CHECK(bit % 8 != 0 || !is_valid(bytes_of(text, bit / 8)));
        text[bit / 8] ^= (uint8_t)(1u << bit % 8);
        struct map *map = map_parse(bytes_of(text, sizeof text));
        if (map != NULL) {
            check_printed(map, bytes_of(text, sizeof text));
        }
        map_destroy(map);
        text[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
}

TEST(the_largest_map_fits)
{
    char word[MAP_WORD_BYTES] = "";
    struct map *map = map_create(LIMIT_NODES, LIMIT_GROUPS + 1);
    memset(word, 'w', sizeof word - 1);
    map->epoch = UINT32_MAX - 1;
    for (struct map_node *n = map->nodes; n < map->nodes + LIMIT_NODES; n++) {
        *n = (struct map_node){
            .profile.weight = LIMIT_WEIGHT,
            .tenancy = MAP_TENANCY_MAX,
            .capacity_mib = UINT32_MAX,
            .state = MAP_REMOVING,
            .health = MAP_DOWN,
        };
        map_set_word(n->profile.peer, word);
        map_set_word(n->profile.client, word);
        map_set_word(n->profile.zone, word);
        map_set_word(n->profile.host, word);
        for (unsigned k = 1; k < ENDPOINT_COUNT; k++) {
            map_set_word(n->endpoints.at[k - 1], word);
        }
    }
    for (struct map_group *g = map->groups; g <= map->groups + LIMIT_GROUPS; g++) {
        for (g->count = 0; g->count < MAP_REPLICAS_MAX; g->count++) {
            g->replicas[g->count] =
                (struct map_replica){LIMIT_NODES - g->count, map->epoch, MAP_LEARNER, MAP_LEARNER};
        }
    }
    struct buf text;
    buf_init(&text, 2 * MAP_TEXT_BYTES_MAX);
    map_print(map, &text);
    CHECK(text.size > (size_t)LIMIT_NODES * 9 * sizeof word && text.size <= MAP_TEXT_BYTES_MAX);
    CHECK(is_valid(buf_bytes(&text)));
    buf_deinit(&text);
    map_destroy(map);
}

TEST(a_word_that_would_break_the_text_is_unknown)
{
    char too_long[MAP_WORD_BYTES + 1] = "";
    memset(too_long, 'w', MAP_WORD_BYTES);
    const char *const texts[] = {NULL, "", "-", "a b", "a\nb", "\xc3\xa4", too_long};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char word[MAP_WORD_BYTES] = "before";
        map_set_word(word, texts[i]);
        CHECK_TEXT(word, "");
    }
}

TEST(a_recovery_is_no_later_than_its_map)
{
    struct buf text = buf_empty(MAP_TEXT_BYTES_MAX);
    struct map *map = map_parse(bytes_of_text(golden));
    map->recovered = map->epoch;
    map_print(map, &text);
    CHECK(is_valid(buf_bytes(&text)));
    buf_append(&text, "", 1);
    CHECK(strstr((const char *)text.data, "\nrecovered 9\n") != NULL);
    text.data[strlen("map ")] = '8';
    CHECK(!is_valid(bytes_of(text.data, text.size - 1)));
    map_destroy(map);
    buf_deinit(&text);
}

TEST(a_profile_is_whole_and_alone)
{
    struct map_profile profile;
    CHECK(!map_profile_parse(bytes_of_text(PROFILE "\n"), &profile));
    CHECK(!map_profile_parse(bytes_of_text(PROFILE " x"), &profile));
    for (size_t size = 0; size < strlen(PROFILE); size++) {
        CHECK(!map_profile_parse(bytes_of(PROFILE, size), &profile));
    }
}

TEST(the_epoch_is_read_without_the_rest)
{
    CHECK_EQ(map_epoch_of(bytes_of_text(golden)), 9);
    CHECK_EQ(map_epoch_of(bytes_of_text("map 4294967294")), UINT32_MAX - 1);
    CHECK_EQ(map_epoch_of(bytes_of_text("map 4294967295")), 0);
    CHECK_EQ(map_epoch_of(bytes_of_text("map -1")), 0);
    CHECK_EQ(map_epoch_of(bytes_of_text("nap 9")), 0);
    CHECK_EQ(map_epoch_of((struct bytes){0}), 0);
}
