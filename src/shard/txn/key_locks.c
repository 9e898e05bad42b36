/*
 * Often nobody asks for a key between a vote and its outcome, least of all on a follower. So the
 * locks of the latest votes are only counted. They enter the map at a lookup, or if they are many.
 */
#include "shard/txn/key_locks.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/omap.h"

/* In the map, a whole database is named by its number with this bit set, and no key. */
#define LOCK_OF_DATABASE 0x80u
/* A holder is stored as its id and one byte that is 1 for an exclusive lock. */
#define ID_BYTES sizeof(struct txn_id)
#define HOLDER_BYTES (ID_BYTES + 1u)

#define DEFERRED_VOTES_MAX 64u

struct deferred {
    struct txn_id id;
    struct bytes locks;
};

/* Invariant: each granted lock is counted, and is either in `map` or in `deferred`. */
struct key_locks {
    struct omap map;           /* database, key → holders; never ordered */
    struct deferred *deferred; /* DEFERRED_VOTES_MAX, oldest first; NULL until needed */
    size_t deferred_count;
    size_t deferred_bytes;
    bool may_overlap;
    struct buf name; /* scratch */
    uint32_t counts[DATABASE_COUNT];
    uint32_t whole_counts[DATABASE_COUNT]; /* those of them that lock the whole database */
};

struct key_locks *key_locks_create(bool may_overlap)
{
    struct key_locks *k = mem_alloc_zero(sizeof *k);
    buf_init(&k->name, 1 + LIMIT_KEY_BYTES);
    k->may_overlap = may_overlap;
    return k;
}

void key_locks_destroy(struct key_locks *k)
{
    omap_deinit(&k->map);
    buf_deinit(&k->name);
    mem_free(k->deferred);
    mem_free(k);
}

/* Returns the holders of exactly this lock, if any, and leaves its name in k->name. */
static struct bytes holders_of(struct key_locks *k, const struct txn_lock *l)
{
    struct omap_item item;
    uint8_t first = (uint8_t)(l->database | (l->is_database ? LOCK_OF_DATABASE : 0u));
    bool is_locked = omap_get(&k->map, key_name(&k->name, first, l->key), &item);
    return is_locked ? blob_bytes(item.value) : (struct bytes){0};
}

static bool is_exclusive(struct bytes holders)
{
    return holders.size > 0 && holders.data[ID_BYTES] == 1;
}

/* An exclusive holder stands first. A head shares such a lock with its own piece. */
static struct blob *with_holder(struct bytes before, const struct txn_id *id, bool exclusively)
{
    struct blob *after = blob_create(before.size + HOLDER_BYTES);
    uint8_t *added = after->data + (exclusively ? 0 : before.size);
    bytes_copy(after->data + (exclusively ? HOLDER_BYTES : 0), before);
    bytes_copy(added, txn_id_name(id));
    added[ID_BYTES] = exclusively ? 1 : 0;
    return after;
}

static void index_vote(struct key_locks *k, struct deferred vote)
{
    /* All written keys have the same holder, and so share one value. */
    struct blob *writer = with_holder((struct bytes){0}, &vote.id, true);
    for (struct txn_lock l; txn_lock_next(&vote.locks, &l);) {
        struct bytes before = holders_of(k, &l);
        ensure(before.size == 0 || l.is_database || k->may_overlap ||
               (!l.is_exclusive && !is_exclusive(before)));
        struct blob *after = before.size == 0 && l.is_exclusive
                                 ? blob_ref(writer)
                                 : with_holder(before, &vote.id, l.is_exclusive);
        omap_put_later(&k->map, buf_bytes(&k->name), after);
    }
    blob_unref(writer);
}

static void index_deferred(struct key_locks *k)
{
    for (size_t i = 0; i < k->deferred_count; i++) {
        index_vote(k, k->deferred[i]);
    }
    k->deferred_count = 0;
    k->deferred_bytes = 0;
}

/* Returns false if the vote's locks are in the map. */
static bool drop_deferred(struct key_locks *k, const struct txn_id *id)
{
    for (size_t i = 0; i < k->deferred_count; i++) {
        if (txn_id_equal(&k->deferred[i].id, id)) {
            k->deferred_bytes -= k->deferred[i].locks.size;
            k->deferred_count--;
            memmove(k->deferred + i,
                    k->deferred + i + 1,
                    (k->deferred_count - i) * sizeof k->deferred[0]);
            return true;
        }
    }
    return false;
}

static void remove_holder(struct key_locks *k, const struct txn_id *id, const struct txn_lock *l)
{
    struct bytes before = holders_of(k, l);
    if (before.size == HOLDER_BYTES) {
        ensure(memcmp(before.data, id, ID_BYTES) == 0);
        omap_remove(&k->map, buf_bytes(&k->name));
        return;
    }
    ensure(before.size > HOLDER_BYTES);
    struct blob *after = blob_create(before.size - HOLDER_BYTES);
    size_t size = 0;
    for (size_t i = 0; i < before.size; i += HOLDER_BYTES) {
        if (memcmp(before.data + i, id, ID_BYTES) != 0) {
            ensure(size < after->size); /* The transaction must be among the holders. */
            memcpy(after->data + size, before.data + i, HOLDER_BYTES);
            size += HOLDER_BYTES;
        }
    }
    omap_put_later(&k->map, buf_bytes(&k->name), after);
}

void key_locks_grant(struct key_locks *k, const struct txn_id *id, struct bytes locks)
{
    if (k->deferred == NULL) {
        k->deferred = mem_alloc(DEFERRED_VOTES_MAX * sizeof k->deferred[0]);
    }
    k->deferred[k->deferred_count++] = (struct deferred){*id, locks};
    k->deferred_bytes += locks.size;
    if (k->deferred_bytes > KEY_LOCKS_DEFERRED_BYTES || k->deferred_count == DEFERRED_VOTES_MAX) {
        index_deferred(k);
    }
    for (struct txn_lock l; txn_lock_next(&locks, &l);) {
        k->counts[l.database]++;
        k->whole_counts[l.database] += l.is_database ? 1 : 0;
    }
}

void key_locks_release(struct key_locks *k, const struct txn_id *id, struct bytes locks)
{
    bool is_deferred = drop_deferred(k, id);
    for (struct txn_lock l; txn_lock_next(&locks, &l);) {
        ensure(k->counts[l.database] > 0);
        k->counts[l.database]--;
        k->whole_counts[l.database] -= l.is_database ? 1 : 0;
        if (!is_deferred) {
            remove_holder(k, id, &l);
        }
    }
}

bool key_locks_find(struct key_locks *k, const struct txn_lock *l, struct key_holder *out_holder)
{
    if ((l->is_database ? k->whole_counts : k->counts)[l->database] == 0) {
        return false;
    }
    index_deferred(k);
    struct bytes holders = holders_of(k, l);
    if (holders.size == 0) {
        return false;
    }
    memcpy(&out_holder->id, holders.data, ID_BYTES);
    out_holder->is_exclusive = is_exclusive(holders);
    return true;
}

bool key_locks_has_any(const struct key_locks *k, uint8_t database)
{
    return k->counts[database] > 0;
}

uint64_t key_locks_memory(const struct key_locks *k)
{
    return sizeof *k + omap_memory(&k->map);
}
