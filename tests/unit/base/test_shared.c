#include "base/shared.h"
#include "harness.h"

/* The sanitizer detects leaks and premature frees. */
TEST(memory_lives_as_long_as_its_last_owner)
{
    struct buf b;
    buf_init(&b, 64);
    buf_append_text(&b, "value");
    const uint8_t *place = b.data;
    struct shared *s = shared_create(&b);
    CHECK_EQ(b.size, 0);
    CHECK(b.data == NULL);
    CHECK(s->buf.data == place);
    struct shared *other = shared_ref(s);
    shared_unref(s);
    CHECK_EQ(other->refs, 1);
    CHECK_BYTES(buf_bytes(&other->buf), bytes_of_text("value"));
    shared_unref(other);
    shared_unref(NULL);
}

TEST(holds_what_lies_in_it)
{
    struct buf b;
    buf_init(&b, 64);
    buf_append_text(&b, "..value");
    buf_skip_front(&b, 2);
    struct shared *s = shared_create(&b);
    const uint8_t *data = s->buf.data;
    CHECK(shared_holds(s, bytes_of(data, 5)));
    CHECK(shared_holds(s, bytes_of(data + 4, 1)));
    CHECK(!shared_holds(s, bytes_of(data, 6)));
    CHECK(!shared_holds(s, bytes_of(data - 1, 2)));
    CHECK(!shared_holds(s, bytes_of(data + 2, 0)));
    CHECK(!shared_holds(s, bytes_of_text("value")));
    CHECK(!shared_holds(NULL, bytes_of(data, 5)));
    shared_unref(s);
}
