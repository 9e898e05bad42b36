/* These tests feed commands to the table of hot keys, and compare its estimates with the truth. */
#include <stdio.h>

#include "base/protocol/resp_writer.h"
#include "command/admin/hot_keys.h"
#include "harness.h"
#include "model/data/slot.h"

#define WORDS_MAX 8u

static struct hot_keys table;
static struct hot_key top[LIMIT_HOT_KEYS];
static uint64_t now_ms;
static uint64_t samples;

static void begin(void)
{
    now_ms = 5000;
    samples = 0;
    hot_keys_init(&table, 1, now_ms);
}

static void tick(void)
{
    now_ms += 1000;
    hot_keys_tick(&table, now_ms);
}

static size_t list(void)
{
    return hot_keys_merge(top, hot_keys_top(&table, now_ms, top));
}

static void send_words(const struct bytes *words, size_t count, unsigned times)
{
    for (unsigned i = 0; i < times; i++) {
        if (hot_keys_is_due(&table)) {
            samples++;
            hot_keys_sample(&table, command_find(words, count), words, count, 0);
        }
    }
}

static size_t split(const char *line, struct bytes out_words[WORDS_MAX])
{
    size_t count = 0;
    for (const char *at = line; *at != '\0'; at += strspn(at, " ")) {
        out_words[count] = bytes_of(at, strcspn(at, " "));
        at += out_words[count++].size;
    }
    return count;
}

static void send(const char *line, unsigned times)
{
    struct bytes words[WORDS_MAX];
    send_words(words, split(line, words), times);
}

static void get(struct bytes key, unsigned times)
{
    send_words((struct bytes[]){bytes_of_text("get"), key}, 2, times);
}

static void get_number(unsigned number, unsigned times)
{
    char key[16];
    (void)snprintf(key, sizeof key, "%u", number);
    get(bytes_of_text(key), times);
}

static bool is_near(uint64_t rate, uint64_t wanted, unsigned percent)
{
    return rate * 100 >= wanted * HOT_KEYS_UNIT * (100 - percent) &&
           rate * 100 <= wanted * HOT_KEYS_UNIT * (100 + percent);
}

TEST(low_rates_are_exact_and_fade_to_nothing)
{
    begin();
    for (unsigned second = 0; second < 30; second++) {
        send("get a", 200);
        send("set a 1", 7);
        send("incr b", 2);
        tick();
    }
    CHECK_EQ(list(), 2);
    CHECK_BYTES(top[0].start, bytes_of_text("a"));
    CHECK(is_near(top[0].reads, 200, 1) && is_near(top[0].writes, 7, 1));
    CHECK(top[1].reads == 0 && is_near(top[1].writes, 2, 1));
    for (unsigned second = 0; second < 22; second++) {
        tick();
    }
    CHECK_EQ(list(), 0);
}

TEST(a_few_commands_show_before_the_next_tick)
{
    begin();
    send("get a", 3);
    CHECK_EQ(list(), 1);
}

/* A fixed stride would see only some of the commands of the loop. */
TEST(a_loop_of_commands_does_not_fool_the_sampling)
{
    begin();
    for (unsigned second = 0; second < 16; second++) {
        for (unsigned i = 0; i < 16 * HOT_KEYS_SAMPLES; i++) {
            get_number(i % 4, 1);
        }
        tick();
    }
    CHECK_EQ(list(), 4);
    CHECK(is_near(top[0].reads, (uint64_t)4 * HOT_KEYS_SAMPLES, 10));
    CHECK(is_near(top[3].reads, (uint64_t)4 * HOT_KEYS_SAMPLES, 10));
}

TEST(only_the_hot_key_shows_among_very_many)
{
    begin();
    for (unsigned second = 0; second < 16; second++) {
        for (unsigned i = 0; i < 30000; i++) {
            get_number(second * 30000 + i, 1);
            send("get hot", i % 30 == 0 && second >= 2 ? 1 : 0);
        }
        tick();
    }
    CHECK_EQ(list(), 1);
    CHECK(is_near(top[0].reads, 1000, 25));
}

TEST(a_new_key_takes_the_first_place_of_the_lowest_rank)
{
    begin();
    for (unsigned number = 0; number < 3000; number++) {
        size_t lowest = 0;
        for (size_t i = 0; i < HOT_KEYS_PLACES; i++) {
            lowest = table.ranks[i] < table.ranks[lowest] ? i : lowest;
        }
        uint64_t before = table.ranks[lowest];
        unsigned times = 1 + number % 2;
        get_number(number, times);
        CHECK_EQ(table.ranks[lowest], before + (uint64_t)times * HOT_KEYS_UNIT);
        if (number % 100 == 99 && number > 200) {
            tick();
        }
    }
}

TEST(samples_are_bounded_in_a_burst_and_dense_again_after_it)
{
    begin();
    send("get a", 1000000);
    CHECK(samples < (uint64_t)20 * HOT_KEYS_SAMPLES);
    tick();
    CHECK(list() == 1 && is_near(top[0].reads, 250000, 5));
    samples = 0;
    send("get a", 1000000);
    CHECK(samples < (uint64_t)2 * HOT_KEYS_SAMPLES);
    tick();
    tick();
    samples = 0;
    send("get b", 200);
    CHECK_EQ(samples, 200);
}

TEST(all_keys_of_a_command_count_and_nothing_else)
{
    begin();
    send("eval_ro text 1 a argument", 12);
    send("mset b value c value", 9);
    send("copy d e db 5", 6);
    send("sort f", 3);
    send("eval text 0 argument", 30);
    send("dbsize", 30);
    CHECK_EQ(list(), 6);
    for (size_t i = 0; i < 6; i++) {
        CHECK_BYTES(top[i].start, bytes_of(&"abcdef"[i], 1));
        CHECK_EQ(top[i].database, i == 4 ? 5 : 0);
        CHECK_EQ(top[i].reads > 0, i == 0 || i == 5);
    }
}

TEST(a_sample_of_many_keys_stands_for_all_of_them)
{
    struct bytes words[1001] = {bytes_of_text("mget")};
    begin();
    for (size_t i = 1; i <= 1000; i++) {
        words[i] = bytes_of_text(i == 1000 ? "b" : "a");
    }
    send_words(words, 1001, 900);
    CHECK_EQ(list(), 2);
    CHECK(is_near(top[0].reads, 999 * 900 / 3, 15));
}

TEST(a_node_lists_a_limited_number_of_keys)
{
    begin();
    for (unsigned i = 0; i <= LIMIT_HOT_KEYS; i++) {
        get_number(i, 3 + i);
    }
    CHECK_EQ(list(), LIMIT_HOT_KEYS);
    CHECK_BYTES(top[LIMIT_HOT_KEYS - 1].start, bytes_of_text("1"));
}

TEST(long_keys_are_cut_and_stay_apart)
{
    uint8_t key[LIMIT_HOT_KEY_BYTES + 1] = {0, '\r', '\n', 0xff};
    begin();
    get(bytes_of(key, sizeof key), 12);
    key[LIMIT_HOT_KEY_BYTES] = 1;
    get(bytes_of(key, sizeof key), 9);
    get(bytes_of(key, LIMIT_HOT_KEY_BYTES), 6);
    get(bytes_of(NULL, 0), 3);
    CHECK_EQ(list(), 4);
    for (size_t i = 0; i < 3; i++) {
        CHECK_BYTES(top[i].start, bytes_of(key, LIMIT_HOT_KEY_BYTES));
        CHECK_EQ(top[i].size, LIMIT_HOT_KEY_BYTES + (i < 2 ? 1 : 0));
    }
    CHECK_EQ(top[1].slot, slot_of_key(bytes_of(key, sizeof key)));
    CHECK_EQ(top[3].size, 0);
}

TEST(the_keys_of_several_nodes_add_up)
{
    struct hot_key keys[] = {
        {.start = bytes_of_text("a"), .size = 1, .reads = 3000},
        {.start = bytes_of_text("b"), .size = 1, .reads = 2000},
        {.start = bytes_of_text("a"), .size = 1, .database = 1, .reads = 499},
        {.start = bytes_of_text("b"), .size = 1, .reads = 500, .writes = 1000},
    };
    struct buf out;
    buf_init(&out, KIB);
    CHECK_EQ(hot_keys_merge(keys, 4), 2);
    hot_keys_write(&out, 3, &keys[0], 9);
    CHECK_BYTES(buf_bytes(&out),
                bytes_of_text("%6\r\n$3\r\nkey\r\n$1\r\nb\r\n$8\r\ndatabase\r\n:0\r\n"
                              "$5\r\ngroup\r\n:9\r\n$16\r\nreads_per_second\r\n:3\r\n"
                              "$17\r\nwrites_per_second\r\n:1\r\n$9\r\ntruncated\r\n#f\r\n"));
    buf_deinit(&out);
}

static void answer(void *owner,
                   struct bytes answers,
                   uint64_t count,
                   uint8_t resp,
                   struct buf *reply)
{
    (void)owner;
    (void)resp;
    CHECK_BYTES(answers, bytes_of_text("prepared"));
    resp_write_integer(reply, (int64_t)count);
}

TEST(the_command_checks_its_arguments)
{
    static const char syntax[] = "-ERR syntax error; say HOTKEYS [COUNT count]\r\n";
    static const char number[] = "-ERR COUNT must be a positive integer\r\n";
    static const char *const cases[][2] = {
        {"hotkeys", ":10\r\n"},
        {"HOTKEYS Count 1", ":1\r\n"},
        {"hotkeys count 9223372036854775807", ":9223372036854775807\r\n"},
        {"hotkeys count 9223372036854775808", number},
        {"hotkeys count 0", number},
        {"hotkeys count -1", number},
        {"hotkeys count few", number},
        {"hotkeys count", syntax},
        {"hotkeys start 1", syntax},
        {"hotkeys count 1 more", syntax},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct bytes words[WORDS_MAX];
        struct buf out;
        buf_init(&out, KIB);
        struct command_call call = {
            .args = words,
            .arg_count = split(cases[i][0], words),
            .reply = &out,
            .server = &(struct command_server){.hot_keys = answer},
        };
        words[call.arg_count++] = bytes_of_text("prepared");
        (void)command_find(words, call.arg_count)->handler(&call);
        CHECK_BYTES(buf_bytes(&out), bytes_of_text(cases[i][1]));
        buf_deinit(&out);
    }
}
