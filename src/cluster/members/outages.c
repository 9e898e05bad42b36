/*
 * This file tells the operator of lost peers, lost majorities and elections, each once. No decision
 * about data depends on it.
 */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/internal.h"

/* A list of nodes ends with this if it is too long. */
#define LIST_CUT ",..."

/* ---- peers ----------------------------------------------------------------------------------- */

/* A connection that is replaced between two ticks is no news, unless the process is another. */
static void log_peer(struct cluster *c, uint32_t number)
{
    struct presence *p = &c->presences[number - 1];
    const struct map_node *row = map_node(c->map, number);
    if (!map_has_node(c->map, number)) {
        p->start_logged = 0;
        p->is_missed = false;
        return;
    }
    if (p->start_logged != 0 && p->start_logged != p->start_number) {
        p->is_missed = true;
        env_log(c->env,
                p->has_stopped ? ENV_LEVEL_INFO : ENV_LEVEL_WARNING,
                "%s node=%" PRIu32 " peer=%s",
                p->has_stopped ? "peer_stopped" : "peer_lost",
                number,
                row->profile.peer);
    }
    if (p->is_missed && p->start_number != 0) {
        p->is_missed = false;
        env_log(c->env,
                ENV_LEVEL_INFO,
                "peer_regained node=%" PRIu32 " peer=%s",
                number,
                row->profile.peer);
    }
    p->start_logged = p->start_number;
    p->has_stopped = false;
}

static void count_silence(struct cluster *c, uint32_t number)
{
    struct presence *p = &c->presences[number - 1];
    uint64_t heard_us = peers_heard_us(c->peers, number);
    if (heard_us > p->heard_us) {
        p->heard_us = heard_us;
        p->silent_ms = 0;
    } else if (p->silent_ms < NODE_PRESENT_MS) {
        p->silent_ms += NODE_MEMBERS_MS;
    }
}

/* ---- majorities ------------------------------------------------------------------------------ */

static bool is_silent(const struct cluster *c, uint32_t number)
{
    return map_has_node(c->map, number) && c->presences[number - 1].silent_ms >= NODE_PRESENT_MS;
}

uint32_t cluster_failures_tolerated(const struct cluster *c)
{
    uint32_t fewest = UINT32_MAX;
    for (uint32_t g = 0; g < c->map->group_count; g++) {
        uint32_t majority = map_count_voters(&c->map->groups[g]) / 2 + 1;
        uint32_t present = cluster_count_voters(c, g, cluster_reaches);
        fewest = MIN(fewest, present > majority ? present - majority : 0);
    }
    return fewest;
}

bool cluster_lacks_majority(const struct cluster *c, uint32_t group)
{
    uint32_t silent = cluster_count_voters(c, group, is_silent);
    return silent > 0 && 2 * silent >= map_count_voters(&c->map->groups[group]);
}

uint32_t cluster_groups_lost(const struct cluster *c)
{
    uint32_t count = 0;
    for (uint32_t g = 0; g < c->group_count; g++) {
        count += cluster_lacks_majority(c, g) ? 1 : 0;
    }
    return count;
}

bool cluster_misses(const struct cluster *c, uint32_t number)
{
    return is_silent(c, number) || (map_has_node(c->map, number) && !cluster_reaches(c, number));
}

static void list_missing(const struct cluster *c, char out_list[NODE_REASON_BYTES])
{
    size_t size = 0;
    out_list[0] = '\0';
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (!cluster_misses(c, n)) {
            continue;
        }
        if (size + sizeof ",256" LIST_CUT > NODE_REASON_BYTES) {
            memcpy(out_list + size, LIST_CUT, sizeof LIST_CUT);
            return;
        }
        const char *comma = size > 0 ? "," : "";
        size += (size_t)snprintf(out_list + size, NODE_REASON_BYTES - size, "%s%" PRIu32, comma, n);
    }
}

static void log_majorities(struct cluster *c)
{
    uint32_t lost = cluster_groups_lost(c);
    if (lost > 0 && !c->has_lost_majority) {
        env_log(c->env,
                ENV_LEVEL_WARNING,
                "majority_lost groups=%" PRIu32 "/%" PRIu32 " missing_nodes=%s",
                lost,
                c->group_count,
                c->missing);
    } else if (lost == 0 && c->has_lost_majority) {
        env_log(c->env, ENV_LEVEL_INFO, "majority_regained");
    }
    c->has_lost_majority = lost > 0;
}

/* A follower whose disk hangs cannot campaign, and so keeps naming a leader that is gone. */
static void count_leaderless(struct cluster *c, uint32_t group)
{
    const struct replica *r = c->groups[group].replica;
    uint16_t *ms = &c->seats[group].leaderless_ms;
    uint32_t leader = r != NULL ? replica_node(replica_leader(r)) : 0;
    if (r == NULL || (leader != 0 && !cluster_misses(c, leader))) {
        *ms = 0;
    } else if (*ms <= UINT16_MAX - NODE_MEMBERS_MS) {
        *ms += NODE_MEMBERS_MS;
    }
}

void cluster_outages_tick(struct cluster *c)
{
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (n != c->identity.number) {
            log_peer(c, n);
            count_silence(c, n);
        }
    }
    for (uint32_t g = 0; g < c->group_count; g++) {
        count_leaderless(c, g);
    }
    list_missing(c, c->missing);
    log_majorities(c);
    server_set_missing(c->server,
                       cluster_lacks_majority(c, NODE_GROUP_METADATA) ? c->missing : NULL);
}

/* ---- leaders --------------------------------------------------------------------------------- */

void cluster_outages_note_leader(struct cluster *c, uint32_t group, uint32_t leader, uint64_t term)
{
    if (term > c->seats[group].term_logged) {
        c->seats[group].term_logged = term;
        env_log(c->env,
                ENV_LEVEL_INFO,
                "leader_elected group=%" PRIu32 " node=%" PRIu32 " term=%" PRIu64,
                group,
                leader,
                term);
    }
}
