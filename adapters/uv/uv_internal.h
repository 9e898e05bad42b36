/* Declarations shared by the files of the uv adapter and private to it. */
#ifndef UV_UV_INTERNAL_H
#define UV_UV_INTERNAL_H

#include <uv.h>

#include "base/env/env.h"
#include "base/env/timers.h"
#include "base/limits.h"
#include "uv_log.h"
#include "uv_shared.h"

#define UV_HOST_BYTES 256u
/* This is room for a numeric address or the path of a socket, with its port. */
#define UV_NUMERIC_BYTES (LIMIT_SOCKET_PATH_BYTES + 16)
#define UV_READ_BUFFER_BYTES (64u * 1024u)
/* getrandom(2) always fills a request of up to 256 bytes completely. */
#define UV_RANDOM_COUNT 32u
#define UV_SIGNALS_MAX 2u /* SIGINT, SIGTERM */

/* The worker threads of one crew, which share a job queue. */
struct uv_crew {
    struct uv_workers *workers;
    struct list jobs; /* struct env_work, not yet started */
    uv_cond_t wanted; /* signalled on a new job and at shutdown */
    unsigned size;
    bool is_yielding; /* Its threads run at a lower priority. */
    uv_thread_t threads[ENV_CREW_SIZE_MAX];
    unsigned brief_running;
    uint64_t brief_begun;
    unsigned wait_score; /* It is high if the last brief jobs have waited, as for a disk. */
    bool is_watched;     /* An idle thread will look at the queued jobs again by itself. */
};

struct uv_workers {
    uv_mutex_t lock; /* guards the fields below and the crews' job queues */
    struct uv_crew crews[ENV_CREW_COUNT];
    struct list finished; /* struct env_work, waiting for done() */
    uv_async_t wake;      /* wakes the loop when jobs have finished */
    bool is_ending;
    unsigned brief_max; /* threads of a crew for brief jobs that do not wait */
};

struct uv_env {
    struct env port; /* must be first, so that the pointers can be cast */
    uv_loop_t loop;
    uv_prepare_t before_poll;
    uv_check_t after_poll;
    uv_timer_t alarm; /* wakes the poll for the earliest timer */
    struct timers timers;
    uint64_t alarm_due_us;            /* when the alarm fires; UINT64_MAX if not set */
    uint64_t random[UV_RANDOM_COUNT]; /* numbers fetched in advance */
    unsigned random_left;
    enum env_level log_level;
    bool is_stopped;
    bool is_closing; /* uv_env_destroy has begun, so the node gets no more callbacks */

    struct uv_workers workers;
    struct uv_io *io; /* NULL without I/O threads */

    uv_signal_t signals[UV_SIGNALS_MAX];
    unsigned signal_count;
    uv_poll_t sighup; /* Its data is NULL until uv_env_catch_sighup. */
    int sighup_fd;
    void (*signalled)(void *owner, int signal_number);
    void *signal_owner;
    void (*starved)(void *owner, const char *address);
    void *starved_owner;

    uv_poll_t hangups; /* polls hangup_fd */
    int hangup_fd;     /* epoll set of the connections that have a broken() callback */

    struct list lookups; /* struct lookup, one for each name */
    uv_async_t lookup_wake;
    struct list bindings;             /* struct binding */
    const struct uv_sharing *sharing; /* may be NULL */

    struct list conns;     /* struct conn */
    struct list listeners; /* struct listener */
    unsigned conn_count;
    unsigned conn_count_max; /* the open-file limit minus the reserves */
    unsigned files_granted;  /* the same, but minus UV_FILE_RESERVE only */
    int lock_fd;             /* the directory's lock file, or -1 */
    char read_buffer[UV_READ_BUFFER_BYTES];
};

static inline struct uv_env *uv_env_of(struct env *env)
{
    return (struct uv_env *)(void *)env;
}

/* Returns the message for a libuv error code or an errno, in static memory. */
const char *uv_errno_text(int error);

/* uv_address.c converts addresses. */
struct uv_address {
    char host[UV_HOST_BYTES]; /* without brackets */
    uint16_t port;
    bool is_bracketed;
};

/* Splits "host:port" or "[v6]:port". Returns what is wrong with it, or NULL. */
const char *uv_address_split(const char *text, struct uv_address *out_address);
/* Returns true for a well-formed host name other than localhost. */
bool uv_address_is_name(const struct uv_address *a);
/* Parses a numeric address or localhost. Returns what is wrong with it, or NULL. */
const char *uv_address_parse(const struct uv_address *a, struct sockaddr_storage *out_where);
void uv_address_format(const struct sockaddr_storage *peer, char *out_text, size_t size);
/* Returns true if such a text has the wildcard for its host. */
bool uv_address_is_any(const char *formatted);

/* uv_lookup.c resolves host names. */
struct uv_found {
    unsigned count;
    const char *failure; /* a static text, if there is no address */
    struct sockaddr_storage at[LIMIT_NAME_ADDRESSES];
};

struct uv_lookup_waiter {
    void (*done)(struct uv_lookup_waiter *waiter, const struct uv_found *found);
    struct list link; /* To stop waiting, remove it from its list. */
    uint16_t port;
};

void uv_lookup_init(struct uv_env *env);
/* Returns why the look-up cannot start, or NULL if done() will be called from the loop. */
const char *uv_lookup_start(struct uv_env *env,
                            const struct uv_address *address,
                            struct uv_lookup_waiter *waiter);
/* Waits for no thread. All waiters must be gone. */
void uv_lookup_close(struct uv_env *env);

/*
 * uv_dial.c connects. Unless a dial is cancelled, it frees itself and calls uv_net_dialled. Its
 * progress is noted in `shown`, which is the connection that the owner sees.
 */
struct uv_dial *uv_dial_start(struct env_conn *conn,
                              struct env_conn *shown,
                              const char *address,
                              bool has_descriptor);
void uv_dial_cancel(struct uv_dial *d);

/* uv_bind.c implements env_listen. */
enum status uv_bind_listen(struct env *env,
                           const char *address,
                           struct env_listener *listener,
                           struct error *error);
void uv_bind_close(struct uv_env *env);

/* uv_unix.c has what differs for a Unix socket. A failure to bind sets errno. */
bool uv_unix_parse(const char *path, struct sockaddr_storage *out_where);
const char *uv_unix_path(const struct sockaddr_storage *where);
bool uv_unix_bind(int fd, const struct sockaddr_storage *where, uint32_t file_mode);
/* Removes the file of a listening socket, if it has one. */
void uv_unix_remove(int listening);

/* uv_shared.c gives a listener a feed in place of a socket. The last two are like uv_net's. */
bool uv_shared_has(const struct uv_env *env, const struct sockaddr_storage *where);
int uv_shared_open(const struct uv_env *env,
                   const struct sockaddr_storage *where,
                   uint32_t file_mode);
int uv_shared_accept(int feed, struct sockaddr_storage *out_peer);

/* uv_net.c implements the socket operations. This one returns 0 or an errno. */
int uv_net_listen_at(struct uv_env *env,
                     const struct sockaddr_storage *where,
                     struct env_listener *listener);
/* These two return a socket, or -1 with errno set. */
int uv_net_open_listener(const struct sockaddr_storage *where, uint32_t file_mode);
int uv_net_accept(int listening, struct sockaddr_storage *out_peer);
/* Gives a connection its socket, or -1 if there is none. */
void uv_net_dialled(struct env_conn *conn, int fd);
struct env_conn *uv_net_connect(struct env *env,
                                const char *address,
                                const struct env_conn_events *events,
                                void *owner);
bool uv_net_write(struct env_conn *conn, struct bytes bytes);
/* This writes even while output waits. One drained() follows when all of it is sent. */
bool uv_net_append(struct env_conn *conn, struct bytes bytes);
size_t uv_net_unsent(struct env_conn *conn);
/* Returns -1 while there is no socket. */
int uv_net_descriptor(struct env_conn *conn);
void uv_net_keep_alive(struct env_conn *conn, uint32_t silence_s);
void uv_net_pause(struct env_conn *conn);
void uv_net_resume(struct env_conn *conn);
void uv_net_close(struct env_conn *conn);
/* Closes all sockets. uv_env_destroy calls it before it runs the loop for the last time. */
void uv_net_close_all(struct uv_env *env);
/* Reports that a connection has broken. It may already be closed. */
void uv_net_hung_up(struct env_conn *conn);

/* uv_hangup.c detects a broken connection even while it is paused. */
void uv_hangup_init(struct uv_env *env);
/* Watches the socket until it is closed. */
void uv_hangup_watch(struct uv_env *env, int fd, struct env_conn *conn);
void uv_hangup_close(struct uv_env *env);

/*
 * uv_io_conn.c lends sockets to I/O threads. This returns the connection for the owner. One that is
 * being dialled has neither a listener nor a descriptor.
 */
struct env_conn *uv_io_wrap(struct uv_io *io,
                            const struct env_listener *listener,
                            struct env_conn *inner,
                            int fd);
/* Gives the threads the output of a turn. io may be NULL. */
void uv_io_flush(struct uv_io *io);
/* Ends the threads. It must precede uv_net_close_all. */
void uv_io_close(struct uv_env *env);

/* uv_work.c runs jobs on worker threads. */
void uv_work_init(struct uv_env *env);
void uv_work_submit(struct env *env, struct env_work *job);
/* Waits for running jobs. Queued jobs are never started. */
void uv_work_close(struct uv_env *env);

/* uv_disk.c implements the file operations. */
enum status uv_disk_dir_create(struct env *env, const char *path);
enum status uv_disk_dir_sync(struct env *env, const char *path);
enum status uv_disk_dir_list(struct env *env,
                             const char *path,
                             void (*each)(void *ctx, const char *name),
                             void *ctx);
enum status uv_disk_dir_lock(struct env *env, const char *path);
enum status uv_disk_open(struct env *env,
                         const char *path,
                         enum env_open mode,
                         struct env_file **out_file);
enum status uv_disk_size(struct env *env, struct env_file *file, uint64_t *out_size);
enum status uv_disk_read(struct env *env,
                         struct env_file *file,
                         uint64_t offset,
                         void *data,
                         size_t size,
                         size_t *out_read);
enum status uv_disk_write(struct env *env,
                          struct env_file *file,
                          uint64_t offset,
                          struct bytes bytes);
void uv_disk_direct(struct env *env, struct env_file *file);
enum status uv_disk_sync(struct env *env, struct env_file *file);
void uv_disk_close(struct env *env, struct env_file *file);
enum status uv_disk_rename(struct env *env, const char *from, const char *to);
enum status uv_disk_remove(struct env *env, const char *path);
enum status uv_disk_space(struct env *env,
                          const char *path,
                          uint64_t *out_free,
                          uint64_t *out_total);

#endif
