/* Tests each limit of the table with one beyond it, and that the work for a claim stays small. */
#include <time.h>

#include "lock_world.h"

static const uint8_t zeros[LIMIT_LOCK_DATA_BYTES];

static struct bytes take_numbered(struct lock_world *w, uint32_t name, struct lock_request r)
{
    lock_name_append(&w->items, bytes_of(&name, sizeof name));
    return run(w, r);
}

/* Adds claims of so many owners to the lock "a". */
static void crowd(struct lock_world *w, uint32_t count, unsigned flags)
{
    struct lock_request r = wish("", flags);
    for (uint32_t i = 0; i < count; i++) {
        r.owner = bytes_of(&i, sizeof i);
        CHECK(take_as(w, "a", r).number != 0);
    }
}

TEST(claims_of_a_lock)
{
    struct lock_world w;
    world_start(&w);
    uint64_t token = take(&w, "a", "me", 0).token;
    crowd(&w, LIMIT_LOCK_CLAIMS - 1, LOCK_MAY_WAIT);
    CHECK(has_text(run_named(&w, "a", wish("you", LOCK_MAY_WAIT)), "-ERR a lock has at most"));
    CHECK_EQ(take(&w, "a", "me", 0).token, token);
    CHECK_EQ(release(&w, "a", "me", token), 1);
    CHECK(take(&w, "a", "you", LOCK_MAY_WAIT).number != 0);
    world_free(&w);
}

TEST(claims_of_a_session)
{
    struct lock_world w;
    world_start(&w);
    (void)of_session(&w, LOCK_OPEN, 0);
    for (uint32_t i = 1; i < LIMIT_SESSION_CLAIMS; i++) {
        (void)take_numbered(&w, i, wish(SESSION, 0));
    }
    CHECK(has_text(run_named(&w, "ab", wish(SESSION, 0)), "-ERR a session holds or awaits"));
    CHECK(take(&w, "b", SESSION, 0).token != 0);
    CHECK(take(&w, "b", SESSION, 0).token != 0);
    CHECK(has_text(run_named(&w, "a", wish(SESSION, 0)), "-ERR a session holds or awaits"));
    (void)of_session(&w, LOCK_CLOSE, 0);
    CHECK_EQ(w.rows.count, 0);
    world_free(&w);
}

/* So many real leases would take seconds, so the table is told that it has them. */
TEST(leases_of_a_group)
{
    struct lock_world w;
    world_start(&w);
    w.table->leases.count += LIMIT_GROUP_LEASES - 1;
    bool takes_two = !has_text(run_named(&w, "ab", wish("me", 0)), "-ERR a group has at most");
    bool takes_one = take(&w, "a", "me", 0).token != 0;
    bool takes_it_again = take(&w, "a", "me", 0).token != 0;
    bool opens = !has_text(of_session(&w, LOCK_OPEN, 0), "-ERR a group has at most");
    bool admits = !has_text(run_named(&w, "b", wish(SESSION, 0)), "-ERR a group has at most");
    w.table->leases.count -= LIMIT_GROUP_LEASES - 1;
    CHECK(takes_one && takes_it_again && !takes_two && !opens && !admits);
    world_stop(&w);
}

TEST(bytes_of_a_group)
{
    struct lock_world w;
    struct lock_request r = wish("", LOCK_HAS_DATA);
    r.data = bytes_of(zeros, sizeof zeros - sizeof(uint32_t));
    world_start(&w);
    for (uint32_t i = 0; i < LIMIT_GROUP_LOCK_BYTES / sizeof zeros; i++) {
        CHECK(stub_at(take_numbered(&w, i, r), 0).token != 0);
    }
    CHECK(has_text(run_named(&w, "a", wish("", 0)), "-ERR a group has at most"));
    CHECK(has_text(of_session(&w, LOCK_OPEN, 0), "-ERR a group has at most"));
    r.data.size++;
    CHECK(has_text(take_numbered(&w, 0, r), "-ERR a group has at most"));
    r.data.size -= 2;
    CHECK(stub_at(take_numbered(&w, 0, r), 0).token != 0);
    CHECK(take(&w, "a", "", 0).token != 0);
    pass(&w, TTL_MS);
    CHECK_EQ(w.table->bytes, 0);
    world_free(&w);
}

TEST(memory_of_an_entry)
{
    struct lock_world w;
    world_start(&w);
    uint64_t token = take(&w, "a", "me", 0).token;
    w.memory_max = 2 * lock_table_memory(w.table);
    CHECK(has_text(run_named(&w, "bc", wish("me", 0)), "-ERR there is no room"));
    CHECK(take(&w, "b", "me", 0).token != 0);
    CHECK(has_text(run_named(&w, "a", wish("you", LOCK_MAY_WAIT)), "-ERR there is no room"));
    CHECK(has_text(of_session(&w, LOCK_OPEN, 0), "-ERR there is no room"));
    w.memory_max = 1;
    CHECK_EQ(take(&w, "a", "me", 0).token, token);
    CHECK_EQ(release(&w, "a", "me", token), 1);
    CHECK_EQ(w.rows.count, 1);
    world_free(&w);
}

/* Returns the processor time in which so many claims queue, are granted in two ways, and end. */
static clock_t cost_of(uint32_t count)
{
    struct lock_world w;
    clock_t before = clock();
    world_start(&w);
    uint64_t token = take(&w, "a", "me", 0).token;
    crowd(&w, count, LOCK_MAY_WAIT | LOCK_IS_SHARED);
    CHECK_EQ(release(&w, "a", "me", token), 1);
    CHECK_EQ(value_of(run_named(&w, "a", (struct lock_request){.verb = LOCK_BREAK})).integer,
             count);
    crowd(&w, count, LOCK_MAY_WAIT);
    world_reload(&w);
    world_lead(&w);
    pass(&w, TTL_MS);
    CHECK_EQ(w.rows.count, 0);
    CHECK(w.row_writes <= 7 * (uint64_t)count);
    world_free(&w);
    return clock() - before;
}

/* A host that stops the virtual processor lengthens a single measurement. */
static clock_t least_cost_of(uint32_t count)
{
    clock_t first = cost_of(count);
    clock_t second = cost_of(count);
    return MIN(first, second);
}

/* Work that is linear for each claim would make it a hundred times. */
TEST(ten_times_the_claims_cost_about_ten_times_as_much)
{
    clock_t few = least_cost_of(LIMIT_LOCK_CLAIMS / 16);
    CHECK(least_cost_of(10 * (LIMIT_LOCK_CLAIMS / 16)) < 40 * few);
}
