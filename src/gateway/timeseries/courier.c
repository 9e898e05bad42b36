/*
 * The courier moves the queued buckets of rules to their destinations
 * (keyspace/timeseries/rules.h). Each step may be repeated, by any node, so nothing here has to
 * survive. The node that leads a queue's group goes at once, and repeats what has failed.
 */
#include "base/decimal.h"
#include "base/level.h"
#include "command/keys/scan.h"
#include "gateway/timeseries/internal.h"
#include "model/keyspace/timeseries/rules.h"

/* Sources that close their buckets together are moved together. */
#define GATHER_MS 2u
#define RETRY_MS 1000u
#define PASS_QUEUES_MAX 4096u
#define COMMAND_KEYS_MAX 256u
#define PARCEL_CHANGES_MAX 4096u

/* The subject of each request is the name of its queue. */
struct moving {
    struct ts_outbox *outbox;
    uint8_t database;
    struct buf peeks;
    struct buf deliveries;
    struct buf receipts;
};

static struct gateway_timeseries *service_of(const struct routine *routine)
{
    return routine_state(routine, &timeseries_service);
}

/* ---- one pass -------------------------------------------------------------------------------- */

static bool take_parcel(struct routine *routine,
                        const struct key_request *e,
                        struct bytes answer,
                        void *ctx)
{
    struct moving *m = ctx;
    struct decoder d = decoder_of(answer);
    struct bytes bytes = decode_sized(&d);
    struct ts_parcel parcel;
    (void)routine;
    if (ts_parcel_read(bytes, &parcel)) {
        key_requests_add(&m->deliveries, parcel.destination, bytes, blob_bytes(e->subject));
    }
    return true;
}

static bool take_receipt(struct routine *routine,
                         const struct key_request *e,
                         struct bytes receipt,
                         void *ctx)
{
    struct moving *m = ctx;
    struct ts_parcel parcel;
    (void)routine;
    if (ts_parcel_read(blob_bytes(e->argument), &parcel)) {
        key_requests_add(&m->receipts, parcel.source, receipt, blob_bytes(e->subject));
    }
    return true;
}

/* Runs the requests and clears them. The queues of those that fail are noted. */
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
            ts_outbox_put(&m->outbox->failed, blob_bytes(e->subject));
        }
    }
    key_requests_clear(requests);
}

/*
 * Takes some queues of one database off the set. One that is not emptied is noted again. Their
 * sources are not known yet, so each queue stands in for its own.
 */
static void move_some(struct routine *routine, struct omap *queues)
{
    uint8_t most[sizeof(uint64_t)];
    struct omap_item item;
    struct moving m = {.outbox = service_of(routine)->outbox};
    m.peeks = m.deliveries = m.receipts = buf_empty(BUF_UNBOUNDED);
    for (unsigned i = 0; i < PASS_QUEUES_MAX && omap_seek(queues, (struct bytes){0}, &item) &&
                         (i == 0 || item.key.data[0] == m.database);
         i++) {
        struct blob *note = blob_copy(item.key);
        struct bytes name = bytes_from(blob_bytes(note), 1);
        m.database = note->data[0];
        key_requests_add(&m.peeks, name, name, name);
        omap_remove(queues, blob_bytes(note));
        blob_unref(note);
    }
    put_u64_le(most, PARCEL_CHANGES_MAX);
    step(routine,
         &m,
         (struct scatter){COMMAND_ID_TS_PEEK,
                          .head = bytes_of(most, sizeof most),
                          .take = take_parcel},
         &m.peeks);
    step(routine, &m, (struct scatter){COMMAND_ID_TS_DELIVER, .take = take_receipt}, &m.deliveries);
    step(routine, &m, (struct scatter){COMMAND_ID_TS_RECEIVE, .take = NULL}, &m.receipts);
}

/* What is noted meanwhile waits for the next routine, so that no queue is passed for ever. */
static void move_all(struct routine *routine, struct omap *set)
{
    struct omap queues = *set;
    *set = (struct omap){0};
    while (queues.count > 0 && !routine->all->is_stopped &&
           view_spend(&routine->view, WORK_SEEK * MIN(queues.count, PASS_QUEUES_MAX))) {
        move_some(routine, &queues);
    }
    omap_deinit(&queues);
}

/* ---- routines -------------------------------------------------------------------------------- */

static void run_courier(struct routine *routine)
{
    move_all(routine, &service_of(routine)->outbox->fresh);
}

/* Notes the queues that a group had before this node was elected. Returns false if that fails. */
static bool recall(struct routine *routine, uint32_t group)
{
    const struct router *router = routine->all->router;
    struct scan_step step = {.cursor = 0};
    struct resp_value name;
    uint8_t digits[DECIMAL_BYTES];
    do {
        uint64_t from = step.cursor;
        struct call_request request = {group,
                                       COMMAND_ID_TS_QUEUES,
                                       .args = {decimal_of_i64((int64_t)from, digits)}};
        routine_renew(routine);
        if (group > router_slots(router)->group_count || !router_is_steady(router, group) ||
            !routine_ask_group(routine, &request) ||
            !router_read_scan(buf_bytes(&routine->call.reply), from, &step)) {
            return false;
        }
        while (resp_value_read(&step.keys, &name) == STATUS_OK) {
            reached("series: a new leader finds a queue");
            ts_outbox_put(&service_of(routine)->outbox->fresh, name.text);
        }
    } while (step.cursor != 0 &&
             router_group_of_slot(router, (uint16_t)scan_cursor_slot(step.cursor)) == group);
    return true;
}

static void run_retrier(struct routine *routine)
{
    struct ts_outbox *outbox = service_of(routine)->outbox;
    move_all(routine, &outbox->failed);
    group_set_each(group, &outbox->unknown) {
        group_set_put(&outbox->unknown, group, false);
        if (routine->all->is_stopped || !recall(routine, group)) {
            group_set_put(&outbox->unknown, group, true);
        }
    }
}

void timeseries_flush(struct gateway_timeseries *g)
{
    const struct ts_outbox *o = g->outbox;
    if (o->fresh.count > 0) {
        routine_start_once(g->routines, &g->has_courier, run_courier, GATHER_MS);
    }
    if (o->failed.count > 0 ||
        (!group_set_is_empty(&o->unknown) && *g->routines->level >= LEVEL_MODULE_TYPES)) {
        routine_start_once(g->routines, &g->has_retrier, run_retrier, RETRY_MS);
    }
}

const struct service timeseries_service = {
    .preparations[PREPARE_SERIES_QUERY] = {.run = timeseries_query},
};
