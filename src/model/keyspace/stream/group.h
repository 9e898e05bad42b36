/*
 * The consumer groups of a stream, their consumers and their pending entries. Groups and consumers
 * have numbers that the stream never gives out again, so one that is dropped can be swept later.
 *
 * A name that these calls return is borrowed until the next call on the tree. The other fields are
 * copies, which the caller changes and puts back.
 */
#ifndef KEYSPACE_STREAM_GROUP_H
#define KEYSPACE_STREAM_GROUP_H

#include "model/keyspace/stream/stream.h"

#define STREAM_UNKNOWN (-1)

struct stream_group {
    struct bytes name;
    uint64_t number; /* 0 until it is first put */
    struct stream_id delivered;
    int64_t read; /* how many entries were added up to `delivered`, or STREAM_UNKNOWN */
};

struct stream_consumer {
    struct bytes name;
    uint64_t number; /* 0 until it is first put */
    int64_t seen_ms;
    int64_t active_ms; /* STREAM_UNKNOWN until it gets an entry */
};

struct stream_pending {
    struct stream_id id;
    uint64_t consumer;
    int64_t delivered_ms;
    uint64_t deliveries;
};

/* Indexes follow the order of the names. A search keeps the caller's name, also if it fails. */
uint64_t stream_group_count(struct stream *s);
bool stream_group_at(struct stream *s, uint64_t index, struct stream_group *out_group);
bool stream_group_find(struct stream *s, struct bytes name, struct stream_group *out_group);
void stream_group_put(struct stream *s, struct stream_group *group);
void stream_group_drop(struct stream *s, const struct stream_group *group);

/* Moves the group past its next entry. `first` is the result of stream_first_id. */
void stream_group_advance(const struct stream *s,
                          struct stream_group *group,
                          struct stream_id first,
                          struct stream_id next);
/* Returns false where Redis does not know the lag, because entries were deleted. */
bool stream_group_lag(struct stream *s, const struct stream_group *group, int64_t *out_lag);
/* Returns what `read` is for a group that has come to this id. */
int64_t stream_read_at(const struct stream *s, struct stream_id first, struct stream_id id);

/* From here on, `group` and `consumer` are numbers. */
uint64_t stream_consumer_count(struct stream *s, uint64_t group);
bool stream_consumer_at(struct stream *s,
                        uint64_t group,
                        uint64_t index,
                        struct stream_consumer *out);
bool stream_consumer_find(struct stream *s,
                          uint64_t group,
                          struct bytes name,
                          struct stream_consumer *out);
struct bytes stream_consumer_name(struct stream *s, uint64_t group, uint64_t consumer);
void stream_consumer_put(struct stream *s, uint64_t group, struct stream_consumer *consumer);
/* Its pending entries go with it. */
void stream_consumer_drop(struct stream *s, uint64_t group, const struct stream_consumer *consumer);

#define STREAM_ALL_CONSUMERS 0u

/* A cursor walks over pending entries by their ids, so the stream may change between its steps. */
struct stream_cursor {
    uint64_t group;
    uint64_t consumer; /* or STREAM_ALL_CONSUMERS */
    struct stream_id from;
    bool is_at_end;
};

uint64_t stream_pending_count(struct stream *s, uint64_t group, uint64_t consumer);
bool stream_pending_next(struct stream *s,
                         struct stream_cursor *cursor,
                         struct stream_pending *out);
bool stream_pending_last(struct stream *s, uint64_t group, struct stream_pending *out);
bool stream_pending_find(struct stream *s,
                         uint64_t group,
                         struct stream_id id,
                         struct stream_pending *out);
/* Takes the entry from whoever had it before (STREAM-3). */
void stream_pending_put(struct stream *s, uint64_t group, const struct stream_pending *pending);
/* Does the same for rising ids, which share the other fields of `like`. */
void stream_pending_put_all(struct stream *s,
                            uint64_t group,
                            struct stream_pending like,
                            const struct stream_id *ids,
                            size_t count);
/* Returns how many of the ids were pending. */
uint64_t stream_pending_remove(struct stream *s,
                               uint64_t group,
                               const struct stream_id *ids,
                               size_t count);

#endif
