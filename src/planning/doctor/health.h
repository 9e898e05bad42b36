/* A health report is what one node says about itself, for the doctor (docs/internals/protocol.md).
 */
#ifndef DOCTOR_HEALTH_H
#define DOCTOR_HEALTH_H

#include "base/bytes.h"
#include "base/config/listen.h"
#include "base/endpoint.h"
#include "base/stat.h"
#include "base/status.h"
#include "planning/doctor/failures.h"

/* Larger numbers are read as this, so that sums over all nodes cannot overflow. */
#define HEALTH_FIGURE_MAX (((uint64_t)1 << 52) - 1)
#define HEALTH_VERSION_BYTES_MAX 64u
/* The buckets are those of base/stat.h. The last one also has all longer times. */
#define HEALTH_BUCKETS 32u

/* These are sent by position, so only append to them. One that the sender lacks is 0. */
enum health_figure {
    HEALTH_NODE,
    HEALTH_LEVEL, /* the newest that the build understands */
    HEALTH_IS_FORMED,
    HEALTH_IS_LOADING,
    HEALTH_WALL_MS,
    HEALTH_UPTIME_MS,
    HEALTH_COMMANDS,
    HEALTH_READS,
    HEALTH_WRITES,
    HEALTH_ERRORS,
    HEALTH_CPU_US,
    HEALTH_CLIENTS,
    HEALTH_MEMORY_BYTES,
    HEALTH_DISK_FREE_BYTES,
    HEALTH_DISK_TOTAL_BYTES,
    HEALTH_DISK_RESERVE_BYTES,
    HEALTH_IS_DISK_FULL,
    HEALTH_IS_DISK_SLOW,
    HEALTH_SYNC_US,            /* the recent mean of a small write to the log */
    HEALTH_CERTIFICATE_END_MS, /* 0 without TLS */
    HEALTH_TRANSACTION_AGE_MS, /* of the oldest that is open */
    /* The rates are per second, and count what this node's clients send. */
    HEALTH_REQUEST_RATE,
    HEALTH_CROSSING_RATE, /* requests with keys in several groups */
    HEALTH_KEY_RATE,      /* uses of all keys */
    HEALTH_HOT_KEY_RATE,  /* uses of the most used one */
    HEALTH_HOT_KEY_SLOT,
    HEALTH_LIMIT_BYTES,       /* maxmemory */
    HEALTH_LIMIT_USED_BYTES,  /* in the whole cluster */
    HEALTH_LIMIT_SHARE_BYTES, /* the part of the limit that falls to this node's replicas */
    HEALTH_IS_OUT_OF_MEMORY,
    HEALTH_IS_UNREACHABLE, /* at its peer address */
    HEALTH_ZK_CONNECTIONS,
    HEALTH_ZK_WATCHES,
    HEALTH_ZK_READS,
    HEALTH_ZK_WRITES,
    /* Only the leader of the tree's group reports these five. */
    HEALTH_ZK_SESSIONS,
    HEALTH_ZK_ZNODES,
    HEALTH_ZK_EPHEMERALS,
    HEALTH_ZK_DATA_BYTES,
    HEALTH_ZK_IS_IMPORTING,     /* a sum of enum health_import */
    HEALTH_DISK_EVICTED_KEYS,   /* for short disks */
    HEALTH_DISK_EVICTED_AGE_MS, /* of the last of them */
    HEALTH_CLOCK_STATE,         /* enum clock_state */
    HEALTH_TIME_MS,             /* cluster time at the moment of HEALTH_WALL_MS */
    HEALTH_TIME_AHEAD_MS,       /* how far a group that it leads is ahead of that */
    HEALTH_HAS_RIVAL,           /* Another cluster claims addresses of this one. */
    HEALTH_IS_RIVAL_SERVING,
    HEALTH_LOCK_DELAY_MS, /* what is left of it */
    HEALTH_PAUSED_MS,     /* likewise */
    HEALTH_SCRIPT_AGE_MS,
    HEALTH_AWAITS_RESTORE,   /* It is loading then too. */
    HEALTH_MISPLACED_GROUPS, /* that it leads although it is far, or outside the leader zone */
    HEALTH_IS_NON_VOTING,    /* by its options, which the map may not have yet */
    HEALTH_LOOP_PERCENT,
    HEALTH_CORES,
    HEALTH_IDLE_CORES,
    HEALTH_SIBLINGS,           /* with this node; 0 without a supervisor */
    HEALTH_NODES_TO_GAIN,      /* see splits_nodes_to_gain */
    HEALTH_DISK_RESUME_BYTES,  /* With more than this free, a full disk takes writes again. */
    HEALTH_DISK_MISSING_BYTES, /* what the reserve files have yet to take */
    HEALTH_MAXCLIENTS,
    HEALTH_SERVER_CLIENTS, /* those that count against it, with the siblings' */
    HEALTH_FILE_CLIENTS,   /* how many clients the limit of open files allows this node */
    HEALTH_SPARE_CLIENTS,  /* those that have come in beyond maxclients */
    HEALTH_BUFFER_MEMORY_BYTES,
    HEALTH_SUBSCRIBER_BYTES,
    HEALTH_PORTS, /* a bit for each enum endpoint and enum health_port that it listens for */
    HEALTH_SENTINEL_MAXCLIENTS,
    HEALTH_ZK_LOCKOUT,     /* enum lockout */
    HEALTH_DELTA_EVERY_MS, /* 0 unless it knows that deltas are expected */
    HEALTH_DELTA_AGE_MS,
    HEALTH_IS_STANDBY,
    HEALTH_STANDBY_AGE_MS,
    HEALTH_CRL_MARK,   /* a hash of the revoked certificates; 0 without a CRL */
    HEALTH_CRL_END_MS, /* when the first CRL is due to be replaced, or 0 */
    HEALTH_IS_CERTIFICATE_REVOKED,
    HEALTH_HAS_UNLOADED_TLS, /* The files of TLS have changed, and are not in use. */
    HEALTH_IS_ENCRYPTED,
    HEALTH_DISK_CAPACITY_BYTES, /* how large the store may grow; 0 if that is unknown */
    HEALTH_KEY_STATE,           /* enum health_key */
    HEALTH_IS_DISK_SHORT,       /* It is below two reserves, and the policy evicts (EVICT-13). */
    HEALTH_AWAITS_FIRST_DELTA,
    HEALTH_REFUSES_LOSS,      /* Its standby does not follow the source from its moment. */
    HEALTH_IS_SWITCHING_OVER, /* It is a source that has closed, but not handed over. */
    HEALTH_KEY_LOOK,          /* the number of a running look at the data key, or 0 */
    HEALTH_SAVE_MS,  /* the time of the last SAVE or BGSAVE, or 0 if a backup has followed it */
    HEALTH_RESTARTS, /* These four are as in struct node_supervision. */
    HEALTH_HANGS,
    HEALTH_NODES_WANTED,
    HEALTH_NODES_LACK_DISK,
    HEALTH_MEMORY_LIMIT_BYTES, /* 0 if it is ample */
    HEALTH_LEAST_MEMORY_BYTES, /* likewise, of the smallest voting node that it knows */
    HEALTH_LEAST_MEMORY_NODE,
    HEALTH_SCRUB_INTERVAL_MS,
    HEALTH_IS_SCRUBBED,  /* Each group that it leads has been scrubbed at some time. */
    HEALTH_SCRUB_AGE_MS, /* These six are as in struct scrub_summary. */
    HEALTH_SCRUB_FOUND_AGE_MS,
    HEALTH_SCRUB_FOUND_NODE,
    HEALTH_SCRUB_FOUND_GROUP,
    HEALTH_SCRUB_DISPUTES,
    HEALTH_SCRUB_DISPUTED_GROUP,
    HEALTH_IS_STORE_DAMAGED,
    HEALTH_CACHE_BYTES,
    HEALTH_FETCH_RATE,      /* rows a second that the cache lacks; 0 unless that is full */
    HEALTH_INDEXES_LACKING, /* how many thousandths of its indexes it has not built */
    HEALTH_FIGURE_COUNT
};

/* This says what a node would get as the key of its directory, if it started now. */
enum health_key {
    HEALTH_KEY_FITS, /* as far as it knows */
    HEALTH_KEY_REPLACED,
    HEALTH_KEY_MISSING,
};

enum health_import {
    HEALTH_IMPORTS_TREE = 1,
    HEALTH_IMPORTS_SUBTREE = 2,
};

/* These ports are not announced. */
enum health_port {
    HEALTH_PORT_ZOOKEEPER = 16,
    HEALTH_PORT_ZOOKEEPER_TLS,
    HEALTH_PORT_END,
};

static inline unsigned health_port_bit(enum listen_kind kind)
{
    const struct listen_row *row = &listen_table[kind];
    unsigned of_zookeeper = row->is_tls ? HEALTH_PORT_ZOOKEEPER_TLS : HEALTH_PORT_ZOOKEEPER;
    return row->endpoint != ENDPOINT_COUNT ? row->endpoint : of_zookeeper;
}

/* The bytes are borrowed. */
struct health {
    uint64_t figures[HEALTH_FIGURE_COUNT];
    uint64_t read_latency[HEALTH_BUCKETS];
    uint64_t write_latency[HEALTH_BUCKETS];
    struct bytes version;
    struct bytes hot_key;  /* empty if it is too long, or the asker may not see it */
    struct bytes peers;    /* health_peer records, for the nodes from 1 on */
    struct bytes replicas; /* health_replica records */
    struct bytes links;    /* health_link records, for the nodes from 1 on */
    struct failure_summary failures[FAILURE_CAUSE_COUNT];
    struct bytes zookeeper_user; /* empty without a lockout, or if the asker may not see it */
    uint64_t holds[HOLD_COUNT];
    bool has_holds;
};

/* This is what the reporter knows of a node, which may be itself. */
struct health_peer {
    bool is_heard;
    uint8_t level; /* the newest that its build understands; only valid if it is heard */
    uint16_t stalled_groups;
};

/* This is what the reporter has measured of its way to a node. Each is sent as 32 bits at most. */
struct health_link {
    uint64_t round_trip_us;
    uint64_t full_ms;
    uint64_t kbit_per_s;
    uint64_t voter_lag_ms; /* the longest in the groups that the reporter leads */
};

struct health_replica {
    uint16_t group;
    uint16_t leaderless_ms; /* for how long it has known no leader; it stops at its maximum */
    uint64_t applied;
};

/* A full cache may be up to a tenth above its maxmemory, and so may its standby (LOAD-11). */
static inline bool health_is_far_above_limit(uint64_t used_bytes, uint64_t limit)
{
    return limit > 0 && used_bytes > limit + limit / 10;
}

void health_add_peer(struct buf *peers, struct health_peer peer);
void health_add_link(struct buf *links, struct health_link link);
void health_add_replica(struct buf *replicas, struct health_replica replica);
void health_write(const struct health *h, struct buf *out);

/* Accepts figures and sections that a newer build has added. The node's number is in range. */
MUST_CHECK enum status health_read(struct bytes bytes, struct health *out);
/* These return zeros for a node that the reporter does not know. */
struct health_peer health_peer(const struct health *h, uint32_t node);
struct health_link health_link(const struct health *h, uint32_t node);
/* Returns false after the last. The group may be any number. */
bool health_next_replica(struct bytes *inout_replicas, struct health_replica *out);

#endif
