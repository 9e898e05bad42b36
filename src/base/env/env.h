/*
 * The deterministic core reaches the outside world only through this interface: clocks, random
 * numbers, timers, sockets, files, worker threads, log lines, and ending the process. One loop
 * thread owns all state of a node; every callback runs on it, except env_work.run,
 * env_listener.outline and the two conversions of an env_cipher.
 *
 * There are two implementations: adapters/uv (libuv, real time) and sim (virtual time, one seed,
 * injected faults).
 *
 * A completion never fires before the submitting call has returned. It fires exactly once, unless
 * the node halts.
 */
#ifndef ENV_ENV_H
#define ENV_ENV_H

#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/deadlines.h"
#include "base/list.h"
#include "base/status.h"

struct env;

/* ---- timers ---------------------------------------------------------------------------------- */

/*
 * A timer fires once per start and may be restarted, even from inside cb. The caller owns the
 * memory, zero-initialises it and sets cb.
 */
struct env_timer {
    void (*cb)(struct env_timer *timer);
    struct deadline deadline; /* private; set while the timer is active */
};

/* ---- workers --------------------------------------------------------------------------------- */

/*
 * A crew is a pool of worker threads. Each job names its crew and never waits for the jobs of
 * another crew, however many or slow they are.
 */
enum env_crew {
    ENV_CREW_STORE,    /* write-backs of the store, and other background work */
    ENV_CREW_LOG,      /* log I/O, which all writes and votes wait for */
    ENV_CREW_APPLY,    /* rows that committed entries need */
    ENV_CREW_READ,     /* rows that readers need */
    ENV_CREW_PASSWORD, /* password hashes; one thread, which yields to all others */
    ENV_CREW_TLS,      /* TLS handshakes, and reading certificates */
    ENV_CREW_COUNT,
};

#define ENV_CREW_SIZE_MAX 8u
/* Returns how many jobs of a crew run at once. The others wait in FIFO order. */
unsigned env_crew_size(enum env_crew crew);

/*
 * A job is self-contained: run() is called once on a worker thread and may use only what w owns,
 * env_now_us and the file calls below. Then done() runs on the loop. The caller owns the memory and
 * keeps it alive until done().
 */
struct env_work {
    void (*run)(struct env_work *w);
    void (*done)(struct env_work *w);
    enum env_crew crew;
    /* It takes 2 ms at most and seldom waits, so it may queue behind others of its kind. */
    bool is_brief;
    /* private */
    struct list link;
};

/* ---- sockets --------------------------------------------------------------------------------- */

/* A connection is a byte stream. The adapter owns it, from accept or connect until closed(). */
struct env_conn {
    const struct env_conn_events *events; /* set inside accepted(), or by env_connect */
    void *owner;                          /* set together with events */
    /* During read(), this is what env_listener.outline has made of its first bytes, if anything. */
    struct bytes outline;
    /* During accepted(), this is the "host:port" at which it has come in, or NULL if unknown. */
    const char *local;
    /* If env_connect results in ended(), this is a static text that says why, or NULL. */
    const char *failure;
    bool is_resolving; /* env_connect is still looking up the host's name. */
    /* private */
    struct env *env;
};

struct env_conn_events {
    /*
     * The peer has accepted an env_connect, so env_conn_write may now be called. If the connection
     * cannot be made, ended() comes instead. This is NULL for accepted connections.
     */
    void (*connected)(struct env_conn *conn);
    /* Bytes have arrived and are borrowed for the call. The callee may close the connection. */
    void (*read)(struct env_conn *conn, struct bytes bytes);
    /* The peer will send nothing more but may still read. If broken is NULL, this callback also
     * reports a broken connection. */
    void (*ended)(struct env_conn *conn);
    /*
     * The connection was reset, or a write to it failed. This is reported at once, even while the
     * connection is paused or after ended(); unread input is lost. Only closed() follows. Leave it
     * NULL if ended() is early enough.
     */
    void (*broken)(struct env_conn *conn);
    /* The output of an env_conn_write that returned false has been sent; writing may resume. */
    void (*drained)(struct env_conn *conn);
    /* This is the last callback and follows env_conn_close. conn is invalid afterwards. */
    void (*closed)(struct env_conn *conn);
};

/*
 * A cipher converts the bytes of one connection on their way from and to the socket. Both
 * conversions append to their buffers. They run on any thread, one at a time, and return false if
 * something has happened that the owner must handle.
 */
struct env_cipher {
    bool (*open)(struct env_cipher *c, struct bytes input, struct buf *plain, struct buf *output);
    bool (*seal)(struct env_cipher *c, struct bytes plain, struct buf *output);
    /* This follows a false on the loop, after read() got all plain text. The cipher is unset. */
    void (*returned)(struct env_cipher *c);
};

/* The caller owns a listener and keeps it alive as long as the env. */
struct env_listener {
    /* A connection has arrived. The callee must set conn->events and conn->owner. peer is a
     * borrowed "host:port". */
    void (*accepted)(struct env_listener *listener, struct env_conn *conn, const char *peer);
    void *owner;
    /* A reserved listener keeps accepting when clients have used up the file descriptors. */
    bool is_reserved;
    /*
     * If this is not 0, so many file descriptors were set aside for the listener's connections, and
     * they use no others. One that is closing may be cut short to make room.
     */
    uint32_t own_files;
    /* If this is set, the address is the path of a Unix socket, and each peer is "path:0". */
    bool is_unix;
    uint32_t file_mode; /* the permissions of that socket's file, or 0 for those of the umask */
    /* I/O threads may serve its connections (UV-12); if it is reserved, as peers (UV-21). */
    bool allows_threads;
    /*
     * If set, an I/O thread may call this pure function to parse what it has read. It appends at
     * most input.size bytes, and returns how much they cover; a later call goes on there (UV-16).
     */
    size_t (*outline)(struct bytes input, struct buf *outline);
};

/* ---- files ----------------------------------------------------------------------------------- */

struct env_file; /* belongs to the adapter */

#define ENV_DIRECT_BLOCK_BYTES 4096u

enum env_open {
    ENV_OPEN_READ,   /* must exist */
    ENV_OPEN_WRITE,  /* read and write, must exist */
    ENV_OPEN_CREATE, /* read and write, must not exist */
};

/* ---- the port -------------------------------------------------------------------------------- */

enum env_level {
    ENV_LEVEL_DEBUG,
    ENV_LEVEL_INFO,
    ENV_LEVEL_WARNING,
    ENV_LEVEL_ERROR,
};

struct env_ops {
    uint64_t (*now_us)(struct env *env);
    uint64_t (*wall_us)(struct env *env);
    uint64_t (*random)(struct env *env);
    void (*timer_start)(struct env *env, struct env_timer *timer, uint64_t delay_ms);
    void (*timer_stop)(struct env *env, struct env_timer *timer);
    void (*work_submit)(struct env *env, struct env_work *work);

    enum status (*listen)(struct env *env,
                          const char *address,
                          struct env_listener *listener,
                          struct error *error);
    struct env_conn *(*connect)(struct env *env,
                                const char *address,
                                const struct env_conn_events *events,
                                void *owner);
    bool (*conn_write)(struct env_conn *conn, struct bytes bytes);
    size_t (*conn_unsent)(struct env_conn *conn);
    void (*conn_keep_alive)(struct env_conn *conn, uint32_t silence_s);
    void (*conn_pause)(struct env_conn *conn);
    void (*conn_resume)(struct env_conn *conn);
    void (*conn_close)(struct env_conn *conn);
    bool (*conn_set_cipher)(struct env_conn *conn, struct env_cipher *cipher); /* may be NULL */
    uint32_t (*clients_max)(struct env *env);                                  /* may be NULL */

    enum status (*dir_create)(struct env *env, const char *path);
    enum status (*dir_sync)(struct env *env, const char *path);
    enum status (*dir_list)(struct env *env,
                            const char *path,
                            void (*each)(void *ctx, const char *name),
                            void *ctx);
    enum status (*dir_lock)(struct env *env, const char *path);
    enum status (*file_open)(struct env *env,
                             const char *path,
                             enum env_open mode,
                             struct env_file **out_file);
    enum status (*file_size)(struct env *env, struct env_file *file, uint64_t *out_size);
    enum status (*file_read)(struct env *env,
                             struct env_file *file,
                             uint64_t offset,
                             void *data,
                             size_t size,
                             size_t *out_read);
    enum status (*file_write)(struct env *env,
                              struct env_file *file,
                              uint64_t offset,
                              struct bytes bytes);
    enum status (*file_sync)(struct env *env, struct env_file *file);
    void (*file_direct)(struct env *env, struct env_file *file); /* optional */
    void (*file_close)(struct env *env, struct env_file *file);
    enum status (*file_rename)(struct env *env, const char *from, const char *to);
    enum status (*file_remove)(struct env *env, const char *path);
    const struct table_files *table_files; /* NULL where no RocksDB runs */
    enum status (*dir_space)(struct env *env,
                             const char *path,
                             uint64_t *out_free,
                             uint64_t *out_total);

    void (*log)(struct env *env, enum env_level level, const char *line);
    void (*halt)(struct env *env, const char *reason);
};

/* Adapters put this first in their own struct and set ops. */
struct env {
    const struct env_ops *ops;
    /* The loop calls this after each batch of events, before it waits again. The node sets it. */
    void (*turn)(void *owner);
    void *turn_owner;
    /* If the node sets this, it sees each log line, whatever the log level. It gets turn_owner. */
    void (*logged)(void *owner, enum env_level level, const char *line);
    struct audit_log *audit; /* NULL unless the node keeps one; see audit/log.h */
    /* The node sets how many peers it lacks. Clients leave a file descriptor for each (UV-5). */
    uint32_t peers_missing;
    /* The node keeps the longest round trip to any of its peers here; see env_patience_ms. */
    uint32_t round_trip_ms;
    bool is_halted; /* set by env_halt; only the simulator returns from it */
    /* The node keeps cluster time here (clock/clock.h). Without an offset, that is the wall clock.
     */
    struct {
        int64_t offset_ms; /* from the monotonic clock */
        bool has_offset;
        bool is_unknown;
    } time;
    /* The node keeps its own limit here, and the lowest of all nodes. 0 is ample (shares.h). */
    struct {
        uint64_t bytes;
        uint64_t least_bytes;
    } memory;
    /* The adapter reports on its I/O threads here, for INFO. */
    struct {
        bool is_active;
        uint64_t reads;
        uint64_t writes;
    } io_threads;
};

/*
 * env_now_us returns monotonic microseconds and keeps counting during suspend. env_wall_ms returns
 * this machine's wall clock in milliseconds since 1970, which may be wrong; see env_time_ms.
 */
static inline uint64_t env_now_us(struct env *env)
{
    return env->ops->now_us(env);
}

static inline uint64_t env_wall_ms(struct env *env)
{
    return env->ops->wall_us(env) / 1000;
}

/*
 * Returns cluster time in microseconds since 1970, by which keys expire and clients are told the
 * time. A wall clock that differs only by rounding is preferred, as local clients compare with it.
 */
static inline uint64_t env_time_us(struct env *env)
{
    const int64_t rounding_ms = 2;
    uint64_t wall_us = env->ops->wall_us(env);
    if (!env->time.has_offset) {
        return wall_us;
    }
    uint64_t now_us = env_now_us(env);
    int64_t wall_ms = (int64_t)(wall_us / 1000);
    int64_t ms = (int64_t)(now_us / 1000) + env->time.offset_ms;
    bool is_same = wall_ms >= ms - rounding_ms && wall_ms <= ms + rounding_ms;
    return is_same || ms < 0 ? wall_us : (uint64_t)ms * 1000 + now_us % 1000;
}

static inline uint64_t env_time_ms(struct env *env)
{
    return env_time_us(env) / 1000;
}

/*
 * Returns how long to wait for something that takes so many round trips between any nodes. The
 * floor is the time that suits nodes in one zone.
 */
static inline uint64_t env_patience_ms(const struct env *env, uint64_t floor_ms, uint32_t trips)
{
    uint64_t ms = (uint64_t)env->round_trip_ms * trips;
    return ms > floor_ms ? ms : floor_ms;
}

/* Returns 64 unpredictable bits. The simulator derives them from its seed. */
static inline uint64_t env_random(struct env *env)
{
    return env->ops->random(env);
}

/* Starting an active timer reschedules it. Timers due at the same time fire in start order. */
static inline void env_timer_start(struct env *env, struct env_timer *timer, uint64_t delay_ms)
{
    env->ops->timer_start(env, timer, delay_ms);
}

/* An active timer keeps its time. A timer is idle again when its callback begins. */
static inline void env_timer_start_if_idle(struct env *env,
                                           struct env_timer *timer,
                                           uint64_t delay_ms)
{
    if (!timer->deadline.is_set) {
        env_timer_start(env, timer, delay_ms);
    }
}

/* This is the callback for a timer that only causes another turn. */
void env_timer_do_nothing(struct env_timer *timer);

static inline void env_timer_stop(struct env *env, struct env_timer *timer)
{
    env->ops->timer_stop(env, timer);
}

static inline void env_work_submit(struct env *env, struct env_work *work)
{
    env->ops->work_submit(env, work);
}

/*
 * address is "host:port" (IPv6 in brackets). Returns once the port is bound, unless the host is a
 * name. That is bound as soon as it resolves to an address of this machine.
 */
MUST_CHECK static inline enum status env_listen(struct env *env,
                                                const char *address,
                                                struct env_listener *listener,
                                                struct error *error)
{
    return env->ops->listen(env, address, listener, error);
}

/* Raises the limit of open files if it can, and returns how many clients it allows. */
static inline uint32_t env_clients_max(struct env *env)
{
    return env->ops->clients_max != NULL ? env->ops->clients_max(env) : UINT32_MAX;
}

/*
 * Starts a connection to "host:port"; never fails at once. Exactly one of connected() and ended()
 * follows, never from inside this call, unless env_conn_close is called first. A name that cannot
 * be resolved or an address that does not answer (within a bounded time) results in ended(). Even
 * then the connection must be closed.
 */
static inline struct env_conn *env_connect(struct env *env,
                                           const char *address,
                                           const struct env_conn_events *events,
                                           void *owner)
{
    return env->ops->connect(env, address, events, owner);
}

/*
 * Accepts all bytes and copies those that the socket does not take. Returns true if the socket took
 * everything. Otherwise the caller must wait for drained() before writing again, so the adapter
 * never buffers more than one call's bytes. A little output that an I/O thread is about to send
 * counts as taken (UV-14).
 */
static inline bool env_conn_write(struct env_conn *conn, struct bytes bytes)
{
    return conn->env->ops->conn_write(conn, bytes);
}

/* Returns how many bytes of the last write the socket has not taken yet. */
static inline size_t env_conn_unsent(struct env_conn *conn)
{
    return conn->env->ops->conn_unsent(conn);
}

/* These stop and resume read(), and are idempotent. A paused connection gets no ended(). */
static inline void env_conn_pause(struct env_conn *conn)
{
    conn->env->ops->conn_pause(conn);
}

static inline void env_conn_resume(struct env_conn *conn)
{
    conn->env->ops->conn_resume(conn);
}

/* TCP probes a connection after LIMIT_SILENCE_S. accepted() may choose another time; 0 is never. */
static inline void env_conn_keep_alive(struct env_conn *conn, uint32_t silence_s)
{
    conn->env->ops->conn_keep_alive(conn, silence_s);
}

/*
 * Returns whether the env takes the cipher, as it does only where I/O threads can run it. Then
 * read() and env_conn_write carry plain text. NULL takes it back, just before env_conn_close.
 */
static inline bool env_conn_set_cipher(struct env_conn *conn, struct env_cipher *cipher)
{
    const struct env_ops *ops = conn->env->ops;
    return ops->conn_set_cipher != NULL && ops->conn_set_cipher(conn, cipher);
}

/*
 * No callback but closed() follows. Output the socket has not taken is still sent within a bounded
 * time, so that a last error reaches the client. Idempotent.
 */
static inline void env_conn_close(struct env_conn *conn)
{
    conn->env->ops->conn_close(conn);
}

/*
 * The file and directory calls block. Use them only at startup, inside env_work.run, or on the loop
 * while the node serves no clients. They are thread-safe for different files. Any error other than
 * NOT_FOUND, EXISTS, BUSY and NO_SPACE is STATUS_IO. Data is not durable before file_sync, and a
 * creation, rename or removal is not durable before dir_sync of its directory.
 */
MUST_CHECK static inline enum status env_dir_create(struct env *env, const char *path)
{
    return env->ops->dir_create(env, path); /* STATUS_EXISTS if it is there */
}

MUST_CHECK static inline enum status env_dir_sync(struct env *env, const char *path)
{
    return env->ops->dir_sync(env, path);
}

/* Calls each() with the name of every file in path, in byte order. */
MUST_CHECK static inline enum status env_dir_list(struct env *env,
                                                  const char *path,
                                                  void (*each)(void *ctx, const char *name),
                                                  void *ctx)
{
    return env->ops->dir_list(env, path, each, ctx);
}

/* Locks path until this process ends. Returns STATUS_BUSY if another process has the lock. */
MUST_CHECK static inline enum status env_dir_lock(struct env *env, const char *path)
{
    return env->ops->dir_lock(env, path);
}

MUST_CHECK static inline enum status env_file_open(struct env *env,
                                                   const char *path,
                                                   enum env_open mode,
                                                   struct env_file **out_file)
{
    return env->ops->file_open(env, path, mode, out_file);
}

MUST_CHECK static inline enum status env_file_size(struct env *env,
                                                   struct env_file *file,
                                                   uint64_t *out_size)
{
    return env->ops->file_size(env, file, out_size);
}

/* Reads size bytes, or fewer if the file ends first. */
MUST_CHECK static inline enum status env_file_read(struct env *env,
                                                   struct env_file *file,
                                                   uint64_t offset,
                                                   void *data,
                                                   size_t size,
                                                   size_t *out_read)
{
    return env->ops->file_read(env, file, offset, data, size, out_read);
}

/* Writes all bytes or returns an error. The write may extend the file. */
MUST_CHECK static inline enum status env_file_write(struct env *env,
                                                    struct env_file *file,
                                                    uint64_t offset,
                                                    struct bytes bytes)
{
    return env->ops->file_write(env, file, offset, bytes);
}

/* Data and size of the file are durable on return (fdatasync). */
MUST_CHECK static inline enum status env_file_sync(struct env *env, struct env_file *file)
{
    return env->ops->file_sync(env, file);
}

/*
 * Allows writes to this file to bypass the page cache, which pays if each is synced. They still
 * need env_file_sync. The rest of the block in which a write ends may become zeros (UV-20).
 */
static inline void env_file_direct(struct env *env, struct env_file *file)
{
    if (env->ops->file_direct != NULL) {
        env->ops->file_direct(env, file);
    }
}

/* file may be NULL. */
static inline void env_file_close(struct env *env, struct env_file *file)
{
    if (file != NULL) {
        env->ops->file_close(env, file);
    }
}

MUST_CHECK static inline enum status env_file_rename(struct env *env,
                                                     const char *from,
                                                     const char *to)
{
    return env->ops->file_rename(env, from, to);
}

MUST_CHECK static inline enum status env_file_remove(struct env *env, const char *path)
{
    return env->ops->file_remove(env, path);
}

/* Reports the available and the total bytes of the disk that holds the directory. */
MUST_CHECK static inline enum status env_dir_space(struct env *env,
                                                   const char *path,
                                                   uint64_t *out_free,
                                                   uint64_t *out_total)
{
    return env->ops->dir_space(env, path, out_free, out_total);
}

/* Logs one event as one line, "event key=value …". Call it on the loop thread only. */
void env_log(struct env *env, enum env_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/*
 * Stops the node at once, without further replies, because its state or its disk cannot be trusted.
 * The real adapter never returns. The simulator marks the node dead and does return, so the caller
 * must then just return too. Call it on the loop thread only.
 */
void env_halt(struct env *env, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
