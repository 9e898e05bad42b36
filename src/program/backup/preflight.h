/*
 * A preflight finds out whether a cluster can take some data, before a tool changes anything in it
 * (LOAD-16). Each check adds its objection to `all`, so that one run names all that is in the way.
 */
#ifndef BACKUP_PREFLIGHT_H
#define BACKUP_PREFLIGHT_H

#include "base/env/shares.h"
#include "program/backup/chain.h"
#include "program/client/link.h"

/* A limit that the cluster does not have, or does not tell, is MEMORY_UNBOUNDED. */
struct preflight_limits {
    uint64_t maxmemory;
    uint64_t used_bytes; /* as maxmemory counts them */
    bool evicts;
    uint64_t request_bytes;
    uint64_t element_bytes;
    /* These are sizes of one copy of all data. Beyond the ample ones, short disks cause evictions.
     */
    uint64_t disk_capacity;
    uint64_t disk_capacity_ample;
    uint64_t disk_free;
    uint64_t disk_free_ample;
};

struct preflight_limits preflight_no_limits(void);
MUST_CHECK enum status preflight_ask(struct client_link *link, struct preflight_limits *out_limits);
/* Makes the objections, if there are any, the link's error. */
MUST_CHECK enum status preflight_conclude(struct client_link *link, const struct error *all);

enum preflight_right {
    PREFLIGHT_RECORDS = 1,
    PREFLIGHT_SETTINGS = 2,
    PREFLIGHT_DELTAS = 4,
    PREFLIGHT_CLOCK = 8,
};

/* Takes a sum of those. It fails only if the link does. */
MUST_CHECK enum status preflight_check_rights(struct client_link *link,
                                              unsigned rights,
                                              struct error *all);
/* Likewise checks the right to restore the keys of a chain, which it rewinds. NULL means any key.
 */
MUST_CHECK enum status preflight_check_keys(struct client_link *link,
                                            struct backup_chain *chain,
                                            struct error *all);
void preflight_check_maxmemory(const struct preflight_limits *l, uint64_t bytes, struct error *all);
/* Returns how much the data may take on the disks, after compression. */
uint64_t preflight_disk_bytes_max(const struct preflight_limits *l);
void preflight_check_disks(const struct preflight_limits *l, uint64_t bytes, struct error *all);

/* Returns the size of the largest record for nodes with that limit for elements. */
uint64_t preflight_record_bytes_max(uint64_t element_bytes);
/*
 * Looks for records that the nodes lack the memory for, in a chain that has been checked, and
 * rewinds it. The objection names the first keys, and `note`, unless it is NULL, each one.
 */
void preflight_check_records(const struct preflight_limits *l,
                             struct backup_chain *chain,
                             void (*note)(const char *line),
                             struct error *all);
/* Does that, and checks the disks too. */
void preflight_check_backup(const struct preflight_limits *l,
                            struct backup_chain *chain,
                            void (*note)(const char *line),
                            struct error *all);

#endif
