/*
 * What the loop (uv_io_conn.c) and the I/O threads (uv_io_thread.c) share. A thread makes only the
 * small reads and writes that succeed at once, and leaves all else to the loop (UV-12).
 */
#ifndef UV_UV_IO_H
#define UV_UV_IO_H

#include <stdatomic.h>

#include "base/env/io_policy.h"
#include "base/limits.h"
#include "uv_internal.h"

/* A thread takes no more work while the grown buffers of its sockets hold this much (UV-14). */
#define IO_HELD_BYTES_MAX (1u * MIB)
/* An empty buffer of a socket keeps up to this much memory. */
#define IO_BYTES_KEPT 512u
/* Sockets that come to a thread with this many keep none, because most of a crowd is idle. */
#define IO_KEEPING_SOCKETS 1024u
/* Their output counts as this much more, so a message to all queues only a few hundred sends. */
#define IO_CROWD_SEND_BYTES (4u * KIB)
/* What passes through a buffer is bounded by the limits above, or by one write of the owner. */
#define IO_BUFFER_BYTES_MAX (SIZE_MAX / 2)

/*
 * Its memory is reused, but not freed while the threads run. So an outdated event or list entry
 * only makes somebody look at a socket that needs nothing (UV-13).
 */
struct io_socket {
    struct io_thread *thread;
    struct list send_link;   /* in a list on its way to the thread while is_queued */
    struct list report_link; /* in a list on its way to the loop while is_reported */
    struct list spare_link;  /* This and `conn` belong to the loop. */
    struct io_conn *conn;    /* NULL while it is spare */

    uv_mutex_t lock; /* guards the fields below */
    int fd;
    const struct env_listener *listener; /* NULL if it was dialled */
    struct env_cipher *cipher;
    struct buf input;   /* plain text for the owner */
    struct buf outline; /* of the first outlined_bytes of `input` */
    size_t outlined_bytes;
    struct buf unsealed; /* follows `output`, once the cipher has sealed it */
    struct buf output;
    size_t held_bytes; /* its part of thread->held_bytes */
    bool is_in_call;   /* The thread uses the descriptor, and has given up the lock meanwhile. */
    bool keeps_buffers;
    bool is_queued;
    bool is_reported;
    bool may_read; /* It is in the thread's epoll set. */
    bool may_send;
    bool has_ended;
    bool has_broken;
    bool has_cipher_stopped;
};

struct io_thread {
    struct uv_io *io;
    uv_thread_t id;
    int epoll_fd;
    int wake_fd;
    atomic_size_t held_bytes;
    uv_cond_t call_over; /* for is_in_call of its sockets */
    bool serves_peers;

    /* These are guarded by io->lock. */
    struct list sends;
    bool is_awake;   /* It will look at `sends` and at the reports before it sleeps again. */
    bool needs_wake; /* Another thread, which the loop has woken, is to wake it. */

    /* These belong to the loop. */
    struct list gathered; /* the sends of this turn */
    struct list spares;
    unsigned socket_count;

    /* These belong to the thread. */
    struct list reports; /* those of this batch of events */
    unsigned report_count;
    uint64_t yields_paid_us; /* when the bucket of slow yields is empty again */
    char read_buffer[UV_READ_BUFFER_BYTES];
    struct buf scratch;
    struct buf sending; /* the output of a socket, for the length of a call */
};

struct uv_io {
    struct env filter; /* the env of the connections that owners see */
    struct uv_env *env;
    struct io_thread *threads; /* The last one serves the peers, and no client (UV-21). */
    unsigned thread_count;
    struct list conns;  /* struct io_conn */
    struct buf input;   /* what read() borrows */
    struct buf outline; /* of `input` */
    struct buf scratch; /* for the loop's own use of a cipher */
    bool has_sends;     /* Some thread has gathered sends. */
    struct io_load load;

    /* Before libuv 1.45, a loop that preempts the sender of a uv_async_t spins. */
    int wake_fd;
    uv_poll_t wake;
    uv_mutex_t lock;     /* guards the fields below; no other lock is taken under it */
    struct list reports; /* struct io_socket that the loop should look at */
    struct io_gathering gathering;
    unsigned awake_count;
    bool is_ending;
};

static inline void io_swap(struct buf *a, struct buf *b)
{
    struct buf was_a = *a;
    *a = *b;
    *b = was_a;
}

void io_thread_start(struct io_thread *t, struct uv_io *io);
bool io_thread_has_room(struct io_thread *t);
void io_thread_stop(struct io_thread *t);
/* The thread must have stopped, and all its sockets must be released. */
void io_thread_deinit(struct io_thread *t);

struct io_socket *io_socket_acquire(struct io_thread *t,
                                    const struct env_listener *listener,
                                    int fd,
                                    struct io_conn *conn);
void io_socket_release(struct io_socket *s);
/* This also waits until the thread does not use the descriptor (UV-13). */
void io_socket_lock(struct io_socket *s);
/* This does not, so it only allows taking input and adding output. */
void io_socket_lock_buffers(struct io_socket *s);
void io_socket_unlock(struct io_socket *s);

/* The callers of these hold the socket's lock. */
/* Turns the second kind of lock into the first. Any field may change meanwhile. */
void io_socket_await_call(struct io_socket *s);
/* Sets may_read, unless the kernel has no room to watch the socket. */
void io_socket_start_reading(struct io_socket *s);
void io_socket_stop_reading(struct io_socket *s);
/* Adds bytes from the network to `input`, through the cipher if there is one. */
void io_socket_add_input(struct io_socket *s, struct bytes bytes, struct buf *scratch);
/* Moves `unsealed` to `output`. */
void io_socket_seal(struct io_socket *s);
/* Makes the loop look at the socket after its next poll. */
void io_socket_report(struct io_socket *s);

#endif
