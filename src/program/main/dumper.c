/*
 * A dump is made as `dougong backup` and `dougong export` would make it. The backup goes to a
 * temporary file first, so a slow reader keeps no group frozen (DUMP-2). Each thread has two
 * sockets to the loop: it is a client on one, and writes the reply to SYNC into the other.
 */
#include "program/main/dumper.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/env/shares.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "program/backup/take.h"
#include "program/verbs/entropy.h"
#include "program/verbs/files/output.h"
#include "program/verbs/files/scratch.h"
#include "program/verbs/net/link.h"
#include "program/verbs/net/remote.h"

/* The dump stands between two copies of a random mark of this size, as Redis sends it. */
#define MARK_BYTES 40u
/* Until the dump begins, the client gets a newline so often, as it does from Redis. */
#define NEWLINE_MS 1000u
/* A client that reads nothing for so long loses its dump, as with Redis' repl-timeout. */
#define STUCK_READER_S 60
/* The temporary file may be on the node's own disk, so it leaves this part of the disk free. */
#define FREE_DISK_PART 20u
#define FREE_DISK_BYTES_MAX ((uint64_t)10 * 1024 * MIB)

struct dump {
    struct client_link link;
    struct backup_sink to_file;
    struct backup_source from_file;
    struct backup_sink to_client;
    struct temporary file;
    struct remote *node;
    uint64_t owed;       /* replies that the node has yet to give */
    uint64_t newline_ms; /* when the next one is due */
    pthread_t thread;
    int client_fd;
    char mark[MARK_BYTES + 1];
    bool has_begun; /* The client has got bytes of the dump, so it can get no error any more. */
    bool is_lost;   /* One of the two sockets has ended. */
    atomic_bool is_done;
};

/* ---- the client ------------------------------------------------------------------------------ */

static enum status refuse_lost(struct error *error)
{
    return error_set(error, STATUS_INVALID, "the connection that takes the backup has ended");
}

static bool tell(struct dump *d, struct bytes bytes)
{
    while (bytes.size > 0 && !d->is_lost) {
        ssize_t size = send(d->client_fd, bytes.data, bytes.size, MSG_NOSIGNAL);
        d->is_lost = size < 0 && errno != EINTR;
        bytes = bytes_from(bytes, (size_t)MAX(size, 0));
    }
    return !d->is_lost;
}

/* Returns false if the client is gone. */
static bool keep_alive(void *owner)
{
    struct dump *d = owner;
    if (!d->has_begun && ask_now_ms() >= d->newline_ms) {
        d->newline_ms = ask_now_ms() + NEWLINE_MS;
        return tell(d, bytes_of_text("\n"));
    }
    return !d->is_lost;
}

static enum status write_to_client(struct backup_sink *s, struct bytes bytes, struct error *error)
{
    struct dump *d = container_of(s, struct dump, to_client);
    if (!d->has_begun) {
        char head[sizeof "$EOF:\r\n" + MARK_BYTES];
        (void)snprintf(head, sizeof head, "$EOF:%s\r\n", d->mark);
        d->has_begun = tell(d, bytes_of_text(head));
    }
    return tell(d, bytes) ? STATUS_OK : refuse_lost(error);
}

/* ---- the temporary file ---------------------------------------------------------------------- */

static enum status write_to_file(struct backup_sink *s, struct bytes bytes, struct error *error)
{
    struct dump *d = container_of(s, struct dump, to_file);
    struct statvfs disk;
    if (!keep_alive(d)) {
        return refuse_lost(error);
    }
    if (fstatvfs(d->file.fd, &disk) == 0 &&
        (uint64_t)disk.f_bavail * disk.f_frsize <
            MIN((uint64_t)disk.f_blocks * disk.f_frsize / FREE_DISK_PART, FREE_DISK_BYTES_MAX)) {
        return error_set(error,
                         STATUS_NO_SPACE,
                         "%s has no room for a copy of all data; start the node with another "
                         "TMPDIR, or use 'dougong backup' and 'dougong export'",
                         temporary_directory());
    }
    return d->file.sink.write(&d->file.sink, bytes, error);
}

static enum status read_from_file(struct backup_source *s,
                                  uint64_t offset,
                                  size_t size,
                                  struct buf *out,
                                  struct error *error)
{
    struct dump *d = container_of(s, struct dump, from_file);
    return keep_alive(d) ? d->file.source.read(&d->file.source, offset, size, out, error)
                         : refuse_lost(error);
}

/* ---- the link to the node -------------------------------------------------------------------- */

static struct dump *dump_of(struct client_link *l)
{
    return container_of(l, struct dump, link);
}

/* There is no other connection to try, so a failure must not look as if it could pass. */
static enum status settle(struct dump *d, enum status s)
{
    (void)keep_alive(d); /* Without its client it still talks to the node, to end the backup. */
    return s == STATUS_OK ? s : refuse_lost(&d->link.error);
}

static enum status link_send(struct client_link *l, const struct bytes *args, size_t arg_count)
{
    struct dump *d = dump_of(l);
    remote_queue(d->node, args, arg_count);
    d->owed++;
    return settle(d, remote_flush(d->node));
}

static enum status link_receive(struct client_link *l, struct bytes *out_reply)
{
    struct dump *d = dump_of(l);
    d->owed -= d->owed > 0 ? 1 : 0;
    return settle(d, remote_receive(d->node, out_reply));
}

/* The old connection is as good as a new one, once it owes no reply. */
static enum status link_connect(struct client_link *l)
{
    struct dump *d = dump_of(l);
    struct bytes reply;
    enum status s = STATUS_OK;
    while (s == STATUS_OK && d->owed > 0) {
        s = link_receive(l, &reply);
    }
    if (s == STATUS_OK) {
        remote_queue_hello(d->node);
        s = settle(d, remote_await_hello(d->node));
    }
    return s;
}

static void link_sleep(struct client_link *l, uint64_t duration_ms)
{
    (void)l;
    (void)poll(NULL, 0, (int)duration_ms);
}

static uint64_t link_now_ms(struct client_link *l)
{
    (void)l;
    return ask_now_ms();
}

static void link_progress(struct client_link *l, uint64_t done, uint64_t total)
{
    (void)l;
    (void)done;
    (void)total;
}

/* ---- the thread ------------------------------------------------------------------------------ */

static enum status take_backup(struct dump *d)
{
    struct backup_writer_config config = {.sink = &d->to_file, .block_bytes = OUTPUT_BLOCK_BYTES};
    struct backup_take_options options = {0};
    entropy_draw(NULL, config.salt, sizeof config.salt);
    entropy_draw(NULL, options.id, sizeof options.id);
    struct backup_writer *writer = backup_writer_create(&config);
    enum status s = backup_take(&d->link, writer, &options);
    backup_writer_destroy(writer);
    return s;
}

static enum status send_dump(struct dump *d, struct error *error)
{
    struct backup_source *source = &d->from_file;
    struct scratch scratch;
    struct export_report report;
    struct export_config config = {.sink = &d->to_client,
                                   .port = &scratch.port,
                                   .dialect = EXPORT_REDIS_7_4,
                                   .memory_bytes = SCRATCH_MEMORY_BYTES};
    scratch_init(&scratch);
    enum status s = backup_chain_open(&source, 1, (struct bytes){0}, &config.chain, error);
    s = s == STATUS_OK ? backup_chain_check(config.chain, error) : s;
    s = s == STATUS_OK ? export_write(&config, &report, error) : s;
    backup_chain_close(config.chain);
    scratch_deinit(&scratch);
    return s == STATUS_OK ? write_to_client(&d->to_client, bytes_of_text(d->mark), error) : s;
}

/* After a failure amid the dump, the missing mark tells the client that it is not whole. */
static void *run(void *context)
{
    struct dump *d = context;
    struct error *error = &d->link.error;
    enum status s = temporary_open(&d->file, error);
    s = s == STATUS_OK ? take_backup(d) : s;
    remote_close(d->node);
    s = s == STATUS_OK ? send_dump(d, error) : s;
    if (s != STATUS_OK && !d->has_begun) {
        struct buf reply = buf_empty(BUF_UNBOUNDED);
        resp_write_errorf(&reply, "ERR no dump: %s", error->text);
        (void)tell(d, buf_bytes(&reply));
        buf_deinit(&reply);
    }
    temporary_close(&d->file);
    int fd = d->client_fd;
    atomic_store(&d->is_done, true);
    (void)close(fd);
    return NULL;
}

/* ---- the loop's side ------------------------------------------------------------------------- */

static struct dump *create(int node_fd, int client_fd)
{
    struct dump *d = mem_alloc(sizeof *d);
    *d = (struct dump){
        .link =
            {link_connect, link_send, link_receive, link_sleep, link_now_ms, link_progress, {0}},
        .to_file = {write_to_file},
        .from_file = {.read = read_from_file, .name = "a temporary file"},
        .to_client = {write_to_client},
        .file.fd = -1,
        .client_fd = client_fd,
    };
    const struct timeval patience = {.tv_sec = STUCK_READER_S};
    (void)setsockopt(client_fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    uint8_t random[MARK_BYTES / 2];
    entropy_draw(NULL, random, sizeof random);
    for (size_t i = 0; i < sizeof random; i++) {
        (void)snprintf(d->mark + 2 * i, 3, "%02x", random[i]);
    }
    const struct remote_options options = {.address = "this node",
                                           .error = &d->link.error,
                                           .input_bytes_max = LINK_INPUT_BYTES_MAX,
                                           .keeps_waiting = keep_alive,
                                           .owner = d,
                                           .timeout_ms = LINK_SILENCE_MS};
    d->node = remote_adopt(&options, node_fd);
    return d;
}

static void join(struct dump **d)
{
    if (*d != NULL) {
        (void)pthread_join((*d)->thread, NULL);
        mem_free(*d);
        *d = NULL;
    }
}

/* Signals are for the loop, so the thread begins with all of them blocked. Returns an errno. */
static int start_thread(struct dump *d)
{
    sigset_t all;
    sigset_t before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int failed = pthread_create(&d->thread, NULL, run, d);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return failed;
}

static enum status start_at(struct dumper *dumper,
                            struct dump **place,
                            struct env_conn **out_commands,
                            struct env_conn **out_bytes,
                            struct error *error)
{
    int fds[4] = {-1, -1, -1, -1}; /* The loop's end of each pair comes first. */
    bool is_open = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds) == 0 &&
                   socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds + 2) == 0;
    int failed = is_open ? 0 : errno;
    struct dump *d = is_open ? create(fds[1], fds[3]) : NULL;
    if (d != NULL && (failed = start_thread(d)) != 0) {
        remote_close(d->node);
        fds[1] = -1;
        mem_free(d);
    }
    if (failed != 0) {
        for (size_t i = 0; i < COUNT_OF(fds); i++) {
            if (fds[i] >= 0) {
                (void)close(fds[i]);
            }
        }
        return error_set(error, STATUS_IO, "no dump: %s", strerror(failed));
    }
    *place = d;
    *out_commands = uv_env_adopt(dumper->env, fds[0]);
    *out_bytes = uv_env_adopt(dumper->env, fds[2]);
    return STATUS_OK;
}

static enum status start(struct front_dumper *port,
                         struct env_conn **out_commands,
                         struct env_conn **out_bytes,
                         struct error *error)
{
    struct dumper *dumper = container_of(port, struct dumper, port);
    unsigned most = memory_is_small(uv_env_port(dumper->env)) ? 1 : LIMIT_DUMPS;
    for (unsigned i = 0; i < most; i++) {
        if (dumper->dumps[i] == NULL || atomic_load(&dumper->dumps[i]->is_done)) {
            join(&dumper->dumps[i]);
            return start_at(dumper, &dumper->dumps[i], out_commands, out_bytes, error);
        }
    }
    return error_set(error,
                     STATUS_BUSY,
                     "this node writes at most %u dump%s at a time; try later, or another node",
                     most,
                     most == 1 ? "" : "s");
}

void dumper_init(struct dumper *d, struct uv_env *env)
{
    *d = (struct dumper){.port.start = start, .env = env};
}

void dumper_deinit(struct dumper *d)
{
    for (size_t i = 0; i < COUNT_OF(d->dumps); i++) {
        join(&d->dumps[i]);
    }
}
