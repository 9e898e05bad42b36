/*
 * Tests the commands that no group may run (COMMAND-4). The keys b and f lie in one group, and c, d
 * and e each in another.
 */
#include "gateway/txn/internal.h"
#include "whole_session.h"

#define SICILY "GEOADD b 13.361389 38.115556 palermo 15.087269 37.502669 catania"

static struct world world;
static struct session session;

static const char *await(void)
{
    for (unsigned i = 0; !session_is_idle(&session) || first_away(&world) != NULL; i++) {
        CHECK(i < 1000);
        if (first_away(&world) != NULL) {
            deliver(first_away(&world));
        } else {
            world_pass(&world, 1);
        }
        fake_env_forget(&world.env);
    }
    return session_answers(&session);
}

static const char *say(const char *step)
{
    session_say(&session, step);
    return await();
}

static void start(void)
{
    world_start(&world, false);
    session_init(&session, &world, "s", 1);
}

static void finish(void)
{
    world_stop(&world);
    session_deinit(&session);
}

/* Returns true if an entry of any group has a command of this name, even inside a transaction. */
static bool is_logged(const char *name)
{
    struct buf text;
    buf_init(&text, SIZE_MAX / 2);
    for (uint32_t g = 1; g <= GROUPS; g++) {
        const struct replica *r = &world.groups[g].replica;
        for (uint64_t i = 1; i <= r->index_last; i++) {
            struct entry_reader reader;
            CHECK_EQ(entry_read(buf_bytes(&r->entries[i]), &reader), STATUS_OK);
            describe_all(&text, &reader);
        }
    }
    bool is_there = memmem(text.data, text.size, name, strlen(name)) != NULL;
    buf_deinit(&text);
    return is_there;
}

static void check_unlogged_if_inexact(void *ctx, const struct command *command)
{
    (void)ctx;
    CHECK((command->flags & COMMAND_INEXACT) == 0 || !is_logged(command->name));
}

static void check_logs(void)
{
    CHECK(is_logged("geoadd"));
    command_each(check_unlogged_if_inexact, NULL);
}

TEST(a_geo_store_logs_only_its_effects)
{
    start();
    CHECK_TEXT(say(SICILY), "2");
    CHECK_TEXT(say("GEOSEARCHSTORE f b FROMLONLAT 15 37 BYRADIUS 100 km;ZRANK f catania"), "1 0");
    CHECK_TEXT(say("GEORADIUS b 15 37 200 km STOREDIST f;ZRANK f palermo"), "2 1");
    CHECK_TEXT(say("GEORADIUSBYMEMBER b palermo 1 m STORE c;ZCARD c"), "1 1");
    check_logs();
    finish();
}

TEST(an_inexact_read_among_writes_is_not_logged)
{
    start();
    CHECK_TEXT(say("MULTI;GEOPOS b x;INCR f;EXEC"), "OK QUEUED QUEUED [[nil] 1]");
    CHECK(is_logged("geopos")); /* An exact one is, so the search can see into a transaction. */
    CHECK_TEXT(say(SICILY), "2");
    CHECK_TEXT(say("MULTI;GEODIST b palermo catania km;INCR f;EXEC"),
               "OK QUEUED QUEUED [166.2742 2]");
    CHECK_TEXT(say("MULTI;INCR c;GEODIST b palermo catania mi;EXEC"),
               "OK QUEUED QUEUED [1 103.3182]");
    /* Watching an absent key makes even a transaction of reads vote. */
    CHECK_TEXT(say("WATCH d;MULTI;GEODIST b palermo catania;EXEC"), "OK OK QUEUED [166274.1516]");
    check_logs();
    finish();
}

TEST(sort_fetches_the_keys_of_further_groups)
{
    start();
    CHECK_TEXT(say("RPUSH b c d e;SET c 3;SET d 1;SET e 2;SET {c}d x;SET {c}e y"),
               "3 OK OK OK OK OK");
    CHECK_TEXT(say("SORT b BY * LIMIT 0 2 GET # GET {c}*"), "[d x e y]");
    CHECK_TEXT(say("SORT b BY * DESC STORE f;LRANGE f 0 -1"), "3 [c e d]");
    CHECK(!is_logged("sort"));
    finish();
}

/* Each fetch shows a new element, whose key is still to be fetched, until the list is reserved. */
TEST(sort_of_a_list_that_keeps_growing_ends)
{
    static const uint32_t level = LEVEL_NEWEST;
    static char push[32];
    struct session writer;
    start();
    session_manager(&session)->options.level = &level;
    session_init(&writer, &world, "w", 2);
    CHECK_TEXT(say("RPUSH b 0"), "1");
    session_say(&session, "SORT b BY {c}* LIMIT 0 1");
    for (unsigned i = 1; !session_is_idle(&session); i++) {
        CHECK(i < 100 && first_away(&world) != NULL);
        if (session_is_idle(&writer)) {
            (void)snprintf(push, sizeof push, "RPUSH b %u", i);
            session_say(&writer, push);
        }
        deliver(first_away(&world));
        fake_env_forget(&world.env);
    }
    CHECK_TEXT(await(), "[0]");
    finish();
    session_deinit(&writer);
}

/* Sends `head` with SIDE operands. Each is a number with this suffix, and follows `option`. */
#define SIDE 256u
static const char *say_many(const char *head, const char *option, const char *suffix)
{
    static char texts[SIDE][16];
    struct bytes words[2 + 2 * SIDE] = {bytes_of_text(head), bytes_of_text("b")};
    size_t count = 2;
    for (unsigned i = 0; i < SIDE; i++) {
        (void)snprintf(texts[i], sizeof texts[i], "%u%s", i, suffix);
        if (option != NULL) {
            words[count++] = bytes_of_text(option);
        }
        words[count++] = bytes_of_text(texts[i]);
    }
    buf_clear(&session.answers, SIZE_MAX);
    buf_clear(&session.reply, SIZE_MAX);
    session_single(&session, words, count);
    pump(&world);
    return await();
}

TEST(sort_ends_one_key_beyond_the_limit)
{
    _Static_assert(1 + SIDE * SIDE == TXN_KEYS_MAX + 1, "the list itself is a key, too");
    start();
    CHECK_TEXT(say_many("RPUSH", NULL, ""), "256");
    CHECK(strstr(say_many("SORT", "GET", ":*"), "reads more than 65536 keys") != NULL);
    finish();
}
