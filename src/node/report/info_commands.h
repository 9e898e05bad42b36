/* This module writes INFO's statistics for each command: calls, durations and failures. */
#ifndef NODE_REPORT_INFO_COMMANDS_H
#define NODE_REPORT_INFO_COMMANDS_H

#include "base/bytes.h"
#include "command/admin/command_stats.h"

/* These write the sections commandstats and latencystats in Redis' format. */
void info_write_commands(const struct command_stats *stats, struct buf *out);
void info_write_latencies(const struct command_stats *stats, struct buf *out);

#endif
