#include "fixture.h"

TEST(a_path_may_be_so_long_and_so_deep)
{
    static char path[LIMIT_ZNODE_PATH_BYTES + 2];
    fixture_open();
    for (size_t i = 0; i <= LIMIT_ZNODE_DEPTH; i++) {
        bytes_copy(path + 2 * i, TEXT("/d"));
        CHECK_EQ(create(path, ZK_MODE_PLAIN), i < LIMIT_ZNODE_DEPTH ? ZK_OK : ZK_BAD_ARGUMENTS);
    }
    CHECK_EQ(number(ZK_GET_ALL_CHILDREN_NUMBER, "/d"), LIMIT_ZNODE_DEPTH - 1);
    memset(path + 1, 'x', LIMIT_ZNODE_PATH_BYTES - 1);
    CHECK_EQ(create(path, ZK_MODE_SEQUENTIAL), ZK_BAD_ARGUMENTS);
    CHECK_EQ(create(path, ZK_MODE_EPHEMERAL), ZK_OK);
    operate(znode_end_session);
    CHECK_EQ(create(path, ZK_MODE_TTL), ZK_OK);
    f.call.now_ms = f.call.summary.due_ms;
    operate(znode_sweep);
    CHECK_EQ(look(ZK_EXISTS, path), ZK_NO_NODE);
    path[LIMIT_ZNODE_PATH_BYTES] = 'x';
    CHECK_EQ(create(path, ZK_MODE_PLAIN), ZK_BAD_ARGUMENTS);
    CHECK_EQ(look(ZK_GET_DATA, path), ZK_NO_NODE);
    fixture_close();
}

TEST(one_ephemeral_too_many_goes_in_a_second_step)
{
    fixture_open();
    begin_multi(ZK_MULTI);
    for (unsigned i = 0; i < LIMIT_ZNODES_AT_ONCE; i++) {
        create("/e", ZK_MODE_EPHEMERAL_SEQUENTIAL);
    }
    end_multi();
    CHECK_EQ(create("/e", ZK_MODE_EPHEMERAL), ZK_OK);
    CHECK(f.base.writes < 16);
    f.base.is_cold = true;
    CHECK_EQ(number(ZK_GET_CHILDREN, "/"), LIMIT_ZNODES_AT_ONCE + 2);
    operate(znode_end_session);
    CHECK(f.call.is_unfinished && f.call.summary.ephemerals == 1);
    CHECK(f.base.pauses < LIMIT_ZNODES_AT_ONCE / 16);
    operate(znode_end_session);
    CHECK(!f.call.is_unfinished && f.call.summary.nodes == ZNODE_BUILT_IN);
    fixture_close();
}

/* The limits are far below those of any real node. */
TEST(a_small_node_bounds_multis_but_not_deletions)
{
    fixture_open();
    for (unsigned i = 0; i < 40; i++) {
        create("/", ZK_MODE_EPHEMERAL_SEQUENTIAL);
        CHECK_EQ(set_size(numbered("/", i), 64 * KIB), ZK_OK);
    }
    f.call.budget = 128 * KIB;
    for (unsigned only_deletes = 0; only_deletes < 2; only_deletes++) {
        begin_multi(ZK_MULTI);
        for (unsigned i = 0; i < 20; i++) {
            erase(numbered("/", i));
        }
        if (only_deletes == 0) {
            create("/new", ZK_MODE_PLAIN);
        }
        end_multi();
        CHECK_EQ(f.call.summary.ephemerals, only_deletes == 0 ? 40 : 20);
    }
    operate(znode_end_session);
    CHECK(f.call.is_unfinished && f.call.summary.ephemerals < 20);
    fixture_close();
}

TEST(large_data_bounds_replies_multis_and_the_end_of_a_session)
{
    const unsigned fitting = LIMIT_ZNODE_WRITE_BYTES / MIB;
    fixture_open();
    for (unsigned i = 0; i <= fitting; i++) {
        create("/", ZK_MODE_EPHEMERAL_SEQUENTIAL);
        CHECK_EQ(set_size(numbered("/", i), LIMIT_ZNODE_REQUEST_BYTES), ZK_OK);
    }
    CHECK_EQ(set_size("/", LIMIT_ZOOKEEPER_BUFFER_BYTES + 1), ZK_MARSHALLING_ERROR);
    for (unsigned fewer = 0; fewer < 2; fewer++) {
        begin_multi(ZK_MULTI_READ);
        for (unsigned i = fewer; i < LIMIT_ZNODE_REPLY_BYTES / MIB; i++) {
            look(ZK_GET_DATA, numbered("/", i));
        }
        CHECK_EQ(end_multi(), fewer > 0 ? ZK_OK : ZK_MARSHALLING_ERROR);
    }
    begin_multi(ZK_MULTI);
    for (unsigned i = 0; i <= fitting; i++) {
        erase(numbered("/", i));
    }
    end_multi();
    for (unsigned i = 0; i <= fitting; i++) {
        CHECK_EQ(next_failed_part(), i < fitting ? ZK_OK : ZK_BAD_ARGUMENTS);
    }
    operate(znode_end_session);
    CHECK(f.call.is_unfinished && f.call.summary.ephemerals == 1);
    fixture_close();
}

TEST(the_pages_of_large_data_do_not_count_when_it_goes)
{
    const unsigned size = LIMIT_ZNODE_WRITE_BYTES / 2 + 1;
    fixture_open();
    uint64_t bytes = f.call.summary.bytes;
    for (unsigned i = 0; i < 2; i++) {
        create("/", ZK_MODE_EPHEMERAL_SEQUENTIAL);
        CHECK_EQ(set_size(numbered("/", i), size), ZK_OK);
        CHECK(f.base.pauses >= size / WORK_STEP);
    }
    f.base.is_cold = true;
    CHECK_EQ(number(ZK_GET_DATA, numbered("/", 1)), size);
    CHECK_EQ(decode_bytes(&f.body, size).data[size - 1], 'x');
    CHECK_EQ(jute_stat(&f.body).data_length, size);
    create("/last", ZK_MODE_PLAIN);
    begin_multi(ZK_MULTI);
    erase(numbered("/", 0));
    erase(numbered("/", 1));
    erase("/last");
    end_multi();
    CHECK(f.call.summary.nodes == ZNODE_BUILT_IN && f.call.summary.bytes == bytes);
    fixture_close();
}

TEST(a_large_multi_may_read_more_and_fetches_its_rows_together)
{
    const unsigned count = LIMIT_ZNODE_WRITE_BYTES / KIB;
    const unsigned nodes = 1024;
    fixture_open();
    for (unsigned i = 0; i < nodes; i++) {
        create("/", ZK_MODE_SEQUENTIAL);
        set_size(numbered("/", i), KIB);
    }
    f.base.execution.work_max = UINT64_MAX;
    begin_multi(ZK_MULTI);
    for (unsigned i = 0; i < count; i++) {
        begin(ZK_CHECK, numbered("/", i % nodes));
        jute_put_i32(&f.request, ZK_ANY_VERSION);
    }
    erase(numbered("/", 0));
    end_multi();
    CHECK(f.call.has_new_zxid && f.base.pauses < nodes / 16);
    fixture_close();
}

TEST(a_multi_has_only_so_many_parts)
{
    fixture_open();
    for (unsigned more = 0; more < 2; more++) {
        begin_multi(ZK_MULTI);
        for (unsigned i = 0; i < LIMIT_ZNODE_PARTS + more; i++) {
            erase("/x");
        }
        CHECK_EQ(end_multi(), more > 0 ? ZK_BAD_ARGUMENTS : ZK_OK);
    }
    fixture_close();
}
