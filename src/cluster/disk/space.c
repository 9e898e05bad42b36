#include "cluster/disk/space.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/crc.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/yield.h"

#define CHUNK_BYTES (256u * KIB)
/* One sync of a whole reserve would stall each log on the same disk. */
#define SYNC_BYTES (2u * MIB)
#define FILE_NAME "reserve"
#define LAST_FILE_NAME "reserve.last"
#define START_FILE_NAME "reserve.start"
/* That file has room for a start, and as much again for the elections that follow. */
#define START_FILE_STARTS 2u
/* A check starts early once 1/WRITTEN_PART of the reserve was written since the last one. */
#define WRITTEN_PART 8u
/* A full disk is checked sooner, so that the spent threshold is noticed in time. */
#define WRITTEN_PART_FULL 32u

/* ---- the table ------------------------------------------------------------------------------- */

enum level {
    LEVEL_SPENT,
    LEVEL_SCARCE, /* hysteresis band just above the spent threshold */
    LEVEL_LOW,
    LEVEL_BETWEEN,
    LEVEL_HIGH,
};

static uint64_t high_bytes(const struct disk_look *look)
{
    return look->reserve + look->reserve / 4 + (look->file.exists ? 0 : look->file.bytes);
}

/*
 * Creating the reserve file must not push the disk below the reserve again, or the state would
 * flap. Below the reserve the file gets deleted, so its bytes count as free.
 */
static enum level level_of(const struct disk_look *look)
{
    if (look->free < look->reserve) {
        uint64_t free = look->free + (look->file.exists ? look->file.bytes : 0);
        uint64_t threshold = look->reserve / DISK_SPENT_PART;
        enum level more = free < threshold + threshold / 2 ? LEVEL_SCARCE : LEVEL_LOW;
        return free < threshold ? LEVEL_SPENT : more;
    }
    return look->free > high_bytes(look) ? LEVEL_HIGH : LEVEL_BETWEEN;
}

enum disk_state disk_judge(enum disk_state state,
                           const struct disk_look *look,
                           enum disk_action *out_action)
{
    enum level level = level_of(look);
    if (level == LEVEL_HIGH || (level == LEVEL_BETWEEN && state == DISK_STATE_OK)) {
        bool is_file_due = level == LEVEL_HIGH && !look->file.exists;
        *out_action = is_file_due ? DISK_ACTION_RESERVE : DISK_ACTION_NONE;
        return DISK_STATE_OK;
    }
    *out_action = look->file.exists ? DISK_ACTION_RELEASE : DISK_ACTION_NONE;
    bool is_spent = level == LEVEL_SPENT || (level == LEVEL_SCARCE && state == DISK_STATE_SPENT);
    return is_spent ? DISK_STATE_SPENT : DISK_STATE_FULL;
}

uint64_t disk_reserve(uint64_t asked, uint64_t total)
{
    if (asked > 0) {
        return asked;
    }
    uint64_t reserve = total / 100 * DISK_RESERVE_PERCENT;
    reserve = MIN(reserve, DISK_RESERVE_BYTES_MAX);
    reserve = MAX(reserve, DISK_RESERVE_BYTES_MIN);
    return MIN(reserve, total / 4);
}

uint64_t disk_start_bytes(uint64_t reserve, uint64_t total)
{
    uint64_t of_disk = total / DISK_START_PART;
    uint64_t of_reserve = reserve / DISK_START_RESERVE_PART;
    uint64_t bytes = MAX(of_disk, of_reserve);
    return MIN(bytes, DISK_START_BYTES_MAX);
}

static struct reserve_file file_of(const char *name, uint64_t bytes, uint64_t most)
{
    return (struct reserve_file){.name = name, .bytes = MIN(bytes, most)};
}

/* ---- the files ------------------------------------------------------------------------------- */

void disk_path(char out_path[DISK_PATH_BYTES], const char *dir, const char *name)
{
    int size = snprintf(out_path, DISK_PATH_BYTES, "%s/%s", dir, name);
    ensure(size > 0 && (unsigned)size < DISK_PATH_BYTES);
}

static enum status fill(struct disk_watch *w, struct env_file *file, uint64_t bytes)
{
    enum status s = STATUS_OK;
    uint64_t *words = mem_alloc(CHUNK_BYTES);
    for (uint64_t at = 0; s == STATUS_OK && at < bytes; at += CHUNK_BYTES) {
        size_t chunk = bytes - at < CHUNK_BYTES ? (size_t)(bytes - at) : CHUNK_BYTES;
        for (size_t i = 0; i * sizeof *words < chunk; i++) {
            words[i] = prng_next(&w->noise);
        }
        s = env_file_write(w->env, file, at, bytes_of(words, chunk));
        if (s == STATUS_OK && at > 0 && at % SYNC_BYTES == 0) {
            s = env_file_sync(w->env, file);
        }
    }
    mem_free(words);
    return s == STATUS_OK ? env_file_sync(w->env, file) : s;
}

static enum status release_file(struct disk_watch *w, struct reserve_file *f)
{
    char path[DISK_PATH_BYTES];
    disk_path(path, w->dir, f->name);
    enum status s = env_file_remove(w->env, path);
    if (s == STATUS_OK || s == STATUS_NOT_FOUND) {
        f->exists = false;
        return STATUS_OK;
    }
    return s;
}

static enum status make_file(struct disk_watch *w, struct reserve_file *f)
{
    char path[DISK_PATH_BYTES];
    disk_path(path, w->dir, f->name);
    struct env_file *file = NULL;
    enum status s = env_file_open(w->env, path, ENV_OPEN_CREATE, &file);
    if (s == STATUS_EXISTS) {
        s = env_file_open(w->env, path, ENV_OPEN_WRITE, &file);
    }
    if (s == STATUS_OK) {
        s = fill(w, file, f->bytes);
    }
    env_file_close(w->env, file);
    if (s == STATUS_OK) {
        f->exists = true;
        f->has_zeros = false;
        return s;
    }
    enum status released = release_file(w, f);
    return released == STATUS_OK ? s : released;
}

/* The end is written last, so it also shows an overwrite that was interrupted. */
static bool ends_in_zeros(struct disk_watch *w, struct env_file *file, uint64_t bytes)
{
    uint64_t end = 0;
    size_t count = 0;
    return bytes >= sizeof end &&
           env_file_read(w->env, file, bytes - sizeof end, &end, sizeof end, &count) == STATUS_OK &&
           end == 0;
}

/* Keeps the reserve file of an earlier process if it is complete, and deletes it otherwise. */
static enum status find_file(struct disk_watch *w, struct reserve_file *f)
{
    char path[DISK_PATH_BYTES];
    disk_path(path, w->dir, f->name);
    struct env_file *file = NULL;
    uint64_t size = 0;
    enum status s = env_file_open(w->env, path, ENV_OPEN_READ, &file);
    if (s == STATUS_NOT_FOUND) {
        return STATUS_OK;
    }
    if (s != STATUS_OK) {
        return s;
    }
    s = env_file_size(w->env, file, &size);
    f->exists = s == STATUS_OK && size >= f->bytes;
    f->has_zeros = f->exists && ends_in_zeros(w, file, f->bytes);
    env_file_close(w->env, file);
    return s == STATUS_OK && !f->exists ? release_file(w, f) : s;
}

/* ---- checking -------------------------------------------------------------------------------- */

static enum status find_files(struct disk_watch *w)
{
    w->look.file = file_of(FILE_NAME, w->look.reserve / 2, DISK_RESERVE_FILE_BYTES_MAX);
    w->last = file_of(LAST_FILE_NAME, w->look.reserve / DISK_SPENT_PART, DISK_LAST_FILE_BYTES_MAX);
    w->start = (struct reserve_file){
        .name = START_FILE_NAME,
        .bytes = START_FILE_STARTS * disk_start_bytes(w->look.reserve, w->look_total),
    };
    enum status s = find_file(w, &w->look.file);
    s = s == STATUS_OK ? find_file(w, &w->start) : s;
    return s == STATUS_OK ? find_file(w, &w->last) : s;
}

static uint64_t missing_bytes(const struct reserve_file *f)
{
    return f->exists ? 0 : f->bytes;
}

/* A node that starts on a spent disk cannot wait, so it gets the last file at once. */
static enum status update_last_file(struct disk_watch *w, bool may_reserve)
{
    bool is_spent = w->next == DISK_STATE_SPENT;
    if (w->last.exists && is_spent && (!may_reserve || w->may_release_last)) {
        w->look_released = w->last.bytes;
        return release_file(w, &w->last);
    }
    bool is_wanted = w->look.free > 2 * w->look.reserve &&
                     w->look.free / DISK_LAST_FILE_RESERVES < w->look.reserve;
    if (w->last.exists || !is_wanted || !may_reserve || w->from != DISK_STATE_OK ||
        w->has_given_up) {
        return STATUS_OK;
    }
    enum status s = make_file(w, &w->last);
    w->has_given_up = s != STATUS_OK;
    return s;
}

static enum status update_start_file(struct disk_watch *w, bool is_running)
{
    if (!is_running && w->start.exists &&
        w->look.free + w->look_released < w->start.bytes / START_FILE_STARTS) {
        reached("node: a start takes the space that was kept for it");
        w->look_released += w->start.bytes;
        return release_file(w, &w->start);
    }
    if (!is_running || w->start.exists || w->from != DISK_STATE_OK || w->has_given_up ||
        w->look.free < high_bytes(&w->look) + w->look_missing) {
        return STATUS_OK;
    }
    enum status s = make_file(w, &w->start);
    w->has_given_up = s != STATUS_OK;
    return s;
}

/*
 * Zeros are overwritten in place, because on most disks they do hold space that a new file might
 * not get back. Where they hold none, overwriting them must not make the disk full.
 */
static bool may_overwrite(const struct disk_watch *w, const struct reserve_file *f)
{
    return f->exists && f->has_zeros && w->next == DISK_STATE_OK &&
           w->look.free > w->look.reserve + f->bytes;
}

/* Without may_reserve, the check may delete a reserve file but creates none. */
static void look(struct disk_watch *w, bool may_reserve)
{
    w->next = w->from;
    w->look_released = 0;
    w->status = env_dir_space(w->env, w->dir, &w->look.free, &w->look_total);
    if (w->status != STATUS_OK) {
        return;
    }
    if (w->look.reserve == 0) {
        w->look.reserve = disk_reserve(w->asked, w->look_total);
        w->status = find_files(w);
        if (w->status != STATUS_OK) {
            return;
        }
    }
    w->look_missing =
        missing_bytes(&w->look.file) + missing_bytes(&w->last) + missing_bytes(&w->start);
    enum disk_action action = DISK_ACTION_NONE;
    w->next = disk_judge(w->from, &w->look, &action);
    w->has_given_up = w->has_given_up && w->next == DISK_STATE_OK;
    if (action == DISK_ACTION_RELEASE) {
        w->status = release_file(w, &w->look.file);
        w->look_released = w->status == STATUS_OK ? w->look.file.bytes : 0;
    } else if (action == DISK_ACTION_RESERVE && may_reserve && !w->has_given_up) {
        w->status = make_file(w, &w->look.file);
        w->has_given_up = w->status != STATUS_OK && w->from == DISK_STATE_OK;
        w->next = w->status == STATUS_OK ? w->next : w->from;
    } else if (may_reserve && may_overwrite(w, &w->look.file)) {
        w->status = make_file(w, &w->look.file);
    } else if (may_reserve && may_overwrite(w, &w->last)) {
        w->status = make_file(w, &w->last);
    } else {
        w->status = update_last_file(w, may_reserve);
    }
    if (w->status == STATUS_OK && (!may_reserve || action != DISK_ACTION_RESERVE)) {
        w->status = update_start_file(w, may_reserve);
    }
}

static void log_state(struct disk_watch *w)
{
    static const char *const texts[][2] = {
        [DISK_STATE_OK] = {"disk has space again", ""},
        [DISK_STATE_FULL] = {"disk full", ": only deletions are taken until more is free"},
        [DISK_STATE_SPENT] = {"disk full", ": writes are refused until more is free"},
    };
    bool shows_space = w->is_failing && w->free > w->reserve;
    env_log(w->env,
            w->state == DISK_STATE_OK ? ENV_LEVEL_INFO : ENV_LEVEL_WARNING,
            "%s data=%s free_bytes=%" PRIu64 " reserve_bytes=%" PRIu64 " needed_bytes=%" PRIu64
            "%s%s",
            texts[w->state][0],
            w->dir,
            w->free,
            w->reserve,
            w->resume + 1,
            texts[w->state][1],
            shows_space ? DISK_QUOTA_HINT : "");
}

static void move(struct disk_watch *w, enum disk_state next)
{
    if (w->state != next) {
        w->state = next;
        log_state(w);
        w->changed(w->owner);
    }
}

/* Publishes the result of a check. It runs on the loop. */
static void take_look(struct disk_watch *w)
{
    w->free = w->look.free;
    w->total = w->look_total;
    w->reserve = w->look.reserve;
    w->resume = high_bytes(&w->look);
    w->released = w->look_released;
    w->missing = w->look_missing;
    w->kept = w->last.exists ? w->last.bytes : 0;
    w->looks++;
    if (w->status != STATUS_OK && w->status != STATUS_NO_SPACE) {
        env_halt(w->env, "%s: the disk cannot be used: %s", w->dir, status_text(w->status));
    }
}

static void begin_look(struct disk_watch *w)
{
    ensure(!w->is_running);
    env_timer_stop(w->env, &w->timer);
    w->written = 0;
    w->is_again = false;
    w->is_running = true;
    w->from = w->state;
    w->may_release_last = w->wants_last;
    env_work_submit(w->env, &w->work);
}

/* The node learns of a full disk only once the reserve is freed, so that must not pause. */
static void look_run(struct env_work *work)
{
    yield_begin(YIELD_NEVER);
    look(container_of(work, struct disk_watch, work), true);
}

static void look_done(struct env_work *work)
{
    struct disk_watch *w = container_of(work, struct disk_watch, work);
    w->is_running = false;
    take_look(w);
    if (w->is_stopping || w->env->is_halted) {
        return;
    }
    if (w->is_again) {
        begin_look(w); /* This result is stale: a write has failed since the check began. */
        return;
    }
    env_timer_start(w->env, &w->timer, DISK_WATCH_MS);
    move(w, w->is_failing ? DISK_STATE_SPENT : w->next);
}

static void timer_due(struct env_timer *timer)
{
    begin_look(container_of(timer, struct disk_watch, timer));
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void disk_watch_init(struct disk_watch *w,
                     struct env *env,
                     const char *dir,
                     uint64_t reserve,
                     void (*changed)(void *owner),
                     void *owner)
{
    *w = (struct disk_watch){
        .env = env,
        .asked = reserve,
        .changed = changed,
        .owner = owner,
        .timer = {.cb = timer_due},
        .work = {.run = look_run, .done = look_done},
    };
    int size = snprintf(w->dir, sizeof w->dir, "%s", dir);
    ensure(size > 0 && (size_t)size + sizeof "/" START_FILE_NAME <= sizeof w->dir);
    /* Nodes that share a file system must not write the same bytes. */
    prng_init(&w->noise, crc64_jones(env_now_us(env), dir, (size_t)size));
}

void disk_watch_look(struct disk_watch *w)
{
    ensure(!w->is_started);
    look(w, false);
    take_look(w);
    if (w->state != w->next) {
        w->state = w->next;
        log_state(w);
    }
}

bool disk_watch_release(struct disk_watch *w)
{
    ensure(!w->is_started);
    bool has_freed = w->last.exists && release_file(w, &w->last) == STATUS_OK;
    has_freed = (w->start.exists && release_file(w, &w->start) == STATUS_OK) || has_freed;
    return (w->look.file.exists && release_file(w, &w->look.file) == STATUS_OK) || has_freed;
}

void disk_watch_start(struct disk_watch *w)
{
    ensure(!w->is_started);
    w->is_started = true;
    begin_look(w);
}

void disk_watch_wrote(struct disk_watch *w, uint64_t bytes)
{
    w->written += bytes;
    bool can_look = w->is_started && !w->is_stopping && !w->is_running;
    uint64_t part = disk_watch_is_full(w) ? WRITTEN_PART_FULL : WRITTEN_PART;
    if (can_look && w->written > w->reserve / part) {
        begin_look(w);
    }
}

void disk_watch_set_failing(struct disk_watch *w, bool is_failing)
{
    if (w->is_failing == is_failing || w->is_stopping) {
        return;
    }
    w->is_failing = is_failing;
    if (!is_failing || w->state == DISK_STATE_SPENT) {
        return;
    }
    reached("node: no space before the disk watch saw it");
    move(w, DISK_STATE_SPENT);
    if (w->is_running) {
        w->is_again = true;
    } else if (w->is_started) {
        begin_look(w);
    }
}

bool disk_watch_is_full(const struct disk_watch *w)
{
    return w->state != DISK_STATE_OK;
}

bool disk_watch_is_spent(const struct disk_watch *w)
{
    return w->state == DISK_STATE_SPENT;
}

void disk_watch_stop(struct disk_watch *w)
{
    w->is_stopping = true;
    env_timer_stop(w->env, &w->timer);
}

bool disk_watch_is_busy(const struct disk_watch *w)
{
    return w->is_running;
}
