/*
 * These rows stand outside the command table, where the same names are refused (refused.c). So the
 * plain port is a standalone Redis, and arities and the rules of users hold for both.
 */
#include "command/admin/cluster_mode.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/help.h"
#include "command/keys/scan.h"
#include "model/data/topology.h"

#define TEXT_BYTES_MAX MIB

static bool begins_with(const struct buf *name, const char *prefix)
{
    size_t size = strlen(prefix);
    return name->size >= size && memcmp(name->data, prefix, size) == 0;
}

bool cluster_mode_has_habit(const struct client *client, enum cluster_habit habit)
{
    static const struct {
        const char *name; /* begins its CLIENT SETINFO, or the name that it gives a connection */
        unsigned habits;
    } libraries[] = {
        {"Glide", HABIT_MULTIPLEXES},
        {"go-redis", HABIT_NEEDS_CLOSE},
        {"ioredis", HABIT_MULTIPLEXES | HABIT_NEEDS_CLOSE},
        {"iovalkey", HABIT_MULTIPLEXES | HABIT_NEEDS_CLOSE},
        {"jedis", HABIT_ROUTES_BY_TAG},
        {"Lettuce", HABIT_MULTIPLEXES},
        {"node-redis", HABIT_MULTIPLEXES},
        {"phpredis", HABIT_NEEDS_REPLICAS},
        {"rueidis", HABIT_MULTIPLEXES},
        {"SE.Redis", HABIT_MULTIPLEXES},
    };
    const struct buf *name = client->library_name.size > 0 ? &client->library_name : &client->name;
    for (size_t i = 0; i < COUNT_OF(libraries); i++) {
        if (begins_with(name, libraries[i].name)) {
            return (libraries[i].habits & habit) != 0;
        }
    }
    /* A client that does not say what it is may be phpredis. */
    return habit == HABIT_NEEDS_REPLICAS && client->library_name.size == 0 && client->resp == 2;
}

struct host_and_port {
    struct bytes host;
    uint16_t port;
};

static struct host_and_port address_of(const struct client *client, uint32_t node)
{
    struct host_and_port a = {0};
    /* Another node's address is text from the map, and a wrong one merely stays empty. */
    (void)address_split(bytes_of_text(client->topology->nodes[node].address), &a.host, &a.port);
    if (address_host_is_any(a.host)) {
        a.host = address_host(bytes_of_text(client->local));
    }
    return a;
}

/* As in Redis, an IPv6 host has no brackets here or in CLUSTER NODES. */
void cluster_mode_write_moved(const struct client *client,
                              uint16_t slot,
                              uint32_t node,
                              struct buf *reply)
{
    struct host_and_port a = address_of(client, node);
    resp_write_errorf(reply,
                      "MOVED %u %.*s:%u",
                      (unsigned)slot,
                      (int)a.host.size,
                      (const char *)a.host.data,
                      (unsigned)a.port);
}

static const struct topology *updated(const struct command_call *call)
{
    struct topology *t = call->client->topology;
    ensure(t != NULL);
    t->update(t);
    return t;
}

/* ---- the topology ---------------------------------------------------------------------------- */

struct layout {
    const struct topology *topology;
    struct topology_ranges ranges;
    uint32_t range_counts[LIMIT_NODES + 1];
    uint32_t known;   /* nodes with the port, also those that have failed */
    uint32_t masters; /* listed nodes that have slots */
};

static void lay_out(const struct command_call *call, struct layout *out)
{
    *out = (struct layout){.topology = updated(call)};
    topology_ranges(out->topology, &out->ranges);
    for (uint32_t i = 0; i < out->ranges.count; i++) {
        out->range_counts[out->ranges.items[i].master]++;
    }
    for (uint32_t n = 1; n <= out->topology->node_count; n++) {
        out->known += out->topology->nodes[n].has_port ? 1 : 0;
        out->masters += out->range_counts[n] > 0 ? 1 : 0;
    }
}

/* A node that is cut off would claim all slots. After an error, clients ask the next one. */
static enum command_result describe(struct command_call *call,
                                    void (*reply)(struct command_call *call,
                                                  const struct layout *l))
{
    struct layout l;
    lay_out(call, &l);
    if (l.topology->why_down != NULL) {
        return command_failf(call, "CLUSTERDOWN %s", l.topology->why_down);
    }
    reply(call, &l);
    return COMMAND_DONE;
}

/* No other node can be listed as a replica, because each is a master (SLOTS-11). */
static void write_slots(struct command_call *call, const struct layout *l)
{
    size_t copies = cluster_mode_has_habit(call->client, HABIT_NEEDS_REPLICAS) ? 2 : 1;
    struct buf *out = call->reply;
    resp_write_array(out, l->ranges.count);
    for (uint32_t i = 0; i < l->ranges.count; i++) {
        struct topology_range range = l->ranges.items[i];
        struct host_and_port a = address_of(call->client, range.master);
        resp_write_array(out, 2 + copies);
        resp_write_integer(out, range.first);
        resp_write_integer(out, range.last);
        for (size_t copy = 0; copy < copies; copy++) {
            resp_write_array(out, 4);
            resp_write_bulk(out, a.host);
            resp_write_integer(out, a.port);
            resp_write_bulk_text(out, l->topology->nodes[range.master].id.text);
            resp_write_map(out, call->resp, 0);
        }
    }
}

static void write_shard(struct command_call *call, const struct layout *l, uint32_t node)
{
    struct buf *out = call->reply;
    struct host_and_port a = address_of(call->client, node);
    resp_write_map(out, call->resp, 2);
    resp_write_bulk_text(out, "slots");
    resp_write_array(out, (size_t)2 * l->range_counts[node]);
    for (uint32_t i = 0; i < l->ranges.count; i++) {
        if (l->ranges.items[i].master == node) {
            resp_write_integer(out, l->ranges.items[i].first);
            resp_write_integer(out, l->ranges.items[i].last);
        }
    }
    resp_write_bulk_text(out, "nodes");
    resp_write_array(out, 1);
    resp_write_map(out, call->resp, 7);
    resp_field_text(out, "id", l->topology->nodes[node].id.text);
    resp_field_integer(out, call->client->is_tls ? "tls-port" : "port", a.port);
    resp_field_bulk(out, "ip", a.host);
    resp_field_bulk(out, "endpoint", a.host);
    resp_field_text(out, "role", "master");
    resp_field_integer(out, "replication-offset", 0);
    resp_field_text(out, "health", l->topology->nodes[node].is_listed ? "online" : "fail");
}

static void write_shards(struct command_call *call, const struct layout *l)
{
    resp_write_array(call->reply, l->known);
    for (uint32_t n = 1; n <= l->topology->node_count; n++) {
        if (l->topology->nodes[n].has_port) {
            write_shard(call, l, n);
        }
    }
}

/* There is no cluster bus, so its port and the times of its pings are 0. */
static void append_node(const struct client *client,
                        const struct layout *l,
                        uint32_t node,
                        struct buf *text)
{
    struct host_and_port a = address_of(client, node);
    const struct topology_node *row = &l->topology->nodes[node];
    buf_printf(text, "%s ", row->id.text);
    buf_append_bytes(text, a.host);
    buf_printf(text,
               ":%u@0 %smaster%s - 0 0 %" PRIu64 " %s",
               (unsigned)a.port,
               node == l->topology->self ? "myself," : "",
               row->is_listed ? "" : ",fail",
               row->epoch,
               row->is_listed ? "connected" : "disconnected");
    for (uint32_t i = 0; i < l->ranges.count; i++) {
        struct topology_range range = l->ranges.items[i];
        if (range.master == node && range.first == range.last) {
            buf_printf(text, " %u", (unsigned)range.first);
        } else if (range.master == node) {
            buf_printf(text, " %u-%u", (unsigned)range.first, (unsigned)range.last);
        }
    }
    buf_append_text(text, "\n");
}

static void write_nodes(struct command_call *call, const struct layout *l)
{
    struct buf text = buf_empty(TEXT_BYTES_MAX);
    for (uint32_t n = 1; n <= l->topology->node_count; n++) {
        if (l->topology->nodes[n].has_port) {
            append_node(call->client, l, n, &text);
        }
    }
    resp_write_verbatim(call->reply, call->resp, "txt", buf_bytes(&text));
    buf_deinit(&text);
}

static enum command_result slots_run(struct command_call *call)
{
    return describe(call, write_slots);
}

static enum command_result shards_run(struct command_call *call)
{
    return describe(call, write_shards);
}

static enum command_result nodes_run(struct command_call *call)
{
    return describe(call, write_nodes);
}

static enum command_result info_run(struct command_call *call)
{
    struct layout l;
    lay_out(call, &l);
    bool is_up = l.topology->why_down == NULL;
    const struct {
        const char *name;
        uint64_t value;
    } fields[] = {
        {"cluster_slots_assigned", SLOT_COUNT},
        {"cluster_slots_ok", is_up ? SLOT_COUNT : 0},
        {"cluster_slots_pfail", 0},
        {"cluster_slots_fail", is_up ? 0 : SLOT_COUNT},
        {"cluster_known_nodes", l.known},
        {"cluster_size", l.masters},
        {"cluster_current_epoch", l.topology->epoch},
        {"cluster_my_epoch", l.topology->nodes[l.topology->self].epoch},
        {"cluster_stats_messages_sent", 0},
        {"cluster_stats_messages_received", 0},
        {"total_cluster_links_buffer_limit_exceeded", 0},
    };
    struct buf text = buf_empty(TEXT_BYTES_MAX);
    buf_printf(&text, "cluster_state:%s\r\n", is_up ? "ok" : "fail");
    for (size_t i = 0; i < COUNT_OF(fields); i++) {
        buf_printf(&text, "%s:%" PRIu64 "\r\n", fields[i].name, fields[i].value);
    }
    resp_write_verbatim(call->reply, call->resp, "txt", buf_bytes(&text));
    buf_deinit(&text);
    return COMMAND_DONE;
}

/* ---- small questions ------------------------------------------------------------------------- */

static enum command_result myid_run(struct command_call *call)
{
    const struct topology *t = updated(call);
    resp_write_bulk_text(call->reply, t->nodes[t->self].id.text);
    return COMMAND_DONE;
}

static enum command_result keyslot_run(struct command_call *call)
{
    if (call->args[2].size > LIMIT_KEY_BYTES) {
        return command_failf(call, "ERR key is longer than %u bytes", LIMIT_KEY_BYTES);
    }
    return command_integer(call, slot_of_key(call->args[2]));
}

static enum command_result none_run(struct command_call *call)
{
    resp_write_array(call->reply, 0);
    return COMMAND_DONE;
}

/* Returns false after writing the error. */
static bool names_a_node(struct command_call *call)
{
    const struct topology *t = updated(call);
    for (uint32_t n = 1; n <= t->node_count; n++) {
        if (t->nodes[n].has_port && bytes_equal_text(call->args[2], t->nodes[n].id.text)) {
            return true;
        }
    }
    resp_write_errorf(call->reply, "ERR Unknown node %s", argument_shown(call->args[2]).text);
    return false;
}

static enum command_result replicas_run(struct command_call *call)
{
    return names_a_node(call) ? none_run(call) : COMMAND_ERROR;
}

static enum command_result failure_reports_run(struct command_call *call)
{
    if (!names_a_node(call)) {
        return COMMAND_ERROR;
    }
    return command_integer(call, 0);
}

/* ---- the table ------------------------------------------------------------------------------- */

static const char *const help_lines[] = {
    "COUNTKEYSINSLOT <slot>",
    "    Return the number of keys in <slot>.",
    "GETKEYSINSLOT <slot> <count>",
    "    Return up to <count> names of keys in <slot>.",
    "INFO",
    "    Return information about the cluster.",
    "KEYSLOT <key>",
    "    Return the hash slot for <key>.",
    "MYID",
    "    Return the node id.",
    "NODES",
    "    Return a line for each node, with its slots.",
    "SHARDS",
    "    Return each node with its slots.",
    "SLOTS",
    "    Return each range of slots with its node.",
    NULL,
};

#define SUBCOMMAND .container = "cluster", .section = SECTION_CLUSTER
#define QUESTION(name_, handler_, arity_, syntax_, since_, summary_)                               \
    {                                                                                              \
        SUBCOMMAND, .name = (name_), .handler = (handler_), .flags = COMMAND_STALE_OK,             \
                    .arity = (arity_), .syntax = (syntax_), .since = (since_),                     \
                    .summary = (summary_)                                                          \
    }
/* The router runs these, as it does KEYS. */
#define SLOT_SCAN(name_, form_, arity_, syntax_, summary_)                                         \
    {                                                                                              \
        SUBCOMMAND, .name = (name_), .form = (form_), .policy = COMMAND_CLUSTER_SCAN,              \
                    .flags = COMMAND_READ | COMMAND_NO_MULTI, .also_in = CATEGORY_KEYSPACE,        \
                    .arity = (arity_), .syntax = (syntax_), .since = "3.0.0",                      \
                    .summary = (summary_)                                                          \
    }
/* Any node answers any read, and no slot is ever half moved, so these have nothing to change. */
#define NO_EFFECT(name_)                                                                           \
    {                                                                                              \
        .name = (name_), .handler = command_ok, .section = SECTION_CLUSTER,                        \
        .also_in = CATEGORY_CONNECTION, .arity = 1, .since = "3.0.0",                              \
        .summary = "Do nothing, as any node runs any command",                                     \
        .flags = COMMAND_STALE_OK | COMMAND_FAST                                                   \
    }

static const struct command subcommands[] = {
    QUESTION("slots", slots_run, 2, NULL, "3.0.0", "Get each range of slots with its nodes"),
    QUESTION("shards", shards_run, 2, NULL, "7.0.0", "Get each shard with its slots and nodes"),
    QUESTION("nodes", nodes_run, 2, NULL, "3.0.0", "Get a line about each node"),
    {
        SUBCOMMAND,
        .name = "info",
        .handler = info_run,
        .arity = 2,
        .flags = COMMAND_STALE_OK,
        .outage = OUTAGE_OBSERVES,
        .since = "3.0.0",
        .summary = "Get the state of the cluster",
    },
    QUESTION("myid", myid_run, 2, NULL, "3.0.0", "Get the id of this node"),
    QUESTION("myshardid", myid_run, 2, NULL, "7.2.0", "Get the id of this node's shard"),
    QUESTION("keyslot", keyslot_run, 3, "name", "3.0.0", "Get the slot of a key"),
    QUESTION("links", none_run, 2, NULL, "7.0.0", "List the links of the cluster bus"),
    QUESTION("replicas", replicas_run, 3, "node-id", "5.0.0", "List the replicas of a master"),
    QUESTION("slaves", replicas_run, 3, "node-id", "3.0.0", "List the replicas of a master"),
    QUESTION("count-failure-reports",
             failure_reports_run,
             3,
             "node-id",
             "3.0.0",
             "Count the reports that a node has failed"),
    SLOT_SCAN("countkeysinslot", SCAN_FORM_SLOT_COUNT, 3, "slot:int", "Count the keys of a slot"),
    SLOT_SCAN("getkeysinslot",
              SCAN_FORM_SLOT_KEYS,
              4,
              "slot:int count:int",
              "List the keys of a slot"),
    {SUBCOMMAND, HELP_COMMAND(help_lines), .since = "5.0.0", .summary = HELP_SUMMARY},
    {.name = NULL},
};

const struct command command_table_cluster_mode[] = {
    {
        .name = "cluster",
        CONTAINER_COMMAND(subcommands),
        .section = SECTION_CLUSTER,
        .since = "3.0.0",
        .summary = "A container for cluster commands",
    },
    NO_EFFECT("asking"),
    NO_EFFECT("readonly"),
    NO_EFFECT("readwrite"),
    {.name = NULL},
};

static const struct command other_subcommand = {
    .name = "cluster",
    .handler = command_refuse,
    .flags = COMMAND_REFUSED | COMMAND_STALE_OK,
    .hint = "ERR slots and leaders move by themselves here; see DOUGONG HELP",
};

const struct command *cluster_mode_command(const struct command *refused)
{
    ensure((refused->flags & COMMAND_REFUSED) != 0);
    bool is_sub = command_container_role(refused) == ROLE_OF_SLOTS;
    const struct command *own = command_find_in(is_sub ? subcommands : command_table_cluster_mode,
                                                bytes_of_text(refused->name));
    if (own != NULL) {
        return own;
    }
    return is_sub ? &other_subcommand : refused;
}
