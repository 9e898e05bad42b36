/* What the files of this adapter share; nobody else includes it. */
#ifndef UV_UV_INTERNAL_H
#define UV_UV_INTERNAL_H

#include <uv.h>

#include "env/env.h"
#include "env/timers.h"

#define UV_READ_BUFFER_BYTES (64u * 1024u)
/* getrandom(2) never cuts 256 bytes short. */
#define UV_RANDOM_COUNT 32u

/* The threads of one crew. */
struct uv_crew {
    struct uv_workers *workers;
    struct list jobs; /* struct env_work, not begun */
    uv_cond_t wanted; /* one came, or all is to end */
    unsigned size;
    uv_thread_t threads[ENV_CREW_SIZE_MAX];
};

struct uv_workers {
    uv_mutex_t lock; /* of all below, and of the crews' jobs */
    struct uv_crew crews[ENV_CREW_COUNT];
    struct list finished; /* struct env_work: done() is next */
    uv_async_t wake;      /* of the loop: some have finished */
    bool is_ending;
};

struct uv_env {
    struct env port; /* first: struct env * and struct uv_env * point to the same place */
    uv_loop_t loop;
    uv_prepare_t before_poll;
    uv_check_t after_poll;
    uv_timer_t alarm; /* wakes the poll for the soonest of timers */
    struct timers timers;
    uint64_t alarm_due_us;            /* for which alarm is set; UINT64_MAX: not set */
    uint64_t random[UV_RANDOM_COUNT]; /* those at hand */
    unsigned random_left;
    enum env_level log_level;
    bool is_stopped;
    bool is_closing; /* uv_env_destroy began: no callback leaves this adapter */

    struct uv_workers workers;

    uv_signal_t signals[2]; /* SIGINT, SIGTERM */
    bool has_signals;
    void (*signalled)(void *owner, int signal_number);
    void *signal_owner;

    uv_poll_t hangups; /* of hangup_fd */
    int hangup_fd;     /* an epoll set: connections that want to know at once that they broke */

    struct list conns;     /* struct conn */
    struct list listeners; /* struct listener */
    unsigned conn_count;
    unsigned conn_count_max; /* what the file limit allows, less a reserve for our own files */
    unsigned lookup_count;   /* names found, to take another of their addresses each time */
    int lock_fd;             /* of dir_lock; -1 if none */
    char read_buffer[UV_READ_BUFFER_BYTES];
};

static inline struct uv_env *uv_env_of(struct env *env)
{
    return (struct uv_env *)(void *)env;
}

/* Text of a libuv code or of an errno; static memory. */
const char *uv_errno_text(int error);
/* Writes one line to stderr in one piece. Any thread. */
void uv_log_line(enum env_level level, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* uv_net.c: the socket operations of the port, and an end for all of them. */
enum status uv_net_listen(struct env *env,
                          const char *address,
                          struct env_listener *listener,
                          struct error *error);
struct env_conn *uv_net_connect(struct env *env,
                                const char *address,
                                const struct env_conn_events *events,
                                void *owner);
bool uv_net_write(struct env_conn *conn, struct bytes bytes);
size_t uv_net_unsent(struct env_conn *conn);
void uv_net_pause(struct env_conn *conn);
void uv_net_resume(struct env_conn *conn);
void uv_net_close(struct env_conn *conn);
/* For uv_env_destroy, before the loop runs for the last time. */
void uv_net_close_all(struct uv_env *env);
/* From uv_hangup.c: it broke. Maybe it is closed already. */
void uv_net_hung_up(struct env_conn *conn);

/* uv_hangup.c: finds out that a connection broke, also while nobody reads it. */
void uv_hangup_init(struct uv_env *env);
/* Until the socket is closed. */
void uv_hangup_watch(struct uv_env *env, int fd, struct env_conn *conn);
void uv_hangup_close(struct uv_env *env);

/* uv_work.c: jobs, and the threads that run them. */
void uv_work_init(struct uv_env *env);
void uv_work_submit(struct env *env, struct env_work *job);
/* Waits for the jobs that run; those that wait are never begun. */
void uv_work_close(struct uv_env *env);

/* uv_disk.c: the file operations of the port. */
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
enum status uv_disk_sync(struct env *env, struct env_file *file);
void uv_disk_close(struct env *env, struct env_file *file);
enum status uv_disk_rename(struct env *env, const char *from, const char *to);
enum status uv_disk_remove(struct env *env, const char *path);
enum status uv_disk_space(struct env *env,
                          const char *path,
                          uint64_t *out_free,
                          uint64_t *out_total);

#endif
