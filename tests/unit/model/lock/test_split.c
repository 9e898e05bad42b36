/* Tests the division of a table. The slots of s and a are 3828 and 15495. */
#define SESSION "session:6000:000000000000000000000000" /* Its slot lies between those. */
#include "lock_world.h"

static struct lock_world parent;
static struct lock_world child;

static void split(unsigned border)
{
    world_start(&child);
    child.operations = parent.operations;
    buf_clear(&parent.notices, 0);
    lock_table_split(parent.table, &(struct lock_split){child.table, (uint16_t)border, 1, 2});
    CHECK(parent.notices.size == 0 && child.notices.size == 0);
    world_reload(&child);
    world_lead(&child);
}

static void stop(void)
{
    world_stop(&parent);
    world_stop(&child);
}

TEST(a_lock_moves_with_its_token_and_its_queue)
{
    world_start(&parent);
    struct lock_request r = wish("x", LOCK_HAS_DATA);
    r.data = TEXT("note");
    struct lock_stub holder = take_as(&parent, "as", r);
    struct lock_stub first = take(&parent, "a", "z", LOCK_MAY_WAIT);
    struct lock_stub second = take(&parent, "a", "y", LOCK_MAY_WAIT);
    uint64_t version = holders_of(&parent, "a").version;
    split(SLOT_COUNT / 2);
    CHECK(lock_table_rows(parent.table) == 1 && holders_of(&parent, "s").version > 0);
    CHECK_EQ(holders_of(&child, "a").version, version);
    CHECK(has_text(run_named(&child, "a", (struct lock_request){.verb = LOCK_INFO}), "note"));
    CHECK_EQ(release(&child, "a", "x", holder.token), 1);
    CHECK(look(&child, first, 0).token > holder.token);
    CHECK(look(&child, second, 0).number > 0 && look(&child, second, 0).token == 0);
    stop();
}

TEST(an_end_that_is_under_way_is_decided_anew)
{
    world_start(&parent);
    uint64_t number = take(&parent, "s", "x", 0).number;
    CHECK_EQ(pass_to_due(&parent, TTL_MS).number, number);
    split(SLOT_COUNT / 2);
    CHECK_EQ(pass_to_due(&parent, 0).number, number);
    stop();
}

/* Checks that the lease with this number lists the one in the other table, which lists none. */
static void check_lists(struct lock_world *w, uint64_t number, struct lock_world *other)
{
    struct lock_stub part = stub_at(of_session(w, LOCK_KEEPALIVE, number), 1);
    CHECK_EQ(part.group, other == &parent ? 1 : 2);
    CHECK(has_text(of_session(other, LOCK_KEEPALIVE, 0), "NOSESSION"));
    struct bytes reply = of_session(other, LOCK_CLOSE, part.number);
    CHECK(stub_at(reply, 0).number > 0 && stub_at(reply, 1).number == 0);
    CHECK_EQ(lock_table_rows(other->table), 0u);
}

static void split_root(const char *names, bool does_root_move)
{
    unsigned root = slot_of_key(TEXT(SESSION));
    CHECK(slot_of_key(TEXT("s")) < root && root < slot_of_key(TEXT("a")));
    world_start(&parent);
    (void)run(&parent, (struct lock_request){LOCK_OPEN, .owner = TEXT(SESSION), .data = TEXT("n")});
    (void)take(&parent, names, SESSION, LOCK_IS_ROOT);
    split(does_root_move ? root : root + 1);
    world_reload(&parent);
    world_lead(&parent);
}

TEST(a_root_follows_its_id_and_lists_the_other_half)
{
    split_root("as", false);
    check_lists(&parent, 0, &child);
    stop();
    split_root("as", true);
    check_lists(&child, 0, &parent);
    stop();
    split_root("a", true);
    CHECK_EQ(lock_table_rows(parent.table), 0u);
    stop();
    split_root("s", false);
    CHECK_EQ(lock_table_rows(child.table), 0u);
    stop();
}

TEST(a_part_stays_and_lists_its_clone)
{
    world_start(&parent);
    struct lock_request r = wish(SESSION, 0);
    r.number = (uint64_t)value_of(run_named(&parent, "a", r)).integer;
    (void)take_as(&parent, "a", r);
    split(1);
    check_lists(&parent, r.number, &child);
    stop();
}
