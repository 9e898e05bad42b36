/*
 * An I/O thread and its sockets. It uses epoll directly, because the loop must be able to take a
 * socket back at once, and a loop of libuv can be changed only by its own thread.
 */
#include <errno.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"
#include "uv_env.h"
#include "uv_io.h"

/* A leaky bucket limits what yields take beyond IO_GATHER_US to one part in so many of all time. */
#define YIELD_PARTS 16u
#define YIELD_BUCKET_US 250000u

/* ---- sockets --------------------------------------------------------------------------------- */

void io_socket_lock_buffers(struct io_socket *s)
{
    uv_mutex_lock(&s->lock);
}

void io_socket_await_call(struct io_socket *s)
{
    while (s->is_in_call) {
        uv_cond_wait(&s->thread->call_over, &s->lock);
    }
}

void io_socket_lock(struct io_socket *s)
{
    io_socket_lock_buffers(s);
    io_socket_await_call(s);
}

/* The loop comes to a peer's socket in most turns, and would often wait for the kernel too. */
static void begin_call(struct io_socket *s)
{
    s->is_in_call = true;
    uv_mutex_unlock(&s->lock);
}

static void end_call(struct io_socket *s)
{
    uv_mutex_lock(&s->lock);
    s->is_in_call = false;
    uv_cond_signal(&s->thread->call_over);
}

/* Small buffers are not counted, so that a usual command does not touch the shared counter. */
static size_t grown_bytes(const struct buf *b)
{
    return b->capacity > IO_BYTES_KEPT ? b->capacity : 0;
}

static void free_empty_buffers(struct io_socket *s)
{
    struct buf *all[] = {&s->input, &s->outline, &s->unsealed, &s->output};
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        if (all[i]->size == 0 && all[i]->capacity > 0) {
            buf_clear(all[i], 0);
        }
    }
}

void io_socket_unlock(struct io_socket *s)
{
    if (!s->keeps_buffers) {
        free_empty_buffers(s);
    }
    size_t held = grown_bytes(&s->input) + grown_bytes(&s->outline) + grown_bytes(&s->unsealed) +
                  grown_bytes(&s->output);
    held += !s->keeps_buffers && s->may_send ? IO_CROWD_SEND_BYTES : 0;
    if (held != s->held_bytes) {
        atomic_fetch_add(&s->thread->held_bytes, held - s->held_bytes); /* wraps to subtract */
        s->held_bytes = held;
    }
    uv_mutex_unlock(&s->lock);
}

bool io_thread_has_room(struct io_thread *t)
{
    return atomic_load(&t->held_bytes) < IO_HELD_BYTES_MAX;
}

static struct io_socket *socket_create(struct io_thread *t)
{
    struct io_socket *s = mem_alloc_zero(sizeof *s);
    s->thread = t;
    int failed = uv_mutex_init(&s->lock);
    ensure(failed == 0);
    buf_init(&s->input, IO_BUFFER_BYTES_MAX);
    buf_init(&s->outline, IO_BUFFER_BYTES_MAX);
    buf_init(&s->unsealed, IO_BUFFER_BYTES_MAX);
    buf_init(&s->output, IO_BUFFER_BYTES_MAX);
    return s;
}

struct io_socket *io_socket_acquire(struct io_thread *t,
                                    const struct env_listener *listener,
                                    int fd,
                                    struct io_conn *conn)
{
    struct list *spare = list_take_first(&t->spares);
    struct io_socket *s =
        spare != NULL ? container_of(spare, struct io_socket, spare_link) : socket_create(t);
    t->socket_count++;
    s->conn = conn;
    io_socket_lock(s);
    ensure(!s->may_read && !s->may_send && s->cipher == NULL);
    ensure(s->input.size == 0 && s->unsealed.size == 0 && s->output.size == 0);
    s->fd = fd;
    s->keeps_buffers = t->socket_count <= IO_KEEPING_SOCKETS;
    s->listener = listener;
    s->has_ended = false;
    s->has_broken = false;
    io_socket_unlock(s);
    return s;
}

void io_socket_release(struct io_socket *s)
{
    io_socket_lock(s);
    buf_clear(&s->input, 0);
    buf_clear(&s->unsealed, 0);
    buf_clear(&s->output, 0);
    buf_clear(&s->outline, 0);
    s->outlined_bytes = 0;
    io_socket_unlock(s);
    s->conn = NULL;
    s->thread->socket_count--;
    list_append(&s->thread->spares, &s->spare_link);
}

void io_socket_start_reading(struct io_socket *s)
{
    struct epoll_event wanted = {.events = EPOLLIN, .data.ptr = s};
    ensure(!s->may_read);
    s->may_read = epoll_ctl(s->thread->epoll_fd, EPOLL_CTL_ADD, s->fd, &wanted) == 0;
}

void io_socket_stop_reading(struct io_socket *s)
{
    if (s->may_read) {
        int failed = epoll_ctl(s->thread->epoll_fd, EPOLL_CTL_DEL, s->fd, NULL);
        ensure(failed == 0);
        s->may_read = false;
    }
}

/* A cipher reserves room for its largest record, which only the scratch buffer should keep. */
void io_socket_add_input(struct io_socket *s, struct bytes bytes, struct buf *scratch)
{
    if (s->cipher != NULL) {
        scratch->size = 0;
        s->has_cipher_stopped |= !s->cipher->open(s->cipher, bytes, scratch, &s->output);
        bytes = buf_bytes(scratch);
    }
    if (bytes.size > 0) {
        buf_append_bytes(&s->input, bytes);
    }
}

void io_socket_seal(struct io_socket *s)
{
    if (s->unsealed.size > 0) {
        s->has_cipher_stopped |= !s->cipher->seal(s->cipher, buf_bytes(&s->unsealed), &s->output);
        buf_clear(&s->unsealed, IO_BYTES_KEPT);
    }
}

/* ---- reports --------------------------------------------------------------------------------- */

static void add_report(struct io_socket *s, struct list *reports)
{
    if (!s->is_reported) {
        s->is_reported = true;
        list_append(reports, &s->report_link);
    }
}

void io_socket_report(struct io_socket *s)
{
    struct uv_io *io = s->thread->io;
    uv_mutex_lock(&io->lock);
    add_report(s, &io->reports);
    uv_mutex_unlock(&io->lock);
    int failed = eventfd_write(io->wake_fd, 1);
    ensure(failed == 0);
}

/* ---- sleeping and waking (UV-17) ------------------------------------------------------------- */

/* Each write is an edge for epoll, so the counter need never be read. */
static void wake(struct io_thread *t)
{
    int failed = eventfd_write(t->wake_fd, 1);
    ensure(failed == 0);
}

static uint64_t now_us(void)
{
    return uv_hrtime() / 1000u;
}

/* The caller holds io->lock. */
static void set_awake(struct io_thread *t, bool is_awake)
{
    t->io->awake_count -= t->is_awake ? 1 : 0;
    t->io->awake_count += is_awake ? 1 : 0;
    t->is_awake = is_awake;
}

/* The caller holds io->lock. */
static void take_sends(struct io_thread *t, struct list *out_sends)
{
    if (!t->serves_peers) {
        list_take_all(out_sends, &t->sends);
        return;
    }
    list_init(out_sends);
    for (unsigned i = 0; i < IO_PASS_PEER_WRITES && !list_is_empty(&t->sends); i++) {
        list_append(out_sends, list_take_first(&t->sends));
    }
}

/* Takes the thread's sends, and wakes the others that have some. Returns false if it is to end. */
static bool begin_pass(struct io_thread *t, struct list *out_sends)
{
    struct uv_io *io = t->io;
    struct io_thread *sleepers[UV_IO_THREADS_MAX];
    unsigned count = 0;
    uv_mutex_lock(&io->lock);
    set_awake(t, true);
    t->needs_wake = false;
    for (unsigned i = 0; i < io->thread_count; i++) {
        if (io->threads[i].needs_wake) {
            io->threads[i].needs_wake = false;
            sleepers[count++] = &io->threads[i];
        }
    }
    take_sends(t, out_sends);
    bool is_ending = io->is_ending;
    uv_mutex_unlock(&io->lock);
    for (unsigned i = 0; i < count; i++) {
        wake(sleepers[i]);
    }
    return !is_ending;
}

/* Posts the thread's reports, and returns whether it stays awake. */
static bool end_pass(struct io_thread *t, bool has_worked)
{
    struct uv_io *io = t->io;
    uint64_t now = now_us();
    uv_mutex_lock(&io->lock);
    bool stays_awake = has_worked || !list_is_empty(&t->sends);
    set_awake(t, stays_awake);
    list_move_all(&io->reports, &t->reports);
    bool wakes_loop =
        io_gather(&io->gathering, t->report_count, t->serves_peers, io->awake_count, now);
    t->report_count = 0;
    uv_mutex_unlock(&io->lock);
    if (wakes_loop) {
        int failed = eventfd_write(io->wake_fd, 1);
        ensure(failed == 0);
    }
    return stays_awake;
}

/*
 * On a core of its own this returns at once. On a shared one it lets more input gather, but a
 * neighbour that never waits would take a whole time slice on each call.
 */
static void yield_core(struct io_thread *t)
{
    uint64_t before_us = now_us();
    if (t->yields_paid_us > before_us + YIELD_BUCKET_US) {
        return;
    }
    (void)sched_yield(); /* always 0 */
    uint64_t took_us = now_us() - before_us;
    if (took_us > IO_GATHER_US) {
        uint64_t cost_us = (took_us - IO_GATHER_US) * YIELD_PARTS;
        t->yields_paid_us = MAX(t->yields_paid_us, before_us);
        t->yields_paid_us += MIN(cost_us, 4 * YIELD_BUCKET_US);
    }
}

/* ---- the thread ------------------------------------------------------------------------------ */

static void extend_outline(struct io_socket *s)
{
    size_t done = s->outlined_bytes;
    if (s->listener != NULL && s->listener->outline != NULL && done < s->input.size) {
        struct bytes rest = bytes_of(s->input.data + done, s->input.size - done);
        s->outlined_bytes += s->listener->outline(rest, &s->outline);
    }
    ensure(s->outlined_bytes <= s->input.size);
}

/* Returns whether the thread may go on reading this socket. */
static bool receive(struct io_thread *t, struct io_socket *s)
{
    if (!io_thread_has_room(t)) {
        return false;
    }
    ensure(s->input.size < sizeof t->read_buffer);
    size_t room = sizeof t->read_buffer - s->input.size;
    begin_call(s);
    ssize_t size = recv(s->fd, t->read_buffer, room, 0);
    int error = errno;
    end_call(s);
    if (size <= 0) {
        s->has_ended = size == 0;
        s->has_broken = size < 0 && error != EAGAIN && error != EINTR;
        return !s->has_ended && !s->has_broken;
    }
    io_socket_add_input(s, bytes_of(t->read_buffer, (size_t)size), &t->scratch);
    extend_outline(s);
    return s->input.size < sizeof t->read_buffer && !s->has_cipher_stopped;
}

static void serve_readable(struct io_thread *t, struct io_socket *s)
{
    io_socket_lock(s);
    if (s->may_read) {
        if (!receive(t, s)) {
            io_socket_stop_reading(s);
        }
        t->report_count += s->is_reported ? 0 : 1;
        add_report(s, &t->reports);
    }
    io_socket_unlock(s);
}

/* What the socket does not take goes back to the loop, which also meets any error again. */
static void send_output(struct io_socket *s)
{
    s->may_send = false;
    io_socket_seal(s);
    struct buf *sending = &s->thread->sending;
    io_swap(sending, &s->output);
    begin_call(s);
    ssize_t sent = send(s->fd, sending->data, sending->size, MSG_NOSIGNAL);
    end_call(s);
    buf_drop_front(sending, sent > 0 ? (size_t)sent : 0);
    bool has_rest = sending->size > 0;
    if (has_rest) {
        buf_append_bytes(sending, buf_bytes(&s->output)); /* The loop may have added some. */
        io_swap(sending, &s->output);
    }
    buf_clear(sending, IO_BYTES_KEPT);
    if (has_rest || s->has_cipher_stopped) {
        io_socket_report(s);
    }
}

static void serve_sends(struct list *sends)
{
    list_drain(link, sends) {
        struct io_socket *s = container_of(link, struct io_socket, send_link);
        io_socket_lock(s);
        s->is_queued = false;
        if (s->may_send) {
            send_output(s);
        }
        io_socket_unlock(s);
    }
}

static void run(void *arg)
{
    struct io_thread *t = arg;
    /* The name is only for `top -H`. */
    (void)pthread_setname_np(pthread_self(), t->serves_peers ? "dougong-peers" : "dougong-io");
    bool is_awake = false;
    bool goes_on = true;
    while (goes_on) {
        struct epoll_event events[IO_PASS_READS];
        int count = epoll_wait(t->epoll_fd, events, IO_PASS_READS, is_awake ? 0 : -1);
        ensure(count >= 0 || errno == EINTR);
        struct list sends;
        goes_on = begin_pass(t, &sends);
        bool has_worked = count > 0 || !list_is_empty(&sends);
        serve_sends(&sends);
        for (int i = 0; i < count; i++) {
            if (events[i].data.ptr != NULL) {
                serve_readable(t, events[i].data.ptr);
            }
        }
        is_awake = end_pass(t, has_worked);
        if (has_worked && !t->serves_peers) {
            yield_core(t);
        }
    }
}

/* ---- the loop's calls ------------------------------------------------------------------------ */

/* A wake-up costs as much as a command, so the loop makes at most one. Peers come first. */
void uv_io_flush(struct uv_io *io)
{
    if (io == NULL || !io->has_sends) {
        return;
    }
    io->has_sends = false;
    struct io_thread *first = NULL;
    uv_mutex_lock(&io->lock);
    for (unsigned i = io->thread_count; i > 0; i--) {
        struct io_thread *t = &io->threads[i - 1];
        list_move_all(&t->sends, &t->gathered);
        if (!t->is_awake && !list_is_empty(&t->sends)) {
            set_awake(t, true);
            t->needs_wake = first != NULL;
            first = first != NULL ? first : t;
        }
    }
    uv_mutex_unlock(&io->lock);
    if (first != NULL) {
        wake(first);
    }
}

void io_thread_start(struct io_thread *t, struct uv_io *io)
{
    t->io = io;
    t->serves_peers = t == &io->threads[io->thread_count - 1];
    list_init(&t->sends);
    list_init(&t->gathered);
    list_init(&t->spares);
    list_init(&t->reports);
    buf_init(&t->scratch, IO_BUFFER_BYTES_MAX);
    buf_init(&t->sending, IO_BUFFER_BYTES_MAX);
    t->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    t->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    struct epoll_event wanted = {.events = EPOLLIN | EPOLLET, .data.ptr = NULL};
    int failed = epoll_ctl(t->epoll_fd, EPOLL_CTL_ADD, t->wake_fd, &wanted);
    ensure(failed == 0);
    failed = uv_cond_init(&t->call_over);
    ensure(failed == 0);
    failed = uv_thread_create(&t->id, run, t);
    ensure(failed == 0);
}

void io_thread_stop(struct io_thread *t)
{
    uv_mutex_lock(&t->io->lock);
    t->io->is_ending = true;
    uv_mutex_unlock(&t->io->lock);
    wake(t);
    int failed = uv_thread_join(&t->id);
    ensure(failed == 0);
}

void io_thread_deinit(struct io_thread *t)
{
    ensure(t->socket_count == 0 && atomic_load(&t->held_bytes) == 0);
    list_drain(link, &t->spares) {
        struct io_socket *s = container_of(link, struct io_socket, spare_link);
        uv_mutex_destroy(&s->lock);
        mem_free(s);
    }
    buf_deinit(&t->scratch);
    buf_deinit(&t->sending);
    uv_cond_destroy(&t->call_over);
    (void)close(t->wake_fd);
    (void)close(t->epoll_fd);
}
