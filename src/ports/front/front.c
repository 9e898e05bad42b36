#include "ports/front/front.h"

#include "ports/front/connection.h"

static struct connection *dirty_of(struct list *link)
{
    return container_of(link, struct connection, session.dirty_link);
}

enum status front_start(struct front *f,
                        struct server *server,
                        const struct front_options *options,
                        struct error *error)
{
    ensure(f->server == NULL);
    f->env = server->env;
    f->server = server;
    f->options = *options;
    list_init(&f->unflushed);
    list_init(&f->holders);
    list_init(&f->corked);
    list_init(&f->background);
    list_init(&f->wave);
    if (f->options.reset_grace_ms == 0) {
        f->options.reset_grace_ms = FRONT_RESET_GRACE_MS;
    }
    if (f->options.active_max == 0) {
        f->options.active_max = SERVER_ACTIVE_CONNECTIONS;
    }
    f->again.cb = env_timer_do_nothing;
    f->wave_pause.cb = env_timer_do_nothing;
    server->front = &connection_front;
    f->zookeeper = zk_port_create(server, options->listen, &options->zookeeper);
    return front_listen(f, error);
}

void front_deinit(struct front *f)
{
    zk_port_destroy(f->zookeeper);
    shared_unref(f->latest_push);
}

/* ---- turns ----------------------------------------------------------------------------------- */

static void resume(struct session *session)
{
    session_mark_dirty(session); /* front_flush must visit it too */
    if (!session->is_closing && !session->is_dormant) {
        connection_take_input(connection_of(&session->link));
    }
}

void front_resume(struct front *f)
{
    server_resume(f->server, resume);
}

/* Returns 1 if that has taken a call of the socket, and otherwise 0. */
static unsigned flush_one(struct connection *c, struct list *flushed)
{
    bool may_close =
        c->session.has_ended || c->session.client.must_close || c->session.server->is_stopping;
    unsigned writes = c->output.size > 0 || may_close ? 1 : 0;
    list_append(flushed, &c->session.dirty_link); /* link first, since flushing may mark it dirty */
    c->urgency = URGENCY_LOW;
    session_activate(&c->session);
    connection_flush(c);
    return writes;
}

/* While sockets queue for their writes, clients with leases get up to half (SERVER-29). */
static unsigned flush_holders(struct front *f, struct list *flushed)
{
    unsigned writes = 0;
    list_each_safe(link, &f->server->dirty) {
        const struct connection *c = dirty_of(link);
        if (c->session.has_leases && (c->urgency == URGENCY_HIGH || c->zk != NULL)) {
            list_remove(link);
            list_append(&f->holders, link);
        }
    }
    while (writes < SERVER_TURN_WRITES / 2 && !list_is_empty(&f->holders)) {
        writes += flush_one(dirty_of(list_take_first(&f->holders)), flushed);
    }
    return writes;
}

static void flush_some(struct front *f, struct list *flushed)
{
    struct list *link = NULL;
    unsigned writes = 0;
    unsigned passed = 0;
    if (list_is_empty(&f->unflushed)) {
        list_move_all(&f->unflushed, &f->holders);
    } else {
        writes = flush_holders(f, flushed);
    }
    list_move_all(&f->unflushed, &f->server->dirty);
    while (writes < SERVER_TURN_WRITES && (link = list_take_first(&f->unflushed)) != NULL) {
        struct connection *c = dirty_of(link);
        if (c->urgency == URGENCY_HIGH || !connection_go_to_background(c, &passed)) {
            writes += flush_one(c, flushed);
        }
    }
    writes = MIN(writes, SERVER_TURN_WRITES - SERVER_BACKGROUND_WRITES);
    while (writes < SERVER_TURN_WRITES && (link = front_take_background(f)) != NULL) {
        writes += flush_one(dirty_of(link), flushed);
    }
    if (!front_has_background(f) && list_is_empty(&f->unflushed)) {
        f->is_outpaced = false;
    }
}

void front_flush(struct front *f)
{
    struct list flushed;
    struct list *link = NULL;
    unsigned count = 0;
    list_init(&flushed);
    flush_some(f, &flushed);
    shared_unref(f->latest_push);
    f->latest_push = NULL;
    if (!list_is_empty(&f->unflushed) || !list_is_empty(&f->holders) || front_wave_is_due(f) ||
        !list_is_empty(&f->server->deferred)) {
        env_timer_start(f->env, &f->again, 0);
    }
    f->server->steps = 0;
    f->reserves.turn_passes = 0;
    front_check_budget(f);
    front_start_idle_check(f);
    if (f->options.siblings != NULL) {
        f->options.siblings->tell(f->options.siblings, front_own_clients(f));
    }
    /* The users may have become current since server_resume. */
    if (f->server->awaits_users && acl_is_current(&f->server->acl, env_now_us(f->env))) {
        env_timer_start(f->env, &f->again, 0);
    }
    /* Which connections may continue is known only after memory has been checked. */
    for (; (link = list_take_first(&flushed)) != NULL; count++) {
        struct connection *c = dirty_of(link);
        connection_pause_or_resume(c);
        if (connection_has_work(c)) {
            list_append(&f->server->dirty, link);
            env_timer_start(f->env, &f->again, 0);
        }
    }
    if (front_is_crowded(f)) {
        front_find_dormant(f, count);
    }
}

/* ---- stopping -------------------------------------------------------------------------------- */

static void stop_input(struct front *f)
{
    env_timer_stop(f->env, &f->idle_timer);
    env_timer_stop(f->env, &f->stuck_timer);
    env_timer_stop(f->env, &f->spare_timer);
    env_timer_stop(f->env, &f->wave_pause);
    server_stop(f->server);
    uint64_t limit_ms = env_patience_ms(f->env, SERVER_STOP_LIMIT_MS, SERVER_STOP_LIMIT_TRIPS);
    env_timer_start(f->env, &f->stop_timer, limit_ms);
}

static void stop_due(struct env_timer *timer)
{
    struct front *f = container_of(timer, struct front, stop_timer);
    if (f->server->is_in_grace) {
        stop_input(f);
    } else {
        f->is_out_of_time = true;
    }
}

void front_stop(struct front *f)
{
    f->stop_timer.cb = stop_due;
    /* A close may have arrived behind requests that are not taken, or not even read (ZK-27). */
    f->server->sends_clients_away |= zk_port_has_clients(f->zookeeper);
    if (server_begin_stop(f->server)) {
        env_timer_start(f->env, &f->stop_timer, SERVER_GRACE_MS);
    } else {
        stop_input(f);
    }
}

/* Returns whether all replies have reached the kernel, or the connection is closing anyway. */
static bool is_answered(const struct connection *c)
{
    return c->session.is_closing ||
           (!session_owes_reply(&c->session) && !session_owes_messages(&c->session) &&
            c->output.size == 0 && !c->is_sending);
}

bool front_is_stopped(const struct front *f)
{
    if (f->server->is_in_grace) {
        return false;
    }
    if (f->is_out_of_time) {
        return true;
    }
    if (zk_port_has_clients(f->zookeeper) || zk_port_has_reports(f->zookeeper)) {
        return false; /* Each of these connections may leave a report when it closes. */
    }
    if (front_has_background(f)) {
        return false; /* front_close_all would close all of them in one turn. */
    }
    list_each(link, &f->server->sessions) {
        if (!is_answered(connection_of(link))) {
            return false;
        }
    }
    return true;
}

void front_close_all(struct front *f)
{
    /* closed() is called later, so no connection is freed during this loop. */
    list_each(link, &f->server->sessions) {
        connection_abandon(connection_of(link));
    }
    zk_port_stop(f->zookeeper);
    hasher_stop(&f->server->acl.hasher);
}

bool front_is_closed(const struct front *f)
{
    list_each(link, &f->server->sessions) {
        if (!connection_of(link)->session.is_released) {
            return false;
        }
    }
    return !f->server->acl.hasher.is_busy;
}
