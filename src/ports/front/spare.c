/*
 * An operator must get into a node that has no room for clients, to see why and to mend it. So a
 * few connections beyond the limit get a spare place, where they may log in, look and configure.
 * Any other command, or a moment of silence, gets the refusal that Redis sends at once (SERVER-28).
 */
#include "base/assert.h"
#include "base/units.h"
#include "ports/front/resp/requests.h"

#define CHECK_MS 50u
/* A tool sends its first command at once, and each further one within a round trip. */
#define FIRST_SILENCE_US (200u * MS_US)
#define SILENCE_US (2u * SECOND_US)
#define STAY_US (10u * SECOND_US)
/* By then it is closed, even if it is waiting or does not read. */
#define STAY_US_MAX (3u * STAY_US)

static struct spare_place *place_of(const struct connection *c)
{
    struct spare_place *p = c->front->spares;
    ensure(c->is_spare);
    while (p->connection != c) {
        p++;
    }
    return p;
}

static void count_refusal(struct spare_place *p)
{
    struct connection *c = p->connection;
    if (!p->is_settled) {
        p->is_settled = true;
        front_count_refusal(c->front, c->local, c->session.client.peer);
    }
}

void connection_excuse_spare(struct connection *c)
{
    if (c->is_spare) {
        place_of(c)->is_settled = true;
    }
}

void connection_leave_spare_place(struct connection *c)
{
    struct front *f = c->front;
    struct spare_place *p = place_of(c);
    count_refusal(p);
    f->spare_count--;
    memmove(p, p + 1, (size_t)(f->spares + f->spare_count - p) * sizeof *p);
    c->is_spare = false;
}

static void dismiss(struct spare_place *p)
{
    struct session *session = &p->connection->session;
    count_refusal(p);
    session_answer_last(session, bytes_of_text(RESP_TOO_MANY_CLIENTS), false);
    session_mark_dirty(session);
}

/* Returns true if an ordinary place has become free, and the connection has it now. */
static bool promote(struct spare_place *p)
{
    struct connection *c = p->connection;
    if (!front_has_room(c->front)) {
        return false;
    }
    c->front->server->stats->connections_received++;
    c->front->beyond_count--;
    c->is_beyond = false;
    p->is_settled = true;
    connection_leave_spare_place(c);
    return true;
}

static bool is_at_rest(const struct spare_place *p)
{
    const struct session *session = &p->connection->session;
    return session_is_ready(session) && session->request_count == 0 &&
           !connection_has_unrun_input(p->connection);
}

void connection_end_spare_input(struct connection *c)
{
    struct spare_place *p = place_of(c);
    if (!p->has_spoken && is_at_rest(p) && !promote(p)) {
        dismiss(p);
    }
}

static void check_due(struct env_timer *timer)
{
    struct front *f = container_of(timer, struct front, spare_timer);
    uint64_t now_us = env_now_us(f->env);
    for (uint32_t i = f->spare_count; i > 0; i--) {
        struct spare_place *p = &f->spares[i - 1];
        struct session *session = &p->connection->session;
        uint64_t due_us = p->has_spoken ? session->client.active_us + SILENCE_US
                                        : session->client.created_us + FIRST_SILENCE_US;
        if (now_us >= session->client.created_us + STAY_US_MAX) {
            session_close(session);
        } else if (!is_at_rest(p)) {
            session->client.active_us = now_us; /* A slow login is not the client's silence. */
        } else if (now_us >= due_us && !promote(p)) {
            dismiss(p);
        }
    }
    if (f->spare_count > 0) {
        env_timer_start(f->env, timer, CHECK_MS);
    }
}

/* A pool that logs in and then waits would otherwise hold all places, again and again. */
bool front_clear_spare_place(struct front *f)
{
    for (uint32_t i = 0; f->spare_count == SERVER_SPARE_PLACES && i < f->spare_count; i++) {
        struct connection *c = f->spares[i].connection;
        if (is_at_rest(&f->spares[i]) && c->output.size == 0 && !c->is_sending) {
            (void)env_conn_write(c->conn, bytes_of_text(RESP_TOO_MANY_CLIENTS));
            session_close(&c->session);
        }
    }
    return f->spare_count < SERVER_SPARE_PLACES;
}

void connection_take_spare_place(struct connection *c)
{
    struct front *f = c->front;
    ensure(f->spare_count < SERVER_SPARE_PLACES);
    f->spares[f->spare_count++] = (struct spare_place){.connection = c};
    f->beyond_count++;
    c->is_spare = c->is_beyond = c->is_special = true;
    f->spare_timer.cb = check_due;
    env_timer_start_if_idle(f->env, &f->spare_timer, CHECK_MS);
}

static bool is_for_operators(const struct command *command)
{
    unsigned flags = COMMAND_ADMIN | COMMAND_STALE_OK;
    return command != NULL && command_container_role(command) != ROLE_OF_SENTINELS &&
           (session_passes_pause(command) || (command->flags & flags) == flags);
}

bool connection_admit_spare(struct connection *c, const struct bytes *args, size_t arg_count)
{
    struct spare_place *p = place_of(c);
    if (arg_count == 0 || promote(p)) {
        return true;
    }
    const struct command *command = command_find(args, arg_count);
    if (!is_for_operators(command) ||
        env_now_us(c->front->env) >= c->session.client.created_us + STAY_US) {
        p->is_settled = false;
        dismiss(p);
        return false;
    }
    p->has_spoken = true;
    p->is_settled = p->is_settled || !command->ignores_pause; /* Any client logs in. */
    return true;
}
