#include "node/report/lines.h"

#include <inttypes.h>

#include "base/level.h"
#include "command/admin/modules.h"

static void write_command(void *ctx, const struct command_stat *stat)
{
    struct buf *out = ctx;
    uint64_t calls = stat->time.count + stat->scripted;
    double average_us = calls > 0 ? (double)stat->time.sum_us / (double)calls : 0;
    buf_append_text(out, "cmdstat_");
    buf_append_text(out, command_name(stat->command).text);
    buf_printf(out, ":calls=%" PRIu64 ",usec=%" PRIu64, calls, stat->time.sum_us);
    buf_printf(out, ",usec_per_call=%.2f", average_us);
    buf_printf(out, ",rejected_calls=%" PRIu64, stat->rejected);
    buf_printf(out, ",failed_calls=%" PRIu64 "\r\n", stat->failed);
}

static void write_latency(void *ctx, const struct command_stat *stat)
{
    static const struct {
        const char *name;
        unsigned per_mille;
    } shown[] = {{":p50", 500}, {",p99", 990}, {",p99.9", 999}};
    struct buf *out = ctx;
    if (stat->time.count == 0) {
        return;
    }
    buf_append_text(out, "latency_percentiles_usec_");
    buf_append_text(out, command_name(stat->command).text);
    for (size_t i = 0; i < COUNT_OF(shown); i++) {
        uint64_t time_us = percentiles_at(&stat->percentiles, shown[i].per_mille);
        time_us = MIN(time_us, stat->time.max_us);
        buf_printf(out, "%s=%.3f", shown[i].name, (double)time_us);
    }
    buf_append_text(out, "\r\n");
}

void lines_modules(const struct readings *r, struct buf *out)
{
    if (!command_lacks_level(&r->node->server.facts, LEVEL_MODULE_TYPES)) {
        modules_append_info(out);
    }
}

void lines_commands(const struct readings *r, struct buf *out)
{
    if (r->server != NULL) {
        server_figures_each_command(r->server, write_command, out);
    } else {
        command_stats_each(&r->node->server.command_stats, write_command, out);
    }
}

void lines_latencies(const struct readings *r, struct buf *out)
{
    command_stats_each(&r->node->server.command_stats, write_latency, out);
}

static void write_stage(void *ctx, const char *name, const struct stat_stage *stage)
{
    buf_printf(ctx,
               "%s:count=%" PRIu64 ",sum_us=%" PRIu64 ",p50_us=%" PRIu64 ",p99_us=%" PRIu64
               ",max_us=%" PRIu64 "\r\n",
               name,
               stage->count,
               stage->sum_us,
               stat_stage_quantile(stage, 500),
               stat_stage_quantile(stage, 990),
               stage->max_us);
}

void lines_stages(const struct readings *r, struct buf *out)
{
    stats_each_stage(&r->node->stats, write_stage, out);
}

void lines_holds(const struct readings *r, struct buf *out)
{
    for (enum hold h = 0; h < HOLD_COUNT; h++) {
        buf_printf(out, "hold_%s:%" PRIu64 "\r\n", hold_texts[h].name, r->node->stats.holds[h]);
    }
}

void lines_errors(const struct readings *r, struct buf *out)
{
    const struct error_counts *errors = &r->node->server.errors;
    struct error_counts sums;
    if (r->server != NULL) {
        server_figures_errors(r->server, &sums);
        errors = &sums;
    }
    for (size_t i = 0; i < errors->size; i++) {
        buf_printf(out,
                   "errorstat_%s:count=%" PRIu64 "\r\n",
                   errors->rows[i].word,
                   errors->rows[i].count);
    }
}

/* Some clients send a replica no read unless its link is up. No tool may choose it for a failover.
 */
void lines_source(const struct readings *r, struct buf *out)
{
    enum replication_role role = node_role(r->node);
    if (role != REPLICATION_MASTER) {
        buf_printf(out,
                   "master_host:" REPLICATION_SOURCE_HOST "\r\nmaster_port:0\r\n"
                   "master_link_status:%s\r\nmaster_sync_in_progress:%d\r\n"
                   "slave_repl_offset:%" PRIu64 "\r\nslave_priority:0\r\nslave_read_only:1\r\n",
                   role == REPLICATION_SYNCING ? "down" : "up",
                   role == REPLICATION_SYNCING,
                   r->replicas.applied);
    }
}

void lines_loading_id(const struct readings *r, struct buf *out)
{
    struct bytes load = node_loading(r->node);
    if (load.size > 0) {
        buf_printf(out, "loading_id:%.*s\r\n", (int)load.size, (const char *)load.data);
    }
}

void lines_keyspace(const struct readings *r, struct buf *out)
{
    uint64_t now_ms = env_time_ms(r->node->env);
    for (unsigned database = 0; database < LIMIT_DATABASES; database++) {
        const struct key_readings *k =
            r->topology != NULL ? &r->keys_led[database] : &r->keys[database];
        if (k->counts.keys > 0) {
            uint64_t average_ms = k->tally.seconds / MAX(k->tally.keys, 1u) * SECOND_MS;
            buf_printf(out, "db%u:keys=%" PRIu64, database, k->counts.keys);
            buf_printf(out, ",expires=%" PRIu64, k->tally.keys);
            buf_printf(out, ",avg_ttl=%" PRIu64, average_ms - MIN(average_ms, now_ms));
            buf_printf(out, ",subexpiry=%" PRIu64 "\r\n", k->tally.hashes);
        }
    }
}
