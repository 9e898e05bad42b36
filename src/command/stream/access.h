/*
 * The handlers of streams share these helpers. They work like those of other collections
 * (types/collection.h), but end with stream_finish.
 */
#ifndef COMMAND_STREAM_ACCESS_H
#define COMMAND_STREAM_ACCESS_H

#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/events.h"
#include "command/types/collection.h"
#include "model/keyspace/stream/group.h"

#define STREAM_COMMAND COLLECTION_COMMAND(SECTION_STREAM, OBJECT_TYPE_STREAM, LEVEL_STREAMS)
#define STREAM_BAD_ID "ERR Invalid stream ID specified as stream command argument"
#define STREAM_NO_KEY "ERR no such key"

/* It points into itself, so it must stay where it was opened. */
struct stream_access {
    struct collection c;
    struct stream stream;
    struct stream_group group; /* set by stream_has_group */
};

MUST_CHECK bool stream_begin(struct stream_access *a, struct command_call *call, struct bytes key);
enum command_result stream_finish(struct stream_access *a);
enum command_result stream_finish_count(struct stream_access *a, uint64_t count);

static inline bool stream_has_group(struct stream_access *a, struct bytes name)
{
    return stream_group_find(&a->stream, name, &a->group);
}
/* Ends the command with NOGROUP, after stream_has_group has failed. */
enum command_result stream_refuse_group(struct stream_access *a);
/* Returns the error for too long a name of a group or consumer, or NULL. */
const char *stream_check_name(struct bytes name);
/* Notes that a consumer of a->group has called. Returns true if that has created it. */
bool stream_meet(struct stream_access *a, struct bytes name, struct stream_consumer *out_consumer);
/* Notes that it has got entries. */
void stream_note_active(struct stream_access *a, struct stream_consumer *consumer);
/* Returns how long ago a time was, and 0 if it lies ahead. */
int64_t stream_idle_ms(const struct command_call *call, int64_t since_ms);

/* ---- arguments ------------------------------------------------------------------------------- */

/* A missing sequence number is 0. */
bool stream_parse_id(struct bytes text, struct stream_id *out_id);
/* This also takes "-" and "+". A missing sequence number is the highest at the end of a range. */
bool stream_parse_bound(struct bytes text, bool is_end, struct stream_id *out_id);
/* This also takes a leading "(". Returns an error text, or NULL. */
const char *stream_parse_border(struct bytes text, bool is_end, struct stream_id *out_id);
/* Returns how many of the first arguments are ids. */
size_t stream_count_ids(struct stream_access *a, const struct bytes *args, size_t count);
/* The text must be one of those. */
struct stream_id stream_id_of(struct bytes text);

/* ---- replies --------------------------------------------------------------------------------- */

void stream_write_id(struct buf *reply, struct stream_id id);
void stream_write_entry(struct stream_access *a, struct stream_entry *entry);
/* Writes an array of the entries that stream_range has chosen. */
void stream_write_range(struct stream_access *a);
/* Returns false if a command that may give fewer entries should leave this one for the next call.
 */
bool stream_has_room(const struct stream_access *a, const struct stream_entry *entry);

/* The header of this array or map is written before its length is certain. */
struct stream_array {
    size_t at;
    size_t end;
    uint64_t count; /* The caller counts the elements here. */
};

struct stream_array stream_array_begin(struct buf *reply, uint64_t likely_count);
void stream_array_end(struct buf *reply, const struct stream_array *array);

#endif
