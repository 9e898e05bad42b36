/* This file applies `DOUGONG ZNODES key step`. Its key routes it, and makes it wait for a cut. */
#include "znode/import.h"

#include "base/level.h"
#include "protocol/resp_writer.h"
#include "shard/znodes/parts.h"
#include "znode/acl.h"

enum status shard_znodes_import(struct shard *s, const struct command_call *call)
{
    struct znode_step step;
    if (!bytes_equal_text(call->args[2], ZNODE_SUMMARY_KEY) || s->options.group != ZK_GROUP ||
        !znode_step_decode(call->args[3], &step) ||
        (step.kind == ZNODE_STEP_FLUSH && s->state.level < LEVEL_HOSTS)) {
        resp_write_error(call->reply, "ERR the step of the import is malformed");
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
    };
    view_select(c.view, DATABASE_ZNODES);
    bool is_done = znode_import(&c, &step, shard_lock_counts(s).zk_sessions > 0, call->reply);
    buf_deinit(&auth_ids);
    if (!is_done) {
        return shard_apply_stopped(s);
    }
    /* The feed needs no record: there is no session, and the next one takes a new zxid. */
    s->sweeper->summary = c.summary;
    return STATUS_OK;
}
