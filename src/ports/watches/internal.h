/* The files of src/ports/watches share these structures and functions. */
#ifndef GATEWAY_WATCHES_INTERNAL_H
#define GATEWAY_WATCHES_INTERNAL_H

#include "base/omap.h"
#include "base/protocol/jute.h"
#include "ports/watches/watches.h"

/* A persistent watch has two halves, because ZooKeeper lets a client remove either. */
enum watch_kind {
    WATCH_DATA = 1u << 0, /* also what exists leaves on a missing node */
    WATCH_CHILDREN = 1u << 1,
    WATCH_PERSISTENT_DATA = 1u << 2,
    WATCH_PERSISTENT_CHILDREN = 1u << 3,
    WATCH_RECURSIVE = 1u << 4,
    WATCH_ONE_SHOT = WATCH_DATA | WATCH_CHILDREN,
    WATCH_PERSISTENT = WATCH_PERSISTENT_DATA | WATCH_PERSISTENT_CHILDREN,
};

struct watched_path {
    uint64_t id;
    struct list bindings;           /* struct watch_binding */
    struct list recursive_bindings; /* Only these concern the nodes below. */
    size_t size;
    uint8_t path[];
};

/* A binding brings the changes of a path to a watcher. It lasts while it has a watch or a pin. */
struct watch_binding {
    struct watcher *watcher;
    struct watched_path *path;
    struct list path_link;
    struct list watcher_link;
    uint32_t pins; /* by requests under way, and by held events */
    uint8_t kinds; /* enum watch_kind: the watches that are set */
    bool is_recursive;
};

struct watches {
    struct watches_options options;
    struct notify_reader reader;
    struct watches_counts counts;
    struct omap paths;    /* struct watched_path */
    struct omap bindings; /* struct watch_binding, by the ids of watcher and path */
    struct list watchers;
    struct list waiting; /* watchers */
    struct buf packet;   /* scratch */
    uint64_t recursive_count;
    uint64_t id_last; /* of watchers, paths and events */
    uint64_t zxid;    /* The feed has brought all changes up to this one. */
};

/* bindings.c */
struct watched_path *watched_path_find(const struct watches *all, struct bytes path);
/* Finds or makes a binding. One that is recursive gets the changes below its path, too. */
struct watch_binding *watch_binding_pin(struct watcher *w, struct bytes path, bool is_recursive);
/* May free the binding, and its path. */
void watch_binding_unpin(struct watch_binding *m);
/* The binding must be pinned. */
void watch_binding_set(struct watch_binding *m, unsigned kinds);
/* None may be pinned. */
void watch_bindings_clear(struct watcher *w);

/* requests.c */
/* Sets or removes the watches of the request that has just been answered. */
void watch_requests_settle(struct watcher *w, struct watcher_reply *inout_reply);
void watch_requests_clear(struct watcher *w);

/* watches.c */
/* Wakes the watcher once the feed has what `awaited` or `awaits_feed` ask for. */
void watcher_wait(struct watcher *w);
void watcher_send(struct watcher *w, enum zk_event type, struct bytes path);
void watcher_lose(struct watcher *w);

#endif
