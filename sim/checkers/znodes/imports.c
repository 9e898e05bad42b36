#include "sim/checkers/znodes/imports.h"

#include "base/mem.h"
#include "model/znode/import.h"
#include "model/znode/request.h"

struct model_run {
    struct list link;
    uint64_t id;
    struct bytes top;
    struct znode_step load; /* Each run has a single one. */
    bool is_open;
    bool is_grafted;
};

void model_imports_init(struct model_imports *m)
{
    *m = (struct model_imports){0};
    list_init(&m->runs);
    omap_init(&m->steps);
}

void model_imports_deinit(struct model_imports *m)
{
    list_drain(link, &m->runs) {
        mem_free(container_of(link, struct model_run, link));
    }
    omap_deinit(&m->steps);
}

static struct model_run *find_run(const struct model_imports *m, uint64_t id)
{
    list_each(link, &m->runs) {
        struct model_run *run = container_of(link, struct model_run, link);
        if (run->id == id) {
            return run;
        }
    }
    return NULL;
}

static bool overlap(struct bytes a, struct bytes b)
{
    return model_is_within(a, b) || model_is_within(b, a);
}

static struct model_run *find_open(const struct model_imports *m, struct bytes top)
{
    list_each(link, &m->runs) {
        struct model_run *run = container_of(link, struct model_run, link);
        if (run->is_open && overlap(run->top, top)) {
            return run;
        }
    }
    return NULL;
}

static bool meets_ephemeral(const struct model_tree *t, struct bytes top)
{
    const struct omap_node *at = NULL;
    for (const struct model_node *n; (n = model_tree_next(t, INT64_MAX, &at)) != NULL;) {
        if (n->stat.ephemeral_owner != 0 && overlap(n->path, top)) {
            return true;
        }
    }
    return false;
}

static bool begin(struct model_imports *m,
                  struct model_tree *t,
                  struct model_call *call,
                  const struct znode_step *step)
{
    struct model_run *rival = find_open(m, step->top);
    const struct model_node *top = model_tree_find(t, step->top, INT64_MAX);
    bool stays = top != NULL && top->creates == 0 && top->stat.children == 0 && top->data.size == 0;
    if (rival != NULL && bytes_equal(rival->top, step->top)) {
        rival->is_open = false;
    } else if (rival != NULL || meets_ephemeral(t, step->top) ||
               (top != NULL && !stays && step->kind != ZNODE_STEP_REPLACE)) {
        return false;
    }
    model_tree_close(t, call, step->top, stays);
    struct model_run *run = mem_alloc(sizeof *run);
    *run = (struct model_run){.id = step->run, .top = step->top, .is_open = true};
    list_append(&m->runs, &run->link);
    call->has_changed = true;
    return true;
}

static void import_parts(struct model_tree *t,
                         struct model_call *call,
                         const struct znode_step *step,
                         struct bytes top)
{
    struct decoder d = znode_step_parts(step);
    for (struct znode_request q; znode_request_next(&d, &q);) {
        struct model_node n = {q.path,
                               .creates = q.stat.cversion / 2,
                               .data = q.data,
                               .acl = q.acl,
                               .stat = q.stat};
        if (q.path.size >= top.size || model_tree_find(t, q.path, INT64_MAX) == NULL) {
            model_tree_import(t, call, &n, q.path.size > top.size);
        }
    }
}

static struct bytes keep(struct model_imports *m, struct bytes step)
{
    struct omap_item item;
    if (omap_get(&m->steps, step, &item)) {
        return blob_bytes(item.value);
    }
    struct blob *copy = blob_copy(step);
    omap_put(&m->steps, step, copy);
    return blob_bytes(copy);
}

bool model_imports_step(struct model_imports *m,
                        struct model_tree *t,
                        struct model_call *call,
                        struct bytes step)
{
    struct znode_step s;
    bool is_valid = znode_step_decode(keep(m, step), &s);
    ensure(is_valid);
    struct model_run *run =
        s.kind == ZNODE_STEP_ABORT ? find_open(m, bytes_of_text("/")) : find_run(m, s.run);
    if (s.top.size > 0) {
        return run != NULL ? run->is_open : begin(m, t, call, &s);
    }
    if (run == NULL || !run->is_open) {
        return run != NULL && run->is_grafted && s.kind == ZNODE_STEP_GRAFT;
    }
    if (s.kind == ZNODE_STEP_GRAFT) {
        if (run->load.kind == 0 || meets_ephemeral(t, run->top)) {
            return false;
        }
        import_parts(t, call, &s, run->top);
        import_parts(t, call, &run->load, run->top);
        run->is_grafted = true;
        m->grafts++;
    }
    if (s.kind == ZNODE_STEP_LOAD) {
        run->load = s;
    } else {
        run->is_open = false;
        omap_remove(&t->closed, run->top);
    }
    call->has_changed = true;
    return s.kind != ZNODE_STEP_GRAFT || (uint64_t)call->zxid > s.zxid;
}
