/* Group snapshots move whole ranges: read from a frozen state, written directly to the engine. */
#include "base/assert.h"
#include "base/mem.h"
#include "base/yield.h"
#include "storage/store/frozen.h"
#include "storage/store/store_internal.h"

/* ---- snapshots ------------------------------------------------------------------------------- */

struct store_snapshot *store_snapshot_open(struct store *s)
{
    struct store_snapshot *snapshot = mem_alloc_zero(sizeof *snapshot);
    snapshot->buffered.seed = s->seed;
    list_append(&s->snapshots, &snapshot->link);
    snapshot->frozen = s->engine->ops->snapshot_open(s->engine);
    return snapshot;
}

static void snapshot_destroy(struct store *s, struct store_snapshot *snapshot)
{
    s->engine->ops->snapshot_close(s->engine, snapshot->frozen);
    list_remove(&snapshot->link);
    omap_deinit(&snapshot->buffered);
    mem_free(snapshot);
}

static void close_unread(struct store *s, struct store_snapshot *snapshot)
{
    if (snapshot->is_closed && snapshot->readers == 0) {
        snapshot_destroy(s, snapshot);
    }
}

void store_snapshots_drop(struct store *s)
{
    while (!list_is_empty(&s->snapshots)) {
        snapshot_destroy(s, container_of(s->snapshots.next, struct store_snapshot, link));
    }
}

void store_snapshot_close(struct store *s, struct store_snapshot *snapshot)
{
    if (snapshot == NULL) {
        return;
    }
    ensure(!snapshot->is_closed);
    snapshot->is_closed = true;
    close_unread(s, snapshot);
}

/* The snapshot may be NULL. */
static void start_reader(struct store *s, struct store_snapshot *snapshot, struct env_work *work)
{
    s->jobs++;
    if (snapshot != NULL) {
        ensure(!snapshot->is_closed);
        snapshot->readers++;
    }
    env_work_submit(s->env, work);
}

/* Returns false if the node has halted. */
static bool end_reader(struct store *s, struct store_snapshot *snapshot, bool has_failed)
{
    s->jobs--;
    if (snapshot != NULL) {
        ensure(snapshot->readers > 0);
        snapshot->readers--;
        close_unread(s, snapshot);
    }
    if (has_failed) {
        store_fail(s, "read");
    }
    return !has_failed;
}

/* ---- passes ---------------------------------------------------------------------------------- */

static void pass_run(struct env_work *w)
{
    struct store_visit *p = container_of(w, struct store_visit, work);
    if (p->store->has_cache) {
        yield_begin(YIELD_COPY);
        p->status = p->run(p);
    }
}

static void pass_done(struct env_work *w)
{
    struct store_visit *p = container_of(w, struct store_visit, work);
    if (!p->store->has_cache) {
        p->status = p->run(p); /* The mem engine has no locks, so only the loop may read it. */
    }
    if (end_reader(p->store, p->snapshot, p->status == STATUS_IO)) {
        p->done(p);
    }
}

void store_visit_start(struct store *s, struct store_visit *p)
{
    p->store = s;
    p->work = (struct env_work){.run = pass_run, .done = pass_done, .crew = ENV_CREW_READ};
    start_reader(s, p->snapshot, &p->work);
}

/* ---- range reads ----------------------------------------------------------------------------- */

void store_range_init(struct store_range *r)
{
    *r = (struct store_range){0};
    buf_init(&r->from, BUF_UNBOUNDED);
    buf_init(&r->to, BUF_UNBOUNDED);
}

enum status store_scan_on(struct store_engine *engine,
                          struct store_scan scan,
                          struct buf *inout_from,
                          struct omap *out_rows,
                          bool *out_is_end)
{
    struct omap_item last;
    scan.from = buf_bytes(inout_from);
    enum status status = engine->ops->read_range(engine, &scan, out_rows, out_is_end);
    if (status == STATUS_OK && omap_last(out_rows, &last)) {
        buf_clear(inout_from, SIZE_MAX);
        buf_append_bytes(inout_from, last.key);
        buf_append(inout_from, "", 1);
    }
    return status;
}

static void range_run(struct env_work *w)
{
    struct store_range *r = container_of(w, struct store_range, work);
    struct store_scan scan = {
        .snapshot = r->snapshot != NULL ? r->snapshot->frozen : NULL,
        .to = buf_bytes(&r->to),
        .bytes_max = r->bytes_max,
        .is_read_once = true,
    };
    yield_begin(r->snapshot != NULL ? YIELD_COPY : YIELD_NEVER);
    r->status = store_scan_on(r->store->engine, scan, &r->from, &r->rows, &r->is_end);
    yield_point();
}

static void range_done(struct env_work *w)
{
    struct store_range *r = container_of(w, struct store_range, work);
    r->is_running = false;
    if (end_reader(r->store, r->snapshot, r->status != STATUS_OK && !r->may_fail)) {
        r->done(r);
    }
}

static void range_begin(struct store *s, struct store_range *r)
{
    ensure(!r->is_running);
    ensure(r->bytes_max > 0);
    r->store = s;
    r->is_end = false;
    omap_deinit(&r->rows);
}

void store_range_start(struct store *s, struct store_range *r)
{
    ensure(r->done != NULL);
    range_begin(s, r);
    r->work = (struct env_work){.run = range_run, .done = range_done, .crew = ENV_CREW_READ};
    r->is_running = true;
    start_reader(s, r->snapshot, &r->work);
}

enum status store_range_now(struct store *s, struct store_range *r)
{
    ensure(s->is_starting);
    range_begin(s, r);
    range_run(&r->work);
    return r->status;
}

void store_range_deinit(struct store_range *r)
{
    buf_deinit(&r->from);
    buf_deinit(&r->to);
    omap_deinit(&r->rows);
}

/* ---- direct writes --------------------------------------------------------------------------- */

void store_write_init(struct store_write *w)
{
    *w = (struct store_write){0};
    list_init(&w->link);
}

static void write_run(struct env_work *work)
{
    struct store_write *w = container_of(work, struct store_write, work);
    struct store_batch batch = {.rows = &w->rows};
    yield_begin(YIELD_COPY);
    w->status = w->store->engine->ops->write(w->store->engine, &batch);
}

static void write_done(struct env_work *work)
{
    struct store_write *w = container_of(work, struct store_write, work);
    struct store *s = w->store;
    s->jobs--;
    if (w->status == STATUS_NO_SPACE) {
        s->stats.refusals++;
        list_append(&s->writes_waiting, &w->link);
        store_wait_for_space(s);
        return;
    }
    w->is_running = false;
    if (w->status != STATUS_OK) {
        store_fail(s, "written");
        return;
    }
    const struct omap_node *at = NULL;
    struct omap_item item;
    while (s->has_cache && omap_next(&w->rows, &at, &item)) {
        row_cache_remove(&s->cache, item.key); /* The cache may list the row as absent. */
    }
    struct store_batch batch = {.rows = &w->rows};
    if (s->engine->ops->written != NULL) {
        s->engine->ops->written(s->engine, &batch);
    }
    omap_deinit(&w->rows);
    w->done(w);
}

void store_write_start(struct store *s, struct store_write *w)
{
    ensure(!w->is_running);
    ensure(w->done != NULL);
    w->store = s;
    w->work = (struct env_work){.run = write_run, .done = write_done};
    w->is_running = true;
    if (s->is_sync_unfinished) {
        list_append(&s->writes_waiting, &w->link);
        return;
    }
    s->jobs++;
    env_work_submit(s->env, &w->work);
}

void store_writes_retry(struct store *s)
{
    struct list *link = NULL;
    while (!s->is_sync_unfinished && (link = list_take_first(&s->writes_waiting)) != NULL) {
        struct store_write *w = container_of(link, struct store_write, link);
        s->jobs++;
        env_work_submit(s->env, &w->work);
    }
}

void store_write_deinit(struct store_write *w)
{
    list_remove(&w->link);
    omap_deinit(&w->rows);
}
