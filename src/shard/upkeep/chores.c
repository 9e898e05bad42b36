/*
 * While a database has chores (keyspace/chores.h), the leader proposes CHORE commands, one entry at
 * a time. Their argument is one byte, which says whether the disks have space to move pages.
 *
 * Sorting the keys of an earlier level into bands, and counting their bytes and expiries
 * (keyspace/bands.h), is one more chore. Its command is BAND, whose argument is a number of keys.
 */
#include "model/keyspace/chores.h"

#include "base/endian.h"
#include "base/level.h"
#include "model/keyspace/bands.h"
#include "shard/upkeep/parts.h"

#define TICK_MS 2u
/* Chores that cannot go on, for lack of space or because of a lock, are tried at this interval. */
#define SLOW_TICK_MS 100u
/* A round of a sweep waits at most this long for a moment without reservations (STREAM-5). */
#define PATIENCE_MS 1000u
#define PATIENCE_TRIPS 12u
/* An entry has at most this many rounds of chores for each database, and for so many pages. */
#define ENTRY_ROUNDS 256u
#define ENTRY_PAGES 4096u
#define BAND_ARGUMENT_BYTES 4u
/* BANDs hardly grow the log, so they ask for syncs, or a restart would replay all of them. */
#define BAND_SYNC_ROUNDS 128u
/* No command can name DATABASE_MARKS, so a BAND for this one goes on there once it is counted. */
#define DATABASE_BEFORE_MARKS (DATABASE_MARKS - 1u)

static bool needs_band(const struct shard *s, const struct database *d)
{
    if (database_is_counted(d)) {
        return d->untallied > 0 && s->state.level >= LEVEL_FIELD_COUNTS;
    }
    if (s->state.level < LEVEL_PAGES) {
        return false;
    }
    return s->state.level >= LEVEL_SPLITS || database_unsorted(d) > 0;
}

static uint64_t count_chores(const struct shard *s)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        count += database_chores(&s->state.databases[i]) +
                 (needs_band(s, &s->state.databases[i]) ? 1 : 0);
    }
    return count;
}

/* Many small removals can share an entry. A move is costly and of unknown size, so few do. */
static uint64_t rounds_for(const struct database *d)
{
    uint64_t chores = database_chores(d);
    uint64_t average = d->garbage / chores;
    bool is_small = average > CHORE_PAGES_AT_ONCE && average < CHORE_PAGES;
    uint64_t most = ENTRY_PAGES / (is_small ? average : CHORE_PAGES);
    uint64_t wanted = chores + d->garbage / CHORE_PAGES;
    most = MIN(most, ENTRY_ROUNDS);
    return MIN(wanted, most);
}

static void propose(struct shard *s)
{
    uint8_t may_move = shard_space(s) == SHARD_SPACE_ENOUGH ? 1 : 0;
    struct bytes argument = bytes_of(&may_move, 1);
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        const struct database *d = &s->state.databases[i];
        bool has_work = database_chores(d) > 0 && (may_move == 1 || d->garbage > 0);
        for (uint64_t rounds = has_work ? rounds_for(d) : 0; rounds > 0; rounds--) {
            s->chores->proposal = shard_gather_own(s, COMMAND_ID_CHORE, i, &argument, 1);
        }
    }
}

/*
 * Finds a database for BAND, and leaves the key of the round's first row in s->row_key. Counting
 * takes hardly any space, and a group that lacks space must be counted before it can split.
 */
static bool find_round(struct shard *s, uint8_t *out_database)
{
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        const struct database *d = &s->state.databases[i];
        if (needs_band(s, d) && !shard_is_out_of_space(s) &&
            (database_unsorted(d) == 0 || shard_space(s) == SHARD_SPACE_ENOUGH)) {
            struct keyspace space = shard_keyspace(s, i);
            uint64_t from = bands_next_place(d);
            buf_clear(&s->row_key, SIZE_MAX);
            row_key_append_prefix(&s->row_key, &space, place_slot(from), (uint32_t)from);
            *out_database = i;
            return true;
        }
    }
    return false;
}

/*
 * The group waits while a BAND reads its rows, whose values may be large. So it gets as many keys
 * as the leader has just read in one fetch, less the one at which the round finds its end.
 */
static void propose_band(struct shard *s, uint8_t database)
{
    uint8_t number[BAND_ARGUMENT_BYTES];
    struct bytes argument = bytes_of(number, sizeof number);
    struct omap_item row;
    enum status status = STATUS_OK;
    uint32_t keys = 0;
    uint64_t bytes = 0;
    while (keys < BANDS_SORT_KEYS && keys <= shard_work(s, BANDS_SORT_KEYS) &&
           bytes < STORE_HEADS_READ_BYTES &&
           (status = store_seek(s->store, buf_bytes(&s->row_key), ROW_KEY_SPACE_BYTES, &row)) ==
               STATUS_OK) {
        keys++;
        bytes += row.key.size + row.value->size;
        buf_clear(&s->row_key, SIZE_MAX);
        buf_append_bytes(&s->row_key, row.key);
        buf_append(&s->row_key, "", 1); /* the next possible row */
    }
    keys -= keys > 0 && status != STATUS_NOT_FOUND ? 1 : 0;
    put_u32_le(number, keys > 0 ? keys : 1);
    uint8_t named = database == DATABASE_MARKS ? DATABASE_BEFORE_MARKS : database;
    s->chores->proposal = shard_gather_own(s, COMMAND_ID_BAND, named, &argument, 1);
}

static void end_tick(struct shard *s)
{
    uint8_t database = 0;
    ensure(s->chores->is_watched);
    s->chores->is_watched = false;
    s->chores->has_advanced = false;
    s->chores->patient_until_us = 0;
    if (!s->is_stopped && replica_is_leader(s->replica) && !shard_is_out_of_space(s)) {
        propose(s);
        if (find_round(s, &database)) {
            propose_band(s, database);
        }
    }
    shard_watch_chores(s);
}

static void on_fetched(struct store_fetch *fetch)
{
    store_fetch_deinit(fetch);
    end_tick(container_of(fetch, struct chores, fetch)->shard);
}

/* The wait is bounded however many scripts and reservations follow, so the sweep goes on too. */
static bool would_spoil_a_run(struct shard *s)
{
    struct chores *c = s->chores;
    uint64_t now_us = env_now_us(s->env);
    if (c->patient_until_us == 0) {
        c->patient_until_us = now_us + env_patience_ms(s->env, PATIENCE_MS, PATIENCE_TRIPS) * MS_US;
        c->ticket = s->script_ticket;
    }
    bool is_reserved = lock_queue_has_reservations(s) && now_us < c->patient_until_us;
    return is_reserved || script_queue_has_long(s, c->ticket);
}

static void on_tick(struct shard *s)
{
    uint8_t database = 0;
    if (s->chores->has_swept && would_spoil_a_run(s)) {
        shard_timer_start(s, &s->chores->timer, on_tick, TICK_MS);
        return;
    }
    if (!find_round(s, &database)) {
        end_tick(s);
        return;
    }
    s->chores->shard = s;
    s->chores->fetch = (struct store_fetch){
        .done = on_fetched,
        .is_seek = true,
        .same_bytes = ROW_KEY_SPACE_BYTES,
        .rows_wanted = BANDS_SORT_KEYS,
    };
    store_fetch_add(&s->chores->fetch, buf_bytes(&s->row_key));
    store_fetch_start(s->store, &s->chores->fetch);
}

void shard_watch_chores(struct shard *s)
{
    struct chores *c = s->chores;
    if (c->is_watched || c->proposal > s->proposals.applied || s->is_stopped ||
        !replica_is_leader(s->replica) || count_chores(s) == 0) {
        return;
    }
    c->is_watched = true;
    /* Whoever compares the version of a stream needs time between two sweeps (STREAM-5). */
    bool yields = c->has_swept && s->has_seen_conflict;
    s->has_seen_conflict = false;
    shard_timer_start(s, &c->timer, on_tick, c->has_advanced && !yields ? TICK_MS : SLOW_TICK_MS);
}

bool shard_chores_are_idle(const struct shard *s)
{
    return store_fetch_count(&s->chores->fetch) == 0;
}

void shard_chores_deinit(struct shard *s)
{
    store_fetch_deinit(&s->chores->fetch);
}

enum status shard_chore_validate(struct bytes argument)
{
    return argument.size == 1 && argument.data[0] <= 1 ? STATUS_OK : STATUS_CORRUPT;
}

enum status shard_chore_apply(struct shard *s, const struct command_call *call)
{
    uint64_t operations = s->state.operations;
    enum status status = chores_run(&s->apply.view, call->args[1].data[0] == 1);
    if (status == STATUS_OK) {
        struct chores *c = s->chores;
        c->has_swept = (c->has_advanced && c->has_swept) || s->state.operations != operations;
        c->has_advanced = true;
    }
    return status == STATUS_NOT_CACHED ? shard_apply_stopped(s) : STATUS_OK;
}

enum status shard_band_validate(const struct shard *s, struct bytes argument)
{
    uint32_t keys = argument.size == BAND_ARGUMENT_BYTES ? get_u32_le(argument.data) : 0;
    bool is_good = keys > 0 && keys <= BANDS_SORT_KEYS && s->state.level >= LEVEL_PAGES;
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

enum status shard_band_apply(struct shard *s, const struct command_call *call)
{
    struct view_local *v = &s->apply.view;
    const struct database *before = &s->state.databases[DATABASE_BEFORE_MARKS];
    if (v->space.database == DATABASE_BEFORE_MARKS && database_is_counted(before) &&
        !needs_band(s, before)) {
        view_select(&v->base, DATABASE_MARKS);
    }
    if (bands_run(v, get_u32_le(call->args[1].data)) != STATUS_OK) {
        return shard_apply_stopped(s);
    }
    s->chores->has_advanced = true;
    if (++s->chores->band_rounds % BAND_SYNC_ROUNDS == 0) {
        store_sync_soon(s->store);
    }
    return STATUS_OK;
}

bool shard_band_bytes(const struct shard *s, uint64_t out_bytes[BAND_COUNT])
{
    memset(out_bytes, 0, BAND_COUNT * sizeof out_bytes[0]);
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        const struct database *d = &s->state.databases[i];
        for (unsigned band = 0; d->keys > 0 && band < BAND_COUNT; band++) {
            out_bytes[band] += d->bands[band].bytes;
        }
    }
    return shard_is_counted(s);
}

uint64_t shard_bytes(const struct shard *s)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        bytes += s->state.databases[i].bytes;
    }
    return bytes;
}

bool shard_is_counted(const struct shard *s)
{
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        if (!database_is_counted(&s->state.databases[i])) {
            return false;
        }
    }
    return s->state.level >= LEVEL_SPLITS;
}

struct shard_page_counts shard_page_counts(const struct shard *s)
{
    struct shard_page_counts counts = {.chores = count_chores(s)};
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        counts.pages += s->state.databases[i].pages;
        counts.garbage += s->state.databases[i].garbage;
    }
    return counts;
}

void shard_chores_check(const struct shard *s)
{
    const struct chores *c = s->chores;
    ensure(c->is_watched == (shard_timer_runs(&c->timer) || !shard_chores_are_idle(s)));
}
