/* This file admits and runs the commands of the Sentinel port, and writes its INFO. */
#include <inttypes.h>

#include "base/config/address.h"
#include "base/protocol/resp_writer.h"
#include "base/redis_version.h"
#include "base/units.h"
#include "base/version.h"
#include "command/admin/client_audit.h"
#include "command/admin/login.h"
#include "command/pubsub.h"
#include "command/rights.h"
#include "ports/sentinel/port.h"

/* An event visits all subscriptions in one turn, so there are only so many for each place. */
#define MEAN_SUBSCRIPTIONS 8u
#define DAY_S 86400u

/* ---- INFO ------------------------------------------------------------------------------------ */

static void write_server(const struct sentinel_port *p, struct buf *out)
{
    const struct cluster *c = p->sentinel->cluster;
    uint64_t uptime_s = (env_now_us(p->env) - c->server->started_us) / SECOND_US;
    buf_printf(out, "redis_version:%s\r\n", redis_version(command_is_held_back(&p->facts)).text);
    buf_append_text(out, "dougong_version:" DOUGONG_VERSION "\r\nredis_mode:sentinel\r\n");
    buf_printf(out, "run_id:%s\r\n", sentinel_id(c, c->identity.number).text);
    buf_printf(out, "tcp_port:%u\r\n", (unsigned)address_port(bytes_of_text(p->caller->local)));
    buf_printf(out, "uptime_in_seconds:%" PRIu64 "\r\n", uptime_s);
    buf_printf(out, "uptime_in_days:%" PRIu64 "\r\n", uptime_s / DAY_S);
}

static void write_clients(const struct sentinel_port *p, struct buf *out)
{
    buf_printf(out, "connected_clients:%" PRIu32 "\r\n", p->connected);
    buf_printf(out, "maxclients:%" PRIu32 "\r\nblocked_clients:0\r\n", p->max_clients);
}

static void write_stats(const struct sentinel_port *p, struct buf *out)
{
    buf_printf(out, "total_connections_received:%" PRIu64 "\r\n", p->accepted - p->rejected);
    buf_printf(out, "total_commands_processed:%" PRIu64 "\r\n", p->commands);
    buf_printf(out, "rejected_connections:%" PRIu64 "\r\n", p->rejected);
}

static void write_masters(const struct sentinel_port *p, struct buf *out)
{
    const struct sentinel *s = p->sentinel;
    struct ranking ranking;
    struct instance master = {.host = "?"};
    sentinel_rank(s->cluster, &ranking);
    bool is_known = sentinel_choose(s->cluster, &ranking, p->caller, &master);
    size_t sentinels = 1 + sentinel_find_others(s->cluster, p->caller).count;
    buf_printf(out, "sentinel_masters:%zu\r\n", (size_t)s->configured.count);
    buf_append_text(out,
                    "sentinel_tilt:0\r\nsentinel_tilt_since_seconds:-1\r\n"
                    "sentinel_running_scripts:0\r\nsentinel_scripts_queue_length:0\r\n"
                    "sentinel_simulate_failure_flags:0\r\n");
    for (size_t i = 0; i < s->configured.count; i++) {
        buf_printf(out,
                   "master%zu:name=%s,status=%s,address=%s:%u,slaves=0,sentinels=%zu\r\n",
                   i,
                   s->configured.text[i],
                   is_known ? "ok" : "sdown",
                   master.host,
                   (unsigned)master.port,
                   sentinels);
    }
}

static bool is_wanted(const char *section, const struct bytes *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (bytes_equal_nocase(names[i], section) || bytes_equal_nocase(names[i], "all") ||
            bytes_equal_nocase(names[i], "default") || bytes_equal_nocase(names[i], "everything")) {
            return true;
        }
    }
    return count == 0;
}

static void write_info(void *owner,
                       const struct client *client,
                       const struct bytes *names,
                       size_t count,
                       struct buf *out)
{
    static const struct {
        const char *name;
        const char *title;
        void (*write)(const struct sentinel_port *p, struct buf *out);
    } sections[] = {
        {"server", "Server", write_server},
        {"clients", "Clients", write_clients},
        {"stats", "Stats", write_stats},
        {"sentinel", "Sentinel", write_masters},
    };
    const struct sentinel_port *p = owner;
    ensure(client == p->caller);
    for (size_t i = 0; i < COUNT_OF(sections); i++) {
        if (is_wanted(sections[i].name, names, count)) {
            buf_printf(out, "%s# %s\r\n", out->size > 0 ? "\r\n" : "", sections[i].title);
            sections[i].write(p, out);
        }
    }
}

/* ---- what the handlers see ------------------------------------------------------------------- */

static enum command_result answer(void *owner, struct command_call *call)
{
    const struct sentinel_port *p = owner;
    return sentinel_answer(p->sentinel, call);
}

static void each_client(void *owner,
                        uint64_t first_id,
                        bool (*fn)(void *ctx, struct client *client),
                        void *ctx)
{
    const struct sentinel_port *p = owner;
    if (p->caller->id >= first_id) {
        (void)fn(ctx, p->caller);
    }
}

void sentinel_port_init_facts(struct sentinel_port *p)
{
    p->clients = (struct command_clients){.each = each_client, .owner = p};
    p->facts = (struct command_server){
        .info = write_info,
        .sentinel = answer,
        .owner = p,
        .clients = &p->clients,
        .pubsub = p->sentinel->at_port.pubsub,
        .acl = &p->acl,
    };
}

/* ---- admitting ------------------------------------------------------------------------------- */

static bool subscriptions_fit(const struct sentinel_port *p, const struct command_call *call)
{
    size_t count = command_channel_count(call->command, call->arg_count);
    uint64_t most = (uint64_t)p->max_clients * MEAN_SUBSCRIPTIONS + LIMIT_SENTINEL_SUBSCRIPTIONS;
    bool fits = sentinel_subscriptions_of(call->client) + count <= LIMIT_SENTINEL_SUBSCRIPTIONS &&
                (count == 0 || p->subscriptions + count <= most);
    for (size_t i = 1; i <= count; i++) {
        fits = fits && call->args[i].size <= LIMIT_SENTINEL_CHANNEL_BYTES;
    }
    if (!fits) {
        resp_write_errorf(call->reply,
                          "ERR a Sentinel takes %u subscriptions from a connection and %" PRIu64
                          " from all, with names of up to %u bytes",
                          LIMIT_SENTINEL_SUBSCRIPTIONS,
                          most,
                          LIMIT_SENTINEL_CHANNEL_BYTES);
    }
    return fits;
}

/* Sets call->command, or returns false after writing the error. */
static bool admit(const struct sentinel_port *p, struct command_call *call)
{
    const struct command *c = command_find(call->args, 1);
    if (c == NULL || !c->is_of_sentinel) {
        command_refuse_unknown(call->args, call->arg_count, call->reply);
        return false;
    }
    c = call->command = command_resolve(call->args, call->arg_count, call->reply);
    if (c == NULL) {
        return false;
    }
    if (client_must_log_in(call->client) && (c->flags & COMMAND_NO_AUTH) == 0) {
        client_audit_refused_command(&p->acl, call->client, c, AUDIT_REASON_LOGIN);
        resp_write_error(call->reply, "NOAUTH Authentication required.");
        return false;
    }
    if (!c->is_of_sentinel) {
        resp_write_errorf(call->reply,
                          "ERR this port is only a Sentinel, and does not have '%s'",
                          command_name(c).text);
        return false;
    }
    return command_fits_subscriber(c, call->client, call->reply) && subscriptions_fit(p, call);
}

/* Health checks, and Redisson before it logs in, send PING without a password. */
static void note_error(const struct sentinel_port *p, const struct command_call *call)
{
    struct bytes text = bytes_of(call->reply->data + 1, call->reply->size - strlen("-\r\n"));
    const struct command *c = command_find(call->args, 1);
    unsigned flags = c != NULL ? c->flags : 0;
    enum failure_cause cause = failure_cause_of_error(text);
    if ((flags & (COMMAND_READ | COMMAND_WRITE)) != 0) {
        cause = FAILURE_MODE;
        text = bytes_of_text("this port is only a Sentinel"); /* The error quotes arguments. */
    } else if (cause == FAILURE_LOGIN) {
        cause = command_may_be_probe(call->command) ? FAILURE_PROBE : FAILURE_SENTINEL_LOGIN;
    } else if (cause != FAILURE_SENTINEL_LIMIT) {
        return;
    }
    sentinel_port_note_failure(p, call->client, cause, text);
}

/* A certificate that names a user of the cluster stands in for the port's password (ACL-15). */
static void certify(const struct sentinel_port *p, struct client *c)
{
    if (c->certified_names == NULL || c->login == CLIENT_LOGIN_PROVED || user_is_open(c->user)) {
        return;
    }
    const struct user *user = client_certified_user(c, &p->sentinel->cluster->server->acl);
    if (user != NULL && c->login != CLIENT_LOGIN_IMPLIED) {
        client_audit_login(&p->acl, c, buf_bytes(&user->name), "certificate");
    } else if (user == NULL && c->login != CLIENT_LOGIN_NONE) {
        struct bytes name = bytes_of(c->certified_names, strcspn(c->certified_names, "\n"));
        struct verdict v = {.reason = DENIAL_CERTIFICATE, .object = name};
        verdict_log(&v, &p->facts, c, "toplevel", &name);
    }
    c->login = user != NULL ? CLIENT_LOGIN_IMPLIED : CLIENT_LOGIN_NONE;
}

/* Returns false with a delay, or after writing the error. */
static bool pass_throttle(const struct sentinel_port *p,
                          struct command_call *call,
                          uint32_t *out_delay_ms)
{
    struct client *c = call->client;
    struct credentials given;
    if (!command_credentials(call->command, call->args, call->arg_count, &given)) {
        return true;
    }
    *out_delay_ms = client_begin_attempt(c, &p->acl, client_guess(c, &given));
    if (*out_delay_ms > 0) {
        client_watch_attempt(c, call->command, call->args, call->arg_count);
        return false;
    }
    if (client_is_throttled(c)) {
        client_fail_attempt(c, &p->facts);
        resp_write_error(call->reply, LOGIN_THROTTLED);
        return false;
    }
    const struct user *user = users_find(&p->acl.users, given.user);
    client_settle_attempt(c, &p->facts, credentials_are_right(&p->acl, user, &given));
    return true;
}

uint32_t sentinel_port_run(struct sentinel_port *p,
                           struct client *client,
                           const struct bytes *args,
                           size_t arg_count,
                           struct buf *out)
{
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    struct command_call call = {
        .args = args,
        .arg_count = arg_count,
        .resp = client->resp,
        .reply = &reply,
        .client = client,
        .server = &p->facts,
    };
    client->now_us = client->active_us = env_now_us(p->env);
    uint32_t delay_ms = 0;
    certify(p, client);
    if (admit(p, &call) && pass_throttle(p, &call, &delay_ms)) {
        ensure(call.command->policy == COMMAND_LOCAL);
        client->last_command = call.command;
        p->commands++;
        p->caller = client;
        (void)call.command->handler(&call);
        while (client->names_done > 0) {
            buf_append_bytes(out, buf_bytes(&reply));
            buf_clear(&reply, SIZE_MAX);
            (void)call.command->handler(&call);
        }
        p->caller = NULL;
    }
    if (reply.size > 0 && reply.data[0] == '-') {
        note_error(p, &call);
    }
    buf_append_bytes(out, buf_bytes(&reply));
    buf_deinit(&reply);
    return delay_ms;
}
