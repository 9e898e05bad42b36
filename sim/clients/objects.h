/*
 * Clients that work on objects of every type with pages, under all faults. One client, the
 * keeper, writes. It has at most one write in flight per key set of keys (checkers/object_model.h),
 * so the states of a key set form one known sequence. The other clients read at the same moments.
 * Each reply must show one state, no older than any that was acknowledged or seen before the read
 * was sent.
 *
 * A write with an unknown outcome may take effect at any time. The keeper goes on if a read shows
 * that it has. Otherwise it deletes the key set's keys and takes new ones.
 */
#ifndef SIM_CLIENTS_OBJECTS_H
#define SIM_CLIENTS_OBJECTS_H

#include "sim/checkers/tally.h"
#include "sim/clients/workload.h"

#define OBJECTS_KEY_SETS 4u

struct image;

struct objects {
    struct world *world;
    struct workload *workload; /* decides which errors are allowed, and when clients stop */
    bool is_on;
    bool has_sets;
    /* These count what has certainly happened to objects with pages. */
    struct tally converted;
    struct tally removed;
    struct tally renamed;
    struct tally on_paged_sets;
    /* private */
    struct prng prng;
    struct key_set *key_sets;
    struct object_client *clients;
    unsigned name_next;
};

void objects_init(struct objects *o, struct workload *workload, bool is_on, bool has_sets);
void objects_deinit(struct objects *o);
void objects_start(struct objects *o);
/* Starts a client that reads all keys through `node`, retrying until it has all answers. */
void objects_read_all(struct objects *o, unsigned node);
bool objects_is_idle(const struct objects *o);

/* These are the states that the key sets are known to have reached. */
struct objects_known {
    size_t states[OBJECTS_KEY_SETS];
    unsigned names[OBJECTS_KEY_SETS];
};
struct objects_known objects_known(const struct objects *o);
/* Judges a backup that has just ended, by what was known at its start. */
void objects_judge_backup(struct objects *o, struct image *m, const struct objects_known *known);

#endif
