/*
 * Several processes serve one port. Their parent, the dispatcher, has the listening socket, and
 * passes each connection to one of them (MAIN-8).
 */
#ifndef UV_UV_SHARED_H
#define UV_UV_SHARED_H

#include <stdbool.h>
#include <stdint.h>

struct uv_dispatcher;
struct uv_env;

/* An env shares the machine with others on these terms. */
struct uv_sharing {
    int requests;        /* from uv_dispatcher_leave */
    uint32_t index;      /* below LIMIT_SIBLINGS, and unique among the processes */
    uint32_t disk_parts; /* env_dir_space reports one of so many equal parts. */
    bool (*is_shared)(const struct uv_sharing *sharing, uint16_t port);
};

/* Call it before env_listen. The terms must outlive the env. */
void uv_env_share(struct uv_env *env, const struct uv_sharing *sharing);

/*
 * The processes of the highest rank get connections in turn, and those of rank 0 get none. A
 * dispatcher has neither a loop nor a thread, so its process may fork.
 */
struct uv_dispatcher *uv_dispatcher_create(unsigned (*rank)(void *owner,
                                                            uint32_t index,
                                                            uint16_t port),
                                           void *owner);
/* Waits until there is work, `wake_fd` is readable or the time is up, and does the work. */
void uv_dispatcher_run(struct uv_dispatcher *d, int wake_fd, unsigned timeout_ms);
/* Frees this process' copy of the dispatcher. Returns the one descriptor that a child needs. */
int uv_dispatcher_leave(struct uv_dispatcher *d);

#endif
