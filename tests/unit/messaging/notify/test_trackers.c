/* Tests the races of reads and changes (NOTIFY-4, NOTIFY-5), and the limits of tracking. */
#include "messaging/notify/notify_internal.h"
#include "messaging/notify/notify_world.h"

static uint64_t begin_read(struct user *u, const char *key)
{
    uint64_t number = tracker_begin_read(u->tracker);
    tracker_mark(u->tracker, bytes_of_text(key));
    return number;
}

static void read_key(struct user *u, const char *key)
{
    tracker_end_read(u->tracker, begin_read(u, key), 0);
}

TEST(a_key_is_invalidated_once_for_each_reader)
{
    struct world *w = world_start();
    struct user users[3];
    for (size_t i = 0; i < 3; i++) {
        track(w, &users[i], &w->near, 0);
        read_key(&users[i], i == 1 ? "ab" : "a");
    }
    set(w, "a");
    set(w, "a");
    for (size_t i = 0; i < 3; i++) {
        check_got(&users[i], i == 1 ? "" : INVALIDATE("a"));
        leave(&users[i]);
    }
    rest(w);
    pass_ticks(w, 1);
    CHECK_EQ(tracking_counts(w->near.notify).marks, 0u);
    world_stop(w);
}

TEST(a_late_mark_misses_no_change_since_its_read_began)
{
    struct world *w = world_start();
    struct user u;
    track(w, &u, &w->near, 0);
    tracker_expect_late_marks(u.tracker);
    set(w, "a");
    uint64_t script = tracker_begin_read(u.tracker);
    set(w, "b");
    uint64_t later = begin_read(&u, "c");
    tracker_mark_late(u.tracker, script, bytes_of_text("a"));
    tracker_mark_late(u.tracker, script, bytes_of_text("b"));
    tracker_mark_late(u.tracker, script, bytes_of_text("c"));
    tracker_end_read(u.tracker, script, 0);
    check_got(&u, "");
    tracker_end_read(u.tracker, later, UINT64_MAX);
    check_got(&u, INVALIDATE("b"));
    set(w, "a");
    set(w, "c"); /* The later read has seen this, but the script has not. */
    check_got(&u, INVALIDATE("a") INVALIDATE("c"));
    leave(&u);
    world_stop(w);
}

TEST(an_invalidation_follows_the_reads_under_way)
{
    for (unsigned mode = 0; mode <= TRACKING_BCAST; mode += TRACKING_BCAST) {
        struct world *w = world_start();
        struct user u;
        track(w, &u, &w->near, mode);
        const char *key = mode == 0 ? "a" : "unused";
        uint64_t first = begin_read(&u, key);
        uint64_t second = begin_read(&u, key);
        set(w, "a");
        tracker_end_read(u.tracker, first, 0);
        uint64_t third = begin_read(&u, key);
        check_got(&u, "");
        tracker_end_read(u.tracker, second, 0);
        check_got(&u, INVALIDATE("a"));
        changes_lose(w->near.watch);
        rest(w);
        check_got(&u, "");
        tracker_end_read(u.tracker, third, 0);
        check_got(&u, EVERYTHING);
        leave(&u);
        world_stop(w);
    }
}

TEST(only_a_change_that_the_read_has_seen_is_skipped)
{
    struct world *w = world_start();
    struct user u;
    track(w, &u, &w->near, 0);
    uint64_t number = begin_read(&u, "a");
    set(w, "a");
    set_by(w, bytes_of_text("a"), 1); /* This one is passed on after the reply. */
    tracker_end_read(u.tracker, number, w->near.replica.applied);
    rest(w);
    check_got(&u, "");
    set(w, "a");
    check_got(&u, INVALIDATE("a"));
    number = begin_read(&u, "a");
    set(w, "a");
    tracker_end_read(u.tracker, number, w->near.replica.applied - 1);
    check_got(&u, INVALIDATE("a"));
    leave(&u);
    world_stop(w);
}

TEST(noloop_skips_only_the_own_write)
{
    struct world *w = world_start();
    struct user u;
    track(w, &u, &w->far, TRACKING_NOLOOP);
    read_key(&u, "a");
    tracking_note_write(w->far.notify, tracker_writer(u.tracker), 7);
    set_by(w, bytes_of_text("a"), 7);
    rest(w);
    check_got(&u, "");
    set_by(w, bytes_of_text("a"), 7 + (UINT64_C(1) << 32));
    rest(w);
    check_got(&u, INVALIDATE("a"));
    leave(&u);
    world_stop(w);
}

TEST(a_key_is_tracked_again_after_everything_was_invalidated)
{
    struct world *w = world_start();
    struct user u;
    track(w, &u, &w->near, 0);
    read_key(&u, "a");
    read_key(&u, "b");
    tracker_invalidate_all(u.tracker);
    read_key(&u, "b");
    set(w, "a");
    pass_ticks(w, 1);
    set(w, "b");
    check_got(&u, EVERYTHING INVALIDATE("b"));
    leave(&u);
    world_stop(w);
}

#define MANY_KEYS 5000u
#define MARKS_IN_A_TURN 1024u

static void mark_many(struct user *u)
{
    for (uint32_t i = 0; i < MANY_KEYS; i++) {
        tracker_mark(u->tracker, bytes_of(&i, sizeof i));
    }
}

/* Takes the turns that the node asks for, and checks how much each of them does. */
static void check_marks_come_to(struct member *m, uint64_t count)
{
    uint64_t before = tracking_counts(m->notify).marks;
    do {
        fake_env_advance(&m->env, 0);
        notify_flush(m->notify);
        uint64_t now = tracking_counts(m->notify).marks;
        CHECK(now <= before + MARKS_IN_A_TURN && before <= now + MARKS_IN_A_TURN);
        before = now;
    } while (timers_next_due_us(&m->env.timers) <= m->env.now_us);
    CHECK_EQ(before, count);
}

TEST(many_marks_come_and_go_over_several_turns)
{
    struct world *w = world_start();
    struct user u;
    track(w, &u, &w->near, 0);
    (void)tracker_begin_read(u.tracker);
    mark_many(&u);
    CHECK(tracking_counts(w->near.notify).marks <= MARKS_IN_A_TURN && tracker_must_wait(u.tracker));
    check_marks_come_to(&w->near, MANY_KEYS);
    CHECK(!tracker_must_wait(u.tracker));
    while (!tracker_must_wait(u.tracker)) {
        mark_many(&u);
    }
    leave(&u);
    check_marks_come_to(&w->near, 0);
    world_stop(w);
}

TEST(an_owed_mark_misses_no_change)
{
    struct world *w = world_start();
    struct user u;
    track(w, &u, &w->near, 0);
    uint64_t number = tracker_begin_read(u.tracker);
    tracker_expect_late_marks(u.tracker);
    set(w, "b");
    mark_many(&u);
    tracker_mark(u.tracker, bytes_of_text("a"));
    tracker_mark_late(u.tracker, number, bytes_of_text("b"));
    tracker_end_read(u.tracker, number, 0);
    set(w, "a");
    CHECK(tracker_must_wait(u.tracker));
    check_marks_come_to(&w->near, MANY_KEYS);
    check_got(&u, INVALIDATE("b") INVALIDATE("a"));
    leave(&u);
    world_stop(w);
}

TEST(changes_that_have_waited_for_marks_go_before_further_reads)
{
    static const uint8_t key[KIB] = {0};
    struct world *w = world_start();
    struct notify *n = w->near.notify;
    struct user u;
    track(w, &u, &w->near, 0);
    (void)tracker_begin_read(u.tracker);
    mark_many(&u);
    while (n->queue.records.size < 3 * (size_t)NOTIFY_TURN_STEPS) {
        changes_add(&n->queue, &(struct key_change){.event = EVENT_SET, .key = bytes_of(key, KIB)});
    }
    while (tracker_must_wait(u.tracker)) {
        notify_flush(n);
    }
    CHECK_EQ(n->queue.records.size, 0u);
    leave(&u);
    world_stop(w);
}

TEST(too_many_owed_marks_invalidate_everything)
{
    static const uint8_t key[LIMIT_KEY_BYTES] = {0};
    struct world *w = world_start();
    struct user u;
    track(w, &u, &w->near, 0);
    uint64_t number = tracker_begin_read(u.tracker);
    for (size_t i = 0; i < 2 * (LIMIT_TRACKED_KEYS_BYTES / sizeof key); i++) {
        tracker_mark(u.tracker, bytes_of(key, sizeof key));
    }
    tracker_end_read(u.tracker, number, 0);
    check_got(&u, EVERYTHING);
    check_marks_come_to(&w->near, 0);
    leave(&u);
    world_stop(w);
}

static void check_oldest_goes(size_t count, size_t key_bytes)
{
    static uint8_t key[LIMIT_KEY_BYTES];
    struct world *w = world_start();
    struct user u;
    track(w, &u, &w->near, 0);
    read_key(&u, "a");
    uint64_t number = tracker_begin_read(u.tracker);
    for (uint32_t i = 1; i < count; i++) {
        put_u32_be(key, i);
        tracker_mark(u.tracker, bytes_of(key, key_bytes - (i == 1 ? 1 : 0)));
        notify_flush(w->near.notify);
    }
    tracker_end_read(u.tracker, number, 0);
    check_got(&u, "");
    read_key(&u, "b");
    check_got(&u, INVALIDATE("a"));
    leave(&u);
    world_stop(w);
}

TEST(beyond_the_limits_the_oldest_key_is_invalidated)
{
    check_oldest_goes(LIMIT_TRACKED_KEYS, 5);
    check_oldest_goes(LIMIT_TRACKED_KEYS_BYTES / LIMIT_KEY_BYTES + 1, LIMIT_KEY_BYTES);
}

TEST(a_setting_lowers_the_limit)
{
    struct world *w = world_start();
    struct user u;
    track(w, &u, &w->near, 0);
    w->near.marks_max = 2;
    read_key(&u, "a");
    read_key(&u, "b");
    rest(w);
    check_got(&u, "");
    read_key(&u, "c");
    rest(w);
    check_got(&u, INVALIDATE("a"));
    w->near.marks_max = 1;
    notify_flush(w->near.notify);
    check_got(&u, INVALIDATE("b"));
    leave(&u);
    world_stop(w);
}

TEST(too_many_held_invalidations_become_one_of_everything)
{
    static const uint8_t key[LIMIT_HELD_INVALIDATIONS_BYTES / 2] = {0};
    struct world *w = world_start();
    struct user u;
    track(w, &u, &w->near, TRACKING_BCAST);
    uint64_t reads[2];
    for (size_t i = 0; i < 2; i++) {
        reads[i] = tracker_begin_read(u.tracker);
        set_by(w, bytes_of(key, sizeof key), 1);
        rest(w);
    }
    for (size_t i = 0; i < 2; i++) {
        tracker_end_read(u.tracker, reads[i], 0);
        check_got(&u, EVERYTHING);
    }
    leave(&u);
    world_stop(w);
}

TEST(a_node_has_a_limit_of_prefixes)
{
    struct world *w = world_start();
    struct user users[LIMIT_PREFIXES / LIMIT_CLIENT_PREFIXES + 1];
    const size_t count = sizeof users / sizeof users[0];
    for (size_t i = 0; i < count; i++) {
        track(w, &users[i], &w->near, 0);
        CHECK_EQ(tracker_has_room(users[i].tracker, LIMIT_CLIENT_PREFIXES), i + 1 < count);
        for (uint32_t k = 0; k < LIMIT_CLIENT_PREFIXES && i + 1 < count; k++) {
            tracker_add_prefix(users[i].tracker, bytes_of(&k, sizeof k));
        }
        CHECK(!tracker_has_room(users[i].tracker, 1));
    }
    for (size_t i = 0; i < count; i++) {
        leave(&users[i]);
    }
    CHECK_EQ(tracking_counts(w->near.notify).prefixes, 0u);
    world_stop(w);
}
