/* tests/process/zookeeper/test_zookeeper_replies.py compares the replies with those of ZooKeeper.
 */
#include "base/prng.h"
#include "fixture.h"

static void sweep_at(uint64_t now_ms)
{
    f.call.now_ms = now_ms;
    operate(znode_sweep);
}

TEST(a_sequence_counts_creates_and_waits_for_no_row)
{
    fixture_open();
    CHECK_EQ(create("/q", ZK_MODE_PLAIN), ZK_OK);
    CHECK_EQ(create("/q/a", ZK_MODE_PLAIN), ZK_OK);
    CHECK_EQ(erase("/q/a"), ZK_OK);
    CHECK_EQ(create("/q/", ZK_MODE_EPHEMERAL_SEQUENTIAL), ZK_OK);
    CHECK_EVENTS("+/q/0000000001 #/q ");
    CHECK_EQ(f.base.pauses, 0);
    CHECK_EQ(stat_of("/q").cversion, 3);
    CHECK_EQ(create("/q/0000000003", ZK_MODE_PLAIN), ZK_OK);
    CHECK_EQ(create("/q/", ZK_MODE_SEQUENTIAL), ZK_NODE_EXISTS);
    CHECK_EQ(create("/", ZK_MODE_PLAIN), ZK_NODE_EXISTS);
    fixture_close();
}

TEST(a_failed_multi_leaves_nothing)
{
    fixture_open();
    begin_multi(ZK_MULTI);
    create("/a", ZK_MODE_PLAIN);
    erase("/b");
    erase("/a");
    CHECK_EQ(end_multi(), ZK_OK);
    CHECK_EQ(next_failed_part(), ZK_OK);
    CHECK_EQ(next_failed_part(), ZK_NO_NODE);
    CHECK_EQ(next_failed_part(), ZK_NOT_TRIED);
    CHECK_EQ(f.base.writes + f.events.size, 0);
    fixture_close();
}

TEST(only_deleting_frees)
{
    fixture_open();
    begin_multi(ZK_MULTI);
    erase("/a");
    CHECK_EQ(znode_access_of(buf_bytes(&f.request)), ZNODE_FREES);
    set_size("/a", 1);
    CHECK_EQ(znode_access_of(buf_bytes(&f.request)), ZNODE_WRITES);
    CHECK_EQ(znode_access_of(TEXT("\0\0\0\13")), ZNODE_FOREIGN);
    fixture_close();
}

TEST(a_session_takes_only_its_own_ephemerals_along)
{
    fixture_open();
    create("/other", ZK_MODE_EPHEMERAL);
    f.call.session = 2;
    create("/own", ZK_MODE_EPHEMERAL);
    CHECK_EQ(erase("/other"), ZK_OK);
    create("/other", ZK_MODE_PLAIN);
    operate(znode_end_session);
    CHECK_EVENTS("-/own #/ ");
    CHECK_EQ(stat_of("/").pzxid, f.call.summary.zxid);
    f.call.session = 1;
    operate(znode_end_session);
    CHECK_EVENTS("");
    fixture_close();
}

TEST(a_container_goes_some_time_after_its_last_child)
{
    fixture_open();
    create("/a", ZK_MODE_CONTAINER);
    create("/a/b", ZK_MODE_CONTAINER);
    CHECK_EQ(f.call.summary.due_ms, 0);
    create("/a/b/c", ZK_MODE_PLAIN);
    erase("/a/b/c");
    create("/a/b/c", ZK_MODE_EPHEMERAL);
    sweep_at(9000);
    CHECK(!f.call.has_new_zxid);
    operate(znode_end_session);
    sweep_at(9000 + ZNODE_CONTAINER_GRACE_MS - 1);
    CHECK_EQ(set_size("/a/b", 1), ZK_OK);
    sweep_at(9000 + ZNODE_CONTAINER_GRACE_MS);
    CHECK_EVENTS("-/a/b #/a ");
    sweep_at(f.call.summary.due_ms);
    CHECK_EVENTS("-/a #/ ");
    CHECK_EQ(f.call.summary.due_ms, 0);
    fixture_close();
}

TEST(new_data_or_a_child_keeps_a_node_with_a_ttl)
{
    fixture_open();
    create("/a", ZK_MODE_TTL);
    create("/a/b", ZK_MODE_TTL);
    sweep_at(1100);
    CHECK_EQ(set_size("/a/b", 1), ZK_OK);
    sweep_at(1200);
    CHECK_EVENTS("");
    sweep_at(1201);
    CHECK_EVENTS("-/a/b #/a -/a #/ ");
    fixture_close();
}

static int32_t load(const char *path, struct zk_stat stat)
{
    begin(ZK_LOAD, path);
    jute_put_bytes(&f.request, TEXT("abc"));
    buf_append_bytes(&f.request, ANYONE("\4"));
    jute_put_stat(&f.request, &stat);
    return submit();
}

TEST(loading_keeps_each_stat_and_may_be_repeated)
{
    struct zk_stat stat = {500, 700, 1, 2, 3, 9, 4, 0, 3, 1, 600};
    struct buf wanted;
    buf_init(&wanted, KIB);
    jute_put_stat(&wanted, &stat);
    fixture_open();
    f.call.auth_ids = TEXT("\0\0\0\5super\0\0\0\0");
    CHECK_EQ(load("/a", stat), ZK_NO_AUTH);
    f.call.is_import = true;
    CHECK_EQ(load("/a/b", stat), ZK_NO_NODE);
    CHECK_EQ(load("/a", (struct zk_stat){.pzxid = -1}), ZK_BAD_ARGUMENTS);
    CHECK_EQ(load("/a", (struct zk_stat){.ephemeral_owner = 1}), ZK_BAD_ARGUMENTS);
    for (int i = 0; i < 2; i++) {
        CHECK_EQ(load("/a", stat), ZK_OK);
        CHECK_EQ(load("/a/b", (struct zk_stat){.version = -2}), ZK_OK);
        CHECK_EQ(look(ZK_EXISTS, "/a"), ZK_OK);
        CHECK_BYTES(f.body.rest, buf_bytes(&wanted));
    }
    CHECK_EQ(f.call.summary.zxid, 704);
    create("/a/", ZK_MODE_SEQUENTIAL);
    CHECK_EVENTS("+/a/0000000005 #/a! ");
    set_size("/a/b", 1);
    CHECK_EQ(stat_of("/a/b").version, 0);
    buf_deinit(&wanted);
    fixture_close();
}

static void random_write(struct prng *random)
{
    static const char *const paths[] = {"/a", "/b", "/a/1", "/a/b", "/a/b/c", "/b/a"};
    const char *path = paths[prng_below(random, 6)];
    uint64_t kind = prng_below(random, 12);
    if (kind <= ZK_MODE_TTL_SEQUENTIAL) {
        create(path, (enum zk_mode)kind);
    } else if (kind < 10) {
        erase(path);
    } else {
        set_size(path, KIB + prng_below(random, 2));
    }
}

/* Deletes leaves before their parents, which sort before them. */
static void erase_all(void)
{
    for (bool is_found = true; is_found;) {
        char last[64] = "";
        struct omap_item item;
        for (const struct omap_node *at = NULL; omap_next(&f.rows, &at, &item);) {
            const char *row = (const char *)item.key.data + strlen(ZNODE_KEY_TAG);
            int size = (int)(item.key.size - sizeof ZNODE_KEY_TAG);
            if (row[0] == 'n' && size > 1 && row[2] != 'z') {
                (void)snprintf(last, sizeof last, "%.*s", size, row + 1);
            }
        }
        is_found = last[0] != '\0';
        CHECK(!is_found || (number(ZK_GET_ALL_CHILDREN_NUMBER, last) == 0 && erase(last) == ZK_OK));
    }
}

TEST(random_writes_that_stop_anywhere_leave_no_row_behind)
{
    struct prng random;
    prng_init(&random, 1);
    fixture_open();
    struct znode_summary empty = f.call.summary;
    uint64_t rows = f.rows.count;
    for (unsigned i = 1; i <= 3000; i++) {
        f.base.execution.work_max = prng_below(&random, 40000);
        f.call.session = 1 + prng_below(&random, 3);
        f.call.now_ms += prng_below(&random, 100);
        begin_multi(ZK_MULTI);
        for (uint64_t left = 1 + prng_below(&random, 3); left > 0; left--) {
            random_write(&random);
        }
        CHECK_EQ(end_multi(), ZK_OK);
        operate(i % 20 == 0 ? znode_end_session : znode_sweep);
        if (i % 150 == 0) {
            erase_all();
            empty.zxid = f.call.summary.zxid;
            CHECK_BYTES(bytes_of(&f.call.summary, sizeof empty), bytes_of(&empty, sizeof empty));
            CHECK_EQ(f.rows.count, rows);
        }
    }
    fixture_close();
}

TEST(a_request_that_is_cut_short_does_nothing)
{
    fixture_open();
    begin_multi(ZK_MULTI);
    create("/a", ZK_MODE_TTL);
    set_size("/a", 3);
    jute_put_parts_end(&f.request);
    f.is_in_multi = false;
    for (size_t size = f.request.size; size-- > 0;) {
        f.request.size = size;
        CHECK_EQ(submit(), ZK_MARSHALLING_ERROR);
        CHECK_EQ(f.base.writes, 0);
    }
    begin_multi(ZK_MULTI_READ);
    erase("/a");
    CHECK_EQ(end_multi(), ZK_MARSHALLING_ERROR);
    fixture_close();
}

TEST(a_missing_row_is_damage)
{
    fixture_open();
    create("/a", ZK_MODE_EPHEMERAL);
    omap_remove(&f.rows, TEXT(ZNODE_KEY_TAG "n/a"));
    CHECK(!znode_end_session(&f.call) && f.base.is_damaged);
    fixture_close();
}
