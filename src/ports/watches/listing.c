/* This file shows monitors who watches what. A binding without kinds only has a request pending. */
#include "ports/watches/internal.h"

static bool visit(const struct watch_binding *m, watches_visit_fn *fn, void *ctx)
{
    return m->kinds == 0 || fn(ctx, m->watcher, bytes_of(m->path->path, m->path->size));
}

bool watches_each_by_watcher(const struct watches *all, watches_visit_fn *fn, void *ctx)
{
    list_each(outer, &all->watchers) {
        list_each(link, &container_of(outer, struct watcher, link)->bindings) {
            if (!visit(container_of(link, struct watch_binding, watcher_link), fn, ctx)) {
                return false;
            }
        }
    }
    return true;
}

static bool visit_all(const struct list *bindings, watches_visit_fn *fn, void *ctx)
{
    list_each(link, bindings) {
        if (!visit(container_of(link, struct watch_binding, path_link), fn, ctx)) {
            return false;
        }
    }
    return true;
}

bool watches_each_by_path(const struct watches *all, watches_visit_fn *fn, void *ctx)
{
    omap_each(item, &all->paths) {
        const struct watched_path *p = omap_pointer_of(&item);
        if (!visit_all(&p->bindings, fn, ctx) || !visit_all(&p->recursive_bindings, fn, ctx)) {
            return false;
        }
    }
    return true;
}
