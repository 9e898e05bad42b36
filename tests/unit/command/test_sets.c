/*
 * Tests what the comparison with Redis cannot reach in sets, sorted sets and SORT: stored bytes,
 * limits, stops and pauses, scans, damage, and chance.
 */
#include "base/prng.h"
#include "collection_world.h"
#include "model/keyspace/zset.h"

#define LITERAL(text) bytes_of(text, sizeof(text) - 1)
#define TOO_MUCH_WORK                                                                              \
    "-ERR the command is too large: it may sort or combine at most 4194304 elements"
#define TREE_HEADER_BYTES 16u

static struct object object_of(const char *key)
{
    struct object object = {0};
    CHECK_EQ(get_row(&world.p.view, bytes_of_text(key), &object), STATUS_OK);
    return object;
}

static struct bytes root_of(const char *key)
{
    struct bytes value = object_of(key).value;
    return bytes_of(value.data + TREE_HEADER_BYTES, value.size - TREE_HEADER_BYTES);
}

/* ---- stored bytes ---------------------------------------------------------------------------- */

TEST(a_small_set_is_stored_by_number)
{
    begin();
    (void)ask("SADD s 7 -1");
    CHECK_EQ(object_of("s").type, 4);
    CHECK_BYTES(root_of("s"),
                LITERAL("\0\0\2\0\0\0\x0c\0"
                        "\x08\2\x7f\xff\xff\xff\xff\xff\xff\xff-1"
                        "\x08\1\x80\0\0\0\0\0\0\7"
                        "7"));
    end();
}

TEST(a_small_sorted_set_is_stored_by_score)
{
    begin();
    (void)ask("ZADD z 1 x -2 y");
    CHECK_EQ(object_of("z").type, 5);
    CHECK_BYTES(root_of("z"),
                LITERAL("\0\0\2\0\0\0\x0c\0"
                        "\x0a\0\0\x3f\xff\xff\xff\xff\xff\xff\xffy"
                        "\x0a\0\0\xbf\xf0\0\0\0\0\0\0x"));
    end();
}

TEST(a_large_sorted_set_is_stored_by_score_and_by_place)
{
    static const uint8_t key[64] = {0, 0x80};
    begin();
    (void)ask("ZADD z -0 #65");
    struct item by_score = block_item(root_of("z"), 0);
    struct item by_place = block_item(root_of("z"), 1);
    CHECK_BYTES(by_score.key, bytes_of(key, sizeof key));
    CHECK(by_score.field.size == 10 && by_score.value.size == 1);
    CHECK(by_place.key.size == 5 && by_place.key.data[0] == 1 && by_place.field.size == 65);
    CHECK_BYTES(by_place.value, LITERAL("\0\0\0\0\0\0\0\x80"));
    end();
}

/* ---- a model --------------------------------------------------------------------------------- */

#define MODEL_MEMBERS 300u
#define ABSENT (-1)

/* The members are in the order of their numbers, and all but the first share the head of a key. */
#define MEMBER "%0200u"

static long model_rank(const int *scores, unsigned member)
{
    long rank = 0;
    for (unsigned i = 0; i < MODEL_MEMBERS; i++) {
        rank += scores[i] != ABSENT &&
                (scores[i] < scores[member] || (scores[i] == scores[member] && i < member));
    }
    return rank;
}

TEST(members_with_one_key_keep_their_order_over_many_leaves)
{
    int scores[MODEL_MEMBERS];
    struct prng prng;
    prng_init(&prng, 1);
    memset(scores, 0xff, sizeof scores);
    begin();
    for (unsigned i = 1; i <= 3000; i++) {
        unsigned member = (unsigned)prng_below(&prng, MODEL_MEMBERS);
        int score = (int)prng_below(&prng, 4) - 1;
        long reply = number_in(score == ABSENT ? ask("ZREM z " MEMBER, member)
                                               : ask("ZADD z %d " MEMBER, score, member));
        CHECK_EQ(reply, (score == ABSENT) != (scores[member] == ABSENT));
        scores[member] = score;
        if (score != ABSENT) {
            CHECK_EQ(number_in(ask("ZRANK z " MEMBER, member)), model_rank(scores, member));
        }
        if (i % 1000 == 0) {
            (void)ask("ZUNIONSTORE z 1 z"); /* A loaded tree must take changes as well. */
        }
    }
    end();
}

/* The texts are prefixes of each other, or differ at one byte, around the borders of all digits. */
TEST(texts_are_sorted_as_bytes_are_compared)
{
    struct tree t;
    struct worktable table;
    struct prng prng;
    prng_init(&prng, 2);
    begin();
    tree_open_new(&t, &world.p.view, bytes_of_text("k"), OBJECT_TYPE_ZSET);
    worktable_init(&table, &t, 3000, 0);
    for (uint32_t i = 0; i < 3000; i++) {
        uint8_t text[90] = {0};
        text[prng_below(&prng, sizeof text)] = (uint8_t)(prng_below(&prng, 3) * 127);
        struct element *e = worktable_add(&table,
                                          bytes_of(text, prng_below(&prng, sizeof text)),
                                          (struct bytes){0});
        e->score = (double)prng_below(&prng, 2);
        e->round = i;
    }
    worktable_sort_by_score(&table);
    for (uint32_t i = 1; i < table.count; i++) {
        const struct element *a = worktable_at(&table, i - 1);
        const struct element *b = worktable_at(&table, i);
        int order = bytes_compare(element_name(a), element_name(b));
        CHECK(a->score < b->score ||
              (a->score == b->score && (order < 0 || (order == 0 && a->round < b->round))));
    }
    worktable_deinit(&table);
    tree_close(&t);
    end();
}

/* ---- stops and pauses ------------------------------------------------------------------------ */

static void prepare(void)
{
    world.p.view.spans_groups = true;
    for (unsigned i = 0; i < 20; i++) {
        (void)ask("SADD s %0300u", i);
        (void)ask("SADD n %u", i * 7 % 20);
        (void)ask("ZADD z %u %0300u", i % 3, i * 2);
        (void)ask("HSET h%u f %u", i, i % 4);
    }
    (void)ask("SADD one %0300u", 4);
}

TEST(a_command_can_stop_anywhere_and_run_again)
{
    static const char *const commands[] = {
        "SADD n 30 x #5000",
        "SREM n x #5000 30",
        "SMOVE n m 3",
        "SPOP s 2",
        "SUNIONSTORE d s m",
        "SDIFF d one",
        "SINTERSTORE d n n",
        "SINTERCARD 2 s s LIMIT 2",
        "ZADD z 1 a 2 #5000",
        "ZINCRBY z 5 a",
        "ZREM z #5000",
        "ZINTER 2 z one WITHSCORES",
        "ZUNIONSTORE y 2 z one",
        "ZRANGESTORE x y (0 2 BYSCORE",
        "ZREMRANGEBYRANK y 2 9",
        "ZMPOP 2 none x MAX COUNT 2",
        "ZLEXCOUNT x - [1",
        "ZRANGE y 0 -1",
        "SORT z ALPHA DESC LIMIT 1 3",
        "SORT d BY h*->f GET h*->f STORE l",
        "LRANGE l 0 -1",
    };
    check_stops(prepare, commands, sizeof commands / sizeof commands[0]);
}

/* Gives the sorted set z and the set s the numbers below `count`. */
static void fill(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        (void)ask("ZADD z %u %u", i, i);
        (void)ask("SADD s %u", i);
    }
}

static uint64_t largest_step;

static bool pause_and_measure(struct execution *e)
{
    largest_step = e->work > largest_step ? e->work : largest_step;
    return pause_often(e);
}

TEST(results_are_the_same_with_pauses_and_cold_pages)
{
    begin();
    fill(3000);
    world.p.is_cold = true;
    world.p.execution.pause = pause_and_measure;
    world.p.execution.work_max = 10000;
    CHECK_TEXT(ask("ZINTERSTORE y 2 s z WEIGHTS 5 -1"), ":3000\r\n");
    CHECK(world.p.pauses > 100);
    CHECK_TEXT(ask("ZRANGE y 1 1 WITHSCORES"), "*2\r\n$4\r\n2998\r\n$5\r\n-2993\r\n");
    CHECK_TEXT(ask("SORT s LIMIT 1234 1"), "*1\r\n$4\r\n1234\r\n");
    CHECK(largest_step < 200000);
    end();
}

TEST(a_removal_waits_for_many_cold_pages_at_once)
{
    begin();
    for (unsigned i = 0; i < 1500; i++) {
        (void)ask("ZADD z %u %0200u", i, i);
    }
    world.p.is_cold = true;
    world.p.execution.pause = page_view_pause;
    CHECK_TEXT(ask("ZREMRANGEBYRANK z 0 99"), ":100\r\n");
    CHECK(world.p.pauses < 50);
    end();
}

/* ---- limits ---------------------------------------------------------------------------------- */

TEST(a_worktable_counts_elements_and_bytes)
{
    for (unsigned is_bytes = 0; is_bytes < 2; is_bytes++) {
        struct tree t;
        struct worktable table;
        begin();
        tree_open_new(&t, &world.p.view, bytes_of_text("k"), OBJECT_TYPE_SET);
        worktable_init(&table, &t, 1, 0);
        for (unsigned i = 0; i < (is_bytes ? 4 : LIMIT_WORKTABLE_ELEMENTS); i++) {
            (void)worktable_pass(&table, is_bytes ? LIMIT_WORKTABLE_BYTES / 4 : 0);
        }
        CHECK(tree_is_good(&t));
        CHECK(worktable_add(&table, bytes_of("x", is_bytes), (struct bytes){0}) == NULL);
        CHECK_EQ(tree_status(&t), STATUS_TOO_MUCH_WORK);
        worktable_deinit(&table);
        tree_close(&t);
        end();
    }
}

TEST(too_much_work_is_named_and_changes_nothing)
{
    begin();
    (void)ask("SADD s #%u", LIMIT_WORKTABLE_BYTES / 12 + 1);
    (void)ask("SADD d 1");
    CHECK(starts(ask("SUNIONSTORE d s s s s s s s s s s s s"), TOO_MUCH_WORK));
    CHECK_TEXT(ask("SMEMBERS d"), "*1\r\n$1\r\n1\r\n");
    end();
}

TEST(a_count_with_a_limit_does_not_read_all)
{
    begin();
    fill(3000);
    CHECK_TEXT(ask("ZINTERCARD 2 z s"), ":3000\r\n");
    uint64_t work = world.p.execution.work;
    CHECK_TEXT(ask("ZINTERCARD 2 z s LIMIT 5"), ":5\r\n");
    CHECK(world.p.execution.work < work / 4);
    CHECK_TEXT(ask("ZINTERCARD 2 z s LIMIT 2999"), ":2999\r\n");
    end();
}

TEST(options_that_may_name_keys_are_limited)
{
    static struct bytes args[LIMIT_OPTION_ARGUMENTS + 1];
    begin();
    for (size_t i = 0; i <= LIMIT_OPTION_ARGUMENTS; i++) {
        args[i] = bytes_of_text(i == 0 ? "SORT" : "ASC");
    }
    CHECK(command_resolve(args, LIMIT_OPTION_ARGUMENTS, &world.reply) != NULL);
    CHECK(command_resolve(args, LIMIT_OPTION_ARGUMENTS + 1, &world.reply) == NULL);
    CHECK_BYTES(buf_bytes(&world.reply), LITERAL("-ERR more than 4096 arguments for 'sort'\r\n"));
    end();
}

TEST(no_group_follows_the_patterns_of_sort)
{
    begin();
    (void)ask("SADD s 1");
    CHECK(starts(ask("SORT s GET w*"), "-ERR the patterns of SORT"));
    CHECK_TEXT(ask("SORT s BY none GET none"), "*1\r\n$-1\r\n");
    end();
}

/* ---- scans, chance and damage ---------------------------------------------------------------- */

/* Counts the members in a reply of ZSCAN, and returns its cursor. */
static unsigned long take_scan(const char *reply, unsigned *seen)
{
    unsigned long cursor = 0;
    unsigned index = 0;
    for (const char *at = strchr(reply, '$'); at != NULL; at = strchr(at + 1, '$'), index++) {
        unsigned long number = strtoul(strchr(at, '\n') + 1, NULL, 10);
        cursor = index == 0 ? number : cursor;
        if (index % 2 == 1) {
            seen[number]++;
        }
    }
    return cursor;
}

TEST(a_scan_outlasts_a_removal_that_rebuilds)
{
    static unsigned seen[2000];
    begin();
    fill(2000);
    uint64_t serial = object_of("z").extent.id.serial;
    unsigned long cursor = take_scan(ask("ZSCAN z 0 COUNT 1000"), seen);
    world.seed++;
    CHECK_TEXT(ask("ZREMRANGEBYSCORE z 400 (1600"), ":1200\r\n");
    CHECK(object_of("z").extent.id.serial != serial);
    CHECK_EQ(take_scan(ask("ZSCAN z %lu COUNT 1000", cursor), seen), 0);
    for (unsigned i = 0; i < 2000; i++) {
        CHECK(seen[i] == 1 || (seen[i] == 0 && i >= 400 && i < 1600));
    }
    CHECK_TEXT(ask("ZRANK z 1600"), ":400\r\n");
    end();
}

TEST(each_member_is_equally_likely_to_be_popped)
{
    unsigned counts[4] = {0};
    begin();
    for (world.seed = 0; world.seed < 2000; world.seed++) {
        (void)ask("SADD s 0 1 2 3");
        counts[number_in(strchr(ask("SPOP s"), '\n'))]++;
    }
    for (unsigned i = 0; i < 4; i++) {
        CHECK(counts[i] > 420 && counts[i] < 580);
    }
    end();
}

/* A command that meets damage must report it or give some reply, but never abort. */
TEST(damaged_bytes_of_a_sorted_set_abort_nothing)
{
    static const char *const commands[] = {
        "ZADD z 3 #70 9 a",
        "ZREM z a #71",
        "ZPOPMAX z 2",
        "ZRANK z #70",
        "ZREMRANGEBYLEX z - [b",
        "ZRANGE z 9 1 BYSCORE REV",
        "ZUNIONSTORE y 2 z z",
        "ZSCAN z 0",
        "SORT z ALPHA",
        "ZRANDMEMBER z 2",
    };
    begin();
    (void)ask("ZADD z 1 a 2 #70 2 #71 4 b");
    struct object good = object_of("z");
    struct blob *row = blob_ref(world.p.row);
    unsigned reports = 0;
    for (size_t i = 0; i < good.value.size * 30; i++) {
        struct blob *value = blob_copy(good.value);
        struct object bad = good;
        value->data[i / 30] ^= (uint8_t)(0x800201u >> i / 10 % 3 * 8);
        bad.value = blob_bytes(value);
        (void)put_row(&world.p.view, bytes_of_text("z"), &bad);
        (void)ask("%s", commands[i % 10]);
        CHECK_EQ(world.p.is_damaged, world.result == COMMAND_NOT_CACHED);
        reports += world.p.is_damaged;
        world.p.is_damaged = false;
        blob_unref(value);
    }
    CHECK(reports > 0);
    blob_unref(row);
    end();
}

TEST(a_rank_may_come_with_its_score)
{
    begin();
    (void)ask("ZADD z 1.5 a 2 b");
    CHECK_TEXT(ask("ZRANK z a WITHSCORE"), "*2\r\n:0\r\n$3\r\n1.5\r\n");
    CHECK_TEXT(ask("ZREVRANK z a withscore"), "*2\r\n:1\r\n$3\r\n1.5\r\n");
    CHECK_TEXT(ask("ZRANK z c WITHSCORE"), "*-1\r\n");
    CHECK_TEXT(ask("ZRANK z a WITHSCORES"), "-ERR syntax error\r\n");
    end();
}
