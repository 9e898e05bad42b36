/*
 * A fan-out turns a command with keys in several groups into one command (a part) per group, and
 * merges their replies. It works only for commands whose arguments are all keys, or keys with their
 * values as in MSET.
 */
#ifndef GATEWAY_ROUTER_FAN_OUT_PLAN_H
#define GATEWAY_ROUTER_FAN_OUT_PLAN_H

#include "command/command.h"

struct router;

struct fan_out_plan {
    uint32_t part_count;
    size_t key_count;      /* 0 if every part is the same command */
    uint32_t *groups;      /* [part_count], in order of first appearance; or NULL */
    uint32_t *part_of_key; /* [key_count]; or NULL */
};

/* Returns whether the command, read or write, can be divided by key. */
bool router_can_fan_out(const struct command *command);
/* Assigns each key to a part. Free the plan with fan_out_plan_deinit. */
void fan_out_plan_init(struct fan_out_plan *plan,
                       struct router *r,
                       const struct command *command,
                       const struct bytes *args,
                       size_t arg_count);
void fan_out_plan_deinit(struct fan_out_plan *plan);

/*
 * Writes the arg_count - 1 arguments after the command name to out_args, sorted by part.
 * out_ends[i] is the index at which part i ends.
 */
void fan_out_plan_args(const struct fan_out_plan *plan,
                       const struct command *command,
                       const struct bytes *args,
                       size_t arg_count,
                       struct bytes *out_args,
                       size_t *out_ends);

/* Returns whether this many bytes, RESP framing included, exceed the limit for one reply. */
bool fan_out_plan_is_too_large(const struct fan_out_plan *plan, uint64_t bytes);
/*
 * Merges replies[part_count], consuming them, into one reply. None of them may be an error. Returns
 * false and writes nothing if they cannot be merged.
 */
MUST_CHECK bool fan_out_plan_merge(const struct fan_out_plan *plan,
                                   enum command_merge merge,
                                   struct bytes *replies,
                                   struct buf *out);

#endif
