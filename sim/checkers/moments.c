#include "sim/checkers/moments.h"

#include <inttypes.h>

#include "base/assert.h"

/* The manual promises that a gap between two cuts ages the earlier files by an hour at most. */
#define GAP_MS_MAX 3600000u

void moments_init(struct moments *m, struct world *world, struct bytes secret)
{
    *m = (struct moments){.world = world, .secret = secret};
    image_init(&m->at[0].image);
}

void moments_deinit(struct moments *m)
{
    for (unsigned i = 0; i <= m->last; i++) {
        image_deinit(&m->at[i].image);
        blob_unref(m->at[i].full.bytes);
        blob_unref(m->at[i].delta.bytes);
    }
}

static enum status compare(struct moments *m, struct backup_reader *full, struct error *error)
{
    const struct backup_manifest *manifest = backup_reader_manifest(full);
    struct saved_moment *known = &m->at[manifest->sequence];
    if (manifest->is_delta || known->full.bytes != NULL ||
        moments_find(m, manifest->id) != manifest->sequence) {
        return error_set(error, STATUS_EXISTS, "its sequence has been used before");
    }
    struct image image;
    image_init(&image);
    enum status s = image_fold(&image, &m->at[0].image, full, error);
    if (s == STATUS_OK && !image_is_identical(&known->image, &image, error)) {
        world_fail(m->world, "the deltas and a full backup of their cut differ in %s", error->text);
    }
    image_deinit(&image);
    m->compared++;
    return s;
}

static enum status append(struct moments *m, struct backup_reader *file, struct error *error)
{
    const struct backup_manifest *manifest = backup_reader_manifest(file);
    const struct saved_moment *base = &m->at[manifest->is_delta ? m->last : 0];
    if (manifest->sequence != m->last + 1 ||
        memcmp(manifest->base, base->id, BACKUP_ID_BYTES) != 0) {
        return error_set(error, STATUS_INVALID, "it does not follow the last file");
    }
    ensure(m->last + 1 < MOMENTS_MAX);
    struct saved_moment *next = &m->at[++m->last];
    *next = (struct saved_moment){.time_ms = manifest->time_ms, .groups = manifest->range_count};
    memcpy(next->id, manifest->id, BACKUP_ID_BYTES);
    image_init(&next->image);
    enum status s = image_fold(&next->image, &base->image, file, error);
    m->breaks += !manifest->is_delta && m->last > 1;
    m->flushes += manifest->flushed != 0;
    m->splits += manifest->is_delta && next->groups > base->groups;
    m->patches += next->image.patches;
    for (uint8_t database = 0; s == STATUS_OK && database < DATABASES_STORED; database++) {
        uint64_t count = image_count(&next->image, database);
        if (count != manifest->keys[database]) {
            s = error_set(error,
                          STATUS_CORRUPT,
                          "database %u has %" PRIu64 " keys, and had %" PRIu64 " at its cut",
                          database,
                          count,
                          manifest->keys[database]);
        }
    }
    return s;
}

static struct moment_file *file_of(struct moments *m, const char *name)
{
    struct backup_file file;
    bool is_named = backup_file_parse(name, &file);
    ensure(is_named && file.sequence <= m->last);
    return file.is_delta ? &m->at[file.sequence].delta : &m->at[file.sequence].full;
}

struct saved_moment *moments_add(struct moments *m, const char *name, struct bytes bytes)
{
    struct backup_memory memory;
    struct backup_reader *reader = NULL;
    struct error error;
    unsigned last = m->last;
    world_trace(m->world, "%s is written, with %zu bytes", name, bytes.size);
    backup_memory_init(&memory, name);
    buf_append_bytes(&memory.bytes, bytes);
    enum status s = backup_reader_open(&memory.source, m->secret, &reader, &error);
    if (s == STATUS_OK) {
        s = backup_reader_manifest(reader)->sequence > last ? append(m, reader, &error)
                                                            : compare(m, reader, &error);
    }
    backup_reader_close(reader);
    backup_memory_deinit(&memory);
    if (s != STATUS_OK) {
        world_fail(m->world, "%s is wrong: %s", name, error.text);
        return NULL;
    }
    file_of(m, name)->bytes = blob_copy(bytes);
    return m->last > last ? &m->at[m->last] : NULL;
}

static bool is_there(const struct moment_file *file)
{
    return file->bytes != NULL && !file->is_pruned;
}

/*
 * The cluster's time may have been far ahead and have been set back. A moment that a later one
 * precedes in time is as old as the steps forward that have followed it.
 */
static uint64_t age_ms(const struct moments *m, unsigned sequence)
{
    uint64_t then_ms = m->at[sequence].time_ms;
    uint64_t steps_ms = 0;
    bool was_ahead = false;
    for (const struct saved_moment *at = &m->at[sequence]; at < &m->at[m->last]; at++) {
        steps_ms += MIN(at[1].time_ms - MIN(at->time_ms, at[1].time_ms), GAP_MS_MAX);
        was_ahead = was_ahead || at[1].time_ms < then_ms;
    }
    return was_ahead ? steps_ms : MIN(m->at[m->last].time_ms - then_ms, steps_ms);
}

void moments_prune(struct moments *m, const char *name, uint64_t keep_ms)
{
    bool is_restorable = false;
    world_trace(m->world, "%s is pruned", name);
    file_of(m, name)->is_pruned = true;
    m->pruned++;
    for (unsigned i = 1; i <= m->last; i++) {
        is_restorable = is_there(&m->at[i].full) || (is_restorable && is_there(&m->at[i].delta));
        if (!is_restorable && age_ms(m, i) < keep_ms) {
            world_fail(m->world, "moment %u is lost by pruning %s", i, name);
        }
    }
}

unsigned moments_find(const struct moments *m, const uint8_t id[BACKUP_ID_BYTES])
{
    unsigned i = m->last;
    while (i > 0 && memcmp(m->at[i].id, id, BACKUP_ID_BYTES) != 0) {
        i--;
    }
    return i;
}

void moments_copy(const struct moments *m,
                  unsigned sequence,
                  bool is_delta,
                  struct backup_directory *to)
{
    const struct saved_moment *moment = &m->at[sequence];
    struct blob *bytes = is_delta ? moment->delta.bytes : moment->full.bytes;
    struct backup_file file = {.sequence = sequence,
                               .time_ms = moment->time_ms,
                               .is_delta = is_delta};
    struct backup_sink *sink = NULL;
    struct error error;
    if (bytes != NULL) {
        enum status s = to->create(to, backup_file_name(file).text, &sink, &error);
        s = s == STATUS_OK ? sink->write(sink, blob_bytes(bytes), &error) : s;
        s = s == STATUS_OK ? to->commit(to, sink, &error) : s;
        ensure(s == STATUS_OK);
    }
}
