/* Tests that two sources make one feed, with each change once and no silent gap (NOTIFY-6). */
#include "base/mem.h"
#include "harness.h"
#include "messaging/notify/notify_internal.h"

struct rig {
    struct feed feed;
    struct changes queue;
};

/* Each change is a digit for its entry and a letter for its key. */
static void arrive(struct rig *r, size_t source, uint64_t from, uint64_t applied, const char *text)
{
    struct changes sent;
    changes_init(&sent);
    for (const char *c = text; *c != '\0'; c += 2) {
        changes_add(
            &sent,
            &(struct key_change){EVENT_SET, 0, (uint64_t)(*c - '0'), 1, bytes_of(c + 1, 1)});
    }
    CHECK(merge_add(&r->feed.sources[source], from, applied, buf_bytes(&sent.records)));
    merge_sources(&r->feed, &r->queue);
    changes_deinit(&sent);
}

static void lose(struct rig *r, size_t source)
{
    struct source *s = &r->feed.sources[source];
    changes_clear(&s->held);
    *s = (struct source){.held = s->held};
    merge_sources(&r->feed, &r->queue);
}

/* A gap is shown as `!`. */
static void expect(struct rig *r, const char *keys)
{
    char got[16] = "!";
    size_t size = r->queue.has_gap ? 1 : 0;
    struct bytes rest = buf_bytes(&r->queue.records);
    for (struct key_change c; size < sizeof got && change_take(&rest, &c);) {
        got[size++] = (char)c.key.data[0];
    }
    CHECK_BYTES(bytes_of(got, size), bytes_of_text(keys));
    changes_clear(&r->queue);
}

static void rig_start(struct rig *r)
{
    *r = (struct rig){0};
    changes_init(&r->queue);
    for (size_t i = 0; i < FEED_SOURCES; i++) {
        changes_init(&r->feed.sources[i].held);
    }
    arrive(r, 0, 1, 1, "");
    expect(r, "!");
}

static void rig_stop(struct rig *r)
{
    changes_deinit(&r->queue);
    for (size_t i = 0; i < FEED_SOURCES; i++) {
        changes_deinit(&r->feed.sources[i].held);
    }
}

TEST(each_change_comes_once_from_whichever_source_is_first)
{
    struct rig r;
    rig_start(&r);
    arrive(&r, 1, 0, 2, "1z2a");
    arrive(&r, 0, 1, 2, "2a3b3b");
    expect(&r, "abb");
    lose(&r, 0);
    arrive(&r, 1, 0, 2, "3b");
    expect(&r, "");
    arrive(&r, 1, 0, 4, "3b3c4d");
    expect(&r, "cd");
    lose(&r, 1);
    expect(&r, "!");
    rig_stop(&r);
}

TEST(a_source_that_begins_ahead_waits_for_the_other)
{
    struct rig r;
    rig_start(&r);
    arrive(&r, 1, 3, 4, "3c4d");
    expect(&r, "");
    arrive(&r, 0, 1, 3, "2a3b3c");
    expect(&r, "abcd");
    lose(&r, 0);
    expect(&r, "");
    rig_stop(&r);
}

TEST(a_source_that_begins_ahead_does_not_continue_the_feed)
{
    struct rig r;
    rig_start(&r);
    arrive(&r, 1, 2, 3, "3b");
    lose(&r, 0);
    expect(&r, "!b");
    rig_stop(&r);
}

TEST(a_gap_of_one_source_is_filled_by_the_other)
{
    struct rig r;
    rig_start(&r);
    arrive(&r, 1, 1, 1, "");
    arrive(&r, 0, 2, 3, "3b");
    arrive(&r, 1, 1, 2, "2a");
    expect(&r, "ab");
    arrive(&r, 0, 5, 5, "");
    arrive(&r, 1, 4, 5, "5c");
    expect(&r, "!c");
    rig_stop(&r);
}
