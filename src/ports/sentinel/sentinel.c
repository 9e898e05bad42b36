/* This file tells each subscriber when its master changes, and when a node goes or comes. */
#include "base/mem.h"
#include "base/units.h"
#include "ports/sentinel/port.h"

/* The nodes are ranked at most this often. Other timers see to it that a turn comes. */
#define LOOK_MS 10u
/* Events wait so long for the next leader of the only group, so that clients move only once. */
#define ELECTION_MS 1000u
#define ELECTION_TRIPS 12u
#define HAND_OVER_MS (SERVER_GRACE_MS / 2)

#define DOWN_CHANNEL "+sdown"
#define UP_CHANNEL "-sdown"
#define AGREED_DOWN_CHANNEL "+odown"
#define NEW_SENTINEL_CHANNEL "+sentinel"

struct sentinel *sentinel_create(const struct cluster *c, const char *names)
{
    struct error error;
    struct sentinel *s = mem_alloc_zero(sizeof *s);
    s->cluster = c;
    s->ordinary.pubsub = c->pubsub;
    s->ordinary.reaches_wildcards = names != NULL;
    enum status status = master_names_parse(names, &s->configured, &error);
    ensure(status == STATUS_OK);
    return s;
}

void sentinel_destroy(struct sentinel *s)
{
    if (s != NULL) {
        sentinel_port_destroy(s->port);
        mem_free(s);
    }
}

/* ---- messages -------------------------------------------------------------------------------- */

struct change {
    const struct sentinel *sentinel;
    const struct audience *audience;
    struct ranking ranking;
    uint32_t number; /* the node that has gone or come */
    /* These are found once for each subscriber, which then gets a message for each name. */
    struct instance subject;
    struct instance master;
};

static const char *name_at(const struct change *change, size_t index)
{
    const struct sentinel *s = change->sentinel;
    const struct master_names *asked = &change->audience->asked;
    if (index < s->configured.count) {
        return s->configured.text[index];
    }
    index -= s->configured.count;
    return index < asked->count ? asked->text[index] : NULL;
}

static void append_address(struct buf *text, const struct instance *node)
{
    buf_printf(text, " %s %u", node->host, (unsigned)node->port);
}

static bool is_switched(struct change *change, const struct client *client)
{
    const struct sentinel *s = change->sentinel;
    if (!sentinel_choose(s->cluster, &change->ranking, client, &change->master)) {
        return false;
    }
    if (!sentinel_choose(s->cluster, &s->told, client, &change->subject)) {
        change->subject =
            change->master; /* This node has known none, so the client may be anywhere. */
        return true;
    }
    /* Siblings have one address, and a client would only drop its connections to call it again. */
    if (!sentinel_is_same_address(&change->subject, &change->master)) {
        return true;
    }
    /* The client may have asked during an election that has changed nothing (SENTINEL-7). */
    return sentinel_ranks_differ(&s->answered, &s->told) &&
           sentinel_choose(s->cluster, &s->answered, client, &change->subject) &&
           !sentinel_is_same_address(&change->subject, &change->master);
}

static bool write_switch(void *ctx, struct subscriber *subscriber, size_t index, struct buf *text)
{
    struct change *change = ctx;
    const struct client *client = container_of(subscriber, struct client, subscriber);
    const char *name = name_at(change, index);
    if (name == NULL || (index == 0 && !is_switched(change, client))) {
        return false;
    }
    buf_append_text(text, name);
    append_address(text, &change->subject);
    append_address(text, &change->master);
    return true;
}

static bool write_death(void *ctx, struct subscriber *subscriber, size_t index, struct buf *text)
{
    struct change *change = ctx;
    const struct client *client = container_of(subscriber, struct client, subscriber);
    const char *name = name_at(change, index);
    if (name == NULL || (index == 0 && !is_switched(change, client)) ||
        change->ranking.ranks[change->subject.number] != RANK_DOWN) {
        return false;
    }
    buf_printf(text, "master %s", name);
    append_address(text, &change->subject);
    return true;
}

static bool write_presence(void *ctx, struct subscriber *subscriber, size_t index, struct buf *text)
{
    struct change *change = ctx;
    const struct cluster *c = change->sentinel->cluster;
    const struct client *client = container_of(subscriber, struct client, subscriber);
    const char *name = name_at(change, index);
    if (name == NULL ||
        (index == 0 && !(sentinel_locate(c, client, change->number, &change->subject) &&
                         sentinel_choose(c, &change->ranking, client, &change->master)))) {
        return false;
    }
    buf_printf(text, "sentinel %s", sentinel_id(c, change->number).text);
    append_address(text, &change->subject);
    buf_printf(text, " @ %s", name);
    append_address(text, &change->master);
    return true;
}

static struct pubsub_announcement announcement_on(const struct audience *to, const char *channel)
{
    return (struct pubsub_announcement){
        .channel = bytes_of_text(channel),
        .reaches_wildcards = to->reaches_wildcards,
    };
}

static void tell(struct change *change,
                 const char *channel,
                 bool (*write)(void *ctx, struct subscriber *s, size_t index, struct buf *text))
{
    struct pubsub_announcement a = announcement_on(change->audience, channel);
    a.ctx = change;
    a.write = write;
    pubsub_announce(change->audience->pubsub, &a);
}

/*
 * node-redis does not listen to +switch-master, but asks anew after each of the other events. At
 * the Sentinel port a master need not be a Sentinel, so its death is an event of its own.
 */
static void announce(const struct sentinel *s, const struct audience *to, struct change *change)
{
    change->audience = to;
    if (to == &s->at_port) {
        tell(change, DOWN_CHANNEL, write_death);
        tell(change, AGREED_DOWN_CHANNEL, write_death);
    }
    tell(change, SENTINEL_SWITCH_CHANNEL, write_switch);
    for (uint32_t n = 1; n <= s->cluster->map->node_count; n++) {
        bool is_down = change->ranking.ranks[n] == RANK_DOWN;
        bool is_new = change->ranking.has_port[n] && !s->told.has_port[n];
        change->number = n;
        if (is_new && to == &s->at_port && n != s->cluster->identity.number) {
            tell(change, NEW_SENTINEL_CHANNEL, write_presence);
        }
        if (is_down != (s->told.ranks[n] == RANK_DOWN)) {
            tell(change, is_down ? DOWN_CHANNEL : UP_CHANNEL, write_presence);
        }
    }
}

/* ---- watching -------------------------------------------------------------------------------- */

static void look(struct sentinel *s)
{
    const struct cluster *c = s->cluster;
    uint64_t now_us = env_now_us(c->env);
    if (now_us < s->looked_us + (uint64_t)LOOK_MS * MS_US || c->state > NODE_STATE_DRAINING) {
        return;
    }
    struct change change = {.sentinel = s};
    uint64_t patience_ms = c->state == NODE_STATE_RUNNING
                               ? env_patience_ms(c->env, ELECTION_MS, ELECTION_TRIPS)
                               : HAND_OVER_MS;
    sentinel_rank(c, &change.ranking);
    s->looked_us = now_us;
    if (!change.ranking.awaits_leader) {
        s->led_us = now_us;
    } else if (now_us < s->led_us + patience_ms * MS_US) {
        return;
    }
    if (sentinel_ranks_differ(&change.ranking, &s->told) ||
        sentinel_ranks_differ(&change.ranking, &s->answered) ||
        memcmp(change.ranking.has_port, s->told.has_port, sizeof s->told.has_port) != 0) {
        announce(s, &s->ordinary, &change);
        if (s->port != NULL) {
            announce(s, &s->at_port, &change);
        }
        s->told = s->answered = change.ranking;
    }
}

void sentinel_flush(struct sentinel *s)
{
    look(s);
    if (s->port != NULL) {
        sentinel_port_flush(s->port);
    }
}

bool sentinel_can_move_clients(const struct sentinel *s)
{
    const struct cluster *c = s->cluster;
    struct pubsub_announcement switched = announcement_on(&s->ordinary, SENTINEL_SWITCH_CHANNEL);
    struct pubsub_announcement down = announcement_on(&s->ordinary, DOWN_CHANNEL);
    /* No node hears of the subscribers at another's Sentinel port. */
    bool has_ports = memchr(s->told.has_port, true, sizeof s->told.has_port) != NULL;
    return map_count_nodes(c->map) > 1 && c->service != NODE_SERVICE_NONE &&
           (has_ports || pubsub_is_awaited(c->pubsub, &switched) ||
            pubsub_is_awaited(c->pubsub, &down));
}
