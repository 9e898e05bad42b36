/*
 * A message leaves only when the earlier commands of its connection are answered (PUBSUB-5). If
 * the later ones waited too, each PUBLISH would cost a shared connection a round trip. So where
 * nodes are apart, it runs at once and only its message is deferred (PUBSUB-11).
 *
 * While any is, the frontier is the first request that still has to take effect. The messages of
 * scripts and transactions behind it are deferred too, so that all keep their order.
 */
#include "base/assert.h"
#include "gateway/session/internal.h"

/* Below this round trip waiting costs little, and later commands follow the message as in Redis. */
#define ROUND_TRIP_MS_MIN 2u

bool session_may_defer(const struct session *session)
{
    return session->server->env->round_trip_ms >= ROUND_TRIP_MS_MIN &&
           session_may_publish_more(session);
}

void session_defer_if_early(struct session_request *r)
{
    struct session *session = r->session;
    bool is_apart = session->server->env->round_trip_ms >= ROUND_TRIP_MS_MIN;
    if ((is_apart || session->pubsub.frontier != NULL) &&
        session->request_count > session->pubsub.unsettled + 1) {
        buf_init(&r->messages, BUF_UNBOUNDED);
        session->client.published.deferred = &r->messages;
    }
}

/* A deferred request must follow. */
static struct session_request *first_pending_after(const struct session *session,
                                                   const struct list *link)
{
    for (;; link = link->next) {
        ensure(link->next != &session->requests);
        struct session_request *r = session_request_of(link->next);
        if (!r->is_done && r->messages_state != MESSAGES_SENT) {
            return r;
        }
    }
}

static void publish(struct session_request *r)
{
    struct bytes records = buf_bytes(&r->messages);
    struct pubsub_record message;
    /* The messages of a script or a transaction stand, because it has committed. */
    bool is_void = r->follows_dropped && r->exec == NULL;
    while (!is_void && pubsub_record_take(&records, &message)) {
        pubsub_publish(r->session->server->facts.pubsub, message.topic, message.text);
    }
    buf_deinit(&r->messages);
    r->messages_state = MESSAGES_NONE;
    session_pubsub_finish(r);
}

/* The frontier moves on before a request is published, since that may finish and release it. */
static void advance(struct session *session, const struct list *behind)
{
    struct session_pubsub *p = &session->pubsub;
    p->frontier = first_pending_after(session, behind);
    while (p->frontier != NULL && p->frontier->messages_state == MESSAGES_DEFERRED) {
        struct session_request *r = p->frontier;
        p->deferred_cost -= r->published_cost;
        p->frontier = p->deferred_cost > 0 ? first_pending_after(session, &r->link) : NULL;
        publish(r);
    }
}

/*
 * A transaction has taken effect after the commands before it, so only their messages matter.
 * Searching from the last that were sent keeps a long pipeline of scripts from taking squared time.
 */
static const struct list *search_start(struct session_request *r)
{
    struct list *head = &r->session->requests;
    struct list *link = r->exec != NULL ? r->link.prev : head;
    while (link != head && session_request_of(link)->messages_state != MESSAGES_SENT) {
        link = link->prev;
    }
    return link;
}

void session_defer(struct session_request *r)
{
    struct session *session = r->session;
    reached("server: a message is deferred");
    ensure(r->published_cost > 0);
    r->messages_state = MESSAGES_DEFERRED;
    session->pubsub.deferred_cost += r->published_cost;
    session_mark_dirty(session);
    if (session->pubsub.frontier == NULL || session->pubsub.frontier == r) {
        advance(session, search_start(r));
    }
}

void session_pass_frontier(struct session_request *r)
{
    advance(r->session, &r->link);
}

/* No subscriber may be told of a write that was dropped with its client. */
void session_void_deferred(struct session_request *dropped)
{
    struct session *session = dropped->session;
    for (struct list *link = dropped->link.next;
         link != &session->requests && !session_request_of(link)->follows_dropped;
         link = link->next) {
        session_request_of(link)->follows_dropped = true;
    }
    if (session->pubsub.frontier == dropped) {
        session_pass_frontier(dropped);
    }
}
