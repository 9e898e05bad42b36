/*
 * Tests what the comparison with Redis cannot reach in lists and hashes: limits, stops and pauses,
 * fields that share a place, and chance.
 */
#include "collection_world.h"
#include "command/keys/scan.h"
#include "model/keyspace/element.h"

/* Fills the list l and the sorted hash h. */
static void fill(unsigned count, unsigned value_bytes)
{
    for (unsigned i = 0; i < count; i++) {
        (void)ask("RPUSH l %u #%u", i, value_bytes);
        (void)ask("HSET h f%u #%u", i, value_bytes);
    }
}

static void prepare(void)
{
    fill(70, 1500);
}

TEST(a_command_can_stop_anywhere_and_run_again)
{
    static const char *const commands[] = {
        "LPUSH l a #5000 b",
        "LMOVE l m LEFT LEFT",
        "LMOVE l m LEFT LEFT",
        "RPOPLPUSH l l",
        "RPOP l 9",
        "LMPOP 2 x l LEFT COUNT 9",
        "LSET l 30 #6000",
        "LINSERT l AFTER 20 #3000",
        "LPOS l #1500 COUNT 0",
        "LREM l -5 #1500",
        "LTRIM l 9 -9",
        "LRANGE l 0 -1",
        "LTRIM l 20 26",
        "HSET s a 1 b 2 c #5000",
        "HSETNX h f1 x",
        "HINCRBY h f2 1",
        "HINCRBY h n 1",
        "HINCRBYFLOAT h n 0.5",
        "HDEL h f3 f4 f5",
        "HMGET h f3 f6",
        "HSCAN h 0 MATCH f1*",
        "HRANDFIELD h 5",
        "MEMORY USAGE h",
        "LRANGE l 0 -1",
        "LRANGE m 0 -1",
        "HGETALL s",
        "HKEYS h",
    };
    check_stops(prepare, commands, sizeof commands / sizeof commands[0]);
}

TEST(huge_elements_are_compared_hashed_and_matched_in_steps)
{
    static const char *const commands[] = {
        "LPOS l #2000000",
        "LINDEX l 0",
        "HEXISTS h #2000001",
        "HSCAN h 0 MATCH *x",
    };
    begin();
    (void)ask("RPUSH l #2000000");
    (void)ask("HSET h #2000000 v");
    world.p.execution.pause = pause_often;
    world.p.execution.work_max = 50000;
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        (void)ask("%s", commands[i]);
        CHECK(world.result == COMMAND_DONE && world.p.pauses >= 7);
    }
    end();
}

TEST(a_reply_has_a_limit_and_room_for_the_largest_element)
{
    size_t rest = LIMIT_REPLY_ELEMENTS_BYTES - LIMIT_VALUE_BYTES - strlen("*2\r\n$524273\r\n\r\n");
    begin();
    (void)ask("RPUSH l #%zu #%u", rest + 1, LIMIT_VALUE_BYTES);
    CHECK(starts(ask("LPOP l 2"), TOO_LARGE_REPLY));
    CHECK_EQ(world.result, COMMAND_ERROR);
    (void)ask("LSET l 0 #%zu", rest);
    CHECK(starts(ask("LPOP l 2"), "*2\r\n$524273\r\n"));
    (void)ask("HSET h f v");
    CHECK(starts(ask("HRANDFIELD h -9223372036854775807"), TOO_LARGE_REPLY));
    CHECK(starts(ask("HRANDFIELD h -12000000"), TOO_LARGE_REPLY));
    CHECK_EQ(world.p.execution.work, 0u);
    end();
}

TEST(a_move_whose_target_fails_keeps_the_source)
{
    begin();
    (void)ask("RPUSH l #3000");
    (void)ask("RPUSH m #3000");
    world.p.execution.has_pages = false; /* This fails a tree as too many pages do, but cheaply. */
    CHECK(starts(ask("RPOPLPUSH l m"), "-ERR the command is too large"));
    CHECK_TEXT(ask("LLEN l"), ":1\r\n");
    end();
}

TEST(a_trim_writes_few_rows_if_few_elements_go_or_stay)
{
    begin();
    fill(300, 1500);
    (void)ask("LTRIM l 2 -3");
    CHECK(world.p.writes <= 4);
    (void)ask("LTRIM l 200 208");
    CHECK(world.p.writes <= 4);
    CHECK(starts(ask("LRANGE l 0 -1"), "*9\r\n$3\r\n101\r\n"));
    end();
}

static uint32_t place_of(uint32_t seed, struct bytes field)
{
    struct tree t = {.pages.view = &world.p.view};
    return element_hash(&t, seed, field);
}

TEST(places_are_those_on_disk)
{
    static uint8_t two_pieces[256 * KIB + 1];
    begin();
    CHECK_EQ(place_of(7, bytes_of_text("")), 7u);
    CHECK_EQ(place_of(7, bytes_of_text("field")), 459117358u);
    CHECK_EQ(place_of(7, bytes_of(two_pieces, sizeof two_pieces)), 2010144817u);
    end();
}

/* These fields collide under the seed that a hash gets from a command with the seed 0. */
#define TWIN_A "twin8224"
#define TWIN_B "twin93912"
#define TWINS_PLACE 2049264975u

TEST(fields_may_share_a_place)
{
    /* With the larger values, each of the twins has a leaf of its own. */
    for (long size = 100; size <= 3000; size += 2900) {
        begin();
        fill(20, 500);
        CHECK_TEXT(ask("HSET h " TWIN_A " #%ld " TWIN_B " #%ld", size, size), ":2\r\n");
        CHECK(strstr(ask("HSCAN h %u COUNT 1 MATCH twin*", TWINS_PLACE), "\r\n*4\r\n") != NULL);
        CHECK_TEXT(ask("HSET h " TWIN_A " #%ld", size + 1), ":0\r\n");
        CHECK_EQ(number_in(ask("HSTRLEN h " TWIN_A)), size + 1);
        CHECK_TEXT(ask("HDEL h " TWIN_A " " TWIN_A), ":1\r\n");
        CHECK_EQ(number_in(ask("HSTRLEN h " TWIN_B)), size);
        end();
    }
}

static long cursor_in(const char *reply)
{
    return number_in(strchr(strchr(reply, '$'), '\n'));
}

TEST(a_scan_returns_each_lasting_field_once)
{
    unsigned seen = 0;
    unsigned calls = 0;
    long cursor = 0;
    begin();
    fill(100, 100);
    do {
        const char *reply = ask("HSCAN h %ld COUNT 3 MATCH f*", cursor);
        cursor = cursor_in(reply);
        seen += (unsigned)number_in(strchr(reply + 1, '*')) / 2;
        (void)ask("HSET h a%u #900 b%u #900", calls, calls);
        (void)ask("HDEL h a%u", calls++ / 2);
    } while (cursor != 0);
    CHECK_EQ(seen, 100u);
    CHECK(calls >= 34);
    end();
}

TEST(a_scan_has_limits)
{
    begin();
    (void)ask("HSET big a #%zu b #%zu", SCAN_REPLY_BYTES / 2, SCAN_REPLY_BYTES / 2);
    CHECK(cursor_in(ask("HSCAN big 0")) != 0);
    fill(SCAN_KEYS_MAX, 65);
    CHECK_EQ(cursor_in(ask("HSCAN h 0 COUNT 99999")), 0);
    (void)ask("HSET h one more");
    world.level = LEVEL_LONG_SCANS - 1;
    CHECK(cursor_in(ask("HSCAN h 0 COUNT 99999")) != 0);
    world.level = LEVEL_LONG_SCANS;
    CHECK_EQ(cursor_in(ask("HSCAN h 0 COUNT 99999")), 0);
    CHECK(starts(ask("HSCAN h 0 MATCH #%u", LIMIT_PATTERN_BYTES), "*2"));
    CHECK(starts(ask("HSCAN h 0 MATCH #%u", LIMIT_PATTERN_BYTES + 1), "-ERR pattern is too long"));
    end();
}

TEST(random_pairs_of_fields_are_equally_likely)
{
    begin();
    (void)ask("HSET h 0 v 1 v 2 v 3 v");
    for (int count = -2; count <= 2; count += 4) {
        unsigned seen[4][4] = {0};
        for (world.seed = 0; world.seed < (count < 0 ? 16u : 12u) * 200; world.seed++) {
            const char *reply = ask("HRANDFIELD h %d", count);
            seen[reply[8] - '0'][reply[15] - '0']++;
        }
        for (unsigned i = 0; i < 16; i++) {
            unsigned times = seen[i / 4][i % 4];
            CHECK(count > 0 && i / 4 == i % 4 ? times == 0 : times > 150 && times < 250);
        }
    }
    end();
}

TEST(only_reads_count_as_hits_and_misses)
{
    begin();
    fill(2, 1);
    (void)ask("LPOP l");
    (void)ask("LLEN l");
    (void)ask("HMGET h a b");
    (void)ask("HGETALL nosuch");
    CHECK_EQ(world.lookups.hits, 2u);
    CHECK_EQ(world.lookups.misses, 1u);
    end();
}

TEST(memory_usage_includes_pages)
{
    begin();
    fill(300, 1000);
    for (unsigned i = 0; i < 1000; i++) {
        (void)ask("APPEND s %0300u", i); /* Zero bytes would take no room. */
    }
    for (const char *key = "lhs"; *key != '\0'; key++) {
        long exact = number_in(ask("MEMORY USAGE %c SAMPLES 0", *key));
        CHECK(exact > 300000 && exact < 330000);
        CHECK(labs(number_in(ask("MEMORY USAGE %c", *key)) - exact) < exact / 5);
        CHECK(world.p.execution.work <= 16 * WORK_PAGE);
    }
    end();
}
