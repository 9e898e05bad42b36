/*
 * A PUBLISH must follow the earlier commands of its connection. If it waited for them in the input,
 * the later ones would wait too, and each message would cost a round of consensus. So it starts at
 * once, and stays *pending* here until they are answered (PUBSUB-5).
 */
#include "base/mem.h"
#include "command/pubsub.h"
#include "gateway/session/internal.h"

struct pending {
    struct list link; /* in session.pubsub.pending */
    struct session_request *request;
    uint64_t cost;
    struct bytes args[3]; /* Their bytes follow. */
};

static struct pending *pending_of(struct list *link)
{
    return container_of(link, struct pending, link);
}

bool session_may_pend(const struct session *session, const struct command *command)
{
    const struct session_pubsub *p = &session->pubsub;
    return (command->flags & COMMAND_PUBLISHES) != 0 &&
           session->command_bytes + p->unsettled_cost + p->pending_cost <= SESSION_PUBLISH_COST_MAX;
}

static void remove_pending(struct session *session, struct pending *p)
{
    session->pubsub.pending_cost -= p->cost;
    list_remove(&p->link);
}

static void publish_first(struct session *session)
{
    struct pending *p = pending_of(session->pubsub.pending.next);
    struct session_request *r = p->request;
    struct published others = session->client.published; /* of a transaction that is ending */
    remove_pending(session, p);
    session->client.published = (struct published){0};
    struct txn_command c = {r->command, p->args, COUNT_OF(p->args), .database = 0};
    session_run_handler(session, &c, &r->reply);
    mem_free(p);
    session_pubsub_note(r);
    session_pubsub_finish(r);
    session->client.published = others;
}

/* An earlier PUBLISH that has run has looked at the requests before it. */
static bool is_in_place(const struct session_request *r)
{
    for (struct list *link = r->link.prev; link != &r->session->requests; link = link->prev) {
        const struct session_request *earlier = session_request_of(link);
        if (!earlier->is_done && !earlier->is_unsettled) {
            return false;
        }
        if (earlier->is_unsettled && earlier->command != NULL &&
            (earlier->command->flags & COMMAND_PUBLISHES) != 0) {
            break;
        }
    }
    return true;
}

/* Publishes the pending messages whose number is below `end`, and then those that are in place. */
static void publish_up_to(struct session *session, uint64_t end)
{
    struct session_pubsub *p = &session->pubsub;
    if (p->is_publishing) {
        return;
    }
    p->is_publishing = true;
    while (!list_is_empty(&p->pending)) {
        struct session_request *r = pending_of(p->pending.next)->request;
        if (r->pending_before >= end && !is_in_place(r)) {
            break;
        }
        publish_first(session);
    }
    p->is_publishing = false;
}

void session_publish_pending(struct session *session)
{
    publish_up_to(session, 0);
}

/* With order by key, an answer says nothing about the earlier commands. */
void session_publish_before(struct session_request *r)
{
    if (!session_is_by_key(r->session)) {
        publish_up_to(r->session, r->pending_before);
    }
}

void session_pend(struct session_request *r, const struct txn_command *c)
{
    struct session *session = r->session;
    size_t size = c->args[0].size + c->args[1].size + c->args[2].size;
    struct pending *p = mem_alloc(sizeof *p + size);
    uint8_t *at = (uint8_t *)(p + 1);
    for (size_t i = 0; i < COUNT_OF(p->args); at += c->args[i++].size) {
        p->args[i] = bytes_copy(at, c->args[i]);
    }
    struct topic_name topic = {command_topic_kind(c->command), c->args[1]};
    p->request = r;
    p->cost = size + pubsub_steps_for(pubsub_audience(session->server->facts.pubsub, topic));
    list_init(&p->link);
    list_append(&session->pubsub.pending, &p->link);
    session->pubsub.pending_cost += p->cost;
    session->pubsub.pending_total++;
    session->server->steps += p->cost;
    session_publish_pending(session);
}

void session_forget_pending_after(struct session_request *r)
{
    struct session *session = r->session;
    while (!list_is_empty(&session->pubsub.pending)) {
        struct pending *p = pending_of(session->pubsub.pending.prev);
        if (p->request->pending_before < r->pending_before) {
            return;
        }
        remove_pending(session, p);
        session_audit_end(session, &p->request->audited, AUDIT_OUTCOME_DISCARDED);
        session_request_release(p->request);
        mem_free(p);
    }
}

void session_pending_deinit(struct session *session)
{
    list_drain(link, &session->pubsub.pending) {
        mem_free(pending_of(link));
    }
}
