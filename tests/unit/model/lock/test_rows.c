/* Tests the rows of leases against golden bytes and invalid input. */
#include "lock_world.h"

#define HEADER_BYTES 68u

static const uint8_t golden_holder[] = {
    2,    3,    2,    0,    1,    0,    0,    0,    /* kind, flags, sizes of owner and name */
    0x28, 0x23, 0,    0,    0x02, 0x01, 0,    0,    /* TTL, delay */
    1,    0,    0,    0,                            /* permits */
    3,    0,    0,    0,    4,    0,    0,    0,    /* node, start number */
    0x18, 0x17, 0x16, 0x15, 0x14, 0x13, 0x12, 0x11, /* client */
    102,  0,    0,    0,    0,    0,    0,    0,    /* version */
    103,  0,    0,    0,    0,    0,    0,    0,    /* token */
    103,  0,    0,    0,    0,    0,    0,    0,    /* stamp */
    77,   0,    0,    0,    0,    0,    0,    0,    /* since */
    'a',  'm',  'e',  'x',  'y',                    /* name, owner, data */
};

/* The header is followed by one part, the id and the name. */
static const uint8_t golden_session[HEADER_BYTES + LOCK_STUB_BYTES] = {
    4,
    12,
    37,
    0,
    32,
    0,
    0,
    0,
    0x70,
    0x17,
    [36] = 101,
    [HEADER_BYTES] = 55,
    [HEADER_BYTES + 28] = 2,
};

static struct bytes row_of(const struct lock_world *w, uint64_t number)
{
    uint8_t key[sizeof number];
    struct omap_item item;
    put_u64_be(key, number);
    CHECK(omap_get(&w->rows, bytes_of(key, sizeof key), &item));
    return blob_bytes(item.value);
}

/* Loads the row into an empty table, with one byte changed. */
static enum status load(struct bytes row, size_t at, uint8_t byte)
{
    struct lock_world w;
    struct blob *copy = blob_copy(row);
    world_start(&w);
    if (at < row.size) {
        copy->data[at] = byte;
    }
    enum status status = lock_table_load(w.table, 7, blob_bytes(copy));
    CHECK_EQ(lock_table_rows(w.table), status == STATUS_OK ? 1 : 0);
    blob_unref(copy);
    world_free(&w);
    return status;
}

TEST(a_holder_its_waiter_and_its_delay)
{
    struct lock_world w;
    struct lock_request r = wish("me", LOCK_IS_SHARED | LOCK_HAS_DATA);
    world_start(&w);
    pass(&w, 77);
    r.delay_ms = 0x0102;
    r.client = 0x1112131415161718;
    r.data = TEXT("xy");
    CHECK_EQ(take_as(&w, "a", r).number, 101);
    CHECK_BYTES(row_of(&w, 101), bytes_of(golden_holder, sizeof golden_holder));
    CHECK_EQ(row_of(&w, take(&w, "a", "you", LOCK_MAY_WAIT).number).data[0], 1);
    (void)run_named(&w, "a", (struct lock_request){.verb = LOCK_BREAK});
    CHECK_EQ(row_of(&w, 101).data[0], 3);
    CHECK_EQ(get_u32_le(row_of(&w, 101).data + 8), r.delay_ms);
    world_stop(&w);
}

TEST(a_session)
{
    struct lock_world w;
    struct lock_request r = {LOCK_OPEN, .owner = TEXT(SESSION), .data = TEXT("job")};
    world_start(&w);
    (void)run(&w, r);
    r.verb = LOCK_JOIN;
    (void)run_stub(&w, (struct lock_stub){.number = 55, .group = 2}, r);
    struct bytes row = row_of(&w, 101);
    size_t size = sizeof golden_session;
    CHECK_BYTES(bytes_of(row.data, size), bytes_of(golden_session, size));
    CHECK_BYTES(bytes_of(row.data + size, row.size - size), TEXT(SESSION "job"));
    CHECK_EQ(load(row, SIZE_MAX, 0), STATUS_OK);
    CHECK_EQ(load(row, 8, 0x71), STATUS_CORRUPT);               /* The id has another TTL. */
    CHECK_EQ(load(row, size, 'S'), STATUS_CORRUPT);             /* It is no id. */
    CHECK_EQ(lock_table_load(w.table, 7, row), STATUS_CORRUPT); /* The id is in use. */
    struct lock_stub claim = take(&w, "a", SESSION, 0);
    CHECK_EQ(load(row_of(&w, claim.number), SIZE_MAX, 0), STATUS_CORRUPT); /* It has no session. */
    world_stop(&w);
}

TEST(rows_that_cannot_be)
{
    /* Each pair is an offset and a byte that cannot stand there. */
    static const uint8_t wrong[][2] =
        {{0, 0}, {0, 1}, {0, 4}, {2, 5}, {7, 0xff}, {11, 0xff}, {15, 0xff}, {16, 0}, {44, 0}};
    struct bytes row = bytes_of(golden_holder, sizeof golden_holder);
    for (size_t size = 0; size <= row.size; size++) {
        CHECK_EQ(load(bytes_of(row.data, size), SIZE_MAX, 0),
                 size < HEADER_BYTES + 3 ? STATUS_CORRUPT : STATUS_OK);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        CHECK_EQ(load(row, wrong[i][0], wrong[i][1]), STATUS_CORRUPT);
    }
    CHECK_EQ(load(row, 0, 6), STATUS_UNSUPPORTED);
    CHECK_EQ(load(row, 1, 32), STATUS_UNSUPPORTED);
}

/* The stamp becomes the version that FENCE compares, and a grant sets it to the token. */
TEST(a_stamp_is_never_below_its_token)
{
    struct bytes row = bytes_of(golden_holder, sizeof golden_holder);
    CHECK_EQ(load(row, 52, 0), STATUS_CORRUPT);
    CHECK_EQ(load(row, 52, 102), STATUS_CORRUPT);
    CHECK_EQ(load(row, 52, 104), STATUS_OK);
}

static enum status load_with_texts(size_t name_bytes, size_t owner_bytes, size_t data_bytes)
{
    struct blob *row = blob_create(HEADER_BYTES + name_bytes + owner_bytes + data_bytes);
    memset(row->data, 'x', row->size);
    memcpy(row->data, golden_holder, HEADER_BYTES);
    put_u16_le(row->data + 2, (uint16_t)owner_bytes);
    put_u32_le(row->data + 4, (uint32_t)name_bytes);
    enum status status = load(blob_bytes(row), SIZE_MAX, 0);
    blob_unref(row);
    return status;
}

TEST(a_row_has_the_limits_of_a_request)
{
    CHECK_EQ(load_with_texts(LIMIT_LOCK_NAME_BYTES, LIMIT_LOCK_OWNER_BYTES, LIMIT_LOCK_DATA_BYTES),
             STATUS_OK);
    CHECK_EQ(load_with_texts(LIMIT_LOCK_NAME_BYTES + 1, 1, 1), STATUS_CORRUPT);
    CHECK_EQ(load_with_texts(1, LIMIT_LOCK_OWNER_BYTES + 1, 1), STATUS_CORRUPT);
    CHECK_EQ(load_with_texts(1, 1, LIMIT_LOCK_DATA_BYTES + 1), STATUS_CORRUPT);
}

TEST(rows_that_contradict_each_other)
{
    struct lock_world w;
    uint8_t bytes[sizeof golden_holder];
    struct bytes row = bytes_copy(bytes, bytes_of(golden_holder, sizeof bytes));
    world_start(&w);
    CHECK_EQ(lock_table_load(w.table, 7, row), STATUS_OK);
    CHECK_EQ(lock_table_load(w.table, 8, row), STATUS_CORRUPT); /* The owner has a claim. */
    bytes[HEADER_BYTES + 1] = 'h';
    CHECK_EQ(lock_table_load(w.table, 7, row), STATUS_CORRUPT); /* The number is in use. */
    bytes[16] = 2;
    CHECK_EQ(lock_table_load(w.table, 8, row), STATUS_CORRUPT); /* The permits differ. */
    bytes[16] = 1;
    CHECK_EQ(lock_table_load(w.table, 8, row), STATUS_OK);
    world_free(&w);
}
