/* This is the state of a run, shared by its phases (run.c) and its setup (run_seed.c). */
#ifndef SIM_RUN_INTERNAL_H
#define SIM_RUN_INTERNAL_H

#include "sim/checkers/majorities.h"
#include "sim/clients/backup/restorer.h"
#include "sim/clients/bitmaps.h"
#include "sim/clients/busy_groups.h"
#include "sim/clients/commit_order.h"
#include "sim/clients/deltas/replayer.h"
#include "sim/clients/deploys.h"
#include "sim/clients/disk_filler.h"
#include "sim/clients/dying.h"
#include "sim/clients/fields.h"
#include "sim/clients/large.h"
#include "sim/clients/largest_value.h"
#include "sim/clients/module_types.h"
#include "sim/clients/objects.h"
#include "sim/clients/own_writes.h"
#include "sim/clients/scanners.h"
#include "sim/clients/search/searchers.h"
#include "sim/clients/series/series.h"
#include "sim/clients/slow_reads.h"
#include "sim/clients/streams/streams.h"
#include "sim/clients/times.h"
#include "sim/clients/txn/transactions.h"
#include "sim/clients/whole_pipelines.h"
#include "sim/faults/outages.h"
#include "sim/plans/cuts.h"
#include "sim/plans/failover.h"
#include "sim/plans/orphans.h"
#include "sim/run.h"

struct run {
    struct world world;
    struct plan plan;
    struct sim_network network;
    struct sim_env nodes[SIM_NODES_MAX];
    struct workload workload;
    struct watch watch;
    struct faults faults;
    struct failover failover;
    struct disk_filler disk_filler;
    struct deals deals;
    struct orphans orphans;
    struct deaths deaths;
    struct carriers carriers;
    struct dying_clients dying_clients;
    struct writers writers;
    struct slow_reads slow_reads;
    struct large large;
    struct heavy heavy;
    struct objects objects;
    struct waiters waiters;
    struct streams streams;
    struct fields fields;
    struct times times;
    struct scanners scanners;
    struct deploys deploys;
    struct commit_clients commit_clients;
    struct own_writes own_writes;
    struct bitmaps bitmaps;
    struct module_client documents;
    struct module_client filters;
    struct searchers searchers;
    struct series_clients series;
    struct droppers droppers;
    struct stale_clients stale;
    struct cache cache;
    struct feed_clients feed;
    struct znodes znodes;
    struct lock_clients lock_clients;
    struct acl_clients acl_clients;
    struct subscribers subscribers;
    struct backups backups;
    struct restorer restorer;
    struct archiver *archiver; /* NULL without the row `deltas`, like the next */
    struct replayer *replayer;
    struct cuts_story cuts;
    struct admin admin;
    struct steps steps;
    struct splitter splitter;
    struct altered_replica {
        uint64_t id;
        uint32_t group;
        unsigned machine;
    } altered;
    struct scenario scenario;
    struct skew skew;
    struct majorities majorities;
    uint64_t active_rows;
    uint64_t keys_ended;
    bool has_queued; /* A node was seen to fill as many copies at a time as it may. */
    struct prng prng;
    struct buf *report;
};

/* Takes a run from its first boot to its last comparison of replicas. */
void run_phases(struct run *r);
/* Does the same for a new cluster, whose only work is to take in the old one's backups. */
void run_restore_phases(struct run *r, struct run *old);
/* These are phases of that: up to the first leaders, and from the faults to equal replicas. */
void run_form(struct run *r);
void run_end_faults(struct run *r);
void run_compare_at_rest(struct run *r);
/* These drive the tools of the rows `backups` and `deltas` (plans/backups.c). */
void run_start_backups(struct run *r);
void run_finish_backups(struct run *r);
void run_start_restore(struct run *r, struct run *old);
void run_finish_restore(struct run *r);
/* Runs until those tools are idle. */
/* Judges the scrubs of the run, has them heal an altered replica, and switches them off. */
void run_scrubs_end(struct run *r);
/* Has a scrub rid a machine of the damage that has not shown yet. */
void run_scrub_rot(struct run *r, struct sim_env *e);
/* Scrubs write entries of their own, so a check that the logs are silent calls this first. */
void run_scrubs_stop(struct run *r);
void run_await_backups(struct run *r);
/* These take the last deltas, and begin their replay (plans/deltas.c). */
void run_deltas_finish(struct run *r);
void run_deltas_replay(struct run *r, struct run *old);
/* Returns a random machine that is not vacant. */
unsigned run_pick_node(struct run *r);
/* Lets the cluster grow and shrink, and judges the shares after each change (plans/spread.c). */
void run_spread(struct run *r);
/* Judges the shares once more, after healing. */
void run_spread_judge(struct run *r);
/* Tells a story about named locks (plans/leases_stories.c). */
void run_leases(struct run *r);
/* Tells the stories of the plans `spared` and `apart` (plans/subscribers_stories.c). */
void run_subscribers(struct run *r);
/* Restarts the nodes in turn, and judges what the clients of the others see (plans/restarts.c). */
void run_restarts(struct run *r);
/* Lets a node join under heavy writes, and counts its snapshots (plans/joins.c). */
void run_joins(struct run *r);
/* Tells a story about where leaders and votes are (plans/zones.c). */
void run_zones(struct run *r);
/* Overloads the tree's group, and judges sessions and leases meanwhile (plans/backlog.c). */
void run_backlog(struct run *r);
/* Lets hosts, zones and pairs of nodes fail, from the founding on (plans/hosts_story.c). */
void run_hosts(struct run *r);
/* Takes the place of run_phases in the plan `volumes` (plans/volumes.c). */
void run_volumes(struct run *r);
/* Does the same in the plan `recovery` (plans/recovery.c). */
void run_recovery(struct run *r);
/* Does the same in the plan `sealed` (plans/sealed.c). */
void run_sealed(struct run *r);
/* Does the same for the two clusters of the plan `switchover` (plans/switchover.c). */
void run_two_clusters(struct run *source);
void run_switchover(struct run *source, struct run *standby);
/* Turns the usual checkers off, for a plan that has its own. */
void run_take_over(struct run *r, void *owner, void (*turned)(void *owner, struct sim_env *e));
/* Lifts the limit of a healed cluster, perhaps after a story (plans/evictions_story.c). */
void run_evictions(struct run *r);
/* Tells stories about copied directories (plans/copies_stories.c). The second ends the run. */
void run_copies(struct run *r);
void run_copies_restore_all(struct run *r);
/* Ends a run with the row `changes` (plans/changes.c). */
void run_changes_go_back(struct run *r);

/* run_waits.c */
typedef bool (*condition_fn)(const struct run *r);
/* Returns false once the run has failed. */
bool run_goes_on(struct run *r);
void run_until(struct run *r, uint64_t until_us);
void run_for(struct run *r, uint64_t us);
/* Returns false if the condition does not hold in that time, paced, or if the run has failed. */
bool run_until_true(struct run *r, condition_fn is_true, uint64_t patience_us);
/* Fails the run unless the condition holds in that time. */
void run_expect(struct run *r,
                condition_fn is_true,
                uint64_t patience_us,
                const char *else_failure);
/* Fails the run unless the nodes close the connections of the clients, which have all left. */
void run_expect_closed_conns(struct run *r, uint64_t transaction_patience_us);
/* Returns whether all directories of a healed cluster can go back to copies. */
bool run_may_go_back(const struct run *r);

#endif
