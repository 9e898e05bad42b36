/*
 * This is the wire format of forwarded commands and their replies (docs/internals/protocol.md;
 * golden bytes in tests/unit/gateway/router/test_forward_message.c). A message carries many request
 * batches, each with the commands of one run. A node that refuses a command also refuses the rest
 * of its batch.
 */
#ifndef GATEWAY_ROUTER_FORWARD_MESSAGE_H
#define GATEWAY_ROUTER_FORWARD_MESSAGE_H

#include "base/codec.h"
#include "base/status.h"

#define FORWARD_HEADER_BYTES 8u
#define FORWARD_BATCH_BYTES 16u
#define FORWARD_REPLY_BYTES 24u
#define FORWARD_VERSIONS_BYTES 20u

/* These numbers go over the wire, so only append to them. */
enum forward_verdict {
    FORWARD_DONE = 1,    /* the reply is included */
    FORWARD_REFUSED = 2, /* this copy was not proposed and never will be */
    FORWARD_LOST = 3,    /* the command may or may not take effect */
    FORWARD_FULL = 4,    /* the read did not run: the leader's reply budget for the turn is spent */
    FORWARD_NO_SPACE = 5, /* like FORWARD_REFUSED, for a write, because the disks are full */
    FORWARD_MOVED = 6,    /* the group has split; no copy has run, and none will */
};

/* Commands never queue behind those of another track (ROUTER-33). The numbers go over the wire. */
enum track {
    TRACK_DATA = 0,
    TRACK_COORDINATION = 1, /* named locks and znodes */
    TRACK_RENEWALS = 2,
    TRACK_COUNT
};

/* These stand for the times of struct shard_since, counted back from the arrival of a batch. */
struct forward_ages {
    uint32_t fresh_ms;
    uint32_t resolved_ms;
};

struct forward_batch {
    uint32_t group;
    uint32_t count;          /* commands that follow, at least one unless is_stale */
    uint64_t correlation_id; /* identifies the transmission; echoed in the replies */
    enum track track;        /* Nodes below LEVEL_LEASE_PRIORITY know only TRACK_DATA. */
    /* These two are for the reads of a span, and only for nodes of LEVEL_MANY_GROUPS. */
    bool wants_versions;
    bool is_speculative; /* as in struct shard_request */
    /* From LEVEL_LINKS, a transmission of writes may come in several parts (ROUTER-32). */
    bool is_part;
    uint32_t first_item; /* So many commands came in earlier parts. */
    /*
     * From LEVEL_LINKS on, any replica may answer these reads. Without commands, this is the wish
     * that the node keeps its replicas so fresh.
     */
    bool is_stale;
    struct forward_ages ages;
};

struct forward_reply {
    uint64_t correlation_id;
    uint32_t item;   /* index of the command in its batch */
    uint32_t leader; /* node that leads the group, as far as the sender knows; 0: unknown */
    enum forward_verdict verdict;
    struct bytes reply; /* one complete RESP value for DONE; otherwise empty */
    /* The fields below are sent only with a DONE, and only if the batch wants them. */
    bool has_versions;
    uint32_t group;
    uint64_t changed_at; /* as in struct shard_request */
    uint64_t operations; /* the group's operation counter at the sender */
};

/* start_number is that of the requesting node. The replies echo it. */
void forward_requests_start(struct buf *out, uint32_t start_number);
void forward_batch_append(struct buf *out, const struct forward_batch *batch);
/* Call this batch->count times after each forward_batch_append. */
void forward_command_append(struct buf *out, struct bytes command);
/* Appends only the header; the caller sends the command's bytes after it. */
void forward_command_head_append(struct buf *out, size_t size);

void forward_replies_start(struct buf *out, uint32_t start_number);
void forward_reply_append(struct buf *out, const struct forward_reply *reply);
/* Appends only the header; the caller sends the reply's bytes after it. */
void forward_reply_head_append(struct buf *out, const struct forward_reply *reply);

struct forward_reader {
    uint32_t start_number;
    struct decoder body; /* private */
};

/*
 * These open a reader that borrows the message, or return MALFORMED. They check the framing of the
 * whole message, so later reads cannot fail, but not the contents of commands.
 */
MUST_CHECK enum status forward_requests_read(struct bytes message, struct forward_reader *out);
MUST_CHECK enum status forward_replies_read(struct bytes message, struct forward_reader *out);

/* Returns whether the whole message has been read. */
static inline bool forward_is_read(const struct forward_reader *reader)
{
    return reader->body.rest.size == 0;
}
/* Returns false at the end. All commands of the previous batch must have been read. */
bool forward_next_batch(struct forward_reader *reader, struct forward_batch *out_batch);
struct bytes forward_next_command(struct forward_reader *reader);
/* Returns false at the end of the message. */
bool forward_next_reply(struct forward_reader *reader, struct forward_reply *out_reply);

#endif
