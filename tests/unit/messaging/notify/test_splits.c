/* Tests that the feed of a child begins where its parent has left off (SPLIT-18). */
#define GROUP_MAX 2u
#include "notify_world.h"

static struct user near;
static struct user far;

static struct world *start(void)
{
    struct world *w = world_start();
    track(w, &near, &w->near, TRACKING_BCAST);
    track(w, &far, &w->far, TRACKING_BCAST);
    w->near.child = (struct notify_replica){.is_here = true, .has_leader = true};
    return w;
}

static void learn_of_split(struct world *w, struct member *m)
{
    m->slots.group_count = 2;
    m->slots.parents[2] = 1;
    notify_group_split(m->notify, 2);
    rest(w);
}

static void set_in_child(struct world *w)
{
    uint64_t index = w->near.child.applied += 10;
    changes_add(w->near.child_watch,
                &(struct key_change){EVENT_SET, 0, index, 1, bytes_of_text("k")});
    rest(w);
}

static void finish(struct world *w, const char *got_near, const char *got_far)
{
    check_got(&near, got_near);
    check_got(&far, got_far);
    CHECK(notify_is_ready(w->near.notify) && notify_is_ready(w->far.notify));
    leave(&near);
    leave(&far);
    world_stop(w);
}

TEST(the_listener_learns_of_it_first)
{
    struct world *w = start();
    learn_of_split(w, &w->far);
    learn_of_split(w, &w->near);
    set_in_child(w);
    finish(w, INVALIDATE("k"), INVALIDATE("k"));
}

TEST(the_source_learns_of_it_first)
{
    struct world *w = start();
    learn_of_split(w, &w->near);
    set_in_child(w);
    learn_of_split(w, &w->far);
    finish(w, INVALIDATE("k"), INVALIDATE("k"));
}

TEST(a_child_that_has_run_unwatched_is_a_gap)
{
    struct world *w = start();
    w->near.child.applied = 10;
    learn_of_split(w, &w->near);
    learn_of_split(w, &w->far);
    finish(w, EVERYTHING, EVERYTHING);
}

TEST(a_link_that_was_lost_in_between_is_a_gap)
{
    struct world *w = start();
    learn_of_split(w, &w->near);
    reconnect(w, LEVEL_NEWEST);
    set_in_child(w);
    buf_clear(&far.got, 0);
    learn_of_split(w, &w->far);
    CHECK(far.got.size > 0);
    buf_clear(&far.got, 0);
    set_in_child(w);
    finish(w, INVALIDATE("k") INVALIDATE("k"), INVALIDATE("k"));
}

TEST(a_standby_leaves_without_a_gap_or_a_repetition)
{
    struct world *w = world_start();
    w->near.replica.applied = 5;
    w->far.replica = w->near.replica;
    w->far.replica.may_leave = true;
    notify_group_changed(w->far.notify, 1);
    track(w, &near, &w->near, TRACKING_BCAST);
    track(w, &far, &w->far, TRACKING_BCAST);
    set(w, "a");
    uint64_t index = ++w->far.replica.applied;
    changes_add(w->far.watch, &(struct key_change){EVENT_SET, 0, index, 1, bytes_of_text("a")});
    rest(w);
    w->far.replica.is_here = false;
    notify_group_changed(w->far.notify, 1);
    set(w, "b");
    finish(w, INVALIDATE("a") INVALIDATE("b"), INVALIDATE("a") INVALIDATE("b"));
}
