/*
 * Snapshots, backups and restores fill links with a delay and a rate, and send nothing twice. Each
 * test prints the share of the link that they reach in virtual time, between 30 % and 90 % of their
 * bytes. A client writes meanwhile, and must get no error.
 */
#include <stdio.h>

#include "base/protocol/resp_writer.h"
#include "harness.h"
#include "program/backup/restore.h"
#include "program/backup/take.h"
#include "sim/measure/testbed.h"

#define FOUNDERS 3u
#define NEWCOMER FOUNDERS
#define VALUE_BYTES (16u * KIB)
#define SHARE_MIN 0.7
#define TOOL_SILENCE_US (30 * SECOND_US)
#define REPLIES_MAX 1024u
#define TURNS "the tool turns to the new node"

struct scene {
    uint32_t groups;
    uint64_t round_trip_us;
    uint64_t rate;
    uint64_t bytes;
    double share_min;
    bool is_tool_far; /* Otherwise the nodes are far from each other. */
};

struct mark {
    uint64_t us;
    uint64_t bytes;
};

static struct {
    struct scene scene;
    struct testbed *testbed;
    struct testbed_client writer;
    struct mark from, to;
    uint64_t began_us;
    uint64_t carried_before;
    /* The rest is the tool's. Its distance is a delay of the replies. */
    struct client_link link;
    struct sim_conn *conn;
    unsigned machine;
    bool is_connected;
    struct buf input;
    size_t parsed, lent;
    uint64_t sent, arrived, taken, busy_us;
    uint64_t command_bytes[REPLIES_MAX];
    uint64_t due_us[REPLIES_MAX];
} w;

static uint64_t now_us(void)
{
    return w.testbed->world.now_us;
}

/* ---- measuring ------------------------------------------------------------------------------- */

static uint64_t carried_to(unsigned machine)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < FOUNDERS; i++) {
        bytes += w.testbed->network.routes[i][machine].carried_bytes;
    }
    return bytes;
}

static void on_progress(struct client_link *l, uint64_t done, uint64_t total)
{
    (void)l;
    if (done <= total * 3 / 10 && (done > w.from.bytes || done == 0)) {
        w.from = (struct mark){now_us(), done};
    } else if (done >= total * 9 / 10 && w.to.us == 0) {
        w.to = (struct mark){now_us(), done};
    }
}

static void begin_copy(unsigned receiver)
{
    w.from = w.to = (struct mark){0};
    w.began_us = now_us();
    w.carried_before = carried_to(receiver);
}

static void judge(const char *what, unsigned receiver)
{
    CHECK(w.to.us > w.from.us);
    uint64_t rate = (w.to.bytes - w.from.bytes) * SECOND_US / (w.to.us - w.from.us);
    double share = (double)rate / (double)w.scene.rate;
    double copies = (double)(carried_to(receiver) - w.carried_before) / (double)w.scene.bytes;
    (void)printf("   %s: %.2f of the link, %.2f copies, %.1f s in all\n",
                 what,
                 share,
                 copies,
                 (double)(now_us() - w.began_us) / SECOND_US);
    CHECK(share >= w.scene.share_min && copies < 1.2);
}

/* With several groups it gets three quarters of them. */
static void join(void)
{
    begin_copy(NEWCOMER);
    testbed_add_machine(w.testbed);
    uint64_t bytes = w.scene.groups > 1 ? w.scene.bytes * FOUNDERS / (FOUNDERS + 1) : w.scene.bytes;
    while (carried_to(NEWCOMER) < bytes || !testbed_is_placed(w.testbed)) {
        CHECK(now_us() - w.began_us < TESTBED_PATIENCE_US);
        testbed_run_for(w.testbed, 5 * MS_US);
        on_progress(NULL, carried_to(NEWCOMER), bytes);
    }
    struct node_disk_stats stats;
    node_disk_stats(w.testbed->machines[NEWCOMER].node, &stats);
    /* The leader of a small group still has all entries. */
    CHECK(stats.snapshots_taken > w.scene.groups / 3 || w.scene.bytes / w.scene.groups < 4 * MIB);
    judge("snapshot", NEWCOMER);
}

/* ---- the tool's link ------------------------------------------------------------------------- */

static void on_connected(void *owner)
{
    (void)owner;
    w.is_connected = true;
}

static void on_read(void *owner, struct bytes bytes)
{
    (void)owner;
    buf_append_bytes(&w.input, bytes);
    struct bytes rest = bytes_from(buf_bytes(&w.input), w.parsed);
    for (struct bytes reply; resp_reply_take(&rest, &reply); w.parsed += reply.size) {
        uint64_t at = w.arrived++ % REPLIES_MAX;
        w.busy_us = MAX(w.busy_us, now_us()) +
                    (w.command_bytes[at] + reply.size) * SECOND_US / w.scene.rate;
        w.due_us[at] = w.scene.is_tool_far ? w.busy_us + w.scene.round_trip_us : 0;
    }
}

static void on_ended(void *owner)
{
    (void)owner;
    testbed_require(false, "the tool has lost its connection");
}

static enum status on_connect(struct client_link *l)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    const char *address = w.testbed->machines[w.machine].addresses[SIM_PORT_CLIENT];
    if (w.conn != NULL) {
        CHECK_TEXT(l->error.text, TURNS);
        sim_conn_reset(w.conn);
    }
    w.conn = sim_connect(&w.testbed->network, sim_host_of_client(0), address, &events, l);
    w.lent = w.parsed = w.input.size;
    w.taken = w.arrived = w.sent;
    for (w.is_connected = false; !w.is_connected;) {
        testbed_run_for(w.testbed, MS_US);
    }
    return STATUS_OK;
}

/* A node that joins after the cut has no frozen group, so it must fetch all over its links. */
static enum status on_send(struct client_link *l, const struct bytes *args, size_t count)
{
    if (bytes_equal_text(args[1], "PULL") && !w.scene.is_tool_far && w.machine != NEWCOMER) {
        join();
        begin_copy(NEWCOMER);
        w.machine = NEWCOMER;
        return error_set(&l->error, STATUS_IO, TURNS);
    }
    struct buf command = buf_empty(BUF_UNBOUNDED);
    resp_write_array(&command, count);
    for (size_t i = 0; i < count; i++) {
        resp_write_bulk(&command, args[i]);
    }
    w.command_bytes[w.sent++ % REPLIES_MAX] = command.size;
    sim_conn_send(w.conn, buf_bytes(&command));
    buf_deinit(&command);
    return STATUS_OK;
}

static enum status on_receive(struct client_link *l, struct bytes *out_reply)
{
    uint64_t end_us = now_us() + TOOL_SILENCE_US;
    (void)l;
    while (w.taken == w.arrived || now_us() < w.due_us[w.taken % REPLIES_MAX]) {
        CHECK(now_us() < end_us);
        testbed_run_for(w.testbed, MS_US / 4);
    }
    struct bytes rest = bytes_from(buf_bytes(&w.input), w.lent);
    CHECK(resp_reply_take(&rest, out_reply));
    w.lent += out_reply->size;
    w.taken++;
    return STATUS_OK;
}

static void on_sleep(struct client_link *l, uint64_t duration_ms)
{
    (void)l;
    testbed_run_for(w.testbed, duration_ms * MS_US);
}

static uint64_t on_now(struct client_link *l)
{
    (void)l;
    return now_us() / MS_US;
}

/* ---- scenes ---------------------------------------------------------------------------------- */

static void start(struct scene scene)
{
    static const struct sim_prices free_work;
    memset(&w, 0, sizeof w);
    w.scene = scene;
    w.link = (struct client_link){on_connect,
                                  on_send,
                                  on_receive,
                                  on_sleep,
                                  on_now,
                                  .progress = on_progress};
    w.input = buf_empty(BUF_UNBOUNDED);
    w.testbed = testbed_create(&(struct testbed_options){
        .seed = 1,
        .founders = FOUNDERS,
        .groups = scene.groups,
        .prices = &free_work,
        .latency_us_max = 100,
        .log_segment_bytes = 2 * MIB,
        .log_segments = 32,
    });
    testbed_grow(w.testbed, FOUNDERS);
}

static void move_apart(void)
{
    if (!w.scene.is_tool_far) {
        sim_network_set_links(&w.testbed->network, w.scene.round_trip_us, w.scene.rate);
        testbed_run_for(w.testbed, 10 * SECOND_US);
    }
}

static void stop(void)
{
    sim_conn_reset(w.conn);
    testbed_destroy(w.testbed);
    buf_deinit(&w.input);
}

static void write_again(struct testbed_client *c)
{
    testbed_addf(c, "INCR counter");
}

static void back_up(struct backup_memory *file, uint32_t pulls_ahead)
{
    testbed_connect(w.testbed, &w.writer, 0, SIM_PORT_CLIENT);
    testbed_await(&w.writer);
    for (unsigned i = 0; i < w.scene.bytes / VALUE_BYTES; i++) {
        struct buf command = buf_empty(BUF_UNBOUNDED);
        buf_printf(&command, "SET key:%u %0*u", i, (int)VALUE_BYTES, i);
        testbed_add(&w.writer, buf_bytes(&command));
        buf_deinit(&command);
        testbed_await(&w.writer);
    }
    move_apart();
    w.writer.replied = write_again;
    write_again(&w.writer);
    testbed_flush(&w.writer);
    struct backup_writer *writer =
        backup_writer_create(&(struct backup_writer_config){.sink = &file->sink});
    begin_copy(NEWCOMER);
    struct backup_take_options options = {.id = {1}, .pulls_ahead = pulls_ahead};
    enum status s = backup_take(&w.link, writer, &options);
    testbed_require(s == STATUS_OK, w.link.error.text);
    judge("backup", NEWCOMER);
    backup_writer_destroy(writer);
    testbed_hang_up(&w.writer);
}

/* The gateway is a follower, and the third node gets each record once. */
static void restore(struct backup_memory *file)
{
    struct backup_source *source = &file->source;
    struct backup_chain *chain = NULL;
    struct restore_result result;
    CHECK_EQ(backup_chain_open(&source, 1, (struct bytes){0}, &chain, NULL), STATUS_OK);
    move_apart();
    w.machine = (testbed_leader(w.testbed, 1) + 1) % FOUNDERS;
    begin_copy((w.machine + 1) % FOUNDERS);
    struct restore_options options = {.token_floor = backup_chain_summary(chain)->operations};
    testbed_require(backup_restore(&w.link, chain, &options, &result) == STATUS_OK,
                    w.link.error.text);
    judge("restore", (w.machine + 1) % FOUNDERS);
    backup_chain_close(chain);
}

static void check(struct scene scene)
{
    struct backup_memory file;
    backup_memory_init(&file, "backup");
    start(scene);
    back_up(&file, 0);
    stop();
    start(scene);
    restore(&file);
    stop();
    backup_memory_deinit(&file);
}

TEST(one_group_between_regions)
{
    check((struct scene){1, 70 * MS_US, 100 * SIM_MBIT, 16 * MIB, SHARE_MIN, false});
}

/* A cluster below level 21 is asked in this way. */
LONG_TEST(a_far_tool_pulls_singly)
{
    struct backup_memory file;
    backup_memory_init(&file, "backup");
    start((struct scene){1, 70 * MS_US, 100 * SIM_MBIT, 4 * MIB, SHARE_MIN / 2, true});
    back_up(&file, 1);
    stop();
    backup_memory_deinit(&file);
}

LONG_TEST(many_groups_between_regions)
{
    check((struct scene){16, 70 * MS_US, 200 * SIM_MBIT, 64 * MIB, SHARE_MIN, false});
}

LONG_TEST(a_tool_in_another_region)
{
    check((struct scene){16, 70 * MS_US, 400 * SIM_MBIT, 32 * MIB, SHARE_MIN, true});
}

LONG_TEST(the_longest_and_slowest_links)
{
    check((struct scene){1, 400 * MS_US, 10 * SIM_MBIT, 16 * MIB, SHARE_MIN, false});
    /* A restore waits two round trips between groups, and each of these takes hardly longer. */
    check((struct scene){16, 400 * MS_US, 10 * SIM_MBIT, 16 * MIB, SHARE_MIN / 3, false});
}
