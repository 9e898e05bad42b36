/* This file asks all groups, and merges their answers. It never takes some of them for all. */
#include "gateway/search/internal.h"

#define PAUSE_MS_MAX 100u

/* Returns false once the hit is too late in the order, as all further ones of its group are. */
static bool keep_hit(struct gathering *g,
                     const struct search_hit *hit,
                     struct bytes encoded,
                     struct buf *name)
{
    struct omap_item last;
    buf_clear(name, SIZE_MAX);
    buf_append_bytes(name, hit->rank);
    buf_append_bytes(name, hit->key);
    if (g->hits.count == g->hits_max) {
        if (!omap_last(&g->hits, &last) || bytes_compare(buf_bytes(name), last.key) > 0) {
            return false;
        }
        omap_remove(&g->hits, last.key);
    }
    omap_put(&g->hits, buf_bytes(name), blob_copy(encoded));
    return true;
}

static bool take_hits(struct routine *routine, struct gathering *g, struct bytes hits)
{
    struct buf name = buf_empty(BUF_UNBOUNDED);
    struct search_hit hit;
    bool is_good = true;
    for (bool goes_on = true; is_good && goes_on && hits.size > 0;) {
        struct bytes before = hits;
        is_good = search_hit_take(&hits, &hit) ||
                  routine_fail(routine, "ERR the answer of a group makes no sense");
        goes_on =
            is_good && keep_hit(g, &hit, bytes_of(before.data, before.size - hits.size), &name);
        is_good = is_good && view_spend(&routine->view, WORK_SEEK + before.size - hits.size);
    }
    buf_deinit(&name);
    size_t bytes_max = is_good ? search_answer_bytes_max(routine->all->env) : SIZE_MAX;
    if (g->hits.bytes > bytes_max) {
        resp_write_errorf(&routine->out, SEARCH_TOO_LARGE, bytes_max);
        return false;
    }
    return is_good;
}

static bool take_answer(struct routine *routine, struct group_answer answer, void *context)
{
    struct gathering *g = context;
    struct search_answer a;
    if (!search_answer_read(answer.value.text, &a)) {
        return routine_fail(routine, "ERR the answer of a group makes no sense");
    }
    uint32_t slots = (uint32_t)(a.range.end - a.range.first);
    g->slots += slots;
    g->built_slots += a.state <= SEARCH_BUSY ? slots : a.built_slots;
    g->is_busy |= a.state == SEARCH_BUSY;
    g->is_building |= a.state == SEARCH_BUILDING;
    g->is_unknown |= a.state == SEARCH_UNKNOWN;
    g->total += a.total;
    g->failed += a.failed;
    return take_hits(routine, g, a.hits);
}

static bool ask_once(struct routine *routine, struct gathering *g)
{
    struct buf order = buf_empty(BUF_UNBOUNDED);
    /* A group gives up before the gateway does, so that the client learns the reason. */
    uint32_t work_ms = (uint32_t)(router_request_timeout_ms(routine->all->router) / 5 * 4);
    struct search_pending pending = search_pending_of(buf_bytes(&routine->brief));
    struct search_order fields = {
        .id = g->schema->id,
        .bytes_max = search_answer_bytes_max(routine->all->env),
        .work_ms = work_ms,
        .contents_max = g->contents_max,
        .contents_from = g->contents_from,
        .locks = buf_bytes(&routine->locks),
        .skipped = pending.keys,
        .args = g->args,
    };
    search_order_append(&order, &fields);
    struct call_request request = {1, COMMAND_ID_SEARCH, .args = {buf_bytes(&order)}};
    omap_deinit(&g->hits);
    *g = (struct gathering){g->schema,
                            g->args,
                            g->hits_max,
                            g->contents_max,
                            g->contents_from,
                            .total = pending.total};
    bool is_good = take_hits(routine, g, pending.hits) &&
                   routine_ask_each_group(routine, &request, take_answer, g);
    buf_deinit(&order);
    return is_good;
}

/* The index may have been dropped, or its node may have missed the news of it. */
static bool still_exists(struct routine *routine, const struct schema *schema)
{
    struct schema *now = search_find(routine, 0);
    bool is_same = now != NULL && (now->id == schema->id || routine_fail(routine, SEARCH_REPLACED));
    schema_unref(now);
    search_tell_nodes(routine);
    return is_same;
}

/* A group that splits just after its answer has its child asked too. Their slots then overlap. */
bool search_gather(struct routine *routine, struct gathering *g)
{
    for (uint64_t pause_ms = 1; ask_once(routine, g); pause_ms = MIN(2 * pause_ms, PAUSE_MS_MAX)) {
        bool waits_for_build = g->is_building && (g->args.size > 0 || pause_ms < PAUSE_MS_MAX / 4);
        if (g->slots == SLOT_COUNT && !g->is_busy && !g->is_unknown && !waits_for_build) {
            return true;
        }
        reached("search: the groups are asked again");
        /* A transaction keeps all writers waiting, so it rather begins again. */
        bool goes_on = routine->locks.size > 0 && pause_ms >= PAUSE_MS_MAX / 4
                           ? routine_fail(routine, "TRYAGAIN the index is not ready")
                           : routine_has_time(routine);
        if (!goes_on) {
            if (g->is_building) {
                buf_clear(&routine->out, 0);
                resp_write_errorf(
                    &routine->out,
                    "TRYAGAIN the index is being built, and has %u %% of the keys",
                    (unsigned)(MIN(g->built_slots, SLOT_COUNT - 1) * 100 / SLOT_COUNT));
            }
            return false;
        }
        if (!routine_sleep(routine, pause_ms) ||
            (g->is_unknown && !still_exists(routine, g->schema))) {
            return false;
        }
    }
    return false;
}
