/*
 * This file carries out the queries by labels. A destination takes two more steps: its source is
 * peeked at, and it is then read again with that parcel. So it has every bucket that was closed
 * before the query, even if the delivery in between is refused (SERIES-2).
 */
#include "command/keys/scan.h"
#include "command/timeseries/many.h"
#include "gateway/timeseries/internal.h"
#include "model/keyspace/type.h"
#include "model/query/arguments.h"
#include "model/query/labels.h"

/* The answers of a round are in memory together, so one with samples has fewer keys. */
#define RANGE_KEYS_MAX 128u
#define KEYS_MAX 1024u

struct querying {
    struct ts_query query;
    struct ts_findings findings;
    struct buf reads;    /* requests for TSREAD */
    struct buf deferred; /* those that are asked again */
    struct buf peeks;    /* requests for TSPEEK, whose subjects have numbers and a destination */
    struct buf deliveries;
    struct buf scratch;
};

/* ---- candidates ------------------------------------------------------------------------------ */

/* Only the filters that ask for values narrow the search. The groups judge all of them. */
static bool search_candidates(struct routine *routine, const struct ts_query *q, struct omap *out)
{
    struct buf text = buf_empty(BUF_UNBOUNDED);
    struct ts_filter filter;
    uint64_t total = 0;
    for (size_t i = 0; i < q->filters.count; i++) {
        if (ts_filter_parse(q->filters.list[i], &filter) && !filter.is_negated) {
            bool is_first = true;
            for (struct bytes value; ts_filter_next(&filter.values, &value); is_first = false) {
                labels_append_choice(&text, labels_tag_of(filter.name, value), is_first);
            }
        }
    }
    bool is_good = search_labels(routine, buf_bytes(&text), out, &total);
    buf_deinit(&text);
    return is_good && (total <= LIMIT_SEARCH_HITS || routine_fail(routine, TS_TOO_MANY_SERIES));
}

/* Only database 0 has the index. In any other, all series are candidates. */
static bool scan_candidates(struct routine *routine, struct omap *out)
{
    struct buf cursor = buf_empty(BUF_UNBOUNDED);
    struct scan_step step = {.cursor = 0};
    struct resp_value key;
    bool is_good = true;
    do {
        uint64_t from = step.cursor;
        const struct slot_table *slots = router_slots(routine->all->router);
        buf_clear(&cursor, SIZE_MAX);
        buf_printf(&cursor, "%llu", (unsigned long long)from);
        struct bytes args[] = {buf_bytes(&cursor),
                               bytes_of_text("COUNT"),
                               bytes_of_text("4096"),
                               bytes_of_text("TYPE"),
                               bytes_of_text(type_ops(OBJECT_TYPE_TIMESERIES)->name)};
        struct call_request request = {slots->owners[from >> SCAN_CURSOR_SLOT_SHIFT],
                                       COMMAND_ID_SCAN,
                                       .keys = args,
                                       .key_count = COUNT_OF(args),
                                       .database = routine->database,
                                       .pass = routine->pass,
                                       .groups_seen = slots->group_count};
        if (!routine_ask_group(routine, &request)) {
            is_good = !routine->all->is_stopped && routine->call.outcome == REPLY_MOVED;
            step = (struct scan_step){.cursor = from, .count = 1};
            continue;
        }
        is_good = router_read_scan(buf_bytes(&routine->call.reply), from, &step) ||
                  routine_fail(routine, "ERR the answer of a group makes no sense");
        while (is_good && resp_value_read(&step.keys, &key) == STATUS_OK) {
            omap_put(out, key.text, NULL);
        }
        step.count = 0;
        is_good = is_good &&
                  (out->count <= LIMIT_SEARCH_HITS || routine_fail(routine, TS_TOO_MANY_SERIES));
    } while (is_good && !routine->all->is_stopped && (step.cursor != 0 || step.count > 0));
    buf_deinit(&cursor);
    return is_good;
}

/* ---- findings -------------------------------------------------------------------------------- */

static bool take_finding(struct routine *routine,
                         const struct key_request *e,
                         struct bytes finding,
                         void *ctx)
{
    struct querying *q = ctx;
    struct decoder d = decoder_of(finding);
    uint8_t kind = finding.size > 0 ? decode_u8(&d) : TS_FINDING_MATCH;
    if (kind == TS_FINDING_DEFERRED) {
        key_requests_add(&q->deferred,
                         blob_bytes(e->key),
                         blob_bytes(e->argument),
                         (struct bytes){0});
        return true;
    }
    if (kind == TS_FINDING_NEEDS_SOURCE) {
        reached("series: a query by labels meets a destination");
        struct bytes rule = decode_bytes(&d, 3 * sizeof(uint64_t));
        struct ts_queue_name name =
            ts_queue_name(routine->database, d.rest, d.has_failed ? 0 : get_u64_le(rule.data));
        buf_clear(&q->scratch, SIZE_MAX);
        buf_append_sized(&q->scratch, rule);
        buf_append_bytes(&q->scratch, blob_bytes(e->key));
        key_requests_add(&q->peeks, d.rest, ts_queue_key(&name), buf_bytes(&q->scratch));
        return true;
    }
    const char *error = ts_findings_add(&q->findings, blob_bytes(e->key), finding);
    return error == NULL || routine_fail(routine, error);
}

static bool take_parcel(struct routine *routine,
                        const struct key_request *e,
                        struct bytes parcels,
                        void *ctx)
{
    struct querying *q = ctx;
    struct decoder d = decoder_of(parcels);
    struct bytes bytes = decode_sized(&d);
    struct ts_parcel parcel;
    (void)routine;
    if (ts_parcel_read(bytes, &parcel) && parcel.changes.size > 0) {
        key_requests_add(&q->deliveries, parcel.destination, bytes, (struct bytes){0});
    }
    buf_clear(&q->scratch, SIZE_MAX);
    struct decoder subject = decoder_of(blob_bytes(e->subject));
    buf_append_bytes(&q->scratch, decode_sized(&subject));
    buf_append_bytes(&q->scratch, parcels);
    key_requests_add(&q->reads, subject.rest, buf_bytes(&q->scratch), (struct bytes){0});
    return true;
}

/* It takes further rounds for large answers, or if a destination changes meanwhile. */
static bool read_all(struct routine *routine, struct querying *q)
{
    struct buf args = buf_empty(BUF_UNBOUNDED);
    uint8_t all[sizeof(uint64_t)];
    put_u64_le(all, UINT64_MAX);
    search_args_append(&args, routine->args, routine->arg_count);
    size_t keys_max = (q->query.form & TS_FORM_RANGE) != 0 ? RANGE_KEYS_MAX : KEYS_MAX;
    struct scatter read =
        {COMMAND_ID_TS_READ, routine->database, buf_bytes(&args), keys_max, take_finding, q, false};
    struct scatter peek = read;
    peek.id = COMMAND_ID_TS_PEEK;
    peek.head = bytes_of(all, sizeof all);
    peek.take = take_parcel;
    struct scatter deliver = {COMMAND_ID_TS_DELIVER,
                              routine->database,
                              .keys_max = RANGE_KEYS_MAX,
                              .goes_on = true};
    bool is_good = true;
    for (unsigned round = 0; is_good && q->reads.size > 0; round++) {
        is_good =
            (round < 2 || routine_has_time(routine)) && scatter_run(routine, &read, &q->reads);
        key_requests_clear(&q->reads);
        q->reads = q->deferred;
        q->deferred = buf_empty(BUF_UNBOUNDED);
        is_good = is_good && scatter_run(routine, &peek, &q->peeks);
        key_requests_clear(&q->peeks);
        is_good = is_good && scatter_run(routine, &deliver, &q->deliveries);
        key_requests_clear(&q->deliveries);
    }
    buf_deinit(&args);
    return is_good;
}

static void answer(struct routine *routine, struct querying *q, const struct omap *keys)
{
    struct ts_reply reply = {&routine->out, routine->resp, &routine->view, false};
    q->findings = (struct ts_findings){&q->query,
                                       routine->command,
                                       buf_bytes(&routine->rights),
                                       .bytes_max = search_answer_bytes_max(routine->all->env)};
    q->reads = q->deferred = q->peeks = q->deliveries = q->scratch = buf_empty(BUF_UNBOUNDED);
    omap_each(item, keys) {
        if (view_spend(&routine->view, WORK_SEEK)) {
            key_requests_add(&q->reads, item.key, (struct bytes){0}, (struct bytes){0});
        }
    }
    const char *error = read_all(routine, q) ? ts_findings_write(&q->findings, &reply) : NULL;
    if (error != NULL) {
        (void)routine_fail(routine, error);
    }
    key_requests_clear(&q->reads);
    omap_deinit(&q->findings.matches);
    buf_deinit(&q->scratch);
}

/* A transaction reads the series itself, so it gets only the candidates, as if from a SCAN. */
void timeseries_query(struct routine *routine)
{
    struct querying q;
    struct omap keys = {0};
    const char *error = ts_query_parse(&q.query,
                                       routine->command->form,
                                       (struct ts_words){routine->args, routine->arg_count});
    bool is_good = error != NULL            ? routine_fail(routine, error)
                   : routine->database == 0 ? search_candidates(routine, &q.query, &keys)
                                            : scan_candidates(routine, &keys);
    if (is_good && routine->locks.size > 0) {
        scan_write_header(&routine->out, 0, keys.count);
        omap_each(item, &keys) {
            resp_write_bulk(&routine->out, item.key);
        }
    } else if (is_good && !routine->all->is_stopped) {
        answer(routine, &q, &keys);
    }
    omap_deinit(&keys);
}
