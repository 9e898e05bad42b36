#include <stdio.h>

#include "gateway/scripts/texts.h"
#include "harness.h"

static const uint8_t zeros[LIMIT_SCRIPT_BYTES];

static struct sandbox_program script(unsigned number, size_t size)
{
    static char digest[SANDBOX_DIGEST_BYTES + 1];
    (void)snprintf(digest, sizeof digest, "%040u", number);
    return (struct sandbox_program){.digest = bytes_of_text(digest), .text = bytes_of(zeros, size)};
}

static bool has(struct texts *t, unsigned number)
{
    struct sandbox_program found = script(number, 0);
    unsigned flags = 0;
    return texts_get(t, &found, &flags);
}

/* Fills the cache with `count` texts, uses the first, and adds one more. */
static void check_limit(unsigned count, size_t size)
{
    struct texts t;
    texts_init(&t, UINT64_MAX);
    for (unsigned i = 0; i <= count; i++) {
        CHECK(i < count || has(&t, 0));
        struct sandbox_program next = script(i, size);
        texts_put(&t, &next, 0);
    }
    CHECK(has(&t, 0) && !has(&t, 1) && has(&t, 2) && has(&t, count));
    CHECK_EQ(t.bytes, count * size);
    texts_clear(&t);
    CHECK(!has(&t, 0));
}

TEST(the_least_recently_used_text_goes_beyond_either_limit)
{
    check_limit(LIMIT_SCRIPT_TEXTS, 0);
    check_limit(LIMIT_SCRIPT_TEXTS_BYTES / LIMIT_SCRIPT_BYTES, LIMIT_SCRIPT_BYTES);
}
