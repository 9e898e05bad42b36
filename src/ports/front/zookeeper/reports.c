/*
 * A report is an order about a session that the node sends by itself. It outlives the connection,
 * and is repeated until the tree has answered. So it must be harmless when it comes twice or late.
 * Reports cannot pile up, because only a handshake that the tree has answered leads to any.
 */
#include "base/level.h"
#include "base/mem.h"
#include "ports/front/zookeeper/client.h"

#define RETRY_MS 250u

struct report {
    struct list link;
    struct zk_port *port;
    struct call call;
    struct env_timer timer;
    struct buf order;
    bool is_stopped;
};

static struct report *report_of(struct list *link)
{
    return container_of(link, struct report, link);
}

static void destroy(struct report *e)
{
    list_remove(&e->link);
    call_deinit(&e->call);
    buf_deinit(&e->order);
    mem_free(e);
}

static void send_order(struct env_timer *timer)
{
    struct report *e = container_of(timer, struct report, timer);
    struct call_request request = {
        .group = ZK_GROUP,
        .id = COMMAND_ID_ZKFREE,
        .args = {buf_bytes(&e->order)},
    };
    call_start(&e->call, e->port->server->router, &request);
}

static void on_answered(struct call *call)
{
    struct report *e = container_of(call, struct report, call);
    if (call->outcome == REPLY_VALUE || e->is_stopped) {
        destroy(e);
    } else {
        env_timer_start(e->port->server->env, &e->timer, RETRY_MS);
    }
}

void zk_send_report(const struct zk_client *z, struct zk_order order)
{
    struct zk_port *port = z->port;
    if (z->id == 0 || port->server->level < LEVEL_SESSION_USERS) {
        return;
    }
    struct report *e = mem_alloc_zero(sizeof *e);
    order.session = z->id;
    order.version = z->version;
    e->port = port;
    e->timer.cb = send_order;
    buf_init(&e->order, BUF_UNBOUNDED);
    zk_order_append(&e->order, &order);
    call_init(&e->call, on_answered);
    list_append(&port->reports, &e->link);
    env_timer_start(port->server->env, &e->timer, 0);
}

bool zk_port_has_reports(const struct zk_port *port)
{
    return port != NULL && !list_is_empty(&port->reports);
}

void zk_port_stop(struct zk_port *port)
{
    if (port == NULL) {
        return;
    }
    list_each(link, &port->reports) {
        report_of(link)->is_stopped = true;
        env_timer_stop(port->server->env, &report_of(link)->timer);
    }
}

void zk_destroy_reports(struct zk_port *port)
{
    list_drain(link, &port->reports) {
        destroy(report_of(link));
    }
}
