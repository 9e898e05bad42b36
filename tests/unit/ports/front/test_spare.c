/* These are about connections beyond maxclients. */
#include "ports/front/resp/requests.h"
#include "ports/front/server_world.h"

static void start_full(struct scene *s, struct caller *only)
{
    scene_start(s);
    s->settings.max_clients = 1;
    caller_start(only, s);
}

TEST(clients_beyond_the_limit_are_refused_whether_they_speak_or_not)
{
    struct scene s;
    struct caller only, more[SERVER_SPARE_PLACES + 1];
    start_full(&s, &only);
    for (size_t i = 0; i < COUNT_OF(more); i++) {
        caller_start(&more[i], &s);
    }
    CHECK_TEXT(heard(&more[0]), RESP_TOO_MANY_CLIENTS);
    CHECK_SAYS(&more[4], "SET k v\r\nCONFIG SET maxclients 9\r\n", RESP_TOO_MANY_CLIENTS);
    CHECK_SAYS(&more[1], "NONSENSE\r\n", RESP_TOO_MANY_CLIENTS);
    CHECK_SAYS(&more[SERVER_SPARE_PLACES],
               "CONFIG SET timeout 0\r\nPING\r\n",
               "+OK\r\n" RESP_TOO_MANY_CLIENTS);
    pass(&s, 250);
    CHECK_TEXT(heard(&more[3]), RESP_TOO_MANY_CLIENTS);
    for (size_t i = 0; i < COUNT_OF(more); i++) {
        CHECK(more[i].has_ended);
        caller_leave(&more[i]);
    }
    CHECK_EQ(s.below.stats.connections_rejected, COUNT_OF(more));
    CHECK_EQ(front_room(&s.front).server_clients, 1u);
    CHECK_SAYS(&only, "PING\r\n", "+PONG\r\n");
    caller_leave(&only);
    scene_stop(&s);
}

TEST(an_operator_raises_the_limit_and_stays)
{
    struct scene s;
    struct caller only, admin;
    start_full(&s, &only);
    caller_start(&admin, &s);
    CHECK_SAYS(&admin, "CONFIG SET maxclients 2\r\nPING\r\n", "+OK\r\n+PONG\r\n");
    pass(&s, 60000);
    CHECK(!admin.has_ended);
    CHECK_EQ(s.below.stats.connections_rejected, 0u);
    CHECK_EQ(front_room(&s.front).server_clients, 2u);
    caller_leave(&admin);
    caller_leave(&only);
    scene_stop(&s);
}

TEST(a_spare_place_takes_no_room_and_cannot_be_kept)
{
    struct scene s;
    struct caller only, admin, next;
    start_full(&s, &only);
    caller_start(&admin, &s);
    caller_leave(&only);
    caller_start(&next, &s);
    CHECK_SAYS(&next, "PING\r\n", "+PONG\r\n");
    for (unsigned second = 0; second < 10; second++) {
        CHECK_SAYS(&admin, "CONFIG SET timeout 0\r\n", "+OK\r\n");
        pass(&s, 1000);
    }
    CHECK_SAYS(&admin, "CONFIG SET timeout 0\r\n", RESP_TOO_MANY_CLIENTS);
    caller_leave(&admin);
    caller_leave(&next);
    scene_stop(&s);
}
