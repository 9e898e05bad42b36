/* tests/differential compares the replies with Redis. These tests cover what it cannot see. */
#include "collection_world.h"
#include "command/rdb/stream.h"
#include "model/keyspace/chores.h"

#define ENTRY(id) "*2\r\n$3\r\n" id "\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n"
#define NOTHING_PENDING "*4\r\n:0\r\n$-1\r\n$-1\r\n*-1\r\n"

static void fill(const char *key, unsigned first, unsigned last)
{
    for (unsigned i = first; i <= last; i++) {
        CHECK(starts(ask("XADD %s %u f v", key, i), "$"));
    }
}

static struct object stored(void)
{
    struct object object = {0};
    CHECK_EQ(get_row(NULL, bytes_of_text("s"), &object), STATUS_OK);
    return object;
}

static unsigned run_chores(void)
{
    unsigned rounds = 0;
    for (struct object o = stored(); stream_needs_chore(&o); o = stored(), rounds++) {
        CHECK_EQ(chores_sweep_round(&world.p.view, bytes_of_text("s"), &o), STATUS_OK);
    }
    return rounds;
}

TEST(ids_rise_whatever_the_clock_does)
{
    begin();
    world.now_ms = 7;
    CHECK_TEXT(ask("XADD s * f v"), "$3\r\n7-0\r\n");
    world.now_ms = 3;
    CHECK_TEXT(ask("XADD s MAXLEN 0 * f v"), "$3\r\n7-1\r\n");
    CHECK_TEXT(ask("XADD s * f v"), "$3\r\n7-2\r\n");
    CHECK(starts(ask("XADD s 7-18446744073709551615 f v"), "$"));
    CHECK(starts(ask("XADD s 7-* f v"), "-ERR The ID specified in XADD is equal or smaller"));
    CHECK_TEXT(ask("XADD s * f v"), "$3\r\n8-0\r\n");
    end();
}

TEST(a_large_trim_is_seen_at_once_and_swept_later)
{
    begin();
    fill("s", 1, 12000);
    CHECK_TEXT(ask("XTRIM s MAXLEN ~ 11850"), ":100\r\n");
    CHECK_TEXT(ask("XTRIM s MAXLEN ~ 1 LIMIT 200"), ":200\r\n");
    CHECK_TEXT(ask("XTRIM s MAXLEN 200"), ":11500\r\n");
    CHECK(world.p.writes < 15);
    CHECK_TEXT(ask("XRANGE s 5 11800"), "*0\r\n");
    CHECK_TEXT(ask("XDEL s 11800"), ":0\r\n");
    CHECK_EQ(run_chores(), 2);
    CHECK_EQ(stored().extent.count, 2);
    CHECK(starts(ask("XRANGE s - +"), "*200\r\n*2\r\n$7\r\n11801-0"));
    end();
}

TEST(an_emptied_stream_goes_back_before_entries_that_are_not_swept)
{
    begin();
    fill("s", 1, 3000);
    CHECK_TEXT(ask("XTRIM s MAXLEN 0"), ":3000\r\n");
    CHECK_TEXT(ask("XSETID s 1"), "+OK\r\n");
    fill("s", 2, 4);
    CHECK_TEXT(ask("XRANGE s 3 3"), "*1\r\n" ENTRY("3-0"));
    CHECK_EQ(run_chores(), 1);
    CHECK_TEXT(ask("XRANGE s - +"), "*3\r\n" ENTRY("2-0") ENTRY("3-0") ENTRY("4-0"));
    end();
}

TEST(entries_of_a_dropped_consumer_are_not_pending_before_their_sweep)
{
    begin();
    fill("s", 1, 2000);
    (void)ask("XGROUP CREATE s g 0");
    (void)ask("XREADGROUP GROUP g ann STREAMS s >");
    CHECK(starts(ask("XCLAIM s g bob 0 900"), "*1"));
    CHECK_TEXT(ask("XGROUP DELCONSUMER s g ann"), ":1999\r\n");
    CHECK_TEXT(ask("XACK s g 1500"), ":0\r\n");
    CHECK_TEXT(ask("XCLAIM s g bob 0 1600"), "*0\r\n");
    CHECK(starts(ask("XCLAIM s g ann 0 950 FORCE"), "*1"));
    for (unsigned i = 0; i < 2; i++) {
        CHECK(starts(ask("XPENDING s g"), "*4\r\n:2\r\n$5\r\n900-0\r\n$5\r\n950-0\r\n*2\r\n"));
        CHECK(starts(ask("XPENDING s g - + 10"), "*2\r\n"));
        CHECK(starts(ask("XPENDING s g - + 10 ann"), "*1\r\n"));
        CHECK_EQ(run_chores(), i == 0 ? 2 : 0);
    }
    end();
}

TEST(a_new_group_inherits_nothing_from_a_destroyed_one)
{
    begin();
    fill("s", 1, 2000);
    (void)ask("XGROUP CREATE s g 0");
    (void)ask("XREADGROUP GROUP g ann STREAMS s >");
    (void)ask("XGROUP DELCONSUMER s g ann");
    CHECK_TEXT(ask("XGROUP DESTROY s g"), ":1\r\n");
    (void)ask("XGROUP CREATE s g 0");
    CHECK_TEXT(ask("XPENDING s g"), NOTHING_PENDING);
    (void)ask("XTRIM s MAXLEN 0");
    CHECK_EQ(run_chores(), 1);
    CHECK(stored().extent.count == 0 && stored().value.size < 200);
    end();
}

/* Acknowledged entries leave their keys in the links, and a run of new ones must respect those. */
TEST(entries_that_are_delivered_anew_are_found)
{
    for (unsigned acked = 1; acked < 300; acked += 23) {
        begin();
        fill("s", 1, 300);
        (void)ask("XGROUP CREATE s g 0");
        (void)ask("XREADGROUP GROUP g ann STREAMS s >");
        for (unsigned round = 0; round < 2; round++) {
            for (unsigned id = acked; id <= 300; id++) {
                CHECK_TEXT(ask("XACK s g %u", id), ":1\r\n");
            }
            (void)ask("XGROUP SETID s g %u", acked - 1);
            (void)ask("XREADGROUP GROUP g ann STREAMS s >");
        }
        end();
    }
}

TEST(the_row_has_its_documented_bytes)
{
#define LE(n) n "\0\0\0\0\0\0\0"
#define ID(ms) "\0\0\0\0\0\0\0" ms "\0\0\0\0\0\0\0\0"
#define OF_GROUP "\3\0\0\0\0\0\1"
    static const char *const commands[] = {"XADD s 5 f v",
                                           "XGROUP CREATE s g 0",
                                           "XREADGROUP GROUP g c STREAMS s >"};
    /* clang-format off */
    static const char row[] =
        LE("\6") "\377\377\377\377" "\0\0\0\0" "\132\0\0\0"
        LE("\1") LE("\1") ID("\5") ID("\5") ID("\0") LE("\2") LE("\0") LE("\0") "\0\0"
        "\0\0\6\0" "\0\0\45\0\111\0\173\0\214\0\254\0"
        "\2\1" "\1g" "g" LE("\1") ID("\5") LE("\1")
        "\11\1" OF_GROUP "\1c" "c" LE("\2") LE("\7") LE("\7")
        "\30\0" OF_GROUP "\2" ID("\5") LE("\2") LE("\7") LE("\1")
        "\16\1" OF_GROUP "\3\0\0\0\0\0\2" "c"
        "\36\0" OF_GROUP "\3\0\0\0\0\0\2" ID("\5")
        "\21\0" "\4" ID("\5") "\2\1f\1v";
    /* clang-format on */
    begin();
    world.now_ms = 7;
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        (void)ask("%s", commands[i]);
    }
    CHECK_BYTES(stored().value, bytes_of(row, sizeof row - 1));
    end();
}

TEST(polling_writes_once_a_second)
{
    begin();
    (void)ask("XGROUP CREATE s g $ MKSTREAM");
    for (world.now_ms = 0; world.now_ms <= 2000; world.now_ms += 500) {
        CHECK_TEXT(ask("XREADGROUP GROUP g ann STREAMS s >"), "*-1\r\n");
        CHECK_EQ(world.p.writes, world.now_ms % 1000 == 0 ? 1 : 0);
    }
    end();
}

TEST(names_have_a_limit)
{
    static const char *const uses[][2] = {
        {"XGROUP CREATE s", " 0"},
        {"XGROUP CREATECONSUMER s g", ""},
        {"XREADGROUP GROUP g", " STREAMS s >"},
        {"XCLAIM s g", " 0 1"},
        {"XAUTOCLAIM s g", " 0 -"},
    };
    begin();
    (void)ask("XGROUP CREATE s g $ MKSTREAM");
    for (size_t i = 0; i < sizeof uses / sizeof uses[0]; i++) {
        CHECK(!starts(ask("%s #%u%s", uses[i][0], LIMIT_STREAM_NAME_BYTES, uses[i][1]), "-"));
        CHECK(starts(ask("%s #%u%s", uses[i][0], LIMIT_STREAM_NAME_BYTES + 1, uses[i][1]),
                     "-ERR the name"));
    }
    end();
}

static void prepare_groups(void)
{
    fill("s", 1, 400);
    fill("t", 1, 3);
    (void)ask("XGROUP CREATE s g 0");
    (void)ask("XGROUP CREATE t g 0");
}

TEST(commands_can_be_stopped_anywhere)
{
    static const char *const commands[] = {
        "XADD s MAXLEN 390 * f #5000",
        "XREADGROUP GROUP g ann COUNT 40 STREAMS t s s > > >",
        "XREADGROUP GROUP g ann COUNT 2 STREAMS s t 0 0",
        "XREAD COUNT 2 STREAMS s t 0 +",
        "XACK s g 12 13 15",
        "XDEL s 14 400-1",
        "XCLAIM s g bob 0 14 16 300 FORCE",
        "XAUTOCLAIM s g bob 0 - COUNT 3",
        "XACKDEL s g ACKED IDS 2 20 21",
        "XTRIM s MINID 17 ACKED",
        "XTRIM s MINID 19 DELREF",
        "XPENDING s g",
        "XPENDING s g - + 2 bob",
        "XGROUP DELCONSUMER s g bob",
        "XINFO STREAM s FULL COUNT 2",
        "XREVRANGE s 300 - COUNT 2",
        "XGROUP DESTROY s g",
        "XTRIM s MAXLEN 1",
    };
    check_stops(prepare_groups, commands, sizeof commands / sizeof commands[0]);
}

/* ---- payloads -------------------------------------------------------------------------------- */

#define RAW_ID(ms) "\0\0\0\0\0\0\0" ms "\0\0\0\0\0\0\0\x01"
#define TIME "\x09\0\0\0\0\0\0\0"
/* Redis 8.8 wrote this node for the entries 5-1 and 6-1. The length and the last id follow. */
#define NODES                                                                                      \
    "\x01\x10" RAW_ID("\x05") "((\0\0\0\x0f\0\x02\x01\0\x01\x01\x01\x81"                           \
                              "f\x02\0\x01\x02\x01\0\x01\0\x01\x81v\x02\x04\x01"                   \
                              "\x02\x01\x01\x01\0\x01\x81v\x02\x04\x01\xff\x02\x06\x01"
#define COUNTERS "\x05\x01\0\0\x02"
#define GROUP(read) "\x01\x01g\x05\x01" read "\x01" RAW_ID("\x05") TIME "\x03"
#define CONSUMER(times) "\x01\x01k" times "\x01" RAW_ID("\x05")
#define PRODUCERS "@d@d\x01\x01p\x01\x01i\x06\x01\x01\0"
#define PAYLOAD(text)                                                                              \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }

static const struct bytes payloads[] = {
    PAYLOAD("\x0f" NODES GROUP("") CONSUMER(TIME)),
    PAYLOAD("\x13" NODES COUNTERS GROUP("\x01") CONSUMER(TIME)),
    PAYLOAD("\x15" NODES COUNTERS GROUP("\x01") CONSUMER(TIME TIME)),
    PAYLOAD("\x1a" NODES COUNTERS GROUP("\x01") CONSUMER(TIME TIME) PRODUCERS),
    PAYLOAD("\x1b" NODES COUNTERS GROUP("\x01") "\0\x01" RAW_ID("\x05") PRODUCERS),
};

/* Restores a payload without its footer as "s". */
static bool restore(struct bytes payload)
{
    uint8_t whole[KIB] = {0};
    struct tree t;
    struct stream s;
    tree_open_new(&t, &world.p.view, bytes_of_text("s"), OBJECT_TYPE_STREAM);
    stream_open(&s, &t);
    size_t size = bytes_copy(whole, payload).size + RDB_FOOTER_BYTES;
    bool is_good = rdb_stream_restore(&s, bytes_of(whole, size)) == RDB_GOOD;
    if (is_good) {
        tree_save(&t);
    }
    tree_close(&t);
    return is_good;
}

static void dump_and_restore(void)
{
    struct object object = stored();
    struct tree t;
    struct buf payload;
    buf_init(&payload, KIB);
    tree_open(&t, &world.p.view, bytes_of_text("s"), &object);
    CHECK(rdb_stream_dump(&t, &payload));
    tree_close(&t);
    CHECK(restore(bytes_of(payload.data, payload.size - RDB_FOOTER_BYTES)));
    buf_deinit(&payload);
}

TEST(every_encoding_is_restored)
{
    begin();
    world.now_ms = 20;
    for (size_t i = 0; i < sizeof payloads / sizeof payloads[0]; i++) {
        CHECK(restore(payloads[i]));
        dump_and_restore();
        CHECK_TEXT(ask("XRANGE s - +"), "*2\r\n" ENTRY("5-1") ENTRY("6-1"));
        CHECK(strstr(ask("XINFO GROUPS s"), "entries-read\r\n:1\r\n$3\r\nlag\r\n:1\r\n") != NULL);
        CHECK(strstr(ask("XPENDING s g 5 5 9"), ":11\r\n:3\r\n") != NULL);
    }
    end();
}

TEST(a_changed_payload_is_refused_or_gives_a_sound_stream)
{
    static const uint8_t values[] = {0, 1, 2, 0x7f, 0x81, 0xff};
    uint8_t changed[KIB];
    begin();
    for (size_t i = 0; i < sizeof payloads / sizeof payloads[0]; i++) {
        for (size_t at = 1; at < payloads[i].size; at++) {
            struct bytes payload = bytes_copy(changed, payloads[i]);
            CHECK(!restore(bytes_of(changed, at)));
            for (size_t v = 0; v < sizeof values; v++) {
                changed[at] = values[v];
                if (restore(payload)) {
                    (void)ask("XREADGROUP GROUP g k STREAMS s s 0 >");
                    CHECK(starts(ask("XINFO STREAM s FULL"), "*"));
                    dump_and_restore();
                }
            }
        }
    }
    end();
}
