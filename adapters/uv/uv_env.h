/*
 * Implements the env interface on libuv, with real clocks, sockets, files and threads. Only
 * main and verbs include this header. All functions except uv_env_create and uv_dir_… must be
 * called on the loop thread.
 */
#ifndef UV_UV_ENV_H
#define UV_UV_ENV_H

#include "base/env/env.h"

/*
 * This many file descriptors are reserved for the node itself, in addition to those for the store's
 * tables, so that accepting clients can never make the log fail.
 */
#define UV_FILE_RESERVE 128u
#define UV_IO_THREADS_MAX 15u
/* env_halt ends the process with this status, which is EX_SOFTWARE. */
#define UV_HALT_EXIT_STATUS 70

struct uv_env;

/* Creates the loop, or aborts if it cannot. Also ignores SIGPIPE and raises the open-file limit. */
struct uv_env *uv_env_create(void);

/* Returns the interface to pass to node_create. It lives as long as env. */
struct env *uv_env_port(struct uv_env *env);

/*
 * Sets aside file descriptors for the store or a listener: a quarter of those available for
 * connections, clamped between `least` and `most`. Returns the number, or 0 if fewer than `least`
 * would remain for connections. Call it before any connection is accepted.
 */
unsigned uv_env_keep_files(struct uv_env *env, unsigned least, unsigned most);

/*
 * Starts I/O threads for clients, and returns how many: fewer than `count` if that exceeds
 * UV_IO_THREADS_MAX or file descriptors are scarce. Unless that is 0, one more serves the peers.
 * Call it at most once, before the loop runs.
 */
unsigned uv_env_start_io_threads(struct uv_env *env, unsigned count, bool is_always_active);

/*
 * Returns whether a process has locked the directory (env_dir_lock), that is, whether a node is
 * running, starting or being rebuilt there. It may be called on any thread and needs no loop.
 */
bool uv_dir_is_locked(const char *path);
/*
 * Keeps nodes out of the directory, without writing to it, until the returned descriptor is closed.
 * On failure it returns -1: errno is EWOULDBLOCK if a node is there, and ENOENT if none ever was.
 */
int uv_dir_share(const char *path);

/*
 * Returns INVALID if env_listen would refuse the form of the address, and NOT_FOUND if its host is
 * not this machine. It leaves the port alone, looks up no name, and needs no loop.
 */
MUST_CHECK enum status uv_address_check(const char *address, struct error *error);

/* Suppresses log lines below `level`. The default is ENV_LEVEL_INFO. */
void uv_env_set_log_level(struct uv_env *env, enum env_level level);

/* Makes every SIGINT and SIGTERM call signalled() on the loop instead of ending the process. */
void uv_env_on_signal(struct uv_env *env,
                      void (*signalled)(void *owner, int signal_number),
                      void *owner);

/* Takes over one end of a pair of Unix sockets. The caller must set its events in this turn. */
struct env_conn *uv_env_adopt(struct uv_env *env, int fd);

/* Calls starved() whenever a connection has to wait at that address for a descriptor (UV-5). */
void uv_env_on_starved(struct uv_env *env,
                       void (*starved)(void *owner, const char *address),
                       void *owner);

/* Keeps SIGHUP from ever ending the process. Call it before any other thread exists. */
void uv_block_sighup(void);
/* Makes the blocked SIGHUP call that signalled() too, also an earlier one. Call it at most once. */
void uv_env_catch_sighup(struct uv_env *env);

/* Runs the loop until uv_env_stop is called. The loop may be run again afterwards. */
void uv_env_run(struct uv_env *env);
void uv_env_stop(struct uv_env *env);

/*
 * Closes everything and waits for running jobs. It calls none of the node's callbacks, because the
 * node may already be freed; only a cipher that is still set must outlive this. env may be NULL.
 */
void uv_env_destroy(struct uv_env *env);

/* Raises the limit of open files and returns how many connections it leaves room for. */
unsigned uv_raise_file_limit(void);

extern const struct table_files uv_table_files;

#endif
