/*
 * A simulated file: the content that reads see, the durable content, and the ordered list of
 * unsynced writes that separates them.
 */
#ifndef SIM_MACHINE_INODE_H
#define SIM_MACHINE_INODE_H

#include "base/bytes.h"
#include "base/list.h"
#include "base/prng.h"

#define SIM_SECTOR_BYTES 512u

struct sim_inode {
    struct list link;
    struct buf now;
    struct buf durable;
    struct list writes; /* struct sim_write, not yet synced */
    uint64_t newest[2]; /* offsets of the last two writes */
    bool is_used;       /* for garbage collection in disk.c */
};

/* How much unsynced work survives a crash: sometimes all or none, usually a mixture. */
enum sim_crash_mood {
    SIM_CRASH_MOOD_KEEP_ALL,
    SIM_CRASH_MOOD_LOSE_ALL,
    SIM_CRASH_MOOD_MIXED,
};

enum sim_crash_mood sim_crash_mood_pick(struct prng *p);

/* Creates an empty file, which the list `inodes` owns. */
struct sim_inode *sim_inode_create(struct list *inodes);
void sim_inode_destroy(struct sim_inode *inode);
void sim_inode_write(struct sim_inode *inode, uint64_t offset, struct bytes bytes);
void sim_inode_sync(struct sim_inode *inode);
/*
 * Returns the length of the prefix before the last two writes. It is certainly synced if each write
 * waits for the sync of the previous one (LOG-1).
 */
uint64_t sim_inode_proven(const struct sim_inode *inode);
/* Forgets the unsynced writes. Reads still see their data, but no sync will make it durable. */
void sim_inode_drop_writes(struct sim_inode *inode);
/* Simulates a power loss: parts of the unsynced writes become durable and the rest is lost. */
void sim_inode_crash(struct sim_inode *inode, enum sim_crash_mood mood, struct prng *p);

#endif
