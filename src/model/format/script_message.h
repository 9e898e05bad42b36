/*
 * This module encodes and decodes the arguments of SCRIPTRUN (docs/internals/protocol.md) and
 * SCRIPTED (docs/internals/disk-format.md; golden bytes in
 * tests/unit/model/format/test_script_message.c). All structs borrow from the bytes they were
 * decoded from.
 */
#ifndef FORMAT_SCRIPT_MESSAGE_H
#define FORMAT_SCRIPT_MESSAGE_H

#include "model/format/txn_message.h"

/* This is the gateway's replica, and its durable term when the request began (SCRIPT-5). */
struct script_witness {
    uint64_t replica;
    uint64_t term; /* 0 if there is none, as always below LEVEL_PIPELINES */
};

/*
 * SCRIPTRUN asks a leader to run a transaction whose body may contain scripts. The answer is that
 * of EXEC. Its state is NONE if nothing was executed because only the gateway can run the body.
 */
struct script_request {
    bool is_repeated; /* Another copy of the request may exist (SCRIPT-5). */
    /*
     * The body is of several requests. The leader executes the first of them, and the answer has
     * only their replies. It is NONE if not even one could run beside others (JOIN-2).
     */
    bool is_joined;
    struct txn_work work;
    /*
     * From LEVEL_PIPELINES, a joined body has a byte for each command, which is not 0 for the last
     * of a request. Without them it is executed as a whole or not at all.
     */
    struct bytes ends;
    struct script_witness witness;
};

void script_request_append(struct buf *out, const struct script_request *request);
/* Errors are as for txn_work_read. */
MUST_CHECK enum status script_request_read(struct bytes argument,
                                           struct script_request *out_request);
/* Like txn_work_open, this does not check the compares and the body. */
MUST_CHECK enum status script_request_open(struct bytes argument,
                                           struct script_request *out_request);
/* Sets is_repeated in a whole SCRIPTRUN, as entry_append has encoded it. */
void script_request_repeat(uint8_t *command);

/* From LEVEL_PIPELINES, the outcome of joined requests may have a reply of this size (JOIN-3). */
#define SCRIPT_JOINED_REPLY_BYTES_MAX (16u * CLIENT_SESSION_REPLY_BYTES_MAX)

/* SCRIPTED is a sequence of outcomes, one for each request, in the order in which they ran. */
struct script_outcome {
    struct request_id request;
    uint64_t watermark; /* the gateway's acked watermark */
    uint64_t seed;      /* The n-th command runs with this plus n. */
    /*
     * This has the time of the run and its write commands. It also has a compare for each key that
     * the run has used, with the version from before all outcomes of the sequence.
     */
    struct txn_work work;
    struct bytes reply; /* empty if it is too large to be remembered */
};

void script_outcome_append(struct buf *out, const struct script_outcome *outcome);
/* Takes the next outcome off the front of *outcomes. Errors are as for txn_work_read. */
MUST_CHECK enum status script_outcome_take(struct bytes *outcomes,
                                           struct script_outcome *out_outcome);
/* Does the same, but does not check the compares and the body. */
MUST_CHECK enum status script_outcome_open(struct bytes *outcomes,
                                           struct script_outcome *out_outcome);

#endif
