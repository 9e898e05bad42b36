/*
 * This file prepares the next segment ahead of time and removes unneeded ones, oldest first.
 * Workers do both in parallel with batch writes. Only preparation allocates disk space. Nothing
 * depends on the new file yet, so on a full disk it can simply be retried until there is room.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "log/log_internal.h"

#define ZERO_CHUNK_BYTES (256u * 1024u)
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
    uint8_t *zeros = mem_alloc_zero(ZERO_CHUNK_BYTES);
    for (uint64_t at = from; at < to && s == STATUS_OK;) {
        size_t chunk = MIN(to - at, ZERO_CHUNK_BYTES);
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
    log->prepared_bytes = MAX(bytes, usual);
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
    log->prepare.status = make(log, log->segment.id + 1, log->prepare_from, log->prepared_bytes);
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
    return log_segments_bytes(&log->segments) + log->prepared_bytes;
}

bool log_is_full(const struct log *log)
{
    return log->is_full;
}

static void start_release(struct log *log)
{
    uint64_t oldest = log_segment_oldest(log);
    if (log->release.is_running || log->closed != NULL || log->release_to < oldest) {
        return;
    }
    log->release_from = oldest;
    log->release_last = log->release_to;
    log->release.is_running = true;
    env_work_submit(log->env, &log->release.work);
}

void log_release(struct log *log, uint64_t segment)
{
    ensure(segment < log_segment_newest(log));
    log->release_to = MAX(log->release_to, segment);
    start_release(log);
}

/* Each removal is synced before the next, so that a crash never leaves a gap. */
static void release_run(struct env_work *w)
{
    struct log *log = container_of(w, struct log, release.work);
    enum status s = STATUS_OK;
    for (uint64_t id = log->release_from; id <= log->release_last && s == STATUS_OK; id++) {
        char path[LOG_PATH_BYTES];
        log_segment_path(path, log->options.dir, id, "");
        s = env_file_remove(log->env, path);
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
    if (!log_go_on_closing(log)) {
        start_release(log);
    }
}

void log_files_init(struct log *log)
{
    log->prepare.work =
        (struct env_work){.run = prepare_run, .done = prepare_done, .crew = ENV_CREW_LOG};
    log->release.work =
        (struct env_work){.run = release_run, .done = release_done, .crew = ENV_CREW_LOG};
    log->full_timer.cb = full_due;
}
