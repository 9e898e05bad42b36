/* Two machines with TLS on a fake network: `a` dials, and `b` listens at "b:1". */
#ifndef UNIT_TLS_WORLD_H
#define UNIT_TLS_WORLD_H

#include "base/assert.h"
#include "base/limits.h"
#include "fake_env.h"
#include "harness.h"
#include "security/tls/issue.h"
#include "security/tls/tls.h"

#define DAY_MS ((uint64_t)86400u * 1000u)
#define NOW_MS (10000u * DAY_MS)
#define VALID_MS (30u * DAY_MS)

/* An end is the owner of one connection. */
struct end {
    struct env_conn *conn;
    struct buf got;
    bool is_connected;
    bool closes_at_once; /* after writing "bye" */
    bool pauses_at_once;
    unsigned ends;
    unsigned breaks;
    unsigned drains;
    unsigned closes;
};

struct machine {
    struct fake_env env;
    struct tls_pair pair;
    const struct tls_pair *trusted;
    struct buf crl;
    struct tls_settings settings;
    struct tls *tls;
    struct end end;
};

struct world {
    struct fake_net net;
    struct tls_pair authority;
    struct machine a;
    struct machine b;
    enum tls_port port;
    struct env_listener listener;
};

static void on_connected(struct env_conn *conn)
{
    ((struct end *)conn->owner)->is_connected = true;
}

static void on_read(struct env_conn *conn, struct bytes bytes)
{
    buf_append_bytes(&((struct end *)conn->owner)->got, bytes);
}

static void on_ended(struct env_conn *conn)
{
    ((struct end *)conn->owner)->ends++;
}

static void on_broken(struct env_conn *conn)
{
    ((struct end *)conn->owner)->breaks++;
    env_conn_close(conn);
}

static void on_drained(struct env_conn *conn)
{
    ((struct end *)conn->owner)->drains++;
}

static void on_closed(struct env_conn *conn)
{
    ((struct end *)conn->owner)->closes++;
}

/* The HTTP port has its own rules for certificates, which tests/process/monitoring/test_http.py
 * tries. */
#define WORLD_PORTS (TLS_PORT_PEERS + 1u)

static const struct env_conn_events end_events[WORLD_PORTS] = {
    [TLS_PORT_CLIENTS] = {on_connected, on_read, on_ended, on_broken, on_drained, on_closed},
    [TLS_PORT_PEERS] = {on_connected, on_read, on_ended, NULL, on_drained, on_closed},
};

static void on_accepted(struct env_listener *listener, struct env_conn *conn, const char *from)
{
    (void)from;
    struct world *w = listener->owner;
    struct end *end = &w->b.end;
    end->conn = conn;
    end->is_connected = true;
    conn->events = &end_events[w->port];
    conn->owner = end;
    if (end->pauses_at_once) {
        env_conn_pause(conn);
    }
    if (end->closes_at_once) {
        (void)env_conn_write(conn, bytes_of_text("bye"));
        env_conn_close(conn);
    }
}

static enum status read_file(void *owner,
                             const char *path,
                             bool is_directory,
                             struct buf *out,
                             struct error *error)
{
    (void)is_directory;
    (void)error;
    const struct machine *m = owner;
    if (strcmp(path, "crl") == 0) {
        buf_append_bytes(out, buf_bytes(&m->crl));
        return STATUS_OK;
    }
    const struct tls_pair *pair = strcmp(path, "ca") == 0 ? m->trusted : &m->pair;
    buf_append_bytes(out, buf_bytes(strcmp(path, "key") == 0 ? &pair->key : &pair->certificate));
    return STATUS_OK;
}

static inline void issue(struct tls_pair *pair,
                         enum tls_holder holder,
                         const char *names,
                         const struct tls_pair *authority,
                         uint64_t until_ms)
{
    struct tls_order order = {holder, names, NOW_MS - VALID_MS, until_ms, authority};
    tls_pair_deinit(pair);
    tls_pair_init(pair);
    CHECK_EQ(tls_issue(&order, pair, NULL), STATUS_OK);
}

static inline void set(struct tls_settings *settings, enum tls_setting which, const char *text)
{
    CHECK_TEXT(tls_settings_set(settings, which, bytes_of_text(text)), NULL);
}

static inline void machine_init(struct world *w, struct machine *m, const char *name)
{
    fake_env_init(&m->env);
    m->env.net = &w->net;
    m->env.wall_ms = NOW_MS;
    m->trusted = &w->authority;
    issue(&m->pair, TLS_HOLDER_NODE, name, &w->authority, NOW_MS + VALID_MS);
    set(&m->settings, TLS_CERT_FILE, "certificate");
    set(&m->settings, TLS_KEY_FILE, "key");
    set(&m->settings, TLS_CA_CERT_FILE, "ca");
    set(&m->settings, TLS_CLUSTER, "yes");
    buf_init(&m->end.got, 64u * MIB);
}

/* A test may change files and settings between this and world_start. */
static inline void world_init(struct world *w, enum tls_port port)
{
    *w = (struct world){.port = port, .listener = {.accepted = on_accepted, .owner = w}};
    fake_net_init(&w->net);
    issue(&w->authority, TLS_HOLDER_AUTHORITY, "ca", NULL, NOW_MS + 10 * VALID_MS);
    machine_init(w, &w->a, "a");
    machine_init(w, &w->b, "b");
}

static inline void machine_start(struct machine *m, const char *address)
{
    struct tls_options options = {&m->settings, {read_file, m}, true, .peer_address = address};
    struct error error = {0};
    m->tls = tls_create(&m->env.base, &options);
    CHECK_TEXT(tls_start(m->tls, &error) == STATUS_OK ? NULL : error.text, NULL);
}

static inline void world_start(struct world *w)
{
    machine_start(&w->a, "a:1");
    machine_start(&w->b, "b:1");
    CHECK_EQ(tls_listen(w->b.tls, w->port, "b:1", &w->listener, bytes_of_text("no"), NULL),
             STATUS_OK);
}

static inline bool world_step(struct world *w)
{
    return fake_env_run(&w->a.env) || fake_env_run(&w->b.env) || fake_net_step(&w->net);
}

static inline void world_run(struct world *w)
{
    while (world_step(w)) {
    }
}

static inline struct env_conn *dial(struct world *w)
{
    w->a.end.conn = tls_connect(w->a.tls, "b:1", &end_events[TLS_PORT_PEERS], &w->a.end);
    return w->a.end.conn;
}

static inline struct env_conn *dial_plain(struct world *w)
{
    w->a.end.conn = env_connect(&w->a.env.base, "b:1", &end_events[TLS_PORT_PEERS], &w->a.end);
    return w->a.end.conn;
}

static inline void machine_deinit(struct world *w, struct machine *m)
{
    fake_net_drop(&w->net, &m->env);
    tls_destroy(m->tls);
    tls_pair_deinit(&m->pair);
    buf_deinit(&m->end.got);
    buf_deinit(&m->crl);
    fake_env_deinit(&m->env);
}

static inline void world_deinit(struct world *w)
{
    machine_deinit(w, &w->a);
    machine_deinit(w, &w->b);
    tls_pair_deinit(&w->authority);
    fake_net_deinit(&w->net);
}

#define CHECK_GOT(machine, text) CHECK_BYTES(buf_bytes(&(machine).end.got), bytes_of_text(text))
#define CHECK_WARNED(machine, text)                                                                \
    CHECK_TEXT(strstr((machine).env.last_warning, text) != NULL ? (text)                           \
                                                                : (machine).env.last_warning,      \
               text)

#endif
