#include "gateway/router/fan_out_plan.h"

#include "base/assert.h"
#include "base/mem.h"
#include "data/slot.h"
#include "gateway/router/internal.h"
#include "protocol/resp_reply.h"
#include "protocol/resp_writer.h"

/* ---- dividing -------------------------------------------------------------------------------- */

bool router_can_fan_out(const struct command *command)
{
    return command->policy == COMMAND_FAN_OUT_BY_KEY && command->merge != COMMAND_MERGE_FIRST;
}

/* Numbers the groups of the keys in the order they appear. */
static void number_parts(struct fan_out_plan *plan,
                         struct router *r,
                         const struct command *command,
                         const struct bytes *args,
                         size_t arg_count)
{
    for (size_t i = 0; i < plan->key_count; i++) {
        size_t at = command_key_at(command, args, arg_count, i);
        uint32_t group = router_group_of_slot(r, slot_of_key(args[at]));
        if (r->part_of_group[group] == 0) {
            plan->groups[plan->part_count] = group;
            r->part_of_group[group] = ++plan->part_count;
        }
        plan->part_of_key[i] = r->part_of_group[group] - 1;
    }
    for (uint32_t i = 0; i < plan->part_count; i++) {
        r->part_of_group[plan->groups[i]] = 0;
    }
}

void fan_out_plan_init(struct fan_out_plan *plan,
                       struct router *r,
                       const struct command *command,
                       const struct bytes *args,
                       size_t arg_count)
{
    /* The keys must start at the first argument; any other argument would have to go to all
     * parts. */
    ensure(router_can_fan_out(command) && command->keys.first == 1);
    size_t key_count = command_key_count(command, args, arg_count);
    uint32_t group_count = r->options.slots->group_count;
    *plan = (struct fan_out_plan){.key_count = key_count};
    plan->part_of_key = mem_alloc(key_count * sizeof plan->part_of_key[0]);
    plan->groups = mem_alloc(MIN(key_count, group_count) * sizeof plan->groups[0]);
    number_parts(plan, r, command, args, arg_count);
}

void fan_out_plan_deinit(struct fan_out_plan *plan)
{
    mem_free(plan->part_of_key);
    mem_free(plan->groups);
}

void fan_out_plan_args(const struct fan_out_plan *plan,
                       const struct command *command,
                       const struct bytes *args,
                       size_t arg_count,
                       struct bytes *out_args,
                       size_t *out_ends)
{
    size_t step = (size_t)command->keys.step;
    memset(out_ends, 0, plan->part_count * sizeof out_ends[0]);
    ensure(plan->key_count * step == arg_count - 1);
    for (size_t i = 0; i < plan->key_count; i++) {
        out_ends[plan->part_of_key[i]] += step;
    }
    size_t end = 0;
    for (uint32_t p = 0; p < plan->part_count; p++) {
        size_t size = out_ends[p];
        /* This is the part's start for now; copying its keys advances it to the end. */
        out_ends[p] = end;
        end += size;
    }
    for (size_t i = 0; i < plan->key_count; i++) {
        size_t at = command_key_at(command, args, arg_count, i);
        size_t *to = &out_ends[plan->part_of_key[i]];
        memcpy(&out_args[*to], &args[at], step * sizeof args[0]);
        *to += step;
    }
}

/* ---- merging --------------------------------------------------------------------------------- */

bool fan_out_plan_is_too_large(const struct fan_out_plan *plan, uint64_t bytes)
{
    return bytes > LIMIT_REPLY_VALUES_BYTES + plan->key_count * RESP_FRAME_BYTES_MAX;
}

static bool merge_sum(const struct fan_out_plan *plan, const struct bytes *replies, struct buf *out)
{
    int64_t sum = 0;
    for (uint32_t i = 0; i < plan->part_count; i++) {
        struct bytes rest = replies[i];
        struct resp_value value;
        if (resp_value_read(&rest, &value) != STATUS_OK || value.type != RESP_TYPE_INTEGER ||
            rest.size > 0 || __builtin_add_overflow(sum, value.integer, &sum)) {
            return false;
        }
    }
    resp_write_integer(out, sum);
    return true;
}

/* Skips each part's array header. Returns false unless the arrays total one element per key. */
static bool open_arrays(const struct fan_out_plan *plan, struct bytes *inout_rests)
{
    int64_t elements = 0;
    for (uint32_t i = 0; i < plan->part_count; i++) {
        struct resp_value value;
        if (resp_value_read(&inout_rests[i], &value) != STATUS_OK ||
            value.type != RESP_TYPE_ARRAY || value.count < 0) {
            return false;
        }
        elements += value.count;
    }
    return elements == (int64_t)plan->key_count;
}

/* Appends the elements in key order. Returns false if a part has too few. */
static bool append_elements(const struct fan_out_plan *plan, struct bytes *rests, struct buf *out)
{
    for (size_t i = 0; i < plan->key_count; i++) {
        struct bytes element;
        if (!resp_reply_take(&rests[plan->part_of_key[i]], &element)) {
            return false;
        }
        buf_append_bytes(out, element);
    }
    return true;
}

static bool merge_array(const struct fan_out_plan *plan, struct bytes *replies, struct buf *out)
{
    size_t before = out->size;
    bool is_good = open_arrays(plan, replies);
    if (is_good) {
        resp_write_array(out, plan->key_count);
        is_good = append_elements(plan, replies, out);
    }
    if (!is_good) {
        out->size = before;
    }
    return is_good;
}

/* Appends the common reply. Returns false if the parts replied differently. */
static bool merge_same(const struct fan_out_plan *plan,
                       const struct bytes *replies,
                       struct buf *out)
{
    for (uint32_t i = 1; i < plan->part_count; i++) {
        if (!bytes_equal(replies[i], replies[0])) {
            return false;
        }
    }
    buf_append_bytes(out, replies[0]);
    return true;
}

bool fan_out_plan_merge(const struct fan_out_plan *plan,
                        enum command_merge merge,
                        struct bytes *replies,
                        struct buf *out)
{
    switch (merge) {
    case COMMAND_MERGE_SUM:
        return merge_sum(plan, replies, out);
    case COMMAND_MERGE_ARRAY:
        return merge_array(plan, replies, out);
    case COMMAND_MERGE_OK:
        return merge_same(plan, replies, out);
    case COMMAND_MERGE_EACH:
        resp_write_array(out, plan->part_count);
        for (uint32_t i = 0; i < plan->part_count; i++) {
            buf_append_bytes(out, replies[i]);
        }
        return true;
    case COMMAND_MERGE_FIRST:
    case COMMAND_MERGE_WALK:
        break;
    }
    unreachable("only commands with a merge are cut");
}
