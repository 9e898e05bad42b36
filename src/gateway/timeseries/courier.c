/*
 * The courier moves the queued buckets of rules to their destinations
 * (keyspace/timeseries/rules.h). Each step may be repeated, by any node, so nothing here has to
 * survive. The node that leads a source's group goes at once. All others *watch* the source, and go
 * only if it is still queued after a while.
 */
#include "gateway/timeseries/internal.h"
#include "model/keyspace/timeseries/rules.h"
#include "model/query/labels.h"

/* Sources that close their buckets together are moved together. */
#define GATHER_MS 2u
#define WATCH_MS 1000u
#define PASS_SOURCES_MAX 4096u
#define COMMAND_KEYS_MAX 256u
#define PARCEL_CHANGES_MAX 4096u

/* The subject of each request is its source. */
struct moving {
    struct ts_outbox *outbox;
    uint8_t database;
    struct buf peeks;
    struct buf deliveries;
    struct buf receipts;
    struct buf name;
};

static struct gateway_timeseries *service_of(const struct routine *routine)
{
    return routine_state(routine, &timeseries_service);
}

/* ---- one pass -----------------------------------------------------------------------------------
 */

static bool take_parcels(struct routine *routine,
                         const struct key_request *e,
                         struct bytes parcels,
                         void *ctx)
{
    struct moving *m = ctx;
    struct ts_parcel parcel;
    (void)routine;
    for (struct decoder d = decoder_of(parcels); d.rest.size > 0 && !d.has_failed;) {
        struct bytes bytes = decode_sized(&d);
        if (ts_parcel_read(bytes, &parcel)) {
            key_requests_add(&m->deliveries, parcel.destination, bytes, blob_bytes(e->key));
        }
    }
    return true;
}

static bool take_receipt(struct routine *routine,
                         const struct key_request *e,
                         struct bytes receipt,
                         void *ctx)
{
    struct moving *m = ctx;
    (void)routine;
    key_requests_add(&m->receipts, blob_bytes(e->subject), receipt, blob_bytes(e->subject));
    return true;
}

/* Runs the requests and clears them. The sources of those that fail are watched. */
static void step(struct routine *routine,
                 struct moving *m,
                 struct scatter scatter,
                 struct buf *requests)
{
    scatter.database = m->database;
    scatter.keys_max = COMMAND_KEYS_MAX;
    scatter.ctx = m;
    scatter.goes_on = true;
    bool is_good = scatter_run(routine, &scatter, requests);
    key_requests_each(e, requests) {
        if (!is_good || !e->is_done) {
            reached("series: a bucket has to wait");
            omap_put(&m->outbox->watched.sources,
                     key_name(&m->name, m->database, blob_bytes(e->subject)),
                     NULL);
        }
    }
    key_requests_clear(requests);
}

static bool leads(const struct routines *all, struct bytes key)
{
    uint32_t group = router_group_of_slot(all->router, slot_of_key(key));
    return router_leader_of(all->router, group) == all->node;
}

/* Takes some sources of one database off the set. A queue that is not emptied is noted again. */
static void move_some(struct routine *routine, struct omap *sources, bool only_as_leader)
{
    uint8_t most[sizeof(uint64_t)];
    struct omap_item item;
    struct moving m = {.outbox = service_of(routine)->outbox};
    m.peeks = m.deliveries = m.receipts = m.name = buf_empty(BUF_UNBOUNDED);
    for (unsigned i = 0; i < PASS_SOURCES_MAX && omap_seek(sources, (struct bytes){0}, &item) &&
                         (i == 0 || item.key.data[0] == m.database);
         i++) {
        m.database = item.key.data[0];
        struct bytes name = key_name(&m.name, m.database, bytes_from(item.key, 1));
        struct bytes key = bytes_from(name, 1);
        omap_remove(sources, name);
        if (only_as_leader && !leads(routine->all, key)) {
            omap_put(&m.outbox->watched.sources, name, NULL);
        } else {
            key_requests_add(&m.peeks, key, (struct bytes){0}, key);
        }
    }
    put_u64_le(most, PARCEL_CHANGES_MAX);
    step(routine,
         &m,
         (struct scatter){COMMAND_ID_TS_PEEK,
                          .head = bytes_of(most, sizeof most),
                          .take = take_parcels},
         &m.peeks);
    step(routine, &m, (struct scatter){COMMAND_ID_TS_DELIVER, .take = take_receipt}, &m.deliveries);
    step(routine, &m, (struct scatter){COMMAND_ID_TS_RECEIVE, .take = NULL}, &m.receipts);
    buf_deinit(&m.name);
}

/* Each node that has the parcel of a removed source delivers it, because those are rare. */
static void deliver_rescued(struct routine *routine, const struct omap *parcels, uint8_t database)
{
    struct scatter scatter = {COMMAND_ID_TS_DELIVER,
                              database,
                              .keys_max = COMMAND_KEYS_MAX,

                              .goes_on = true};
    struct buf requests = buf_empty(BUF_UNBOUNDED);
    struct ts_parcel parcel;
    omap_each(item, parcels) {
        struct bytes bytes = bytes_from(item.key, 1);
        if (item.key.data[0] == database && ts_parcel_read(bytes, &parcel)) {
            key_requests_add(&requests, parcel.destination, bytes, item.key);
        }
    }
    bool is_good = scatter_run(routine, &scatter, &requests);
    key_requests_each(e, &requests) {
        if (!is_good || !e->is_done) {
            omap_put(&service_of(routine)->outbox->watched.parcels, blob_bytes(e->subject), NULL);
        }
    }
    key_requests_clear(&requests);
}

/* What is noted meanwhile waits for the next routine, so that no source is passed for ever. */
static void move_all(struct routine *routine, struct ts_outbox_list *list, bool only_as_leader)
{
    struct ts_outbox_list taken = *list;
    struct omap *sources = &taken.sources;
    *list = (struct ts_outbox_list){0};
    for (uint8_t database = 0; database < LIMIT_DATABASES && taken.parcels.count > 0; database++) {
        deliver_rescued(routine, &taken.parcels, database);
    }
    while (sources->count > 0 && !routine->all->is_stopped &&
           view_spend(&routine->view, WORK_SEEK * MIN(sources->count, PASS_SOURCES_MAX))) {
        move_some(routine, sources, only_as_leader);
    }
    ts_outbox_list_deinit(&taken);
}

/* ---- routines -------------------------------------------------------------------------------- */

static void run_courier(struct routine *routine)
{
    move_all(routine, &service_of(routine)->outbox->fresh, true);
}

/* A node that starts has forgotten its outbox, so it watches each source of the index once. */
static void recall(struct routine *routine, struct gateway_timeseries *g)
{
    struct buf text = buf_empty(BUF_UNBOUNDED);
    struct omap sources = {0};
    uint64_t total = 0;
    routine_renew(routine);
    labels_append_choice(&text, labels_tag_of_sources(g->recalled), true);
    if (search_labels(routine, buf_bytes(&text), &sources, &total)) {
        omap_each(item, &sources) {
            omap_put(&g->outbox->watched.sources, key_name(&text, 0, item.key), NULL);
        }
        g->recalled++;
    }
    omap_deinit(&sources);
    buf_deinit(&text);
}

static bool must_recall(const struct gateway_timeseries *g)
{
    return g->recalled < LABELS_SOURCE_TAGS && indexes_have_labels(g->indexes);
}

static void run_watcher(struct routine *routine)
{
    struct gateway_timeseries *g = service_of(routine);
    move_all(routine, &g->outbox->watched, false);
    if (!routine->all->is_stopped && must_recall(g)) {
        recall(routine, g);
    }
}

void timeseries_flush(struct gateway_timeseries *g)
{
    if (!ts_outbox_list_is_empty(&g->outbox->fresh)) {
        routine_start_once(g->routines, &g->has_courier, run_courier, GATHER_MS);
    }
    if (!g->has_watcher && (!ts_outbox_list_is_empty(&g->outbox->watched) || must_recall(g))) {
        routine_start_once(g->routines, &g->has_watcher, run_watcher, WATCH_MS);
    }
}

const struct service timeseries_service = {
    .preparations[PREPARE_SERIES_QUERY] = {.run = timeseries_query},
};
