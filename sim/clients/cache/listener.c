#include "sim/clients/cache/listener.h"

#include <stdio.h>

#include "base/level.h"

#define LISTENER_CLIENT (SIM_CLIENTS_MAX - 1)
#define LOOK_US (200 * MS_US)
#define NAME_BYTES 24u

struct notice {
    char key[NAME_BYTES];
    bool has_event;
    bool is_invalidated;
};

static size_t notice_count(const struct cache_listener *l)
{
    return l->notices.size / sizeof(struct notice);
}

static struct notice *notice_at(const struct cache_listener *l, size_t at)
{
    return (struct notice *)(void *)l->notices.data + at;
}

/* ---- pushes ---------------------------------------------------------------------------------- */

/* A replica that lags may also report evictions from before the confirmation. */
static void take_event(struct cache_listener *l, struct bytes key)
{
    for (size_t at = notice_count(l); at > 0; at--) {
        struct notice *n = notice_at(l, at - 1);
        if (!n->has_event && bytes_equal_text(key, n->key)) {
            n->has_event = true;
            l->heard++;
            return;
        }
    }
    const char *text = (const char *)key.data;
    world_fail(l->network->world, "an event invents an eviction of %.*s", (int)key.size, text);
}

/* Nil stands for all keys. */
static void take_invalidation(struct cache_listener *l, struct resp_value key)
{
    for (size_t at = l->first_owed; at < notice_count(l); at++) {
        struct notice *n = notice_at(l, at);
        n->is_invalidated =
            n->is_invalidated || resp_value_is_null(&key) || bytes_equal_text(key.text, n->key);
    }
}

static void take_push(struct cache_listener *l, struct bytes push)
{
    struct bytes word = asker_take(&push).text;
    if (bytes_equal_text(word, "psubscribe")) {
        l->is_confirmed = true;
        l->first_owed = notice_count(l);
        for (size_t at = 0; at < l->first_owed; at++) {
            notice_at(l, at)->has_event = false;
        }
    } else if (bytes_equal_text(word, "pmessage")) {
        (void)asker_take(&push);
        (void)asker_take(&push);
        take_event(l, asker_take(&push).text);
    } else if (bytes_equal_text(word, "invalidate")) {
        while (push.size > 0) {
            take_invalidation(l, asker_take(&push));
        }
    }
}

/* ---- the connection -------------------------------------------------------------------------- */

static void on_ended(void *owner)
{
    struct cache_listener *l = owner;
    l->conn = NULL;
    l->is_confirmed = false;
    buf_clear(&l->input, SIZE_MAX);
}

static void hang_up(struct cache_listener *l)
{
    if (l->conn != NULL) {
        sim_conn_hangup(l->conn);
        on_ended(l);
    }
}

static void on_read(void *owner, struct bytes bytes)
{
    struct cache_listener *l = owner;
    size_t size = 0;
    buf_append_bytes(&l->input, bytes);
    while (resp_reply_size(buf_bytes(&l->input), &size) == STATUS_OK) {
        struct bytes reply = bytes_of(l->input.data, size);
        struct resp_value first = asker_take(&reply);
        if (first.type == RESP_TYPE_ERROR) {
            hang_up(l);
            return;
        }
        if (first.type == RESP_TYPE_PUSH) {
            take_push(l, reply);
        }
        buf_drop_front(&l->input, size);
    }
}

static void on_connected(void *owner)
{
    struct cache_listener *l = owner;
    sim_conn_send(l->conn,
                  bytes_of_text("HELLO 3\r\nCONFIG SET notify-keyspace-events E$e\r\n"
                                "CLIENT TRACKING ON BCAST\r\n"
                                "PSUBSCRIBE __keyevent@*__:evicted\r\n"));
}

static void connect_to_next(struct cache_listener *l)
{
    static const struct sim_client_events events = {
        .connected = on_connected,
        .read = on_read,
        .ended = on_ended,
    };
    l->node = (l->node + 1) % l->network->machine_count;
    const struct sim_env *e = l->network->machines[l->node];
    if (!sim_env_is_away(e) && sim_env_has_level(e, LEVEL_EVICTION)) {
        const char *address = e->addresses[SIM_PORT_CLIENT];
        l->boot = e->boot;
        l->conn = sim_connect(l->network, sim_host_of_client(LISTENER_CLIENT), address, &events, l);
    }
}

static void fire_look(void *owner, void *item, uint64_t tag)
{
    struct cache_listener *l = owner;
    (void)item;
    (void)tag;
    if (!l->is_on) {
        return;
    }
    if (l->conn == NULL) {
        connect_to_next(l);
    } else if (l->network->machines[l->node]->boot != l->boot) {
        hang_up(l); /* After a power loss the connection would stay silent. */
    }
    world_schedule(l->network->world, LOOK_US, fire_look, l, NULL, 0);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void cache_listener_init(struct cache_listener *l, struct sim_network *network)
{
    *l = (struct cache_listener){.network = network};
    buf_init(&l->input, SIZE_MAX / 2);
    buf_init(&l->notices, SIZE_MAX / 2);
}

void cache_listener_deinit(struct cache_listener *l)
{
    buf_deinit(&l->input);
    buf_deinit(&l->notices);
}

void cache_listener_start(struct cache_listener *l)
{
    l->is_on = true;
    fire_look(l, NULL, 0);
}

void cache_listener_expect(struct cache_listener *l, struct bytes key)
{
    struct notice new = {0};
    (void)snprintf(new.key, sizeof new.key, "%.*s", (int)key.size, (const char *)key.data);
    buf_append(&l->notices, &new, sizeof new);
}

void cache_listener_check(const struct cache_listener *l)
{
    for (size_t at = l->first_owed; l->is_confirmed && at < notice_count(l); at++) {
        const struct notice *n = notice_at(l, at);
        if (!n->has_event || !n->is_invalidated) {
            const char *what = n->has_event ? "invalidation" : "event";
            world_fail(l->network->world, "no %s tells of the eviction of %s", what, n->key);
        }
    }
}

void cache_listener_stop(struct cache_listener *l)
{
    l->is_on = false;
    hang_up(l);
}
