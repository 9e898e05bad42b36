#include "program/backup/retention.h"

const struct backup_file *retention_current_full(const struct backup_listing *listing)
{
    for (size_t i = listing->count; i-- > 0;) {
        const struct backup_file *file = &listing->files[i];
        if (!file->is_delta) {
            return file;
        }
        if (i > 0 && file[-1].sequence + 1 != file->sequence) {
            break;
        }
    }
    return NULL;
}

static uint64_t time_between(const struct backup_file *earlier, const struct backup_file *later)
{
    return later->time_ms - MIN(earlier->time_ms, later->time_ms);
}

const struct backup_file *retention_oldest_needed(const struct backup_listing *listing,
                                                  uint64_t keep_ms,
                                                  uint64_t step_ms_max)
{
    uint64_t steps_ms = 0;
    for (size_t i = listing->count; i-- > 0;) {
        const struct backup_file *file = &listing->files[i];
        uint64_t age_ms = time_between(file, &listing->files[listing->count - 1]);
        if (!file->is_delta && MIN(age_ms, steps_ms) >= keep_ms) {
            return file;
        }
        steps_ms += i > 0 ? MIN(time_between(file - 1, file), step_ms_max) : 0;
    }
    return NULL;
}

const struct backup_file *retention_next_due(const struct backup_listing *listing,
                                             uint64_t sequence,
                                             uint64_t keep_ms,
                                             uint64_t time_ms)
{
    for (size_t i = 0; i < listing->count; i++) {
        const struct backup_file *file = &listing->files[i];
        if (!file->is_delta && file->sequence > MAX(sequence, listing->files[0].sequence)) {
            return time_ms - MIN(file->time_ms, time_ms) >= keep_ms ? file : NULL;
        }
    }
    return NULL;
}
