/* These checks ask whether leaders and votes are where they should be. */
#include "doctor/checks.h"

void check_leader_misplaced(const struct exam *e, struct finding *f)
{
    const char *zone = e->map->leader_zone;
    exam_each(n, e) {
        uint64_t count = exam_figure(e, n, HEALTH_MISPLACED_GROUPS);
        if (count > 0) {
            finding_add(f,
                        n,
                        "leads %" PRIu64 " %s, although it is %s%s",
                        count,
                        count == 1 ? "group" : "groups",
                        zone[0] != '\0' ? "not in the preferred zone " : "far from the other nodes",
                        zone);
        }
    }
}

/* A vote that is on its way to another node is no finding. */
static bool keeps_vote(const struct map *map, uint32_t node)
{
    for (uint32_t g = 0; g < map->group_count; g++) {
        const struct map_replica *r = map_replica(map, g, node);
        if (r != NULL && r->wish == MAP_VOTER) {
            return true;
        }
    }
    return false;
}

void check_vote_kept(const struct exam *e, struct finding *f)
{
    exam_each(n, e) {
        if (exam_figure(e, n, HEALTH_IS_NON_VOTING) != 0 && keeps_vote(e->map, n)) {
            finding_add(f, n, "has --non-voting, but still votes");
        }
    }
}
