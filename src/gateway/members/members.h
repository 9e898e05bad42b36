/* This service carries out the operator's orders about the cluster's nodes and groups. */
#ifndef GATEWAY_MEMBERS_MEMBERS_H
#define GATEWAY_MEMBERS_MEMBERS_H

#include "gateway/routine/routine.h"
#include "planning/recovery/message.h"

/* The owner sets the fields up to `owner`. All pointers are borrowed. */
struct gateway_members {
    struct routines *routines;
    struct map *const *map; /* this node's newest */
    struct series *series[RECOVERY_SERIES_COUNT];
    const struct acl *acl;
    /* Reports the text of a map that is stored in the metadata group. */
    void (*map_stored)(void *owner, struct bytes text);
    /* Plans a split in the draft, as splits_order does. */
    enum status (*order_split)(void *owner, struct map *draft, uint32_t group, struct error *error);
    /* Obeys the order, completes the report and appends it. */
    void (*recover)(void *owner,
                    const struct recovery_order *order,
                    struct recovery_report *report,
                    struct buf *out);
    void *owner;
    /* After a recovery, a routine stores this node's copy of a series anew, up to that version. */
    const struct series *restated; /* NULL if none does */
    int64_t restated_version;
};

extern const struct service members_service;

static inline struct gateway_members *members_of(const struct routine *routine)
{
    return routine_state(routine, &members_service);
}

/* These rows of the service are in recovery.c. */
void members_recover(struct routine *routine);
bool members_answer_recovery(void *state, const struct peer_question *q);

#endif
