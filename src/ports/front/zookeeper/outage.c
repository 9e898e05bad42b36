/*
 * A node that cannot reach the tree sends its clients to the next one (ZK-23). Newcomers lose
 * nothing by that, so they go at once. The others stay for a part of their timeout, because all
 * nodes may be in the same state, and some applications give their locks up at any disconnection.
 */
#include "base/assert.h"
#include "ports/front/zookeeper/client.h"

/* A client pings after a third of its timeout, so it has more than another third left to move. */
#define TIMEOUT_PARTS 4u

static const char *outage_for_newcomers(const struct zk_port *port,
                                        const struct zk_contact *contact)
{
    const struct server *s = port->server;
    if (contact->outage == NULL && s->missing != NULL &&
        !acl_is_current(&s->acl, env_now_us(s->env))) {
        return "this node reaches no majority of group 0, which has the users";
    }
    return contact->outage;
}

const char *zk_port_outage(const struct zk_port *port)
{
    struct zk_contact contact = port->ensemble->contact(port->ensemble);
    return outage_for_newcomers(port, &contact);
}

void zk_port_add_newcomer(struct zk_client *z)
{
    if (list_is_empty(&z->newcomer_link)) {
        list_append(&z->port->newcomers, &z->newcomer_link);
    }
}

void zk_send_away(struct zk_client *z, const char *outage)
{
    z->port->traffic.counts[ZK_COUNT_UNSERVED]++;
    zk_client_drop(z, FAILURE_UNAVAILABLE, outage);
}

/* Closing a connection changes the map of sessions, so those that are due are listed first. */
static void send_sessions_away(struct zk_port *port, const struct zk_contact *contact)
{
    struct list due;
    list_init(&due);
    omap_each(item, &port->attached) {
        struct zk_client *z = omap_pointer_of(&item);
        if (z->phase == ZK_PHASE_ATTACHED &&
            contact->leaderless_ms >= z->timeout_ms / TIMEOUT_PARTS) {
            list_append(&due, &z->newcomer_link);
        }
    }
    list_drain(link, &due) {
        reached("zookeeper: an outage sends a session away");
        zk_send_away(container_of(link, struct zk_client, newcomer_link), contact->outage);
    }
}

void zk_port_tick(struct zk_port *port)
{
    struct zk_contact contact = port->ensemble->contact(port->ensemble);
    const char *outage = outage_for_newcomers(port, &contact);
    struct list waiting;
    list_init(&waiting);
    list_move_all(&waiting, &port->newcomers);
    list_drain(link, &waiting) {
        struct zk_client *z = container_of(link, struct zk_client, newcomer_link);
        zk_port_add_newcomer(z);
        if (z->word != NULL) {
            zk_word_tick(z, outage != NULL, contact.has_leader);
        } else if (outage != NULL) {
            reached("zookeeper: an outage ends a handshake");
            zk_send_away(z, outage);
        }
    }
    if (contact.outage != NULL) {
        send_sessions_away(port, &contact);
    }
    (void)zk_port_lockout(port);
}
