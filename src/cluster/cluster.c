/* This file starts and stops the cluster's part of a node, and runs its timers. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/mem.h"
#include "cluster/internal.h"

/* ---- timers ---------------------------------------------------------------------------------- */

static void status_due(struct env_timer *timer)
{
    struct cluster *c = container_of(timer, struct cluster, status_timer);
    env_timer_start(c->env, timer, NODE_MESSAGE_EVERY_MS);
    cluster_status_broadcast(c);
    cluster_reports_tick(c);
    cluster_ranks_tick(c);
    cluster_growth_tick(c);
}

static void members_due(struct env_timer *timer)
{
    struct cluster *c = container_of(timer, struct cluster, members_timer);
    env_timer_start(c->env, timer, NODE_MEMBERS_MS);
    if (c->state == NODE_STATE_RUNNING) {
        c->options.update_replicas(c->options.owner);
        cluster_update_members(c);
        cluster_split_tick(c);
        cluster_keeper_tick(c);
        cluster_founding_update(c);
        cluster_outages_tick(c);
        cluster_reachability_tick(c);
        cluster_service_update(c);
    }
    cluster_level_update(c);
    log_garbage_tick(&c->disk->garbage);
    cluster_sightings_tick(c);
}

void cluster_start_peer_timers(struct cluster *c)
{
    if (c->map->node_count > 1 && !c->has_company) {
        c->has_company = true;
        cluster_status_broadcast(c);
        cluster_lead_start(c);
    }
}

static void start_groups(struct cluster *c)
{
    struct error error;
    ensure(c->identity.is_formed && !c->has_started_groups);
    peers_set_cluster(c->peers, c->identity.cluster);
    peers_set_founding(c->peers, PEER_FOUNDING_NONE);
    if (c->options.start_groups(c->options.owner, &error) != STATUS_OK) {
        env_halt(c->env, "%s", error.text);
        return;
    }
    c->has_started_groups = true; /* The node serves no requests before this point. */
    env_timer_start(c->env, &c->members_timer, NODE_MEMBERS_MS);
    env_timer_start(c->env, &c->status_timer, NODE_MESSAGE_EVERY_MS);
    cluster_level_update(c);
    cluster_start_peer_timers(c);
    cluster_service_update(c);
    if (c->identity.level < LEVEL_MAP) {
        cluster_announce(c);
    }
}

/* ---- bootstrap ------------------------------------------------------------------------------- */

/*
 * This blocks the loop, which is harmless because no client is served yet. On a full disk the old
 * identity stays; the other members resend their messages, and by then there may be space.
 */
static enum status bootstrap_store(void *owner, const struct identity *identity)
{
    struct cluster *c = owner;
    struct error error;
    if (c->ban.reason != IDENTITY_BAN_NONE) {
        return STATUS_BUSY; /* A worker stores the ban, and this node must not form. */
    }
    enum status s = identity_store(c->env, c->options.data_dir, identity, &error);
    if (s == STATUS_NO_SPACE && !c->is_bootstrap_warned) {
        c->is_bootstrap_warned = true;
        env_log(c->env,
                ENV_LEVEL_WARNING,
                "%s: the cluster is formed when there is space again",
                error.text);
    } else if (s != STATUS_OK && s != STATUS_NO_SPACE) {
        env_halt(c->env, "%s", error.text);
    }
    return s;
}

static void bootstrap_send(void *owner, uint32_t number, struct bytes message)
{
    struct cluster *c = owner;
    if (!peers_send(c->peers, number, PEER_URGENT, &message, 1)) {
        reached("node: bootstrap message dropped"); /* The timer resends it. */
    }
}

static void bootstrap_formed(void *owner)
{
    struct cluster *c = owner;
    env_log(c->env, ENV_LEVEL_INFO, "cluster formed nodes=%" PRIu32, c->map->node_count);
    cluster_map_load(c);
    start_groups(c);
}

static void bootstrap_is_refused(void *owner, const char *reason)
{
    struct cluster *c = owner;
    env_halt(c->env, "%s", reason);
}

static void bootstrap_warning(void *owner, const char *text)
{
    struct cluster *c = owner;
    env_log(c->env, ENV_LEVEL_WARNING, "%s", text);
}

static const struct bootstrap_callbacks bootstrap_callbacks = {
    .store = bootstrap_store,
    .send = bootstrap_send,
    .formed = bootstrap_formed,
    .refused = bootstrap_is_refused,
    .warning = bootstrap_warning,
};

static void bootstrap_due(struct env_timer *timer)
{
    struct cluster *c = container_of(timer, struct cluster, bootstrap_timer);
    bootstrap_tick(&c->bootstrap);
    if (!bootstrap_is_formed(&c->bootstrap)) {
        env_timer_start(c->env, timer, BOOTSTRAP_TICK_MS);
        cluster_reachability_await_founders(c);
    }
}

/* ---- life cycle ------------------------------------------------------------------------------ */

void cluster_init(struct cluster *c, const struct cluster_options *options)
{
    c->options = *options;
    c->service = NODE_SERVICE_NONE;
    c->status_timer.cb = status_due;
    c->members_timer.cb = members_due;
    c->bootstrap_timer.cb = bootstrap_due;
    buf_init(&c->sightings.scratch, SIGHTINGS_BYTES_MAX);
    for (uint32_t n = 0; n < LIMIT_NODES; n++) {
        buf_init(&c->presences[n].progress, MIB);
        buf_init(&c->presences[n].roles, MIB);
        for (enum report_kind k = 0; k < REPORT_KIND_COUNT; k++) {
            buf_init(&c->presences[n].reports[k].last, MIB);
        }
    }
    cluster_keeper_init(c);
    cluster_announce_init(c);
}

void cluster_open(struct cluster *c)
{
    bootstrap_init(&c->bootstrap, &c->identity, &bootstrap_callbacks, c);
    cluster_map_load(c);
    if (c->options.is_auto_join && c->options.join == NULL && c->state != NODE_STATE_JOINING) {
        cluster_auto_join_seed(c); /* A guest has done so already. */
    }
    c->group_count = c->map->group_count;
    map_slots(c->map, c->slots);
    ensure(map_has_node(c->map, c->identity.number));
    c->seats = mem_alloc_zero((c->slots->group_max + 1) * sizeof c->seats[0]);
    for (uint32_t g = 0; g < c->group_count; g++) {
        c->seats[g].row_epoch = c->map->epoch;
    }
    cluster_growth_create(c);
    cluster_load_create(c);
    cluster_sizes_create(c);
}

void cluster_start(struct cluster *c)
{
    ensure(c->groups != NULL && c->router != NULL && c->txn != NULL && c->pubsub != NULL);
    cluster_time_start(c);
    cluster_founding_update(c);
    if (bootstrap_is_formed(&c->bootstrap)) {
        start_groups(c);
    } else {
        if (c->options.is_auto_join) {
            peers_set_founding(c->peers,
                               c->options.awaits_init ? PEER_FOUNDING_ORDERED : PEER_FOUNDING_NEW);
        }
        env_timer_start(c->env, &c->bootstrap_timer, BOOTSTRAP_TICK_MS);
    }
}

void cluster_stop(struct cluster *c)
{
    ensure(c->state == NODE_STATE_CLOSING);
    env_timer_stop(c->env, &c->bootstrap_timer);
    env_timer_stop(c->env, &c->announcement.timer);
    env_timer_stop(c->env, &c->status_timer);
    env_timer_stop(c->env, &c->members_timer);
    env_timer_stop(c->env, &c->lead_timer);
    clock_stop(&c->clock);
    cluster_sightings_stop(c);
}

void cluster_deinit(struct cluster *c)
{
    for (uint32_t n = 0; n < LIMIT_NODES; n++) {
        buf_deinit(&c->presences[n].progress);
        buf_deinit(&c->presences[n].roles);
        for (enum report_kind k = 0; k < REPORT_KIND_COUNT; k++) {
            buf_deinit(&c->presences[n].reports[k].last);
        }
    }
    buf_deinit(&c->sightings.scratch);
    call_deinit(&c->announcement.call);
    call_deinit(&c->keeper.call);
    map_destroy(c->keeper.draft);
    mem_free(c->keeper.applicants);
    mem_free(c->seats);
    mem_free(c->growth);
    mem_free(c->neighbours.groups);
    mem_free(c->load);
    mem_free(c->sizes);
    map_destroy(c->map);
    identity_deinit(&c->identity);
    identity_deinit(&c->identity_write.identity);
}
