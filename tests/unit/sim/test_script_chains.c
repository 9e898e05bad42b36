/* Tests the checker of chains on histories with one wrong value each, and on the same without. */
#include "harness.h"
#include "sim/checkers/script_chains.h"

#define WRITES 3u

static struct append_history h;
static struct chains chains;

/* Sends three writes to a chain, as links 0 to 2. The first two take effect in reverse order. */
static void start(void)
{
    static const uint32_t tags[WRITES] = {1, 0, 2};
    append_init(&h);
    uint32_t list = append_add_key(&h);
    for (unsigned i = 0; i < WRITES; i++) {
        (void)append_begin(&h, i, 0);
        (void)chains_add(&chains, CHAIN_NOTE, append_step(&h, APPEND_WRITE, list), true);
    }
    (void)append_begin(&h, WRITES, 0);
    CHECK(append_read(&h, append_step(&h, APPEND_READ, list), tags, WRITES));
}

static void tell(size_t link, const char *found, const char *left)
{
    chains_told(&chains, link, bytes_of_text(found), bytes_of_text(left));
}

static void see(enum chain_kind kind, int64_t length, const char *text)
{
    size_t step = append_step(&h, APPEND_READ, 0);
    append_told(&h, step, length);
    tell(chains_add(&chains, kind, step, false), text, text);
}

/* Returns the index of the wrong link, or -1. */
static int64_t finish(void)
{
    const struct chain_link *wrong = chains_check(&chains, &h);
    int64_t index = wrong != NULL ? wrong - chains.links : -1;
    chains_deinit(&chains);
    append_deinit(&h);
    return index;
}

TEST(values_follow_the_order_of_the_list)
{
    start();
    tell(1, "", "a");
    tell(0, "a", "b");
    tell(2, "b", "c");
    see(CHAIN_NOTE, 0, "");
    see(CHAIN_NOTE, 2, "b");
    see(CHAIN_BALANCE, 2, "");
    CHECK_EQ(finish(), -1);
}

TEST(a_lost_update_is_found)
{
    start();
    tell(1, "", "a");
    tell(0, "", "b");
    CHECK_EQ(finish(), 0);
}

TEST(a_stale_read_is_found)
{
    start();
    tell(1, "", "a");
    tell(0, "a", "b");
    see(CHAIN_NOTE, 2, "a");
    CHECK_EQ(finish(), WRITES);
}

TEST(an_unanswered_write_may_have_left_anything)
{
    start();
    tell(1, "", "a");
    tell(2, "z", "c");
    CHECK_EQ(finish(), -1);
}
