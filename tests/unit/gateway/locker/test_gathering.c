/* Tests the operations about sessions, the lists, and those of one step, with scripted answers. */
#include "locker_world.h"

#define GROUP_2 "35184372088832" /* the cursor at which it begins */
#define PART(number_, group_)                                                                      \
    {                                                                                              \
        .number = (number_), .group = (group_)                                                     \
    }

static void start_session(enum lock_verb verb)
{
    struct lock_request r = {verb, .owner = TEXT(SESSION)};
    CHECK_EQ(start((struct lock_order){.request = r}), LOCKER_IN_STEPS);
    CHECK_EQ(w.calls[0].group, 1);
    buf_clear(&w.asked, 0);
}

static void answer_info(const char *rest, bool is_home)
{
    buf_append_text(next_reply(), "*4\r\n");
    if (is_home) {
        WRITE_STUBS({.left_ms = 900}, PART(7, 2));
    } else {
        WRITE_STUBS({.left_ms = 950});
    }
    answer(rest);
}

static void start_list(uint64_t cursor, uint32_t count, bool is_paging)
{
    struct lock_request r = {LOCK_LIST, .count = count, .number = cursor};
    CHECK_EQ(start((struct lock_order){r, .is_paging = is_paging}), LOCKER_IN_STEPS);
}

/* ---- sessions -------------------------------------------------------------------------------- */

TEST(a_keepalive_promises_the_least_of_its_groups)
{
    start_session(LOCK_KEEPALIVE);
    ANSWER({.left_ms = 6000}, PART(5, 0), PART(7, 2), PART(9, LIMIT_GROUPS));
    CHECK_ASKED("keepalive@2 #7;");
    ANSWER({.left_ms = 5999});
    FINISH(":5999\r\n");
    start_session(LOCK_KEEPALIVE);
    ANSWER({.left_ms = 6000});
    FINISH(":6000\r\n");
}

TEST(what_the_home_and_a_part_can_answer)
{
    static const char closed[] = "-UNKNOWNRESULT the session is closed, but a group has not "
                                 "confirmed it; the locks there end with their lease\r\n";
    static const struct {
        enum lock_verb verb;
        const char *answer;
        const char *from_home;
        const char *from_part;
    } cases[] = {
        {LOCK_KEEPALIVE, NO_SESSION, NO_SESSION, NO_SESSION},
        {LOCK_KEEPALIVE, DOWN, DOWN, DOWN},
        {LOCK_KEEPALIVE, OK, STRANGE, STRANGE},
        {LOCK_CLOSE, NO_SESSION, ":0\r\n", ":1\r\n"},
        {LOCK_CLOSE, DOWN, DOWN, closed},
        {LOCK_CLOSE, "$0\r\n\r\n", STRANGE, closed},
        {LOCK_SESSION_INFO, NO_SESSION, NIL, NIL},
        {LOCK_SESSION_INFO, "*1\r\n:1\r\n", STRANGE, STRANGE},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start_session(cases[i].verb);
        answer(cases[i].answer);
        FINISH(cases[i].from_home);
        start_session(cases[i].verb);
        if (cases[i].verb == LOCK_SESSION_INFO) {
            answer_info("$0\r\n\r\n*0\r\n*0\r\n", true);
        } else {
            ANSWER({.left_ms = 6000}, PART(7, 2));
        }
        buf_clear(&w.asked, 0);
        answer(cases[i].answer);
        FINISH(cases[i].from_part);
    }
}

TEST(info_merges_the_locks_of_all_groups)
{
    start_session(LOCK_SESSION_INFO);
    answer_info("$3\r\njob\r\n*1\r\n$1\r\nb\r\n*0\r\n", true);
    CHECK_ASKED("show@2 #7;");
    answer_info("$0\r\n\r\n*1\r\n$1\r\na\r\n*1\r\n$1\r\nd\r\n", false);
    FINISH("*12\r\n$2\r\nid\r\n$37\r\n" SESSION "\r\n$4\r\nname\r\n$3\r\njob\r\n"
           "$6\r\nttl_ms\r\n:6000\r\n$8\r\nlease_ms\r\n:900\r\n"
           "$5\r\nholds\r\n*2\r\n$1\r\nb\r\n$1\r\na\r\n$6\r\nawaits\r\n*1\r\n$1\r\nd\r\n");
}

/* ---- lists ----------------------------------------------------------------------------------- */

TEST(a_page_goes_on_into_the_next_group)
{
    start_list(0, 2, true);
    answer("*2\r\n:" GROUP_2 "\r\n*1\r\n$1\r\nb\r\n");
    CHECK_EQ(w.calls[0].request.count, 1);
    answer("*2\r\n:35184372088833\r\n*1\r\n$1\r\na\r\n");
    CHECK_ASKED("list@1;list@2 #" GROUP_2 ";");
    FINISH("*2\r\n$14\r\n35184372088833\r\n*2\r\n$1\r\nb\r\n$1\r\na\r\n");

    start_list(UINT64_MAX, UINT32_MAX, false);
    CHECK_ASKED("list@2 #18446744073709551615;");
    answer("*2\r\n:0\r\n*0\r\n");
    FINISH("*0\r\n");
}

TEST(a_list_ends_with_an_error_or_its_client)
{
    static const char *const cases[][2] = {
        {DOWN, DOWN},
        {OK, STRANGE},
        {"*2\r\n:9\r\n*-1\r\n", STRANGE},
        {"*2\r\n:5\r\n*0\r\n", STRANGE}, /* It would go round for ever. */
        {"*2\r\n:6\r\n*0\r\n", "*2\r\n$1\r\n6\r\n*0\r\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start_list(5, 2, true);
        CHECK_ASKED("list@1 #5;");
        w.pipeline.is_dropped = true;
        answer(cases[i][0]);
        FINISH(cases[i][1]);
    }
}

TEST(a_list_has_a_limit)
{
    static uint8_t name[MIB];
    unsigned steps = 0;
    start_list(0, UINT32_MAX, false);
    while (!w.is_done) {
        CHECK(++steps <= LIMIT_REPLY_VALUES_BYTES / MIB);
        buf_clear(&w.asked, 0);
        buf_printf(next_reply(), "*2\r\n:%u\r\n*1\r\n", steps);
        resp_write_bulk(next_reply(), bytes_of(name, sizeof name));
        end_call();
    }
    FINISH("-ERR values of more than 67108864 bytes in one reply; LOCK.LIST goes by cursor\r\n");
}

/* ---- one step -------------------------------------------------------------------------------- */

TEST(other_verbs_go_to_the_group_of_their_name)
{
    struct bytes name = TEXT("a");
    struct lock_order release = {{LOCK_RELEASE, .number = 10}, .names = &name, .name_count = 1};
    CHECK_EQ(start(release), LOCKER_IN_ORDER);
    CHECK_ASKED("release@2 a #10;");
    answer(":1\r\n");
    FINISH(":1\r\n");

    CHECK_EQ(start((struct lock_order){.request = {LOCK_OPEN, .ttl_ms = 77}}), LOCKER_IN_ORDER);
    CHECK_EQ(lock_session_ttl(w.calls[0].request.owner), 77);
    CHECK_EQ(w.calls[0].group, router_group_of_slot(NULL, slot_of_key(w.calls[0].request.owner)));
    world_free();
}

TEST(times_are_passed_in_pieces)
{
    static uint8_t stubs[(LOCK_STUBS_MAX + 1) * LOCK_STUB_BYTES];
    world_start();
    locker_pass_times(w.locker, 2, 9, bytes_of(stubs, sizeof stubs));
    CHECK_ASKED("times@2 #9;times@2 #9;");
    CHECK_EQ(w.calls[1].request.items.size, LOCK_STUB_BYTES);
    answer(OK);
    answer(DOWN);
    CHECK_EQ(locker_memory(w.locker), 0);
    world_free();
}
