/* This file keeps the bindings, so that they can be found by path and by watcher. */
#include "base/mem.h"
#include "ports/watches/internal.h"

/* A binding and a path take about this much with their rows in the maps, besides the path's bytes.
 */
#define BINDING_BYTES 384u

struct watched_path *watched_path_find(const struct watches *all, struct bytes path)
{
    return omap_get_pointer(&all->paths, path);
}

static struct watched_path *add_path(struct watches *all, struct bytes path)
{
    struct watched_path *p = mem_alloc_zero(sizeof *p + path.size);
    p->id = ++all->id_last;
    p->size = path.size;
    list_init(&p->bindings);
    list_init(&p->recursive_bindings);
    omap_put_pointer(&all->paths, bytes_copy(p->path, path), p);
    all->reader.is_urgent = true;
    return p;
}

/* Each watcher is charged for the path, because the others may leave. */
static uint64_t memory_of(const struct watch_binding *m)
{
    return BINDING_BYTES + 2 * m->path->size;
}

static struct watch_binding *add_binding(struct watcher *w, struct watched_path *p)
{
    struct watch_binding *m = mem_alloc_zero(sizeof *m);
    m->watcher = w;
    m->path = p;
    list_append(&p->bindings, &m->path_link);
    list_append(&w->bindings, &m->watcher_link);
    w->binding_count++;
    w->memory += memory_of(m);
    return m;
}

struct watch_binding *watch_binding_pin(struct watcher *w, struct bytes path, bool is_recursive)
{
    struct watches *all = w->watches;
    struct watched_path *p = watched_path_find(all, path);
    p = p != NULL ? p : add_path(all, path);
    const uint64_t name[] = {w->id, p->id};
    struct watch_binding *m = omap_get_pointer(&all->bindings, bytes_of(name, sizeof name));
    if (m == NULL) {
        m = add_binding(w, p);
        omap_put_pointer(&all->bindings, bytes_of(name, sizeof name), m);
    }
    if (is_recursive && !m->is_recursive) {
        m->is_recursive = true;
        all->recursive_count++;
        list_remove(&m->path_link);
        list_append(&p->recursive_bindings, &m->path_link);
    }
    m->pins++;
    return m;
}

void watch_binding_unpin(struct watch_binding *m)
{
    ensure(m->pins > 0);
    if (--m->pins > 0 || m->kinds != 0) {
        return;
    }
    struct watcher *w = m->watcher;
    struct watched_path *p = m->path;
    const uint64_t name[] = {w->id, p->id};
    omap_remove(&w->watches->bindings, bytes_of(name, sizeof name));
    list_remove(&m->path_link);
    list_remove(&m->watcher_link);
    w->watches->recursive_count -= m->is_recursive ? 1 : 0;
    w->binding_count--;
    w->memory -= memory_of(m);
    mem_free(m);
    if (list_is_empty(&p->bindings) && list_is_empty(&p->recursive_bindings)) {
        omap_remove(&w->watches->paths, bytes_of(p->path, p->size));
        w->watches->reader.is_urgent = w->watches->paths.count > 0;
        mem_free(p);
    }
}

void watch_binding_set(struct watch_binding *m, unsigned kinds)
{
    struct watcher *w = m->watcher;
    struct watches_counts *counts = &w->watches->counts;
    ensure(m->pins > 0);
    counts->watches -= w->armed;
    counts->watchers -= w->armed > 0 ? 1 : 0;
    w->armed -= (unsigned)__builtin_popcount(m->kinds);
    w->armed += (unsigned)__builtin_popcount(kinds);
    counts->watches += w->armed;
    counts->watchers += w->armed > 0 ? 1 : 0;
    m->kinds = (uint8_t)kinds;
}

void watch_bindings_clear(struct watcher *w)
{
    list_drain(link, &w->bindings) {
        struct watch_binding *m = container_of(link, struct watch_binding, watcher_link);
        ensure(m->pins == 0);
        m->pins = 1;
        watch_binding_set(m, 0);
        watch_binding_unpin(m);
    }
}
