/* Large commands and replies travel in their own messages, without being copied. */
#include "gateway/router/internal.h"
#include "router_world.h"

#define PEER 2u
#define PEER_START_NUMBER 5u
#define ROOM 256u

static void start(struct world *w)
{
    world_start(w);
    w->peers.level = LEVEL_FRAGMENTS;
}

/* ---- commands of clients --------------------------------------------------------------------- */

/* SET key vvv…, read from a client's connection: there is room in front. */
static void submit_set(struct world *w, struct ask *a, const char *key, size_t size)
{
    struct buf input;
    buf_init(&input, 4 * MIB);
    memset(buf_reserve(&input, ROOM), 0, ROOM);
    buf_extend(&input, ROOM);
    size_t name_at = input.size;
    buf_append_text(&input, "set\r\n$1\r\n");
    size_t key_at = input.size;
    buf_append_text(&input, key);
    buf_printf(&input, "\r\n$%zu\r\n", size);
    size_t value_at = input.size;
    memset(buf_reserve(&input, size), 'v', size);
    buf_extend(&input, size);
    const struct bytes args[] = {
        bytes_of(input.data + name_at, 3),
        bytes_of(input.data + key_at, strlen(key)),
        bytes_of(input.data + value_at, size),
    };
    *a = (struct ask){.world = w, .name = key};
    buf_init(&a->reply, SIZE_MAX / 2);
    a->request = (struct router_request){
        .command = command_find(args, 3),
        .args = args,
        .arg_count = 3,
        .resp = 2,
        .pipeline = &w->pipelines[0],
        .reply = &a->reply,
        .memory = &input,
        .done = on_done,
    };
    router_submit(w->router, &a->request);
    bool is_large = size >= ROUTER_LARGE_BYTES;
    CHECK_EQ(input.size == 0, is_large); /* taken over */
    buf_deinit(&input);
}

TEST(large_command_goes_by_itself)
{
    struct world w;
    struct ask a[2];
    start(&w);
    submit_set(&w, &a[0], "c", ROUTER_LARGE_BYTES);
    turn(&w);
    CHECK_EVENTS(&w, "large to 2: t1 g2 set c (524288 bytes) #1/0\n");
    done(&w, 2, 1, 0, "+OK\r\n");
    submit_set(&w, &a[1], "c", ROUTER_LARGE_BYTES - 100);
    turn(&w);
    CHECK_EVENTS(&w, "done c: +OK\nto 2: t2 g2 set c (524188 bytes) #2/1\n");
    done(&w, 2, 2, 0, "+OK\r\n");
    CHECK_EVENTS(&w, "done c: +OK\n");
    ask_end(a, 2);
    world_stop(&w);
}

/* It knows no such class of messages. */
TEST(older_build_gets_large_commands_among_the_others)
{
    struct world w;
    struct ask a;
    world_start(&w);
    submit_set(&w, &a, "c", ROUTER_LARGE_BYTES);
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t1 g2 set c (524288 bytes) #1/0\n");
    done(&w, 2, 1, 0, "+OK\r\n");
    ask_end(&a, 1);
    world_stop(&w);
}

/* The sequence and acked watermark are written only once, because the bytes may be shared. */
TEST(large_command_is_asked_again_elsewhere)
{
    struct world w;
    struct ask a;
    start(&w);
    submit_set(&w, &a, "c", MIB);
    turn(&w);
    refused(&w, 2, 1, 0, 3);
    turn(&w);
    w.peers.is_full[2] = true;
    refused(&w, 3, 2, 0, 2);
    turn(&w);
    w.peers.is_full[2] = false;
    advance(&w, ROUTER_BACKOFF_MS_MAX);
    CHECK_EVENTS(&w,
                 "large to 2: t1 g2 set c (1048576 bytes) #1/0\n"
                 "large to 3: t2 g2 set c (1048576 bytes) #1/0\n"
                 "cannot send to 2\n"
                 "large to 2: t4 g2 set c (1048576 bytes) #1/0\n");
    done(&w, 2, 4, 0, "+OK\r\n");
    CHECK_EVENTS(&w, "done c: +OK\n");
    ask_end(&a, 1);
    world_stop(&w);
}

/* So many large ones are on their way that no other is taken. */
TEST(small_commands_do_not_wait_for_large_ones)
{
    struct world w;
    struct ask a;
    struct ask small = {0};
    start(&w);
    submit_set(&w, &a, "c", MIB);
    w.peers.is_full[2] = true;
    turn(&w);
    w.peers.is_full[2] = false;
    submit(&w, &small, 1, "set c 1");
    turn(&w);
    CHECK_EVENTS(&w, "cannot send to 2\nto 2: t2 g2 set c 1 #2/0\n");
    advance(&w, ROUTER_TICK_MS);
    turn(&w);
    CHECK_EVENTS(&w, "large to 2: t3 g2 set c (1048576 bytes) #1/0\n");
    done(&w, 2, 2, 0, "+OK\r\n");
    done(&w, 2, 3, 0, "+OK\r\n");
    CHECK_EVENTS(&w, "done set c 1: +OK\ndone c: +OK\n");
    ask_end(&a, 1);
    ask_end(&small, 1);
    world_stop(&w);
}

/* The leadership was lost here, with an entry that shares the command's memory. */
TEST(large_command_goes_from_here_to_the_next_leader)
{
    struct world w;
    struct ask a;
    struct ask other = {0};
    start(&w);
    submit(&w, &other, 1, "set f 1");
    submit_set(&w, &a, "b", MIB);
    turn(&w);
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n"); /* the watermark has moved since */
    struct shared *memory = shared_ref(w.shards[1].held[0]->memory);
    struct buf before;
    buf_init(&before, 4 * MIB);
    buf_append_bytes(&before, buf_bytes(&memory->buf));
    w.replicas[1].leader = 3;
    answer_here(&w, 1, SHARD_LOST, NULL);
    router_leader_changed(w.router, 1);
    advance(&w, ROUTER_BACKOFF_MS_MAX);
    CHECK_EVENTS(&w,
                 "here g1 set f 1 #1/0\n"
                 "here g1 set b (1048576 bytes) #2/0\n"
                 "done set f 1: +OK\n"
                 "large to 3: t1 g1 set b (1048576 bytes) #2/0\n");
    CHECK_BYTES(buf_bytes(&memory->buf), buf_bytes(&before));
    done(&w, 3, 1, 0, "+OK\r\n");
    CHECK_EVENTS(&w, "done b: +OK\n");
    CHECK_EQ(memory->refs, 1);
    shared_unref(memory);
    buf_deinit(&before);
    ask_end(&a, 1);
    ask_end(&other, 1);
    world_stop(&w);
}

/* ---- replies of others ----------------------------------------------------------------------- */

static void reply_large(struct buf *message, uint64_t correlation_id, size_t size)
{
    struct buf reply;
    buf_init(&reply, 4 * MIB);
    buf_printf(&reply, "$%zu\r\n", size);
    memset(buf_reserve(&reply, size), 'v', size);
    buf_extend(&reply, size);
    buf_append_text(&reply, "\r\n");
    struct forward_reply r = {
        .correlation_id = correlation_id,
        .verdict = FORWARD_DONE,
        .reply = buf_bytes(&reply),
    };
    forward_reply_append(message, &r);
    buf_deinit(&reply);
}

/* Only if nothing else is in the message behind it. */
TEST(large_reply_keeps_the_memory_of_its_message)
{
    for (unsigned is_last = 0; is_last <= 1; is_last++) {
        struct world w;
        struct ask a = {0};
        struct buf message;
        start(&w);
        submit(&w, &a, 0, "get c");
        turn(&w);
        buf_init(&message, 4 * MIB);
        forward_replies_start(&message, START_NUMBER);
        reply_large(&message, 1, MIB);
        if (is_last == 0) {
            reply_large(&message, 77, 1);
        }
        const uint8_t *from = message.data;
        const uint8_t *to = message.data + message.size;
        w.peers.received = &message;
        CHECK_EQ(router_received(w.router, 2, buf_bytes(&message)), STATUS_OK);
        CHECK(a.is_done);
        CHECK_EQ(w.peers.received == NULL, is_last == 1);
        CHECK_EQ(a.reply.size, strlen("$1048576\r\n") + MIB + 2);
        CHECK_EQ(a.reply.data >= from && a.reply.data < to, is_last == 1);
        CHECK_BYTES(bytes_of(a.reply.data, 11), bytes_of_text("$1048576\r\nv"));
        buf_deinit(&message);
        ask_end(&a, 1);
        world_stop(&w);
    }
}

/* ---- requests of others ---------------------------------------------------------------------- */

static void append_command(struct buf *message, const char *text, size_t value_size)
{
    char copy[64];
    struct bytes words[WORDS_MAX];
    struct buf command;
    memcpy(copy, text, strlen(text) + 1);
    size_t count = words_of(copy, words);
    const struct command *row = command_find(words, count);
    uint8_t *value = mem_alloc_zero(value_size + 1);
    if (value_size > 0) {
        words[count++] = bytes_of(value, value_size);
    }
    bool is_write = (row->flags & COMMAND_WRITE) != 0;
    struct entry_command c = {
        .id = (uint16_t)row->id,
        .semantics = row->semantics,
        .resp = 2,
        .request = {PEER, PEER_START_NUMBER, is_write ? 1 : 0},
        .arg_count = (uint32_t)count - 1,
    };
    buf_init(&command, 4 * MIB);
    entry_append(&command, &c, words + 1);
    forward_command_append(message, buf_bytes(&command));
    buf_deinit(&command);
    mem_free(value);
}

static void append_gets(struct buf *message, uint64_t correlation_id, uint32_t count)
{
    struct forward_batch batch = {.group = 1, .count = count, .correlation_id = correlation_id};
    forward_batch_append(message, &batch);
    for (uint32_t i = 0; i < count; i++) {
        append_command(message, "get b", 0);
    }
}

static void receive_requests(struct world *w, struct buf *message)
{
    CHECK_EQ(router_received(w->router, PEER, buf_bytes(message)), STATUS_OK);
    buf_deinit(message);
    fake_env_forget(&w->env);
}

static void start_requests(struct buf *message)
{
    buf_init(message, 4 * MIB);
    forward_requests_start(message, PEER_START_NUMBER);
}

/* The last command of a message may have it; the shard makes an entry of that memory. */
TEST(large_request_keeps_the_memory_of_its_message)
{
    struct world w;
    struct buf message;
    start(&w);
    start_requests(&message);
    struct forward_batch batch = {.group = 1, .count = 1, .correlation_id = 9};
    forward_batch_append(&message, &batch);
    append_command(&message, "set b", MIB);
    const uint8_t *from = message.data;
    w.peers.received = &message;
    receive_requests(&w, &message);
    const struct shard_request *r = w.shards[1].held[0];
    CHECK(r->memory != NULL);
    CHECK(r->memory->buf.data == from);
    CHECK(shared_holds(r->memory, r->bytes));
    CHECK(r->bytes.data - r->memory->buf.data >= (ptrdiff_t)ENTRY_HEADER_BYTES);
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n");

    start_requests(&message); /* one more is behind it */
    batch.count = 2;
    forward_batch_append(&message, &batch);
    append_command(&message, "set b", MIB);
    append_command(&message, "get b", 0);
    w.peers.received = &message;
    receive_requests(&w, &message);
    CHECK(w.peers.received != NULL);
    CHECK(w.shards[1].held[0]->memory == NULL);
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    answer_here(&w, 1, SHARD_DONE, "$-1\r\n");
    turn(&w);
    world_stop(&w);
}

/* The shard's answer to the oldest request: so many bytes, a length of six digits among them. */
static void answer_large(struct world *w, size_t size)
{
    struct buf reply;
    buf_init(&reply, 4 * MIB);
    buf_printf(&reply, "$%06zu\r\n%0*d\r\n", size - 11, (int)(size - 11), 7);
    CHECK_EQ(reply.size, size);
    buf_append(&reply, "", 1);
    answer_here(w, 1, SHARD_DONE, (const char *)reply.data);
    buf_deinit(&reply);
}

/*
 * What follows a large reply in its batch goes the same way: a refusal that overtook it would void
 * the transmission, and the reply with it.
 */
TEST(replies_stay_in_order_behind_a_large_one)
{
    struct world w;
    struct buf message;
    start(&w);
    start_requests(&message);
    append_gets(&message, 71, 4);
    append_gets(&message, 72, 1);
    receive_requests(&w, &message);
    answer_here(&w, 1, SHARD_DONE, "+0\r\n");
    answer_large(&w, ROUTER_LARGE_BYTES);
    w.peers.large_bytes = 1; /* it is on its way */
    answer_here(&w, 1, SHARD_DONE, "+2\r\n");
    answer_here(&w, 1, SHARD_REFUSED, NULL);
    answer_here(&w, 1, SHARD_DONE, "+other\r\n");
    turn(&w);
    CHECK_EVENTS(&w,
                 "large reply to 2/5: t71.1 done leader 1 (524288 bytes)\n"
                 "large reply to 2/5: t71.2 done leader 1 +2\n"
                 "large reply to 2/5: t71.3 refused leader 1 \n"
                 "reply to 2/5: t71.0 done leader 1 +0\n"
                 "reply to 2/5: t72.0 done leader 1 +other\n");
    world_stop(&w);
}

/* Once it has left there is nothing to wait behind. */
TEST(replies_behind_a_large_one_that_has_left)
{
    struct world w;
    struct buf message;
    start(&w);
    start_requests(&message);
    append_gets(&message, 71, 3);
    receive_requests(&w, &message);
    answer_large(&w, ROUTER_LARGE_BYTES - 1);
    answer_large(&w, ROUTER_LARGE_BYTES);
    answer_here(&w, 1, SHARD_DONE, "+2\r\n");
    turn(&w);
    CHECK_EVENTS(&w,
                 "large reply to 2/5: t71.1 done leader 1 (524288 bytes)\n"
                 "reply to 2/5: t71.0 done leader 1 (524287 bytes)\n"
                 "reply to 2/5: t71.2 done leader 1 +2\n");
    world_stop(&w);
}

/* One batch more than are remembered: its large reply goes among the others. */
TEST(many_batches_with_large_replies)
{
    struct world w;
    struct buf message;
    start(&w);
    start_requests(&message);
    for (uint64_t i = 0; i <= ROUTER_LATE_MAX; i++) {
        append_gets(&message, 100 + i, 1);
    }
    receive_requests(&w, &message);
    w.peers.large_bytes = 1;
    for (uint64_t i = 0; i < ROUTER_LATE_MAX; i++) {
        answer_large(&w, ROUTER_LARGE_BYTES);
        CHECK(strncmp(fake_env_events(&w.env), "large reply", 11) == 0);
        fake_env_forget(&w.env);
    }
    answer_large(&w, ROUTER_LARGE_BYTES);
    turn(&w);
    CHECK_EVENTS(&w, "reply to 2/5: t116.0 done leader 1 (524288 bytes)\n");
    world_stop(&w);
}

/* An older build would not read them. */
TEST(older_build_gets_large_replies_among_the_others)
{
    struct world w;
    struct buf message;
    world_start(&w);
    start_requests(&message);
    append_gets(&message, 71, 1);
    receive_requests(&w, &message);
    answer_large(&w, ROUTER_LARGE_BYTES);
    turn(&w);
    CHECK_EVENTS(&w, "reply to 2/5: t71.0 done leader 1 (524288 bytes)\n");
    world_stop(&w);
}
