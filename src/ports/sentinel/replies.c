/* This file answers SENTINEL, with the fields of Redis 7.0. All their values are strings. */
#include <inttypes.h>
#include <stdio.h>

#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/admin/admin.h"
#include "ports/sentinel/internal.h"

#define COMMON_FIELDS 11u
#define MASTER_FIELDS 9u
#define REPLICA_FIELDS 7u
#define SENTINEL_FIELDS 3u
#define NO_MASTER "this node knows of none that reaches a majority; ask another"

static void write_number(struct buf *out, uint64_t value)
{
    char text[sizeof "18446744073709551615"];
    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    resp_write_bulk_text(out, text);
}

static void write_field(struct buf *out, const char *name, uint64_t value)
{
    resp_write_bulk_text(out, name);
    write_number(out, value);
}

static uint64_t silence_ms(const struct cluster *c, uint32_t number)
{
    uint64_t heard_us = c->presences[number - 1].heard_us;
    uint64_t since_us = heard_us != 0 ? heard_us : c->server->started_us;
    return number == c->identity.number ? 0 : (env_now_us(c->env) - since_us) / MS_US;
}

static void write_common(const struct cluster *c,
                         const struct instance *node,
                         struct bytes name,
                         const char *flags,
                         struct buf *out)
{
    resp_field_bulk(out, "name", name);
    resp_field_text(out, "ip", node->host);
    write_field(out, "port", node->port);
    resp_field_text(out, "runid", sentinel_id(c, node->number).text);
    resp_field_text(out, "flags", flags);
    write_field(out, "link-pending-commands", 0);
    write_field(out, "link-refcount", 1);
    write_field(out, "last-ping-sent", 0);
    write_field(out, "last-ok-ping-reply", silence_ms(c, node->number));
    write_field(out, "last-ping-reply", silence_ms(c, node->number));
    write_field(out, "down-after-milliseconds", NODE_PRESENT_MS);
}

static bool is_standby(const struct cluster *c)
{
    return admin_is_replica(c->server->facts.admin);
}

static void write_master(const struct cluster *c,
                         struct command_call *call,
                         const struct instance *master,
                         struct bytes name,
                         size_t other_sentinels)
{
    struct buf *out = call->reply;
    resp_write_map(out, call->resp, COMMON_FIELDS + MASTER_FIELDS);
    write_common(c, master, name, "master", out);
    write_field(out, "info-refresh", silence_ms(c, master->number));
    resp_field_text(out, "role-reported", is_standby(c) ? "slave" : "master");
    write_field(out, "role-reported-time", (env_now_us(c->env) - c->server->started_us) / MS_US);
    write_field(out, "config-epoch", c->map->epoch);
    write_field(out, "num-slaves", is_standby(c) ? 1 : 0);
    write_field(out, "num-other-sentinels", other_sentinels);
    write_field(out, "quorum", map_count_voters(&c->map->groups[NODE_GROUP_METADATA]) / 2 + 1);
    write_field(out, "failover-timeout", c->options.election_timeout_ms);
    write_field(out, "parallel-syncs", 1);
}

/* Clients that check a node's role can read from a standby only if they ask for a replica. */
static void write_replicas(const struct cluster *c,
                           struct command_call *call,
                           const struct instance *node)
{
    struct buf *out = call->reply;
    if (node == NULL || !is_standby(c)) {
        resp_write_array(out, 0);
        return;
    }
    struct buf name = buf_empty(BUF_UNBOUNDED);
    buf_printf(&name, "%s:%u", node->host, (unsigned)node->port);
    resp_write_array(out, 1);
    resp_write_map(out, call->resp, COMMON_FIELDS + REPLICA_FIELDS);
    write_common(c, node, buf_bytes(&name), "slave", out);
    resp_field_text(out, "role-reported", "slave");
    write_field(out, "master-link-down-time", 0);
    resp_field_text(out, "master-link-status", "ok");
    resp_field_text(out, "master-host", node->host);
    write_field(out, "master-port", node->port);
    write_field(out, "slave-priority", 0);
    write_field(out, "slave-repl-offset", 0);
    buf_deinit(&name);
}

/* A name that was only asked for is left out, as the next node might not have it (SENTINEL-3). */
static void write_masters(const struct sentinel *s,
                          struct command_call *call,
                          const struct instance *master)
{
    size_t count = master != NULL ? s->configured.count : 0;
    size_t others = sentinel_find_others(s->cluster, call->client).count;
    resp_write_array(call->reply, count);
    for (size_t i = 0; i < count; i++) {
        write_master(s->cluster, call, master, bytes_of_text(s->configured.text[i]), others);
    }
}

/*
 * Predis and Redisson take nil for a wrong name and give up, but ask the next Sentinel after an
 * error. redis-rb 4 does the opposite, so the two kinds of ports differ.
 */
static void write_address(struct command_call *call, const struct instance *master)
{
    if (master == NULL && call->client->is_at_sentinel) {
        resp_write_error(call->reply, "IDONTKNOW " NO_MASTER);
        return;
    }
    if (master == NULL) {
        resp_write_null_array(call->reply, call->resp);
        return;
    }
    resp_write_array(call->reply, 2);
    resp_write_bulk_text(call->reply, master->host);
    write_number(call->reply, master->port);
}

static void write_sentinels(const struct cluster *c, struct command_call *call)
{
    struct buf *out = call->reply;
    struct other_sentinels others = sentinel_find_others(c, call->client);
    resp_write_array(out, others.count);
    for (size_t i = 0; i < others.count; i++) {
        uint32_t n = others.numbers[i];
        struct instance node;
        bool is_found = sentinel_locate(c, call->client, n, &node);
        ensure(is_found);
        struct redis_id id = sentinel_id(c, n);
        const char *flags = cluster_serves(c, n) ? "sentinel" : "s_down,sentinel";
        resp_write_map(out, call->resp, COMMON_FIELDS + SENTINEL_FIELDS);
        write_common(c, &node, bytes_of_text(id.text), flags, out);
        write_field(out, "last-hello-message", silence_ms(c, n));
        resp_field_text(out, "voted-leader", "?");
        write_field(out, "voted-leader-epoch", 0);
    }
}

static void write_role(const struct sentinel *s, struct buf *out)
{
    resp_write_array(out, 2);
    resp_write_bulk_text(out, "sentinel");
    resp_write_array(out, s->configured.count);
    for (size_t i = 0; i < s->configured.count; i++) {
        resp_write_bulk_text(out, s->configured.text[i]);
    }
}

static void write_quorum(const struct cluster *c, struct command_call *call)
{
    struct other_sentinels others = sentinel_find_others(c, call->client);
    uint32_t count = 1;
    for (size_t i = 0; i < others.count; i++) {
        count += cluster_serves(c, others.numbers[i]) ? 1 : 0;
    }
    buf_printf(call->reply,
               "+OK %" PRIu32
               " usable Sentinels. Quorum and failover authorization can be reached\r\n",
               count);
}

/* The ranking after an election is told within milliseconds, so it must not replace the interim. */
static void note_answer(struct sentinel *s, const struct ranking *ranking)
{
    if (sentinel_ranks_differ(ranking, &s->told) &&
        (ranking->awaits_leader || !sentinel_ranks_differ(&s->answered, &s->told))) {
        s->answered = *ranking;
    }
}

enum command_result sentinel_answer(struct sentinel *s, struct command_call *call)
{
    const struct cluster *c = s->cluster;
    if (call->arg_count > 2 && !master_names_have(&s->configured, call->args[2])) {
        if (!master_name_is_valid(call->args[2])) {
            return command_failf(
                call,
                "ERR the name of a master has 1 to %u bytes, and no blanks or control characters",
                LIMIT_MASTER_NAME_BYTES);
        }
        struct audience *audience = call->client->is_at_sentinel ? &s->at_port : &s->ordinary;
        master_names_add(&audience->asked, call->args[2]);
    }
    struct ranking ranking;
    struct instance master;
    sentinel_rank(c, &ranking);
    bool is_known = sentinel_choose(c, &ranking, call->client, &master);
    if (is_known) {
        note_answer(s, &ranking);
    }
    switch ((enum sentinel_question)call->command->form) {
    case SENTINEL_ADDRESS:
        write_address(call, is_known ? &master : NULL);
        break;
    case SENTINEL_MASTER:
        if (!is_known) {
            return command_fail(call, "CLUSTERDOWN " NO_MASTER);
        }
        write_master(c, call, &master, call->args[2], sentinel_find_others(c, call->client).count);
        break;
    case SENTINEL_MASTERS:
        write_masters(s, call, is_known ? &master : NULL);
        break;
    case SENTINEL_MYID:
        resp_write_bulk_text(call->reply, sentinel_id(c, c->identity.number).text);
        break;
    case SENTINEL_QUORUM:
        if (!is_known) {
            return command_fail(call, "NOQUORUM " NO_MASTER);
        }
        write_quorum(c, call);
        break;
    case SENTINEL_REPLICAS:
        write_replicas(c, call, is_known ? &master : NULL);
        break;
    case SENTINEL_ROLE:
        write_role(s, call->reply);
        break;
    case SENTINEL_SENTINELS:
        write_sentinels(c, call);
        break;
    }
    return COMMAND_DONE;
}
