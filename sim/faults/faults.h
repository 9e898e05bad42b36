/*
 * Injects random faults. The plan sets their kinds and frequency; victims and details are random.
 */
#ifndef SIM_FAULTS_FAULTS_H
#define SIM_FAULTS_FAULTS_H

#include "sim/checkers/replicas.h"
#include "sim/faults/links.h"
#include "sim/machine/disk_image.h"

enum clock_faults {
    CLOCKS_NEAR,           /* Any clock jumps, within clock_offset_ms_max. */
    CLOCKS_MINORITY,       /* The clocks of a changing minority are off by seconds to years. */
    CLOCKS_MINORITY_ALIKE, /* They also share their error, as by one time server. */
    CLOCKS_ALL_AHEAD,      /* All clocks go that far ahead, and return. */
};

struct faults_options {
    unsigned weight[SIM_FAULT_COUNT]; /* relative frequency; 0 means never */
    uint64_t gap_us_max;              /* longest time between two faults */
    uint64_t clock_offset_ms_max;     /* how far jumps may take a clock from its start */
    uint64_t route_bytes_per_s_min;   /* of a new route; 0 means unlimited */
    enum clock_faults clocks;
    unsigned end_per_mille;       /* chance of a fault when a client sees a key expire */
    unsigned deal_per_mille;      /* chance of a fault per multi-group transaction */
    unsigned cut_pause_per_mille; /* chance that a paused node also loses its peers */
    unsigned wipe_level; /* A wiped member keeps the level down, so wipes wait for this one. */
    bool is_aimed;       /* aim crashes at the log's garbage collection */
};

struct faults {
    struct world *world;
    struct sim_network *network;
    const struct watch *watch;
    struct faults_options options;
    struct links links;
    bool is_on;
    bool is_suspended; /* Random faults that fall due are left out. */
    /* private */
    struct prng prng;
    int64_t clock_offset_ms[SIM_NODES_MAX]; /* sum of each clock's jumps */
    uint64_t calm_until_us;                 /* No further fault begins before this time. */
    uint64_t epoch;                         /* raised by healing, to cancel scheduled faults */
    struct sim_env *wiped;                  /* the machine chosen for a wipe, or NULL */
    struct sim_image lost_volume;           /* what its disk held */
    unsigned hunt_kills;                    /* kills left for snapshot senders and receivers */
    uint64_t hunt_until_us;
    uint64_t hunt_taken[SIM_NODES_MAX]; /* snapshots received, as of the last poll */
};

void faults_init(struct faults *f,
                 struct sim_network *network,
                 const struct watch *watch,
                 unsigned client_count,
                 const struct faults_options *options);
void faults_deinit(struct faults *f);
void faults_start(struct faults *f);
/* Forces a leader change in some group by killing or isolating its leader. */
void faults_force_leader_change(struct faults *f);
/* Pauses a node and cuts it off. A leader wakes to its clients before it hears of a successor. */
void faults_pause_apart(struct faults *f, struct sim_env *e, uint64_t us);
/* Reports that a client saw a key expire. A fault may follow that tries to bring the key back. */
void faults_key_ended(struct faults *f);
/* Reports a transaction sent to `node`. A fault may follow on that node or the groups' leaders. */
void faults_deal_sent(struct faults *f,
                      unsigned node,
                      const uint32_t *groups,
                      unsigned group_count);
/* Ends all faults for good. Machines that are down restart, except those that refused to start. */
void faults_heal(struct faults *f);
/* If a wiped machine has refused to start, the operator finds its volume and starts it on that. */
void faults_return_volume(struct faults *f);
/* Sets all clocks right if members have left, so that the wrong ones would be no minority. */
void faults_keep_clocks_outvoted(struct faults *f);
uint64_t faults_count(const struct world *w);

#endif
