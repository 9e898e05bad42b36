#include "planning/recovery/plan.h"

#include "base/mem.h"
#include "planning/placement/map_edit.h"
#include "replication/consensus/replica.h"

void survey_add(struct survey *s, struct bytes report)
{
    struct recovery_report r;
    if (!recovery_report_read(report, &r) || s->reports[r.node - 1].node != 0) {
        return;
    }
    for (struct recovery_replica replica; recovery_replica_take(&r.replicas, &replica);) {
        struct survey_group *g = &s->groups[replica.group];
        g->replicas = mem_realloc(g->replicas, (g->count + 1) * sizeof replica);
        g->replicas[g->count++] = replica;
    }
    s->reports[r.node - 1] = r;
}

void survey_clear(struct survey *s)
{
    for (uint32_t g = 0; g <= LIMIT_GROUPS; g++) {
        mem_free(s->groups[g].replicas);
    }
    memset(s, 0, sizeof *s);
}

/* ---- groups ---------------------------------------------------------------------------------- */

/* Logs compare as in an election. */
static bool is_behind(const struct recovery_replica *a, const struct recovery_replica *b)
{
    return a->last_term != b->last_term ? a->last_term < b->last_term
                                        : a->last_index < b->last_index;
}

/* Ids break ties, so that two operators who recover at once choose the same. */
static const struct recovery_replica *best_of(const struct survey_group *g)
{
    const struct recovery_replica *best = NULL;
    for (uint32_t i = 0; i < g->count; i++) {
        const struct recovery_replica *r = &g->replicas[i];
        if (best == NULL || is_behind(best, r) || (!is_behind(r, best) && r->id < best->id)) {
            best = r;
        }
    }
    return best;
}

static const struct recovery_replica *replica_on(const struct survey_group *g, uint32_t node)
{
    for (uint32_t i = 0; i < g->count; i++) {
        if (replica_node(g->replicas[i].id) == node) {
            return &g->replicas[i];
        }
    }
    return NULL;
}

static bool has_state(const struct recovery_replica *r)
{
    return r != NULL && r->last_index > 0;
}

/* A leader's followers may have been asked later, and so look as if they were ahead of it. */
static bool has_majority(const struct survey_group *g, const struct recovery_replica *r)
{
    uint64_t votes[ENGINE_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < g->count; i++) {
        const struct recovery_replica *voter = &g->replicas[i];
        bool agrees = r->leads || !is_behind(r, voter);
        for (unsigned m = 0; m < r->config.count; m++) {
            votes[m] |= agrees && r->config.members[m].id == voter->id;
        }
    }
    return engine_config_is_voter(&r->config, r->id) &&
           engine_config_agreed(&r->config, votes) != 0;
}

/* Returns true if the best survivor of the group's parent has not applied the split. */
static bool is_split_missed(const struct survey *s, const struct map_group *row)
{
    const struct recovery_replica *parent = best_of(&s->groups[row->parent]);
    return row->parent != 0 && (parent == NULL || parent->split_epoch < row->epoch);
}

enum survey_state survey_state(const struct survey *s, const struct map *map, uint32_t group)
{
    const struct survey_group *g = &s->groups[group];
    bool may_be_born = group == map->group_count || is_split_missed(s, &map->groups[group]);
    enum survey_state state = !has_state(best_of(g)) && may_be_born ? SURVEY_UNBORN : SURVEY_STUCK;
    for (uint32_t i = 0; i < g->count && state != SURVEY_LED; i++) {
        if (has_majority(g, &g->replicas[i])) {
            state = g->replicas[i].leads ? SURVEY_LED : SURVEY_ELECTABLE;
        }
    }
    return state;
}

bool survey_is_stable(const struct survey *a, const struct survey *b, uint32_t group)
{
    bool is_stable = a->groups[group].count == b->groups[group].count;
    for (uint32_t i = 0; is_stable && i < a->groups[group].count; i++) {
        const struct recovery_replica *x = &a->groups[group].replicas[i];
        const struct recovery_replica *y = replica_on(&b->groups[group], replica_node(x->id));
        is_stable = y != NULL && x->id == y->id && x->is_at_rest && y->is_at_rest &&
                    !is_behind(x, y) && !is_behind(y, x);
    }
    return is_stable;
}

const struct recovery_replica *survey_source(const struct survey *s,
                                             const struct map *map,
                                             uint32_t group)
{
    uint32_t ancestor = group;
    while (!has_state(best_of(&s->groups[ancestor]))) {
        if (!is_split_missed(s, &map->groups[ancestor])) {
            return NULL;
        }
        ancestor = map->groups[ancestor].parent;
    }
    /* Only a replica that was placed for a split adopts its birth state (SPLIT-6). */
    const struct recovery_replica *source = best_of(&s->groups[ancestor]);
    for (uint32_t g = group; g != ancestor; g = map->groups[g].parent) {
        const struct map_replica *heir = map_replica(map, g, replica_node(source->id));
        if (heir == NULL || heir->placed != map->groups[g].epoch) {
            return NULL;
        }
    }
    return source;
}

bool survey_force(const struct survey *s,
                  const struct map *map,
                  uint32_t group,
                  struct recovery_force *out)
{
    const struct survey_group *g = &s->groups[group];
    const struct recovery_replica *best = best_of(g);
    /* The survivors may have missed an earlier recovery, which has skipped terms too. */
    uint64_t skipped =
        (uint64_t)RECOVERY_TERMS_SKIPPED * (1 + map->recovered / MAP_RECOVERY_EPOCHS);
    if (!has_state(best)) {
        /* Empty replicas begin one by one, so two surveys could differ about the best. */
        best = replica_on(g, map->groups[group].replicas[0].node);
    }
    if (best == NULL) {
        return false;
    }
    *out = (struct recovery_force){best->group, best->id, best->last_term, best->last_index, 0};
    for (uint32_t i = 0; i < g->count; i++) {
        out->term = MAX(out->term, g->replicas[i].term + skipped);
    }
    return true;
}

uint64_t survey_highest_counter(const struct survey *s)
{
    uint64_t highest = 0;
    for (uint32_t g = 0; g <= LIMIT_GROUPS; g++) {
        for (uint32_t i = 0; i < s->groups[g].count; i++) {
            highest = MAX(highest, s->groups[g].replicas[i].counter);
        }
    }
    return highest;
}

/* ---- the map --------------------------------------------------------------------------------- */

/* A gateway never forgets a split, so a parent that has lost one must repeat it (RECOVER-6). */
static void end_lost_split(const struct survey *s, struct map *draft)
{
    bool is_born = false;
    for (uint32_t i = 0; i < LIMIT_NODES; i++) {
        is_born = is_born || s->reports[i].group_count > draft->group_count;
    }
    if (is_born && map_planned(draft) != NULL && is_split_missed(s, map_planned(draft))) {
        map_end_split(draft, true);
    }
}

/* A repeated split gives a second birth state, which must not compete with the child's own. */
static void replace_unborn(const struct survey *s, struct map *draft, uint32_t group)
{
    struct map_group *row = &draft->groups[group];
    if (!is_split_missed(s, row) || !has_state(best_of(&s->groups[group]))) {
        return;
    }
    for (struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
        if (r->placed == row->epoch && !has_state(replica_on(&s->groups[group], r->node))) {
            r->placed = draft->epoch;
            r->role = MAP_NONE;
        }
    }
}

/* The replica that will be forced may be on its way out, or not even begun. */
static void seat_source(const struct survey *s, struct map *draft, uint32_t group)
{
    const struct recovery_replica *source = survey_source(s, draft, group);
    struct map_replica *r = source != NULL ? map_replica(draft, group, replica_node(source->id))
                                           : draft->groups[group].replicas;
    if (r != NULL && survey_state(s, draft, group) >= SURVEY_UNBORN) {
        r->role = r->wish = MAP_VOTER;
    }
}

void survey_edit_map(const struct survey *s,
                     const bool is_lost[LIMIT_NODES],
                     uint32_t self,
                     struct map *draft)
{
    draft->recovered = draft->epoch;
    draft->series = MAP_CAUSE_NONE;
    draft->is_founding = false;
    end_lost_split(s, draft);
    for (uint32_t g = 0; g < draft->group_count; g++) {
        struct map_group *row = &draft->groups[g];
        for (uint32_t i = row->count; i-- > 0;) {
            if (is_lost[row->replicas[i].node - 1]) {
                map_forget_replica(row, &row->replicas[i]);
            }
        }
        if (row->count == 0) {
            row->replicas[row->count++] = (struct map_replica){self, .placed = draft->epoch};
        }
        replace_unborn(s, draft, g);
        seat_source(s, draft, g);
    }
    for (uint32_t n = 1; n <= draft->node_count; n++) {
        if (is_lost[n - 1] && map_has_node(draft, n)) {
            map_node(draft, n)->state = MAP_CLOSING;
        }
    }
    if (map_planned(draft) != NULL) {
        map_place_child(draft);
    }
}
