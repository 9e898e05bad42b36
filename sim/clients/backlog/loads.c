#include "sim/clients/backlog/loads.h"

#include "base/mem.h"

#define LOAD_CLIENT (SIM_CLIENTS_MAX - 2)
#define SET BACKLOG_NEAR "set"
#define STORE "SUNIONSTORE " BACKLOG_NEAR "copy " SET
#define COSTLY STORE "\n"
#define CHEAP "INCR " BACKLOG_NEAR "count\n"
#define SCRIPT(text) "EVAL \"" text "\" 2 " BACKLOG_NEAR "copy " SET "\n"
#define LOOP(count) SCRIPT("for i = 1, " #count " do end return redis.call('DEL', KEYS[1])")

/* With the plan's slowdown, COSTLY takes about 50 ms. */
/* clang-format off */
const struct backlog_kind backlog_kinds[BACKLOG_KINDS] = {
    {"none", 0, 0, .head = CHEAP},
    {"pipeline", 1, 600, .head = COSTLY},
    {"crowd", 300, 1, .head = STORE, " " SET, 2, "\n"},
    {"flood", 4, 8000, .head = CHEAP},
    {"reads", 12, 200, .head = "SINTERCARD 2 " SET " " SET "2\n"},
    {"long-write", 1, 1, .head = STORE, " " SET, 1500, "\n"},
    {"long-read", 4, 1, .head = "SUNION", " " SET, 1500, "\n"},
    {"multi", 3, 1, .head = "MULTI\n", COSTLY, 200, "EXEC\n"},
    {"scripts", 8, 100, .head = LOOP(10000)},
    {"long-scripts", 4, 8, .head = LOOP(300000)},
    {"script-writes", 8, 50, .head = SCRIPT("return redis.call('SUNIONSTORE', unpack(KEYS))")},
    {"transactions", 20, 10, .head = "MULTI\nINCR " BACKLOG_FAR "count\n", COSTLY, 3, "EXEC\n",
     .needs_groups = true},
    {"cold-writes", 4, 2000, .head = "INCR " BACKLOG_NEAR "#", .bottleneck = BOTTLENECK_DISK},
    {"cold-reads", 40, 100, .head = "GET " BACKLOG_NEAR "#", .bottleneck = BOTTLENECK_DISK},
    {"large-writes", 4, 16,
     .head = "*3\r\n$3\r\nSET\r\n$10\r\n" BACKLOG_NEAR "large\r\n$600000\r\n",
     "0123456789", 60000, "\r\n", .bottleneck = BOTTLENECK_LINK},
    {"large-reads", 8, 30, .head = "GET " BACKLOG_NEAR "large\n", .bottleneck = BOTTLENECK_LINK,
     .needs_groups = true, .is_forwarded = true},
    {"backup", 1, 600, .head = COSTLY, .extra = BACKLOG_BACKUP},
    {"snapshot", 1, 600, .head = COSTLY, .extra = BACKLOG_SNAPSHOT},
    {"split", 1, 600, .head = COSTLY, .extra = BACKLOG_SPLIT},
    /* What the last commands have cost says nothing about the next ones. */
    {"bursts", 1, 3, .head = "", CHEAP, 3000, COSTLY, .tail_repeats = 200},
};
/* clang-format on */

struct backlog_sender {
    struct backlog_load *load;
    struct sim_conn *conn;
    bool is_connected;
    unsigned node;
    unsigned awaited; /* replies */
    struct buf input;
};

static void on_connected(void *owner)
{
    ((struct backlog_sender *)owner)->is_connected = true;
}

static void on_ended(void *owner)
{
    struct backlog_sender *s = owner;
    s->conn = NULL;
    s->is_connected = false;
    s->awaited = 0;
    s->node += s->load->kind.is_forwarded ? 0 : 1;
    buf_clear(&s->input, SIZE_MAX);
}

/* A load may run into timeouts. Any other error means that it does not do what it is meant to. */
static void take_reply(struct backlog_load *l, struct bytes reply)
{
    struct resp_value v = asker_take(&reply);
    if (v.type != RESP_TYPE_ERROR) {
        l->served++;
        return;
    }
    l->errors++;
    if (client_fate_of_error(l->workload, v.text, true) == FATE_BAD) {
        world_fail(l->workload->world, "the load gets %.*s", (int)v.text.size, v.text.data);
    }
}

static void on_read(void *owner, struct bytes bytes)
{
    struct backlog_sender *s = owner;
    size_t size = 0;
    buf_append_bytes(&s->input, bytes);
    struct bytes rest = buf_bytes(&s->input);
    for (; resp_reply_size(rest, &size) == STATUS_OK; s->awaited--) {
        take_reply(s->load, bytes_of(rest.data, size));
        rest = bytes_of(rest.data + size, rest.size - size);
    }
    buf_drop_front(&s->input, s->input.size - rest.size);
}

static void top_up(struct backlog_sender *s)
{
    struct backlog_load *l = s->load;
    struct buf output = buf_empty(BUF_UNBOUNDED);
    for (; s->awaited + l->replies <= l->kind.depth * l->replies; s->awaited += l->replies) {
        buf_append_bytes(&output, buf_bytes(&l->request));
        if (output.data[output.size - 1] == '#') {
            buf_printf(&output, "%u\n", l->row++ % BACKLOG_ROWS);
        }
    }
    if (output.size > 0) {
        sim_conn_send(s->conn, buf_bytes(&output));
    }
    buf_deinit(&output);
}

void backlog_load_tick(struct backlog_load *l)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    struct sim_network *n = l->workload->network;
    for (struct backlog_sender *s = l->senders; s < l->senders + l->kind.connections; s++) {
        if (s->is_connected) {
            top_up(s);
        } else if (s->conn == NULL) {
            const char *to = n->machines[s->node % n->machine_count]->addresses[SIM_PORT_CLIENT];
            s->conn = sim_connect(n, sim_host_of_client(LOAD_CLIENT), to, &events, s);
        }
    }
}

static void repeat(struct buf *out, const char *text, unsigned count)
{
    for (unsigned i = 0; text != NULL && i < count; i++) {
        buf_append_bytes(out, bytes_of_text(text));
    }
}

/* A request is one array, or has a command in each line. */
static unsigned count_commands(struct bytes request)
{
    unsigned count = 1;
    for (size_t i = 0; request.data[0] != '*' && i + 1 < request.size; i++) {
        count += request.data[i] == '\n' ? 1 : 0;
    }
    return count;
}

void backlog_load_init(struct backlog_load *l,
                       struct workload *workload,
                       const struct backlog_kind *kind,
                       unsigned first_node)
{
    *l = (struct backlog_load){.kind = *kind, .workload = workload};
    buf_init(&l->request, BUF_UNBOUNDED);
    repeat(&l->request, kind->head, 1);
    repeat(&l->request, kind->body, kind->repeats);
    repeat(&l->request, kind->tail, MAX(kind->tail_repeats, 1));
    l->replies = count_commands(buf_bytes(&l->request));
    l->senders = mem_alloc_zero(MAX(kind->connections, 1) * sizeof l->senders[0]);
    for (unsigned i = 0; i < kind->connections; i++) {
        l->senders[i] =
            (struct backlog_sender){.load = l, .node = first_node + (kind->is_forwarded ? 0 : i)};
        buf_init(&l->senders[i].input, BUF_UNBOUNDED);
    }
}

void backlog_load_deinit(struct backlog_load *l)
{
    for (struct backlog_sender *s = l->senders; s < l->senders + l->kind.connections; s++) {
        if (s->is_connected) {
            sim_conn_reset(s->conn);
        } else if (s->conn != NULL) {
            sim_conn_hangup(s->conn);
        }
        buf_deinit(&s->input);
    }
    mem_free(l->senders);
    buf_deinit(&l->request);
}
