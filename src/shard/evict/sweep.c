/*
 * The leader finds victims without keeping its keys in any order of use. Rows lie in hash order, so
 * a run of them is a sample. Each database has a cursor, which goes over its rows in *laps*.
 *
 *     rows   ···········[ sample ]·············   a worker reads the run behind the cursor
 *     ranks              7 2 9 4 8                the loop ranks the keys that may go
 *     EVICT                2   4                  the worst are proposed, up to the quota
 *
 * The ranks go to the census first, which may find that this group is warm and take its quota back.
 * Where a volatile policy would find few keys in the rows, the cursor goes over the expiry index.
 */
#include "base/mem.h"
#include "model/evict/recency.h"
#include "model/evict/victims.h"
#include "model/format/txn_message.h"
#include "model/keyspace/bands.h"
#include "shard/evict/parts.h"

#define SAMPLE_ROWS_MIN 64u
#define SAMPLE_ROWS_MAX 4096u
#define SAMPLE_KEY_BYTES (256u * KIB)
/* The loop steps over at most so many deleted rows for a sample. */
#define SAMPLE_DELETED_MAX 8192u
/* The index is used if less than this fraction of the keys expires. Each then costs a look-up. */
#define INDEX_PART 8u
#define INDEX_ROWS_MAX 512u
/* In a flood, or while writes wait for evictions, this share of the keys are victims. */
#define HURRIED_PERCENT 66u
/* In a flood, a node evicts so many keys within this time, and its reads find fewer. */
#define FLOOD_KEYS 2048u
#define FLOOD_US SECOND_US
/* The ranks lapse if the keys grow by this fraction, or this time passes, without a sample. */
#define GROWTH_PART 8u
#define RANKS_MS 60000u
/* In a flood, a group often grows by more between its batches, and new ranks cost a whole lap. */
#define FLOOD_GROWTH_PART 2u
/* After so many locked keys and no other, the sweep rests, and other groups evict in its place. */
#define LOCKED_MAX 4096u

struct cursor {
    struct buf next;   /* the next possible row key without its keyspace; empty before a lap */
    uint64_t proposal; /* of the first EVICT in this lap, or in the last if none has begun */
    bool is_in_index;
    bool has_begun;
    bool has_found; /* This lap has met a key that the policy allows, or may have missed one. */
};

struct candidate {
    uint32_t key_at;
    uint32_t key_size;
    uint64_t version;
    uint64_t bytes;
};

/* This exists while a fetch runs for it, and until its victims are proposed. */
struct sample {
    uint8_t database;
    uint8_t range_version;
    uint32_t epoch;
    bool is_outdated;
    bool is_lap_over;
    enum status damage;
    uint64_t quota;    /* when it began */
    uint64_t promised; /* its part of eviction.leaving */
    uint32_t rows_left;
    uint32_t deleted_left;
    struct buf from; /* These two are row keys. */
    struct buf to;
    struct buf keys;    /* of the candidates */
    struct buf indexed; /* keys from the index, whose objects are next (store_keys_append) */
    /* These rows are on their way into the CPU's cache. */
    struct omap_item rows[STORE_PREFETCH_MAX];
    unsigned row_count;
    size_t key_bytes;
    size_t count;
    struct candidate *candidates;
    struct victim *victims;
};

/* The samples have shown this. It holds for one leadership and one version of the settings. */
struct findings {
    uint64_t settings_version;
    struct victims window;
    bool has_ranks;
    int64_t rank_low;
    int64_t rank_median;
    uint64_t keys;    /* evictable at the last sample */
    uint64_t time_ms; /* the group time then */
    uint64_t locked;  /* keys in a row */
    uint32_t rows;    /* The next sample has at least so many, as the last one has had no victim. */
    /* In these databases only fields expire, unless shard.timed_databases has them too. */
    uint32_t barren;
};

/* The node's counters had these values at that time. */
struct pace {
    uint64_t since_us;
    uint64_t evicted;
    uint64_t hits;
    bool is_flood;
};

struct sweep {
    struct shard *shard;
    struct store_fetch fetch;
    struct sample *sample;
    struct findings found;
    struct pace pace;
    struct cursor cursors[LIMIT_DATABASES];
};

/* ---- what could be evicted ------------------------------------------------------------------- */

static uint64_t evictable_keys(const struct shard *s, uint8_t database)
{
    const struct database *d = &s->state.databases[database];
    const struct sweep *w = s->eviction->sweep;
    if (shard_spares_database(s, database)) {
        return 0;
    }
    if (!evict_policy_is_volatile(s->state.maxmemory.policy)) {
        return d->keys;
    }
    uint32_t barren = w != NULL ? w->found.barren & ~s->timed_databases : 0;
    return (barren & 1u << database) != 0 ? 0 : d->expiring;
}

static uint64_t mean_bytes(const struct database *d)
{
    return MAX(d->bytes / MAX(d->keys, 1), 1);
}

void sweep_describe(struct shard *s, struct group_usage *inout_usage)
{
    struct sweep *w = s->eviction->sweep;
    if (w != NULL && w->found.settings_version != s->state.maxmemory.version) {
        sweep_forget(s);
    }
    for (uint8_t i = 0; i < LIMIT_DATABASES; i++) {
        const struct database *d = &s->state.databases[i];
        uint64_t keys = evictable_keys(s, i);
        inout_usage->keys += keys;
        inout_usage->evictable += keys == d->keys ? d->bytes : d->bytes / d->keys * keys;
    }
    /* Written keys may rank below all that were sampled, and a warm group takes no samples. */
    unsigned part = w != NULL && w->pace.is_flood ? FLOOD_GROWTH_PART : GROWTH_PART;
    if (w != NULL && w->found.has_ranks && w->sample == NULL &&
        (inout_usage->keys > w->found.keys + w->found.keys / part ||
         s->state.time_ms > w->found.time_ms + RANKS_MS || s->state.time_ms < w->found.time_ms)) {
        w->found.window = (struct victims){0};
        w->found.has_ranks = false;
    }
    bool has_ranks = w != NULL && w->found.has_ranks;
    inout_usage->rank_low = has_ranks ? w->found.rank_low : CENSUS_RANK_UNKNOWN;
    inout_usage->rank_median = has_ranks ? w->found.rank_median : CENSUS_RANK_UNKNOWN;
}

static const struct group_usage *usage_of(const struct shard *s)
{
    return &s->options.census->groups[s->options.group].usage;
}

/* An exact choice is worth its samples only if they are few, or if reads gain by it. */
static void update_pace(struct pace *pace, const struct stats *stats, uint64_t now_us)
{
    uint64_t evicted = stats->keys_evicted - MIN(pace->evicted, stats->keys_evicted);
    uint64_t us = now_us - pace->since_us;
    if (evicted >= FLOOD_KEYS || us >= FLOOD_US) {
        bool is_flood =
            evicted / FLOOD_KEYS > us / FLOOD_US && stats->keyspace_hits - pace->hits < evicted;
        *pace = (struct pace){now_us, stats->keys_evicted, stats->keyspace_hits, is_flood};
    }
}

static unsigned victim_percent(const struct shard *s)
{
    if (evict_policy_order(s->state.maxmemory.policy) == EVICT_BY_CHANCE) {
        return 100;
    }
    bool is_hurried = s->options.census->is_far_above || s->eviction->sweep->pace.is_flood;
    return is_hurried ? HURRIED_PERCENT : VICTIMS_PERCENT;
}

/* ---- from rows to candidates ----------------------------------------------------------------- */

/* The key lies in sample->keys, from key_at to key_end. */
static void consider(struct sweep *w, size_t key_at, size_t key_end, const struct blob *row)
{
    struct shard *s = w->shard;
    struct sample *sample = w->sample;
    struct bytes key = bytes_of(sample->keys.data + key_at, key_end - key_at);
    struct object object;
    sample->damage = object_of_row(row, &object);
    if (sample->damage != STATUS_OK || shard_spares(s, sample->database, &object)) {
        return;
    }
    w->cursors[sample->database].has_found = true;
    if (s->checks_locks && shard_expiry_must_wait(s, sample->database, key)) {
        reached("evict: a sampled key is locked");
        w->found.locked++;
        return;
    }
    /* A worker has kept only the head of a long row. EVICT itself knows when it has enough. */
    uint64_t mean = mean_bytes(&s->state.databases[sample->database]);
    sample->candidates[sample->count] = (struct candidate){
        .key_at = (uint32_t)key_at,
        .key_size = (uint32_t)key.size,
        .version = object.version,
        .bytes = MAX(bands_bytes_of(key, &object), row->size == STORE_HEAD_BYTES ? mean : 0),
    };
    enum evict_policy policy = s->state.maxmemory.policy;
    sample->victims[sample->count] = (struct victim){
        .rank = victims_rank(s->options.recency, policy, sample->database, key, &object),
        .item = sample->count,
    };
    sample->count++;
}

static void take_key(struct sweep *w, const struct omap_item *row)
{
    struct sample *sample = w->sample;
    struct keyspace space;
    uint64_t expires_ms = 0;
    size_t at = sample->keys.size;
    bool is_in_index = w->cursors[sample->database].is_in_index;
    enum status status = is_in_index
                             ? row_key_decode_expiry(row->key, &space, &expires_ms, &sample->keys)
                             : row_key_decode(row->key, &space, &sample->keys);
    struct bytes key = bytes_of(sample->keys.data + at, sample->keys.size - at);
    if (status != STATUS_OK) {
        sample->damage = STATUS_CORRUPT;
    } else if (is_in_index) {
        store_keys_append(&sample->indexed, key);
    } else if (w->shard->options.recency != NULL) {
        recency_prefetch(w->shard->options.recency, sample->database, key);
    }
}

/* All keys come first, so that the waits for their cells of the use table overlap. */
static void take_rows(struct sweep *w)
{
    struct sample *sample = w->sample;
    size_t at[STORE_PREFETCH_MAX + 1] = {sample->keys.size};
    for (unsigned i = 0; i < sample->row_count; i++) {
        take_key(w, &sample->rows[i]);
        at[i + 1] = sample->keys.size;
    }
    unsigned objects = w->cursors[sample->database].is_in_index ? 0 : sample->row_count;
    for (unsigned i = 0; i < objects && sample->damage == STATUS_OK; i++) {
        consider(w, at[i], at[i + 1], sample->rows[i].value);
    }
    sample->row_count = 0;
}

static bool visit(void *ctx, const struct omap_item *row)
{
    struct sweep *w = ctx;
    struct sample *sample = w->sample;
    struct buf *next = &w->cursors[sample->database].next;
    if (bytes_compare(row->key, buf_bytes(&sample->to)) >= 0) {
        sample->is_lap_over = true;
        return false;
    }
    next->size = 0;
    buf_append(next, row->key.data + ROW_KEY_SPACE_BYTES, row->key.size - ROW_KEY_SPACE_BYTES);
    buf_append(next, "", 1);
    if (row->value == NULL) {
        return --sample->deleted_left > 0;
    }
    __builtin_prefetch(row->value);
    sample->key_bytes += row->key.size;
    sample->rows[sample->row_count++] = *row;
    if (sample->row_count == STORE_PREFETCH_MAX) {
        take_rows(w);
    }
    return --sample->rows_left > 0 && sample->key_bytes < SAMPLE_KEY_BYTES &&
           sample->damage == STATUS_OK;
}

static void consider_indexed(struct sweep *w)
{
    struct shard *s = w->shard;
    struct sample *sample = w->sample;
    struct bytes key;
    for (size_t at = 0;
         sample->damage == STATUS_OK && store_keys_next(buf_bytes(&sample->indexed), &at, &key);) {
        struct blob *row = NULL;
        enum status status = store_peek(s->store, shard_row_key(s, sample->database, key), &row);
        if (status == STATUS_OK) {
            buf_append_bytes(&sample->keys, key);
            consider(w, sample->keys.size - key.size, sample->keys.size, row);
        } else if (status == STATUS_NOT_CACHED) {
            w->cursors[sample->database].has_found = true; /* It may be one, for the next lap. */
        }
    }
}

/* ---- from candidates to an entry ------------------------------------------------------------- */

static void propose(struct sweep *w, size_t victims, uint64_t quota)
{
    struct shard *s = w->shard;
    const struct sample *sample = w->sample;
    struct cursor *cursor = &w->cursors[sample->database];
    struct buf argument = buf_empty(BUF_UNBOUNDED);
    uint64_t bytes = 0;
    size_t count = 0;
    shard_evict_begin(s, quota, &argument);
    for (; count < victims && bytes < quota; count++) {
        const struct candidate *c = &sample->candidates[sample->victims[count].item];
        struct txn_compare victim = {
            .database = sample->database,
            .version = c->version,
            .key = bytes_of(sample->keys.data + c->key_at, c->key_size),
        };
        txn_compare_append(&argument, &victim);
        bytes += c->bytes;
    }
    struct bytes word = buf_bytes(&argument);
    uint64_t proposal = shard_gather_own(s, COMMAND_ID_EVICT, 0, &word, 1);
    buf_deinit(&argument);
    if (cursor->proposal == 0) {
        cursor->proposal = proposal;
    }
    shard_eviction_expect(s, bytes);
    shard_eviction_note(s);
}

static void end_lap(struct sweep *w, uint8_t database)
{
    buf_clear(&w->cursors[database].next, 0);
    if (!w->cursors[database].has_found) {
        reached("evict: a lap finds no key to evict");
        w->found.barren |= 1u << database;
    }
}

/* The sample may show that this group is warm, and the others may have made room meanwhile. */
static void choose(struct sweep *w)
{
    struct shard *s = w->shard;
    struct sample *sample = w->sample;
    struct findings *f = &w->found;
    f->keys = usage_of(s)->keys;
    f->time_ms = s->state.time_ms;
    size_t victims =
        victims_choose(&f->window, sample->victims, sample->count, f->keys, victim_percent(s));
    f->has_ranks = victims_percentile(&f->window, f->keys, VICTIMS_PERCENT, &f->rank_low) &&
                   victims_percentile(&f->window, f->keys, 50, &f->rank_median);
    f->rows = victims > 0 ? 0 : (uint32_t)MIN(4 * (f->rows + SAMPLE_ROWS_MIN), SAMPLE_ROWS_MAX);
    if (sample->count > 0) {
        f->locked = 0;
    }
    if (f->locked >= MIN(2 * f->keys + 1, LOCKED_MAX)) {
        reached("evict: all keys are locked");
        f->locked = 0;
        s->eviction->rests_until_us = env_now_us(s->env) + EVICTION_REST_MS * MS_US;
        shard_timer_start(s, &s->eviction->rest_timer, NULL, EVICTION_REST_MS + 1);
    }
    if (sample->is_lap_over) {
        end_lap(w, sample->database);
    }
    shard_eviction_note(s);
    census_update(s->options.census, env_now_us(s->env));
    uint64_t quota = census_renew_quota(s->options.census, s->options.group, sample->quota);
    if (victims > 0 && quota > 0) {
        propose(w, victims, quota);
    }
}

/* ---- one sample ------------------------------------------------------------------------------ */

static void drop_sample(struct sweep *w)
{
    struct sample *sample = w->sample;
    if (sample != NULL) {
        buf_deinit(&sample->from);
        buf_deinit(&sample->to);
        buf_deinit(&sample->keys);
        buf_deinit(&sample->indexed);
        mem_free(sample->candidates);
        mem_free(sample->victims);
        mem_free(sample);
        w->sample = NULL;
    }
}

/* After a flush or a split, the rows that were fetched are no longer the group's. */
static bool is_still_wanted(const struct sweep *w)
{
    const struct shard *s = w->shard;
    const struct sample *sample = w->sample;
    return !sample->is_outdated && shard_can_evict(s) &&
           w->found.settings_version == s->state.maxmemory.version &&
           sample->epoch == s->state.databases[sample->database].epoch &&
           sample->range_version == s->state.range_version;
}

static void on_fetched(struct store_fetch *fetch);

static void fetch_indexed(struct sweep *w)
{
    struct shard *s = w->shard;
    struct bytes key;
    w->fetch = (struct store_fetch){
        .done = on_fetched,
        .priority = STORE_PRIORITY_AHEAD,
        .bytes_max = STORE_HEADS_READ_BYTES,
    };
    for (size_t at = 0; store_keys_next(buf_bytes(&w->sample->indexed), &at, &key);) {
        store_fetch_add(&w->fetch, shard_row_key(s, w->sample->database, key));
    }
    store_fetch_start(s->store, &w->fetch);
}

static void on_fetched(struct store_fetch *fetch)
{
    struct sweep *w = container_of(fetch, struct sweep, fetch);
    struct shard *s = w->shard;
    struct sample *sample = w->sample;
    store_fetch_deinit(fetch);
    s->eviction->leaving -= sample->promised;
    sample->promised = 0;
    if (!is_still_wanted(w)) {
        w->cursors[sample->database].has_found = true; /* The lap has a hole, and proves nothing. */
        drop_sample(w);
        return;
    }
    if (!fetch->is_seek) {
        consider_indexed(w);
    } else if (store_walk(s->store, buf_bytes(&sample->from), ROW_KEY_SPACE_BYTES, visit, w) ==
               STATUS_NOT_FOUND) {
        sample->is_lap_over = true;
    }
    take_rows(w);
    if (sample->damage != STATUS_OK) {
        shard_halt_damaged(s, sample->damage);
    } else if (fetch->is_seek && sample->indexed.size > 0) {
        fetch_indexed(w);
        return;
    } else {
        choose(w);
    }
    drop_sample(w);
}

static void begin_lap(struct sweep *w, uint8_t database)
{
    struct shard *s = w->shard;
    struct cursor *cursor = &w->cursors[database];
    cursor->proposal = 0;
    cursor->has_found = false;
    if (!cursor->has_begun && !cursor->is_in_index) {
        /* Otherwise each new leader would take its first victims from the same slots. */
        struct slot_range range = s->state.range;
        uint64_t slot = range.first + env_random(s->env) % (uint64_t)(range.end - range.first);
        put_u16_be(encoder_append(&cursor->next, sizeof(uint16_t)).at, (uint16_t)slot);
        cursor->has_found = true;
    }
    cursor->has_begun = true;
    w->found.barren &= ~(1u << database);
    s->timed_databases &= ~(1u << database);
}

static uint32_t rows_for(const struct sweep *w, uint8_t database, uint64_t quota)
{
    const struct shard *s = w->shard;
    const struct database *d = &s->state.databases[database];
    bool is_in_index = w->cursors[database].is_in_index;
    uint64_t rows = MIN(quota / mean_bytes(d) + 1, SAMPLE_ROWS_MAX) * 100 / victim_percent(s);
    uint64_t evictable = evictable_keys(s, database);
    ensure(evictable > 0); /* The database was drawn by them. */
    if (!is_in_index) {
        rows = rows * d->keys / evictable;
    }
    rows = MAX(rows, MAX(w->found.rows, SAMPLE_ROWS_MIN));
    return (uint32_t)MIN(rows, is_in_index ? INDEX_ROWS_MAX : SAMPLE_ROWS_MAX);
}

static void begin_sample(struct sweep *w, uint8_t database, uint64_t quota)
{
    struct shard *s = w->shard;
    const struct cursor *cursor = &w->cursors[database];
    struct keyspace space = shard_keyspace(s, database);
    uint32_t rows = rows_for(w, database, quota);
    struct sample *sample = mem_alloc(sizeof *sample);
    *sample = (struct sample){
        .database = database,
        .range_version = s->state.range_version,
        .epoch = space.epoch,
        .quota = quota,
        .rows_left = rows,
        .deleted_left = SAMPLE_DELETED_MAX,
        .candidates = mem_alloc(rows * sizeof sample->candidates[0]),
        .victims = mem_alloc(rows * sizeof sample->victims[0]),
    };
    buf_init(&sample->from, BUF_UNBOUNDED);
    buf_init(&sample->to, BUF_UNBOUNDED);
    buf_init(&sample->keys, BUF_UNBOUNDED);
    buf_init(&sample->indexed, BUF_UNBOUNDED);
    (void)buf_reserve(&sample->keys, 1); /* Even the empty key needs an address. */
    enum row_kind kind = cursor->is_in_index ? ROW_KIND_EXPIRY : ROW_KIND_OBJECT;
    row_key_range(&space, kind, &sample->from, &sample->to);
    if (cursor->next.size > 0) {
        sample->from.size = ROW_KEY_SPACE_BYTES;
        buf_append_bytes(&sample->from, buf_bytes(&cursor->next));
    }
    w->sample = sample;
    w->fetch = (struct store_fetch){
        .done = on_fetched,
        .priority = STORE_PRIORITY_AHEAD, /* Writes would otherwise wait behind cold reads. */
        .is_seek = true,
        .same_bytes = ROW_KEY_SPACE_BYTES,
        .rows_wanted = rows,
        .passed_max = SAMPLE_DELETED_MAX,
    };
    store_fetch_add(&w->fetch, buf_bytes(&sample->from));
    store_fetch_start(s->store, &w->fetch);
}

/* ---- the sweep ------------------------------------------------------------------------------- */

static struct sweep *sweep_of(struct shard *s)
{
    if (s->eviction->sweep == NULL) {
        s->eviction->sweep = mem_alloc_zero(sizeof(struct sweep));
        s->eviction->sweep->shard = s;
        for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
            buf_init(&s->eviction->sweep->cursors[i].next, BUF_UNBOUNDED);
        }
        sweep_forget(s);
    }
    return s->eviction->sweep;
}

/* Draws a database by its keys, so that each key is sampled equally often. */
static bool draw_database(struct shard *s, uint8_t *out_database)
{
    uint64_t at = env_random(s->env) % usage_of(s)->keys;
    for (uint8_t i = 0; i < LIMIT_DATABASES; i++) {
        if (at < evictable_keys(s, i)) {
            *out_database = i;
            return true;
        }
        at -= evictable_keys(s, i);
    }
    return false;
}

void sweep_flush(struct shard *s)
{
    const struct group_usage *usage = usage_of(s);
    uint64_t quota = census_quota(s->options.census, s->options.group);
    uint8_t database = 0;
    bool is_wanted = quota > 0 || usage->rank_median == CENSUS_RANK_UNKNOWN;
    /* An eviction may leave a chore, for which a split would wait in vain. */
    if (!is_wanted || !sweep_is_idle(s) || !usage->can_evict || usage->keys == 0 ||
        !shard_can_evict(s) || s->split.hold == SPLIT_HOLDS_WRITES ||
        !draw_database(s, &database)) {
        return;
    }
    struct sweep *w = sweep_of(s);
    struct cursor *cursor = &w->cursors[database];
    const struct database *d = &s->state.databases[database];
    bool is_in_index = evictable_keys(s, database) < d->keys / INDEX_PART;
    if (is_in_index && !cursor->is_in_index) {
        reached("evict: few keys expire");
        buf_clear(&cursor->next, 0);
    }
    if (cursor->next.size == 0) {
        if (cursor->proposal > s->proposals.applied) {
            return; /* The next lap would choose the same victims. */
        }
        cursor->is_in_index = is_in_index;
        begin_lap(w, database);
    }
    update_pace(&w->pace, s->stats, env_now_us(s->env));
    begin_sample(w, database, quota);
    /* No other group needs to take a sample for these bytes. */
    w->sample->promised = MIN(quota, w->sample->rows_left * mean_bytes(d));
    s->eviction->leaving += w->sample->promised;
    shard_eviction_note(s);
}

bool sweep_is_resting(const struct shard *s)
{
    return s->eviction->rests_until_us > 0 && env_now_us(s->env) < s->eviction->rests_until_us;
}

bool sweep_is_idle(const struct shard *s)
{
    return s->eviction->sweep == NULL || s->eviction->sweep->sample == NULL;
}

void sweep_forget(struct shard *s)
{
    struct sweep *w = s->eviction->sweep;
    if (w == NULL) {
        return;
    }
    w->found = (struct findings){.settings_version = s->state.maxmemory.version};
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        buf_clear(&w->cursors[i].next, 0);
        w->cursors[i].has_begun = false;
    }
    if (w->sample != NULL) {
        w->sample->is_outdated = true;
    }
}

void sweep_deinit(struct shard *s)
{
    struct sweep *w = s->eviction->sweep;
    if (w == NULL) {
        return;
    }
    store_fetch_deinit(&w->fetch);
    drop_sample(w);
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        buf_deinit(&w->cursors[i].next);
    }
    mem_free(w);
}

void sweep_check(const struct shard *s)
{
    uint64_t leaving = sweep_is_idle(s) ? 0 : s->eviction->sweep->sample->promised;
    list_each(link, &s->proposals.gathered) {
        leaving += container_of(link, struct proposal, link)->leaving;
    }
    list_each(link, &s->proposals.proposed) {
        leaving += container_of(link, struct proposal, link)->leaving;
    }
    ensure(leaving == s->eviction->leaving);
}
