/* This file follows the changes of keys and the write-backs, on the loop. */
#include <inttypes.h>

#include "base/mem.h"
#include "model/index/internal.h"
#include "model/keyspace/timeseries/series.h"
#include "model/query/labels.h"

/* A changed key costs a write-back as much as so many further bytes of a document do. */
#define KEY_DEBT_BYTES 256u
#define TURN_MS 1u

/* ---- looking up ------------------------------------------------------------------------------ */

struct index *index_find(const struct indexes *ix, uint64_t id)
{
    index_each(index, ix)
    {
        if (index->schema->id == id) {
            return index;
        }
    }
    return NULL;
}

struct partition *index_partition(const struct index *index, const struct keyspace *home)
{
    struct partition *found = NULL;
    list_each(link, &index->partitions) {
        struct partition *p = partition_of(link);
        if (is_same_home(&p->home, home) && (found == NULL || !partition_is_built(found))) {
            found = p;
        }
    }
    return found;
}

bool indexes_are_any(const struct indexes *ix)
{
    return ix->indexer.is_on || ix->catalog.count > 0;
}

bool indexes_are_defined(const struct indexes *ix)
{
    return ix->catalog.count > (ix->has_labels ? 1u : 0u);
}

void indexes_want_labels(struct indexes *ix)
{
    if (!ix->has_labels) {
        struct schema *s = labels_schema_create();
        omap_put_pointer(&ix->catalog, bytes_of(&s->id, sizeof s->id), s);
        ix->has_labels = ix->must_place = true;
    }
}

bool indexes_lag(const struct indexes *ix, uint64_t id)
{
    const struct index *index = index_find(ix, id);
    return index != NULL && index->changed_in > ix->ended;
}

static uint64_t built_slots(const struct partition *p)
{
    return p != NULL && !p->is_wrong && !p->state.is_lost ? p->state.built_to >> 32 : 0;
}

struct search_answer indexes_describe(const struct indexes *ix,
                                      uint64_t id,
                                      const struct keyspace *home)
{
    struct slot_range range = home->bounds;
    struct search_answer a = {SEARCH_BUILDING, range, .built_slots = 0};
    const struct index *index = index_find(ix, id);
    const struct partition *p = index != NULL ? index_partition(index, home) : NULL;
    if (p == NULL) {
        a.state = omap_has(&ix->catalog, bytes_of(&id, sizeof id)) ? a.state : SEARCH_UNKNOWN;
        return a;
    }
    a.state = partition_is_built(p) ? SEARCH_READY : a.state;
    a.built_slots = (uint16_t)(MIN(MAX(built_slots(p), range.first), range.end) - range.first);
    for (unsigned band = range.first / BAND_SLOTS; band * BAND_SLOTS < range.end; band++) {
        a.total += p->state.documents[band];
        a.failed += p->state.failed[band];
    }
    return a;
}

uint64_t indexes_find_listing(const struct indexes *ix,
                              const struct keyspace *home,
                              struct bytes prefix)
{
    index_each(index, ix)
    {
        if (schema_covers(index->schema, prefix) && schema_lists_keys(index->schema)) {
            const struct partition *p = index_partition(index, home);
            if (p != NULL && partition_is_built(p)) {
                return index->schema->id;
            }
        }
    }
    return 0;
}

/* A partition that needs only one step counts as built, as that of an empty database does. */
unsigned indexes_built_per_mille(const struct indexes *ix)
{
    uint64_t slots = 0;
    uint64_t all = 0;
    if (!ix->is_building) {
        return 1000;
    }
    bool has_begun = !ix->may_build;
    index_each(index, ix)
    {
        list_each(link, &index->partitions) {
            const struct partition *p = index_partition(index, &partition_of(link)->home);
            has_begun |= p->state.built_to > 0 && p->state.built_to < PLACE_END;
            slots += built_slots(p);
            all += SLOT_COUNT;
        }
    }
    return has_begun && all > 0 ? (unsigned)(slots * 1000 / all) : 1000;
}

/* ---- changes --------------------------------------------------------------------------------- */

static bool has_type(const struct object *object, enum object_type type)
{
    return object != NULL && object->type == type;
}

/* A sample changes nothing that the index of labels has. */
static bool is_relabeled(const struct view_change *change)
{
    struct ts_facts old = ts_facts_of(change->old);
    struct ts_facts new = ts_facts_of(change->new);
    return old.is_unknown || old.labels_hash != new.labels_hash;
}

static void on_changed(struct view_indexer *indexer, const struct view_change *change)
{
    struct indexes *ix = container_of(indexer, struct indexes, indexer);
    if (!ix->has_labels && is_relabeled(&(struct view_change){.new = change->new})) {
        indexes_want_labels(ix);
    }
    index_each(index, ix)
    {
        const struct schema *s = index->schema;
        bool is_document = has_type(change->old, s->type) || has_type(change->new, s->type);
        is_document = is_document && (s->id != LABELS_INDEX_ID || is_relabeled(change));
        if ((is_document || schema_lists_keys(s)) && schema_covers(s, change->key)) {
            index->changed_in = ix->begun + 1;
            store_owe(ix->options.store, KEY_DEBT_BYTES + (is_document ? change->bytes : 0));
        }
    }
}

struct view_indexer *indexes_indexer(struct indexes *ix)
{
    return &ix->indexer;
}

static void clear_catalog(struct omap *catalog)
{
    omap_each(item, catalog) {
        schema_unref(omap_pointer_of(&item));
    }
    omap_deinit(catalog);
}

void indexes_set_catalog(struct indexes *ix, struct bytes definitions)
{
    struct omap old = ix->catalog;
    struct error error;
    ix->catalog = (struct omap){0};
    for (struct decoder d = decoder_of(definitions); d.rest.size > 0;) {
        struct schema *s = schema_create(decode_sized(&d), &error);
        struct bytes id = s != NULL ? bytes_of(&s->id, sizeof s->id) : (struct bytes){0};
        if (s == NULL) {
            env_log(ix->options.env, ENV_LEVEL_WARNING, "index_unusable: a definition is unsound");
        } else if (omap_has(&ix->catalog, id)) {
            schema_unref(s);
        } else {
            omap_put_pointer(&ix->catalog, id, s);
            ix->must_place |= !omap_has(&old, id);
        }
    }
    uint64_t labels = LABELS_INDEX_ID;
    struct omap_item kept;
    struct bytes id = bytes_of(&labels, sizeof labels);
    if (!omap_has(&ix->catalog, id) && omap_get(&old, id, &kept)) {
        omap_put_pointer(&ix->catalog, id, schema_ref(omap_pointer_of(&kept)));
    }
    ix->has_labels = omap_has(&ix->catalog, id);
    ix->must_place |= old.count != ix->catalog.count;
    clear_catalog(&old);
}

/* ---- write-backs ----------------------------------------------------------------------------- */

static uint64_t list_groups(struct indexes *ix, struct buf *out)
{
    uint64_t hash = 0;
    buf_clear(out, SIZE_MAX);
    ix->options.list_groups(ix->options.owner, out);
    for (size_t at = 0; at < out->size; at += sizeof(struct index_group)) {
        const struct keyspace *k =
            &((const struct index_group *)(const void *)(out->data + at))->home;
        uint32_t facts[] = {k->group, k->generation, k->epoch, k->bounds.first, k->bounds.end};
        hash = omap_hash(bytes_of(facts, sizeof facts), hash);
    }
    return hash;
}

static bool is_time_to_tidy(const struct indexes *ix)
{
    return ix->tidy_us != 0 && ix->now_us >= ix->tidy_us;
}

/* Partitions go in the write-back that drops their keyspace, so none outlives it (INDEX-3). */
static void place(struct indexes *ix)
{
    uint64_t groups = list_groups(ix, &ix->groups);
    if (groups != ix->placed_for) {
        ix->tidy_us = ix->now_us + ix->options.tidy_after_us;
    }
    bool tidies = is_time_to_tidy(ix);
    if (ix->must_place || groups != ix->placed_for || tidies) {
        partitions_place(ix, tidies);
    }
    ix->tidy_us = tidies ? 0 : ix->tidy_us;
    ix->placed_for = groups;
    ix->must_place = false;
    ix->indexer.is_on = !list_is_empty(&ix->all);
}

/* During a replay not all groups have their states, so the partitions stay as they are. */
bool indexes_will_derive(struct indexes *ix)
{
    bool will = false;
    uint32_t next_number = ix->next_number;
    ix->begun++;
    if (!ix->options.store->is_starting && indexes_are_any(ix)) {
        place(ix);
    }
    /* Rows may be stored ahead of this batch, but never ahead of the head of their partition. */
    ix->builds_now = ix->may_build && !ix->is_stopped && next_number == ix->next_number;
    ix->is_building = false;
    index_each(index, ix)
    {
        bool is_building = false;
        list_each(link, &index->partitions) {
            is_building |= partition_of(link)->state.built_to < PLACE_END;
        }
        index->is_derived = index->changed_in == ix->begun || (is_building && ix->builds_now);
        ix->is_building |= is_building;
        will |= index->is_derived;
    }
    return will;
}

static void take_result(struct indexes *ix, const struct index *index, struct partition *p)
{
    bool was_built = partition_is_built(p);
    p->state = p->next;
    p->is_changed = false;
    vectors_written_back(ix, p);
    ix->cannot_build |= p->has_met_damage;
    if (p->state.is_lost && !p->has_met_damage) {
        env_log(ix->options.env,
                ENV_LEVEL_WARNING,
                "index_rebuilt id=%" PRIx64
                " group=%u: its changes have found room neither in memory nor on the disk",
                index->schema->id,
                (unsigned)p->home.group);
    }
    /* A new one may have a predecessor to drop. */
    ix->must_place |= was_built != partition_is_built(p) || p->state.is_lost;
}

void indexes_written_back(struct indexes *ix)
{
    ix->ended = ix->begun;
    index_each(index, ix)
    {
        list_each(link, &index->partitions) {
            if (index->is_derived && partition_of(link)->is_changed) {
                take_result(ix, index, partition_of(link));
            }
        }
    }
    jobs_written_back(ix);
}

/* The store needs some turns between two write-backs, and an idle node would take its time. */
static void on_timer(struct env_timer *timer)
{
    (void)timer;
}

void indexes_flush(struct indexes *ix, bool may_build)
{
    struct store *store = ix->options.store;
    ix->may_build = may_build && !ix->cannot_build;
    if (!indexes_are_any(ix) || ix->is_stopped) {
        return;
    }
    ix->now_us = env_now_us(ix->options.env);
    if (store_lacks_space(store)) {
        jobs_give_up_waiting(ix);
        return;
    }
    bool is_wanted = ix->must_place || (ix->is_building && ix->may_build) || is_time_to_tidy(ix) ||
                     list_groups(ix, &ix->scratch) != ix->placed_for;
    if (is_wanted) {
        store_write_back_soon(store);
    }
    if ((is_wanted || !list_is_empty(&ix->waiting)) && !ix->timer.deadline.is_set) {
        env_timer_start(ix->options.env, &ix->timer, TURN_MS);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

enum status indexes_open(const struct indexes_options *options, struct indexes **out)
{
    struct indexes *ix = mem_alloc_zero(sizeof *ix);
    ix->options = *options;
    ix->indexer.changed = on_changed;
    ix->next_number = 1;
    ix->text_version = search_text_version();
    ix->groups = ix->scratch = buf_empty(BUF_UNBOUNDED);
    ix->timer.cb = on_timer;
    ix->watch.cb = jobs_watch;
    list_init(&ix->all);
    list_init(&ix->waiting);
    list_init(&ix->ready);
    list_init(&ix->running);
    *out = ix;
    enum status s = partitions_load(ix);
    ix->indexer.is_on = !list_is_empty(&ix->all);
    return s;
}

void indexes_stop(struct indexes *ix)
{
    ix->is_stopped = true;
    env_timer_stop(ix->options.env, &ix->timer);
    env_timer_stop(ix->options.env, &ix->watch);
    jobs_stop(ix);
}

void indexes_destroy(struct indexes *ix)
{
    if (ix != NULL) {
        jobs_deinit(ix);
        partitions_deinit(ix);
        clear_catalog(&ix->catalog);
        buf_deinit(&ix->groups);
        buf_deinit(&ix->scratch);
        mem_free(ix);
    }
}
