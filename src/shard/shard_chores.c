/*
 * While a database has chores (keyspace/chores.h), the leader proposes CHORE commands, one entry at
 * a time. Their argument is one byte, which says whether the disks have space to move pages.
 *
 * Sorting the keys of an earlier level into bands (keyspace/bands.h) counts as one more chore. Its
 * command is BAND, whose argument is a number of keys.
 */
#include "base/endian.h"
#include "base/level.h"
#include "keyspace/bands.h"
#include "keyspace/chores.h"
#include "shard/shard_internal.h"

#define TICK_MS 2u
/* Chores that cannot go on, for lack of space or because of a lock, are tried at this interval. */
#define SLOW_TICK_MS 100u
/* An entry has at most this many rounds of chores for each database, and for so many pages. */
#define ENTRY_ROUNDS 256u
#define ENTRY_PAGES 4096u
#define BAND_ARGUMENT_BYTES 4u
/* Large values make a BAND wait for the disk more often than this. The next one is then shorter. */
#define BAND_WAITS 2u
/* BANDs hardly grow the log, so they ask for syncs. A restart would otherwise replay all of them.
 */
#define BAND_SYNC_KEYS (256u * BANDS_SORT_KEYS)

static bool is_unsorted(const struct shard *s, const struct database *d)
{
    return d->keys > 0 && database_unsorted(d) > 0 && s->level >= LEVEL_PAGES;
}

static uint64_t count_chores(const struct shard *s)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        count += database_chores(&s->databases[i]) + (is_unsorted(s, &s->databases[i]) ? 1 : 0);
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
    most = most < ENTRY_ROUNDS ? most : ENTRY_ROUNDS;
    return wanted < most ? wanted : most;
}

static void propose(struct shard *s)
{
    uint8_t may_move = shard_space(s) == SHARD_SPACE_ENOUGH ? 1 : 0;
    struct bytes argument = bytes_of(&may_move, 1);
    for (uint8_t i = 0; i < LIMIT_DATABASES; i++) {
        const struct database *d = &s->databases[i];
        bool has_work = database_chores(d) > 0 && (may_move == 1 || d->garbage > 0);
        for (uint64_t rounds = has_work ? rounds_for(d) : 0; rounds > 0; rounds--) {
            s->chores.proposal = shard_gather_own(s, COMMAND_ID_CHORE, i, &argument, 1);
        }
    }
}

static void propose_band(struct shard *s)
{
    uint8_t bytes[BAND_ARGUMENT_BYTES];
    struct bytes argument = bytes_of(bytes, sizeof bytes);
    for (uint8_t i = 0; i < LIMIT_DATABASES; i++) {
        if (is_unsorted(s, &s->databases[i]) && shard_space(s) == SHARD_SPACE_ENOUGH) {
            put_u32_le(bytes, s->chores.band_keys[i] + 1);
            s->chores.proposal = shard_gather_own(s, COMMAND_ID_BAND, i, &argument, 1);
            return;
        }
    }
}

static void on_tick(struct env_timer *timer)
{
    struct shard *s = container_of(timer, struct shard, chores.timer);
    s->chores.is_watched = false;
    s->chores.has_advanced = false;
    if (replica_is_leader(s->replica) && !shard_is_out_of_space(s)) {
        propose(s);
        propose_band(s);
    }
    shard_watch_chores(s);
}

void shard_watch_chores(struct shard *s)
{
    struct chores *c = &s->chores;
    if (c->is_watched || c->proposal > s->proposal_applied || s->is_stopped ||
        !replica_is_leader(s->replica) || count_chores(s) == 0) {
        return;
    }
    c->is_watched = true;
    c->timer.cb = on_tick;
    env_timer_start(s->env, &c->timer, c->has_advanced ? TICK_MS : SLOW_TICK_MS);
}

enum status shard_chore_check(struct bytes argument)
{
    return argument.size == 1 && argument.data[0] <= 1 ? STATUS_OK : STATUS_CORRUPT;
}

enum status shard_chore_apply(struct shard *s)
{
    enum status status = chores_run(&s->apply_view, s->args.list[1].data[0] == 1);
    s->chores.has_advanced = s->chores.has_advanced || status == STATUS_OK;
    return status == STATUS_NOT_CACHED ? shard_apply_stopped(s) : STATUS_OK;
}

enum status shard_band_check(const struct shard *s, struct bytes argument)
{
    uint32_t keys = argument.size == BAND_ARGUMENT_BYTES ? get_u32_le(argument.data) : 0;
    bool is_good = keys > 0 && keys <= BANDS_SORT_KEYS && s->level >= LEVEL_PAGES;
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

enum status shard_band_apply(struct shard *s)
{
    struct chores *c = &s->chores;
    uint32_t keys = get_u32_le(s->args.list[1].data);
    unsigned waits = 0;
    if (bands_sort(&s->apply_view, keys, &waits) != STATUS_OK) {
        return shard_apply_stopped(s);
    }
    uint32_t next = waits > BAND_WAITS ? keys / waits : 2 * keys;
    c->band_keys[s->apply_view.space.database] =
        next < BANDS_SORT_KEYS ? next : BANDS_SORT_KEYS - 1;
    c->has_advanced = true;
    c->unsynced_keys += keys;
    if (c->unsynced_keys >= BAND_SYNC_KEYS) {
        c->unsynced_keys = 0;
        store_sync_soon(s->store);
    }
    return STATUS_OK;
}

struct shard_page_counts shard_page_counts(const struct shard *s)
{
    struct shard_page_counts counts = {.chores = count_chores(s)};
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        counts.pages += s->databases[i].pages;
        counts.garbage += s->databases[i].garbage;
    }
    return counts;
}
