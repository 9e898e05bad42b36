/*
 * A job is all that one command does with JSON. It counts the work, lets its owner pause, and keeps
 * the first failure. After a failure all functions of this room return at once, with results that
 * mean nothing, so a caller checks only before it acts on them.
 */
#ifndef JSON_JOB_H
#define JSON_JOB_H

#include "base/bytes.h"
#include "base/limits.h"

/* Work has the units of keyspace/view.h. A byte that is passed or copied costs one. */
#define JSON_WORK_VALUE 16u
/* No loop passes more bytes than this without spending. */
#define JSON_PIECE_BYTES (64u * KIB)
#define JSON_ERROR_BYTES 256u

enum json_state {
    JSON_GOOD,
    JSON_STOPPED, /* A callback has returned false. */
    JSON_FAILED,
};

struct json_job {
    /* These work like view_spend and budget_allows_held. Either may be NULL. */
    bool (*spend)(struct json_job *job, uint64_t work);
    bool (*afford)(struct json_job *job, uint64_t held_bytes);
    uint64_t seed; /* for hashing names; replicas must agree on it, as it decides the work */
    enum json_state state;
    char error[JSON_ERROR_BYTES]; /* if it has failed, a whole error reply without the dash */
    /* private */
    uint64_t work;
    uint64_t work_told;
    uint64_t work_due; /* Spending below this needs no check. */
    uint64_t work_free;
    uint64_t read_bytes;
};

/* Leaves the callbacks NULL. */
void json_job_init(struct json_job *job, uint64_t seed);

static inline bool json_is_good(const struct json_job *job)
{
    return job->state == JSON_GOOD;
}

/* The functions below return json_is_good. */
__attribute__((format(printf, 2, 3))) bool json_fail(struct json_job *job, const char *format, ...);
bool json_stop(struct json_job *job);

/* Tells the owner of all work so far, and checks its limit. */
bool json_settle(struct json_job *job);

static inline bool json_spend(struct json_job *job, uint64_t work)
{
    job->work += work;
    return job->work < job->work_due || json_settle(job);
}

/* Work that can only be linear in the arguments does not count towards the limit. */
static inline bool json_spend_freely(struct json_job *job, uint64_t work)
{
    job->work_free += work;
    return json_spend(job, work);
}

/* Raises the limit of work for a document that a further path will search (LIMIT_JSON_PASSES). */
static inline void json_allow(struct json_job *job, size_t document_bytes)
{
    job->read_bytes += document_bytes;
}

/* Announces memory that is about to be held. */
bool json_afford(struct json_job *job, uint64_t bytes);

/* Makes room for more bytes. If they exceed the buffer's maximum, the job fails as too large. */
bool json_reserve(struct json_job *job, struct buf *out, size_t size);
/* Appends in steps, with the checks of json_reserve. The bytes must not lie in `out`. */
bool json_append(struct json_job *job, struct buf *out, struct bytes bytes);

static inline bool json_append_text(struct json_job *job, struct buf *out, const char *text)
{
    return json_append(job, out, bytes_of_text(text));
}

#endif
