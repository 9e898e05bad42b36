/*
 * Each machine has a client in Cluster mode, which scans it again and again and fetches the map
 * before each step. A scan must return the keys that were the node's own in any of these maps, and
 * those that changed their master between them (SLOTS-4).
 */
#ifndef SIM_CLIENTS_SCANNERS_H
#define SIM_CLIENTS_SCANNERS_H

#include "sim/checkers/slot_maps.h"
#include "sim/checkers/tally.h"
#include "sim/clients/connection.h"

#define SCANNERS_KEYS 32u

struct scanner {
    struct asker asker;
    struct scanners *all;
    uint32_t number; /* These two are those of its node when the last batch was sent. */
    uint64_t boot;
    bool is_writing;
    uint64_t cursor;
    /* These describe the current scan. The last three have a bit for each key. */
    bool has_masters;
    unsigned masters[SCANNERS_KEYS];
    uint64_t own;
    uint64_t moved;
    uint64_t found;
};

struct scanners {
    struct prng prng;
    bool is_on;
    unsigned count;
    struct scanner items[SIM_NODES_MAX];
    bool has_keys;
    struct slot_maps *maps;
    struct tally fetched;
    bool has_crossed;
};

void scanners_init(struct scanners *s, struct workload *workload, bool is_on);
void scanners_deinit(struct scanners *s);
void scanners_start(struct scanners *s);
void scanners_stop(struct scanners *s);
bool scanners_are_idle(const struct scanners *s);

#endif
