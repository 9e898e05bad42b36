/*
 * In the plan `cuts` one cut follows the other, beside whole backups, while parts of the cluster
 * hang. Each group has a writer that adds one key after the other. Where the group is healthy, no
 * write may take much longer than the cut's bound (BACKUP-7). And the counts of keys that a cut
 * reports must all have been true at one moment (BACKUP-8).
 *
 * At the end some groups lose their majority amid transactions, and partial backups are taken. They
 * must show one moment too, and have half a transaction only in their keys in doubt (BACKUP-12).
 */
#ifndef SIM_PLANS_CUTS_H
#define SIM_PLANS_CUTS_H

#include "sim/clients/backup/tool.h"

#define CUTS_GROUPS_MAX 8u
#define CUTS_RIVALS 6u

struct cuts_client {
    struct tool tool;
    struct cuts_story *story;
    /* Only writers use the rest. */
    uint32_t group;
    unsigned tag;        /* a hash tag of that group */
    struct buf writes;   /* when each was sent and acknowledged */
    uint64_t healthy_us; /* Nothing has harmed the group since; UINT64_MAX during a harm. */
};

/* It lasts as long as the run, because the world keeps the tools' wake-ups. */
struct cuts_story {
    struct run *run;
    struct cuts_client writers[CUTS_GROUPS_MAX];
    struct cuts_client rivals[CUTS_RIVALS]; /* They all want the same keys, one in each group. */
    struct cuts_client scripter;
    struct cuts_client cutter;
    struct cuts_client saver;
    uint32_t lost;    /* a bit for each group that lacks a majority during the partial backups */
    unsigned gateway; /* the machine of the cutter */
    unsigned script_gateway;
    unsigned rival_value;
    unsigned cuts_used;
    unsigned cuts_failed;
    bool has_rivals;
    bool has_scripts;
    bool is_over;
};

void run_cuts(struct run *r);

#endif
