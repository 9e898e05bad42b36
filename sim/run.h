/*
 * One simulated run, fully determined by its seed. A cluster forms and clients work under faults
 * for a minute of virtual time. Then the faults are healed, all keys are read, the replicas are
 * compared and the histories are checked.
 */
#ifndef SIM_RUN_H
#define SIM_RUN_H

#include "sim/faults/carriers.h"
#include "sim/faults/member_steps.h"
#include "sim/faults/outages.h"
#include "sim/faults/txn_phases.h"
#include "sim/machine/world.h"
#include "sim/plans/plan.h"

/*
 * A multi-node run with faults is extended until it meets these minimums, and fails if it cannot.
 */
#define RUN_OPERATIONS_MIN 2000u
#define RUN_OPERATIONS_FEW 50u /* takes its place in the short plans */
#define RUN_FAULTS_MIN 5u
#define RUN_LEADER_CHANGES_MIN 1u

/* What a run may contain (checkers/tally.h). What happens to pages counts only beside RUN_LISTS. */
enum run_content {
    RUN_LISTS,
    RUN_CONVERTED,
    RUN_REMOVED,
    RUN_RENAMED,
    RUN_SNAPSHOTTED, /* A node with pages has received a snapshot. */
    RUN_SETS,        /* This and the next count the transaction clients' appends and reads. */
    RUN_SORTED_SETS,
    RUN_PAGED_SETS, /* The keeper has worked on sets or sorted sets with pages. */
    RUN_SORTS,      /* SORT has read contended keys that it found through a pattern. */
    RUN_NOTES,      /* Scripts have stored what the clock and chance gave them. */
    RUN_TRANSFERS,
    RUN_LOADED,          /* The transaction clients have called loaded scripts and functions. */
    RUN_LISTINGS_IN_ONE, /* Scripts have used whole databases, with one group or with sixteen. */
    RUN_LISTINGS_IN_SIXTEEN,
    RUN_SERVED, /* Blocking pops have got elements. The next three count only beside this. */
    RUN_VANISHED,
    RUN_ORDERED,
    RUN_BEREAVED, /* The leader of a key has died while a client of another node waited for it. */
    RUN_CHANGES,  /* Replicas have come or gone. The rest counts only beside this. */
    RUN_JOINS,
    RUN_DRAINS,
    RUN_DEATHS,
    RUN_REPLACEMENTS,
    RUN_HAND_OVERS,
    RUN_GENTLE, /* No client was allowed an error. */
    RUN_SPREAD, /* A gentle run of PLAN_SPREAD has changes. The rest counts only beside this. */
    RUN_QUEUED,
    RUN_ZONES,
    RUN_WEIGHTS,
    RUN_REWEIGHED,
    RUN_BURIED,
    RUN_SKEWED,
    RUN_LOCKS,  /* Locks were granted, renewed and released. The rest counts only beside this. */
    RUN_FENCED, /* Fenced writes have taken effect, and one was refused. */
    RUN_EXPIRED,
    RUN_CLOCK_JUMPS, /* This and the next three are those of enum lock_clients_trouble. */
    RUN_PAUSES,
    RUN_PARTITIONS,
    RUN_RESTARTS_OF_ALL,
    RUN_SLOT_MAPS,      /* Clients in Cluster mode have fetched maps. */
    RUN_SCANS_ACROSS,   /* Keys have changed their master during one of their scans. */
    RUN_WRONG_MINORITY, /* Clients were told the true time amid wrong clocks. */
    RUN_TIME_AHEAD,     /* They were told it again after all clocks had been ahead. */
    RUN_EARLY,          /* Followers have answered writes before their leaders. */
    RUN_IN_ZONES,       /* This and the next three are those of enum layout_kind. */
    RUN_IN_REGIONS,
    RUN_WITH_FAR_NODE,
    RUN_UNEVEN,
    RUN_LONG_LINKS,
    RUN_NARROW_LINKS,
    RUN_REROUTED,
    RUN_USERS,       /* Commands of users have succeeded. */
    RUN_DENIED,      /* Beside that, others were refused. */
    RUN_SUBSCRIBERS, /* Subscribers have got messages. The next two count only beside this. */
    RUN_DROPPED,
    RUN_SPARED,  /* No subscriber of another node was allowed to be disconnected. */
    RUN_STREAMS, /* Readers and consumers have got entries. The next two count only beside this. */
    RUN_STREAMS_TOGETHER,
    RUN_CLAIMED,
    RUN_FEED, /* Readers of the change feed have got changes. */
    RUN_FEED_WHOLE,
    RUN_FEED_EXPIRED,
    RUN_FEED_EVICTED,
    RUN_FEED_FLUSHED,
    RUN_FEED_PAGES,
    RUN_FEED_PIECES,
    RUN_FEED_SNAPSHOTS,
    RUN_FEED_MOVED,
    RUN_FEED_GONE,
    RUN_FEED_GONE_BY_SIZE,
    RUN_FEED_NO_SPACE,
    RUN_FEED_ZNODES,
    RUN_FEED_SPLIT,
    RUN_FEED_CUTS,
    RUN_FEED_LATE,
    RUN_FEED_WENT_BACK,
    RUN_EVICTIONS, /* Keys were evicted amid faults. The next seven count only beside this. */
    RUN_EVICTED_PAGES,
    RUN_EVICTED_WATCHES,
    RUN_OUT_OF_MEMORY,
    RUN_EVICTIONS_SPLIT,
    RUN_EVICTIONS_MOVED,
    RUN_EVICTIONS_FULL,
    RUN_EVICTIONS_UPGRADED,
    RUN_ZNODES, /* It has writes, reads and events of the tree. The rest counts only beside this. */
    RUN_ZNODES_MISSED,
    RUN_ZNODES_EXPIRED,
    RUN_ZNODES_SWEPT,
    RUN_ZNODES_FENCED,
    RUN_ZNODES_HOLES,
    RUN_ZNODES_ELECTIONS,
    RUN_ZNODES_SPLIT,
    RUN_ZNODES_MOVED,
    RUN_ZNODES_SNAPSHOTS,
    RUN_ZNODES_COLD,
    RUN_ZNODES_FLUSHED,
    RUN_ZNODES_EVICTED,
    RUN_ZNODES_IMPORTED,
    RUN_ZNODES_FULL,
    RUN_ZNODES_UPGRADED,
    RUN_BACKUPS,        /* A backup has succeeded although a fault struck meanwhile. */
    RUN_BACKUPS_ACROSS, /* A group has split between a backup and its base. */
    RUN_INTO_ONE,       /* A backup was restored into so many nodes. */
    RUN_INTO_THREE,
    RUN_INTO_SIX,
    RUN_RESUMED,
    RUN_ABORTED,
    RUN_KEPT_OUT,
    RUN_DELTAS, /* Several were taken of churn amid faults. The next ten count only beside this. */
    RUN_DELTAS_COMPARED,
    RUN_DELTAS_PATCHES,
    RUN_DELTAS_FLUSHES,
    RUN_DELTAS_SPLITS,
    RUN_DELTAS_BREAKS,
    RUN_DELTAS_PRUNED,
    RUN_DELTAS_KILLS,
    RUN_DELTAS_PIECES,
    RUN_DELTAS_EVICTIONS,
    RUN_DELTAS_ZNODES,
    RUN_DELTAS_WENT_BACK,
    RUN_REPLAY_UNTIL,
    RUN_REPLAY_PROMOTED,
    RUN_REPLAY_STRANDED,
    RUN_REPLAY_READS,
    RUN_REPLAY_KILLS,
    RUN_REPLAY_BREAKS,
    RUN_RESTORES, /* Operations have succeeded around a restore. */
    RUN_CLONES,
    RUN_VOLUME_LOST,
    RUN_VOLUME_LATE,
    RUN_STARTED_OVER,
    RUN_STAND_IN_WAITED,
    RUN_FOUNDERS_LOST,
    RUN_GAVE_WAY,
    RUN_RECOVERY_CURRENT,
    RUN_RECOVERY_LAGGING,
    RUN_RECOVERY_EMPTY,
    RUN_RECOVERY_SPLIT,
    RUN_RECOVERY_GUESSED,
    RUN_RECOVERY_USERS,
    RUN_RECOVERY_RETURN,
    RUN_RECOVERY_TWICE,
    RUN_RECOVERY_REFUSED,
    RUN_COMBINED, /* Carriers have committed plain commands. */
    RUN_COMBINED_VOTES,
    RUN_COMBINED_SCRIPTS,
    RUN_COMBINED_POPS,
    RUN_COMBINED_CLIENTS,
    RUN_SEQUENCED,
    RUN_DISSOLVED,
    RUN_DEPARTED,
    RUN_CARRIER_UNKNOWN,
    RUN_OUTAGE_OF_HOST, /* Writes have resumed although several nodes of a host were away. */
    RUN_OUTAGE_OF_ZONE,
    RUN_OUTAGE_IN_FOUNDING,
    RUN_OUTAGE_IN_MOVE,
    RUN_OUTAGE_IN_CHANGE, /* It began just after a leader had changed its voters. */
    RUN_OUTAGE_IN_SPLIT,
    RUN_OUTAGE_DOWN_OUT,
    RUN_OUTAGE_AT_ONCE, /* It began as the one before it ended. */
    RUN_OUTAGE_KINDS,   /* There is one of these for each enum outage_kind. */
    RUN_OUTAGE_OF_PAIR = RUN_OUTAGE_KINDS + OUTAGE_KIND_COUNT,
    RUN_OUTAGE_TO_FIVE,
    RUN_OUTAGE_TO_THREE,
    RUN_FIVE_COPIES, /* Each group has ended up with five voters. */
    RUN_SPLITS,
    RUN_SPLITS_CALM,
    RUN_SPLITS_UNASKED,
    RUN_SPLITS_UPGRADED, /* Nodes may have begun with an older build. */
    RUN_CALLED_OFF,
    RUN_SPLIT_MISSED,
    RUN_HOME_LEFT,
    RUN_HOME_SPARED,
    RUN_HOME_FLUSHED,
    RUN_RETRIED_ACROSS,
    RUN_PLANNED_ANEW,
    RUN_SPLIT_LOSS,
    RUN_SPLIT_CRASHED, /* There is one of these for each enum split_step. */
    RUN_CARRIER_KILLED = RUN_SPLIT_CRASHED + SPLIT_STEP_COUNT, /* the same for carrier_step */
    RUN_CONTENT_COUNT = RUN_CARRIER_KILLED + CARRIER_STEP_COUNT,
};

struct run_result {
    bool is_failed;
    char failure[512];
    enum plan_kind kind;
    struct layout layout;
    unsigned nodes;
    uint32_t groups; /* including the metadata group */
    uint64_t virtual_us;
    uint64_t events;
    uint64_t operations;
    uint64_t refused;
    uint64_t unknown;
    uint64_t undecided; /* keys whose check ran out of budget */
    uint64_t boots;
    uint64_t faults;
    uint64_t leader_changes;
    bool has_missed_goal;
    bool has_purpose;   /* the event that the plan aims at happened */
    uint64_t snapshots; /* snapshots received */
    uint64_t segments_released;
    uint64_t segments_max;    /* the most segments that any log had */
    uint64_t no_space;        /* writes refused for lack of space */
    uint64_t reads_when_full; /* reads answered while writes were refused */
    uint64_t deletions_when_full;
    uint64_t failover_us;         /* the longest failover (PLAN_FAILOVER) */
    uint64_t deals;               /* transactions that took effect */
    uint64_t deals_changed;       /* EXEC answered nil */
    uint64_t deals_failed;        /* EXEC answered EXECABORT */
    uint64_t deals_appended;      /* APPENDs that took effect */
    uint64_t deals_sums;          /* reads of the bank's total */
    uint64_t orphans;             /* transactions left by dead gateways (PLAN_GATEWAYS) */
    uint64_t orphans_us;          /* the longest time to resolve them */
    uint64_t dying_clients;       /* clients that died in the middle of their pipelines */
    uint64_t locks;               /* grants, renewals and releases */
    uint64_t fenced_writes;       /* those that took effect */
    uint64_t slow_reads;          /* reads answered during the slow-read check */
    uint64_t slow_reads_write_us; /* the slowest write during that check */
    uint64_t large;               /* operations on large values */
    uint64_t large_faults;        /* faults between the first and last of them */
    uint64_t followed;            /* reads that followers answered */
    uint64_t followed_faults;     /* faults between the first and last of them */
    uint64_t heavy;               /* maximum-size values written and read */
    uint64_t heavy_write_us;      /* the longest small write meanwhile */
    bool contains[RUN_CONTENT_COUNT];
    uint64_t fault_count[SIM_FAULT_COUNT];
    uint64_t holds[HOLD_COUNT];
    uint64_t death_count[DEATH_COUNT];
    uint64_t step_count[STEP_COUNT];
    uint64_t hash;
};

/*
 * Runs one seed. See plan_init for forced_plan. An older_level below LEVEL_NEWEST demands older
 * builds of that level. A failure is explained in out_report.
 */
void run_seed(uint64_t seed,
              enum plan_kind forced_plan,
              enum layout_kind layout,
              unsigned older_level,
              bool is_trace_printed,
              struct run_result *out_result,
              struct buf *out_report);

#endif
