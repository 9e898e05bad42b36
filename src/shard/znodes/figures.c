#include "shard/znodes/figures.h"

#include "model/lock/zk_sessions.h"
#include "shard/znodes/parts.h"

void tree_figures_update(struct tree_figures *f, struct shard *s)
{
    struct buf row = buf_empty(BUF_UNBOUNDED);
    enum status status = shard_peek(s, DATABASE_ZNODES, bytes_of_text(ZNODE_SUMMARY_KEY), &row);
    if (status != STATUS_NOT_CACHED) {
        f->summary = (struct znode_summary){0};
        f->has_summary = status != STATUS_OK || znode_summary_decode(buf_bytes(&row), &f->summary);
    }
    buf_deinit(&row);
    if (shard_newest_locks(s) != s->state.locks && s->sweeper->newest.zxid > f->summary.zxid) {
        f->summary = s->sweeper->newest; /* The runahead is further than the rows. */
    }
    f->has_counts = true;
    f->sessions = lock_table_counts(shard_newest_locks(s)).zk_sessions;
    f->lock_delay_ms = loading_lock_delay_ms(&s->state.load, env_time_ms(s->env));
    f->order_bytes = s->sweeper->order_bytes;
    f->is_loading = loading_shuts_tree(&s->state.load);
}

void tree_figures_append(struct buf *out, const struct tree_figures *f)
{
    const uint8_t flags[] = {f->has_summary, f->is_loading};
    buf_append(out, flags, sizeof flags);
    buf_append_u64(out, f->summary.zxid);
    buf_append_u64(out, f->summary.nodes);
    buf_append_u64(out, f->summary.ephemerals);
    buf_append_u64(out, f->summary.bytes);
    buf_append_u64(out, f->summary.import);
    buf_append_u64(out, f->sessions);
    buf_append_u64(out, f->lock_delay_ms);
    extremes_append(out, &f->order_bytes);
}

void tree_figures_decode(struct decoder *d, struct tree_figures *out)
{
    *out = (struct tree_figures){.has_summary = decode_bool(d), .has_counts = true};
    out->is_loading = decode_bool(d);
    out->summary.zxid = decode_u64(d);
    out->summary.nodes = decode_u64(d);
    out->summary.ephemerals = decode_u64(d);
    out->summary.bytes = decode_u64(d);
    out->summary.import = decode_u64(d);
    out->sessions = decode_u64(d);
    out->lock_delay_ms = decode_u64(d);
    extremes_decode(d, &out->order_bytes);
}

void shard_znodes_count_order(struct shard *s, size_t bytes, const struct znode_summary *after)
{
    extremes_add(&s->sweeper->order_bytes, bytes);
    s->sweeper->newest = *after;
}

static void put_session(void *out, uint64_t id, uint32_t ttl_ms)
{
    jute_put_i64(out, (int64_t)id);
    jute_put_i32(out, (int32_t)ttl_ms);
}

bool shard_znodes_list_sessions(const struct lock_table *locks,
                                struct bytes request,
                                struct buf *out)
{
    struct decoder d = decoder_of(request);
    if (request.size != sizeof(int32_t) || jute_i32(&d) != ZK_SESSIONS) {
        return false;
    }
    zk_lease_each(locks, put_session, out);
    return true;
}
