/* Tests the group row against golden bytes and invalid input. */
#include "base/endian.h"
#include "harness.h"
#include "model/format/state_row.h"

#define INDEX 0x0102030405060708u
#define CONFIG_INDEX 0x0102030405060701u
#define ROW_BYTES 48u

#define DATABASE_BYTES 24u

static const struct state_row some_row = {
    .base =
        {
            .index = INDEX,
            .term = 9,
            .config = {.index = CONFIG_INDEX,
                       .count = 2,
                       .members = {{0x10001, .is_voter = true}, {2, .is_voter = false}}},
        },
    .time_ms = 0x1122334455667788,
    .operations = 0x0a0b,
    .databases[2] = {.epoch = 0x01020304},
    .databases[15] = {.keys = 0x0807060504030201, .expiring = 0x0706050403020100},
};

static const uint8_t golden[] = {
    2,    2,    0,    0,    0,    0,    0,    0,       /* version, databases, zeros */
    0x08, 0x07, 0x06, 0x05, 0x04, 0x03, 0x02, 0x01,    /* index */
    9,    0,    0,    0,    0,    0,    0,    0,       /* term */
    0x88, 0x77, 0x66, 0x55, 0x44, 0x33, 0x22, 0x11,    /* group time */
    0x0b, 0x0a, 0,    0,    0,    0,    0,    0,       /* operations */
    0x01, 0x07, 0x06, 0x05, 0x04, 0x03, 0x02, 0x01,    /* index of the configuration */
    2,    0,    0,    0,    0x04, 0x03, 0x02, 0x01,    /* database, epoch */
    0,    0,    0,    0,    0,    0,    0,    0,       /* keys */
    0,    0,    0,    0,    0,    0,    0,    0,       /* of them: expiring */
    15,   0,    0,    0,    0,    0,    0,    0,       /* the next one */
    0x01, 0x02, 0x03, 0x04, 0x05, 0x06, 0x07, 0x08,    /**/
    0x00, 0x01, 0x02, 0x03, 0x04, 0x05, 0x06, 0x07,    /**/
    1,    2,                                           /* configuration: version, members */
    0x01, 0x00, 0x01, 0,    0,    0,    0,    0,    1, /* id, votes */
    0x02, 0,    0,    0,    0,    0,    0,    0,    0,
};

static enum status decode(struct bytes value)
{
    struct state_row row = {.base.index = 77, .time_ms = 78, .operations = 79};
    enum status s = state_row_decode(value, &row);
    CHECK_EQ(s == STATUS_OK, row.base.index != 77); /* outputs are untouched by a refusal */
    CHECK_EQ(s == STATUS_OK, row.time_ms != 78);
    CHECK_EQ(s == STATUS_OK, row.operations != 79);
    return s;
}

TEST(golden_and_back)
{
    struct buf out;
    buf_init(&out, 256);
    state_row_encode(&out, &some_row);
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden));
    struct state_row row;
    CHECK_EQ(state_row_decode(buf_bytes(&out), &row), STATUS_OK);
    const struct engine_config *config = &row.base.config;
    CHECK_EQ(row.base.index, INDEX);
    CHECK_EQ(row.base.term, 9u);
    CHECK_EQ(row.time_ms, 0x1122334455667788u);
    CHECK_EQ(row.operations, 0x0a0bu);
    CHECK_EQ(config->index, CONFIG_INDEX);
    CHECK_EQ(config->count, 2u);
    CHECK_EQ(config->members[0].id, 0x10001u);
    CHECK(config->members[0].is_voter);
    CHECK_EQ(config->members[1].id, 2u);
    CHECK(!config->members[1].is_voter);
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        CHECK_EQ(row.databases[i].epoch, some_row.databases[i].epoch);
        CHECK_EQ(row.databases[i].keys, some_row.databases[i].keys);
        CHECK_EQ(row.databases[i].expiring, some_row.databases[i].expiring);
        CHECK_EQ(row.databases[i].bands[BAND_NONE].keys, some_row.databases[i].keys);
    }
    buf_deinit(&out);
}

/* From LEVEL_DELETIONS on: what another level adds needs no other version. */
static const uint8_t golden_deletions[] = {
    3,    2,    1,    0,    0,    0,    0,    0,       /* version, databases, level, zeros */
    0x08, 0x07, 0x06, 0x05, 0x04, 0x03, 0x02, 0x01,    /* index */
    9,    0,    0,    0,    0,    0,    0,    0,       /* term */
    0x88, 0x77, 0x66, 0x55, 0x44, 0x33, 0x22, 0x11,    /* group time */
    0x0b, 0x0a, 0,    0,    0,    0,    0,    0,       /* operations */
    0x01, 0x07, 0x06, 0x05, 0x04, 0x03, 0x02, 0x01,    /* index of the configuration */
    0x09, 0x0a, 0,    0,    0,    0,    0,    0,       /* floor of the deletions */
    0x11, 0x10, 0,    0,    0,    0,    0,    0,       /* rows: of the client session table */
    0x12, 0,    0,    0,    0,    0,    0,    0,       /* of transactions */
    0x13, 0,    0,    0,    0,    0,    0,    0,       /* of deletions */
    2,    0,    0,    0,    0x04, 0x03, 0x02, 0x01,    /* database, epoch */
    0,    0,    0,    0,    0,    0,    0,    0,       /* keys */
    0,    0,    0,    0,    0,    0,    0,    0,       /* of them: expiring */
    0x0a, 0x0a, 0,    0,    0,    0,    0,    0,       /* last flush */
    15,   0,    0,    0,    0,    0,    0,    0,       /* the next one */
    0x01, 0x02, 0x03, 0x04, 0x05, 0x06, 0x07, 0x08,    /**/
    0x00, 0x01, 0x02, 0x03, 0x04, 0x05, 0x06, 0x07,    /**/
    0,    0,    0,    0,    0,    0,    0,    0,       /**/
    1,    2,                                           /* configuration: version, members */
    0x01, 0x00, 0x01, 0,    0,    0,    0,    0,    1, /* id, votes */
    0x02, 0,    0,    0,    0,    0,    0,    0,    0,
};

TEST(with_deletions)
{
    struct buf out;
    buf_init(&out, 256);
    struct state_row row = some_row;
    row.level = LEVEL_DELETIONS;
    row.deletions_floor = 0x0a09;
    row.heads = (struct head_rows){.client_sessions = 0x1011, .txn = 0x12, .deletions = 0x13};
    row.databases[2].flushed_at = 0x0a0a;
    state_row_encode(&out, &row);
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden_deletions, sizeof golden_deletions));
    row = (struct state_row){0};
    CHECK_EQ(state_row_decode(buf_bytes(&out), &row), STATUS_OK);
    CHECK_EQ(row.level, LEVEL_DELETIONS);
    CHECK_EQ(row.deletions_floor, 0x0a09u);
    CHECK_EQ(row.heads.client_sessions, 0x1011u);
    CHECK_EQ(row.heads.txn, 0x12u);
    CHECK_EQ(row.heads.deletions, 0x13u);
    CHECK_EQ(row.databases[2].flushed_at, 0x0a0au);
    CHECK_EQ(row.databases[15].keys, some_row.databases[15].keys);
    CHECK_EQ(row.base.config.count, 2u);
    buf_deinit(&out);
}

/* From LEVEL_PAGES on, this follows the first 80 bytes. */
static const uint8_t golden_pages[] = {
    1, 0, 0, 0, 6, 0, 0, 0, /* inside an entry, its commands */
    4, 0, 0, 0, 0, 0, 0, 0, /* database, epoch */
    9, 0, 0, 0, 0, 0, 0, 0, /* keys */
    4, 0, 0, 0, 0, 0, 0, 0, /* of them: expiring */
    0, 0, 0, 0, 0, 0, 0, 0, /* last flush */
    7, 0, 0, 0, 0, 0, 0, 0, /* pages */
    8, 0, 0, 0, 0, 0, 0, 0, /* pages to remove */
    1, 0, 0, 0, 0, 0, 0, 0, /* first chore */
    2, 0, 0, 0, 0, 0, 0, 0, /* next chore */
    4, 3, 2, 1, 0, 9, 0, 0, /* sorted up to this hash and slot */
    2, 1, 0, 0, 0, 0, 0, 0, /* bands 1 and 8 */
    3, 0, 0, 0, 0, 0, 0, 0, /* keys */
    1, 0, 0, 0, 0, 0, 0, 0, /* of them: expiring */
    4, 0, 0, 0, 0, 0, 0, 0, /* the next band */
    2, 0, 0, 0, 0, 0, 0, 0, /**/
};

TEST(a_database_with_only_staged_pages_is_stored)
{
    struct state_row row = {.base = {.index = 3, .term = 2}, .level = LEVEL_PAGES};
    struct buf out;
    row.databases[4].garbage = 8;
    buf_init(&out, 256);
    state_row_encode(&out, &row);
    row = (struct state_row){0};
    CHECK_EQ(state_row_decode(buf_bytes(&out), &row), STATUS_OK);
    CHECK_EQ(row.databases[4].garbage, 8u);
    buf_deinit(&out);
}

TEST(with_pages_and_bands)
{
    static const struct database database = {
        .keys = 9,
        .expiring = 4,
        .pages = 7,
        .garbage = 8,
        .chore_first = 1,
        .chore_end = 2,
        .sorted_to = 0x090001020304,
        .bands =
            {[1] = {3, 1, 0, 0, {0}}, [8] = {4, 2, 0, 0, {0}}, [BAND_NONE] = {2, 1, 0, 0, {0}}},
    };
    /* Each pair is an offset in golden_pages and a byte that cannot stand there. */
    static const uint8_t wrong[][2] = {{77, 0x40}, {80, 3}, {88, 0}, {88, 5}, {88, 6}, {96, 3}};
    struct state_row row = {.base = {.index = 3, .term = 2}, .level = LEVEL_PAGES};
    struct buf out;
    row.is_inside = true;
    row.commands = 6;
    row.databases[4] = database;
    buf_init(&out, 256);
    state_row_encode(&out, &row);
    uint8_t *own = out.data + 80;
    CHECK_BYTES(bytes_of(own, out.size - 80), bytes_of(golden_pages, sizeof golden_pages));
    row = (struct state_row){0};
    CHECK_EQ(state_row_decode(buf_bytes(&out), &row), STATUS_OK);
    CHECK_EQ(row.databases[4].sorted_to, database.sorted_to);
    CHECK_EQ(row.databases[4].uncounted, database.keys);
    CHECK(memcmp(row.databases[4].bands, database.bands, sizeof database.bands) == 0);
    for (size_t size = 0; size < out.size; size++) {
        CHECK_EQ(decode(bytes_of(out.data, size)), STATUS_CORRUPT);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        own[wrong[i][0]] = wrong[i][1];
        CHECK_EQ(decode(buf_bytes(&out)), STATUS_CORRUPT);
        memcpy(own, golden_pages, sizeof golden_pages);
    }
    buf_deinit(&out);
}

/* LEVEL_SPLITS adds these behind the bands of a database. */
TEST(with_sizes)
{
    static const uint8_t sizes[48] = {2, [12] = 9, [16] = 5, [24] = 200, [32] = 1, [40] = 100};
    /* Each pair is an offset there and a byte that cannot stand there. */
    static const uint8_t wrong[][2] = {{0, 0}, {0, 8}, {13, 0x40}, {32, 3}};
    static const struct database database = {
        .keys = 7,
        .pages = 7,
        .uncounted = 2,
        .counted_to = UINT64_C(9) << 32,
        .bands = {[0] = {3, 0, 5, 200, {0}}, [8] = {4, 0, 1, 100, {0}}},
    };
    struct state_row row = {.base = {.index = 3, .term = 2}, .level = LEVEL_SPLITS};
    struct buf out;
    row.databases[0] = database;
    buf_init(&out, KIB);
    state_row_encode(&out, &row);
    uint8_t *own = out.data + out.size - sizeof sizes;
    CHECK_BYTES(bytes_of(own, sizeof sizes), bytes_of(sizes, sizeof sizes));
    CHECK_EQ(state_row_decode(buf_bytes(&out), &row), STATUS_OK);
    CHECK(row.databases[0].uncounted == 2 && row.databases[0].counted_to == database.counted_to);
    CHECK(memcmp(row.databases[0].bands, database.bands, sizeof database.bands) == 0);
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        own[wrong[i][0]] = wrong[i][1];
        CHECK_EQ(decode(buf_bytes(&out)), STATUS_CORRUPT);
        memcpy(own, sizes, sizeof sizes);
    }
    buf_deinit(&out);
}

TEST(with_tallies)
{
    static const uint8_t tallies[40] = {9, [8] = 4, [16] = 1, [24] = 200, [32] = 2};
    struct state_row row = {.base = {.index = 3, .term = 2}, .level = LEVEL_FIELD_COUNTS};
    struct database *d = &row.databases[0];
    struct buf out = buf_empty(KIB);
    *d = (struct database){.keys = 3, .expiring = 3, .untallied = 9};
    d->bands[2] = (struct band){.keys = 3, .expiring = 3, .tally = {1, 200, 2}};
    state_row_encode(&out, &row);
    uint8_t *own = out.data + out.size - sizeof tallies;
    CHECK_BYTES(bytes_of(own, sizeof tallies), bytes_of(tallies, sizeof tallies));
    CHECK_EQ(state_row_decode(buf_bytes(&out), &row), STATUS_OK);
    CHECK(d->untallied == 9 && d->bands[2].tally.seconds == 200 && d->bands[2].tally.hashes == 2);
    own[6] = 1; /* There are not so many places. */
    CHECK_EQ(decode(buf_bytes(&out)), STATUS_CORRUPT);

    row.level--;
    buf_clear(&out, SIZE_MAX);
    state_row_encode(&out, &row);
    CHECK_EQ(state_row_decode(buf_bytes(&out), &row), STATUS_OK);
    CHECK(d->untallied == DATABASE_PLACES && d->bands[2].tally.hashes == 0);
    buf_deinit(&out);
}

TEST(with_a_flush_that_found_nothing)
{
    /* The fields of pages and of sizes follow, which are all zero. */
    static const uint8_t database[104] = {0, 2, [32] = 9};
    struct state_row row = {.base = {.index = 3, .term = 2}, .level = LEVEL_SEARCH};
    struct buf out = buf_empty(KIB);
    row.databases[0].flushed_empty_at = 9;
    state_row_encode(&out, &row);
    uint8_t *own = out.data + out.size - sizeof database;
    CHECK_BYTES(bytes_of(own, sizeof database), bytes_of(database, sizeof database));
    CHECK_EQ(state_row_decode(buf_bytes(&out), &row), STATUS_OK);
    CHECK_EQ(row.databases[0].flushed_empty_at, 9);
    own[4] = 1;
    own[24] = 9; /* The flush that removed keys must be earlier. */
    CHECK_EQ(decode(buf_bytes(&out)), STATUS_CORRUPT);
    buf_deinit(&out);
}

/* LEVEL_LOCKS adds the number of lease rows, and the database of FENCEMIN may follow the others. */
TEST(with_leases)
{
    static const uint8_t golden_locks[176] = {
        3,
        1,
        7, /* version, databases, level */
        [8] = 3,
        [16] = 2, /* index, term */
        [88] = 0x02,
        0x01, /* lease rows */
        [96] = 16,
        [104] = 5, /* database, keys */
    };
    struct state_row row = {.base = {.index = 3, .term = 2}, .level = LEVEL_LOCKS};
    struct bytes value = bytes_of(golden_locks, sizeof golden_locks);
    struct buf out;
    row.heads.leases = 0x0102;
    row.databases[DATABASE_MARKS].keys = 5;
    buf_init(&out, 256);
    state_row_encode(&out, &row);
    CHECK_BYTES(buf_bytes(&out), value);
    row = (struct state_row){0};
    CHECK_EQ(state_row_decode(value, &row), STATUS_OK);
    CHECK_EQ(row.heads.leases, 0x0102u);
    CHECK_EQ(row.databases[DATABASE_MARKS].keys, 5u);
    for (size_t size = 0; size < value.size; size++) {
        CHECK_EQ(decode(bytes_of(value.data, size)), STATUS_CORRUPT);
    }
    buf_deinit(&out);
}

TEST(levels_that_cannot_be)
{
    for (size_t size = 0; size < sizeof golden_deletions; size++) {
        CHECK_EQ(decode(bytes_of(golden_deletions, size)), STATUS_CORRUPT);
    }
    uint8_t bytes[sizeof golden_deletions];
    struct bytes value = bytes_of(bytes, sizeof bytes);
    memcpy(bytes, golden_deletions, sizeof bytes);
    bytes[2] = LEVEL_NEWEST + 1;
    CHECK_EQ(decode(value), STATUS_UNSUPPORTED);
    bytes[2] = LEVEL_FIRST; /* that has another version */
    CHECK_EQ(decode(value), STATUS_CORRUPT);
    bytes[0] = 2;
    bytes[2] = LEVEL_DELETIONS;
    CHECK_EQ(decode(value), STATUS_CORRUPT);
}

TEST(without_a_configuration)
{
    struct buf out;
    buf_init(&out, 256);
    struct state_row row = {.base = {.index = 3, .term = 2}};
    state_row_encode(&out, &row);
    CHECK_EQ(out.size, ROW_BYTES);
    CHECK_EQ(decode(buf_bytes(&out)), STATUS_OK);
    buf_append(&out, "", 1);
    CHECK_EQ(decode(buf_bytes(&out)), STATUS_CORRUPT);
    buf_deinit(&out);
}

/* MOVE-3: a later version may hold more than this program would carry on. */
TEST(other_versions_are_refused)
{
    uint8_t bytes[sizeof golden];
    memcpy(bytes, golden, sizeof bytes);
    static const uint8_t others[] = {0, 1, 4};
    for (size_t i = 0; i < sizeof others; i++) {
        bytes[0] = others[i];
        CHECK_EQ(decode(bytes_of(bytes, sizeof bytes)), STATUS_UNSUPPORTED);
    }
    bytes[0] = 2;
    bytes[7] = 1;
    CHECK_EQ(decode(bytes_of(bytes, sizeof bytes)), STATUS_CORRUPT);
}

TEST(not_such_a_row)
{
    for (size_t size = 0; size < sizeof golden; size++) {
        CHECK_EQ(decode(bytes_of(golden, size)), STATUS_CORRUPT);
    }
    static const size_t zeroed[] = {8, 16};
    uint8_t bytes[sizeof golden];
    for (size_t i = 0; i < 2; i++) {
        memcpy(bytes, golden, sizeof bytes);
        put_u64_le(bytes + zeroed[i], 0); /* no index, no term */
        CHECK_EQ(decode(bytes_of(bytes, sizeof bytes)), STATUS_CORRUPT);
    }
    memcpy(bytes, golden, sizeof bytes);
    put_u64_le(bytes + 40, INDEX + 1); /* a configuration that is not part of the state */
    CHECK_EQ(decode(bytes_of(bytes, sizeof bytes)), STATUS_CORRUPT);
    put_u64_le(bytes + 40, INDEX);
    CHECK_EQ(decode(bytes_of(bytes, sizeof bytes)), STATUS_OK);
    bytes[ROW_BYTES + 2 * DATABASE_BYTES + 10] = 2; /* neither votes nor does not */
    CHECK_EQ(decode(bytes_of(bytes, sizeof bytes)), STATUS_CORRUPT);
}

/* Equal states have equal bytes, so each is there once, in order, and none for nothing. */
TEST(databases_that_cannot_be)
{
    static const struct {
        size_t at;
        uint8_t byte;
    } cases[] = {
        {1, 1},                                  /* one fewer than there are */
        {1, 3},                                  /* one more */
        {1, 255},                                /* more than fit */
        {ROW_BYTES, 15},                         /* the same twice */
        {ROW_BYTES + DATABASE_BYTES, 1},         /* not in order */
        {ROW_BYTES + DATABASE_BYTES, 17},        /* no such database */
        {ROW_BYTES + 1, 1},                      /* no zero */
        {ROW_BYTES + DATABASE_BYTES + 3, 1},     /* no zero */
        {ROW_BYTES + DATABASE_BYTES + 23, 0x09}, /* more with an expiry than there are */
    };
    uint8_t bytes[sizeof golden];
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        memcpy(bytes, golden, sizeof bytes);
        bytes[cases[i].at] = cases[i].byte;
        CHECK_EQ(decode(bytes_of(bytes, sizeof bytes)), STATUS_CORRUPT);
    }
    memcpy(bytes, golden, sizeof bytes);
    put_u32_le(bytes + ROW_BYTES + 4, 0); /* as at the beginning */
    CHECK_EQ(decode(bytes_of(bytes, sizeof bytes)), STATUS_CORRUPT);
}

TEST(a_load_has_these_bytes)
{
    static const char wanted[] = "\1\0\0\0\4\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\4\0\0\0\1\0\0\0x"
                                 "\5\0\0\0\0\0\0\0\1"
                                 "\6\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\10\0\0\0\0\0\0\0"
                                 "\11\0\0\0\0\0\0\0\12\0\0\0\0\0\0\0\0\0";
    struct loading_state state = {
        .order = {2, 3, 4, .number = 1, .phase = LOAD_LOADING, .id_size = 1, .id = "x"},
        .progress = {.position = 6, .bytes = 7, .last = 8, .open_hash = 9, .balance = 10},
        .locks_from_ms = 5,
        .has_writes = true,
    };
    struct buf out;
    buf_init(&out, KIB);
    for (unsigned round = 0; round < 2; round++) {
        buf_clear(&out, KIB);
        loading_state_append(&out, &state);
        CHECK_BYTES(buf_bytes(&out), bytes_of(wanted, sizeof wanted - 1));
        for (size_t size = 0; size <= out.size; size++) {
            struct decoder d = decoder_of(bytes_of(out.data, size));
            loading_state_decode(&d, &state);
            CHECK_EQ(decoder_is_done(&d), size == out.size);
        }
    }
    buf_deinit(&out);
}

TEST(with_the_lock_delay_of_a_recovery)
{
    static const uint8_t delay[] = {0, 0, 0, 0, 1, 2, 0, 0, 0, 0, 0, 0, 3, 4, 0, 0};
    struct state_row row = {
        .base = {.index = 3, .term = 2},
        .level = LEVEL_HOSTS,
        .range.end = SLOT_COUNT,
        .load = {.locks_from_ms = 0x0201, .order.lock_delay_ms = 0x0403},
    };
    struct buf out = buf_empty(KIB);
    state_row_encode(&out, &row);
    CHECK_BYTES(bytes_of(out.data + 105, sizeof delay), bytes_of(delay, sizeof delay));
    row = (struct state_row){0};
    CHECK_EQ(state_row_decode(buf_bytes(&out), &row), STATUS_OK);
    CHECK_EQ(row.load.locks_from_ms, 0x0201);
    CHECK_EQ(row.load.order.lock_delay_ms, 0x0403);
    buf_deinit(&out);
}
