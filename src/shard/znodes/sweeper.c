/* The leader proposes a SWEEP while containers, TTL nodes or restored sessions are due (ZK-8). */
#include "model/znode/znode.h"
#include "shard/znodes/parts.h"

#define TICK_MS 100u
/* Each SWEEP ends one restored session, and an entry has at most this many. */
#define ENTRY_SWEEPS_MAX 1024u

static bool is_due(const struct znode_sweeper *w, uint64_t now_ms)
{
    return !w->is_informed || w->orphans > 0 || expiry_has_come(w->summary.due_ms, now_ms);
}

/* A sweep does not pass the lock queue, so it keeps clear of a backup's cut by itself. */
static bool may_propose(struct shard *s)
{
    return replica_is_leader(s->replica) && replica_is_settled(s->replica) &&
           s->sweeper->proposal <= s->proposals.applied && !shard_is_out_of_space(s) &&
           !loading_owns_tree(&s->state.load) &&
           !lock_queue_is_taken(s, DATABASE_ZNODES, bytes_of_text(ZNODE_SUMMARY_KEY));
}

static void propose(struct shard *s)
{
    struct buf order = buf_empty(KIB);
    zk_order_append(&order, &(struct zk_order){.verb = ZK_VERB_SWEEP});
    struct bytes argument = buf_bytes(&order);
    for (uint64_t i = 0; i <= s->sweeper->orphans && i < ENTRY_SWEEPS_MAX; i++) {
        s->sweeper->proposal = shard_gather_own(s, COMMAND_ID_ZKFREE, 0, &argument, 1);
    }
    buf_deinit(&order);
}

static void on_tick(struct shard *s)
{
    uint64_t now_ms = MAX(env_time_ms(s->env), shard_lane(s, &s->apply.view.base).time_ms);
    if (is_due(s->sweeper, now_ms) && may_propose(s)) {
        propose(s);
    }
    sweeper_watch(s);
}

static bool has_own_tree(const struct shard *s)
{
    return s->state.databases[DATABASE_ZNODES].keys > 0 && !loading_owns_tree(&s->state.load);
}

static bool lacks_timer(const struct shard *s)
{
    return has_own_tree(s) && !shard_timer_runs(&s->sweeper->timer) &&
           replica_is_leader(s->replica) && is_due(s->sweeper, UINT64_MAX);
}

void sweeper_watch(struct shard *s)
{
    if (!has_own_tree(s)) {
        s->sweeper->is_informed = false; /* A restore may fill it. */
    } else if (lacks_timer(s)) {
        shard_timer_start(s, &s->sweeper->timer, on_tick, TICK_MS);
    }
}

void sweeper_inform(struct shard *s, const struct znode_summary *summary, uint64_t orphans)
{
    s->sweeper->summary = *summary;
    s->sweeper->orphans = orphans;
    s->sweeper->is_informed = true;
}

struct znode_summary shard_znode_summary(const struct shard *s)
{
    return s->state.databases[DATABASE_ZNODES].keys > 0 ? s->sweeper->summary
                                                        : (struct znode_summary){0};
}

void sweeper_forget(struct shard *s)
{
    s->sweeper->is_informed = false;
    s->sweeper->orphans = 0;
    sweeper_watch(s);
}

void sweeper_check(const struct shard *s)
{
    ensure(s->progress.is_inside || !lacks_timer(s));
}
