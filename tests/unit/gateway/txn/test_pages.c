/* Tests runs at the gateway on pages. The keys b and f lie in one group, and c in another. */
#include "gateway/txn/internal.h"
#include "whole_session.h"

struct fixture {
    struct world world;
    struct session session;
};

/* No time passes, so no chore runs and no paused run goes on. */
static void deliver_all(struct world *w)
{
    for (struct message *m = first_away(w); m != NULL; m = first_away(w)) {
        deliver(m);
    }
}

static void tick(struct world *w)
{
    world_pass(w, 10);
    for (uint32_t i = 1; i <= GROUPS; i++) {
        group_apply(&w->groups[i]);
    }
    pump(w);
    deliver_all(w);
    fake_env_forget(&w->env);
}

static const char *await(struct fixture *f)
{
    deliver_all(&f->world);
    for (unsigned i = 0; !session_is_idle(&f->session); i++) {
        CHECK(i < 100);
        tick(&f->world);
    }
    return session_answers(&f->session);
}

static const char *say(struct fixture *f, const char *step)
{
    session_say(&f->session, step);
    return await(f);
}

/* The list gets three pages, and ends with "last". */
static void fill(struct fixture *f, const char *key)
{
    char push[STEP_BYTES];
    (void)snprintf(push, sizeof push, "RPUSH %s %0240d", key, 0);
    for (unsigned i = 0; i < 36; i++) {
        (void)say(f, push);
    }
    (void)snprintf(push, sizeof push, "RPUSH %s last", key);
    CHECK_TEXT(say(f, push), "37");
}

static void start(struct fixture *f)
{
    world_start(&f->world, false);
    session_init(&f->session, &f->world, "s", 1);
    fill(f, "b");
}

static void finish(struct fixture *f, uint64_t pages)
{
    for (unsigned i = 0; i < 30; i++) {
        tick(&f->world);
    }
    for (uint32_t i = 1; i <= GROUPS; i++) {
        struct shard_page_counts counts = shard_page_counts(f->world.groups[i].shard);
        CHECK_EQ(counts.garbage + counts.chores, 0);
        pages -= counts.pages;
    }
    CHECK_EQ(pages, 0);
    world_stop(&f->world);
    session_deinit(&f->session);
}

TEST(pages_are_fetched_in_further_rounds)
{
    struct fixture f;
    start(&f);
    CHECK_TEXT(say(&f, "RENAME b c;LPOS c last;EXISTS b"), "OK 36 0");
    CHECK_TEXT(say(&f, "RPOPLPUSH c b;LLEN c;LLEN b"), "last 36 1");
    finish(&f, 3);
}

TEST(extents_from_the_same_index_of_two_groups_stay_apart)
{
    struct fixture f;
    start(&f);
    fill(&f, "c");
    CHECK_TEXT(say(&f, "LSET c -1 other"), "OK");
    CHECK_TEXT(say(&f, "RPOPLPUSH b c;RPOPLPUSH c b"), "last other");
    CHECK_TEXT(say(&f, "RPUSH b mine;RPUSH c yours;LMOVE b c RIGHT RIGHT"), "38 38 mine");
    CHECK_TEXT(say(&f, "LPOS c yours;LPOS c mine"), "37 38");
    finish(&f, 6);
}

TEST(a_write_waits_until_the_pages_have_moved)
{
    struct fixture f;
    start(&f);
    CHECK_TEXT(say(&f, "RENAME b f"), "OK");
    session_say(&f.session, "RPOPLPUSH f c");
    deliver_all(&f.world);
    CHECK(!session_is_idle(&f.session));
    CHECK_TEXT(await(&f), "last");
    CHECK_TEXT(say(&f, "RPUSH f new;LPOS f new"), "37 36");
    finish(&f, 3);
}

TEST(a_run_that_makes_progress_outlasts_the_timeout)
{
    struct fixture f;
    start(&f);
    for (unsigned i = 0; i < 70; i++) {
        (void)say(&f, "MULTI");
        for (unsigned k = 0; k < QUEUE_MAX; k++) {
            (void)say(&f, "RPUSH f x x x x x x x x x x x x x x");
        }
        (void)say(&f, "EXEC");
        fake_env_forget(&f.world.env);
    }
    (void)say(&f, "MULTI;RENAME f c");
    for (unsigned i = 1; i < QUEUE_MAX; i++) {
        (void)say(&f, "LPOS c y"); /* Together these take more than two steps. */
    }
    session_say(&f.session, "EXEC");
    deliver_all(&f.world);
    CHECK(!session_is_idle(&f.session));
    world_pass(&f.world, TIMEOUT_MS + TXN_GRACE_MS);
    CHECK(strstr(await(&f), "TRYAGAIN") == NULL);
    CHECK_TEXT(say(&f, "EXISTS f;DEL c"), "0 1");
    finish(&f, 3);
}
