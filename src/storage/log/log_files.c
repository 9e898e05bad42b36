/*
 * This file prepares the next segment ahead of time and removes unneeded ones, oldest first.
 * Workers do both in parallel with batch writes. Only preparation allocates disk space. Nothing
 * depends on the new file yet, so on a full disk it can simply be retried until there is room.
 */
#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "base/yield.h"
#include "storage/log/log_internal.h"

/* Zeros are written in chunks as large as this many batches, or the batches would outrun them. */
#define ZERO_CHUNK_BATCHES 2u
#define ZERO_CHUNK_BYTES_MIN ((uint64_t)256 * 1024)
#define ZERO_CHUNK_BYTES_MAX ((uint64_t)1024 * 1024)
#define FULL_RETRY_MS 250u
/* The last quarter of a segment is reserved for small records until the next one is ready. */
#define SMALL_RECORDS_PART 4u

/* ---- creating segments ----------------------------------------------------------------------- */

/*
 * Writes real zeros rather than holes, so that a batch never changes the file's block map or needs
 * new space. Each chunk is synced separately, so that a concurrent batch does not wait for them
 * all.
 */
static enum status fill(struct log *log, struct env_file *file, uint64_t from, uint64_t to)
{
    enum status s = STATUS_OK;
    uint64_t chunk_max = ZERO_CHUNK_BYTES_MIN;
    while (chunk_max < MIN(ZERO_CHUNK_BATCHES * log->prepare_batch_bytes, ZERO_CHUNK_BYTES_MAX)) {
        chunk_max *= 2;
    }
    uint8_t *zeros = mem_alloc_zero(MIN(to - from, chunk_max));
    for (uint64_t at = from; at < to && s == STATUS_OK;) {
        size_t chunk = MIN(to - at, chunk_max);
        s = env_file_write(log->env, file, at, bytes_of(zeros, chunk));
        if (s == STATUS_OK) {
            s = env_file_sync(log->env, file);
        }
        at += chunk;
    }
    mem_free(zeros);
    return s;
}

/*
 * Creates or extends the ".new" file of segment `id`, with zeros from `from` to `to`. If the disk
 * is full, the file is removed. This runs on a worker or at startup.
 */
static enum status make(struct log *log, uint64_t id, uint64_t from, uint64_t to)
{
    char path[LOG_PATH_BYTES];
    log_segment_path(path, log->options.dir, id, LOG_NEW_SUFFIX);
    enum status s = STATUS_OK;
    if (log->prepared == NULL) {
        s = env_file_open(log->env, path, ENV_OPEN_CREATE, &log->prepared);
    }
    if (log->prepared == NULL) {
        return s;
    }
    env_file_direct(log->env, log->prepared);
    s = fill(log, log->prepared, from, to);
    if (s == STATUS_NO_SPACE) {
        env_file_close(log->env, log->prepared);
        log->prepared = NULL;
        /* A partial file would take space from the work that could free some. */
        enum status removed = env_file_remove(log->env, path);
        s = removed == STATUS_OK ? s : removed;
    }
    return s;
}

/* Makes a spare the ".new" file of segment `id`. Its blocks exist, so it needs no filling. */
static enum status recycle(struct log *log, uint64_t spare, uint64_t id)
{
    char from[LOG_PATH_BYTES];
    char to[LOG_PATH_BYTES];
    log_segment_path(from, log->options.dir, spare, LOG_NEW_SUFFIX);
    log_segment_path(to, log->options.dir, id, LOG_NEW_SUFFIX);
    enum status s = env_file_rename(log->env, from, to);
    if (s == STATUS_NOT_FOUND) {
        return make(log, id, 0, log->options.segment_bytes); /* Somebody has tidied up. */
    }
    if (s == STATUS_NO_SPACE) {
        enum status removed = env_file_remove(log->env, from);
        return removed == STATUS_OK ? s : removed;
    }
    if (s == STATUS_OK) {
        s = env_file_open(log->env, to, ENV_OPEN_WRITE, &log->prepared);
    }
    uint64_t first = LOG_SEGMENT_HEADER_BYTES;
    return s == STATUS_OK ? make(log, id, first, first + LOG_BATCH_HEADER_BYTES) : s;
}

enum status log_files_publish(struct log *log, const struct log_segment_header *header)
{
    uint8_t *bytes = mem_alloc(LOG_SEGMENT_HEADER_BYTES);
    log_segment_header_encode(header, bytes);
    enum status s =
        env_file_write(log->env, log->prepared, 0, bytes_of(bytes, LOG_SEGMENT_HEADER_BYTES));
    mem_free(bytes);
    if (s == STATUS_OK) {
        s = env_file_sync(log->env, log->prepared);
    }
    char from[LOG_PATH_BYTES];
    char to[LOG_PATH_BYTES];
    log_segment_path(from, log->options.dir, header->id, LOG_NEW_SUFFIX);
    log_segment_path(to, log->options.dir, header->id, "");
    if (s == STATUS_OK) {
        s = env_file_rename(log->env, from, to);
    }
    return s == STATUS_OK ? env_dir_sync(log->env, log->options.dir) : s;
}

enum status log_files_first(struct log *log)
{
    log->segment = (struct log_segment_header){
        .id = 1,
        .batch_first = 1,
        .salt = env_random(log->env),
        .size = log->options.segment_bytes,
    };
    memcpy(log->segment.node_id, log->options.node_id, LOG_NODE_ID_BYTES);
    enum status s = make(log, 1, 0, log->segment.size);
    if (s == STATUS_OK) {
        s = log_files_publish(log, &log->segment);
    }
    if (s != STATUS_OK) {
        env_file_close(log->env, log->prepared);
        log->prepared = NULL;
        return s;
    }
    log->file = log->prepared;
    log->prepared = NULL;
    log->offset = LOG_SEGMENT_HEADER_BYTES;
    log->batch_next = 1;
    (void)log_segments_add(&log->segments, &log->segment, log->segment.size);
    return STATUS_OK;
}

/* ---- the next segment ------------------------------------------------------------------------ */

/* Returns the segment size that the gathering batch and a seal need. */
static uint64_t bytes_needed(const struct log *log)
{
    return LOG_SEGMENT_HEADER_BYTES + log->gathering.size + LOG_BATCH_HEADER_BYTES;
}

bool log_files_is_prepared(const struct log *log)
{
    return !log->prepare.is_running && log->prepared != NULL &&
           log->prepared_bytes >= bytes_needed(log);
}

/* The oldest goes first, or it could keep deleted values for as long as the log is busy. */
static uint64_t take_spare(struct log_spares *spares)
{
    uint64_t id = spares->ids[0];
    spares->count--;
    memmove(spares->ids, spares->ids + 1, spares->count * sizeof spares->ids[0]);
    return id;
}

void log_files_prepare(struct log *log)
{
    if (log->prepare.is_running || log->is_full || log_files_is_prepared(log)) {
        return;
    }
    uint64_t usual = log->options.segment_bytes;
    uint64_t bytes = bytes_needed(log);
    if (bytes > usual) {
        reached("log: segment larger than usual");
        bytes += usual / 4; /* The batch may grow meanwhile. */
    }
    log->prepare_from = log->prepared != NULL ? log->prepared_bytes : 0;
    if (log->prepared == NULL && log->spares.count > 0) {
        reached("log: segment recycled");
        log->prepared_spare = take_spare(&log->spares);
        log->prepare_from = usual;
    } else if (log->prepared == NULL) {
        log->prepared_spare = 0;
    }
    log->prepared_bytes = MAX(bytes, usual);
    log->prepare_batch_bytes = log_writing_bytes(log);
    log->prepare.is_running = true;
    log->prepare_started_us = env_now_us(log->env);
    env_work_submit(log->env, &log->prepare.work);
}

bool log_is_short(struct log *log)
{
    if (log->is_rotating) {
        return false; /* The gathering batch already goes to the new segment. */
    }
    uint64_t end =
        log->offset + log->gathering.size + (log->write.is_running ? log->writing.size : 0);
    if (end < log->segment.size - log->segment.size / SMALL_RECORDS_PART) {
        return false;
    }
    log_files_prepare(log);
    return log->prepare.is_running || log->is_full;
}

static void prepare_run(struct env_work *w)
{
    struct log *log = container_of(w, struct log, prepare.work);
    uint64_t id = log->segment.id + 1;
    enum status s = STATUS_OK;
    if (log->prepared == NULL && log->prepared_spare != 0) {
        s = recycle(log, log->prepared_spare, id);
    }
    if (s == STATUS_OK && log->prepare_from < log->prepared_bytes) {
        s = make(log, id, log->prepare_from, log->prepared_bytes);
    }
    log->prepare.status = s;
}

static void prepare_done(struct env_work *w)
{
    struct log *log = container_of(w, struct log, prepare.work);
    log->prepare.is_running = false;
    if (log->prepare.status != STATUS_OK && log->prepare.status != STATUS_NO_SPACE) {
        env_halt(log->env, "the next segment of the log could not be created");
        return;
    }
    log->is_full = log->prepare.status == STATUS_NO_SPACE;
    if (log->is_full) {
        reached("log: no room for the next segment");
        log->prepared_bytes = 0;
        if (log->closed == NULL) {
            env_timer_start(log->env, &log->full_timer, FULL_RETRY_MS);
        }
    } else if (log->closed == NULL) {
        log->events->segment_ready(log->owner);
    }
    if (!log_go_on_closing(log)) {
        log_flush(log);
    }
}

static void full_due(struct env_timer *t)
{
    struct log *log = container_of(t, struct log, full_timer);
    log->is_full = false;
    log_files_prepare(log);
    log->is_full = true; /* The log counts as full until a preparation succeeds. */
}

/* ---- release --------------------------------------------------------------------------------- */

uint64_t log_segment_newest(const struct log *log)
{
    const struct log_segments *s = &log->segments;
    ensure(s->count > 0);
    size_t i = s->count - 1;
    while (i > 0 && !s->items[i].has_start) {
        i--;
    }
    return s->items[i].id;
}

uint64_t log_segment_oldest(const struct log *log)
{
    ensure(log->segments.count > 0);
    return log->segments.items[0].id;
}

uint64_t log_segment_top(const struct log *log, uint64_t segment, uint16_t group)
{
    return log_segments_top(&log->segments, segment, group);
}

uint64_t log_segment_batch_last(const struct log *log, uint64_t segment)
{
    const struct log_segment *found = log_segments_find(&log->segments, segment);
    ensure(found != NULL && segment < log_segment_newest(log));
    /* The seal's number was given to the records that opened the next segment. */
    return found->batch_last - 1;
}

uint64_t log_disk_bytes(const struct log *log)
{
    return log_segments_bytes(&log->segments) + log->prepared_bytes + log_spare_bytes(log);
}

uint64_t log_spare_bytes(const struct log *log)
{
    return (log->spares.count + log->dropping.count) * log->options.segment_bytes;
}

bool log_is_full(const struct log *log)
{
    return log->is_full;
}

static bool wants_spares(const struct log *log)
{
    return log->allows_spares && log->is_busy && log->closed == NULL &&
           log_level(log) >= LEVEL_RECYCLING;
}

/* The remaining segments and the prepared one count too, so that a rare peak does not last. */
static void choose_spares(struct log *log)
{
    uint64_t others = log_segments_newest(&log->segments)->id - log->release_last + 1;
    for (uint64_t id = log->release_from; id <= log->release_last; id++) {
        if (others + log->spares.count + log->sparing.count < LOG_SPARES_MAX &&
            log_segments_find(&log->segments, id)->bytes == log->options.segment_bytes) {
            log->sparing.ids[log->sparing.count++] = id;
        }
    }
}

static void start_release(struct log *log)
{
    uint64_t oldest = log_segment_oldest(log);
    bool has_segments = log->closed == NULL && log->release_to >= oldest;
    bool has_needless_spares = log->spares.count > 0 && !wants_spares(log);
    if (log->release.is_running || (!has_segments && !has_needless_spares)) {
        return;
    }
    log->release_from = oldest;
    log->release_last = has_segments ? log->release_to : oldest - 1;
    if (wants_spares(log)) {
        choose_spares(log);
    } else {
        log->dropping = log->spares;
        log->spares.count = 0;
    }
    log->release.is_running = true;
    env_work_submit(log->env, &log->release.work);
}

void log_release(struct log *log, uint64_t segment)
{
    ensure(segment < log_segment_newest(log));
    log->release_to = MAX(log->release_to, segment);
    start_release(log);
}

void log_allow_spares(struct log *log, bool is_allowed)
{
    if (log->allows_spares != is_allowed) {
        log->allows_spares = is_allowed;
        start_release(log);
    }
}

void log_files_rotated(struct log *log)
{
    if (log->allows_spares) {
        log->is_busy = true;
        env_timer_start(log->env, &log->busy_timer, LOG_SPARE_MS);
    }
}

static void busy_due(struct env_timer *t)
{
    struct log *log = container_of(t, struct log, busy_timer);
    log->is_busy = false;
    start_release(log);
}

/* Makes a segment's file the next spare, or else removes it. Even a new name may need space. */
static enum status retire(struct log *log, uint64_t id, uint32_t *spared)
{
    char path[LOG_PATH_BYTES];
    log_segment_path(path, log->options.dir, id, "");
    if (*spared < log->sparing.count && log->sparing.ids[*spared] == id) {
        char spare[LOG_PATH_BYTES];
        log_segment_path(spare, log->options.dir, id, LOG_NEW_SUFFIX);
        enum status s = env_file_rename(log->env, path, spare);
        if (s != STATUS_NO_SPACE && s != STATUS_NOT_FOUND) {
            ++*spared;
            return s;
        }
        log->sparing.count = *spared;
    }
    return env_file_remove(log->env, path);
}

static enum status drop_spares(struct log *log)
{
    for (uint32_t i = 0; i < log->dropping.count; i++) {
        char path[LOG_PATH_BYTES];
        log_segment_path(path, log->options.dir, log->dropping.ids[i], LOG_NEW_SUFFIX);
        enum status s = env_file_remove(log->env, path);
        if (s != STATUS_OK && s != STATUS_NOT_FOUND) {
            return s;
        }
    }
    return log->dropping.count > 0 ? env_dir_sync(log->env, log->options.dir) : STATUS_OK;
}

/* Each removal is synced before the next, so that a crash never leaves a gap. */
static void release_run(struct env_work *w)
{
    struct log *log = container_of(w, struct log, release.work);
    yield_begin(YIELD_TIDY);
    enum status s = drop_spares(log);
    uint32_t spared = 0;
    for (uint64_t id = log->release_from; id <= log->release_last && s == STATUS_OK; id++) {
        s = retire(log, id, &spared);
        if (s == STATUS_OK || s == STATUS_NOT_FOUND) {
            s = env_dir_sync(log->env, log->options.dir);
        }
    }
    log->release.status = s;
}

static void release_done(struct env_work *w)
{
    struct log *log = container_of(w, struct log, release.work);
    log->release.is_running = false;
    if (log->release.status != STATUS_OK) {
        env_halt(log->env, "a segment of the log could not be removed");
        return;
    }
    reached("log: segments released");
    uint64_t dropped = log_segments_drop(&log->segments, log->release_last);
    log->stats.released += dropped;
    log->stats.segments -= dropped;
    for (uint32_t i = 0; i < log->sparing.count; i++) {
        log->spares.ids[log->spares.count++] = log->sparing.ids[i];
    }
    log->sparing.count = 0;
    log->dropping.count = 0;
    start_release(log);
    (void)log_go_on_closing(log);
}

void log_files_init(struct log *log)
{
    log->prepare.work =
        (struct env_work){.run = prepare_run, .done = prepare_done, .crew = ENV_CREW_LOG};
    log->release.work =
        (struct env_work){.run = release_run, .done = release_done, .crew = ENV_CREW_LOG};
    log->full_timer.cb = full_due;
    log->busy_timer.cb = busy_due;
}
