/*
 * Per-command statistics for this node's clients: calls, errors, and latency as SLOWLOG measures
 * it. Only the loop thread uses this data.
 */
#ifndef COMMAND_ADMIN_COMMAND_STATS_H
#define COMMAND_ADMIN_COMMAND_STATS_H

#include "base/metrics/percentiles.h"
#include "base/stat.h"
#include "command/command.h"
#include "command/script/trace.h"

struct command_stat {
    const struct command *command;
    struct stat_stage time; /* time.count is the number of calls by clients */
    struct percentiles percentiles;
    uint64_t scripted; /* calls by scripts, whose time is that of their script */
    uint64_t rejected; /* did not run: wrong arguments, or not allowed in a transaction */
    uint64_t failed;   /* ran and replied with an error */
};

struct command_stats {
    /* private */
    struct command_stat *rows; /* one per command and subcommand, in table order */
    size_t count;
    size_t slot_count; /* a power of two */
    uint16_t *slots;   /* hash table by command address: index in rows + 1, or 0 */
};

void command_stats_init(struct command_stats *s);
void command_stats_deinit(struct command_stats *s);
/* Records one call. Refused commands, which COMMAND hides, are not counted. */
void command_stats_add(struct command_stats *s,
                       const struct command *command,
                       uint64_t took_us,
                       bool has_failed);
/* Records the calls that a TRACE_COUNT tells of. */
void command_stats_add_scripted(struct command_stats *s, const struct trace_record *count);
/* Records a rejected call. command is NULL if the command is unknown. */
void command_stats_reject(struct command_stats *s, const struct command *command);
/* Returns the command's latency histogram, which is empty if it never ran. */
const struct stat_stage *command_stats_of(const struct command_stats *s,
                                          const struct command *command);
void command_stats_reset(struct command_stats *s);
/* Calls fn, in table order, for each command that has run or been rejected. */
void command_stats_each(const struct command_stats *s,
                        void (*fn)(void *ctx, const struct command_stat *stat),
                        void *ctx);

#endif
