/* Tests that a snapshot's objects must have the bytes that its group row says (SNAP-7). */
#include "harness.h"
#include "shard/snapshot/rows.h"

/* Returns how many of two objects of 56 bytes are accepted. */
static unsigned accepted(uint64_t bytes, uint64_t uncounted)
{
    struct state_row state = {.databases[3] = {.keys = 2, .bytes = bytes, .uncounted = uncounted}};
    struct object object = {.type = OBJECT_TYPE_STRING,
                            .version = 1,
                            .created_version = 1,
                            .value = bytes_of_text("value")};
    struct blob *row = object_row(&object, NULL);
    struct snapshot_rows rows = {0};
    unsigned count = 0;
    snapshot_rows_expect(&rows, &state);
    for (uint8_t name = 0; name < 2; name++) {
        struct buf key;
        buf_init(&key, ROW_KEY_BYTES_MAX);
        row_key_append(&key, &(struct keyspace){.database = 3}, bytes_of(&name, 1));
        struct bytes rest =
            bytes_of(key.data + ROW_GENERATION_BYTES, key.size - ROW_GENERATION_BYTES);
        CHECK(snapshot_rows_count(&rows, rest));
        count += snapshot_rows_weigh(&rows, buf_bytes(&key), row) ? 1 : 0;
        buf_deinit(&key);
    }
    blob_unref(row);
    return count;
}

TEST(the_last_object_must_complete_the_bytes)
{
    CHECK_EQ(accepted(112, 0), 2);
    CHECK_EQ(accepted(111, 0), 1);
    CHECK_EQ(accepted(113, 0), 1);
}

TEST(an_unfinished_count_is_not_compared)
{
    CHECK_EQ(accepted(56, 1), 2);
}
