/*
 * ZooKeeper's lock recipe through its C client, with a session and a thread for each client.
 *
 *     lock_recipe PORT CLIENTS ROUNDS own|shared PAUSE_US
 *
 * rounds.h explains the arguments. A client creates an ephemeral, sequential child of the lock's
 * node and lists the children. It holds the lock if its child is the lowest; otherwise it watches
 * the one before its own, and lists them again when that has gone. It releases by deleting its
 * child.
 */
#define THREADED /* The header declares the synchronous calls only then. */

#include <pthread.h>
#include <semaphore.h>
#include <zookeeper/zookeeper.h>

#include "rounds.h"

#define SESSION_MS 40000 /* the most that a server grants by default */
#define SILENCE_SECONDS 20
#define PATH_BYTES 64

struct client {
    pthread_t thread;
    zhandle_t *session;
    sem_t woken; /* once by the connection, then once by each watch */
    char lock[PATH_BYTES / 2];
    char child[PATH_BYTES]; /* its whole path */
};

static struct rounds rounds;
static pthread_mutex_t rounds_mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_barrier_t start;

static void check(int code)
{
    if (code != ZOK) {
        fail(zerror(code));
    }
}

static void on_event(zhandle_t *session, int type, int state, const char *path, void *context)
{
    (void)session;
    (void)path;
    if (type == ZOO_SESSION_EVENT && state != ZOO_CONNECTED_STATE) {
        fail("a connection ended");
    }
    (void)sem_post(&((struct client *)context)->woken);
}

static void await_event(struct client *c)
{
    struct timespec until = {.tv_sec = time(NULL) + SILENCE_SECONDS};
    if (sem_timedwait(&c->woken, &until) != 0) {
        fail("no event for 20 s");
    }
}

/* ---- the recipe ------------------------------------------------------------------------------ */

static const char *child_name(const struct client *c)
{
    return strrchr(c->child, '/') + 1;
}

/* Returns false if the client's child is the lowest. The names are numbers of equal length. */
static bool find_predecessor(struct client *c, char out_path[PATH_BYTES])
{
    struct String_vector children;
    const char *own = child_name(c);
    const char *best = NULL;
    check(zoo_get_children(c->session, c->lock, 0, &children));
    for (int32_t i = 0; i < children.count; i++) {
        const char *name = children.data[i];
        if (strcmp(name, own) < 0 && (best == NULL || strcmp(name, best) > 0)) {
            best = name;
        }
    }
    bool is_found = best != NULL;
    if (is_found) {
        (void)snprintf(out_path, PATH_BYTES, "%s/%s", c->lock, best);
    }
    (void)deallocate_String_vector(&children);
    return is_found;
}

static void acquire(struct client *c)
{
    char path[PATH_BYTES];
    int mode = ZOO_EPHEMERAL_SEQUENTIAL;
    (void)snprintf(path, sizeof path, "%s/", c->lock);
    check(zoo_create(c->session, path, NULL, -1, &ZOO_OPEN_ACL_UNSAFE, mode, c->child, PATH_BYTES));
    while (find_predecessor(c, path)) {
        /* Unlike zoo_exists, this leaves no watch behind on a node that has gone already. */
        char data[1];
        int size = sizeof data;
        int code = zoo_get(c->session, path, 1, data, &size, NULL);
        if (code != ZNONODE) {
            check(code);
            await_event(c);
        }
    }
}

static void release(struct client *c)
{
    check(zoo_delete(c->session, c->child, -1));
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static void pause_if_wanted(void)
{
    struct timespec pause = timespec_of(rounds.pause_ns);
    if (rounds.pause_ns > 0) {
        (void)nanosleep(&pause, NULL);
    }
}

static bool begin_round(void)
{
    (void)pthread_mutex_lock(&rounds_mutex);
    bool is_begun = rounds_begin(&rounds);
    (void)pthread_mutex_unlock(&rounds_mutex);
    return is_begun;
}

static void own_round(struct client *c)
{
    pause_if_wanted();
    uint64_t since_ns = now_ns();
    acquire(c);
    release(c);
    (void)pthread_mutex_lock(&rounds_mutex);
    rounds_end(&rounds, since_ns);
    (void)pthread_mutex_unlock(&rounds_mutex);
}

static void shared_round(struct client *c)
{
    acquire(c);
    (void)pthread_mutex_lock(&rounds_mutex);
    rounds_grant(&rounds, strtoull(child_name(c), NULL, 10) + 1);
    (void)pthread_mutex_unlock(&rounds_mutex);
    pause_if_wanted();
    (void)pthread_mutex_lock(&rounds_mutex);
    rounds_release(&rounds);
    (void)pthread_mutex_unlock(&rounds_mutex);
    release(c);
}

static void *run_client(void *client)
{
    (void)pthread_barrier_wait(&start);
    while (begin_round()) {
        (rounds.is_shared ? shared_round : own_round)(client);
    }
    return NULL;
}

/* ---- main ------------------------------------------------------------------------------------ */

/* The lock's node is made once and stays, which spares each round two writes. */
static void open_client(struct client *c, size_t number)
{
    char host[PATH_BYTES];
    (void)sprintf(host, "127.0.0.1:%u", rounds.port);
    (void)sprintf(c->lock, "/lock-%zu", rounds.is_shared ? 0 : number);
    (void)sem_init(&c->woken, 0, 0);
    c->session = zookeeper_init(host, on_event, SESSION_MS, NULL, c, 0);
    if (c->session == NULL) {
        fail("cannot connect");
    }
    await_event(c);
    if (zoo_exists(c->session, c->lock, 0, NULL) == ZNONODE) {
        check(zoo_create(c->session, c->lock, NULL, -1, &ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0));
    }
}

int main(int argc, char **argv)
{
    if (argc != ROUNDS_ARGUMENTS) {
        fail("PORT CLIENTS ROUNDS own|shared PAUSE_US");
    }
    rounds_init(&rounds, argv);
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    size_t count = rounds.clients;
    struct client *clients = take(count, sizeof *clients);
    (void)pthread_barrier_init(&start, NULL, (unsigned)count);
    for (size_t i = 0; i < count; i++) {
        open_client(&clients[i], i);
        if (pthread_create(&clients[i].thread, NULL, run_client, &clients[i]) != 0) {
            fail("cannot start a thread");
        }
    }
    for (size_t i = 0; i < count; i++) {
        (void)pthread_join(clients[i].thread, NULL);
    }
    for (size_t i = 0; i < count; i++) {
        check(zookeeper_close(clients[i].session));
    }
    rounds_print(&rounds);
    free(clients);
    return 0;
}
