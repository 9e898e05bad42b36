#include "node/report/series.h"

#include "base/version.h"
#include "planning/placement/moves.h"
#include "planning/placement/words.h"
#include "security/tls/tls.h"

#define STAGE_PREFIX "stage_"

/* ---- this node ------------------------------------------------------------------------------- */

void series_identity(const struct readings *r, struct exposition *e)
{
    const struct node *node = r->node;
    struct buf id = buf_empty(KIB);
    words_print_id(node->cluster.identity.cluster, &id);
    buf_append(&id, "", 1);
    exposition_label(e, "cluster_id", (const char *)id.data);
    exposition_label_number(e, "number", node->cluster.identity.number);
    exposition_label(e, "address", listen_first(&node->options.listen));
    exposition_label(e, "version", DOUGONG_VERSION);
    exposition_value(e, 1);
    buf_deinit(&id);
}

void series_backup(const struct readings *r, struct exposition *e)
{
    uint64_t wall_ms = 0;
    if (node_last_backup(r->node, &wall_ms)) {
        exposition_value(e, wall_ms);
    }
}

void series_certificate(const struct readings *r, struct exposition *e)
{
    uint64_t expires_ms = tls_expires_ms(r->node->tls);
    if (expires_ms > 0) {
        exposition_value(e, expires_ms);
    }
}

/* ---- commands -------------------------------------------------------------------------------- */

static void write_stage(void *ctx, const char *name, const struct stat_stage *stage)
{
    exposition_label(ctx, "stage", name + strlen(STAGE_PREFIX));
    exposition_histogram(ctx, stage);
}

void series_stages(const struct readings *r, struct exposition *e)
{
    stats_each_stage(&r->node->stats, write_stage, e);
}

void series_holds(const struct readings *r, struct exposition *e)
{
    for (enum hold h = 0; h < HOLD_COUNT; h++) {
        exposition_label(e, "cause", hold_texts[h].name);
        exposition_value(e, r->node->stats.holds[h]);
    }
}

static struct exposition *of_command(struct exposition *e, const struct command_stat *stat)
{
    exposition_label(e, "command", command_name(stat->command).text);
    return e;
}

static void write_calls(void *ctx, const struct command_stat *stat)
{
    exposition_value(of_command(ctx, stat), stat->time.count + stat->scripted);
}

void series_calls(const struct readings *r, struct exposition *e)
{
    command_stats_each(&r->node->server.command_stats, write_calls, e);
}

static void write_failures(void *ctx, const struct command_stat *stat)
{
    exposition_value(of_command(ctx, stat), stat->failed);
}

void series_failures(const struct readings *r, struct exposition *e)
{
    command_stats_each(&r->node->server.command_stats, write_failures, e);
}

static void write_rejections(void *ctx, const struct command_stat *stat)
{
    exposition_value(of_command(ctx, stat), stat->rejected);
}

void series_rejections(const struct readings *r, struct exposition *e)
{
    command_stats_each(&r->node->server.command_stats, write_rejections, e);
}

static void write_latency(void *ctx, const struct command_stat *stat)
{
    if (stat->time.count > 0) {
        exposition_histogram(of_command(ctx, stat), &stat->time);
    }
}

void series_latencies(const struct readings *r, struct exposition *e)
{
    command_stats_each(&r->node->server.command_stats, write_latency, e);
}

void series_errors(const struct readings *r, struct exposition *e)
{
    const struct error_counts *errors = &r->node->server.errors;
    for (size_t i = 0; i < errors->size; i++) {
        exposition_label(e, "error", errors->rows[i].word);
        exposition_value(e, errors->rows[i].count);
    }
}

/* ---- keys ------------------------------------------------------------------------------------ */

static void write_databases(const struct readings *r, struct exposition *e, bool is_expiring)
{
    for (unsigned database = 0; database < LIMIT_DATABASES; database++) {
        const struct view_counts *counts = &r->keys_led[database].counts;
        if (database == 0 || r->keys[database].counts.keys > 0) {
            exposition_label_number(e, "db", database);
            exposition_value(e, is_expiring ? counts->expiring : counts->keys);
        }
    }
}

void series_keys(const struct readings *r, struct exposition *e)
{
    write_databases(r, e, false);
}

void series_expiring(const struct readings *r, struct exposition *e)
{
    write_databases(r, e, true);
}

/* ---- the cluster ----------------------------------------------------------------------------- */

/* A rebuilt node may be a member twice for a while, but no series may occur twice. */
static bool is_replaced(const struct engine_config *config, uint64_t id)
{
    for (unsigned i = 0; i < config->count; i++) {
        uint64_t other = config->members[i].id;
        if (other > id && replica_node(other) == replica_node(id)) {
            return true;
        }
    }
    return false;
}

typedef uint64_t lag_fn(const struct replica *leader, uint64_t id);

static void write_group_lags(const struct replica *leader, lag_fn *lag_of, struct exposition *e)
{
    struct engine_config config;
    replica_config(leader, &config);
    for (unsigned i = 0; i < config.count; i++) {
        uint64_t id = config.members[i].id;
        if (id != replica_id(leader) && !is_replaced(&config, id)) {
            exposition_label_number(e, "group", replica_group(leader));
            exposition_label_number(e, "peer", replica_node(id));
            exposition_label(e, "role", config.members[i].is_voter ? "voter" : "learner");
            exposition_value(e, lag_of(leader, id));
        }
    }
}

static void write_lags(const struct readings *r, lag_fn *lag_of, struct exposition *e)
{
    for (uint32_t g = 0; g < node_group_count(r->node); g++) {
        const struct replica *replica = r->node->groups[g].replica;
        if (replica != NULL && replica_is_leader(replica)) {
            write_group_lags(replica, lag_of, e);
        }
    }
}

static uint64_t lag_entries(const struct replica *leader, uint64_t id)
{
    uint64_t committed = replica_commit_index(leader);
    uint64_t match = replica_match(leader, id);
    return committed > match ? committed - match : 0;
}

void series_lags(const struct readings *r, struct exposition *e)
{
    write_lags(r, lag_entries, e);
}

void series_lag_times(const struct readings *r, struct exposition *e)
{
    write_lags(r, replica_lag_ms, e);
}

static void count_move(void *ctx, const struct move *m)
{
    uint32_t *counts = ctx;
    counts[m->action]++;
}

void series_moves(const struct readings *r, struct exposition *e)
{
    uint32_t counts[MOVE_ACTION_COUNT] = {0};
    (void)moves_each(r->node->cluster.map, count_move, counts);
    for (enum move_action action = 0; action < MOVE_ACTION_COUNT; action++) {
        exposition_label(e, "action", move_action_name(action));
        exposition_value(e, counts[action]);
    }
}

void series_connected(const struct readings *r, struct exposition *e)
{
    const struct cluster *c = &r->node->cluster;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (map_has_node(c->map, n) && n != c->identity.number) {
            exposition_label_number(e, "peer", n);
            exposition_value(e, cluster_reaches(c, n));
        }
    }
}

static void write_links(const struct readings *r, struct exposition *e, bool is_fullness)
{
    for (uint32_t n = 1; n <= r->node->cluster.map->node_count; n++) {
        const struct peer_link *link = peers_link(r->node->peers, n);
        if (link->connection != 0 && link->round_trip_us > 0) {
            exposition_label_number(e, "peer", n);
            exposition_value(e, is_fullness ? link->full_ms : link->round_trip_us);
        }
    }
}

void series_round_trips(const struct readings *r, struct exposition *e)
{
    write_links(r, e, false);
}

void series_full_links(const struct readings *r, struct exposition *e)
{
    write_links(r, e, true);
}

void series_stalled(const struct readings *r, struct exposition *e)
{
    const struct cluster *c = &r->node->cluster;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (map_has_node(c->map, n)) {
            exposition_label_number(e, "peer", n);
            exposition_value(e, cluster_stalled_groups(c, n));
        }
    }
}
