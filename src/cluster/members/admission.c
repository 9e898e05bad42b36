/* This file decides which nodes may connect, and notes those that come and go. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/internal.h"

/* An older build halts only on the sentence that it knows. */
static const char *refuse_removed(const struct cluster *c, const struct peer_hello *hello)
{
    bool may_start_over =
        hello->level_newest >= LEVEL_STAND_INS && cluster_was_replaced(c->map, hello->node_id);
    return refusal_text(may_start_over ? REFUSAL_REPLACED : REFUSAL_REMOVED);
}

/*
 * Of two nodes, the one with the newer map judges the other. So a node that was away admits those
 * that have joined meanwhile, and a removed node is refused by all that know of it.
 */
static const char *objection(struct cluster *c, const struct peer_hello *hello)
{
    const struct map *map = c->map;
    if (hello->number == 0) {
        return map->epoch > 0 ? NULL : refusal_text(REFUSAL_TOO_EARLY);
    }
    if (!identity_id_is_set(hello->cluster_id)) {
        return refusal_text(REFUSAL_FINAL);
    }
    if (memcmp(hello->cluster_id, map->cluster, MAP_ID_BYTES) != 0) {
        return refusal_text(REFUSAL_OTHER_CLUSTER);
    }
    if (cluster_is_shut_out(c, hello)) {
        return refuse_removed(c, hello);
    }
    bool is_member =
        map_has_node(map, hello->number) && map_find_id(map, hello->node_id) == hello->number;
    if (!is_member && memchr(c->is_lost, true, sizeof c->is_lost) != NULL) {
        return "a recovery is under way"; /* The lost nodes may have admitted it (RECOVER-1). */
    }
    return is_member || hello->map_epoch > map->epoch ? NULL : refuse_removed(c, hello);
}

static bool understands_level(struct cluster *c,
                              const struct peer_hello *hello,
                              const char **out_reason)
{
    if (hello->level_newest >= c->level) {
        return true;
    }
    (void)snprintf(c->level_reason,
                   sizeof c->level_reason,
                   "the cluster is at level %" PRIu32 " and this build understands %" PRIu32
                   ": upgrade this node",
                   c->level,
                   hello->level_newest);
    *out_reason = c->level_reason;
    return false;
}

static bool is_welcome(struct cluster *c, const struct peer_hello *hello, const char **out_reason)
{
    bool has_map = c->identity.is_formed && (c->map->epoch > 0 || hello->map_epoch > 0);
    if (has_map || hello->number == 0) {
        *out_reason = objection(c, hello);
        return *out_reason == NULL;
    }
    return bootstrap_judge(&c->bootstrap, hello, out_reason);
}

enum peer_verdict cluster_judge(void *owner,
                                const struct peer_hello *hello,
                                const char **out_reason)
{
    struct cluster *c = owner;
    if (c->state == NODE_STATE_JOINING) {
        cluster_auto_join_note_member(c, hello, "");
        return PEER_ADMIT;
    }
    bool is_fit = is_welcome(c, hello, out_reason) && understands_level(c, hello, out_reason);
    return is_fit ? cluster_copies_judge(c, hello, out_reason) : PEER_REFUSE;
}

void cluster_refused(void *owner, uint32_t number, const char *reason)
{
    struct cluster *c = owner;
    enum refusal refusal = refusal_of(reason);
    if (number >= 1 && number <= LIMIT_NODES && c->is_lost[number - 1]) {
        return; /* A node that was given up has no say any more. */
    }
    if (c->state == NODE_STATE_JOINING) {
        cluster_join_refused(
            c,
            false,
            bytes_of_text(refusal == REFUSAL_TOO_EARLY ? refusal_text(refusal) : reason));
    } else if (refusal == REFUSAL_REMOVED || refusal == REFUSAL_REPLACED) {
        cluster_end_membership(c, refusal == REFUSAL_REPLACED);
    } else if (refusal == REFUSAL_RIVAL) {
        cluster_rivals_refused(c, number);
    } else if (c->options.is_auto_join && !c->identity.is_formed &&
               strcmp(reason, refusal_text(REFUSAL_FINAL)) == 0) {
        cluster_start_over(c); /* A formed node says so, and this one has never voted. */
    } else {
        bootstrap_refused(&c->bootstrap, number, refusal, reason);
    }
}

void cluster_reserve_descriptors(struct cluster *c)
{
    c->env->peers_missing = 0;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        c->env->peers_missing += !cluster_reaches(c, n) && map_has_node(c->map, n) ? 1 : 0;
    }
}

void cluster_connected(struct cluster *c, const struct peer_hello *hello)
{
    cluster_reserve_descriptors(c);
    c->presences[hello->number - 1].map_epoch = hello->map_epoch;
    c->presences[hello->number - 1].start_number = hello->start_number;
    if (c->rivals.at == hello->number) {
        c->rivals.at = 0;
    }
    cluster_copies_connected(c, hello);
    cluster_sightings_connected(c, hello->number);
    clock_connected(&c->clock, hello->number);
    bootstrap_connected(&c->bootstrap, hello->number);
}

void cluster_greet(struct cluster *c, const struct peer_hello *hello)
{
    c->has_met_older_build |= hello->level_newest < LEVEL_TERM_FLOOR;
    c->facts[hello->number - 1].level_newest = hello->level_newest;
    if (c->has_started_groups) {
        cluster_status_send(c, hello->number);
        cluster_level_update(c);
    }
}

void cluster_disconnected(struct cluster *c, uint32_t number)
{
    struct presence *p = &c->presences[number - 1];
    p->map_epoch = 0;
    p->start_number = 0;
    p->has_stopped = c->facts[number - 1].said.is_stopping;
    /* Without its original, a twin is judged by its data like any other copy. */
    p->asked_stamp = 0;
    p->twin_stamp = 0;
    buf_clear(&p->progress, 0);
    cluster_reserve_descriptors(c);
    cluster_reports_disconnected(c, number);
    cluster_sightings_disconnected(c, number);
}
