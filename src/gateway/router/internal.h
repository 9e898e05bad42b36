/* The files of the router share these definitions. Other rooms must not include this header. */
#ifndef GATEWAY_ROUTER_INTERNAL_H
#define GATEWAY_ROUTER_INTERNAL_H

#include "base/level.h"
#include "gateway/router/forward_message.h"
#include "gateway/router/round.h"
#include "model/data/slot_set.h"

/* While requests wait, deadlines, back-offs and resends are checked at this interval. */
#define ROUTER_TICK_MS 20u
/* While a leader is unknown or unreachable, the back-off doubles within this range. */
#define ROUTER_BACKOFF_MS_MIN 20u
#define ROUTER_BACKOFF_MS_MAX 200u
/* This many leader hints in a row are followed immediately; then the router backs off. */
#define ROUTER_HINTS_MAX 3u
/* After this time without an answer, the router checks where a request batch has gone. An older
 * build gets it again, and the time then doubles. */
#define ROUTER_RESEND_MS 1000u
#define ROUTER_RESEND_DOUBLINGS_MAX 3u
/* In one zone a run has at most this many bytes, unless its only command is larger. */
#define ROUTER_BATCH_BYTES_MAX (1u * MIB)
/* A run of this size passes a full window. */
#define ROUTER_SMALL_RUN_BYTES (2u * KIB)
/* The limit on reads per run doubles with each run and drops to MIN when reads are put back. */
#define ROUTER_RUN_READS_MIN 16u
#define ROUTER_RUN_READS_FIRST 512u
#define ROUTER_RUN_READS_MAX LIMIT_PIPELINE_COMMANDS
/* When reads are put back, depth_max drops to this. Further requests would only wait in memory. */
#define ROUTER_DEPTH_MIN 1024u
/* A pipeline's first span may have this many speculative reads, and later ones up to MAX. */
#define ROUTER_SPAN_CREDIT_FIRST 128u
#define ROUTER_SPAN_CREDIT_MAX 1024u
/* A span keeps as many bytes of replies to speculative reads as one group produces in a turn. */
#define ROUTER_SPAN_REPLY_BYTES_MAX SHARD_TURN_REPLY_BYTES
/* Up to this many consecutive reads may go into the log with the writes around them. */
#define ROUTER_PLACED_MAX 16u
/* A run stops taking such logged reads at this count, because all its replies arrive at once. */
#define ROUTER_PLACED_RUN_MAX 1024u
/* router_flush makes at most this many passes. Work that is ready later gets another turn. */
#define ROUTER_FLUSHES_MAX 4u
/* Timeouts grow with the size of a command, by about one second per 16 MiB. */
#define ROUTER_BYTES_PER_MS (16u * KIB)
/* The default timeout is at least so many round trips, which covers an election and a retry. */
#define ROUTER_TIMEOUT_TRIPS 25u
/* While links are full, a command may take so long. The largest needs that at 10 Mbit/s. */
#define ROUTER_CONGESTED_MS_MAX 120000u
/* So many sequences of a group's window are not given to TRACK_DATA. */
#define ROUTER_RESERVED_SEQUENCES (CLIENT_SESSION_WINDOW / 4)
/* A peer's failed transmissions in parts are remembered for so many sets of groups. */
#define ROUTER_BROKEN_SETS 16u
/* At most this many request batches of one peer have replies in the queue for large messages. */
#define ROUTER_LATE_MAX 16u
/* A message that reaches this size is sent without waiting for the end of the turn. */
#define ROUTER_MESSAGE_BYTES (4u * MIB)
/* A peer's track may have so many bytes of small commands running here, and as many of large. */
#define ROUTER_SERVED_BYTES_MAX (64u * MIB)
/* This is the encoded size of the largest command that a client may send. */
#define ROUTER_COMMAND_BYTES_MAX                                                                   \
    (ENTRY_COMMAND_HEADER_BYTES + LIMIT_COMMAND_BYTES + 4u * LIMIT_ARGUMENTS)
/* Larger replies do not fit a message between nodes. */
#define ROUTER_REPLY_BYTES_MAX (PEER_MESSAGE_BYTES_MAX / 2)

/* A process that is silent for this long may be dead. This must exceed PEER_KEEPALIVE_MS. */
#define ROUTER_HEARD_MS 1200u

#define ROUTER_BUCKETS 4096u
/* These bound the subrequests and served requests kept for reuse, and the buffers that they keep.
 */
#define ROUTER_FREE_MAX 4096u
#define ROUTER_COMMAND_BYTES_KEPT 1024u
#define ROUTER_REPLY_BYTES_KEPT 256u

/* Each SCAN step of KEYS and of RANDOMKEY, respectively, examines this many keys. */
#define ROUTER_CLUSTER_SCAN_KEYS SCAN_KEYS_MAX
#define ROUTER_RANDOM_KEYS 16u
/* A SCAN looks ahead into at most this many groups. */
#define ROUTER_SCAN_PARTS_MAX 64u

/* This is how the verdicts of a shard go over the wire. */
static const enum forward_verdict router_verdicts[] = {
    [SHARD_DONE] = FORWARD_DONE,
    [SHARD_REFUSED] = FORWARD_REFUSED,
    [SHARD_LOST] = FORWARD_LOST,
    [SHARD_FULL] = FORWARD_FULL,
    [SHARD_NO_SPACE] = FORWARD_NO_SPACE,
    [SHARD_MOVED] = FORWARD_MOVED,
};

/*
 * A cluster scan answers KEYS, RANDOMKEY or a client's SCAN by a series of SCANs of groups. The
 * subrequest of the current step owns this state.
 */
struct cluster_scan {
    uint64_t cursor; /* cursor of the current step */
    uint64_t begin;  /* first cursor; RANDOMKEY stops there after wrapping around */
    bool has_wrapped;
    bool has_advanced;  /* A client's SCAN has a later cursor than it came with. */
    uint32_t parts_max; /* Its next step may look ahead into so many groups. */
    bool has_pattern;
    bool has_type;
    struct buf pattern;
    struct buf type;
    size_t count;          /* keys found so far */
    struct buf keys;       /* those keys, encoded as RESP */
    struct slot_set *only; /* the slots to look at; NULL for all */
    uint64_t
        count_max;  /* A scan of one slot ends after so many keys, and a SCAN when `spent` is. */
    uint64_t spent; /* the part of its COUNT that a SCAN has used up */
};

enum span_state {
    SPAN_NONE,      /* The subrequest is in no span. */
    SPAN_RUNNING,   /* It is in a request batch, which is not so in the states below. */
    SPAN_UNCHANGED, /* Its reply was already true when the span started. */
    SPAN_CHANGED,   /* Its reply may have become true later. */
    SPAN_RETURNED,  /* It has no reply, and must run again. */
};

/* A subrequest is one encoded command for one group: a client's whole command, or one part of it.
 */
struct router_subrequest {
    struct list link;      /* in batch->subrequests, or in router.free_subrequests */
    struct list all_link;  /* in router.all_subrequests */
    struct list open_link; /* in route.open while a write has a sequence but no answer */
    struct list cold_link; /* in router.cold */
    struct router *router;
    struct router_request
        *request; /* NULL if given up while the local shard still has the subrequest */
    struct router_batch *batch; /* NULL before dispatch and after the answer */
    struct router_subrequest *next_part;
    struct cluster_scan *cluster_scan; /* set only on the first part of a step */
    struct route *route;
    uint64_t sequence; /* assigned to a write when its run starts */
    /*
     * This counts the transmissions that nobody answered in time. It outlasts the batch, or a long
     * read that is put back would never get the time that it needs.
     */
    unsigned resends;
    uint32_t item;        /* index within the current transmission */
    uint32_t warm_riders; /* The rows of so many of its riders have been looked up. */
    /*
     * This is the COUNT of a part of a scan, and after the join that of the last joined one. It is
     * 0 if the part was given up, whose reply may be unfinished or unconfirmed.
     */
    uint32_t scan_keys;
    uint16_t slot_end;      /* of the group when the subrequest was created */
    uint8_t range_version;  /* as in the command */
    bool is_write;          /* the command goes into the log */
    bool has_place;         /* a read logged among writes; is_write is set too */
    bool asks_for_gateway;  /* Its group cannot answer this read alone. */
    bool is_freeing;        /* a write that is accepted even when the disks are full */
    bool is_stamped;        /* a large command already has its sequence and watermark */
    bool is_sent;           /* sent in the current transmission, with no verdict yet */
    bool may_have_executed; /* an earlier transmission may have proposed it */
    bool is_answered;       /* a read whose reply waits for those of earlier reads */
    bool is_in_shard;       /* the local shard has the subrequest */
    bool is_speculative;    /* In its span, a read of another group comes before it. */
    bool is_chosen;         /* This means something only inside router_choose_by_key. */
    enum span_state span_state;
    uint64_t changed_at;   /* of an answered read, as in struct shard_request */
    uint64_t charged;      /* its share of router.memory */
    struct bytes command;  /* the encoded command, in `bytes` or, if large, in `memory` */
    struct shared *memory; /* NULL unless a large command was encoded in place */
    struct buf bytes;
    struct buf reply;
    struct shard_request shard;
};

enum batch_state {
    /* The batch awaits its next transmission in route.waiting, or the next tick in
     * router.turned_away. */
    BATCH_STATE_WAITING,
    BATCH_STATE_LOCAL,  /* in the local shard */
    BATCH_STATE_STAGED, /* in track.staged; its message is not sent yet */
    BATCH_STATE_REMOTE, /* in router.in_flight */
    BATCH_STATE_FAILED, /* in router.failed until the rest of the reply message is read */
};

/* A request batch gets one transmission to the nearest replica. All further ones are strict. */
enum stale_stage {
    STALE_UNTRIED,
    STALE_AT_NEAREST,
    STALE_GIVEN_UP,
};

struct batch_stale {
    enum stale_stage stage;
    struct shard_freshness freshness; /* of the replica here, in the first transmission */
    struct forward_ages ages;         /* for that of another node */
};

/* A request batch is the commands of a run that travel to one group, with their current
 * transmission. */
struct router_batch {
    struct list link;        /* in the list for its state */
    struct list all_link;    /* in router.batches, or in router.free_batches */
    struct list bucket_link; /* Invariant: in router.buckets exactly while it is remote. */
    struct route *route;
    struct list subrequests; /* not answered, in order. Invariant: not empty. */
    struct list *cursor; /* the subrequest last answered in this transmission, or the list head */
    enum batch_state state;
    bool has_failed;        /* a subrequest of this transmission was refused or lost */
    bool is_full;           /* the first failure was SHARD_FULL: the turn's reply budget */
    bool is_out_of_space;   /* a write got NO_SPACE, so no later subrequest is submitted */
    bool is_spent;          /* that write was refused even though it frees space */
    bool is_turned_away;    /* the leader refused this batch but may accept others */
    bool is_moved;          /* A subrequest got MOVED, so no later one can execute. */
    bool has_waited;        /* for a leader */
    bool is_submitting;     /* inside the loop over shard_submit */
    bool is_following;      /* the reads run on the local follower (READ-7) */
    bool is_for_leader;     /* the local follower refused a read, so the leader must answer */
    bool is_answered_early; /* The reply that is being delivered is from the local replica. */
    struct batch_stale stale;
    bool is_spanning;      /* Its reads belong to a span. */
    bool is_speculative;   /* All of them are speculative. */
    uint64_t baseline;     /* the route's baseline when that span started */
    uint64_t transmission; /* correlation id of the remote transmission; other correlation ids are
                              ignored */
    uint32_t target;       /* the node to which the transmission goes */
    uint32_t in_shard;     /* subrequests in the local shard. Invariant: 0 unless it is LOCAL. */
    uint64_t due_us;       /* when a remote batch is looked at again */
    /* Unless this is NULL, that pipeline's next writes may continue the transmission (ROUTER-32).
     */
    struct router_pipeline *continued_by;
    struct list continue_link; /* in router.continuing */
    uint64_t order_token;      /* of a local transmission */
    uint32_t items;            /* commands in the transmission so far */
    enum track track;          /* of a remote transmission */
    bool is_large;             /* The transmission travels in the class for large messages. */
    bool is_guessed;           /* Its target was no known leader, and has not answered. */
};

/* This bounds the bytes of writes that are under way (window.c). */
struct router_window {
    uint64_t flight;
    uint64_t bytes;          /* 0 until it is measured */
    uint64_t timed_sequence; /* The end of this write or round measures it anew; 0 for none. */
    uint64_t timed_flight;
    uint64_t timed_us; /* when that began, or else when the last has ended */
};

struct route_stale {
    uint32_t nearest;       /* the node that gets the group's stale reads, or 0 */
    uint64_t floor_us;      /* when another node ceased to be that */
    uint64_t baseline;      /* at router_stale.moment_us */
    uint64_t next_baseline; /* at router_stale.next_moment_us */
};

/* A route is this node's state for sending to one group. */
struct route {
    uint32_t group;
    const struct router_group *where;
    uint64_t sequence_last; /* Invariant: within the window above the acked watermark. */
    uint64_t baseline; /* Committed entries have raised the operation counter at least this far. */
    struct router_batch *starting; /* Invariant: NULL, except for its batch while a round starts. */
    uint32_t chosen;  /* Invariant: 0, except for its requests in a run that is being chosen. */
    struct list open; /* struct router_subrequest by sequence: not answered, not given up */
    struct router_window window; /* Invariant: its flight is the bytes of `open`. */
    uint64_t bulk_flight;        /* the part of it for which router_is_bulk holds */
    struct list window_blocked;  /* struct router_pipeline.dirty_link: the window is full */
    struct list waiting;         /* struct router_batch */
    struct list waiting_link;    /* Invariant: in router.waiting_routes while batches wait. */
    uint32_t hint;               /* the leader according to other nodes, or 0 */
    uint32_t hints_followed;
    uint32_t member_next; /* the member to ask next if there is no local replica */
    uint32_t backoff_ms;  /* the last back-off; 0 after a success */
    uint64_t retry_us;    /* earliest time of the next dispatch; 0 means now */
    struct route_stale stale;
};

static const enum peer_class router_classes[TRACK_COUNT] = {
    [TRACK_DATA] = PEER_BULK,
    [TRACK_COORDINATION] = PEER_COORDINATION,
    [TRACK_RENEWALS] = PEER_RENEWALS,
};

/* This is what goes to one peer, and comes from it, in one track. */
struct router_track {
    struct router_peer *peer;
    enum peer_class class;
    struct list staged;      /* struct router_batch */
    struct list staged_link; /* in router.staged_tracks */
    struct buf requests;
    struct list replies_link; /* in router.replying_tracks */
    struct buf replies;
    uint64_t served_bytes[2]; /* bytes running here: [0] small commands, [1] large ones */
    /* This message has verdicts in the place of replies that found the queue full (ROUTER-30). */
    struct buf lost;
    struct list lost_link; /* in router.losing_tracks */
    enum peer_class lost_class;
};

struct router_peer {
    struct router_track tracks[TRACK_COUNT];
    uint32_t node;
    uint32_t start_number; /* from the peer's newest request message */
    uint32_t heard;        /* start_number if seen on the current connection, otherwise 0 */
    /* These correlation ids have a large reply queued, which their later replies must not overtake.
     */
    uint64_t late[ROUTER_LATE_MAX];
    uint32_t late_count;
    uint64_t begun_min; /* The first parts of earlier ones came before this node served any. */
    /* No transmission up to this correlation id may be continued. The index is by group. */
    struct router_broken {
        uint64_t correlation_id;
        bool is_out_of_space;
    } broken[ROUTER_BROKEN_SETS];
};

/* A pace is an interval at which replicas are refreshed. Each bound needs one of so many. */
#define ROUTER_PACES 5u

struct router_stale {
    struct env_timer timer;                 /* Invariant: it runs while a pace is wanted. */
    uint32_t pipelines[ROUTER_PACES];       /* that have a bound of this pace */
    uint64_t own_until_us[ROUTER_PACES];    /* Invariant: UINT64_MAX while there are any. */
    uint64_t wished_until_us[ROUTER_PACES]; /* Other gateways want the pace until then. */
    uint64_t wish_us;                       /* when the next wishes are sent */
    uint64_t fresh_us;  /* The nearest replicas of all groups are probably this fresh. */
    uint64_t moment_us; /* Stale reads over groups show this time; 0 if there is none yet. */
    uint64_t next_moment_us;
    struct shard_freshness served; /* for the forwarded batch that is being submitted */
};

struct router {
    struct env *env;
    struct peers *peers;
    struct stats *stats;
    struct router_options options;
    struct route *routes;                  /* [0 … slots->group_max] */
    struct router_peer *peer_table;        /* [0 … PEER_NODES_MAX] */
    const struct round_combiner *combiner; /* may be NULL */
    void *combiner_owner;

    struct list dirty;     /* struct router_pipeline: may start their next run */
    struct list lingering; /* pipelines whose renewal waits for others (renewals.c) */
    struct list resting;   /* pipelines whose reads were put back; dirty from the next turn on */
    struct list cold;      /* struct router_subrequest: reads that got riders in this turn */
    struct list waiting_routes; /* struct route with batches that wait */
    struct list staged_tracks;
    struct list replying_tracks;
    struct list losing_tracks;
    /* The rounds that the room above runs may concern any groups, so they share one window. */
    struct router_window window;
    struct list window_blocked; /* struct router_pipeline.dirty_link */
    uint64_t admitted_last;
    struct list continuing; /* struct router_batch: its pipeline may have further writes */
    struct list in_flight;  /* struct router_batch, remote, soonest resend first */
    struct list failed;
    struct list turned_away;             /* struct router_batch */
    struct list buckets[ROUTER_BUCKETS]; /* remote batches by transmission */
    struct list deadlines;               /* struct router_request, started, soonest first */
    struct list unsettled;               /* struct router_span: a read has left its batch */
    struct list finished;                /* struct router_request: done() is due */
    /* During the done() of a moved request, requests for its pipeline go before this link. */
    const struct router_pipeline *resumed;
    struct list *resumed_at;
    uint64_t starting_us; /* when router_flush last began to start runs */
    uint64_t transmission_last;
    uint64_t
        order_token_last; /* the last shard_request.order_token; one per transmission run here */
    uint64_t memory;
    unsigned depth; /* nesting of public calls; done() runs when the outermost ends */
    /* A barrier was reached in this pass, so its owner may have submitted more. */
    bool has_barrier_up;
    bool has_served_failed;   /* a served request was refused or lost, see serve_forwarded.c */
    bool has_served_no_space; /* a served request was refused because the disks are full */
    struct env_timer tick;    /* Invariant: it runs while there are deadlines. */
    struct env_timer wake;    /* asks for another turn */
    struct env_timer linger;  /* runs while pipelines linger */

    struct router_stale stale;
    uint64_t company_until_us; /* A renewal before this time closely follows another. */

    bool is_checking_old; /* The forwarded command was routed before a split of its group. */
    bool is_ticking;
    bool is_stopped;

    struct list all_subrequests;
    struct list batches; /* those in use */
    struct list served;  /* forwarded commands that a shard has */
    struct list free_subrequests;
    struct list free_batches;
    struct list free_served;
    size_t free_subrequest_count;
    size_t free_served_count;

    struct bytes *args; /* scratch */
    size_t args_capacity;
};

/* router.c */
void router_enter(struct router *r);
void router_end_lingering(struct router *r);
/* Returns whether the node has sent anything within ROUTER_HEARD_MS. */
bool router_hears(const struct router *r, uint32_t node);
void router_leave(struct router *r);
struct bytes *router_args(struct router *r, size_t count);
/* Returns the one group that has all of a client's command, or 0. */
uint32_t router_group_of(const struct router *r,
                         const struct command *command,
                         const struct bytes *args,
                         size_t arg_count);
/* Starts the request's timeout. Call when its run starts. */
void router_start_deadline(struct router *r, struct router_request *request, bool has_leader);
/* Schedules done() for a request whose reply is complete. */
void router_finish_request(struct router *r, struct router_request *request);
/* Encodes args[0 … arg_count), which follow the name of `command`, as a subrequest of the request.
 */
struct router_subrequest *router_subrequest_create(struct router *r,
                                                   struct router_request *request,
                                                   const struct command *command,
                                                   uint32_t group,
                                                   const struct bytes *args,
                                                   size_t arg_count);
/* Does so with the request's own command and arguments. */
struct router_subrequest *router_subrequest_of(struct router *r,
                                               struct router_request *q,
                                               uint32_t group);
/* Releases a subrequest. If the local shard still has it, that happens when the shard returns it.
 */
void router_subrequest_release(struct router_subrequest *t);
/* Leaves a small read to the local shard that has it, and gives its request a copy (ROUTER-8). */
void router_subrequest_replace(struct router_subrequest *t);
void router_subrequest_charge(struct router_subrequest *t);
void router_parts_release(struct router_request *request);
void router_send_replies(struct router *r, struct router_track *track);
void router_drop_replies(struct router *r, struct router_track *track);

/* fan_out.c */
/* Gives the request a subrequest for each data group that it covers, or else its reply. */
void router_fan_out(struct router *r, struct router_request *request);
/* Writes request->reply from those of the parts. */
void router_merge(struct router *r, struct router_request *request);
/* Returns whether an answered part of a write may have been executed. */
bool router_part_is_possible(const struct router_subrequest *t);

/* cluster_scan.c */
/* Gives the request its first step, or else an error as its reply. */
void router_cluster_scan_begin(struct router *r, struct router_request *request);
/*
 * Consumes the reply to a step whose subrequest has left its batch. Returns true if
 * request->subrequest is now the next step, or false if request->reply is complete.
 */
bool router_cluster_scan_goes_on(struct router_request *request);
/* Answers a client's SCAN whose step is overdue, and returns true, if it has got anywhere. */
bool router_cluster_scan_cut_short(struct router_request *request);
void router_cluster_scan_destroy(struct cluster_scan *cluster_scan);

/* scan_ahead.c */
/* Returns the first place from the cursor on that the scan covers, or one past all keys. */
uint64_t router_scan_place(const struct cluster_scan *scan, uint64_t cursor);
bool router_is_first_place(const struct router *r, uint64_t cursor);
/* Creates the request's subrequest for the scan's next step, maybe with parts for further groups.
 */
void router_scan_step(struct router *r,
                      struct router_request *request,
                      struct cluster_scan *scan,
                      uint32_t keys);
/* Adds the replies of those parts to that of the first, as far as they fit, and releases them. */
void router_scan_join(struct router_subrequest *first);

/* round.c */
/* Chooses the next round of an idle pipeline with queued requests. The caller must start it. */
enum round_kind round_choose(struct router *r, struct router_pipeline *pipeline, struct round *out);

/* by_key.c */
/* Makes a request loose if its keys share a slot, and returns their group. Otherwise returns 0. */
uint32_t router_loosen(struct router *r, struct router_request *q);
/* Returns true after it has moved the requests of a BY_KEY round to the front of the queue. */
bool router_choose_by_key(const struct router *r,
                          struct router_pipeline *pipeline,
                          struct round *out);
/* Returns the link before which a request goes back: the first, unless it has passed others. */
struct list *router_place_in_queue(const struct router_request *request);

/* pipeline.c */
void router_pipeline_changed(struct router *r, struct router_pipeline *pipeline);
void router_pipeline_start(struct router *r, struct router_pipeline *pipeline);
/* Returns how many more writes the window of sequences allows in that track. */
uint64_t router_free_sequences(const struct route *route, enum track track);
void router_start_subrequest(struct router_batch *b, struct router_subrequest *t);
/* Returns a request to the front of its queue, to restart or take its next step next turn. */
void router_put_back(struct router *r, struct router_request *request);
/* Keeps requests that were put back from starting while others of their round are under way. */
void router_await_round(struct router_pipeline *pipeline);
/* Turns a read that was to be logged, but is in no log, back into an ordinary read. */
void router_leave_place(struct router_subrequest *t);
/* Puts the batch's unexecuted commands back at the front of their pipeline, in order. */
void router_pipeline_return(struct router *r, struct router_batch *b);
/* Ends a subrequest that has its reply, and delivers that, unless a span has to decide about it. */
void router_subrequest_answered(struct router_subrequest *t);
/* Passes on the reply of an ended subrequest, and finishes the request if no part or step remains.
 */
void router_subrequest_deliver(struct router_subrequest *t);
/* Removes a subrequest from its batch and from the open writes, so that its pipeline can continue.
 */
void router_subrequest_end(struct router_subrequest *t);
/* Returns the sequence up to which all writes to the group are answered or given up. */
uint64_t router_acked_watermark(const struct route *route);

/* window.c */
/* Returns true for a client's write, which the window may hold back and a run may go on with. */
bool router_is_windowed(const struct router_subrequest *t);
static inline bool router_is_bulk(const struct router_subrequest *t)
{
    return t->command.size > ROUTER_SMALL_RUN_BYTES && router_is_windowed(t);
}
/* Returns true if the write must wait until others to its group are answered. */
bool router_window_holds(const struct router_subrequest *t);
/* Returns how many bytes a run may have that begins with this subrequest. */
uint64_t router_run_bytes_max(const struct router_subrequest *first);
/* Returns about how many bytes go in one part of a run that is continued. */
uint64_t router_part_bytes(const struct router *r, const struct route *route);
/* Call this on a batch of writes that has just got its commands, before they are sent. */
void router_window_sending(struct router *r, struct route *route, struct router_pipeline *pipeline);
/* Call this when the write with timed_sequence ends. */
void router_window_measure(struct router *r, struct router_window *w);
/* Returns false, and has the pipeline wait, if the shared window has no room for this round. */
bool router_admit_round(struct router *r, struct router_pipeline *pipeline, uint64_t bytes);
/* Call this when a round ends that has admitted_bytes. */
void router_release_round(struct router *r, struct router_pipeline *pipeline);
/* Lets all writes pass until the window is measured again, so that they time out together. */
void router_window_open(const struct router *r, struct route *route);
/* Sends the pipeline's next writes behind those of the batch, as far as the window allows. */
void router_continue(struct router *r, struct router_batch *b);

/* riders.c */
/* Notes that a read which is about to be queued gets its subrequest later, or never. */
void router_defer_subrequest(struct router *r, uint32_t group, struct router_request *request);
/* Gives all queued reads their subrequests, after which none is a rider. */
void router_create_deferred(struct router *r, struct router_pipeline *pipeline);
/* Gives the first queued read its subrequest, and makes all others its riders. */
void router_start_riders(struct router *r, struct router_pipeline *pipeline);
/* Implements shard_request.show_riders. */
void router_show_riders(const struct shard_request *read, shard_riders_fn *fn, void *ctx);
/* Runs the riders of a read inside the shard's done(). Returns how many have their replies. */
uint32_t router_run_riders(const struct router_subrequest *t);
/* Finishes those, after the read that they came with. */
void router_finish_riders(struct router *r, const struct router_request *first, uint32_t count);

/* span.c */
/* Returns the highest value that the group's operation counter is known to have reached. */
uint64_t router_baseline(struct route *route);
bool router_can_span(const struct router_request *request);
bool router_is_ready_for_span(const struct router *r, const struct route *route);
/* Adds a read that has just entered its batch to the pipeline's span, which the first one opens. */
void router_span_add(struct router_subrequest *t, bool is_speculative);
/* These two take a read out of its batch: with its reply, or to run again. */
void router_span_answered(struct router_subrequest *t);
void router_span_return(struct router_subrequest *t);
/* Forgets a read that ends without a result, and so needs no place in the order. */
void router_span_leave(struct router_subrequest *t);
/* Delivers the replies whose turn has come, and ends the span if no more can follow. */
void router_span_settle(struct router *r, struct router_span *span);

/* stale.c */
/* Returns true after it has made the nearest replica the target of a batch of stale reads. */
bool router_aim_at_nearest(struct router *r, struct router_batch *b);
/* Raises the floor if the nearest replicas may lack what the answer to a subrequest has shown. */
void router_note_source(const struct router_subrequest *t);
/* Returns true if the queue begins with stale reads, which a combination would make strict. */
bool router_prefers_stale(const struct router *r, const struct router_request *first);
/* Returns the group's baseline at that moment, or 0 if it is forgotten. */
uint64_t router_stale_baseline(const struct router *r, uint32_t group, uint64_t moment_us);
/* Call the first before a forwarded batch with is_stale, and the second for each checked command.
 */
void router_serve_stale(struct router *r,
                        const struct router_peer *peer,
                        const struct forward_batch *batch);
void router_allow_stale(const struct router *r, const struct route *route, struct shard_request *q);

/* moved.c */
/* Routes queued commands anew. Returns true if the first must go back to its owner instead. */
bool router_reroute_pipeline(struct router *r, struct router_pipeline *pipeline);
/* Routes an outdated batch anew if none of it can be in a log. Returns true if it is empty then. */
bool router_reroute_batch(struct router *r, struct router_batch *b);
/* Calls done() with ROUTER_MOVED. */
void router_hand_back(struct router *r, struct router_request *request);

/* give_up.c */
/* Takes a subrequest out of its batch and its span, whatever has become of its transmission. */
void router_leave_batch(struct router *r, struct router_subrequest *t);
/* Ends a request that has timed out, with CLUSTERDOWN or UNKNOWNRESULT. */
void router_give_up(struct router *r, struct router_request *request);
/* Ends a request without a reply. Its client must be gone, and no group may have any part of it. */
void router_drop(struct router *r, struct router_request *request);
/* Drops each request in b that router_drop allows. Returns true if that emptied and released b. */
bool router_drop_untouched(struct router *r, struct router_batch *b);

/* leader.c */
/* A settled replica here learns of a new leader as soon as any node does. */
bool router_hears_of_leaders(const struct route *route);
/* Returns the node to send to, or 0 if there is none at the moment. */
uint32_t router_target_of(struct router *r, struct route *route);
void router_back_off(struct router *r, struct route *route);
/* Notes that `from` does not lead or is unreachable. `hint` is the leader it names, or 0. */
void router_not_leader(struct router *r, struct route *route, uint32_t from, uint32_t hint);
/* The node that answered is the leader, unless the answer came from the local follower. */
void router_note_answer(const struct router_batch *b, uint32_t self);

/* lost_replies.c */
/* Notes that a reply could not be queued in that class. */
void router_lose_reply(struct router *r,
                       struct router_track *track,
                       enum peer_class class,
                       struct forward_reply reply);
void router_send_lost(struct router *r);
void router_forget_lost(struct router_peer *peer);

/* batch.c */
/* Returns true for a read that any replica can run. */
bool router_reads_replicated_state(const struct router_subrequest *t);
/* Sends the subrequests from that link on, as the next part of the current transmission. */
void router_batch_send(struct router *r, struct router_batch *b, struct list *from);
struct router_batch *router_batch_create(struct router *r, struct route *route);
void router_batch_dispatch(struct router *r, struct router_batch *b);
/*
 * Delivers replies that no longer wait, and ends or retries the batch. Call after subrequests leave
 * it.
 */
void router_batch_settle(struct router *r, struct router_batch *b);
/* Leaves a batch that is in no list to the next router_flush. */
void router_batch_wait(struct router *r, struct router_batch *b);
void router_dispatch_waiting(struct router *r);
/* Makes the batches that a leader turned away ready for another transmission. */
void router_take_back(struct router *r);
/* Ends the transmission, and has the batch sent again or put back. */
void router_wait_for_leader(struct router *r, struct router_batch *b);
/* Lets no further writes continue the batch. */
void router_discontinue(struct router_batch *b);
void router_receive_replies(struct router *r, uint32_t node, struct forward_reader *reader);

/* forward.c */
/* Does the work of router_batch_send if the target is another node. */
void router_forward(struct router *r, struct router_batch *b, struct list *from);
/* Returns the batch that awaits this node's answers under that correlation id, or NULL. */
struct router_batch *router_find_transmission(struct router *r,
                                              uint32_t node,
                                              uint64_t transmission);
void router_send_staged(struct router *r);
/* Sends the requests of a group that are under way elsewhere to its leader, if that is known. */
void router_turn_to_leader(struct router *r, struct route *route);
void router_resend_overdue(struct router *r, uint64_t now_us);

/* check_forwarded.c */
/* Returns whether a peer's command passes a gateway's checks and bears that peer's identity. */
bool router_is_good(struct router *r,
                    const struct router_peer *peer,
                    uint32_t group,
                    struct bytes command);

/* serve_forwarded.c */
void router_serve(struct router *r, uint32_t node, struct forward_reader *reader);
void router_serve_destroy(struct router *r);
void router_served_check(const struct router *r);

static inline struct router_subrequest *subrequest_of(struct list *link)
{
    return container_of(link, struct router_subrequest, link);
}

static inline struct router_batch *batch_of(struct list *link)
{
    return container_of(link, struct router_batch, link);
}

static inline enum track router_track_of(const struct router_request *request)
{
    enum internal_argument argument = request->command->argument;
    if (request->is_renewal) {
        return TRACK_RENEWALS;
    }
    return argument == ARGUMENT_LOCKS || argument == ARGUMENT_ZNODES ? TRACK_COORDINATION
                                                                     : TRACK_DATA;
}

/* The commands of a batch stay together, so they take the lowest of their tracks. */
static inline enum track router_batch_track(const struct router_batch *b)
{
    enum track lowest = b->continued_by != NULL ? TRACK_DATA : TRACK_RENEWALS;
    for (struct list *at = b->subrequests.next; lowest != TRACK_DATA && at != &b->subrequests;
         at = at->next) {
        enum track track = router_track_of(subrequest_of(at)->request);
        lowest = track < lowest ? track : lowest;
    }
    return lowest;
}

/* Returns true if the subrequest's group has split since it was routed, and would answer MOVED. */
static inline bool router_is_outdated(const struct router_subrequest *t)
{
    return t->range_version != t->router->options.slots->versions[t->route->group] &&
           !command_has_trait(t->request->command, TRAIT_ANY_RANGE);
}

/* Returns true if the subrequest is a whole command that may share a run with others. */
static inline bool router_is_plain(const struct router_subrequest *t)
{
    return t->next_part == NULL && t->cluster_scan == NULL && !router_is_outdated(t);
}

static inline bool router_reads_keys(const struct router_subrequest *t)
{
    const struct command *command = t->request->command;
    return !t->is_write && t->cluster_scan == NULL &&
           (command->handler != NULL || command->id == COMMAND_ID_ZKREAD) &&
           (command->policy == COMMAND_ONE_SHARD || command->policy == COMMAND_FAN_OUT_BY_KEY);
}

/* Returns true if the subrequest is a SCAN, whether a client's or a step of a cluster scan. */
static inline bool router_scans(const struct router_subrequest *t)
{
    enum command_policy policy = t->request->command->policy;
    return policy == COMMAND_BY_CURSOR || policy == COMMAND_CLUSTER_SCAN;
}

static inline bool router_is_member(const struct route *route, uint32_t node)
{
    for (uint32_t i = 0; i < route->where->node_count; i++) {
        if (route->where->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

#endif
