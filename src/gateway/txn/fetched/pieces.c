/*
 * This file divides what a large transaction has read and written into pieces, and sends them. The
 * hash of a key chooses its piece, so its compare, its effects and its events stay together. The
 * head keeps flushes, watched keys, and objects with pages, whose extents may change keys
 * (PIECE-1). Pages that do not fit into it get pieces of their own (PIECE-8).
 */
#include "base/mem.h"
#include "gateway/txn/fetched/large.h"
#include "messaging/notify/event.h"
#include "model/data/slot.h"

/* A head takes pages up to this size, which leaves room for its events. */
#define HEAD_BYTES LIMIT_VALUE_BYTES

struct group_pieces {
    uint64_t compares;
    uint64_t effects;
    uint64_t bytes;
    uint32_t count; /* of the pieces with keys */
    uint32_t total; /* Those with pages follow them. */
    struct plan_group *pieces;
};

struct division {
    struct txn *t;
    struct group_pieces *groups;
    struct omap watched;
    struct omap paged;   /* the names of the keys that are put with pages */
    struct omap extents; /* the ids of their extents */
    struct buf name;
};

/* Returns true if the key had an extent that it, or another key, still has afterwards. */
static bool had_live_extent(struct division *d, uint8_t database, struct bytes key)
{
    struct object object;
    return d->extents.count > 0 &&
           view_recorded_find(&d->t->fetched.view, database, key, &object) == STATUS_OK &&
           object_has_pages(&object) && omap_has(&d->extents, extent_id_bytes(&object.extent.id));
}

static struct plan_group *share_of(struct division *d, uint8_t database, struct bytes key)
{
    uint32_t place = txn_run_place(d->t, slot_of_key(key));
    const struct group_pieces *g = &d->groups[place];
    struct bytes name = key_name(&d->name, database, key);
    bool is_of_head = g->count == 0 || omap_has(&d->watched, name) || omap_has(&d->paged, name) ||
                      had_live_extent(d, database, key);
    return is_of_head ? &d->t->plan.groups[place] : &g->pieces[row_key_hash(key) % g->count];
}

/* ---- measuring ------------------------------------------------------------------------------- */

static bool measure_effect(void *ctx, const struct effect *e)
{
    struct division *d = ctx;
    if (effect_has_key(e)) {
        struct group_pieces *g = &d->groups[txn_run_place(d->t, effect_slot(e))];
        g->effects++;
        g->bytes += e->key.size + (e->kind == EFFECT_PUT ? object_size(&e->object) : 0);
    }
    if (e->kind == EFFECT_PUT && object_has_pages(&e->object)) {
        key_name(&d->name, e->database, e->key);
        omap_put(&d->paged, buf_bytes(&d->name), NULL);
        omap_put(&d->extents, extent_id_bytes(&e->object.extent.id), NULL);
    }
    return view_spend(&d->t->fetched.view.base, WORK_SEEK + e->key.size);
}

static void measure_compare(struct division *d, uint8_t database, struct bytes key)
{
    struct group_pieces *g = &d->groups[txn_run_place(d->t, slot_of_key(key))];
    (void)database;
    g->compares++;
    g->bytes += key.size;
}

/* In a locked database, a compare serves only to have the group hide due fields too (EXP-8). */
static bool needs_compare(struct txn *t, uint8_t database, struct bytes key)
{
    struct object object;
    return !txn_large_has_locked(t, database) ||
           (view_recorded_has_expired(&t->fetched.view) &&
            view_recorded_find(&t->fetched.view, database, key, &object) == STATUS_OK &&
            object_has_due_fields(&object, t->fetched.view.now_ms));
}

/* A watched key has a compare already. */
static bool each_compared(struct division *d,
                          void (*fn)(struct division *d, uint8_t database, struct bytes key))
{
    const struct omap_node *at = NULL;
    uint8_t database = 0;
    for (struct bytes key; view_recorded_next(&d->t->fetched.view, &at, &database, &key);) {
        if (!view_spend(&d->t->fetched.view.base, WORK_SEEK + key.size)) {
            return false;
        }
        if (needs_compare(d->t, database, key) &&
            !omap_has(&d->watched, key_name(&d->name, database, key))) {
            fn(d, database, key);
        }
    }
    return true;
}

static uint64_t keys_of(const struct group_pieces *g)
{
    return MAX(g->compares, g->effects);
}

/* A transaction that fits into one piece needs only its heads. */
static bool create_pieces(struct division *d)
{
    uint32_t piece_keys = txn_piece_keys(d->t->m);
    uint64_t keys = 0;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < d->t->plan.group_count; i++) {
        keys += keys_of(&d->groups[i]);
        bytes += d->groups[i].bytes;
    }
    if (bytes > LIMIT_LARGE_PIECES_BYTES) {
        return txn_run_refuse(d->t, "bytes of keys and new values", LIMIT_LARGE_PIECES_BYTES);
    }
    for (uint32_t i = 0;
         i < d->t->plan.group_count && (keys > piece_keys || bytes > TXN_PIECE_BYTES);
         i++) {
        struct group_pieces *g = &d->groups[i];
        uint64_t by_keys = keys_of(g) / piece_keys;
        uint64_t by_bytes = g->bytes / (uint64_t)TXN_PIECE_BYTES;
        g->count = (uint32_t)MAX(by_keys, by_bytes) + 1;
        g->total = g->count;
        g->pieces = mem_alloc(g->count * sizeof g->pieces[0]);
        for (uint32_t k = 0; k < g->count; k++) {
            plan_group_init(&g->pieces[k], i + 1);
        }
    }
    return true;
}

/* ---- filling --------------------------------------------------------------------------------- */

static void keep_compare(struct division *d, uint8_t database, struct bytes key)
{
    txn_gateway_compare(d->t, share_of(d, database, key), (struct txn_key){database, .key = key});
}

/* With smaller pieces than usual, as in the simulator, a head takes no pages. */
static struct plan_group *share_of_page(struct division *d, const struct effect *e)
{
    const struct txn_manager *m = d->t->m;
    uint32_t place = txn_run_place(d->t, effect_slot(e));
    struct plan_group *head = &d->t->plan.groups[place];
    struct group_pieces *g = &d->groups[place];
    bool fits = head->compares.size + head->body.size + e->page.size <= HEAD_BYTES;
    if (!txn_has_level(m, LEVEL_SPLITS) || (fits && m->options.piece_keys == 0)) {
        return head;
    }
    if (g->total == g->count || g->pieces[g->total - 1].body.size >= txn_piece_bytes(m)) {
        g->pieces = mem_realloc(g->pieces, (g->total + 1) * sizeof g->pieces[0]);
        plan_group_init(&g->pieces[g->total++], head->group);
    }
    return &g->pieces[g->total - 1];
}

static bool keep_effect(void *ctx, const struct effect *e)
{
    struct division *d = ctx;
    struct txn *t = d->t;
    bool goes_on = view_spend(&t->fetched.view.base, WORK_SEEK + e->key.size);
    if (e->kind == EFFECT_FLUSH || (e->kind == EFFECT_EVENT && e->event == EVENT_FLUSHED)) {
        for (uint32_t i = 0; i < t->plan.group_count && goes_on; i++) {
            goes_on = txn_gateway_keep(t, &t->plan.groups[i], e);
        }
        return goes_on;
    }
    struct plan_group *share =
        e->kind == EFFECT_PAGE ? share_of_page(d, e) : share_of(d, e->database, e->key);
    return goes_on && txn_gateway_keep(t, share, e);
}

/* ---- sending --------------------------------------------------------------------------------- */

/* Sends each group its piece with this index, to a few groups at a time. */
static bool send_round(struct division *d, uint32_t index)
{
    struct txn *t = d->t;
    bool goes_on = true;
    for (uint32_t i = 0; i < t->plan.group_count && goes_on; i++) {
        struct plan_group *piece = index < d->groups[i].total ? &d->groups[i].pieces[index] : NULL;
        if (piece == NULL || piece->body.size + piece->compares.size == 0) {
            continue;
        }
        reached("txn: a transaction votes in pieces");
        t->large->has_pieces = true;
        goes_on = txn_large_send_piece(t, piece, TXN_IS_EFFECTS) &&
                  (t->run->awaited < TXN_PIECES_AT_ONCE || txn_run_wait(t));
        buf_clear(&piece->body, 0);
        buf_clear(&piece->compares, 0);
    }
    return txn_run_wait(t) && goes_on;
}

static bool send_all(struct division *d)
{
    uint32_t rounds = 0;
    bool goes_on = true;
    for (uint32_t i = 0; i < d->t->plan.group_count; i++) {
        rounds = MAX(rounds, d->groups[i].total);
    }
    for (uint32_t index = 0; index < rounds && goes_on; index++) {
        goes_on = send_round(d, index);
    }
    return goes_on;
}

bool txn_pieces_send(struct txn *t, const struct write_set *write_set, const struct changes *events)
{
    struct division d = {.t = t,
                         .groups = mem_alloc_zero(t->plan.group_count * sizeof d.groups[0])};
    txn_gateway_watched(t, &d.watched);
    omap_init(&d.paged);
    omap_init(&d.extents);
    buf_init(&d.name, 1 + LIMIT_KEY_BYTES);
    bool is_sent =
        (write_set == NULL || write_set_each_effect(write_set, measure_effect, &d)) &&
        each_compared(&d, measure_compare) && create_pieces(&d) &&
        each_compared(&d, keep_compare) &&
        (write_set == NULL || txn_gateway_each_effect(t, write_set, events, keep_effect, &d)) &&
        (write_set == NULL || txn_transfer_all(t, write_set)) && send_all(&d);
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        for (uint32_t k = 0; k < d.groups[i].total; k++) {
            plan_group_deinit(&d.groups[i].pieces[k]);
        }
        mem_free(d.groups[i].pieces);
    }
    mem_free(d.groups);
    omap_deinit(&d.watched);
    omap_deinit(&d.paged);
    omap_deinit(&d.extents);
    buf_deinit(&d.name);
    return is_sent;
}
