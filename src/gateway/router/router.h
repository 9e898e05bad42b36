/*
 * The router lets any node accept any command. It finds the group of the command's keys and that
 * group's leader, local or remote, and brings back the reply within request_timeout_ms, even across
 * leader changes.
 *
 * The commands of one pipeline take effect in the order submitted (ORD-7). Only the commands of one
 * round are in flight together, and the next starts when all are answered (round.c).
 *
 * Each write gets the next sequence number for its group and keeps it across retries (DUP-1 to
 * DUP-4). Every write also carries the acked watermark, up to which all writes are answered or
 * given up. Giving up a write lets the watermark pass it; once an entry with that watermark is
 * applied, the write can never execute.
 */
#ifndef GATEWAY_ROUTER_ROUTER_H
#define GATEWAY_ROUTER_ROUTER_H

#include "base/env/env.h"
#include "base/stat.h"
#include "command/command.h"
#include "command/keys/scan.h"
#include "gateway/router/reply_kind.h"
#include "model/data/slot_table.h"
#include "replication/peer/peers.h"
#include "shard/shard.h"

#define ROUTER_REQUEST_TIMEOUT_MS_DEFAULT 5000u
/* Commands and replies of at least this size travel in their own messages and are not copied. */
#define ROUTER_LARGE_BYTES (512u * KIB)

/* Describes where a group's replicas are. After a change, call router_group_changed. */
struct router_group {
    struct shard *shard;     /* NULL if this node has no replica of the group */
    struct replica *replica; /* NULL if shard is NULL */
    /* The replica here is joining or leaving, so it may not hear of the leader. */
    bool is_passing;
    uint32_t node_count; /* nodes that hold a replica */
    uint32_t nodes[ENGINE_MEMBERS_MAX];
};

struct router_options {
    uint32_t node; /* with start_number, the prefix of all request ids */
    uint32_t start_number;
    uint64_t sequence_base;            /* All sequences lie above it (DUP-1). */
    const struct router_group *groups; /* [0 … slots->group_max]; must outlive the router */
    const struct slot_table *slots;    /* must outlive the router */
    uint32_t request_timeout_ms;       /* 0 selects the default */
    /* This reports the sequence of each write whose pipeline has a `writer`. */
    void (*wrote)(void *owner, uint32_t writer, uint32_t group, uint64_t sequence);
    /* Returns the start number up to which a node is gone for good (TXN-12). It may be NULL. */
    uint32_t (*start_closed)(void *owner, uint32_t node);
    /* Returns the env.memory.bytes of another node, or 0. It may be NULL. */
    uint64_t (*memory_of)(void *owner, uint32_t node);
    /* Returns true while unread replies leave no room for a large one (MEM-3). It may be NULL. */
    bool (*lacks_reply_memory)(void *owner);
    void *owner;
};

/* A span is a pipeline's run of reads over several groups (span.c). All fields are private. */
struct router_span {
    struct list reads;           /* undelivered requests, in order. Invariant: the first runs. */
    struct list link;            /* in router.unsettled, but never while a done() runs */
    const struct route *changed; /* The group of the first changed read, once that is delivered. */
    uint64_t bytes;              /* of the replies to speculative reads */
    uint32_t delivered;
    uint32_t credit;   /* The next span may have this many speculative reads; at least one. */
    bool is_contended; /* The last one was cut at a changed key, and round trips are long. */
    bool is_by_key;    /* A changed key does not cut it, and writes may be under way beside it. */
};

/* This is what a pipeline's reads with bounded staleness must see (stale.c). */
struct router_staleness {
    uint64_t floor_us;  /* They see all writes that were acknowledged before this time (STALE-2). */
    uint64_t strict_us; /* the floor as of the last answer that was not to a stale read */
    uint64_t moment_us; /* If not 0, baselines are those of this time. Invariant: <= floor_us. */
    uint32_t bound_ms;  /* as given to router_pipeline_bound */
    bool has_floor;     /* The floor is kept from the first bound on. */
    bool has_started;   /* The pipeline has had a round. */
};

/* A pipeline keeps one connection's commands in order. The caller owns it. */
struct router_pipeline {
    /* private */
    struct list queue;      /* struct router_request: not sent yet, in order */
    struct list dirty_link; /* Invariant: linked only with a queue and nothing outstanding. */
    struct router_span span;
    uint64_t admitted_bytes; /* The current round takes so much of the shared window. */
    uint64_t admitted_number;
    bool keeps_admission;     /* Its lent requests are back, and must not wait a second time. */
    struct router_batch *run; /* the current round, if further writes may continue it */
    uint64_t bytes_max;       /* The owner should submit no more while so much is unanswered. */
    struct router_staleness staleness; /* Other rooms may read this; a call sets its own. */
    uint32_t outstanding; /* the subrequests, span, barrier or lent requests of the current round */
    uint32_t deferred;    /* queued reads without a subrequest. Invariant: at least `riders`. */
    uint32_t riders;      /* So many at the front may run with the last read that started. */
    uint32_t reads_max;   /* most reads in the next run */
    uint32_t depth_max;   /* most unanswered requests; the owner adds one with each reply */
    uint32_t groups_seen; /* The queue was last routed when there were so many groups. */
    uint64_t loose_last;  /* the last router_request.loose_number */
    uint32_t holds;       /* No round starts while it has any. */
    bool is_paused;       /* no run of reads starts */
    bool has_long_write;  /* in this round; the reply to a read of its value could not be kept */
    bool is_dropped;      /* nothing starts any more; other rooms may read this field */
    uint16_t pass;        /* The owner may set this; see entry_command.pass. */
    /* The owner may set these two. With both, what has waited for a leader is not sent. */
    bool ends_with_client;
    bool has_client_ended;
    uint32_t writer;           /* The owner may set this; see router_options.wrote. */
    uint64_t combines_from_us; /* The combiner leaves its pipelines alone until then. */
    uint32_t carriers_apart;   /* So many of its next pipelines share no carrier with others. */
    uint32_t joined_max;       /* most commands in the next JOINED round */
    uint16_t unjoined; /* So many of the next rounds are not JOINED, because the last was cut. */
    uint16_t join_failures; /* JOINED rounds in a row of which nothing was executed */
    /* If not NULL, the lent requests travel in this pipeline, which is dropped with this one. */
    struct router_pipeline *proxy;
    bool is_patient;   /* The owner may set this: what a living leader has does not time out. */
    bool is_lingering; /* dirty_link is in router.lingering */
    uint64_t leisure_from_us; /* From then on its next renewal may linger; 0 before the first. */
};
void router_pipeline_init(struct router_pipeline *pipeline);

/* The outcome tells the caller what happened to a command without parsing its reply. */
enum router_outcome {
    ROUTER_DONE,    /* the group answered, with a result or the command's own error */
    ROUTER_REFUSED, /* not executed, and it never will be (DUP-6) */
    ROUTER_UNKNOWN, /* may have been executed or may still be, or the reply was lost */
    /*
     * Not executed, because its group has split, and the slot table has that split, or because it
     * asks for the gateway (command_asks_for_gateway). During done(), `args` are valid again, and
     * what is submitted to the pipeline takes the request's place.
     */
    ROUTER_MOVED,
};

/* The caller owns the request and keeps it alive until done() is called. */
struct router_request {
    /* Set by the caller: */
    const struct command *command;
    const struct bytes *args; /* args[0] is the name; borrowed until router_submit returns */
    size_t arg_count;
    uint8_t resp;
    uint8_t database;
    struct router_pipeline *pipeline; /* lives until done() */
    struct buf *reply;                /* the reply is appended to it before done() */
    /* If not NULL, this buffer contains the arguments in order. The router may take it over for a
     * large command, leaving it empty. */
    struct buf *memory;
    /* If not NULL, KEYS, SCAN and RANDOMKEY cover only these slots, which may be a part of a group,
     * and DBSIZE only these whole groups. It is borrowed as args. */
    const struct slot_set *only;
    /* If not 0, the group was chosen when the slot table had so many groups. */
    uint32_t groups_seen;
    bool keeps_args;       /* `args` stay valid until done(), which allows a read to be a rider. */
    bool is_by_key;        /* With router_submit, it needs only the order of its key (ROUTER-24). */
    bool is_renewal;       /* A lease depends on it, and its reply is short (ROUTER-33). */
    uint64_t arrived_us;   /* the present time, or 0 to have the router read the clock */
    bool is_reading;       /* for a barrier: wait while the pipeline is paused, as reads do */
    bool has_baseline;     /* for a read that is alone in its pipeline: set is_unchanged */
    bool keeps_floor;      /* for a barrier: its owner has raised the floor as far as needed */
    uint32_t staleness_ms; /* A read may miss the writes of so long before it was submitted. */
    uint32_t barrier_bytes; /* What its owner will send. It may wait for room (ROUTER-31). */
    void (*done)(struct router_request *r);
    /* Set before done(): */
    enum router_outcome outcome;
    bool is_unchanged; /* Its reply was already true at router_submit_to_group (READ-8). */
    /* A read that one shard of this node has answered has seen this entry. Others leave it. */
    uint64_t read_index;
    uint64_t answered_us; /* the present time, or 0 if the router has not read the clock */
    /* private */
    struct list link;          /* in pipeline->queue, its span or router.finished, or unlinked */
    struct list deadline_link; /* in router.deadlines, once its run has started */
    uint64_t submitted_us;
    uint64_t baseline; /* of its group at that time, if it has one */
    uint64_t deadline_us;
    struct router_subrequest *subrequest; /* the first part; NULL once answered */
    uint64_t loose_number;   /* This rises along the queue. It is 0 unless the request is loose. */
    uint16_t slot;           /* of a loose request */
    uint32_t deferred_group; /* of a queued read that has no subrequest yet; otherwise 0 */
    bool is_queued;
    bool is_barrier;
};

struct router;

struct router *router_create(struct env *env,
                             struct peers *peers,
                             struct stats *stats,
                             const struct router_options *options);
/* Stops all timers for a clean shutdown. Waiting requests no longer time out. */
void router_stop(struct router *r);
/* Frees memory without calling env. Timers must be stopped, or env gone. Accepts NULL. */
void router_destroy(struct router *r);

const struct slot_table *router_slots(const struct router *r);
/* Returns the group that owns a slot. Each group owns a contiguous range. */
uint32_t router_group_of_slot(const struct router *r, uint16_t slot);

/* A cursor past the last slot belongs to that slot's group, which finds nothing more. */
static inline uint32_t router_group_of_cursor(const struct router *r, uint64_t cursor)
{
    uint64_t slot = scan_cursor_slot(cursor);
    return router_group_of_slot(r, (uint16_t)(slot < SLOT_COUNT ? slot : SLOT_COUNT - 1));
}

/* Returns the group of a command's key_count keys, or 0 if they span groups. */
static inline uint32_t router_group_of_keys(const struct router *r,
                                            const struct command *command,
                                            const struct bytes *args,
                                            size_t arg_count,
                                            size_t key_count)
{
    uint32_t group = 0;
    ensure(key_count > 0);
    for (size_t i = 0; i < key_count; i++) {
        size_t at = command_key_at(command, args, arg_count, i);
        uint32_t other = router_group_of_slot(r, slot_of_key(args[at]));
        if (i > 0 && other != group) {
            return 0;
        }
        group = other;
    }
    return group;
}

/* Returns the node believed to lead the group, or 0 if none is known. */
uint32_t router_leader_of(const struct router *r, uint32_t group);

/*
 * Submits a command that has passed command_resolve, is not LOCAL, and has no keys in several
 * groups (txn_needs). Unless the router is destroyed first, done() is always called, but never from
 * inside this call. done() may submit more requests, even to the same pipeline.
 */
void router_submit(struct router *r, struct router_request *request);
/* As the group of an internal command with the policy ALL_GROUPS, this fans it out. */
#define ROUTER_ALL_GROUPS UINT32_MAX
/* Submits a metadata (group 0) or internal command to the given group, regardless of its keys. */
void router_submit_to_group(struct router *r, uint32_t group, struct router_request *request);

/*
 * Reserves a position in the pipeline without a command. Set only pipeline, done and is_reading.
 * done() is called when all earlier requests are answered, and no later request starts before
 * router_end_barrier, which done() itself may call. The caller keeps the request and the pipeline
 * alive until then.
 */
void router_submit_barrier(struct router *r, struct router_request *request);
void router_end_barrier(struct router *r, struct router_request *request);

static inline struct router_request *router_request_of(struct list *link)
{
    return container_of(link, struct router_request, link);
}

/* Returns the queued request that follows `after`, or the first for NULL. Returns NULL at the end.
 */
static inline struct router_request *router_next_queued(const struct router_pipeline *pipeline,
                                                        const struct router_request *after)
{
    struct list *next = after != NULL && after->is_queued ? after->link.next : pipeline->queue.next;
    return next != &pipeline->queue ? router_request_of(next) : NULL;
}

/* Other rooms may do this to a barrier behind an active one. Its done() is then not called. */
static inline void router_dequeue(struct router_request *request)
{
    list_remove(&request->link);
    request->is_queued = false;
}

/* Returns true if the group's leader is known and can be reached. */
bool router_is_steady(const struct router *r, uint32_t group);
/* Returns true if the group is steady, and its leader's node has not missed a keepalive. */
bool router_is_heard(const struct router *r, uint32_t group);

/*
 * Pauses or resumes a pipeline whose client is not reading replies. While it is paused, no run of
 * reads and no reading barrier starts. Writes, renewals and reads already sent continue.
 */
void router_pipeline_pause(struct router *r, struct router_pipeline *pipeline, bool is_paused);
/* Adds or removes a hold. One that a done() adds comes before the pipeline's next round. */
void router_pipeline_hold(struct router *r, struct router_pipeline *pipeline, bool is_held);
/* Returns true during a span or a round by key, whose groups answer one after the other. */
bool router_awaits_groups(const struct router_pipeline *pipeline);

/*
 * Has the nearest replicas kept fresh enough for this bound, which must happen before a request of
 * the pipeline has staleness_ms. A bound of 0 ends that, and is due before the pipeline is freed.
 */
void router_pipeline_bound(struct router *r, struct router_pipeline *pipeline, uint32_t bound_ms);
/* Makes the pipeline's later reads see all writes that have been acknowledged by now. */
static inline void router_raise_floor(struct env *env, struct router_pipeline *pipeline)
{
    if (pipeline->staleness.has_floor) {
        pipeline->staleness.floor_us = pipeline->staleness.strict_us = env_now_us(env);
    }
}
/*
 * Returns what the calls of a reading barrier with staleness_ms must see. It has a moment if the
 * nearest replicas of all groups are likely to be fresh enough.
 */
struct router_staleness router_stale_moment(const struct router *r,
                                            const struct router_request *barrier);

#define ROUTER_LINGER_MS 10u
/* Says that the request just submitted renews a lease, and may wait so long for others. */
void router_pipeline_renews(struct router *r, struct router_pipeline *pipeline);

/*
 * Drops a pipeline whose client is gone: nothing in it starts any more, and nothing may be
 * submitted to it. Queued requests end as ROUTER_REFUSED without a reply. Their done() runs inside
 * this call or, if this is called from a done(), after that returns. A command that was sent
 * continues with all its parts until its outcome is known, and an active barrier stays active.
 */
void router_pipeline_drop(struct router *r, struct router_pipeline *pipeline);

/* A step is the decoded reply to one SCAN. */
struct scan_step {
    uint64_t cursor;
    size_t count;
    struct bytes keys; /* `count` bulk strings */
};
/* Returns false if this is not a SCAN reply, or its cursor does not advance. */
MUST_CHECK bool router_read_scan(struct bytes reply, uint64_t asked, struct scan_step *out);
/* Leaves the step only the keys of these slots, which it copies to the empty buffer `memory`. */
void router_narrow_scan(struct scan_step *step, const struct slot_set *slots, struct buf *memory);
/* Appends the value with this index. If there are fewer, subtracts them and returns false. */
bool router_pick_value(struct bytes values, uint64_t *inout_at, struct buf *out);
/* Merges replies that are no errors. Returns false, and writes nothing, if they do not fit. */
MUST_CHECK bool router_merge_replies(enum command_merge merge,
                                     const struct bytes *replies,
                                     uint32_t count,
                                     struct buf *out);
/* These write the errors for replies that do not fit their command, or the limit for one reply. */
void router_write_unexpected(struct buf *out);
void router_write_too_large(struct buf *out);

/* Asks for another turn. */
void router_wake(struct router *r);
/* Returns whether a pipeline is ready, so that router_flush would start sending. */
bool router_is_ready(const struct router *r);
/* Sends everything that is ready. Call at the end of each turn, before the shards are flushed. */
void router_flush(struct router *r);
/*
 * Sends replies to other nodes, and requests another turn if work became ready after router_flush.
 * Call after the shards are flushed and before peers_flush.
 */
void router_flush_replies(struct router *r);
/* The rows of at most so many riders are looked up in advance in one turn. */
#define ROUTER_WARM_RIDERS_MAX (4 * SHARD_RIDERS_MAX)
/* Uses the time in which this turn's reads wait for other nodes. Call after all output is sent. */
void router_warm_riders(struct router *r);

/* Handles a MESSAGE_REQUESTS or MESSAGE_REPLIES. On MALFORMED, no part of it has been used. */
MUST_CHECK enum status router_received(struct router *r, uint32_t node, struct bytes message);
void router_connected(struct router *r, uint32_t node);
void router_disconnected(struct router *r, uint32_t node);
/* Reports that a group's leader or term has changed, so that waiting requests are retried. */
void router_leader_changed(struct router *r, uint32_t group);
/* Implements shard_options.applied_early. */
void router_applied_early(struct router *r, uint32_t group);
/* Reports what a node says about leading a group. A settled replica here knows better. */
void router_note_leader(struct router *r, uint32_t group, uint32_t node, bool leads);
/* Reports that the slot table has a further split of this group. */
void router_group_split(struct router *r, uint32_t parent);
/* Reports that the group's struct router_group has changed. */
void router_group_changed(struct router *r, uint32_t group);

/* Returns whether that process is alive: it has sent requests, and its node sent data recently. */
bool router_is_alive(const struct router *r, uint32_t node, uint32_t start_number);

/* Asserts the invariants that hold between two turns. */
void router_check(const struct router *r);
/* Returns the bytes of memory that commands use in the router, not counting the shards. */
uint64_t router_memory(const struct router *r);
/* Returns how long a command may wait for its reply. */
uint32_t router_request_timeout_ms(const struct router *r);
/* Returns true if full links explain why work that began at that time has no answer yet. */
bool router_excuses_delay(const struct router *r, uint32_t group, uint64_t since_us);

#endif
