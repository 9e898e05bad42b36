/*
 * This module keeps a summary of each segment: its batches, its size and each group's highest entry
 * index. The summaries tell when a segment may be released, and are rebuilt at startup.
 */
#ifndef LOG_LOG_SEGMENTS_H
#define LOG_LOG_SEGMENTS_H

#include <stddef.h>
#include <stdint.h>

#include "storage/log/log_format.h"

/* This is the summary of one segment. */
struct log_segment {
    uint64_t id;
    uint64_t batch_first;
    uint64_t batch_last; /* newest batch, counting the seal; batch_first - 1 if empty */
    uint64_t bytes;      /* file size */
    bool has_start;      /* The segment has durable GROUP records, or is segment 1. */
    uint64_t *tops;      /* [group_count]: highest index of a group's entries in it; 0: none */
};

/* The summaries are ordered oldest first, with consecutive ids. */
struct log_segments {
    /* private */
    struct log_segment *items;
    size_t count;
    size_t capacity;
    uint32_t group_count;
};

void log_segments_init(struct log_segments *s, uint32_t group_count);
void log_segments_deinit(struct log_segments *s);

/* Appends a summary. The pointer is valid until the next add or drop. */
struct log_segment *log_segments_add(struct log_segments *s,
                                     const struct log_segment_header *header,
                                     uint64_t bytes);
/* These return NULL if there is no such segment. */
struct log_segment *log_segments_newest(const struct log_segments *s);
struct log_segment *log_segments_find(const struct log_segments *s, uint64_t id);
/* Drops the summaries up to this id and returns their number. */
size_t log_segments_drop(struct log_segments *s, uint64_t id_last);
/* Returns the highest index of the group's entries in the segments up to this id, or 0. */
uint64_t log_segments_top(const struct log_segments *s, uint64_t id_last, uint16_t group);
uint64_t log_segments_bytes(const struct log_segments *s);

/* Raises tops[r->group] if r is an entry of a group below group_count. */
void log_tops_note(uint64_t *tops, uint32_t group_count, const struct log_record *r);

#endif
