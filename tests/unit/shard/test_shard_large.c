/* Tests large values: a write becomes an entry in place, and a worker copies a read's reply. */
#include "shard_world.h"

#define LARGE VIEW_LARGE_BYTES_MIN
#define OK "+OK\r\n"

/* ---- large writes in memory of their own ----------------------------------------------------- */

/* SET k vvv…, encoded behind so much room. */
static struct shared *large_set(struct shard_world *w, size_t room, struct bytes *out_command)
{
    struct entry_command c = {
        .id = COMMAND_ID_SET,
        .semantics = command_by_id(COMMAND_ID_SET)->semantics,
        .resp = 2,
        .request = {NODE, START_NUMBER, ++w->sequence},
        .arg_count = 2,
    };
    uint8_t *value = mem_alloc(MIB);
    memset(value, 'v', MIB);
    const struct bytes args[] = {bytes_of_text("k"), bytes_of(value, MIB)};
    struct buf b;
    buf_init(&b, 4 * MIB);
    memset(buf_reserve(&b, room), 0, room);
    buf_extend(&b, room);
    entry_append(&b, &c, args);
    mem_free(value);
    struct shared *memory = shared_create(&b);
    *out_command = bytes_of(memory->buf.data + room, memory->buf.size - room);
    return memory;
}

static void ask_shared(struct shard_world *w,
                       struct ask *a,
                       struct bytes command,
                       struct shared *memory)
{
    *a = (struct ask){.world = w};
    buf_init(&a->reply, SIZE_MAX / 2);
    a->request = (struct shard_request){
        .bytes = command,
        .memory = memory,
        .reply = &a->reply,
        .done = on_done,
    };
    shard_submit(w->shard, &a->request);
}

/* Others may still hold the bytes of the first entry when the same command is proposed again. */
TEST(large_write_becomes_an_entry_once)
{
    struct shard_world w;
    struct ask a;
    struct ask small;
    struct bytes command;
    world_start(&w);
    struct shared *memory = large_set(&w, ENTRY_HEADER_BYTES, &command);
    ask(&w, &small, "SET a 1");
    ask_shared(&w, &a, command, memory);
    world_turn(&w);
    CHECK_EQ(w.replica.index_last, 2u);
    const struct buf *entry = &w.replica.entries[2];
    CHECK_BYTES(buf_bytes(&memory->buf), buf_bytes(entry)); /* nothing else is in it */
    world_lose(&w);
    check_verdict(&small, SHARD_LOST);
    check_verdict(&a, SHARD_LOST);

    world_truncate(&w, 2);
    struct buf before;
    buf_init(&before, 4 * MIB);
    buf_append_bytes(&before, buf_bytes(&memory->buf));
    fake_env_advance(&w.env, 1000); /* another header: the time has gone on */
    world_win(&w);
    ask_shared(&w, &a, command, memory);
    world_turn(&w);
    CHECK_EQ(w.replica.index_last, 2u);
    CHECK_BYTES(buf_bytes(&memory->buf), buf_bytes(&before));
    CHECK(!bytes_equal(buf_bytes(&w.replica.entries[2]), buf_bytes(&before)));
    world_apply_all(&w);
    check_reply(&a, OK);
    check_command(&w, "STRLEN k", ":1048576\r\n");
    buf_deinit(&before);
    shared_unref(memory);
    world_stop(&w);
}

TEST(large_write_without_room_is_copied)
{
    struct shard_world w;
    struct ask a;
    struct bytes command;
    world_start(&w);
    struct shared *memory = large_set(&w, ENTRY_HEADER_BYTES - 1, &command);
    ask_shared(&w, &a, command, memory);
    CHECK(!memory->is_sealed);
    world_settle(&w);
    CHECK_EQ(memory->buf.data[0], 0);
    check_reply(&a, OK);
    check_command(&w, "STRLEN k", ":1048576\r\n");
    shared_unref(memory);
    world_stop(&w);
}

/* ---- reads ----------------------------------------------------------------------------------- */

static void set_large(struct shard_world *w, const char *key, char byte, size_t size)
{
    struct ask a;
    char *value = mem_alloc(size);
    memset(value, byte, size);
    const struct bytes args[] = {bytes_of_text("SET"), bytes_of_text(key), bytes_of(value, size)};
    ask_args(w, &a, args, 3, (struct request_id){0}, 0);
    world_settle(w);
    check_reply(&a, OK);
    mem_free(value);
}

static void append_bulk(struct buf *b, char byte, size_t size)
{
    buf_printf(b, "$%zu\r\n", size);
    memset(buf_reserve(b, size), byte, size);
    buf_extend(b, size);
    buf_append_text(b, "\r\n");
}

static void check_bulk(struct ask *a, char byte, size_t size)
{
    struct buf expected;
    buf_init(&expected, 16 * MIB);
    append_bulk(&expected, byte, size);
    CHECK(a->is_done);
    CHECK_EQ(a->verdict, SHARD_DONE);
    CHECK_BYTES(buf_bytes(&a->reply), buf_bytes(&expected));
    buf_deinit(&expected);
    buf_deinit(&a->reply);
}

TEST(large_values_are_copied_by_a_worker)
{
    struct shard_world w;
    struct ask a;
    world_start(&w);
    set_large(&w, "k", 'v', LARGE - 1);
    ask(&w, &a, "GET k");
    world_confirm(&w);
    check_bulk(&a, 'v', LARGE - 1); /* at once */
    set_large(&w, "k", 'v', LARGE);
    ask(&w, &a, "GET k");
    world_confirm(&w);
    CHECK(!a.is_done);
    CHECK(store_is_busy(&w.store));
    fake_env_run_all(&w.env);
    check_bulk(&a, 'v', LARGE);
    CHECK(!store_is_busy(&w.store));
    world_stop(&w);
}

TEST(several_values_in_one_reply)
{
    struct shard_world w;
    struct ask a;
    struct buf expected;
    world_start(&w);
    set_large(&w, "a", 'a', LARGE);
    set_large(&w, "b", 'b', LARGE + 7);
    set_large(&w, "c", 'c', 3);
    ask(&w, &a, "MGET a c b none a");
    world_confirm(&w);
    CHECK(!a.is_done);
    fake_env_run_all(&w.env);
    buf_init(&expected, 16 * MIB);
    buf_append_text(&expected, "*5\r\n");
    append_bulk(&expected, 'a', LARGE);
    append_bulk(&expected, 'c', 3);
    append_bulk(&expected, 'b', LARGE + 7);
    buf_append_text(&expected, "$-1\r\n");
    append_bulk(&expected, 'a', LARGE);
    CHECK(a.is_done);
    CHECK_BYTES(buf_bytes(&a.reply), buf_bytes(&expected));
    buf_deinit(&expected);
    buf_deinit(&a.reply);
    world_stop(&w);
}

/*
 * ORD-7: reads with one order token are answered in order, and others do not wait. The reply has
 * the value from when the read ran.
 */
TEST(reads_wait_behind_a_copy)
{
    struct shard_world w;
    struct ask read;
    struct ask write;
    struct ask next;
    struct ask other;
    world_start(&w);
    w.order_token = 1;
    set_large(&w, "k", 'v', LARGE);
    ask(&w, &read, "GET k");
    world_confirm(&w);
    ask(&w, &write, "SET k new");
    shard_flush(w.shard);
    world_apply_all(&w);
    check_reply(&write, OK);
    ask(&w, &next, "GET k");
    w.order_token = 2;
    ask(&w, &other, "GET k");
    world_confirm(&w);
    check_reply(&other, "$3\r\nnew\r\n");
    CHECK(!read.is_done);
    CHECK(!next.is_done);
    fake_env_run_all(&w.env);
    CHECK(read.order < next.order);
    check_bulk(&read, 'v', LARGE);
    check_reply(&next, "$3\r\nnew\r\n");
    world_stop(&w);
}

/*
 * Replies that are being copied take memory, so it is only some at a time; one that is larger than
 * all of these together is not in their way. The others are asked for again, if their clients take
 * replies.
 */
TEST(copies_are_bounded)
{
    enum {
        VALUE = 4 * MIB,
        COUNT = SHARD_COPY_BYTES / VALUE + 2
    };
    struct shard_world w;
    struct ask a[COUNT];
    struct ask large[2];
    world_start(&w);
    set_large(&w, "k", 'v', VALUE);
    set_large(&w, "large", 'l', SHARD_COPY_BYTES);
    for (unsigned i = 0; i < 2; i++) {
        ask(&w, &large[i], "GET large");
    }
    for (unsigned i = 0; i < COUNT; i++) {
        ask(&w, &a[i], "GET k");
    }
    world_confirm(&w);
    CHECK_EQ(w.env.job_count, COUNT - 2 + 1);
    CHECK(!large[1].is_done && !a[COUNT - 1].is_done); /* Their gateways would retry at once. */
    fake_env_run_all(&w.env);
    fake_env_advance(&w.env, 0);
    check_verdict(&large[1], SHARD_FULL);
    check_verdict(&a[COUNT - 2], SHARD_FULL);
    check_verdict(&a[COUNT - 1], SHARD_FULL);
    CHECK_EQ(large[0].verdict, SHARD_DONE);
    CHECK(large[0].reply.size > SHARD_COPY_BYTES);
    buf_deinit(&large[0].reply);
    for (unsigned i = 0; i < COUNT - 2; i++) {
        check_bulk(&a[i], 'v', VALUE);
    }
    CHECK_EQ(w.shard->reads->copies.bytes, 0u);
    CHECK_EQ(w.shard->reads->copies.large_bytes, 0u);
    world_stop(&w);
}

/* One connection asks for more than it may take: what it got so far is enough. */
TEST(copies_of_one_chain_end)
{
    struct shard_world w;
    struct ask a[4];
    world_start(&w);
    set_large(&w, "k", 'v', 3 * MIB);
    w.order_token = 1;
    for (unsigned i = 0; i < 4; i++) {
        ask(&w, &a[i], "GET k");
    }
    world_confirm(&w);
    fake_env_run_all(&w.env);
    check_bulk(&a[0], 'v', 3 * MIB);
    check_bulk(&a[1], 'v', 3 * MIB);
    check_verdict(&a[2], SHARD_FULL);
    check_verdict(&a[3], SHARD_FULL);
    world_stop(&w);
}

/* Its reply may be gone when the worker ends: nothing is written there. */
TEST(read_refused_while_it_is_copied)
{
    struct shard_world w;
    struct ask a;
    world_start(&w);
    set_large(&w, "k", 'v', LARGE);
    ask(&w, &a, "GET k");
    world_confirm(&w);
    CHECK(store_is_busy(&w.store));
    world_lose(&w);
    check_verdict(&a, SHARD_REFUSED);
    fake_env_run_all(&w.env);
    CHECK(!store_is_busy(&w.store));
    CHECK(list_is_empty(&w.shard->reads->copies.running));
    world_win(&w);
    ask(&w, &a, "GET k");
    world_confirm(&w);
    fake_env_run_all(&w.env);
    check_bulk(&a, 'v', LARGE);
    world_stop(&w);
}

/* The node ends with a copy under way. */
TEST(destroyed_while_copying)
{
    struct shard_world w;
    struct ask a;
    world_start(&w);
    set_large(&w, "k", 'v', LARGE);
    ask(&w, &a, "GET k");
    world_confirm(&w);
    CHECK(!list_is_empty(&w.shard->reads->copies.running));
    world_stop(&w);
    forget(&a);
}
