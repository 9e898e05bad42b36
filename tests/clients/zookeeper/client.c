/* ZooKeeper's C client. test_zookeeper.py says how it is run. */
#define THREADED
#include <assert.h>
#include <linux/sockios.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

enum {
    TIMEOUT_MS = 40000,
    PIPELINED = 200,
    RETRY_US = 20000
};

struct watch {
    int type;
    const char *path;
};

static sem_t called;
static _Thread_local int is_hanging_up;

/*
 * The kernel drops what it has not sent yet when a socket is closed with unread replies. Only a
 * request that arrives can count, so the library's hang-up waits for that. It still is a reset.
 */
int close(int fd)
{
    int unsent;
    while (is_hanging_up && ioctl(fd, SIOCOUTQNSD, &unsent) == 0 && unsent > 0) {
        usleep(RETRY_US);
    }
    return (int)syscall(SYS_close, fd);
}

static void on_event(zhandle_t *zk, int type, int state, const char *path, void *context)
{
    const struct watch *wanted = context;
    assert(state != ZOO_EXPIRED_SESSION_STATE);
    if (type != ZOO_SESSION_EVENT) {
        assert(type == wanted->type && strcmp(path, wanted->path) == 0);
        sem_post(&called);
    }
}

static void on_set(int error, const struct Stat *stat, const void *context)
{
    static int version;
    assert(error == ZOK && stat->version == ++version);
    sem_post(&called);
}

static void await_calls(int count)
{
    while (count-- > 0) {
        sem_wait(&called);
    }
}

static void await_connection(zhandle_t *zk)
{
    int error;
    while ((error = zoo_exists(zk, "/", 0, NULL)) == ZCONNECTIONLOSS) {
        usleep(RETRY_US);
    }
    assert(error == ZOK);
}

static zhandle_t *connect_to(const char *hosts, const char *login)
{
    zhandle_t *zk = zookeeper_init(hosts, on_event, TIMEOUT_MS, NULL, NULL, 0);
    assert(zoo_add_auth(zk, "digest", login, (int)strlen(login), NULL, NULL) == ZOK);
    await_connection(zk);
    return zk;
}

static int create(zhandle_t *zk, const char *path, int mode)
{
    return zoo_create(zk, path, NULL, -1, &ZOO_CREATOR_ALL_ACL, mode, NULL, 0);
}

static void use_nodes(zhandle_t *zk)
{
    char text[64];
    int size = sizeof text;
    struct Stat stat;
    assert(create(zk, "/c", ZOO_PERSISTENT) == ZOK);
    assert(create(zk, "/c", ZOO_PERSISTENT) == ZNODEEXISTS);
    assert(zoo_get(zk, "/c", 0, text, &size, &stat) == ZOK && size == -1);
    assert(zoo_create2(zk,
                       "/c/",
                       "abc",
                       3,
                       &ZOO_READ_ACL_UNSAFE,
                       ZOO_PERSISTENT_SEQUENTIAL,
                       text,
                       sizeof text,
                       &stat) == ZOK);
    assert(strcmp(text, "/c/0000000000") == 0 && stat.dataLength == 3);
    assert(zoo_set(zk, text, "", 0, -1) == ZNOAUTH);
    assert(zoo_delete(zk, "/c", -1) == ZNOTEMPTY);
    assert(create(zk, "/c/container", ZOO_CONTAINER) == ZOK);
    assert(zoo_create_ttl(zk,
                          "/c/ttl",
                          "",
                          0,
                          &ZOO_OPEN_ACL_UNSAFE,
                          ZOO_PERSISTENT_WITH_TTL,
                          3600000,
                          NULL,
                          0) == ZOK);
    for (int version = 0; version < PIPELINED; version++) {
        assert(zoo_aset(zk, "/c", "x", 1, version, on_set, NULL) == ZOK);
    }
    await_calls(PIPELINED);
}

static void use_multi(zhandle_t *zk)
{
    zoo_op_t parts[3];
    zoo_op_result_t results[3];
    struct Stat stat;
    zoo_set_op_init(&parts[0], "/c", "y", 1, -1, &stat);
    zoo_check_op_init(&parts[1], "/c", PIPELINED);
    zoo_delete_op_init(&parts[2], "/c/0000000000", 0);
    assert(zoo_multi(zk, 3, parts, results) == ZBADVERSION);
    assert(results[0].err == ZOK && results[2].err == ZRUNTIMEINCONSISTENCY);
    zoo_check_op_init(&parts[1], "/c", PIPELINED + 1);
    assert(zoo_multi(zk, 3, parts, results) == ZOK && stat.version == PIPELINED + 1);
}

static void ignore_stat(int error, const struct Stat *stat, const void *context)
{
}

int main(int argc, char **argv)
{
    assert(argc == 3);
    sem_init(&called, 0, 0);
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    zhandle_t *owner = connect_to(argv[1], argv[2]);
    zhandle_t *observer = connect_to(argv[1], argv[2]);
    use_nodes(owner);
    use_multi(owner);

    struct watch deleted = {ZOO_DELETED_EVENT, "/c/member"};
    struct watch created = {ZOO_CREATED_EVENT, "/c-later"};
    struct watch children = {ZOO_CHILD_EVENT, "/c"};
    struct String_vector names;
    assert(create(owner, deleted.path, ZOO_EPHEMERAL) == ZOK);
    assert(zoo_wexists(observer, deleted.path, on_event, &deleted, NULL) == ZOK);
    assert(zoo_wexists(observer, created.path, on_event, &created, NULL) == ZNONODE);
    assert(zoo_wget_children(observer, "/c", on_event, &children, &names) == ZOK);
    assert(names.count == 3);

    puts("kill the nodes");
    fflush(stdout);
    getchar();
    await_connection(owner);
    await_connection(observer);

    struct Stat stat;
    assert(zoo_exists(observer, deleted.path, 0, &stat) == ZOK);
    assert(stat.ephemeralOwner == zoo_client_id(owner)->client_id);
    assert(sem_trywait(&called) != 0);
    assert(create(owner, created.path, ZOO_PERSISTENT) == ZOK);
    /* The library sends its close behind these, and hangs up at the first reply. */
    for (int i = 0; i < PIPELINED; i++) {
        assert(zoo_aexists(owner, "/c", 0, ignore_stat, NULL) == ZOK);
        assert(zoo_aset(owner, "/c", "z", 1, -1, ignore_stat, NULL) == ZOK);
    }
    is_hanging_up = 1;
    zookeeper_close(owner);
    await_calls(3);
    assert(zoo_exists(observer, "/c", 0, &stat) == ZOK && stat.version == 2 * PIPELINED + 1);
    zookeeper_close(observer);
    puts("done");
    return 0;
}
