/* A large removal leaves stale items in the hash of a sorted set, which no command may show. */
#include "base/prng.h"
#include "collection_world.h"
#include "model/keyspace/budget.h"
#include "model/keyspace/chores.h"
#include "model/keyspace/verify.h"
#include "model/keyspace/zset.h"

#define MEMBERS 16000u
#define MEMBER "%0*u"
#define ABSENT UINT32_MAX

static uint32_t scores[MEMBERS];
static unsigned present;

/* Long members share the key of their items, and short ones have no field. */
static int width_of(unsigned member)
{
    return member % 8 == 0 ? 6 : 400;
}

static struct object stored(void)
{
    struct object object = {0};
    CHECK_EQ(get_row(&world.p.view, bytes_of_text("z"), &object), STATUS_OK);
    return object;
}

static bool has_stale(void)
{
    struct object object = stored();
    return tree_annex_of(&object).size > 0;
}

static void put(unsigned member, uint32_t score)
{
    long is_new = scores[member] == ABSENT;
    CHECK_EQ(number_in(ask("ZADD z %u " MEMBER, score, width_of(member), member)), is_new);
    present += (unsigned)is_new;
    scores[member] = score;
}

static void fill(void)
{
    begin();
    world.p.execution.has_sizes = world.p.execution.has_stale = true;
    present = 0;
    memset(scores, UINT8_MAX, sizeof scores);
    for (unsigned i = 0; i < MEMBERS; i++) {
        put(i, i / 4);
    }
}

static void remove_scores(uint32_t low, uint32_t high)
{
    unsigned before = present;
    for (unsigned i = 0; i < MEMBERS; i++) {
        if (scores[i] >= low && scores[i] <= high) {
            scores[i] = ABSENT;
            present--;
        }
    }
    CHECK_EQ(number_in(ask("ZREMRANGEBYSCORE z %u %u", low, high)), before - present);
}

static void check_sound(void)
{
    struct verifier v;
    struct object object = stored();
    verifier_open(&v, NULL, &object);
    for (uint32_t i = 0; i < object.extent.count; i++) {
        struct page_name name = extent_page(&object.extent, i);
        struct blob *page = NULL;
        CHECK_EQ(world.ops.get_page(&world.p.view, &name, &page), STATUS_OK);
        verifier_page(&v, i, blob_bytes(page));
    }
    verifier_finish(&v, &world.p.view);
    CHECK_EQ(verifier_close(&v), STATUS_OK);
}

static void check_members(void)
{
    unsigned scanned = 0;
    unsigned long cursor = 0;
    do {
        const char *at = strchr(ask("ZSCAN z %lu COUNT 500", cursor), '$');
        for (unsigned i = 0; at != NULL; at = strchr(at + 1, '$'), i++) {
            unsigned long number = strtoul(strchr(at, '\n') + 1, NULL, 10);
            cursor = i == 0 ? number : cursor;
            scanned += i % 2;
            CHECK(i % 2 == 0 || scores[number] != ABSENT);
        }
    } while (cursor != 0);
    CHECK_EQ(scanned, present);
    CHECK_EQ(number_in(ask("ZCARD z")), present);
    CHECK_EQ(number_in(ask("ZCOUNT z -inf +inf")), present);
    for (unsigned i = 0; i < MEMBERS; i += 3) {
        const char *reply = ask("ZSCORE z " MEMBER, width_of(i), i);
        CHECK_EQ(starts(reply, "$-1") ? ABSENT : number_in(strchr(reply, '\n')), scores[i]);
    }
    check_sound();
}

static bool sweep_once(void)
{
    struct object object = stored();
    if (!zset_needs_chore(&object)) {
        return false;
    }
    CHECK_EQ(chores_sweep_round(&world.p.view, bytes_of_text("z"), &object), STATUS_OK);
    return true;
}

TEST(a_large_removal_changes_few_pages_and_a_sweep_ends_it)
{
    fill();
    budget_begin(&world.p.execution, 64 * KIB, 0);
    remove_scores(0, 999);
    CHECK(!budget_end(&world.p.execution) && has_stale());
    check_members();
    uint64_t bytes = stored().item_bytes;
    while (sweep_once()) {
    }
    CHECK(!has_stale() && stored().item_bytes < bytes / 8 * 7);
    check_members();
    end();
}

TEST(members_come_and_go_amid_removals_and_sweeps)
{
    struct prng prng;
    prng_init(&prng, 1);
    fill();
    for (unsigned round = 0; round < 6; round++) {
        uint32_t low = (uint32_t)prng_below(&prng, MEMBERS / 4 - 500);
        remove_scores(low, low + 499);
        for (unsigned i = 0; i < 3000; i++) {
            unsigned member = (unsigned)prng_below(&prng, MEMBERS);
            if (i % 4 == 0) {
                long was_there = scores[member] != ABSENT;
                CHECK_EQ(number_in(ask("ZREM z " MEMBER, width_of(member), member)), was_there);
                present -= (unsigned)was_there;
                scores[member] = ABSENT;
            } else {
                put(member, i % 2 == 0 ? member / 4 : (uint32_t)prng_below(&prng, MEMBERS / 4));
            }
        }
        (void)sweep_once();
        check_members();
    }
    CHECK(has_stale());
    end();
}

TEST(the_last_member_takes_the_stale_items_with_it)
{
    for (unsigned by_range = 0; by_range < 2; by_range++) {
        fill();
        remove_scores(0, 499);
        if (by_range) {
            remove_scores(0, MEMBERS);
        }
        for (unsigned i = 0; i < MEMBERS && present > 0; i++) {
            present -= (unsigned)number_in(ask("ZREM z " MEMBER, width_of(i), i));
        }
        CHECK_TEXT(ask("EXISTS z"), ":0\r\n");
        end();
    }
}

TEST(an_earlier_level_leaves_nothing_stale)
{
    fill();
    world.p.execution.has_stale = false;
    remove_scores(0, 499);
    CHECK(!has_stale());
    end();
}
