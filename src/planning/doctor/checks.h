/* The checks, and what they share. This header is private to src/planning/doctor. */
#ifndef DOCTOR_CHECKS_H
#define DOCTOR_CHECKS_H

#include <inttypes.h>

#include "base/units.h"
#include "planning/doctor/diagnosis.h"

/* All but the first two count for majorities. */
enum attendance {
    ATTENDANCE_NONE,   /* The number has no node that should run. */
    ATTENDANCE_DOWN,   /* Nobody hears it. */
    ATTENDANCE_SILENT, /* Others still hear it, but it has not answered in time. */
    ATTENDANCE_OLDER,  /* Others hear it, and its build gives no reports. */
    ATTENDANCE_REPORTED,
};

/* An exam is a checkup with the conclusions that several checks need. Arrays are by node number. */
struct exam {
    const struct checkup *checkup;
    const struct map *map;
    enum attendance attendance[LIMIT_NODES + 1];
    uint32_t stalled_groups[LIMIT_NODES + 1];
    bool is_formed;
    bool is_broken; /* An earlier check has found that. */
};

/* Returns the next node that has reported, or 0. */
uint32_t exam_next(const struct exam *e, uint32_t after);
// NOLINTNEXTLINE(bugprone-macro-parentheses): n is the name that the loop declares.
#define exam_each(n, e) for (uint32_t n = exam_next(e, 0); (n) != 0; (n) = exam_next(e, n))

static inline const struct health *exam_health(const struct exam *e, uint32_t node)
{
    ensure(e->attendance[node] == ATTENDANCE_REPORTED);
    return e->checkup->nodes[node].health;
}

static inline uint64_t exam_figure(const struct exam *e, uint32_t node, enum health_figure figure)
{
    return exam_health(e, node)->figures[figure];
}

/* Siblings report equal parts of what an operator gives their server. */
static inline uint64_t exam_server_figure(const struct exam *e,
                                          uint32_t node,
                                          enum health_figure figure)
{
    uint64_t siblings = exam_figure(e, node, HEALTH_SIBLINGS);
    return exam_figure(e, node, figure) *
           (siblings > 0 && siblings <= LIMIT_SIBLINGS ? siblings : 1);
}

/* Returns true if some group has a majority only with the help of the finding's nodes. */
bool exam_needs_nodes(const struct exam *e, const struct finding *f);
/* Returns how many more nodes may fail, whichever they are. */
uint32_t exam_failures_tolerated(const struct exam *e);

/* Adds a node, and the sentence "Node 3 <text>.". Only the first few nodes get a sentence. */
__attribute__((format(printf, 3, 4))) void finding_add(struct finding *f,
                                                       uint32_t node,
                                                       const char *format,
                                                       ...);
uint32_t finding_count_nodes(const struct finding *f);
/* Appends "node 3" or "nodes 2, 3" to f->what. */
void finding_name_nodes(struct finding *f);

/* A check that finds something writes f->what. It may change the severity and the mend. */
typedef void check_fn(const struct exam *e, struct finding *f);

/* checks_blocking.c */
check_fn check_awaiting_restore, check_lock_delay, check_clients_paused, check_long_script;
/* checks_clients.c; the first looks for the cause that failures.def gives its finding. */
check_fn check_failures, check_unexplained, check_maxclients, check_file_limit, check_buffer_memory,
    check_output_unread, check_shared_limit, check_sentinel_port;
/* checks_ports.c */
check_fn check_port_missing, check_address_unusable, check_port_unreachable;
/* checks_cluster.c */
check_fn check_not_formed, check_majority_lost, check_no_leader, check_loading, check_tree_closed,
    check_node_down, check_node_joining, check_node_silent, check_link_down, check_no_spare,
    check_replica_lags, check_not_joined, check_peer_unreachable, check_second_cluster;
check_fn check_copies_missing, check_copies_option, check_subtree_closed;
/* checks_links.c; the second is a part of check_replica_lags. */
check_fn check_link_full, add_voters_behind_in_time;
/* checks_machines.c */
check_fn check_disk_full, check_disk_filling, check_disk_slow, check_clock_skew,
    check_time_disputed, check_time_ahead, check_mixed_builds, check_shared_host, check_shared_zone,
    check_certificate, check_revoked, check_crl, check_unloaded_tls, check_data_key,
    check_mixed_encryption;
/* checks_load.c */
check_fn check_hot_key, check_cross_group, check_old_transaction, check_idle_cores;
/* checks_scrub.c */
check_fn check_replicas_differ, check_replica_replaced, check_store_damaged, check_scrub_overdue;
void summarize_scrub(const struct checkup *c, struct buf *out);
/* checks_servers.c */
check_fn check_indexes_building;
check_fn check_restarts, check_nodes_withheld, check_small_node, check_small_non_voter;
check_fn check_small_cache;
/* checks_zones.c */
check_fn check_leader_misplaced, check_vote_kept;
/* lockout.c */
check_fn check_lockout;
/* checks_deltas.c */
check_fn check_save;
check_fn check_delta_old, check_standby, check_standby_behind, check_source_loss, check_switchover;
/* Appends a sentence with the age of the last delta, if deltas are expected. */
void summarize_deltas(const struct checkup *c, struct buf *out);
/* checks_limit.c */
check_fn check_limit_reached, check_standby_over_limit, check_limit_beyond_disk,
    check_disk_eviction;

#endif
