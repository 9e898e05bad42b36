/*
 * Load through ZooKeeper's C library. One thread serves all sessions, which leaves the cores to the
 * servers. Each client has one request under way.
 *
 *     zookeeper_load PORT CLIENTS ROUNDS own|shared 0 create|set|get|alternate|lock|watch PORT PORT
 *
 * rounds.h explains the arguments. The sessions are spread over the three ports. "lock" is the
 * recipe of lock_recipe.c. With "watch", all sessions watch one node, and a round lasts from
 * sending a change until the last of them has its event. With "alternate", all clients share one
 * session on the first port, which sets and gets one node in turn.
 */
#include <sys/epoll.h>
#include <zookeeper/zookeeper.h>

#include "rounds.h"

/* This is the most that a server grants by default. No run takes so long, so none has to ping. */
#define SESSION_MS 40000
#define SILENCE_MS 20000
#define PATH_BYTES 96
#define VALUE_BYTES 128
#define SERVERS 3
#define AT_ONCE 50

struct client {
    zhandle_t *session;
    int fd;
    uint64_t since_ns;
    char node[PATH_BYTES / 2];
    char child[PATH_BYTES];
};

static const char value[VALUE_BYTES];
static struct rounds rounds;
static struct client *clients;
static size_t sessions;
static int poller;
static size_t busy; /* The loop runs until this is 0. */
static void (*start_round)(struct client *c);

static void check(int code)
{
    if (code != ZOK && code != ZNOTHING) {
        fail(zerror(code));
    }
}

static void poll_for(struct client *c, int operation, uint32_t events)
{
    if (epoll_ctl(poller, operation, c->fd, &(struct epoll_event){events, {.ptr = c}}) != 0) {
        fail("cannot poll a connection");
    }
}

static void run(void)
{
    struct epoll_event ready[AT_ONCE];
    while (busy > 0) {
        int count = epoll_wait(poller, ready, AT_ONCE, SILENCE_MS);
        if (count <= 0) {
            fail("no answer for 20 s");
        }
        for (int i = 0; i < count; i++) {
            struct client *c = ready[i].data.ptr;
            bool has_connected = (ready[i].events & EPOLLOUT) != 0;
            if (has_connected) {
                poll_for(c, EPOLL_CTL_MOD, EPOLLIN);
            }
            check(zookeeper_process(c->session, has_connected ? ZOOKEEPER_WRITE : ZOOKEEPER_READ));
        }
    }
}

/* ---- single requests ------------------------------------------------------------------------- */

static void next_round(struct client *c)
{
    if (rounds_begin(&rounds)) {
        c->since_ns = now_ns();
        start_round(c);
    } else {
        busy--;
    }
}

static void on_done(int code, const void *client)
{
    struct client *c = (struct client *)client;
    check(code);
    if (!rounds.is_shared) {
        rounds_end(&rounds, c->since_ns);
    }
    next_round(c);
}

static void on_created(int code, const char *path, const void *client)
{
    (void)path;
    on_done(code, client);
}

static void on_set(int code, const struct Stat *stat, const void *client)
{
    (void)stat;
    on_done(code, client);
}

static void on_got(int code,
                   const char *data,
                   int size,
                   const struct Stat *stat,
                   const void *client)
{
    (void)data;
    on_set(size == VALUE_BYTES ? code : ZDATAINCONSISTENCY, stat, client);
}

static void create_child(struct client *c, int size, int mode, string_completion_t done)
{
    (void)snprintf(c->child, PATH_BYTES, "%s/", c->node);
    check(zoo_acreate(c->session, c->child, value, size, &ZOO_OPEN_ACL_UNSAFE, mode, done, c));
}

static void start_create(struct client *c)
{
    create_child(c, VALUE_BYTES, ZOO_PERSISTENT_SEQUENTIAL, on_created);
}

static void start_set(struct client *c)
{
    check(zoo_aset(c->session, c->node, value, VALUE_BYTES, -1, on_set, c));
}

static void start_get(struct client *c)
{
    check(zoo_aget(c->session, c->node, 0, on_got, c));
}

static void start_alternate(struct client *c)
{
    static size_t turn;
    (turn++ % 2 == 0 ? start_set : start_get)(c);
}

/* ---- the lock recipe ------------------------------------------------------------------------- */

static void list_children(const struct client *c);

static void on_predecessor(int code,
                           const char *data,
                           int size,
                           const struct Stat *stat,
                           const void *client)
{
    (void)data;
    (void)size;
    (void)stat;
    if (code == ZNONODE) {
        list_children(client);
    } else {
        check(code);
    }
}

static void on_children(int code, const struct String_vector *children, const void *client)
{
    const struct client *c = client;
    const char *own = strrchr(c->child, '/') + 1;
    const char *best = "";
    check(code);
    for (int32_t i = 0; i < children->count; i++) {
        const char *name = children->data[i];
        best = strcmp(name, own) < 0 && strcmp(name, best) > 0 ? name : best;
    }
    if (*best != '\0') {
        char path[PATH_BYTES];
        (void)snprintf(path, sizeof path, "%s/%s", c->node, best);
        check(zoo_aget(c->session, path, 1, on_predecessor, c));
        return;
    }
    if (rounds.is_shared) {
        rounds_grant(&rounds, strtoull(own, NULL, 10) + 1);
        rounds_release(&rounds);
    }
    check(zoo_adelete(c->session, c->child, -1, on_done, c));
}

static void list_children(const struct client *c)
{
    check(zoo_aget_children(c->session, c->node, 0, on_children, c));
}

static void on_queued(int code, const char *path, const void *client)
{
    struct client *c = (struct client *)client;
    check(code);
    (void)snprintf(c->child, PATH_BYTES, "%s", path);
    list_children(c);
}

static void start_lock(struct client *c)
{
    create_child(c, 0, ZOO_EPHEMERAL_SEQUENTIAL, on_queued);
}

/* ---- many watches ---------------------------------------------------------------------------- */

static void on_counted(int code, const struct Stat *stat, const void *client)
{
    (void)stat;
    (void)client;
    check(code);
    busy--;
}

static void fire_watches(void)
{
    size_t count = rounds.total / rounds.clients;
    for (size_t round = 0; round < count; round++) {
        for (size_t i = 0; i < rounds.clients; i++, busy++) {
            check(zoo_aexists(clients[i].session, clients->node, 1, on_counted, NULL));
        }
        run();
        uint64_t since_ns = now_ns();
        busy = rounds.clients + 1;
        check(zoo_aset(clients->session, clients->node, value, VALUE_BYTES, -1, on_counted, NULL));
        run();
        rounds.times_ms[round] = (float)(now_ns() - since_ns) / 1e6f;
    }
    qsort(rounds.times_ms, count, sizeof *rounds.times_ms, compare_times);
    printf("0 %.4f %.4f\n", (double)rounds.times_ms[count / 2], (double)rounds.times_ms[count - 1]);
}

/* ---- main ------------------------------------------------------------------------------------ */

static void on_prepared(int code, const char *path, const void *client)
{
    (void)path;
    on_counted(code == ZNODEEXISTS ? ZOK : code, NULL, client);
}

static void on_event(zhandle_t *session, int type, int state, const char *path, void *client)
{
    const struct client *c = client;
    (void)path;
    if (state != ZOO_CONNECTED_STATE) {
        fail("a connection ended");
    } else if (type == ZOO_SESSION_EVENT) {
        check(zoo_acreate(session,
                          c->node,
                          value,
                          VALUE_BYTES,
                          &ZOO_OPEN_ACL_UNSAFE,
                          0,
                          on_prepared,
                          c));
    } else if (type == ZOO_DELETED_EVENT) {
        list_children(c);
    } else {
        busy--;
    }
}

static void open_client(struct client *c, const char *port)
{
    char host[PATH_BYTES];
    int interest = 0;
    (void)snprintf(host, sizeof host, "127.0.0.1:%s", port);
    c->session = zookeeper_init(host, on_event, SESSION_MS, NULL, c, 0);
    if (c->session == NULL) {
        fail("cannot connect");
    }
    check(zookeeper_interest(c->session, &c->fd, &interest, &(struct timeval){0}));
    poll_for(c, EPOLL_CTL_ADD, EPOLLOUT);
}

static void run_rounds(const char *kind)
{
    static const struct {
        const char *name;
        void (*start)(struct client *c);
    } kinds[] = {
        {"create", start_create},
        {"set", start_set},
        {"get", start_get},
        {"alternate", start_alternate},
        {"lock", start_lock},
    };
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        start_round = strcmp(kind, kinds[i].name) == 0 ? kinds[i].start : start_round;
    }
    if (start_round == NULL) {
        fail("there is no such load");
    }
    busy = rounds.clients;
    for (size_t i = 0; i < rounds.clients; i++) {
        next_round(&clients[i]);
    }
    run();
    for (size_t i = 0; i < sessions; i++) {
        check(zookeeper_close(clients[i].session));
    }
    rounds_print(&rounds);
}

int main(int argc, char **argv)
{
    if (argc != ROUNDS_ARGUMENTS + SERVERS) {
        fail("PORT CLIENTS ROUNDS own|shared 0 create|set|get|alternate|lock|watch PORT PORT");
    }
    const char *kind = argv[ROUNDS_ARGUMENTS];
    const char *ports[SERVERS] = {argv[1], argv[argc - 2], argv[argc - 1]};
    rounds_init(&rounds, argv);
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    poller = epoll_create1(0);
    clients = take(rounds.clients, sizeof *clients);
    sessions = strcmp(kind, "alternate") == 0 ? 1 : rounds.clients;
    for (size_t i = 0; i < sessions; i++) {
        struct client *c = &clients[i];
        (void)snprintf(c->node, sizeof c->node, "/%s-%zu", kind, rounds.is_shared ? 0 : i);
        open_client(c, ports[i % SERVERS]);
        if (++busy == AT_ONCE) {
            run();
        }
    }
    run();
    for (size_t i = sessions; i < rounds.clients; i++) {
        clients[i] = clients[0];
    }
    if (strcmp(kind, "watch") == 0) {
        fire_watches();
    } else {
        run_rounds(kind);
    }
    return 0;
}
