#include "cluster/disk/disk.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/env/shares.h"
#include "model/keyspace/loans.h"
#include "shard/snapshot/spool.h"

/*
 * New entries wait while the log has this many unsynced bytes, or this fraction of the reserve. The
 * writes in flight when a disk fills up must leave space for deletions. (Each *_PART constant is a
 * divisor: 8 means one eighth.)
 */
#define LOG_BYTES_MAX (64u * MIB)
#define LOG_BYTES_RESERVE_PART 8u
/* With more closed segments than this, the store is synced so that they can be removed. */
#define LOG_SEGMENTS_DEFAULT 8u
/* The closed segments that are kept take at most this fraction of the disk. */
#define LOG_DISK_PART 8u
/* Besides those, one segment is written and one is prepared. */
#define LOG_SEGMENTS_OPEN 2u
/* A full disk shortens its log, so at most this fraction of the usable space is set aside for it.
 */
#define LOG_CAPACITY_PART 4u
/* On a full disk, a sync starts only if this fraction of the reserve is free, or after deletions.
 */
#define SYNC_RESERVE_PART 16u
/* Followers of groups that keep growing leave this fraction of the reserve free. */
#define GROWTH_RESERVE_PART 2u
/* A follower takes at most this fraction of the free space from one append. */
#define APPEND_FREE_PART 8u
/* Free space beyond this many reserves is spare, so the spool never makes a disk full. */
#define SPARE_RESERVES 2u
/* On a full disk, a sync waits until this many consecutive disk checks have found space. */
#define SYNC_LOOKS 8u
/*
 * A segment is limited to these fractions of the disk and of the reserve, but the limit is at least
 * LOG_SEGMENT_BYTES_SMALL. A segment allocated near the spent threshold (disk/space.h) then
 * leaves space for the sync that frees older ones.
 */
#define LOG_SEGMENT_DISK_PART 64u
#define LOG_SEGMENT_RESERVE_PART 8u
#define LOG_SEGMENT_BYTES_SMALL ((uint64_t)MIB)
/* New entries wait when the write buffer holds this many times the size of a write-back. */
#define WRITE_BUFFER_LONG 4u
/*
 * A write-back is requested when the entries in memory have grown by entries_memory, within these
 * bounds, since the last one. Written-back entries can then be freed.
 */
#define ENTRIES_GROWTH_MIN (32u * MIB)
#define ENTRIES_GROWTH_MAX (64u * MIB)
/*
 * Writing many rows back is costly, and in vain if they keep changing. So each buffered row allows
 * this much growth, up to a fraction of entries_memory. The most is a good half of the log between
 * two syncs, which write back anyway.
 */
#define ROW_GROWTH_BYTES (4u * KIB)
#define ROWS_GROWTH_PART 2u
#define ROWS_GROWTH_MAX (160u * MIB)
/* A burst has logged at least BURST_BYTES. It ends when LULL_US pass with less than LULL_BYTES. */
#define BURST_BYTES (16u * MIB)
#define LULL_BYTES (64u * KIB)
#define LULL_US (2u * SECOND_US)

/* ---- all replicas ---------------------------------------------------------------------------- */

uint64_t disk_entries_bytes(const struct disk *d)
{
    uint64_t bytes = 0;
    group_set_each(g, d->held) {
        bytes += replica_memory(d->groups[g].replica);
    }
    return bytes;
}

/*
 * Decides whether a replica accepts entries on a full disk. If this node leads the group, or most
 * of its disks are full, only deletions arrive. Other groups keep growing and must leave half of
 * the reserve, or no space would remain for deletions (NODE-14).
 */
static bool takes_entries(struct disk *d, uint32_t group)
{
    const struct replica *r = d->groups[group].replica;
    if ((d->is_behind || disk_watch_is_spent(&d->watch)) && !disk_has_allowance(d)) {
        return false;
    }
    return d->watch.free > d->watch.reserve / GROWTH_RESERVE_PART || replica_is_leader(r) ||
           d->options.are_most_full(d->options.owner, group);
}

/* Tells followers whether to accept entries. Leaders put off proposals or refuse writes. */
static void tell_replicas(struct disk *d)
{
    bool is_full = disk_is_full(d) || d->is_behind;
    if (!is_full && !d->is_full_told) {
        return;
    }
    d->is_full_told = is_full;
    log_garbage_set_short(&d->garbage, is_full);
    group_set_each(g, d->held) {
        replica_set_full(d->groups[g].replica, is_full && !takes_entries(d, g));
    }
}

/*
 * A follower that catches up gets many entries at once. If they did not fit on the disk, its log
 * could write nothing more, not even the deletions that would make space (NODE-9).
 */
static void limit_appends(struct disk *d)
{
    if (d->watch.total == 0) {
        return; /* The size of the disk is unknown. */
    }
    group_set_each(g, d->held) {
        replica_limit_appends(d->groups[g].replica, d->watch.free / APPEND_FREE_PART);
    }
}

struct shard_page_counts disk_page_counts(const struct disk *d)
{
    struct shard_page_counts sum = {0};
    group_set_each(g, d->held) {
        struct shard_page_counts counts = shard_page_counts(d->groups[g].shard);
        sum.pages += counts.pages;
        sum.garbage += counts.garbage;
        sum.chores += counts.chores;
    }
    return sum;
}

/* ---- freeing the log ------------------------------------------------------------------------- */

static uint64_t garbage_newest(void *owner)
{
    struct disk *d = owner;
    return log_segment_newest(d->log);
}

static uint64_t garbage_oldest(void *owner)
{
    struct disk *d = owner;
    return log_segment_oldest(d->log);
}

/* The entries that make a birth state must stay before the record that adopts it (SPLIT-27). */
static bool keeps_all_segments(const struct disk *d)
{
    for (size_t i = 0; i < d->loans->count; i++) {
        if (loans_needs_replay(d->loans, &d->loans->list[i])) {
            reached("split: the log stays for a birth state");
            return true;
        }
    }
    return false;
}

static bool garbage_is_covered(void *owner, uint64_t segment)
{
    struct disk *d = owner;
    if (keeps_all_segments(d)) {
        return false;
    }
    for (uint32_t g = 0; g < d->group_count; g++) {
        const struct replica *r = d->groups[g].replica;
        if (r != NULL && log_segment_top(d->log, segment, (uint16_t)g) > replica_synced_index(r)) {
            return false;
        }
    }
    return true;
}

static bool garbage_copy(void *owner, uint64_t segment)
{
    struct disk *d = owner;
    if (keeps_all_segments(d)) {
        return false;
    }
    uint64_t batch_last = log_segment_batch_last(d->log, segment);
    bool is_complete = true;
    for (uint32_t g = 0; g < d->group_count && is_complete; g++) {
        struct replica *r = d->groups[g].replica;
        if (r != NULL && log_segment_top(d->log, segment, (uint16_t)g) > replica_synced_index(r)) {
            is_complete = replica_relocate(r, batch_last);
        }
    }
    return is_complete;
}

static uint64_t garbage_batch(void *owner)
{
    struct disk *d = owner;
    return log_is_gathering(d->log) ? log_batch_gathering(d->log) : 0;
}

static void garbage_sync(void *owner)
{
    struct disk *d = owner;
    store_sync_soon(d->store);
}

static void garbage_release(void *owner, uint64_t segment)
{
    struct disk *d = owner;
    log_release(d->log, segment);
}

static const struct log_garbage_port garbage_port = {
    .newest = garbage_newest,
    .oldest = garbage_oldest,
    .is_covered = garbage_is_covered,
    .copy = garbage_copy,
    .batch = garbage_batch,
    .sync = garbage_sync,
    .release = garbage_release,
};

/* ---- the disk -------------------------------------------------------------------------------- */

static void tell_fullness(struct disk *d)
{
    if (d->snapshots != NULL) {
        snapshots_set_full(d->snapshots, disk_is_full(d));
    }
    tell_replicas(d);
}

static void on_disk_changed(void *owner)
{
    struct disk *d = owner;
    (void)disk_update_allowance(d);
    tell_fullness(d);
    d->options.changed(d->options.owner);
}

/* Returns how many closed segments to keep: the configured number, or fewer on a small disk. */
static uint64_t segments_max(const struct disk *d)
{
    uint64_t asked = d->options.log_segments > 0 ? d->options.log_segments : LOG_SEGMENTS_DEFAULT;
    if (d->watch.total == 0) {
        return asked; /* The size of the disk is unknown. */
    }
    uint64_t room = d->watch.total / LOG_DISK_PART / d->options.log_segment_bytes;
    room = room > 0 ? room : 1;
    return MIN(asked, room);
}

uint64_t disk_room(const struct disk *d)
{
    uint64_t usual = disk_reserve(0, d->watch.total);
    return MAX(d->watch.reserve, usual);
}

uint64_t disk_measure_capacity(const struct disk *d)
{
    uint64_t own = d->watch.free + store_disk_bytes(d->store) + log_disk_bytes(d->log);
    uint64_t kept = d->watch.reserve + d->watch.missing;
    uint64_t usable = own > kept ? own - kept : 0;
    uint64_t log = (segments_max(d) + LOG_SEGMENTS_OPEN) * d->options.log_segment_bytes;
    return usable - MIN(log, usable / LOG_CAPACITY_PART);
}

/*
 * The output of a running compaction looks like another program's files. If the capacity followed
 * it, the planner would give up copies that fit, and then begin them again. A rise counts
 * sooner, or a figure from a full disk could stay for good.
 */
uint64_t disk_capacity(struct disk *d)
{
    uint64_t now = disk_measure_capacity(d);
    bool is_near = now + disk_room(d) >= d->capacity && now <= d->capacity + d->watch.reserve;
    bool is_passing = d->capacity > 0 && !disk_is_full(d) && is_near;
    if (!is_passing) {
        d->capacity = now;
    }
    return d->capacity;
}

/* Shrinks segments on a small disk, so that a preallocated one cannot use up the freed reserve. */
static void limit_segment_bytes(struct disk *d)
{
    uint64_t of_disk = d->watch.total / LOG_SEGMENT_DISK_PART;
    uint64_t of_reserve = disk_room(d) / LOG_SEGMENT_RESERVE_PART;
    uint64_t most = MIN(of_disk, of_reserve);
    most = most / LOG_SEGMENT_BYTES_MIN * LOG_SEGMENT_BYTES_MIN;
    most = MAX(most, LOG_SEGMENT_BYTES_SMALL);
    if (d->watch.total > 0 && d->options.log_segment_bytes > most) {
        d->options.log_segment_bytes = most;
    }
}

uint64_t disk_log_bytes_max(const struct disk *d)
{
    uint64_t segment = d->options.log_segment_bytes;
    uint64_t most = d->watch.reserve / LOG_BYTES_RESERVE_PART;
    most = MAX(most, segment); /* Even a tiny reserve must allow writes. */
    most = d->watch.total > 0 && most < LOG_BYTES_MAX ? most : LOG_BYTES_MAX;
    return MIN(most, memory_share(d->watch.env, SHARE_LOG));
}

static bool is_too_full_to_start(const struct disk_watch *disk)
{
    return disk->total > 0 &&
           disk->free + disk->released < disk_start_bytes(disk->reserve, disk->total);
}

enum status disk_init(struct disk *d,
                      struct env *env,
                      const struct disk_options *options,
                      struct error *error)
{
    const struct disk_options *o = &d->options;
    ensure(options->log_segment_bytes > 0);
    d->options = *options;
    disk_watch_init(&d->watch, env, o->data_dir, o->reserve, on_disk_changed, d);
    enum status s = spool_remove_files(env, o->data_dir);
    if (s != STATUS_OK) {
        return error_set(error, s, "%s: remove the spool: %s", o->data_dir, status_text(s));
    }
    disk_watch_look(&d->watch);
    if (is_too_full_to_start(&d->watch) && o->rocks_dir != NULL &&
        store_engine_rocks_remove_orphans(env, o->rocks_dir, o->data_key) == STATUS_OK) {
        disk_watch_look(&d->watch);
    }
    buf_init(&d->reclaim.drops, BUF_UNBOUNDED);
    d->reclaim.is_unknown = true;
    limit_segment_bytes(d);
    log_garbage_init(&d->garbage, segments_max(d), o->log_segment_bytes, &garbage_port, d);
    if (is_too_full_to_start(&d->watch)) {
        return error_set(error,
                         STATUS_NO_SPACE,
                         "%s: the disk is full; free at least %" PRIu64 " bytes on it",
                         o->data_dir,
                         disk_start_bytes(d->watch.reserve, d->watch.total));
    }
    return STATUS_OK;
}

void disk_deinit(struct disk *d)
{
    buf_deinit(&d->reclaim.drops);
}

void disk_start(struct disk *d)
{
    ensure(d->group_count > 0);
    (void)disk_update_allowance(d);
    tell_fullness(d);
    disk_watch_start(&d->watch);
}

void disk_stop(struct disk *d)
{
    disk_watch_stop(&d->watch);
    env_timer_stop(d->watch.env, &d->overdue.timer);
}

/* ---- the turn -------------------------------------------------------------------------------- */

/* Returns the log bytes that no sync can free: entries that wait for a majority or for rows. */
static uint64_t pending_bytes(const struct disk *d)
{
    uint64_t bytes = 0;
    group_set_each(g, d->held) {
        const struct replica *r = d->groups[g].replica;
        bytes += replica_pending_bytes(r) + replica_pending_count(r) * log_record_size(0);
    }
    return bytes;
}

static bool is_log_long(const struct disk *d)
{
    uint64_t bytes = log_disk_bytes(d->log) - log_spare_bytes(d->log);
    return log_garbage_is_long(&d->garbage, bytes, d->is_behind);
}

/* Even at half the limit a write-back is already due, so a large write buffer always shrinks. */
static bool is_write_buffer_large(const struct disk *d)
{
    const struct store *s = d->store;
    uint64_t times = d->is_behind ? WRITE_BUFFER_LONG / 2 : WRITE_BUFFER_LONG;
    return store_waiting_bytes(s) > s->options.write_back_bytes * times ||
           store_waiting_rows(s) > s->options.write_back_rows * times;
}

/* Both conditions have hysteresis, so that is_behind does not flap. */
static void check_behind(struct disk *d)
{
    bool is_behind = !d->options.is_store_volatile && (is_log_long(d) || is_write_buffer_large(d));
    if (is_behind && !d->is_behind) {
        reached("node: entries wait for the disk");
    }
    d->is_behind = is_behind;
}

/* A quota, which the free space does not show, may stop the store while the log still has room. */
static bool is_store_over_quota(const struct disk *d)
{
    return d->is_behind && store_lacks_space(d->store) && d->watch.free > d->watch.reserve;
}

uint64_t disk_spare_bytes(const struct disk *d)
{
    return d->watch.free - MIN(d->watch.free, SPARE_RESERVES * d->watch.reserve);
}

bool disk_has_spare(const struct disk *d)
{
    return !disk_is_full(d) && (d->watch.total == 0 || disk_spare_bytes(d) > 0);
}

/*
 * Groups that the map places only here must propose in the same turn (gateway/router/round.c), so
 * a transfer to a replica that has just left the map must not hold one of them back.
 */
static void flush_snapshots(struct disk *d)
{
    bool may_hold = snapshots_flush(d->snapshots, d->background.has_clients, disk_spare_bytes(d));
    for (uint32_t g = 0; may_hold && g < d->group_count; g++) {
        if (d->groups[g].replica != NULL && d->groups[g].node_count == 1) {
            replica_hold_proposals(d->groups[g].replica, false);
        }
    }
}

static bool has_room_for_spares(const struct disk *d)
{
    return disk_spare_bytes(d) > 0 && !disk_is_full(d) && !store_lacks_space(d->store);
}

void disk_before_flush(struct disk *d)
{
    log_garbage_set_pending(&d->garbage, pending_bytes(d));
    check_behind(d);
    disk_watch_set_failing(&d->watch, log_is_full(d->log) || is_store_over_quota(d));
    if (disk_update_allowance(d)) {
        on_disk_changed(d);
    }
    /* Without room in the log, no deletion could ever ask for that file. */
    d->watch.wants_last = d->allowance.is_in_use && (disk_has_deleted(d) || log_is_full(d->log));
    log_allow_spares(d->log, has_room_for_spares(d));
    limit_appends(d);
    tell_replicas(d);
    if (d->snapshots != NULL) {
        flush_snapshots(d);
    }
}

/*
 * A sync needs disk space. On a full disk it starts only right after a check, once SYNC_LOOKS
 * checks in a row have found enough. The log keeps growing meanwhile, so the wait ends early when
 * half of the space is gone; deletions could otherwise leave none for the sync that frees them.
 */
static bool has_room_to_sync(struct disk *d)
{
    bool is_full = disk_is_full(d);
    bool is_fresh = d->watch.looks != d->looks_seen;
    uint64_t least = d->watch.reserve / SYNC_RESERVE_PART;
    if (is_full && disk_has_deleted(d)) {
        least = MIN(least, disk_start_bytes(d->watch.reserve, d->watch.total));
    }
    /* The rows of retired replicas can go before the sync, and need no room in it. */
    bool has_room = d->watch.free > least || disk_has_retired(d);
    d->looks_seen = d->watch.looks;
    if (!is_full || !has_room) {
        d->looks_with_room = 0;
    } else if (is_fresh) {
        if (d->looks_with_room++ == 0) {
            d->first_room = d->watch.free + d->watch.released;
        } else if (d->watch.free < d->first_room / 2) {
            d->looks_with_room = SYNC_LOOKS;
        }
    }
    return !is_full || (is_fresh && d->looks_with_room >= SYNC_LOOKS);
}

/* Returns by how many bytes the entries in memory may grow between two write-backs. */
static uint64_t entries_growth(const struct disk *d)
{
    uint64_t share = d->options.entries_memory;
    uint64_t usual =
        share > ENTRIES_GROWTH_MIN ? MIN(share, ENTRIES_GROWTH_MAX) : ENTRIES_GROWTH_MIN;
    uint64_t for_rows = MIN(store_waiting_rows(d->store) * ROW_GROWTH_BYTES,
                            MIN(share / ROWS_GROWTH_PART, ROWS_GROWTH_MAX));
    return MIN(MAX(for_rows, usual), memory_share(d->watch.env, SHARE_NEW_ENTRIES));
}

/*
 * The last rows of a burst would stay in memory two or three times, also as entries and in a
 * memtable, until the next burst pushes them out. A sync frees those, and shortens a restart.
 */
static void sync_after_burst(struct disk *d)
{
    uint64_t logged = d->log->stats.bytes;
    if (logged - d->burst_from < BURST_BYTES) {
        return;
    }
    uint64_t now_us = env_now_us(d->watch.env);
    if (logged - d->lull_from >= LULL_BYTES || d->is_behind) {
        d->lull_from = logged;
        d->lull_since_us = now_us;
    } else if (now_us - d->lull_since_us >= LULL_US && !disk_is_full(d)) {
        d->burst_from = logged;
        store_rest(d->store);
    }
}

/* A birth state that no replica has adopted at once waits for a sync of the store (SPLIT-6). */
static bool awaits_birth(const struct disk *d)
{
    for (size_t i = 0; i < d->loans->count; i++) {
        const struct loan *loan = &d->loans->list[i];
        if (loan->birth.count > 0 && d->store->stats.syncs < loan->syncs) {
            return true;
        }
    }
    return false;
}

/* Returns how much of the next write-back has gathered, by each measure that makes one due. */
static uint64_t next_write_back_percent(const struct disk *d)
{
    const struct store *s = d->store;
    uint64_t entries = disk_entries_bytes(d);
    uint64_t by_entries = 100 * (entries - MIN(entries, d->entries_at_rest)) / entries_growth(d);
    uint64_t by_rows = 100 * s->active.count / MAX(s->options.write_back_rows, 1);
    uint64_t bytes_max = s->options.write_back_bytes;
    uint64_t by_bytes = bytes_max > 0 ? 100 * s->active.bytes / bytes_max : 0;
    return MAX(by_entries, MAX(by_rows, by_bytes));
}

/* Not all commands count, or a backup would yield to its own pulls. */
static void share_time(struct disk *d)
{
    const struct store *s = d->store;
    const struct stats *n = d->stats;
    bool is_syncing = s->is_syncing || s->is_sync_wanted;
    struct background_facts facts = {
        .requests = n->keyspace_hits + n->keyspace_misses + n->zookeeper_reads +
                    n->requests_forwarded + n->entries_applied,
        .written_bytes = n->row_bytes_written,
        .buffered_percent = s->is_writing_back ? next_write_back_percent(d) : 0,
        .segments = MAX(d->log->stats.segments, 1) - 1,
        .segments_max = d->garbage.segments_max,
        .is_writing = s->is_writing_back || s->is_write_back_wanted || is_syncing,
        .is_awaited = is_syncing && awaits_birth(d),
        .is_pressed = d->is_behind || !disk_has_spare(d) || store_is_pressed(s) || d->is_stopping,
        .is_receiving = d->snapshots != NULL && snapshots_stats(d->snapshots)->receiving > 0,
    };
    background_update(&d->background, &facts, env_now_us(d->watch.env));
    yield_set_share(YIELD_WRITE, d->background.write_share);
    yield_set_share(YIELD_TIDY, d->background.tidy_share);
}

void disk_flush(struct disk *d)
{
    disk_watch_log(d);
    share_time(d);
    if (d->options.is_store_volatile) {
        return;
    }
    if (disk_has_spare(d) && !d->is_stopping) {
        store_rewrite(d->store);
    }
    uint64_t bytes = disk_entries_bytes(d);
    if (!d->store->is_writing_back) {
        d->entries_at_rest = bytes;
    }
    d->entries_bytes = MIN(d->entries_bytes, bytes);
    if (bytes - d->entries_bytes > entries_growth(d)) {
        d->entries_bytes = bytes; /* Asking again while it runs would bring a second one. */
        store_write_back_soon(d->store);
    }
    sync_after_burst(d);
    if (log_garbage_wants_rotation(&d->garbage) && !disk_is_full(d)) {
        log_rotate_early(d->log);
    }
    if (has_room_to_sync(d)) {
        log_garbage_flush(&d->garbage);
        disk_reclaim(d);
    } else {
        reached("node: no space to make the state durable");
    }
}

void disk_durable(struct disk *d, uint64_t batch)
{
    ensure(d->log_bytes_seen <= d->log->stats.bytes);
    log_garbage_durable(&d->garbage, batch);
    disk_watch_wrote(&d->watch, d->log->stats.bytes - d->log_bytes_seen);
    d->log_bytes_seen = d->log->stats.bytes;
    disk_pace_wrote(&d->pace, d->log->last_write_us, log_writing_bytes(d->log));
}

void disk_written_back(struct disk *d)
{
    d->entries_bytes = disk_entries_bytes(d);
}
