/* These checks ask whether leaders and votes are where they should be. */
#include "planning/doctor/checks.h"
#include "planning/placement/majorities.h"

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

/* A host without a zone is a zone of its own, but has its own finding. */
void check_shared_zone(const struct exam *e, struct finding *f)
{
    uint32_t groups[LIMIT_NODES + 1] = {0};
    bool is_guarded = (majorities_guards(e->map) & 1u << DOMAIN_ZONE) != 0;
    for (uint32_t g = 0; is_guarded && g < e->map->group_count; g++) {
        struct seats voters = majorities_voters(e->map, g);
        for (const uint16_t *n = voters.nodes; n < voters.nodes + voters.count; n++) {
            uint32_t together = majorities_count_beside(e->map, DOMAIN_ZONE, &voters, *n);
            groups[*n] += together > 1 && 2 * together > voters.count ? 1 : 0;
        }
    }
    for (uint32_t n = 1; n <= e->map->node_count; n++) {
        const char *zone = map_node(e->map, n)->profile.zone;
        if (groups[n] > 0 && zone[0] != '\0') {
            finding_add(f,
                        n,
                        "is in %s with the majority of %" PRIu32 " of its groups",
                        zone,
                        groups[n]);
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
