/* Tests the commands on expiring fields, and that no other command shows a hidden one. */
#include "base/crc.h"
#include "base/level.h"
#include "base/prng.h"
#include "collection_world.h"
#include "model/keyspace/hash.h"

#define NOW_MS 1000u
#define FIELDS 120u
#define FOREVER UINT64_MAX
#define EXPECT(command, reply) CHECK_BYTES(bytes_of_text(ask(command)), bytes_of_text(reply))

static void start(void)
{
    begin();
    world.now_ms = NOW_MS;
    world.level = LEVEL_FIELD_EXPIRY;
}

static struct object stored(void)
{
    struct object object = {0};
    (void)get_row(NULL, bytes_of_text("h"), &object);
    return object;
}

TEST(each_field_gets_its_own_reply)
{
    start();
    EXPECT("HEXPIRE h 1 FIELDS 1 a", "*1\r\n:-2\r\n");
    EXPECT("HSET h a 1 b 2 c 3", ":3\r\n");
    EXPECT("HPEXPIRE h 1001 FIELDS 2 a z", "*2\r\n:1\r\n:-2\r\n");
    EXPECT("HEXPIRE h 9 NX FIELDS 2 a b", "*2\r\n:0\r\n:1\r\n");
    EXPECT("HEXPIRE h 5 GT FIELDS 2 b c", "*2\r\n:0\r\n:0\r\n");
    EXPECT("HINCRBY h a 1", ":2\r\n");
    EXPECT("HTTL h FIELDS 3 a c z", "*3\r\n:2\r\n:-1\r\n:-2\r\n");
    EXPECT("HPEXPIRETIME h FIELDS 1 a", "*1\r\n:2001\r\n");
    EXPECT("HPERSIST h FIELDS 2 a a", "*2\r\n:1\r\n:-1\r\n");
    EXPECT("HSETEX h FNX FIELDS 2 z 1 a 1", ":0\r\n");
    EXPECT("HSETEX h FXX FIELDS 2 z 1 a 1", ":0\r\n");
    EXPECT("HSETEX h NX FIELDS 1 z 1", ":0\r\n");
    EXPECT("HSETEX g XX FIELDS 1 z 1", ":0\r\n");
    EXPECT("HGETDEL h FIELDS 2 a a", "*2\r\n$1\r\n2\r\n$-1\r\n");
    EXPECT("HGETEX h PXAT 1000 FIELDS 1 b", "*1\r\n$1\r\n2\r\n");
    EXPECT("HSCAN h 0 NOVALUES", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nc\r\n");
    EXPECT("HEXPIRE h 0 FIELDS 1 c", "*1\r\n:2\r\n");
    EXPECT("EXISTS h", ":0\r\n");
    end();
}

TEST(bad_arguments_change_nothing)
{
    static const char *const commands[] = {
        "HPEXPIREAT h 70368744177664 FIELDS 1 a",
        "HEXPIRE h -1 FIELDS 1 a",
        "HEXPIRE h 1 NX GT FIELDS 1 a",
        "HEXPIRE h 1 NX NX NX",
        "HEXPIRE h 1 FIELDS 2 a",
        "HTTL h FIELDS 2 a",
        "HPERSIST h FIELDS 0 a",
        "HGETEX h EX 1 FIELDS",
        "HGETEX h FIELDS 1 a EX",
        "HSETEX h FIELDS 2 a 1 b",
        "HSETEX h EX 1 KEEPTTL FIELDS 1 a 1",
    };
    start();
    EXPECT("HSETEX h PXAT 70368744177663 FIELDS 1 a 1", ":1\r\n");
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        CHECK(starts(ask("%s", commands[i]), "-ERR ") && world.result == COMMAND_ERROR);
    }
    end();
}

/* ---- a model, which has the expiry of each field --------------------------------------------- */

/* Returns how many fields a reply names. All must be alive. */
static long count_named(const char *reply, const uint64_t *model, bool may_repeat)
{
    bool is_seen[FIELDS] = {0};
    long count = 0;
    for (; (reply = strchr(reply + 1, 'f')) != NULL; count++) {
        long i = number_in(reply);
        CHECK(model[i] > world.now_ms && (may_repeat || !is_seen[i]));
        is_seen[i] = true;
    }
    return count;
}

static void check_model(const uint64_t *model)
{
    long alive = 0;
    for (unsigned i = 0; i < FIELDS; i++) {
        bool is_alive = model[i] > world.now_ms;
        alive += is_alive ? 1 : 0;
        CHECK_EQ(number_in(ask("HPEXPIRETIME h FIELDS 1 f%u", i) + 4),
                 is_alive ? (long)model[i] : -2);
    }
    CHECK_EQ(number_in(ask("HLEN h")), alive);
    CHECK_EQ(number_in(ask("EXISTS h")), alive > 0);
    CHECK_EQ(count_named(ask("HKEYS h"), model, false), alive);
    CHECK_EQ(count_named(ask("HSCAN h 0 COUNT 999 NOVALUES"), model, false), alive);
    CHECK_EQ(count_named(ask("HRANDFIELD h 999"), model, false), alive);
    CHECK_EQ(count_named(ask("HRANDFIELD h %ld", alive / 2), model, false), alive / 2);
    CHECK_EQ(count_named(ask("HRANDFIELD h -9"), model, true), alive > 0 ? 9 : 0);
}

static void change_at_random(struct prng *p, uint64_t *model, bool may_persist)
{
    unsigned i = (unsigned)prng_below(p, FIELDS);
    unsigned ms = (unsigned)(world.now_ms + prng_below(p, 100));
    unsigned size = prng_chance(p, 20) ? 5000 : (unsigned)prng_below(p, 65);
    bool is_alive = model[i] > world.now_ms;
    uint64_t kind = prng_below(p, may_persist ? 8 : 6);
    if (kind < 4) {
        (void)ask("HSETEX h PXAT %u FIELDS 1 f%u #%u", ms, i, size);
        model[i] = ms;
    } else if (kind == 4) {
        (void)ask("HPEXPIREAT h %u FIELDS 1 f%u", ms, i);
        model[i] = is_alive ? ms : 0;
    } else if (kind == 5) {
        CHECK_EQ(number_in(ask("HDEL h f%u", i)), is_alive);
        model[i] = 0;
    } else if (kind == 6) {
        CHECK_EQ(number_in(ask("HSET h f%u #%u", i, size)), !is_alive);
        model[i] = FOREVER;
    } else {
        (void)ask("HSETEX h KEEPTTL FIELDS 1 f%u #%u", i, size);
        model[i] = is_alive ? model[i] : FOREVER;
    }
}

static void dump_and_restore(void)
{
    const char *reply = ask("DUMP h");
    if (number_in(reply) > 0) {
        struct blob *copy = blob_copy(bytes_of(strchr(reply, '\n') + 1, (size_t)number_in(reply)));
        world.payload = blob_bytes(copy);
        EXPECT("RESTORE h 0 @ REPLACE", "+OK\r\n");
        blob_unref(copy);
    }
}

TEST(no_command_shows_a_hidden_field)
{
    uint64_t model[FIELDS] = {0};
    struct prng p;
    prng_init(&p, 1);
    start();
    for (unsigned round = 0; round < 120; round++) {
        for (uint64_t i = prng_below(&p, round % 2 == 0 ? 200 : 6); i > 0; i--) {
            change_at_random(&p, model, round > 80);
        }
        world.seed++;
        world.now_ms += prng_below(&p, 110);
        if (round % 5 == 0) {
            dump_and_restore();
        }
        check_model(model);
    }
    end();
}

/* ---- cost ------------------------------------------------------------------------------------ */

static void fill(unsigned count)
{
    (void)ask("HSET h stays 1");
    for (unsigned i = 0; i < count; i++) {
        (void)ask("HSETEX h PX 5 FIELDS 1 f%u #40", i);
    }
    world.now_ms += 5;
}

TEST(hidden_fields_cost_a_command_little)
{
    static const char *const commands[] = {"HLEN h",
                                           "HGET h f7",
                                           "HSCAN h 0",
                                           "HSETEX h EX 1 FIELDS 1 a 1"};
    start();
    fill(5000);
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        (void)ask("%s", commands[i]);
        CHECK(world.p.execution.work < 50 * (uint64_t)WORK_PAGE);
    }
    end();
}

TEST(writes_purge_faster_than_they_add)
{
    start();
    fill(10);
    EXPECT("HSETEX h EX 1 FIELDS 2 a 1 b 1", ":1\r\n");
    CHECK_EQ(stored().fields.count, 8u);
    EXPECT("HDEL h a b stays", ":3\r\n");
    CHECK(world.p.row == NULL);
    end();
}

static void prepare(void)
{
    world.level = LEVEL_FIELD_EXPIRY;
    fill(100);
}

TEST(commands_may_stop_anywhere)
{
    static const char *const commands[] = {
        "HSETEX h FNX EX 1 FIELDS 3 f1 #5000 a 1 b 2",
        "HEXPIRE h 9 FIELDS 3 f1 f2 stays",
        "HGETEX h PERSIST FIELDS 2 a f3",
        "HRANDFIELD h 2",
        "HGETDEL h FIELDS 1 b",
        "DUMP h",
    };
    check_stops(prepare, commands, sizeof commands / sizeof commands[0]);
}

/* ---- payloads -------------------------------------------------------------------------------- */

#define BODY(text)                                                                                 \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }
#define AT_2000 "\xd0\x07\0\0\0\0\0\0"
#define LISTPACK "\x18\x18\0\0\0\6\0\x81x\2\x81v\2\xc7\xd0\2\x81y\2\x81w\2\0\1\xff"

/* In each, the field x expires at 2000, and y stays. */
static const struct {
    struct bytes body;
    uint8_t version;
} payloads[] = {
    {BODY("\x16\2\x47\xd0\1x\1v\0\1y\1w"), 12},
    {BODY("\x17" LISTPACK), 12},
    {BODY("\x18" AT_2000 "\2\1\1x\1v\0\1y\1w"), 12},
    {BODY("\x19" AT_2000 LISTPACK), 12},
    {BODY("\x16\2\1x\1v" AT_2000 "\1y\1w\xff\xff\xff\xff\xff\xff\xff\xff"), 80},
};

static const char *restore(size_t i, size_t size)
{
    uint8_t bytes[64] = {0};
    memcpy(bytes, payloads[i].body.data, size);
    bytes[size] = payloads[i].version;
    put_u64_le(bytes + size + 2, crc64_jones(0, bytes, size + 2));
    world.payload = bytes_of(bytes, size + 10);
    const char *reply = ask("RESTORE h 0 @ REPLACE");
    world.payload = (struct bytes){0};
    return reply;
}

TEST(all_encodings_are_restored_from_their_level_on)
{
    for (size_t i = 0; i < sizeof payloads / sizeof payloads[0]; i++) {
        size_t size = payloads[i].body.size;
        start();
        for (size_t cut = 1; cut < size; cut++) {
            CHECK(starts(restore(i, cut), "-ERR Bad data format"));
        }
        CHECK(starts(restore(i, size), "+OK"));
        EXPECT("HPEXPIRETIME h FIELDS 2 x y", "*2\r\n:2000\r\n:-1\r\n");
        world.now_ms = 2000;
        CHECK(starts(restore(i, size), "+OK"));
        EXPECT("HVALS h", "*1\r\n$1\r\nw\r\n");
        world.level = LEVEL_SPLITS;
        CHECK(starts(restore(i, size), "-ERR the payload is a hash with field expiry"));
        end();
    }
}
