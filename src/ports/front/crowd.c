/*
 * This file keeps a crowd of connections from slowing the few that have commands (SERVER-27):
 *
 * - Beyond a number of active connections, those that do nothing give their buffers back and become
 *   dormant (gateway/session/dormant.c).
 * - When many get a message or close at once, their sockets are served in the background, with the
 *   writes that replies leave over.
 * - That happens in waves. While messages come faster than waves, a pause follows each. A write
 *   costs as much as copying a hundred messages, so a node that wrote without end would have little
 *   time to take new ones, and each write would carry few.
 */
#include "base/assert.h"
#include "command/admin/settings.h"
#include "ports/front/connection.h"

/* For each connection that a turn has flushed, it looks at so many that might become dormant. */
#define LOOKS_PER_FLUSH 2u
/* A pause is about as long as its wave: a millisecond for each turn's worth of writes. */
#define WAVE_PAUSE_MS_MAX 10u
/* Messages gather only within this part of the memory budget, so that nobody is evicted for it. */
#define WAVE_BUDGET_PARTS 8u
/* What gathers could exceed a lower limit on a subscriber's output, however fast it reads. */
#define WAVE_SUBSCRIBER_BYTES_MIN MIB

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

static unsigned turn_writes(const struct front *f)
{
    return MIN(SERVER_TURN_WRITES, f->options.active_max);
}

bool front_has_background(const struct front *f)
{
    return !list_is_empty(&f->wave) || !list_is_empty(&f->background);
}

bool front_wave_is_due(const struct front *f)
{
    bool is_pausing = f->wave_pause.deadline.is_set &&
                      server_settings(f->server)->subscriber_bytes >= WAVE_SUBSCRIBER_BYTES_MIN &&
                      server_memory(f->server) < front_budget(f) / WAVE_BUDGET_PARTS;
    return !list_is_empty(&f->wave) || (!list_is_empty(&f->background) && !is_pausing);
}

struct list *front_take_background(struct front *f)
{
    if (!front_wave_is_due(f)) {
        return NULL;
    }
    if (list_is_empty(&f->wave)) {
        list_move_all(&f->wave, &f->background);
        f->wave_writes = 0;
    }
    struct list *link = list_take_first(&f->wave);
    unsigned pause_ms = ++f->wave_writes / turn_writes(f);
    if (!list_is_empty(&f->wave)) {
        return link;
    }
    if (f->is_outpaced && pause_ms > 0 && !f->server->is_stopping) {
        reached("server: messages gather between two waves");
        env_timer_start(f->env, &f->wave_pause, MIN(pause_ms, WAVE_PAUSE_MS_MAX));
    }
    f->is_outpaced = false;
    return link;
}

bool connection_go_to_background(struct connection *c, unsigned *inout_passed)
{
    struct front *f = c->front;
    if (c->zk != NULL || connection_has_unrun_input(c) ||
        (!front_has_background(f) && ++*inout_passed < turn_writes(f))) {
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
