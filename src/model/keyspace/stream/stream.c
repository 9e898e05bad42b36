#include "model/keyspace/stream/internal.h"

#define KEY_BYTES (1u + STREAM_ID_BYTES)
#define ERA_MAX (UINT8_MAX - STREAM_TAG_ENTRY)
/* This size or count in a body says that the real one follows in four bytes. */
#define SIZE_LONG UINT8_MAX

/* A sweep removes this many items. Commands help a chore, since their locks may keep it away. */
#define SWEEP_IN_COMMAND 1024u
#define SWEEP_BESIDE_CHORE 64u
#define SWEEP_IN_CHORE 8192u
/* A chore copies a rest of this size to new pages, if it fills only one in so many of the old. */
#define REBUILT_BYTES_MAX (8u * MIB)
#define REBUILT_ONE_IN 8u

void stream_id_encode(struct encoder *e, struct stream_id id)
{
    put_u64_be(encoder_advance(e, sizeof id.ms), id.ms);
    put_u64_be(encoder_advance(e, sizeof id.sequence), id.sequence);
}

struct stream_id stream_id_decode(struct decoder *d)
{
    uint8_t bytes[STREAM_ID_BYTES] = {0};
    decode_into(d, bytes, sizeof bytes);
    return (struct stream_id){get_u64_be(bytes), get_u64_be(bytes + sizeof(uint64_t))};
}

/* ---- the summary ----------------------------------------------------------------------------- */

static bool decode_summary(struct bytes annex, struct stream_summary *out)
{
    struct decoder d = decoder_of(annex);
    out->length = decode_u64(&d);
    out->added = decode_u64(&d);
    out->last = stream_id_decode(&d);
    out->top = stream_id_decode(&d);
    out->max_deleted = stream_id_decode(&d);
    out->serial = decode_u64(&d);
    out->trimmed = decode_u64(&d);
    out->dropped = decode_u64(&d);
    out->era = decode_u8(&d);
    out->needs_chore = decode_bool(&d);
    return decoder_is_done(&d) && out->era <= ERA_MAX;
}

static struct bytes encode_summary(struct stream *s)
{
    const struct stream_summary *m = &s->summary;
    struct encoder e = encoder_of(s->annex, sizeof s->annex);
    encode_u64(&e, m->length);
    encode_u64(&e, m->added);
    stream_id_encode(&e, m->last);
    stream_id_encode(&e, m->top);
    stream_id_encode(&e, m->max_deleted);
    encode_u64(&e, m->serial);
    encode_u64(&e, m->trimmed);
    encode_u64(&e, m->dropped);
    encode_u8(&e, m->era);
    encode_u8(&e, m->needs_chore ? 1 : 0);
    return bytes_of(s->annex, sizeof s->annex);
}

bool stream_summary(const struct object *object, struct stream_summary *out_summary)
{
    return object->type == OBJECT_TYPE_STREAM && decode_summary(tree_annex_of(object), out_summary);
}

void stream_open(struct stream *s, struct tree *t)
{
    struct stream_summary *m = &s->summary;
    s->tree = t;
    s->exists = decode_summary(t->annex, m);
    if (s->exists != (t->annex.size > 0) || m->length > t->count ||
        m->trimmed > t->count - m->length) {
        pages_damaged(&t->pages);
    }
}

/* ---- sweeping -------------------------------------------------------------------------------- */

static uint64_t first_rank(const struct stream *s)
{
    return s->tree->count - s->summary.length;
}

/* Less than a page is left alone, so that XADD with MAXLEN seldom writes the first leaf. */
static bool is_worth_sweeping(const struct stream *s)
{
    const struct stream_summary *m = &s->summary;
    return m->dropped > 0 || m->trimmed > m->length ||
           m->trimmed * tree_mean_item_bytes(s->tree) >= LIMIT_PAGE_BYTES;
}

static void sweep_entries(struct stream *s, uint64_t budget)
{
    uint64_t count = MIN(s->summary.trimmed, budget);
    tree_remove(s->tree, first_rank(s) - s->summary.trimmed, count);
    s->summary.trimmed -= count;
}

static void seal(struct stream *s, uint64_t budget)
{
    if (is_worth_sweeping(s)) {
        sweep_entries(s, budget);
        stream_sweep_groups(s, budget);
    }
    s->summary.needs_chore = is_worth_sweeping(s);
    tree_set_annex(s->tree, encode_summary(s));
}

void stream_seal(struct stream *s)
{
    if (s->exists && (s->tree->is_changed || !bytes_equal(s->tree->annex, encode_summary(s)))) {
        seal(s, s->summary.needs_chore ? SWEEP_BESIDE_CHORE : SWEEP_IN_COMMAND);
    }
}

bool stream_needs_chore(const struct object *object)
{
    struct stream_summary summary;
    return stream_summary(object, &summary) && summary.needs_chore;
}

/* A tree keeps the numbers of unused pages, and COPY would count those. */
static void rebuild_if_sparse(struct tree *t)
{
    struct tree successor;
    struct tree_loader loader;
    struct item item;
    uint64_t bytes = t->count * tree_mean_item_bytes(t);
    if (bytes > REBUILT_BYTES_MAX ||
        bytes / LIMIT_PAGE_BYTES >= t->pages.extent.count / REBUILT_ONE_IN) {
        return;
    }
    tree_open_successor(t, &successor);
    tree_set_annex(&successor, t->annex);
    tree_loader_begin(&loader, &successor);
    tree_range(t, 0, t->count, TREE_FORWARD);
    while (tree_is_good(&successor) && tree_next(t, &item)) {
        tree_loader_add(&loader, &item);
    }
    pages_fail(&successor.pages, tree_status(t));
    tree_loader_end(&loader);
    if (tree_status(&successor) == STATUS_TOO_LARGE) {
        tree_close(&successor); /* The size was only an estimate. */
    } else {
        tree_adopt(t, &successor);
    }
}

void stream_sweep(struct tree *t)
{
    struct stream s;
    stream_open(&s, t);
    seal(&s, SWEEP_IN_CHORE);
    if (!s.summary.needs_chore) {
        rebuild_if_sparse(t);
    }
    tree_copy_annex(t, t->annex); /* The tree outlives the stream that it has borrowed from. */
}

/* ---- bodies ---------------------------------------------------------------------------------- */

size_t stream_size_bytes(uint64_t size)
{
    return sizeof(uint8_t) + (size < SIZE_LONG ? 0 : sizeof(uint32_t));
}

static void append_size(struct buf *body, uint64_t size)
{
    uint8_t first = size < SIZE_LONG ? (uint8_t)size : SIZE_LONG;
    buf_append(body, &first, sizeof first);
    if (first == SIZE_LONG) {
        buf_append_u32(body, (uint32_t)size);
    }
}

static uint32_t decode_size(struct decoder *d)
{
    uint8_t first = decode_u8(d);
    return first < SIZE_LONG ? first : decode_u32(d);
}

void stream_body_begin(struct buf *body, uint64_t string_count)
{
    buf_clear(body, SIZE_MAX);
    append_size(body, string_count);
}

void stream_body_add(struct stream *s, struct buf *body, struct bytes string)
{
    struct pages *p = &s->tree->pages;
    append_size(body, string.size);
    if (pages_spend(p, WORK_ITEM) && !view_append(p->view, body, string)) {
        pages_fail(p, STATUS_NOT_CACHED);
    }
}

struct bytes stream_entry_string(struct stream_entry *entry)
{
    return decode_bytes(&entry->strings, decode_size(&entry->strings));
}

/* ---- reading --------------------------------------------------------------------------------- */

static struct bytes key_of(const struct stream *s, struct stream_id id, uint8_t out_key[KEY_BYTES])
{
    struct encoder e = encoder_of(out_key, KEY_BYTES);
    encode_u8(&e, (uint8_t)(STREAM_TAG_ENTRY + s->summary.era));
    stream_id_encode(&e, id);
    return bytes_of(out_key, KEY_BYTES);
}

uint64_t stream_count_before(struct stream *s, struct stream_id id)
{
    uint8_t key[KEY_BYTES];
    if (stream_id_is_before(s->summary.top, id)) {
        return s->summary.length;
    }
    uint64_t rank =
        stream_id_equal(id, STREAM_ID_MIN) ? 0 : tree_rank_of(s->tree, key_of(s, id, key));
    return rank > first_rank(s) ? rank - first_rank(s) : 0;
}

uint64_t stream_count_through(struct stream *s, struct stream_id id)
{
    return stream_id_increment(&id) ? stream_count_before(s, id) : s->summary.length;
}

void stream_range(struct stream *s, uint64_t index, uint64_t count, enum tree_direction direction)
{
    tree_range(s->tree, first_rank(s) + index, count, direction);
    if (count > 1) {
        tree_expect_range(s->tree);
    }
}

bool stream_next(struct stream *s, struct stream_entry *out_entry)
{
    struct item item;
    if (!tree_next(s->tree, &item)) {
        return false;
    }
    struct decoder key = decoder_of(item.key);
    decoder_require(&key, decode_u8(&key) == STREAM_TAG_ENTRY + s->summary.era);
    out_entry->id = stream_id_decode(&key);
    out_entry->strings = decoder_of(item.value);
    out_entry->string_count = decode_size(&out_entry->strings);
    if (!decoder_is_done(&key) || out_entry->string_count >= item.value.size) {
        pages_damaged(&s->tree->pages);
    }
    return tree_is_good(s->tree);
}

bool stream_at(struct stream *s, uint64_t index, struct stream_entry *out_entry)
{
    stream_range(s, index, index < s->summary.length ? 1 : 0, TREE_FORWARD);
    return stream_next(s, out_entry);
}

bool stream_find(struct stream *s, struct stream_id id, struct stream_entry *out_entry)
{
    return stream_at(s, stream_count_before(s, id), out_entry) &&
           stream_id_equal(out_entry->id, id);
}

static struct stream_id id_at(struct stream *s, uint64_t index)
{
    struct stream_entry entry;
    return stream_at(s, index, &entry) ? entry.id : STREAM_ID_MIN;
}

struct stream_id stream_first_id(struct stream *s)
{
    return id_at(s, 0);
}

/* ---- changing -------------------------------------------------------------------------------- */

void stream_append(struct stream *s,
                   struct stream_id id,
                   struct bytes body,
                   struct tree_loader *loader)
{
    uint8_t key[KEY_BYTES];
    struct item item = {.key = key_of(s, id, key), .value = body};
    ensure(stream_id_is_before(s->summary.last, id));
    if (loader != NULL) {
        tree_loader_add(loader, &item);
    } else {
        tree_insert(s->tree, s->tree->count, &item);
    }
    s->exists = true;
    s->summary.length++;
    s->summary.added++;
    s->summary.last = s->summary.top = id;
}

/* An emptied stream may go back before its trimmed entries. A new era keeps the keys in order. */
void stream_set_last(struct stream *s, struct stream_id id)
{
    struct stream_summary *m = &s->summary;
    ensure(!stream_id_is_before(id, m->top));
    if (m->length == 0) {
        sweep_entries(s, m->era == ERA_MAX ? m->trimmed : 0);
        m->era = m->trimmed > 0 ? (uint8_t)(m->era + 1) : 0;
    }
    m->last = id;
    s->tree->is_changed = true;
}

bool stream_delete(struct stream *s, struct stream_id id)
{
    struct stream_entry entry;
    if (!stream_find(s, id, &entry)) {
        return false;
    }
    tree_remove(s->tree, s->tree->rank, 1);
    s->summary.length--;
    if (stream_id_equal(id, s->summary.top)) {
        s->summary.top = id_at(s, s->summary.length - 1);
    }
    return true;
}

void stream_trim(struct stream *s, uint64_t count)
{
    struct stream_summary *m = &s->summary;
    ensure(count <= m->length || !tree_is_good(s->tree));
    m->length -= count;
    m->trimmed += count;
    if (m->length == 0) {
        m->top = STREAM_ID_MIN;
    }
}

/* ---- verifying ------------------------------------------------------------------------------- */

bool stream_verify_row(struct verifier *v)
{
    struct stream s;
    const struct stream_summary *m = &s.summary;
    stream_open(&s, &v->tree);
    v->era = m->era;
    v->serial = m->serial;
    v->balance += (m->length + m->trimmed) * promise_hash(PROMISE_ENTRY, 0, 0);
    v->balance += m->dropped * promise_hash(PROMISE_DROPPED, 0, 0);
    return s.exists && !stream_id_is_before(m->last, m->top);
}

bool stream_verify(struct verifier *v, const struct item *item)
{
    if (item->key.size == 0 || item->key.data[0] < STREAM_TAG_ENTRY) {
        return stream_verify_of_group(v, item);
    }
    struct stream_entry entry = {.strings = decoder_of(item->value)};
    uint32_t count = decode_size(&entry.strings);
    for (; count > 0 && !entry.strings.has_failed && pages_spend(&v->tree.pages, WORK_ITEM);
         count--) {
        (void)stream_entry_string(&entry);
    }
    v->balance -= promise_hash(PROMISE_ENTRY, 0, 0);
    return decoder_is_done(&entry.strings) && item->key.size == KEY_BYTES &&
           item->key.data[0] <= STREAM_TAG_ENTRY + v->era;
}

/* Reading the first entry shows that all live ones are of the present era. */
bool stream_verify_whole(struct verifier *v)
{
    struct stream s;
    stream_open(&s, &v->tree);
    stream_verify_groups(&s);
    (void)stream_first_id(&s);
    return stream_id_equal(id_at(&s, s.summary.length - 1), s.summary.top);
}
