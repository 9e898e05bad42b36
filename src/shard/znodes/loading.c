/* A restore replaces the tree, and any other load leaves it in service (LOAD-10). */
#include "model/lock/zk_sessions.h"
#include "shard/znodes/parts.h"

static bool has_tree(const struct shard *s)
{
    return s->state.databases[DATABASE_ZNODES].keys > 0;
}

bool shard_znodes_name_summary(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx)
{
    (void)argument;
    return s->options.group != ZK_GROUP ||
           fn(ctx, DATABASE_ZNODES, bytes_of_text(ZNODE_SUMMARY_KEY), false);
}

bool shard_znodes_obstruct(const struct shard *s,
                           struct view *view,
                           const struct loading_order *order,
                           bool *out_obstructs)
{
    struct znode_call call = {.view = view, .database = DATABASE_ZNODES};
    if (has_tree(s) && !loading_is_closed(&s->state.load)) {
        view_select(view, DATABASE_ZNODES);
        if (!znode_read_summary(&call)) {
            return false;
        }
        view_select(view, 0);
    }
    *out_obstructs = call.summary.import != 0 || call.summary.has_stages ||
                     (loading_is_restore(order) && call.summary.nodes > ZNODE_BUILT_IN);
    return true;
}

void shard_znodes_end_sessions(struct shard *s)
{
    struct znode_change ended = {.type = ZNODE_CHANGE_SESSION};
    while (zk_lease_first(s->state.locks, &ended.session)) {
        zk_lease_remove(s->state.locks, ended.session);
        shard_changes_znode(s, &ended);
    }
    sweeper_forget(s);
}

/* Without znodes no session holds a lock, so none has to be waited for. */
void shard_znodes_clear(struct shard *s)
{
    struct view *view = &s->apply.view.base;
    if (has_tree(s)) {
        view_select(view, DATABASE_ZNODES);
        view_flush(view);
    }
    s->sweeper->summary = (struct znode_summary){0};
    shard_znodes_end_sessions(s);
}
