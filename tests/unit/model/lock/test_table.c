/* Tests who holds and who waits. Each test ends by loading the table again from its rows. */
#include "lock_world.h"
#include "model/lock/recovery.h"

#define SHARED_WAIT (LOCK_IS_SHARED | LOCK_MAY_WAIT)
#define NIL TEXT("$-1\r\n")

static int64_t break_lock(struct lock_world *w, const char *name)
{
    return value_of(run_named(w, name, (struct lock_request){.verb = LOCK_BREAK})).integer;
}

static struct lock_stub cancel(struct lock_world *w, struct lock_stub stub)
{
    return stub_at(run_stub(w, stub, (struct lock_request){.verb = LOCK_CANCEL}), 0);
}

/* ---- modes ----------------------------------------------------------------------------------- */

TEST(only_the_holder_releases)
{
    struct lock_world w;
    world_start(&w);
    struct lock_stub held = take(&w, "a", "me", 0);
    CHECK_EQ(held.flags, LOCK_STUB_IS_FINAL);
    CHECK_EQ(held.left_ms, TTL_MS);
    CHECK_BYTES(run_named(&w, "a", wish("you", 0)), NIL);
    CHECK_EQ(take(&w, "a", "you", LOCK_MAY_WAIT).token, 0);
    CHECK_EQ(release(&w, "a", "you", held.token), 0);
    CHECK_EQ(release(&w, "a", "you", 0), 0);
    CHECK_EQ(release(&w, "a", "me", held.token + 1), 0);
    CHECK_EQ(release(&w, "b", "me", held.token), 0);
    CHECK_EQ(release(&w, "a", "me", held.token), 1);
    CHECK_EQ(release(&w, "a", "me", held.token), 0);
    CHECK_TOLD(&w, "a granted me;a released me;a granted you;");
    CHECK(get_u64_le(holders_of(&w, "a").value.data) > held.token);
    world_stop(&w);
}

TEST(a_holder_that_asks_again_keeps_its_token)
{
    struct lock_world w;
    struct lock_request r = wish("me", LOCK_HAS_DATA);
    world_start(&w);
    uint64_t token = take(&w, "a", "me", 0).token;
    uint64_t version = holders_of(&w, "a").version;
    (void)take(&w, "a", "you", LOCK_MAY_WAIT);
    r.data = TEXT("address");
    for (unsigned i = 0; i < 2; i++) {
        struct lock_stub again = take_as(&w, "a", r);
        CHECK_EQ(again.token, token);
        CHECK_EQ(again.flags, LOCK_STUB_IS_FINAL | LOCK_STUB_WAS_HELD);
    }
    CHECK_EQ(holders_of(&w, "a").version, version);
    CHECK_EQ(release(&w, "a", "me", token), 1);
    CHECK_TOLD(&w, "a granted me;a changed me;a released me;a granted you;");
    world_stop(&w);
}

TEST(no_reader_overtakes_a_writer)
{
    struct lock_world w;
    world_start(&w);
    uint64_t first = take(&w, "a", "r1", LOCK_IS_SHARED).token;
    uint64_t second = take(&w, "a", "r2", LOCK_IS_SHARED).token;
    struct lock_stub writer = take(&w, "a", "w1", LOCK_MAY_WAIT);
    CHECK_BYTES(run_named(&w, "a", wish("r3", LOCK_IS_SHARED)), NIL);
    (void)take(&w, "a", "r3", SHARED_WAIT);
    (void)take(&w, "a", "r4", SHARED_WAIT);
    struct lock_stub later = take(&w, "a", "w2", LOCK_MAY_WAIT);
    (void)take(&w, "a", "r5", SHARED_WAIT);
    world_reload(&w);
    world_lead(&w);
    CHECK_EQ(release(&w, "a", "r2", second), 1);
    CHECK_TOLD(&w, "a granted r1;a granted r2;a released r2;");
    CHECK_EQ(release(&w, "a", "r1", first), 1);
    CHECK_TOLD(&w, "a released r1;a granted w1;");
    CHECK_EQ(release(&w, "a", "w1", look(&w, writer, 0).token), 1);
    CHECK_TOLD(&w, "a released w1;a granted r3;a granted r4;");
    CHECK_EQ(cancel(&w, later).number, 0);
    CHECK_TOLD(&w, "a left w2;a granted r5;");
    world_stop(&w);
}

TEST(a_writer_becomes_a_reader_but_not_the_reverse)
{
    struct lock_world w;
    world_start(&w);
    uint64_t token = take(&w, "a", "me", 0).token;
    (void)take(&w, "a", "you", SHARED_WAIT);
    CHECK_EQ(take(&w, "a", "me", LOCK_IS_SHARED).token, token);
    CHECK(has_text(run_named(&w, "a", wish("me", LOCK_MAY_WAIT)), "-ERR the owner holds"));
    CHECK_TOLD(&w, "a granted me;a changed me;a granted you;");
    world_stop(&w);
}

TEST(permits_count_the_holders)
{
    struct lock_world w;
    uint64_t tokens[3];
    const char *owners[] = {"p", "q", "r"};
    world_start(&w);
    for (size_t i = 0; i < 3; i++) {
        struct lock_request r = wish(owners[i], LOCK_MAY_WAIT);
        r.count = 2;
        tokens[i] = take_as(&w, "a", r).token;
    }
    CHECK(tokens[0] < tokens[1] && tokens[2] == 0);
    CHECK_BYTES(run_named(&w, "a", wish("s", 0)),
                TEXT("-ERR the lock is in use with PERMITS 2\r\n"));
    CHECK_EQ(release(&w, "a", "q", tokens[1]), 1);
    CHECK_EQ(break_lock(&w, "a"), 2);
    CHECK(take(&w, "a", "s", 0).token > 0);
    CHECK_TOLD(&w,
               "a granted p;a granted q;a released q;a granted r;a lost r;a lost p;a granted s;");
    world_stop(&w);
}

/* A script that has read the holders must notice a departure, also after a restart (LOCK-9). */
TEST(the_version_of_the_holders_rises_when_one_leaves)
{
    struct lock_world w;
    world_start(&w);
    uint64_t stays = take(&w, "a", "p", LOCK_IS_SHARED).token;
    uint64_t leaves = take(&w, "a", "q", LOCK_IS_SHARED).token;
    uint64_t before = holders_of(&w, "a").version;
    CHECK_EQ(release(&w, "a", "q", leaves), 1);
    uint64_t after = holders_of(&w, "a").version;
    CHECK(after > before);
    world_reload(&w);
    CHECK_EQ(holders_of(&w, "a").version, after);
    CHECK_EQ(holders_of(&w, "a").value.size, sizeof stays);
    CHECK_EQ(get_u64_le(holders_of(&w, "a").value.data), stays);
    world_stop(&w);
}

TEST(only_a_lost_holder_leaves_its_delay)
{
    struct lock_world w;
    struct lock_request r = wish("me", 0);
    r.delay_ms = 500;
    world_start(&w);
    CHECK_EQ(release(&w, "a", "me", take_as(&w, "a", r).token), 1);
    CHECK_EQ(lock_table_rows(w.table), 0);
    (void)take_as(&w, "ab", r);
    pass(&w, TTL_MS);
    CHECK_EQ(holders_of(&w, "a").value.size, 0);
    CHECK_BYTES(run_named(&w, "a", r), NIL);
    (void)take(&w, "a", "you", LOCK_MAY_WAIT);
    (void)take(&w, "b", "you", LOCK_MAY_WAIT);
    buf_clear(&w.notices, 0);
    CHECK_EQ(break_lock(&w, "b"), 1);
    pass(&w, 499);
    CHECK_TOLD(&w, "b granted you;");
    pass(&w, 1);
    CHECK_TOLD(&w, "a granted you;");
    (void)take_as(&w, "c", r);
    CHECK_EQ(break_lock(&w, "c"), 1);
    CHECK_BYTES(run_named(&w, "c", r), NIL);
    CHECK_EQ(break_lock(&w, "d"), 0);
    world_stop(&w);
}

/* ---- several names, and leaving -------------------------------------------------------------- */

TEST(several_names_stop_at_the_first_that_is_held)
{
    struct lock_world w;
    struct lock_request r = wish("you", 0);
    world_start(&w);
    r.count = 2;
    (void)take_as(&w, "e", r);
    (void)take(&w, "b", "you", 0);
    uint64_t hash = lock_table_hash(w.table);
    CHECK_BYTES(run_named(&w, "abc", wish("me", 0)), NIL);
    CHECK(has_text(run_named(&w, "de", wish("me", 0)), "PERMITS"));
    CHECK_EQ(lock_table_hash(w.table), hash);
    struct bytes reply = run_named(&w, "abc", wish("me", LOCK_MAY_WAIT));
    CHECK(stub_at(reply, 0).token > 0 && stub_at(reply, 0).flags == 0);
    CHECK(stub_at(reply, 1).number > 0 && stub_at(reply, 1).token == 0);
    CHECK_EQ(stub_at(reply, 2).number, 0);
    buf_append_bytes(&w.items, value_of(reply).text);
    (void)run(&w, (struct lock_request){.verb = LOCK_ABANDON});
    CHECK_EQ(lock_table_hash(w.table), hash);
    world_stop(&w);
}

TEST(a_grant_wins_over_a_later_cancel)
{
    struct lock_world w;
    world_start(&w);
    uint64_t token = take(&w, "a", "me", 0).token;
    struct lock_stub waiter = take(&w, "a", "you", LOCK_MAY_WAIT);
    CHECK(!lock_table_has_waited(w.table, waiter.number));
    CHECK(!lock_table_has_waited(w.table, w.operations + 1));
    CHECK_EQ(release(&w, "a", "me", token), 1);
    CHECK(lock_table_has_waited(w.table, waiter.number));
    CHECK(cancel(&w, waiter).token > token);
    CHECK_EQ(holders_of(&w, "a").value.size, sizeof token);
    world_stop(&w);
}

/* Another connection of the owner may have been told of the grant since. */
TEST(an_old_stub_gives_nothing_back)
{
    struct lock_world w;
    world_start(&w);
    struct lock_stub held = take(&w, "a", "me", LOCK_IS_PART);
    struct lock_stub waiter = take(&w, "a", "you", LOCK_MAY_WAIT);
    (void)take(&w, "a", "me", 0);
    CHECK_EQ(take(&w, "a", "you", LOCK_MAY_WAIT).number, waiter.number);
    (void)run_stub(&w, held, (struct lock_request){.verb = LOCK_ABANDON});
    CHECK_EQ(cancel(&w, waiter).number, 0);
    CHECK_EQ(look(&w, held, LOCK_PICKS_UP).number, 0);
    CHECK_TOLD(&w, "a granted me;");
    world_stop(&w);
}

static bool add_name(void *ctx, struct bytes name)
{
    buf_append_bytes(ctx, name);
    return true;
}

static void check_names(struct lock_world *w, struct lock_request r, const char *names)
{
    r.items = buf_bytes(&w->items);
    buf_clear(&w->reply, SIZE_MAX);
    CHECK(lock_table_each_name(w->table, &r, add_name, &w->reply));
    CHECK_BYTES(buf_bytes(&w->reply), TEXT(names));
}

TEST(what_takes_from_a_holder_names_its_lock)
{
    struct lock_world w;
    world_start(&w);
    (void)of_session(&w, LOCK_OPEN, 0);
    (void)take(&w, "bc", SESSION, 0);
    struct lock_stub held = take(&w, "a", "me", 0);
    check_names(&w, (struct lock_request){LOCK_CLOSE, .owner = TEXT(SESSION)}, "bc");
    lock_name_append(&w.items, TEXT("a"));
    check_names(&w, (struct lock_request){.verb = LOCK_RELEASE}, "a");
    check_names(&w, (struct lock_request){.verb = LOCK_BREAK}, "a");
    check_names(&w, wish("me", LOCK_IS_SHARED), "a");
    check_names(&w, wish("me", 0), "");
    check_names(&w, wish("you", SHARED_WAIT), "");
    buf_clear(&w.items, 0);
    lock_stub_append(&w.items, &held);
    check_names(&w, (struct lock_request){.verb = LOCK_ABANDON}, "a");
    check_names(&w, (struct lock_request){.verb = LOCK_END}, "a");
    buf_clear(&w.items, 0);
    struct lock_stub session = pass_to_due(&w, SESSION_TTL_MS);
    lock_stub_append(&w.items, &session);
    check_names(&w, (struct lock_request){.verb = LOCK_END}, "bc");
    world_stop(&w);
}

/* ---- sessions -------------------------------------------------------------------------------- */

TEST(a_closed_session_releases_and_leaves_its_queues)
{
    struct lock_world w;
    struct lock_request r = wish(SESSION, LOCK_IS_ROOT | LOCK_MAY_WAIT);
    r.delay_ms = 500;
    world_start(&w);
    CHECK(has_text(run_named(&w, "a", r), "-NOSESSION"));
    CHECK_BYTES(value_of(of_session(&w, LOCK_OPEN, 0)).text, TEXT(SESSION));
    CHECK(has_text(of_session(&w, LOCK_OPEN, 0), "-TRYAGAIN"));
    (void)take(&w, "b", "you", 0);
    CHECK_EQ(take_as(&w, "a", r).left_ms, SESSION_TTL_MS);
    (void)take_as(&w, "b", r);
    (void)take(&w, "a", "you", LOCK_MAY_WAIT);
    CHECK(has_text(of_session(&w, LOCK_SESSION_INFO, 0), "*1\r\n$1\r\na\r\n*1\r\n$1\r\nb\r\n"));
    CHECK_EQ(stub_at(of_session(&w, LOCK_CLOSE, 0), 0).left_ms, 0); /* as on every replica */
    CHECK_TOLD(&w, "b granted you;a granted S;a released S;a granted you;b left S;");
    CHECK(has_text(of_session(&w, LOCK_CLOSE, 0), "-NOSESSION"));
    CHECK(has_text(of_session(&w, LOCK_KEEPALIVE, 0), "-NOSESSION"));
    CHECK(has_text(of_session(&w, LOCK_SESSION_INFO, 0), "-NOSESSION"));
    world_stop(&w);
}

TEST(a_recovery_ends_waits_and_sessions_and_grants_nothing)
{
    struct lock_world w;
    world_start(&w);
    (void)of_session(&w, LOCK_OPEN, 0);
    (void)take(&w, "a", SESSION, LOCK_IS_ROOT);
    (void)take(&w, "a", "you", LOCK_MAY_WAIT);
    lock_table_recover(w.table, 0, w.clock_us);
    CHECK_TOLD(&w, "a granted S;a left you;a lost S;");
    CHECK(has_text(of_session(&w, LOCK_KEEPALIVE, 0), "-NOSESSION"));
    world_reload(&w);
    world_lead(&w);
    pass(&w, SESSION_TTL_MS - 1);
    CHECK_BYTES(run_named(&w, "a", wish("me", 0)), NIL);
    pass(&w, 1);
    CHECK_EQ(lock_table_rows(w.table), 0);
    world_stop(&w);
}

TEST(a_part_has_claims_only_once_its_root_lists_it)
{
    struct lock_world w;
    struct lock_request r = wish(SESSION, 0);
    world_start(&w);
    uint64_t first = (uint64_t)value_of(run_named(&w, "a", r)).integer;
    CHECK_EQ(value_of(run_named(&w, "a", r)).integer, first);
    r.number = first;
    CHECK(take_as(&w, "a", r).token > 0);
    world_reload(&w);
    world_lead(&w);
    CHECK(take(&w, "b", SESSION, 0).token > 0);
    CHECK_EQ(stub_at(of_session(&w, LOCK_KEEPALIVE, first), 0).left_ms, SESSION_TTL_MS);
    CHECK(has_text(run(&w, (struct lock_request){LOCK_SESSION_LIST, .count = 9}), ":0\r\n*0\r\n"));
    pass(&w, SESSION_TTL_MS);
    CHECK_TOLD(&w, "a granted S;b granted S;a lost S;b lost S;");
    CHECK((uint64_t)value_of(run_named(&w, "a", r)).integer > first);
    CHECK(has_text(of_session(&w, LOCK_KEEPALIVE, first), "-NOSESSION"));
    world_stop(&w);
}

static struct bytes join(struct lock_world *w, unsigned group, uint64_t number)
{
    struct lock_stub part = {.number = number, .group = (uint16_t)group};
    return run_stub(w, part, (struct lock_request){LOCK_JOIN, .owner = TEXT(SESSION)});
}

TEST(a_root_lists_one_part_for_each_group)
{
    struct lock_world w;
    world_start(&w);
    CHECK(has_text(join(&w, 1, 55), "-NOSESSION"));
    (void)of_session(&w, LOCK_OPEN, 0);
    for (unsigned group = 1; group <= LIMIT_GROUPS; group++) {
        CHECK(has_text(join(&w, group, 55), "+OK"));
    }
    CHECK(has_text(join(&w, LIMIT_GROUPS + 1, 55), "-NOSESSION"));
    CHECK(has_text(join(&w, 2, 55), "+OK"));
    CHECK(has_text(join(&w, 2, 56), "-NOSESSION"));
    struct lock_stub part = stub_at(of_session(&w, LOCK_KEEPALIVE, 0), 2);
    CHECK(part.group == 2 && part.number == 55);
    world_stop(&w);
}

/* ---- showing --------------------------------------------------------------------------------- */

TEST(info_shows_holders_and_waiters)
{
    struct lock_world w;
    struct lock_request r = wish("me", LOCK_HAS_DATA);
    r.data = TEXT("x");
    world_start(&w);
    CHECK_BYTES(run_named(&w, "a", (struct lock_request){.verb = LOCK_INFO}), TEXT("*-1\r\n"));
    (void)take_as(&w, "a", r);
    pass(&w, 5);
    (void)take(&w, "a", "you", SHARED_WAIT);
    pass(&w, 2);
    CHECK_BYTES(run_named(&w, "a", (struct lock_request){.verb = LOCK_INFO}),
                TEXT("*12\r\n$4\r\nname\r\n$1\r\na\r\n$4\r\nmode\r\n$9\r\nexclusive\r\n"
                     "$7\r\npermits\r\n:1\r\n$8\r\ndelay_ms\r\n:0\r\n$7\r\nholders\r\n*1\r\n"
                     "*10\r\n$5\r\nowner\r\n$2\r\nme\r\n$5\r\ntoken\r\n$3\r\n103\r\n"
                     "$8\r\nlease_ms\r\n:8993\r\n$7\r\nheld_ms\r\n:7\r\n$4\r\ndata\r\n$1\r\nx\r\n"
                     "$7\r\nwaiters\r\n*1\r\n*6\r\n$5\r\nowner\r\n$3\r\nyou\r\n"
                     "$4\r\nmode\r\n$6\r\nshared\r\n$9\r\nwaited_ms\r\n:2\r\n"));
    world_stop(&w);
}

TEST(a_cursor_meets_each_name_once)
{
    struct lock_world w;
    struct lock_request r = {LOCK_LIST, LOCK_HAS_DATA, .count = 2, .data = TEXT("[a-e]")};
    unsigned seen = 0;
    unsigned pages = 0;
    world_start(&w);
    (void)take(&w, "abcdefg", "me", 0);
    do {
        struct bytes rest = run(&w, r);
        for (struct resp_value v; resp_value_read(&rest, &v) == STATUS_OK;) {
            r.number = v.type == RESP_TYPE_INTEGER ? (uint64_t)v.integer : r.number;
            seen += v.type == RESP_TYPE_BULK ? 1u << (v.text.data[0] - 'a') : 0;
        }
        CHECK(++pages <= 3);
    } while (r.number != 0);
    CHECK_EQ(pages, 3);
    CHECK_EQ(seen, 0x1f);
    world_stop(&w);
}
