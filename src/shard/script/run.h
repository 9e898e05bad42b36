/* One run of a job, as run.c and joined.c share it. */
#ifndef SHARD_SCRIPT_RUN_H
#define SHARD_SCRIPT_RUN_H

#include "shard/script/parts.h"

enum stop {
    STOP_NONE,
    STOP_BUSY,    /* A key is not free, or there is no room yet. */
    STOP_GATEWAY, /* Only the gateway can run this. */
};

struct run {
    struct script_runner runner;
    struct script_batch *batch;
    struct script_job *job;
    uint64_t number;
    uint64_t seed;
    uint32_t compare_count;
    uint32_t command_count;
    uint64_t added_bytes; /* by its growing commands, under a limit */
    bool needs_check;     /* It has read something that only the log can confirm. */
    bool has_guessed;
    bool is_ordered;   /* It must be logged for its TIME or its messages. */
    bool may_keep_all; /* The outcome of joined requests has room for the whole reply. */
    enum stop stop;
    struct txn_answer answer; /* is in the job's reply, unless that is a refusal */
};

/* These two make keys of the job part of what the run has read. False means that it has stopped. */
bool script_use_known_keys(struct run *r);
bool script_use_declared_key(void *run, uint8_t database, struct bytes key, bool is_written);
/* Runs the command in s->body_args, and appends its reply to those of the batch. */
enum command_result script_run_next(struct run *r,
                                    const struct shard_command *c,
                                    uint32_t position);
/* Adds the time and room for a commit number to the answer of a run that has committed. */
void script_note_order(struct run *r, struct txn_answer *answer);
/* Runs the first of some joined requests, and writes the job's reply. False is as above. */
bool script_run_joined(struct run *r, const struct txn_work *work);

#endif
