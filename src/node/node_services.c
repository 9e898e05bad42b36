/* This file connects the services of the gateway to the node (src/gateway/routine). */
#include "node/node_internal.h"
#include "node/report/doctor.h"

static void report_slowlog(void *owner, struct buf *out)
{
    const struct cluster *c = owner;
    slowlog_report(&c->server->slowlog, c->identity.number, out);
}

/* Prepares a command with a bulk string for the report of each node. */
static void gather(struct routine *routine)
{
    static const enum question_kind kinds[PREPARE_COUNT] = {
        [PREPARE_HOT_KEYS] = QUESTION_HOT_KEYS,
        [PREPARE_HEALTH] = QUESTION_HEALTH,
        [PREPARE_SLOWLOG] = QUESTION_SLOWLOG,
    };
    if (!routine_ask_nodes(routine, kinds[routine->command->preparation], (struct bytes){0})) {
        buf_clear(&routine->out, 0);
    }
}

static const struct service reports_service = {
    .preparations[PREPARE_HOT_KEYS] = {.run = gather},
    .preparations[PREPARE_HEALTH] = {.run = gather},
    .preparations[PREPARE_SLOWLOG] = {.run = gather},
    .questions[QUESTION_HOT_KEYS] = {.report = cluster_load_report_hot_keys, .gathers = true},
    .questions[QUESTION_HEALTH] = {.report = node_report_health, .gathers = true},
    .questions[QUESTION_SLOWLOG] = {.report = report_slowlog, .gathers = true},
};

void node_services_create(struct node *node)
{
    struct routines *all = &node->routines;
    struct node_services *s = &node->services;
    struct cluster *c = &node->cluster;
    *all = (struct routines){node->env, node->router, c->identity.number, .level = &c->level};
    *s = (struct node_services){
        .scripts = {all, .scripts = &node->scripts},
        .users = {all, .acl = &node->server.acl},
        .settings = {all, .stored = &node->maxmemory, .has_limit = node_has_limit, .owner = c},
        .backups = {all,
                    .cuts = node->cuts,
                    .peers = node->peers,
                    .groups = node->groups,
                    .cluster_id = bytes_of(c->identity.cluster, IDENTITY_ID_BYTES),
                    .map = &c->map,
                    .event_flags = &node->settings.event_flags,
                    .asked_load = &node->asked_load},
        .members = {all,
                    .map = &c->map,
                    .series[RECOVERY_USERS] = &s->users.series,
                    .series[RECOVERY_LIBRARIES] = &s->scripts.series,
                    .acl = &node->server.acl,
                    .map_stored = cluster_map_stored,
                    .order_split = cluster_order_split,
                    .recover = node_recover,
                    .owner = c},
        .search = {all,
                   node->indexes,
                   .cluster_id = bytes_of(c->identity.cluster, IDENTITY_ID_BYTES)},
        .timeseries = {all, .outbox = &node->outbox},
        .scrub = {all,
                  .cuts = node->cuts,
                  .groups = node->groups,
                  .held = &node->held,
                  .snapshot_bytes = node_scrub_snapshot_bytes,
                  .owner = c,
                  .interval_ms = node->options.config.scrub_interval_ms,
                  .chunk_bytes =
                      (uint32_t)MIN(node->options.snapshot_chunk_bytes, CUT_CHUNK_BYTES_MAX)},
    };
    routines_init(all, &node->channels);
    routines_register(all, &scripts_service, &s->scripts);
    routines_register(all, &users_service, &s->users);
    routines_register(all, &settings_service, &s->settings);
    routines_register(all, &backups_service, &s->backups);
    routines_register(all, &members_service, &s->members);
    routines_register(all, &scrub_service, &s->scrub);
    routines_register(all, &search_service, &s->search);
    routines_register(all, &timeseries_service, &s->timeseries);
    routines_register(all, &server_service, &node->server);
    routines_register(all, &reports_service, c);
    node->scripts.functions = &s->scripts.functions;
}
