/* The files that make connections the cluster's share these definitions (rules CONN). */
#ifndef GATEWAY_SESSION_REMOTE_INTERNAL_H
#define GATEWAY_SESSION_REMOTE_INTERNAL_H

#include "base/codec.h"
#include "command/admin/client_id.h"
#include "gateway/session/internal.h"
#include "replication/peer/channel.h"

/* The numbers of these two lists are sent between nodes, so only append to them. */
enum remote_record {
    RECORD_STATE = 1,
    RECORD_INVALIDATION = 2,
    RECORD_INVALIDATION_LOST = 3,
    RECORD_TARGET_GONE = 4,
    RECORD_LINE = 5,
    RECORD_LINE_LOST = 6,
    RECORD_CLOCK = 7,
};

enum poll_kind {
    POLL_RUN = 1,
    POLL_LIST = 2,
    POLL_LIST_IDS = 3,
    POLL_STATE = 4,
    POLL_REDIRECT = 5,
    POLL_TLS = 6,
};

/* The lines of so many ids fit into a page of CLIENT LIST. */
#define POLL_IDS_MAX 256u
/* Only nonsense, such as a filter that is repeated a thousand times, makes a longer command. */
#define POLL_RUN_BYTES_MAX (64u * KIB)

/* These are the pauses that one node's clients have ordered, merged. */
struct shared_pause {
    uint64_t version;
    uint64_t until_us;
    bool is_all;
};

/* This is the latest relayed CONFIG SET of TLS. A node loads the files of one at a time. */
struct relayed_tls {
    uint64_t client_id;
    bool is_loading;
    struct error error; /* Its text is empty after a success. */
};

struct remote {
    struct server *server;
    struct channel channel;  /* A link has a gap while its node lacks this node's state. */
    bool has_output;         /* Some link may have a gap, or records in its outbox. */
    uint64_t version_last;   /* the highest that this node has given or seen */
    int64_t clock_offset_ms; /* from monotonic time to the furthest clock heard of */
    uint64_t undated_from;   /* the first version given without the cluster's time, or 0 */
    uint64_t raised_by;      /* the sum of what has been added to such versions */
    struct shared_pause pauses[LIMIT_NODES + 1];
    uint64_t unpause_version;
    struct relayed_tls tls;
    uint64_t monitor_count;              /* sessions with monitors_cluster */
    bool is_monitoring[LIMIT_NODES + 1]; /* server.monitoring_nodes counts these. */
    /* Both have ids as keys, and hold only while the link lasts (CONN-6). */
    struct omap targets[LIMIT_NODES + 1];   /* that node's clients which this one redirects to */
    struct omap receivers[LIMIT_NODES + 1]; /* this node's clients which that one redirects to */
};

/* A job is one relayed command. Only an EXEC has several. */
struct relay_job {
    struct list link;
    struct relay_order order;
    struct buf arguments; /* the sized arguments of a command to run, or ids in 8 bytes each */
    uint64_t version;     /* of a change of settings, less remote.raised_by */
    size_t reply_at;      /* where the handler's reply begins in that of the request */
    uint8_t resp;
    bool has_cluster_scope; /* Otherwise only this node's further pages are due. */
    struct buf reply;       /* replaces the handler's, unless it is empty */
};

enum part_state {
    PART_DONE, /* It has answered, or is not concerned, or is excused (CONN-3). */
    PART_DUE,
    PART_ASKED,
    PART_LOST,   /* Its link has ended after the question. */
    PART_FAILED, /* It is linked, but silent or of an older build. */
};

/* This is one node's part of the current job. */
struct relay_part {
    enum part_state state;
    uint64_t asked;      /* the number of the question that it has yet to answer, or 0 */
    uint64_t connection; /* of the link that has taken that question */
    uint64_t cursor;     /* a client id, an offset in the ids, rounds of TLS, or raised_by */
    struct buf text;
};

struct relay {
    struct routine_request poll;
    struct session *session;
    struct session_request *request; /* NULL until the handlers have run, and for REDIRECT */
    struct list jobs;
    uint64_t sleep_us;
    uint64_t question_last;
    uint64_t retry_until_us;
    uint64_t listed_bytes; /* of all jobs */
    bool is_muted;
    bool cannot_ask; /* The poll could not be started. */
    /* The rest is about the current job. */
    struct relay_job *job;
    struct relay_part *parts; /* by node number */
    uint32_t node_last;
    uint64_t count;
    bool is_too_long;
};

static inline uint32_t own_node(const struct server *s)
{
    return s->options.cluster.node;
}

/* links.c */
/* Returns whether the number is that of another node of the cluster. */
bool remote_has_node(const struct remote *m, uint32_t node);
/* Has all nodes told this node's state at the end of the turn. */
void remote_announce(struct remote *m);
/* Begins a record for a node with a link, and returns the buffer for the rest of it. */
struct buf *remote_record(struct remote *m, uint32_t node, enum remote_record type);
/* Returns false if a record of that type must be dropped, because too much waits for the node. */
bool remote_has_room(const struct remote *m, uint32_t node, enum remote_record type);
void remote_set_monitoring(struct remote *m, uint32_t node, bool is_on);

/* state.c: The first three note what a handler has done on this node. */
/* Returns the version of the change, or 0 if none of the settings is shared. */
uint64_t state_share_settings(struct remote *m, const struct bytes *args, size_t arg_count);
void state_share_pause(struct remote *m, uint64_t pause_ms, bool is_all);
void state_end_pauses(struct remote *m, bool is_shared);
/* Returns the time from which versions are made. */
uint64_t state_clock_ms(const struct remote *m);
void state_take_clock(struct remote *m, struct decoder *d);
void state_append(const struct remote *m, struct buf *out);
void state_take(struct remote *m, uint32_t node, struct decoder *d);

/* redirects.c */
/* Notes that the node redirects to a client here. Returns false if there is no such client. */
bool redirects_admit(struct remote *m, uint32_t node, uint64_t id);
void redirects_add_target(struct remote *m, uint64_t id);
bool redirects_has_target(const struct remote *m, uint64_t id);
void redirects_take(struct remote *m, uint32_t node, enum remote_record type, struct decoder *d);
void redirects_end_link(struct remote *m, uint32_t node);

/* relay.c */
/* Fills in the callbacks that concern other nodes. */
void relay_serve(struct command_clients *clients);

/* poll.c */
/* Returns whether the job has anything to ask of that node. */
bool poll_concerns(const struct server *s, const struct relay_job *job, uint32_t node);
void poll_begin_job(struct relay *relay, struct relay_job *job);
/* Asks until no part can get further. Returns false if the relay may have been freed. */
MUST_CHECK bool poll_run_job(struct relay *relay);
void poll_answered(struct routine_request *poll, uint32_t node, struct bytes answer);
void poll_free_parts(struct relay *relay);

/* merge.c */
/* Works out the reply of the current job from the handler's and from the parts. */
void merge_job(struct relay *relay);
/* Puts the replies of all jobs into that of the request. */
void merge_replies(struct relay *relay);

#endif
