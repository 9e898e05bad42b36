#include "command/rdb/collection.h"

#include <math.h>

#include "model/keyspace/hash.h"

/* The two lengths of an item, or its length and its score, take at most this much. */
#define ITEM_EXTRA_BYTES 13u
#define EXPIRY_EXTRA_BYTES 9u
/*
 * A byte of an uncompressed payload becomes at most this many bytes of pages. The worst case is a
 * sorted set, which stores each member twice, with three bytes for a member and its score.
 */
#define PAGE_BYTES_PER_BYTE 16u
/* At worst, half of a payload is a name and the rest has entries of ten bytes that repeat it. */
#define SHARED_NAMES_DIVISOR (2u * 2u * 10u * PAGE_BYTES_PER_BYTE * PAGE_BYTES_PER_BYTE)
/* The root and the last leaf may count as whole pages although they are nearly empty. */
#define SPARE_BYTES (2u * LIMIT_PAGE_BYTES)

/* ---- writing --------------------------------------------------------------------------------- */

static void append_string(struct tree *t, struct buf *out, struct bytes string)
{
    if (pages_spend(&t->pages, WORK_ITEM) && !rdb_append_string(t->pages.view, out, string)) {
        pages_fail(&t->pages, STATUS_NOT_CACHED);
    }
}

static void append_score(struct buf *out, double score)
{
    uint64_t bits = 0;
    memcpy(&bits, &score, sizeof bits);
    buf_append_u64(out, bits);
}

/* Only a hash that needs it gets a form with expiries, because Redis 7.0 reads none of them. */
static enum rdb_expiries needed_form(const struct tree *t, enum rdb_expiries form)
{
    ensure(form != RDB_EXPIRIES_PACKED);
    return t->expiries.count > t->fields.hidden ? form : RDB_EXPIRIES_NONE;
}

uint8_t rdb_collection_type_byte(const struct tree *t, enum rdb_expiries form)
{
    if (needed_form(t, form) == RDB_EXPIRIES_NONE) {
        return rdb_plain_type(t->type);
    }
    return form == RDB_EXPIRIES_BEFORE ? RDB_TYPE_EXPIRING_HASH_2 : RDB_TYPE_EXPIRING_HASH;
}

/* Returns false if the element might leave no room for the footer. */
static bool append_element(struct tree *t,
                           enum rdb_expiries form,
                           struct buf *out,
                           struct element_parts e)
{
    const struct type_ops *ops = type_ops(t->type);
    size_t extra = ITEM_EXTRA_BYTES + (form != RDB_EXPIRIES_NONE ? EXPIRY_EXTRA_BYTES : 0);
    if (e.name.size + e.value.size + extra + RDB_FOOTER_BYTES > buf_room(out)) {
        return false;
    }
    if (form == RDB_EXPIRIES_BEFORE) {
        rdb_append_length(out, e.expires_ms != 0 ? e.expires_ms - t->expiries.first_ms + 1 : 0);
    }
    append_string(t, out, e.name);
    if (ops->has_values) {
        append_string(t, out, e.value);
    } else if (ops->has_scores) {
        append_score(out, e.score);
    }
    if (form == RDB_EXPIRIES_BEHIND) {
        buf_append_u64(out, e.expires_ms != 0 ? e.expires_ms : UINT64_MAX);
    }
    return true;
}

static bool is_sound(const struct tree *t, struct element_parts e)
{
    return !isnan(e.score) && (e.expires_ms == 0 ||
                               (e.expires_ms >= t->expiries.first_ms && e.expires_ms <= INT64_MAX));
}

bool rdb_collection_append(struct tree *t, enum rdb_expiries form, struct rdb_output *out)
{
    uint64_t left = type_ops(t->type)->count(t);
    struct item item;
    form = needed_form(t, form);
    if (form == RDB_EXPIRIES_BEFORE) {
        buf_append_u64(out->buf, t->expiries.first_ms);
    }
    rdb_append_length(out->buf, left);
    tree_range(t, 0, left + t->fields.hidden, TREE_FORWARD);
    tree_expect_range(t);
    while (tree_next(t, &item)) {
        if (hash_hides(t, &item)) {
            continue;
        }
        struct element_parts e = type_ops(t->type)->decode(t, &item);
        out->is_unsound |= !is_sound(t, e);
        if (!rdb_output_drain(out) || !append_element(t, form, out->buf, e)) {
            return false;
        }
        left--;
    }
    out->is_unsound |= left != 0;
    return true;
}

bool rdb_collection_dump(struct tree *t, struct buf *out)
{
    uint8_t type = rdb_collection_type_byte(t, RDB_EXPIRIES_BEFORE);
    if (type_ops(t->type)->count(t) + ITEM_EXTRA_BYTES + RDB_FOOTER_BYTES > buf_room(out)) {
        return false; /* Each element takes at least a byte. */
    }
    buf_append(out, &type, sizeof type);
    if (!rdb_collection_append(t, RDB_EXPIRIES_BEFORE, &(struct rdb_output){.buf = out})) {
        return false;
    }
    if (tree_is_good(t) && !rdb_append_footer(t->pages.view, out, 0)) {
        pages_fail(&t->pages, STATUS_NOT_CACHED);
    }
    return true;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* A stop fails the tree at once, so that nothing tries to pause after it. */
static enum rdb_verdict verdict_of(const struct rdb_reader *r, struct tree *t)
{
    if (r->in.verdict == RDB_STOPPED) {
        pages_fail(&t->pages, STATUS_NOT_CACHED);
    }
    return r->in.verdict;
}

static enum rdb_verdict restore_list(struct rdb_reader *r, struct tree *t)
{
    struct tree_loader loader;
    struct element_parts element;
    tree_loader_begin(&loader, t);
    while (tree_is_good(t) && rdb_reader_next(r, &element)) {
        tree_loader_add(&loader, &(struct item){.value = element.name});
    }
    enum rdb_verdict verdict = verdict_of(r, t);
    tree_loader_end(&loader);
    return verdict;
}

static enum rdb_verdict gather(struct rdb_reader *r, struct worktable *w)
{
    struct element_parts element;
    while (tree_is_good(w->tree) && rdb_reader_next(r, &element)) {
        uint32_t count = w->count;
        struct element *e = worktable_put(w, element.name, element.value);
        if (e == NULL || w->count == count) {
            return RDB_BAD_FORMAT; /* The name is a duplicate, unless the tree has failed. */
        }
        e->score = r->expiries != RDB_EXPIRIES_NONE ? (double)element.expires_ms : element.score;
    }
    return verdict_of(r, w->tree);
}

static enum rdb_verdict restore_named(struct rdb_reader *r, struct tree *t, uint64_t seed)
{
    struct worktable table;
    worktable_init(&table, t, r->count, seed);
    enum rdb_verdict verdict = gather(r, &table);
    if (verdict == RDB_GOOD && tree_is_good(t) && r->expiries != RDB_EXPIRIES_NONE) {
        hash_load_expiring(&table);
    } else if (verdict == RDB_GOOD && tree_is_good(t)) {
        type_ops(t->type)->load(&table);
    }
    worktable_deinit(&table);
    return verdict;
}

enum rdb_verdict rdb_collection_restore(struct tree *t, struct bytes payload, uint64_t seed)
{
    struct rdb_reader r;
    rdb_reader_open(&r, t->pages.view, payload);
    enum rdb_verdict verdict =
        type_ops(t->type)->load == NULL ? restore_list(&r, t) : restore_named(&r, t, seed);
    rdb_reader_close(&r);
    return verdict == RDB_GOOD && t->count == 0 ? RDB_BAD_FORMAT : verdict;
}

uint64_t rdb_collection_size_max(struct bytes payload)
{
    enum object_type type;
    /* The entries of a stream may share the names of their fields, which pages repeat. */
    bool is_stream =
        payload.size > RDB_FOOTER_BYTES && rdb_collection_type(payload, &type) == RDB_STREAM;
    /* A large payload reaches the limit anyway, so it is not searched for compressed strings. */
    uint64_t size = payload.size < LIMIT_CHANGED_PAGES_BYTES / PAGE_BYTES_PER_BYTE
                        ? rdb_unpacked_size_max(payload) * PAGE_BYTES_PER_BYTE
                        : LIMIT_CHANGED_PAGES_BYTES;
    if (is_stream && size < LIMIT_CHANGED_PAGES_BYTES) {
        size += size * size / SHARED_NAMES_DIVISOR;
    }
    return SPARE_BYTES + MIN(size, LIMIT_CHANGED_PAGES_BYTES);
}
