/* These tests fill ACL LOG. */
#include "acl_world.h"
#include "security/acl/denials.h"

#define MINUTE_US 60000000u

static struct denial denial_of(const char *object)
{
    return (struct denial){DENIAL_KEY,
                           "lua",
                           bytes_of_text(object),
                           bytes_of_text("ann"),
                           bytes_of_text("id=1")};
}

static void add(struct denials *d, const char *object, uint64_t now_us)
{
    struct denial denial = denial_of(object);
    denials_add(d, &denial, now_us);
}

static const char *shown(const struct denials *d, uint64_t most, uint64_t now_us)
{
    struct buf reply;
    buf_init(&reply, SIZE_MAX / 2);
    denials_write_reply(d, most, now_us, 3, &reply);
    return text_of(&reply);
}

TEST(alike_denials_are_counted_for_a_minute)
{
    struct denials d;
    denials_init(&d);
    add(&d, "k", 0);
    add(&d, "other", 0);
    add(&d, "k", MINUTE_US);
    CHECK_EQ(d.count, 2u);
    CHECK_TEXT(shown(&d, 1, MINUTE_US + 1500000),
               "*1\r\n%7\r\n$5\r\ncount\r\n:2\r\n$6\r\nreason\r\n$3\r\nkey\r\n$7\r\ncontext\r\n"
               "$3\r\nlua\r\n$6\r\nobject\r\n$1\r\nk\r\n$8\r\nusername\r\n$3\r\nann\r\n"
               "$11\r\nage-seconds\r\n,1.5\r\n$11\r\nclient-info\r\n$4\r\nid=1\r\n");
    add(&d, "k", 2 * MINUTE_US + 1);
    CHECK_EQ(d.count, 3u);
    denials_trim(&d, 0);
    CHECK_TEXT(shown(&d, 10, 0), "*0\r\n");
}

TEST(reason_context_and_user_tell_denials_apart)
{
    struct denial all[] = {denial_of("k"), denial_of("k"), denial_of("k"), denial_of("k")};
    struct denials d;
    all[1].reason = DENIAL_CHANNEL;
    all[2].context = "multi";
    all[3].user = bytes_of_text("bob");
    denials_init(&d);
    for (size_t i = 0; i < 8; i++) {
        denials_add(&d, &all[i % 4], 0);
    }
    CHECK_EQ(d.count, 4u);
    denials_trim(&d, 1);
    CHECK(strstr(shown(&d, 10, 0), "bob") != NULL);
    denials_trim(&d, 0);
}

TEST(only_the_ten_newest_are_compared)
{
    struct denials d;
    denials_init(&d);
    for (const char *name = "abcdefghijk"; *name != '\0'; name++) {
        add(&d, name, 0);
    }
    add(&d, "bcdefghijk", 0);
    CHECK_EQ(d.count, 11u);
    add(&d, "abcdefghijk", 0);
    CHECK_EQ(d.count, 12u);
    denials_trim(&d, 0);
}

TEST(long_names_are_cut)
{
    char name[DENIAL_NAME_BYTES + 2] = {0};
    struct denials d;
    denials_init(&d);
    for (size_t size = DENIAL_NAME_BYTES - 1; size < sizeof name; size++) {
        add(&d, memset(name, 'x', size), 0);
    }
    CHECK_EQ(d.count, 2u);
    CHECK(strstr(shown(&d, 1, 0), "$1024\r\n") != NULL);
    denials_trim(&d, 0);
}
