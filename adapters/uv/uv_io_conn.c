/*
 * The loop's side of the I/O threads. It is a filter between a connection of uv_net.c, `inner`, and
 * its owner, who sees `outer`. While the socket is lent to a thread for reading, `inner` is paused.
 */
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"
#include "uv_env.h"
#include "uv_io.h"

#define THREAD_FILES 2u
/* The threads may take one in so many of the file descriptors for connections. */
#define FILES_PARTS 32u

struct io_conn {
    struct env_conn outer; /* must be first */
    struct env_conn *inner;
    struct uv_io *io;
    struct io_socket *socket;
    struct list link;
    struct io_use use;
    bool has_cipher;
    bool is_lent; /* The thread reads it, or has stopped and will report that. */
    bool is_paused;
    bool is_blocked; /* `inner` owes drained(), so the thread must not write. */
    bool owes_drained;
    bool is_ended;
    bool is_closing;
};

/* What the loop has found when it looked at a socket. The input is in uv_io.input. */
struct news {
    struct env_cipher *stopped_cipher;
    bool has_ended;
    bool has_broken;
};

static struct io_conn *conn_of(struct env_conn *outer)
{
    return container_of(outer, struct io_conn, outer);
}

/* Counts a read or a write, and returns whether the connection's thread is to be used. */
static bool count_call(struct io_conn *c)
{
    return io_load_count(&c->io->load, &c->use) && io_thread_has_room(c->socket->thread);
}

/* ---- output, under the socket's lock --------------------------------------------------------- */

static void send_inner(struct io_conn *c, struct bytes bytes)
{
    c->is_blocked |= !uv_net_append(c->inner, bytes);
}

/* Takes back what the thread has not sent, and sends it. */
static void recall_output(struct io_conn *c)
{
    struct io_socket *s = c->socket;
    s->may_send = false;
    io_socket_seal(s);
    if (s->output.size > 0) {
        send_inner(c, buf_bytes(&s->output));
        buf_clear(&s->output, IO_BYTES_KEPT);
    }
}

static void send_on_loop(struct io_conn *c, struct bytes bytes)
{
    struct io_socket *s = c->socket;
    recall_output(c); /* Earlier output goes first (UV-12). */
    if (s->cipher != NULL) {
        c->io->scratch.size = 0;
        s->has_cipher_stopped |= !s->cipher->seal(s->cipher, bytes, &c->io->scratch);
        bytes = buf_bytes(&c->io->scratch);
    }
    send_inner(c, bytes);
    if (s->has_cipher_stopped) {
        io_socket_report(s);
    }
}

static void send_on_thread(struct io_conn *c, struct bytes bytes)
{
    struct io_socket *s = c->socket;
    buf_append_bytes(s->cipher != NULL ? &s->unsealed : &s->output, bytes);
    s->may_send = true;
    if (!s->is_queued) {
        s->is_queued = true;
        list_append(&s->thread->gathered, &s->send_link);
        c->io->has_sends = true;
    }
    c->io->env->port.io_threads.writes++;
}

/* Afterwards the thread uses neither the descriptor nor the cipher (UV-13). */
static void recall_all(struct io_conn *c)
{
    struct io_socket *s = c->socket;
    io_socket_stop_reading(s);
    recall_output(c);
    s->cipher = NULL;
    s->has_cipher_stopped = false;
    c->has_cipher = false;
    c->is_lent = false;
}

/* ---- input ----------------------------------------------------------------------------------- */

static bool wants_input(const struct io_conn *c)
{
    return !c->is_paused && !c->is_closing && !c->is_ended;
}

static void lend(struct io_conn *c)
{
    struct io_socket *s = c->socket;
    io_socket_lock(s);
    if (s->input.size == 0 && !s->has_cipher_stopped) {
        io_socket_start_reading(s);
    }
    c->is_lent = s->may_read;
    io_socket_unlock(s);
    if (c->is_lent) {
        uv_net_pause(c->inner);
    }
}

/* The loop reads on only after the owner has got what the thread has read (UV-12). */
static void recall_input(struct io_conn *c)
{
    struct io_socket *s = c->socket;
    io_socket_lock(s);
    io_socket_stop_reading(s);
    c->is_lent = false;
    if (!c->is_paused && (s->input.size > 0 || s->has_cipher_stopped || s->has_broken)) {
        io_socket_report(s);
    } else if (wants_input(c)) {
        uv_net_resume(c->inner);
    }
    io_socket_unlock(s);
}

/* The caller holds the socket's lock. The input of a paused connection stays where it is. */
static struct news take_news(struct io_conn *c)
{
    struct io_socket *s = c->socket;
    struct news news = {.has_ended = s->has_ended, .has_broken = s->has_broken};
    c->is_lent = s->may_read;
    if (!s->may_send) {
        recall_output(c);
    }
    if (c->is_paused) {
        return news;
    }
    io_swap(&c->io->input, &s->input);
    io_swap(&c->io->outline, &s->outline);
    s->outlined_bytes = 0;
    if (s->has_cipher_stopped) {
        news.stopped_cipher = s->cipher;
        io_socket_stop_reading(s);
    }
    return news;
}

static void tell_ended(struct io_conn *c)
{
    c->is_ended = true;
    uv_net_pause(c->inner);
    c->outer.events->ended(&c->outer);
}

/* Any callback may pause or close. An end that is not told now, the loop reads again later. */
static void tell_news(struct io_conn *c, struct news news)
{
    if (c->io->input.size > 0) {
        c->outer.outline = buf_bytes(&c->io->outline);
        c->outer.events->read(&c->outer, buf_bytes(&c->io->input));
        c->outer.outline = bytes_of(NULL, 0);
        buf_clear(&c->io->outline, IO_BYTES_KEPT);
        buf_clear(&c->io->input, IO_BYTES_KEPT);
    }
    if (news.stopped_cipher != NULL && !c->is_closing) {
        /* The cipher has stayed until now, because the owner may write plain text in read(). */
        io_socket_lock(c->socket);
        recall_all(c);
        io_socket_unlock(c->socket);
        news.stopped_cipher->returned(news.stopped_cipher);
    }
    if (news.has_broken && c->outer.events->broken != NULL) {
        uv_net_hung_up(c->inner);
    } else if ((news.has_ended || news.has_broken) && wants_input(c)) {
        tell_ended(c);
    }
}

static void take_report(struct io_socket *s)
{
    struct io_conn *c = s->conn;
    io_socket_lock_buffers(s);
    if (s->has_cipher_stopped) {
        io_socket_await_call(s);
    }
    s->is_reported = false;
    if (c == NULL || c->is_closing) {
        io_socket_unlock(s);
        return;
    }
    struct news news = take_news(c);
    io_socket_unlock(s);
    c->io->env->port.io_threads.reads += c->io->input.size > 0 ? 1 : 0;
    tell_news(c, news);
    if (wants_input(c) && (!count_call(c) || !c->is_lent)) {
        recall_input(c);
    }
}

static void on_reports(uv_poll_t *wake, int status, int events)
{
    struct uv_io *io = wake->data;
    (void)events;
    ensure(status == 0);
    eventfd_t count = 0;
    (void)eventfd_read(io->wake_fd, &count); /* This comes first, or a wake-up could be lost. */
    struct list reports;
    uv_mutex_lock(&io->lock);
    list_take_all(&reports, &io->reports);
    io->gathering.reports = 0;
    uv_mutex_unlock(&io->lock);
    list_drain(link, &reports) {
        take_report(container_of(link, struct io_socket, report_link));
    }
}

/* ---- events of the inner connection ---------------------------------------------------------- */

static void on_connected(struct env_conn *inner)
{
    struct io_conn *c = inner->owner;
    io_socket_lock(c->socket);
    c->socket->fd = uv_net_descriptor(inner);
    io_socket_unlock(c->socket);
    c->outer.events->connected(&c->outer);
}

static void on_read(struct env_conn *inner, struct bytes bytes)
{
    struct io_conn *c = inner->owner;
    ensure(!c->is_lent && wants_input(c));
    if (c->has_cipher) {
        io_socket_lock(c->socket);
        io_socket_add_input(c->socket, bytes, &c->io->scratch);
        struct news news = take_news(c);
        io_socket_unlock(c->socket);
        tell_news(c, news);
    } else {
        c->outer.events->read(&c->outer, bytes);
    }
    if (count_call(c) && wants_input(c) && bytes.size < IO_BULK_INPUT_BYTES) {
        lend(c);
    }
}

static void on_ended(struct env_conn *inner)
{
    tell_ended(inner->owner);
}

static void on_broken(struct env_conn *inner)
{
    struct io_conn *c = inner->owner;
    c->outer.events->broken(&c->outer);
}

static void on_drained(struct env_conn *inner)
{
    struct io_conn *c = inner->owner;
    c->is_blocked = false;
    if (c->owes_drained) {
        c->owes_drained = false;
        c->outer.events->drained(&c->outer);
    }
}

static void conn_destroy(struct io_conn *c)
{
    io_socket_release(c->socket);
    list_remove(&c->link);
    mem_free(c);
}

static void on_closed(struct env_conn *inner)
{
    struct io_conn *c = inner->owner;
    ensure(c->is_closing);
    c->outer.events->closed(&c->outer);
    conn_destroy(c);
}

/* broken() comes only if the owner has one. */
static const struct env_conn_events inner_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
    .broken = on_broken,
    .drained = on_drained,
    .closed = on_closed,
};

/* ---- calls of the owner ---------------------------------------------------------------------- */

static bool conn_write(struct env_conn *outer, struct bytes bytes)
{
    struct io_conn *c = conn_of(outer);
    struct io_socket *s = c->socket;
    ensure(!c->is_closing && !c->owes_drained);
    io_socket_lock_buffers(s);
    bool is_small = s->output.size + s->unsealed.size + bytes.size <= IO_OUTPUT_BYTES_MAX;
    if (bytes.size == 0) {
        io_socket_await_call(s);
        recall_output(c); /* The owner asks whether the socket has taken everything (UV-15). */
    } else if (count_call(c) && is_small && !c->is_blocked) {
        send_on_thread(c, bytes);
    } else {
        io_socket_await_call(s);
        send_on_loop(c, bytes);
    }
    io_socket_unlock(s);
    c->owes_drained = c->is_blocked;
    return !c->is_blocked;
}

static size_t conn_unsent(struct env_conn *outer)
{
    return uv_net_unsent(conn_of(outer)->inner);
}

static void conn_keep_alive(struct env_conn *outer, uint32_t silence_s)
{
    uv_net_keep_alive(conn_of(outer)->inner, silence_s);
}

static void conn_pause(struct env_conn *outer)
{
    struct io_conn *c = conn_of(outer);
    if (!c->is_paused && !c->is_closing) {
        c->is_paused = true;
        uv_net_pause(c->inner);
        recall_input(c);
    }
}

static void conn_resume(struct env_conn *outer)
{
    struct io_conn *c = conn_of(outer);
    if (c->is_paused && !c->is_closing) {
        c->is_paused = false;
        recall_input(c);
    }
}

/* A cipher is refused while input that has not passed through it is on its way. */
static bool conn_set_cipher(struct env_conn *outer, struct env_cipher *cipher)
{
    struct io_conn *c = conn_of(outer);
    struct io_socket *s = c->socket;
    ensure(!c->is_closing && (cipher == NULL || !c->has_cipher));
    io_socket_lock(s);
    if (cipher == NULL) {
        recall_all(c);
    } else if (s->input.size == 0) {
        s->cipher = cipher;
        c->has_cipher = true;
    }
    io_socket_unlock(s);
    return c->has_cipher;
}

static void conn_close(struct env_conn *outer)
{
    struct io_conn *c = conn_of(outer);
    if (!c->is_closing) {
        c->is_closing = true;
        io_socket_lock(c->socket);
        recall_all(c);
        io_socket_unlock(c->socket);
        uv_net_close(c->inner);
    }
}

static const struct env_ops outer_ops = {
    .conn_write = conn_write,
    .conn_unsent = conn_unsent,
    .conn_keep_alive = conn_keep_alive,
    .conn_pause = conn_pause,
    .conn_resume = conn_resume,
    .conn_close = conn_close,
    .conn_set_cipher = conn_set_cipher,
};

/* ---- lifecycle ------------------------------------------------------------------------------- */

static struct io_thread *choose_thread(struct uv_io *io, bool is_peer)
{
    struct io_thread *of_peers = &io->threads[io->thread_count - 1];
    struct io_thread *least = is_peer ? of_peers : io->threads;
    for (struct io_thread *t = least; t < of_peers; t++) {
        if (t->socket_count < least->socket_count) {
            least = t;
        }
    }
    return least;
}

struct env_conn *uv_io_wrap(struct uv_io *io,
                            const struct env_listener *listener,
                            struct env_conn *inner,
                            int fd)
{
    bool is_peer = listener == NULL || listener->is_reserved;
    struct io_conn *c = mem_alloc(sizeof *c);
    *c = (struct io_conn){.outer.env = &io->filter,
                          .inner = inner,
                          .io = io,
                          .use.is_peer = is_peer};
    c->socket = io_socket_acquire(choose_thread(io, is_peer), listener, fd, c);
    list_append(&io->conns, &c->link);
    inner->events = &inner_events;
    inner->owner = c;
    return &c->outer;
}

unsigned uv_env_start_io_threads(struct uv_env *env, unsigned count, bool is_always_active)
{
    unsigned affordable = env->conn_count_max / FILES_PARTS / THREAD_FILES;
    count = MIN(count, affordable);
    count = MIN(count, UV_IO_THREADS_MAX);
    ensure(env->io == NULL);
    if (count == 0) {
        return 0;
    }
    struct uv_io *io = mem_alloc(sizeof *io);
    *io = (struct uv_io){
        .filter.ops = &outer_ops,
        .env = env,
        .threads = mem_alloc_zero((count + 1) * sizeof *io->threads),
        .thread_count = count + 1,
    };
    io_load_init(&io->load, &env->port, is_always_active);
    list_init(&io->conns);
    list_init(&io->reports);
    buf_init(&io->input, IO_BUFFER_BYTES_MAX);
    buf_init(&io->outline, IO_BUFFER_BYTES_MAX);
    buf_init(&io->scratch, IO_BUFFER_BYTES_MAX);
    int failed = uv_mutex_init(&io->lock);
    ensure(failed == 0);
    io->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK); /* one of UV_FILE_RESERVE */
    failed = uv_poll_init(&env->loop, &io->wake, io->wake_fd);
    ensure(failed == 0);
    failed = uv_poll_start(&io->wake, UV_READABLE, on_reports);
    ensure(failed == 0);
    io->wake.data = io;
    for (unsigned i = 0; i < io->thread_count; i++) {
        io_thread_start(&io->threads[i], io);
    }
    env->io = io;
    env->conn_count_max -= count * THREAD_FILES; /* That for peers uses UV_FILE_RESERVE. */
    return count;
}

static void on_wake_closed(uv_handle_t *handle)
{
    struct uv_io *io = handle->data;
    list_drain(link, &io->conns) {
        conn_destroy(container_of(link, struct io_conn, link));
    }
    for (unsigned i = 0; i < io->thread_count; i++) {
        io_thread_deinit(&io->threads[i]);
    }
    (void)close(io->wake_fd);
    uv_mutex_destroy(&io->lock);
    buf_deinit(&io->input);
    buf_deinit(&io->outline);
    buf_deinit(&io->scratch);
    mem_free(io->threads);
    mem_free(io);
}

void uv_io_close(struct uv_env *env)
{
    struct uv_io *io = env->io;
    if (io == NULL) {
        return;
    }
    env->io = NULL;
    for (unsigned i = 0; i < io->thread_count; i++) {
        io_thread_stop(&io->threads[i]);
    }
    io_load_deinit(&io->load);
    uv_close((uv_handle_t *)&io->wake, on_wake_closed);
}
