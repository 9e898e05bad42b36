#include "model/keyspace/zset.h"

#include <math.h>

#include "base/codec.h"
#include "model/keyspace/budget.h"
#include "model/keyspace/element.h"
#include "model/keyspace/verify.h"

/*
 * The key of a member's item is a zero byte, the order of its score and the *head* of the member.
 * The field is the rest of the member, so long members with one score and one head share a key.
 * The value is empty, or one byte for the score -0, which sorts like 0.
 */
#define SCORE_BYTES 8u
#define HEAD_AT (1u + SCORE_BYTES)
#define KEY_BYTES 64u
#define HEAD_BYTES (KEY_BYTES - HEAD_AT)

/*
 * Removing a member from the hash costs as much as loading this many. So a large removal rebuilds
 * the sorted set from the members that stay, unless they are more than that for each that goes.
 */
#define REBUILD_KEPT_PER_REMOVED 4u
#define REBUILD_REMOVED_MIN 1024u

/*
 * A removal leaves stale items if both its members and the tree's pages are more than this, unless
 * so few bytes stay that it can rebuild. Then what it changes fits the smallest budget (MEM-5).
 * These numbers and those of the sweep are part of LEVEL_STALE_MEMBERS.
 */
#define STALE_MEMBERS_MIN 1024u
#define STALE_PAGES_MIN 2048u
#define STALE_KEPT_BYTES_MIN (4u * MIB)
/* A sweep reads the whole hash, so it begins only with one stale item for so many pages. */
#define SWEEP_PAGES_PER_STALE 16u
/* One round of it ends after so many bytes, or so many items that may be stale. */
#define SWEEP_BYTES (1u * MIB)
#define SWEEP_SUSPECTS 512u

/* This is the annex. */
struct stale {
    uint64_t count;
    uint64_t balance; /* what these items lack as twins (verify.h) */
    uint32_t place;   /* where the sweep goes on */
    /* The keys that their members had lie between these two, when padded with zeros. */
    uint8_t low[KEY_BYTES];
    uint8_t high[KEY_BYTES];
};
#define STALE_BYTES (20u + 2 * KEY_BYTES)

/* There is room for a further byte, which makes the next possible key. */
struct key_room {
    uint8_t bytes[KEY_BYTES + 1];
};

/* ---- items ----------------------------------------------------------------------------------- */

static struct item item_of(struct bytes member, double score, struct key_room *room)
{
    size_t head = MIN(member.size, HEAD_BYTES);
    room->bytes[0] = 0;
    put_u64_be(room->bytes + 1, element_score_order(score));
    if (head > 0) {
        memcpy(room->bytes + HEAD_AT, member.data, head);
    }
    return (struct item){
        .key = bytes_of(room->bytes, HEAD_AT + head),
        .field = bytes_of(head < member.size ? member.data + head : NULL, member.size - head),
        .value = bytes_of("-", score == 0 && signbit(score) ? 1 : 0),
    };
}

static struct bytes value_of(double score, uint8_t out_value[SCORE_BYTES])
{
    uint64_t bits = 0;
    memcpy(&bits, &score, sizeof bits);
    put_u64_le(out_value, bits);
    return bytes_of(out_value, SCORE_BYTES);
}

static double score_of(struct tree *t, struct bytes value)
{
    double score = NAN;
    if (value.size == SCORE_BYTES) {
        uint64_t bits = get_u64_le(value.data);
        memcpy(&score, &bits, sizeof score);
    }
    if (isnan(score)) {
        pages_damaged(&t->pages);
        return 0;
    }
    return score;
}

void zset_decode(struct tree *t,
                 const struct item *item,
                 struct bytes *out_member,
                 double *out_score)
{
    struct bytes key = item->key;
    if (key.size < HEAD_AT) {
        *out_member = item->field;
        *out_score = score_of(t, item->value);
        return;
    }
    *out_member = bytes_of(key.data + HEAD_AT, key.size - HEAD_AT + item->field.size);
    *out_score = item->value.size > 0 ? -0.0 : element_score_of_order(get_u64_be(key.data + 1));
}

bool zset_next(struct tree *t, struct bytes *out_member, double *out_score)
{
    struct item item;
    if (!tree_next(t, &item)) {
        return false;
    }
    zset_decode(t, &item, out_member, out_score);
    return true;
}

static bool read_rank(struct tree *t, uint64_t rank, struct bytes *out_member, double *out_score)
{
    tree_range(t, rank, 1, TREE_FORWARD);
    return zset_next(t, out_member, out_score);
}

/* ---- finding --------------------------------------------------------------------------------- */

/* Fails the tree unless the rank is below `end`. */
static uint64_t checked(struct tree *t, uint64_t rank, uint64_t end)
{
    if (rank >= end) {
        pages_damaged(&t->pages);
    }
    return tree_is_good(t) ? rank : 0;
}

static uint64_t rank_of_key(struct tree *t, struct bytes key)
{
    return checked(t, tree_rank_of(t, key), zset_count(t) + 1);
}

/* Finds a side of the name among the ranks from `low` up to `high`, by bisection. */
static uint64_t bisect(struct tree *t,
                       uint64_t low,
                       uint64_t high,
                       struct bytes name,
                       enum zset_side side)
{
    struct bytes member;
    double score = 0;
    while (low < high && read_rank(t, low + (high - low) / 2, &member, &score)) {
        uint64_t middle = t->rank;
        int order = element_compare(t, member, name);
        if (order < 0 || (order == 0 && side == ZSET_BEHIND)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Finds a side of the name among the members with this score. *out_ties of those before it share
 * its key. */
static uint64_t locate(struct tree *t,
                       struct bytes name,
                       double score,
                       enum zset_side side,
                       uint64_t *out_ties)
{
    struct key_room room;
    struct item item = item_of(name, score, &room);
    uint64_t low = rank_of_key(t, item.key);
    uint64_t rank = low;
    if (item.field.size > 0 || side == ZSET_BEHIND) {
        room.bytes[item.key.size++] = 0;
        rank = bisect(t, low, rank_of_key(t, item.key), name, side);
    }
    *out_ties = rank - low;
    return rank;
}

uint64_t zset_rank(struct tree *t, struct bytes member, double score)
{
    uint64_t ties = 0;
    return checked(t, locate(t, member, score, ZSET_BEFORE, &ties), zset_count(t));
}

uint64_t zset_rank_by_score(struct tree *t, double score, enum zset_side side)
{
    uint8_t key[HEAD_AT] = {0};
    put_u64_be(key + 1, element_score_order(score) + (side == ZSET_BEHIND ? 1 : 0));
    return rank_of_key(t, bytes_of(key, sizeof key));
}

uint64_t zset_rank_by_name(struct tree *t, struct bytes name, enum zset_side side)
{
    uint64_t count = zset_count(t);
    uint64_t ties = 0;
    struct bytes member;
    double lowest = 0;
    double highest = 0;
    if (count == 0 || !read_rank(t, 0, &member, &lowest) ||
        !read_rank(t, count - 1, &member, &highest)) {
        return 0;
    }
    return lowest == highest ? locate(t, name, lowest, side, &ties)
                             : bisect(t, 0, count, name, side);
}

void zset_expect_score(struct tree *t, double score)
{
    struct key_room room;
    tree_expect(t, item_of((struct bytes){0}, score, &room).key);
}

/* ---- stale items ----------------------------------------------------------------------------- */

static struct stale stale_of(struct bytes annex)
{
    struct stale s = {0};
    if (annex.size == STALE_BYTES) {
        struct decoder d = decoder_of(annex);
        s.count = decode_u64(&d);
        s.balance = decode_u64(&d);
        s.place = decode_u32(&d);
        bytes_copy(s.low, decode_bytes(&d, KEY_BYTES));
        bytes_copy(s.high, decode_bytes(&d, KEY_BYTES));
    }
    return s;
}

static void put_stale(struct tree *t, const struct stale *s)
{
    uint8_t annex[STALE_BYTES];
    struct encoder e = encoder_of(annex, sizeof annex);
    encode_u64(&e, s->count);
    encode_u64(&e, s->balance);
    encode_u32(&e, s->place);
    encode_bytes(&e, bytes_of(s->low, KEY_BYTES));
    encode_bytes(&e, bytes_of(s->high, KEY_BYTES));
    tree_copy_annex(t, bytes_of(annex, s->count > 0 ? sizeof annex : 0));
}

static uint64_t twin_hash(struct tree *t, struct bytes member, double score)
{
    return promise_hash(PROMISE_TWIN, element_hash(t, t->seed, member), element_score_order(score));
}

/* Says that the member's stale item is removed, or in use again. */
static void forget_stale(struct tree *t, struct bytes member, double score)
{
    struct stale s = stale_of(t->annex);
    ensure(s.count > 0);
    s.count--;
    s.balance -= twin_hash(t, member, score);
    put_stale(t, &s);
}

static bool is_suspect(const struct stale *s, struct bytes member, double score)
{
    struct key_room key = {0};
    (void)item_of(member, score, &key);
    return s->count > 0 && memcmp(s->low, key.bytes, KEY_BYTES) <= 0 &&
           memcmp(key.bytes, s->high, KEY_BYTES) <= 0;
}

/* Takes the contents of an item of the hash, which is stale if it has no twin. */
static bool is_stale(struct tree *t, struct bytes member, double score)
{
    struct stale s = stale_of(t->annex);
    struct bytes found;
    double found_score = 0;
    uint64_t ties = 0;
    if (!is_suspect(&s, member, score)) {
        return false;
    }
    uint64_t rank = locate(t, member, score, ZSET_BEFORE, &ties);
    return rank == zset_count(t) || !read_rank(t, rank, &found, &found_score) ||
           found_score != score || element_compare(t, found, member) != 0;
}

/* Returns true if the hash's item with this rank is stale. It then may forget it as well. */
static bool is_stale_at(struct tree *t, uint64_t rank, bool forgets)
{
    struct bytes member;
    double score = 0;
    if (!read_rank(t, rank, &member, &score)) {
        return false;
    }
    struct blob *held = tree_hold(t);
    bool is_found = is_stale(t, member, score);
    if (is_found && forgets) {
        forget_stale(t, member, score);
    }
    blob_unref(held);
    return is_found;
}

bool zset_is_stale(struct tree *t, uint64_t rank)
{
    return t->type == OBJECT_TYPE_ZSET && t->annex.size > 0 && is_stale_at(t, rank, false);
}

/* Makes the hash's items of `count` members from `rank` on stale. The caller removes the twins. */
static void leave_stale(struct tree *t, uint64_t rank, uint64_t count)
{
    struct stale s = stale_of(t->annex);
    struct bytes member;
    double score = 0;
    reached("keyspace: a removal leaves stale items");
    tree_range(t, rank, count, TREE_FORWARD);
    tree_expect_range(t);
    while (zset_next(t, &member, &score)) {
        struct key_room key = {0};
        (void)item_of(member, score, &key);
        if (s.count == 0 || memcmp(key.bytes, s.low, KEY_BYTES) < 0) {
            memcpy(s.low, key.bytes, KEY_BYTES);
        }
        if (memcmp(key.bytes, s.high, KEY_BYTES) > 0) {
            memcpy(s.high, key.bytes, KEY_BYTES);
        }
        s.count++;
        s.balance += twin_hash(t, member, score);
    }
    put_stale(t, &s);
}

bool zset_needs_chore(const struct object *object)
{
    struct bytes annex = tree_annex_of(object);
    if (annex.size == 0) {
        return false;
    }
    struct stale s = stale_of(annex);
    return s.count > 0 && (s.place != 0 || s.count >= object->extent.count / SWEEP_PAGES_PER_STALE);
}

/* Appends the ranks of one round's suspects. Returns the next place, or 0 at the end. */
static uint32_t find_suspects(struct tree *t, const struct stale *s, struct buf *ranks)
{
    uint64_t bytes = 0;
    uint32_t place = 0;
    hash_range_from(t, s->place);
    for (struct item item; tree_next(t, &item); place = hash_place(t, &item)) {
        bool is_enough = bytes >= SWEEP_BYTES || ranks->size >= SWEEP_SUSPECTS * sizeof t->rank;
        if (is_enough && hash_place(t, &item) != place) {
            return hash_place(t, &item);
        }
        bytes += block_item_bytes(&item);
        if (is_suspect(s, item.field, score_of(t, item.value))) {
            buf_append(ranks, &t->rank, sizeof t->rank);
        }
    }
    return 0;
}

void zset_sweep(struct tree *t)
{
    struct stale s = stale_of(t->annex);
    struct buf ranks = buf_empty(BUF_UNBOUNDED);
    uint32_t next = find_suspects(t, &s, &ranks);
    for (uint64_t rank = 0; ranks.size > 0 && tree_is_good(t); ranks.size -= sizeof rank) {
        memcpy(&rank, ranks.data + ranks.size - sizeof rank, sizeof rank);
        if (is_stale_at(t, rank, true)) {
            tree_remove(t, rank, 1);
        }
    }
    buf_deinit(&ranks);
    s = stale_of(t->annex);
    s.place = next;
    put_stale(t, &s);
}

/* ---- members --------------------------------------------------------------------------------- */

enum presence {
    MEMBER_ABSENT,
    MEMBER_STALE,
    MEMBER_PRESENT,
};

/* Unless the member is absent, its item is the one that was found last: in the hash, if any. */
static enum presence find_member(struct tree *t, struct bytes member, double *out_score)
{
    struct bytes found;
    struct item item;
    *out_score = 0;
    if (!hash_is_sorted(t)) {
        if (!tree_find_name(t, HEAD_AT, member, &item)) {
            return MEMBER_ABSENT;
        }
        zset_decode(t, &item, &found, out_score);
        return MEMBER_PRESENT;
    }
    if (!hash_get(t, member, &found)) {
        return MEMBER_ABSENT;
    }
    *out_score = score_of(t, found);
    if (t->annex.size == 0) {
        return MEMBER_PRESENT;
    }
    enum presence presence = is_stale(t, member, *out_score) ? MEMBER_STALE : MEMBER_PRESENT;
    return hash_get(t, member, &found) ? presence : MEMBER_ABSENT;
}

bool zset_score(struct tree *t, struct bytes member, double *out_score)
{
    if (find_member(t, member, out_score) == MEMBER_PRESENT) {
        return true;
    }
    *out_score = 0;
    return false;
}

/* ---- changing -------------------------------------------------------------------------------- */

/* Like Redis, a small sorted set has no score -0. */
static double stored(bool is_small, double score)
{
    return is_small && score == 0 ? 0 : score;
}

/* Inserts the member's item in the order of scores. */
static void insert(struct tree *t, struct bytes member, double score)
{
    struct key_room room;
    struct item item = item_of(member, stored(!hash_is_sorted(t), score), &room);
    uint64_t ties = 0;
    uint64_t rank = item.field.size > 0 ? locate(t, member, score, ZSET_BEFORE, &ties) : 0;
    if (ties > 0) {
        tree_insert_behind(t, rank - 1, &item);
    } else {
        tree_insert_sorted(t, &item);
    }
}

/* Removes that item. Any number of long members may share a key, so those need a bisection. */
static void withdraw(struct tree *t, struct bytes member, double score)
{
    struct key_room room;
    struct item item = item_of(member, score, &room);
    struct item found;
    if (item.field.size > 0) {
        tree_remove(t, zset_rank(t, member, score), 1);
    } else if (tree_find(t, item.key, item.field, &found) && found.key.size == item.key.size) {
        tree_remove_found(t);
    } else {
        pages_damaged(&t->pages);
    }
}

/* After a wait, has the hash's pages for some of the `count` members from `rank` on fetched
 * together. */
static void expect_members(struct tree *t, uint64_t rank, uint64_t count)
{
    struct bytes member;
    double score = 0;
    if (!t->pages.has_waited || rank + count > t->count) {
        return;
    }
    tree_range(t, rank, MIN(count, PAGES_AHEAD_MAX), TREE_FORWARD);
    while (zset_next(t, &member, &score)) {
        hash_expect_one(t, member);
    }
    t->pages.has_waited = false;
}

/* Calls fn for each of `count` members from `rank` on. It may change the hash. */
static void each_member(struct tree *t,
                        uint64_t rank,
                        uint64_t count,
                        void (*fn)(struct tree *t, struct bytes member, double score))
{
    struct bytes member;
    double score = 0;
    for (uint64_t end = rank + count;
         rank < end && read_rank(t, checked(t, rank, t->count), &member, &score);
         rank++) {
        struct blob *held = tree_hold(t);
        fn(t, member, score);
        blob_unref(held);
        expect_members(t, rank + 1, end - rank - 1);
    }
}

static void add_to_hash(struct tree *t, struct bytes member, double score)
{
    uint8_t value[SCORE_BYTES];
    hash_insert(t, member, value_of(score, value));
}

static void delete_from_hash(struct tree *t, struct bytes member, double score)
{
    (void)score;
    if (!hash_delete(t, member)) {
        pages_damaged(&t->pages);
    }
}

static void add(struct tree *t, struct bytes member, double score, uint64_t seed)
{
    if (!hash_is_sorted(t) &&
        (t->count >= ZSET_SMALL_MEMBERS_MAX || member.size > ZSET_SMALL_MEMBER_BYTES_MAX)) {
        t->seed = element_seed(seed);
        each_member(t, 0, t->count, add_to_hash);
    }
    insert(t, member, score);
    if (hash_is_sorted(t)) {
        add_to_hash(t, member, score);
    }
}

/* Changes the score of the member that find_member has just found. */
static void move(struct tree *t, struct bytes member, double old, double score)
{
    uint8_t value[SCORE_BYTES];
    if (hash_is_sorted(t)) {
        hash_replace(t, member, value_of(score, value));
    }
    withdraw(t, member, old);
    insert(t, member, score);
}

enum zset_outcome zset_put(struct tree *t,
                           struct bytes member,
                           double *inout_score,
                           unsigned flags,
                           uint64_t seed)
{
    double old = 0;
    enum presence presence = find_member(t, member, &old);
    bool is_there = presence == MEMBER_PRESENT;
    if ((flags & (is_there ? ZSET_IF_ABSENT : ZSET_IF_PRESENT)) != 0) {
        return ZSET_SKIPPED;
    }
    if (presence == MEMBER_STALE) {
        tree_remove_found(t);
        forget_stale(t, member, old);
    }
    if (!is_there) {
        add(t, member, *inout_score, seed);
        return ZSET_ADDED;
    }
    double score = (flags & ZSET_INCREMENTS) != 0 ? *inout_score + old : *inout_score;
    if (isnan(score)) {
        return ZSET_NOT_A_NUMBER;
    }
    if (((flags & ZSET_IF_GREATER) != 0 && score <= old) ||
        ((flags & ZSET_IF_LESS) != 0 && score >= old)) {
        return ZSET_SKIPPED;
    }
    *inout_score = score;
    if (score == old) {
        return ZSET_KEPT;
    }
    move(t, member, old, score);
    return ZSET_MOVED;
}

static void remove_all(struct tree *t)
{
    tree_remove(t, 0, t->count);
    t->annex = (struct bytes){0};
}

bool zset_remove(struct tree *t, struct bytes member)
{
    double score = 0;
    if (!zset_score(t, member, &score)) {
        return false;
    }
    tree_remove_found(t); /* In a large sorted set, that is the member's item in the hash. */
    if (hash_is_sorted(t)) {
        withdraw(t, member, score);
    }
    if (t->annex.size > 0 && zset_count(t) == 0) {
        remove_all(t);
    }
    return true;
}

/* ---- many members at once -------------------------------------------------------------------- */

void zset_gather(struct tree *t, struct worktable *w)
{
    struct bytes member;
    double score = 0;
    while (tree_is_good(w->tree) && zset_next(t, &member, &score)) {
        struct element *e = worktable_put(w, member, (struct bytes){0});
        if (e != NULL) {
            e->score = score;
        }
    }
}

static void load(struct worktable *w, bool is_small)
{
    struct tree_loader loader;
    struct key_room room;
    uint8_t value[SCORE_BYTES];
    worktable_sort_by_score(w);
    tree_loader_begin(&loader, w->tree);
    for (uint32_t i = 0; i < w->count && tree_is_good(w->tree); i++) {
        const struct element *e = worktable_at(w, i);
        struct item item = item_of(element_name(e), stored(is_small, e->score), &room);
        tree_loader_add(&loader, &item);
    }
    if (!is_small) {
        worktable_sort_by_place(w);
        for (uint32_t i = 0; i < w->count && tree_is_good(w->tree); i++) {
            const struct element *e = worktable_at(w, i);
            hash_load_element(&loader, e, value_of(e->score, value));
        }
    }
    tree_loader_end(&loader);
}

void zset_load(struct worktable *w)
{
    load(w, w->count <= ZSET_SMALL_MEMBERS_MAX && w->longest <= ZSET_SMALL_MEMBER_BYTES_MAX);
}

/* Returns false, and leaves the sorted set as it is, if the members that stay exceed a limit. */
static bool remove_by_rebuilding(struct tree *t, uint64_t rank, uint64_t count)
{
    struct tree kept;
    struct worktable w;
    uint64_t behind = zset_count(t) - rank - count;
    tree_open_successor(t, &kept);
    worktable_init(&w, &kept, rank + behind, 0);
    w.seed = t->seed; /* The cursors of running scans must stay valid. */
    tree_range(t, 0, rank, TREE_FORWARD);
    zset_gather(t, &w);
    tree_range(t, rank + count, behind, TREE_FORWARD);
    zset_gather(t, &w);
    pages_fail(&kept.pages, tree_status(t));
    load(&w, false);
    worktable_deinit(&w);
    if ((!tree_is_good(&kept) && tree_status(&kept) != STATUS_NOT_CACHED) ||
        budget_retry(t->pages.view)) {
        tree_close(&kept);
        return false;
    }
    tree_adopt(t, &kept);
    return true;
}

void zset_remove_ranks(struct tree *t, uint64_t rank, uint64_t count)
{
    uint64_t kept = zset_count(t) - count;
    if (!tree_is_good(t)) {
        return;
    }
    if (kept == 0) {
        remove_all(t);
        return;
    }
    const struct execution *e = t->pages.view->execution;
    bool is_large = e != NULL && e->has_stale && count > STALE_MEMBERS_MIN &&
                    t->pages.extent.count > STALE_PAGES_MIN;
    bool keeps_much = is_large && 2 * kept * tree_mean_item_bytes(t) > STALE_KEPT_BYTES_MIN;
    if (hash_is_sorted(t) && !keeps_much && count >= REBUILD_REMOVED_MIN &&
        kept <= count * REBUILD_KEPT_PER_REMOVED && remove_by_rebuilding(t, rank, count)) {
        return;
    }
    if (is_large) {
        leave_stale(t, rank, count);
    } else if (hash_is_sorted(t)) {
        each_member(t, rank, count, delete_from_hash);
    }
    tree_remove(t, rank, count);
}

/* ---- verifying ------------------------------------------------------------------------------- */

bool zset_verify(struct verifier *v, const struct item *item)
{
    struct tree *t = &v->tree;
    struct key_room room;
    struct bytes member;
    double score = 0;
    zset_decode(t, item, &member, &score);
    if (item->key.size < HEAD_AT) {
        v->balance -= promise_hash(PROMISE_TWIN, hash_place(t, item), element_score_order(score));
        return hash_verify(v, item);
    }
    if (hash_is_sorted(t)) {
        v->balance += twin_hash(t, member, score);
    }
    return !isnan(score) && bytes_equal(item->key, item_of(member, score, &room).key);
}

bool zset_verify_row(struct verifier *v)
{
    struct stale s = stale_of(v->tree.annex);
    v->balance += s.balance;
    return v->tree.annex.size == 0 ||
           (s.count > 0 && s.count < v->tree.count && hash_is_sorted(&v->tree));
}

bool zset_verify_whole(struct verifier *v)
{
    struct tree *t = &v->tree;
    if (t->annex.size == 0 || !tree_is_good(t)) {
        return true;
    }
    hash_range_from(t, 0);
    return tree_left(t) == t->count - zset_count(t);
}
