/* Which lines of the log become events, and how many are kept. */
#include <stdio.h>

#include "base/metrics/recent_events.h"
#include "harness.h"

static bool reply_has(const struct recent_events *r, const char *part)
{
    struct buf reply;
    buf_init(&reply, MIB);
    recent_events_write(r, 3, &reply);
    bool has = memmem(reply.data, reply.size, part, strlen(part)) != NULL;
    buf_deinit(&reply);
    return has;
}

TEST(only_known_lines_are_kept)
{
    static struct recent_events r;
    recent_events_note(&r, 5, true, "script text=peer_lost node=3");
    recent_events_note(&r, 5, false, "admin client=a user=\"b\" command=\"LOCK.BREAK\" \"secret\"");
    recent_events_note(&r, 5, false, "splits none");
    recent_events_note(&r, 7, true, "peer_lost node=3");
    CHECK(reply_has(&r,
                    "*1\r\n%5\r\n$7\r\ntime_ms\r\n:7\r\n$5\r\nlevel\r\n$7\r\nwarning\r\n"
                    "$5\r\nevent\r\n$9\r\npeer_lost\r\n$7\r\ndetails\r\n$6\r\nnode=3\r\n"
                    "$5\r\ncount\r\n:1\r\n"));
}

TEST(the_oldest_event_makes_room)
{
    static struct recent_events r;
    for (unsigned i = 0; i <= LIMIT_EVENTS; i++) {
        recent_events_note(&r, 1000 + i, true, "peer_lost node=3");
        CHECK(reply_has(&r, ":1000\r\n") == (i < LIMIT_EVENTS));
    }
    CHECK(reply_has(&r, "*128\r\n%5\r\n$7\r\ntime_ms\r\n:1128\r\n"));
    CHECK(reply_has(&r, ":1001\r\n"));
}

TEST(long_details_are_cut)
{
    static struct recent_events r;
    char line[2 * LIMIT_EVENT_BYTES];
    (void)snprintf(line, sizeof line, "ready %*s", (int)LIMIT_EVENT_BYTES + 1, "yz");
    recent_events_note(&r, 0, false, line);
    CHECK(reply_has(&r, " y\r\n"));
}

TEST(lines_of_many_groups_fold_but_not_past_their_cause)
{
    static struct recent_events r;
    recent_events_note(&r, 0, false, "leader_elected group=1");
    recent_events_note(&r, 0, true, "peer_lost node=3");
    for (unsigned i = 0; i < 1024; i++) {
        recent_events_note(&r, i, false, "leader_elected group=2");
        recent_events_note(&r, i, false, "replica created group=3");
    }
    recent_events_note(&r, RECENT_EVENTS_FOLD_MS, false, "leader_elected group=4");
    CHECK(reply_has(&r, "*5\r\n"));
    CHECK(reply_has(&r, "group=1\r\n$5\r\ncount\r\n:1\r\n"));
    CHECK(reply_has(&r, "group=2\r\n$5\r\ncount\r\n:1024\r\n"));
    CHECK(reply_has(&r, "group=4\r\n$5\r\ncount\r\n:1\r\n"));
}
