#include "program/migrate/recreate.h"

#include <inttypes.h>
#include <limits.h>

#include "base/crc.h"
#include "command/rdb/module.h"

#define ID_FORMAT "%" PRIu64 "-%" PRIu64
/* The elements of one command may each change other pages of a large object. */
#define ELEMENT_WEIGHT 128u
/* One in so many pending entries has its place noted. */
#define PENDING_STRIDE 64u
#define STAND_IN_BYTES 10u /* of its body */
/* A node counts at most this for a batch that is not full, and for a key and a checkpoint. */
#define BATCH_MEMORY_BYTES (2 * BATCH_WEIGHT + 2 * LIMIT_KEY_BYTES)

struct making {
    const struct recreation *r;
    const struct rdb_item *item;
    struct batch *batch;
    struct rdb_input *in; /* of the reader, while there is one */
    bool is_stopped;
};

static void begin(struct making *m, const char *words)
{
    if (batch_is_full(m->batch) && !m->is_stopped) {
        m->is_stopped = !m->r->flush(m->r->owner);
    }
    if (m->in != NULL) {
        rdb_file_pass(m->r->file, m->in);
        (void)rdb_input_judge(m->in, m->is_stopped ? RDB_STOPPED : RDB_GOOD);
    }
    batch_begin(m->batch, m->item->database, words);
    batch_add(m->batch, m->item->key);
}

static void end_reading(struct making *m)
{
    if (m->in->verdict != RDB_GOOD && !m->is_stopped) {
        m->is_stopped = true;
        (void)error_set(&m->r->file->error, STATUS_MALFORMED, "a large value is damaged");
    }
    m->in = NULL;
}

static void restore(struct making *m, const struct rdb_value *value, uint64_t expires_ms)
{
    struct buf payload;
    buf_init(&payload, 1 + value->bytes.size + RDB_FOOTER_BYTES);
    struct encoder e = encoder_append(&payload, payload.size_max);
    encode_u8(&e, value->type);
    encode_bytes(&e, value->bytes);
    encode_u16(&e, (uint16_t)value->version);
    encode_u64(&e, crc64_jones(0, payload.data, payload.size - e.room));
    begin(m, "RESTORE");
    batch_add_words(m->batch, "%" PRIu64, expires_ms);
    batch_add(m->batch, buf_bytes(&payload));
    batch_add(m->batch, bytes_of_text("ABSTTL"));
    buf_deinit(&payload);
}

static void add_elements(struct making *m)
{
    static const char *const names[] = {[OBJECT_TYPE_LIST] = "RPUSH",
                                        [OBJECT_TYPE_HASH] = "HSET",
                                        [OBJECT_TYPE_SET] = "SADD",
                                        [OBJECT_TYPE_ZSET] = "ZADD"};
    const struct type_ops *ops = type_ops(m->item->type);
    struct rdb_reader r;
    bool takes_more = false;
    rdb_reader_open_value(&r, &m->r->file->view, &m->item->value);
    m->in = &r.in;
    for (struct element_parts e; rdb_reader_next(&r, &e);) {
        if (e.name.size + e.value.size > BATCH_WEIGHT) {
            m->batch->weight += BATCH_WEIGHT; /* It may need all the pages of a transaction. */
            takes_more = false;
        }
        if (e.expires_ms != 0) {
            begin(m, "HSETEX");
            batch_add_words(m->batch, "PXAT %" PRIu64 " FIELDS 1", e.expires_ms);
        } else if (!takes_more) {
            begin(m, names[m->item->type]);
        }
        if (ops->has_scores) {
            batch_add_words(m->batch, "%.17g", e.score);
        }
        batch_add(m->batch, e.name);
        if (ops->has_values) {
            batch_add(m->batch, e.value);
        }
        m->batch->weight += m->item->type == OBJECT_TYPE_LIST ? 0 : ELEMENT_WEIGHT;
        takes_more = e.expires_ms == 0 && !batch_is_full(m->batch);
    }
    end_reading(m);
    rdb_reader_close(&r);
}

/* ---- streams --------------------------------------------------------------------------------- */

/* A consumer lists only ids. Their times and counts are in the sorted list of its group. */
static bool find_pending(const struct buf *places,
                         uint64_t count,
                         struct stream_id id,
                         struct stream_pending *out_pending)
{
    const struct decoder *place = (const void *)places->data;
    size_t low = 0;
    size_t high = places->size / sizeof *place;
    if (high == 0) {
        return false;
    }
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        struct decoder d = place[middle];
        if (stream_id_is_before(id, stream_id_decode(&d))) {
            high = middle;
        } else {
            low = middle;
        }
    }
    struct decoder d = place[low];
    for (uint64_t i = low * PENDING_STRIDE; i < count && i < high * PENDING_STRIDE; i++) {
        *out_pending = rdb_stream_decode_pending(&d);
        if (stream_id_equal(out_pending->id, id)) {
            return true;
        }
    }
    return false;
}

static void add_pending(struct making *m, struct rdb_stream_reader *r, struct bytes group)
{
    struct stream_pending p;
    struct buf places = buf_empty(SIZE_MAX);
    uint64_t count = 0;
    for (struct decoder place = r->in.left; rdb_stream_next_pending(r, &p); place = r->in.left) {
        if (count++ % PENDING_STRIDE == 0) {
            buf_append(&places, &place, sizeof place);
        }
        begin(m, "XADD");
        batch_add_words(m->batch, ID_FORMAT " stand in", p.id.ms, p.id.sequence);
    }
    for (struct stream_consumer c; rdb_stream_next_consumer(r, &c);) {
        const struct bytes names[] = {group, c.name};
        struct stream_id id;
        begin(m, "XGROUP CREATECONSUMER");
        batch_add_all(m->batch, names, 2);
        while (rdb_stream_next_owned(r, &id) &&
               rdb_stream_require(r, find_pending(&places, count, id, &p))) {
            begin(m, "XCLAIM");
            batch_add_all(m->batch, names, 2);
            batch_add_words(m->batch,
                            "0 " ID_FORMAT " TIME %" PRId64 " RETRYCOUNT %" PRId64 " FORCE JUSTID",
                            id.ms,
                            id.sequence,
                            p.delivered_ms,
                            (int64_t)p.deliveries);
        }
    }
    buf_deinit(&places);
}

/*
 * An entry may be pending although it is deleted, but XCLAIM takes only those that exist. So each
 * group is made before the entries, on stand-ins, and then leaves the stream empty again.
 */
static void add_group(struct making *m, struct rdb_stream_reader *r, const struct stream_group *g)
{
    uint8_t room[LIMIT_STREAM_NAME_BYTES];
    if (!rdb_stream_require(r, g->name.size <= sizeof room)) {
        return;
    }
    struct bytes name = bytes_copy(room, g->name);
    begin(m, "XGROUP CREATE");
    batch_add(m->batch, name);
    batch_add_words(m->batch,
                    ID_FORMAT " MKSTREAM ENTRIESREAD %" PRId64,
                    g->delivered.ms,
                    g->delivered.sequence,
                    MAX(g->read, STREAM_UNKNOWN));
    add_pending(m, r, name);
    begin(m, "XTRIM");
    batch_add_words(m->batch, "MAXLEN 0");
    begin(m, "XSETID");
    batch_add_words(m->batch, "0-0");
}

static void add_groups(struct making *m)
{
    struct rdb_stream_reader r;
    struct stream_id id;
    rdb_stream_open(&r, &m->r->file->view, &m->item->value);
    m->in = &r.in;
    for (uint64_t pairs; rdb_stream_next_entry(&r, &id, &pairs); rdb_file_pass(m->r->file, &r.in)) {
        for (struct bytes unused; rdb_stream_next_string(&r, &unused);) {
        }
    }
    (void)rdb_stream_summary(&r);
    for (struct stream_group g; rdb_stream_next_group(&r, &g);) {
        add_group(m, &r, &g);
    }
    end_reading(m);
    rdb_stream_close(&r);
}

/* Redis loads counters that contradict the entries, which XSETID would refuse. */
static struct stream_summary correct(struct stream_summary s, uint64_t length, struct stream_id top)
{
    s.length = length;
    s.added = MIN(MAX(s.added, length), (uint64_t)INT64_MAX);
    if (stream_id_is_before(s.last, top)) {
        s.last = top;
    }
    if (stream_id_is_before(s.last, s.max_deleted)) {
        s.max_deleted = s.last;
    }
    return s;
}

static void add_entries(struct making *m)
{
    struct stream_id top = STREAM_ID_MIN;
    uint64_t length = 0;
    struct rdb_stream_reader r;
    struct stream_id id;
    rdb_stream_open(&r, &m->r->file->view, &m->item->value);
    m->in = &r.in;
    for (uint64_t pairs; rdb_stream_next_entry(&r, &id, &pairs); top = id, length++) {
        begin(m, "XADD");
        batch_add_words(m->batch, ID_FORMAT, id.ms, id.sequence);
        for (struct bytes string; rdb_stream_next_string(&r, &string);) {
            batch_add(m->batch, string);
        }
    }
    struct stream_summary s = correct(rdb_stream_summary(&r), length, top);
    if (s.length == 0) {
        begin(m, "XADD");
        batch_add_words(m->batch, "MAXLEN 0 0-1 stand in");
    }
    begin(m, "XSETID");
    batch_add_words(m->batch,
                    ID_FORMAT " ENTRIESADDED %" PRIu64 " MAXDELETEDID " ID_FORMAT,
                    s.last.ms,
                    s.last.sequence,
                    s.added,
                    s.max_deleted.ms,
                    s.max_deleted.sequence);
    end_reading(m);
    rdb_stream_close(&r);
}

bool recreate_is_whole(const struct rdb_item *item, uint64_t whole_weight)
{
    return item->weight <= whole_weight && item->value.bytes.size <= whole_weight &&
           !item->is_miscounted;
}

/* Stand-ins that are trimmed count until they are swept, which may be after the load. */
uint64_t recreate_counted_bytes(const struct rdb_item *item)
{
    struct estimate e = item->estimate;
    if (item->type == OBJECT_TYPE_STREAM && !recreate_is_whole(item, RECREATE_WHOLE_WEIGHT)) {
        for (uint64_t i = 0; i <= e.pending; i++) {
            estimate_add_part(&e, ESTIMATE_ENTRY, STAND_IN_BYTES);
        }
    }
    return estimate_total(&e, item->type, item->key, item->expires_ms);
}

bool recreate_check_memory(struct rdb_item *item, const struct preflight_limits *limits)
{
    if (item->kind != RDB_ITEM_KEY || item->obstacle != NULL ||
        recreate_is_whole(item, RECREATE_WHOLE_WEIGHT)) {
        return true;
    }
    /* All arguments of XADD count as its element. */
    uint64_t element = item->largest + (item->type == OBJECT_TYPE_STREAM ? item->key.size : 0);
    const struct rdb_module *module = rdb_module_of(item->type);
    bool goes_in_pieces = rdb_item_is_bitmap(item) || (module != NULL && module->goes_in_pieces);
    if (element > limits->element_bytes) {
        item->obstacle = "an element is too large " MEMORY_HINT;
    } else if (!goes_in_pieces && item->text.size + BATCH_MEMORY_BYTES > limits->request_bytes) {
        item->obstacle = "its value is too large " MEMORY_HINT;
    }
    return item->obstacle == NULL;
}

static void add_bitmap(struct making *m)
{
    struct bytes text = m->item->text;
    struct bytes page;
    begin(m, "SETBIT");
    batch_add_words(m->batch, "%" PRIu64 " 0", (uint64_t)text.size * CHAR_BIT - 1);
    for (size_t at = 0; !m->is_stopped && (page = rdb_next_bitmap_page(text, &at)).size > 0;
         at += page.size) {
        begin(m, "SETRANGE");
        batch_add_words(m->batch, "%zu", at);
        batch_add(m->batch, page);
    }
}

static void add_of_module(void *ctx, struct bytes first, struct bytes second)
{
    struct making *m = ctx;
    if (!m->is_stopped) {
        begin(m, rdb_module_of(m->item->type)->recreated_by);
        batch_add(m->batch, first);
        batch_add(m->batch, second);
    }
}

bool recreate_key(const struct recreation *r, const struct rdb_item *item)
{
    ensure(item->kind == RDB_ITEM_KEY && item->obstacle == NULL);
    struct making m = {.r = r, .item = item, .batch = r->batch};
    size_t size = item->value.bytes.size;
    if (recreate_is_whole(item, r->whole_weight)) {
        restore(&m, &item->value, item->expires_ms);
        r->batch->weight += item->weight > size ? item->weight - size : 0;
        return !m.is_stopped;
    }
    /* Restoring an empty string fails if the key exists, which the later commands would not. */
    restore(&m, &(struct rdb_value){.bytes = bytes_of("", 1), .version = RDB_VERSION}, 0);
    begin(&m, "DEL");
    if (rdb_item_is_bitmap(item)) {
        add_bitmap(&m);
    } else if (item->type == OBJECT_TYPE_STRING) {
        begin(&m, "SET");
        batch_add(r->batch, item->text);
    } else if (rdb_module_of(item->type) != NULL) {
        rdb_module_of(item->type)->recreate(item->text, add_of_module, &m);
    } else if (item->type == OBJECT_TYPE_STREAM) {
        add_groups(&m);
        add_entries(&m);
    } else {
        add_elements(&m);
    }
    if (item->expires_ms != 0) {
        begin(&m, "PEXPIREAT");
        batch_add_words(r->batch, "%" PRIu64, item->expires_ms);
    }
    return !m.is_stopped;
}
