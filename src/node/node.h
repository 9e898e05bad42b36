/*
 * A node wires identity, log, store, shards and the client server together over one env. The same
 * code runs as a process (src/program/main, on libuv) and in the simulator.
 */
#ifndef NODE_NODE_H
#define NODE_NODE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/config/listen.h"
#include "base/config/node_config.h"
#include "base/env/env.h"
#include "base/status.h"
#include "cluster/identity/rebuild.h"
#include "gateway/txn/combine/combine.h"
#include "model/evict/settings.h"
#include "node/report/server_figures.h"
#include "planning/doctor/health.h"

#define NODE_OS_BYTES 256u

struct front_siblings;
struct lock_notice;
struct map;
struct node;
struct object;
struct peers;
struct settings;
struct sighting;
struct waits;
struct store_engine;
struct tls;
struct tls_reader;
struct tls_settings;
struct zk_answer;
struct zk_order;

/* INFO shows these facts about the process that runs the node. */
struct node_process {
    int64_t id;
    char os[NODE_OS_BYTES];      /* "Linux 6.1.0 x86_64" */
    uint64_t machine_bytes;      /* memory of the machine */
    uint64_t resident_bytes;     /* memory of the process */
    uint64_t resident_bytes_max; /* peak since the process started */
    uint64_t user_us;            /* processor time of all threads */
    uint64_t system_us;
    uint64_t loop_user_us; /* that of the loop's thread */
    uint64_t loop_system_us;
    uint32_t cores;      /* that it may use */
    uint32_t idle_cores; /* of those, lately; 0 while its loop has little to do */
};

/* The doctor is told this about the node's server. */
struct node_supervision {
    uint32_t restarts;     /* of this node by its supervisor, after a crash or a hang */
    uint32_t hangs;        /* among those */
    uint32_t nodes_wanted; /* --nodes if memory or disk allow fewer, and otherwise 0 */
    bool lacks_disk;       /* It is the disk that allows no more. */
};

struct node_options {
    struct node_config config;
    struct listen_addresses listen;
    uint64_t store_write_back_rows;  /* rows that trigger a write-back; 0: the default */
    uint64_t store_write_back_bytes; /* bytes that trigger a write-back; 0: the default */
    uint64_t trailing_bytes;         /* entries kept per group for slow followers; 0: the default */
    /* This caps a group's applied entries in memory. 0 derives it from buffer_memory and groups. */
    uint64_t payload_bytes;
    /* This caps a group's entries that stay for absent members. 0 derives it in the same way. */
    uint64_t missed_bytes;
    uint64_t pinned_bytes;         /* entries in memory behind a snapshot; 0: derived as well */
    uint64_t snapshot_chunk_bytes; /* 0: the default */
    /*
     * node_start calls this once, after locking DIR, to open the store's engine. NULL selects
     * RocksDB in DIR/store.
     */
    enum status (*open_engine)(void *ctx,
                               const char *data_dir,
                               struct store_engine **out_engine,
                               struct error *error);
    void *open_engine_ctx;
    /*
     * A volatile engine loses its rows when the process ends. The state is then rebuilt from the
     * log, which is never freed; entries stay in memory, and no snapshots are sent or received.
     */
    bool is_store_volatile;
    uint32_t store_files; /* limit of open table files; 0: the default */
    /* With neither `cluster` nor `join`, a new directory becomes a cluster of one. */
    const char *const *join;        /* addresses of members, NULL-terminated; may be NULL */
    const char *peer_listen;        /* this node's address for other nodes; NULL if it has none */
    const char *host;               /* may be NULL */
    const char *requirepass;        /* may be NULL or empty */
    uint8_t password_cost;          /* acl/password.h; 0: the default */
    struct data_secret data_secret; /* With one, the directory is encrypted. */
    /* Without these settings the node has no TLS, and CONFIG SET cannot give it any. */
    const struct tls_settings *tls;
    const struct tls_reader *tls_reader;
    /* This runs when a CONFIG SET of TLS is in force here, before its reply. It may be NULL. */
    void (*tls_changed)(void *owner, const struct tls_settings *settings);
    uint32_t sentinel_files;          /* set aside for each Sentinel address; 0: none are */
    const char *sentinel_requirepass; /* may be NULL or empty */
    /* node_start lets the owner open its own ports, once DIR is locked. It may be NULL. */
    enum status (*open_ports)(void *ctx, struct node *node, struct tls *tls, struct error *error);
    void *open_ports_ctx;
    struct front_siblings *siblings; /* NULL without a supervisor */
    struct front_dumper *dumper;     /* may be NULL */
    struct sibling_figures sibling_figures;
    const struct settings *settings; /* those at the start; NULL: the defaults */
    const char *config_file;         /* INFO and CONFIG only show it. It may be NULL. */
    struct evict_change maxmemory;   /* the options among maxmemory and its policy */
    uint64_t maxmemory_binary;       /* as in struct options, or 0 */
    bool is_maxmemory_flag;          /* One came as a flag, which no earlier build has ignored. */
    /* Supplies process facts for INFO. It may be NULL. */
    void (*describe_process)(struct node_process *out);
    /* Returns what the last look at the secret's origin has found. It may be NULL. */
    enum health_key (*key_state)(void);
    /* Asks for a new look, and returns HEALTH_KEY_LOOK. It is set together with key_state. */
    uint64_t (*refresh_key)(void);
    /* Returns how many files are open, or 0, and gets their limit. It may be NULL. */
    uint64_t (*count_files)(uint64_t *out_max);
    /* This runs at the end of a turn in which a client sent SHUTDOWN or the node was removed, and
     * should call node_stop. If it is NULL, SHUTDOWN is refused. */
    void (*stop_wanted)(void *owner);
    void *owner; /* for that call and tls_changed */
    struct node_supervision supervision;
    bool is_expiry_off;             /* Expired keys are removed only when they are accessed. */
    bool is_zookeeper_plain_closed; /* See zk_port_options. */
    bool answers_as_guest;          /* It tells clients why it has not joined yet (node_guest.c). */
    bool is_split_on;  /* Groups split by themselves even if the founders were given `groups`. */
    bool is_split_off; /* They never do, whatever other nodes say. */
    /* Returns the processor time of the loop's thread. If it is NULL, the node is never busy. */
    uint64_t (*loop_cpu_us)(struct env *env);
    /* Tests imitate an older build by hiding this many of the newest levels from the node. */
    uint32_t levels_unknown;
    uint32_t down_ms;        /* Tests let a node count as down after this absence; 0: the default */
    uint32_t piece_keys;     /* Tests make transactions large from so few keys on; 0: the default */
    uint32_t active_max;     /* Tests make connections dormant beyond so few; 0: the default */
    uint32_t reset_grace_ms; /* Tests end the commands so soon after a reset; 0: the default */
    uint32_t step_work;      /* Tests make commands pause after this little work; 0: the default */
    /* Tests are shown what each replica does to named locks. It must not call the node. */
    void (*lock_seen)(struct env *env, uint32_t group, const struct lock_notice *notice);
    /* Likewise, they are shown each object just before it is evicted. */
    void (*eviction_seen)(struct env *env,
                          uint8_t database,
                          struct bytes key,
                          const struct object *object);
    void (*zk_applied)(struct env *env,
                       uint64_t index,
                       uint64_t time_ms,
                       const struct zk_order *order,
                       const struct zk_answer *answer);
};

/* This is a node's view of one group, for tests and tools. */
struct node_group {
    bool is_here; /* This node has a replica; otherwise no other field is set. */
    bool is_leader;
    uint64_t term;
    uint32_t leader; /* node number; 0: unknown */
    uint64_t last_index;
    uint64_t commit_index;
    uint64_t read_index; /* of a read that would arrive at this leader now */
    uint64_t applied_index;
    uint64_t synced_index; /* the state up to here is durable without the log */
    uint64_t replica_id;
    bool is_voter;   /* This replica is a voter in its current configuration. */
    uint32_t voters; /* number of voters in the current configuration */
    uint32_t learners;
    uint64_t prepared;    /* cross-group transactions whose outcome is unknown here */
    uint64_t txn_records; /* transaction records in any state */
    uint64_t leases;      /* of named locks and sessions */
    uint32_t level;       /* enum level that the group's log has reached */
    bool is_inside_entry; /* The state contains a part of the entry after applied_index. */
    struct shard_page_counts pages;
    uint64_t bytes; /* These two are the results of shard_bytes and shard_is_counted. */
    bool is_counted;
    /* This replica is in a committed configuration that is as the map wishes it. */
    bool is_settled;
    bool is_transferring; /* It leads, and is handing over. */
    bool is_splitting;    /* It leads, and has a SPLIT under way. */
    struct slot_range range;
};

/* This is a leader's view of one member of its group, for tests. */
struct node_member {
    uint64_t id;
    bool is_voter;
    enum engine_side side;
    uint64_t match; /* the index up to which it has acknowledged the leader's log */
};

/* These figures describe a node's disk activity since it started, for tests and tools. */
struct node_disk_stats {
    uint64_t segments; /* current number of log segments */
    uint64_t segments_released;
    uint64_t snapshots_taken;
    uint32_t snapshots_sending; /* in progress now, like snapshots_taking */
    uint32_t snapshots_taking;
};

/* Only allocates and makes no env call. The strings in options must outlive the node. */
struct node *node_create(struct env *env, const struct node_options *options);

/*
 * Opens DIR, replays the log and starts listening. It blocks on file calls, so call it before the
 * loop runs. After an error, whose text says what to do, the node may only be destroyed. A node
 * that has yet to join only calls its seeds here, and does the rest on the loop.
 */
MUST_CHECK enum status node_start(struct node *node, struct error *error);
/*
 * Checks the certificates, and the options against DIR's identity, as node_start would. It only
 * reads, so another process may run on DIR. Afterwards the node may only be destroyed.
 */
MUST_CHECK enum status node_verify(struct node *node, struct error *error);

/*
 * Stops reading client input, answers the accepted commands, closes the connections, and syncs the
 * log with its end marker. Then stopped(owner) is called on the loop. Commands without a reply by
 * then get none.
 */
void node_stop(struct node *node, void (*stopped)(void *owner), void *owner);

/* Returns true if the node wants to stop so that a new one starts on its directory (MOVE-14). */
bool node_starts_over(const struct node *node);
/* Returns true if its owner should call node_rebuild in between, and without delay (SCRUB-4). */
bool node_wants_rebuild(const struct node *node);

/* Looks for changed certificates at once, which a started node otherwise does every 2 s. */
void node_reload(struct node *node);
bool node_is_reloading(const struct node *node);
/* Returns true if these settings of TLS are in force. */
bool node_has_tls(const struct node *node, const struct tls_settings *settings);
/* Begins to put them in force, unless another change is under way. The log tells of a failure. */
void node_adopt_tls(struct node *node, const struct tls_settings *settings);

/* Returns the number of groups including the metadata group, or 0 until the cluster is formed. */
uint32_t node_group_count(const struct node *node);
/* Asserts the invariants of all parts. The simulator calls this after every turn. */
void node_check(const struct node *node);
/* Returns true if each row belongs to one replica. It is slow. */
bool node_audit_rows(struct node *node);
void node_group(const struct node *node, uint32_t group, struct node_group *out_group);
/* Returns the offset up to which the replica here has trimmed its history, or 0 without one. */
uint64_t node_history_start(const struct node *node, uint32_t group);
/* Returns the number of members, or 0 unless this node leads and their list is committed. */
unsigned node_group_members(const struct node *node,
                            uint32_t group,
                            struct node_member out_members[ENGINE_MEMBERS_MAX]);
/* Counts the transactions of `coordinator` that are prepared in a group led here. It is slow. */
uint64_t node_group_prepared_of(const struct node *node, uint32_t group, uint32_t coordinator);
/* Returns the local replica's record of a transaction, or NONE without a record or a replica. */
enum txn_state node_group_txn_state(const struct node *node,
                                    uint32_t group,
                                    const struct txn_id *id);
/* Visits the cross-group transactions that this node coordinates, for tests; see txn_each_own. */
void node_each_txn(const struct node *node,
                   void (*fn)(void *ctx, const struct txn_shown *shown),
                   void *ctx);
struct combiner_counts node_combiner_counts(const struct node *node);
/* Returns the newest map that the node has, or NULL while it waits to join. */
const struct map *node_map(const struct node *node);
/* Returns true while a change of the map that the node has made by itself is on its way. */
bool node_is_proposing(const struct node *node);
const struct slot_table *node_slots(const struct node *node);
const struct peers *node_peers(const struct node *node);
bool node_is_connected(const struct node *node, uint32_t number);
/* Returns the latest state of that node, which may be this one, that this node has seen itself. */
struct sighting node_sighting(const struct node *node, uint32_t number);
/* Returns 0 while the node waits to join. */
uint32_t node_number(const struct node *node);
/* Returns the enum level that all nodes have confirmed and all local groups have reached. */
uint32_t node_level(const struct node *node);
/* All figures are zero before node_start. */
const struct stats *node_stats(const struct node *node);
void node_disk_stats(const struct node *node, struct node_disk_stats *out_stats);
/* Returns true if the disk is so full that writes other than deletions are refused. */
bool node_is_out_of_space(const struct node *node);
/* Returns true if the disk is so full that even deletions are refused. */
bool node_is_spent(const struct node *node);
/* Returns the node's waiters and queues (wait/waits.h). */
const struct waits *node_waits(const struct node *node);

/* Hashes a local shard's rows, client session table and clocks at applied_index. It is slow. */
uint64_t node_group_hash(const struct node *node, uint32_t group);
/* These call shard_audit_pages with shard_audit_bands, and shard_audit_bytes, for a local shard. */
bool node_group_audit(const struct node *node, uint32_t group);
bool node_group_audit_bytes(const struct node *node, uint32_t group, uint64_t *out_estimates);

/*
 * Frees the memory and calls no env function. The node must be unstarted or stopped, or its env
 * must be dead (after a halt or a simulated crash), so that no callback follows. node may be NULL.
 */
void node_destroy(struct node *node);

#endif
