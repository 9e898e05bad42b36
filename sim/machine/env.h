/*
 * The simulated implementation of the env interface: one machine with a clock, a disk, a network
 * card, workers, and the node that runs on it. It crashes the node, restarts it on the same disk,
 * and fails the run if the node breaks the contract of env.h. A world can hold several machines.
 */
#ifndef SIM_MACHINE_ENV_H
#define SIM_MACHINE_ENV_H

#include "base/env/env.h"
#include "base/env/timers.h"
#include "base/list.h"
#include "base/prng.h"
#include "node/node.h"
#include "sim/machine/cpu.h"
#include "sim/machine/file_names.h"
#include "sim/machine/network.h"
#include "sim/machine/world.h"

/* A correct wall clock shows this time, plus options.wall_offset_ms, when a run begins. */
#define SIM_WALL_START_MS 1700000000000u

#ifndef SIM_GROUPS_MAX
#define SIM_GROUPS_MAX 40u
#endif
/* With `has_lag`, apply nearly stops for so long in each period of twice this length. */
#define SIM_LAG_US (450 * MS_US)
#define SIM_NAME_BYTES 16
#define SIM_TEXT_BYTES 256

enum sim_crash {
    SIM_CRASH_KILL,       /* the process dies; the page cache survives */
    SIM_CRASH_POWER_LOSS, /* unsynced data survives whole, in part, or not at all */
};

/* The context in which the node's code is running, which determines the calls it may make. */
enum sim_place {
    SIM_PLACE_OUTSIDE,
    SIM_PLACE_START,
    SIM_PLACE_LOOP,
    SIM_PLACE_JOB,
    SIM_PLACE_DESTROY,
};

/* The kinds of disk operation, as bits of a mask. */
enum sim_call {
    SIM_CALL_LOOK = 1,
    SIM_CALL_WRITE = 2,
    SIM_CALL_SYNC = 4, /* a file sync, the riskiest moment to crash */
    SIM_CALL_NAME = 8, /* a name is created, moved or synced, as for a new segment */
    SIM_CALL_REMOVE = 16,
    SIM_CALL_STORE = 32, /* the store writes or syncs */
};
#define SIM_CALLS_ALL 63u

struct store_engine;
struct store_medium;

struct sim_disk {
    struct prng prng;
    struct list inodes;  /* struct sim_inode */
    struct list handles; /* struct env_file */
    struct sim_directory names;
    struct store_medium *medium; /* the store's data, counted as part of this disk */
    const struct sim_disk *next; /* in the ring of those that share a host's space; or NULL */
    uint64_t capacity_bytes;
    uint64_t others_bytes; /* space taken by other programs; the same all round the ring */
    uint64_t dead_bytes;   /* space of deleted rows that the store has not reclaimed */
    bool is_locked;
    uint64_t ops_until_death; /* 0 if no death is planned */
    unsigned death_calls;     /* enum sim_call: the kinds that the disk may die in */
    unsigned death_after;     /* enum sim_call: one of these must come first, unless 0 */
    uint64_t ops_until_error; /* 0 if no error is planned */
    bool is_dead;             /* set from the fatal operation until the crash */
    bool has_failed;          /* an operation returned STATUS_IO in this boot */
};

struct sim_delivery {
    int kind; /* enum sim_delivery_kind */
    void *item;
};

/* The parameters of a machine, derived from the seed. Times are virtual. */
struct sim_env_options {
    uint64_t log_segment_bytes;
    uint32_t log_segments;
    uint64_t store_write_back_rows;
    uint64_t store_write_back_bytes;
    uint64_t cache_memory; /* here and below, 0 means the node's default */
    uint64_t trailing_bytes;
    uint64_t payload_bytes;
    uint64_t missed_bytes;
    uint64_t pinned_bytes;
    uint64_t snapshot_rate;
    uint64_t snapshot_chunk_bytes;
    uint64_t disk_bytes; /* capacity; 0 means practically unlimited */
    uint64_t disk_reserve;
    unsigned miss_per_mille; /* chance that a row is not cached */
    uint64_t secret;         /* The directory is encrypted under these bytes, unless they are 0. */
    uint64_t buffer_memory;
    uint32_t small_nodes; /* 1 << index for each machine with little memory */
    uint32_t reset_grace_ms;
    uint32_t active_max;
    uint64_t job_delay_us_max; /* delay before run(), and again before done() */
    uint64_t down_us_max;      /* time between a crash and the restart */
    uint64_t turn_us;          /* If not 0, turns begin only at multiples of this time. */
    uint32_t deliveries_max;   /* events per turn */
    unsigned start_crash_per_mille;
    unsigned older_build_per_mille; /* share of starts, while the directory allows it */
    unsigned older_level;           /* the newest that an older build understands */
    int64_t skew_ppm;               /* drift of the machine's clocks */
    bool is_expiry_off;
    bool awaits_restore;
    uint32_t piece_keys;  /* If not 0, transactions with more keys are large. */
    bool has_small_steps; /* Each start picks how soon the node's commands pause. */
    uint32_t step_work;   /* Otherwise they pause after this much; 0 for the default. */
    bool has_large_values;
    bool has_zookeeper;
    bool has_large_znodes; /* Each start has another limit for packets. */
    bool has_cluster_port;
    bool has_sentinel;
    bool has_lag; /* Apply often falls behind the log (lag.c). */
    int64_t wall_offset_ms;
    const char *cluster; /* peer addresses of all machines; NULL for a single node */
    uint32_t groups;
    uint32_t split_after_ms;      /* 0: no group splits by itself */
    uint32_t election_timeout_ms; /* here and below, 0 means the node's default */
    uint32_t request_timeout_ms;
    uint32_t down_ms;
    uint32_t down_out_ms;
    uint32_t scrub_interval_ms; /* 0: no group is scrubbed */
    uint32_t spread_after_ms;
    uint32_t weight;
    uint32_t copies;
    unsigned host;    /* Machines with the same number are siblings. 0: a host of its own. */
    const char *zone; /* may be NULL */
    bool is_non_voting;
    bool is_auto_join;
    bool awaits_init;
    bool may_grow; /* Even a single node listens for peers. */
};

/* One pool of a node's workers; see env_crew_size. */
struct sim_crew {
    unsigned busy;
    struct list waiting; /* struct env_work */
};

/* What a process can know about the space on its disk, and which slow jobs keep that from it. */
struct sim_sight {
    const struct env_work *look; /* the job that asks for the free space; NULL until it has run */
    bool was_crowded;            /* Other programs held space at the last look. */
    bool was_refused;            /* A write has found no space. */
    uint64_t look_hangs_until_us;
    uint64_t any_hangs_until_us;
};

struct sim_env {
    struct env env; /* must be first, so that the pointers can be cast */
    struct world *world;
    struct sim_network *network;
    struct sim_env_options options;
    unsigned index; /* also the host number in the network */
    char name[SIM_NAME_BYTES];
    bool is_up;    /* the node runs */
    uint64_t boot; /* raised at each start and exit, to invalidate older events */
    uint64_t boot_count;
    struct node *node;
    struct sim_disk disk;
    struct sim_cpu cpu;
    bool is_kept_down;             /* does not restart automatically */
    bool is_start_allowed_to_fail; /* the node may refuse to start, at once or soon after */
    bool is_wiped;
    bool has_refused;             /* the node refused to start and is down for good */
    bool is_rotten;               /* the disk is damaged; cleared by a rebuild */
    bool has_had_altered_row;     /* so an index may rightly be found to differ from its keys */
    bool has_rotten_rows;         /* rows are damaged, so the simulator must not read them */
    bool loses_rows;              /* store snapshots silently omit rows, until a rebuild */
    bool is_waiting_for_operator; /* the node has asked to be rebuilt */
    bool is_older;                /* the running build does not know the newest level */
    bool has_run_newest;          /* the newest build has run here at least once */
    bool is_vacant;               /* it has no node, or one that is dead or removed */
    bool has_joined;              /* its node is no founder */
    bool is_removed;              /* the operator has asked to remove its node */
    bool is_copy;    /* it runs on a copy that must not take part, so no check looks at it */
    uint32_t number; /* of its node, even while that is down; 0 if it has none yet */
    uint64_t rebuilds;
    uint64_t twins_logged;
    uint64_t open_snapshots;            /* of the running node's store */
    uint64_t passed_us[SIM_GROUPS_MAX]; /* when it last handed a group over to spread leaders */
    const char *seeds[SIM_NODES_MAX];   /* for --join, NULL-terminated */
    char addresses[SIM_PORT_COUNT][SIM_ADDRESS_BYTES];
    /* private */
    struct prng prng;      /* for delays */
    struct prng prng_node; /* for env_random */
    enum sim_place place;
    struct timers timers;
    struct sim_delivery *inbox; /* the loop's pending events, starting at inbox_first */
    size_t inbox_first;
    size_t inbox_count;
    size_t inbox_capacity;
    unsigned idle_turns; /* turns in a row without an event, a sleep or work that takes time */
    uint64_t wake_at_us; /* UINT64_MAX if no wake-up is scheduled */
    uint64_t wake_tag;
    uint64_t turns;
    uint64_t clock_base_us;
    uint64_t clock_from_us;
    uint64_t paused_until_us;
    uint64_t slow_disk_until_us;
    uint64_t log_stalls_until_us;
    uint64_t slow_job_us_min; /* duration of a job while the disk is slow */
    uint64_t slow_job_us_max;
    /* The slow jobs that a stop waits for are done by this time. Healing does not reset it. */
    uint64_t slow_jobs_until_us;
    uint64_t row_read_us;      /* time for a worker to read one row; usually 0 */
    uint64_t job_read_us;      /* disk time that the running job has used */
    uint64_t disk_bytes_per_s; /* write speed of each job; usually 0, for instant */
    struct sim_crew crews[ENV_CREW_COUNT];
    const struct env_work *job; /* the one that runs, or NULL */
    struct sim_sight sight;
    uint64_t clogged_until_us;
    uint64_t deliveries_until_crash; /* 0 if no crash is planned */
    enum sim_crash planned_crash;
    bool is_stopping;
    bool is_stopped;   /* node_stop has finished */
    bool is_powerless; /* down since a power loss */
    bool pauses_jobs;
    struct env_listener *listeners[SIM_PORT_COUNT];
    struct env_listener *tls_listener; /* takes those connections of clients that use TLS */
    char seed_texts[SIM_NODES_MAX][SIM_ADDRESS_BYTES];
    unsigned moves;            /* how often its addresses have changed */
    struct store_engine *rows; /* the running node's store, without the faults */
    char halt_text[SIM_TEXT_BYTES];
    uint64_t filled_at_us;
    uint64_t fill_left_bytes;
    uint64_t fill_tag; /* raised to cancel the scheduled steps of an earlier fill */
    char host_name[SIM_NAME_BYTES];
    char dir[SIM_PATH_BYTES];
    char root[SIM_NAME_BYTES + 1];
};

/*
 * Adds a machine to the network, down and with an empty disk. The options are copied, except for
 * the `cluster` string, and may be changed later in e->options.
 */
void sim_env_init(struct sim_env *e,
                  struct sim_network *network,
                  unsigned index,
                  const struct sim_env_options *options);
void sim_env_add_holds(const struct sim_env *e, uint64_t sums[HOLD_COUNT]);
void sim_env_deinit(struct sim_env *e);

/* Starts a node from the current contents of the disk. */
void sim_env_boot(struct sim_env *e);
/*
 * Crashes the machine now; it restarts unless is_kept_down. Never call this from a node callback.
 * Any loss of power also hits its siblings, as does a full disk.
 */
void sim_env_crash(struct sim_env *e, enum sim_crash kind);
/* Plans a crash after `deliveries` more loop events, possibly in the middle of a turn. */
void sim_env_plan_crash(struct sim_env *e, enum sim_crash kind, uint64_t deliveries);
/*
 * Plans a crash inside a disk operation. The disk and the node die in the first operation, from
 * number `operations` on, whose kind is in `calls`. Unless `after` is 0, an operation of a kind in
 * `after` must have come first. Both are masks of enum sim_call.
 */
void sim_env_plan_crash_in_job(struct sim_env *e,
                               enum sim_crash kind,
                               uint64_t operations,
                               unsigned after,
                               unsigned calls);
/* Makes the n-th modifying file operation from now fail with STATUS_IO. The node must then halt. */
void sim_env_plan_io_error(struct sim_env *e, uint64_t operations);
/* Calls node_stop and then ends the process. The node restarts unless is_kept_down. */
void sim_env_stop(struct sim_env *e);
/* Freezes the loop, as SIGSTOP would. Sometimes the workers keep running. */
void sim_env_pause(struct sim_env *e, uint64_t us);
/* Makes disk jobs take up to job_us_max each for the next `us`. */
void sim_env_slow_disk(struct sim_env *e, uint64_t us, uint64_t job_us_max);
/* No job of the log runs for so long. The store goes on, as it does in its memtables. */
void sim_env_stall_log(struct sim_env *e, uint64_t us);
void sim_env_clog(struct sim_env *e, uint64_t us);
void sim_env_clock_jump(struct sim_env *e, int64_t ms);
/* Cancels all planned and active faults. A node that is down still restarts by itself. */
void sim_env_heal(struct sim_env *e);
/*
 * Returns whether the node has no room even for deletions. An older build counts as soon as its
 * disk is full, because other nodes assume that it has no reserve for them.
 */
bool sim_env_is_spent(const struct sim_env *e);
/* Returns whether the clients of a running node hold more than its --buffer-memory. */
bool sim_env_is_over_budget(const struct sim_env *e);
/*
 * Returns until when a slow job keeps the node from seeing that its disk has space again. If no job
 * does, that time is not in the future.
 */
uint64_t sim_env_blind_until_us(const struct sim_env *e);
/* Takes all free disk space except left_bytes, once. UINT64_MAX gives all of it back. */
void sim_env_crowd(struct sim_env *e, uint64_t left_bytes);
/* Clears is_kept_down and starts the node, unless it is up, has refused or awaits the operator. */
void sim_env_release(struct sim_env *e);
/* Empties the disk of a machine that is down. */
void sim_env_wipe(struct sim_env *e);
/* Flips one bit in any file or row. The machine must be down. */
void sim_env_rot_any(struct sim_env *e);
/*
 * Flips one bit in the log or the store, whether the machine is up or down. Once the node reports
 * the damage and names `dougong rebuild`, the operator runs that. Returns false if there was
 * nothing to flip.
 */
bool sim_env_rot(struct sim_env *e);
/* Does what the program does when a node has stopped in order to be rebuilt. */
void sim_env_rebuild_itself(struct sim_env *e);
/* Gradually takes all disk space except left_bytes, and returns it after `us` or on healing. */
void sim_env_fill(struct sim_env *e, uint64_t left_bytes, uint64_t us);

/* Stops the node, and has the operator rebuild it although nothing is damaged. */
void sim_env_rebuild(struct sim_env *e);
/* Ends the node, if it runs, and keeps the machine down. The disk stays as it is. */
void sim_env_vacate(struct sim_env *e, enum sim_crash kind);
/* Makes a vacant machine a new one, with an empty disk. It must then be given seeds. */
void sim_env_renew(struct sim_env *e);
/* Gives a machine that is down other addresses. Nothing answers at the old ones. */
void sim_env_move(struct sim_env *e);
/* Has later starts name this port of all other occupied machines in --join. */
void sim_env_set_seeds(struct sim_env *e, enum sim_port port);

static inline struct data_secret sim_secret(const uint64_t *secret)
{
    return (struct data_secret){bytes_of(secret, *secret != 0 ? sizeof *secret : 0), true};
}

/* Siblings share their power, their clock and the space on their disk. */
static inline bool sim_env_shares_host(const struct sim_env *a, const struct sim_env *b)
{
    return a == b || (a->options.host != 0 && a->options.host == b->options.host);
}
static inline bool sim_env_is_running(const struct sim_env *e)
{
    return e->is_up && !e->env.is_halted;
}
/* Returns whether nobody should wait for this machine to come back. */
static inline bool sim_env_is_away(const struct sim_env *e)
{
    return e->has_refused || e->is_vacant;
}
/* Returns whether the node runs and has reached the level, or the machine is vacant. */
bool sim_env_has_level(const struct sim_env *e, unsigned level);
/* Returns whether all nodes have had the level at one moment, so that none may lack it again. */
bool sim_cluster_has_level(struct sim_network *n, unsigned level);
/* Counts the client connections that the node has accepted and not yet closed. */
size_t sim_env_open_conns(const struct sim_env *e);
/* Returns whether the node, which must be up, works on a transaction of a client. */
bool sim_env_has_transactions(const struct sim_env *e);

/* Returns what the machine's wall clock shows. */
uint64_t sim_env_wall_us(const struct sim_env *e);

#endif
