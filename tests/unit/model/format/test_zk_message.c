/* Tests the orders for ZooKeeper's tree, and their answers, against golden bytes. */
#include "harness.h"
#include "model/format/zk_message.h"

static const uint8_t golden[] = "\1\2\3\0\0\0"     /* version, verb, timeout */
                                "\4\0\0\0\0\0\0\0" /* session */
                                "\5\0\0\0\0\0\0\0" /* its version */
                                "\6\0\0\0\0\0\0\0" /* number */
                                "\2\0\0\0me"
                                "sixteen bytes...";

static enum status read_changed(size_t at, uint8_t byte)
{
    uint8_t copy[sizeof golden - 1];
    struct zk_order order;
    memcpy(copy, golden, sizeof copy);
    copy[at] = byte;
    return zk_order_read(bytes_of(copy, sizeof copy), &order);
}

TEST(an_order)
{
    struct bytes bytes = bytes_of(golden, sizeof golden - 1);
    struct zk_order o;
    struct buf out;
    buf_init(&out, 100);
    CHECK_EQ(zk_order_read(bytes, &o), STATUS_OK);
    CHECK(o.verb == ZK_VERB_ATTACH && o.timeout_ms == 3 && o.session == 4 && o.version == 5);
    CHECK(o.number == 6 && bytes_equal_text(o.auth_ids, "me"));
    zk_order_append(&out, &o);
    CHECK_BYTES(buf_bytes(&out), bytes);
    buf_deinit(&out);
}

TEST(orders_that_cannot_be)
{
    static const uint8_t wrong[][2] = {{0, 0}, {1, 0}, {2, 0}, {5, 0xff}, {30, 1}, {33, 0xff}};
    struct zk_order order;
    for (size_t size = 0; size < sizeof golden - 1; size++) {
        CHECK_EQ(zk_order_read(bytes_of(golden, size), &order), STATUS_MALFORMED);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        CHECK_EQ(read_changed(wrong[i][0], wrong[i][1]), STATUS_MALFORMED);
    }
    CHECK_EQ(read_changed(0, 2), STATUS_UNSUPPORTED);
    CHECK_EQ(read_changed(1, ZK_VERB_END), STATUS_UNSUPPORTED);
}

TEST(an_answer)
{
    static const char text[] = "$14\r\n\2\7\0\0\0\0\0\0\0\x9b\xff\xff\xffz\r\n";
    struct bytes bytes = bytes_of(text, sizeof text - 1);
    struct zk_answer a;
    struct buf out;
    buf_init(&out, 100);
    CHECK(zk_answer_read(bytes, &a));
    CHECK(a.verdict == ZK_VERDICT_MOVED && a.zxid == 7 && a.error == -101 && a.body.size == 1);
    zk_answer_append(&out, &a);
    CHECK_BYTES(buf_bytes(&out), bytes);
    CHECK(!zk_answer_read(bytes_of_text("-LOADING Redis is loading\r\n"), &a));
    CHECK(!zk_answer_read(bytes_of_text("$-1\r\n"), &a));
    buf_deinit(&out);
}

TEST(a_grant_with_and_without_a_login)
{
    static const char text[] = "\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\3\0\0\0"
                               "\4\0\0\0\0\0\0\0\5\0\0\0";
    for (size_t size = 0; size <= sizeof text; size++) {
        struct zk_grant g;
        bool is_good = zk_grant_read(bytes_of(text, size), &g);
        CHECK_EQ(is_good, size == 20 || size == 32);
        if (is_good) {
            struct buf out = buf_empty(100);
            CHECK(size == 20 || (g.login.users_version == 4 && g.login.user_mark == 5));
            zk_grant_append(&out, &g);
            CHECK_BYTES(buf_bytes(&out), bytes_of(text, size));
            buf_deinit(&out);
        }
    }
    CHECK_EQ(read_changed(1, ZK_VERB_ADMIT), STATUS_MALFORMED);
}
