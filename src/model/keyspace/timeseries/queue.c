/*
 * This file keeps the queue of a rule. That is a row of its own in the slot of the source, so it
 * stays whatever becomes of the source (SERIES-5). It is stored as a series without samples that
 * has both ends of its rule, and it exists only while it has changes.
 */
#include "base/mem.h"
#include "model/data/slot.h"
#include "model/keyspace/timeseries/internal.h"

#define QUEUED_BYTES (TS_CHANGE_BYTES - sizeof(uint64_t))

struct ts_queue {
    struct ts_queue *next; /* of the same source */
    struct ts_queue_name name;
    struct tree tree;
    struct timeseries series;
};

/* ---- names ----------------------------------------------------------------------------------- */

/* A copy of the source has the ids of its rules too, so the hash keeps their queues apart. */
struct ts_queue_name ts_queue_name(uint8_t database, struct bytes source, uint64_t id)
{
    struct ts_queue_name name = {.database = database};
    slot_tag(slot_of_key(source), name.tag);
    put_u64_le(name.id, id);
    put_u64_le(name.source_hash, ts_hash(source));
    return name;
}

bool ts_queue_name_read(struct bytes bytes, struct ts_queue_name *out_name)
{
    struct decoder d = decoder_of(bytes);
    decode_into(&d, out_name, sizeof *out_name);
    return decoder_is_done(&d) && out_name->database < LIMIT_DATABASES;
}

/* ---- handles --------------------------------------------------------------------------------- */

/* A backup may bring any sound series under such a name. */
static bool is_queue(const struct timeseries *s, const struct ts_queue_name *name)
{
    uint64_t id = get_u64_le(name->id);
    return s->rule_count == 1 && s->rules[0].id == id && s->source_id == id &&
           s->labels_hash == 0 && s->count == 0;
}

/* A task has only the rows of named keys at its start. A gateway's view waits by itself. */
static struct ts_queue *open_queue(struct view *view, const struct ts_queue_name *name)
{
    struct ts_queue *q = mem_alloc(sizeof *q);
    struct object object;
    enum status status = STATUS_OK;
    q->name = *name;
    do {
        status = view_get(view, ts_queue_key(&q->name), &object);
    } while (status == STATUS_NOT_CACHED && !view->spans_groups && view_pause(view));
    if (status != STATUS_OK || object.type != OBJECT_TYPE_TIMESERIES) {
        object = (struct object){.type = OBJECT_TYPE_TIMESERIES};
    }
    tree_open(&q->tree, view, ts_queue_key(&q->name), &object);
    pages_fail(&q->tree.pages, status == STATUS_NOT_CACHED ? status : STATUS_OK);
    ts_open(&q->series, &q->tree);
    if (q->series.exists && !is_queue(&q->series, name)) {
        mem_free(q->series.rules);
        tree_close(&q->tree);
        tree_open_new(&q->tree, view, ts_queue_key(&q->name), OBJECT_TYPE_TIMESERIES);
        ts_open(&q->series, &q->tree);
    }
    return q;
}

/* The database of the queues stays selected until `leave`. The queue is closed with its source. */
static struct timeseries *enter(struct timeseries *source, const struct ts_queue_name *name)
{
    struct pages *own = &source->tree->pages;
    struct ts_queue *q = source->queues;
    view_select(own->view, DATABASE_MARKS);
    while (q != NULL && memcmp(&q->name, name, sizeof *name) != 0) {
        q = q->next;
    }
    if (q == NULL) {
        q = open_queue(own->view, name);
        q->tree.pages.is_scratch = own->is_scratch;
        q->next = source->queues;
        source->queues = q;
        (void)pages_spend(own, WORK_PAGE);
    }
    return &q->series;
}

static void leave(struct timeseries *source, const struct timeseries *queue)
{
    view_select(source->tree->pages.view, source->database);
    pages_fail(&source->tree->pages, tree_status(queue->tree));
}

static uint32_t count_changes(const struct timeseries *queue)
{
    return queue->rule_count > 0 ? queue->rules[0].queued : 0;
}

void ts_queues_seal(struct timeseries *source)
{
    for (struct ts_queue *q = source->queues; q != NULL && ts_is_good(source); q = q->next) {
        if (q->tree.is_changed) {
            ts_seal_annex(enter(source, &q->name));
            leave(source, &q->series);
        }
    }
}

void ts_save(struct timeseries *s)
{
    struct view *view = s->tree->pages.view;
    tree_save(s->tree);
    for (struct ts_queue *q = s->queues; q != NULL; q = q->next) {
        if (count_changes(enter(s, &q->name)) > 0) {
            tree_save(&q->tree);
        } else if (q->tree.is_changed) {
            enum status status = view_delete(view, ts_queue_key(&q->name));
            ensure(status != STATUS_NOT_CACHED); /* The row has been read. */
        }
        view_select(view, s->database);
    }
}

void ts_queues_close(struct timeseries *source)
{
    for (struct ts_queue *q; (q = source->queues) != NULL; mem_free(q)) {
        source->queues = q->next;
        mem_free(q->series.rules);
        tree_close(&q->tree);
    }
}

/* ---- changes --------------------------------------------------------------------------------- */

static void create(struct timeseries *queue,
                   const struct ts_rule *rule,
                   struct bytes source,
                   struct bytes destination)
{
    ts_set_settings(queue, &(struct ts_settings){0});
    ts_add_rule(queue, rule->id, &rule->bucketing, destination);
    ts_set_source(queue, rule->id, source);
}

void ts_enqueue(struct timeseries *source, const struct ts_rule *rule, struct ts_change change)
{
    if (source->is_overfull || !ts_is_good(source)) {
        return;
    }
    struct bytes key = source->tree->pages.key;
    struct ts_queue_name name = ts_queue_name(source->database, key, rule->id);
    struct timeseries *queue = enter(source, &name);
    uint64_t charged_before = queue->tree->pages.charged_bytes;
    if (queue->rule_count == 0) {
        leave(source, queue);
        struct blob *destination = blob_copy(ts_destination_of(source, rule));
        create(enter(source, &name), rule, key, blob_bytes(destination));
        blob_unref(destination);
    }
    struct ts_key room;
    uint8_t value[QUEUED_BYTES];
    struct encoder e = encoder_of(value, sizeof value);
    encode_u8(&e, (uint8_t)change.kind);
    encode_u64(&e, change.time);
    encode_u64(&e, change.rest);
    /* An older copy of the source may have taken its place. */
    source->serial = queue->serial = MAX(source->serial, queue->serial) + 1;
    tree_insert_sorted(queue->tree,
                       &(struct item){ts_key(&room, TS_TAG_QUEUE, rule->id, queue->serial),
                                      .value = bytes_of(value, sizeof value)});
    source->is_overfull |= ++queue->rules[0].queued > LIMIT_SERIES_QUEUED;
    leave(source, queue);
    /* All queues count towards the limit of their source's pages. */
    pages_charge(&source->tree->pages, queue->tree->pages.charged_bytes - charged_before);
}

/* The changes are the first items of a queue. */
static void append_changes(struct timeseries *queue, uint64_t count, struct buf *out)
{
    struct tree *t = queue->tree;
    struct item item;
    tree_range(t, 0, count, TREE_FORWARD);
    tree_expect_range(t);
    while (tree_next(t, &item)) {
        if (item.key.size != sizeof(struct ts_key) || item.value.size != QUEUED_BYTES) {
            pages_damaged(&t->pages);
            break;
        }
        buf_append_u64(out, get_u64_be(item.key.data + 1 + sizeof(uint64_t)));
        buf_append_bytes(out, item.value);
    }
}

static void append_open_bucket(const struct ts_rule *rule, struct buf *out)
{
    bool has_open = rule != NULL && rule->aggregate.count > 0;
    buf_append_u8(out, has_open);
    buf_append_u64(out, has_open ? rule->open.from : 0);
    buf_append_double(out,
                      has_open ? ts_aggregate_value(&rule->aggregate, rule->bucketing.aggregator)
                               : 0);
}

void ts_peek(struct timeseries *source,
             const struct ts_queue_name *name,
             uint64_t most,
             struct buf *out)
{
    const struct ts_rule *rule = ts_find_rule(source, get_u64_le(name->id));
    struct timeseries *queue = enter(source, name);
    uint64_t count = count_changes(queue);
    size_t size_at = out->size;
    if (count > 0 || rule != NULL) {
        buf_append_u32(out, 0);
        buf_append(out, name->id, sizeof name->id);
        buf_append_sized(out, count > 0 ? ts_source_of(queue) : source->tree->pages.key);
        if (count == 0) {
            leave(source, queue);
        }
        buf_append_sized(out,
                         count > 0 ? ts_destination_of(queue, queue->rules)
                                   : ts_destination_of(source, rule));
        buf_append_u64(out, MAX(queue->serial, rule != NULL ? source->serial : 0));
        buf_append_u8(out, most < count);
        append_open_bucket(rule, out);
        append_changes(queue, MIN(most, count), out);
        put_u32_le(out->data + size_at, (uint32_t)(out->size - size_at - sizeof(uint32_t)));
    }
    leave(source, queue);
}

static void dequeue(struct timeseries *source, uint64_t id, uint64_t serial)
{
    struct ts_queue_name name = ts_queue_name(source->database, source->tree->pages.key, id);
    struct timeseries *queue = enter(source, &name);
    struct ts_key room;
    uint64_t end = count_changes(queue);
    if (serial < queue->serial) {
        end = MIN(end, tree_rank_of(queue->tree, ts_key(&room, TS_TAG_QUEUE, id, serial + 1)));
    }
    if (end > 0 && ts_is_good(queue)) {
        tree_remove(queue->tree, 0, end);
        queue->rules[0].queued -= (uint32_t)end;
    }
    leave(source, queue);
}

void ts_receive(struct timeseries *source, struct bytes receipts)
{
    for (struct decoder d = decoder_of(receipts); d.rest.size >= TS_RECEIPT_BYTES;) {
        uint64_t id = decode_u64(&d);
        uint64_t serial = decode_u64(&d);
        struct ts_rule *rule = ts_find_rule(source, id);
        dequeue(source, id, serial);
        if (rule != NULL && serial == TS_RECEIPT_VOID) {
            reached("series: a void rule is dropped");
            ts_drop_rule(source, rule);
        }
    }
}
