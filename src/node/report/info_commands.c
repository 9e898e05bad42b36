#include "node/report/info_commands.h"

#include <inttypes.h>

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
    for (size_t i = 0; i < sizeof shown / sizeof shown[0]; i++) {
        uint64_t time_us = percentiles_at(&stat->percentiles, shown[i].per_mille);
        time_us = time_us < stat->time.max_us ? time_us : stat->time.max_us;
        buf_printf(out, "%s=%.3f", shown[i].name, (double)time_us);
    }
    buf_append_text(out, "\r\n");
}

void info_write_commands(const struct command_stats *stats, struct buf *out)
{
    command_stats_each(stats, write_command, out);
}

void info_write_latencies(const struct command_stats *stats, struct buf *out)
{
    command_stats_each(stats, write_latency, out);
}
