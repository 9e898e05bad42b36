/*
 * A client gives its connection up if it hears nothing, even while a request of its own is merely
 * slow. So when a connection's replies stand still, its pings are answered ahead of their turn,
 * also those that are still in the input (ZK-30). Clients know such a reply by its fixed xid. It
 * has the zxid of the last reply, and waits for a renewal like all output (ZK-9).
 */
#include "base/assert.h"
#include "base/units.h"
#include "ports/front/zookeeper/client.h"

/* Clients wait for a ping's reply for a third of the timeout. It passes after about an eighth. */
#define LOOKS_PER_TIMEOUT 32u
#define LOOKS_IN_ORDER 4u
/* A client that has got no other reply for so long had better try the next node. */
#define STALLED_MS_MAX 120000u
#define SEARCH_BYTES (2 * LIMIT_INPUT_AHEAD_BYTES)

static bool is_ping(const struct zk_request *r)
{
    return r->verb == 0 && r->xid == ZK_XID_PING;
}

bool zk_ping_was_answered(struct zk_client *z, const struct zk_request *r)
{
    if (z->pings.ahead == 0 || !is_ping(r)) {
        return false;
    }
    z->pings.ahead--;
    return true;
}

static uint32_t count_pings(const struct zk_client *z)
{
    uint32_t count = 0;
    list_each(link, &z->requests) {
        count += is_ping(container_of(link, struct zk_request, link)) ? 1 : 0;
    }
    struct buf copy = buf_empty(SEARCH_BYTES);
    input_copy(&z->connection->input, &copy);
    for (struct decoder input = decoder_of(buf_bytes(&copy));;) {
        struct decoder packet = decoder_of(jute_bytes(&input));
        (void)jute_i32(&packet);
        int32_t opcode = jute_i32(&packet);
        if (packet.has_failed || opcode == ZK_CLOSE) {
            break;
        }
        count += opcode == ZK_PING ? 1 : 0;
    }
    buf_deinit(&copy);
    return count;
}

static void answer_ahead(struct zk_client *z)
{
    z->pings.is_counted = true;
    for (uint32_t count = count_pings(z); z->pings.ahead < count; z->pings.ahead++) {
        reached("zookeeper: a ping passes a slow request");
        zk_write_ping_reply(z);
        z->heard_us = MAX(z->heard_us, z->pings.read_us);
        session_mark_dirty(&z->connection->session);
    }
}

static bool awaits_reply(const struct zk_client *z)
{
    const struct connection *c = z->connection;
    return z->timeout_ms > 0 && !c->session.is_closing && !c->session.is_cut &&
           (c->session.request_count > 0 || connection_has_unrun_input(c));
}

static uint32_t look_ms(const struct zk_client *z)
{
    return z->timeout_ms / LOOKS_PER_TIMEOUT + 1;
}

static void look(struct env_timer *timer)
{
    struct zk_client *z = container_of(timer, struct zk_client, pings.timer);
    struct zk_pings *p = &z->pings;
    if (!awaits_reply(z) || ++p->looks > LOOKS_IN_ORDER + STALLED_MS_MAX / look_ms(z)) {
        return;
    }
    if (p->looks < LOOKS_IN_ORDER) {
        p->is_counted = false; /* More of a long input may have come within reach. */
    } else if (!p->is_counted && z->phase == ZK_PHASE_ATTACHED && !z->connection->is_sending) {
        answer_ahead(z);
    }
    env_timer_start(z->port->server->env, timer, look_ms(z));
}

void zk_pings_note_input(struct zk_client *z, uint64_t now_us)
{
    z->pings.read_us = now_us;
    z->pings.is_counted = false;
    if (awaits_reply(z)) {
        z->pings.timer.cb = look;
        env_timer_start_if_idle(z->port->server->env, &z->pings.timer, look_ms(z));
    }
}
