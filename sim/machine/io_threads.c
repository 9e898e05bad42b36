/*
 * Each call of a thread to the kernel is an event of its own. A pass of the loop runs at one
 * instant and is paid for afterwards, so the threads see its output only when that time is over.
 */
#include "sim/machine/io_threads.h"

#include "base/assert.h"
#include "base/env/io_policy.h"
#include "base/mem.h"
#include "sim/machine/conn.h"

struct sim_io_socket {
    struct sim_end *end;
    struct thread *thread;
    struct io_use use;
    struct list link;
    struct list written_link;
    struct list send_link;
    struct list read_link;
    struct list report_link;
    struct buf written; /* in the loop's latest pass */
    struct buf output;
    size_t read_bytes; /* The thread has read so much of end->received. */
    struct buf outline;
    size_t outlined_bytes;
    bool is_lent;
};

struct thread {
    struct sim_io *io;
    struct sim_thread cpu;
    struct list sends;
    struct list readable;
    struct list pass_sends;
    struct list pass_reads;
    struct list reports;
    unsigned report_count;
    bool is_awake;
    bool needs_wake;
    bool serves_peers;
};

struct sim_io {
    struct sim_env *env;
    struct io_load load;
    struct thread threads[1 + SIM_IO_THREADS_MAX]; /* The first serves the peers. */
    unsigned thread_count;
    unsigned awake_count;
    unsigned client_count;
    struct list sockets;
    struct list written;
    struct list reports;
    struct io_gathering gathering;
};

/* Returns false if the link is in some list already. */
static bool enqueue(struct list *list, struct list *link)
{
    bool is_new = list_is_empty(link);
    if (is_new) {
        list_append(list, link);
    }
    return is_new;
}

static void move_some(struct list *to, struct list *from, uint32_t most)
{
    for (uint32_t i = 0; i < most && !list_is_empty(from); i++) {
        list_append(to, list_take_first(from));
    }
}

static void send_output(struct sim_io_socket *s)
{
    if (s->output.size > 0) {
        sim_cpu_charge(s->end->env, SIM_COST_WRITE, 1);
        sim_cpu_charge(s->end->env, SIM_COST_BYTE, s->output.size);
        sim_pipe_send(s->end, buf_bytes(&s->output));
        s->output.size = 0;
    }
}

/* ---- a thread -------------------------------------------------------------------------------- */

static void fire_step(void *owner, void *item, uint64_t tag);

static void wake(struct thread *t)
{
    struct sim_env *e = t->io->env;
    if (!t->is_awake) {
        t->is_awake = true;
        t->io->awake_count++;
        world_schedule(e->world, sim_cpu_turn_us(e), fire_step, t, NULL, true);
    }
}

static void wake_others(struct sim_io *io)
{
    for (struct thread *t = io->threads; t < io->threads + io->thread_count; t++) {
        if (t->needs_wake && !t->is_awake) {
            sim_cpu_charge(io->env, SIM_COST_WAKE, 1);
            wake(t);
        }
        t->needs_wake = false;
    }
}

static void receive(struct thread *t, struct sim_io_socket *s)
{
    struct sim_end *end = s->end;
    const struct env_listener *listener = end->env->listeners[end->conn->port];
    sim_cpu_charge(end->env, SIM_COST_READ, 1);
    sim_cpu_charge(end->env, SIM_COST_BYTE, end->received.size - s->read_bytes);
    s->read_bytes = end->received.size;
    if (listener->outline != NULL) {
        struct bytes rest = bytes_from(buf_bytes(&end->received), s->outlined_bytes);
        s->outlined_bytes += listener->outline(rest, &s->outline);
    }
    t->report_count += !end->is_read_due && enqueue(&t->reports, &s->report_link) ? 1 : 0;
}

static bool is_loop_asleep(const struct sim_env *e)
{
    return e->inbox_count == 0 && sim_cpu_busy_us(e) == 0;
}

static void fire_reports(void *owner, void *item, uint64_t tag)
{
    struct sim_io *io = owner;
    (void)item;
    (void)tag;
    if (is_loop_asleep(io->env)) {
        sim_cpu_enter(io->env, &io->env->cpu.loop);
        sim_cpu_charge(io->env, SIM_COST_WAKE, 1);
        (void)sim_cpu_leave(io->env);
    }
    list_drain(link, &io->reports) {
        struct sim_end *end = container_of(link, struct sim_io_socket, report_link)->end;
        end->is_read_due = true;
        sim_env_deliver(io->env, SIM_DELIVERY_READ, end);
    }
}

/* Ends a pass, and begins the next one if there is work. */
static void next_pass(struct thread *t)
{
    struct sim_io *io = t->io;
    struct sim_env *e = io->env;
    t->is_awake = !list_is_empty(&t->sends) || !list_is_empty(&t->readable);
    io->awake_count -= t->is_awake ? 0 : 1;
    list_move_all(&io->reports, &t->reports);
    if (io_gather(&io->gathering,
                  t->report_count,
                  t->serves_peers,
                  io->awake_count,
                  e->world->now_us)) {
        sim_cpu_charge(e, is_loop_asleep(e) ? SIM_COST_WAKE : SIM_COST_LOOK, 1);
        world_schedule(e->world, sim_cpu_turn_us(e), fire_reports, io, NULL, 0);
    }
    t->report_count = 0;
    sim_cpu_charge(e, SIM_COST_LOOK, 1);
    move_some(&t->pass_sends, &t->sends, t->serves_peers ? IO_PASS_PEER_WRITES : UINT32_MAX);
    move_some(&t->pass_reads, &t->readable, IO_PASS_READS);
}

static void fire_step(void *owner, void *item, uint64_t tag)
{
    struct thread *t = owner;
    struct sim_env *e = t->io->env;
    bool has_slept = tag != 0;
    (void)item;
    sim_cpu_enter(e, &t->cpu);
    if (has_slept) {
        sim_cpu_charge(e, SIM_COST_WAKE, 1);
        wake_others(t->io);
    } else if (!list_is_empty(&t->pass_sends)) {
        send_output(container_of(list_take_first(&t->pass_sends), struct sim_io_socket, send_link));
    } else if (!list_is_empty(&t->pass_reads)) {
        receive(t, container_of(list_take_first(&t->pass_reads), struct sim_io_socket, read_link));
    } else {
        next_pass(t);
    }
    uint64_t took_us = sim_cpu_leave(e);
    if (t->is_awake) {
        world_schedule(e->world, took_us, fire_step, t, NULL, false);
    }
}

/* ---- the loop -------------------------------------------------------------------------------- */

/* Returns NULL if no thread may serve the socket. */
static struct sim_io_socket *socket_of(struct sim_end *end)
{
    struct sim_io *io = end->env->cpu.io;
    if (io == NULL || end->io != NULL || !end->env->listeners[end->conn->port]->allows_threads) {
        return end->io;
    }
    bool is_peer = end->conn->port == SIM_PORT_PEER;
    struct sim_io_socket *s = mem_alloc(sizeof *s);
    *s = (struct sim_io_socket){
        .end = end,
        .thread = &io->threads[is_peer ? 0 : 1 + io->client_count++ % (io->thread_count - 1)],
        .use.is_peer = is_peer,
        .written = buf_empty(BUF_UNBOUNDED),
        .output = buf_empty(BUF_UNBOUNDED),
        .outline = buf_empty(BUF_UNBOUNDED),
    };
    list_init(&s->written_link);
    list_init(&s->send_link);
    list_init(&s->read_link);
    list_init(&s->report_link);
    list_append(&io->sockets, &s->link);
    end->io = s;
    return s;
}

static void release_written(struct sim_io_socket *s)
{
    buf_append_bytes(&s->output, buf_bytes(&s->written));
    s->written.size = 0;
}

static void fire_flush(void *owner, void *item, uint64_t tag)
{
    struct sim_io *io = owner;
    struct thread *first = NULL;
    (void)item;
    (void)tag;
    list_drain(link, &io->written) {
        struct sim_io_socket *s = container_of(link, struct sim_io_socket, written_link);
        release_written(s);
        (void)enqueue(&s->thread->sends, &s->send_link);
        if (!s->thread->is_awake) {
            s->thread->needs_wake = true;
            first = first != NULL && first < s->thread ? first : s->thread;
        }
    }
    if (first != NULL) {
        sim_cpu_enter(io->env, &io->env->cpu.loop);
        sim_cpu_charge(io->env, SIM_COST_WAKE, 1);
        wake(first);
        (void)sim_cpu_leave(io->env);
    }
}

void sim_io_flush(struct sim_env *e)
{
    sim_cpu_charge(e, SIM_COST_LOOK, e->env.io_threads.is_active ? 1 : 0);
    if (e->cpu.io != NULL && !list_is_empty(&e->cpu.io->written)) {
        world_schedule(e->world, sim_cpu_turn_us(e), fire_flush, e->cpu.io, NULL, 0);
    }
}

bool sim_io_write(struct sim_end *end, struct bytes bytes)
{
    struct sim_io_socket *s = socket_of(end);
    if (s == NULL) {
        return false;
    }
    struct sim_io *io = s->thread->io;
    bool is_small = s->output.size + s->written.size + bytes.size <= IO_OUTPUT_BYTES_MAX;
    if (!io_load_count(&io->load, &s->use) || !is_small || end->out.bytes > sim_pipe_window(end)) {
        release_written(s);
        send_output(s);
        return false;
    }
    sim_cpu_charge(end->env, SIM_COST_HAND_OVER, 1);
    buf_append_bytes(&s->written, bytes);
    (void)enqueue(&io->written, &s->written_link);
    return true;
}

bool sim_io_watch(struct sim_end *end)
{
    struct sim_io_socket *s = end->io;
    if (s == NULL || !s->is_lent) {
        return false;
    }
    if (end->received.size == s->read_bytes) {
        return !list_is_empty(&s->report_link);
    }
    (void)enqueue(&s->thread->readable, &s->read_link);
    wake(s->thread);
    return true;
}

bool sim_io_read(struct sim_end *end)
{
    struct sim_io_socket *s = socket_of(end);
    if (s == NULL) {
        return false;
    }
    size_t size = s->read_bytes;
    s->is_lent = io_load_count(&s->thread->io->load, &s->use) &&
                 (size > 0 || end->received.size < IO_BULK_INPUT_BYTES);
    if (!s->is_lent || size == 0) {
        list_remove(&s->read_link);
    }
    if (size == 0) {
        return false;
    }
    struct env_conn *conn = &end->socket->conn;
    struct buf input = buf_empty(BUF_UNBOUNDED);
    buf_append(&input, end->received.data, size);
    buf_drop_front(&end->received, size);
    sim_pipe_consumed(sim_end_other(end), size);
    sim_cpu_charge(end->env, SIM_COST_HAND_OVER, 1);
    s->read_bytes = 0;
    s->outlined_bytes = 0;
    conn->outline = buf_bytes(&s->outline);
    conn->events->read(conn, buf_bytes(&input));
    s->outline.size = 0;
    buf_deinit(&input);
    return true;
}

void sim_io_close(struct sim_end *end)
{
    if (end->io != NULL) {
        list_remove(&end->io->read_link);
        release_written(end->io);
        send_output(end->io);
    }
}

void sim_io_start(struct sim_env *e, unsigned threads)
{
    ensure(e->cpu.cores != NULL && threads > 0 && threads <= SIM_IO_THREADS_MAX);
    struct sim_io *io = mem_alloc(sizeof *io);
    *io = (struct sim_io){.env = e, .thread_count = 1 + threads, .threads[0].serves_peers = true};
    io_load_init(&io->load, &e->env, false);
    list_init(&io->sockets);
    list_init(&io->written);
    list_init(&io->reports);
    for (struct thread *t = io->threads; t < io->threads + io->thread_count; t++) {
        t->io = io;
        list_init(&t->sends);
        list_init(&t->readable);
        list_init(&t->pass_sends);
        list_init(&t->pass_reads);
        list_init(&t->reports);
    }
    e->cpu.io = io;
}

void sim_io_destroy(struct sim_env *e)
{
    struct sim_io *io = e->cpu.io;
    if (io == NULL) {
        return;
    }
    timers_stop(&e->timers, &io->load.period_timer);
    list_drain(link, &io->sockets) {
        struct sim_io_socket *s = container_of(link, struct sim_io_socket, link);
        buf_deinit(&s->written);
        buf_deinit(&s->output);
        buf_deinit(&s->outline);
        mem_free(s);
    }
    mem_free(io);
    e->cpu.io = NULL;
}
