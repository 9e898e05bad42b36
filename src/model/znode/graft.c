/*
 * A stage goes through these states, and clients see a change only where it is marked with a *.
 *
 *   none      STAGE, or REPLACE*           clearing
 *   clearing  the same step, until empty   filling, by LOAD and COMPARE
 *   filling   GRAFT*                       none
 *   any       STAGE or REPLACE of a rerun  clearing
 *   any       ABORT, until empty           none
 */
#include "model/znode/graft.h"

#include "base/protocol/resp_writer.h"
#include "model/znode/load.h"
#include "model/znode/path.h"
#include "model/znode/subtree.h"

#define PATH_SHOWN_BYTES 100u

/* This is one step. Functions that take it return false if it is refused. */
struct graft {
    struct znode_edit edit;
    const struct znode_step *step;
    struct buf stages; /* the new list */
    struct buf error;
    bool has_more;
};

static bool refuse(struct graft *g, const char *code, struct bytes path, const char *why)
{
    buf_printf(&g->error,
               "%s %.*s %s",
               code,
               (int)MIN(path.size, PATH_SHOWN_BYTES),
               (const char *)path.data,
               why);
    return false;
}

static bool refuse_with(struct graft *g, const char *error)
{
    buf_append_text(&g->error, error);
    return false;
}

static bool get(struct graft *g, struct bytes path, struct znode *out_node)
{
    return znode_require(&g->edit.rows, znode_find(&g->edit.rows, path, out_node));
}

/* Replaces the stage at `top`, or removes it for NULL. Neither may borrow from the new list. */
static void set_stage(struct graft *g, struct bytes top, const struct znode_stage *stage)
{
    struct buf list = buf_empty(BUF_UNBOUNDED);
    struct decoder d = decoder_of(g->edit.rows.stages);
    for (struct znode_stage other; znode_stage_next(&d, &other);) {
        if (!bytes_equal(other.top, top)) {
            znode_stage_append(&list, &other);
        }
    }
    if (stage != NULL) {
        znode_stage_append(&list, stage);
    }
    buf_deinit(&g->stages);
    g->stages = list;
    g->edit.rows.stages = buf_bytes(&list);
    g->edit.summary.has_stages = list.size > 0;
    g->edit.is_changed = true;
}

/* The row keeps a late first step of the run from beginning it again. */
static void end_run(struct graft *g, enum znode_row how, uint64_t run)
{
    if (run != 0 && !znode_has_row(&g->edit.rows, how, znode_session_name(&run))) {
        znode_put_row(&g->edit.rows, how, znode_session_name(&run), bytes_of_text(""));
    }
}

static bool check_ancestors(struct graft *g, struct bytes path)
{
    struct znode nearest;
    do {
        path = znode_path_parent(path);
    } while (!znode_find(&g->edit.rows, path, &nearest) && !znode_path_is_root(path));
    return znode_may_have_child(&nearest) ||
           refuse(g, "ERR", path, "is ephemeral or full in the cluster, so it can get no child");
}

/* ---- beginning ------------------------------------------------------------------------------- */

static bool check_other_imports(struct graft *g, struct bytes top)
{
    static const char is_busy[] = "has an unfinished import; finish that first, or give it up with "
                                  "`dougong restore --abort`";
    struct decoder d = decoder_of(g->edit.rows.stages);
    unsigned count = 0;
    for (struct znode_stage other; znode_stage_next(&d, &other);) {
        if (znode_path_is_within(top, other.top) || znode_path_is_within(other.top, top) ||
            ++count == ZNODE_STAGES_MAX) {
            return refuse(g, "ERR", other.top, is_busy);
        }
    }
    return g->edit.summary.import == 0 ||
           refuse(g, "ERR", bytes_of_text("the whole tree"), is_busy);
}

/* Such is a chroot that was made in advance. One that has had children has given out numbers. */
static bool is_unused(const struct znode *top)
{
    return top->creates == 0 && top->stat.children == 0 && top->stat.data_length == 0 &&
           top->stat.ephemeral_owner == 0;
}

/* Takes a subtree away from the clients, and leaves its rows to be dropped. */
static bool cut_off(struct graft *g, const struct znode *top)
{
    struct znode parent;
    if (znode_subtree_has_ephemeral(&g->edit.rows, top->path)) {
        return refuse(g,
                      "ERR",
                      top->path,
                      "has ephemerals in the cluster, so an application is using it there");
    }
    if (g->step->kind != ZNODE_STEP_REPLACE) {
        return refuse(g, "NOTEMPTY", top->path, "exists in the cluster already, and has been used");
    }
    reached("zookeeper: an import flushes a subtree");
    znode_subtree_note(&g->edit, top->path, ZK_EVENT_DELETED);
    znode_count_above(&g->edit, top->path, -top->descendants);
    if (get(g, znode_path_parent(top->path), &parent)) {
        znode_link(&g->edit, &parent, top, -1);
    }
    return true;
}

static bool add_stage(struct graft *g, struct znode_stage *stage)
{
    struct znode top;
    if (!check_other_imports(g, stage->top) || !check_ancestors(g, stage->top)) {
        return false;
    }
    bool is_there = znode_find(&g->edit.rows, stage->top, &top);
    stage->is_linked = is_there && is_unused(&top);
    if (is_there && !stage->is_linked && !cut_off(g, &top)) {
        return false;
    }
    set_stage(g, stage->top, stage);
    top.ttl_ms = 0; /* No sweep may take the top away. */
    znode_update(&g->edit, &top, stage->is_linked ? top.data : (struct bytes){0});
    return true;
}

static bool begin(struct graft *g)
{
    const struct znode_step *step = g->step;
    struct znode_rows *r = &g->edit.rows;
    struct znode_stage stage = {.top = step->top, .run = step->run, .is_clearing = true};
    struct znode_stage old;
    if (znode_has_row(r, ZNODE_ROW_GIVEN_UP, znode_session_name(&step->run))) {
        return refuse_with(g, ZNODE_IMPORT_IS_OVER);
    }
    if (znode_stage_of_run(r->stages, step->run, &old)) {
        stage = old;
    } else if (znode_stage_at(r->stages, step->top, &old) && old.top.size == step->top.size) {
        reached("zookeeper: an import takes a stage over");
        end_run(g, ZNODE_ROW_GIVEN_UP, old.run);
        stage.is_linked = old.is_linked;
    } else if (!add_stage(g, &stage)) {
        return false;
    }
    if (stage.is_clearing) {
        g->has_more = stage.is_clearing = znode_subtree_drop(&g->edit, stage.top);
        set_stage(g, stage.top, &stage);
    }
    return bytes_equal(stage.top, step->top) || refuse_with(g, ZNODE_STEP_IS_MALFORMED);
}

/* ---- ending ---------------------------------------------------------------------------------- */

/* Stores the top, and those of its ancestors that are missing. */
static bool load_path(struct graft *g, struct bytes top)
{
    struct decoder d = znode_step_parts(g->step);
    struct znode node;
    bool is_top = false;
    for (struct znode_request part; znode_request_next(&d, &part);) {
        if (!znode_path_is_valid(part.path) || !znode_path_is_within(top, part.path)) {
            return false;
        }
        is_top = part.path.size == top.size;
        if ((is_top || !znode_find(&g->edit.rows, part.path, &node)) &&
            znode_load(&g->edit, &part) != ZK_OK) {
            return false;
        }
    }
    return is_top;
}

static bool graft(struct graft *g)
{
    struct znode_edit *e = &g->edit;
    struct znode_stage stage;
    struct znode parent;
    struct znode top;
    if (!znode_stage_of_run(e->rows.stages, g->step->run, &stage) || stage.is_clearing) {
        return refuse_with(g, ZNODE_IMPORT_IS_OVER);
    }
    if (!check_ancestors(g, stage.top)) {
        return false;
    }
    if (!znode_surpass(e, (int64_t)g->step->zxid) || !load_path(g, stage.top) ||
        !znode_find(&e->rows, znode_path_parent(stage.top), &parent) || !get(g, stage.top, &top)) {
        return refuse_with(g, ZNODE_IMPORT_CANNOT_STORE);
    }
    if ((uint64_t)top.descendants + 1 != g->step->nodes) {
        return refuse_with(g, ZNODE_IMPORT_MISCOUNTS);
    }
    reached("zookeeper: a subtree is grafted");
    set_stage(g, stage.top, NULL);
    end_run(g, ZNODE_ROW_IMPORTED, stage.run);
    if (stage.is_linked) {
        znode_note(e, ZK_EVENT_DATA, &top);
    } else {
        znode_link(e, &parent, &top, 1);
    }
    znode_count_above(e, stage.top, top.descendants);
    znode_subtree_note(e, stage.top, ZK_EVENT_CREATED);
    return true;
}

/* Works on the first stage only, which bounds the step. */
static bool give_up(struct graft *g)
{
    struct znode_edit *e = &g->edit;
    struct decoder d = decoder_of(e->rows.stages);
    struct znode_stage stage;
    if (!znode_stage_next(&d, &stage)) {
        return refuse_with(g, ZNODE_IMPORT_IS_OVER);
    }
    reached("zookeeper: a stage is given up");
    end_run(g, ZNODE_ROW_GIVEN_UP, stage.run);
    stage.run = 0;
    stage.is_clearing = znode_subtree_drop(e, stage.top);
    set_stage(g, stage.top, stage.is_clearing ? &stage : NULL);
    if (!stage.is_clearing && !stage.is_linked) {
        znode_delete_row(&e->rows, ZNODE_ROW_NODE, stage.top);
    }
    g->has_more = e->summary.has_stages;
    return true;
}

static bool run(struct graft *g)
{
    if (g->step->kind == ZNODE_STEP_ABORT) {
        return give_up(g);
    }
    return g->step->kind == ZNODE_STEP_GRAFT ? graft(g) : begin(g);
}

bool znode_graft_step(struct znode_call *call, const struct znode_step *step, struct buf *out_reply)
{
    struct graft g = {.step = step,
                      .stages = buf_empty(BUF_UNBOUNDED),
                      .error = buf_empty(BUF_UNBOUNDED)};
    ensure(call->is_import);
    znode_edit_begin(&g.edit, call);
    bool is_good = !g.edit.rows.has_stopped && run(&g);
    g.edit.is_changed = g.edit.is_changed && is_good;
    bool is_done = znode_edit_end(&g.edit);
    if (is_done && !is_good) {
        buf_append(&g.error, "", 1);
        resp_write_error(out_reply, (const char *)g.error.data);
    } else if (is_done) {
        resp_write_simple(out_reply, g.has_more ? ZNODE_STEP_HAS_MORE : "OK");
    }
    buf_deinit(&g.stages);
    buf_deinit(&g.error);
    return is_done;
}
