/*
 * This file keeps a crowd of connections from slowing the few that have commands (SERVER-27):
 *
 * - Beyond a number of active connections, those that do nothing give their buffers back and become
 *   dormant (gateway/session/dormant.c).
 * - When many get a message or close at once, their sockets are served in the background, with the
 *   writes that replies leave over.
 */
#include "base/assert.h"
#include "front/connection.h"

/* For each connection that a turn has flushed, it looks at so many that might become dormant. */
#define LOOKS_PER_FLUSH 2u

/* A ZooKeeper client pings every few seconds, and the front must watch its lease. */
static bool may_be_dormant(const struct connection *c)
{
    return c->urgency == URGENCY_LOW && c->zk == NULL && c->input.size == 0 &&
           c->output.size == 0 && !c->is_sending && !c->is_paused &&
           !c->session.pipeline.is_paused && session_may_be_dormant(&c->session);
}

void front_find_dormant(struct front *f, unsigned flushed)
{
    struct server *s = f->server;
    for (unsigned looks = LOOKS_PER_FLUSH * flushed; looks > 0 && front_is_crowded(f); looks--) {
        struct connection *c = connection_of_active(s->active.next);
        if (may_be_dormant(c)) {
            reached("server: a connection becomes dormant");
            resp_parser_deinit(&c->parser);
            resp_parser_init(&c->parser);
            connection_trim(c);
            session_make_dormant(&c->session);
        } else {
            list_remove(&c->session.active_link);
            list_append(&s->active, &c->session.active_link);
        }
    }
}

bool connection_go_to_background(struct connection *c, unsigned *inout_passed)
{
    struct front *f = c->front;
    if (c->zk != NULL || connection_has_unrun_input(c) ||
        (list_is_empty(&f->background) &&
         ++*inout_passed < MIN(SERVER_TURN_WRITES, f->options.active_max))) {
        return false;
    }
    reached("server: a socket is served in the background");
    c->urgency = URGENCY_BACKGROUND;
    list_append(&f->background, &c->session.dirty_link);
    return true;
}

void connection_become_urgent(struct connection *c)
{
    if (c->urgency == URGENCY_BACKGROUND) {
        list_remove(&c->session.dirty_link);
        session_mark_dirty(&c->session);
    }
    c->urgency = URGENCY_HIGH;
    session_activate(&c->session);
}
