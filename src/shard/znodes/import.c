/* This file applies `DOUGONG ZNODES key step`. Its key routes it, and makes it wait for a cut. */
#include "model/znode/import.h"

#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "model/znode/acl.h"
#include "shard/znodes/parts.h"

_Static_assert(ZNODE_EVENT_GAP == ZNODE_CHANGE_GAP, "an event's number is its type in the feed");

/* A step is a barrier, so it runs only once, unlike an order (AHEAD-1). */
static void on_changed(void *shard, const struct znode_event *e)
{
    struct znode_change change = {(enum znode_change_type)e->event,
                                  e->zxid,
                                  e->path,
                                  .acl = e->acl};
    shard_changes_znode(shard, &change);
}

/* The simulator's checker gets a step as an order without a verb. */
static void show_step(struct shard *s, const struct command_call *call, struct zk_answer answer)
{
    if (s->options.zk_applied != NULL) {
        struct zk_order order = {.body = call->args[3]};
        s->options.zk_applied(s->env, s->progress.index, call->now_ms, &order, &answer);
    }
}

enum status shard_znodes_import(struct shard *s, const struct command_call *call)
{
    struct znode_step step;
    if (!bytes_equal_text(call->args[2], ZNODE_SUMMARY_KEY) || s->options.group != ZK_GROUP ||
        !znode_step_decode(call->args[3], &step) || step.level > s->state.level) {
        resp_write_error(call->reply, ZNODE_STEP_IS_MALFORMED);
        return STATUS_OK;
    }
    struct buf auth_ids = buf_empty(KIB);
    (void)znode_auth_id_add(&auth_ids, "super", bytes_of_text(""));
    struct znode_call c = {
        .view = call->view,
        .database = DATABASE_ZNODES,
        .auth_ids = buf_bytes(&auth_ids),
        .now_ms = call->now_ms,
        .seed = call->seed,
        .level = s->state.level,
        .zxid_min = s->state.operations + 1,
        .changed = on_changed,
        .ctx = s,
    };
    bool has_sessions = shard_lock_counts(s).zk_sessions > 0;
    size_t at = call->reply->size;
    view_select(c.view, DATABASE_ZNODES);
    bool is_done = znode_import(&c, &step, has_sessions, call->reply);
    buf_deinit(&auth_ids);
    if (!is_done) {
        return shard_apply_stopped(s);
    }
    if (c.has_new_zxid && c.changed != NULL) {
        shard_changes_znode(s, &(struct znode_change){ZNODE_CHANGE_END, .zxid = c.summary.zxid});
    }
    s->sweeper->summary = c.summary;
    struct bytes reply = bytes_from(buf_bytes(call->reply), at);
    show_step(s, call, (struct zk_answer){.zxid = c.summary.zxid, .body = reply});
    return STATUS_OK;
}
