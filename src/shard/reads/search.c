/*
 * A SEARCH that has reached its read index becomes a job of the node's indexes (model/index). So
 * does the SCAN of a whole group whose pattern begins with the prefix of an index.
 */
#include "base/glob.h"
#include "base/protocol/resp_writer.h"
#include "command/keys/scan.h"
#include "model/index/indexes.h"
#include "model/query/labels.h"
#include "shard/loading/loading.h"
#include "shard/reads/parts.h"

void shard_list_for_indexes(const struct shard *s, struct buf *out)
{
    if (s->options.group != 0 && s->saved.is_restored && !s->saved.is_superseded) {
        struct index_group group = shard_index_group(s);
        buf_append(out, &group, sizeof group);
    }
}

struct index_group shard_index_group(const struct shard *s)
{
    const struct loading_state *load = &s->state.load;
    struct index_group group = {shard_keyspace(s, 0),
                                .is_steady =
                                    load->order.delta.stage < DELTA_HOLDING &&
                                    (!loading_shuts_out(load) || loading_takes_deltas(load))};
    group.home.bounds = s->state.range;
    return group;
}

void shard_forget_search(struct shard_request *r)
{
    if (r->read.search != NULL) {
        index_job_cancel(r->read.search);
        r->read.search = NULL;
    }
}

/* ---- results --------------------------------------------------------------------------------- */

static void write_answer(struct buf *reply, struct search_answer answer)
{
    struct buf encoded = buf_empty(BUF_UNBOUNDED);
    search_answer_append(&encoded, &answer);
    resp_write_bulk(reply, buf_bytes(&encoded));
    buf_deinit(&encoded);
}

static void write_result(struct shard *s,
                         struct shard_request *r,
                         const struct index_result *result)
{
    struct slot_range range = s->state.range;
    if (result->outcome == INDEX_FAILED) {
        resp_write_error(r->reply, (const char *)result->bytes.data);
    } else if (r->read.lists) {
        reached("search: an index answers a scan");
        scan_write_header(r->reply,
                          range.end < SLOT_COUNT ? (uint64_t)range.end << SCAN_CURSOR_SLOT_SHIFT
                                                 : 0,
                          result->count);
        buf_append_bytes(r->reply, buf_bytes(&result->bytes));
    } else {
        s->stats->searches++;
        resp_write_bulk(r->reply, buf_bytes(&result->bytes));
    }
    s->reads->reply_bytes += r->reply->size;
    s->turn->reply_bytes += r->reply->size;
    r->read.is_copied = true;
}

static void on_done(void *owner, void *request, struct index_result *result)
{
    struct shard *s = owner;
    struct shard_request *r = request;
    r->read.search = NULL;
    if (result->outcome == INDEX_MET_DUE) {
        reached("search: it meets a key that is due");
        bool may_expire = replica_is_leader(s->replica) && !shard_is_out_of_space(s);
        r->read.proposal = may_expire ? shard_expire_listed(s, 0, buf_bytes(&result->bytes)) : 0;
        r->read.shuns_index = r->read.proposal == 0;
    } else if (result->outcome == INDEX_FAILED && r->read.lists) {
        r->read.shuns_index = true;
    } else if (result->outcome != INDEX_OUTDATED) {
        write_result(s, r, result);
    }
    shard_resume_read(s, r);
}

/* ---- questions ------------------------------------------------------------------------------- */

/* Expiry is judged by the time of the read's arrival, or it might never find a moment without any.
 */
static uint64_t time_of_arrival(const struct shard *s,
                                const struct shard_request *r,
                                uint64_t wall_ms)
{
    return MIN(r->read.clock_ms, MAX(wall_ms, s->state.time_ms));
}

/*
 * A transaction sees expiry as in its reads of keys (PIECE-4), and its vote logs that time. If the
 * group has lost its lock, that vote fails, so the result does not matter.
 */
static uint64_t time_of_transaction(const struct shard *s, struct bytes locks)
{
    struct decoder d = decoder_of(locks);
    struct txn_look look;
    struct txn_record lock;
    for (uint32_t group = 1; group < s->options.group; group++) {
        (void)decode_sized(&d);
    }
    bool is_held = txn_look_read(decode_sized(&d), &look) == STATUS_OK &&
                   participant_find(s->state.participant, &look.lock, &lock);
    return is_held ? MAX(lock.time_ms, look.time_ms) : s->state.time_ms;
}

static enum read_step ask(struct shard *s,
                          struct shard_request *r,
                          struct index_question q,
                          uint64_t time_ms)
{
    q.home = shard_index_group(s).home;
    q.due_ms = shard_expired_ms(s, time_ms);
    q.hides_due |= s->state.load.copied_to == VERSION_UNKNOWN;
    q.has_expiring = s->state.databases[0].expiring > 0;
    q.done = on_done;
    q.owner = s;
    q.request = r;
    r->read.lists = q.work == INDEX_LIST;
    r->read.search = indexes_ask(s->options.indexes, &q);
    return READ_WAITS_FOR_WORKER;
}

static bool must_wait_for_space(const struct shard *s, uint64_t id)
{
    return store_lacks_space(s->store) && indexes_lag(s->options.indexes, id);
}

enum read_step shard_search(struct shard *s,
                            struct shard_request *r,
                            const struct shard_command *c,
                            uint64_t wall_ms)
{
    struct search_order order;
    struct index_group group = shard_index_group(s);
    if (shard_shuts_out(s, c->command, c->head.pass, r->reply)) {
        return READ_IS_ANSWERED;
    }
    if (!search_order_read(s->args.list[1], &order) || s->options.indexes == NULL) {
        resp_write_error(r->reply, "ERR the order of a search makes no sense");
        return READ_IS_ANSWERED;
    }
    if (order.id == LABELS_INDEX_ID) {
        indexes_want_labels(s->options.indexes);
    }
    struct search_answer answer = indexes_describe(s->options.indexes, order.id, &group.home);
    bool lacks_space = must_wait_for_space(s, order.id);
    if (answer.state == SEARCH_READY && group.is_steady && !r->read.shuns_index && !lacks_space) {
        struct index_question q = {order.args.size > 0 ? INDEX_SEARCH : INDEX_DESCRIBE,
                                   order.id,
                                   .text = s->args.list[1],
                                   .work_ms = order.work_ms,
                                   .bytes_max = MIN(order.bytes_max, LIMIT_REPLY_VALUES_BYTES)};
        q.hides_due = order.locks.size > 0;
        return ask(s,
                   r,
                   q,
                   q.hides_due ? time_of_transaction(s, order.locks)
                               : time_of_arrival(s, r, wall_ms));
    }
    if (!replica_is_leader(s->replica)) {
        return READ_NEEDS_LEADER;
    }
    if (lacks_space || (r->read.shuns_index && shard_is_out_of_space(s))) {
        resp_write_errorf(r->reply,
                          "%s the index cannot be brought up to date: the disk is nearly full",
                          status_prefix(STATUS_NO_SPACE));
    } else {
        answer.state = answer.state == SEARCH_READY ? SEARCH_BUSY : answer.state;
        write_answer(r->reply, answer);
    }
    return READ_IS_ANSWERED;
}

bool shard_scan_by_index(struct shard *s,
                         struct shard_request *r,
                         const struct shard_command *c,
                         uint64_t wall_ms)
{
    struct scan_options o;
    if (s->options.indexes == NULL || !indexes_are_any(s->options.indexes) ||
        c->head.database != 0 || r->read.shuns_index || r->read.has_missed || r->is_speculative ||
        r->freshness.is_fresh || shard_read_is_busy(r)) {
        return false;
    }
    struct index_group group = shard_index_group(s);
    struct command_call call = shard_call(s, c, NULL, NULL);
    if (!group.is_steady || scan_options_read(&call, &o) != NULL || !o.has_pattern || o.has_type ||
        o.cursor > (uint64_t)s->state.range.first << SCAN_CURSOR_SLOT_SHIFT) {
        return false;
    }
    uint64_t id =
        indexes_find_listing(s->options.indexes, &group.home, glob_literal_prefix(o.pattern));
    if (id == 0 || must_wait_for_space(s, id)) {
        return false;
    }
    struct index_question q = {INDEX_LIST,
                               id,
                               .text = o.pattern,
                               .bytes_max = SCAN_REPLY_BYTES,
                               .keys_max = MIN((uint64_t)o.count, SCAN_KEYS_MAX)};
    return ask(s, r, q, time_of_arrival(s, r, wall_ms)) == READ_WAITS_FOR_WORKER;
}
