/*
 * This file renews the leases of sessions, and holds output back that a lease does not cover.
 *
 * A client believes in its session for two thirds of the timeout T after it has heard anything. A
 * renewal that was sent at s holds until s + T + slack (LOCK-5), of which an eighth is left to the
 * clocks and the way to the client. As 1/5 + 2/3 < 7/8, output may leave until s + T/5 + 7/8 slack.
 */
#include "base/units.h"
#include "model/lock/request.h"
#include "ports/front/zookeeper/client.h"

#define SURE_SLACK_US ((uint64_t)ZK_LEASE_SLACK_MS * MS_US / 8 * 7)
#define RETRY_MS 20u

static struct zk_client *client_of(struct list *link)
{
    return container_of(link, struct zk_client, renewal_link);
}

static bool has_lease(const struct zk_client *z)
{
    return z->phase == ZK_PHASE_ATTACHED || z->phase == ZK_PHASE_LEAVING;
}

bool zk_lease_holds_output(const struct zk_client *z)
{
    uint64_t until_us = z->renewed_us + (uint64_t)z->timeout_ms * MS_US / 5 + SURE_SLACK_US;
    return has_lease(z) && z->connection->output.size > 0 &&
           env_now_us(z->port->server->env) >= until_us;
}

/* Events alone must not keep the session of a client that hangs (ZK-10). */
static bool deserves_output(const struct zk_client *z)
{
    uint64_t silent_us = env_now_us(z->port->server->env) - z->heard_us;
    return !z->connection->is_sending &&
           (z->has_reply || connection_has_unrun_input(z->connection) ||
            silent_us < (uint64_t)z->timeout_ms * MS_US / 2);
}

bool zk_lease_is_due(const struct zk_client *z)
{
    return has_lease(z) && list_is_empty(&z->renewal_link) &&
           (z->heard_us > z->renewed_us + SURE_SLACK_US ||
            (zk_lease_holds_output(z) && deserves_output(z)));
}

void zk_lease_renew_if_due(struct zk_client *z)
{
    struct zk_renewals *all = &z->port->renewals;
    if (zk_lease_is_due(z)) {
        list_append(&all->wanted, &z->renewal_link);
        if (!all->call.is_busy) {
            env_timer_start_if_idle(z->port->server->env, &all->timer, 0);
        }
    }
}

static void ask(struct env_timer *timer)
{
    struct zk_port *port = container_of(timer, struct zk_port, renewals.timer);
    struct zk_renewals *all = &port->renewals;
    struct buf stubs;
    if (list_is_empty(&all->wanted)) {
        return;
    }
    buf_init(&stubs, (size_t)LOCK_STUBS_MAX * LOCK_STUB_BYTES);
    for (uint32_t i = 0; i < LOCK_STUBS_MAX && !list_is_empty(&all->wanted); i++) {
        struct zk_client *z = client_of(list_take_first(&all->wanted));
        z->renewal_place = i;
        list_append(&all->asked, &z->renewal_link);
        lock_stub_append(&stubs, &(struct lock_stub){.number = z->id, .version = z->version});
    }
    lock_request_append(&port->scratch,
                        &(struct lock_request){.verb = LOCK_RENEW, .items = buf_bytes(&stubs)});
    struct call_request request = {
        .group = ZK_GROUP,
        .id = COMMAND_ID_LOCKREAD,
        .args = {buf_bytes(&port->scratch)},
        .is_renewal = true,
    };
    all->asked_us = env_now_us(port->server->env);
    call_start(&all->call, port->server->router, &request);
    buf_clear(&port->scratch, ZK_SCRATCH_BYTES_KEPT);
    buf_deinit(&stubs);
}

static bool find_stub(const struct call *call, uint32_t place, struct lock_stub *out_stub)
{
    size_t at = (size_t)place * LOCK_STUB_BYTES;
    if (call->outcome != REPLY_VALUE || call->value.text.size <= at) {
        return false;
    }
    struct bytes rest = bytes_of(call->value.text.data + at, call->value.text.size - at);
    return lock_stub_take(&rest, out_stub);
}

static void on_answered(struct call *call)
{
    struct zk_port *port = container_of(call, struct zk_port, renewals.call);
    struct zk_renewals *all = &port->renewals;
    bool has_renewed = false;
    list_drain(link, &all->asked) {
        struct zk_client *z = client_of(link);
        struct lock_stub stub;
        bool is_answered = find_stub(call, z->renewal_place, &stub);
        if (is_answered && (stub.number != z->id || stub.version != z->version)) {
            zk_client_lose_session(z);
        } else if (is_answered && stub.left_ms > 0) {
            z->renewed_us = all->asked_us;
            has_renewed = true;
            session_mark_dirty(&z->connection->session);
        } else {
            list_append(&all->wanted, link);
        }
    }
    if (!list_is_empty(&all->wanted)) {
        env_timer_start(port->server->env, &all->timer, has_renewed ? 0 : RETRY_MS);
    }
}

void zk_renewals_init(struct zk_renewals *all)
{
    call_init(&all->call, on_answered);
    all->timer.cb = ask;
    list_init(&all->wanted);
    list_init(&all->asked);
}
