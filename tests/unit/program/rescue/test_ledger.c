#include "harness.h"
#include "program/rescue/ledger.h"

/* It has neither copies nor gaps, so every participant counts as one that has not voted. */
static struct choice choice;
static struct ledger ledger;

static void prepare(uint64_t sequence, const char *key)
{
    struct txn_visitor *v = &ledger.visitor;
    if (v->prepare(v, &(struct txn_id){1, 1, sequence}, bytes_of("\2\0", 2), false)) {
        v->written(v, &(struct txn_lock){.database = 3, .key = bytes_of_text(key)});
    }
}

static void end(uint64_t sequence, bool is_commit)
{
    ledger.visitor.outcome(&ledger.visitor, &(struct txn_id){1, 1, sequence}, is_commit);
}

TEST(a_logged_commit_without_a_vote_is_torn)
{
    struct omap_item item;
    ledger_init(&ledger, &choice, LEDGER_BYTES_MAX);
    prepare(1, "aborted");
    prepare(2, "torn");
    prepare(2, "torn");
    end(1, false);
    const struct ledger_row *row = omap_seek_pointer(&ledger.rows, bytes_of("", 0));
    CHECK(ledger.rows.count == 1 && row->keys.count == 1);
    CHECK_EQ(verdict_of(&row->evidence).doubt, DOUBT_NONE);
    end(2, true);
    CHECK_EQ(verdict_of(&row->evidence).doubt, DOUBT_PART_LOST);
    CHECK(omap_last(&row->keys, &item));
    struct txn_lock lock = ledger_key_of(item.key);
    CHECK(lock.database == 3 && bytes_equal_text(lock.key, "torn"));
    ledger_deinit(&ledger);
}

TEST(a_full_ledger_says_so)
{
    ledger_init(&ledger, &choice, LEDGER_BYTES_MAX);
    prepare(1, "a");
    uint64_t bytes = ledger.bytes;
    ledger_deinit(&ledger);
    ledger_init(&ledger, &choice, bytes);
    prepare(1, "a");
    CHECK(!ledger.has_overflowed);
    prepare(1, "b");
    prepare(2, "a");
    CHECK(ledger.has_overflowed && ledger.bytes == bytes);
    ledger_deinit(&ledger);
}
