/* Tests the storage of SLOWLOG and LATENCY, and the redaction of passwords. */
#include <stdio.h>

#include "base/assert.h"
#include "base/metrics/latency.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/slowlog.h"
#include "command/secret.h"
#include "harness.h"

#define MANY 100u

static const struct command *find(const char *name, const char *sub)
{
    struct bytes words[] = {bytes_of_text(name), bytes_of_text(sub != NULL ? sub : "")};
    return command_find(words, sub != NULL ? 2 : 1);
}

/* Writes what SLOWLOG GET shows of the arguments. Returns true if the note had them all. */
static bool show(const struct bytes *args, size_t count, struct buf *out)
{
    struct client client = {0};
    struct slowlog s;
    slowlog_init(&s);
    const struct bytes *copies = slowlog_note(find("del", NULL), args, count, out);
    bool is_whole = copies != NULL;
    for (size_t i = 0; is_whole && i < count; i++) {
        CHECK_BYTES(copies[i], args[i]);
    }
    slowlog_add(&s, &(struct slowlog_fact){.note = buf_bytes(out), .client = &client}, 1);
    buf_clear(out, 0);
    slowlog_write(&s, 1, out);
    buf_drop_front(out, strlen("*1\r\n*6\r\n:0\r\n:0\r\n:0\r\n"));
    out->size -= 2 * strlen("$0\r\n\r\n");
    slowlog_deinit(&s);
    return is_whole;
}

TEST(arguments_are_cut)
{
    struct bytes args[MANY];
    char word[200];
    memset(word, 'x', sizeof word);
    for (size_t i = 0; i < MANY; i++) {
        args[i] = bytes_of("a", 1);
    }
    struct buf out;
    buf_init(&out, SLOWLOG_NOTE_BYTES_MAX);

    args[1] = bytes_of(word, 128);
    CHECK(show(args, 2, &out));
    CHECK_EQ(out.size, strlen("*2\r\n$1\r\na\r\n$128\r\n\r\n") + 128);
    buf_clear(&out, 0);

    args[1] = bytes_of(word, 129);
    CHECK(!show(args, 2, &out));
    const char *end = "... (1 more bytes)\r\n";
    CHECK_BYTES(bytes_of(out.data + out.size - strlen(end), strlen(end)), bytes_of_text(end));
    CHECK_BYTES(bytes_of(out.data, 17), bytes_of_text("*2\r\n$1\r\na\r\n$146\r\n"));
    buf_clear(&out, 0);

    args[1] = args[0];
    CHECK(show(args, 32, &out));
    CHECK_BYTES(bytes_of(out.data, 5), bytes_of_text("*32\r\n"));
    CHECK(memmem(out.data, out.size, "more arguments", 14) == NULL);
    buf_clear(&out, 0);

    CHECK(!show(args, 33, &out));
    end = "... (2 more arguments)\r\n";
    CHECK_BYTES(bytes_of(out.data, 5), bytes_of_text("*32\r\n"));
    CHECK_BYTES(bytes_of(out.data + out.size - strlen(end), strlen(end)), bytes_of_text(end));
    buf_clear(&out, 0);

    for (size_t i = 0; i < MANY; i++) {
        args[i] = bytes_of(word, sizeof word);
    }
    CHECK(!show(args, MANY, &out)); /* fits */
    buf_deinit(&out);
}

static void add(struct slowlog *s, const struct client *client, uint64_t max)
{
    struct buf note;
    buf_init(&note, SLOWLOG_NOTE_BYTES_MAX);
    (void)slowlog_note(find("del", NULL), NULL, 0, &note);
    slowlog_add(s, &(struct slowlog_fact){1999, 5, buf_bytes(&note), client}, max);
    buf_deinit(&note);
}

TEST(entries_are_bounded)
{
    struct slowlog s;
    struct client client;
    struct buf out;
    slowlog_init(&s);
    client_init(&client, 1, "peer", "local");
    buf_init(&out, SIZE_MAX / 2);
    for (unsigned i = 0; i < 5; i++) {
        add(&s, &client, 3);
    }
    CHECK_EQ(s.count, 3u);
    slowlog_write(&s, 2, &out);
    buf_append(&out, "", 1);
    CHECK_TEXT((const char *)out.data,
               "*2\r\n*6\r\n:4\r\n:1\r\n:5\r\n*0\r\n$4\r\npeer\r\n$0\r\n\r\n"
               "*6\r\n:3\r\n:1\r\n:5\r\n*0\r\n$4\r\npeer\r\n$0\r\n\r\n");
    add(&s, &client, 0);
    CHECK_EQ(s.count, 0u);
    for (unsigned i = 0; i < LIMIT_SLOWLOG_ENTRIES + 2; i++) {
        add(&s, &client, UINT64_MAX);
    }
    CHECK_EQ(s.count, LIMIT_SLOWLOG_ENTRIES);
    buf_deinit(&out);
    client_deinit(&client);
    slowlog_deinit(&s);
}

TEST(passwords)
{
    struct bytes hello[] = {bytes_of_text("hello"),
                            bytes_of_text("3"),
                            bytes_of_text("Auth"),
                            bytes_of_text("u"),
                            bytes_of_text("p"),
                            bytes_of_text("setname"),
                            bytes_of_text("n")};
    static const bool hello_hides[] = {false, false, false, true, true, false, false};
    for (size_t i = 0; i < 7; i++) {
        CHECK_EQ(command_arg_is_secret(find("hello", NULL), hello, i), hello_hides[i]);
    }
    struct bytes auth[] = {bytes_of_text("auth"), bytes_of_text("auth"), bytes_of_text("p")};
    CHECK(!command_arg_is_secret(find("auth", NULL), auth, 0));
    CHECK(command_arg_is_secret(find("auth", NULL), auth, 1));
    CHECK(command_arg_is_secret(find("auth", NULL), auth, 2));
    struct command set = *find("config", "set");
    struct bytes config[] = {bytes_of_text("config"),
                             bytes_of_text("set"),
                             bytes_of_text("timeout"),
                             bytes_of_text("1"),
                             bytes_of_text("REQUIREPASS"),
                             bytes_of_text("p")};
    for (size_t i = 0; i < 6; i++) {
        CHECK_EQ(command_arg_is_secret(&set, config, i), i == 5);
    }
    struct bytes migrate[] = {bytes_of_text("migrate"),
                              bytes_of_text("host"),
                              bytes_of_text("1"),
                              bytes_of_text("k"),
                              bytes_of_text("0"),
                              bytes_of_text("1"),
                              bytes_of_text("Auth"),
                              bytes_of_text("p"),
                              bytes_of_text("copy"),
                              bytes_of_text("AUTH2"),
                              bytes_of_text("u"),
                              bytes_of_text("p")};
    for (size_t i = 0; i < 12; i++) {
        bool is_password = i == 7 || i >= 10;
        CHECK_EQ(command_arg_is_secret(find("migrate", NULL), migrate, i), is_password);
    }
    struct bytes get[] = {bytes_of_text("get"), bytes_of_text("auth")};
    CHECK(!command_arg_is_secret(find("get", NULL), get, 1));
}

TEST(latency_keeps_the_worst_of_each_second)
{
    struct latency l = {0};
    latency_add(&l, false, 1000, 5);
    latency_add(&l, false, 1999, 9);
    latency_add(&l, false, 1999, 7);
    CHECK_EQ(l.events[0].count, 1u);
    CHECK_EQ(latency_at(&l.events[0], 0)->took_ms, 9u);
    CHECK_EQ(l.events[1].count, 0u);
    for (uint64_t i = 2; i < 2 + 2 * LATENCY_SAMPLES; i++) {
        latency_add(&l, false, i * 1000, i);
    }
    const struct latency_event *e = &l.events[0];
    CHECK_EQ(e->count, LATENCY_SAMPLES);
    CHECK_EQ(latency_at(e, 0)->wall_s, 2 + LATENCY_SAMPLES);
    CHECK_EQ(latency_at(e, LATENCY_SAMPLES - 1)->wall_s, 1 + 2 * LATENCY_SAMPLES);
    CHECK_EQ(e->max_ms, 1 + 2 * LATENCY_SAMPLES);
}

/* Node 1 gets the odd times from 101 on, and node 2 the even ones. */
static void report(uint32_t node, unsigned count, size_t last_arg_size, struct buf *out)
{
    static const struct client client = {.peer = "host:1"};
    char word[128];
    memset(word, 'x', sizeof word);
    struct bytes args[] = {bytes_of_text("del"),
                           bytes_of(word, 128),
                           bytes_of(word, last_arg_size)};
    struct buf note;
    struct slowlog s;
    buf_init(&note, MIB);
    slowlog_init(&s);
    (void)slowlog_note(find("del", NULL), args, 3, &note);
    for (unsigned i = 0; i < count; i++) {
        slowlog_add(&s,
                    &(struct slowlog_fact){100 + node + 2 * i, 7, buf_bytes(&note), &client},
                    MANY);
    }
    buf_clear(out, 0);
    slowlog_report(&s, node, out);
    slowlog_deinit(&s);
    buf_deinit(&note);
}

static bool merged_has(struct bytes first, struct bytes second, const char *part)
{
    struct buf reports;
    struct buf reply;
    buf_init(&reports, MIB);
    buf_init(&reply, MIB);
    resp_write_bulk(&reports, first);
    resp_write_bulk(&reports, second);
    slowlog_write_merged(buf_bytes(&reports), 3, &reply);
    bool has = memmem(reply.data, reply.size, part, strlen(part)) != NULL;
    buf_deinit(&reply);
    buf_deinit(&reports);
    return has;
}

TEST(the_newest_of_all_nodes_are_merged)
{
    struct buf a;
    struct buf b;
    buf_init(&a, MIB);
    buf_init(&b, MIB);
    report(1, LIMIT_CLUSTER_SLOWLOG_ENTRIES + 1, 123, &a);
    report(2, LIMIT_CLUSTER_SLOWLOG_ENTRIES + 1, 124, &b);
    CHECK(merged_has(buf_bytes(&a),
                     buf_bytes(&b),
                     "*32\r\n%5\r\n$7\r\ntime_ms\r\n:166\r\n$4\r\nnode\r\n:2\r\n"
                     "$11\r\nduration_us\r\n:7\r\n$7\r\ncommand\r\n$256\r\ndel xx"));
    CHECK(merged_has(buf_bytes(&a), buf_bytes(&b), ":135\r\n"));
    CHECK(merged_has(buf_bytes(&b), buf_bytes(&b), "x...\r\n$6\r\nclient\r\n$6\r\nhost:1\r\n"));
    CHECK(!merged_has(buf_bytes(&a), buf_bytes(&a), "..."));

    /* An older build answers with nothing. Neither that nor a broken report hides the others. */
    report(1, 1, 1, &a);
    for (size_t size = 0; size < a.size; size++) {
        CHECK(merged_has(bytes_of(a.data, size), buf_bytes(&a), "*1\r\n"));
    }
    memset(b.data + sizeof(uint32_t), 0xff, sizeof(uint64_t));
    CHECK(merged_has(buf_bytes(&b), buf_bytes(&a), "*1\r\n"));
    buf_deinit(&a);
    buf_deinit(&b);
}
