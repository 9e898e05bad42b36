/*
 * A command whose keys lie in several groups: cut into one command for each, and their replies put
 * together again. Only of those whose arguments are keys, each perhaps with what belongs to it.
 */
#ifndef ROUTER_FAN_OUT_PLAN_H
#define ROUTER_FAN_OUT_PLAN_H

#include "command/command.h"

struct router;

struct fan_out_plan {
    uint32_t part_count;
    size_t key_count;      /* 0: the parts do not differ */
    uint32_t *groups;      /* [part_count], in the order in which the keys name them; or NULL */
    uint32_t *part_of_key; /* [key_count]; or NULL */
};

/* True if it may be cut, whether it reads or writes. */
bool router_can_fan_out(const struct command *command);
/* Says which part each key belongs to; then to be ended by fan_out_plan_deinit. */
void fan_out_plan_init(struct fan_out_plan *plan,
                       struct router *r,
                       const struct command *command,
                       const struct bytes *args,
                       size_t arg_count);
void fan_out_plan_deinit(struct fan_out_plan *plan);

/*
 * The arguments, without the name, sorted by part: out_args, arg_count - 1 of them, gets those of
 * the first part, then of the second, and so on; out_ends[i] is the end of part i there.
 */
void fan_out_plan_args(const struct fan_out_plan *plan,
                       const struct command *command,
                       const struct bytes *args,
                       size_t arg_count,
                       struct bytes *out_args,
                       size_t *out_ends);

/* Replies, and frames around them, beyond this are no reply any more. */
bool fan_out_plan_is_too_large(const struct fan_out_plan *plan, uint64_t bytes);
/*
 * One reply of those of the parts, none of which is an error. replies: [part_count]; they are
 * changed. False: they cannot be merged, nothing was written.
 */
MUST_CHECK bool fan_out_plan_merge(const struct fan_out_plan *plan,
                                   enum command_merge merge,
                                   struct bytes *replies,
                                   struct buf *out);

#endif
