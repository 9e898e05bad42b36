/* Committed entries are applied one command after the other. */
#ifndef SHARD_APPLY_APPLY_H
#define SHARD_APPLY_APPLY_H

#include "keyspace/write_set.h"
#include "shard/shard.h"

/* Says how far the entry after the applied index has come. */
struct progress {
    /* These two are part of the group's state. */
    bool is_inside;    /* The entry has begun to change the state. */
    uint32_t commands; /* completed commands of the entry */
    size_t offset;     /* of the first command not begun; 0 until this process begins the entry */
    uint64_t index;
    uint64_t seed;
    uint64_t term;
    uint64_t stamp_ms; /* the leader's clock */
    /* These describe the running command. */
    struct request_id request;
    uint32_t load; /* the commands of clients that it stands for */
    uint16_t pass;
    bool has_place;
    bool is_blocked;
    bool is_moved;
    struct task *task;  /* NULL unless it runs in steps, and so between entries */
    enum status status; /* the task's result */
};

/* The command that is being applied may set up the view and the write set. */
struct apply {
    struct view_local view;
    struct write_set write_set; /* layered over `view`; empty between commands */
    uint64_t steps;             /* commands and steps of tasks that this process has applied */
    uint64_t admitted_index;    /* the last entry that has got a turn */
};

void shard_apply_init(struct shard *s);
void shard_apply_deinit(struct shard *s);
/* Goes on from the place in the next entry that a restored state has reached. */
void shard_apply_restart(struct shard *s, bool is_inside, uint32_t commands);
/* Raises group time to stamp_ms, unless it is there already (ORD-4). */
void shard_advance_time(struct shard *s, uint64_t stamp_ms);
/* Explains a NOT_CACHED of the apply view: damage, or NOT_CACHED if a task must take over. */
MUST_CHECK enum status shard_apply_stopped(const struct shard *s);
/* Cancels a paused command, because the state is replaced or freed. */
void shard_apply_cancel(struct shard *s);
/* Implements replica_events.apply. */
MUST_CHECK enum status shard_apply(void *owner, uint64_t index, struct bytes entry);

#endif
