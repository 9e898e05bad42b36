/*
 * A node may have a million clients, of which nearly all do nothing. The front lets their sessions
 * become dormant, and whatever happens often visits only the active ones (SERVER-27). A dormant
 * session is counted for INFO as it was then, so each change must activate it.
 */
#include "base/assert.h"
#include "gateway/session/internal.h"

static struct session_traits traits_of(const struct session *session)
{
    return (struct session_traits){
        .waits = session_is_waiting(session),
        .monitors = session->client.is_monitor,
        .subscribes = subscriber_is_active(&session->client.subscriber),
        .watches = session->multi.watches.count > 0,
    };
}

static void count(struct server_client_counts *counts, struct session_traits traits, int change)
{
    counts->connected += (uint64_t)change;
    counts->waiting += (uint64_t)(change * traits.waits);
    counts->monitors += (uint64_t)(change * traits.monitors);
    counts->subscribers += (uint64_t)(change * traits.subscribes);
    counts->watchers += (uint64_t)(change * traits.watches);
}

/* A pop that is held for the users is found among the active sessions (ACL-4). */
bool session_may_be_dormant(const struct session *session)
{
    bool is_only_blocked = session_is_blocked(session) && session->request_count == 1 &&
                           !session->server->awaits_users;
    bool is_idle = session->wait.cause == AWAIT_NOTHING && session->request_count == 0;
    return (is_idle || is_only_blocked) && !session->is_gone && !session->client.must_close &&
           list_is_empty(&session->dirty_link);
}

/* Most libraries set two or three short names, whose buffers would be a fifth of all. */
static void fit(struct buf *name)
{
    if (name->capacity > name->size + 1) {
        struct buf fitted = buf_empty(name->size);
        buf_append_bytes(&fitted, buf_bytes(name));
        fitted.size_max = name->size_max;
        buf_deinit(name);
        *name = fitted;
    }
}

void session_make_dormant(struct session *session)
{
    ensure(!session->is_dormant && session_may_be_dormant(session));
    fit(&session->client.name);
    fit(&session->client.library_name);
    fit(&session->client.library_version);
    session->is_dormant = true;
    session->dormant_as = traits_of(session);
    list_remove(&session->active_link);
    count(&session->server->dormant, session->dormant_as, 1);
}

void session_end_dormancy(struct session *session)
{
    session->is_dormant = false;
    list_append(&session->server->active, &session->active_link);
    count(&session->server->dormant, session->dormant_as, -1);
}

void session_check_dormancy(const struct session *session)
{
    ensure(list_is_empty(&session->active_link) == (session->is_dormant || session->is_inquiry));
    if (session->is_dormant && list_is_empty(&session->dirty_link)) {
        struct session_traits now = traits_of(session);
        ensure(memcmp(&now, &session->dormant_as, sizeof now) == 0);
        ensure(!session->is_closing && session->wait.cause != AWAIT_CLUSTER);
    }
}

void server_count_clients(const struct server *s, struct server_client_counts *out)
{
    *out = s->dormant;
    list_each(link, &s->active) {
        struct session *session = session_of_active(link);
        if (!session->is_closing) {
            count(out, traits_of(session), 1);
            s->front->measure(session);
            uint64_t output = s->front->unsent(session);
            out->input_bytes_max = MAX(out->input_bytes_max, session->client.input_bytes);
            out->output_bytes_max = MAX(out->output_bytes_max, output);
        }
    }
}
