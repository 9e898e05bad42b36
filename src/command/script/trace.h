/*
 * A script may run on another node than its client's, and more than once. So what the last run has
 * called travels to the gateway as a *trace*, in an envelope around the reply
 * (docs/internals/protocol.md).
 */
#ifndef COMMAND_SCRIPT_TRACE_H
#define COMMAND_SCRIPT_TRACE_H

#include "base/omap.h"
#include "command/command.h"

/* The gateway asks for the parts of a trace by these flags of a program. They are on the wire. */
enum trace_part {
    TRACE_COUNTS = 1u << 5, /* for INFO commandstats */
    TRACE_LINES = 1u << 6,  /* for MONITOR */
    TRACE_READS = 1u << 7,  /* for CLIENT TRACKING */
};

/* These numbers are on the wire. */
enum trace_record_type {
    TRACE_COUNT = 1,     /* how often the script has called a command */
    TRACE_LINE = 2,      /* `text` is a line of MONITOR without its time. */
    TRACE_READ = 3,      /* `text` is a key that the script has read. */
    TRACE_ALL_READS = 4, /* The trace has named every such key. */
    /* From LEVEL_TRACED_WRITES on, these come with TRACE_READS. */
    TRACE_WRITE = 5,     /* `text` is a key that the script may have changed. */
    TRACE_ANY_WRITE = 6, /* It may have changed any key. */
    TRACE_FLUSH = 7,     /* It has flushed database 0. This comes with TRACE_COUNTS. */
};

struct trace_record {
    enum trace_record_type type;
    struct bytes text;
    const struct command *command; /* NULL if this build does not know it */
    uint32_t calls;
    uint32_t failed;
    uint32_t rejected;
};

/* The scripts of one transaction share this. It starts with zeros. */
struct trace_budget {
    size_t line_bytes;
    size_t read_keys;
    size_t read_bytes;
    size_t written_keys;
    size_t written_bytes;
    size_t envelope_bytes; /* that traces have added to the replies */
};

struct script_trace {
    /* private */
    unsigned parts;
    struct trace_budget *budget;
    struct buf records;
    struct buf counts; /* struct trace_record */
    struct omap reads;
    struct omap writes;
    bool names_writes;
    bool has_flushed;
    uint32_t unshown_calls;
};

void script_trace_init(struct script_trace *t, unsigned program_flags, struct trace_budget *budget);
void script_trace_deinit(struct script_trace *t);
/* Notes a command that was not run. Accepts NULL. */
void script_trace_reject(struct script_trace *t, const struct command *command);
/* Notes a call that has run. Returns the work that this has taken. */
uint64_t script_trace_note(struct script_trace *t,
                           const struct command_call *call,
                           bool has_failed);
/* Puts the reply from `reply_at` on into an envelope with the trace, if that has anything. */
void script_trace_wrap(struct script_trace *t, struct buf *reply, size_t reply_at);

/* If *inout_reply has a trace, replaces it with the reply inside and returns the records. */
struct bytes script_trace_unwrap(struct bytes *inout_reply);
/* Takes the next record, which borrows from the input. Returns false if there is no valid one. */
MUST_CHECK bool script_trace_take(struct bytes *inout_records, struct trace_record *out_record);

#endif
