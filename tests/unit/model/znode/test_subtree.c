#include "fixture.h"
#include "model/znode/import.h"
#include "model/znode/stage.h"

static struct znode_step step;

static bool take_step(struct znode_call *call)
{
    bool is_done = znode_import(call, &step, true, &f.reply);
    call->is_import = false;
    return is_done;
}

/* Returns whether the reply begins so. The step's multi is f.request. */
static bool answers(const char *start, struct znode_step next)
{
    step = next;
    step.multi = buf_bytes(&f.request);
    operate(take_step);
    return f.reply.size >= strlen(start) && memcmp(f.reply.data, start, strlen(start)) == 0;
}

static struct znode_step replace(uint64_t run, const char *top)
{
    return (struct znode_step){ZNODE_STEP_REPLACE, run, .top = bytes_of_text(top)};
}

/* Spaces separate the paths. For a GRAFT, `nodes` is above 0. */
static struct znode_step bring(uint64_t run, const char *paths, uint64_t nodes)
{
    jute_put_i32(&f.request, ZK_MULTI);
    for (size_t size; (size = strcspn(paths, " ")) > 0; paths += size + (paths[size] == ' ')) {
        jute_put_part(&f.request, ZK_LOAD, ZK_OK);
        jute_put_bytes(&f.request, bytes_of(paths, size));
        jute_put_bytes(&f.request, TEXT("abc"));
        buf_append_bytes(&f.request, ANYONE("\37"));
        jute_put_stat(&f.request, &(struct zk_stat){.cversion = 8});
    }
    jute_put_parts_end(&f.request);
    return (struct znode_step){nodes > 0 ? ZNODE_STEP_GRAFT : ZNODE_STEP_LOAD, run, .nodes = nodes};
}

static const struct znode_step give_up = {ZNODE_STEP_ABORT, .run = 1};

TEST(a_subtree_comes_and_goes_at_one_zxid)
{
    fixture_open();
    CHECK(answers("+OK", replace(1, "/a/b")) && answers("+OK", bring(1, "/a/b/c /a/b/c/d", 0)));
    CHECK_EVENTS("");
    CHECK_EQ(look(ZK_EXISTS, "/a/b/c"), ZK_NO_NODE);
    CHECK_EQ(number(ZK_GET_ALL_CHILDREN_NUMBER, "/"), 3);
    CHECK(answers("-ERR the cluster has another number", bring(1, "/a /a/b", 4)));
    CHECK(answers("+OK", bring(1, "/a /a/b", 3)));
    CHECK_EVENTS("+/a #/ +/a/b #/a +/a/b/c #/a/b +/a/b/c/d #/a/b/c ");
    CHECK_EQ(number(ZK_GET_ALL_CHILDREN_NUMBER, "/"), 7);
    CHECK_EQ(number(ZK_GET_ALL_CHILDREN_NUMBER, "/a"), 3);
    CHECK(answers("+OK", replace(2, "/a/b")));
    CHECK_EVENTS("-/a/b/c/d #/a/b/c -/a/b/c #/a/b -/a/b #/a ");
    CHECK_EQ(number(ZK_GET_ALL_CHILDREN_NUMBER, "/a"), 0);
    CHECK_EQ(create("/a/b", 0), ZK_NO_AUTH);
    CHECK_EQ(create("/a/bb", 0), ZK_OK);
    fixture_close();
}

TEST(a_run_writes_only_within_its_stage)
{
    static const char *const outside[] = {"/", "/a", "/ab", "/b/c", "/zookeeper", "a"};
    fixture_open();
    CHECK(answers("+OK", replace(1, "/a")) && answers("+OK", replace(2, "/b")));
    for (size_t i = 0; i < COUNT_OF(outside); i++) {
        CHECK(answers("-ERR a znode cannot", bring(1, outside[i], 0)));
    }
    CHECK(answers("-ERR a znode cannot", bring(1, "/c /a", 1)));
    CHECK(answers("-ERR somebody", (struct znode_step){ZNODE_STEP_OPEN, .run = 1}));
    CHECK(answers("-ERR /a has an unfinished", replace(3, "/a/b")));
    CHECK(answers("+OK", replace(3, "/a")) && answers("+OK", bring(3, "/a", 1)));
    CHECK(answers("-ERR somebody", replace(1, "/a")));
    CHECK(answers("-ERR the import has ended", replace(3, "/a")));
    for (unsigned i = 1; i <= ZNODE_STAGES_MAX; i++) {
        CHECK(answers(i < ZNODE_STAGES_MAX ? "+OK" : "-ERR", replace(10 + i, numbered("/", i))));
    }
    fixture_close();
}

TEST(a_large_subtree_is_dropped_in_steps_beside_the_sweep)
{
    fixture_open();
    struct znode_summary before = f.call.summary;
    uint64_t rows = f.rows.count;
    create("/a", ZK_MODE_CONTAINER);
    set_size("/a", 2 * KIB);
    begin_multi(ZK_MULTI);
    for (unsigned i = 0; i <= LIMIT_ZNODES_AT_ONCE; i++) {
        create("/a/", i % 100 == 0 ? ZK_MODE_TTL_SEQUENTIAL : ZK_MODE_SEQUENTIAL);
    }
    end_multi();
    CHECK(answers("+MORE", replace(1, "/a")));
    CHECK_EVENTS("*/a #/a -/a #/ ");
    CHECK(answers("-ERR", bring(1, "/a/early", 0)));
    f.call.now_ms += 1000;
    operate(znode_sweep);
    CHECK(f.call.has_new_zxid && f.events.size == 0);
    while (answers("+MORE", give_up)) {
        CHECK(f.events.size == 0 && f.call.summary.nodes == before.nodes);
    }
    CHECK(answers(":0", give_up));
    CHECK(f.call.summary.bytes == before.bytes && f.call.summary.due_ms == 0);
    CHECK_EQ(f.rows.count, rows + 1);
    fixture_close();
}

TEST(an_unused_top_stays_as_it_is_until_the_graft)
{
    fixture_open();
    create("/a", 0);
    int64_t pzxid = stat_of("/a").pzxid;
    CHECK(answers("+OK", replace(1, "/a")) && answers("+OK", bring(1, "/a/b", 0)));
    CHECK(number(ZK_GET_CHILDREN, "/a") == 0 && stat_of("/a").cversion == 0);
    CHECK_EQ(create("/a", 0), ZK_NODE_EXISTS);
    CHECK(create("/a/c", 0) == ZK_NO_AUTH && erase("/a") == ZK_NO_AUTH);
    CHECK(answers("+OK", give_up) && stat_of("/a").pzxid == pzxid);
    CHECK(answers("+OK", replace(2, "/a")) && answers("+OK", bring(2, "/a/c", 0)));
    CHECK(answers("+OK", bring(2, "/a", 2)));
    CHECK_EVENTS("=/a +/a/c #/a ");
    fixture_close();
}
