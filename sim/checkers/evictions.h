/*
 * Judges each eviction when the first replica applies it, against the settings that may be in force
 * then. It also knows the true size of the data, which the nodes only estimate.
 */
#ifndef SIM_CHECKERS_EVICTIONS_H
#define SIM_CHECKERS_EVICTIONS_H

#include "base/omap.h"
#include "model/data/row.h"
#include "sim/checkers/tally.h"
#include "sim/clients/client.h"

/* The arguments of one CONFIG SET. */
struct limit {
    uint64_t bytes; /* 0 for no limit */
    const char *policy;
    uint32_t databases; /* a bit for each */
};

struct evictions {
    struct sim_network *network;
    struct tally applied;
    bool may_lack_space; /* A disk may be so full that it excuses an eviction below the limit. */
    uint64_t peak_bytes; /* the most that was measured since the owner has reset this */
    /* private */
    struct buf settings; /* struct setting */
    struct omap seen;    /* the database, version and key of each eviction */
    struct {
        uint64_t index;
        uint64_t bytes;
    } groups[SIM_GROUPS_MAX];
};

void evictions_init(struct evictions *e, struct sim_network *network);
void evictions_deinit(struct evictions *e);
/* These note that a CONFIG SET is sent, and how it has ended. Only one is in flight at a time. */
void evictions_begin_setting(struct evictions *e, const struct limit *limit);
void evictions_end_setting(struct evictions *e, enum fate fate);
/* Returns the setting that is certainly in force, or NULL. */
const struct limit *evictions_sure_limit(const struct evictions *e);
/* Declares that no CONFIG SET with an unknown outcome is still on its way. */
void evictions_end_doubts(struct evictions *e);
/* Returns the bytes of all groups, each at the latest entry that any replica has applied. */
uint64_t evictions_measure(struct evictions *e);
/* Takes the notice of any replica. Returns false if the eviction is already known. */
bool evictions_see(struct evictions *e, uint8_t database, struct bytes key, const struct object *o);

/* These go by the policy's name, so that they do not share a mistake with the nodes' table. */
bool limit_takes_any_key(const struct limit *limit);
bool limit_takes_volatile_keys(const struct limit *limit);

#endif
