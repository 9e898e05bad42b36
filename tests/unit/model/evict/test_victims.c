#include "harness.h"
#include "model/evict/victims.h"

#define SAMPLE 1000u
#define KEYS 100000u

static struct victim sample[SAMPLE];

/* The sample has the ranks from `lowest` on, in a mixed order. */
static size_t choose(struct victims *v, int64_t lowest, uint32_t count, uint64_t population)
{
    for (uint32_t i = 0; i < count; i++) {
        sample[i] = (struct victim){lowest + i * 7919 % count, i};
    }
    size_t chosen = victims_choose(v, sample, count, population, VICTIMS_PERCENT);
    for (uint32_t i = 0; i < chosen; i++) {
        CHECK_EQ(sample[i].rank, lowest + i);
    }
    return chosen;
}

TEST(a_hot_sample_has_no_victims)
{
    struct victims v = {0};
    CHECK_EQ(choose(&v, 5000, SAMPLE, KEYS), 0u);
    size_t chosen = 0;
    for (unsigned i = 0; i < 70; i++) {
        chosen = choose(&v, 0, SAMPLE, KEYS);
    }
    CHECK(chosen > 200 && chosen < 300);
    CHECK_EQ(choose(&v, 5000, SAMPLE, KEYS), 0u);
    CHECK_EQ(choose(&v, -5000, SAMPLE, KEYS), SAMPLE);
}

TEST(an_old_pool_is_renewed)
{
    struct victims v = {0};
    for (unsigned i = 0; i < 70; i++) {
        (void)choose(&v, 0, SAMPLE, KEYS);
    }
    for (unsigned i = 0; choose(&v, 5000, SAMPLE, KEYS) == 0; i++) {
        CHECK(i < VICTIMS_POOL_KEYS / SAMPLE);
    }
}

TEST(a_sample_of_all_keys_has_a_victim)
{
    struct victims v = {0};
    for (uint32_t count = 600; count > 0; count--) {
        size_t chosen = choose(&v, -1000 * (int64_t)count, count, count);
        CHECK(chosen > 0 && chosen <= (count + 1) / 2);
    }
}

TEST(names_say_what_policies_do)
{
    static const char *const endings[] = {"noeviction", "-lru", "-lfu", "-random", "-ttl"};
    enum evict_policy parsed;
    for (enum evict_policy p = 0; p < EVICT_POLICY_COUNT; p++) {
        const char *name = evict_policy_name(p);
        CHECK(evict_policy_parse(bytes_of_text(name), &parsed) && parsed == p);
        CHECK(strstr(name, endings[evict_policy_order(p)]) != NULL);
        CHECK_EQ(evict_policy_is_volatile(p), name[0] == 'v');
    }
    CHECK(!evict_policy_parse(bytes_of_text("lru"), &parsed));
}
