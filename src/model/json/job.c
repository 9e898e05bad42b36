#include "model/json/job.h"

#include <stdarg.h>
#include <stdio.h>

void json_job_init(struct json_job *job, uint64_t seed)
{
    job->spend = NULL;
    job->afford = NULL;
    job->seed = seed;
    job->state = JSON_GOOD;
    job->error[0] = '\0';
    job->work = job->work_told = job->work_free = job->read_bytes = 0;
    job->work_due = JSON_PIECE_BYTES;
}

static bool end(struct json_job *job, enum json_state state)
{
    job->state = json_is_good(job) ? state : job->state;
    job->work_due = 0;
    return false;
}

bool json_fail(struct json_job *job, const char *format, ...)
{
    if (json_is_good(job)) {
        va_list args;
        va_start(args, format);
        (void)vsnprintf(job->error, sizeof job->error, format, args);
        va_end(args);
    }
    return end(job, JSON_FAILED);
}

bool json_stop(struct json_job *job)
{
    return end(job, JSON_STOPPED);
}

bool json_settle(struct json_job *job)
{
    uint64_t allowed = LIMIT_JSON_WORK_MIN + LIMIT_JSON_PASSES * job->read_bytes;
    if (!json_is_good(job)) {
        return false;
    }
    if (job->work - job->work_free > MIN(allowed, LIMIT_JSON_WORK_MAX)) {
        return json_fail(job,
                         "ERR the path needs more than %u passes over the document; use fewer "
                         "paths, descendants (..) or filters; nothing was changed",
                         LIMIT_JSON_PASSES);
    }
    uint64_t untold = job->work - job->work_told;
    job->work_told = job->work;
    job->work_due = job->work + JSON_PIECE_BYTES;
    return job->spend == NULL || job->spend(job, untold) || json_stop(job);
}

bool json_afford(struct json_job *job, uint64_t bytes)
{
    return json_is_good(job) && (job->afford == NULL || job->afford(job, bytes) || json_stop(job));
}

bool json_reserve(struct json_job *job, struct buf *out, size_t size)
{
    if (size > buf_room(out)) {
        return json_fail(job,
                         "ERR a document or a reply may have at most %u bytes; nothing was changed",
                         LIMIT_VALUE_BYTES);
    }
    if (out->size + size > JSON_PIECE_BYTES) {
        (void)json_afford(job, out->size + size);
    }
    if (json_is_good(job) && size > 0) {
        (void)buf_reserve(out, size);
    }
    return json_is_good(job);
}

bool json_append(struct json_job *job, struct buf *out, struct bytes bytes)
{
    bool is_good = json_reserve(job, out, bytes.size);
    while (is_good && bytes.size > 0) {
        size_t size = MIN(bytes.size, JSON_PIECE_BYTES);
        memcpy(out->data + out->size, bytes.data, size);
        buf_extend(out, size);
        bytes = bytes_from(bytes, size);
        is_good = json_spend(job, size);
    }
    return is_good;
}
