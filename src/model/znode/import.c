#include "model/znode/import.h"

#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "model/znode/acl.h"
#include "model/znode/edit.h"
#include "model/znode/graft.h"
#include "model/znode/path.h"
#include "model/znode/request.h"

/* Builds below LEVEL_LARGE_ZNODES take no longer step. */
#define OLD_STEP_BYTES_MAX (2u * MIB)

void znode_step_append(struct buf *out, const struct znode_step *step)
{
    jute_put_i32(out, (int32_t)step->kind);
    jute_put_i64(out, (int64_t)step->run);
    jute_put_i64(out, (int64_t)step->nodes);
    jute_put_i64(out, (int64_t)step->zxid);
    buf_append_bytes(out, step->multi);
    buf_append_bytes(out, step->top);
}

bool znode_step_is(struct bytes bytes, enum znode_step_kind kind)
{
    struct decoder d = decoder_of(bytes);
    return jute_i32(&d) == (int32_t)kind;
}

struct decoder znode_step_parts(const struct znode_step *step)
{
    struct decoder d = decoder_of(step->multi);
    decoder_require(&d, jute_i32(&d) == ZK_MULTI);
    return d;
}

bool znode_step_decode(struct bytes bytes, struct znode_step *out_step)
{
    struct decoder d = decoder_of(bytes);
    int32_t kind = jute_i32(&d);
    out_step->run = (uint64_t)jute_i64(&d);
    out_step->nodes = (uint64_t)jute_i64(&d);
    out_step->zxid = (uint64_t)jute_i64(&d);
    out_step->multi = out_step->top = (struct bytes){0};
    if (d.has_failed || bytes.size > ZNODE_STEP_BYTES_MAX || kind < ZNODE_STEP_BEGIN ||
        kind >= ZNODE_STEP_END || out_step->run == 0 || out_step->zxid > ZNODE_LOADED_ZXID_MAX) {
        return false;
    }
    out_step->kind = (enum znode_step_kind)kind;
    out_step->level = kind == ZNODE_STEP_FLUSH ? LEVEL_HOSTS : 0;
    if (kind >= ZNODE_STEP_STAGE) {
        out_step->level = LEVEL_SUBTREES;
    }
    bool is_large = bytes.size > OLD_STEP_BYTES_MAX;
    if (kind == ZNODE_STEP_STAGE || kind == ZNODE_STEP_REPLACE) {
        out_step->top = d.rest;
        return znode_stage_is_allowed(out_step->top);
    }
    if (kind == ZNODE_STEP_LOAD || kind == ZNODE_STEP_COMPARE || kind == ZNODE_STEP_GRAFT) {
        out_step->multi = d.rest;
        d = znode_step_parts(out_step);
        for (struct znode_request part; znode_request_next(&d, &part);) {
            decoder_require(&d, part.opcode == ZK_LOAD);
            is_large = is_large || part.data.size > LIMIT_ZNODE_REQUEST_BYTES;
        }
    }
    if (is_large) {
        out_step->level = MAX(out_step->level, LEVEL_LARGE_ZNODES);
    }
    return decoder_is_done(&d);
}

/* ---- the steps ------------------------------------------------------------------------------- */

static bool answer(struct buf *reply, const char *error)
{
    if (error != NULL) {
        resp_write_error(reply, error);
    } else {
        resp_write_simple(reply, "OK");
    }
    return true;
}

/* The flush is a write, so nothing that follows it may pause. The next edit plants the root. */
static void clear(struct znode_call *call, uint64_t run)
{
    struct buf value = buf_empty(KIB);
    call->summary = (struct znode_summary){.import = run, .offset = call->summary.offset};
    znode_summary_encode(&call->summary, &value);
    struct object row = {.type = OBJECT_TYPE_STRING, .value = buf_bytes(&value)};
    view_flush(call->view);
    view_know_absent(call->view, bytes_of_text(ZNODE_SUMMARY_KEY));
    enum status status = view_put(call->view, bytes_of_text(ZNODE_SUMMARY_KEY), &row);
    ensure(status == STATUS_OK);
    buf_deinit(&value);
}

static bool begin(struct znode_call *call,
                  const struct znode_step *step,
                  bool has_sessions,
                  struct buf *reply)
{
    uint64_t run = step->run;
    if (call->summary.import == run) {
        return answer(reply, NULL);
    }
    if (step->kind == ZNODE_STEP_BEGIN && call->summary.import == 0 &&
        (call->summary.nodes > ZNODE_BUILT_IN || call->summary.has_stages)) {
        return answer(reply, "NOTEMPTY the cluster has znodes already");
    }
    if (has_sessions) {
        return answer(reply, "NOTEMPTY clients of ZooKeeper have sessions with the cluster");
    }
    clear(call, run);
    return answer(reply, NULL);
}

static bool give_up(struct znode_call *call, struct buf *reply)
{
    if (call->summary.import == 0) {
        resp_write_integer(reply, 0);
        return true;
    }
    clear(call, 0);
    return answer(reply, NULL);
}

static bool load(struct znode_call *call, struct bytes multi, struct buf *reply)
{
    struct buf results = buf_empty(BUF_UNBOUNDED);
    bool is_done = znode_write(call, multi, &results);
    buf_deinit(&results);
    return is_done && answer(reply, call->has_new_zxid ? NULL : ZNODE_IMPORT_CANNOT_STORE);
}

/* A child that is left out counts as deleted, which keeps the sum of cversion and children. */
static bool is_same_stat(const struct zk_stat *a, const struct zk_stat *b)
{
    return a->czxid == b->czxid && a->mzxid == b->mzxid && a->pzxid == b->pzxid &&
           a->ctime == b->ctime && a->mtime == b->mtime && a->version == b->version &&
           a->aversion == b->aversion && a->data_length == b->data_length &&
           (uint32_t)a->cversion + (uint32_t)a->children ==
               (uint32_t)b->cversion + (uint32_t)b->children;
}

static bool is_stored(struct znode_rows *r, const struct znode_request *wanted)
{
    struct znode node;
    if (!znode_find(r, wanted->path, &node) || !is_same_stat(&node.stat, &wanted->stat)) {
        return false;
    }
    struct buf acl = buf_empty(BUF_UNBOUNDED);
    znode_acl_show(node.acl, r->call->auth_ids, &acl);
    bool is_same =
        bytes_equal(buf_bytes(&acl), wanted->acl) && znode_has_data(r, &node, wanted->data);
    buf_deinit(&acl);
    return is_same;
}

static bool compare(struct znode_rows *r, const struct znode_step *step, struct buf *reply)
{
    struct decoder d = znode_step_parts(step);
    struct znode_request part;
    bool is_same = true;
    while (is_same && znode_request_next(&d, &part)) {
        is_same = is_stored(r, &part);
    }
    if (r->has_stopped) {
        return false;
    }
    if (!is_same) {
        resp_write_bulk(reply, part.path);
        return true;
    }
    return answer(reply, NULL);
}

static bool open_tree(struct znode_call *call, const struct znode_step *step, struct buf *reply)
{
    ensure(call->summary.import == step->run);
    if (call->summary.nodes != step->nodes) {
        return answer(reply, ZNODE_IMPORT_MISCOUNTS);
    }
    struct znode_edit e;
    znode_edit_begin(&e, call);
    e.summary.zxid = MAX(e.summary.zxid, step->zxid + 1);
    e.summary.offset = e.summary.zxid - call->zxid_min;
    e.summary.import = 0;
    e.is_changed = true;
    znode_put_row(&e.rows, ZNODE_ROW_IMPORTED, znode_session_name(&step->run), bytes_of_text(""));
    return znode_edit_end(&e) && answer(reply, NULL);
}

/* The command names only the summary. This lets it wait once for all its other rows. */
static void expect_rows(struct znode_rows *r, const struct znode_step *step)
{
    struct decoder d = znode_step_parts(step);
    for (struct znode_request part; znode_request_next(&d, &part);) {
        if (part.path.size <= LIMIT_ZNODE_PATH_BYTES && znode_spend(r, WORK_SEEK)) {
            znode_expect_row(r, ZNODE_ROW_NODE, part.path);
        }
    }
}

/* Returns an error unless the run has closed all that the step concerns. */
static const char *check_run(const struct znode_rows *r, const struct znode_step *step)
{
    struct znode_stage stage;
    if (r->call->summary.import == step->run) {
        return NULL;
    }
    if (step->kind == ZNODE_STEP_OPEN || !znode_stage_of_run(r->stages, step->run, &stage) ||
        stage.is_clearing) {
        return ZNODE_IMPORT_IS_OVER;
    }
    struct decoder d = znode_step_parts(step);
    for (struct znode_request part; znode_request_next(&d, &part);) {
        if (!znode_path_is_within(znode_path_parent(part.path), stage.top)) {
            return ZNODE_IMPORT_CANNOT_STORE;
        }
    }
    return NULL;
}

bool znode_import(struct znode_call *call,
                  const struct znode_step *step,
                  bool has_sessions,
                  struct buf *out_reply)
{
    struct znode_rows r;
    call->is_import = true;
    znode_rows_open(&r, call, call->view, true);
    bool has_ended = znode_has_row(&r, ZNODE_ROW_IMPORTED, znode_session_name(&step->run));
    expect_rows(&r, step);
    if (r.has_stopped) {
        return false;
    }
    if (call->summary.import != 0) {
        call->changed = NULL; /* A closed tree has no watches. */
    }
    if (step->kind == ZNODE_STEP_ABORT) {
        return call->summary.has_stages ? znode_graft_step(call, step, out_reply)
                                        : give_up(call, out_reply);
    }
    if (has_ended) {
        bool is_last = step->kind == ZNODE_STEP_OPEN || step->kind == ZNODE_STEP_GRAFT;
        return answer(out_reply, is_last ? NULL : "ERR the import has ended");
    }
    if (step->kind == ZNODE_STEP_BEGIN || step->kind == ZNODE_STEP_FLUSH) {
        return begin(call, step, has_sessions, out_reply);
    }
    if (step->kind >= ZNODE_STEP_STAGE) {
        return znode_graft_step(call, step, out_reply);
    }
    const char *error = check_run(&r, step);
    if (error != NULL) {
        return answer(out_reply, error);
    }
    if (step->kind == ZNODE_STEP_OPEN) {
        return open_tree(call, step, out_reply);
    }
    return step->kind == ZNODE_STEP_LOAD ? load(call, step->multi, out_reply)
                                         : compare(&r, step, out_reply);
}
