/* These tests follow the order in which the hasher serves passwords. */
#include "fake_env.h"
#include "harness.h"
#include "security/acl/hasher.h"

struct asked {
    struct hashing hashing;
    char name;
    struct asked *cancels; /* when it is done */
};

static struct fake_env env;
static struct hasher hasher;
static char order[16];

static void on_done(struct hashing *h)
{
    struct asked *a = container_of(h, struct asked, hashing);
    struct digest wanted = password_hash(&h->salt, &h->digest);
    CHECK(digest_equal(&h->hash, &wanted));
    order[strlen(order)] = a->name;
    if (a->cancels != NULL) {
        hasher_cancel(&a->cancels->hashing);
    }
}

static void start(void)
{
    fake_env_init(&env);
    hasher_init(&hasher, &env.base);
    memset(order, 0, sizeof order);
}

static void submit(struct asked *a, char name, uint32_t source, uint8_t password)
{
    *a = (struct asked){
        .hashing = {.salt.cost = 1, .digest = {{password}}, .source = source, .done = on_done},
        .name = name,
    };
    hasher_submit(&hasher, &a->hashing);
}

static void finish(const char *wanted_order, unsigned wanted_runs)
{
    unsigned runs = 0;
    for (; env.job_count > 0; runs++) {
        CHECK(env.job_count == 1 && hasher.is_busy && fake_env_run(&env));
    }
    CHECK_TEXT(order, wanted_order);
    CHECK_EQ(runs, wanted_runs);
    CHECK(!hasher.is_busy);
    fake_env_deinit(&env);
}

TEST(sources_take_turns)
{
    static const uint32_t sources[] = {7, 7, 7, 7, 0, UINT32_MAX, 0};
    struct asked asked[7];
    start();
    for (uint8_t i = 0; i < 7; i++) {
        submit(&asked[i], (char)('a' + i), sources[i], i);
    }
    finish("afebgcd", 7);
}

TEST(equal_passwords_share_a_run_unless_their_salts_differ)
{
    struct asked asked[4];
    start();
    submit(&asked[0], 'a', 1, 5);
    submit(&asked[1], 'b', 2, 5);
    asked[1].hashing.salt.bytes[0] = 1;
    submit(&asked[2], 'c', 3, 5);
    submit(&asked[3], 'd', 1, 5);
    asked[0].cancels = &asked[2];
    finish("adb", 2);
}

TEST(a_cancelled_hashing_is_not_touched_again)
{
    struct asked asked[3];
    start();
    for (uint8_t i = 0; i < 3; i++) {
        submit(&asked[i], (char)('a' + i), 1, i);
    }
    hasher_cancel(&asked[0].hashing);
    hasher_cancel(&asked[1].hashing);
    memset(asked, 0xff, 2 * sizeof asked[0]);
    finish("c", 2);
}

TEST(a_stop_waits_only_for_the_running_one)
{
    struct asked asked[2];
    start();
    submit(&asked[0], 'a', 1, 0);
    submit(&asked[1], 'b', 1, 1);
    hasher_stop(&hasher);
    hasher_cancel(&asked[1].hashing);
    finish("", 1);
}
