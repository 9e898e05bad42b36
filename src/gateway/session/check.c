/* These functions assert the invariants that session.h, multi.h and server.h state. */
#include "base/assert.h"
#include "gateway/session/internal.h"

static void requests_check(const struct session *session)
{
    uint64_t count = 0;
    uint64_t reply_bytes = 0;
    uint64_t note_bytes = 0;
    list_each(link, &session->requests) {
        const struct session_request *r = session_request_of(link);
        ensure(r->session == session && (count > 0 || !r->is_done));
        count++;
        reply_bytes += r->is_done ? r->reply.size : 0;
        note_bytes += r->note.size;
    }
    ensure(note_bytes == session->note_bytes);
    /* The front of a ZooKeeper client counts requests of its own. */
    ensure(session->is_foreign ||
           (count == session->request_count && reply_bytes == session->reply_bytes));
}

static void multi_check(const struct session *session)
{
    const struct session_multi *m = &session->multi;
    ensure(m->queue.count == 0 || (session->client.is_multi && !session->client.is_aborted));
    ensure(m->watches_pending <= session->request_count);
    ensure(m->watches_pending > 0 || (m->keys_pending == 0 && m->bytes_pending == 0));
    ensure(session->request_count > 0 || m->memory_in_txn == 0);
}

static void messages_check(const struct session *session)
{
    const struct session_pubsub *p = &session->pubsub;
    ensure(p->unsettled <= session->request_count && (p->unsettled > 0 || p->unsettled_cost == 0));
    ensure(list_is_empty(&p->pending) == (p->pending_cost == 0) && !p->is_publishing);
    ensure(list_is_empty(&p->pending) || session->request_count > p->unsettled + 1u);
    ensure(session->request_count > 0 || (p->confirmation == NULL && p->held_bytes == 0));
}

static uint64_t sessions_check(const struct list *sessions)
{
    uint64_t memory = 0;
    list_each(link, sessions) {
        const struct session *session = session_of(link);
        ensure(session->is_released <= session->is_closing &&
               session->is_closing <= session->is_gone);
        requests_check(session);
        multi_check(session);
        messages_check(session);
        session_wait_check(session);
        session_check_dormancy(session);
        memory += session->memory;
    }
    return memory;
}

void server_check(const struct server *s)
{
    uint64_t memory = sessions_check(&s->sessions) + sessions_check(&s->inquiries);
    ensure(s->memory == memory);
}
