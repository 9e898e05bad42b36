/* These pure functions say what the reports of all survivors mean for each group and the map. */
#ifndef RECOVERY_PLAN_H
#define RECOVERY_PLAN_H

#include "planning/placement/map.h"
#include "planning/recovery/message.h"

/* A forced term skips those that only the lost nodes and their gateways have seen. */
#define RECOVERY_TERMS_SKIPPED (1u << 16)

struct survey_group {
    uint32_t count;
    struct recovery_replica *replicas;
};

/* A survey has one report of each survivor. A zeroed one is empty. */
struct survey {
    struct recovery_report reports[LIMIT_NODES]; /* at [number - 1], without their replicas */
    struct survey_group groups[LIMIT_GROUPS + 1];
};

enum survey_state {
    SURVEY_LED,
    SURVEY_ELECTABLE, /* Some survivor can win an election. */
    SURVEY_UNBORN,    /* No survivor has a state, but the parent's log may yet give one. */
    SURVEY_STUCK,
};

/* Ignores a report that is malformed or repeated. */
void survey_add(struct survey *s, struct bytes report);
void survey_clear(struct survey *s);

enum survey_state survey_state(const struct survey *s, const struct map *map, uint32_t group);
/* Returns true if the group's logs have stood still between two surveys (RECOVER-2). */
bool survey_is_stable(const struct survey *a, const struct survey *b, uint32_t group);
/* Returns the replica whose data the group will have, which may be an ancestor's, or NULL. */
const struct recovery_replica *survey_source(const struct survey *s,
                                             const struct map *map,
                                             uint32_t group);
/* Returns false if the replica that is to be forced has not begun yet. */
MUST_CHECK bool survey_force(const struct survey *s,
                             const struct map *map,
                             uint32_t group,
                             struct recovery_force *out);
uint64_t survey_highest_counter(const struct survey *s);
/* Takes the lost nodes out of a draft. A group without a survivor gets a replica on `self`. */
void survey_edit_map(const struct survey *s,
                     const bool is_lost[LIMIT_NODES],
                     uint32_t self,
                     struct map *draft);

#endif
