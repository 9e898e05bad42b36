/* The test plays the tree's replica and one connection. */
#include <stdio.h>

#include "base/mem.h"
#include "base/prng.h"
#include "base/protocol/jute.h"
#include "fake_env.h"
#include "harness.h"
#include "messaging/notify/znodes.h"
#include "ports/watches/watches.h"

struct world {
    struct fake_env env;
    struct slot_table slots;
    struct notify *feed;
    struct changes *changes;
    struct watches *all;
    struct watcher watcher;
    struct buf got; /* "3/a " for an event, "(0) " for a reply and its error */
    struct buf body;
    unsigned wakes;
    uint64_t version;
};

static struct notify_replica on_look(void *owner, uint32_t group)
{
    (void)owner;
    (void)group;
    return (struct notify_replica){.is_here = true, .has_leader = true};
}

static void on_watch(void *owner, uint32_t group, struct changes *out)
{
    (void)group;
    ((struct world *)owner)->changes = out;
}

static void on_session(void *owner, uint64_t session, uint64_t version)
{
    CHECK_EQ(session, 77);
    ((struct world *)owner)->version = version;
}

static void on_send(struct watcher *watcher, struct bytes packet)
{
    struct decoder d = decoder_of(packet);
    CHECK((size_t)jute_i32(&d) == packet.size - 4);
    CHECK(jute_i32(&d) == -1 && jute_i64(&d) == -1 && jute_i32(&d) == 0);
    int32_t type = jute_i32(&d);
    CHECK(jute_i32(&d) == 3);
    struct bytes path = jute_bytes(&d);
    struct world *w = container_of(watcher, struct world, watcher);
    buf_printf(&w->got, "%d%.*s ", type, (int)path.size, (const char *)path.data);
}

static bool may_read(struct watcher *watcher, struct bytes acl)
{
    (void)watcher;
    return bytes_equal_text(acl, "mine");
}

static void on_wake(struct watcher *watcher)
{
    container_of(watcher, struct world, watcher)->wakes++;
}

static struct world *create(void)
{
    static const struct watcher_events events = {on_send, may_read, on_wake};
    struct world *w = mem_alloc_zero(sizeof *w);
    fake_env_init(&w->env);
    buf_init(&w->got, SIZE_MAX / 2);
    buf_init(&w->body, SIZE_MAX / 2);
    w->slots.group_count = w->slots.group_max = 1;
    w->feed = notify_create(&(struct notify_options){
        .env = &w->env.base,
        .is_for_znodes = true,
        .slots = &w->slots,
        .look = on_look,
        .watch = on_watch,
        .owner = w,
    });
    w->all = watches_create(
        &(struct watches_options){w->feed, 1, .session_changed = on_session, .owner = w});
    watcher_init(&w->watcher, w->all, &events);
    return w;
}

static struct world *start(void)
{
    struct world *w = create();
    notify_flush(w->feed);
    return w;
}

static void stop(struct world *w, const char *expected)
{
    CHECK_BYTES(buf_bytes(&w->got), bytes_of_text(expected));
    watcher_deinit(&w->watcher);
    struct watches_counts counts = watches_count(w->all);
    CHECK_EQ(counts.watches + counts.watchers + counts.paths, 0);
    notify_flush(w->feed);
    CHECK(w->changes == NULL);
    watches_destroy(w->all);
    notify_stop(w->feed);
    notify_destroy(w->feed);
    fake_env_deinit(&w->env);
    buf_deinit(&w->got);
    buf_deinit(&w->body);
    mem_free(w);
}

static void apply(struct world *w, struct znode_change c)
{
    changes_add_znode(w->changes, 1, &c);
    changes_add_znode(w->changes, 1, &(struct znode_change){.zxid = c.zxid});
    notify_flush(w->feed);
}

static void change(struct world *w, uint64_t zxid, enum znode_change_type type, const char *path)
{
    apply(w, (struct znode_change){.type = type, .zxid = zxid, .path = bytes_of_text(path)});
}

/* A number of -1 also reads as a watch flag that is set. */
static bool ask(struct world *w, int32_t opcode, const char *path, int32_t number)
{
    buf_clear(&w->body, KIB);
    jute_put_bytes(&w->body, bytes_of_text(path));
    jute_put_i32(&w->body, number);
    return watcher_request(&w->watcher, opcode, buf_bytes(&w->body));
}

static bool answer(struct world *w, uint64_t zxid, int32_t error)
{
    struct watcher_reply reply = {.zxid = zxid, .error = error};
    if (!watcher_reply(&w->watcher, &reply)) {
        return false;
    }
    buf_printf(&w->got, "(%d) ", reply.error);
    watcher_flush(&w->watcher);
    return true;
}

TEST(a_watch_waits_for_the_feed_and_other_reads_do_not)
{
    struct world *w = create();
    CHECK(ask(w, ZK_GET_DATA, "/a", 0) && answer(w, 5, 0));
    CHECK(!ask(w, ZK_GET_DATA, "/a", -1));
    notify_flush(w->feed);
    CHECK(w->wakes == 1 && ask(w, ZK_GET_DATA, "/a", -1));
    stop(w, "(0) ");
}

TEST(a_reply_waits_for_the_events_that_it_shows)
{
    struct world *w = start();
    CHECK(ask(w, ZK_GET_DATA, "/a", -1) && answer(w, 5, 0));
    CHECK(ask(w, ZK_SYNC, "/", 0) && answer(w, 5, 0));
    CHECK(ask(w, ZK_SYNC, "/", 0) && !answer(w, 6, 0));
    change(w, 6, ZNODE_CHANGE_DATA, "/b");
    CHECK(w->wakes == 1 && answer(w, 6, 0));
    CHECK(ask(w, ZK_SYNC, "/", 0) && !answer(w, 7, 0));
    change(w, 7, ZNODE_CHANGE_DATA, "/a");
    CHECK(answer(w, 7, 0));
    stop(w, "(0) (0) (0) 3/a (0) ");
}

TEST(only_exists_watches_a_missing_node)
{
    struct world *w = start();
    CHECK(ask(w, ZK_GET_DATA, "/a", -1) && answer(w, 1, ZK_NO_NODE));
    CHECK(ask(w, ZK_EXISTS, "/b", -1) && answer(w, 1, ZK_NO_NODE));
    change(w, 2, ZNODE_CHANGE_CREATED, "/a");
    change(w, 3, ZNODE_CHANGE_CREATED, "/b");
    change(w, 4, ZNODE_CHANGE_DATA, "/b");
    stop(w, "(-101) (-101) 1/b ");
}

TEST(all_kinds_share_a_path_and_an_event)
{
    struct world *w = start();
    CHECK(ask(w, ZK_ADD_WATCH, "/", 1) && answer(w, 1, 0));
    CHECK(ask(w, ZK_ADD_WATCH, "/a", 0) && answer(w, 1, 0));
    CHECK(ask(w, ZK_GET_CHILDREN, "/a", -1) && answer(w, 1, 0));
    CHECK(ask(w, ZK_REMOVE_WATCHES, "/a", 1) && answer(w, 1, 0));
    change(w, 2, ZNODE_CHANGE_CREATED, "/a/b/c");
    change(w, 3, ZNODE_CHANGE_CHILDREN, "/a/b");
    change(w, 4, ZNODE_CHANGE_CHILDREN, "/a");
    change(w, 5, ZNODE_CHANGE_DELETED, "/a");
    CHECK(ask(w, ZK_CHECK_WATCHES, "/a", 5) && answer(w, 5, 0));
    CHECK(ask(w, ZK_CHECK_WATCHES, "/a", 6) && answer(w, 5, 0));
    stop(w, "(0) (0) (0) (0) 1/a/b/c 4/a 2/a (-121) (-5) ");
}

TEST(an_event_needs_the_permission_to_read)
{
    struct world *w = start();
    CHECK(ask(w, ZK_ADD_WATCH, "/", 1) && answer(w, 1, 0));
    apply(
        w,
        (struct znode_change){ZNODE_CHANGE_DATA, 2, bytes_of("/a", 2), bytes_of("hers", 4), 0, 0});
    apply(
        w,
        (struct znode_change){ZNODE_CHANGE_DATA, 3, bytes_of("/b", 2), bytes_of("mine", 4), 0, 0});
    stop(w, "(0) 3/b ");
}

TEST(the_owner_hears_of_sessions)
{
    struct world *w = start();
    apply(w, (struct znode_change){.type = ZNODE_CHANGE_SESSION, .session = 77, .version = 3});
    CHECK_EQ(w->version, 3);
    stop(w, "");
}

TEST(a_gap_loses_a_watcher_once_it_has_asked_for_a_watch)
{
    struct world *w = start();
    changes_lose(w->changes);
    notify_flush(w->feed);
    CHECK(!w->watcher.is_lost && ask(w, ZK_EXISTS, "/a", -1));
    changes_lose(w->changes);
    notify_flush(w->feed);
    CHECK(w->watcher.is_lost && w->wakes == 1 && !answer(w, 1, 0));
    stop(w, "");
}

TEST(the_gap_of_a_subtree_loses_only_those_who_watch_below_its_top)
{
    static const struct {
        const char *path;
        int32_t is_recursive;
        bool is_lost;
    } cases[] = {
        {"/", 1, true},
        {"/a/b", 1, true},
        {"/a/b/c", 0, true},
        {"/a", 0, false},
        {"/a/b", 0, false},
        {"/a/bb", 1, false},
        {"/b", 1, false},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct world *w = start();
        CHECK(ask(w, ZK_ADD_WATCH, cases[i].path, cases[i].is_recursive) && answer(w, 1, 0));
        change(w, 2, ZNODE_CHANGE_GAP, "/a/b");
        CHECK_EQ(w->watcher.is_lost, cases[i].is_lost);
        stop(w, "(0) ");
    }
}

TEST(held_events_have_a_limit)
{
    static char path[4000] = "/";
    struct world *w = start();
    memset(path + 1, 'x', sizeof path - 2);
    CHECK(ask(w, ZK_ADD_WATCH, "/", 1));
    for (uint64_t zxid = 1; !w->watcher.is_lost; zxid++) {
        change(w, zxid, ZNODE_CHANGE_DATA, path);
        CHECK(w->watcher.memory < LIMIT_HELD_EVENTS_BYTES + KIB);
    }
    CHECK(w->watcher.memory > LIMIT_HELD_EVENTS_BYTES - 2 * sizeof path);
    stop(w, "");
}

static bool restore(struct world *w, uint32_t first, uint32_t count)
{
    buf_clear(&w->body, 0);
    jute_put_i64(&w->body, 1);
    jute_put_i32(&w->body, (int32_t)count);
    for (uint32_t i = first; i < first + count; i++) {
        char path[16];
        jute_put_bytes(&w->body, bytes_of(path, (size_t)sprintf(path, "/%u", i)));
    }
    jute_put_i64(&w->body, 0);
    return watcher_request(&w->watcher, ZK_SET_WATCHES, buf_bytes(&w->body)) && answer(w, 1, 0);
}

LONG_TEST(watched_paths_have_a_limit)
{
    struct world *w = start();
    CHECK(restore(w, 0, LIMIT_WATCHED_PATHS));
    CHECK(ask(w, ZK_GET_CHILDREN, "/0", -1) && answer(w, 1, 0));
    CHECK(ask(w, ZK_EXISTS, "/more", -1) && answer(w, 1, ZK_NO_NODE));
    CHECK(!restore(w, LIMIT_WATCHED_PATHS, 1) && w->watcher.is_lost);
    stop(w, "(0) (0) (-8) ");
}

/* ---- random schedules ------------------------------------------------------------------------ */

#define STEPS 60u

/* This is a request, or for the opcode 0 a change whose type is the number. */
struct step {
    int32_t opcode;
    int32_t number;
    const char *path;
    uint64_t zxid;
};

/* Draws a history, and lets the world meet it without any delay, as on a single server. */
static void run_in_order(struct world *w, struct prng *random, struct step *steps)
{
    static const char *const paths[] = {"/", "/a", "/a/b"};
    static const int32_t kinds[][2] = {
        {0, 1},
        {0, 2},
        {0, 3},
        {0, 4},
        {ZK_GET_DATA, -1},
        {ZK_GET_CHILDREN, -1},
        {ZK_ADD_WATCH, 0},
        {ZK_ADD_WATCH, 1},
        {ZK_CHECK_WATCHES, 1},
        {ZK_REMOVE_WATCHES, 2},
        {ZK_REMOVE_WATCHES, 3},
        {ZK_SYNC, 0},
    };
    uint64_t zxid = 1;
    for (struct step *s = steps; s < steps + STEPS; s++) {
        const int32_t *kind = kinds[prng_below(random, sizeof kinds / sizeof kinds[0])];
        zxid += kind[0] == 0 ? 1 : 0;
        *s = (struct step){kind[0], kind[1], paths[prng_below(random, 3)], zxid};
        if (s->opcode == 0) {
            change(w, zxid, (enum znode_change_type)s->number, s->path);
        } else {
            CHECK(ask(w, s->opcode, s->path, s->number) && answer(w, zxid, 0));
        }
    }
}

/* Requests, replies and the feed each advance alone, but nothing overtakes an unsent request. */
static void run_with_delays(struct world *w, struct prng *random, const struct step *steps)
{
    const struct step *sent = steps;
    const struct step *fed = steps;
    const struct step *answered = steps;
    while (fed < steps + STEPS || answered < steps + STEPS) {
        uint64_t choice = prng_below(random, 3);
        if (choice == 0 && sent < steps + STEPS) {
            CHECK(sent->opcode == 0 || ask(w, sent->opcode, sent->path, sent->number));
            sent++;
        } else if (choice == 1 && fed < sent) {
            if (fed->opcode == 0) {
                change(w, fed->zxid, (enum znode_change_type)fed->number, fed->path);
            }
            fed++;
        } else if (answered < sent && (answered->opcode == 0 || answer(w, answered->zxid, 0))) {
            answered++;
        }
    }
}

TEST(delays_change_nothing_that_a_client_sees)
{
    for (uint64_t seed = 1; seed <= 500; seed++) {
        struct prng random;
        struct step steps[STEPS];
        struct world *prompt = start();
        struct world *delayed = start();
        prng_init(&random, seed);
        run_in_order(prompt, &random, steps);
        run_with_delays(delayed, &random, steps);
        buf_append(&prompt->got, "", 1);
        stop(delayed, (const char *)prompt->got.data);
        buf_clear(&prompt->got, 0);
        stop(prompt, "");
    }
}

TEST(checks_of_long_acls_are_spread_over_turns)
{
    static const uint8_t acl[LIMIT_ZNODE_ACL_BYTES];
    struct world *w = start();
    CHECK(ask(w, ZK_ADD_WATCH, "/a", 0) && answer(w, 1, 0));
    struct znode_change c = {ZNODE_CHANGE_DATA, .zxid = 2, .path = bytes_of_text("/a")};
    c.acl = bytes_of(acl, sizeof acl);
    for (unsigned i = 0; i < 20; i++) {
        changes_add_znode(w->changes, 1, &c);
    }
    change(w, 2, ZNODE_CHANGE_DELETED, "/a");
    CHECK_BYTES(buf_bytes(&w->got), bytes_of_text("(0) "));
    notify_flush(w->feed);
    stop(w, "(0) 2/a ");
}
