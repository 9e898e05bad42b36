/*
 * A handler opens a series, changes it and writes its reply as if nothing could fail, and then
 * finishes. That either saves the series or takes the reply back.
 */
#ifndef COMMAND_TIMESERIES_HANDLE_H
#define COMMAND_TIMESERIES_HANDLE_H

#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/command.h"
#include "model/keyspace/timeseries/rules.h"

#define TS_COMMAND(name_, summary_)                                                                \
    .name = (name_), .section = SECTION_TIMESERIES, .level = LEVEL_MODULE_TYPES, .since = "8.0.0", \
    .summary = (summary_)
#define TS_ON_GROUP(id_) .id = COMMAND_ID_TS_##id_, .semantics = 1, .policy = COMMAND_ONE_SHARD
#define TS_INTERNAL(id_, flags_)                                                                   \
    TS_ON_GROUP(id_), .flags = (flags_) | COMMAND_INTERNAL, .is_forwarded = true
#define TS_KEY(access_) .keys = {.first = 1, .last = 1, .step = 1, .access = (access_)}

/* These texts are those of RedisTimeSeries. */
#define TS_ERROR(text) "ERR TSDB: " text
#define TS_NO_KEY TS_ERROR("the key does not exist")
#define TS_NO_SERIES TS_ERROR("the key is not a TSDB key")
#define TS_WRONG_TYPE "ERR WRONGTYPE Operation against a key holding the wrong kind of value"

/* They are in lower case. */
extern const char *const ts_policy_names[TS_POLICY_COUNT];

struct ts_handle {
    struct tree tree;
    struct timeseries series; /* It is empty if the key is absent or has another type. */
    bool is_other_type;
    size_t reply_before;
};

/* A failure sticks in the tree. The key is borrowed. */
void ts_handle_open(struct ts_handle *h, struct command_call *call, struct bytes key);
void ts_handle_close(struct ts_handle *h);
/* Returns the result of a handler. Unless it has succeeded, its reply is taken back. */
enum command_result ts_conclude(struct command_call *call,
                                enum status status,
                                size_t reply_before,
                                const char *error);
/* Closes the handle, and returns the handler's result. With an error, nothing is saved. */
enum command_result ts_finish(struct ts_handle *h, struct command_call *call, const char *error);

/* Returns NULL, or the error for a key that is no series. */
static inline const char *ts_require(const struct ts_handle *h)
{
    return h->is_other_type ? TS_WRONG_TYPE : h->series.exists ? NULL : TS_NO_KEY;
}

/* A command that changes several series keeps all open, and saves all or none of them. */
struct ts_batch {
    struct command_call *call;
    struct omap open; /* key → a pointer to its handle */
    uint64_t trees;   /* those of the open series, and of the queues that they may open */
    enum status status;
    size_t reply_before;
};

void ts_batch_init(struct ts_batch *b, struct command_call *call);
/* Returns NULL once the batch has failed. The key is borrowed until the batch is finished. */
struct ts_handle *ts_batch_get(struct ts_batch *b, struct bytes key);
enum command_result ts_batch_finish(struct ts_batch *b, const char *error);

/* These parse arguments. Times go from 0 to TS_TIME_MAX, and values are finite. */
bool ts_read_time(struct bytes text, uint64_t *out_time);
bool ts_read_value(struct bytes text, double *out_value);
bool ts_is_chunk_size(uint64_t size);
/* Returns false unless LABELS takes this pair. */
bool ts_is_label(struct bytes name, struct bytes value);
/* Returns the place of the word among the names, or `count`. */
unsigned ts_find_word(struct bytes word, const char *const *names, size_t count);
/* These return NULL, or the error. The second takes the arguments behind AGGREGATION. */
const char *ts_read_span(const struct bytes args[2], struct ts_span *out_span);
const char *ts_read_bucketing(const struct bytes *args, size_t count, struct ts_bucketing *out);

#endif
