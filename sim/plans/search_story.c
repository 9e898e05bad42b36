/*
 * At the very end of a run, one client shows that a search has no forbidden key and no evicted one.
 * That needs users and a limit on database 0, which the checkers of other clients would not bear.
 */
#include <stdlib.h>
#include <string.h>

#include "base/level.h"
#include "sim/run_internal.h"

#define PURPOSE_STORY 0x736561726368ffu
#define KEYS 16u /* Those with an even number have an expiry, and so are evicted. */
#define PATIENCE_US (15 * SECOND_US)
#define PAUSE_US (20 * MS_US)
#define SEARCH "FT.SEARCH story @g:{a} NOCONTENT LIMIT 0 0"

struct story {
    struct run *run;
    struct asker asker;
    struct buf replies; /* to the last batch, as a string */
};

static void expect(struct story *s, bool is_true, const char *otherwise)
{
    if (!is_true && run_goes_on(s->run)) {
        buf_printf(s->run->report, "the last replies:\n%s\n", (const char *)s->replies.data);
        world_fail(&s->run->world, "%s", otherwise);
    }
}

static void on_replies(void *owner, enum fate fate, struct bytes replies)
{
    struct story *s = owner;
    buf_clear(&s->replies, SIZE_MAX);
    buf_append_bytes(&s->replies, replies);
    buf_append(&s->replies, "", 1);
    expect(s, fate == FATE_TOLD, "a healed cluster does not answer");
}

/* Sends the batch to any node, and returns its replies. */
static const char *ask(struct story *s)
{
    s->asker.node = run_pick_node(s->run);
    if (run_goes_on(s->run)) {
        asker_send(&s->asker, world_paced(&s->run->world, PATIENCE_US));
    }
    while (run_goes_on(s->run) && s->asker.is_busy) {
        run_for(s->run, MS_US);
    }
    s->asker.is_busy = false; /* A run that has failed leaves the last batch unanswered. */
    asker_hang_up(&s->asker);
    return run_goes_on(s->run) ? (const char *)s->replies.data : "";
}

static void prepare(struct story *s)
{
    asker_add(&s->asker, "FT.CREATE story PREFIX 1 story: SCHEMA g TAG");
    for (unsigned i = 0; i < KEYS; i++) {
        asker_add(&s->asker, "HSET story:%u g a", i);
        asker_add(&s->asker, i % 2 == 0 ? "EXPIRE story:%u 100000" : "PERSIST story:%u", i);
    }
    asker_add(&s->asker, "ACL SETUSER insider reset on nopass +@all %%R~story:*");
    asker_add(&s->asker, "ACL SETUSER outsider reset on nopass +@all ~story:1* %%W~*");
    expect(s, strstr(ask(s), "-") == NULL, "the story of searches cannot begin");
}

static void try_users(struct story *s)
{
    asker_add(&s->asker, "AUTH insider x");
    asker_add(&s->asker, SEARCH);
    expect(s, strstr(ask(s), ":16\r\n") != NULL, "a user lacks keys that it may read");
    asker_add(&s->asker, "AUTH outsider x");
    asker_add(&s->asker, SEARCH);
    expect(s, strstr(ask(s), "-NOPERM") != NULL, "a search counts forbidden keys");
}

/* Returns how many keys were there just before a search, which must not have found more. */
static unsigned count_and_search(struct story *s)
{
    unsigned counted = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        asker_add(&s->asker, "EXISTS story:%u", i);
    }
    asker_add(&s->asker, SEARCH);
    const char *rest = ask(s);
    for (; rest[0] == ':'; rest += strlen(":0\r\n")) {
        counted += rest[1] == '1' ? 1 : 0;
    }
    const char *total = strchr(rest, ':');
    unsigned long found = total != NULL ? strtoul(total + 1, NULL, 10) : 0;
    expect(s, found >= KEYS / 2, "a search lacks keys that were not evicted");
    expect(s, found <= counted, "a search finds an evicted key");
    return counted;
}

static void try_evictions(struct story *s)
{
    struct run *r = s->run;
    uint64_t until_us = r->world.now_us + world_paced(&r->world, PATIENCE_US);
    struct limit limit = {.bytes = 1, .policy = "volatile-random", .databases = 1};
    cache_add_setting(&r->cache, &s->asker, &limit);
    expect(s, ask(s)[0] == '+', "CONFIG SET fails");
    evictions_end_setting(&r->cache.evictions, FATE_TOLD);
    while (run_goes_on(r) && count_and_search(s) > KEYS / 2) {
        run_for(r, PAUSE_US);
        expect(s, r->world.now_us < until_us, "the searched keys are not evicted");
    }
}

void run_search_story(struct run *r)
{
    struct story s = {r, .replies = buf_empty(BUF_UNBOUNDED)};
    if (!sim_cluster_has_level(r->workload.network, LEVEL_SEARCH)) {
        return;
    }
    buf_append(&s.replies, "", 1);
    asker_init(&s.asker, &r->workload, PURPOSE_STORY, on_replies, &s);
    prepare(&s);
    try_users(&s);
    try_evictions(&s);
    reached("search: the story of users and evictions has ended");
    asker_deinit(&s.asker);
    buf_deinit(&s.replies);
}
