/* Tests the geo commands. The replies in scripts are those of Redis 7.0.15. */
#include "fake_view.h"
#include "model/keyspace/page_view.h"

#define SICILY "GEOADD k 13.361389 38.115556 palermo 15.087269 37.502669 catania"
#define WRONG_TYPE "-WRONGTYPE Operation against a key holding the wrong kind of value"

/* The keys are those of a fake_view, and the pages those of a page_view. */
static struct fake_view f;
static struct page_view p;

static void begin(void)
{
    static struct view_ops ops;
    fake_view_init(&f);
    page_view_init(&p);
    ops = fake_ops;
    ops.get_page = page_view_get_page;
    ops.put_page = page_view_put_page;
    ops.damaged = page_view_damaged;
    f.base.ops = &ops;
    f.base.execution = &p.execution;
}

static void end(void)
{
    CHECK(!p.is_damaged);
    page_view_deinit(&p);
}

static const char *ask(const char *command)
{
    p.execution.work = 0;
    (void)run(&f, command);
    return fake_shown(&f);
}

/* Fills k with 400 points, a tenth of a degree apart. */
static void fill(void)
{
    char command[64];
    for (unsigned i = 0; i < 400; i++) {
        (void)snprintf(command, sizeof command, "GEOADD k %ue-1 %ue-1 m%u", i % 20, i / 20, i);
        CHECK_TEXT(ask(command), ":1");
    }
}

TEST(points_are_added_and_read)
{
    static const struct script_step steps[] = {
        {SICILY, ":2"},
        {"ZSCORE k palermo", "$16 3479099956230698"},
        {"GEOPOS k palermo x", "*2 *2 $20 13.36138933897018433 $20 38.11555639549629859 *-1"},
        {"GEOHASH k palermo x", "*2 $11 sqc8b49rny0 $-1"},
        {"GEOPOS absent", "*0"},
        {"GEODIST k palermo catania FT", "$11 545518.8700"},
        {"GEODIST k palermo x", "$-1"},
        {"GEOADD k NX CH 1 1 palermo", ":0"},
        {"GEOADD k XX CH 1 1 catania 2 2 x", ":1"},
        {"GEOADD k 180 85.05112878 corner", ":1"},
        {"GEOPOS k corner", "*1 *2 $3 180 $19 85.0511287799999991"},
        {"GEOHASH k corner", "*1 $11 bp05b5048p0"},
        {"ZADD k -1 negative inf infinite", ":2"},
        {"GEOHASH k negative infinite", "*2 $11 bp05b5048p0 $11 00bh0hbj200"},
    };
    begin();
    RUN_SCRIPT(&f, steps);
    f.resp = 3;
    CHECK_TEXT(ask("GEOPOS k palermo x"), "*2 *2 ,13.36138933897018433 ,38.11555639549629859 _");
    CHECK_TEXT(ask("GEODIST k palermo palermo"), "$6 0.0000");
    end();
}

TEST(searches_reply_and_store)
{
    static const struct script_step steps[] = {
        {SICILY, ":2"},
        {"GEORADIUS k 15 37 200 km", "*2 $7 palermo $7 catania"},
        {"GEORADIUS_RO k 15 37 200 km COUNT 1 WITHHASH WITHDIST",
         "*1 *3 $7 catania $7 56.4413 :3479447370796909"},
        {"GEOSEARCH k FROMMEMBER catania BYBOX 320 140 km DESC", "*2 $7 palermo $7 catania"},
        {"GEOSEARCH k FROMMEMBER catania BYBOX 140 320 km", "*1 $7 catania"},
        {"GEOSEARCHSTORE d k FROMLONLAT 15 37 BYRADIUS 200 km STOREDIST", ":2"},
        {"ZCOUNT d 56.44 56.45", ":1"},
        {"GEORADIUS k 15 37 200 km STOREDIST e STORE d COUNT 1 DESC", ":1"},
        {"ZRANGE d 0 -1 WITHSCORES", "*2 $7 palermo $16 3479099956230698"},
        {"GEORADIUSBYMEMBER absent x y z STORE d", ":0"},
        {"EXISTS d e", ":0"},
        {"GEOADD line 179.99 0 west -179.99 0 east", ":2"},
        {"GEORADIUSBYMEMBER_RO line east 3 km", "*2 $4 east $4 west"},
        {"GEORADIUS line 0 0 40000 km", "*2 $4 west $4 east"},
    };
    begin();
    RUN_SCRIPT(&f, steps);
    end();
}

TEST(errors_come_in_the_order_of_redis)
{
    static const struct script_step steps[] = {
        {SICILY, ":2"},
        {"SET s x", "+OK"},
        {"GEOADD k 1 1", "-ERR wrong number of arguments for 'geoadd' command"},
        {"GEOADD k NX XX 1 1 x", "-ERR syntax error"},
        {"GEOADD k CH CH CH", "-ERR syntax error"},
        {"GEOADD s 1 1 x 1 86 y", "-ERR invalid longitude,latitude pair 1.000000,86.000000"},
        {"GEOADD s 1 1 x", WRONG_TYPE},
        {"GEOHASH s", WRONG_TYPE},
        {"GEODIST s x y yd", "-ERR unsupported unit provided. please use M, KM, FT, MI"},
        {"GEODIST k x y m m", "-ERR syntax error"},
        {"GEORADIUS s x x x x", WRONG_TYPE},
        {"GEORADIUS k x x x x", "-ERR value is not a valid float"},
        {"GEORADIUS k 1 1 x x", "-ERR need numeric radius"},
        {"GEORADIUS k 1 1 -1 x", "-ERR radius cannot be negative"},
        {"GEORADIUS k 1 1 1 m COUNT 0", "-ERR COUNT must be > 0"},
        {"GEORADIUS k 1 1 1 m ANY", "-ERR the ANY argument requires COUNT argument"},
        {"GEORADIUS k 1 1 1 m STORE d WITHDIST",
         "-ERR STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and WITHCOORD "
         "options"},
        {"GEORADIUS_RO k 1 1 1 m STORE d", "-ERR syntax error"},
        {"GEORADIUSBYMEMBER k x x x", "-ERR could not decode requested zset member"},
        {"GEOSEARCH k FROMMEMBER palermo BYBOX 1 -1 m", "-ERR height or width cannot be negative"},
        {"GEOSEARCH k FROMMEMBER palermo FROMLONLAT 1 1", "-ERR syntax error"},
        {"GEOSEARCH k BYRADIUS 1 m ASC ASC",
         "-ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for GEOSEARCH"},
    };
    begin();
    RUN_SCRIPT(&f, steps);
    end();
}

/* Returns true if the command has stored. */
static bool check_destination(const struct bytes *args, size_t count)
{
    char reply[sizeof f.reply];
    const struct command *command = command_find(args, count);
    const struct command *variant = command_variant(command, args, count);
    (void)snprintf(reply, sizeof reply, "%s", run_args(&f, args, count));
    if (reply[0] == ':') {
        CHECK(variant == command);
        CHECK_EQ(view_delete(&f.base, args[command_key_at(command, args, count, 1)]), STATUS_OK);
    } else if (variant != command) {
        struct bytes twin[FAKE_ARGS_MAX];
        memcpy(twin, args, count * sizeof args[0]);
        twin[0] = bytes_of_text(variant->name);
        CHECK_TEXT(run_args(&f, twin, count), reply);
    }
    CHECK_EQ(f.count, 1);
    return reply[0] == ':';
}

TEST(the_table_names_the_key_that_is_written_whatever_the_options)
{
    static const char *const heads[][6] = {
        {"GEORADIUS", "k", "1", "1", "1", "km"},
        {"GEORADIUSBYMEMBER", "k", "store", "1", "km"},
    };
    static const char *const words[] = {"store", "storedist", "count", "1", "asc", "frommember"};
    enum {
        WORDS = sizeof words / sizeof words[0],
        TAILS = 1555 /* all with up to four words */
    };
    unsigned stores = 0;
    begin();
    CHECK_TEXT(ask("GEOADD k 1 1 store"), ":1");
    for (unsigned i = 0; i < 2 * TAILS; i++) {
        struct bytes args[FAKE_ARGS_MAX];
        size_t count = 0;
        for (; count < 6 && heads[i % 2][count] != NULL; count++) {
            args[count] = bytes_of_text(heads[i % 2][count]);
        }
        for (unsigned tail = i / 2; tail > 0; tail = (tail - 1) / WORDS) {
            args[count++] = bytes_of_text(words[(tail - 1) % WORDS]);
        }
        stores += check_destination(args, count);
    }
    CHECK(stores > 300);
    end();
}

TEST(a_command_can_stop_anywhere_and_run_again)
{
    static const char *const commands[] = {
        "GEOADD k CH 3 3 m7 4 4 new",
        "GEOPOS k m1 m399",
        "GEODIST k m1 m399",
        "GEOSEARCH k FROMMEMBER m210 BYBOX 50 70 km DESC WITHDIST WITHHASH WITHCOORD",
        "GEORADIUS k 1 1 90 km COUNT 150 STOREDIST d",
        "GEOSEARCHSTORE k k FROMLONLAT 1 1 BYRADIUS 90 km",
    };
    char stopped[FAKE_SHOWN_BYTES];
    begin();
    fill();
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        uint64_t changes = f.changes + p.writes;
        p.execution.work_max = 0;
        do {
            CHECK_EQ(f.changes + p.writes, changes);
            p.execution.work_max += WORK_ITEM + p.execution.work_max / 16;
            (void)snprintf(stopped, sizeof stopped, "%s", ask(commands[i]));
        } while (f.result == COMMAND_NOT_CACHED);
        CHECK_EQ(f.result, COMMAND_DONE);
        p.execution.work_max = UINT64_MAX;
        CHECK_TEXT(stopped, i == 0 ? ":2" : ask(commands[i]));
    }
    end();
}

TEST(any_stops_at_the_first_matches)
{
    begin();
    fill();
    CHECK_TEXT(ask("GEORADIUS k 0 0 inf m COUNT 1"), "*1 $2 m0");
    uint64_t whole = p.execution.work;
    CHECK_TEXT(ask("GEORADIUS k 0 0 inf m COUNT 1 ANY"), "*1 $2 m0");
    CHECK(p.execution.work < whole / 8);
    end();
}
