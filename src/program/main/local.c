/*
 * `dougong local` runs a whole cluster on this machine, with one child process per node.
 * The supervisor is one loop: wait for a signal or a timeout, reap the nodes that exited, and ask
 * the rest whether the cluster is ready. It restarts nothing, but the user may: a node counts as
 * running while any process holds the lock on its directory.
 *
 * Each node has its own process group, so Ctrl-C reaches only this process, which stops the nodes
 * cleanly.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "adapters/uv/uv_env.h"
#include "base/assert.h"
#include "base/config/options.h"
#include "base/env/shares.h"
#include "base/level.h"
#include "program/main/bundle.h"
#include "program/main/children.h"
#include "program/main/configuration.h"
#include "program/main/cores.h"
#include "program/main/loopback.h"
#include "program/main/memory.h"
#include "program/main/verbs.h"
#include "program/verbs/net/ask.h"
#include "program/verbs/show.h"
#include "program/verbs/usage.h"

#define HOST "127.0.0.1"
#define HOST_IPV6 "[::1]" /* some clients resolve `localhost` to this */
#define USUAL_PORT 7379u
#define USUAL_HTTP_PORT 7879u
#define PATH_BYTES 400u
#define DIR_MODE 0700
#define LOG_MODE 0600

#define PROBE_EVERY_MS 100u    /* polling interval until the cluster is ready */
#define PROBE_TIMEOUT_MS 1000u /* timeout for one node's reply */
#define WATCH_EVERY_MS 1000u   /* polling interval once the cluster is ready */
#define NOT_READY_NOTE_MS 30000u
#define ENDING_LIMIT_MS 2000u   /* wait for the nodes of a just-killed `local` to exit */
#define MINORITY_LIMIT_MS 3000u /* time for the user to restore a lost majority */
#define STOP_LIMIT_MS 15000u    /* a node gives its clients 5 s to read their replies */
#define KILL_LIMIT_MS 5000u
#define STOP_POLL_MS 100u
#define LAST_LINE_BYTES 1024
#define ARGV_WORDS 34 /* a node's program name, verb and options */

struct local_node {
    uint32_t number;
    bool is_foreign; /* running, but not started by this process */
    char client[ADDRESS_BYTES];
    char peer[ADDRESS_BYTES];
    char http[ADDRESS_BYTES];                      /* empty if there is none */
    char listen[LISTEN_KIND_COUNT][ADDRESS_BYTES]; /* the value of each option, or empty */
    char data[PATH_BYTES];
    char log[PATH_BYTES];
};

struct local {
    struct options_local options;
    struct local_node nodes[OPTIONS_INITIAL_MEMBERS_MAX];
    char cluster[OPTIONS_INITIAL_MEMBERS_MAX * (sizeof HOST + sizeof ":65535")];
    struct children children; /* at [number - 1] */
    bool has_terminal;        /* The output went to one at the start. */
    struct asker asker;       /* without TLS and password */
    uint64_t majority_ms;     /* last time a majority was running */
    bool has_failed;          /* a node exited unexpectedly or uncleanly */
    bool is_ready;
    bool is_new; /* The first node had no directory at the start. */
};

static uint32_t running_count(const struct local *l)
{
    uint32_t count = children_count(&l->children);
    for (uint32_t i = 0; i < l->options.nodes; i++) {
        count += l->nodes[i].is_foreign ? 1 : 0;
    }
    return count;
}

static bool has_majority(const struct local *l)
{
    return running_count(l) * 2 > l->options.nodes;
}

/* Updates is_foreign for all nodes. Returns true if anything changed. */
static bool find_foreign(struct local *l)
{
    bool any = false;
    for (uint32_t i = 0; i < l->options.nodes; i++) {
        struct local_node *n = &l->nodes[i];
        bool is_foreign = l->children.pids[i] == 0 && uv_dir_is_locked(n->data);
        any = any || is_foreign != n->is_foreign;
        n->is_foreign = is_foreign;
    }
    return any;
}

/* ---- starting a node ------------------------------------------------------------------------- */

struct argv {
    const char *words[ARGV_WORDS + 1]; /* NULL-terminated */
    size_t count;
    char numbers[ARGV_WORDS][sizeof "18446744073709551615b"];
};

/* An option whose value is NULL is left out. */
static void add_option(struct argv *argv, const char *name, const char *value)
{
    if (value == NULL) {
        return;
    }
    ensure(argv->count + 2 <= ARGV_WORDS);
    argv->words[argv->count++] = name;
    argv->words[argv->count++] = value;
}

/* An option whose number is 0 is left out. */
static void add_number(struct argv *argv, const char *name, uint64_t number, const char *unit)
{
    char *text = argv->numbers[argv->count / 2];
    (void)snprintf(text, sizeof argv->numbers[0], "%" PRIu64 "%s", number, unit);
    add_option(argv, name, number != 0 ? text : NULL);
}

/*
 * Runs in the child after fork, and executes the node or exits. A failed exec is reported in the
 * node's log file.
 */
static _Noreturn void become_node(const struct local *l, const struct local_node *n)
{
    const struct options_local *o = &l->options;
    struct argv argv = {.words = {"dougong", "server"}, .count = 2};
    add_option(&argv, "--data", n->data);
    for (enum listen_kind k = 0; k < LISTEN_KIND_COUNT; k++) {
        add_option(&argv, listen_table[k].option, n->listen[k][0] != '\0' ? n->listen[k] : NULL);
    }
    add_number(&argv, "--cache-memory", memory_of_cache(memory_of_machine() / o->nodes), "");
    if (memory_shared_bytes(memory_of_container()) != 0) {
        uint64_t limit = MAX(memory_of_container() / o->nodes, MEMORY_BYTES_MIN);
        add_number(&argv, "--memory-limit", limit, "");
    }
    add_number(&argv, "--io-threads", cores_io_threads(cores_usable() / o->nodes), "");
    if (o->nodes > 1) {
        add_option(&argv, "--cluster", l->cluster);
        add_option(&argv, "--peer", n->peer);
    }
    add_number(&argv, "--groups", o->groups, "");
    add_option(&argv, "--copies", o->copies);
    add_option(&argv, "--http", n->http[0] != '\0' ? n->http : NULL);
    add_number(&argv, "--zookeeper-max-buffer", o->zookeeper_packet_bytes_max, "b");
    add_option(&argv, "--data-key-file", o->data_key.file);
    add_option(&argv, "--data-key-command", o->data_key.command);
    int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    int log = open(n->log, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, LOG_MODE);
    if (null < 0 || log < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(log, STDERR_FILENO) < 0 ||
        dup2(log, STDOUT_FILENO) < 0) {
        (void)dprintf(STDERR_FILENO, "dougong: %s: %s\n", n->log, strerror(errno));
        _exit(EXIT_FAILURE);
    }
    if (setpgid(0, 0) != 0) {
        _exit(EXIT_FAILURE);
    }
    const char *program = bundle_own_executable();
    (void)execv(program, (char **)(uintptr_t)argv.words);
    (void)dprintf(STDERR_FILENO, "dougong: %s: %s\n", program, strerror(errno));
    _exit(EXIT_FAILURE);
}

/* A node also listens on IPv6, unless the machine lacks it or the port is taken there. */
static void choose_listen(const struct local_node *n, uint32_t first, char out[ADDRESS_BYTES])
{
    uint32_t port = first + n->number - 1;
    enum loopback ipv6 = loopback_try_ipv6((uint16_t)port);
    int size = snprintf(out, ADDRESS_BYTES, HOST ":%" PRIu32, port);
    ensure(size > 0 && (size_t)size < ADDRESS_BYTES);
    if (ipv6 == LOOPBACK_FREE) {
        (void)snprintf(out + size, ADDRESS_BYTES - (size_t)size, "," HOST_IPV6 ":%" PRIu32, port);
    } else if (ipv6 == LOOPBACK_TAKEN) {
        usage_error("node %" PRIu32 ": another program listens at " HOST_IPV6 ":%" PRIu32
                    "; clients that say localhost may reach that one",
                    n->number,
                    port);
    }
}

static bool is_in_range(const struct local *l, uint32_t first, uint32_t port)
{
    return first != 0 && port >= first && port < first + l->options.nodes;
}

static bool is_port_of_cluster(const struct local *l, uint32_t port)
{
    const struct options_local *o = &l->options;
    return is_in_range(l, o->port, port) ||
           is_in_range(l, o->port + ADDRESS_PEER_PORT_DISTANCE, port) ||
           is_in_range(l, o->cluster_clients_port, port) ||
           is_in_range(l, o->zookeeper_port, port) || is_in_range(l, o->sentinel_port, port);
}

/* Whoever gives --port has other things running, so no further fixed ports are taken unasked. */
static void choose_http(const struct local *l, struct local_node *n)
{
    uint32_t first = l->options.http_port;
    if (first == 0) {
        return;
    }
    if (first == OPTIONS_PORT_NOT_GIVEN) {
        first = l->options.port == USUAL_PORT ? USUAL_HTTP_PORT : 0;
    }
    uint32_t wanted = first > 0 ? first + n->number - 1 : 0;
    uint32_t port = wanted > 0 ? loopback_reserve((uint16_t)wanted) : 0;
    if (port == 0 || is_port_of_cluster(l, port)) {
        do {
            port = loopback_reserve(0);
        } while (is_port_of_cluster(l, port));
    }
    if (wanted > 0 && port != wanted) {
        usage_error("node %" PRIu32 ": port %" PRIu32 " is not free; its console gets another",
                    n->number,
                    wanted);
    }
    if (port > 0) {
        (void)snprintf(n->http, sizeof n->http, HOST ":%" PRIu32, port);
    }
}

static bool start_node(struct local *l, struct local_node *n)
{
    choose_listen(n, l->options.port, n->listen[LISTEN_PLAIN]);
    if (l->options.zookeeper_port != 0) {
        choose_listen(n, l->options.zookeeper_port, n->listen[LISTEN_ZOOKEEPER]);
    }
    if (l->options.sentinel_port != 0) {
        choose_listen(n, l->options.sentinel_port, n->listen[LISTEN_SENTINEL]);
    }
    choose_http(l, n);
    pid_t pid = children_fork(&l->children, n->number - 1);
    if (pid == 0) {
        become_node(l, n);
    }
    if (pid < 0) {
        usage_error("node %" PRIu32 ": fork: %s", n->number, strerror(errno));
        return false;
    }
    return true;
}

/* Computes the addresses and paths of all nodes. Returns false if the data path is too long. */
static bool lay_out(struct local *l)
{
    char *cluster = l->cluster;
    size_t room = sizeof l->cluster;
    for (uint32_t i = 0; i < l->options.nodes; i++) {
        struct local_node *n = &l->nodes[i];
        uint32_t port = l->options.port + i;
        n->number = i + 1;
        (void)snprintf(n->client, sizeof n->client, HOST ":%" PRIu32, port);
        (void)
            snprintf(n->peer, sizeof n->peer, HOST ":%" PRIu32, port + ADDRESS_PEER_PORT_DISTANCE);
        if (l->options.cluster_clients_port != 0) {
            (void)snprintf(n->listen[LISTEN_CLUSTER],
                           ADDRESS_BYTES,
                           HOST ":%" PRIu32,
                           l->options.cluster_clients_port + i);
        }
        (void)snprintf(n->data, sizeof n->data, "%s/%" PRIu32, l->options.data, n->number);
        int size =
            snprintf(n->log, sizeof n->log, "%s/%" PRIu32 ".log", l->options.data, n->number);
        if (size < 0 || (size_t)size >= sizeof n->log) {
            return false;
        }
        size = snprintf(cluster, room, "%s%s", i > 0 ? "," : "", n->peer);
        ensure(size > 0 && (size_t)size < room);
        cluster += size;
        room -= (size_t)size;
    }
    return true;
}

/*
 * Finds the nodes that are already running, which are left alone. It waits briefly, in case they
 * belong to a `local` that was just killed and are about to exit.
 */
static void find_running(struct local *l)
{
    uint64_t end_ms = ask_now_ms() + ENDING_LIMIT_MS;
    (void)find_foreign(l);
    while (running_count(l) > 0 && ask_now_ms() < end_ms) {
        (void)poll(NULL, 0, STOP_POLL_MS);
        (void)find_foreign(l);
    }
}

static bool start_nodes(struct local *l)
{
    bool is_started = true;
    for (uint32_t i = 0; i < l->options.nodes && is_started; i++) {
        struct local_node *n = &l->nodes[i];
        if (n->is_foreign) {
            usage_error("node %" PRIu32 " runs already: it is left alone", n->number);
        } else {
            is_started = start_node(l, n);
        }
    }
    return is_started;
}

static void print_consoles(const struct local *l)
{
    bool has_any = false;
    for (uint32_t i = 0; i < l->options.nodes; i++) {
        if (l->nodes[i].http[0] != '\0') {
            (void)printf("%s http://%s/", has_any ? "" : "console:", l->nodes[i].http);
            has_any = true;
        }
    }
    (void)fputs(has_any ? "\n" : "", stdout);
}

static void print_addresses(const struct local *l, const char *title, uint32_t first_port)
{
    for (uint32_t i = 0; i < l->options.nodes && first_port != 0; i++) {
        (void)printf("%s" HOST ":%" PRIu32 "%s",
                     i == 0 ? title : "",
                     first_port + i,
                     i + 1 < l->options.nodes ? "," : "\n");
    }
}

static void print_nodes(const struct local *l)
{
    (void)printf("node  clients                peers                  data, log lines\n");
    for (uint32_t i = 0; i < l->options.nodes; i++) {
        const struct local_node *n = &l->nodes[i];
        (void)printf("%-4" PRIu32 "  %-21s  %-21s  %s, %s\n",
                     n->number,
                     n->client,
                     l->options.nodes > 1 ? n->peer : "-",
                     n->data,
                     n->log);
    }
    print_consoles(l);
    if (l->options.cluster_clients_port != 0) {
        (void)printf("Cluster mode: redis-cli -c -p %" PRIu32 "\n",
                     l->options.cluster_clients_port);
    }
    print_addresses(l, "Sentinels: ", l->options.sentinel_port);
    print_addresses(l, "ZooKeeper: ", l->options.zookeeper_port);
    (void)printf("Ctrl-C stops %s\n", l->options.nodes > 1 ? "all" : "it");
}

/* ---- watching -------------------------------------------------------------------------------- */

/* Reads the last line of a node's log file, which usually says why it exited. It may be empty. */
static void last_line(const struct local_node *n, char out_text[LAST_LINE_BYTES])
{
    out_text[0] = '\0';
    int fd = open(n->log, O_RDONLY | O_CLOEXEC);
    off_t end = fd >= 0 ? lseek(fd, 0, SEEK_END) : 0;
    off_t from = end >= LAST_LINE_BYTES ? end - (LAST_LINE_BYTES - 1) : 0;
    ssize_t size = end > 0 ? pread(fd, out_text, LAST_LINE_BYTES - 1, from) : 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    while (size > 0 && out_text[size - 1] == '\n') {
        size--;
    }
    out_text[size > 0 ? size : 0] = '\0';
    const char *newline = strrchr(out_text, '\n');
    if (newline != NULL) {
        memmove(out_text, newline + 1, strlen(newline + 1) + 1);
    }
}

static void note_end(struct local *l, const struct local_node *n, int status, bool is_stopping)
{
    bool is_killed = WIFSIGNALED(status);
    int code = is_killed ? WTERMSIG(status) : WEXITSTATUS(status);
    if (is_stopping && children_is_clean_end(status)) {
        return;
    }
    l->has_failed = true;
    char line[LAST_LINE_BYTES];
    last_line(n, line);
    (void)fprintf(stderr,
                  "dougong: node %" PRIu32 " ended %s(%s %d); its last line: %s\n",
                  n->number,
                  is_stopping ? "" : "by itself ",
                  is_killed ? "signal" : "exit status",
                  code,
                  line[0] != '\0' ? line : "none");
}

/* Reaps the nodes that have exited. Returns true if there were any. */
static bool reap(struct local *l, bool is_stopping)
{
    bool any = false;
    int status = 0;
    for (int i; (i = children_reap(&l->children, &status)) >= 0;) {
        any = true;
        note_end(l, &l->nodes[i], status, is_stopping);
    }
    return any;
}

/* Nobody could press Ctrl-C any more once the terminal is closed, which also sends SIGHUP. */
static bool is_request_to_stop(const struct local *l, int taken)
{
    return taken == SIGINT || taken == SIGTERM ||
           (taken == SIGHUP && l->has_terminal && isatty(STDOUT_FILENO) == 0);
}

/*
 * Returns true if the last reply to STATUS shows that the level is about to rise. Even when all
 * nodes run this build, the cluster briefly has an older level and refuses newer commands. With a
 * full disk or a missing node the level may never rise, so that does not count.
 */
static bool is_level_rising(const struct local *l)
{
    struct bytes reply = buf_bytes(&l->asker.reply);
    return children_count(&l->children) == l->options.nodes &&
           show_number(reply, "level") < LEVEL_NEWEST && show_number(reply, "disks_full") == 0;
}

/* Whoever has asked for five copies may stop two nodes as soon as the cluster is ready. */
static bool awaits_copies(const struct local *l)
{
    struct bytes reply = buf_bytes(&l->asker.reply);
    return l->is_new && l->options.copies != NULL && show_number(reply, "healthy") == 0 &&
           show_number(reply, "disks_full") == 0;
}

/*
 * Returns OK if the node reports that the cluster is formed, each group has a leader, and the level
 * has settled.
 */
static enum status probe(struct local *l, const char *address)
{
    struct asker *a = &l->asker;
    struct question q = {.words = {"DOUGONG", "STATUS"}, .timeout_ms = PROBE_TIMEOUT_MS};
    enum status s = ask_node(a, address, &q);
    if (s != STATUS_OK) {
        return s;
    }
    int64_t formed = show_number(buf_bytes(&a->reply), "formed");
    int64_t leaderless = show_number(buf_bytes(&a->reply), "groups_without_leader");
    if (formed < 0 || leaderless < 0) {
        return error_set(&a->error, STATUS_IO, "%s: it does not tell its status", address);
    }
    if (formed == 0 || leaderless != 0) {
        return error_set(&a->error,
                         STATUS_BUSY,
                         "%s: %" PRId64 " groups without a leader",
                         address,
                         leaderless);
    }
    if (formed == 1 && is_level_rising(l)) {
        return error_set(&a->error, STATUS_BUSY, "%s: the cluster's level rises", address);
    }
    if (awaits_copies(l)) {
        return error_set(&a->error, STATUS_BUSY, "%s: the copies are being made", address);
    }
    return STATUS_OK;
}

/* Probes every child. If one is not ready, the asker's error says why. */
static bool is_cluster_ready(struct local *l)
{
    for (uint32_t i = 0; i < l->options.nodes; i++) {
        if (l->children.pids[i] != 0 && probe(l, l->nodes[i].client) != STATUS_OK) {
            return false;
        }
    }
    return true;
}

static void print_ready(const struct local *l, uint64_t took_ms)
{
    (void)printf("ready: every group has a leader, after %" PRIu64 " ms; any node answers: "
                 "redis-cli -p %" PRIu32 "\n",
                 took_ms,
                 l->options.port);
}

/* Returns true if no majority is running, either during startup or for over MINORITY_LIMIT_MS. */
static bool is_lost(struct local *l)
{
    uint64_t now_ms = ask_now_ms();
    if (has_majority(l)) {
        l->majority_ms = now_ms;
        return false;
    }
    return !l->is_ready || now_ms - l->majority_ms > MINORITY_LIMIT_MS;
}

/* Supervises the nodes until a stop is requested or the majority is lost. */
static void watch(struct local *l)
{
    uint64_t started_ms = ask_now_ms();
    bool has_noted = false;
    for (;;) {
        int taken =
            children_next_signal(&l->children, l->is_ready ? WATCH_EVERY_MS : PROBE_EVERY_MS);
        if (is_request_to_stop(l, taken)) {
            return;
        }
        if (taken == SIGHUP) {
            children_signal(&l->children, SIGHUP);
        }
        bool has_changed = reap(l, false);
        has_changed = find_foreign(l) || has_changed;
        if (is_lost(l)) {
            l->has_failed = true;
            usage_error("%" PRIu32 " of %" PRIu32 " nodes are left, no majority: "
                        "stopping",
                        running_count(l),
                        l->options.nodes);
            return;
        }
        if (has_changed && has_majority(l)) {
            usage_error("going on with %" PRIu32 " of %" PRIu32 " nodes",
                        running_count(l),
                        l->options.nodes);
        }
        uint64_t took_ms = ask_now_ms() - started_ms;
        if (!l->is_ready && is_cluster_ready(l)) {
            l->is_ready = true;
            print_ready(l, ask_now_ms() - started_ms);
        } else if (!l->is_ready && !has_noted && took_ms > NOT_READY_NOTE_MS) {
            has_noted = true;
            usage_error("not ready yet: %s", l->asker.error.text);
        }
    }
}

/* ---- stopping -------------------------------------------------------------------------------- */

/* Waits until all children have exited. Returns false on timeout or on a second Ctrl-C. */
static bool wait_all(struct local *l, unsigned limit_ms)
{
    uint64_t end_ms = ask_now_ms() + limit_ms;
    bool is_cut = false;
    for (;;) {
        /* Reaping comes last, because a node that has just exited needs no SIGKILL. */
        (void)reap(l, true);
        if (children_count(&l->children) == 0 || is_cut) {
            return children_count(&l->children) == 0;
        }
        is_cut =
            children_next_signal(&l->children, STOP_POLL_MS) == SIGINT || ask_now_ms() >= end_ms;
    }
}

static void stop_all(struct local *l)
{
    children_signal(&l->children, SIGTERM);
    if (wait_all(l, STOP_LIMIT_MS)) {
        return;
    }
    l->has_failed = true;
    usage_error("did not stop in time, killed: %" PRIu32 " of %" PRIu32 " nodes",
                children_count(&l->children),
                l->options.nodes);
    children_signal(&l->children, SIGKILL);
    if (!wait_all(l, KILL_LIMIT_MS)) {
        usage_error("still there after SIGKILL: %" PRIu32 " nodes", children_count(&l->children));
    }
}

/* Lists the nodes that keep running because this process did not start them. */
static void print_left(struct local *l)
{
    (void)find_foreign(l);
    for (uint32_t i = 0; i < l->options.nodes; i++) {
        if (l->nodes[i].is_foreign) {
            (void)printf("node %" PRIu32 " was not started here: it goes on\n", l->nodes[i].number);
        }
    }
}

/* ---- the verb -------------------------------------------------------------------------------- */

/*
 * Creates the directory if needed, but not its parents. On failure, prints why and returns false.
 */
static bool make_dir(const char *path)
{
    struct stat about;
    int problem = mkdir(path, DIR_MODE) == 0 ? 0 : errno;
    if (problem == EEXIST) {
        problem = stat(path, &about) != 0 ? errno : S_ISDIR(about.st_mode) ? 0 : ENOTDIR;
    }
    if (problem != 0) {
        usage_error("%s: %s%s",
                    path,
                    strerror(problem),
                    problem == ENOENT ? "; its parent must exist" : "");
    }
    return problem == 0;
}

/* A real ZooKeeper or Sentinel may listen there, and the addresses would lead to two stores. */
static bool are_ports_free(const struct local *l, const char *option, uint32_t first_port)
{
    for (uint32_t i = 0; i < l->options.nodes && first_port != 0; i++) {
        uint32_t port = first_port + i;
        if (!l->nodes[i].is_foreign && loopback_reserve((uint16_t)port) == 0) {
            usage_error("port %" PRIu32 " is not free; take others with %s", port, option);
            return false;
        }
    }
    return true;
}

static int run_cluster(struct local *l)
{
    find_running(l);
    if (running_count(l) == l->options.nodes) {
        usage_error("%s: all its nodes run already", l->options.data);
        return EXIT_FAILURE;
    }
    if (!are_ports_free(l, "--zookeeper-port", l->options.zookeeper_port) ||
        !are_ports_free(l, "--sentinel-port", l->options.sentinel_port)) {
        return EXIT_FAILURE;
    }
    if (start_nodes(l)) {
        print_nodes(l);
        watch(l);
    } else {
        l->has_failed = true;
    }
    stop_all(l);
    print_left(l);
    (void)printf("stopped\n");
    return l->has_failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

int local_run(struct command_line *line)
{
    static struct local local;
    struct local *l = &local;
    if (options_parse_local(line, &l->options) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    configuration_drop_variables(); /* Ports or a password would not fit the nodes' flags. */
    buf_init(&l->asker.reply, ASK_REPLY_BYTES_MAX);
    int exit_status = EXIT_FAILURE;
    if (!lay_out(l)) {
        usage_error("--data: the path is too long");
    } else if (make_dir(l->options.data)) {
        (void)setvbuf(stdout, NULL, _IOLBF, 0);
        children_init(&l->children);
        l->is_new = access(l->nodes[0].data, F_OK) != 0;
        l->has_terminal = isatty(STDOUT_FILENO) == 1;
        exit_status = run_cluster(l);
    }
    asker_deinit(&l->asker);
    return exit_status;
}
