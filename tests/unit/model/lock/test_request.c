/* Tests requests, stubs and the ids of sessions against golden bytes and invalid input. */
#include "base/limits.h"
#include "harness.h"
#include "model/lock/request.h"

#define SESSION "session:6000:0123456789abcdef01234567"

static const uint8_t golden[] = {
    1,    1,    0x0b, 0,    0x04, 0x03, 0x02, 0x01, /* version, verb, flags, TTL */
    0x08, 0x07, 0x06, 0x05, 1,    0,    0,    0,    /* delay, count */
    0x18, 0x17, 0x16, 0x15, 0x14, 0x13, 0x12, 0x11, /* number */
    0x28, 0x27, 0x26, 0x25, 0x24, 0x23, 0x22, 0x21, /* client */
    2,    0,    0,    0,    3,    0,    0,    0,    /* sizes of owner and data */
    'm',  'e',  'x',  'y',  'z',                    /* owner, data */
    0,    0,    2,    0,    'a',  'b',              /* two names */
};

static const uint8_t golden_stub[LOCK_STUB_BYTES] = {
    0x08, 0x07, 0x06, 0x05, 0x04, 0x03, 0x02, 0x01, /* number */
    0x18, 0x17, 0x16, 0x15, 0x14, 0x13, 0x12, 0x11, /* version */
    0x28, 0x27, 0x26, 0x25, 0x24, 0x23, 0x22, 0x21, /* token */
    0x34, 0x33, 0x32, 0x31, 0x42, 0x41, 3,    0,    /* time left, group, flags */
};

static const uint8_t zeros[(LOCK_STUBS_MAX + 1) * LOCK_STUB_BYTES];

static bool is_good(struct lock_request r)
{
    struct buf out;
    buf_init(&out, SIZE_MAX / 2);
    lock_request_append(&out, &r);
    enum status status = lock_request_read(buf_bytes(&out), &r);
    buf_deinit(&out);
    CHECK(status == STATUS_OK || status == STATUS_MALFORMED);
    return status == STATUS_OK;
}

/* The names have `size` bytes, and differ in the first two. */
static bool are_names_good(enum lock_verb verb, unsigned count, size_t size)
{
    static uint8_t name[LIMIT_LOCK_NAME_BYTES + 1];
    struct buf items;
    buf_init(&items, SIZE_MAX / 2);
    for (unsigned i = 0; i < count; i++) {
        name[0] = (uint8_t)(i >> 8);
        name[1] = (uint8_t)i;
        lock_name_append(&items, bytes_of(name, size));
    }
    bool result =
        is_good((struct lock_request){verb, 0, 1, .count = 1, .items = buf_bytes(&items)});
    buf_deinit(&items);
    return result;
}

TEST(golden_and_back)
{
    struct buf items;
    struct buf out;
    buf_init(&items, KIB);
    buf_init(&out, KIB);
    lock_name_append(&items, bytes_of_text(""));
    lock_name_append(&items, bytes_of_text("ab"));
    struct lock_request r = {
        .verb = LOCK_ACQUIRE,
        .flags = LOCK_IS_SHARED | LOCK_MAY_WAIT | LOCK_HAS_DATA,
        .ttl_ms = 0x01020304,
        .delay_ms = 0x05060708,
        .count = 1,
        .number = 0x1112131415161718,
        .client = 0x2122232425262728,
        .owner = bytes_of_text("me"),
        .data = bytes_of_text("xyz"),
        .items = buf_bytes(&items),
    };
    for (unsigned round = 0; round < 2; round++) {
        buf_clear(&out, KIB);
        lock_request_append(&out, &r);
        CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden));
        r = (struct lock_request){0};
        CHECK_EQ(lock_request_read(bytes_of(golden, sizeof golden), &r), STATUS_OK);
    }
    buf_deinit(&items);
    buf_deinit(&out);
}

TEST(a_golden_stub_and_back)
{
    struct buf out;
    struct bytes rest = bytes_of(golden_stub, sizeof golden_stub);
    struct lock_stub stub;
    buf_init(&out, KIB);
    CHECK(lock_stub_take(&rest, &stub));
    CHECK_EQ(stub.number, 0x0102030405060708u);
    CHECK_EQ(stub.version, 0x1112131415161718u);
    CHECK_EQ(stub.token, 0x2122232425262728u);
    CHECK_EQ(stub.left_ms, 0x31323334u);
    CHECK_EQ(stub.group, 0x4142u);
    CHECK_EQ(stub.flags, LOCK_STUB_WAS_HELD | LOCK_STUB_IS_FINAL);
    lock_stub_append(&out, &stub);
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden_stub, sizeof golden_stub));
    CHECK(!lock_stub_take(&(struct bytes){golden_stub, sizeof golden_stub - 1}, &stub));
    buf_deinit(&out);
}

TEST(cut_or_newer_bytes_are_refused)
{
    static const struct {
        size_t at;
        uint8_t byte;
        enum status status;
    } changes[] = {
        {0, 0, STATUS_MALFORMED},
        {0, 2, STATUS_UNSUPPORTED},
        {1, 0, STATUS_MALFORMED},
        {1, LOCK_VERB_END, STATUS_UNSUPPORTED},
        {2, 0x80, STATUS_UNSUPPORTED},
        {3, 1, STATUS_UNSUPPORTED},
        {35, 0xff, STATUS_MALFORMED},
        {39, 0xff, STATUS_MALFORMED},
        {47, 0, STATUS_MALFORMED}, /* The same name comes twice. */
    };
    const size_t after_first_name = sizeof golden - 4;
    uint8_t bytes[sizeof golden];
    struct lock_request r;
    for (size_t size = 0; size < sizeof golden; size++) {
        CHECK_EQ(lock_request_read(bytes_of(golden, size), &r),
                 size == after_first_name ? STATUS_OK : STATUS_MALFORMED);
    }
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        memcpy(bytes, golden, sizeof bytes);
        bytes[changes[i].at] = changes[i].byte;
        CHECK_EQ(lock_request_read(bytes_of(bytes, sizeof bytes), &r), changes[i].status);
    }
}

TEST(names_have_limits_and_an_order)
{
    struct lock_request r = {LOCK_ACQUIRE, .ttl_ms = 1, .count = 1};
    CHECK(are_names_good(LOCK_ACQUIRE, LIMIT_LOCKS_AT_ONCE, 2));
    CHECK(!are_names_good(LOCK_ACQUIRE, LIMIT_LOCKS_AT_ONCE + 1, 2));
    CHECK(are_names_good(LOCK_RELEASE, 1, LIMIT_LOCK_NAME_BYTES));
    CHECK(!are_names_good(LOCK_RELEASE, 1, LIMIT_LOCK_NAME_BYTES + 1));
    CHECK(!are_names_good(LOCK_RELEASE, 2, 2));
    CHECK(!are_names_good(LOCK_RELEASE, 0, 2));
    r.items = bytes_of("\1\0a\1\0b", 6);
    CHECK(is_good(r));
    r.items = bytes_of("\1\0b\1\0a", 6);
    CHECK(!is_good(r));
    r.items = bytes_of("\1\0a\1\0a", 6);
    CHECK(!is_good(r));
}

TEST(fields_have_limits)
{
    const struct lock_request most = {
        .verb = LOCK_ACQUIRE,
        .ttl_ms = LIMIT_LEASE_MS,
        .delay_ms = LIMIT_LEASE_MS,
        .count = LIMIT_LOCK_CLAIMS,
        .owner = bytes_of(zeros, LIMIT_LOCK_OWNER_BYTES),
        .data = bytes_of(zeros, LIMIT_LOCK_DATA_BYTES),
        .items = bytes_of(zeros, 2),
    };
    struct lock_request bad[] = {most, most, most, most, most, most, most, most};
    bad[0].ttl_ms++;
    bad[1].delay_ms++;
    bad[2].count++;
    bad[3].owner.size++;
    bad[4].data.size++;
    bad[5].ttl_ms = 0;
    bad[6].count = 0;
    bad[7].flags = LOCK_IS_SHARED;
    CHECK(is_good(most));
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        CHECK(!is_good(bad[i]));
    }
    CHECK(is_good((struct lock_request){LOCK_LIST, .data = {zeros, LIMIT_PATTERN_BYTES}}));
    CHECK(!is_good((struct lock_request){LOCK_LIST, .data = {zeros, LIMIT_PATTERN_BYTES + 1}}));
    CHECK(!is_good((struct lock_request){LOCK_OPEN, .owner = bytes_of_text("me")}));
}

TEST(each_verb_takes_its_number_of_stubs)
{
    static const struct {
        enum lock_verb verb;
        size_t most;
    } cases[] = {
        {LOCK_CANCEL, 1},
        {LOCK_ABANDON, LIMIT_LOCKS_AT_ONCE},
        {LOCK_OPEN, 0},
        {LOCK_JOIN, 1},
        {LOCK_END, 1},
        {LOCK_LENGTHEN, 1},
        {LOCK_LOOK, LIMIT_LOCKS_AT_ONCE},
        {LOCK_TIMES, LOCK_STUBS_MAX},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct lock_request r = {cases[i].verb, .owner = bytes_of_text(SESSION)};
        CHECK_EQ(is_good(r), cases[i].most == 0);
        r.items = bytes_of(zeros, cases[i].most * LOCK_STUB_BYTES);
        CHECK(is_good(r));
        r.items.size++;
        CHECK(!is_good(r));
        r.items.size += LOCK_STUB_BYTES - 1;
        CHECK(!is_good(r));
    }
}

TEST(only_an_exact_id_is_a_session)
{
    static const char *const others[] = {
        "",
        "session:",
        "session::0123456789abcdef01234567",
        "session:0:0123456789abcdef01234567",
        "session:-1:0123456789abcdef01234567",
        "session:01:0123456789abcdef01234567",
        "session:604800001:0123456789abcdef01234567",
        "session:6000:0123456789abcdef0123456",
        "session:6000:0123456789abcdef012345678",
        "session:6000:0123456789ABCDEF01234567",
        "Session:6000:0123456789abcdef01234567",
    };
    char id[LOCK_SESSION_ID_BYTES_MAX];
    CHECK_BYTES(lock_session_id(id, 6000, 0x0123456789abcdef, 0x01234567), bytes_of_text(SESSION));
    CHECK(lock_session_is_of(bytes_of_text(SESSION), 0x01234567));
    CHECK(!lock_session_is_of(bytes_of_text(SESSION), 0x11234567));
    CHECK(!lock_session_is_of(bytes_of_text("1234567"), 0x01234567));
    CHECK_EQ(lock_session_ttl(lock_session_id(id, 1, 0, 0)), 1);
    CHECK_EQ(lock_session_ttl(lock_session_id(id, LIMIT_LEASE_MS, UINT64_MAX, 1)), LIMIT_LEASE_MS);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        CHECK_EQ(lock_session_ttl(bytes_of_text(others[i])), 0);
    }
}
